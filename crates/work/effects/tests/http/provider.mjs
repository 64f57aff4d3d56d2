// An OpenID provider and an API that accepts its tokens, on one free port of loopback. Runs in the folder with the npm
// package `oidc-provider`, prints one line of JSON with its address and credentials, and ends with its standard input.

import { createServer } from 'node:http';
import { createRemoteJWKSet, exportJWK, generateKeyPair, jwtVerify, SignJWT } from 'jose';
import Provider from 'oidc-provider';

const AUDIENCE = 'https://plant.example/api';
const SECRET = 'a+b/c d%&=:0123456789-0123456789';
const ASSERTED = ['client_secret_jwt', 'private_key_jwt'];

const server = createServer();
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const issuer = `http://127.0.0.1:${server.address().port}`;
const own = await generateKeyPair('RS256', { extractable: true });
const robot = await generateKeyPair('ES256', { extractable: true });

const clients = ['client_secret_basic', 'client_secret_post', ...ASSERTED].map((method) => ({
  client_id: `robot:${method}`,
  ...(method === 'private_key_jwt' ? {} : { client_secret: SECRET }),
  token_endpoint_auth_method: method,
  grant_types: ['client_credentials', 'refresh_token', 'authorization_code'],
  redirect_uris: ['https://plant.example/back'],
}));
clients.at(-1).jwks = { keys: [{ ...(await exportJWK(robot.publicKey)), alg: 'ES256', use: 'sig' }] };

// It warns that it is not configured for production.
console.warn = () => {};
const provider = new Provider(issuer, {
  clients,
  clientAuthMethods: clients.map((client) => client.token_endpoint_auth_method),
  jwks: { keys: [{ ...(await exportJWK(own.privateKey)), alg: 'RS256', use: 'sig' }] },
  cookies: { keys: ['not used'] },
  scopes: ['openid', 'offline_access', 'read', 'write', 'brief'],
  rotateRefreshToken: true,
  ttl: {
    AccessToken: 3600,
    // Clients should replace a token before it expires, and this one is always close to that.
    ClientCredentials: (context, token) => (token.scope === 'brief' ? 30 : 3600),
    RefreshToken: 3600,
    Grant: 3600,
  },
  features: {
    devInteractions: { enabled: false },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      enabled: true,
      // The parameter `audience` selects the API, as in many commercial providers.
      defaultResource: (context) => context.oidc.body?.audience,
      getResourceServerInfo: () => ({
        scope: 'read write brief',
        accessTokenFormat: 'jwt',
        jwt: { sign: { alg: 'RS256' } },
      }),
    },
  },
});

const keys = createRemoteJWKSet(new URL(`${issuer}/jwks`));
const tokens = [];
const revoked = new Set();

// Responds with the claims of the token, and the number of tokens that were used before it.
async function api(request, response) {
  const token = request.headers.authorization?.replace(/^Bearer /, '') ?? '';
  const reply = (status, body) =>
    response.writeHead(status, { 'content-type': 'application/json' }).end(JSON.stringify(body));
  const opaque = (await provider.AccessToken.find(token)) ?? (await provider.ClientCredentials.find(token));
  const claims = opaque
    ? { client_id: opaque.clientId, scope: opaque.scope }
    : await jwtVerify(token, keys, { issuer, audience: AUDIENCE }).then((found) => found.payload, () => undefined);
  if (!claims || revoked.has(token)) return reply(401, 'this token is not valid');
  if (!tokens.includes(token)) tokens.push(token);
  if (request.url === '/api/revoke') revoked.add(token);
  const { client_id: client, scope, aud: audience } = claims;
  return reply(200, { client, scope, audience, earlier: tokens.indexOf(token) });
}

const callback = provider.callback();
server.on('request', (request, response) =>
  request.url.startsWith('/api') ? api(request, response) : callback(request, response));

const assertion = (method, alg, key) =>
  new SignJWT({ jti: method }).setProtectedHeader({ alg }).setIssuer(`robot:${method}`).setSubject(`robot:${method}`)
    .setAudience(issuer).setIssuedAt().setExpirationTime('1h').sign(key);

// The refresh token that a person would get by logging in.
async function refreshToken(clientId) {
  const grant = new provider.Grant({ accountId: 'operator', clientId });
  grant.addOIDCScope('openid offline_access read');
  const client = await provider.Client.find(clientId);
  const granted = { accountId: 'operator', client, grantId: await grant.save(), gty: 'authorization_code' };
  return new provider.RefreshToken({ ...granted, scope: 'openid offline_access read' }).save();
}

console.log(JSON.stringify({
  issuer,
  secret: SECRET,
  assertions: {
    client_secret_jwt: await assertion('client_secret_jwt', 'HS256', new TextEncoder().encode(SECRET)),
    private_key_jwt: await assertion('private_key_jwt', 'ES256', robot.privateKey),
  },
  refreshToken: await refreshToken('robot:client_secret_basic'),
}));
process.stdin.on('end', () => process.exit()).resume();
