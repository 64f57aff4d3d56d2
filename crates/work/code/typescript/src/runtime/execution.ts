// One run of a workflow function. It collects the function's requests, and delivers results one at a time. After each
// result, the function runs until it waits again. So a replay takes the same path as the first run, also through races.

import { Job } from '../job.ts';
import { CANCELLED, Cancelled, JOB_CANCELLED, StepError, UsageError, warn } from '../errors.ts';
import {
  type Attempt,
  type Kind,
  type Outcome,
  type Request,
  type Result,
  type Start,
  type Turn,
  WAITS,
} from '../protocol.ts';
import { Callers } from '../requests.ts';
import { Compensations, requireUndone } from '../saga.ts';
import { type Json, toJson } from '../values.ts';
import type { AnyWorkflow } from '../workflow.ts';
import { runAttempt, type StepFunction } from './attempt.ts';
import { applyDefaults } from './defaults.ts';
import { Races } from './races.ts';
import { microtasksDone, ONLY_STEPS, rejectionsReported, type Scope, scopes, watchWorkflows } from './scope.ts';
import type { Successor } from './successor.ts';
import { callers, describeEnd, place, raisedAt } from './traces.ts';

/** A requested step. */
interface Entry {
  request: Request;
  frames: string[];
  body: StepFunction<never, unknown> | undefined;
  isAwaited: boolean;
  endedMs?: number;
  /** Whether it has ended with the cancellation of the job. */
  isStopped?: boolean;
  hasSucceeded?: boolean;
  resolve(value: unknown): void;
  reject(error: unknown): void;
}

/** A promise that tells when code waits for it. `await` calls `then` only for subclasses. */
class StepPromise extends Promise<Json> {
  static override readonly [Symbol.species] = Promise;
  onAwait?: () => void;

  override then<A, B>(
    onValue?: ((value: Json) => A | PromiseLike<A>) | null,
    onError?: ((error: unknown) => B | PromiseLike<B>) | null,
  ): Promise<A | B> {
    const derived = super.then(onValue, onError);
    this.onAwait?.();
    return derived;
  }
}

/** The state of one job in this process. */
export class Execution {
  readonly start: Start;
  /** The start of the job, or the end of the latest step whose result the function has used. */
  nowMs: number;
  /** Ends each running attempt with an error. */
  readonly running = new Set<(error: unknown) => void>();
  /** Asks the running function of a step to stop. */
  readonly stoppers = new Map<string, () => void>();
  /** Whether the workflow has the setting `cleanup`. */
  readonly hasCleanup: boolean;
  /** Whether the function has received `Cancelled`. */
  isJobCancelled = false;
  /** The sagas that have not ended, in the order of their starts. */
  readonly sagas = new Set<Compensations>();
  readonly callers = new Callers(() => this.checkCaller());
  /** The steps for which a completed saga has registered a compensation. */
  readonly stepsOfCompletedSagas = new Set<string>();
  successor: Successor | undefined;
  /** Describes the latest compensation without a step, for the job's error. */
  skippedCompensation: string | undefined;

  readonly #workflow: AnyWorkflow;
  readonly #onProblem: (problem: string) => void;
  readonly #problems = new Set<string>();
  readonly #entries = new Map<string, Entry>();
  readonly #races = new Races();
  /** The results that were not delivered yet, in the order in which their steps ended. */
  readonly #results: Result[] = [];
  readonly #waiters = new Set<{ isReady(): boolean; resume(): void }>();
  #requests: Request[] = [];
  #end: Outcome | undefined;
  #hasBegun = false;
  #isInTurn = false;
  /** After a race or a failure, the function may return while steps that it has awaited are still open. */
  #mayAbandon = false;
  readonly #scope: Scope = {
    owner: this,
    fail: (error) => this.fail(error),
    complain: (problem) => this.complain(problem),
    race: () => (this.#mayAbandon = true),
    races: this.#races,
  };

  /** `onProblem` receives each broken rule once. */
  constructor(workflow: AnyWorkflow, start: Start, onProblem: (problem: string) => void) {
    watchWorkflows();
    this.#onProblem = onProblem;
    this.#workflow = workflow;
    this.start = start;
    this.hasCleanup = (workflow.manifest as { settings?: { cleanup?: Json } }).settings?.cleanup !== undefined;
    this.nowMs = start.startedMs;
  }

  /** Runs the function until it waits for a step without a result. */
  async advance(results: Result[]): Promise<Turn> {
    this.#results.push(...results);
    this.#isInTurn = true;
    if (!this.#hasBegun) void scopes.run(this.#scope, () => this.#begin());
    do await microtasksDone();
    while (this.#end === undefined && (this.#resumeNext() || this.#deliverNext()));
    this.#isInTurn = false;
    await rejectionsReported();
    this.#checkProgress();
    if (this.#end) this.#reportLosses(this.#end);
    const requests = this.#requests;
    this.#requests = [];
    const { left } = this.#races;
    const notices = this.callers.takeNotices();
    return {
      requests,
      ...(left.size > 0 && { left: Object.fromEntries(left) }),
      ...(notices.length > 0 && { notices }),
      ...(this.successor && this.#end && 'value' in this.#end && { unread: this.#unreadListeners() }),
      end: this.#end,
    };
  }

  /** Runs the function of a requested step once. */
  run(attempt: Attempt): Promise<Outcome> {
    const { body, request } = this.#entries.get(attempt.name) ?? {};
    if (!body || !request) throw new Error(`the workflow has requested no function for step \`${attempt.name}\``);
    return runAttempt(this, request, body, attempt);
  }

  /** Records a request, and returns the promise of its result. */
  request(kind: Kind, name: string, members: object, body?: Entry['body']): Promise<Json> {
    this.checkCaller();
    if (typeof name !== 'string') throw new UsageError(`the first argument of job.${kind}() must be the step's name`);
    const frames = callers();
    const at = place(frames) ?? this.#workflow.at;
    const request = toJson({ name, at, kind, ...members }, `the request of step \`${name}\``) as Request;
    if (this.hasCleanup) this.#admit(request);
    const promise = new StepPromise((resolve, reject) => {
      this.#entries.set(name, { request, frames, body, isAwaited: false, resolve, reject });
    });
    const entry = this.#entries.get(name) as Entry;
    // The function may await a failed step later. If it never does, the end of the workflow reports that.
    promise.catch(() => {});
    promise.onAwait = () => {
      entry.isAwaited = true;
      this.#noteUse(entry);
    };
    if (kind === 'listen') {
      const isOpen = (): boolean => entry.endedMs === undefined;
      this.#races.watch(promise, { name, hasTimeout: request.timeout !== undefined, isOpen });
    }
    this.#requests.push(request);
    return promise;
  }

  /** Ends the step `name` with an error, unless the function has its result. */
  cancel(name: string): void {
    this.checkCaller();
    const entry = this.#entries.get(name);
    if (!entry || !['listen', 'sleep', 'approve', 'child'].includes(entry.request.kind)) {
      throw new UsageError(`\`${name}\` cannot be cancelled; only started waits, approvals and child jobs can`);
    }
    if (entry.endedMs !== undefined) return;

    this.#races.left.set(name, 'cancelled');
    Object.assign(entry, { isAwaited: true, endedMs: this.nowMs });
    entry.reject(raisedAt(new StepError(name, CANCELLED), entry.frames));
  }

  /** Whether the function has cancelled the step `name`. */
  isCancelled(name: string): boolean {
    return this.#races.left.get(name) === 'cancelled';
  }

  /** Refuses `feature` in a workflow that a cancellation stops at once. */
  requireCleanup(feature: string): void {
    if (!this.hasCleanup) throw new UsageError(`\`${feature}\` needs the workflow's setting \`cleanup\`, such as '5m'`);
  }

  /** Whether the function has requested the step `name`. */
  hasRequested(name: string): boolean {
    return this.#entries.has(name);
  }

  /** Whether the step `name` has ended without an error. */
  hasSucceeded(name: string): boolean {
    return this.#entries.get(name)?.hasSucceeded === true;
  }

  /** Whether one of these steps is open, and may have an effect or is about to be cancelled. */
  isAnyWorking(names: string[]): boolean {
    return names.some((name) => {
      const entry = this.#entries.get(name);
      if (!entry || entry.endedMs !== undefined || this.#isIdleReceiver(entry)) return false;
      const { kind, cleanup } = entry.request;
      return !WAITS.includes(kind) || (cleanup ? entry.isAwaited : this.isJobCancelled);
    });
  }

  /** Resolves when all branches of the function wait, and `isReady` holds. */
  until(isReady: () => boolean): Promise<void> {
    return new Promise((resume) => this.#waiters.add({ isReady, resume }));
  }

  /** Refuses a use of `job` that a replay would not repeat. */
  checkCaller(): void {
    const step = scopes.getStore()?.step;
    if (step !== undefined) {
      throw new UsageError(`step \`${step}\` uses \`job\`, which only the workflow function may do; pass it values`);
    }
    if (this.#isInTurn) return;
    const error = new UsageError(`the workflow has waited for something else before this line; ${ONLY_STEPS}`);
    this.fail(error);
    throw error;
  }

  /** Ends the workflow with `error`, unless it has already failed. */
  fail(error: unknown): void {
    if (this.#end === undefined || 'value' in this.#end) this.#end = { error: describeEnd(error, this.#workflow.at) };
    // Only a turn can report the error, and a step may be waiting for the callback that has failed.
    if (!this.#isInTurn) this.running.forEach((abort) => abort(error));
  }

  /** Reports a broken rule that does not end the workflow. */
  complain(problem: string): void {
    if (this.#problems.has(problem)) return;
    this.#problems.add(problem);
    this.#onProblem(problem);
  }

  async #begin(): Promise<void> {
    this.#hasBegun = true;
    try {
      const input = toJson(this.start.input, 'the input of the job');
      const { manifest, fillDefaults } = this.#workflow;
      applyDefaults((manifest as { input?: Json }).input, input, fillDefaults);
      const returned = await this.#workflow.body(new Job(this), input as never);
      if (this.successor && returned !== this.successor) {
        throw new UsageError('job.continueAsNew() does not end the function; return its value');
      }
      const value = this.successor ? this.successor.input : toJson(returned, 'the result of the workflow');
      this.checkCaller();
      this.#checkAllAwaited();
      if (this.sagas.size > 0) await this.#endSagas(new Error('the workflow has returned before its saga'));
      this.#end ??= { value };
    } catch (error) {
      if (this.hasCleanup) await this.#endSagas(error).catch((failure: unknown) => this.fail(failure));
      this.fail(error);
    }
  }

  /** Lets the other branches of the function finish their cleanups, and undoes the sagas that they leave open. */
  async #endSagas(cause: unknown): Promise<void> {
    const failures: string[] = [];
    do {
      const earlier = [...this.sagas];
      await this.until(() => this.#waiters.size === 1 && !this.#isCleaningUp());
      failures.push(...(await Compensations.abandon([...new Set([...earlier, ...this.sagas])])));
    } while (this.sagas.size > 0 || this.#isCleaningUp());
    requireUndone(failures, cause);
  }

  /** Names the work that `end` leaves undone. */
  #reportLosses(end: Outcome): void {
    this.#results.forEach((result) => this.#reportLateCancellation(result));
    this.sagas.forEach((saga) => saga.reportLoss());
    if ('error' in end && this.skippedCompensation) end.error.detail += `; ${this.skippedCompensation}`;
    for (const type of this.callers.unansweredTypes()) {
      const advice = 'call its respond() or reject() first';
      warn(`the workflow has ended without responding to a request \`${type}\` that it has read; ${advice}`);
    }

    const cause = this.successor ? 'job.continueAsNew()' : 'the end of the workflow';
    const hasCompleted = 'value' in end && !this.isJobCancelled;
    for (const { name, at, kind } of this.#openEntries().map(({ request }) => request)) {
      if (WAITS.includes(kind)) continue;
      if (this.stepsOfCompletedSagas.has(name)) {
        warn(`${cause} cancels step \`${name}\` without its compensation; await it, or throw inside the saga (${at})`);
      } else if (hasCompleted) {
        warn(`${cause} cancels step \`${name}\`, which may be half done; await it if it must finish (${at})`);
      }
    }
  }

  #reportLateCancellation({ name, error }: Result): void {
    if (error || !this.isCancelled(name) || this.#entries.get(name)?.request.kind !== 'child') return;
    warn(`the child job \`${name}\` has completed before its cancellation, so its work stays`);
  }

  #unreadListeners(): string[] {
    const isUnread = ({ request, endedMs }: Entry): boolean =>
      request.kind === 'listen' && (endedMs === undefined || this.#races.left.has(request.name));
    return [...this.#entries.values()].filter(isUnread).map(({ request }) => request.name);
  }

  /** Whether no code waits for this `job.receive`. Its request is withheld, so that another step can read it. */
  #isIdleReceiver({ request, isAwaited }: Entry): boolean {
    return request.requests === true && (!isAwaited || this.#races.left.has(request.name));
  }

  #isCleaningUp(): boolean {
    const open = this.#openEntries().filter(({ request }) => request.cleanup || this.isJobCancelled);
    return this.isAnyWorking(open.map(({ request }) => request.name));
  }

  /** Tells the sagas around `request` of it, and marks it if its author seems to have forgotten `job.cleanup`. */
  #admit(request: Request): void {
    scopes.getStore()?.saga?.note(request);
    if (!this.isJobCancelled || request.cleanup) return;
    request.afterCancel = true;
    this.complain(`a step cannot run after the cancellation; request it with \`job.cleanup\` (${request.at})`);
  }

  /** Resumes the earliest call of `until` that is ready. Returns whether there was one. */
  #resumeNext(): boolean {
    for (const waiter of this.#waiters) {
      if (!waiter.isReady()) continue;
      waiter.resume();
      return this.#waiters.delete(waiter);
    }
    return false;
  }

  /** Delivers the earliest result whose step was requested. Returns whether there was one. */
  #deliverNext(): boolean {
    const index = this.#results.findIndex(({ name, error }) => {
      const requested = this.#entries.get(name);
      return requested !== undefined && (error !== undefined || !this.#isIdleReceiver(requested));
    });
    if (index < 0) return false;
    this.#reportLateCancellation(this.#results[index] as Result);
    const { name, atMs, value, error } = this.#results.splice(index, 1)[0] as Result;
    if (this.isCancelled(name)) return true;
    const entry = this.#entries.get(name) as Entry;
    entry.endedMs = atMs;
    entry.hasSucceeded = !error;
    entry.isStopped = error?.type === JOB_CANCELLED.type && error.title === JOB_CANCELLED.title;
    this.#noteUse(entry);
    try {
      if (entry.isStopped) throw new Cancelled(name);
      if (error) throw new StepError(name, error, entry.request.kind === 'step');
      // A grant without a form is true, so that `if (await job.approve(…))` means what it says.
      const isGrant = entry.request.kind === 'approve' && entry.request.form === undefined;
      const result = isGrant || toJson(value, `the result of step \`${name}\``);
      entry.resolve(entry.request.requests ? this.callers.take(name, result) : result);
    } catch (failure) {
      this.#mayAbandon ||= this.#openEntries().length > 0;
      entry.reject(raisedAt(failure as Error, entry.frames));
    }
    return true;
  }

  #noteUse({ isAwaited, endedMs, isStopped }: Entry): void {
    if (isAwaited && isStopped) this.isJobCancelled = true;
    if (isAwaited && endedMs !== undefined) this.nowMs = Math.max(this.nowMs, endedMs);
  }

  #openEntries(): Entry[] {
    return [...this.#entries.values()].filter(({ endedMs }) => endedMs === undefined);
  }

  #checkProgress(): void {
    if (this.#waiters.size > 0) return;
    if (this.#end !== undefined || this.#openEntries().some(({ isAwaited }) => isAwaited)) return;
    this.fail(new UsageError(`the workflow waits for a promise that is not a step; ${ONLY_STEPS}`));
  }

  /** The robot cancels open steps at the end, so a forgotten `await` would lose work silently. */
  #checkAllAwaited(): void {
    for (const { request, frames, isAwaited, endedMs } of this.#entries.values()) {
      // A listener may stay open beside the work, as for an optional cancellation.
      if (isAwaited && (endedMs !== undefined || this.#mayAbandon || request.kind === 'listen')) continue;
      const advice = isAwaited ? 'await its caller too; forEach() does not wait, but job.map() does' : 'add `await`';
      throw raisedAt(
        new UsageError(`the workflow returned without waiting for step \`${request.name}\`; ${advice}`),
        frames,
      );
    }
  }
}
