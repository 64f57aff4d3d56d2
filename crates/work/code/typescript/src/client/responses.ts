// Responses of the HTTP API. Do not edit: `python/tests/client_types.py` writes this file.

/** A task of a job. */
export interface TaskRecord {
  task: string;
  name: string;
  state: string;
  runs: number;
  attempt: number;
  node: string | null;
  startedAt: string | null;
  endedAt: string | null;
  input: unknown;
  output: unknown;
  error: unknown;
  skipped?: string | null;
  warning?: string | null;
  outdated?: boolean;
  kept?: boolean;
  iteration?: number | null;
  iterations?: number | null;
}

/** A failed attempt of a job that ran again. */
export interface FailedAttempt {
  number: number;
  node: string | null;
  at: string | null;
  error: unknown;
}

/** The decision of an operator about a job that failed for good. */
export interface Resolution {
  kind: string;
  by: string;
  at: string | null;
  note: string | null;
  retriedAs: string | null;
}

/** The row that a job runs. */
export interface JobRow {
  batchId: string;
  file: string;
  line: number;
}

/** The attempt for which a job waits. */
export interface NextAttempt {
  at: string | null;
  error: string;
}

/** How far a running function has come. */
export interface StepProgress {
  step: string;
  done: number;
  total: number | null;
  message: string | null;
}

/** A job. */
export interface JobRecord {
  jobId: string | null;
  retryOf: string | null;
  parent: string | null;
  workflow: string;
  site: string;
  state: string;
  reason: string | null;
  node: string | null;
  attempt: number;
  createdAt: string | null;
  startedAt: string | null;
  endedAt: string | null;
  input: unknown;
  output: unknown;
  error: unknown;
  tasks: TaskRecord[];
  tasksPending?: boolean;
  queue: string | null;
  reference: string | null;
  schedule: string | null;
  scheduledAt?: string | null;
  notBefore: string | null;
  deadline: string | null;
  failures: number;
  failedAttempts: FailedAttempt[];
  openApprovals: number;
  resolution: Resolution | null;
  principal: string | null;
  row?: JobRow | null;
  firstFields?: string[];
  retry?: NextAttempt | null;
  workflowState?: unknown;
  progress?: StepProgress[];
  continuedFrom?: string | null;
  continuedAs?: string | null;
  currentJob?: string | null;
  recalledFrom?: string | null;
  deletedAt?: string | null;
  unfinishedDescendants?: number | null;
}

/** The rules of a queue, named as in the queue itself. */
export interface Rules {
  workflow: string | null;
  priority: number | null;
  retries: number | null;
  retryDelayMs: number | null;
  retryBackoffPercent: number | null;
  retryMaxDelayMs: number | null;
  retryJitterPercent: number | null;
  retryFrom: string | null;
  noRetryStatuses?: number[] | null;
  concurrency: number | null;
  perWorkflow: number | null;
  key: string | null;
  perKey: number | null;
  holdKey?: boolean | null;
  rateCount: number | null;
  ratePerMs: number | null;
  agingMs: number | null;
  ttlMs: number | null;
  maxRunTimeMs: number | null;
  leaseMs: number | null;
  namespaces?: string[] | null;
}

/** A queue. */
export interface Queue {
  name: string;
  site: string;
  paused: boolean;
  createdAt: string | null;
  changedAt: string | null;
  oldestAt: string | null;
  rules: Rules;
  jobs: Record<string, number>;
  sharedCounts?: string[];
  notes?: string[];
}

/** The result of adding one item. */
export interface AddedJob {
  line: number;
  jobId: string | null;
  existing: boolean;
  differs?: boolean;
  failed?: boolean;
  error: string | null;
}

/** The results of adding items to a queue. */
export interface AddedJobs {
  queue: string;
  added: number;
  existing: number;
  refused: number;
  jobs: AddedJob[];
  batchId?: string | null;
  warning?: string | null;
}

/** A task that waits for the decision of a person. */
export interface Approval {
  approvalId: string | null;
  jobId: string | null;
  workflow: string;
  site: string;
  task: string;
  title: string;
  description: string | null;
  shown?: Record<string, unknown> | null;
  state: string;
  approvers: string[];
  level: number;
  levelsLeft: number;
  openedAt: string | null;
  dueAt: string | null;
  form: unknown;
  decidedBy: string | null;
  decidedAt: string | null;
  note: string | null;
  override: boolean;
}

/** An event that was published. */
export interface PublishedEvent {
  id: string;
  source: string;
  type: string;
  place: number;
}

/** Who created an event. */
export interface EventOrigin {
  kind: string;
  name: string | null;
  namespace: string | null;
}

/** An event that a site keeps. */
export interface EventRecord {
  place: number;
  at: string | null;
  site: string | null;
  event: unknown;
  origin: EventOrigin | null;
}
