// `job.saga`: collects compensations, and runs them in reverse order after an error or a cancellation.

import { CompensationFailed, UsageError, warn } from './errors.ts';
import type { Steps, Submit } from './job.ts';
import { type Request, WAITS } from './protocol.ts';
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

interface Compensation {
  position: number;
  /** Requests it, with further members. */
  request(more: object): Promise<unknown>;
}

const NAMES_MAX = 50;

let registrations = 0;

/** The state of one saga. */
export class Compensations {
  /** Whether the code around the saga has ended before it. */
  isAbandoned = false;
  readonly #execution: Execution;
  readonly #outer: Compensations | undefined;
  readonly #byStep = new Map<string, Compensation>();
  readonly #requested: string[] = [];
  /** The steps that may have effects, also those of completed inner sagas. */
  readonly #effects: string[] = [];
  #state: 'open' | 'completed' | 'undone' = 'open';
  #undoing: Promise<string[]> | undefined;

  constructor(execution: Execution, outer: Compensations | undefined) {
    this.#execution = execution;
    this.#outer = outer;
    execution.sagas.add(this);
  }

  /** Stops and undoes those of `sagas` that have not completed, latest first. Returns the failures. */
  static async abandon(sagas: Compensations[]): Promise<string[]> {
    const due = sagas.filter((saga) => saga.#state !== 'completed').reverse();
    for (const saga of due) saga.isAbandoned ||= saga.#undoing === undefined;
    const failures: string[] = [];
    for (const saga of due) failures.push(...(await saga.undo()));
    return failures;
  }

  /** Keeps a request for later, with the values that its members have now. */
  readonly register: Submit = (kind, name, members, body) => {
    this.#execution.checkCaller();
    if (this.#state !== 'open') throw new UsageError(`the saga has ended before saga.undo('${name}'); add \`await\``);
    if (this.#byStep.has(name)) throw new UsageError(`step \`${name}\` already has a compensation`);

    const copy = toJson({ ...members, cleanup: true, undoes: name }, `the compensation of \`${name}\``) as object;
    this.#byStep.set(name, {
      position: registrations++,
      request: (more) => this.#execution.request(kind, `undo-${name}`, { ...copy, ...more }, body),
    });
    return Promise.resolve(null);
  };

  /** Notes a step before it is requested. A branch that has slept through the failure must not go on. */
  note({ name, kind, cleanup, undoes }: Request): void {
    const sagas = this.#withOuter();
    if (!cleanup && sagas.some((saga) => saga.#state === 'undone' || saga.isAbandoned)) {
      throw new UsageError(`the saga of step \`${name}\` has been undone`);
    }
    for (const saga of sagas) saga.#requested.push(name);

    if (undoes !== undefined || WAITS.includes(kind)) return;
    const owner = sagas.find((saga) => saga.#state !== 'completed');
    if (owner) owner.#effects.push(name);
  }

  /** Ends the saga, and passes its compensations to the one around it. */
  complete(): void {
    this.#state = 'completed';
    this.#execution.sagas.delete(this);
    const heir = this.#withOuter().find((saga) => saga.#state !== 'completed');
    if (heir) heir.#effects.push(...this.#effects);
    for (const [name, compensation] of this.#byStep) {
      this.#execution.stepsOfCompletedSagas.add(name);
      if (!this.#execution.hasRequested(name)) {
        this.#execution.complain(`saga.undo() names step \`${name}\`, which the workflow has not requested`);
      } else if (heir && heir.#byStep.has(name)) {
        this.#execution.complain(`step \`${name}\` has a compensation in two sagas; only the outer one can run`);
      } else if (heir) {
        heir.#byStep.set(name, compensation);
      }
    }
  }

  /** Runs the compensations, only once. Returns their failures. */
  undo(): Promise<string[]> {
    return (this.#undoing ??= this.#undoAll());
  }

  /** Warns that the job ends without the remaining compensations. */
  reportLoss(): void {
    const lost = [...this.#byStep.keys()].filter((name) => !this.#execution.hasSucceeded(`undo-${name}`));
    warnNotUndone(lost, 'the workflow has ended with an error that its code cannot catch');
  }

  async #undoAll(): Promise<string[]> {
    const earlier = this.#innerSagas();
    await this.#execution.until(() => !this.#execution.isAnyWorking([...this.#requested, ...this.#byStep.keys()]));
    this.#state = 'undone';
    const failures = await Compensations.abandon([...new Set([...earlier, ...this.#innerSagas()])]);
    this.#reportGaps();

    const due = [...this.#byStep].filter(([name]) => this.#execution.hasRequested(name));
    due.sort(([, left], [, right]) => right.position - left.position);
    for (const [index, [, { request }]] of due.entries()) {
      const announced = index === 0 ? { undoesNext: due.slice(1).map(([name]) => name) } : {};
      await request(announced).catch((error: unknown) => failures.push(asError(error).message));
    }
    this.#execution.sagas.delete(this);
    return failures;
  }

  /** Names the compensations without a step, and the steps whose effects stay. */
  #reportGaps(): void {
    for (const name of this.#byStep.keys()) {
      if (this.#execution.hasRequested(name)) continue;
      const problem = `saga.undo() for \`${name}\` has not run, because no step of that name was requested`;
      warn(problem);
      this.#execution.skippedCompensation = problem;
    }

    const succeeded = this.#effects.filter((name) => this.#execution.hasSucceeded(name));
    const left = succeeded.filter((name) => !this.#withOuter().some((saga) => saga.#byStep.has(name)));
    warnNotUndone(left, 'no compensation is registered');
  }

  #withOuter(): Compensations[] {
    return this.#outer ? [this, ...this.#outer.#withOuter()] : [this];
  }

  #innerSagas(): Compensations[] {
    return [...this.#execution.sagas].filter((saga) => saga !== this && saga.#withOuter().includes(this));
  }
}

/** Warns that the effects of these steps stay. */
function warnNotUndone(names: string[], reason: string): void {
  const listed = names.slice(0, NAMES_MAX).map((name) => `\`${name}\``);
  const more = names.length > NAMES_MAX ? ` and ${names.length - NAMES_MAX} more` : '';
  if (names.length > 0) warn(`the saga does not undo ${listed.join(', ')}${more}: ${reason}`);
}

/** Throws `CompensationFailed` if there are `failures`. */
export function requireUndone(failures: string[], cause: unknown): void {
  if (failures.length === 0) return;
  const message = `${[...new Set(failures)].join('; ')}; the cause was ${String(asError(cause))}`;
  throw new CompensationFailed(message, { cause });
}

/** Runs `body` as a saga. `stepsFor` gives the methods that build requests for a receiver. */
export async function runSaga<O>(
  execution: Execution,
  stepsFor: (submit: Submit) => Steps,
  body: (saga: Saga) => Promise<O>,
): Promise<O> {
  execution.checkCaller();
  const outer = scopes.getStore() as Scope;
  const compensations = new Compensations(execution, outer.saga);
  const steps = stepsFor(compensations.register);
  const undo = Object.assign(steps.step.bind(steps), { call: steps.call.bind(steps), child: steps.child.bind(steps) });

  try {
    const result = await scopes.run({ ...outer, saga: compensations }, body, { undo });
    if (!compensations.isAbandoned) {
      compensations.complete();
      return result;
    }
  } catch (cause) {
    if (!compensations.isAbandoned) {
      requireUndone(await compensations.undo(), cause);
      throw cause;
    }
  }
  // The branch of an abandoned saga must not go on.
  return new Promise(() => {});
}
