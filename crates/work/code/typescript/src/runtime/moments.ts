// Knows which results have led to the running code of a workflow function, and what its promises wait for.

import type { Request } from '../protocol.ts';
import { scopes } from './scope.ts';

/** An event or a request that the function has received. */
export interface Message {
  /** The index of its moment. */
  index: number;
  listener: Request;
  /** The one before it in its branch. */
  previous: Message | undefined;
  /** Whether its branch has listened for this type again, as a loop does. */
  isInLoop?: boolean;
}

/** The time from one result to the next. */
export interface Moment {
  index: number;
  /** When the step of that result was requested. */
  parent?: Moment;
  /** The moments of other branches that its code has waited for. */
  joined?: Set<Moment>;
  /** The latest one of this branch. */
  message?: Message;
}

/** The code that one callback has started after a request, with all its later callbacks. */
interface Strand {
  /** Whether it receives requests or ends the workflow. Otherwise it may be a worker that a request has woken. */
  startsHandlers?: boolean;
}

/** What is known of a promise. It keeps neither the promise nor its value in memory. */
export interface Life {
  born?: Moment;
  /** Its position among the promises of the run. */
  serial?: number;
  strand?: Strand;
  /** Whether its parent may belong to an `async` function that has requested a step. */
  mayAwaitStep?: boolean;
  ended?: Moment;
  /** When code last began to wait for it, other than in a race. */
  used?: Moment;
  /** Until its first callback runs: the promise from which the engine has derived it. */
  parent?: Life;
  /** Until it ends: what it is known to wait for. The engine does not tell that for an `await` of a native promise. */
  awaits?: Life[];
  /** Whether a function has awaited or returned it, and has not only given it a callback. */
  isAdopted?: boolean;
}

/** Whether a program may leave steps open on purpose. Only then is it worth slowing down its promises. */
export function mentionsBranches(sources: string[]): boolean {
  const mentions = (pattern: RegExp): boolean => sources.some((source) => pattern.test(source));
  const maySurviveFailure = mentions(/\.all\b/) && mentions(/\b(catch|then|allSettled)\b/);
  return maySurviveFailure || mentions(/\b(race|listen|receive|saga)\b|\.any\b/);
}

/** The moments of one run. */
export class Moments {
  now: Moment = { index: 0 };
  /** Whether promises are observed. */
  isWatching = true;
  /** Whether a race is taking its promises. It uses only the result of its winner. */
  isEnteringRace = false;
  /** The promises that were pending when their `Promise.all` failed. */
  readonly leftByFailures = new Set<Life>();
  /** The reactions to promises that code has registered after a request, and that have not run. */
  readonly pendingReactions = new Set<Life>();
  readonly #lives = new WeakMap<object, Life>();
  readonly #gatherings = new WeakSet<Life>();
  /** The promise for which the engine is calling the `then` of another one. */
  #adopter: Life | undefined;
  #newest: Life | undefined;
  #serial = 0;
  #serialOfStep = 0;
  #strand: Strand | undefined;
  #stop: (() => void) | undefined;

  beginTurn(): void {
    if (this.isWatching) this.watch();
  }

  /** Observes promises from now on. A library may race or listen, although the program does not mention it. */
  watch(): void {
    this.isWatching = true;
    this.#stop ??= process.getBuiltinModule('node:v8').promiseHooks.createHook({
      init: (promise, parent) => this.#noteBirth(promise, parent),
      before: (promise) => this.#noteCallback(this.#lives.get(promise)),
      settled: (promise) => this.#noteEnd(promise),
    }) as () => void;
  }

  endTurn(): void {
    this.#stop?.();
    this.#stop = undefined;
  }

  /** The promise that the running code has created last. */
  get newest(): Life | undefined {
    return this.#newest;
  }

  /** Notes that the newest promise is that of a step. */
  noteStep(): void {
    this.#serialOfStep = this.#serial;
  }

  /** Notes that the functions which the running code has started count as handlers. */
  noteHandlers(): void {
    if (this.#strand) this.#strand.startsHandlers = true;
  }

  /** Notes that a race may leave the waits of its new `member` behind. */
  noteRacing({ born, serial = Infinity }: Life): void {
    if (born !== this.now) return;
    for (const life of this.pendingReactions) if ((life.serial ?? 0) >= serial) life.strand = {};
  }

  /** Notes that the running code depends on `moment`. */
  join(moment: Moment | undefined): void {
    if (moment && moment !== this.now) (this.now.joined ??= new Set()).add(moment);
  }

  /** Calls `all`, which is `Promise.all` or `Promise.allSettled`, and notes what its result depends on. */
  gather(values: Iterable<unknown>, all: (values: Iterable<unknown>) => object): object {
    const outcome = this.combine(values, all);
    this.#gatherings.add(this.lifeOf(outcome));
    return outcome;
  }

  /** Calls `combinator`, and notes that its result waits for `values`. */
  combine<P extends object>(values: Iterable<unknown>, combinator: (values: Iterable<unknown>) => P): P {
    const members: unknown[] = [];
    const outcome = combinator(recording(values, members));
    this.lifeOf(outcome).awaits = members.flatMap((member) => this.#lives.get(member as object) ?? []);
    return outcome;
  }

  lifeOf(promise: object): Life {
    let life = this.#lives.get(promise);
    if (!life) this.#lives.set(promise, (life = {}));
    return life;
  }

  #noteBirth(promise: object, parentPromise: object | undefined): void {
    if (scopes.getStore()?.branches?.moments !== this) return;
    const parent = parentPromise && this.lifeOf(parentPromise);
    this.#newest = { born: this.now, serial: ++this.#serial, strand: this.#strand, parent, awaits: parent && [parent] };
    this.#lives.set(promise, this.#newest);
    if (parent && this.#adopter) {
      this.#adopter.awaits = [parent];
      parent.isAdopted = true;
    }
    if (!parent || this.isEnteringRace) return;

    if (this.now.message?.listener.requests) this.pendingReactions.add(this.#newest);
    this.#newest.mayAwaitStep = parent.born === this.now && (parent.serial ?? 0) <= this.#serialOfStep;
    parent.used = this.now;
    this.join(parent.ended);
  }

  /** The engine runs either a reaction to the end of the parent, or the `then` of a promise that `life` adopts. */
  #noteCallback(life: Life | undefined): void {
    this.#newest = undefined;
    this.#strand = life?.strand ?? (this.now.message?.listener.requests ? {} : undefined);
    this.#adopter = life?.parent?.ended ? undefined : life;
    if (!life) return;

    this.pendingReactions.delete(life);
    this.join(life.born);
    // For the `await` of a step, the adopter's parent is the promise of the `async` function.
    if (life.parent && this.#adopter) life.parent.awaits = [life];
    life.parent = undefined;
  }

  #noteEnd(promise: object): void {
    const life = this.lifeOf(promise);
    for (const member of (this.#gatherings.has(life) && life.awaits) || []) {
      if (member.ended) this.join(member.ended);
      else this.leftByFailures.add(member);
    }
    this.pendingReactions.delete(life);
    life.ended = this.now;
    life.awaits = undefined;
  }
}

/** `roots` and what they are known to wait for, except for the handling of messages that they have received. */
export function awaitedBy(roots: Iterable<Life>): Set<Life> {
  const all = new Set(roots);
  for (const { born, awaits = [] } of all) {
    for (const life of awaits) if ((life.born?.message?.index ?? 0) <= (born?.index ?? 0)) all.add(life);
  }
  return all;
}

function* recording(values: Iterable<unknown>, seen: unknown[]): Iterable<unknown> {
  for (const value of values) {
    seen.push(value);
    yield value;
  }
}

/** The messages that the branch of `moment` has received, latest first. */
export function* messagesBefore(moment: Moment): Iterable<Message> {
  for (let message = moment.message; message; message = message.previous) yield message;
}

/** `last` and the moments of all branches that have led to them, back to `firstIndex`. */
export function causes(last: Moment[], firstIndex = 0): Set<Moment> {
  const all = new Set(last);
  for (const { parent, joined = [] } of all) {
    for (const cause of [parent, ...joined]) if (cause && cause.index >= firstIndex) all.add(cause);
  }
  return all;
}
