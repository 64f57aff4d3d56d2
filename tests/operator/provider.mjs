// An OpenID provider on a free port of loopback, at which each name signs in with any password and is in the group of that
// name. Runs in the folder with the npm package `oidc-provider`, and prints its address.

import { createServer } from 'node:http';
import Provider from 'oidc-provider';

const server = createServer();
await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve));
const issuer = `http://127.0.0.1:${server.address().port}`;
// It warns that it is not configured for production.
console.warn = console.info = () => {};
const provider = new Provider(issuer, {
  clients: [{ client_id: 'fleet', client_secret: 'a+b/c d%', redirect_uris: [process.env.CALLBACK] }],
  claims: { email: ['email', 'email_verified'], profile: ['groups', 'preferred_username'] },
  pkce: { required: () => true },
  findAccount: (_, sub) => ({
    accountId: sub,
    claims: () => ({ sub, email: `${sub}@example.com`, email_verified: true, groups: [sub], preferred_username: `${sub}.lead` }),
  }),
});
// Like Auth0, it can insist on the secret in the form. The library itself accepts both ways.
provider.use((context, next) => (process.env.POST_SECRET && context.path === '/token' && context.get('authorization') ? context.throw(401) : next()));
server.on('request', provider.callback());
console.log(issuer);
