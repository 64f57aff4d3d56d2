// The files of a project that go along, those that stay, and those that need a decision.

import assert from 'node:assert/strict';
import { chmodSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { PROJECT_MARK } from '../src/robot/mark.ts';
import { pack } from '../src/robot/pack.ts';
import { mainWith, projectWith, resultOnRobot } from './support/robot.ts';

const READER = "import fs from 'node:fs';";
const ORDINARY = {
  'package.json': { scripts: { test: 'node --test' } },
  'tsconfig.json': { compilerOptions: { outDir: 'lib' } },
  '.gitignore': 'node_modules\n/lib\ndist/\n*.log',
  '.git/HEAD': '',
  '.env.example': '',
  'README.md': '',
  'npm-debug.log': '',
  'node_modules/a/index.js': '',
  'dist/a.json': '',
  'lib/a.json': '',
  'tests/a.json': '',
  'src/a.test.ts': '',
};

const namesOf = (files: Record<string, unknown>): string[] =>
  Object.keys(pack(join(projectWith({ ...ORDINARY, ...files }), 'src/a.ts'), String).files).sort();

test('data files, commands and plugins reach the robot as they are', async (t) => {
  const project = projectWith({
    ...ORDINARY,
    'src/a.ts': mainWith(
      `${READER} import { execFileSync } from 'node:child_process'; const rules = import.meta.dirname + '/rules/';`,
      `[
        fs.existsSync('blocked/eu.txt'),
        fs.readFileSync('logo.png', 'hex'),
        String(execFileSync('./hello.sh')),
        await Promise.all(fs.readdirSync(rules).map(async (name) => (await import(rules + name)).limit)),
      ]`,
    ),
    'src/rules/limit.ts': "export { limit } from '../limits';",
    'src/limits.ts': 'export const limit = 5;',
    'src/unused.ts': "import 'a-development-tool'; namespace A { export const a = 1; }",
    'blocked/eu.txt': 'Mallory',
    'logo.png': Buffer.from('89504e47ff00', 'hex'),
    'hello.sh': '#!/bin/sh\necho hello',
  });
  chmodSync(join(project, 'hello.sh'), 0o755);
  assert.deepEqual(await resultOnRobot(t, join(project, 'src/a.ts')), [true, '89504e47ff00', 'hello\n', [5]]);
});

test('a program gets only the kinds of files that it can open', () => {
  const others = { 'src/b.ts': '', 'data.csv': '' };
  assert.deepEqual(namesOf({ ...others, '.env': '', 'src/a.ts': "import 'node:path';" }), ['a.ts']);
  assert.deepEqual(namesOf({ ...others, 'src/a.ts': READER }), [PROJECT_MARK, 'data.csv', 'src/a.ts']);
  assert.deepEqual(namesOf({ ...others, 'src/a.ts': 'import(a);' }), [
    PROJECT_MARK,
    'data.csv',
    'src/a.ts',
    'src/b.ts',
  ]);
});

test('a complete program of an ordinary project keeps its files', () => {
  assert.deepEqual(namesOf({ 'src/a.ts': `${READER} import.meta.dirname;` }), ['a.ts']);
});

test('one refusal names all that needs a decision, and its line settles it', () => {
  const project = projectWith({
    'package.json': { scripts: { postinstall: 'patch-package' } },
    '.gitignore': 'exports/\nlocal.*\n!local.csv',
    'a.ts': READER,
    '.env': '',
    'account.json': JSON.stringify({ key: `-----BEGIN ${'PRIVATE'} KEY-----\nAAAAAAAAAA` }),
    'exports/customers.csv': '',
    'local.json': '',
    'local.csv': '',
    'videos/intro/a.mp4': Buffer.alloc(1 << 20, 255),
  });
  symlinkSync('local.csv', join(project, 'linked.csv'));
  const problems = [
    '.env may hold secrets',
    'exports is ignored by Git',
    'linked.csv is a link',
    'local.json is ignored by Git',
    'account.json holds a private key',
    "videos needs 1366 of the program's 1024 KiB",
    'robots do not run the script `postinstall` of package.json',
  ];
  let line = '';
  assert.throws(
    () => pack(join(project, 'a.ts'), String),
    ({ message }: Error) => {
      line = /write `(.*?)` in package.json/.exec(message)?.[1] ?? '';
      assert.ok(message.includes(problems.join('; ')), message);
      return true;
    },
  );

  const manifest = join(project, 'package.json');
  writeFileSync(manifest, readFileSync(manifest, 'utf8').replace('{', `{${line},`));
  assert.deepEqual(Object.keys(pack(join(project, 'a.ts'), String).files), ['a.ts', 'local.csv', PROJECT_MARK]);
});

test('`files` packs what would need a decision, and `exclude` refuses an import', () => {
  const manifest = { fleet: { files: ['lib'], exclude: ['src/*.json'] } };
  const files = { 'package.json': manifest, 'src/b.json': '' };
  assert.deepEqual(namesOf({ ...files, 'src/a.ts': READER }), [PROJECT_MARK, 'lib/a.json', 'src/a.ts']);
  assert.throws(() => namesOf({ ...files, 'src/a.ts': "import './b.json';" }), /leaves out src\/b.json/);
});

test('a program that imports its package.json gets the real one', () => {
  const dependencies = { a: '1' };
  const project = projectWith({
    'package.json': { version: '2.0.0', dependencies },
    'package-lock.json': { packages: { '': { dependencies } } },
    'a.ts': "import 'a'; import manifest from './package.json' with { type: 'json' };",
  });
  const { files } = pack(join(project, 'a.ts'), String);
  assert.equal(JSON.parse(files['package.json']).version, '2.0.0');
  assert.deepEqual(JSON.parse(JSON.parse(files[PROJECT_MARK]).installer), { type: 'module', dependencies });
});
