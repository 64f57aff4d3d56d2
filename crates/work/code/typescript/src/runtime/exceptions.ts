// Keeps the classes and the data of an error that a step throws. The workflow may catch it in another process, so it
// gets this description and never the object itself.

import { type Exception, warn } from '../errors.ts';
import { type Json, toJson } from '../values.ts';
import { asError, MESSAGE_BYTES_MAX, shorten } from './traces.ts';

/** These limits stay below those of the robot. */
const DATA_BYTES_MAX = 8 << 10;
const DATA_LEVELS_MAX = 20;
const STANDARD_MEMBERS = ['name', 'message', 'stack'];
/** These headers have credentials in forms that the robot does not know, such as Base64. */
const CREDENTIALS = /^((proxy-)?authorization|(set-)?cookie)$/i;

/** The description of `thrown`. */
export function exceptionOf(thrown: unknown): Exception {
  const error = asError(thrown);
  const message = shorten(String(error.message), MESSAGE_BYTES_MAX);
  const object = typeof thrown === 'object' && thrown !== null ? thrown : error;
  return { message, classes: classesOf(object), data: dataOf(object) };
}

function classesOf(object: object): string[] {
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype === null || prototype === Object.prototype) return [];
  return [String(prototype.constructor?.name ?? '').toWellFormed(), ...classesOf(prototype)].filter(Boolean);
}

function dataOf(error: object): Exception['data'] {
  const members: [string, Json][] = [];
  let bytesLeft = DATA_BYTES_MAX;
  for (const key of Object.keys(error).filter((name) => !STANDARD_MEMBERS.includes(name) && name.isWellFormed())) {
    const value = jsonMember(error, key);
    if (value === undefined) continue;

    const bytes = Buffer.byteLength(JSON.stringify([key, value]));
    if (bytes > bytesLeft || levels(value) > DATA_LEVELS_MAX) {
      const limits = `${DATA_BYTES_MAX >> 10} KiB and ${DATA_LEVELS_MAX} levels`;
      warn(`\`${key}\` is left out of the error's data, which is limited to ${limits}`);
      continue;
    }
    bytesLeft -= bytes;
    members.push([key, value]);
  }
  const text = JSON.stringify(Object.fromEntries(members));
  return JSON.parse(text, (key, value: Json) => (CREDENTIALS.test(key) ? '***' : value)) as Exception['data'];
}

function jsonMember(error: object, key: string): Json | undefined {
  try {
    const value: unknown = Reflect.get(error, key);
    return value === undefined ? undefined : toJson(value, key);
  } catch {
    // Errors often refer to objects such as a connection, which are not data.
    return undefined;
  }
}

function levels(value: Json): number {
  return typeof value === 'object' && value !== null ? 1 + Math.max(0, ...Object.values(value).map(levels)) : 0;
}
