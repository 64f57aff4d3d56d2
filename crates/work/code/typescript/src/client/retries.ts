// Decides where and when a failed request is sent again. It has no clock and sends nothing.
//
// A request that is not repeatable is sent again only if it certainly had no effect.

import { FleetError } from './errors.ts';
import type { Endpoint } from './settings.ts';

const DELAY_MS_MIN = 50;
const DELAY_MS_MAX = 1000;
/** For responses of proxies, which name no kind. */
const KINDS: Record<number, string> = {
  429: 'resource_exhausted',
  502: 'unavailable',
  503: 'unavailable',
  504: 'deadline_exceeded',
};

/** A failed attempt. */
export class Failure extends Error {
  readonly error: FleetError;
  readonly mayHaveEffect: boolean;
  readonly retryAfterMs: number;

  constructor(error: FleetError, mayHaveEffect: boolean, retryAfterMs = 0) {
    super(error.message);
    this.error = error;
    this.mayHaveEffect = mayHaveEffect;
    this.retryAfterMs = retryAfterMs;
  }

  /** The address of the leader, if the request must go there. */
  get leader(): string | undefined {
    // A node before version 0.5 names it only in a sentence.
    return this.error.leader;
  }
}

/** The failure that a response describes. */
export function failureOf(endpoint: Endpoint, status: number, retryAfter: string, body: string): Failure {
  const text = body.slice(0, 200).replace(/\s+/g, ' ').trim();
  const detail = `${endpoint.text} responded with status ${status}${text && `: ${text}`}`;
  const error =
    problemIn(body, status) ?? new FleetError(KINDS[status] ?? 'unexpected_response', detail, undefined, status);
  const delayMs = /^\d+$/.test(retryAfter) ? Number(retryAfter) * 1000 : 0;
  return new Failure(error, status >= 500 && error.kind !== 'not_leader', delayMs);
}

function problemIn(body: string, status: number): FleetError | undefined {
  try {
    const { kind, detail, nextStep, leader, jobId } = JSON.parse(body);
    if (!kind || !detail) return undefined;
    const error = new FleetError(kind, detail, nextStep ?? undefined, status);
    return Object.assign(error, { leader: leader ?? undefined, jobId: jobId ?? undefined });
  } catch {
    return undefined;
  }
}

/** The attempts of one call. They go round the endpoints, with a growing delay after each round. */
export class Retries {
  readonly #endpoints: readonly Endpoint[];
  readonly #position: number;
  readonly #repeatable: boolean;
  readonly #errors = new Map<string, FleetError>();
  #failed = 0;
  #requestedDelayMs = 0;
  #followsHint = false;
  endpoint: Endpoint;
  mayHaveEffect = false;

  constructor(endpoints: readonly Endpoint[], first: Endpoint, repeatable: boolean) {
    this.#endpoints = endpoints;
    this.#position = endpoints.indexOf(first);
    this.#repeatable = repeatable;
    this.endpoint = first;
  }

  /** Selects the next endpoint and returns the delay before it, or `undefined` if no attempt may follow. */
  after(failure: Failure, leader: Endpoint | undefined, jitter: number): number | undefined {
    this.#errors.delete(this.endpoint.text);
    this.#errors.set(this.endpoint.text, failure.error);
    this.mayHaveEffect ||= failure.mayHaveEffect;
    if (!failure.error.isTemporary || (failure.mayHaveEffect && !this.#repeatable)) return undefined;
    this.#followsHint = leader !== undefined && !this.#followsHint;
    if (leader !== undefined && this.#followsHint) {
      this.endpoint = leader;
      return 0;
    }
    const rounds = ++this.#failed / this.#endpoints.length;
    this.endpoint = this.#endpoints[(this.#position + this.#failed) % this.#endpoints.length];
    this.#requestedDelayMs = Math.max(this.#requestedDelayMs, failure.retryAfterMs);
    if (!Number.isInteger(rounds) && failure.error.kind !== 'resource_exhausted') return 0;
    const delayMs = Math.max(this.#requestedDelayMs, Math.min(DELAY_MS_MIN * 2 ** Math.floor(rounds), DELAY_MS_MAX));
    this.#requestedDelayMs = 0;
    return delayMs * (1 + jitter / 4);
  }

  /** The error of the call. If it is temporary, it has the last failure of each endpoint. */
  error(): FleetError {
    const errors = [...this.#errors.values()].reverse();
    const [last] = errors;
    // A new error has the stack of the caller.
    if (!last.isTemporary) return new FleetError(last.kind, last.detail, last.nextStep, last.status);
    // A response explains more than a failed connection.
    const best = errors.find((error) => error.status !== undefined) ?? last;
    const detail = [...this.#errors].map(([text, error]) => `${text}: ${error.detail}`).join('; ');
    return new FleetError(best.kind, detail, best.nextStep, best.status);
  }
}
