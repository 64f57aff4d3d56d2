// Packing a program, and installing its libraries.

import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { globSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { promisify } from 'node:util';
import { findImports } from '../src/robot/imports.ts';
import { pack } from '../src/robot/pack.ts';
import { describe } from '../src/runtime/traces.ts';
import { folderWith, Process } from './support/robot.ts';

const GREETER = { 'package.json': '{"name": "greeter", "version": "1.0.0"}', 'index.js': "exports.word = 'hello';" };
const MAIN = `import { workflow } from 'fleet-workflows'; import { word } from 'greeter';
  workflow('t/a', '1.0.0', () => word);`;

const below = (folder: string, files: object) =>
  Object.fromEntries(Object.entries(files).map(([name, text]) => [`${folder}/${name}`, text]));

test('imports are found in code, but not in texts and comments', () => {
  const code = `import a, { b as from } from "1"; export * from '2'; import '3';
    // import 'no'
    /* import 'no' */ const quote = /['"\`/]/, text = "import 'no'", half = a / 2; import('4'); a / 3;
    \`import 'no' \${{ a: await import(\`5\`) }.a} ' \${\`}\`}\`;
    if (a) /'/.test(b); import('6', { with: {} }); a.import('no'); Array.from('no'); import('no' + a);
    import(\`./\${a}.js\`);`;
  const found = findImports(code).map(({ specifier, line }) => `${specifier}@${line}`);
  assert.deepEqual(found, ['1@1', '2@1', '3@1', '4@3', '5@4', '6@5']);
});

test('a packed program has its modules and listed files, and none has run', async (t) => {
  const folder = folderWith({
    'main.mts': `\uFEFFimport type { T } from '../types.ts';\r\nimport { workflow } from 'fleet-workflows';\r
      import { text } from './lib/ä b.js'; import data from './data.json' with { type: 'json' };\r
      workflow('t/a', '1.0.0', () => [text, data]); const later = () => import('./later.ts');`,
    'lib/ä b.js': `import { readFileSync } from 'node:fs';
      export const text = readFileSync(import.meta.dirname + '/../texts/a.txt', 'utf8');`,
    'later.ts': "import './main.mts'; throw new Error('it ran');",
    'data.json': '\uFEFF[1]',
    'texts/a.txt': 'a\r\n',
    'main.test.ts': '',
    'package.json': '{"dependencies": {"fleet-workflows": "file:../x"}, "fleet": {"files": ["texts", "*/*.txt"]}}',
  });
  const { files } = await new Process(t).pack(join(folder, 'main.mts'));
  assert.deepEqual(Object.keys(files).sort(), ['data.json', 'later.ts', 'lib/ä b.js', 'main.mts', 'texts/a.txt']);
  const robot = new Process(t);
  await robot.load(files, { main: 'main.mts' });
  assert.deepEqual((await robot.start('a')).end, { value: ['a\r\n', [1]] });
});

test('packing refuses what a robot could not load', () => {
  const depends = { 'package.json': '{"dependencies": {"a": "1"}}', 'main.js': "import 'a';" };
  const linked = { '': { dependencies: { a: '1' } }, 'node_modules/a': { link: true } };
  const cases: [Record<string, string | Buffer>, RegExp][] = [
    [{ 'main.js': "\nimport '../a.js';" }, /outside the folder.*\(main.js:2\)/],
    [{ 'main.js': "import './a.js';", 'a.mts': '' }, /whole name of the file a.mts \(main.js:1\)/],
    [{ 'main.js': "import '@a/b/c';" }, /`@a\/b` is not in `dependencies`/],
    [{ 'main.js': Buffer.from('// é', 'latin1') }, /not UTF-8/],
    [{ ...depends, 'bun.lock': '' }, /cannot read bun.lock/],
    [{ ...depends, 'package-lock.json': '{}', 'yarn.lock': '' }, /has package-lock.json and yarn.lock/],
    [depends, /package-lock.json is missing/],
    [{ ...depends, 'package-lock.json': '{"packages": {}}' }, /does not match/],
    [{ ...depends, 'package-lock.json': JSON.stringify({ packages: linked }) }, /from a local path/],
    [{ 'package.json': '{"fleet": {"file": []}}' }, /no setting `file`/],
    [{ 'package.json': '{"fleet": {"files": ["a.txt"]}}' }, /matches no file/],
    [{ 'package.json': '{"fleet": {"files": ["../*"]}}' }, /outside the folder/],
  ];
  for (const [files, message] of cases) {
    const main = join(folderWith({ 'main.js': '', ...files }), 'main.js');
    assert.throws(
      () => pack(main, String),
      (error) => (assert.match(describe(error).detail, message), true),
    );
  }
});

test('concurrent processes install the locked libraries once', async (t) => {
  const archive = execFileSync('tar', ['-cz', 'package'], { cwd: folderWith(below('package', GREETER)) });
  let isAvailable = true;
  const server = createServer((_, response) => response.writeHead(isAvailable ? 200 : 404).end(archive));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const dependencies = { greeter: `http://127.0.0.1:${(server.address() as AddressInfo).port}/greeter.tgz` };
  const cwd = folderWith({
    'main.ts': MAIN,
    'package.json': JSON.stringify({ dependencies: { ...dependencies, 'fleet-workflows': 'file:own' } }),
    'own/package.json': '{"name": "fleet-workflows", "version": "0.0.1"}',
  });
  const options = ['install', '--package-lock-only', '--no-audit', '--no-update-notifier'];
  await promisify(execFile)('npm', options, { cwd, env: { PATH: process.env.PATH, HOME: folderWith({}) } });
  const { files } = await new Process(t).pack(join(cwd, 'main.ts'));
  assert.doesNotMatch(files['package.json'] + files['package-lock.json'], /fleet-workflows/);

  const home = folderWith({});
  const greet = async (): Promise<unknown> => {
    const robot = new Process(t, { home });
    const { error } = await robot.load(files);
    return error ?? (await robot.start('a')).end;
  };
  isAvailable = false;
  assert.match(JSON.stringify(await greet()), /`npm ci` cannot install.*404/);
  isAvailable = true;
  assert.deepEqual(await Promise.all([greet(), greet()]), [{ value: 'hello' }, { value: 'hello' }]);
  isAvailable = false;
  rmSync(join(home, '.npm'), { recursive: true });
  assert.deepEqual(await greet(), { value: 'hello' });
  const installed = globSync(join(home, '.cache/fleet-workflows/*/package.json'));
  assert.deepEqual(
    installed.map((path) => readFileSync(path, 'utf8')),
    [files['package.json']],
  );
});

test('an image has the libraries, but not this package', async (t) => {
  const installed = { 'fleet-workflows/index.js': "throw new Error('wrong copy')", ...below('greeter', GREETER) };
  const robot = new Process(t, { cwd: folderWith(below('node_modules', installed)) });
  const main = `import { workflow } from 'fleet-workflows'; import { fstatSync } from 'node:fs';
    fstatSync(2); const { word } = await import('greeter'); workflow('t/a', '1.0.0', () => word);`;
  await robot.load({ 'main.ts': main }, { installs: false });
  assert.deepEqual((await robot.start('a')).end, { value: 'hello' });
});
