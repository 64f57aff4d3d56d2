// `job.saga`: collects compensations, and runs them in reverse order after an error or a cancellation.

import { CompensationFailed, UsageError, warn } from './errors.ts';
import type { Steps, Submit } from './job.ts';
import type { StepFunction } from './runtime/attempt.ts';
import type { Execution } from './runtime/execution.ts';
import { type Scope, scopes } from './runtime/scope.ts';
import { asError } from './runtime/traces.ts';
import type { RetrySettings, StepSettings } from './settings.ts';
import type { Task } from './tasks/task.ts';
import { type Stored, toJson } from './values.ts';
import type { Workflow } from './workflow.ts';

/** Takes the name of the step to undo, and then the arguments of `job.step`, `job.call` or `job.child`. */
interface Undo {
  <I>(name: string, body: StepFunction<Stored<I>, unknown>, settings: StepSettings & { input: I }): void;
  <I>(name: string, body: Task<I>, settings: StepSettings & { input: NoInfer<I> }): void;
  (name: string, body: Task<Record<string, never>> | StepFunction<undefined, unknown>, settings?: StepSettings): void;
  call(name: string, tool: string, input?: object, settings?: StepSettings): void;
  child<I>(name: string, workflow: Workflow<I>, input: NoInfer<I>, settings?: RetrySettings): void;
  child(name: string, workflow: string, input?: unknown, settings?: RetrySettings & { version?: string }): void;
}

/** One call of `job.saga`. */
export interface Saga {
  /** Registers the compensation of a step. Before that step, it also covers an unknown outcome. */
  readonly undo: Undo;
}

class Compensations {
  readonly #execution: Execution;
  /** Each requests the compensation of a step, with further members. */
  readonly #byStep = new Map<string, (more: object) => Promise<unknown>>();
  readonly #requested: string[] = [];
  #state: 'open' | 'completed' | 'undone' = 'open';

  constructor(execution: Execution) {
    this.#execution = execution;
  }

  /** Keeps a request for later, with the values that its members have now. */
  readonly register: Submit = (kind, name, members, body) => {
    this.#execution.checkCaller();
    if (this.#state !== 'open') throw new UsageError(`the saga has ended before saga.undo('${name}'); add \`await\``);
    if (this.#byStep.has(name)) throw new UsageError(`step \`${name}\` already has a compensation`);

    const copy = toJson({ ...members, cleanup: true, undoes: name }, `the compensation of \`${name}\``) as object;
    this.#byStep.set(name, (more) => this.#execution.request(kind, `undo-${name}`, { ...copy, ...more }, body));
    return Promise.resolve(null);
  };

  /** Notes a step of the saga. A branch that has slept through the failure must not go on. */
  note(name: string, isProtected: boolean): void {
    if (this.#state === 'undone' && !isProtected) throw new UsageError(`the saga of step \`${name}\` has been undone`);
    this.#requested.push(name);
  }

  complete(): void {
    this.#state = 'completed';
    for (const name of this.#unmatched()) {
      this.#execution.complain(`saga.undo() names step \`${name}\`, which the workflow has not requested`);
    }
  }

  async run(cause: unknown): Promise<void> {
    await this.#execution.until(() => !this.#execution.isAnyWorking([...this.#requested, ...this.#byStep.keys()]));
    this.#state = 'undone';
    for (const name of this.#unmatched()) {
      warn(`step \`${name}\` is not undone, because the workflow has not requested it`);
      this.#byStep.delete(name);
    }

    const due = [...this.#byStep].reverse();
    const failures: string[] = [];
    for (const [index, [, request]] of due.entries()) {
      const announced = index === 0 ? { undoesNext: due.slice(1).map(([name]) => name) } : {};
      await request(announced).catch((error: unknown) => failures.push(asError(error).message));
    }
    if (failures.length === 0) return;
    throw new CompensationFailed(`${failures.join('; ')}; the cause was ${String(asError(cause))}`, { cause });
  }

  #unmatched(): string[] {
    return [...this.#byStep.keys()].filter((name) => !this.#execution.hasRequested(name));
  }
}

/** Runs `body` as a saga. `stepsFor` gives the methods that build requests for a receiver. */
export async function runSaga<O>(
  execution: Execution,
  stepsFor: (submit: Submit) => Steps,
  body: (saga: Saga) => Promise<O>,
): Promise<O> {
  execution.checkCaller();
  const compensations = new Compensations(execution);
  const steps = stepsFor(compensations.register);
  const undo = Object.assign(steps.step.bind(steps), { call: steps.call.bind(steps), child: steps.child.bind(steps) });

  const outer = scopes.getStore() as Scope;
  const onRequest = (name: string, isProtected: boolean): void => {
    outer.onRequest?.(name, isProtected);
    compensations.note(name, isProtected);
  };
  try {
    const result = await scopes.run({ ...outer, onRequest }, body, { undo });
    compensations.complete();
    return result;
  } catch (cause) {
    await compensations.run(cause);
    throw cause;
  }
}
