// Keeps the classes and the data of an error that a step throws. The workflow may catch it in another process, so it
// gets this description and never the object itself.

import { type Exception, warn } from '../errors.ts';
import { type Json, toJson } from '../values.ts';
import { asError, MESSAGE_BYTES_MAX, shorten } from './traces.ts';

type Cause = NonNullable<Exception['causes']>[number];

/** These limits stay below those of the robot. */
const DATA_BYTES_MAX = 8 << 10;
const DATA_LEVELS_MAX = 20;
const CAUSES_MAX = 32;
/** A getter can make a chain endless. */
const CHAIN_LENGTH_MAX = 10_000;
/** `cause`, and the members of a `SuppressedError`. */
const WRAPPING_MEMBERS = ['cause', 'error', 'suppressed'];
/** The codes of Node.js and its `fetch`. Any other text could be a secret, which the robot does not mask here. */
const SYSTEM_CODE = /^(E[A-Z]{2,14}|UND_ERR_[A-Z_]{2,24})$/;
const STANDARD_MEMBERS = ['name', 'message', 'stack'];
/** These headers have credentials in forms that the robot does not know, such as Base64. */
const CREDENTIALS = /^((proxy-)?authorization|(set-)?cookie)$/i;

/** The description of `thrown`. */
export function exceptionOf(thrown: unknown): Exception {
  const error = asError(thrown);
  const message = shorten(String(error.message), MESSAGE_BYTES_MAX);
  const object = typeof thrown === 'object' && thrown !== null ? thrown : error;
  const causes = causesOf(object);
  return {
    message,
    classes: classesOf(object),
    data: dataOf(object),
    ...statusOf(object),
    ...(causes.length > 0 && { causes }),
  };
}

/** The different kinds of errors behind `error`. */
function causesOf(error: object): Cause[] {
  const chain = new Set([error]);
  for (const current of chain) {
    const grouped = member(current, 'errors');
    const wrapped = WRAPPING_MEMBERS.map((name) => member(current, name));
    for (const inner of wrapped.concat(Array.isArray(grouped) ? grouped : [])) {
      if (typeof inner === 'object' && inner !== null && chain.size < CHAIN_LENGTH_MAX) chain.add(inner);
    }
  }
  const kinds = [...chain].slice(1).map(kindOf);
  const telling = kinds.filter((kind) => kind.classes.length > 0 || kind.code || kind.status);
  return [...new Map(telling.map((kind) => [JSON.stringify(kind), kind])).values()].slice(0, CAUSES_MAX);
}

function kindOf(error: object): Cause {
  const code = member(error, 'code');
  // All errors of this class differ only in their names, such as `TimeoutError`.
  const names = error instanceof DOMException ? [error.name.toWellFormed()] : [];
  return {
    classes: [...names, ...classesOf(error)],
    ...(typeof code === 'string' && SYSTEM_CODE.test(code) && { code }),
    ...statusOf(error),
  };
}

/** The HTTP status that `error` or its response has. */
function statusOf(error: object): { status?: number } {
  const holders = [error, member(error, 'response')];
  const candidates = holders.flatMap((holder) => [member(holder, 'status'), member(holder, 'statusCode')]);
  const status = candidates.filter((value) => typeof value === 'number').find(isErrorStatus);
  return status === undefined ? {} : { status };
}

function isErrorStatus(value: number): boolean {
  return Number.isInteger(value) && value >= 400 && value <= 599;
}

function member(holder: unknown, name: string): unknown {
  try {
    return typeof holder === 'object' && holder !== null ? Reflect.get(holder, name) : undefined;
  } catch {
    // A getter may throw anything.
    return undefined;
  }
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
