// A walled process has a read-only project, and leaves libraries to an installer.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, globSync, statSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test, type TestContext } from 'node:test';
import { folderWith, Process, WITHOUT_CAPABILITIES } from './support/robot.ts';

const WRITER = `import { workflow } from 'fleet-workflows'; import fs from 'node:fs';
  function write(path) { try { fs.appendFileSync(path, ''); } catch (error) { return error.code; } }
  const atImport = write('new.txt');
  process.on('exit', (code) => fs.writeSync(2, 'exit ' + code + '\\n'));
  const step = () => [fs.readFileSync('data/a.txt', 'utf8'), atImport, write('data/a.txt'), write('data/new.txt')];
  workflow('t/a', '1.0.0', (job) => job.step('s', step));`;
const TAXED = `import { workflow } from 'fleet-workflows'; import { rate } from 'tax';
  console.log('imported'); workflow('t/a', '1.0.0', () => rate);`;
const TAX = {
  'package/package.json': '{"name": "tax", "version": "1.0.0"}',
  'package/index.js': 'exports.rate = 19;',
};

function walled(t: TestContext, cache: string, home = folderWith({})): Process {
  const variables = { XDG_CACHE_HOME: cache, npm_config_cache: join(cache, 'npm') };
  return new Process(t, { home, launcher: WITHOUT_CAPABILITIES, variables });
}

test('the project is the read-only working directory', async (t) => {
  const robot = walled(t, folderWith({}));
  await robot.load({ 'main.ts': WRITER, 'data/a.txt': 'a' }, { isWalled: true });
  await robot.start('a');
  assert.deepEqual((await robot.run('s')).value, ['a', 'EACCES', 'EACCES', 'EACCES']);
  robot.closeInput();
  // A cleanup that throws would skip the program's own hook.
  assert.equal(await robot.errorLine(), 'exit 0');
});

test('only the installer installs', async (t) => {
  const archive = execFileSync('tar', ['-cz', 'package'], { cwd: folderWith(TAX) });
  let isAvailable = false;
  const server = createServer((_, response) => response.writeHead(isAvailable ? 200 : 404).end(archive));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const resolved = `http://127.0.0.1:${(server.address() as AddressInfo).port}/tax.tgz`;
  const manifest = { dependencies: { tax: resolved } };
  const packages = { '': manifest, 'node_modules/tax': { version: '1.0.0', resolved } };
  const lock = JSON.stringify({ lockfileVersion: 3, packages });
  const files = { 'main.ts': TAXED, 'package.json': JSON.stringify(manifest), 'package-lock.json': lock };
  const [cache, home] = [folderWith({}), folderWith({})];
  chmodSync(home, 0o500);

  assert.deepEqual(await walled(t, cache).load(files, { isWalled: true }), { type: 'needsLibraries' });
  assert.match((await walled(t, cache, home).install(files)).error.detail, /`npm ci` cannot install.*404/);

  isAvailable = true;
  const installer = walled(t, cache, home);
  assert.deepEqual([await installer.install(files), installer.logs], [{ type: 'installed' }, []]);
  const robot = walled(t, cache);
  assert.equal((await robot.load(files, { isWalled: true })).type, 'loaded');
  assert.deepEqual((await robot.start('a')).end, { value: 19 });
  // The project links to this folder, which a later installer must be able to remove.
  const [libraries] = globSync(join(cache, 'fleet-workflows/*/node_modules'));
  assert.ok(statSync(libraries).mode & statSync(join(libraries, 'tax')).mode & 0o200);
});

test('the installer imports nothing', async (t) => {
  assert.deepEqual(await walled(t, folderWith({})).install({ 'main.ts': 'throw 1;' }), { type: 'installed' });
});

test('the stripped package is below an absolute cache home', async (t) => {
  const [cache, home] = [folderWith({}), folderWith({})];
  await walled(t, cache).load({ 'main.ts': '' });
  assert.notDeepEqual(globSync(join(cache, 'fleet-workflows/stripped/*')), []);

  await walled(t, 'relative', home).load({ 'main.ts': '' });
  assert.notDeepEqual(globSync(join(home, '.cache/fleet-workflows/stripped/*')), []);
});
