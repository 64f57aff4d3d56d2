// Runs a workflow in a unit test, without a fleet. The workflow runs through the same code as on a robot. This module
// takes the robot's place: it ends one step per turn, in the order of the requests, and a sleep only when nothing else
// can end. It then replays the run from the results.

import { AssertionError } from 'node:assert';
import { mkdtempSync, realpathSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { JOB_CANCELLED, type Problem, StepError, warn } from './errors.ts';
import { withPackedFiles } from './project/view.ts';
import type { Failure, Notice, Outcome, Request, Result } from './protocol.ts';
import { watchChance } from './runtime/determinism.ts';
import { exceptionOf } from './runtime/exceptions.ts';
import { Execution } from './runtime/execution.ts';
import { setRoot, titleOf } from './runtime/traces.ts';
import { lengthMs } from './settings.ts';
import { isRecord, type Json, type Stored, toJson } from './values.ts';
import type { AnyWorkflow, Workflow } from './workflow.ts';

const ERRORS = 'https://serverlessworkflow.io/spec/1.0.0/errors/';
const RUNTIME = { type: `${ERRORS}runtime`, status: 500 };
/** The kinds of steps that need no given result, and take no time. */
const SELF_ENDING = ['step', 'emit', 'detach'];

/** Has the folders of all runs that were given none. */
let temporaryParent: string | undefined;

watchChance();

/** The result of an approval that a person denies. */
export const DENIED = new StepError('', { type: `${ERRORS}authorization`, status: 403, title: 'Approval denied' });

/** The result of a step that exceeds its timeout. */
export const TIMED_OUT = new StepError('', { type: `${ERRORS}timeout`, status: 408, title: 'Timed out' });

/** The request of each step by its name. */
export type Requests = Record<string, Request>;

/** The surroundings of a test run. */
export interface RunSettings {
  /** A value or an `Error` for steps, by name. Functions without one really run. */
  results?: Record<string, unknown>;
  secrets?: Record<string, unknown>;
  /** The start of the job. The default is the start of 2030. */
  now?: Date;
  /** The time for which a schedule has started the job. */
  scheduledAt?: Date;
  /** The name of its site. The default is `local`. */
  site?: string;
  /**
   * Cancels the job when it requests this step. After its cleanup, it fails with the title `Job cancelled`.
   * If a site would end the job as `failed`, the title is `Cleanup not finished`.
   */
  cancelAt?: string;
  /** An existing folder for `step.folder`. The default is a new one, which is deleted when Node.js exits. */
  folder?: string;
}

/** What the callers of a job would see. Members without a value are absent. */
export interface Seen {
  /** The last value of `job.setState`. */
  state?: Json;
  /** The responses, by the names of the steps that have received the requests. */
  responses?: Record<string, Json>;
  rejections?: Record<string, string>;
  /** The input of the new job, if the workflow continues as new. Its output is then `null`. */
  nextInput?: Json;
}

/** The workflow has failed. */
export class WorkflowFailed extends Error {
  override name = 'WorkflowFailed';
  readonly title: string;
  readonly detail: string;
  /** The step whose error the workflow did not catch. */
  readonly step: string | undefined;
  readonly requests: Requests;
  /** The folder of the job, with the files that its steps have left. */
  readonly folder: string;

  constructor({ title, detail, step }: Failure, requests: Requests, folder: string) {
    super(`${title}: ${detail}`);
    this.title = title;
    this.detail = detail;
    this.step = step;
    this.requests = requests;
    this.folder = folder;
  }
}

/** Rejects with `WorkflowFailed`, or with an `AssertionError` if it breaks a rule or `results` do not fit. */
export async function run<I, O>(
  workflow: Workflow<I, O>,
  input: NoInfer<I> = {} as I,
  settings: RunSettings = {},
): Promise<{ output: Stored<O>; requests: Requests; folder: string } & Seen> {
  const { results = {}, secrets = {}, now = new Date('2030-01-01T00:00:00Z'), scheduledAt, site, cancelAt } = settings;
  const folder = settings.folder === undefined ? temporaryFolder() : resolve(settings.folder);
  setRoot(process.cwd());
  // Node.js opens these streams at their first use, which would count as I/O of the workflow function.
  void [process.stdout, process.stderr];
  const origin = { scheduledMs: scheduledAt?.getTime() ?? null, site: site ?? 'local', version: workflow.version };
  const start = { id: 'test', seed: 'test', startedMs: now.getTime(), ...origin, input: toJson(input, 'the input') };
  const declared = (workflow.manifest as { secrets?: string[] }).secrets ?? [];
  const allowed = Object.fromEntries(Object.entries(secrets).filter(([name]) => declared.includes(name)));
  const problems: string[] = [];
  const newExecution = (): Execution =>
    new Execution(workflow, { ...start, folder }, (problem) => problems.push(problem));
  const execution = newExecution();
  if (cancelAt !== undefined) execution.requireCleanup('cancelAt');
  const robot = new Robot(execution, results, allowed);
  const end = await withPackedFiles(fileOf(workflow), folder, () => robot.execute(cancelAt));
  problems.forEach(refuse);
  if (cancelAt !== undefined && !robot.requests.has(cancelAt)) {
    refuse(`\`cancelAt\` is \`${cancelAt}\`, but the workflow has requested no step of this name`);
  }
  const unused = Object.keys(results).find((name) => !robot.requests.has(name));
  if (unused !== undefined) {
    const failure = 'error' in end ? `; the workflow failed with ${end.error.title}: ${end.error.detail}` : '';
    refuse(`\`results\` has \`${unused}\`, but the workflow has no step of this name${failure}`);
  }
  await requireSameReplay(newExecution(), robot, end);
  const requests = Object.fromEntries(robot.requests);
  const detail = robot.cleanupProblem(end);
  if (detail) throw new WorkflowFailed({ title: 'Cleanup not finished', detail }, requests, folder);
  if ('value' in end && execution.isJobCancelled) throw new WorkflowFailed(JOB_CANCELLED, requests, folder);
  if ('value' in end) {
    const ran = { output: end.value as Stored<O>, requests, folder, ...robot.seen };
    return execution.successor ? { ...ran, output: null as Stored<O>, nextInput: end.value } : ran;
  }
  throw new WorkflowFailed(robot.cause(end.error), requests, folder);
}

/** The path of the file that defines `workflow`. */
function fileOf({ at }: AnyWorkflow): string {
  return at.replace(/:\d+$/, '').replace(process.platform === 'win32' ? /^file:\/\/\// : /^file:\/\//, '');
}

function temporaryFolder(): string {
  if (temporaryParent === undefined) {
    const parent = (temporaryParent = realpathSync(mkdtempSync(join(tmpdir(), 'fleet-jobs-'))));
    process.on('exit', () => {
      try {
        rmSync(parent, { recursive: true, force: true });
      } catch (error) {
        // A step may have left a read-only folder or an open file, which must not fail the tests.
        warn(`cannot remove the folders of the jobs in ${parent}: ${String(error)}`);
      }
    });
  }
  return mkdtempSync(join(temporaryParent, 'job-'));
}

class Robot {
  readonly requests = new Map<string, Request>();
  readonly results = new Map<string, Result>();
  readonly seen: Seen = {};
  readonly #dueMs = new Map<string, number>();
  readonly #execution: Execution;
  readonly #given: Record<string, unknown>;
  readonly #secrets: Record<string, unknown>;
  #nowMs: number;
  /** The steps that were open at the cancellation or later, except those that the function has cancelled in time. */
  #duringCleanup: Request[] = [];

  constructor(execution: Execution, given: Record<string, unknown>, secrets: Record<string, unknown>) {
    this.#execution = execution;
    this.#given = given;
    this.#secrets = secrets;
    this.#nowMs = execution.start.startedMs;
  }

  async execute(cancelAt: string | undefined): Promise<Outcome> {
    for (let results: Result[] = []; ;) {
      const { requests, end, notices } = await this.#execution.advance(results);
      notices?.forEach((notice) => this.#note(notice));
      requests.forEach((request) => this.#accept(request));
      if (end) return end;
      // The run has broken a rule, and may never end.
      if (requests.some(({ afterCancel }) => afterCancel)) return { error: JOB_CANCELLED };

      const isCancelled = cancelAt !== undefined && this.requests.has(cancelAt);
      if (isCancelled) {
        this.#duringCleanup = [...this.#duringCleanup.filter(({ name }) => this.results.has(name)), ...this.#open()];
      }
      const stopped = isCancelled ? this.#open().find(({ cleanup }) => !cleanup) : undefined;
      const request = stopped ?? this.#next();
      const outcome = stopped ? { error: JOB_CANCELLED } : await this.#result(request);
      const result = { name: request.name, atMs: this.#nowMs, ...outcome };
      this.results.set(request.name, result);
      results = [result];
    }
  }

  /** The error of the job. As on a robot, an uncaught failure of a step is that step's own error. */
  cause(error: Failure): Failure & Partial<Problem> {
    return { ...error, ...this.results.get(error.step ?? '')?.error };
  }

  /** Why a site would fail the cancelled job after this `end` of its function. */
  cleanupProblem(end: Outcome): string | undefined {
    if (this.#duringCleanup.length === 0 || !('error' in end || this.#execution.isJobCancelled)) return undefined;

    for (const { name, kind } of this.#duringCleanup.filter(({ cleanup }) => cleanup)) {
      const error = this.results.get(name)?.error;
      if (error && error.type !== JOB_CANCELLED.type) {
        return `the cleanup failed in step \`${name}\`: ${[error.title, error.detail].filter(Boolean).join(': ')}`;
      }
      if (!this.results.has(name) && kind !== 'sleep' && kind !== 'listen') {
        return `the cleanup is incomplete: the workflow did not wait for step \`${name}\``;
      }
    }

    const { type, title, detail } = 'error' in end ? this.cause(end.error) : JOB_CANCELLED;
    const isCancellation = type === JOB_CANCELLED.type && title === JOB_CANCELLED.title;
    return isCancellation ? undefined : `the workflow ended with: ${title}: ${detail}`;
  }

  #note(notice: Notice): void {
    if ('state' in notice) this.seen.state = notice.state;
    if ('response' in notice) (this.seen.responses ??= {})[notice.response.id] = notice.response.value;
    if ('rejection' in notice) (this.seen.rejections ??= {})[notice.rejection.id] = notice.rejection.message;
  }

  #accept(request: Request): void {
    const { name, at, kind, untilMs } = request;
    const earlier = this.requests.get(name);
    if (earlier) refuse(`the step name \`${name}\` is used twice, at ${earlier.at} and at ${at}`);
    this.requests.set(name, request);
    if (kind === 'sleep') this.#dueMs.set(name, typeof untilMs === 'number' ? untilMs : this.#nowMs + pauseMs(request));
  }

  #open(): Request[] {
    return [...this.requests.values()].filter(
      ({ name }) => !this.results.has(name) && !this.#execution.isCancelled(name),
    );
  }

  /** The step that ends next. */
  #next(): Request {
    const open = this.#open();
    const ready = open.find(({ name, kind }) => SELF_ENDING.includes(kind) || Object.hasOwn(this.#given, name));
    if (ready) return ready;
    const dueMs = ({ name }: Request): number => this.#dueMs.get(name) ?? 0;
    const [sleep] = open.filter(({ kind }) => kind === 'sleep').sort((left, right) => dueMs(left) - dueMs(right));
    if (!sleep) {
      const waiting = open.map(({ name, at }) => `\`${name}\` (${at})`).join(', ');
      refuse(`the workflow waits for ${waiting}; add a value or an error to \`results\``);
    }
    this.#nowMs = Math.max(this.#nowMs, dueMs(sleep));
    return sleep;
  }

  async #result(request: Request): Promise<{ value?: unknown; error?: Problem }> {
    const { name, kind, retries = 0 } = request;
    if (Object.hasOwn(this.#given, name)) {
      const given = this.#given[name];
      return givenResult(name, request.requests && !(given instanceof Error) ? received(request, given) : given);
    }
    if (kind === 'detach') return { value: `test/${name}` };
    if (kind !== 'step') return { value: null };
    for (let attempt = 1; ; attempt++) {
      const outcome = await this.#execution.run({ name, key: `test/${name}`, attempt, secrets: this.#secrets });
      if ('value' in outcome) return outcome;
      if (outcome.error.final || attempt > Number(retries)) return { error: { ...RUNTIME, ...outcome.error } };
    }
  }
}

function received({ name, type }: Request, given: unknown): object {
  const types: unknown[] = Array.isArray(type) ? type : [type];
  const { type: own, data = null, ...rest } = isRecord(given) ? given : {};
  if (!types.includes(own) || Object.keys(rest).length > 0) {
    refuse(`the result of \`${name}\` needs a \`type\` among ${JSON.stringify(types)}, and may have \`data\``);
  }
  return { id: name, type: own, data };
}

function givenResult(name: string, given: unknown): { value: unknown } | { error: Problem } {
  if (!(given instanceof Error)) return { value: toJson(given, `the given result of \`${name}\``) };
  if (!(given instanceof StepError)) {
    return { error: { ...RUNTIME, title: titleOf(given), detail: given.message, exception: exceptionOf(given) } };
  }
  const { type, status, title, detail, reason, classes, data } = given;
  return { error: { type, status, title, detail, exception: { message: reason, classes, data } } };
}

function pauseMs({ duration, at }: Request): number {
  const advice = 'write it like `90s` or `3d`';
  return lengthMs(String(duration)) ?? refuse(`cannot read the duration \`${duration}\`; ${advice} (${at})`);
}

async function requireSameReplay(execution: Execution, robot: Robot, end: Outcome): Promise<void> {
  const ending = (outcome?: Outcome): unknown =>
    outcome && 'error' in outcome ? { error: outcome.error.title } : outcome;
  const turn = await execution.advance([...robot.results.values()]);
  const first = [...robot.requests.values(), ending(end)];
  const replay = [...turn.requests, ending(turn.end)];
  const index = first.findIndex((item, position) => !isDeepStrictEqual(item, replay[position]));
  if (index < 0) return;
  const [before, after] = [first, replay].map((items) => JSON.stringify(items[index]) ?? 'nothing');
  refuse(
    `the workflow is not deterministic: the first run had ${before}, but its replay had ${after}; ` +
      'take time and random values from `job`, and read everything else in a step',
  );
}

function refuse(message: string): never {
  throw new AssertionError({ message });
}
