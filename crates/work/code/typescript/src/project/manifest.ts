// Reads the `package.json` of a project, or of a package in its workspace.

import { UsageError } from '../errors.ts';
import { PACKAGE_NAME } from '../robot/load.ts';
import { checkSettings } from '../values.ts';
import { parseObject, recordOf } from './disk.ts';

/** What `package.json` says about a program. */
export interface Manifest {
  /** The range of each required or optional dependency, without this package and the excluded ones. */
  dependencies: Record<string, string>;
  /** All members of the file. */
  members: Record<string, unknown>;
  /** Whether it has `fleet.project`. */
  asksForProject: boolean;
  image: string | undefined;
  files: string[];
  exclude: string[];
}

/** Checks the `text` of the file `name`. */
export function parseManifest(text: string, name: string): Manifest {
  const members = parseObject(text, name);
  const fleet = members.fleet ?? {};
  checkSettings(fleet, ['image', 'files', 'exclude', 'project'], `\`fleet\` in ${name}`);
  const settings = recordOf(fleet);
  const { image, project } = settings;
  if (project !== undefined && project !== true) {
    throw new UsageError(`\`fleet.project\` in ${name} must be true; or remove it`);
  }
  if (image !== undefined && typeof image !== 'string') {
    throw new UsageError(`\`fleet.image\` in ${name} must be a text`);
  }

  const [files, exclude] = ['files', 'exclude'].map((key): string[] => {
    const paths = settings[key] ?? [];
    if (Array.isArray(paths) && paths.every((path) => typeof path === 'string')) return paths;
    throw new UsageError(`\`fleet.${key}\` in ${name} must be a list of paths`);
  });
  const kept = Object.entries(dependenciesOf(members)).filter(([key]) => !exclude.includes(`node_modules/${key}`));
  return { dependencies: Object.fromEntries(kept), members, asksForProject: project === true, image, files, exclude };
}

/** The required and the optional dependencies in a manifest or in an entry of a lock file, without this package. */
export function dependenciesOf(entry: unknown): Record<string, string> {
  const { dependencies, optionalDependencies } = recordOf(entry);
  const all = Object.entries({ ...recordOf<string>(dependencies), ...recordOf<string>(optionalDependencies) });
  return Object.fromEntries(all.filter(([name]) => name !== PACKAGE_NAME));
}

/** The setting that leaves out `entries` too, as it is written in `package.json`. */
export function exclusionLine({ members, exclude }: Manifest, entries: string[]): string {
  const list = `"exclude": [${[...exclude, ...entries].map((entry) => JSON.stringify(entry)).join(', ')}]`;
  return members.fleet === undefined ? `\`"fleet": { ${list} }\`` : `\`${list}\` under \`fleet\``;
}
