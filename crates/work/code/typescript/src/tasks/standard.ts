// Accepts the schemas of libraries such as Zod, through their common interface: https://standardschema.dev.
// The library parses the input before the function gets it. If it can write a JSON Schema, Fleet also gets that one.

import { FinalError, UsageError } from '../errors.ts';
import type { FromSchema, Schema } from './schema.ts';

/** A schema of a library, which turns an `I` into an `O`. */
export interface StandardSchema<I = unknown, O = unknown> {
  readonly '~standard': {
    readonly vendor: string;
    readonly validate: (value: unknown) => Validation | Promise<Validation>;
    readonly types?: { readonly input: I; readonly output: O } | undefined;
    readonly jsonSchema?: {
      input(options: { target: 'draft-2020-12'; libraryOptions?: Record<string, unknown> | undefined }): Schema;
    };
  };
}

interface Validation {
  readonly value?: unknown;
  readonly issues?: readonly Issue[] | undefined;
}

interface Issue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The type that a function with the schema `S` receives. */
export type Parsed<S> = S extends StandardSchema<unknown, infer O> ? O : FromSchema<S>;

/** The type that its callers pass. The result of `z.toJSONSchema` describes values that are already parsed. */
export type Unparsed<S> =
  S extends StandardSchema<infer I, infer O> ? ('$schema' extends keyof S ? O : I) : FromSchema<S>;

/** The input of a task or a workflow does not match its schema. */
export class ArgumentError extends FinalError {}

const ISSUES_MAX = 10;

/** Whether `schema` belongs to a library. The result of `z.toJSONSchema` hides the interface, and is a JSON Schema. */
export function isStandard(schema: unknown): schema is StandardSchema {
  if (!('~standard' in Object(schema))) return false;
  return Object.getPrototypeOf(schema) !== Object.prototype || Object.keys(schema as object).includes('~standard');
}

/** The JSON Schema for the input of `owner`, if the library can write such schemas. */
export function jsonSchemaOf(
  { '~standard': { vendor, jsonSchema } }: StandardSchema,
  owner: string,
): Schema | undefined {
  // Zod would refuse a whole schema because of a member such as `z.coerce.date()`. It still checks that member itself.
  const libraryOptions = vendor === 'zod' ? { unrepresentable: 'any' } : undefined;
  try {
    return jsonSchema?.input({ target: 'draft-2020-12', libraryOptions });
  } catch (cause) {
    throw new UsageError(`${vendor} cannot write the input of ${owner} as a JSON Schema: ${String(cause)}`, { cause });
  }
}

/** The value that `schema` makes of `input`. The message of an error begins with `subject`. */
export async function parse(schema: StandardSchema, input: unknown, subject: string): Promise<unknown> {
  const { value, issues } = await schema['~standard'].validate(input);
  if (!issues) return value;

  const causes = [...issues].slice(0, ISSUES_MAX).map(describeIssue);
  if (issues.length > ISSUES_MAX) causes.push(`and ${issues.length - ISSUES_MAX} more`);
  throw new ArgumentError(`${subject}: ${causes.join('; ')}`);
}

function describeIssue({ message, path = [] }: Issue): string {
  const keys = Array.from(path, (part) => (typeof part === 'object' ? part.key : part));
  const place = keys.map((key) => (typeof key === 'number' ? `[${key}]` : `.${String(key)}`));
  return `\`input${place.join('')}\`: ${message}`;
}
