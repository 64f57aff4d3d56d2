// Reads `package-lock.json`.

import { posix } from 'node:path';
import { PACKAGE_NAME } from '../robot/load.ts';
import { enclosingFolders } from '../robot/resolution.ts';
import { parseObject, recordOf } from './disk.ts';
import { type Library, type Lock, pick, PLATFORM, refuseLocal, refusePatch, splitName } from './lock.ts';
import { dependenciesOf } from './manifest.ts';

type Entry = Record<string, unknown>;

export class NpmLock implements Lock {
  readonly #entries: Record<string, Entry>;
  readonly #patched: string[];

  /** `members` are those of the `package.json` beside the lock file. */
  constructor(text: string, members: Entry) {
    this.#entries = recordOf(parseObject(text, 'package-lock.json').packages);
    this.#patched = Object.keys(recordOf(members.patchedDependencies)).map((key) => splitName(key)[0]);
  }

  /** Whether the package in `folder` was locked with this range. */
  hasRange(folder: string, name: string, range: string): boolean {
    return dependenciesOf(this.#entries[folder === '.' ? '' : folder])[name] === range;
  }

  pinned(folder: string, name: string, range: string): string | undefined {
    const path = this.hasRange(folder, name, range) ? this.#find(folder, name) : undefined;
    return path === undefined || this.#entries[path].link ? undefined : path;
  }

  library(path: string): Library {
    const entry = this.#entries[path];
    const name = String(entry.name ?? path.split('node_modules/').at(-1));
    if (isLocal(entry)) refuseLocal(name);
    if (this.#patched.includes(name)) refusePatch(name);

    const peers = Object.keys(recordOf(entry.peerDependencies));
    const optionalPeers = peers.filter((peer) => recordOf(recordOf(entry.peerDependenciesMeta)[peer]).optional);
    const dependencies = [...Object.keys(dependenciesOf(entry)), ...peers].flatMap((dependency) => {
      const found = this.#find(path, dependency);
      const isNeedless = found === undefined || this.#entries[found].inBundle || this.#entries[found].dev;
      return isNeedless ? [] : [[dependency, found]];
    });
    return {
      name,
      version: String(entry.version),
      facts: pick(entry, ['resolved', 'integrity', 'bin', 'hasInstallScript', ...PLATFORM]),
      dependencies: Object.fromEntries(dependencies),
      optional: [...Object.keys(recordOf(entry.optionalDependencies)), ...optionalPeers],
      peers,
    };
  }

  /** The entries of a project with one package, without those for development. */
  productionEntries(): Record<string, Entry> {
    const needed = Object.entries(this.#entries).filter(
      ([path, { dev }]) =>
        path.startsWith('node_modules/') && !`${path}/`.startsWith(`node_modules/${PACKAGE_NAME}/`) && !dev,
    );
    for (const [path, entry] of needed) if (isLocal(entry)) refuseLocal(path);
    return Object.fromEntries(needed);
  }

  /** The path at which Node.js finds `name` from `folder`. */
  #find(folder: string, name: string): string | undefined {
    const paths = [folder, ...enclosingFolders(folder)].map((parent) => posix.join(parent, 'node_modules', name));
    return paths.find((path) => Object.hasOwn(this.#entries, path));
  }
}

function isLocal({ link, resolved }: Entry): boolean {
  return link === true || /^(git\+)?file:/.test(String(resolved));
}
