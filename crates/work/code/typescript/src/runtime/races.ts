// Knows which listeners have lost a race, and are not awaited in another way. Their events stay available for later ones.
//
// Code often races `job.listen(…).then(…)`, so promises that derive from a listener count as that listener.

import type { Left } from '../protocol.ts';

/** A step that waits for an event. */
interface Listener {
  name: string;
  hasTimeout: boolean;
  isOpen(): boolean;
  /** The number of calls of `then` on its own promise, without those of races. */
  callbacks: number;
}

/** The listeners of one job. */
export class Races {
  /** How the function has left steps, by their names. */
  readonly left = new Map<string, Left>();
  readonly #listeners = new WeakMap<object, Listener>();

  /** Watches the promise of a listener. */
  watch(promise: Promise<unknown>, listener: Omit<Listener, 'callbacks'>): void {
    this.#follow(promise, { ...listener, callbacks: 0 }, true);
  }

  /** Runs `race`, which is `Promise.race` or `Promise.any` of `values`, and notes its losers. */
  run(values: unknown[], race: () => Promise<unknown>): Promise<unknown> {
    const listeners = values.map((value) => this.#listeners.get(value as object));
    const watched = values.filter((_, index) => listeners[index] !== undefined) as Promise<unknown>[];
    // With its own constructor, a promise needs as many ticks as in its first race.
    watched.forEach((promise) => Reflect.deleteProperty(promise, 'constructor'));
    const outcome = race();
    if (watched.length === 0) return outcome;

    // Beside a timer or another step, the time at which an event arrives matters.
    const mayRest = listeners.every((listener) => listener !== undefined && !listener.hasTimeout);
    const noteLosers = (): void => watched.forEach((promise) => this.#lose(promise, mayRest));
    outcome.then(noteLosers, noteLosers);
    return outcome;
  }

  #lose(promise: Promise<unknown>, mayRest: boolean): void {
    const listener = this.#listeners.get(promise) as Listener;
    const isOwn = Object.getPrototypeOf(promise) !== Promise.prototype;
    if (isOwn) listener.callbacks--;
    if (!listener.isOpen()) return;

    // A callback may be all that waits for the event, so its listener must go on.
    this.left.set(listener.name, mayRest && listener.callbacks <= 0 ? 'resting' : 'lost');
    // `await` calls `then` only for a promise with another constructor.
    if (!isOwn) Object.defineProperty(promise, 'constructor', { value: undefined, configurable: true });
  }

  #follow(promise: Promise<unknown>, listener: Listener, isOwn: boolean): void {
    this.#listeners.set(promise, listener);
    const then = promise.then.bind(promise);
    const value: typeof then = (onValue, onError) => {
      if (isOwn) listener.callbacks++;
      if (this.left.get(listener.name) !== 'cancelled') this.left.delete(listener.name);
      const derived = then(onValue, onError);
      this.#follow(derived, listener, false);
      return derived;
    };
    Object.defineProperty(promise, 'then', { value });
  }
}
