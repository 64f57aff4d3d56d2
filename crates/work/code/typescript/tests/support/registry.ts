// A registry on loopback, and the real package managers that use it.

import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { folderWith, projectWith } from './robot.ts';

const folder =
  process.env.FLEET_MANAGERS_NODE_DIR ?? assert.fail('FLEET_MANAGERS_NODE_DIR is not set; run .ci/install');
const installed = (path: string): string => join(folder, 'node_modules', path);

/** The command line of each package manager. */
export const MANAGERS = {
  npm: ['npm'],
  pnpm: [installed(`@pnpm/exe.${process.platform}-${process.arch}/pnpm`)],
  'Yarn 1': [process.execPath, installed('yarn/bin/yarn.js')],
  'Yarn 4': [process.execPath, installed('yarn-berry/bin/yarn.js')],
};

type Manifest = { name: string; version: string; [member: string]: unknown };

export class Registry {
  readonly #manifests: Manifest[] = [];
  readonly #archives = new Map<string, Buffer>();
  #origin = '';

  static async start(t: TestContext): Promise<Registry> {
    const registry = new Registry();
    const server = createServer(({ url = '' }, response) => {
      const body = registry.#respond(decodeURIComponent(url));
      const type = typeof body === 'string' ? 'application/json' : 'application/octet-stream';
      response.writeHead(body ? 200 : 404, { 'content-type': type }).end(body);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    t.after(() => server.close());
    registry.#origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return registry;
  }

  /** Adds a library. By default it exports its version. */
  publish(manifest: Manifest, code = `exports.version = '${manifest.version}';`): void {
    const cwd = projectWith({ 'package/package.json': manifest, 'package/index.js': code });
    const archive = execFileSync('tar', ['-cz', 'package'], { cwd });
    const path = `/${manifest.name}/-/${manifest.name.split('/').at(-1)}-${manifest.version}.tgz`;
    const integrity = `sha512-${hash('sha512', archive, 'base64')}`;
    this.#archives.set(path, archive);
    this.#manifests.push({
      ...manifest,
      dist: { tarball: this.#origin + path, integrity, shasum: hash('sha1', archive) },
    });
  }

  /** A new home folder in which all managers ask only this registry. */
  home(): string {
    return folderWith({
      '.npmrc': `registry=${this.#origin}/\naudit=false\nupdate-notifier=false`,
      '.yarnrc': `registry "${this.#origin}/"\ndisable-self-update-check true`,
      '.yarnrc.yml': `npmRegistryServer: "${this.#origin}"\nunsafeHttpWhitelist: [127.0.0.1]\nenableTelemetry: false`,
    });
  }

  async install(manager: keyof typeof MANAGERS, cwd: string): Promise<void> {
    const [program, ...options] = MANAGERS[manager];
    const env = { PATH: process.env.PATH, HOME: this.home(), pnpm_config_update_notifier: 'false' };
    await promisify(execFile)(program, [...options, 'install'], { cwd, env });
  }

  #respond(path: string): Buffer | string | undefined {
    const versions = this.#manifests.filter(({ name }) => path === `/${name}`);
    if (versions.length === 0) return this.#archives.get(path);
    return JSON.stringify({
      name: versions[0].name,
      'dist-tags': { latest: versions.at(-1)?.version },
      time: Object.fromEntries(versions.map(({ version }) => [version, '2020-01-01T00:00:00Z'])),
      versions: Object.fromEntries(versions.map((manifest) => [manifest.version, manifest])),
    });
  }
}
