// A program behaves the same in the process of a robot and in `run`. A broken rule fails only the test.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { pathToFileURL } from 'node:url';
import { run } from '../src/testing.ts';
import { folderWith, Process } from './support/robot.ts';

/** A program whose workflow has the function `body` in line 3, after `top`. It may have only steps with functions. */
function program(body: string, top = '', settings = ''): string {
  return `import { task, workflow } from 'fleet-workflows';
    ${top}
    export const a = workflow('t/a', { version: '1.0.0', ${settings} }, async (job, input) => { ${body} });`;
}

/** The end of the job, and the text of its log. */
async function onRobot(t: TestContext, source: string) {
  const robot = new Process(t);
  assert.equal((await robot.load({ 'main.mjs': source }, { main: 'main.mjs' })).error, undefined);
  const pending: string[] = [];
  let turn = await robot.start('a');
  while (turn.end === undefined) {
    pending.push(...turn.requests.map(({ name }) => name));
    const name = pending.shift() as string;
    const { value, error } = await robot.run(name);
    turn = await robot.advance({ name, atMs: 1, value, error: error && { type: 'x', status: 500, ...error } });
  }
  return { end: turn.end, log: robot.logs.map(({ text }) => text).join('') };
}

async function inTest(source: string): Promise<unknown> {
  const local = source.replace('fleet-workflows', import.meta.resolve('../src/authoring.ts'));
  const { a } = await import(pathToFileURL(join(folderWith({ 'main.mjs': local }), 'main.mjs')).href);
  return (await run(a)).output;
}

async function assertOutput(t: TestContext, source: string, value: unknown): Promise<void> {
  assert.deepEqual(await onRobot(t, source), { end: { value }, log: '' });
  assert.deepEqual(await inTest(source), value);
}

/** The job ends with `value` and one warning. */
async function assertWarning(t: TestContext, source: string, value: unknown, problem: RegExp): Promise<void> {
  const { end, log } = await onRobot(t, source);
  assert.deepEqual(end, { value });
  assert.match(log, /^warning: .*\n$/);
  assert.match(log, problem);
}

test('the clock and random values are reported', async (t) => {
  const top = "import { randomUUID } from 'node:crypto';";
  const clocks = ['Date.now()', 'new Date()', 'Date()', 'performance.now()'];
  for (const call of [...clocks, 'Math.random()', 'randomUUID()', 'crypto.randomUUID()']) {
    const source = program(`const all = [1, 2].map(() => ${call}); return job.step('a', () => all.length);`, top);
    const problem = new RegExp(`${clocks.includes(call) ? 'reads the clock' : 'draws a random value'}.*main.mjs:3\\)`);
    await assertWarning(t, source, 2, problem);
    await assert.rejects(inTest(source), problem);
  }
});

test('dates of the job, and the clock in a step, are not reported', async (t) => {
  const body = `class Day extends Date {}
    const dates = [job.now(), new Date(0), new Day(0), structuredClone(new Date(0))];
    await job.step('a', () => [Date.now(), new Date(), Math.random(), crypto.randomUUID()]);
    return dates.map((date) => date instanceof Date && date.constructor === Date);`;
  await assertOutput(t, program(body), [true, true, false, true]);
});

test('a task in a step without its settings is reported, and fails after its timeout', async (t) => {
  const top = (timeout: string): string =>
    `const pay = task('pay', { once: true, timeout: '${timeout}' }, () => new Promise((f) => setTimeout(f, 9, 1)));`;
  const indirect = "return job.step('a', (step) => pay.body(step))";
  const problem = /a step calls the task `pay` without its `once`, `timeout`; .*main.mjs:3\)/;
  await assertWarning(t, program(indirect, top('1h')), 1, problem);
  await assert.rejects(inTest(program(indirect, top('1h'))), problem);
  const { end } = await onRobot(t, program(indirect, top('1ms')));
  assert.match(end.error.detail, /the task `pay` has run, but exceeded its timeout/);
  await assertOutput(t, program("return job.step('a', pay)", top('1h')), 1);
});

test('a step waits for the work that its function has not awaited', async (t) => {
  const top = "import { setTimeout as sleep } from 'node:timers/promises'; const done = [];";
  for (const work of [
    '[1, 2].forEach(async (n) => { await sleep(50); await sleep(50); done.push(n); })',
    'sleep(100).then(() => done.push(1)).finally(() => done.push(2))',
  ]) {
    const body = `await job.step('a', () => { ${work}; }); return job.step('b', () => done);`;
    await assertOutput(t, program(body, top), [1, 2]);
  }
});

test('a step waits for a forgotten request and a forgotten file', async (t) => {
  const server = createServer((_, response) => response.destroy()).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  for (const [work, cause] of [
    [`fetch('${url}')`, /fetch failed/],
    ["writeFile('/dev/null/a', '')", /ENOTDIR/],
  ] as const) {
    const top = "import { writeFile } from 'node:fs/promises';";
    const { end } = await onRobot(t, program(`await job.step('a', () => { ${work}; })`, top));
    assert.equal(end.error?.step, 'a');
    assert.match(end.error.detail, cause);
  }
});

test('an error of forgotten work fails its step', async (t) => {
  const body = "await job.step('a', () => [1].forEach(async () => { await sleep(50); throw new Error('lost'); }))";
  const { end } = await onRobot(t, program(body, "import { setTimeout as sleep } from 'node:timers/promises';"));
  assert.equal(end.error?.step, 'a');
});

test('endless work gives a warning', async (t) => {
  const body = "await job.step('a', () => [1].forEach(async () => await new Promise(() => {})), { timeout: '50ms' })";
  await assertWarning(t, program(body), null, /step `a` has ended with unfinished work.*main.mjs:3\)/);
});

test('time limits, losers of a race and open connections are not work', async (t) => {
  const server = createServer((_, response) => response.end('unread')).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  const body = `return job.step('a', async () => {
    setTimeout(() => {}, 1e6).unref();
    const late = async () => { await new Promise(() => {}); };
    await Promise.race([late(), Promise.withResolvers().promise.then(late), 1]);
    const url = 'http://127.0.0.1:${(server.address() as AddressInfo).port}';
    const [read, unread] = [await fetch(url, { signal: AbortSignal.timeout(1e6) }), await fetch(url)];
    for await (const _ of read.body) break;
    new Promise(() => {});
    return unread.status;
  })`;
  await assertOutput(t, program(body), 200);
});

test('defaults of the input are filled in on request, and otherwise give a warning', async (t) => {
  const lines = { default: [{}, { count: 0 }], items: { properties: { count: { default: 1 } } } };
  const withSetting = (setting: string, input: object = { properties: { lines } }): string =>
    program('return input', '', `input: ${JSON.stringify(input)}, ${setting}`);
  await assertOutput(t, withSetting('fillDefaults: true'), { lines: [{ count: 1 }, { count: 0 }] });
  await assertOutput(t, withSetting('fillDefaults: false'), {});
  await assertWarning(t, withSetting(''), {}, /the default of input.lines is not filled in/);
  const indirect = { anyOf: [{ properties: { lines } }] };
  await assertWarning(t, withSetting('', indirect), {}, /the default of a member in anyOf/);
  await assert.rejects(inTest(withSetting('fillDefaults: true', indirect)), /cannot apply a default in `anyOf`/);
});
