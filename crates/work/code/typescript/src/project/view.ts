// Lets the steps of a test see the project as a robot does: the files that packing leaves out do not exist.

import { AsyncLocalStorage } from 'node:async_hooks';
import type { Dirent } from 'node:fs';
import { stripTypeScriptTypes, syncBuiltinESMExports } from 'node:module';
import { join, posix, resolve, sep } from 'node:path';
import { fileURLToPath } from 'node:url';
import { enclosingFolders } from '../robot/resolution.ts';
import { scopes } from '../runtime/scope.ts';
import { isTest, outputFolders } from './contents.ts';
import { ancestorsOf, isWithin } from './disk.ts';
import { Program } from './program.ts';

const fs = process.getBuiltinModule('node:fs');

const READERS = ['access', 'copyFile', 'cp', 'createReadStream', 'exists', 'lstat', 'opendir', 'readFile', 'stat'];
/** Makes a path lead nowhere. It also explains the error. */
const LEFT_OUT = ' (left out of the deployed program)';

type Reader = (path: unknown, ...rest: unknown[]) => unknown;

/** The absolute paths that the running test must not see. */
const hidden = new AsyncLocalStorage<Set<string>>();
let isWatching = false;

/** Calls `run`. Its steps see only the packed files of the program with the `main` file, and the job's `folder`. */
export function withPackedFiles<T>(main: string, folder: string, run: () => T): T {
  const paths = leftOutPaths(main).filter((path) => !`${path}${sep}`.startsWith(folder + sep));
  const visible = new Set(ancestorsOf(folder));
  if (paths.length > 0) watchReaders();
  return hidden.run(new Set(paths.filter((path) => !visible.has(path))), run);
}

/** Libraries stay, and so do the files of tests, which their stubs may read. */
function leftOutPaths(main: string): string[] {
  let program: Program;
  try {
    program = new Program(main, strip);
  } catch {
    // No robot gets a program that cannot be packed, such as a test that defines its own workflow.
    return [];
  }
  const { workspace, home, files, packages } = program;
  const isCompiled = outputFolders(workspace, home).some((folder) => isWithin(program.main, folder));
  if (isCompiled || isTest(program.main)) return [];

  // Node.js itself loads the other packages of a workspace from their output.
  const outputs = [...packages].flatMap((other) => (other === home ? [] : outputFolders(workspace, other)));
  const folders = new Set([...files].flatMap(enclosingFolders));
  return [...folders].flatMap((folder) =>
    fs
      .readdirSync(join(workspace.root, folder))
      .filter((name) => !/^(node_modules|package\.json|\.yarn)$/.test(name) && !isTest(name))
      .map((name) => posix.join(folder, name))
      .filter((path) => !files.has(path) && !folders.has(path) && !outputs.includes(path))
      .map((path) => join(workspace.root, path)),
  );
}

function strip(source: string): string {
  const { emitWarning } = process;
  try {
    process.emitWarning = () => {}; // It would warn in each test that the function is experimental.
    return stripTypeScriptTypes(source);
  } finally {
    process.emitWarning = emitWarning;
  }
}

function watchReaders(): void {
  if (isWatching) return;
  isWatching = true;
  const wrap = (name: string, call: (reader: Reader, path: string, rest: unknown[]) => unknown): void => {
    for (const [owner, key] of [
      [fs, name],
      [fs, `${name}Sync`],
      [fs.promises, name],
    ] as const) {
      const reader = Reflect.get(owner, key) as Reader | undefined;
      if (reader === undefined) continue;
      const apply = (_: Reader, self: unknown, [given, ...rest]: unknown[]): unknown => {
        const isOfStep = hidden.getStore() !== undefined && scopes.getStore() !== undefined;
        const path = given instanceof URL && given.protocol === 'file:' ? fileURLToPath(given) : given;
        if (!isOfStep || typeof path !== 'string') return reader.call(self, given, ...rest);
        return call(reader.bind(self), path, rest);
      };
      Reflect.set(owner, key, new Proxy(reader, { apply }));
    }
  };
  for (const name of READERS) wrap(name, (reader, path, rest) => reader(onRobot(path), ...rest));
  wrap('open', (open, path, rest) => {
    const [flags] = rest;
    const writes = typeof flags === 'string' ? !flags.startsWith('r') : typeof flags === 'number' && flags !== 0;
    return open(writes ? path : onRobot(path), ...rest);
  });
  wrap('readdir', listVisible);
  syncBuiltinESMExports();
}

function onRobot(path: string): string {
  return isHidden(path) ? path + LEFT_OUT : path;
}

function isHidden(path: string, paths = hidden.getStore()): boolean {
  return ancestorsOf(resolve(path)).some((candidate) => paths?.has(candidate));
}

/** Calls one of the three forms of `readdir`. */
function listVisible(readdir: Reader, folder: string, rest: unknown[]): unknown {
  const paths = hidden.getStore();
  const pathOf = (entry: string | Dirent): string =>
    entry instanceof fs.Dirent ? join(entry.parentPath, String(entry.name)) : join(folder, String(entry));
  const visible = (entries: unknown): unknown =>
    Array.isArray(entries) ? entries.filter((entry) => !isHidden(pathOf(entry), paths)) : entries;

  const callback = rest.at(-1);
  if (typeof callback === 'function') {
    return readdir(onRobot(folder), ...rest.slice(0, -1), (error: unknown, entries: unknown) =>
      callback(error, visible(entries)),
    );
  }
  const result = readdir(onRobot(folder), ...rest);
  return result instanceof Promise ? result.then(visible) : visible(result);
}
