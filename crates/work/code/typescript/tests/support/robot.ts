// Takes the place of a robot: starts `boot.cjs` with the current sources, and exchanges messages with it.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import type { TestContext } from 'node:test';
import type { Failure, Files, Request, Result } from '../../src/protocol.ts';

export const PACKAGE = join(import.meta.dirname, '../..');

const read = (path: string): string => readFileSync(join(PACKAGE, path), 'utf8');
const names = globSync('**/*.ts', { cwd: join(PACKAGE, 'src') });
const sdk = Object.fromEntries(names.map((name) => [name, read(`src/${name}`)]));
const scratch = mkdtempSync(join(tmpdir(), 'fleet-typescript-'));
process.on('exit', () => {
  // A walled process leaves its read-only project behind.
  for (const name of globSync('*/fleet-code-*/**', { cwd: scratch, withFileTypes: true })) {
    if (name.isDirectory()) chmodSync(join(name.parentPath, name.name), 0o700);
  }
  rmSync(scratch, { recursive: true, force: true });
});

/** Mode bits bind root only without its capabilities. */
export const WITHOUT_CAPABILITIES = process.geteuid?.() === 0 ? 'setpriv --bounding-set=-all --inh-caps=-all' : '';

/** The members of all messages from the process. */
export interface Reply {
  type: string;
  error: Failure;
  value: unknown;
  read?: string[][];
  files: Files;
  main: string;
  workflows: unknown[];
  requests: Request[];
  end?: { value?: unknown; error: Failure };
  hasChildren?: boolean;
  hasStartedPrograms?: boolean;
  step?: string;
  text: string;
}

interface LoadSettings {
  main?: string;
  installs?: boolean;
  isWalled?: boolean;
}

/** A new folder with `files`. */
export function folderWith(files: Record<string, string | Buffer>): string {
  const folder = mkdtempSync(join(scratch, 'a b-'));
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), content);
  }
  return folder;
}

/** A new folder with `files`, of which objects are written as JSON. */
export function projectWith(files: Record<string, unknown>): string {
  const asText = (value: unknown) =>
    typeof value === 'string' || Buffer.isBuffer(value) ? value : JSON.stringify(value);
  return folderWith(Object.fromEntries(Object.entries(files).map(([name, value]) => [name, asText(value)])));
}

/** A main file that has `top`, and whose only step returns the expression `result`. */
export function mainWith(top: string, result: string): string {
  return `import { workflow } from 'fleet-workflows'; ${top}
    export const a = workflow('t/a', '1.0.0', (job) => job.step('s', async () => ${result}));`;
}

/** Packs such a main file, and returns the result of its step on a robot with a sandbox. */
export async function resultOnRobot(t: TestContext, path: string, home = scratch): Promise<unknown> {
  const { files, main, error } = await new Process(t).pack(path);
  assert.equal(error, undefined);
  if ('package-lock.json' in files) assert.equal((await new Process(t, { home }).install(files)).error, undefined);
  const robot = new Process(t, { home });
  assert.equal((await robot.load(files, { main, isWalled: true })).error, undefined);
  await robot.start('a');
  const ran = await robot.run('s');
  return ran.error?.detail ?? ran.value;
}

export class Process {
  readonly logs: Reply[] = [];
  readonly #child;
  readonly #lines;

  constructor(test: TestContext, { home = scratch, cwd = scratch, before = '', launcher = '', variables = {} } = {}) {
    // Node.js connects its children with sockets, but robots use pipes.
    const script = `{ cat | ${launcher} "$0" -e "$1" 2>&1 >&3 | cat >&2; } 3>&1 | cat`;
    const command = ['-c', script, process.execPath, before + read('boot.cjs')];
    const env = { PATH: process.env.PATH, HOME: home, TMPDIR: folderWith({}), ...variables };
    this.#child = spawn('sh', command, { cwd, env });
    this.#lines = createInterface({ input: this.#child.stdout })[Symbol.asyncIterator]();
    const exited = once(this.#child, 'exit');
    test.after(() => (this.#child.stdin.end(), exited));
  }

  /** The first line on standard error. */
  async errorLine(): Promise<string> {
    for await (const line of createInterface({ input: this.#child.stderr })) return line;
    throw new Error('the process has ended without a line on standard error');
  }

  closeInput(): void {
    this.#child.stdin.end();
  }

  send(message: object | string): void {
    this.#child.stdin.write(`${typeof message === 'string' ? message : JSON.stringify(message)}\n`);
  }

  async ask(message: object | string): Promise<Reply> {
    this.send(message);
    for (;;) {
      const { value: line, done } = await this.#lines.next();
      if (done) throw new Error('the process has ended');
      if (line === '') continue;
      if (!line.startsWith('\x1e')) throw new Error(`the protocol has a foreign line: ${line}`);
      const reply: Reply = JSON.parse(line.slice(1));
      if (reply.type !== 'log') return reply;
      this.logs.push(reply);
    }
  }

  pack(path: string): Promise<Reply> {
    return this.ask({ type: 'pack', sdk, path });
  }

  load(files: Files, { main = 'main.ts', installs = true, ...members }: LoadSettings = {}): Promise<Reply> {
    return this.ask({ type: 'load', sdk, files, main, installs, ...members });
  }

  install(files: Files): Promise<Reply> {
    return this.ask({ type: 'install', sdk, files, main: 'main.ts' });
  }

  /** Starts a job of the workflow `t/name`, and returns its first turn. */
  start(name: string, results: Result[] = [], members = {}): Promise<Reply> {
    this.send({ type: 'start', workflow: `t/${name}`, id: 'job', seed: 'seed', startedMs: 0, input: {}, ...members });
    return this.advance(...results);
  }

  advance(...results: Result[]): Promise<Reply> {
    return this.ask({ type: 'advance', results });
  }

  run(name: string, secrets = {}): Promise<Reply> {
    return this.ask({ type: 'run', name, key: 'key', attempt: 1, secrets });
  }
}
