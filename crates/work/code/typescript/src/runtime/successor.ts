// The successor of a job parses its input again, so a schema that transforms values could transform them twice.

import { UsageError, warn } from '../errors.ts';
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

/** Refuses a parsed value of the `current` job that would change again in the `next`, and warns of other changes. */
export function checkParsedOnce(current: Parsing, next: Parsing, path = 'input'): void {
  const { given, parsed } = next;
  if (typeof given === 'object' && given !== null) {
    for (const key of Object.keys(given)) checkParsedOnce(member(current, key), member(next, key), `${path}.${key}`);
    return;
  }
  // A conversion to another type, as from a text to a date, shows that the value was not parsed yet.
  if (given === parsed || given === current.given || (parsed !== undefined && typeof parsed !== typeof given)) return;

  const problem = `the schema changes \`${path}\` in the new job; job.continueAsNew() needs unparsed values`;
  if (given === current.parsed && parsed !== undefined) throw new UsageError(problem);
  warn(problem);
}

function member({ given, parsed }: Parsing, key: string): Parsing {
  return { given: Reflect.get(Object(given), key), parsed: Reflect.get(Object(parsed), key) };
}
