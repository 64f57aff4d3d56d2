// The behavior of workflows, through the helper that users test with.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { FinalError, type Job, StepError, task, workflow } from '../src/authoring.ts';
import { DENIED, run, type RunSettings, TIMED_OUT } from '../src/testing.ts';
import { toJson } from '../src/values.ts';

function runBody<O>(body: (job: Job) => O | Promise<O>, settings?: RunSettings) {
  return run(workflow('t/a', { version: '1.0.0', secrets: ['erp'] }, body), {}, settings);
}

test('each kind of step makes the request of the protocol', async () => {
  const other = workflow('t/other', '2.0.0', (_, input: { n: number }) => input.n);
  const book = task('book', { retries: 3, timeout: '2m' }, () => 1);
  const { output, requests } = await runBody(
    async (job) => [
      await job.step('step', book, { retries: 1, timeout: undefined }),
      await job.call('call', 'a.b', { timeout: 5, 'x/~': [job.secret('erp', 'key')] }, { once: true }),
      await job.child('child', other, { n: 1 }),
      await job.sleep('sleep', new Date(7)),
      await job.listen('listen', { type: 'paid', subject: '7', timeout: '1h' }),
      await job.emit('emit', { type: 'done', data: 0 }),
      await job.approve('approve', { approvers: 'finance', escalate: [{ approvers: ['cfo'], within: '1d' }] }),
    ],
    { results: { call: {}, child: 2, listen: 'data', approve: null } },
  );
  assert.deepEqual(output, [1, {}, 2, null, 'data', null, true]);
  const secrets = [{ pointer: '/x~1~0/0', keys: ['erp', 'key'] }];
  const expected = {
    step: { retries: 1, timeout: '2m' },
    call: { tool: 'a.b', arguments: { timeout: 5, 'x/~': [null] }, secrets, once: true },
    child: { workflow: 't/other', version: '2.0.0', input: { n: 1 } },
    sleep: { untilMs: 7 },
    listen: { type: 'paid', subject: '7', timeout: '1h' },
    emit: { type: 'done', data: 0 },
    approve: { title: 'approve', by: ['finance'], escalate: [{ by: ['cfo'], within: '1d' }] },
  };
  for (const [name, members] of Object.entries(expected)) {
    assert.deepEqual(requests[name], { name, kind: name, at: requests[name].at, ...members });
  }
});

test('children are declared as job.child names them', () => {
  const children = [workflow('t/b', '2.0.0', () => 1), 't/c'];
  const { manifest } = workflow('t/a', { version: '1.0.0', children }, () => 1);
  assert.deepEqual(manifest, { name: 't/a', version: '1.0.0', children: ['t/b:2.0.0', 't/c'] });
});

test('each attempt gets the input as it was requested', async () => {
  const seen: unknown[] = [];
  const { output } = await runBody(
    (job) => {
      const input = [1];
      const result = job.step(
        'a',
        (step, items) => {
          seen.push([step.attempt, step.secret('erp', 'key'), ...items.splice(0)]);
          if (step.attempt < 2) throw new Error('not yet');
          return new Date(0);
        },
        { input, retries: 1 },
      );
      input.push(2);
      return result;
    },
    { secrets: { erp: { key: 'k' } } },
  );
  assert.equal(output satisfies string, '1970-01-01T00:00:00.000Z');
  assert.deepEqual(seen, [
    [1, 'k', 1],
    [2, 'k', 1],
  ]);
});

test('a final error stops the retries', async () => {
  class Rejected extends FinalError {}
  let attempts = 0;
  const body = (job: Job) => job.step('a', () => Promise.reject(new Rejected(`${++attempts}`)), { retries: 5 });
  await assert.rejects(runBody(body), { name: 'WorkflowFailed', step: 'a', title: 'Rejected' });
  assert.equal(attempts, 1);
});

test('a workflow tells a denial from a timeout', async () => {
  const body = (job: Job) => job.approve('a').catch((error: StepError) => [error.step, error.denied, error.timedOut]);
  assert.deepEqual((await runBody(body, { results: { a: DENIED } })).output, ['a', true, false]);
  assert.deepEqual((await runBody(body, { results: { a: TIMED_OUT } })).output, ['a', false, true]);
});

test('sleeps end in the order of their times, and move the clock', async () => {
  const body = async (job: Job) => {
    const short = job.sleep('short', 'PT1M');
    await Promise.race([job.sleep('long', '3d'), job.sleep('middle', '1h 30m'), job.listen('never', { type: 'a' })]);
    await short;
    return job.now().getTime();
  };
  assert.equal((await runBody(body, { now: new Date(0) })).output, 90 * 60_000);
});

test('random values are those of the Python package', async () => {
  const { output } = await runBody((job) => [job.random(), job.uuid()]);
  assert.deepEqual(output, [0.817291412598876, '7030916e-7f09-440d-985c-cf1fe0d9dc85']);
});

test('map keeps its limit and the order, and starts nothing after a failure', async () => {
  const events: string[] = [];
  const body = (job: Job) =>
    job.map(
      [1, 2, 3],
      async (n) => {
        events.push(`+${n}`);
        await job.sleep(`${n}`, n === 1 ? '9s' : '1s');
        events.push(`-${n}`);
        return n;
      },
      { limit: 2 },
    );
  assert.deepEqual((await runBody(body)).output, [1, 2, 3]);
  assert.deepEqual(events.splice(0).slice(0, 6), ['+1', '+2', '-2', '+3', '-3', '-1']);
  await assert.rejects(runBody(body, { results: { 2: new RangeError('no') } }), { step: '2', title: 'RangeError' });
  assert.deepEqual(events.slice(0, 3), ['+1', '+2', '-1']);
});

test('a step that has failed without an await fails the workflow', async () => {
  const body = async (job: Job) => {
    void job.step('forgotten', () => Promise.reject(new Error('no')));
    await job.step('b', () => 1);
  };
  await assert.rejects(runBody(body), /without waiting for step `forgotten`/);
});

test('the helper refuses results that do not fit, and repeated names', async () => {
  await assert.rejects(
    runBody((job) => job.call('read', 'pdf.text')),
    /waits for `read` \(.*workflows.test.ts:\d+\)/,
  );
  await assert.rejects(
    runBody(() => 1, { results: { typo: 1 } }),
    /`results` has `typo`/,
  );
  await assert.rejects(
    runBody((job) => job.map([1, 1], (n) => job.step(`${n}`, () => n))),
    /`1` is used twice/,
  );
});

test('the helper finds code that a replay would not repeat', async () => {
  await assert.rejects(
    runBody((job) => job.step('a', () => 1, { input: Math.random() })),
    /not deterministic/,
  );
  const leaks = async (job: Job) => {
    let total = 0;
    await job.step('a', () => (total = 5));
    return total;
  };
  await assert.rejects(runBody(leaks), /first run had {"value":5}, but its replay had {"value":0}/);
});

test('values that JSON would change are refused with their place', () => {
  const cycle: unknown[] = [];
  cycle.push(cycle);
  const values = [
    NaN,
    -Infinity,
    2 ** 53,
    1n,
    undefined,
    new Set(),
    /a/,
    new Error(),
    () => 1,
    Symbol(),
    '\ud800',
    cycle,
  ];
  values.push(...([Buffer.from('a'), new Date(NaN), { '\ud800': 1 }, { [Symbol()]: 1 }, new Array(1)] as never[]));
  for (const value of values) assert.throws(() => toJson({ a: [value] }, 'it'), /cannot use it at `.a\[0\]/);
  const text = '{"__proto__":{"a":1e+300},"b":"😀"}';
  assert.equal(JSON.stringify(toJson({ ...JSON.parse(text), c: undefined }, 'it')), text);
});

test('a job has its scheduled time, site and version', async () => {
  const origin = (job: Job) => [job.scheduledAt?.getTime() ?? null, job.site, job.version];

  assert.deepEqual((await runBody(origin)).output, [null, 'local', '1.0.0']);
  assert.deepEqual((await runBody(origin, { scheduledAt: new Date(7), site: 'b1' })).output, [7, 'b1', '1.0.0']);
});
