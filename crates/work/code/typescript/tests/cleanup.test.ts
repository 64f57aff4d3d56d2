// Cancellation with cleanup, and sagas.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { test } from 'node:test';
import { setImmediate, setTimeout } from 'node:timers/promises';
import { type Job, workflow } from '../src/index.ts';
import { Execution } from '../src/runtime/execution.ts';
import type { StepSettings } from '../src/settings.ts';
import { run, type RunSettings, WorkflowFailed } from '../src/testing.ts';
import type { Workflow } from '../src/workflow.ts';
import { START } from './support/start.ts';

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

test('an unfinished cleanup fails a cancelled job', async () => {
  const careless: Body = async (job) => {
    await job.cleanup.step('early', nothing).catch(nothing);
    await job.step('work', nothing).catch(nothing);
    if (await job.cleanup.step('destroy', nothing).catch(nothing)) throw new RangeError('odd');
  };
  const hasty: Body = async (job) => {
    await job.step('work', nothing).catch(nothing);
    await Promise.race(['a', 'b'].map((name) => job.cleanup.step(name, nothing)));
  };
  for (const [body, results, expected] of [
    [careless, { early: new Error('closed') }, /^Job cancelled/],
    [careless, { destroy: new Error('closed') }, /^Cleanup not finished: .*step `destroy`.*closed/],
    [careless, { destroy: true }, /^Cleanup not finished: .*RangeError/],
    [hasty, {}, /^Cleanup not finished: .*did not wait for step `b`/],
  ] as const) {
    assert.match((await failure(body, { cancelAt: 'work', results })).message, expected);
  }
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
  const execution = new Execution(waiting, START, assert.fail);
  await execution.advance([]);
  const outcome = execution.run({ name: 'work', key: 'k', attempt: 1, secrets: {} });
  execution.stoppers.get('work')?.();
  assert.match(JSON.stringify(await outcome), /AbortError/);
});

for (const ending of ['stopped', 'stopped in a race', 'failed']) {
  test(`a function that has ${ending} ends after its other work`, async () => {
    let isBooked = false;
    const book = async (): Promise<void> => {
      await setImmediate().then(setImmediate).then(setImmediate);
      isBooked = true;
    };
    const both = cleaning((job) =>
      job.step('s', ({ signal }): Promise<unknown> => {
        const work = [book(), setTimeout(1e6, 0, { signal: ending === 'failed' ? AbortSignal.abort() : signal })];
        return ending === 'stopped in a race' ? Promise.race(work) : Promise.all(work);
      }),
    );
    const execution = new Execution(both, START, assert.fail);
    await execution.advance([]);
    const outcome = execution.run({ name: 's', key: 'k', attempt: 1, secrets: {} });
    if (ending !== 'failed') execution.stoppers.get('s')?.();
    assert.deepEqual(['error' in (await outcome), isBooked], [true, true]);
  });
}

/** A saga with the step `id`, which then calls `rest`. */
function booking(job: Job, id: string, rest: () => unknown = nothing): Promise<unknown> {
  return job.saga(async (saga) => {
    await job.step(id, nothing);
    saga.undo(id, nothing);
    await rest();
  });
}

const namesOf = ({ requests }: { requests: object }): string => Object.keys(requests).join(' ');

test('an open saga is undone when the workflow or the saga around it fails', async () => {
  const both: Body = (job) =>
    Promise.all([booking(job, 'a', () => job.step('bad', nothing)), booking(job, 'b', () => job.sleep('wait', '1h'))]);
  const results = { bad: new Error('full') };
  const error = await failure(both, { results });
  assert.deepEqual([error.step, namesOf(error)], ['bad', 'a b bad wait undo-a undo-b']);
  const partly = await failure(both, { results: { ...results, 'undo-b': new Error('closed') } });
  assert.match(partly.message, /CompensationFailed: step `undo-b`.*step `bad`/);

  const nested = cleaning((job) => booking(job, 'x', () => both(job)).catch(() => job.step('next', nothing)));
  assert.equal(namesOf(await run(nested, {}, { results })), 'x a b bad wait undo-a undo-b undo-x next');
});

test('a saga that is open when the workflow returns is undone', async () => {
  const race: Body = (job) =>
    Promise.race([booking(job, 'a'), booking(job, 'b'), booking(job, 'c', () => job.step('more', nothing))]);
  assert.equal(namesOf(await run(cleaning(race))), 'a b c undo-c undo-b');
  assert.equal((await failure(race, { results: { 'undo-c': new Error('closed') } })).title, 'CompensationFailed');
});

test('a completed saga is undone with the one around it', async () => {
  const nested: Body = (job) =>
    booking(job, 'x', async () => {
      await Promise.all([booking(job, 'a', () => job.sleep('wait', '1h')), booking(job, 'b')]);
      await job.step('end', nothing);
    });
  assert.equal(namesOf(await failure(nested, { cancelAt: 'end' })), 'x a b wait end undo-b undo-a undo-x');
});

test('steps that a saga leaves behind are named', async (t) => {
  let log = '';
  t.mock.method(process.stderr, 'write', (text: string) => (log += text));
  const parallel: Body = (job) =>
    job.saga(async (saga) => {
      await job.saga(() => job.step('read', nothing));
      await booking(job, 'undone', assert.fail).catch(nothing);
      saga.undo('covered', nothing);
      await Promise.all(['before', 'covered', 'bad', 'after'].map((id) => job.step(id, nothing)));
    });
  await failure(parallel, { results: { bad: new Error('full') } });
  await failure((job) => booking(job, 'lock', () => new Promise(nothing)), {});
  assert.match(log, /the saga does not undo `read`, `before`, `after`:.*the saga does not undo `lock`:/s);
});

/** Runs a saga whose step fails after `start`. */
async function failAfter(start: () => unknown, undo: () => unknown, settings: StepSettings = {}): Promise<void> {
  const book = async (): Promise<never> => (await start(), assert.fail('full'));
  await failure((job) => job.saga((saga) => (saga.undo('book', undo), job.step('book', book, settings))), {});
}

const leftovers: Record<string, (done: () => void) => unknown> = {
  subprocess: (done) => spawn('sleep', ['0.1']).on('exit', done),
  timer: (done) => globalThis.setTimeout(done, 100),
  callback: (done) => readFile(import.meta.filename, () => readFile(import.meta.filename, done)),
  'subprocess in a race': (done) => Promise.race([once(spawn('sleep', ['0.1']), 'exit').then(done), null]),
};
for (const [kind, start] of Object.entries(leftovers)) {
  test(`a compensation follows a leftover ${kind}`, async () => {
    const effects: string[] = [];
    const note = (effect: string) => () => effects.push(effect);
    await failAfter(() => start(note('book')), note('undo'));
    assert.deepEqual(effects, ['book', 'undo']);
  });
}

test('a failed step does not wait for a loser that may be its time limit', async (t) => {
  const write = t.mock.method(process.stderr, 'write', () => true);
  const limits = [
    (signal: AbortSignal) => setTimeout(1e6, null, { signal }).then(() => assert.fail('late')),
    (signal: AbortSignal) => {
      const { promise, reject } = Promise.withResolvers();
      const timer = globalThis.setTimeout(reject, 1e6);
      signal.addEventListener('abort', () => clearTimeout(timer));
      return promise;
    },
  ];
  for (const limit of limits) {
    const stopper = new AbortController();
    await failAfter(() => Promise.race([Promise.reject(new Error('full')), limit(stopper.signal)]), nothing);
    stopper.abort();
    assert.equal(write.mock.callCount(), 0);
  }
});

test('endless work of a failed step is named, but not its time limit or idle connection', async (t) => {
  let log = '';
  let timer: NodeJS.Timeout | undefined;
  const server = createServer((_, response) => response.end('a')).listen(0, '127.0.0.1');
  t.after(() => (clearTimeout(timer), server.close()));
  t.mock.method(process.stderr, 'write', (text: string) => (log += text));
  await once(server, 'listening');

  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const limit = (): Promise<void> => new Promise((_, reject) => (timer = globalThis.setTimeout(reject, 1e6)));
  await failAfter(() => fetch(url).then((response) => response.text()), nothing);
  assert.equal(log, '');

  await failAfter(() => Promise.race([null, limit()]), nothing);
  clearTimeout(timer);
  assert.equal(log, '');

  await failAfter(() => (timer = setInterval(nothing, 1)), nothing, { timeout: '1s' });
  assert.match(log, /`book` has ended with unfinished work.*cleanup.test.ts/);
});

test('an error without frames gets one, by which the node separates its trace from the reason', async () => {
  const { detail } = await failure(async (job) => void job.continueAsNew(), {});
  assert.match(detail, /^.* \((.+:\d+)\)\n\nUsageError: .*\n {4}at \1$/);
});
