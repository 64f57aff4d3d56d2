// Tells the input of a new job from the output of a workflow.

import { UsageError } from '../errors.ts';
import type { Json } from '../values.ts';

/** The value of `job.continueAsNew`. */
export class Successor {
  readonly input: Json;

  constructor(input: Json) {
    this.input = input;
  }
}

/** An input, or a part of one, before and after its schema. */
interface Parsing {
  given: unknown;
  parsed: unknown;
}

/** Refuses a value that the schema has made of the `own` input, if it would change that value again in the `next` job. */
export function checkParsedOnce(own: Parsing, next: Parsing, path = 'input'): void {
  const { given } = next;
  const parsed = stored(next.parsed);
  // A conversion to another type, as from a list to a set, shows that the value was not parsed yet.
  if (parsed instanceof Set || parsed instanceof Map || typeof parsed !== typeof given) return;

  if (typeof given === 'object' && given !== null) {
    for (const key of Object.keys(given)) checkParsedOnce(member(own, key), member(next, key), `${path}.${key}`);
  } else if (given !== parsed && given !== own.given && given === stored(own.parsed)) {
    throw new UsageError(`the schema changes \`${path}\` in the new job; job.continueAsNew() needs unparsed values`);
  }
}

function member({ given, parsed }: Parsing, key: string): Parsing {
  return { given: Reflect.get(Object(given), key), parsed: Reflect.get(Object(parsed), key) };
}

function stored(value: unknown): unknown {
  return value instanceof Date ? value.toJSON() : value;
}
