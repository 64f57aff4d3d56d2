// The `default` of a member in a workflow's input schema. Jobs that exist must replay with the input that they had, so
// only a workflow with `fillDefaults` gets the defaults. Without that setting, a job that omits one gets a warning.

import { UsageError, warn } from '../errors.ts';
import { isRecord, type Json } from '../values.ts';

/** Whether such a subschema applies to a value depends on a whole validator. */
const INDIRECT = /^(\$defs|definitions|(all|any|one)Of|then|else|prefixItems|patternProperties|dependentSchemas)$/;

/** Refuses a schema with a default that `applyDefaults` would miss. */
export function checkDefaults(schema: unknown): void {
  const keyword = indirectDefault(schema);
  if (keyword === undefined) return;
  throw new UsageError(`\`fillDefaults\` cannot apply a default in \`${keyword}\`; move it, or set it in the function`);
}

/** Changes `input` as the setting `fillDefaults` says. */
export function applyDefaults(schema: unknown, input: Json, fillDefaults: boolean | undefined): void {
  if (fillDefaults === false) return;
  const omitted = omittedMembers(schema, input, 'input');
  if (fillDefaults) {
    for (const { fill } of omitted) fill();
    return;
  }
  const keyword = indirectDefault(schema);
  const member = omitted.next().value?.path ?? (keyword && `a member in ${keyword}`);
  if (member === undefined) return;
  const advice = 'set `fillDefaults: true` for the workflow, or `false` if its function has the defaults';
  warn(`the default of ${member} is not filled in; ${advice}`);
}

interface Omitted {
  path: string;
  fill(): void;
}

/** The search goes on inside a default that the caller has filled in. */
function* omittedMembers(schema: unknown, value: unknown, path: string): Generator<Omitted, undefined> {
  if (!isRecord(schema)) return;
  if (Array.isArray(value)) {
    const first = Array.isArray(schema.prefixItems) ? schema.prefixItems.length : 0;
    for (let index = first; index < value.length; index++) {
      yield* omittedMembers(schema.items, value[index], `${path}[${index}]`);
    }
  }
  if (!isRecord(value)) return;
  const properties = isRecord(schema.properties) ? schema.properties : {};
  for (const [key, member] of Object.entries(properties)) {
    if (Object.hasOwn(value, key) || !isRecord(member) || !('default' in member)) continue;
    yield { path: `${path}.${key}`, fill: () => void (value[key] = structuredClone(member.default)) };
  }
  for (const [key, item] of Object.entries(value)) {
    const member = Object.hasOwn(properties, key) ? properties[key] : schema.additionalProperties;
    yield* omittedMembers(member, item, `${path}.${key}`);
  }
}

/** The first keyword of `INDIRECT` that has a default below it. */
function indirectDefault(schema: unknown): string | undefined {
  if (!isRecord(schema)) return undefined;
  const hasDefault = (part: unknown): boolean =>
    typeof part === 'object' && part !== null && ('default' in part || Object.values(part).some(hasDefault));
  const own = Object.keys(schema).find((keyword) => INDIRECT.test(keyword) && hasDefault(schema[keyword]));
  const members = [...Object.values(schema.properties ?? {}), schema.items, schema.additionalProperties];
  return own ?? members.map(indirectDefault).find(Boolean);
}
