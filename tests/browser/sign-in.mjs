// A fleet that requires credentials: a password, and the link of `fleetctl open`. After either, forms pass the CSRF check.

import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { facts, finish, narrowView, scenario, until } from './harness.mjs';
import { inspect } from './tour.mjs';

const [program, ...flags] = facts.fleetctl;
const env = { PATH: process.env.PATH };
const fleetctl = async (...words) => JSON.parse((await promisify(execFile)(program, [...flags, ...words, '-o', 'json'], { env })).stdout);

const { password } = await until('a new user', () => fleetctl('user', 'create', 'ann', '--role', 'developer'));

/** Uses a button, a form in a dialog, and live updates. */
async function work(person) {
  await person.goTo('Workflows');
  await person.click('button', 'Run', person.page.getByRole('article').filter({ hasText: 'Ask a person' }));
  await person.seesState('awaiting approval');
  await person.click('link', 'Cancel');
  await person.click('button', 'Cancel the job', person.find('dialog'));
  await person.seesState('cancelled');

  const post = () => fetch(`/ui/do/example?example=hello`, { method: 'POST', body: new URLSearchParams() }).then(response => response.status);
  person.expectedStatuses.add(403);
  assert.equal(await person.page.evaluate(post), 403, 'a form without the token is refused');
}

await scenario('a password leads to the wanted page', { view: narrowView }, async person => {
  const signIn = async password => {
    await person.find('textbox', 'Name').fill('ann');
    await person.page.getByLabel('Password').fill(password);
    await person.click('button', 'Sign in');
  };
  await person.open('/jobs?state=failed&since=24h');
  person.expectedStatuses.add(401);
  await signIn('wrong');
  await person.sees('You are not signed in', person.find('alert'));
  await inspect(person, 'failed-sign-in', true);
  await signIn(password);
  await person.page.waitForURL(`${person.url}/jobs?state=failed&since=24h`);
  person.expectedStatuses.clear();
  await work(person);

  await person.goTo('Settings');
  person.expectedStatuses.add(401);
  await person.click('button', 'Sign out');
  await person.sees('You are signed out');
  await person.open('/jobs');
  await person.find('button', 'Sign in').waitFor();
});

const relay = spawn(program, [...flags, 'open', '--no-browser'], { env, stdio: ['ignore', 'pipe', 'ignore'] });
process.on('exit', () => relay.kill());
const link = new URL((await once(createInterface(relay.stdout), 'line'))[0]);

await scenario('the link of fleetctl open leads to the overview', { url: link.origin }, async person => {
  await person.open(link.pathname + link.search);
  await person.click('button', 'Open Fleet');
  await person.find('heading', /^The fleet (is working|has \d+ alerts?)$/).waitFor();
  await work(person);
});
await finish();
