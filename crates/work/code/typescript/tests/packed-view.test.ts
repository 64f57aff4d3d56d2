// A step in `run` finds the same files of its project as on a robot.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { test } from 'node:test';
import { mainWith, projectWith, resultOnRobot } from './support/robot.ts';

test('a test does not see the files that packing leaves out', async (t) => {
  const project = projectWith({
    'package.json': { type: 'module', fleet: { exclude: ['lists/us.txt'] } },
    'node_modules/fleet-workflows/package.json': { type: 'module', exports: './index.js' },
    'node_modules/fleet-workflows/index.js': `export * from '${import.meta.resolve('../src/authoring.ts')}';`,
    'lists/eu.txt': 'eu',
    'lists/us.txt': 'us',
    'dist/rates.json': '{}',
    'main.ts': mainWith(
      "import { existsSync, readdirSync } from 'node:fs'; import { readdir, readFile } from 'node:fs/promises';",
      `[
        readdirSync('lists'),
        (await readdir('lists', { withFileTypes: true })).length,
        existsSync('dist/rates.json'),
        await readFile(new URL('lists/eu.txt', import.meta.url), 'utf8'),
        await readFile('lists/us.txt').catch(({ code }) => code),
      ]`,
    ),
    'main.test.ts': `import { existsSync } from 'node:fs'; import { a } from './main.ts';
      import { run } from '${import.meta.resolve('../src/testing.ts')}';
      console.log(JSON.stringify([(await run(a)).output, existsSync('lists/us.txt')]));`,
  });
  const expected = [['eu.txt'], 1, false, 'eu', 'ENOENT'];
  assert.deepEqual(await resultOnRobot(t, join(project, 'main.ts')), expected);
  const output = execFileSync(process.execPath, ['main.test.ts'], { cwd: project, encoding: 'utf8' });
  assert.deepEqual(JSON.parse(output), [expected, true]);
});
