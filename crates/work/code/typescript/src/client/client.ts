// The entry to everything that the client does.

import { checkSettings, type Stored } from '../values.ts';
import { Approvals } from './approvals.ts';
import { invalid } from './errors.ts';
import { Events } from './events.ts';
import { JobHandle, submit, type SubmitOptions } from './jobs.ts';
import { Queues } from './queues.ts';
import { type Parameters, requestOf, type WorkflowChoice, workflowName } from './request.ts';
import type { JobRecord } from './responses.ts';
import { type Access, credentialOf, endpointsOf, fromVariables } from './settings.ts';
import type { InputOf, OutputOf, Submittable, Untyped, WithoutInput } from './submittable.ts';
import { jsonOf, Transport } from './transport.ts';
import { type Handler, work, type WorkOptions } from './worker.ts';

const PAGE_JOBS = 200;
/** Timers cannot be much longer. */
const TIMEOUT_MS_MAX = 2e9;

/** The settings of a client. */
export interface ClientOptions extends Access {
  /** The time for which a call tries the endpoints. The default is 30 seconds. */
  timeoutMs?: number;
}

/** Conditions for jobs. A job must match all of them. */
export interface JobFilter {
  state?: string | readonly string[];
  workflow?: WorkflowChoice;
  queue?: string;
  reference?: string;
  parent?: string;
  since?: Date;
  until?: Date;
}

/** A client of one site. Calls can run at the same time. */
export class Client {
  readonly #transport: Transport;
  readonly queues: Queues;
  readonly approvals: Approvals;
  readonly events: Events;

  constructor(options: ClientOptions = {}) {
    checkSettings(options, ['endpoints', 'apiKey', 'credential', 'timeoutMs'], 'a client');
    const { timeoutMs = 30_000 } = options;
    if (!(Number.isFinite(timeoutMs) && timeoutMs > 0)) throw invalid('the timeout must be a positive number');
    const credential = credentialOf(options);
    this.#transport = new Transport(endpointsOf(options, credential), credential, Math.min(timeoutMs, TIMEOUT_MS_MAX));
    this.queues = new Queues(this.#transport);
    this.approvals = new Approvals(this.#transport);
    this.events = new Events(this.#transport);
  }

  /** The client for `FLEET_ENDPOINT`, and `FLEET_API_KEY` or `FLEET_CREDENTIAL`, as in `fleetctl`. */
  static fromEnvironment(options: { timeoutMs?: number } = {}): Client {
    checkSettings(options, ['timeoutMs'], '`fromEnvironment`');
    return new Client({ ...fromVariables(process.env), ...options });
  }

  /** Starts a job of a deployed workflow. */
  submit<I, O>(workflow: Submittable<I, O>, input: NoInfer<I>, options?: SubmitOptions): Promise<JobHandle<Stored<O>>>;
  /** Starts a job of a deployed workflow that needs no input. */
  submit<O>(workflow: Submittable<Record<string, never>, O>): Promise<JobHandle<Stored<O>>>;
  /** Starts a job of one of several workflows, without input. */
  submit<W extends WorkflowChoice>(workflow: W & NoInfer<WithoutInput<W>>): Promise<JobHandle<OutputOf<W>>>;
  /** Starts a job of one of several workflows, or with an input that is `unknown` or has the right type as JSON. */
  submit<W extends WorkflowChoice, Given = never>(
    workflow: W,
    input: NoInfer<InputOf<W>> | Untyped<Given>,
    options?: SubmitOptions,
  ): Promise<JobHandle<OutputOf<W>>>;
  submit(workflow: WorkflowChoice, input?: unknown, options: SubmitOptions = {}): Promise<JobHandle> {
    return submit(this.#transport, workflow, input, options);
  }

  /** The handle of an earlier job. Nothing is sent yet. */
  job(id: string): JobHandle {
    return new JobHandle(this.#transport, { jobId: id });
  }

  /** All jobs that match, newest first, without their input, output, error and tasks. */
  jobs(filter: JobFilter = {}): AsyncGenerator<JobRecord> {
    checkSettings(filter, ['state', 'workflow', 'queue', 'reference', 'parent', 'since', 'until'], '`jobs`');
    const parameters = { ...filter, workflow: workflowName(filter.workflow), limit: PAGE_JOBS };
    return this.#transport.pages('/jobs', 'jobs', parameters);
  }

  /** Gives jobs with the tag `external` to `handler`, one at a time, until `stop` aborts. */
  work<Input = unknown>(handler: Handler<Input>, options: WorkOptions = {}): Promise<void> {
    return work(this.#transport, handler as Handler<unknown>, options);
  }

  /**
   * Calls any route, such as `/jobs/{job}/logs`, and returns its JSON, or its bytes if `raw`. A change is sent again
   * after a lost response only if it is `repeatable`.
   */
  async request<Response = unknown>(
    method: string,
    path: string,
    parameters: Parameters = {},
    options: { repeatable?: boolean; raw?: boolean } = {},
  ): Promise<Response> {
    checkSettings(options, ['repeatable', 'raw'], '`request`');
    const reply = await this.#transport.send(requestOf(method.toUpperCase(), path, parameters, options.repeatable));
    return options.raw ? (reply.body as Response) : jsonOf(reply);
  }

  /** Closes the idle connections. They do not keep the process running. */
  close(): void {
    this.#transport.close();
  }
}
