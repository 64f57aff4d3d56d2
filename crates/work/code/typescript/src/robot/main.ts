// The process that a robot starts. It answers the messages in `docs/internals/code.md`.

import { Channel } from '../channel.ts';
import { UsageError, warn } from '../errors.ts';
import type { Attempt, Files, Result, Start } from '../protocol.ts';
import { hasLeftWork } from '../runtime/attempt.ts';
import { hasLeftCallbacks } from '../runtime/callbacks.ts';
import { watchChance } from '../runtime/determinism.ts';
import { Execution } from '../runtime/execution.ts';
import { scopes } from '../runtime/scope.ts';
import { describe } from '../runtime/traces.ts';
import { parseExactly } from '../values.ts';
import type { AnyWorkflow } from '../workflow.ts';
import { mayHaveChildren, watchPrograms } from './children.ts';
import { exit, exitAfterHooks } from './exit.ts';
import { flushingFiles, watchFiles } from './files.ts';
import { install, load, type Program, type Strip } from './load.ts';
import { Output } from './output.ts';

type First = { type: 'pack'; path: string } | { type: 'install'; files: Files } | ({ type: 'load' } & Program);

type Message =
  | ({ type: 'start'; workflow: string } & Start)
  | { type: 'advance'; results: Result[] }
  | ({ type: 'run' } & Attempt)
  | { type: 'stop'; name: string }
  | { type: 'release' }
  | { type: 'ping' };

class Session {
  readonly #channel = new Channel();
  readonly #output = new Output(
    (line) => this.#send({ type: 'log', ...line }),
    () => this.#isStale(),
  );
  #workflows: AnyWorkflow[] = [];
  #firstDirectory = '/';
  #workingDirectory = '/';
  #hasStartedPrograms = (): boolean => false;
  #execution: Execution | undefined;
  /** Reports an error that has no scope while the program is loaded. */
  readonly #loading = Promise.withResolvers<never>();

  /** Answers the first message, and then all others in their order. */
  async serve(first: First, received: Buffer, strip: Strip): Promise<void> {
    process.on('uncaughtException', (error) => this.#stray(error));
    process.on('unhandledRejection', (error) => this.#stray(error));
    let queue = Promise.race([this.#loading.promise, this.#prepare(first, strip)]).then(
      (response) => this.#respond(response),
      (error: unknown) => this.#respond({ type: 'failed', error: describe(error) }),
    );
    await this.#channel.read(received, (line) => {
      queue = queue.then(() => this.#handle(parseExactly(line) as Message)).catch(crash);
    });
    await queue;
  }

  async #prepare(first: First, strip: Strip): Promise<object> {
    if (first.type === 'pack') return { type: 'packed', ...(await import('./pack.ts')).pack(first.path, strip) };
    if (first.type === 'install') {
      await install(first.files);
      return { type: 'installed' };
    }

    this.#firstDirectory = process.cwd();
    const workflows = await load(first, strip);
    if (workflows === undefined) return { type: 'needsLibraries' };
    this.#workflows = workflows;
    this.#workingDirectory = process.cwd();
    this.#hasStartedPrograms = watchPrograms();
    return { type: 'loaded', workflows: this.#workflows.map(({ manifest }) => manifest) };
  }

  async #handle(message: Message): Promise<void> {
    if (message.type === 'ping') {
      this.#respond({ type: 'pong' });
    } else if (message.type === 'stop') {
      this.#execution?.stoppers.get(message.name)?.();
    } else if (message.type === 'release') {
      this.#respond({ type: 'released', hasChildren: hasLeftovers() });
    } else if (message.type === 'start') {
      const workflow = this.#workflows.find(({ name }) => name === message.workflow);
      if (workflow === undefined) throw new Error(`the program has no workflow \`${message.workflow}\``);
      // A step of the previous job may have changed it.
      if (this.#execution) process.chdir(this.#workingDirectory);
      this.#execution = new Execution(workflow, { ...message, folder: message.folder ?? this.#firstDirectory }, warn);
    } else if (message.type === 'advance' && this.#execution) {
      const turn = await this.#execution.advance(message.results);
      const hasChildren = turn.end !== undefined && hasLeftovers();
      const hasStartedPrograms = turn.requests.some(({ cleanup }) => cleanup) && this.#hasStartedPrograms();
      const facts = { ...(hasChildren && { hasChildren }), ...(hasStartedPrograms && { hasStartedPrograms }) };
      this.#respond({ type: 'turn', ...turn, ...facts });
    } else if (message.type === 'run' && this.#execution) {
      const { name } = message;
      const execution = this.#execution;
      const onProgress = (progress: object) => this.#isStale() || this.#send({ type: 'progress', ...progress });
      flushingFiles(name, () => execution.run({ ...message, onProgress }))
        .then((outcome) => this.#respond({ type: 'ran', name, ...outcome }, name))
        .catch(crash);
    } else {
      throw new Error(`the message \`${message.type}\` is not expected`);
    }
  }

  /** Handles an error in a callback, or a rejection that nothing awaits. */
  #stray(error: unknown): void {
    if (this.#isStale()) {
      this.#send({ type: 'log', stream: 'stderr', text: 'code that an earlier job left running has failed\n' });
    } else if (this.#execution) {
      (scopes.getStore() ?? this.#execution).fail(error);
    } else if (this.#workflows.length === 0) {
      this.#loading.reject(error);
    } else {
      crash(error);
    }
  }

  /** Whether the running code is left from an earlier job. The robot would not mask that job's secrets. */
  #isStale(): boolean {
    const scope = scopes.getStore();
    return scope !== undefined && scope.owner !== this.#execution;
  }

  #respond(message: object, step?: string): void {
    this.#output.flush(step);
    this.#send(message);
  }

  #send(message: object): void {
    this.#channel.write(`\n\x1e${JSON.stringify(message)}\n`);
  }
}

/** Whether something could act during a later job. The robot then ends this process. */
function hasLeftovers(): boolean {
  return mayHaveChildren() || hasLeftCallbacks() || hasLeftWork();
}

/** Ends the process after an error that no message can report. */
function crash(error: unknown): never {
  process.getBuiltinModule('node:fs').writeSync(2, `${describe(error).detail}\n`);
  return exit(1);
}

/** Runs until the input ends. `received` is the input that `boot.cjs` has read beyond the first message. */
export async function main(first: First, received: Buffer, strip: Strip): Promise<void> {
  // `node -e` defines these names, but ES modules do not have them elsewhere.
  for (const name of ['require', 'module', 'exports', '__filename', '__dirname'])
    Reflect.deleteProperty(globalThis, name);
  Error.stackTraceLimit = 30;
  watchChance();
  watchFiles();
  process.exit = () => {
    throw new UsageError('process.exit() would end the other steps too; return a value or throw an error');
  };
  await new Session().serve(first, received, strip).catch(crash);
  exitAfterHooks();
}
