// Runs the function of a step once, and gives it the facts of this attempt.

import { Cancelled, UsageError, warn } from '../errors.ts';
import type { Attempt, Outcome, Request } from '../protocol.ts';
import { lengthMs } from '../settings.ts';
import { type Json, toJson } from '../values.ts';
import { exceptionOf } from './exceptions.ts';
import type { Execution } from './execution.ts';
import { type Scope, scopes } from './scope.ts';
import { describe, noteSecrets } from './traces.ts';
import { Work } from './unfinished.ts';

/** The function of a step or a task. It may have any effects. */
export type StepFunction<I, O> = (step: Step, input: I) => O | Promise<O>;

/** A function may leave endless work behind on purpose, so its step does not wait for ever. */
const UNFINISHED_MS_MAX = 10_000;
const PROGRESS_EVERY_MS = 100;

type Facts = Partial<Attempt & { jobId: string; folder: string | null; signal: AbortSignal }>;

/** The name and keys of each secret that a step of this process has read. A variable may keep it for any later step. */
const secretsRead = new Map<string, [string, ...string[]]>();

let hasGivenUp = false;

/** Whether a step of this process has ended with unfinished work, which may go on. */
export function hasLeftWork(): boolean {
  return hasGivenUp;
}

/** One attempt of a step. A task that is called as a tool has only `name`, `idempotencyKey` and `folder`. */
export class Step {
  /** The name of the step. */
  readonly name: string;
  readonly #facts: Facts;
  #lastProgress = { atMs: -Infinity, message: '' };

  constructor(name: string, facts: Facts) {
    this.name = name;
    this.#facts = facts;
    // A function may take its parameter apart, as in `({ secret }) => …`.
    this.secret = this.secret.bind(this);
    this.progress = this.progress.bind(this);
  }

  /** The same text for all attempts of this step, also on another robot. */
  get idempotencyKey(): string {
    return this.#facts.key ?? unavailable('idempotencyKey');
  }

  /** The number of this attempt, from 1. */
  get attempt(): number {
    return this.#facts.attempt ?? unavailable('attempt');
  }

  /** The id of the job. */
  get jobId(): string {
    return this.#facts.jobId ?? unavailable('jobId');
  }

  /** The folder of the job. Its files move to other robots, but its path may change, so return only names. */
  get folder(): string {
    return this.#facts.folder ?? process.cwd();
  }

  /** Aborts when the function should stop. If its work is incomplete, it must throw an error and not return. */
  get signal(): AbortSignal {
    return (this.#facts.signal ??= new AbortController().signal);
  }

  /** Shows how far the function has come, while it runs. A count within 0.1 s of the last one may be skipped. */
  progress(done: number, total?: number, message = ''): void {
    const areCounts = [done, total ?? 0].every((count) => Number.isSafeInteger(count) && count >= 0);
    if (!areCounts || typeof message !== 'string') {
      throw new UsageError("step.progress() takes integers from 0 and a text: step.progress(3, 10, 'rows')");
    }

    const atMs = performance.now();
    const last = this.#lastProgress;
    if (atMs < last.atMs + PROGRESS_EVERY_MS && done !== total && message === last.message) return;
    this.#lastProgress = { atMs, message };
    this.#facts.onProgress?.({ step: this.name, done, total, message: message.toWellFormed() });
  }

  /** The value of a secret that the workflow declares, or its member at `keys`. */
  secret<T = string>(name: string, ...keys: string[]): T {
    const secrets = this.#facts.secrets ?? unavailable('secret');
    if (!Object.hasOwn(secrets, name)) {
      throw new UsageError(`the secret \`${name}\` is not declared; add it to \`secrets\` of the workflow`);
    }
    let value = secrets[name];
    for (const key of keys) {
      if (typeof value !== 'object' || value === null || !Object.hasOwn(value, key)) {
        throw new UsageError(`the secret \`${name}\` has no member \`${keys.join('.')}\``);
      }
      value = (value as Record<string, unknown>)[key];
    }
    secretsRead.set(JSON.stringify([name, ...keys]), [name, ...keys]);
    return toJson(value, `the secret \`${name}\``) as T;
  }
}

function unavailable(member: string): never {
  throw new UsageError(`\`step.${member}\` is not available, because the caller of this tool does not send it`);
}

/** The JSON for what the function of `owner` has returned. Its effects have happened, so no retry may follow. */
export function storedResult(returned: unknown, owner: string): Json {
  try {
    return toJson(returned, `the result of ${owner}`);
  } catch (cause) {
    const message = 'the function has run, but its result cannot be stored';
    if (cause instanceof UsageError) throw new UsageError(`${message}: ${cause.message}`);
    throw new UsageError(`${message}: ${String(cause)}`, { cause });
  }
}

/** Runs `body` with a new copy of the request's input. */
export async function runAttempt(
  owner: Execution,
  request: Request,
  body: StepFunction<never, unknown>,
  attempt: Attempt,
): Promise<Outcome> {
  const { name, at, input } = request;
  const stray = Promise.withResolvers<never>();
  // The function may still be running after a stray error, so no retry may start beside it.
  let isStray = false;
  const abort = (error: unknown): void => {
    isStray = true;
    stray.reject(error);
  };
  const fail = (error: unknown): void => (owner.running.has(abort) ? abort(error) : owner.fail(error));
  owner.running.add(abort);
  const stopper = owner.hasCleanup ? new AbortController() : undefined;
  const work = new Work(stopper?.signal);
  const startedMs = performance.now();
  const call = async (): Promise<Outcome> => {
    const { id: jobId, folder } = owner.start;
    const step = new Step(name, { ...attempt, jobId, folder, signal: stopper?.signal });
    const returned = await scopes.run(scope, async () => body(step, structuredClone(input) as never));
    const value = storedResult(returned, `step \`${name}\``);
    await finishWork(work, request, patienceMs(request, startedMs), false);
    // The robot masks the secrets in `read` in the result.
    const read = [...secretsRead.values()].filter(([secret]) => Object.hasOwn(attempt.secrets, secret));
    return { value, ...(read.length > 0 ? { read } : {}) };
  };
  const complain = (problem: string): void => owner.complain(problem);
  const scope: Scope = { owner, step: name, request, work, fail, complain, race: () => work.race() };
  if (stopper) owner.stoppers.set(name, () => scopes.run(scope, () => stopper.abort(new Cancelled(name))));
  try {
    // Watching a promise costs a stack trace, so only those of `body` are watched.
    return await Promise.race([stray.promise, scopes.run({ ...scope, work: undefined }, call)]);
  } catch (error) {
    // A compensation must not overtake work that the function has left running. After a stray error, it may never end.
    if (stopper) await finishWork(work, request, isStray ? 0 : patienceMs(request, startedMs), true);
    noteSecrets(attempt.secrets);
    const exception = scopes.run(scope, exceptionOf, error);
    return { error: { ...describe(error, at), exception, ...(isStray ? { final: true } : {}) } };
  } finally {
    owner.running.delete(abort);
    owner.stoppers.delete(name);
    work.close();
  }
}

/** How long a step can wait for unfinished work without timing out. */
function patienceMs({ timeout }: Request, startedMs: number): number {
  const leftMs = (lengthMs(String(timeout ?? '')) ?? Infinity) - (performance.now() - startedMs);
  return Math.min(UNFINISHED_MS_MAX, leftMs / 2);
}

/** Waits for the work that the function has not awaited. */
async function finishWork(work: Work, request: Request, limitMs: number, hasFailed: boolean): Promise<void> {
  const at = await work.finish(limitMs, hasFailed, request.at);
  if (at === undefined) return;

  hasGivenUp = true;
  const risk = hasFailed
    ? 'a retry or a cleanup may overtake; stop or await it in `finally`'
    : 'may be killed; await it; forEach() does not wait, but Promise.all() does';
  warn(`step \`${request.name}\` has ended with unfinished work, which ${risk} (${at})`);
}
