// What a job exchanges with its callers: its state, and their requests with its responses.

import { UsageError } from './errors.ts';
import type { Notice } from './protocol.ts';
import { type Json, toJson } from './values.ts';

const BYTES_MAX = 64 * 1024;

/** A request to the job. Without a response, the job's end logs a warning. */
export interface JobRequest<D = Json> {
  readonly type: string;
  readonly data: D;
  /** Gives `value` to the caller, when the workflow next waits or ends. */
  respond(value?: unknown): void;
  /** Gives the caller an error with `message`. The job goes on. */
  reject(message: string): void;
}

/** Collects the news for the callers of one job. */
export class Callers {
  readonly #checkCaller: () => void;
  /** The ids of the requests that the function has read. */
  readonly #taken = new Set<string>();
  /** The types of those without a response, by the steps that have received them. */
  readonly #unanswered = new Map<string, string>();
  readonly #notices: Notice[] = [];

  constructor(checkCaller: () => void) {
    this.#checkCaller = checkCaller;
  }

  /** The news since the last call. A state comes first. */
  takeNotices(): Notice[] {
    return this.#notices.splice(0);
  }

  /** The types of the requests that the function has read and not answered. */
  unansweredTypes(): string[] {
    return [...new Set(this.#unanswered.values())];
  }

  setState(value: unknown): void {
    this.#checkCaller();
    const state = bounded(value, 'the state');
    if (this.#notices[0] && 'state' in this.#notices[0]) this.#notices.shift();
    this.#notices.unshift({ state });
  }

  /** The request in the `result` of `step`. It now counts as delivered. */
  take(step: string, result: Json): JobRequest {
    const { id, type, data } = result as { id: string; type: string; data: Json };
    if (this.#taken.has(id)) {
      const advice = 'after a race, either wait for the loser again or start a new receiver, but not both';
      throw new UsageError(`the result of \`${step}\` is a request that another step has read; ${advice}`);
    }
    this.#taken.add(id);
    this.#unanswered.set(step, type);
    this.#notices.push({ taken: id });

    const answer = (notice: Notice): void => {
      this.#checkCaller();
      if (!this.#unanswered.delete(step)) throw new UsageError(`the request \`${type}\` already has a response`);
      this.#notices.push(notice);
    };
    const respond = (value?: unknown): void => answer({ response: { id, value: bounded(value, 'the response') } });
    const reject = (message: string): void => {
      if (typeof message !== 'string' || message === '') throw new UsageError('request.reject() needs a message');
      answer({ rejection: { id, message: bounded(message, 'the message') as string } });
    };
    return { type, data, respond, reject };
  }
}

function bounded(value: unknown, subject: string): Json {
  const json = toJson(value, subject);
  const size = Buffer.byteLength(JSON.stringify(json));
  if (size > BYTES_MAX) throw new UsageError(`${subject} has ${size} bytes as JSON, but the limit is ${BYTES_MAX}`);
  return json;
}
