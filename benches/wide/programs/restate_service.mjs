// The service of Restate for all rows except `python.*`: `node restate_service.mjs PORT`.
//
// `WIDE_NPM_DIR` is the folder in which the SDK is installed.

import { exec } from 'node:child_process';
import { once } from 'node:events';
import { stat } from 'node:fs/promises';
import http from 'node:http';
import http2 from 'node:http2';
import { createRequire } from 'node:module';
import { DatabaseSync } from 'node:sqlite';
import { json } from 'node:stream/consumers';
import { promisify } from 'node:util';

const restate = createRequire(`${process.env.WIDE_NPM_DIR}/`)('@restatedev/restate-sdk');
const runShell = promisify(exec);

// Well below the sleep of `park`, so that Restate suspends the invocation and replays it, like a parked job.
const SUSPEND_AFTER_MS = 300;

/**
 * The parts of the SDK's context that the handlers use.
 *
 * @typedef {object} Context
 * @property {<T>(name: string, step: () => T | Promise<T>) => Promise<T>} run
 * @property {(milliseconds: number) => Promise<void>} sleep
 * @property {(key: string) => Promise<number>} get
 * @property {(key: string, value: number) => void} set
 * @property {(object: unknown, key: string) => Register} objectClient
 *
 * @typedef {{read: () => Promise<number>, write: (value: number) => Promise<void>}} Register
 * @typedef {{count: number, start: number, url: string, path: string, sql: string, command: string}} Order
 * @typedef {(context: Context, order: Order) => Promise<unknown>} Handler
 */

/**
 * A handler that runs a durable step `order.count` times, and returns its last result.
 *
 * @param {(order: Order) => unknown} step
 * @returns {Handler}
 */
function repeating(step) {
  return async (context, order) => {
    let result;
    for (let position = 0; position < order.count; position++) {
      result = await context.run(`step${position}`, () => step(order));
    }
    return result;
  };
}

/** @param {Order} order */
function queryFirstRow({ path, sql }) {
  using database = new DatabaseSync(path);
  return database.prepare(sql).get();
}

/**
 * Uses `node:http`, because `fetch` takes longer.
 *
 * @param {string} url
 */
async function getJson(url) {
  const [response] = await once(http.get(url), 'response');
  return /** @type {{number: number}} */ (await json(response));
}

/** @type {Handler} */
async function steps(context, { count }) {
  let total = 0;
  for (let position = 0; position < count; position++) {
    total = await context.run(`step${position}`, () => total + position);
  }
  return total;
}

/** @type {Handler} */
async function park(context, { start }) {
  const total = await context.run('first', () => start + 10);
  await context.sleep(1000);
  return await context.run('second', () => total + 100);
}

/**
 * The journal gets each whole response, as in Fleet.
 *
 * @type {Handler}
 */
async function calls(context, { count, url }) {
  let total = 0;
  for (let position = 0; position < count; position++) {
    const response = await context.run(`step${position}`, () => getJson(`${url}${position}`));
    total += response.number;
  }
  return total;
}

// Only an object has state that several invocations share.
const register = restate.object({
  name: 'Register',
  handlers: {
    read: (/** @type {Context} */ context) => context.get('value'),
    write: async (/** @type {Context} */ context, /** @type {number} */ value) => context.set('value', value),
  },
});

/** @type {Handler} */
async function state(context, { count }) {
  const latest = context.objectClient(register, 'latest');
  let value;
  for (let position = 0; position < count; position++) {
    await latest.write(position);
    value = await latest.read();
  }
  return value;
}

/** @type {(context: Context, body: {items: unknown[]}) => Promise<unknown>} */
const receive = async (_context, body) => ({ items: body.items.length });

const wide = restate.service({
  name: 'Wide',
  handlers: {
    steps,
    calls,
    state,
    receive,
    park: restate.createServiceHandler({ inactivityTimeout: SUSPEND_AFTER_MS }, park),
    fileSize: repeating(async ({ path }) => (await stat(path)).size),
    query: repeating(queryFirstRow),
    shell: repeating(async ({ command }) => (await runShell(command)).stdout),
  },
});

const handler = restate.createEndpointHandler({ services: [wide, register] });
http2.createServer(handler).listen(Number(process.argv[2]), '127.0.0.1');
