// Reads the files of a project. Their names are relative to a folder, and have slashes on every system.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, posix } from 'node:path';
import { UsageError } from '../errors.ts';
import { hasExactCase } from '../robot/windows.ts';
import { isRecord } from '../values.ts';

export const IS_WINDOWS = process.platform === 'win32';

export function isFile(folder: string, name: string): boolean {
  const path = join(folder, name);
  return existsSync(path) && statSync(path).isFile() && (!IS_WINDOWS || hasExactCase(folder, name));
}

/** The content of a file, as text if it is UTF-8. */
export function readContent(folder: string, name: string): string | Buffer {
  const bytes = readFileSync(join(folder, name));
  const text = bytes.toString();
  if (!bytes.equals(Buffer.from(text))) return bytes;
  // A data file stays as it is.
  return /\.(m?[jt]s|json)$/.test(name) ? text.replace(/^\uFEFF/, '') : text;
}

export function readText(folder: string, name: string): string {
  const content = readContent(folder, name);
  if (typeof content !== 'string') throw new UsageError(`${name} is not UTF-8 text; convert it`);
  return content;
}

/** The text of a file, if it exists. */
export function readOptional(folder: string, name: string): string | undefined {
  return isFile(folder, name) ? readText(folder, name) : undefined;
}

/** The object in the JSON `text` of the file `name`. */
export function parseObject(text: string, name: string): Record<string, unknown> {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new UsageError(`${name} is not JSON: ${(error as Error).message}`);
  }
  if (!isRecord(value)) throw new UsageError(`${name} must contain an object`);
  return value;
}

/** `value` if it is an object, or else an empty one. */
export function recordOf<T = unknown>(value: unknown): Record<string, T> {
  return isRecord(value) ? (value as Record<string, T>) : {};
}

/** Whether the relative `path` is `folder`, or lies below it. */
export function isWithin(path: string, folder: string): boolean {
  return folder === '.' ? !/^\.\.(\/|$)/.test(path) : `${path}/`.startsWith(`${folder}/`);
}

/** The way from `folder` to `path`, which are both relative to one folder. */
export function pathFrom(folder: string, path: string): string {
  return posix.relative(`/${folder}`, `/${path}`) || '.';
}

/** The absolute `folder`, and all folders above it. */
export function ancestorsOf(folder: string): string[] {
  const parent = join(folder, '..');
  return parent === folder ? [folder] : [folder, ...ancestorsOf(parent)];
}
