// The errors of the client. Each one names its cause and, if there is one, the next step.

import { isRecord } from '../values.ts';
import type { AddedJobs, JobRecord } from './responses.ts';

/** The number of refused items that a message shows. */
const SHOWN_MAX = 3;

/** A call has failed. */
export class FleetError extends Error {
  override name = 'FleetError';
  /** The kind as in the HTTP API, such as `not_found` or `unavailable`. */
  readonly kind: string;
  readonly detail: string;
  readonly nextStep: string | undefined;
  readonly status: number | undefined;
  /** Whether the fleet may have made the change, or a part of it. */
  outcomeUnknown = false;
  /** The idempotency key with which the call can be repeated. */
  key: string | undefined;
  /** In a conflict, the job that already has the key or reference. */
  jobId: string | undefined;
  /** The address of the leader, if the request must go there. */
  leader: string | undefined;

  constructor(kind: string, detail: string, nextStep?: string, status?: number) {
    super([detail, nextStep].filter(Boolean).join('\n'));
    this.kind = kind;
    this.detail = detail;
    this.nextStep = nextStep;
    this.status = status;
  }

  /** Whether the same call may succeed later. */
  get isTemporary(): boolean {
    return ['unavailable', 'not_leader', 'deadline_exceeded', 'resource_exhausted'].includes(this.kind);
  }
}

/** A job has ended in another state than `completed`. */
export class JobError extends FleetError {
  override name = 'JobError';
  readonly job: JobRecord;

  constructor(job: JobRecord) {
    const detail = [`job ${job.jobId} has ended as ${job.state}`, causeOf(job)].filter(Boolean).join(': ');
    super('job_failed', detail, `Run \`fleetctl job get ${job.jobId}\`.`);
    this.job = job;
  }
}

/** A job has not ended within the time of a wait. It continues. */
export class WaitTimeout extends FleetError {
  override name = 'WaitTimeout';
  readonly job: JobRecord;

  constructor(job: JobRecord) {
    const detail = [`job ${job.jobId} is still ${job.state}`, job.reason].filter(Boolean).join(': ');
    super('wait_timeout', detail, 'The job continues. Wait again, or cancel it.');
    this.job = job;
  }
}

/** A queue has refused some items. It has accepted the others; `result` describes each item. */
export class ItemsRefused extends FleetError {
  override name = 'ItemsRefused';
  readonly result: AddedJobs;

  constructor(result: AddedJobs) {
    const causes = result.jobs.filter((job) => job.error).map((job) => `item ${job.line}: ${job.error}`);
    const count = `queue \`${result.queue}\` refused ${result.refused} of ${result.jobs.length} items`;
    super('items_refused', [count, ...causes.slice(0, SHOWN_MAX)].join('; '), 'Add only these items again.');
    this.result = result;
  }
}

/** The error for a wrong argument or setting. */
export function invalid(detail: string, nextStep?: string): FleetError {
  return new FleetError('invalid_input', detail, nextStep);
}

/** Notes in `error` that the change may have been made, and how to continue. */
export function withUnknownOutcome(error: FleetError): FleetError {
  const advice = error.key ? `Repeat the call with the key \`${error.key}\`.` : 'Check that before you repeat it.';
  const message = [error.detail, error.nextStep, `The change may have been made. ${advice}`].filter(Boolean).join('\n');
  error.stack = error.stack?.replace(error.message, () => message);
  return Object.assign(error, { message, outcomeUnknown: true });
}

/** Reports a problem that ends no call. */
export function warn(text: string): void {
  process.emitWarning(text, 'FleetWarning');
}

function causeOf({ error, reason }: JobRecord): string | null {
  if (error === null) return reason;
  const texts = isRecord(error) ? [error.title, error.detail] : [];
  return texts.filter(Boolean).join(': ') || JSON.stringify(error);
}
