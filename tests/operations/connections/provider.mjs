// An OAuth provider and an API on a free port of loopback. A second use of a refresh token ends the whole sign-in.
// Runs in the folder with the npm package `oidc-provider`, and prints its port. The paths below /test control it.

import { generateKeyPairSync } from 'node:crypto';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { jwtVerify } from 'jose';
import Provider from 'oidc-provider';

const server = createServer();
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const issuer = `http://127.0.0.1:${server.address().port}`;
const print = console.log;
// It warns that it is not configured for production.
console.warn = console.info = console.log = () => {};

const application = (id, method) => ({
  client_id: id,
  client_secret: 'a+b c&=d',
  token_endpoint_auth_method: method,
  application_type: 'native',
  grant_types: ['client_credentials', 'refresh_token', 'authorization_code'],
  redirect_uris: ['http://localhost', 'http://127.0.0.1/connections/return'],
});
const provider = new Provider(issuer, {
  clients: [application('fleet', 'client_secret_post'), application('basic', 'client_secret_basic')],
  cookies: { keys: ['test'] },
  pkce: { required: () => true },
  rotateRefreshToken: true,
  issueRefreshToken: () => true,
  expiresWithSession: () => false,
  features: { devInteractions: { enabled: false }, clientCredentials: { enabled: true } },
});

const valid = new Set();
const counts = { refreshes: 0, refusals: 0, calls: 0, withheld: 0 };
let withholds = false;
provider.use(async (context, next) => {
  await next();
  if (context.path !== '/token') return;
  if (context.body.access_token) valid.add(context.body.access_token);
  if (context.oidc.params.grant_type === 'refresh_token') counts[context.status === 200 ? 'refreshes' : 'refusals'] += 1;
  if (withholds) {
    withholds = false;
    counts.withheld += 1;
    await new Promise(() => {});
  }
});

async function consent(request, response) {
  const grant = new provider.Grant({ accountId: 'ada', clientId: 'fleet' });
  grant.addOIDCScope('openid');
  const result = { login: { accountId: 'ada' }, consent: { grantId: await grant.save() } };
  await provider.interactionFinished(request, response, result);
}

// Follows redirects as a browser does, and returns the last address.
async function visit(url, cookies = new Map()) {
  const cookie = [...cookies].map((pair) => pair.join('=')).join('; ');
  const response = await fetch(url, { redirect: 'manual', headers: { cookie } });
  for (const line of response.headers.getSetCookie()) cookies.set(...line.split(';')[0].split('='));
  const next = response.headers.get('location');
  return next ? visit(new URL(next, url), cookies) : url;
}

const account = generateKeyPairSync('rsa', { modulusLength: 2048 });
const routes = {
  '/test/visit': async (request) => visit(await text(request)),
  '/test/counts': () => counts,
  '/test/expire': () => valid.clear(),
  '/test/withhold': () => (withholds = true),
  '/test/key': () => ({ client_email: 'robot@example.com', private_key: account.privateKey.export({ type: 'pkcs8', format: 'pem' }) }),
  '/api/me': (request) => {
    if (!valid.has(request.headers.authorization?.replace('Bearer ', ''))) throw new Error('no valid token');
    counts.calls += 1;
    return 'ada';
  },
  '/jwt': async (request) => {
    const form = new URLSearchParams(await text(request));
    const claims = { issuer: 'robot@example.com', audience: `${issuer}/jwt`, subject: 'ada', maxTokenAge: 60, clockTolerance: 5 };
    const { payload } = await jwtVerify(form.get('assertion'), account.publicKey, claims);
    if (form.get('grant_type') !== 'urn:ietf:params:oauth:grant-type:jwt-bearer') throw new Error('another grant');
    valid.add('token-for-sheets');
    return { access_token: `token-for-${payload.scope}`, expires_in: 3600 };
  },
};

const callback = provider.callback();
server.on('request', async (request, response) => {
  const route = routes[request.url];
  if (!route) return (request.url.startsWith('/interaction') ? consent : callback)(request, response);
  response.setHeader('content-type', 'application/json');
  try {
    response.end(JSON.stringify((await route(request)) ?? null));
  } catch (error) {
    response.statusCode = 401;
    response.end(JSON.stringify({ error: error.message }));
  }
});
print(server.address().port);
