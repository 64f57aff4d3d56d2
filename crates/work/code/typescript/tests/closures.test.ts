// Warnings about variables that change before their step starts.

import assert from 'node:assert/strict';
import { test } from 'node:test';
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
