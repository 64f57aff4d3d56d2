// Tells which package manager a project uses.

import { UsageError } from '../errors.ts';
import { isFile } from './disk.ts';
import type { Workspace } from './workspace.ts';

export type Manager = 'npm' | 'pnpm' | 'yarn' | 'bun';

/** The names of each manager's lock file, the one that it prefers first. */
const LOCK_FILES: Record<Manager, string[]> = {
  npm: ['npm-shrinkwrap.json', 'package-lock.json'],
  pnpm: ['pnpm-lock.yaml'],
  yarn: ['yarn.lock'],
  bun: ['bun.lock', 'bun.lockb'],
};
const MANAGERS = Object.keys(LOCK_FILES) as Manager[];

/** The lock file of `manager`, or the name that it would have. */
export function lockFileOf({ root }: Workspace, manager: Manager): string {
  const names = LOCK_FILES[manager];
  return names.find((name) => isFile(root, name)) ?? names[names.length - 1];
}

export function managerOf(workspace: Workspace): Manager {
  const { root } = workspace;
  const { packageManager } = workspace.packageAt('.').manifest.members;
  const declared = MANAGERS.find((manager) => String(packageManager).startsWith(`${manager}@`));
  if (declared !== undefined) return declared;

  const locked = MANAGERS.filter((manager) => isFile(root, lockFileOf(workspace, manager)));
  if (locked.length > 1) {
    const names = locked.map((manager) => lockFileOf(workspace, manager)).join(' and ');
    throw new UsageError(`the project has ${names}, which may pin different versions; keep only the one that you use`);
  }
  return locked[0] ?? (isFile(root, 'pnpm-workspace.yaml') ? 'pnpm' : isFile(root, '.yarnrc.yml') ? 'yarn' : 'npm');
}

/** The command that brings the lock file up to date, with its place. */
export function installCommand(workspace: Workspace): string {
  const place = workspace.members.size > 0 ? 'at the root of the workspace' : 'beside package.json';
  return `\`${managerOf(workspace)} install\` ${place}`;
}

/** The range with which a package depends on a member of its workspace. */
export function memberRange(workspace: Workspace): string {
  return managerOf(workspace) === 'pnpm' ? 'workspace:*' : '*';
}
