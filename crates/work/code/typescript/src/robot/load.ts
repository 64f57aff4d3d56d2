// Writes a program to a private folder and imports it. Its modules are always ES modules, and their import of this
// package leads to the copy that the robot has sent.

import { isBuiltin, registerHooks } from 'node:module';
import { delimiter, dirname, join, sep } from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { UsageError } from '../errors.ts';
import type { Files } from '../protocol.ts';
import { rejectionsReported } from '../runtime/scope.ts';
import { setRoot } from '../runtime/traces.ts';
import { type AnyWorkflow, defined } from '../workflow.ts';
import { replaceEnums } from './enums.ts';
import { installerManifest, type Mark, markOf, PROJECT_MARK } from './mark.ts';
import { candidates, enclosingFolders, localTarget, resolveAlias, type Resolved } from './resolution.ts';

const fs = process.getBuiltinModule('node:fs');

/** The name under which users import this package. */
export const PACKAGE_NAME = 'fleet-workflows';

/** Matches the names of a program's modules. */
export const MODULE = /\.m?[jt]s$/;

const CLIENT_NAMES = /\b(Client|FleetError|ItemsRefused|JobError|WaitTimeout)\b/;

/** Replaces the types in `source` with spaces. Syntax errors name the file `path`. */
export type Strip = (source: string, path: string) => string;

/** The members of the message `load`. */
export interface Program {
  files: Files;
  main: string;
  installs: boolean;
  isWalled?: boolean;
}

/** The JavaScript of a module. */
export function compile(path: string, source: string, strip: Strip): string {
  if (!path.endsWith('ts')) return source;
  try {
    return strip(source, path);
  } catch (error) {
    if ((error as { code?: string }).code !== 'ERR_UNSUPPORTED_TYPESCRIPT_SYNTAX') throw error;
    return strip(replaceEnums(source), path);
  }
}

/** Puts the program's libraries into the cache. It writes and imports none of the program's modules. */
export async function install(files: Files): Promise<void> {
  if (!('package-lock.json' in files)) return;
  const { cachedLibraries } = await import('./libraries.ts');
  cachedLibraries(files, false);
}

/**
 * Imports the program, and returns the workflows that its main file defines or exports. Returns nothing if an installer
 * must run first.
 */
export async function load(program: Program, strip: Strip): Promise<AnyWorkflow[] | undefined> {
  const { files, main, installs, isWalled = false } = program;
  if (process.platform === 'win32') (await import('./windows.ts')).checkNames(Object.keys(files));
  const mark = markOf(files);
  const { home = '.' } = mark;
  const folder = writeFiles(files, mark, isWalled);
  setRoot(folder);
  if (!installs || 'package-lock.json' in files) {
    const { cachedLibraries, link, nearestLibraries } = await import('./libraries.ts');
    const libraries = installs ? cachedLibraries(files, isWalled) : nearestLibraries(process.cwd());
    if (libraries === undefined && installs) return undefined;

    if (libraries !== undefined) link(libraries, join(folder, 'node_modules'));
    if (libraries !== undefined && installs) {
      const librariesOf = (member: string): string => join(libraries, '..', member, 'node_modules');
      for (const member of installerManifest(files).workspaces ?? []) {
        fs.mkdirSync(join(folder, member), { recursive: true });
        if (fs.existsSync(librariesOf(member))) link(librariesOf(member), join(folder, member, 'node_modules'));
      }
      // Child processes find the commands of the libraries. Only in a project do they hide those of the machine.
      const commands = [...new Set([home, '.'])].map((member) => join(librariesOf(member), '.bin'));
      const folders = PROJECT_MARK in files ? [...commands, process.env.PATH] : [process.env.PATH, ...commands];
      process.env.PATH = folders.filter(Boolean).join(delimiter);
    }
  }
  if (isWalled) {
    // Windows ignores the mode of a folder, and could not delete a read-only file.
    if (process.platform !== 'win32') makeReadOnly(folder);
    process.chdir(join(folder, home));
  }

  serveModules(folder, files, mark, strip);
  const exported = await import(pathToFileURL(join(folder, main)).href).then(Object.values, async (error: unknown) => {
    throw (await import('./diagnosis.ts')).locateImportError(error, files, strip);
  });
  await rejectionsReported();
  return checkNames(
    defined.filter((item) => item.at.startsWith(`${main}:`) || exported.includes(item)),
    main,
  );
}

function writeFiles(files: Files, { binary = [], executable = [] }: Mark, isWalled: boolean): string {
  const parent =
    process.platform === 'win32' ? process.getBuiltinModule('node:os').tmpdir() : process.env.TMPDIR || '/tmp';
  const folder = fs.realpathSync(fs.mkdtempSync(join(parent, 'fleet-code-')));
  // The folder of a walled process becomes read-only, and its robot removes it.
  if (!isWalled) process.on('exit', () => fs.rmSync(folder, { recursive: true, force: true }));
  for (const [path, text] of Object.entries(files)) {
    const target = join(folder, path);
    if (!target.startsWith(folder + sep)) throw new UsageError(`the file \`${path}\` is outside the program's folder`);
    fs.mkdirSync(dirname(target), { recursive: true });
    const mode = executable.includes(path) ? 0o777 : 0o666;
    fs.writeFileSync(target, text, { mode, encoding: binary.includes(path) ? 'base64' : 'utf8' });
  }
  return folder;
}

/** Skips links, because that of the libraries leads into the cache. */
function makeReadOnly(path: string): void {
  const status = fs.lstatSync(path);
  if (status.isSymbolicLink()) return;
  if (status.isDirectory()) for (const name of fs.readdirSync(path)) makeReadOnly(join(path, name));
  fs.chmodSync(path, status.mode & 0o555);
}

function serveModules(folder: string, files: Files, mark: Mark, strip: Strip): void {
  const root = pathToFileURL(`${folder}/`).href;
  const pathOf = (url = ''): string =>
    url.startsWith(root)
      ? fileURLToPath(url)
          .replaceAll(sep, '/')
          .slice(folder.length + 1)
      : '';
  registerHooks({
    resolve(specifier, context, next) {
      if (specifier === PACKAGE_NAME) {
        return { url: new URL(entryFor(files[pathOf(context.parentURL)]), import.meta.url).href, shortCircuit: true };
      }
      const importer = pathOf(context.parentURL);
      const aliased = Object.hasOwn(files, importer) ? applyAliases(specifier, importer, files, mark) : undefined;
      const file = aliased?.file ?? impliedFile(specifier, importer, files);
      if (file !== undefined) return { url: pathToFileURL(join(folder, file)).href, shortCircuit: true };

      const resolved = next(aliased?.library ?? specifier, context);
      if (!/(^|\/)node_modules\//.test(pathOf(resolved.url))) return resolved;
      // Node.js misses the link after any `stat` of a pipe. The exports of a CommonJS library are then undefined.
      return { ...resolved, url: pathToFileURL(fs.realpathSync.native(new URL(resolved.url))).href };
    },
    load(url, context, next) {
      const path = pathOf(url);
      const source = files[path];
      if (source === undefined || !MODULE.test(path)) return next(url, context);
      return { format: 'module', source: compile(path, source, strip), shortCircuit: true };
    },
  });
}

/** The file of the program that an import means, if that file has another name than the import says. */
function impliedFile(specifier: string, importer: string, files: Files): string | undefined {
  const target = Object.hasOwn(files, importer) ? localTarget(specifier, importer) : undefined;
  const file = target && candidates(target).find((name) => Object.hasOwn(files, name));
  return file === target ? undefined : file;
}

function applyAliases(specifier: string, importer: string, files: Files, { aliases }: Mark): Resolved | undefined {
  if (aliases === undefined || isBuiltin(specifier) || /^(\.\.?(\/|$)|\/|file:|data:)/.test(specifier))
    return undefined;
  const scope = enclosingFolders(importer).find((folder) => Object.hasOwn(aliases, folder)) ?? '.';
  const resolved = resolveAlias(specifier, scope, aliases[scope] ?? [], (path) => Object.hasOwn(files, path));
  if (resolved?.alias.isPackage && resolved.file === undefined) {
    throw new UsageError(
      `cannot import \`${specifier}\`: the program has no such file of this package of the workspace`,
    );
  }
  return resolved;
}

/** The client is large, so a module gets it only if it mentions one of its names. */
function entryFor(source: string | undefined): string {
  return source === undefined || CLIENT_NAMES.test(source) ? '../index.ts' : '../authoring.ts';
}

function checkNames(workflows: AnyWorkflow[], main: string): AnyWorkflow[] {
  if (workflows.length === 0) throw new UsageError(`${main} defines no workflow; call workflow() at its top level`);
  const places = new Map<string, string>();
  for (const { name, at } of workflows) {
    const first = places.get(name);
    if (first !== undefined)
      throw new UsageError(`the workflow \`${name}\` is defined twice: at ${first} and at ${at}`);
    places.set(name, at);
  }
  return workflows;
}
