// Submits a job, and follows it to its end. Each request may go to another node.

import { setTimeout as sleep } from 'node:timers/promises';
import { checkSettings, parseExactly } from '../values.ts';
import { FleetError, JobError, WaitTimeout, warn } from './errors.ts';
import { jobOfConflict, keyed } from './idempotency.ts';
import { requestOf, type WorkflowChoice, workflowName } from './request.ts';
import type { JobRecord } from './responses.ts';
import { jsonOf, type Transport } from './transport.ts';

/** The length of one wait. It is below the timeouts of proxies, and limits how late a lost node is noticed. */
const WAIT_MS = 20_000;
const RECONNECT_DELAY_MS = 200;
const SETTINGS = ['key', 'queue', 'reference', 'tags', 'priority', 'site', 'notBefore', 'deadline'];

/** The settings of a new job. */
export interface SubmitOptions {
  /** A later call with the same key returns the same job. */
  key?: string;
  queue?: string;
  reference?: string;
  tags?: readonly string[];
  priority?: number;
  site?: string;
  notBefore?: Date;
  deadline?: Date;
}

interface Submitted {
  jobId: string;
  existing?: boolean | null;
  warnings?: string[];
}

/** A job with the output `O`. */
export class JobHandle<O = unknown> {
  readonly #transport: Transport;
  readonly id: string;
  /** Whether `submit` added no job, because this one already has the reference. */
  readonly existing: boolean;
  readonly warnings: string[];

  constructor(transport: Transport, { jobId, existing, warnings = [] }: Submitted) {
    this.#transport = transport;
    this.id = jobId;
    this.existing = existing ?? false;
    this.warnings = warnings;
  }

  /** The job as it is now, with its input and its tasks. */
  get(): Promise<JobRecord> {
    return this.#transport.call('GET', '/jobs/{job}', { job: this.id });
  }

  /** Asks the fleet to cancel the job. A running job ends a little later. `force` skips its cleanup. */
  cancel(options: { force?: boolean } = {}): Promise<JobRecord> {
    const members = { job: this.id, ...(options.force && { force: true }) };
    return this.#transport.call('POST', '/jobs/{job}/cancel', members, { repeatable: true });
  }

  /** Stores a request for `job.receive`, and does not wait. A later call with the same key adds no second one. */
  async send(type: string, data?: unknown, options: { key?: string } = {}): Promise<void> {
    checkSettings(options, ['key'], '`send`');
    await keyed(options.key, (idempotencyKey) => {
      const members = { job: this.id, type, data, idempotencyKey };
      return this.#transport.call('POST', '/jobs/{job}/requests', members, { repeatable: true });
    });
  }

  /** Like `send`, and returns the response. Throws `FleetError`: `rejected`, `unanswered` or `wait_timeout`. */
  async request<R>(type: string, data?: unknown, options: { key?: string; timeoutMs?: number } = {}): Promise<R> {
    checkSettings(options, ['key', 'timeoutMs'], '`request`');
    const deadline = performance.now() + (options.timeoutMs ?? Infinity);
    return keyed(options.key, async (idempotencyKey) => {
      do {
        const waitMs = nextWaitMs(deadline);
        const members = { job: this.id, type, data, idempotencyKey, wait: true, timeoutMs: waitMs };
        const sent = await this.#transport.send(requestOf('POST', '/jobs/{job}/requests', members, true), { waitMs });
        const { state, response, reason } = jsonOf<{ state: string; response: R; reason: string }>(sent);
        if (state === 'responded') return response;
        const advice = state === 'unanswered' ? `Repeat the call only with the key \`${idempotencyKey}\`.` : undefined;
        if (state !== 'pending') throw new FleetError(state, reason, advice);
      } while (performance.now() < deadline);
      const advice = `The request stays. Repeat the call with the key \`${idempotencyKey}\`.`;
      throw new FleetError('wait_timeout', `job ${this.id} has not responded yet`, advice);
    });
  }

  /** The job after its end, in any state. Throws `WaitTimeout` after `timeoutMs`. */
  async wait(options: { timeoutMs?: number } = {}): Promise<JobRecord> {
    checkSettings(options, ['timeoutMs'], 'a wait');
    const deadline = performance.now() + (options.timeoutMs ?? Infinity);
    for (;;) {
      const waitMs = nextWaitMs(deadline);
      const request = requestOf('GET', '/jobs/{job}/wait', { job: this.id, timeoutMs: waitMs });
      const job = jsonOf<JobRecord>(await this.#transport.send(request, { waitMs }));
      if (job.endedAt) return job;
      if (performance.now() >= deadline) throw new WaitTimeout(job);
    }
  }

  /** Waits like `wait`, and returns the output, unchecked as `Output`. Throws `JobError` unless the job completed. */
  result<Output extends O = O>(options?: { timeoutMs?: number }): Promise<Output>;
  /** Returns the output as a type that the caller names, whatever the workflow declares. */
  result<Output>(options?: { timeoutMs?: number }): Promise<Output>;
  async result(options: { timeoutMs?: number } = {}): Promise<unknown> {
    const job = await this.wait(options);
    if (job.state !== 'completed') throw new JobError(job);
    return job.output;
  }

  /** The job now and after each change, until its end. It has neither its input nor all its tasks. */
  async *watch(): AsyncGenerator<JobRecord> {
    const request = requestOf('GET', '/jobs/{job}/live', { job: this.id });
    let last: string | undefined;
    for (let deadline = performance.now() + this.#transport.timeoutMs; performance.now() < deadline; ) {
      let hasJob = false;
      for await (const text of jobsIn(this.#transport.lines(request))) {
        const job = parseExactly(text) as JobRecord;
        if (text !== last) yield job;
        if (job.endedAt) return;
        [hasJob, last] = [true, text];
      }
      if (hasJob) deadline = performance.now() + this.#transport.timeoutMs;
      await sleep(RECONNECT_DELAY_MS);
    }
    throw new FleetError('unavailable', `no node sends the changes of job ${this.id}`, 'Run `fleetctl doctor`.');
  }
}

/** Adds at most one job, however often the request is sent. */
export async function submit(
  transport: Transport,
  workflow: WorkflowChoice,
  input: unknown,
  options: SubmitOptions,
): Promise<JobHandle> {
  checkSettings(options, SETTINGS, '`submit`');
  const { key, ...settings } = options;
  const submitted = await keyed(key, async (idempotencyKey): Promise<Submitted> => {
    const parameters = { ...settings, workflow: workflowName(workflow), input, idempotencyKey };
    try {
      return await transport.call('POST', '/jobs', parameters, { repeatable: true });
    } catch (error) {
      const first = key === undefined && error instanceof FleetError && jobOfConflict(error.detail);
      if (first) return { jobId: first };
      throw error;
    }
  });
  for (const warning of submitted.warnings ?? []) warn(`job ${submitted.jobId}: ${warning}`);
  return new JobHandle(transport, submitted);
}

function nextWaitMs(deadline: number): number {
  return Math.ceil(Math.max(Math.min(deadline - performance.now(), WAIT_MS), 1));
}

/** The data of the server-sent events of the type `job`. */
async function* jobsIn(lines: AsyncIterable<string>): AsyncGenerator<string> {
  let kind = '';
  let data: string[] = [];
  for await (const line of lines) {
    if (line.startsWith('event:')) kind = line.slice('event:'.length).trim();
    if (line.startsWith('data:')) data.push(line.slice('data:'.length));
    if (line !== '') continue;
    if (kind === 'job') yield data.join('\n');
    [kind, data] = ['', []];
  }
}
