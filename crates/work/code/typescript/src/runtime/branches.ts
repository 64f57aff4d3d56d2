// Finds the branches of a workflow function that its end cuts off, and the sagas that have completed in a race's loser.
//
// JavaScript does not tell what an `async` function waits for. But results are delivered one at a time, so code that
// runs after a result continues the branch that has requested it. This only leads to warnings, and changes no request.

import type { Request } from '../protocol.ts';

/** The time from one result to the next. */
interface Moment {
  index: number;
  /** When the step of that result was requested. */
  parent?: Moment;
  /** The latest step of this branch that has received a request. */
  receiver?: string;
}

interface Race {
  begun: Moment;
  decided?: Moment;
  hasReceiver: boolean;
}

/** A promise in its latest race. */
interface Entrant {
  race: Race;
  settled?: Moment;
  /** Whether it has won a race, or code has waited for it after losing. */
  isUsed: boolean;
}

interface Step {
  request: Request;
  begun: Moment;
  isOpen: boolean;
  race?: Race;
}

interface CompletedSaga {
  begun: Moment;
  completed: Moment;
  /** The steps that have compensations. */
  names: string[];
}

/** The kinds of steps that have no effects. */
export const WAITS = ['sleep', 'listen', 'approve'];

/** The branches of one run. */
export class Branches {
  #now: Moment = { index: 0 };
  #end: Moment | undefined;
  readonly #steps = new Map<string, Step>();
  readonly #sources = new WeakMap<object, Step>();
  readonly #entrants = new Map<object, Entrant>();
  /** The index of the latest failure of a step, by the receiver of its branch. */
  readonly #failures = new Map<string | undefined, number>();
  readonly #sagas = new Map<object, CompletedSaga>();
  readonly #mayHaveSagas: boolean;

  constructor(mayHaveSagas: boolean) {
    this.#mayHaveSagas = mayHaveSagas;
  }

  noteRequest(request: Request, promise: object): void {
    this.#steps.set(request.name, { request, begun: this.#now, isOpen: true });
    this.notePromise(request.name, promise);
  }

  /** Notes that `promise` waits for the step `name`. */
  notePromise(name: string, promise: object): void {
    this.#sources.set(promise, this.#step(name));
  }

  noteCancellation(name: string): void {
    this.#step(name).isOpen = false;
  }

  noteResult(name: string, hasSucceeded: boolean): void {
    const step = this.#step(name);
    const receiver = hasSucceeded && step.request.requests ? name : step.begun.receiver;
    step.isOpen = false;
    this.#now = { index: this.#now.index + 1, parent: step.begun, receiver };
    if (!hasSucceeded) this.#failures.set(receiver, this.#now.index);
  }

  /** Starts a saga with `run`, which reports its completion. */
  watchSaga<O>(run: (onComplete: (names: string[]) => void) => Promise<O>): Promise<O> {
    const begun = this.#now;
    const promise: Promise<O> = run((names) => this.#sagas.set(promise, { begun, completed: this.#now, names }));
    return promise;
  }

  /** Notes that the function has returned or thrown. */
  noteEnd(): void {
    this.#end ??= this.#now;
  }

  /** Passes `values` on to `Promise.race` or `Promise.any`, and observes them. */
  *enter(values: Iterable<unknown>, method: 'race' | 'any'): Iterable<unknown> {
    const race: Race = { begun: this.#now, hasReceiver: false };
    for (const value of values) {
      if (value instanceof Promise) this.#observe(value, race, method === 'race');
      else queueMicrotask(() => (race.decided ??= this.#now));
      yield value;
    }
  }

  /** The open steps that the function has not left on purpose. */
  cutOff(isAnswered: (receiver: string) => boolean, isContinuing: boolean): Request[] {
    const open = this.#openSteps().filter(({ request }) => !request.requests);
    if (open.length === 0) return [];

    const mainReceivers = receiversBefore([this.#end ?? this.#now]);
    const opaque = [...this.#entrants].filter(([promise, { settled }]) => !settled && this.#isOpaque(promise));
    const racingReceivers = receiversBefore(opaque.map(([, { race }]) => race.begun));
    const isCutOff = ({ request: { kind }, begun: { index, receiver }, race }: Step): boolean => {
      if (race && (race.decided || race.hasReceiver)) return false;
      if (!WAITS.includes(kind)) return isContinuing || !racingReceivers.has(receiver);
      if (receiver !== undefined && !mainReceivers.has(receiver) && !isAnswered(receiver)) return true;

      // A listener may stay open beside the work, and a failure in `Promise.all` leaves the other waits behind.
      return kind !== 'listen' && opaque.length === 0 && (this.#failures.get(receiver) ?? 0) <= index;
    };
    return open.filter(isCutOff).map(({ request }) => request);
  }

  /** The steps of sagas that have completed after their branch lost a race, unless the function has waited for it. */
  doneByLosers(): string[] {
    if (this.#sagas.size === 0) return [];

    const main = lineage([this.#end ?? this.#now]);
    const aside = [...this.#sagas.values()].filter(({ completed }) => !main.has(completed));
    const unfinished = lineage(this.#openSteps().map(({ begun }) => begun));
    const names = [...this.#entrants].flatMap(([promise, { race, settled, isUsed }]) => {
      const { decided } = race;
      if (isUsed || !decided || !this.#isOpaque(promise)) return [];
      const own = this.#sagas.get(promise);
      if (own) return own.names;

      const branch = settled ? lineage([settled], decided.index) : unfinished;
      const late = aside.filter(({ completed }) => completed.index > decided.index && branch.has(completed));
      return late.filter(({ begun }) => settled || begun === race.begun).flatMap((saga) => saga.names);
    });
    return [...new Set(names)];
  }

  #observe(promise: Promise<unknown>, race: Race, canFailureWin: boolean): void {
    const step = this.#sources.get(promise);
    if (step) step.race = race;
    if (step?.request.requests) race.hasReceiver = true;

    const entrant: Entrant = { race, isUsed: false };
    if (!this.#entrants.get(promise)?.settled) this.#entrants.set(promise, entrant);
    const settle = (canWin: boolean) => (): void => {
      entrant.settled = this.#now;
      if (race.decided || !canWin) return;
      race.decided = this.#now;
      entrant.isUsed = true;
    };
    // The promise's own `then` would count as a use of its step.
    void Promise.prototype.then.call(promise, settle(true), settle(canFailureWin));

    // `await` and `then` read the constructor. `Races` needs that member for the promises of listeners.
    if (!this.#mayHaveSagas || Object.hasOwn(promise, 'then')) return;
    const get = (): unknown => {
      if (race.decided) entrant.isUsed = true;
      return Object.getPrototypeOf(promise).constructor;
    };
    Reflect.defineProperty(promise, 'constructor', { get, configurable: true });
  }

  /** Whether it is unknown which steps `promise` waits for. */
  #isOpaque(promise: object): boolean {
    return this.#sources.get(promise)?.isOpen !== true;
  }

  #openSteps(): Step[] {
    return [...this.#steps.values()].filter(({ isOpen }) => isOpen);
  }

  #step(name: string): Step {
    return this.#steps.get(name) as Step;
  }
}

/** `moments` and all that have led to them, back to `firstIndex`. */
function lineage(moments: Moment[], firstIndex = 0): Set<Moment> {
  const all = new Set(moments);
  for (const { parent } of all) if (parent && parent.index >= firstIndex) all.add(parent);
  return all;
}

function receiversBefore(moments: Moment[]): Set<string | undefined> {
  return new Set([...lineage(moments)].map(({ receiver }) => receiver));
}
