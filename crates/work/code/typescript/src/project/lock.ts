// What the lock files of all package managers have in common.

import { UsageError } from '../errors.ts';
import { recordOf } from './disk.ts';

/** One version of a library, with the versions of its own dependencies. */
export interface Library {
  name: string;
  version: string;
  /** The members of its entry in `package-lock.json` that say where it comes from, and what it needs. */
  facts: Record<string, unknown>;
  /** The id of each dependency. */
  dependencies: Record<string, string>;
  /** The names of those that may be missing. */
  optional: string[];
  /** The names of the libraries that it must share with its user. */
  peers: string[];
}

/** A lock file. Its ids have a meaning only to itself. */
export interface Lock {
  /** The id for a dependency of the package in `folder`, unless the lock lacks it or links it to a folder. */
  pinned(folder: string, name: string, range: string): string | undefined;
  library(id: string): Library;
  /** The libraries whose installation scripts may run. Absent if the entries already tell what npm must do. */
  builds?: string[] | 'all';
}

/** The members of `facts` that limit a library to some machines. */
export const PLATFORM = ['os', 'cpu', 'libc'];

/** The members of `entry` with these `names`. */
export function pick(entry: Record<string, unknown>, names: string[]): Record<string, unknown> {
  return Object.fromEntries(names.filter((name) => entry[name] !== undefined).map((name) => [name, entry[name]]));
}

/** The two parts of `name@rest`, where the name may have a scope. */
export function splitName(text: string): [name: string, rest: string] {
  const at = text.indexOf('@', 1);
  return at < 0 ? [text, ''] : [text.slice(0, at), text.slice(at + 1)];
}

/** The range that `catalog:NAME` stands for in these `settings` of pnpm or Yarn. Other ranges stay as they are. */
export function catalogRange(settings: Record<string, unknown>, name: string, range: string): unknown {
  if (!range.startsWith('catalog:')) return range;
  const catalogs = { default: settings.catalog, ...recordOf(settings.catalogs) };
  return recordOf(recordOf(catalogs)[range.slice('catalog:'.length) || 'default'])[name];
}

export function refusePatch(name: string): never {
  throw new UsageError(
    `robots cannot apply the project's patch of \`${name}\`; use an image, ` +
      `or add "node_modules/NAME" to \`fleet.exclude\` for a dependency that the program does not need`,
  );
}

export function refuseLocal(name: string): never {
  throw new UsageError(
    `robots cannot install ${name} from a local path; make it a package of the workspace, or use a registry or an image`,
  );
}
