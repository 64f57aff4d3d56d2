// A successor, a child job and a task parse their inputs, so a schema could transform a value that is already parsed.

import { UsageError, warn } from '../errors.ts';
import { scopes } from './scope.ts';

/** An input, or a part of one, before and after its schema. */
interface Parsing {
  given: unknown;
  parsed: unknown;
}

/** The values that the workflow's schema has made, by the run of its function. */
const transformed = new WeakMap<object, Set<unknown>>();

/** Notes how the schema of the running workflow has changed its input. */
export function noteParsing(input: Parsing): void {
  const values = new Set<unknown>();
  const visited = new Set<object>();
  const visit = (part: Parsing): void => {
    const value = stored(part.parsed);
    if (!isObject(value)) {
      if (value !== part.given) values.add(value);
    } else if (!visited.has(value)) {
      visited.add(value);
      for (const key of Object.keys(value)) visit(member(part, key));
    }
  };
  visit(input);

  const owner = scopes.getStore()?.owner;
  if (owner && values.size > 0) transformed.set(owner, values);
}

/** The values that the schema of the running workflow has made, if there are any. */
export function transformedValues(): Set<unknown> | undefined {
  const owner = scopes.getStore()?.owner;
  return owner && transformed.get(owner);
}

/** Warns if the schema of `receiver` changes such a value again. A raw value may be equal by chance. */
export function warnIfParsedTwice(receiver: string, input: Parsing): void {
  const values = transformedValues();
  if (!values) return;

  for (const { path, next } of changes(input, input)) {
    if (next.parsed === undefined || !values.has(next.given)) continue;
    return warn(`${receiver} changes \`${path}\`, which the workflow has already parsed; pass unparsed values`);
  }
}

/** Refuses a parsed value of the `own` input that would change again in the `successor`, and warns of other changes. */
export function checkParsedOnce(own: Parsing, successor: Parsing): void {
  for (const { path, current, next } of changes(own, successor)) {
    const isRenamed = current.given !== undefined && current.parsed === undefined && next.parsed === undefined;
    if (next.given === current.given || isRenamed) continue;

    const problem = `the schema changes \`${path}\` in the new job; job.continueAsNew() needs unparsed values`;
    if (next.given === stored(current.parsed) && next.parsed !== undefined) throw new UsageError(problem);
    if (!(next.parsed instanceof Date)) warn(problem);
  }
}

/** The values that a schema changes or drops in `next`, each with the same place in `current`. */
function* changes(
  current: Parsing,
  next: Parsing,
  path = 'input',
): Iterable<{ path: string; current: Parsing; next: Parsing }> {
  const { given } = next;
  const parsed = stored(next.parsed);
  // A conversion to another type, as from a list to a set, shows that the value was not parsed yet.
  if (parsed instanceof Set || parsed instanceof Map) return;
  if (parsed !== undefined && typeof parsed !== typeof given) return;

  if (isObject(given)) {
    for (const key of Object.keys(given)) yield* changes(member(current, key), member(next, key), `${path}.${key}`);
  } else if (given !== parsed) {
    yield { path, current, next };
  }
}

function member({ given, parsed }: Parsing, key: string): Parsing {
  return { given: Reflect.get(Object(given), key), parsed: Reflect.get(Object(parsed), key) };
}

function stored(value: unknown): unknown {
  return value instanceof Date ? value.toJSON() : value;
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
