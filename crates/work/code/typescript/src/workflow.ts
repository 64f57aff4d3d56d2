// Defines workflows. A definition only describes the function; a robot or the test helper runs it.

import { UsageError } from './errors.ts';
import type { Job } from './job.ts';
import { checkDefaults } from './runtime/defaults.ts';
import { withoutChance } from './runtime/determinism.ts';
import { checkParsedOnce, Successor } from './runtime/successor.ts';
import { callers, place } from './runtime/traces.ts';
import type { Duration } from './settings.ts';
import type { Schema } from './tasks/schema.ts';
import { isStandard, jsonSchemaOf, parse, type Parsed, type StandardSchema, type Unparsed } from './tasks/standard.ts';
import { checkSettings, isRecord, type Json, toJson } from './values.ts';

/** The settings of a workflow. */
export interface WorkflowSettings<S = Schema> {
  /** A semantic version. A deployed version never changes. */
  version: string;
  title?: string;
  summary?: string;
  /** A JSON Schema, or a Standard Schema such as one of Zod. The function gets no other input. */
  input?: S;
  /** Whether an omitted member gets the `default` of its schema. Without this setting, the job warns about it. */
  fillDefaults?: boolean;
  /** The names of the secrets that steps and tool calls may use. */
  secrets?: readonly string[];
  /** The standard tool servers whose tools are not literals in the source. */
  tools?: readonly string[];
  /** The workflows that `job.child` may start, as objects, `namespace/name` or `namespace/name:version`. */
  children?: readonly (string | AnyWorkflow)[];
  /** The time limit of a job. */
  timeout?: Duration;
  /** The time that a cancelled job has for `job.cleanup` and `job.saga`. Without it, the job stops at once. */
  cleanup?: Duration;
  /** The part of that time in which running steps may end. The default is 10 s. */
  grace?: Duration;
  /** As `schedule` in YAML, such as `{ cron: '0 2 * * *' }`. */
  schedule?: { [key: string]: Json };
  /** The tags that a robot must have. */
  tags?: readonly string[];
  /** As `metadata.fleet` in YAML. */
  settings?: { [key: string]: Json };
}

/** The function of a workflow. It has no effects, apart from its steps. */
export type WorkflowFunction<I, O> = (job: Job, input: I) => O | Promise<O>;

/** A workflow with the input `I` and the output `O`. */
export interface Workflow<I = unknown, O = unknown> {
  /** `namespace/name` */
  readonly name: string;
  readonly version: string;
  readonly body: WorkflowFunction<I, O>;
  readonly fillDefaults?: boolean;
  /** The file and line of the definition. */
  readonly at: string;
  /** The description that Fleet receives. */
  readonly manifest: Json;
}

/** A workflow with any input and output. */
export type AnyWorkflow = Workflow<never>;

const SETTINGS = [
  'version',
  'title',
  'summary',
  'input',
  'fillDefaults',
  'secrets',
  'tools',
  'children',
  'timeout',
  'cleanup',
  'grace',
  'schedule',
  'tags',
  'settings',
];

/** All workflows of this process. */
export const defined: AnyWorkflow[] = [];

/** Defines the workflow `namespace/name`. The type of its input follows from the schema `input`. */
export function workflow<const S extends Schema | StandardSchema, O>(
  name: string,
  settings: WorkflowSettings<S> & { input: S },
  body: WorkflowFunction<Parsed<S>, O>,
): Workflow<Unparsed<S>, O>;
/** Defines the workflow `namespace/name` with a version or with settings. Nothing checks the type of its input. */
export function workflow<I, O>(
  name: string,
  settings: string | WorkflowSettings<undefined>,
  body: WorkflowFunction<I, O>,
): Workflow<I, O>;
export function workflow(
  name: string,
  given: string | WorkflowSettings<unknown>,
  body: WorkflowFunction<never, unknown>,
): AnyWorkflow {
  const all = typeof given === 'string' ? { version: given } : given;
  if (typeof name !== 'string' || !isRecord(all) || typeof all.version !== 'string' || typeof body !== 'function') {
    throw new UsageError("a workflow needs a name, a version and a function: workflow('a/b', { version: '1.0.0' }, …)");
  }
  if (!/^[^/]+\/[^/]+$/.test(name)) throw new UsageError(`the name \`${name}\` must have the form namespace/name`);
  checkSettings(all, SETTINGS, `workflow \`${name}\``);
  checkNotGenerator(body);
  if (isStandard(all.input)) return parsingWorkflow(name, all, all.input, body);

  if (typeof (all.timeout ?? '') !== 'string') throw new UsageError("`timeout` must be a duration such as '30s'");
  const { tags, cleanup, grace, settings, fillDefaults, ...rest } = all;
  if (typeof (fillDefaults ?? false) !== 'boolean') throw new UsageError('`fillDefaults` must be true or false');
  const own = Object.entries({ tags: tags || undefined, cleanup, grace }).filter(([, value]) => value !== undefined);
  for (const [key] of own) {
    if (settings?.[key]) throw new UsageError(`give either \`${key}\` or \`settings.${key}\`, not both`);
  }
  const fleet = own.length > 0 ? { ...settings, ...Object.fromEntries(own) } : settings;
  const children = all.children?.map((child) => (typeof child === 'string' ? child : `${child.name}:${child.version}`));
  const members = { name, ...rest, children, settings: fleet };
  const manifest = toJson(members, `the settings of workflow \`${name}\``);
  if (fillDefaults) checkDefaults(all.input);
  const definition = { name, version: all.version, body, fillDefaults, at: place(callers()) ?? name, manifest };
  defined.push(definition);
  return definition;
}

/** Defines a workflow whose input passes through the `schema` of a library. */
function parsingWorkflow(
  name: string,
  settings: WorkflowSettings<unknown>,
  schema: StandardSchema,
  body: WorkflowFunction<never, unknown>,
): AnyWorkflow {
  const owner = `workflow \`${name}\``;
  if (settings.fillDefaults !== undefined) {
    throw new UsageError(`the schema of ${owner} fills in its own defaults; remove \`fillDefaults\``);
  }

  const subject = `the schema of ${owner}`;
  const input = withoutChance(subject, () => jsonSchemaOf(schema, owner)) as Schema;
  const read = (given: unknown, receiver: string): Promise<unknown> =>
    withoutChance(subject, () => parse(schema, structuredClone(given), `wrong input for ${receiver}`));

  return workflow(name, { ...settings, input, fillDefaults: false }, async (job, given) => {
    const parsed = await read(given, owner);
    const returned = await body(job, parsed as never);
    if (returned instanceof Successor) {
      checkParsedOnce({ given, parsed }, { given: returned.input, parsed: await read(returned.input, 'the new job') });
    }
    return returned;
  });
}

/** Refuses a generator, because a call would not run its code. */
export function checkNotGenerator(body: object): void {
  if (body.constructor.name.endsWith('GeneratorFunction')) {
    throw new UsageError('a generator cannot be a workflow or a step; use an ordinary or async function');
  }
}
