// A step finds the folder of its job: on a robot, in `run`, and as a tool.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { appendFileSync, existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { isAbsolute, join, relative } from 'node:path';
import { test } from 'node:test';
import { workflow } from '../src/authoring.ts';
import { run, type WorkflowFailed } from '../src/testing.ts';
import { folderWith, Process } from './support/robot.ts';

const SOURCE = `import { serve, task, workflow } from 'fleet-workflows';
  const where = task('where', {}, (step) => step.folder);
  const a = workflow('t/a', '1.0.0', (job) => job.step('where', where));`;

const files = workflow('t/files', '1.0.0', async (job) => {
  const input = await job.step('write', ({ folder }) => (appendFileSync(join(folder, 'a.txt'), 'a'), 'a.txt'));
  return job.step('read', ({ folder }, name) => readFileSync(join(folder, name), 'utf8'), { input });
});

/** The output of a program that has `ending` after `SOURCE`. */
function node(ending: string, cwd: string, input = ''): string {
  const source = `${SOURCE.replace('fleet-workflows', import.meta.resolve('../src/authoring.ts'))}
    import { run } from '${import.meta.resolve('../src/testing.ts')}'; ${ending}`;
  const main = join(folderWith({ 'main.mjs': source }), 'main.mjs');
  return execFileSync(process.execPath, [main], { cwd, input, encoding: 'utf8' });
}

test('each job has its folder or the first directory', async (t) => {
  const cwd = realpathSync(folderWith({}));
  const robot = new Process(t, { cwd });
  await robot.load({ 'main.ts': `${SOURCE} process.chdir('/');` });
  for (const folder of ['/jobs/1', undefined, '/jobs/2', null]) {
    await robot.start('a', [], { folder });
    assert.equal((await robot.run('where')).value, folder ?? cwd);
  }
});

test('a tool has the working directory', () => {
  const cwd = realpathSync(folderWith({}));
  const request = JSON.stringify({ id: 1, method: 'tools/call', params: { name: 'where' } });
  const { result } = JSON.parse(node('await serve([where]);', cwd, `${request}\n`));
  assert.deepEqual(result.structuredContent, { result: cwd });
});

test('each test run has a new folder', async () => {
  for (const { output, folder } of [await run(files), await run(files)]) {
    assert.deepEqual([output, readFileSync(join(folder, 'a.txt'), 'utf8')], ['a', 'a']);
  }
  await assert.rejects(run(files, {}, { results: { read: new Error() } }), ({ folder }: WorkflowFailed) => {
    assert.deepEqual(readdirSync(folder), ['a.txt']);
    return true;
  });
});

test('the folder of a test run is deleted at exit', () => {
  const folder = node('console.log((await run(a)).folder);', folderWith({})).trim();
  assert.deepEqual([isAbsolute(folder), existsSync(folder)], [true, false]);
});

test('a given folder supplies files and stays', async () => {
  const given = folderWith({ 'b.txt': 'b' });
  const { output, folder } = await run(files, {}, { results: { write: 'b.txt' }, folder: relative('.', given) });
  assert.deepEqual([output, folder], ['b', given]);

  node("await run(a, {}, { folder: '.' });", given);
  assert.deepEqual(readdirSync(given), ['b.txt']);
});
