// Lays out locked libraries in `node_modules` folders, so that each one finds exactly the versions that its lock file
// names. The result is a `package-lock.json`, because robots have only npm.

import { posix } from 'node:path';
import { UsageError } from '../errors.ts';
import { enclosingFolders } from '../robot/resolution.ts';
import type { Library, Lock } from './lock.ts';

/** Libraries that need other versions of each other in a circle would be nested for ever. */
const DEPTH_MAX = 30;

/** A package of the project, or a library at its place. */
export interface Dependent extends Pick<Library, 'dependencies' | 'optional'> {
  folder: string;
}

/** The entries of `packages` for `dependents` and all that they need. Outer folders must come first. */
export function layOut(lock: Lock, dependents: Dependent[]): Record<string, Record<string, unknown>> {
  const known = new Map<string, Library>();
  const libraryOf = (id: string): Library => known.get(id) ?? (known.set(id, lock.library(id)).get(id) as Library);
  /** The id of the library at each path. */
  const placed = new Map<string, string>();
  const pathIn = (folder: string, name: string): string => posix.join(folder, 'node_modules', name);
  const find = (folder: string, name: string): string | undefined =>
    [folder, ...enclosingFolders(folder)].map((parent) => pathIn(parent, name)).find((path) => placed.has(path));

  const queue = [...dependents];
  for (const { folder, dependencies } of queue) {
    if (folder.split('node_modules/').length > DEPTH_MAX) {
      throw new UsageError(`npm cannot install the circular dependencies of ${posix.basename(folder)}; use an image`);
    }
    // The place of a library depends on those of its peers.
    const wanted = Object.entries(dependencies);
    wanted.sort(([, left], [, right]) => libraryOf(left).peers.length - libraryOf(right).peers.length);
    for (const [name, id] of wanted) {
      const library = libraryOf(id);
      const found = find(folder, name);
      const sharesPeers = (path: string): boolean =>
        library.peers.every((peer) => find(path, peer) === find(folder, peer) || find(folder, peer) === undefined);
      const isOwnAncestor = found !== undefined && `${folder}/`.startsWith(`${found}/`);
      if (found !== undefined && placed.get(found) === id && (isOwnAncestor || sharesPeers(posix.dirname(found))))
        continue;

      const path = pathIn(found === undefined && sharesPeers('.') ? '.' : folder, name);
      placed.set(path, id);
      queue.push({ ...library, folder: path });
    }
  }

  const required = new Set(dependents.flatMap(requiredIds));
  for (const id of required) for (const other of requiredIds(libraryOf(id))) required.add(other);

  const entries = queue.map((dependent) => {
    const id = placed.get(dependent.folder);
    const ranges = rangesOf(dependent, libraryOf);
    if (id === undefined) return [dependent.folder === '.' ? '' : dependent.folder, ranges];
    const { name, version, facts } = libraryOf(id);
    const isAlias = !dependent.folder.endsWith(`node_modules/${name}`);
    return [
      dependent.folder,
      { ...(isAlias && { name }), version, ...facts, ...(!required.has(id) && { optional: true }), ...ranges },
    ];
  });
  return Object.fromEntries(entries);
}

function requiredIds({ dependencies, optional }: Omit<Dependent, 'folder'>): string[] {
  return Object.entries(dependencies).flatMap(([name, id]) => (optional.includes(name) ? [] : [id]));
}

/** Exact versions, so that npm has no reason to choose others. */
function rangesOf({ dependencies, optional }: Dependent, libraryOf: (id: string) => Library): object {
  const ranges: Record<string, Record<string, string>> = {};
  for (const [alias, id] of Object.entries(dependencies)) {
    const { name, version } = libraryOf(id);
    const group = (ranges[optional.includes(alias) ? 'optionalDependencies' : 'dependencies'] ??= {});
    group[alias] = alias === name ? version : `npm:${name}@${version}`;
  }
  return ranges;
}
