// Notices when the variables of a step's function change between the step's request and its start.
//
// Only the inspector can read a closure. Its session stays inside this process, and opens no port.

import type { Runtime, Session } from 'node:inspector';
import { warn } from '../errors.ts';
import type { Request } from '../protocol.ts';
import { freePaths } from '../robot/loops.ts';

/** The number of values that are compared for each variable, and for each collection in it. */
const VALUES_MAX = 1000;
const ITEMS_MAX = 100;
/** Reading a closure is slow. So a function is trusted after so many steps without a change, while it runs alone. */
const LONE_CHECKS_MAX = 20;
const GROUP = 'fleet-closures';
const UNINITIALIZED = Symbol('uninitialized');

const { isDate, isMap, isModuleNamespaceObject, isProxy, isSet } = process.getBuiltinModule('node:util').types;

/** A copy of the variables of one block, function or module. */
interface Variables {
  description: string;
  object: Record<string, unknown>;
}

/** A variable or its member, at one time. */
interface Reading {
  name: string;
  isOfModule: boolean;
  values: unknown[];
}

/** What all closures with the same source have in common. */
interface Source {
  paths: string[][];
  unchangedSteps: number;
}

interface Watched {
  body: object;
  turn: number;
  readings: Map<string, Reading>;
  changed?: string;
}

const sources = new Map<string, Source>();
/** The first keys of large objects, because listing them takes as long as listing all. */
const firstKeys = new WeakMap<object, string[]>();
/** Passes values to and from the inspector. */
const exchange: { value?: unknown } = {};
let session: Session | undefined;
let exchangeId: string | undefined;

/** The functions of the open steps of one run. */
export class Closures {
  readonly #watched = new Map<string, Watched>();
  readonly #new: Watched[] = [];
  readonly #open = new Set<string>();
  readonly #ended = new Set<string>();
  readonly #reportedPlaces = new Set<string>();
  #turn = 0;
  #hasFailed = false;

  beginTurn(results: { name: string }[]): void {
    this.#turn++;
    for (const { name } of results) {
      this.#ended.add(name);
      this.#open.delete(name);
      this.#watched.delete(name);
    }
  }

  noteRequest(name: string, body: object): void {
    if (this.#ended.has(name) || !process.features.inspector) return;
    this.#open.add(name);
    if (this.#open.size === 1 && sourceOf(body).unchangedSteps >= LONE_CHECKS_MAX) return;

    const watched = { body, turn: this.#turn, readings: this.#read(body) };
    this.#watched.set(name, watched);
    this.#new.push(watched);
  }

  /** No step runs during a turn, so the workflow function has made all changes until now. */
  endTurn(): void {
    for (const watched of this.#new.splice(0)) {
      watched.changed = this.#changes(watched)[0]?.name;
      sourceOf(watched.body).unchangedSteps += watched.changed ? -Infinity : 1;
    }
  }

  /** Warns before an attempt. Between turns, steps may change the variables of a module, such as a cache. */
  check({ name, at }: Request): void {
    const watched = this.#watched.get(name);
    if (!watched || this.#reportedPlaces.has(at)) return;
    if (watched.turn < this.#turn) {
      watched.changed ??= this.#changes(watched).find(({ isOfModule }) => !isOfModule)?.name;
    }
    if (!watched.changed) return;

    this.#reportedPlaces.add(at);
    warn(
      `step \`${name}\` uses \`${watched.changed}\`, which has changed since job.step(); pass it as \`input\` (${at})`,
    );
  }

  #changes({ body, readings }: Watched): Reading[] {
    if (readings.size === 0) return [];

    return [...this.#read(body)].flatMap(([key, reading]) => {
      const { values } = readings.get(key) ?? reading;
      return values.every((value, index) => Object.is(value, reading.values[index])) ? [] : [reading];
    });
  }

  /** A failure of this check must not reach the workflow. */
  #read(body: object): Map<string, Reading> {
    try {
      return read(body);
    } catch {
      if (!this.#hasFailed) warn("Fleet cannot check whether a step's variables change; pass them as `input`");
      this.#hasFailed = true;
      return new Map();
    }
  }
}

function sourceOf(body: object): Source {
  const code = Function.prototype.toString.call(body);
  let source = sources.get(code);
  if (!source) sources.set(code, (source = { paths: freePaths(code), unchangedSteps: 0 }));
  return source;
}

/** Reads the variables of `body`, and of the inner functions that it uses. */
function read(body: object): Map<string, Reading> {
  const readings = new Map<string, Reading>();
  const routes = new Map([[body, '']]);
  for (const [current, route] of routes) {
    const { paths } = sourceOf(current);
    const blocks = paths.length > 0 ? variablesOf(current) : [];
    const blockOf = (name: string): Variables | undefined => blocks.find(({ object }) => Object.hasOwn(object, name));
    for (const [name, ...members] of paths) {
      const block = blockOf(name);
      // A function that only appends to a list does not depend on its items.
      if (!block || members.at(-1) === '.push') continue;

      const keys = members.map((member) => (member[0] === '.' ? member.slice(1) : valueIn(blockOf(member), member)));
      const variable = valueIn(block, name);
      if (variable === UNINITIALIZED || keys.includes(UNINITIALIZED)) continue;

      const value = memberAt(variable, keys);
      const isOfModule = block.description.startsWith('Module');
      const path = [route, name, ...members].join(' ');
      if (typeof value === 'function' && !isOfModule && !routes.has(value)) routes.set(value, `${path}()`);
      if (typeof value === 'function' && isOfModule) continue;
      readings.set(path, { name, isOfModule, values: flatten(value) });
    }
  }
  return readings;
}

/** A variable has no value until its declaration has run, which may follow the step's request. */
function valueIn(block: Variables | undefined, name: string): unknown {
  try {
    return block?.object[name];
  } catch (error) {
    if (error instanceof ReferenceError) return UNINITIALIZED;
    throw error;
  }
}

/** Follows `keys` as far as they name data. It runs no getter. */
function memberAt(value: unknown, [key, ...rest]: unknown[]): unknown {
  if (!isReadable(value) || (typeof key !== 'string' && typeof key !== 'number')) return value;
  const member = Object.getOwnPropertyDescriptor(value, key);
  if (!member && isPlain(value) && !(key in value)) return undefined;
  return member && 'value' in member ? memberAt(member.value, rest) : value;
}

/** Lists the contents of `root`. An instance of another class, such as a client, stands only for itself. */
function flatten(root: unknown): unknown[] {
  const values = [root];
  for (let index = 0; index < values.length && values.length < VALUES_MAX; index++) {
    const parts = partsOf(values[index]);
    if (!parts) continue;

    values[index] = parts.length;
    values.push(...parts);
  }
  // The parts that are not opened may be equal copies.
  return values.length < VALUES_MAX ? values : values.filter((value) => !isReadable(value));
}

/** It runs no getter or iterator of the program, because those may change the value. */
function partsOf(value: unknown): unknown[] | undefined {
  if (!isReadable(value)) return undefined;
  if (isDate(value)) return [Date.prototype.getTime.call(value)];
  if (isMap(value)) return [Reflect.get(Map.prototype, 'size', value), ...firstOf(Map.prototype.entries.call(value))];
  if (isSet(value)) return [Reflect.get(Set.prototype, 'size', value), ...firstOf(Set.prototype.values.call(value))];
  if ([URL.prototype, URLSearchParams.prototype].includes(Object.getPrototypeOf(value))) return [String(value)];

  const dataAt = (key: PropertyKey): unknown => Object.getOwnPropertyDescriptor(value, key)?.value;
  if (Array.isArray(value)) return [value.length, ...firstOf(Array.prototype.keys.call(value)).map(dataAt)];
  if (!isPlain(value)) return undefined;

  const keys = firstKeys.get(value) ?? Object.keys(value);
  if (keys.length > VALUES_MAX) firstKeys.set(value, firstOf(keys));
  return firstOf(keys).flatMap((key) => [key, dataAt(key)]);
}

function firstOf<T>(items: Iterable<T>): T[] {
  const first: T[] = [];
  for (const item of items) if (first.push(item) === ITEMS_MAX) break;
  return first;
}

function isPlain(value: object): boolean {
  return [Object.prototype, null].includes(Object.getPrototypeOf(value));
}

function isReadable(value: unknown): value is object {
  return typeof value === 'object' && value !== null && !isProxy(value) && !isModuleNamespaceObject(value);
}

/** The variables around `body`, innermost first. A bound function has none. */
function variablesOf(body: object): Variables[] {
  exchange.value = body;
  const objectId = callOnExchange('function () { return this.value; }');
  const { internalProperties } = post<Runtime.GetPropertiesReturnType>('getProperties', {
    objectId,
    ownProperties: true,
  });
  const list = internalProperties?.find(({ name }) => name === '[[Scopes]]')?.value;
  exchange.value = [];
  if (list) callOnExchange('function (list) { this.value = list; }', { objectId: list.objectId });
  post('releaseObjectGroup', { objectGroup: GROUP });
  return Array.from(exchange.value as Variables[]).filter(({ description }) => description !== 'Global');
}

/** Returns the inspector's id of the result. */
function callOnExchange(functionDeclaration: string, ...values: Runtime.CallArgument[]): string | undefined {
  if (exchangeId === undefined) {
    Reflect.set(globalThis, GROUP, exchange);
    exchangeId = post<Runtime.EvaluateReturnType>('evaluate', { expression: `globalThis['${GROUP}']` }).result.objectId;
    Reflect.deleteProperty(globalThis, GROUP);
  }
  const call = { objectId: exchangeId, functionDeclaration, arguments: values, objectGroup: GROUP };
  return post<Runtime.CallFunctionOnReturnType>('callFunctionOn', call).result.objectId;
}

/** A session on the same thread responds at once. */
function post<R>(method: string, parameters: object): R {
  if (!session) {
    session = new (process.getBuiltinModule('node:inspector').Session)();
    session.connect();
  }
  const response: { error?: Error | null; result?: object } = {};
  session.post(`Runtime.${method}`, parameters, (error, result) => Object.assign(response, { error, result }));
  if (response.error) throw response.error;
  return response.result as R;
}
