// The calls of the client, against a real node. The Python tests compare `responses.ts` with the node's document.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { Client, type FleetError, type ItemsRefused } from '../src/client/index.ts';
import { workflow as define } from '../src/index.ts';
import { ASK, Fleet, PATIENCE, unique, until } from './client-fleet.ts';

const ODD_TEXT = 'a&state=failed #ü/+%20?';
const fleet = await Fleet.start();
const { admin } = fleet;

const range = (length: number) => Array.from({ length }, (_, n) => n);
const idsOf = async (filter: object) => (await Array.fromAsync(admin.jobs(filter))).map((job) => job.jobId).sort();
const failureOf = <E = FleetError>(call: Promise<unknown>) => call.then(() => assert.fail('no error'), (e: E) => e);

function opened(job: string, count: number) {
  return until(async () => {
    const approvals = await Array.fromAsync(admin.approvals.list({ job }));
    return approvals.length === count && approvals;
  });
}

async function pausedQueue(): Promise<string> {
  const { queue } = await fleet.queue();
  await admin.request('POST', '/queues/{queue}/pause', { queue });
  return queue;
}

test('result is the output', async () => {
  const job = await admin.submit(await fleet.deploy(), { name: 'Zoë' });
  assert.deepEqual(await job.result(), { got: { name: 'Zoë' } });
  assert.deepEqual(await admin.job(job.id).get(), await fleet.ctl('job', 'get', job.id));
});

test('large integer of a result keeps its digits', async () => {
  const job = await admin.submit(await fleet.deploy([{ big: { set: { id: '${ 9007199254740993 }' } } }]));
  assert.deepEqual(await job.result(), { id: 9007199254740993n });
});

test('workflow object selects its version', async () => {
  const name = await fleet.deploy();
  await fleet.deploy(undefined, name, '2.0.0');
  const job = await admin.submit(define(name, '1.0.0', async () => null));
  assert.equal((await job.get()).workflow, `${name}:1.0.0`);
});

test('result throws for every other end', async () => {
  const error = { type: 'https://example.com/broke', status: 400, title: 'No money', detail: 'account 7' };
  const [failing, waiting] = [await fleet.deploy([{ stop: { raise: { error } } }]), await fleet.deploy([{ ask: ASK }])];
  const result = async (workflow: string, options = {}) => (await admin.submit(workflow, {}, options)).result();
  await assert.rejects(result(failing), /JobError: .* has ended as failed: No money: account 7/);
  await assert.rejects(result(failing, { queue: (await fleet.queue()).queue }), /dead_lettered/);
  await assert.rejects(result(waiting, { deadline: new Date(Date.now() + 1000) }), /timed_out/);
  const job = await admin.submit(waiting);
  await job.cancel();
  await assert.rejects(job.result(), /cancelled/);
});

test('wait times out and the job continues', async () => {
  const job = await admin.submit(await fleet.deploy(), {}, { tags: ['nobody'] });
  await assert.rejects(job.result({ timeoutMs: 50 }), /WaitTimeout: .* is still queued/);
  assert.equal((await job.get()).state, 'queued');
});

test('job answers requests until it is cancelled by force', async () => {
  const source = `import { workflow } from 'fleet-workflows';
    workflow('tests/counter', { version: '1.0.0', cleanup: '1h' }, async (job) => {
      try {
        for (let number = 0, total = 0; ; number++) {
          const request = await job.receive('add-' + number, 'add');
          if (request.data < 0) request.reject('too small');
          else request.respond((total += request.data));
          job.setState(total);
        }
      } finally {
        await job.cleanup.sleep('linger', '1h');
      }
    });`;
  writeFileSync(join(fleet.folder, 'counter.ts'), source);
  await fleet.ctl('workflow', 'deploy', join(fleet.folder, 'counter.ts'));
  const job = await admin.submit('tests/counter');
  for (let round = 0; round < 2; round++) {
    await job.send('add', 1, { key: 'first' });
    assert.equal(await job.request('add', 2, { key: 'second', ...PATIENCE }), 3);
  }
  assert.equal((await job.get()).workflowState, 3);

  const unread = (wait: object) => job.request('other', null, { key: 'third', ...wait });
  await assert.rejects(job.request('add', -1, PATIENCE), { kind: 'rejected', message: /too small/ });
  await assert.rejects(unread({ timeoutMs: 50 }), { kind: 'wait_timeout', message: /key `third`/ });
  await job.cancel({ force: true });
  assert.equal((await job.wait(PATIENCE)).state, 'cancelled');
  await assert.rejects(unread(PATIENCE), { kind: 'unanswered', message: /key `third`/ });
});

test('result outlasts the waits of the node', async () => {
  const { proxy, client } = await fleet.proxied();
  const job = await client.submit(await fleet.deploy([{ ask: ASK }]), { n: 1 });
  const [approval] = await opened(job.id, 1);
  proxy.rule = async (path, forward) => {
    if (proxy.paths.length === 5) await admin.approvals.grant(approval);
    return forward(path.replace(/timeoutMs=\d+/, 'timeoutMs=1'));
  };
  assert.deepEqual(await job.result(), { n: 1 });
});

test('key names one job', async () => {
  const [workflow, key] = [await fleet.deploy(), unique()];
  const submit = async (n: number) => (await admin.submit(workflow, { n }, { key })).id;
  assert.equal(await submit(1), await submit(1));
  await assert.rejects(submit(2), /different content/);
});

test('user text stays text', async () => {
  const { queue, workflow } = await fleet.queue();
  const submit = (reference: string) => admin.submit(workflow, {}, { queue, reference });
  const [, first, second] = [await submit('a'), await submit(ODD_TEXT), await submit(ODD_TEXT)];
  assert.deepEqual([first.existing, second.existing, second.id], [false, true, first.id]);
  assert.deepEqual(await idsOf({ queue, reference: ODD_TEXT }), [first.id]);
  await assert.rejects(admin.job(`${first.id}/logs`).get(), { name: 'FleetError' });
});

test('mistakes are refused', async () => {
  const workflow = await fleet.deploy();
  await assert.rejects(admin.submit('tests/missing'), /not in the catalog/);
  await assert.rejects(admin.submit(workflow, {}, { notBefore: new Date('soon') }), /date is invalid/);
  await assert.rejects(admin.submit(workflow, { amount: NaN }), /input.amount.*NaN/);
  await assert.rejects(admin.submit(workflow, {}, { key: '' }), /key must be/);
  await assert.rejects(admin.submit(workflow, {}, { idempotencyKey: 'a' } as object), /no setting `idempotencyKey`/);
  await assert.rejects(admin.submit(workflow, 'x'.repeat(5_000_000)), /the limit is/);
  await assert.rejects(admin.job('').get(), /`job` is missing/);
  await assert.rejects(idsOf({ state: [] }), /is empty/);
  await assert.rejects(admin.approvals.list({ job: '' }).next(), /`job` is empty/);
  await assert.rejects(admin.request('GET', '/api/v1/jobs'), /not a path/);
  assert.deepEqual(await idsOf({ workflow }), []);
});

test('concurrent calls get their own results', async () => {
  const [workflow, client] = [await fleet.deploy(), new Client({ credential: fleet.credential })];
  const results = await Promise.all(range(32).map(async (n) => (await client.submit(workflow, { n })).result()));
  assert.deepEqual(results, range(32).map((n) => ({ got: { n } })));
  client.close();
});

test('many items are added once and listed', async () => {
  const [queue, key] = [await pausedQueue(), unique()];
  const add = () => admin.queues.add(queue, range(1001).map((n) => ({ n })), { key });
  const [first, second] = [await add(), await add()];
  assert.deepEqual([first.added, first.jobs[1000].line, second], [1001, 1001, first]);
  assert.deepEqual((await admin.job(first.jobs[1000].jobId!).get()).input, { n: 1000 });
  assert.deepEqual(await idsOf({ queue, state: ['queued', 'running'] }), first.jobs.map((job) => job.jobId).sort());
  assert.equal((await admin.queues.list()).find(({ name }) => name === queue)?.jobs.queued, 1001);
});

test('large items take several requests', async () => {
  assert.equal((await admin.queues.add(await pausedQueue(), Array(3).fill('x'.repeat(800_000)))).added, 3);
});

test('refused items throw', async () => {
  const { queue } = await fleet.queue();
  await admin.submit(await fleet.deploy(), {}, { queue, reference: 'b' });
  await admin.queues.add(queue, ['c'], { reference: String });
  const adding = admin.queues.add(queue, ['a', 'b', 'c'], { reference: String });
  const { message, result } = await failureOf<ItemsRefused>(adding);
  assert.match(message, /refused 1 of 3 items; item 2: /);
  assert.deepEqual([result.added, result.refused, result.existing], [1, 1, 1]);
});

test('bad item adds nothing', async () => {
  const queue = await pausedQueue();
  await assert.rejects(admin.queues.add(queue, 'abc'), /not a list/);
  await assert.rejects(admin.queues.add(queue, [...range(1001), new Set()]), /item 1002/);
  await assert.rejects(admin.queues.add(queue, [1, 2], { reference: () => 'same' }), /item 2: a different item/);
  await assert.rejects(admin.queues.add(queue, [1], { reference: () => '' }), /item 1: the reference/);
  assert.deepEqual(await idsOf({ queue }), []);
});

test('approvals are granted and denied', async () => {
  const workflow = await fleet.deploy([{ ask: { ...ASK, with: { title: 'Pay?', form: { type: 'object' } } } }]);
  const [granted, denied] = [await admin.submit(workflow), await admin.submit(workflow)];
  await Promise.all([opened(granted.id, 1), opened(denied.id, 1)]);
  await admin.approvals.grant(granted.id, { data: { account: 'tools' } });
  assert.equal((await admin.approvals.deny(denied.id, { note: 'too much' })).note, 'too much');
  assert.deepEqual(await granted.result(), { account: 'tools' });
  await assert.rejects(denied.result(), /Approval denied/);
});

test('reading task events emits a warning', async (context) => {
  const emitted = context.mock.method(process, 'emitWarning', () => undefined);
  await Array.fromAsync(admin.events.read('io.serverlessworkflow.task.cancelled.v1'));
  assert.equal(emitted.mock.callCount(), 1);
  assert.match(String(emitted.mock.calls[0].arguments[0]), /task events can be missing/);
});

test('events are read in pages', async () => {
  const type = `tests.${unique()}`;
  const published = await Promise.all(range(201).map(async (n) => [(await admin.events.publish(type, n)).place, n]));
  await admin.events.publish('tests.other');
  const read = (after?: number) =>
    Array.fromAsync(admin.events.read(type, { after }), ({ place, event }) => [place, Object(event).data]);
  assert.deepEqual(await read(), published.sort(([a], [b]) => a - b));
  assert.deepEqual(await read(published[199][0]), [published[200]]);
});

test('lost submit adds one job, also after a deployment', async () => {
  const { proxy, client } = await fleet.proxied();
  for (const version of ['1.0.0', '2.0.0']) {
    const workflow = await fleet.deploy();
    proxy.loseNextResponse(() => fleet.deploy(undefined, workflow, version));
    const job = await client.submit(workflow);
    assert.deepEqual(await idsOf({ workflow }), [job.id]);
  }
});

test('lost items are added once, also after a deployment', async () => {
  const [{ proxy, client }, { queue, workflow }] = [await fleet.proxied(), await fleet.queue()];
  proxy.loseNextResponse(() => fleet.deploy(undefined, workflow, '2.0.0'));
  const { jobs } = await client.queues.add(queue, [{}, {}]);
  assert.deepEqual(await idsOf({ queue }), jobs.map((job) => job.jobId).sort());
});

test('lost event is stored once', async () => {
  const [{ proxy, client }, type] = [await fleet.proxied(), `tests.${unique()}`];
  proxy.loseNextResponse();
  const { place } = await client.events.publish(type);
  assert.deepEqual(await Array.fromAsync(client.events.read(type), (event) => event.place), [place]);
});

test('lost decision does not reach the next approval', async () => {
  const { proxy, client } = await fleet.proxied();
  const { id } = await client.submit(await fleet.deploy([{ a: ASK }, { b: ASK }, { c: ASK }]));
  proxy.loseNextResponse(() => opened(id, 2));
  assert.equal((await client.approvals.grant((await opened(id, 1))[0])).state, 'granted');
  proxy.loseNextResponse(() => opened(id, 3));
  await assert.rejects(client.approvals.grant(id), /may have been made/);
  assert.deepEqual((await opened(id, 3)).map(({ state }) => state).sort(), ['granted', 'granted', 'open']);
});

test('other changes are not repeated', async () => {
  const { proxy, client } = await fleet.proxied();
  proxy.loseNextResponse();
  await assert.rejects(client.request('POST', '/queues', { name: unique() }), { outcomeUnknown: true });
  assert.equal(proxy.paths.length, 1);
});

test('call gives up with a key for the repeat', async () => {
  const [{ proxy, client }, workflow] = [await fleet.proxied({ timeoutMs: 1000 }), await fleet.deploy()];
  proxy.rule = async (path, forward) => (await forward(path)) && [504, {}, '<h1>Gateway Timeout</h1>'];
  const { stack = '', key } = await failureOf(client.submit(workflow));
  assert.match(stack, /may have been made. Repeat the call with the key/);
  const job = await admin.submit(workflow, undefined, { key });
  assert.deepEqual(await idsOf({ workflow }), [job.id]);
});

test('refused change is repeated unless the delay is too long', async () => {
  const { proxy, client } = await fleet.proxied();
  proxy.rule = (path, forward) => (proxy.paths.length > 1 ? forward(path) : [429, {}, '']);
  await client.request('POST', '/queues', { name: unique() });
  proxy.rule = () => [429, { 'Retry-After': '3600' }, ''];
  await assert.rejects(client.queues.list(), { status: 429 });
  assert.deepEqual([proxy.paths.length, proxy.callers.size], [3, 1]);
});

test('page of another server is an error', async () => {
  const { proxy, client } = await fleet.proxied({ timeoutMs: 500 });
  proxy.rule = () => [200, {}, '<h1>Sign in</h1>\n'];
  await assert.rejects(client.queues.list(), /not JSON/);
  await assert.rejects(Array.fromAsync(client.job('7').watch()), /no node sends/);
  assert.deepEqual(await client.request('GET', '/queues', {}, { raw: true }), Buffer.from('<h1>Sign in</h1>\n'));
});
