// An OAuth provider on a free port of loopback, whose refresh tokens work only once. Runs in the folder with the npm package
// `oidc-provider`. It prints its address, answers each line of its input with one line, and ends with its input.

import { createServer } from 'node:http';
import { createInterface } from 'node:readline';
import Provider from 'oidc-provider';

const USER = 'robot@example.com';
const server = createServer();
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const issuer = `http://127.0.0.1:${server.address().port}`;
const print = console.log;
// It warns that it is not configured for production.
console.warn = console.info = console.log = () => {};

const application = (id, secret) => ({
  client_id: id,
  client_secret: secret,
  token_endpoint_auth_method: 'client_secret_post',
  application_type: 'native',
  grant_types: ['client_credentials', 'refresh_token', 'authorization_code'],
  redirect_uris: ['http://127.0.0.1'],
});
const provider = new Provider(issuer, {
  clients: [application('robot', 'a+b c&=d'), application('brief', 'a+b c&=d'), application('server', 'server')],
  cookies: { keys: ['test'] },
  scopes: ['openid', 'offline_access'],
  rotateRefreshToken: true,
  issueRefreshToken: () => true,
  expiresWithSession: () => false,
  extraTokenClaims: () => ({ email: USER }),
  ttl: { ClientCredentials: (context, token) => (token.clientId === 'brief' ? 50 : 3600) },
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    introspection: { enabled: true, allowedPolicy: () => true },
  },
});

const tokens = [];
for (const kind of ['access_token', 'client_credentials']) provider.on(`${kind}.saved`, (token) => tokens.push(token));

async function consent(request, response) {
  const grant = new provider.Grant({ accountId: USER, clientId: 'robot' });
  grant.addOIDCScope('openid');
  const result = { login: { accountId: USER }, consent: { grantId: await grant.save() } };
  await provider.interactionFinished(request, response, result);
}
const callback = provider.callback();
server.on('request', (request, response) => (request.url.startsWith('/interaction') ? consent : callback)(request, response));

// Follows redirects as a browser does, and returns the last page.
async function visit(url, cookies = new Map()) {
  const cookie = [...cookies].map((pair) => pair.join('=')).join('; ');
  const response = await fetch(url, { redirect: 'manual', headers: { cookie } });
  for (const line of response.headers.getSetCookie()) cookies.set(...line.split(';')[0].split('='));
  const next = response.headers.get('location');
  return next ? visit(new URL(next, url), cookies) : JSON.stringify(await response.text());
}

print(issuer);
for await (const line of createInterface({ input: process.stdin })) {
  if (line === 'revoke') await Promise.all(tokens.map((token) => token.destroy()));
  if (line === 'token') print(tokens.at(-1).jti);
  else print(line.startsWith('http') ? await visit(line) : String(tokens.length));
}
process.exit();
