// Finds the work that a step's function has started and not awaited, as in `items.forEach(async …)`.
//
// Open timers and connections prove nothing, because pools and time limits leave them behind on purpose. So work is a
// pending promise of the user's own code: of its `async` functions, `await` and `then`, or of an `async` function that
// it has called directly. The stack of each promise tells that. It is formatted only if the promise outlives the step.
//
// A compensation may follow a step that has failed or was stopped. Then callbacks count too. The loser of a race may
// be a mere time limit, so only a stopped step waits for it.

import { createHook } from 'node:async_hooks';
import { setTimeout as pause } from 'node:timers';
import { Callbacks } from './callbacks.ts';
import { rejectionsReported, scopes } from './scope.ts';
import { creators, isOwnFrame, originOfCall, place, rawFrames } from './traces.ts';

const POLL_MS = 5;
/** A stack costs far more than a promise. So a step that creates many in a short time gets only a sample checked. */
const STACKS_MAX = 5000;
const STACKS_PER_MS = 10;
const CHAINING = /Promise\.(then|catch|finally) \(<anonymous>\)/;

/** The clock itself, before anything observes or mocks it. */
const now = performance.now.bind(performance);

/** The owner of each pending promise, by its id. */
const owners = new Map<number, Work>();
const hook = createHook({
  init: (id, type) => type === 'PROMISE' && scopes.getStore()?.work?.add(id),
  promiseResolve: (id) => owners.get(id)?.remove(id),
});

/** The pending promises of one attempt. */
export class Work {
  readonly callbacks = new Callbacks();
  readonly #origins = new Map<number, Error>();
  /** The promises that were pending in a race. They count only after the signal to stop. */
  readonly #raced = new Map<number, Error>();
  readonly #signal: AbortSignal | undefined;
  #isClosed = false;
  /** The time at which the budget of stacks is full again. */
  #refilledMs = 0;

  constructor(signal?: AbortSignal) {
    this.#signal = signal;
    hook.enable();
  }

  /** Notes the promise that is being created. */
  add(id: number): void {
    const nowMs = now();
    if (this.#isClosed || this.#refilledMs - nowMs > STACKS_MAX / STACKS_PER_MS) return;
    this.#refilledMs = Math.max(this.#refilledMs, nowMs) + 1 / STACKS_PER_MS;
    this.#origins.set(id, originOfCall());
    owners.set(id, this);
  }

  remove(id: number): void {
    this.#origins.delete(id);
    this.#raced.delete(id);
    owners.delete(id);
  }

  /** Lets the user's own race leave its losers behind. */
  race(): void {
    if (!isOwnFrame(rawFrames(new Error())[0])) return;
    this.callbacks.race();
    if (!this.#signal) return this.#forget();

    this.#origins.forEach((origin, id) => this.#raced.set(id, origin));
    this.#origins.clear();
  }

  /** Waits up to `limitMs` for all work. Returns the place of some that is still unfinished. */
  async finish(limitMs: number, hasFailed: boolean, stepPlace: string): Promise<string | undefined> {
    const endMs = now() + limitMs;
    for (;;) {
      await rejectionsReported();
      const isStopped = this.#signal?.aborted === true;
      const callbacks = hasFailed || isStopped ? this.callbacks : undefined;
      const at = this.#firstPlace(isStopped) ?? callbacks?.firstPlace(isStopped, stepPlace);
      if (at === undefined || now() >= endMs) return at;
      await new Promise((resolve) => pause(resolve, POLL_MS));
    }
  }

  /** Ends the observation. */
  close(): void {
    this.#isClosed = true;
    this.#forget();
  }

  #forget(): void {
    for (const id of [...this.#origins.keys(), ...this.#raced.keys()]) this.remove(id);
  }

  #firstPlace(hasLosers: boolean): string | undefined {
    for (const [id, origin] of hasLosers ? [...this.#origins, ...this.#raced] : this.#origins) {
      const frame = ownCreator(origin);
      if (frame !== undefined) return place([frame]);
      this.remove(id);
    }
    return undefined;
  }
}

/** The user's frame that has created a promise, if that promise stands for work. */
function ownCreator(origin: Error): string | undefined {
  const lines = creators(origin);
  const [first, second] = lines;
  if (first === undefined) return undefined;
  if (CHAINING.test(first)) return [lines.find((line) => !CHAINING.test(line))].find(isOwnFrame);
  // `new Promise` and `withResolvers` do no work themselves.
  return first.endsWith('<anonymous>)') ? undefined : [first, second].find(isOwnFrame);
}
