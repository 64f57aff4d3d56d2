// Installs the libraries of a program once per robot. An installation gets its final name only when it is complete. So
// concurrent processes need no lock, and a killed one leaves nothing that looks usable.
//
// A new installation removes the unused ones of projects. Their age counts only the days on which a project ran, so a
// jump of the clock or a long pause is one day. Each such day has a file in `days`, as in the package for Python.

import { hash } from 'node:crypto';
import { dirname, isAbsolute, join } from 'node:path';
import { warn } from '../errors.ts';
import type { Files } from '../protocol.ts';
import { installerText, PROJECT_MARK } from './mark.ts';
import { InstallError, installLibraries } from './npm.ts';

const fs = process.getBuiltinModule('node:fs');

const PARTIAL = 'partial-npm-';
const DAY_MS = 24 * 60 * 60 * 1000;
const UNUSED_DAYS_MAX = 30;

/** The `node_modules` of a program in the cache. A walled process gets none if an installer must run first. */
export function cachedLibraries(files: Files, isWalled: boolean): string | undefined {
  const isProject = PROJECT_MARK in files;
  const identity = [process.version, process.platform, process.arch, installerText(files), files['package-lock.json']];
  if (isProject) identity.push('project');
  const folder = join(cacheFolder(), hash('sha256', JSON.stringify(identity)));
  if (isProject) {
    markUsed(folder);
    setInterval(() => markUsed(folder), DAY_MS).unref();
  }

  if (!fs.existsSync(folder)) {
    if (isWalled) return undefined;
    install(files, folder);
    removeUnused(dirname(folder));
  }
  return join(folder, 'node_modules');
}

/** `boot.cjs` has the same rule. The XDG specification says to ignore a relative path. */
function cacheFolder(): string {
  const { HOME, XDG_CACHE_HOME = '' } = process.env;
  if (isAbsolute(XDG_CACHE_HOME)) return join(XDG_CACHE_HOME, 'fleet-workflows');
  if (!HOME) throw new InstallError('cannot install the libraries: HOME is not set');
  return join(HOME, '.cache', 'fleet-workflows');
}

function countDays(cache: string): number {
  const days = join(cache, 'days');
  fs.mkdirSync(days, { recursive: true, mode: 0o700 });
  fs.writeFileSync(join(days, String(Math.floor(Date.now() / DAY_MS))), '');
  return fs.readdirSync(days).length;
}

function markUsed(folder: string): void {
  try {
    fs.writeFileSync(`${folder}.used`, String(countDays(dirname(folder))));
  } catch (error) {
    // The cache may be read-only. Then nothing can be removed either.
    if (!(error instanceof Error && 'syscall' in error)) throw error;
  }
}

/** Makes the folder `libraries` available at `path`. On Windows, only a junction needs no privilege. */
export function link(libraries: string, path: string): void {
  try {
    fs.symlinkSync(libraries, path, 'junction');
  } catch (error) {
    if (process.platform !== 'win32') throw error;
    // Some file systems have no junctions. A copy is slower, but has the same effect.
    if (fs.existsSync(libraries)) fs.cpSync(libraries, path, { recursive: true });
  }
}

/** The `node_modules` of an image, in or above `folder`. */
export function nearestLibraries(folder: string): string | undefined {
  const candidate = join(folder, 'node_modules');
  if (fs.existsSync(candidate)) return candidate;
  return dirname(folder) === folder ? undefined : nearestLibraries(dirname(folder));
}

function install(files: Files, folder: string): void {
  const cache = dirname(folder);
  fs.mkdirSync(cache, { recursive: true, mode: 0o700 });
  removeAbandoned(cache);
  const partial = fs.mkdtempSync(join(cache, PARTIAL));
  try {
    installLibraries(files, partial);
    fs.renameSync(partial, folder);
  } catch (error) {
    // Another process may have been faster.
    if (!fs.existsSync(folder)) throw error;
  } finally {
    fs.rmSync(partial, { recursive: true, force: true });
  }
}

/** Removes what killed processes have left. */
function removeAbandoned(cache: string): void {
  for (const name of fs.readdirSync(cache).filter((entry) => entry.startsWith(PARTIAL))) {
    if (ageMs(join(cache, name)) > DAY_MS) fs.rmSync(join(cache, name), { recursive: true, force: true });
  }
}

/** Removes old installations of npm. The cache also has those of Python. */
function removeUnused(cache: string): void {
  for (const name of fs.readdirSync(cache).filter((entry) => /^[0-9a-f]{64}$/.test(entry))) {
    const folder = join(cache, name);
    if (!fs.existsSync(join(folder, 'package-lock.json')) || !fs.existsSync(`${folder}.used`)) continue;
    try {
      // The file is empty while a process writes it.
      const lastUse = Number(fs.readFileSync(`${folder}.used`, 'utf8'));
      if (!lastUse || countDays(cache) - lastUse <= UNUSED_DAYS_MAX) continue;

      // A folder that is half removed must not look usable.
      fs.renameSync(folder, join(cache, PARTIAL + name));
      fs.rmSync(join(cache, PARTIAL + name), { recursive: true, force: true });
    } catch (error) {
      const isRemoved = (error as { code?: string }).code === 'ENOENT';
      if (!isRemoved) warn(`cannot remove the unused libraries in ${folder}: ${String(error)}`);
    }
  }
}

function ageMs(path: string): number {
  return Date.now() - (fs.statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now());
}
