// The `job` of a workflow function. Each method turns its arguments into a request for a named step.

import { hash } from 'node:crypto';
import { CompensationFailed, UsageError } from './errors.ts';
import type { Kind } from './protocol.ts';
import type { JobRequest } from './requests.ts';
import type { StepFunction } from './runtime/attempt.ts';
import type { Execution } from './runtime/execution.ts';
import { Successor } from './runtime/successor.ts';
import { runSaga, type Saga } from './saga.ts';
import {
  type ApprovalSettings,
  type Duration,
  type EventAttributes,
  readSettings,
  type RetrySettings,
  type StepSettings,
} from './settings.ts';
import type { Task } from './tasks/task.ts';
import { checkSettings, isRecord, type Json, Secret, type SecretPlace, type Stored, toJson } from './values.ts';
import { checkNotGenerator, type Workflow } from './workflow.ts';

/** With a workflow object, both signatures of `child` refuse the same argument. Only then does `tsc` point to it. */
type ChildArguments<I> = [I] extends [never]
  ? [input?: unknown, settings?: RetrySettings & { version?: string }]
  : [input: NoInfer<I>, settings?: RetrySettings];

/** The methods of a job that request steps. */
export type Steps = Pick<
  Job,
  'step' | 'call' | 'child' | 'detach' | 'sleep' | 'listen' | 'receive' | 'emit' | 'approve'
>;

/** Receives the requests of a job. */
export type Submit = Execution['request'];

/** A running job. Each step needs a name that is unique in the job. A failed step rejects with a `StepError`. */
export class Job {
  /** The id of the job. */
  readonly id: string;
  /** The name of the site that runs the job. */
  readonly site: string;
  /** The version of the job's workflow. */
  readonly version: string;
  readonly #execution: Execution;
  readonly #submit: Submit;
  #draws = 0;

  constructor(execution: Execution, submit: Submit = execution.request.bind(execution)) {
    this.id = execution.start.id;
    this.site = execution.start.site;
    this.version = execution.start.version;
    this.#execution = execution;
    this.#submit = submit;
  }

  /** The time for which a schedule has started the job. It stays the same if the job runs late. */
  get scheduledAt(): Date | undefined {
    const { scheduledMs } = this.#execution.start;
    return typeof scheduledMs === 'number' ? new Date(scheduledMs) : undefined;
  }

  /** Steps that also run after a cancellation, as in `finally { await job.cleanup.step(…) }`. */
  get cleanup(): Steps {
    this.#execution.requireCleanup('job.cleanup');
    const submit: Submit = (kind, name, members, body) => this.#submit(kind, name, { ...members, cleanup: true }, body);
    return new Job(this.#execution, submit);
  }

  /** Runs `body`. After an error or a cancellation, the compensations that it has registered run in reverse order. */
  saga<O>(body: (saga: Saga) => Promise<O>): Promise<O> {
    this.#execution.requireCleanup('job.saga');
    const stepsFor = (submit: Submit): Steps => new Job(this.#execution, submit);
    return runSaga(this.#execution, stepsFor, body);
  }

  /** Runs a function with `settings.input`, and stores its result. */
  step<I, O>(name: string, body: StepFunction<Stored<I>, O>, settings: StepSettings & { input: I }): Promise<Stored<O>>;
  /** Runs a task with `settings.input`, and stores its result. */
  step<I, O>(name: string, body: Task<I, O>, settings: StepSettings & { input: NoInfer<I> }): Promise<Stored<O>>;
  /** Runs a function or a task, and stores its result. */
  step<O>(
    name: string,
    body: Task<Record<string, never>, O> | StepFunction<undefined, O>,
    settings?: StepSettings,
  ): Promise<Stored<O>>;
  // Of four signatures, `tsc` reports only the mismatch with the last one. This one points to the wrong input.
  /** Runs a function or a task with `settings.input`, and stores its result. */
  step<I, O>(
    name: string,
    body: Task<I, O> | StepFunction<I, O>,
    settings: StepSettings & { input: NoInfer<I & Stored<I>> },
  ): Promise<Stored<O>>;
  step(name: string, given: Task<never> | StepFunction<never, unknown>, settings: object = {}): Promise<unknown> {
    const task = typeof given === 'function' ? { body: given, settings: {} } : given;
    if (typeof task?.body !== 'function') {
      throw new UsageError("job.step() needs a name and a function: job.step('send', () => send(mail))");
    }
    checkNotGenerator(task.body);
    const members = { ...readSettings('step', task.settings), ...readSettings('step', settings) };
    return this.#submit('step', name, members, task.body);
  }

  /** Calls a tool such as `pdf.text`. Its arguments may contain `job.secret()`. */
  call<O = Record<string, Json>>(
    name: string,
    tool: string,
    input: object = {},
    settings: StepSettings = {},
  ): Promise<O> {
    if (typeof tool !== 'string' || !isRecord(input)) {
      throw new UsageError("job.call() needs a name, a tool and an object: job.call('read', 'pdf.text', { path })");
    }
    const secrets: SecretPlace[] = [];
    const members = { tool, arguments: toJson(input, `the arguments of step \`${name}\``, secrets) };
    const places = secrets.length > 0 && { secrets };
    return this.#request('call', name, { ...readSettings('call', settings), ...members, ...places });
  }

  /** Runs a deployed workflow as a child job, and returns its output. */
  child<I, O>(name: string, workflow: Workflow<I, O>, input: NoInfer<I>, settings?: RetrySettings): Promise<Stored<O>>;
  /** Runs the deployed workflow `namespace/name` as a child job, by default in its latest version. */
  child<O = Json, I = never>(name: string, workflow: string | Workflow<I>, ...rest: ChildArguments<I>): Promise<O>;
  child(
    name: string,
    workflow: string | Workflow<never>,
    input: unknown = {},
    settings: object = {},
  ): Promise<unknown> {
    return this.#child('child', name, workflow, { ...readSettings('child', settings), input });
  }

  /** Starts a child job that outlives this one, and returns its id. */
  detach<I = unknown>(
    name: string,
    workflow: string | Workflow<I>,
    input: NoInfer<I> = {} as I,
    settings: { version?: string } = {},
  ): Promise<string> {
    return this.#child('detach', name, workflow, { ...readSettings('detach', settings), input });
  }

  #child<O>(kind: Kind, name: string, workflow: string | Workflow<never>, members: { input: unknown }): Promise<O> {
    if (typeof workflow !== 'string') {
      if (typeof workflow?.version !== 'string') throw new UsageError(`job.${kind}() needs a name and a workflow`);
      if ('version' in members) throw new UsageError('a workflow object has its own version; pass its name instead');
    }

    const target = typeof workflow === 'string' ? { workflow } : { workflow: workflow.name, version: workflow.version };
    return this.#request(kind, name, { ...members, ...target });
  }

  /** Waits for a duration, or until a time. A long wait uses no process. */
  sleep(name: string, time: Duration | Date): Promise<null> {
    if (typeof time !== 'string' && !(time instanceof Date)) {
      throw new UsageError("job.sleep() needs a name, and a duration with a unit or a Date: job.sleep('pause', '3d')");
    }
    return this.#request('sleep', name, time instanceof Date ? { untilMs: time.getTime() } : { duration: time });
  }

  /** Waits for an event, and returns its data. */
  listen<O = Json>(name: string, filter: EventAttributes & { timeout?: Duration }): Promise<O>;
  /** Waits for an event of one of several types, and returns it. */
  listen<O = Json>(
    name: string,
    filter: Omit<EventAttributes, 'type'> & { type: string[]; timeout?: Duration },
  ): Promise<{ type: string; subject: string | null; source: string; data: O }>;
  listen(name: string, filter: object): Promise<unknown> {
    return this.#request('listen', name, readSettings('listen', filter));
  }

  /** Waits for the oldest unread request to this job that has one of these types. Nothing checks `D`. */
  receive<D = Json>(name: string, type: string | string[], settings?: { timeout?: Duration }): Promise<JobRequest<D>> {
    checkSettings(settings ?? {}, ['timeout'], 'job.receive()');
    return this.#request('listen', name, { ...readSettings('listen', { ...settings, type }), requests: true });
  }

  /** Shows a copy of `value` to the job's readers, when the workflow next waits or ends. */
  setState(value: unknown): void {
    this.#execution.callers.setState(value);
  }

  /** Return this value to end the job, and to run its workflow again with `input` as a new job. */
  continueAsNew(input: unknown = {}): never {
    this.#execution.checkCaller();
    this.#execution.successor = new Successor(toJson(input, 'the input of the new job'));
    return this.#execution.successor as never;
  }

  /** Ends a wait, an approval or a child job that has no result yet. Its promise rejects with a `StepError`. */
  cancel(name: string): void {
    this.#execution.cancel(name);
  }

  /** Publishes an event. */
  emit(name: string, event: EventAttributes & { data?: unknown }): Promise<null> {
    return this.#request('emit', name, readSettings('emit', event));
  }

  /** Waits until a person grants the approval, and returns the data of its form, or `true`. A denial rejects. */
  approve<O = Json>(name: string, settings: ApprovalSettings = {}): Promise<O> {
    return this.#request('approve', name, { title: name, ...readSettings('approve', settings) });
  }

  /** Calls `body` for all items, at most `limit` at a time, and returns the results in the order of the items. */
  async map<T, O>(
    items: Iterable<T>,
    body: (item: T, index: number) => Promise<O>,
    settings = { limit: 10 },
  ): Promise<O[]> {
    checkSettings(settings, ['limit'], 'job.map()');
    if (!Number.isInteger(settings.limit) || settings.limit < 1) throw new UsageError('`limit` must be at least 1');
    const all = [...items];
    const results: O[] = [];
    const errors: unknown[] = [];
    let next = 0;
    const work = async (): Promise<void> => {
      while (next < all.length && errors.length === 0) {
        const index = next++;
        results[index] = await body(all[index] as T, index);
      }
    };
    // After a failure, the running items finish, so that none is cancelled half done.
    await Promise.all(all.slice(0, settings.limit).map(() => work().catch((error) => errors.push(error))));
    if (errors.length > 0) throw errors.find((error) => error instanceof CompensationFailed) ?? errors[0];
    return results;
  }

  /** Refers to a declared secret, or to its member at `keys`, in the arguments of `job.call`. */
  secret(name: string, ...keys: string[]): Secret {
    return new Secret([name, ...keys]);
  }

  /** The start of the job, or the end of the latest step whose result the code has used. */
  now(): Date {
    this.#execution.checkCaller();
    return new Date(this.#execution.nowMs);
  }

  /** A number from 0 to below 1 that is the same in each replay. It is not suitable for secrets. */
  random(): number {
    return Number(this.#draw().readBigUInt64BE() >> 11n) / 2 ** 53;
  }

  /** A UUID of version 4 that is the same in each replay. */
  uuid(): string {
    const bytes = this.#draw();
    bytes.writeUInt8((bytes.readUInt8(6) & 0x0f) | 0x40, 6);
    bytes.writeUInt8((bytes.readUInt8(8) & 0x3f) | 0x80, 8);
    return bytes.toString('hex', 0, 16).replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
  }

  /** Waiting jobs depend on this algorithm, so it must never change. */
  #draw(): Buffer {
    this.#execution.checkCaller();
    return hash('sha256', `${this.#execution.start.seed}:${this.#draws++}`, 'buffer');
  }

  #request<O>(kind: Kind, name: string, members: object): Promise<O> {
    return this.#submit(kind, name, members) as Promise<O>;
  }
}
