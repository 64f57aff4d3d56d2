// Schemas of libraries, the classes and data of errors, and what the compiler reports.

import assert from 'node:assert/strict';
import { execFileSync, spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { StepError, task, workflow } from '../src/authoring.ts';
import { run } from '../src/testing.ts';
import { folderWith, PACKAGE, Process } from './support/robot.ts';
import { MODULES, requireTool } from './support/tools.ts';

const { z } = requireTool('zod');
const version = '1.0.0';

test('Zod parses the input of a workflow, and describes it', async () => {
  const input = z.object({ due: z.coerce.date(), counts: z.array(z.number().refine(async (n) => n > 0)).default([1]) });
  const flow = workflow('t/a', { version, input }, (_, { due, counts }) => [due.getUTCFullYear(), counts]);
  assert.deepEqual(flow.manifest.input.required, ['due']);
  assert.deepEqual((await run(flow, { due: '2030-01-01' })).output, [2030, [1]]);
  await assert.rejects(run(flow, { due: 0, counts: [1, 0] }), /wrong input for workflow `t\/a`: `input.counts\[1\]`/);
  assert.throws(() => workflow('t/a', { version, input, fillDefaults: false }, () => 1), /remove `fillDefaults`/);
});

test('a schema must give the same input in a replay', async () => {
  const flowWith = (input: object) => workflow('t/a', { version, input }, (job) => job.step('s', () => Date.now() > 0));
  assert.throws(() => flowWith(z.object({ id: z.string().default(() => crypto.randomUUID()) })), /draws a random/);

  const v3 = requireTool('zod/v3');
  const late = z.any().transform(async (at) => (await at) ?? Date.now());
  for (const input of [v3.object({ at: v3.number().default(Date.now) }), z.object({ at: late.prefault(null) })]) {
    await assert.rejects(run(flowWith(input), {}), /the schema of workflow `t\/a` reads the clock/);
    assert.equal((await run(flowWith(input), { at: 1 })).output, true);
  }
});

test('an error has no secret in a form that the robot cannot mask', async () => {
  const request = { headers: { Authorization: 'Basic QQ==' } };
  const flow = workflow('t/a', { version, secrets: ['key'] }, (job, message: string) =>
    job
      .step('s', () => Promise.reject(Object.assign(new Error(message), { request })))
      .catch(({ reason, detail, data }) => [reason + detail, data]),
  );
  for (const key of ['§abcdef§', "§a §b'c§"]) {
    for (let shift = 0; shift < 9; shift++) {
      const { output } = await run(flow, 'x'.repeat(shift) + ` ${key}`.repeat(2000), { secrets: { key } });
      assert.doesNotMatch(output[0].replaceAll(key, ''), /§/);
      assert.deepEqual(output[1], { request: { headers: { Authorization: '***' } } });
    }
  }
});

test('a JSON Schema that Zod has written changes no input', async () => {
  const input = z.toJSONSchema(z.object({ name: z.string().trim() }));
  const flow = workflow('t/a', { version, input }, (_, { name }) => name);
  assert.deepEqual(flow.manifest.input, input);
  assert.equal((await run(flow, { name: ' a ' })).output, ' a ');
});

test('a task parses its arguments, also without a JSON Schema', async () => {
  for (const library of [z, requireTool('zod/v3')]) {
    const input = library.object({ name: library.string().trim() });
    const greet = task('greet', { input }, (_, { name }) => name);
    const flow = workflow('t/a', version, (job, name) => job.step('greet', greet, { input: { name } }));
    assert.equal(greet.input.type, 'object');
    assert.equal((await run(flow, ' a ')).output, 'a');
    await assert.rejects(run(flow, 1), /wrong arguments for task `greet`: `input.name`/);
  }
  assert.throws(() => task('a', { input: z.string() }, () => 1), /must have the type `object`/);
});

test('an error keeps its classes and data, also if a test gives it', async () => {
  class Declined extends Error {}
  class Expired extends Declined {
    code = 54;
    connection = new Map();
  }
  const expired = new Expired('too\nold');
  const facts = (error: StepError) => [
    error.reason,
    error.classes,
    error.data,
    error.isA(Declined),
    error.isA('Other'),
  ];
  const flow = workflow('t/a', version, (job) => job.step('pay', () => Promise.reject(expired)).catch(facts));
  for (const results of [{}, { pay: expired }]) {
    const { output } = await run(flow, {}, { results });
    assert.deepEqual(output, ['too\nold', ['Expired', 'Declined', 'Error'], { code: 54 }, true, false]);
  }

  const ofTool = new StepError('pay', { type: 'runtime', status: 500, title: 'Failed', detail: 'why' });
  assert.deepEqual(facts(ofTool), ['why', [], {}, false, false]);
  // A replay must make the same request from a copy of an error as earlier packages did.
  assert.deepEqual(Object.keys(ofTool), ['name', 'step', 'type', 'status', 'title', 'detail']);
});

test('the robot learns the causes and the status of an error', async (t) => {
  const robot = new Process(t);
  await robot.load({
    'main.ts': `import { workflow } from 'fleet-workflows';
      const closed = Object.assign(new Error('closed'), { code: 'UND_ERR_SOCKET' });
      const response = new Response('', { status: 504 });
      const late = Object.assign(new TypeError('late'), { code: 'secret', response });
      const cause = new AggregateError([closed, late, new DOMException('', 'TimeoutError')]);
      const error = Object.assign(new Error('not paid', { cause }), { statusCode: 502 });
      closed.cause = error;
      workflow('t/a', '1.0.0', (job) => job.step('s', () => { throw error; }));`,
  });
  await robot.start('a');
  const { status, causes } = (await robot.run('s')).error.exception;
  assert.equal(status, 502);
  assert.deepEqual(causes, [
    { classes: ['AggregateError', 'Error'] },
    { classes: ['Error'], code: 'UND_ERR_SOCKET' },
    { classes: ['TypeError', 'Error'], status: 504 },
    { classes: ['TimeoutError', 'DOMException', 'Error'] },
  ]);
});

test('a member of an error that is too large gives a warning', async (t) => {
  const robot = new Process(t);
  await robot.load({
    'main.ts': `import { workflow } from 'fleet-workflows';
      const error = Object.assign(new Error('no'), { body: 'x'.repeat(9000), code: 1 });
      workflow('t/a', '1.0.0', (job) => job.step('s', () => { throw error; }));`,
  });
  await robot.start('a');
  assert.deepEqual((await robot.run('s')).error.exception, { message: 'no', classes: ['Error'], data: { code: 1 } });
  assert.match(robot.logs[0].text, /`body` is left out/);
});

test('reading the data of an error that an older robot has stored gives a warning', async (t) => {
  const robot = new Process(t);
  await robot.load({
    'main.ts': `import { workflow } from 'fleet-workflows';
      workflow('t/a', '1.0.0', (job) => job.step('s', () => 1).catch((error) => error.data.a ?? error.data.b ?? 0));`,
  });
  const old = { type: 'errors/runtime', status: 500, title: 'Declined' };
  const current = { ...old, exception: { message: '', classes: [], data: {} } };
  for (const error of [current, { ...old, type: 'errors/timeout' }, old]) {
    assert.equal(robot.logs.length, 0);
    assert.deepEqual((await robot.start('a', [{ name: 's', atMs: 0, error }])).end, { value: 0 });
  }
  assert.match(robot.logs.map(({ text }) => text).join(''), /^warning: the error of step `s` has no `data`.*\n$/);
});

test('asking such an error for a base class gives a warning', (t) => {
  let log = '';
  t.mock.method(process.stderr, 'write', (text: string) => (log += text));
  const error = new StepError('s', { type: 'errors/runtime', status: 500, title: 'TypeError' }, true);
  assert.deepEqual([error.isA(TypeError), log, error.isA(Error), error.isA(Error)], [true, '', false, false]);
  assert.match(log, /^warning: the error of step `s` has no base classes.*\n$/);
});

/** The compiler must report an error after each `§`, and no other. */
const PROGRAM = `import { z } from 'zod';
  import { type Client, type Job, type Step, type Task, task, type Workflow, workflow } from './sdk/index.js';
  import { run } from './sdk/testing.js';
  const input = z.object({ id: z.string().transform(Number), count: z.number().default(1) });
  const Plain = z.object({ id: z.string() });
  export const book = task('book', { input }, (_, { id, count }) => id * count);
  export const order = workflow('t/a', { version: '1', input }, async (_, { id, count }) => new Date(id * count));
  export const plain = workflow('t/b', { version: '1', input: z.toJSONSchema(Plain) }, (_, { id }) => id.length);
  workflow('t/c', { version: '1', input: z.toJSONSchema(Plain) }, (_, given: z.infer<typeof Plain>) => given);
  const idle = workflow('t/d', '1', () => 1);
  const send = async (_: Step, mail: { to: string }) => mail.to;
  export async function calls(job: Job, client: Client) {
    (await job.step('a', book, { input: { id: '1' } })).toFixed();
    (await job.step('a', (_, day) => day.length, { input: new Date() })).toFixed();
    (await job.step<number>('a', () => 1, { retries: 1 })).toFixed();
    job.step('a', book, { input: { §id: 1 } });
    job.step('a', book, { input: { id: '1', §cuont: 1 } });
    job.step('a', send, { input: { §to: 1 } });
    job.step('a', (_: Step, day: Date) => day, { §input: new Date() });
    job.step('a', () => 1, { §retries: 'many' });
    (await job.child('a', order, { id: '1' })).trim();
    (await job.child<number>('a', 't/a', {}, { version: '1' })).toFixed();
    job.child('a', 't/a');
    job.child('a', order, { §id: 1 });
    job.child('a', plain, §{});
    (await (await client.submit(order, { id: '1' })).result()).trim();
    (await (await client.submit(idle)).result()).toFixed();
    (await (await client.submit('t/a', undefined, { key: 'a' })).result<number>()).toFixed();
    const §count: number = await (await client.submit(order, { id: '1' })).result();
    client.submit({ name: 't/a', version: '1' }, count);
    client.submit(order, { §id: 1 });
    client.submit(order, { id: '1', §cuont: 1 });
    client.submit(order, §{});
    client.submit(order, §count);
    (await (await client.submit(order, count as unknown)).result()).trim();
    client.submit(§order);
    run(order, { §id: 1 });
  }
  export function generic<I, O>(job: Job, client: Client, flow: Workflow<I, O>, body: Task<I, O>, input: I) {
    return [job.child('a', flow, input), job.step('a', body, { input }), client.submit(flow, input)];
  }`;

/** Correct calls that the compiler has accepted with an earlier release. */
const RELEASED = `import { task, workflow } from './sdk/index.js';
  import type { Client, Job, JobHandle, Step, Workflow } from './sdk/index.js';
  const optional = workflow('t/a', '1', (_, { day }: { day?: string }) => ({ day, count: 1 }));
  const listed = workflow('t/b', '1', (_, { ids }: { ids: string[] }) => ids.length);
  const idle = workflow('t/c', '1', () => 'done');
  const input = { type: 'object', properties: { id: { type: 'string' } }, required: ['id'] } as const;
  const book = task('book', { input }, (_, { id }) => id);
  export async function calls(job: Job, client: Client, isFirst: boolean, some: Workflow<never>, body: unknown) {
    client.submit(optional, undefined, { key: 'a' });
    client.submit(optional, null);
    client.submit(optional, { day: new Date() });
    client.submit(optional, { day: undefined });
    client.submit(listed, { ids: ['a'] } as const);
    client.submit(isFirst ? 't/a' : listed, body);
    client.submit(isFirst ? 't/a' : optional);
    client.submit(isFirst ? optional : listed, isFirst ? { day: 'a' } : { ids: ['a'] });
    for (const flow of [optional, idle]) client.submit(flow);
    client.submit(listed, body, { key: 'a' });
    client.submit(listed, body as Record<string, unknown>);
    client.submit(some, body);
    client.submit(some);
    const handle: JobHandle = await client.submit(listed, { ids: [] });
    const count: number = await handle.result();
    let typed = await client.submit(optional);
    await typed.result<{ count: number }>();
    await typed.result<unknown>();
    typed = client.job('id');
    const wider = { id: 'a', ids: ['a'], count };
    job.child('a', listed, wider);
    job.child<{ ids: string[] }, number>('a', listed, wider);
    job.child('a', idle, undefined, { retries: 1 });
    const text: string = await job.child('a', 't/c');
    job.step('a', book, { input: wider });
    job.step('a', isFirst ? book : (_: Step, { id }: { id: string }) => id, { input: { id: text } });
    job.step<{ id: string }, string>('a', book, { input: wider });
  }
  export function named<N extends string>(job: Job, client: Client, name: N) {
    job.child('a', name, {}, { version: '1' });
    return [job.child('a', name), client.submit(name, 1), client.submit(name)];
  }`;

test('the compiler reports a wrong argument at its place', () => {
  const programs = { 'main.ts': PROGRAM.replaceAll('§', ' '), 'released.ts': RELEASED };
  const cwd = folderWith({ 'package.json': '{"type": "module"}', ...programs });
  const tsc = join(MODULES, '.bin/tsc');
  symlinkSync(MODULES, join(cwd, 'node_modules'));
  const build = ['--project', PACKAGE, '--noCheck', '--outDir', 'sdk', '--typeRoots', join(MODULES, '@types')];
  execFileSync(tsc, build, { cwd });
  execFileSync(tsc, ['--init'], { cwd });

  const { stdout } = spawnSync(tsc, ['--pretty', 'false'], { cwd, encoding: 'utf8' });
  const expected = PROGRAM.split('\n').flatMap((line, index) =>
    line.includes('§') ? [`main.ts(${index + 1},${line.indexOf('§') + 2})`] : [],
  );
  assert.deepEqual(stdout.match(/^\S[^:]*/gm), expected, stdout);
});
