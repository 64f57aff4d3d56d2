// Cancellation with cleanup, and sagas.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { type Job, workflow } from '../src/index.ts';
import { Execution } from '../src/runtime/execution.ts';
import { run, type RunSettings, WorkflowFailed } from '../src/testing.ts';
import type { Workflow } from '../src/workflow.ts';

type Body = (job: Job) => Promise<unknown>;

const cleaning = (body: Body): Workflow => workflow('t/w', { version: '1.0.0', cleanup: '1m' }, body);
const nothing = (): null => null;

async function failure(body: Body, settings: RunSettings): Promise<WorkflowFailed> {
  const error = await run(cleaning(body), {}, settings).catch((thrown: unknown) => thrown);
  assert.ok(error instanceof WorkflowFailed, String(error));
  return error;
}

const trip: Body = (job) =>
  job.saga(async (saga) => {
    saga.undo('flight', (_, id) => id.length, { input: await job.step('flight', () => 'F1') });
    saga.undo.call('hotel', 'hotels.cancel', { guest: 'Ada' });
    await job.step('hotel', nothing);
    saga.undo.child('car', 'cars/cancel');
    await job.step('car', nothing);
  });

test('each parallel branch finishes its cleanup', async () => {
  const destroyed: string[] = [];
  const machine = async (job: Job, name: string): Promise<void> => {
    try {
      await job.sleep(`work-${name}`, '1h');
    } finally {
      await job.cleanup.step(`destroy-${name}`, () => destroyed.push(name));
    }
  };
  const { title } = await failure((job) => Promise.all([machine(job, 'a'), machine(job, 'b')]), { cancelAt: 'work-b' });
  assert.deepEqual([title, destroyed], ['Job cancelled', ['a', 'b']]);
});

test('mistakes in cleanups are named', async () => {
  const endless = cleaning(async (job) => {
    for (let round = 0; ; round++) await job.step(`work-${round}`, nothing).catch(nothing);
  });
  const misspelled = cleaning((job) => job.saga(async (saga) => saga.undo('fligth', nothing)));
  await assert.rejects(run(endless, {}, { cancelAt: 'work-1' }), /job\.cleanup/);
  await assert.rejects(run(misspelled), /fligth/);
  await assert.rejects(run(cleaning(trip), {}, { cancelAt: 'boat' }), /boat/);
  await assert.rejects(run(workflow('t/w', '1.0.0', trip)), /setting `cleanup`/);
});

test('a saga is undone in reverse order', async () => {
  assert.deepEqual(Object.keys((await run(cleaning(trip))).requests), ['flight', 'hotel', 'car']);
  const { requests } = await failure(trip, { cancelAt: 'car', results: { 'undo-car': 1, 'undo-hotel': 1 } });
  assert.deepEqual(Object.keys(requests).slice(3), ['undo-car', 'undo-hotel', 'undo-flight']);
  assert.deepEqual([requests['undo-car']?.undoesNext, requests['undo-flight']?.input], [['hotel', 'flight'], 'F1']);
});

test('a failed compensation does not stop the others', async () => {
  const error = await failure(trip, { results: { hotel: new Error('full'), 'undo-hotel': new Error('closed') } });
  assert.match(error.message, /CompensationFailed: step `undo-hotel`.*closed.*step `hotel`.*full/);
  assert.ok(error.requests['undo-flight']);
});

test('a saga waits for its open steps, and undoes them too', async () => {
  const parallel: Body = (job) =>
    job.saga((saga) => Promise.all(['a', 'b'].map((id) => job.step(id, nothing).then(() => saga.undo(id, nothing)))));
  const { step, requests } = await failure(parallel, { results: { a: new Error('full') } });
  assert.deepEqual([step, Object.keys(requests)], ['a', ['a', 'b', 'undo-b']]);
});

test('a running function gets the signal', async () => {
  const waiting = cleaning((job) => job.step('work', ({ signal }) => setTimeout(1e6, null, { signal })));
  const execution = new Execution(waiting, { id: 'j', seed: 'j', startedMs: 0, input: {} }, assert.fail);
  await execution.advance([]);
  const outcome = execution.run({ name: 'work', key: 'k', attempt: 1, secrets: {} });
  execution.stoppers.get('work')?.();
  assert.match(JSON.stringify(await outcome), /AbortError/);
});
