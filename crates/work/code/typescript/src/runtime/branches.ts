// Finds the branches of a workflow function that its end cuts off, and the sagas that have completed in a race's loser.
//
// Results are delivered one at a time, so code that runs after a result continues the branch that has requested it.
// Each open step counts as cut off, unless it is known to be idle or left on purpose. So a gap in that knowledge causes
// a warning, and never silence. Nothing here changes a request.

import type { Request } from '../protocol.ts';
import { awaitedBy, causes, type Life, type Message, messagesBefore, type Moment, Moments } from './moments.ts';

interface Race {
  decided?: Moment;
  members: Life[];
}

/** A promise in its latest race. */
interface Entrant {
  race: Race;
  isSettled?: boolean;
  hasWon: boolean;
}

interface Step {
  request: Request;
  begun: Moment;
  isOpen: boolean;
  life: Life;
  /** Whether its saga was undone. */
  isUndone?: boolean;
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
  readonly moments = new Moments();
  #end: Moment | undefined;
  readonly #steps = new Map<string, Step>();
  readonly #entrants = new Map<Life, Entrant>();
  readonly #sagas: CompletedSaga[] = [];

  get #now(): Moment {
    return this.moments.now;
  }

  /** Notes a step, whose promise `create` makes. */
  noteRequest<P extends object>(request: Request, create: () => P): P {
    if (request.kind === 'listen') this.moments.watch();
    const wrapper = this.moments.newest;
    const promise = create();
    this.moments.noteStep();
    if (request.requests) this.moments.noteHandlers();
    const life = this.moments.lifeOf(promise);
    this.#steps.set(request.name, { request, begun: this.#now, isOpen: true, life });
    // A time limit is often written as `new Promise((_, reject) => job.sleep(…).then(reject))`.
    if (request.kind === 'sleep' && wrapper && !wrapper.ended) wrapper.awaits ??= [life];
    life.awaits = [];

    const repeated = repeatedMessage(request, this.#now);
    if (repeated) repeated.isInLoop = true;
    return promise;
  }

  noteCancellation(name: string): void {
    this.#step(name).isOpen = false;
  }

  /** Notes that the saga of these steps is undone. */
  noteUndoing(names: string[]): void {
    for (const name of names) this.#step(name).isUndone = true;
  }

  noteResult(name: string, hasSucceeded: boolean): void {
    const step = this.#step(name);
    const index = this.#now.index + 1;
    const previous = step.begun.message;
    const isMessage = hasSucceeded && step.request.kind === 'listen';
    const message = isMessage ? { index, listener: step.request, previous } : previous;
    step.isOpen = false;
    this.moments.now = { index, parent: step.begun, message };
  }

  /** Starts a saga with `run`, which reports its completion. */
  watchSaga<O>(run: (onComplete: (names: string[]) => void) => Promise<O>): Promise<O> {
    const begun = this.#now;
    return run((names) => this.#sagas.push({ begun, completed: this.#now, names }));
  }

  /** Notes that the function has returned or thrown. */
  noteEnd(): void {
    this.#end ??= this.#now;
    this.moments.noteHandlers();
  }

  /** Calls `run`, which is `Promise.race` or `Promise.any`, and observes `values`. */
  race<P extends object>(values: Iterable<unknown>, method: 'race' | 'any', run: (values: Iterable<unknown>) => P): P {
    this.moments.watch();
    return this.moments.combine(this.#enter(values, method), run);
  }

  *#enter(values: Iterable<unknown>, method: 'race' | 'any'): Iterable<unknown> {
    const race: Race = { members: [] };
    this.moments.isEnteringRace = true;
    try {
      for (const value of values) {
        if (value instanceof Promise) this.#observe(value, race, method === 'race');
        else queueMicrotask(() => (race.decided ??= this.#now));
        yield value;
      }
    } finally {
      this.moments.isEnteringRace = false;
    }
  }

  /** The open steps that the function has not left on purpose. */
  cutOff(isContinuing: boolean): Request[] {
    const open = this.#openSteps();
    if (open.length === 0) return [];

    const main = new Set(messagesBefore(this.#end ?? this.#now));
    const idle = new Set(open.filter((step) => isIdle(step, main)).map(({ life }) => life));
    const races = [...new Set([...this.#entrants.values()].map(({ race }) => race))];
    const losers = races.flatMap(({ decided, members }) => (decided ? members : []));
    const loops = new Set(open.filter((step) => idle.has(step.life) && isOfLoop(step)).map(({ life }) => life));
    const resting = races.flatMap(({ members }) => ([...awaitedBy(members)].some((m) => loops.has(m)) ? members : []));
    const leftWaits = awaitedBy([...losers, ...resting, ...this.moments.leftByFailures]);
    const leftWork = isContinuing ? new Set(losers.flatMap((life) => [life, life.parent])) : awaitedBy(losers);

    const isCutOff = ({ request, life }: Step): boolean =>
      !idle.has(life) && !(WAITS.includes(request.kind) ? leftWaits : leftWork).has(life);
    return open.filter(isCutOff).map(({ request }) => request);
  }

  /** The receivers whose handlers wait for a plain promise. A worker that waits for more work is no handler. */
  stalledReceivers(): Request[] {
    const waiting = [...this.moments.pendingReactions].filter(({ parent }) => parent && !parent.ended);
    if (waiting.length === 0) return [];

    const steps = new Set([...this.#steps.values()].map(({ life }) => life));
    const live = causes([this.#end ?? this.#now, ...this.#openSteps().map(({ begun }) => begun)]);
    const continued = new Set([...live].map(({ message }) => message));
    const isOfHandler = ({ born, strand, mayAwaitStep }: Life): boolean =>
      !continued.has(born?.message) || (strand?.startsHandlers === true && !mayAwaitStep);
    const stalled = waiting.filter(
      (life) => isOfHandler(life) && ![...awaitedBy([life])].some((one) => steps.has(one)),
    );
    return [...new Set(stalled.flatMap(({ born }) => born?.message?.listener ?? []))];
  }

  /** The open steps that may have effects, and whose sagas have completed with compensations for them. */
  leftBySagas(): Request[] {
    const undoable = new Set(this.#sagas.flatMap(({ names }) => names));
    const open = this.#openSteps().map(({ request }) => request);
    return open.filter(({ name, kind }) => undoable.has(name) && !WAITS.includes(kind));
  }

  /** The steps of completed sagas whose results may have gone to a race's loser, and never to the function's end. */
  doneByLosers(): string[] {
    if (this.#sagas.length === 0) return [];

    const main = causes([this.#end ?? this.#now]);
    const unused = this.#sagas.filter(({ completed }) => !main.has(completed));
    const steps = new Set([...this.#steps.values()].map(({ life }) => life));
    const lost = [...this.#entrants].flatMap(([life, { race, hasWon }]) => {
      const { decided } = race;
      if (hasWon || !decided || unused.length === 0 || steps.has(life.parent ?? life)) return [];
      // A handler may wait for its loser, although no result of it reaches the end.
      if (!main.has(decided) && life.used && life.used.index >= decided.index) return [];
      return sagasOfLoser(life, decided, unused);
    });
    return [...new Set(lost.flatMap(({ names }) => names))];
  }

  #observe(promise: Promise<unknown>, race: Race, canFailureWin: boolean): void {
    const life = this.moments.lifeOf(promise);
    race.members.push(life);
    this.moments.noteRacing(life);
    const entrant: Entrant = { race, hasWon: false };
    if (!this.#entrants.get(life)?.isSettled) this.#entrants.set(life, entrant);
    const settle = (canWin: boolean) => (): void => {
      entrant.isSettled = true;
      if (race.decided || !canWin) return;
      race.decided = this.#now;
      entrant.hasWon = true;
      this.moments.join(life.ended);
    };
    // The promise's own `then` would count as a use of its step.
    void Promise.prototype.then.call(promise, settle(true), settle(canFailureWin));
  }

  #openSteps(): Step[] {
    return [...this.#steps.values()].filter(({ isOpen }) => isOpen);
  }

  #step(name: string): Step {
    return this.#steps.get(name) as Step;
  }
}

/** Those of `sagas` that `loser` has waited for. If it is pending: all that are not known to belong elsewhere. */
function sagasOfLoser(loser: Life, decided: Moment, sagas: CompletedSaga[]): CompletedSaga[] {
  const awaited = loser.ended && causes([loser.ended], loser.born?.index);
  const own = sagas.filter(({ begun, completed }) => {
    if (awaited) return awaited.has(completed);
    const isOfOtherRound = begun.message?.isInLoop && begun.message !== loser.born?.message;
    return !isOfOtherRound && !causes([begun], decided.index).has(decided);
  });
  if (!own[0]) return [];

  const intended = causes([decided], own[0].completed.index);
  return own.filter(({ completed }) => !intended.has(completed));
}

/** Whether an open step holds up no work. `main` has the messages that have led to the function's end. */
function isIdle({ request, begun, life, isUndone }: Step, main: Set<Message>): boolean {
  const aside = [...messagesBefore(begun)].filter((message) => !main.has(message));
  const first = aside.at(-1);
  // A handler has finished when its branch waits for the type again with which it began.
  if (first) return listensFor(request, first);
  if (request.kind !== 'listen') return isUndone === true;

  // A listener may stay open beside the work, but a function that awaits it after a request may be its handler.
  return Boolean(isUndone || request.requests || !life.isAdopted || !begun.message?.listener.requests);
}

function isOfLoop({ request, begun }: Step): boolean {
  return request.requests === true || repeatedMessage(request, begun) !== undefined;
}

/** The latest message before `moment` whose type `request` listens for again. */
function repeatedMessage(request: Request, moment: Moment): Message | undefined {
  if (request.kind !== 'listen') return undefined;
  for (const message of messagesBefore(moment)) if (listensFor(request, message)) return message;
  return undefined;
}

function listensFor({ kind, type }: Request, { listener }: Message): boolean {
  return kind === 'listen' && [type].flat().some((one) => [listener.type].flat().includes(one));
}
