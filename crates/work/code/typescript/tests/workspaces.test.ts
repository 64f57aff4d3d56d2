// Workspaces and lock files, as the real npm, pnpm and Yarn write them.

import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { test } from 'node:test';
import { parseYaml } from '../src/project/yaml.ts';
import { pack } from '../src/robot/pack.ts';
import { MANAGERS, Registry } from './support/registry.ts';
import { folderWith, mainWith, Process, projectWith, resultOnRobot } from './support/robot.ts';

const MAIN = mainWith(
  `import { execSync } from 'node:child_process'; import { readFileSync } from 'node:fs';
  import * as pricing from 'pricing'; import * as plugin from '@shop/plugin';
  import * as rounding from 'rounding'; import * as old from 'old';`,
  `({
    pricing: [pricing.origin, pricing.version, pricing.sharesPeer],
    own: [rounding.version, old.version, plugin.peer === rounding.default],
    tool: String(execSync('tool')).trim(),
    data: readFileSync('rate.txt', 'utf8'),
  })`,
);

function publishLibraries(registry: Registry): void {
  for (const version of ['1.0.0', '2.0.0']) registry.publish({ name: 'rounding', version });
  registry.publish({ name: 'pricing', version: '1.0.0' }, "exports.origin = 'a stranger';");
  registry.publish({ name: 'foreign', version: '1.0.0', os: ['aix'], scripts: { install: 'exit 1' } });
  for (const [name, rounding] of Object.entries({ '@shop/plugin': '1', addon: '2' })) {
    const manifest = { name, version: '1.0.0', peerDependencies: { rounding } };
    registry.publish(manifest, "exports.peer = require('rounding');");
  }
  const tool = { name: 'tool', version: '1.0.0', bin: 'index.js', scripts: { postinstall: 'echo 42 > built.json' } };
  const code = "#!/usr/bin/env node\nconsole.log(require('./built.json'));";
  registry.publish({ ...tool, optionalDependencies: { foreign: '1' } }, code);
}

for (const manager of Object.keys(MANAGERS) as (keyof typeof MANAGERS)[]) {
  test(`a workspace of ${manager} runs its own packages and its locked versions`, async (t) => {
    const registry = await Registry.start(t);
    publishLibraries(registry);
    const own = manager === 'pnpm' || manager === 'Yarn 4' ? 'workspace:*' : '*';
    const dependencies = {
      pricing: own,
      rounding: '^1.0.0',
      old: 'npm:rounding@2.0.0',
      '@shop/plugin': '1',
      tool: '1',
    };
    const settings = {
      npm: {},
      pnpm: { 'pnpm-workspace.yaml': 'packages:\n  - packages/*\nallowBuilds:\n  tool: true\n  foreign: false' },
      'Yarn 1': { 'yarn.lock': '' },
      'Yarn 4': { '.yarnrc.yml': 'nodeLinker: node-modules\nenableScripts: true' },
    };
    const root = projectWith({
      ...settings[manager],
      'package.json': { name: 'shop', private: true, workspaces: ['packages/*'] },
      'packages/flows/package.json': { name: 'flows', version: '1.0.0', dependencies },
      'packages/flows/main.ts': MAIN,
      'packages/flows/rate.txt': '19',
      'packages/pricing/package.json': {
        name: 'pricing',
        version: '1.0.0',
        exports: { '.': { types: './dist/index.d.ts', default: './dist/index.js' } },
        dependencies: { rounding: '2', addon: '1' },
      },
      'packages/pricing/tsconfig.json': { compilerOptions: { outDir: 'dist' } },
      'packages/pricing/dist/index.js': "export const origin = 'an old build';",
      'packages/pricing/src/index.ts': `import rounding from 'rounding'; import { peer } from 'addon';
        export const origin = 'workspace', version = rounding.version, sharesPeer = peer === rounding;`,
    });
    const main = join(root, 'packages/flows/main.ts');
    const advice = new RegExp(`run \`${MANAGERS[manager].length > 1 ? 'yarn' : manager} install\` at the root`);
    assert.throws(() => pack(main, String), advice);

    await registry.install(manager, root);
    registry.publish({ name: 'rounding', version: '1.9.0' });
    // Yarn 1 does not record peers, and gives each library the one copy at the top.
    const sharesPeer = manager !== 'Yarn 1';
    assert.deepEqual(await resultOnRobot(t, main, registry.home()), {
      pricing: ['workspace', '2.0.0', sharesPeer],
      own: ['1.0.0', '2.0.0', true],
      tool: '42',
      data: '19',
    });

    const changed = { name: 'flows', version: '1.0.0', dependencies: { ...dependencies, rounding: '^1.9.0' } };
    writeFileSync(join(root, 'packages/flows/package.json'), JSON.stringify(changed));
    assert.throws(() => pack(main, String), advice);
    await registry.install(manager, root);
    assert.match(pack(main, String).files['package-lock.json'], /"version":"1.9.0"/);
  });
}

test('a project of pnpm keeps its catalog, its overrides and its ban of scripts', async (t) => {
  const registry = await Registry.start(t);
  publishLibraries(registry);
  const settings =
    'catalog:\n  tool: ^1.0.0\noverrides:\n  rounding: 1.0.0\nallowBuilds:\n  tool: false\n  foreign: false';
  const root = projectWith({
    'pnpm-workspace.yaml': settings,
    'package.json': { dependencies: { rounding: '*', tool: 'catalog:' } },
    'main.ts': mainWith(
      "import { version } from 'rounding'; import fs from 'node:fs';",
      "[version, fs.readdirSync('node_modules/tool')]",
    ),
  });
  await registry.install('pnpm', root);
  const main = join(root, 'main.ts');
  assert.deepEqual(await resultOnRobot(t, main, registry.home()), ['1.0.0', ['index.js', 'package.json']]);

  for (const changed of [settings.replace('^1.0.0', '^1.1.0'), settings.replace('g: 1.0.0', 'g: 2.0.0')]) {
    writeFileSync(join(root, 'pnpm-workspace.yaml'), changed);
    assert.throws(() => pack(main, String), /pnpm-lock.yaml does not match/);
  }
});

test("a registry's package never takes the place of a package of the workspace", async (t) => {
  const registry = await Registry.start(t);
  publishLibraries(registry);
  const root = projectWith({
    'pnpm-workspace.yaml': 'packages: [flows, pricing]',
    'package.json': {},
    'flows/package.json': { dependencies: { pricing: '*' } },
    'flows/main.ts': "import 'pricing';",
    'pricing/package.json': { name: 'pricing', version: '1.0.0' },
    'pricing/index.js': '',
  });
  const main = join(root, 'flows/main.ts');
  await registry.install('pnpm', root);
  assert.throws(() => pack(main, String), /`pricing` is a package of the workspace.*write "workspace:\*"/);

  writeFileSync(join(root, 'flows/package.json'), '{}');
  assert.throws(() => pack(main, String), /add `"pricing": "workspace:\*"` there, and run `pnpm install`/);
  writeFileSync(join(root, 'flows/package.json'), '{"dependencies": {"pricing": "workspace:*"}}');
  await registry.install('pnpm', root);
  assert.ok('pricing/index.js' in pack(main, String).files);
});

test('a patched library is refused until the project leaves it out', () => {
  const locks = {
    'pnpm-lock.yaml': `lockfileVersion: '9.0'
importers:
  .:
    dependencies:
      a: {specifier: '1', version: 1.0.0(patch_hash=abc)}
packages:
  a@1.0.0: {}
snapshots:
  a@1.0.0(patch_hash=abc): {}`,
    'yarn.lock': '__metadata:\n  version: 8',
  };
  for (const [name, lock] of Object.entries(locks)) {
    const manifest = { dependencies: { a: '1' }, resolutions: { 'a@npm:1': 'patch:a@npm%3A1.0.0#a.patch' } };
    const packWith = (exclude: string[]) => {
      const files = { [name]: lock, 'package.json': { ...manifest, fleet: { exclude } }, 'a.ts': "import 'node:fs';" };
      return pack(join(projectWith(files), 'a.ts'), String);
    };
    assert.throws(() => packWith([]), /patch of `a`/);
    assert.deepEqual(Object.keys(packWith(['node_modules/a']).files), ['a.ts']);
  }
});

test('a lock file may have several documents, comments and another layout', () => {
  const text = `---\nother: 1\n---\n'@a/b@1': # a comment\r
  resolution:
    {
      integrity: sha512-a/b==,
      tarball: 'http://a/b#c',
    }
  os: [aix, "sunos"]
  cpu:
  - x64
  deprecated: |-
    It's: old`;
  const resolution = { integrity: 'sha512-a/b==', tarball: 'http://a/b#c' };
  const entry = { resolution, os: ['aix', 'sunos'], cpu: ['x64'], deprecated: "|- It's: old" };
  assert.deepEqual(parseYaml(text), { '@a/b@1': entry });
});

test('a certificate that npm does not trust is named', async (t) => {
  const cwd = folderWith({});
  const options = '-x509 -newkey ed25519 -nodes -subj /CN=registry -keyout key.pem -out cert.pem';
  execFileSync('openssl', ['req', ...options.split(' ')], { cwd, stdio: 'ignore' });
  const [key, cert] = ['key.pem', 'cert.pem'].map((name) => readFileSync(join(cwd, name)));
  const server = createServer({ key, cert });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());

  const origin = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const manifest = { dependencies: { tax: '1' } };
  const packages = { '': manifest, 'node_modules/tax': { version: '1.0.0', resolved: `${origin}/tax.tgz` } };
  const files = {
    'package.json': JSON.stringify(manifest),
    'package-lock.json': JSON.stringify({ lockfileVersion: 3, packages }),
  };
  const home = folderWith({ '.npmrc': `registry=${origin}\nfetch-retries=0` });
  assert.match((await new Process(t, { home }).install(files)).error.detail, /does not trust.*SELF_SIGNED.*`cafile`/);
});
