// Names that `tsconfig.json` and `package.json` give to the files of a project.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import { pack } from '../src/robot/pack.ts';
import { mainWith, projectWith, resultOnRobot } from './support/robot.ts';

const PROJECT = {
  'package.json': { imports: { '#lib/*': { browser: './none.ts', default: './src/lib/*.ts' }, '#path': 'node:path' } },
  'tsconfig.json': '// The base has the aliases.\n{ "extends": "./config/base", }',
  'config/base.json': {
    compilerOptions: { baseUrl: '..', paths: { '@/*': ['none/*', 'src/*'], '@/special/*': ['src/lib/*'] } },
  },
  'src/lib/one.ts': 'export const value: number = 1;',
  'src/special/one.ts': 'export const value = 2;',
};

test('`paths`, `baseUrl` and `imports` lead to the same module', async (t) => {
  const names = ['@/lib/one', '@/lib/one.js', '@/special/one', 'src/lib/one', '#lib/one'];
  const imports = names.map((name, index) => `import * as m${index} from '${name}';`).join('');
  const main = mainWith(
    `${imports} import { sep } from '#path';`,
    '[new Set([m0, m1, m2, m3, m4]).size, m0.value, sep]',
  );
  assert.deepEqual(await resultOnRobot(t, join(projectWith({ ...PROJECT, 'src/a.ts': main }), 'src/a.ts')), [
    1,
    1,
    '/',
  ]);
});

test('a computed import may use an alias', async (t) => {
  const main = mainWith("const name = 'one';", '(await import(`@/lib/${name}`)).value');
  assert.equal(await resultOnRobot(t, join(projectWith({ ...PROJECT, 'src/a.ts': main }), 'src/a.ts')), 1);
});

test('no advice installs a package with the name of a local module', () => {
  const cases: [string, RegExp][] = [
    ['@/lib/two', /the alias `@\/\*` leads to no file/],
    ['~/lib/one', /neither `paths` in tsconfig.json nor `imports`/],
    ['src/lib/two', /if it is a library, add it there, and run `npm install` beside/],
  ];
  for (const [name, message] of cases) {
    assert.throws(() => pack(join(projectWith({ ...PROJECT, 'a.ts': `import '${name}';` }), 'a.ts'), String), message);
  }
});
