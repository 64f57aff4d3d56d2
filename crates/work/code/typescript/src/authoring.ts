// Everything that the code of workflows and tasks uses. Robots load this module if that code needs no client.

export { Cancelled, CompensationFailed, FinalError, StepError, UsageError } from './errors.ts';
export { Job, type Steps } from './job.ts';
export type { JobRequest } from './requests.ts';
export type { Saga } from './saga.ts';
export { Step, type StepFunction } from './runtime/attempt.ts';
export type {
  ApprovalLevel,
  ApprovalSettings,
  Duration,
  EventAttributes,
  RetrySettings,
  StepSettings,
} from './settings.ts';
export type { FromSchema, Schema } from './tasks/schema.ts';
export type { Parsed, StandardSchema, Unparsed } from './tasks/standard.ts';
export { serve, task, type Task, type TaskSettings } from './tasks/task.ts';
export type { Json, Secret, Stored } from './values.ts';
export { workflow, type Workflow, type WorkflowFunction, type WorkflowSettings } from './workflow.ts';
