// Knows on whose behalf code runs: a workflow function, or one attempt of a step. Callbacks inherit the scope. So
// output and stray errors reach their owner, and a workflow function cannot start a timer or a connection unnoticed.

import { AsyncLocalStorage, createHook } from 'node:async_hooks';
import { setImmediate } from 'node:timers';
import { UsageError } from '../errors.ts';
import type { Request } from '../protocol.ts';
import type { Compensations } from '../saga.ts';
import type { Races } from './races.ts';
import type { Work } from './unfinished.ts';

/** The owner of running code. */
export interface Scope {
  /** The run of the workflow function. */
  readonly owner: object;
  /** The name of the step, if the code belongs to one. */
  readonly step?: string;
  /** The request of that step. */
  readonly request?: Request;
  /** The promises of that step's attempt. */
  readonly work?: Work | undefined;
  /** Ends the step or the workflow with an error that its code cannot catch. */
  fail(error: unknown): void;
  /** Reports a broken rule. It fails a test, but a job only gets a warning. */
  complain(problem: string): void;
  /** Notes that the code may leave steps or promises unfinished on purpose. */
  race(): void;
  /** In a workflow function: its listeners. */
  readonly races?: Races;
  /** The innermost saga around the code. It may have ended. */
  readonly saga?: Compensations;
}

/** The scope of the running code. */
export const scopes = new AsyncLocalStorage<Scope>();

/** The advice for a workflow function that waits for something else than a step. */
export const ONLY_STEPS = 'a workflow may only wait for steps: use job.sleep(), or move this code into job.step()';

/** The resources of Node.js whose callbacks come at a time that no replay can repeat. */
const EFFECTS = /^(Timeout|Immediate|FSREQ|TCP|UDP|PIPE|PROCESS|GETADDRINFO|QUERY|HTTP|WORKER)/;

let isWatching = false;

/** Starts to observe the code of workflow functions. Other code is not affected. */
export function watchWorkflows(): void {
  if (isWatching) return;
  isWatching = true;
  createHook({ init: (_, type) => type !== 'PROMISE' && EFFECTS.test(type) && refuseEffect() }).enable();
  // A request on an open connection creates no new resource. With `async`, a forgotten request counts as work.
  const fetch = globalThis.fetch;
  globalThis.fetch = async (...request) => (refuseEffect() ? new Promise(() => {}) : fetch(...request));
  // Only these calls tell the loser of a race from a step whose `await` was forgotten, as in `forEach`.
  for (const name of ['race', 'any'] as const) {
    const original = Promise[name] as (values: unknown) => Promise<unknown>;
    const value = function (this: unknown, values: Iterable<unknown>): Promise<unknown> {
      const scope = scopes.getStore();
      scope?.race();
      const race = (): Promise<unknown> => original.call(this, values);
      return scope?.races && Array.isArray(values) ? scope.races.run(values, race) : race();
    };
    Object.defineProperty(Promise, name, { value });
  }
}

/** Fails the workflow if its own function is running. Returns whether it did. */
function refuseEffect(): boolean {
  const scope = scopes.getStore();
  if (scope === undefined || scope.step !== undefined) return false;
  const limit = Error.stackTraceLimit;
  Error.stackTraceLimit = 100; // The user's frame is below many of Node.js.
  scope.fail(new UsageError(`the workflow has started a timer or I/O outside a step; ${ONLY_STEPS}`));
  Error.stackTraceLimit = limit;
  return true;
}

/** Resolves when all promise callbacks have run, and before any timer or I/O callback. */
export async function microtasksDone(): Promise<void> {
  await undefined;
  await new Promise((resolve) => process.nextTick(resolve));
}

/** Resolves after Node.js has reported the rejections that nothing handles. */
export function rejectionsReported(): Promise<void> {
  return new Promise((resolve) => setImmediate(resolve));
}
