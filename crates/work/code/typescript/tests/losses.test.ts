// Work that the end of a workflow cuts off, and values that a successor would parse twice.

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { type Job, type JobRequest, workflow } from '../src/index.ts';
import { Execution } from '../src/runtime/execution.ts';
import type { StandardSchema } from '../src/tasks/standard.ts';
import { DENIED, run } from '../src/testing.ts';
import { requireTool } from './support/tools.ts';
import { START } from './support/start.ts';

type Body = (job: Job) => Promise<unknown>;

const { z } = requireTool('zod');
const nothing = (): null => null;

async function logOf(action: () => Promise<unknown>): Promise<string> {
  const write = mock.method(process.stderr, 'write', () => true);
  await action().finally(() => write.mock.restore());
  return write.mock.calls.map((call) => call.arguments[0]).join('');
}

/** The log of a job that completes after the steps in `order` have ended. The step `denied` fails. */
function warnings(order: string, body: Body): Promise<string> {
  const flow = workflow('t/w', { version: '1.0.0', cleanup: '1m' }, body);
  const execution = new Execution(flow, START, assert.fail);
  const outcome = (id: string): object => (id === 'denied' ? { error: DENIED } : { value: { id, type: 'add' } });
  return logOf(async () => {
    const { end } = await execution.advance(order.split(' ').map((name) => ({ name, atMs: 1, ...outcome(name) })));
    assert.ok(end && 'value' in end, JSON.stringify(end));
  });
}

async function serve(job: Job, handle: (request: JobRequest) => unknown): Promise<void> {
  for (let number = 0; ; number++) await handle(await job.receive(`r${number}`, 'add'));
}

const due = (job: Job, ...others: unknown[]): Promise<unknown> => Promise.race([...others, job.sleep('due', '1h')]);

test('each open step with effects is named at the end, but no wait', async () => {
  const work: Body = (job) => job.step('work', nothing);
  const bodies: Body[] = [
    (job) => (void serve(job, ({ respond }) => work(job).then(respond)), due(job)),
    (job) => due(job, work(job)),
    (job) => due(job, work(job)).then(() => job.continueAsNew()),
  ];
  for (const body of bodies) {
    assert.match(await warnings('r0 due', body), /cancels step `work`, which may be half done/);
    assert.equal(await warnings('r0 work due', body), '');
  }
  assert.equal(await warnings('due', (job) => due(job, job.approve('a'), job.sleep('b', '1d'))), '');
});

test('a step that was in no race is named', async () => {
  const body: Body = (job) => (void job.step('work', nothing).then(nothing), due(job, job.approve('a').then(nothing)));
  assert.match(await warnings('due', body), /^.*cancels step `work`.*\n$/);
});

test('a request without a response is named', async () => {
  const body: Body = async (job) => {
    const inbox: JobRequest[] = [];
    await due(job, serve(job, inbox.push.bind(inbox)));
    inbox[0]?.respond();
  };
  assert.match(await warnings('r0 r1 due', body), /without responding to a request `add`/);
  assert.equal(await warnings('r0 due', body), '');

  for (const end of [nothing, (job: Job) => job.continueAsNew()]) {
    const stuck: Body = (job) => (void serve(job, () => new Promise(nothing)), due(job).then(() => end(job)));
    assert.match(await warnings('r0 due', stuck), /^.*without responding to a request `add`.*\n$/);
  }
});

test('a step that is cut off without its compensation is named', async () => {
  const body: Body = (job) => job.saga((saga) => (saga.undo('pay', nothing), due(job, job.step('pay', nothing))));
  assert.match(await warnings('due', body), /^.*cancels step `pay` without its compensation.*\n$/);
  assert.equal(await warnings('pay', body), '');
});

test('a successor may get raw values of another shape, but no date that would move again', async () => {
  const log = (input: StandardSchema, first: unknown, next?: unknown): Promise<string> => {
    const flow = workflow('t/w', { version: '1.0.0', input }, (job, parsed) => job.continueAsNew(next ?? parsed));
    return logOf(() => run(flow, first));
  };
  const set = z.array(z.number()).transform((items: number[]) => new Set(items));
  const renamed = z.object({ n: z.number() }).transform(({ n }: { n: number }) => ({ count: n }));
  const later = z.coerce.date().transform((date: Date) => new Date(date.getTime() + 1));
  assert.equal(await log(set, [1], [1, 2]), '');
  assert.equal(await log(renamed, { n: 1 }, { n: 2 }), '');
  assert.equal(await log(z.coerce.date(), '2030-01-01'), '');
  await assert.rejects(log(later, '2030-01-01'), /changes `input`/);
});

test('a child job that has completed before its cancellation is named', async () => {
  for (const rest of [nothing, (job: Job) => job.step('next', nothing)]) {
    const cancelling = (name: string) => async (job: Job) => {
      await due(job, job.child(name, 't/other'));
      job.cancel(name);
      await rest(job);
    };
    assert.match(await warnings('due c next', cancelling('c')), /^.*`c` has completed before its cancellation.*\n$/);
    assert.equal(await warnings('c next', cancelling('c')), '');
    assert.equal(await warnings('due denied next', cancelling('denied')), '');
  }
});
