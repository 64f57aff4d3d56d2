// Opens verified connections.
//
// The certificate of a node has the node's id instead of a host name. It must descend from the fleet's root, which a
// credential file contains. An API key has only the digest of the root, so the root is first fetched from the node,
// over a connection that carries nothing else. Certificates of `https://` addresses get the ordinary checks.

import { createHash, X509Certificate } from 'node:crypto';
import * as net from 'node:net';
import * as tls from 'node:tls';
import { FleetError, invalid } from './errors.ts';
import { type Credential, type Endpoint, unusableCredential } from './settings.ts';

const CONNECT_TIMEOUT_MS = 3000;
const NODE_NAME = /^URI:fleet:\/\/[^/]+\/node\/[^/]+$/;
const UNVERIFIED = { rejectUnauthorized: false, ALPNProtocols: ['http/1.1'] };
const OWN_EXPIRED_ADVICE =
  'Check the clock of that node. If your credential has expired, run `fleetd issue-credential` on a voter ' +
  'of the first site, and copy the new `admin.json` from its data directory.';
const NODE_VALIDITY_ADVICE: Record<string, string | undefined> = {
  CERT_NOT_YET_VALID:
    "Correct this machine's clock. If it is right, the fleet was founded with a clock that was ahead: " +
    'wait until the certificate begins, or found a new fleet with `fleetd start` in an empty data directory.',
  CERT_HAS_EXPIRED:
    'Check the clocks of both machines. A node renews its certificate within a minute after its start. ' +
    'If it was off for more than a year, run `fleetd revive` on a voter of its site.',
};

/** Connects to endpoints with one credential. */
export class Dialer {
  readonly #credential: Credential;
  #fleet: tls.ConnectionOptions | undefined;

  constructor(credential: Credential) {
    this.#credential = credential;
    if (credential.kind !== 'certificate') return;
    try {
      this.#fleet = fleetOptions(credential.root, { cert: credential.chain, key: credential.key });
    } catch {
      throw unusableCredential('the file');
    }
  }

  /** A connection. Throws a `FleetError` for a wrong server, and another error if another attempt may succeed. */
  async dial(endpoint: Endpoint): Promise<net.Socket> {
    const { scheme, host, port } = endpoint;
    if (scheme === 'http') return established(net.connect({ host, port }), 'connect');
    if (scheme === 'https') {
      return handshake(endpoint, { rejectUnauthorized: true, servername: net.isIP(host) ? undefined : host });
    }
    if (this.#credential.kind === 'key') {
      this.#fleet ??= fleetOptions(await fetchRoot(endpoint, this.#credential.rootDigest), {});
    }
    // Only endpoints on this machine are accepted without a credential.
    return handshake(endpoint, this.#fleet ?? UNVERIFIED);
  }
}

/** The error if a node has refused our certificate. In TLS 1.3, that shows only after the handshake. */
export function refusal({ code = '' }: NodeJS.ErrnoException, endpoint: Endpoint): FleetError | undefined {
  if (!/ALERT_.*(CERTIFICATE|UNKNOWN_CA|ACCESS_DENIED)/.test(code)) return undefined;
  const detail = `${endpoint.text} refused the certificate of the credential: ${code}`;
  const advice = code.includes('EXPIRED') ? OWN_EXPIRED_ADVICE : 'Ask an administrator for a new credential.';
  return new FleetError('unauthenticated', detail, advice);
}

function established<S extends net.Socket>(socket: S, event: string): Promise<S> {
  return new Promise<S>((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error('timed out')), CONNECT_TIMEOUT_MS).unref();
    socket.on('error', reject).once(event, () => {
      clearTimeout(timer);
      resolve(socket.setNoDelay());
    });
  });
}

async function handshake(endpoint: Endpoint, options: tls.ConnectionOptions): Promise<tls.TLSSocket> {
  const socket = tls.connect({ host: endpoint.host, port: endpoint.port, ...options });
  try {
    return await established(socket, 'secureConnect');
  } catch (error) {
    const { code = '', message } = error as NodeJS.ErrnoException;
    if (socket.authorizationError) throw untrusted(endpoint, message, code);
    if (!/WRONG_VERSION_NUMBER|PACKET_LENGTH_TOO_LONG/.test(code)) throw error;
    const advice = 'Use the port of `node.listen`, or begin the endpoint with http://.';
    throw invalid(`${endpoint.text} does not speak TLS`, advice);
  }
}

function fleetOptions(root: string | Buffer, identity: tls.SecureContextOptions): tls.ConnectionOptions {
  const ca = new X509Certificate(root).toString();
  return {
    rejectUnauthorized: true,
    ALPNProtocols: ['http/1.1'],
    secureContext: tls.createSecureContext({ ca, minVersion: 'TLSv1.3', ...identity }),
    checkServerIdentity: (_, { subjectaltname = '' }) =>
      NODE_NAME.test(subjectaltname) ? undefined : new Error('it does not belong to a node'),
  };
}

async function fetchRoot(endpoint: Endpoint, digest: string): Promise<Buffer> {
  const socket = await handshake(endpoint, UNVERIFIED);
  const shown = new Set<tls.DetailedPeerCertificate>();
  // The root is its own issuer.
  for (let next = socket.getPeerCertificate(true); next?.raw && !shown.has(next); next = next.issuerCertificate) {
    shown.add(next);
  }
  socket.destroy();
  const root = [...shown].find(({ raw }) => createHash('sha256').update(raw).digest('hex') === digest);
  if (root === undefined) throw untrusted(endpoint, 'it is not from the fleet of the API key');
  return root.raw;
}

function untrusted(endpoint: Endpoint, cause: string, code = ''): FleetError {
  const advice =
    endpoint.scheme === 'fleet'
      ? (NODE_VALIDITY_ADVICE[code] ?? 'Check that the endpoint and the credential belong to the same fleet.')
      : 'For the port of `node.listen`, omit https://. For an authority of your own, set `NODE_EXTRA_CA_CERTS`.';
  return new FleetError('unauthenticated', `the certificate of ${endpoint.text} is not trusted: ${cause}`, advice);
}
