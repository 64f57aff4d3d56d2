// Reads `package.json`, and reduces it and its lock file to the libraries that a robot needs. So a change to a
// development tool does not change the workflow.

import { UsageError, warn } from '../errors.ts';
import type { Files } from '../protocol.ts';
import { checkSettings, isRecord } from '../values.ts';
import { PACKAGE_NAME } from './load.ts';

/** The settings in `.npmrc` that decide what `npm ci` installs. Addresses and credentials never enter a workflow. */
const NPM_SETTINGS = [
  'allow-git',
  'allow-remote',
  'allow-scripts',
  'ignore-scripts',
  'install-links',
  'install-strategy',
  'legacy-peer-deps',
  'strict-allow-scripts',
  'strict-peer-deps',
];

/** What `package.json` says about a program. */
export interface Manifest {
  /** The required and the optional dependencies, without this package. */
  libraries: Record<string, unknown>;
  /** All members of the file. */
  members: Record<string, unknown>;
  /** Otherwise the program is packed as in earlier releases. */
  isProject: boolean;
  image: string | undefined;
  files: string[];
}

/** An entry of `packages` in a lock file. */
interface Locked {
  dev?: boolean;
  link?: boolean;
  resolved?: string;
  dependencies?: Record<string, unknown>;
  optionalDependencies?: Record<string, unknown>;
}

/** Checks the text of `package.json`, if there is one. */
export function parseManifest(text = '{}'): Manifest {
  const manifest = parseObject(text, 'package.json');
  const fleet = manifest.fleet ?? {};
  checkSettings(fleet, ['image', 'files', 'project'], '`fleet` in package.json');
  const { image, files = [], project = true } = fleet as Record<string, unknown>;
  if (project !== true) throw new UsageError('`fleet.project` in package.json must be true; or remove it');
  if (image !== undefined && typeof image !== 'string')
    throw new UsageError('`fleet.image` in package.json must be a text');
  if (!Array.isArray(files) || files.some((name) => typeof name !== 'string')) {
    throw new UsageError('`fleet.files` in package.json must be a list of paths');
  }
  return { libraries: librariesOf(manifest), members: manifest, isProject: false, image, files };
}

/** Whether `package.json` has `fleet.project`. `read` gives a project's file. */
export function asksForProject(read: (name: string) => string | undefined): boolean {
  try {
    const { fleet } = parseObject(read('package.json') ?? '{}', 'package.json');
    return isRecord(fleet) && 'project' in fleet;
  } catch {
    // The problem is reported if the program needs this file.
    return false;
  }
}

/** The two files from which a robot installs the libraries, or none if it need not. `read` gives a project's file. */
export function lockedFiles(
  { libraries, members, image, isProject }: Manifest,
  read: (name: string) => string | undefined,
): Files {
  if (image !== undefined || Object.keys(libraries).length === 0) return {};
  const { optionalDependencies, patchedDependencies, allowScripts }: Manifest['members'] = isProject ? members : {};
  if (patchedDependencies) throw new UsageError('robots cannot apply `patchedDependencies`; use an image');
  const packages = lockedPackages(libraries, read('package-lock.json'));

  const entries = Object.entries(libraries);
  const optional = entries.filter(([name]) => Object.hasOwn(optionalDependencies ?? {}, name));
  const root = {
    dependencies: Object.fromEntries(entries.filter((entry) => !optional.includes(entry))),
    optionalDependencies: optional.length > 0 ? Object.fromEntries(optional) : undefined,
  };

  const npmrc = isProject ? npmSettings(read('.npmrc')) : undefined;
  const { overrides } = members;
  return {
    'package.json': JSON.stringify({ type: 'module', ...root, overrides, allowScripts, npmrc }),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages: { '': root, ...packages } }),
  };
}

/** Warns about the settings that `lockedFiles` leaves out of a program that is no project. */
export function warnAboutLostSettings({ members }: Manifest, npmrc: string | undefined): void {
  const has = (name: string): boolean => Object.keys(members[name] ?? {}).some((key) => key !== PACKAGE_NAME);
  const advice = 'set `fleet.project` to true in package.json, and deploy a new version';
  if (has('allowScripts')) warn(`robots ignore \`allowScripts\`; ${advice}`);
  if (has('optionalDependencies')) warn(`robots treat \`optionalDependencies\` as required; ${advice}`);
  if (npmSettings(npmrc)) warn(`robots ignore the settings in .npmrc; ${advice}`);
  if (has('patchedDependencies')) warn('robots ignore `patchedDependencies`; use an image');
}

function npmSettings(npmrc = ''): string | undefined {
  const lines = npmrc.split(/[\r\n]/).map((line) => line.replace(/[;#].*/, '').trim());
  return lines.filter((line) => NPM_SETTINGS.includes(line.split(/[\s=[]/)[0])).join('\n') || undefined;
}

/** The entries of the lock file that a robot needs for `libraries`. */
function lockedPackages(libraries: Manifest['libraries'], lock: string | undefined): Record<string, Locked> {
  const { packages } = parseObject(lock ?? '{}', 'package-lock.json') as { packages?: Record<string, Locked> };
  const locked = librariesOf(packages?.[''] ?? {});
  if (!packages || Object.entries(libraries).some(([name, range]) => locked[name] !== range)) {
    const state = lock === undefined ? 'is missing' : 'does not match package.json';
    // This command also helps in a workspace, and in a project of another package manager.
    const command = 'npm install --package-lock-only --no-workspaces';
    throw new UsageError(`package-lock.json ${state}; run \`${command}\` beside package.json`);
  }

  const needed = Object.entries(packages).filter(
    ([path, { dev }]) =>
      path.startsWith('node_modules/') && !`${path}/`.startsWith(`node_modules/${PACKAGE_NAME}/`) && !dev,
  );
  const [local] = needed.find(([, { link, resolved }]) => link || /^(git\+)?file:/.test(resolved ?? '')) ?? [];
  if (local !== undefined) {
    throw new UsageError(`robots cannot install ${local} from a local path; use a registry, a URL or an image`);
  }
  return Object.fromEntries(needed);
}

function librariesOf({ dependencies, optionalDependencies }: Locked): Record<string, unknown> {
  const all = Object.entries({ ...dependencies, ...optionalDependencies });
  return Object.fromEntries(all.filter(([name]) => name !== PACKAGE_NAME));
}

function parseObject(text: string, name: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`${name} is not JSON: ${(error as Error).message}`);
  }
  if (!isRecord(value)) throw new UsageError(`${name} must contain an object`);
  return value;
}
