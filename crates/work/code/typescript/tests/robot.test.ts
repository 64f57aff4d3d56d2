// The process of a robot, over its protocol.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { existsSync, globSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import * as client from '../src/client/index.ts';
import { folderWith, Process } from './support/robot.ts';

const IMPORT = "import { workflow } from 'fleet-workflows';";

/** A process with a workflow for each of `bodies`. The first one begins in line 2. */
async function loaded(t: TestContext, bodies: Record<string, string>): Promise<Process> {
  const lines = Object.entries(bodies).map(
    ([name, body]) => `workflow('t/${name}', '1.0.0', async (job) => {${body}});`,
  );
  const robot = new Process(t);
  const reply = await robot.load({ 'main.ts': [IMPORT, ...lines].join('\n') });
  assert.equal(reply.type, 'loaded', JSON.stringify(reply));
  return robot;
}

test('a job continues with the stored result, and the next job starts afresh', async (t) => {
  const robot = await loaded(t, {
    a: "return await job.step('one', (step, n) => [step.idempotencyKey, n], {input: 7})",
  });
  const requests = [{ name: 'one', at: 'main.ts:2', kind: 'step', input: 7 }];
  for (const value of ['first', 'second']) {
    assert.deepEqual(await robot.start('a'), { type: 'turn', requests });
    assert.deepEqual((await robot.run('one')).value, ['key', 7]);
    assert.deepEqual((await robot.advance({ name: 'one', atMs: 1, value })).end, { value });
  }
});

test('the order of results decides a race, live and in a replay', async (t) => {
  const robot = await loaded(t, {
    race: `const slow = async () => { await job.step('b', () => 0); for (let i = 0; i < 50; i++) await i; return 'b'; };
      const winner = await Promise.race([job.step('a', () => 0), slow()]);
      return [winner, job.now().getTime()];`,
  });
  const results = [
    { name: 'b', atMs: 5, value: 0 },
    { name: 'a', atMs: 9, value: 'a' },
  ];
  await robot.start('race');
  assert.deepEqual((await robot.advance(results[0])).end, { value: ['b', 5] });
  assert.deepEqual((await robot.start('race', results)).end, { value: ['b', 5] });
});

test('the clock follows only the results that the code has used', async (t) => {
  const robot = await loaded(t, {
    a: `const late = job.sleep('late', '1s'); await job.sleep('early', '1s');
      return [+job.now(), await late, +job.now()];`,
  });
  const results = [
    { name: 'late', atMs: 9 },
    { name: 'early', atMs: 5 },
  ];
  assert.deepEqual((await robot.start('a', results)).end, { value: [5, null, 9] });
});

test('output reaches its step, and child processes cannot touch the protocol', async (t) => {
  const robot = await loaded(t, {
    a: `console.log('in the workflow');
      await job.step('noisy', async () => {
        process.stdout.write('in ');
        console.log('parts');
        process.stderr.write('unfinished');
        const { spawnSync } = await import('node:child_process');
        spawnSync('sh', ['-c', 'echo from a child; head -c 1'], { stdio: 'inherit' });
        return 'é'.repeat(500_000);
      })`,
  });
  await robot.start('a');
  assert.equal((await robot.run('noisy')).value, 'é'.repeat(500_000));
  assert.equal(await robot.errorLine(), 'from a child');
  const logs = robot.logs.map(({ step, text }) => [step, text]);
  assert.deepEqual(logs, [
    [undefined, 'in the workflow\n'],
    ['noisy', 'in parts\n'],
    ['noisy', 'unfinished\n'],
  ]);
});

test('a result lists the secrets that the process has read', async (t) => {
  const robot = await loaded(t, {
    a: `await Promise.all([
      job.step('two', ({ secret }) => secret('erp', 'token') + secret('pin')), job.step('none', () => 1)])`,
  });
  const secrets = { erp: { user: 'ada', token: 'abc' }, pin: '123', unused: 'x' };
  await robot.start('a');
  const read = [['erp', 'token'], ['pin']];
  assert.deepEqual(await robot.run('two', secrets), { type: 'ran', name: 'two', value: 'abc123', read });
  assert.deepEqual(await robot.run('none', secrets), { type: 'ran', name: 'none', value: 1, read });
  await robot.start('a');
  assert.deepEqual((await robot.run('none', { pin: '123' })).read, [['pin']]);
});

test('a long error is not cut inside a secret, because the robot could not mask the rest', async (t) => {
  const robot = await loaded(t, {
    a: "await job.step('a', (step) => { throw new Error(`${step.secret('key')} `.repeat(999)) })",
  });
  await robot.start('a');
  const key = 'Q'.repeat(50);
  const { detail } = (await robot.run('a', { key })).error;
  assert.match(detail.replaceAll(key, '***'), /^\*\*\* [^Q]+$/);
});

test('the last turn tells whether a program was started', async (t) => {
  // `cat` runs until its input ends, at the latest with its parent.
  const cases: [string, true | undefined][] = [
    ["spawn('cat')", true],
    ["spawn('cat').unref()", true],
    ["await new Promise((resolve) => spawn('true').on('exit', resolve))", true],
    ["spawnSync('true')", true],
    ['', undefined],
  ];
  for (const [code, expected] of cases) {
    const robot = await loaded(t, {
      a: `await job.step('a', async () => { const { spawn, spawnSync } = await import('node:child_process'); ${code}; });
        await job.sleep('b', '1s');`,
    });
    await robot.start('a');
    assert.equal((await robot.run('a')).value, null);
    assert.equal((await robot.advance({ name: 'a', atMs: 1 })).hasChildren, undefined);
    const { end, hasChildren } = await robot.advance({ name: 'b', atMs: 2 });
    assert.deepEqual([end, hasChildren], [{ value: null }, expected], code);
  }
});

test('a released job does not go on, and tells whether it has left work behind', async (t) => {
  const cases = {
    '': false,
    'setInterval(() => {}, 1).unref()': true,
    'void (async () => await new Promise(() => {}))()': true,
  };
  for (const [code, hasChildren] of Object.entries(cases)) {
    const robot = await loaded(t, {
      a: `await job.step('a', () => { ${code}; }, { timeout: '100ms' });
        try { await job.sleep('b', '1h'); } finally { console.log('ended'); }`,
    });
    await robot.start('a');
    await robot.run('a');
    await robot.advance({ name: 'a', atMs: 1 });
    robot.logs.length = 0;
    assert.deepEqual(await robot.ask({ type: 'release' }), { type: 'released', hasChildren });

    const resumed = await robot.start('a', ['a', 'b'].map((name) => ({ name, atMs: 1 })));
    assert.deepEqual([resumed.end, robot.logs.map(({ text }) => text)], [{ value: null }, ['ended\n']]);
  }
});

test('the turn of a cleanup tells whether a step has started a program', async (t) => {
  for (const code of ["spawnSync('true')", '']) {
    const robot = new Process(t);
    await robot.load({
      'main.ts': `${IMPORT} import { spawnSync } from 'node:child_process';
        workflow('t/a', { version: '1.0.0', cleanup: '1m' }, async (job) => {
          await job.step('a', () => { ${code}; });
          await job.cleanup.step('b', () => {});
        });`,
    });
    await robot.start('a');
    await robot.run('a');
    assert.equal((await robot.advance({ name: 'a', atMs: 1 })).hasStartedPrograms, code ? true : undefined);
  }
});

test('a process with leftover callbacks serves no later job', async (t) => {
  const server = createServer((_, response) => response.end('a')).listen(0, '127.0.0.1');
  t.after(() => server.close());
  await once(server, 'listening');
  const ordinary = `const url = 'http://127.0.0.1:${(server.address() as AddressInfo).port}';
    await (await fetch(url, { signal: AbortSignal.timeout(1e6) })).text();
    await fetch(url);
    const { get } = await import('node:http');
    await new Promise((resolve) => get(url, (response) => response.resume().on('end', resolve)));
    const { readFile } = await import('node:fs/promises');
    await Promise.allSettled([readFile(import.meta.filename), readFile('missing')])`;
  const pool = `const { connect } = await import('node:net');
    const { runInThisContext } = await import('node:vm');
    const open = runInThisContext('(dial, ...to) => (setInterval(() => {}, 1e6), dial(...to))', '/node_modules/a');
    await new Promise((resolve) => open(connect, ${(server.address() as AddressInfo).port}, '127.0.0.1', resolve))`;
  const cases: [string, true | undefined][] = [
    ['const again = () => setTimeout(again, 1); again()', true],
    ['setInterval(() => {}, 1).unref()', true],
    [ordinary, undefined],
    [pool, undefined],
  ];
  for (const [code, isSpent] of cases) {
    const robot = await loaded(t, { a: `await job.step('a', async () => { ${code}; })` });
    await robot.start('a');
    assert.equal((await robot.run('a')).value, null);
    const { hasChildren } = await robot.advance({ name: 'a', atMs: 1 });
    assert.deepEqual([hasChildren, robot.logs], [isSpent, []], code);
  }
});

test('a job does not inherit the working directory of the previous one', async (t) => {
  const robot = await loaded(t, { a: "await job.step('a', () => [process.cwd(), process.chdir('..')][0])" });
  await robot.start('a');
  const { value } = await robot.run('a');
  await robot.start('a');
  assert.equal((await robot.run('a')).value, value);
});

test('errors have the frames of the user, and their causes', async (t) => {
  const robot = await loaded(t, {
    a: `class Missing extends Error {}
      function find(): never { throw new Missing('no customer', { cause: 'closed' }); }
      await job.step('find', () => find())`,
    long: "await job.step('long', () => { throw new Error('é'.repeat(99_999)) })",
  });
  await robot.start('a');
  const trace =
    /^no customer \(main.ts:3\)\n\nMissing: no customer\n +at find \(main.ts:3:\d+\)\n +at main.ts:4:\d+\nCaused/;
  const { error } = await robot.run('find');
  assert.equal(error.title, 'Missing');
  assert.match(error.detail, trace);
  const { end } = await robot.advance({ name: 'find', atMs: 1, error: { type: 'x', status: 500, ...error } });
  assert.equal(end?.error.step, 'find');
  assert.match(end.error.detail, /\n +at .*main.ts:4:/);

  await robot.start('long');
  const { detail } = (await robot.run('long')).error;
  assert.ok(Buffer.byteLength(detail) <= 12 << 10);
  assert.match(detail, /^[^\n]+\(main.ts:5\)\n[^]+at main.ts:5:\d+$/);
});

test('mistakes of a workflow fail it with their line', async (t) => {
  const mistakes: [string, RegExp][] = [
    ["job.step('a', () => 1)", /without waiting for step `a`; add `await`/],
    ["job.sleep('a', '3d')", /without waiting for step `a`; add `await`/],
    ["job.listen('a', { type: 'paid' })", /without waiting for step `a`; add `await`/],
    ["[1].forEach(async () => { await job.step('a', () => 1) })", /without waiting for step `a`.*forEach/],
    ["return { a: job.step('a', () => 1) }", /at `.a`: it is a promise/],
    ['await new Promise((resolve) => setTimeout(resolve, 1))', /timer or I\/O outside a step/],
    ["await Promise.race([job.sleep('a', '1d'), process.getBuiltinModule('fs').promises.stat('.')])", /timer or I\/O/],
    ["await fetch('data:,a')", /timer or I\/O/],
    ["job.listen('a', { type: 'a' }); await new Promise(() => {})", /a promise that is not a step/],
    ["Promise.reject(new Error('lost')); return 1", /^lost/],
    ['process.exit(0)', /process.exit\(\)/],
    ["await job.call('a', 'b.c', { url: `x${job.secret('key')}` })", /only a reference/],
    ["await job.emit('a', { type: 'a', data: job.secret('key') })", /only a reference/],
    ["await job.step('a', () => 1, { retry: 3 })", /no setting `retry`/],
    ["await job.step('a', () => 1, { timeout: 30 })", /`timeout` must be a duration/],
    ["await job.step('a', Promise.resolve(1))", /needs a name and a function/],
    ["await job.step('a', function* () {})", /generator/],
    ["await job.approve('a', { approvers: undefined })", /`approvers` must be a text/],
    ["await job.listen('a', { type: 'a', subject: undefined })", /`subject` must be a text/],
  ];
  const robot = await loaded(t, Object.fromEntries(mistakes.map(([body], index) => [index, body])));
  for (const [index, [body, message]] of mistakes.entries()) {
    const [summary] = (await robot.start(`${index}`)).end?.error?.detail.split('\n') ?? [`no error in ${body}`];
    assert.match(summary, message);
    assert.ok(summary.endsWith(`(main.ts:${index + 2})`), summary);
  }
});

test('mistakes of a step fail it without a retry', async (t) => {
  const mistakes: [string, RegExp][] = [
    ["job.sleep('b', '1s')", /step `a` uses `job`/],
    ['process.exit(1)', /process.exit\(\)/],
    ["void Promise.reject(new Error('lost'))", /^lost/],
    ["new Promise(() => setImmediate(() => { throw new Error('in a callback') }))", /^in a callback/],
    ['({ rows: [new Map()] })', /^the function has run.*result of step `a` at `.rows\[0\]`: JSON has no Map/],
    ["({ toJSON() { throw new Error('no form') } })", /^the function has run.*no form/],
    ['Object.assign([], { total: 3 })', /the array has the member `total`/],
  ];
  const bodies = mistakes.map(([code], index) => [index, `await job.step('a', () => ${code})`]);
  const robot = await loaded(t, Object.fromEntries(bodies));
  for (const [index, [, message]] of mistakes.entries()) {
    await robot.start(`${index}`);
    const { error } = await robot.run('a');
    assert.match(error.detail, message);
    assert.ok(error.final && error.detail.includes(`(main.ts:${index + 2})\n`), JSON.stringify(error));
  }
});

test('an error in a callback of a finished step ends the waiting step and the job', async (t) => {
  const robot = await loaded(t, {
    a: `const { promise, resolve } = Promise.withResolvers();
      await job.step('connect', () => void promise.then(() => { throw new Error('late'); }), { timeout: '1ms' });
      await job.step('query', () => new Promise(() => resolve())).catch(() => {});`,
  });
  await robot.start('a');
  await robot.run('connect');
  await robot.advance({ name: 'connect', atMs: 1, value: null });
  const { error } = await robot.run('query');
  const { end } = await robot.advance({ name: 'query', atMs: 2, error: { type: 'x', status: 500, ...error } });
  assert.match(end?.error.detail ?? '', /^late \(main.ts:3\)/);
});

test('a workflow may import a module and hash while it runs', async (t) => {
  const robot = new Process(t);
  const main = `${IMPORT} import { randomBytes } from 'node:crypto';
    workflow('t/a', '1.0.0', async () => [(await import('./b.js')).b, randomBytes(2).length, typeof require]);`;
  await robot.load({ 'main.ts': main, 'b.js': 'export const b = 1;', 'package.json': '{"type": "commonjs"}' });
  assert.deepEqual((await robot.start('a')).end, { value: [1, 2, 'undefined'] });
});

test('a module gets each export of the client if it asks', async (t) => {
  const names = Object.keys(client);
  const files = Object.fromEntries(
    names.map((name, index) => [`${index}.js`, `import { ${name} } from 'fleet-workflows';`]),
  );
  const imports = Object.keys(files).map((path) => `import './${path}';`);
  const main = `${imports.join('')} ${IMPORT} workflow('t/a', '1.0.0', () => 1);`;
  assert.equal((await new Process(t).load({ ...files, 'main.ts': main })).error, undefined);
});

test('an incoming integer is never rounded', async (t) => {
  const robot = await loaded(t, { a: "return job.call('a', 'sql.query')" });
  const end = async (value: string) => {
    await robot.start('a');
    return (await robot.ask(`{"type":"advance","results":[{"name":"a","atMs":1,"value":${value}}]}`)).end;
  };
  assert.match((await end('{"id":9007199254740993}'))?.error.detail ?? '', /at `.id`: .* 9007199254740993 exactly/);
  assert.deepEqual(await end('[9007199254740991,":9007199254740993"]'), { value: [2 ** 53 - 1, ':9007199254740993'] });
});

test('a program that cannot be loaded fails with its line', async (t) => {
  const cases: [Record<string, string>, RegExp][] = [
    [{ 'main.ts': 'enum A { b }\nnamespace B { export let c; }' }, /namespace .* not supported.*\(main.ts:2\)/],
    [{ 'main.ts': 'enum A { b }\nenum A { c = 1 }' }, /already been declared \(main.ts:2\)/],
    [{ 'main.ts': "import './b.mjs';", 'b.mjs': 'let a;\n\nlet a;' }, /already been declared \(b.mjs:3\)/],
    [{ 'main.ts': "\nimport { Duration } from 'fleet-workflows';" }, /`import type` \(main.ts:2\)/],
    [{ 'main.ts': "\nimport 'absent';" }, /Cannot find package 'absent'.*\(main.ts:2\)/],
    [{ 'main.ts': '\nnull.a;' }, /^Cannot read.*\(main.ts:2\)/],
    [{ 'main.ts': "Promise.reject(new Error('lost'));" }, /^lost \(main.ts:1\)/],
    [{ 'main.ts': '' }, /defines no workflow/],
    [{ 'main.ts': IMPORT + "\nworkflow('t/a', '1.0.0', () => 1);".repeat(2) }, /twice: at main.ts:2 and at main.ts:3/],
  ];
  for (const [files, message] of cases) assert.match((await new Process(t).load(files)).error.detail, message);
});

test('an old Node.js is refused', async (t) => {
  const before = "Object.defineProperty(process.versions, 'node', { value: '22.17.1' });";
  assert.match((await new Process(t, { before }).load({})).error.detail, /need Node.js 26/);
});

test('stripped sources are cached without the client, and a cut entry is replaced', async (t) => {
  const home = folderWith({});
  const files = { 'main.ts': `${IMPORT} workflow('t/a', { version: '1.0.0', tags: ['x'] }, () => 1);` };
  const workflows = [{ name: 't/a', version: '1.0.0', settings: { tags: ['x'] } }];
  assert.deepEqual((await new Process(t, { home }).load(files)).workflows, workflows);
  const entries = globSync(join(home, '.cache/fleet-workflows/stripped/*'));
  assert.doesNotMatch(entries.map((path) => readFileSync(path, 'utf8')).join(), /class Client\b|tools\/list/);
  const before = "require('module').stripTypeScriptTypes = null;";
  assert.deepEqual((await new Process(t, { home, before }).load(files)).workflows, workflows);
  entries.forEach((path) => writeFileSync(path, readFileSync(path).subarray(0, 20)));
  assert.deepEqual((await new Process(t, { home }).load(files)).workflows, workflows);
  assert.deepEqual((await new Process(t, { home: '/dev/null' }).load(files)).workflows, workflows);
});

test('a new stripped source removes the old ones from the cache', async (t) => {
  const names = ['old', 'old.0.5', 'recent'].map((name) => `.cache/fleet-workflows/stripped/${name}`);
  const home = folderWith(Object.fromEntries(names.map((name) => [name, ''])));
  const paths = names.map((name) => join(home, name));
  for (const path of paths.slice(0, 2)) utimesSync(path, 0, 0);

  await new Process(t, { home }).load({ 'main.ts': `${IMPORT} workflow('t/a', '1.0.0', () => 1);` });
  assert.deepEqual(paths.map(existsSync), [false, false, true]);
});

test('exit hooks run when the input ends', async (t) => {
  const robot = new Process(t);
  const main = `import { workflow } from 'fleet-workflows'; import { writeSync } from 'node:fs';
    let state = 'lost';
    process.on('beforeExit', () => setImmediate(() => (state = 'flushed')));
    process.on('exit', () => writeSync(2, state + '\\n'));
    setInterval(() => {}, 1e6);
    workflow('t/a', '1.0.0', () => null);`;
  await robot.load({ 'main.ts': main });
  robot.closeInput();
  assert.equal(await robot.errorLine(), 'flushed');
});

test('the exit status tells whether a hook has failed or was cut off', async (t) => {
  const hooks = [
    ['beforeExit', '() => void setImmediate(() => {})', '0'],
    ['beforeExit', '() => process.exit(0)', '0'],
    ['beforeExit', 'async () => JSON.parse("secret")', '70'],
    ['exit', '() => JSON.parse("secret")', '70'],
    ['beforeExit', '() => new Promise(() => {})', '71'],
    ['beforeExit', '() => void setTimeout(() => {}, 1e6)', '71'],
  ];
  const before = `{ const end = process.reallyExit, { writeSync } = require('node:fs');
    process.reallyExit = (status) => (writeSync(2, status + '\\n'), end(status)); }`;
  const check = async ([event, hook, status]: string[]): Promise<void> => {
    const robot = new Process(t, { before });
    const main = `import { workflow } from 'fleet-workflows';
      process.on('${event}', ${hook});
      setInterval(() => {}, 1e6);
      workflow('t/a', '1.0.0', () => null);`;
    await robot.load({ 'main.ts': main });
    robot.closeInput();
    assert.equal(await robot.errorLine(), status, hook);
  };
  await Promise.all(hooks.map(check));
});

test('a step waits for its writes to an open file', async (t) => {
  const robot = new Process(t);
  const path = join(folderWith({}), 'rows');
  const main = `import { workflow } from 'fleet-workflows'; import fs from 'node:fs';
    const write = (...parameters) => setTimeout(fs.write, 100, ...parameters);
    const rows = fs.createWriteStream(${JSON.stringify(path)}, { fs: { ...fs, write } });
    workflow('t/a', '1.0.0', (job) => job.step('book', () => rows.write('row')));`;
  await robot.load({ 'main.ts': main });
  await robot.start('a');
  await robot.run('book');
  assert.deepEqual([readFileSync(path, 'utf8'), robot.logs], ['row', []]);
});
