// Warnings about variables that change before their step starts.

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Closures } from '../src/runtime/closures.ts';
import { Process } from './support/robot.ts';

/** The code of a workflow, and the variable that the warning about its step `a` names. */
const CASES: [string, string?][] = [
  ["let id; await job.map(['a', 'b'], async (n) => { id = n; await job.step(n, () => send(id)); })", 'id'],
  ["const rows = [1]; const a = job.step('a', () => send({ rows })); rows.length = 0; await a", 'rows'],
  ["const row = { id: 1 }; const a = job.step('a', () => (send ? row.id : 0)); row.id++; await a", 'row'],
  ["let n = 1; const flush = () => send(n); const a = job.step('a', () => flush()); n++; await a", 'n'],
  ["let n = 1; const a = job.step('a', () => (send ? send(n) : 0)); await job.sleep('s', '1s'); n++; await a", 'n'],
  ["const a = job.step('a', () => send(shared)); shared++; await a", 'shared'],
  ["const all = []; for (let n = 0; n < 2; n++) all.push(job.step('ab'[n], () => send(n))); await Promise.all(all)"],
  ["let n = 1; const a = job.step('a', (_, n) => send(n), { input: n }); (() => n++)(); await a"],
  ["const row = { id: 1, n: 0 }; const a = job.step('a', () => send(row.id)); row.n++; await a"],
  ["const rows = [1]; const n = 0; const a = job.step('a', () => send(rows[n])); rows.push(2); await a"],
  ["const row = { get n() { throw 1; } }; row.self = row; await job.step('a', () => void row)"],
  ["await job.step('a', () => shared++)"],
  ["await job.step('a', send.bind(null, 1))"],
  ["const a = job.step('a', () => send(later)); const later = 1; await a"],
  ["const rows = [1]; const a = job.step('a', () => send(rows[later])); const later = 0; await a"],
  ["let id; const a = job.step('a', () => send(id)); id = 1; await a", 'id'],
  ["const row = { n: 0 }; const a = job.step('a', () => send(row.note)); row.n++; await a"],
  ["const row = {}; const a = job.step('a', () => send(row.note)); row.note = 1; await a", 'row'],
  ["const rows = new (class extends Set { [Symbol.iterator]() { throw 1; } })(); await job.step('a', () => void rows)"],
  ["const rows = Object.defineProperty([], 0, { get() { throw 1; } }); await job.step('a', () => void rows)"],
  ["const day = Object.create(Date.prototype); await job.step('a', () => void day)"],
];

test('a variable that changes before an attempt is named', async (t) => {
  const robot = new Process(t);
  const workflows = CASES.map(([code], index) => `workflow('t/w${index}', '1.0.0', async (job) => { ${code}; });`);
  const header = "import { workflow } from 'fleet-workflows'; let shared = 0; const send = (value) => value;";
  await robot.load({ 'main.ts': [header, ...workflows].join('\n') });

  for (const [index, [code, variable]] of CASES.entries()) {
    await robot.start(`w${index}`);
    assert.equal((await robot.run('a')).error, undefined, code);
    await robot.advance({ name: 's', atMs: 1, value: null });
    await robot.run('a');
    const named = robot.logs.splice(0).map(({ text }) => /uses `(\w+)`, which has changed/.exec(text)?.[1]);
    assert.deepEqual(named, variable ? [variable] : [], code);
  }
});

test('a value that cannot be read does not fail the job', async (t) => {
  const robot = new Process(t);
  await robot.load({
    'main.ts': `import { workflow } from 'fleet-workflows';
      const link = Object.create(URL.prototype);
      workflow('t/link', '1.0.0', (job) => job.step('a', () => void link));`,
  });
  await robot.start('link');
  assert.equal((await robot.run('a')).error, undefined);
  assert.match(robot.logs[0].text, /cannot check/);
});

test('the keys of a large object are listed once', (t) => {
  const prices = Object.fromEntries(Array.from({ length: 2000 }, (_, id) => [`item-${id}`, id]));
  const keys = t.mock.method(Object, 'keys');
  const closures = new Closures();
  for (const name of ['a', 'b']) closures.noteRequest(name, () => prices[`item-${name}`]);
  closures.endTurn();
  assert.equal(keys.mock.calls.filter((call) => call.arguments[0] === prices).length, 1);
});
