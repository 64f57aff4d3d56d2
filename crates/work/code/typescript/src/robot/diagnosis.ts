// Finds the file and line of an error in an import. Node.js keeps them out of the stack trace, or does not know them.

import { spawnSync } from 'node:child_process';
import type { Files } from '../protocol.ts';
import { frames, raisedAt, relative } from '../runtime/traces.ts';
import { findImports } from './imports.ts';
import { compile, MODULE, type Strip } from './load.ts';

/** Gives `error` the stack trace of a place such as `invoice.ts:12`. */
export function located<E extends Error>(error: E, at: string): E {
  return raisedAt(error, [`    at ${at}:1`]);
}

/** Adds the place to `error`, if it has none and comes from the syntax or the imports of `files`. */
export function locateImportError(error: unknown, files: Files, strip: Strip): unknown {
  if (!(error instanceof Error) || frames(error).length > 0) return error;
  const at = placeInHeader(error) ?? search(error, files, strip);
  if (error.message.includes('does not provide an export named')) error.message += '; import a type with `import type`';
  return at === undefined ? error : located(error, at);
}

/** The place that the stripper and the linker write above their messages. */
export function placeInHeader(error: Error): string | undefined {
  const at = /^(.+\.m?[jt]s:\d+)\n/.exec(error.stack ?? '')?.[1];
  return at?.startsWith('file:') ? decodeURIComponent(relative(at)) : at;
}

function search(error: Error, files: Files, strip: Strip): string | undefined {
  for (const [path, source] of Object.entries(files).filter(([name]) => MODULE.test(name))) {
    let code: string;
    try {
      code = compile(path, source, strip);
    } catch {
      // A project may have modules that the program never loads. The error of a loaded one has its place.
      continue;
    }
    const line =
      error instanceof SyntaxError ? lineOfSyntaxError(code) : lineOfImport(relative(error.message), path, code);
    if (line !== undefined) return `${path}:${line}`;
  }
  return undefined;
}

function lineOfSyntaxError(input: string): string | undefined {
  const { stderr } = spawnSync(process.execPath, ['--input-type=module', '--check'], { input, encoding: 'utf8' });
  return /^\[stdin\]:(\d+)$/m.exec(stderr)?.[1];
}

function lineOfImport(message: string, path: string, code: string): number | undefined {
  if (!message.includes(`imported from ${path}`)) return undefined;
  return findImports(code).find(({ specifier }) => message.includes(specifier.replace(/^(\.\.?\/)+/, '')))?.line;
}
