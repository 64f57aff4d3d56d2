// Endpoints and credentials. They are found and checked as by `fleetctl`, before anything is sent.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { isRecord } from '../values.ts';
import { FleetError, invalid } from './errors.ts';

const API_PATH = '/api/v1';
const DEFAULT_ENDPOINT = '127.0.0.1:7000';
const DEFAULT_CREDENTIAL = '.config/fleet/credential.json';

/** An address of the API. The scheme `fleet` means TLS with a certificate of the fleet. */
export interface Endpoint {
  text: string;
  scheme: string;
  host: string;
  port: number;
  path: string;
}

/** An API key, which names the SHA-256 of its fleet's root certificate, or an operator's credential file. */
export type Credential =
  | { kind: 'none' }
  | { kind: 'key'; text: string; rootDigest: string }
  | { kind: 'certificate'; root: string; chain: string; key: string; endpoints: string[] };

/** Where a client connects, and how it proves its rights. */
export interface Access {
  /** `HOST:PORT` of nodes, or addresses with `https://`. Commas separate several in one text. */
  endpoints?: string | readonly string[];
  apiKey?: string;
  /** The path of a credential file, such as `admin.json`. */
  credential?: string;
}

/** What the environment selects. */
export function fromVariables(variables: Record<string, string | undefined>): Access {
  const endpoints = variables.FLEET_ENDPOINT || undefined;
  if (variables.FLEET_API_KEY) return { endpoints, apiKey: variables.FLEET_API_KEY };
  const usual = join(homedir(), DEFAULT_CREDENTIAL);
  return { endpoints, credential: variables.FLEET_CREDENTIAL || (existsSync(usual) ? usual : undefined) };
}

/** The credential that the options of a client select. */
export function credentialOf({ apiKey, credential }: Access): Credential {
  if (apiKey !== undefined && credential !== undefined) {
    throw invalid('both an API key and a credential file are given', 'Give only one of them.');
  }
  if (apiKey !== undefined) return parseKey(apiKey.trim());
  return credential === undefined ? { kind: 'none' } : readCertificate(credential);
}

/** The given endpoints, else those of the credential, else the default. */
export function endpointsOf({ endpoints }: Access, credential: Credential): Endpoint[] {
  const named = credential.kind === 'certificate' && credential.endpoints.length > 0 ? credential.endpoints : undefined;
  const given = endpoints ?? named ?? DEFAULT_ENDPOINT;
  const texts = typeof given === 'string' ? given.split(',') : given;
  if (texts.length === 0) throw invalid('the list of endpoints is empty');
  return texts.map((text) => endpointOf(text.trim(), credential));
}

/** The endpoint at `text`, if `credential` can be used there safely. */
export function endpointOf(text: string, credential: Credential): Endpoint {
  const endpoint = parseEndpoint(text);
  const isLoopback = /^(localhost|::1|127(\.\d+){3})$/.test(endpoint.host);
  if (endpoint.scheme === 'http' && !isLoopback) {
    throw invalid(`${text} is neither encrypted nor on this machine`, 'Use HOST:7000, or an address with https://.');
  }
  if (endpoint.scheme !== 'fleet' && credential.kind === 'certificate') {
    throw invalid(`${text} accepts no credential file`, 'Use HOST:7000, or set `FLEET_API_KEY`.');
  }
  if (credential.kind === 'none' && !isLoopback) {
    const advice = 'Set `FLEET_API_KEY`, or set `FLEET_CREDENTIAL` to a copy of `admin.json`.';
    throw new FleetError('unauthenticated', `a credential is required for ${text}`, advice);
  }
  return endpoint;
}

/** The error for a damaged credential file. */
export function unusableCredential(name: string): FleetError {
  const advice =
    "Copy `admin.json` again from the data directory of the fleet's first node, " +
    'or run `fleetd issue-credential` there.';
  return invalid(`${name} is not a usable credential`, advice);
}

function parseEndpoint(text: string): Endpoint {
  if (text.includes('@')) throw invalid('an endpoint cannot have a user name or password', 'Use an API key.');
  const scheme = /^(https?):\/\//i.exec(text)?.[1].toLowerCase() ?? 'fleet';
  const url = URL.parse(scheme === 'fleet' ? `https://${text}` : text);
  if (url === null || /[^!-~]|[?#]/.test(text) || (scheme === 'fleet' && !/^[^/]+:\d+$/.test(text))) {
    throw invalid(`\`${text}\` is not an endpoint`, 'Write HOST:PORT, or an address that begins with https://.');
  }
  const [host, port] = [url.hostname.replace(/[[\]]/g, ''), Number(url.port || (scheme === 'http' ? 80 : 443))];
  return { text, scheme, host, port, path: url.pathname.replace(/(\/api\/v1)?\/*$/, '') + API_PATH };
}

function parseKey(text: string): Credential {
  const { iss } = membersOf(Buffer.from(/^[\w-]+\.([\w-]+)\.[\w-]+$/.exec(text)?.[1] ?? '', 'base64url'));
  if (typeof iss === 'string') return { kind: 'key', text, rootDigest: iss };
  const advice = 'Copy all of it, or create one with `fleetctl key create`.';
  throw new FleetError('unauthenticated', 'the API key is damaged', advice);
}

function readCertificate(path: string): Credential {
  let mode, content;
  try {
    [mode, content] = [statSync(path).mode, readFileSync(path)];
  } catch (error) {
    throw invalid(`cannot read the credential ${path}: ${(error as Error).message}`, 'Check the path.');
  }
  if (process.platform !== 'win32' && (mode & 0o077) !== 0) {
    throw new FleetError('permission_denied', `${path} can be read by other users`, `Run \`chmod 600 ${path}\`.`);
  }
  const { version, ca: root, certificate: chain, key, endpoints } = membersOf(content);
  const hasTexts = typeof root === 'string' && typeof chain === 'string' && typeof key === 'string';
  if (version !== 1 || !hasTexts || !Array.isArray(endpoints)) throw unusableCredential(path);
  return { kind: 'certificate', root, chain, key, endpoints };
}

/** The members of a JSON object, or none. Windows PowerShell saves files as UTF-16. */
function membersOf(bytes: Buffer): Record<string, unknown> {
  try {
    const value: unknown = JSON.parse(new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : 'utf-8').decode(bytes));
    return isRecord(value) ? value : {};
  } catch {
    return {};
  }
}
