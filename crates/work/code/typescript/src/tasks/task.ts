// Defines tasks: functions with a schema, which are steps in code and tools for YAML workflows.

import { UsageError } from '../errors.ts';
import type { StepFunction } from '../runtime/attempt.ts';
import { SETTINGS, type StepSettings } from '../settings.ts';
import { checkSettings } from '../values.ts';
import { checkNotGenerator } from '../workflow.ts';
import { close, mismatch, type Schema } from './schema.ts';
import { callChecked } from './settings.ts';
import {
  ArgumentError,
  isStandard,
  jsonSchemaOf,
  parse,
  type Parsed,
  type StandardSchema,
  type Unparsed,
} from './standard.ts';

/** The settings of a task. Those of steps apply only in `job.step`; a YAML workflow has its own. */
export interface TaskSettings<S = Schema> extends StepSettings {
  description?: string;
  /** A JSON Schema or a Standard Schema of an object. Without it, the task has no arguments. */
  input?: S;
}

/** A task with the arguments `I` and the result `O`. */
export interface Task<I = unknown, O = unknown> {
  readonly name: string;
  readonly description: string | undefined;
  readonly input: Schema;
  readonly settings: StepSettings;
  /** Checks the arguments, and calls the function. */
  readonly body: StepFunction<I, O>;
}

const NO_ARGUMENTS = { type: 'object', properties: {} } as const;

/** Defines a task. The type of its arguments follows from the schema `input`. */
export function task<O, const S extends Schema | StandardSchema = typeof NO_ARGUMENTS>(
  name: string,
  settings: TaskSettings<S>,
  body: StepFunction<Parsed<S>, O>,
): Task<Unparsed<S>, O> {
  if (typeof name !== 'string' || !/^[\w-]{1,64}$/.test(name) || typeof body !== 'function') {
    throw new UsageError(
      "a task needs a name of letters, digits, - and _, settings and a function: task('book', {}, …)",
    );
  }
  checkSettings(settings, ['description', ...SETTINGS.step], `task \`${name}\``);
  checkNotGenerator(body);
  const { description, input: schema = NO_ARGUMENTS, ...rest } = settings;
  const input = isStandard(schema) ? { type: 'object', ...jsonSchemaOf(schema, `task \`${name}\``) } : close(schema);
  if (input.type !== 'object') throw new UsageError(`the input of task \`${name}\` must have the type \`object\``);

  const subject = `wrong arguments for task \`${name}\``;
  const checked: StepFunction<unknown, O> = (step, given = {}) => {
    const call = (value: unknown): O | Promise<O> => callChecked(name, rest, () => body(step, value as Parsed<S>));
    if (isStandard(schema)) return parse(schema, given, subject).then(call);

    const cause = mismatch(input, given);
    if (cause !== undefined) throw new ArgumentError(`${subject}: ${cause}`);
    return call(given);
  };
  return { name, description, input, settings: rest, body: checked };
}

/** Serves `tasks` as the tools of an MCP server on standard input and output, until the input ends. */
export async function serve(tasks: readonly Task<never>[]): Promise<void> {
  const server = await import('./server.ts');
  await server.serve(tasks);
}
