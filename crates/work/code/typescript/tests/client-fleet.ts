// Real nodes for the tests of the client, and a proxy that loses or replaces their responses.

import assert from 'node:assert/strict';
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import * as http from 'node:http';
import * as https from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Client, type ClientOptions } from '../src/client/index.ts';

export const PATIENCE = { timeoutMs: 60_000 };
export const ASK = { call: 'approval', with: { title: 'Pay?' } };
export const run = promisify(execFile);
export const environment = Object.fromEntries(Object.entries(process.env).filter(([name]) => !/^FLEET_/.test(name)));

const cleanups: (() => unknown)[] = [];
after(async () => {
  for (const cleanup of cleanups.reverse()) await cleanup();
});

/** The first true result of `condition`. */
export async function until<T>(condition: () => T | Promise<T>): Promise<Exclude<T, false | undefined>> {
  for (const deadline = Date.now() + PATIENCE.timeoutMs; Date.now() < deadline; await sleep(20)) {
    const result = await condition();
    if (result) return result as Exclude<T, false | undefined>;
  }
  assert.fail('the condition did not become true');
}

export async function freeAddress(): Promise<string> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return `127.0.0.1:${port}`;
}

export function unique(): string {
  return `n${randomBytes(6).toString('hex')}`;
}

function program(name: string): string {
  assert(process.env.FLEET_PROGRAMS_DIR, 'set FLEET_PROGRAMS_DIR to the folder with fleetd and fleetctl');
  return join(process.env.FLEET_PROGRAMS_DIR, name);
}

/** A certificate for `localhost` that signs itself. */
export async function ownCertificate(folder: string) {
  const [file, key] = [join(folder, 'own.pem'), join(folder, 'own.key')];
  const command = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost'.split(' ');
  await run('openssl', [...command, '-addext', 'subjectAltName=DNS:localhost', '-out', file, '-keyout', key]);
  return { file, cert: readFileSync(file, 'utf8'), key: readFileSync(key, 'utf8') };
}

interface Node {
  name: string;
  address: string;
  http: string;
  process: ChildProcess;
}

/** A fleet that ends after the tests of its file. `admin` is a client with the operator's certificate. */
export class Fleet {
  folder = mkdtempSync(join(tmpdir(), 'fleet-client-'));
  nodes: Node[] = [];
  credential = '';
  apiKey = '';
  admin!: Client;

  static async start(size = 1, options: string[] = []): Promise<Fleet> {
    const fleet = new Fleet();
    cleanups.push(() => rmSync(fleet.folder, { recursive: true }));
    const first = await fleet.#start(['start', ...options]);
    if (options.includes('--dev')) return fleet;
    fleet.credential = join(fleet.folder, first.name, 'admin.json');
    await until(() => existsSync(fleet.credential));
    while (fleet.nodes.length < size) {
      await fleet.#start(['join', '--seed', first.address, '--token', (await fleet.ctl('token', 'create')).token]);
    }
    await until(async () => (await fleet.#members()).filter((node) => node.voter).length === size);
    fleet.apiKey = await fleet.createKey('admin');
    fleet.admin = new Client({ credential: fleet.credential });
    return fleet;
  }

  async #start(command: string[]): Promise<Node> {
    const [name, address, http] = [unique(), await freeAddress(), await freeAddress()];
    const options = ['--name', name, '--data-dir', join(this.folder, name), '--listen', address, '--http', http];
    const config = join(this.folder, `${name}.yaml`);
    writeFileSync(config, 'robot: {allow: {shell: true}}');
    const child = spawn(program('fleetd'), [...command, ...options, '--config', config], { env: environment });
    const exited = once(child, 'exit');
    cleanups.push(() => child.kill('SIGKILL') && exited);
    let log = '';
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
    await until(() => log.includes('ready for work') || assert.equal(child.exitCode, null, log));
    return this.nodes[this.nodes.push({ name, address, http, process: child }) - 1];
  }

  async #members(): Promise<{ name: string; voter: boolean; leader: boolean }[]> {
    return (await this.ctl('node', 'list')).nodes;
  }

  async ctl(...command: string[]) {
    const options = ['--credential', this.credential, '-o', 'json'];
    return JSON.parse((await run(program('fleetctl'), [...options, ...command], { env: environment })).stdout);
  }

  async createKey(role: string): Promise<string> {
    return (await this.ctl('key', 'create', unique(), '--role', role)).key;
  }

  async leaderFirst(): Promise<Node[]> {
    const leader = (await this.#members()).find((node) => node.leader)?.name;
    return this.nodes.toSorted((a, b) => Number(b.name === leader) - Number(a.name === leader));
  }

  /** Deploys a workflow at the first node, and returns its name. */
  async deploy(tasks?: object[], name = `tests/${unique()}`, version = '1.0.0'): Promise<string> {
    const document = { dsl: '1.0.3', namespace: 'tests', name: name.split('/')[1], version };
    const file = JSON.stringify({ document, do: tasks ?? [{ echo: { set: { got: '${ . }' } } }] });
    await this.admin.request('POST', '/workflows', { files: [file] });
    return name;
  }

  /** Creates a queue for a new workflow. */
  async queue(rules = {}) {
    const [queue, workflow] = [unique(), await this.deploy()];
    await this.admin.request('POST', '/queues', { name: queue, workflow, ...rules });
    return { queue, workflow };
  }

  /** A proxy for the first node, and a client that uses it. */
  async proxied(options: ClientOptions = {}) {
    const proxy = await Proxy.start(this.nodes[0]);
    return { proxy, client: new Client({ endpoints: `http://${proxy.address}`, apiKey: this.apiKey, ...options }) };
  }
}

type Response = [status: number, headers: Record<string, string>, body: string] | undefined;
type Rule = (path: string, forward: (path: string) => Promise<Response>) => Response | Promise<Response>;

/** Passes requests to a node. Its `rule` returns the response, or `undefined` to hang up. */
export class Proxy {
  address = '';
  paths: string[] = [];
  callers = new Set<unknown>();
  rule: Rule = (path, forward) => forward(path);

  static async start(node: Node, certificate?: { cert: string; key: string }): Promise<Proxy> {
    const proxy = new Proxy();
    const server = certificate ? https.createServer(certificate) : http.createServer();
    server.on('request', (request, response) => proxy.#serve(node, request, response));
    await once(server.listen(0, '127.0.0.1'), 'listening');
    cleanups.push(() => server.close().closeAllConnections());
    proxy.address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    return proxy;
  }

  loseNextResponse(meanwhile?: () => Promise<unknown>): void {
    const usual = this.rule;
    this.rule = async (path, forward) => {
      this.rule = usual;
      await forward(path);
      await meanwhile?.();
      return undefined;
    };
  }

  async #serve(node: Node, request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const { url = '', method, headers, socket } = request;
    this.paths.push(url);
    this.callers.add(socket.remotePort);
    const body = await text(request);
    const result = await this.rule(url, async (path) => {
      const forwarded = http.request(`http://${node.http}${path}`, { method, headers });
      const [answer] = await once(forwarded.end(body), 'response');
      return [answer.statusCode, {}, await text(answer)];
    });
    if (result === undefined) socket.destroy();
    else response.writeHead(result[0], result[1]).end(result[2]);
  }
}
