// Reduces the manifests and the lock file of a project to the libraries that a robot needs. So a change to a
// development tool does not change the workflow.

import { UsageError } from '../errors.ts';
import type { InstallerManifest } from '../robot/mark.ts';
import { isFile, pathFrom, readContent, readOptional, readText, recordOf } from './disk.ts';
import { type Lock, refuseLocal, refusePatch, splitName } from './lock.ts';
import { installCommand, lockFileOf, managerOf, memberRange } from './managers.ts';
import { dependenciesOf } from './manifest.ts';
import { NpmLock } from './npm-lock.ts';
import { PnpmLock } from './pnpm-lock.ts';
import { type Dependent, layOut } from './tree.ts';
import type { Package, Workspace } from './workspace.ts';
import { parseYaml } from './yaml.ts';
import { parseYarnLock } from './yarn-lock.ts';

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

/** The texts of the two files from which a robot installs the libraries. */
export interface Installation {
  manifest: string;
  lock: string;
}

/** Whether `package-lock.json` describes the only package of the workspace, with all its dependencies. */
export function hasOwnNpmLock(workspace: Workspace): boolean {
  const { manifest, libraries } = workspace.packageAt('.');
  const hasAll = Object.keys(libraries).length === Object.keys(dependenciesOf(manifest.members)).length;
  return hasAll && workspace.folders.size === 1 && isFile(workspace.root, 'package-lock.json');
}

/** Whether the project has settings for npm that an installation without `hasSettings` lacks. */
export function hasNpmSettings(workspace: Workspace): boolean {
  const { members } = workspace.packageAt('.').manifest;
  const { allowScripts, optionalDependencies, patchedDependencies } = members;
  const lists = [allowScripts, optionalDependencies, patchedDependencies];
  return lists.some((dependencies) => Object.keys(dependenciesOf({ dependencies })).length > 0) || !!npmrcOf(workspace);
}

/** The installation for a workspace of which `hasOwnNpmLock` holds. It keeps npm's own entries. */
export function reducedInstallation(workspace: Workspace, hasSettings: boolean): Installation | undefined {
  const { manifest, libraries } = workspace.packageAt('.');
  const entries = Object.entries(libraries);
  if (entries.length === 0) return undefined;
  const { optionalDependencies, patchedDependencies, allowScripts } = recordOf(hasSettings && manifest.members);
  for (const key of Object.keys(recordOf(patchedDependencies))) refusePatch(splitName(key)[0]);

  const lock = new NpmLock(readText(workspace.root, 'package-lock.json'), manifest.members);
  if (entries.some(([name, range]) => !lock.hasRange('.', name, range))) {
    throw new UsageError('package-lock.json does not match package.json; run `npm install` beside package.json');
  }

  const optional = entries.filter(([name]) => Object.hasOwn(recordOf(optionalDependencies), name));
  const root = {
    dependencies: Object.fromEntries(entries.filter((entry) => !optional.includes(entry))),
    optionalDependencies: optional.length > 0 ? Object.fromEntries(optional) : undefined,
  };
  const npmrc = hasSettings ? npmrcOf(workspace) : undefined;
  return {
    manifest: JSON.stringify({ type: 'module', ...root, overrides: manifest.members.overrides, allowScripts, npmrc }),
    lock: JSON.stringify({ lockfileVersion: 3, packages: { '': root, ...lock.productionEntries() } }),
  };
}

/** The installation for the `packages` of any workspace, in a program whose files are relative to the folder `top`. */
export function convertedInstallation(
  workspace: Workspace,
  packages: Package[],
  top: string,
): Installation | undefined {
  const users = packages.filter(({ libraries }) => Object.keys(libraries).length > 0);
  if (users.length === 0) return undefined;

  const lockFile = lockFileOf(workspace, managerOf(workspace));
  const lock = openLock(workspace, lockFile);
  const dependents = users.map(({ folder, manifest, manifestPath, libraries }): Dependent => {
    const ids = Object.entries(libraries).map(([name, range]) => {
      if (/^(file:|link:|portal:|workspace:|\.\.?\/)/.test(range)) refuseLocal(name);
      const id = lock.pinned(folder, name, range);
      if (id !== undefined) return [name, id];
      throw new UsageError(
        `${lockFile} does not match \`${name}\` in ${manifestPath}; run ${installCommand(workspace)}`,
      );
    });
    const optional = Object.keys(recordOf(manifest.members.optionalDependencies));
    return { folder: pathFrom(top, folder), dependencies: Object.fromEntries(ids), optional };
  });
  const depth = ({ folder }: Dependent): number => (folder === '.' ? 0 : folder.split('/').length);
  const entries = layOut(
    lock,
    dependents.toSorted((left, right) => depth(left) - depth(right)),
  );

  // npm installs below another folder only if that is a member of a workspace.
  const folders = dependents.map(({ folder }) => folder).filter((folder) => folder !== '.');
  for (const [index, folder] of folders.entries()) {
    const name = `fleet-member-${index}`;
    entries[folder] = { name, ...entries[folder] };
    entries[`node_modules/${name}`] = { resolved: folder, link: true };
  }
  entries[''] = { ...entries[''], workspaces: folders.length > 0 ? folders : undefined };

  const { allowScripts } = workspace.packageAt('.').manifest.members;
  const settings: InstallerManifest = lock.builds
    ? { builds: lock.builds }
    : { allowScripts, npmrc: npmrcOf(workspace) };
  return {
    manifest: JSON.stringify({ type: 'module', ...entries[''], ...settings }),
    lock: JSON.stringify({ lockfileVersion: 3, packages: entries }),
  };
}

function openLock(workspace: Workspace, lockFile: string): Lock {
  const { root } = workspace;
  const manager = managerOf(workspace);
  if (manager === 'bun') throw new UsageError(`Fleet cannot read ${lockFile}; use npm, pnpm or Yarn, or an image`);
  if (!isFile(root, lockFile)) throw new UsageError(`${lockFile} is missing; run ${installCommand(workspace)}`);

  const text = readText(root, lockFile);
  const { members } = workspace.packageAt('.').manifest;
  const settingsIn = (folder: string, name: string): Record<string, unknown> =>
    parseYaml(readOptional(folder, name) ?? '');
  if (manager === 'npm') return new NpmLock(text, members);
  if (manager === 'pnpm') return new PnpmLock(text, members, settingsIn(root, 'pnpm-workspace.yaml'));

  const home = process.getBuiltinModule('node:os').homedir();
  const [user, own] = [home, root].map((folder) => settingsIn(folder, '.yarnrc.yml'));
  const npmScopes = { ...recordOf(user.npmScopes), ...recordOf(own.npmScopes) };
  return parseYarnLock(text, members, { ...user, ...own, npmScopes });
}

/** Refuses a package of the workspace for which the package manager has installed a library with the same name. */
export function requireLinks(workspace: Workspace, packages: Package[]): void {
  // A range with a protocol or a path cannot mean a library.
  const ambiguous = packages.flatMap((owner) =>
    Object.entries(owner.manifest.dependencies)
      .filter(([name, range]) => Object.hasOwn(owner.links, name) && !/:|^\./.test(range))
      .map(([name, range]) => ({ ...owner, name, range })),
  );
  if (ambiguous.length === 0) return;
  const manager = managerOf(workspace);
  const lockFile = lockFileOf(workspace, manager);
  if (manager === 'bun' || !isFile(workspace.root, lockFile)) return;

  const lock = openLock(workspace, lockFile);
  for (const { folder, manifestPath, name, range } of ambiguous) {
    if (lock.pinned(folder, name, range) === undefined) continue;
    throw new UsageError(
      `\`${name}\` is a package of the workspace, but the lock file has a registry's package for ${manifestPath}; ` +
        `write "${memberRange(workspace)}" for the first or "npm:${name}@${range}" for the second, ` +
        `and run ${installCommand(workspace)}`,
    );
  }
}

function npmrcOf({ root }: Workspace): string | undefined {
  const npmrc = isFile(root, '.npmrc') ? String(readContent(root, '.npmrc')) : '';
  const lines = npmrc.split(/[\r\n]/).map((line) => line.replace(/[;#].*/, '').trim());
  return lines.filter((line) => NPM_SETTINGS.includes(line.split(/[\s=[]/)[0])).join('\n') || undefined;
}
