// Projects as npm and `tsc` make them: their layout, their syntax and their libraries.

import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, globSync, readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { promisify } from 'node:util';
import { PROJECT_MARK } from '../src/robot/mark.ts';
import { pack } from '../src/robot/pack.ts';
import { folderWith, Process } from './support/robot.ts';
import { MODULES } from './support/tools.ts';

const IMPORT = "import { workflow } from 'fleet-workflows';";

/** Serves the library in `folder`, and returns its URL. */
async function publish(t: TestContext, folder: string): Promise<string> {
  const archive = execFileSync('tar', ['-c', '--exclude=*.ts', '--exclude=*.c?s', '.'], {
    cwd: folder,
    maxBuffer: 64 << 20,
  });
  const server = createServer((_, response) => response.end(archive));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}/library.tar`;
}

/** A home folder in which npm asks only the server of `url`. */
function homeFor(url: string, files = {}): string {
  const npmrc = `registry=${new URL(url).origin}\naudit=false\nupdate-notifier=false\nallow-remote=all`;
  return folderWith({ '.npmrc': npmrc, ...files });
}

function execute(cwd: string, HOME: string, program: string, ...options: string[]) {
  return promisify(execFile)(program, options, { cwd, env: { PATH: process.env.PATH, HOME } });
}

test('a project of `npm init` with Zod runs as it is', async (t) => {
  const folder = folderWith({
    'shop/src/flows/order.ts': `${IMPORT} import { z } from 'zod'; import { Size } from '../size.js'; import '../lib';
      const input = z.object({ size: z.enum(Size).default(Size.Large) });
      workflow('t/a', { version: '1.0.0', input }, (job, { size }) => job.sleep(size, '1s'));`,
    'shop/src/size.ts': "export enum Size { Small = 'small', Large = 'large' }",
    'shop/src/size.js': "throw new Error('outdated');",
    'shop/src/lib/index.ts': '',
  });
  const project = join(folder, 'shop');
  const zod = await publish(t, join(MODULES, 'zod'));
  const home = homeFor(zod);
  await execute(project, home, 'npm', 'init', '--yes');
  await execute(project, home, 'npm', 'install', '--package-lock-only', zod);
  await execute(project, home, join(MODULES, '.bin/tsc'), '--init');

  const { files, main } = await new Process(t).pack(join(project, 'src/flows/order.ts'));
  const robot = new Process(t, { home });
  assert.equal((await robot.load(files, { main })).error, undefined);
  const [{ name, at }] = (await robot.start('a')).requests;
  assert.deepEqual([name, at], ['large', 'src/flows/order.ts:3']);
});

test('a program joins the project above it only if it needs it', () => {
  const namesWith = (manifest: object, main: string): string[] => {
    const files = {
      'package.json': JSON.stringify(manifest),
      'src/a.ts': main,
      'src/b.ts': '',
      'c.ts': '',
      'c.js': '',
    };
    return Object.keys(pack(join(folderWith(files), 'src/a.ts'), String).files);
  };
  assert.deepEqual(namesWith({ dependencies: { unused: '1' } }, "import './b.ts';"), ['a.ts', 'b.ts']);
  assert.deepEqual(namesWith({}, "import '../c.js';"), ['src/a.ts', 'c.ts', PROJECT_MARK]);
  assert.deepEqual(namesWith({ fleet: { image: 'own' } }, ''), ['a.ts']);
  assert.deepEqual(namesWith({ fleet: { project: true } }, ''), ['src/a.ts', PROJECT_MARK]);
  assert.throws(() => namesWith({ fleet: { files: ['c.js'] } }, "import '../c.js';"), /both c.js and c.ts/);
});

test('enums have the values of `tsc`, and keep their lines', async (t) => {
  const enums = `const a = 8, half = a! / 2, text = '/ enum Text { a }', schema = { enum: { a } };
    enum Empty {} enum Plain { a, b = -5, c, default, 'x-y', Plain, name, value, }
    const enum Flags {\r
      a = 1 << 1, // }, a comment
      'b' = a << 1, both = (a | Flags.b), next, same = b // at the end
    }
    enum Mixed { ä = '},{', b = \`\${ä},\${1}\`, c = Math.max(1, [2, 3].length as number), d = Plain.default, e = ä }
    [1].map(String);
    declare enum Ambient { a }
    function local() { enum Plain { z = 0.5, y } return Plain; }
    const all = [half, text, schema, Empty, Plain, Flags.both, Flags.next, Flags.same, Mixed, local()];`;
  const folder = folderWith({ 'enums.ts': enums });
  await execute(folder, folder, join(MODULES, '.bin/tsc'), '--noCheck', 'enums.ts');
  const expected = new Function(`${readFileSync(join(folder, 'enums.js'), 'utf8')}; return all;`)();

  const robot = new Process(t);
  const main = `${IMPORT} ${enums}\nworkflow('t/a', '1.0.0', (job) => job.emit('e', { type: 'e', data: all }));`;
  assert.equal((await robot.load({ 'main.ts': main })).error, undefined);
  const [{ data, at }] = (await robot.start('a')).requests;
  assert.deepEqual([data, at], [expected, 'main.ts:12']);
});

test('libraries are installed as by npm, and old ones are removed', async (t) => {
  const library = (manifest: object, files = {}): Promise<string> =>
    publish(t, folderWith({ 'package.json': JSON.stringify({ version: '1.0.0', ...manifest }), ...files }));
  const tool = await library(
    { name: 'tool', bin: 'tool.js', scripts: { postinstall: 'echo 42 > built.json' }, peerDependencies: { peer: '1' } },
    { 'tool.js': "#!/usr/bin/env node\nconsole.log(require('./built.json'));" },
  );
  const optionalDependencies = { foreign: await library({ name: 'foreign', os: ['aix'] }) };
  const manifest = { dependencies: { tool }, optionalDependencies, allowScripts: { [tool]: true } };
  const project = folderWith({
    'package.json': JSON.stringify({ ...manifest, fleet: { project: true } }),
    '.npmrc': '//127.0.0.1/:_authToken=private\r\nlegacy-peer-deps = true ; private\r\n',
    'main.ts': `${IMPORT} import { execSync } from 'node:child_process';
      workflow('t/a', '1.0.0', (job) => job.step('s', () => Number(execSync('tool'))));`,
  });
  await execute(project, homeFor(tool), 'npm', 'install', '--package-lock-only');
  const { files } = pack(join(project, 'main.ts'), String);
  assert.doesNotMatch(JSON.stringify(files), /private/);
  assert.deepEqual(JSON.parse(files['package.json']).allowScripts, { [tool]: true });

  const cached = ['package-lock.json', 'package-lock.json', 'package-lock.json', 'fleet-requirements.txt'].map(
    (name, index) => `.cache/fleet-workflows/${String(index).repeat(64)}/${name}`,
  );
  const days = Array.from({ length: 40 }, (_, day) => `.cache/fleet-workflows/days/${day}`);
  const home = homeFor(tool, Object.fromEntries([...cached, ...days].map((name) => [name, ''])));
  const [old, recent, released, python] = cached.map((name) => dirname(join(home, name)));
  for (const folder of [old, recent, python]) writeFileSync(`${folder}.used`, folder === recent ? '20' : '1');
  for (const path of [recent, `${recent}.used`, released]) utimesSync(path, 0, 0);

  const robot = new Process(t, { home });
  assert.equal((await robot.load(files)).error, undefined);
  await robot.start('a');
  assert.equal((await robot.run('s')).value, 42);
  assert.deepEqual([old, recent, released, python].map(existsSync), [false, true, true, true]);

  const installed = dirname(globSync(join(home, '.cache/fleet-workflows/*/package.json'))[0]);
  writeFileSync(`${installed}.used`, '1');
  await new Process(t, { home }).load(files);
  assert.ok(Number(readFileSync(`${installed}.used`, 'utf8')) > 40);
});

test('a program of an earlier release keeps its files, and the commands of the machine', async (t) => {
  const library = { 'package.json': '{"name": "uname", "version": "1.0.0", "bin": "run"}', run: '#!/bin/sh\necho own' };
  const dependencies = { uname: await publish(t, folderWith(library)) };
  const project = folderWith({
    'package.json': JSON.stringify({ dependencies, allowScripts: {}, patchedDependencies: {} }),
    '.npmrc': 'fund=false',
    'main.ts': `${IMPORT} import { execSync } from 'node:child_process'; import './x.js';
      workflow('t/a', '1.0.0', (job) => job.step('s', () => String(execSync('uname'))));`,
    'x.js': '',
  });
  const home = homeFor(dependencies.uname);
  await execute(project, home, 'npm', 'install', '--package-lock-only');
  const { files } = pack(join(project, 'main.ts'), String);
  assert.deepEqual(Object.keys(files), ['main.ts', 'x.js', 'package.json', 'package-lock.json']);
  assert.equal(files['package.json'], JSON.stringify({ type: 'module', dependencies }));

  const robot = new Process(t, { home });
  await robot.load(files);
  await robot.start('a');
  assert.equal((await robot.run('s')).value, String(execFileSync('uname')));
});

test('a source is packed in place of its JavaScript, which may be older', () => {
  const folder = folderWith({ 'main.ts': "import './x.js'; import './y.js';", 'x.js': '', 'x.ts': '', 'y.js': '' });
  assert.deepEqual(Object.keys(pack(join(folder, 'main.ts'), String).files), ['main.ts', 'x.ts', 'y.js', PROJECT_MARK]);
});

test('the settings of npm apply without `fleet.project`', () => {
  const dependencies = { a: '1' };
  const installed = (manifest: object, npmrc = 'fund=false'): Record<string, unknown> => {
    const folder = folderWith({
      'main.ts': "import 'a';",
      '.npmrc': npmrc,
      'package.json': JSON.stringify(manifest),
      'package-lock.json': JSON.stringify({ packages: { '': { dependencies } } }),
    });
    return JSON.parse(pack(join(folder, 'main.ts'), String).files['package.json']);
  };
  assert.deepEqual(installed({ dependencies, allowScripts: { a: true } }).allowScripts, { a: true });
  assert.deepEqual(installed({ optionalDependencies: dependencies }).optionalDependencies, dependencies);
  assert.equal(installed({ dependencies }, 'legacy-peer-deps=true').npmrc, 'legacy-peer-deps=true');
  assert.throws(() => installed({ dependencies, patchedDependencies: { a: 'a.patch' } }), /patch of `a`.*image/);
});
