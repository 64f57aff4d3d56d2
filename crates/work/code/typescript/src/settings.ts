// The settings of each kind of step. They get the form of the protocol here; the robot checks the rest.

import { UsageError } from './errors.ts';
import type { Schema } from './tasks/schema.ts';
import { checkSettings } from './values.ts';

/** A text such as `90s`, `3d` or `PT1H`. */
export type Duration = string;

/** The time limit and the retries of a step. */
export interface RetrySettings {
  /** The time limit of each attempt. */
  timeout?: Duration;
  /** The number of further attempts after a failure. The default is 0. */
  retries?: number;
  /** The pause before the first retry. It doubles with each retry. The default is 1 s. */
  retryDelay?: Duration;
  /** Whether the step rejects if it may have had its effect without an answer. By default, that stops the job. */
  catchLost?: boolean;
}

/** The settings of a function or a tool call. */
export interface StepSettings extends RetrySettings {
  /** Whether the step never runs again after an unknown outcome, such as the loss of its robot. */
  once?: boolean;
}

/** Selects or describes an event. */
export interface EventAttributes {
  type: string;
  subject?: string;
  source?: string;
}

/** The people who may decide an approval, and their time. */
export interface ApprovalLevel {
  /** Names or roles. The default is everybody who may decide. */
  approvers?: string | readonly string[];
  within?: Duration;
}

/** The settings of an approval. */
export interface ApprovalSettings extends ApprovalLevel {
  /** The question. The default is the name of the step. */
  title?: string;
  description?: string;
  /** The levels that decide in turn when the time is over. */
  escalate?: readonly ApprovalLevel[];
  /** The interval of reminders. */
  remind?: Duration;
  /** The JSON Schema of the data that a grant must give. */
  form?: Schema;
}

const UNITS_MS: Record<string, number> = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5, w: 6048e5 };
const RETRY_SETTINGS = ['timeout', 'retries', 'retryDelay', 'catchLost'];
const DURATIONS = ['timeout', 'retryDelay', 'within', 'remind'];
/** A misspelled member is `undefined` in JavaScript. It must not let any event match, or anybody decide. */
const RESTRICTIONS = ['type', 'subject', 'source', 'approvers'];

/** The names of the settings for each kind of step, and for a level of an approval. */
export const SETTINGS = {
  step: ['input', ...RETRY_SETTINGS, 'once'],
  call: [...RETRY_SETTINGS, 'once'],
  child: [...RETRY_SETTINGS, 'version'],
  listen: ['type', 'subject', 'source', 'timeout'],
  detach: ['version'],
  emit: ['type', 'subject', 'source', 'data'],
  approve: ['title', 'description', 'approvers', 'within', 'escalate', 'remind', 'form'],
  level: ['approvers', 'within'],
};

/** The members of a request for `settings`. */
export function readSettings(kind: keyof typeof SETTINGS, settings: object): object {
  checkSettings(settings, SETTINGS[kind], kind === 'level' ? 'a level of `escalate`' : `job.${kind}()`);
  const given = Object.entries(settings).filter(([name, value]) => value !== undefined || RESTRICTIONS.includes(name));
  return Object.fromEntries(given.map(([name, value]) => [name === 'approvers' ? 'by' : name, read(name, value)]));
}

function read(name: string, value: unknown): unknown {
  const expected = expectation(name, value);
  if (expected !== undefined) throw new UsageError(`\`${name}\` must be ${expected}, but is ${JSON.stringify(value)}`);
  if (name === 'escalate') return (value as object[]).map((level) => readSettings('level', level));
  return name === 'approvers' ? [value].flat() : value;
}

/** What the setting `name` must be, if `value` is not that. */
function expectation(name: string, value: unknown): string | undefined {
  const isText = (item: unknown): boolean => typeof item === 'string' && item !== '';
  const texts = name === 'approvers' || name === 'type' ? [value].flat() : [value];
  if (RESTRICTIONS.includes(name) && (texts.length === 0 || !texts.every(isText))) return 'a text that is not empty';
  // The unit of a number would be unclear.
  if (DURATIONS.includes(name) && !isText(value)) return "a duration such as '30s'";
  if (name === 'retries' && !(Number.isInteger(value) && Number(value) >= 0)) return 'an integer from 0';
  if (['once', 'catchLost'].includes(name) && typeof value !== 'boolean') return 'true or false';
  return name === 'escalate' && !Array.isArray(value) ? 'a list of levels' : undefined;
}

/** The length of a duration such as `1h 30m` or `P1DT12H`. It is undefined for forms that only a robot can judge. */
export function lengthMs(duration: Duration): number | undefined {
  const iso = /^P([\d.WD]*)(?:T([\d.HMS]+))?$/.exec(duration);
  const text = iso ? `${iso[1]}${iso[2] ?? ''}`.toLowerCase() : duration.replaceAll(' ', '');
  const parts = [...text.matchAll(/(\d+(?:\.\d+)?)(ms|[smhdw])/g)];
  if (parts.length === 0 || parts.map(([part]) => part).join('') !== text) return undefined;
  return Math.round(parts.reduce((sum, [, count, unit = '']) => sum + Number(count) * (UNITS_MS[unit] ?? 0), 0));
}
