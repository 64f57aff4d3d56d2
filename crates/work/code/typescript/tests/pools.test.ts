// Pools of connections get no warning before a compensation, but a library's unfinished work does.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { test, type TestContext } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { runInThisContext } from 'node:vm';
import { workflow } from '../src/index.ts';
import { Execution } from '../src/runtime/execution.ts';
import { START } from './support/start.ts';

type Action = () => unknown;

/** Calls `start` from a file of the library `name`. */
function inLibrary<A extends unknown[], R>(name: string, start: (...values: A) => R, ...values: A): R {
  const filename = `/node_modules/${name}/index.js`;
  return runInThisContext('(start, values) => start(...values)', { filename })(start, values);
}

/** A server that answers only the path `/`. */
async function serve(t: TestContext): Promise<{ server: Server; port: number }> {
  const server = createServer(({ url }, response) => url === '/' && response.end('a')).listen(0, '127.0.0.1');
  t.after(() => server.close().closeAllConnections());
  await once(server, 'listening');
  return { server, port: (server.address() as AddressInfo).port };
}

/** The log up to the compensation of `book`. The step `other` starts after `book`, and runs at least until `ready`. */
async function logAfter(t: TestContext, book: Action, other: Action = () => null, ready?: Action): Promise<string> {
  const flow = workflow('t/w', { version: '1.0.0', cleanup: '1m' }, (job) => {
    const failing = job.saga(async (saga) => {
      saga.undo('book', () => null);
      await job.step('book', async () => void (await book()));
      throw new Error('full');
    });
    return Promise.all([failing, job.step('other', other)]);
  });
  const execution = new Execution(flow, START, assert.fail);
  const attempt = (name: string): Promise<unknown> => execution.run({ name, key: name, attempt: 1, secrets: {} });
  const write = t.mock.method(process.stderr, 'write', () => true);

  await execution.advance([]);
  assert.deepEqual(await attempt('book'), { value: null });
  await setImmediate();
  const running = attempt('other');
  await (ready?.() ?? running);
  const { requests } = await execution.advance([{ name: 'book', atMs: 1, value: null }]);
  assert.equal(requests[0]?.name, 'undo-book');
  write.mock.restore();
  return write.mock.calls.map((call) => call.arguments[0]).join('');
}

test("a library's connection is named only while it waits for an answer", async (t) => {
  const { port } = await serve(t);
  const query = (next: string) => async (): Promise<void> => {
    const socket = inLibrary('db', connect as (port: number, host: string) => Socket, port, '127.0.0.1');
    socket.on('error', () => null);
    socket.write('GET / HTTP/1.1\r\nHost: a\r\n\r\n');
    await once(socket, 'data');
    socket.write(next);
  };
  assert.equal(await logAfter(t, query('')), '');
  assert.match(await logAfter(t, query('GET')), /`book` has left/);
});

test("a library's timer is named unless it belongs to a pool", async (t) => {
  const wait = (library: string) => (): void => {
    const timer = inLibrary(library, setInterval, () => null, 1e6);
    t.after(() => clearInterval(timer));
  };
  assert.equal(await logAfter(t, wait('pg-pool')), '');
  assert.match(await logAfter(t, wait('debounce')), /`book` has left/);
});

test('a connection of `fetch` that another step uses is not named', async (t) => {
  const { server, port } = await serve(t);
  const get = (path: string) => async () => (await fetch(`http://127.0.0.1:${port}${path}`)).text();
  assert.equal(await logAfter(t, get('/'), get('/slow'), () => once(server, 'request')), '');
});

test("a library's deferred call is named when the job ends or waits, but its upkeep is not", async (t) => {
  const defer = (library: string, set: (action: Action, ms: number) => NodeJS.Timeout): NodeJS.Timeout =>
    inLibrary(library, set, () => null, 1e6);
  const cases: [() => NodeJS.Timeout, number][] = [
    [() => defer('debounce', setTimeout), 1],
    [() => defer('cache', setTimeout).unref(), 0],
    [() => defer('pg-pool', setTimeout), 0],
    [() => defer('heartbeat', setInterval), 0],
    [runInThisContext('(function close() { return setTimeout(Date, 1e6); })', '/node_modules/ws/index.js'), 0],
  ];
  for (const [start, count] of cases) {
    for (const waits of [false, true]) {
      const flow = workflow('t/w', { version: '1.0.0' }, async (job) => {
        await job.step('book', () => t.after(clearTimeout.bind(null, start())));
        if (waits) await job.sleep('rest', '1d');
      });
      const execution = new Execution(flow, START, assert.fail);
      const write = t.mock.method(process.stderr, 'write', () => true);
      await execution.advance([]);
      await execution.run({ name: 'book', key: 'book', attempt: 1, secrets: {} });
      await execution.advance([{ name: 'book', atMs: 1, value: null }]);
      write.mock.restore();
      assert.equal(write.mock.callCount(), count, `${start}`);
    }
  }
});
