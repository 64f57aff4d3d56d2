// States, requests, detached child jobs and continuing as new.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Job, Step, workflow } from '../src/index.ts';
import type { Turn } from '../src/protocol.ts';
import { Execution } from '../src/runtime/execution.ts';
import { run } from '../src/testing.ts';
import { START } from './support/start.ts';

type Body = (job: Job) => unknown;

const ADD = { id: 'r1', type: 'add', data: 1 };

/** Replays `body` with `results`, in their order. */
function lastTurn(body: Body, results: Record<string, unknown>): Promise<Turn> {
  const start = START;
  const execution = new Execution(workflow('t/w', '1.0.0', body), start, assert.fail);
  return execution.advance(Object.entries(results).map(([name, value]) => ({ name, atMs: 1, value })));
}

test('a test run has all that callers see', async () => {
  const cart = workflow('t/cart', '1.0.0', async (job) => {
    const request = await job.receive('first', ['add', 'close']);
    job.setState([request.data]);
    request.respond(await job.detach('mail', 't/mail'));
    (await job.receive('second', 'add')).reject('full');
    return job.continueAsNew({ round: 2 });
  });
  const ran = await run(cart, {}, { results: { first: { type: 'add', data: 'tea' }, second: { type: 'add' } } });
  assert.deepEqual([ran.state, ran.output, ran.nextInput], [['tea'], null, { round: 2 }]);
  assert.deepEqual([ran.responses, ran.rejections], [{ first: 'test/mail' }, { second: 'full' }]);
});

test('the loser of a race takes its request only if it is awaited again', async () => {
  for (const isAwaited of [false, true]) {
    const body: Body = async (job) => {
      const lost = job.receive('lost', 'add').then(({ data }) => data);
      await Promise.race([lost, job.sleep('pause', '1s')]);
      await job.listen('read', { type: 'paid' });
      return job.continueAsNew(isAwaited ? await lost : 0);
    };
    const { unread, notices } = await lastTurn(body, { pause: null, lost: ADD, read: 1 });
    assert.deepEqual([unread, notices], isAwaited ? [[], [{ taken: 'r1' }]] : [['lost'], undefined]);
  }
});

test('a failed turn has its state before its response', async () => {
  const body: Body = async (job) => {
    job.setState('open');
    (await job.receive('a', 'add')).respond();
    job.setState('broken');
    throw new Error('no');
  };
  const { notices } = await lastTurn(body, { a: ADD });
  assert.deepEqual(notices, [{ state: 'broken' }, { taken: 'r1' }, { response: { id: 'r1', value: null } }]);
});

test('mistakes fail the job', async () => {
  const mistakes: Record<string, Body> = {
    'return its value': (job) => void job.continueAsNew(),
    'the limit is 65536': (job) => job.setState('é'.repeat(40_000)),
    'already has a response': (job) => job.receive('a', 'add').then((request) => [1, 2].map(request.respond)),
    'another step has read': (job) => Promise.all([job.receive('a', 'add'), job.receive('b', 'add')]),
  };
  for (const [words, body] of Object.entries(mistakes)) {
    assert.match(JSON.stringify((await lastTurn(body, { a: ADD, b: ADD })).end), new RegExp(words));
  }
});

test('progress has the first and last count', () => {
  const sent: number[] = [];
  const step = new Step('import', { onProgress: ({ done }) => sent.push(done) });
  for (let done = 0; done <= 100; done++) step.progress(done, 100);
  assert.deepEqual([sent[0], sent.at(-1)], [0, 100]);
  assert.throws(() => step.progress(0.5), /integers from 0/);
});

test('a schema does not transform the input of a successor twice', async () => {
  const validate = (given: unknown): { value: unknown } => ({ value: { p: Object(given).p * 100 } });
  const input = { '~standard': { vendor: 't', validate } };
  const settings = { version: '1.0.0', input };
  const twice = workflow('t/twice', settings, (job, parsed) => job.continueAsNew(parsed));
  await assert.rejects(run(twice, { p: 5 }), /changes `input.p`/);
  const once = workflow('t/once', settings, (job) => job.continueAsNew({ p: 5 }));
  assert.deepEqual((await run(once, { p: 5 })).nextInput, { p: 5 });
});

test('continuing warns of a handler that it cuts off', async (t) => {
  const write = t.mock.method(process.stderr, 'write', () => true);
  const body: Body = async (job) => {
    void job.receive('a', 'add').then(() => job.step('begin', () => 1));
    await Promise.race([job.sleep('pause', '1s')]);
    return job.continueAsNew();
  };
  await lastTurn(body, { a: ADD, pause: null });
  assert.match(write.mock.calls.map((call) => call.arguments[0]).join(), /cancels step `begin`/);
});

test('an error names a compensation without a step', async () => {
  const trip = workflow('t/trip', { version: '1.0.0', cleanup: '1m' }, (job) =>
    job.saga((saga) => {
      saga.undo('refund', () => null);
      throw new Error('full');
    }),
  );
  await assert.rejects(run(trip, {}), /`refund` has not run/);
});
