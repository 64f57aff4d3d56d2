// Packs a program for robots. A deployed version never changes, so each program gets the simplest form that is
// complete: only the files of its own folder, or else those of its project with `PROJECT_MARK`.

import { statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { scopeOf } from '../project/aliases.ts';
import { requireDecisions } from '../project/decisions.ts';
import { isWithin, pathFrom, readContent } from '../project/disk.ts';
import {
  convertedInstallation,
  hasNpmSettings,
  hasOwnNpmLock,
  type Installation,
  reducedInstallation,
  requireLinks,
} from '../project/installation.ts';
import { lockFileOf, managerOf } from '../project/managers.ts';
import { Program } from '../project/program.ts';
import type { Files } from '../protocol.ts';
import { REACH } from './imports.ts';
import { MODULE, type Strip } from './load.ts';
import { type Mark, PROJECT_MARK } from './mark.ts';

interface Packed {
  main: string;
  files: Files;
  image?: string;
}

/** The files of the program whose main file is at `path`. */
export function pack(path: string, strip: Strip): Packed {
  const program = new Program(path, strip);
  const { workspace, home, packages, main } = program;
  const isScript = fitsScript(program);
  const folders = [...packages].map(({ folder }) => folder);
  const isAtHome = [...program.files, ...folders].every((path) => isWithin(path, home.folder));
  const top = isScript ? posix.dirname(main) : isAtHome ? home.folder : '.';
  const hasManifest = isWithin(home.folder, top);

  if (!isScript) requireLinks(workspace, [...packages]);
  const installation = hasManifest ? installationOf(program, top, isScript) : undefined;
  requireDecisions(program, JSON.stringify(installation ?? '').length);

  const files: Files = {};
  const mark: Mark = {};
  for (const path of program.files) {
    const name = pathFrom(top, path);
    const content = readContent(workspace.root, path);
    files[name] = typeof content === 'string' ? content : content.toString('base64');
    if (typeof content !== 'string') (mark.binary ??= []).push(name);
    if (isCommand(program, path, content)) (mark.executable ??= []).push(name);
  }
  if (installation) {
    if ('package.json' in files) mark.installer = installation.manifest;
    files['package.json'] ??= installation.manifest;
    files['package-lock.json'] = installation.lock;
  }
  if (top !== home.folder && hasManifest) mark.home = home.folder;
  mark.aliases = storedAliases(program, top);

  const text = JSON.stringify(mark);
  if (!isScript || text !== '{}') files[PROJECT_MARK] = text;
  return { main: pathFrom(top, main), files, image: hasManifest ? home.manifest.image : undefined };
}

/** Whether the files in the folder of the main file are all that the program needs, with a plain lock file at most. */
function fitsScript(program: Program): boolean {
  const { workspace, home, main, reach, further, importsLibraries } = program;
  if (!program.fitsItsFolder() || further.size > 0) return false;
  if (reach === REACH.nothing) return true;

  const { dependencies, files, image } = home.manifest;
  const hasDependencies = Object.keys(dependencies).length > 0;
  if (posix.dirname(main) !== home.folder) {
    const mayUseLibraries = importsLibraries || (reach >= REACH.modules && hasDependencies);
    return !mayUseLibraries && files.length === 0 && image === undefined;
  }
  return image !== undefined || !hasDependencies || (installsWithOwnLock(program) && !hasNpmSettings(workspace));
}

function installsWithOwnLock({ workspace, reach }: Program): boolean {
  if (!hasOwnNpmLock(workspace)) return false;
  return reach === REACH.nothing || lockFileOf(workspace, managerOf(workspace)) === 'package-lock.json';
}

function installationOf(program: Program, top: string, isScript: boolean): Installation | undefined {
  const { workspace, home, packages, reach } = program;
  if (home.manifest.image !== undefined) return undefined;
  if (installsWithOwnLock(program)) return reducedInstallation(workspace, !isScript);
  return reach === REACH.nothing ? undefined : convertedInstallation(workspace, [...packages], top);
}

/** Whether the program could start the file. Its content must say so too, because some drives mark every file. */
function isCommand({ workspace, reach }: Program, path: string, content: string | Buffer): boolean {
  const start = typeof content === 'string' ? content : content.toString('latin1', 0, 4);
  if (reach === REACH.nothing || !(start.startsWith('#!') || start.startsWith('\x7fELF'))) return false;
  return process.platform === 'win32' || (statSync(join(workspace.root, path)).mode & 0o100) !== 0;
}

/** The aliases of all modules, if the program uses one or may do so in a computed import. */
function storedAliases(program: Program, top: string): Mark['aliases'] {
  if (!program.usesAliases && program.reach < REACH.names) return undefined;
  const modules = [...program.files].filter((path) => MODULE.test(path));
  const scopes = [...new Set(modules.map((path) => scopeOf(program.workspace, path)))];
  if (scopes.every((scope) => program.aliasesIn(scope).length === 0)) return undefined;
  return Object.fromEntries(scopes.map((scope) => [pathFrom(top, scope), program.aliasesIn(scope)]));
}
