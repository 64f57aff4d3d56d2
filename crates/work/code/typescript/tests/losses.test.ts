// Warnings about work that is cut off, left done or parsed twice. Correct programs get none.

import assert from 'node:assert/strict';
import { mock, test } from 'node:test';
import { queryObjects } from 'node:v8';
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

const answer = (job: Job, name: string): Promise<void> => job.receive(name, 'add').then((request) => request.respond());

async function serve(job: Job, handle: (request: JobRequest) => unknown): Promise<void> {
  for (let number = 0; ; number++) await handle(await job.receive(`r${number}`, 'add'));
}

const due = (job: Job, ...others: unknown[]): Promise<unknown> => Promise.race([...others, job.sleep('due', '1h')]);

test('a handler that is cut off is named, but an idle one is not', async () => {
  const handlers: Body[] = [
    (job) => job.step('work', nothing),
    (job) => job.sleep('work', '1d'),
    (job) => job.listen('work', { type: 'paid' }),
  ];
  const continuing: Body = (job) => due(job).then(() => job.continueAsNew());
  const mains: Body[] = [due, (job) => due(job, new Promise(nothing)), continuing];
  for (const handle of handlers) {
    for (const main of mains) {
      const body: Body = (job) => (void serve(job, ({ respond }) => handle(job).then(respond)), main(job));
      assert.match(await warnings('r0 due', body), /cancels step `work`/);
      assert.equal(await warnings('r0 work due', body), '');
    }
  }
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

test('a handler that has responded and waits for a plain promise is named', async () => {
  const serving = (gate: Promise<unknown>): Body => {
    const handle = async (request: JobRequest): Promise<void> => void (request.respond(), await gate);
    return (job) => (void serve(job, handle), due(job));
  };
  assert.match(await warnings('r0 due', serving(new Promise(nothing))), /^.*cuts off the handler of `r0`.*\n$/);
  assert.equal(await warnings('r0 due', serving(Promise.resolve())), '');
  assert.equal(await warnings('r0 due', (job) => (void answer(job, 'r0'), due(job))), '');
});

test('a concurrent handler that waits for a plain promise is named', async () => {
  for (const prepare of [nothing, (job: Job) => job.step('work', nothing)]) {
    const serving = (gate: Promise<unknown>) => (job: Job) => {
      const handle = async (request: JobRequest): Promise<unknown> => [
        request.respond(),
        await prepare(job),
        await gate,
      ];
      void serve(job, (request) => void handle(request));
      return due(job);
    };
    assert.match(await warnings('r0 work due', serving(new Promise(nothing))), /^.*cuts off the handler of `r0`.*\n$/);
    assert.equal(await warnings('r0 work due', serving(Promise.resolve())), '');
  }
});

test('an idle worker, a nested receiver and a raced condition are no handlers', async () => {
  const body: Body = (job) => {
    let wake: (value?: unknown) => void = nothing;
    const woken = async (): Promise<unknown> => await new Promise((resolve) => (wake = resolve));
    const never = async (): Promise<unknown> => await new Promise(nothing);
    const inner = async (name: string): Promise<void> => await answer(job, name);
    const outer = async (name: string): Promise<void> => await inner(name);
    void (async () => {
      for (let number = 0; ; number++) wake([await outer(`r${number}`), await Promise.race([never(), null])]);
    })();
    void (async () => {
      for (;;) await woken();
    })();
    return due(job);
  };
  for (const order of ['r0 due', 'r0 r1 due']) assert.equal(await warnings(order, body), '');
});

test('a step that is cut off without its compensation is named', async () => {
  const body: Body = (job) => job.saga((saga) => (saga.undo('pay', nothing), due(job, job.step('pay', nothing))));
  assert.match(await warnings('due', body), /^.*cancels step `pay` without its compensation.*\n$/);
  assert.equal(await warnings('pay', body), '');
});

test('steps that are left on purpose are not named', async () => {
  const slow: Body = async (job) => [await job.step('a', nothing), await job.step('b', nothing)];
  const correct: [string, Body][] = [
    ['due', (job) => due(job, job.step('a', nothing)).then(() => job.continueAsNew())],
    ['a due', (job) => due(job, slow(job))],
    ['r a due', (job) => answer(job, 'r').then(() => due(job, slow(job)))],
    ['a', (job) => Promise.any(new Set([job.step('a', nothing), job.step('b', nothing)]))],
    ['denied', (job) => Promise.all([job.approve('a'), job.approve('denied')]).catch(nothing)],
    ['r', (job) => answer(job, 'r').then(() => void job.listen('stop', { type: 'stop' }).then(nothing))],
  ];
  for (const [order, body] of correct) assert.equal(await warnings(order, body), '', String(body));
});

test('a saga that completes after losing a race is named, unless it is awaited again', async () => {
  const book: Body = (job) => job.saga((saga) => (saga.undo('book', nothing), job.step('book', nothing)));
  const bookAndMail: Body = async (job) => [await book(job), await job.step('mail', nothing)];
  const racing = (branch: Body, isAwaited: boolean) => async (job: Job) => {
    const booking = branch(job);
    await due(job, booking);
    await job.step('next', nothing);
    if (isAwaited) await booking;
  };
  for (const branch of [book, bookAndMail]) {
    assert.match(await warnings('due book mail next', racing(branch, false)), /not undo `book`: .* race/);
    assert.match(await warnings('due book next', racing(branch, false)), /not undo `book`: .* race/);
    assert.equal(await warnings('book mail due next', racing(branch, false)), '');
    assert.equal(await warnings('due book mail next', racing(branch, true)), '');
    assert.equal(await warnings('due next book mail', racing(branch, true)), '');
  }

  const lateRace: Body = async (job) => {
    const both = [job.step('first', nothing), book(job)];
    await job.step('next', nothing);
    await Promise.race(both);
  };
  assert.match(await warnings('first book next', lateRace), /not undo `book`/);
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

const booking = (job: Job, name = 'book'): Promise<unknown> =>
  job.saga((saga) => (saga.undo(name, nothing), job.step(name, nothing)));
const limit: Body = async (job) => void (await job.sleep('limit', '1d'));

test('a saga anywhere in a losing function is named', async () => {
  const mail: Body = (job) => job.step('mail', nothing);
  const wrappers: Body[] = [
    async (job) => [await booking(job), await mail(job)],
    async (job) => [await job.step('check', nothing), await booking(job), await mail(job)],
    async (job) => [await booking(job), await new Promise(nothing)],
    (job) => Promise.all([booking(job), mail(job)]),
  ];
  for (const wrapper of wrappers) {
    const body: Body = async (job) => {
      const loser = wrapper(job);
      await due(job, loser);
      loser.catch(nothing);
      await job.step('next', nothing);
    };
    for (const order of ['book due', 'due book', 'book due mail']) {
      assert.match(await warnings(`check ${order} next`, body), /not undo `book`/, `${order}: ${wrapper}`);
    }
  }
});

test('a saga beside a losing function is not named', async () => {
  const inTurn: Body = async (job) => {
    for (const started of [booking(job, 'a'), booking(job, 'b')]) await started;
  };
  const correct: Body[] = [
    (job) => Promise.race([inTurn(job), limit(job)]),
    (job) => Promise.race([job.map(['a', 'b'], (name) => booking(job, name)), limit(job)]),
    (job) => Promise.allSettled([booking(job, 'a'), booking(job, 'b')]).then(() => due(job, limit(job))),
    (job) => Promise.all([inTurn(job), due(job, limit(job))]).then(nothing),
    (job) => {
      const serving = serve(job, ({ respond }) => inTurn(job).then(respond));
      return due(job, serving);
    },
    (job) => (void serve(job, (r) => Promise.race([inTurn(job), limit(job)]).then(r.respond)), due(job)),
  ];
  for (const body of correct) {
    for (const order of ['r0 a b due', 'r0 b a due']) assert.equal(await warnings(order, body), '', String(body));
  }
});

test('a handler that has responded is named too, also beside a plain promise', async () => {
  const works: Body[] = [
    (job) => job.listen('work', { type: 'paid' }),
    (job) => job.sleep('work', '1d'),
    (job) => job.step('work', nothing),
    (job) => Promise.race([job.step('work', nothing), new Promise(nothing)]),
  ];
  for (const work of works) {
    const handler = (job: Job) => async (request: JobRequest) => [request.respond(), await work(job)];
    const bodies: Body[] = [
      (job) => (void serve(job, handler(job)), due(job)),
      (job) => (void serve(job, handler(job)), due(job, new Promise(nothing))),
      async (job) => (void handler(job)(await job.receive('r0', 'add')), due(job, new Promise(nothing))),
      async (job) => (void handler(job)(await job.receive('r0', 'add')), due(job, Promise.withResolvers().promise)),
    ];
    for (const body of bodies) {
      assert.match(await warnings('r0 due', body), /cancels step `work`/, `${work} in ${body}`);
      assert.equal(await warnings('r0 work due', body), '');
    }
  }
});

test('the loser of a race after a request is not named', async () => {
  const losers: Body[] = [
    limit,
    (job) => new Promise((_, reject) => void job.sleep('limit', '1d').then(reject)),
    (job) => job.listen('paid', { type: 'paid' }).finally(nothing).then(nothing),
    (job) => Promise.all([job.step('a', nothing), job.listen('paid', { type: 'paid' })]),
  ];
  for (const loser of losers) {
    const body: Body = (job) => answer(job, 'r').then(() => due(job, loser(job)));
    assert.equal(await warnings('r due', body), '', String(loser));
  }
});

test('two callbacks after a request are no waiting function', async () => {
  const rests: Body[] = [
    (job) => (void job.listen('stop', { type: 'stop' }).then(nothing, nothing), due(job)),
    (job) => due(job, new Promise((resolve, reject) => void job.sleep('limit', '1d').then(resolve, reject))),
  ];
  for (const rest of rests) {
    assert.equal(await warnings('r due', (job) => answer(job, 'r').then(() => rest(job))), '', String(rest));
  }
});

test('a saga of a loser is named after a later wait and behind a plain promise', async () => {
  const slow: Body = async (job) => [await job.sleep('a', '1m'), await booking(job), await job.sleep('b', '1m')];
  const stuck: Body = (job) => slow(job).then(() => limit(job));
  for (const loser of [stuck, (job: Job) => new Promise((resolve) => void stuck(job).then(resolve))]) {
    assert.match(await warnings('a book b due', (job) => due(job, loser(job))), /not undo `book`/);
  }
});

test('a loop over events is named only within a round', async () => {
  const loop: Body = async (job) => {
    for (let round = 0; ; round++) {
      await job.listen(`e${round}`, { type: 'order' });
      await booking(job, `b${round}`);
      await job.listen(`p${round}`, { type: 'paid' });
    }
  };
  const body: Body = (job) => due(job, loop(job));
  assert.equal(await warnings('e0 b0 p0 due', body), '');
  assert.match(await warnings('e0 b0 p0 e1 b1 due', body), /not undo `b1`:.*cancels step `p1`/s);
});

test('no loser, failure or number of promises hides a branch that is cut off', async () => {
  const work: Body = async (job) => void (await job.sleep('work', '1d'));
  const starts: ((job: Job) => unknown)[] = [
    (job) => void work(job),
    (job) => void job.listen('e', { type: 'order' }).then(() => work(job)),
    (job) => answer(job, 'e').then(() => void work(job)),
  ];
  for (const start of starts) {
    const body: Body = async (job) => {
      await Promise.all(Array.from({ length: 600 }, async () => null));
      await start(job);
      await job.approve('denied').catch(nothing);
      await due(job, new Promise(nothing), limit(job));
    };
    assert.match(await warnings('e denied due', body), /^.*cancels step `work`.*\n$/, String(start));
  }
});

test('the wait of an undone saga and the time limit of an idle loop are not named', async () => {
  const loop: Body = async (job) => {
    for (let n = 0; ; n++) await Promise.race([answer(job, `r${n}`), job.sleep(`s${n}`, '1m')]);
  };
  for (const loser of [loop, (job: Job) => job.saga(() => limit(job))]) {
    assert.equal(await warnings('r0 due', (job) => due(job, loser(job))), '');
  }
});

test('a run does not keep the values of earlier promises', async () => {
  class Value {}
  await warnings('due', async (job) => {
    let queue: Promise<unknown> = Promise.resolve();
    for (let round = 0; round < 100; round++) {
      queue = Promise.all([queue.then(nothing)]).then(() => new Value());
      await Promise.race([queue]);
    }
    await due(job);
    assert.ok(queryObjects(Value, { format: 'count' }) < 10);
    await queue;
  });
});

test('a turn does not capture a stack for each async call', async (t) => {
  const errors = t.mock.method(globalThis, 'Error');
  await warnings('due', async (job) => {
    await Promise.all(Array.from({ length: 2000 }, async () => null));
    await due(job);
  });
  assert.ok(errors.mock.callCount() < 1000);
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
