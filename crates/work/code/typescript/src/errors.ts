// The errors that workflow code throws and catches, and warnings about mistakes that do not fail a job.

import type { Json } from './values.ts';

/** The error that the function of a step has thrown. */
export interface Exception {
  message: string;
  classes: string[];
  data: Record<string, Json>;
  /** The HTTP status that it reports. */
  status?: number;
  /** The errors that it wraps or groups. The robot learns from them whether a request has lost its response. */
  causes?: { classes: string[]; code?: string; status?: number }[];
}

/** An error of the workflow language, with which a step has failed. */
export interface Problem {
  type: string;
  status: number;
  title?: string;
  detail?: string;
  exception?: Exception;
}

/** Writes a warning to the job's log. */
export function warn(problem: string): void {
  process.stderr.write(`warning: ${problem}\n`);
}

/** Fails a step without further retries. */
export class FinalError extends Error {
  override name = 'FinalError';
}

/** The code has broken a rule of this package. No retry can help. */
export class UsageError extends FinalError {
  override name = 'UsageError';
}

/** A saga is only partly undone. The message names the failed compensations, and the error that has led to them. */
export class CompensationFailed extends FinalError {
  override name = 'CompensationFailed';
}

/** The job was cancelled or has timed out. */
export class Cancelled extends Error {
  override name = 'Cancelled';
  /** The name of the step that was stopped. */
  readonly step: string;

  constructor(step: string) {
    super(`the job was stopped at step \`${step}\``);
    this.step = step;
  }
}

/** A step has failed, and has no retries left. */
export class StepError extends Error {
  override name = 'StepError';
  /** The name of the step. */
  readonly step: string;
  /** The URI of the error's class in the workflow language. */
  readonly type: string;
  /** A status as in HTTP. */
  readonly status: number;
  /** If a function has thrown the error: the name of its class. */
  readonly title: string;
  /** The message. If a function has thrown the error, its stack trace follows after a blank line. */
  readonly detail: string;
  /** It is private, so that a copy of this error has the same members as in earlier releases. */
  readonly #exception: Exception;
  readonly #unknownParts: Set<string>;

  constructor(step: string, { type, status, title = '', detail = '', exception }: Problem, isOfFunction = false) {
    super([`step \`${step}\` failed`, title, detail.split('\n', 1)[0]].filter(Boolean).join(': '));
    this.step = step;
    this.type = type;
    this.status = status;
    this.title = title;
    this.detail = detail;
    this.#exception = structuredClone(exception) ?? { message: detail, classes: [], data: {} };
    const isIncomplete = isOfFunction && !exception && type.endsWith('/runtime');
    this.#unknownParts = new Set(isIncomplete ? ['`data`', 'base classes'] : []);
  }

  /** The plain message of the error that the function has thrown, or else `detail`. */
  get reason(): string {
    return this.#exception.message;
  }

  /** The names of that error's class and of its base classes. Tools and child jobs give none. */
  get classes(): string[] {
    return this.#exception.classes;
  }

  /** The members of that error that are JSON. */
  get data(): Record<string, Json> {
    this.#warnIfUnknown('`data`');
    return this.#exception.data;
  }

  /** Whether the function has thrown an error of this class or of a subclass. Only the name is compared. */
  isA(kind: string | (abstract new (...values: never[]) => unknown)): boolean {
    const name = typeof kind === 'string' ? kind : kind.name;
    // The journal of an earlier release has only the title.
    if (name === this.title || this.classes.includes(name)) return true;
    this.#warnIfUnknown('base classes');
    return false;
  }

  /** Whether the step has timed out, or nobody has decided its approval in time. */
  get timedOut(): boolean {
    return this.type.endsWith('/timeout') || this.#isApproval('Approval expired');
  }

  /** Whether a person has denied the approval. */
  get denied(): boolean {
    return this.#isApproval('Approval denied');
  }

  #warnIfUnknown(part: string): void {
    if (!this.#unknownParts.delete(part)) return;
    const cause = 'an older robot has stored it, or the function did not throw it';
    warn(`the error of step \`${this.step}\` has no ${part}, because ${cause}; use its \`title\` and \`detail\``);
  }

  #isApproval(title: string): boolean {
    return this.type.endsWith('/authorization') && this.title === title;
  }
}

/** The error of a step that the workflow has cancelled. */
export const CANCELLED: Problem = {
  type: 'https://serverlessworkflow.io/spec/1.0.0/errors/cancelled',
  status: 499,
  title: 'Step cancelled',
  detail: 'the workflow has cancelled this step',
};

/** The error of each unprotected step after the cancellation of its job. */
export const JOB_CANCELLED = { ...CANCELLED, title: 'Job cancelled', detail: 'the job is being stopped' };
