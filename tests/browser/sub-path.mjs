// The web UI behind a proxy that serves it only under `/fleet`. The harness reports each request that the proxy refuses.

import assert from 'node:assert/strict';
import { facts, finish, scenario } from './harness.mjs';
import { MANAGEMENT, WORK } from './tour.mjs';

/** Fails if any attribute has a path outside the sub-path, except those that hold a place in a workflow. */
async function checkLinks(person) {
  const outside = await person.page.evaluate(() => [...document.querySelectorAll('*')]
    .flatMap(element => [...element.attributes])
    .filter(({ name, value }) => /^\/(?!fleet\/|do\/)/.test(value) && !['value', 'name', 'data-field', 'data-copy'].includes(name))
    .map(({ name, value }) => `${name}=${value}`));
  assert.deepEqual(outside, [], person.page.url());
}

await scenario('sign in, run a job and deploy under a sub-path', { url: facts.url }, async person => {
  await person.open('/fleet/workflows');
  await person.find('textbox', 'Name').fill('ann');
  await person.page.getByLabel('Password').fill(facts.password);
  await person.click('button', 'Sign in');
  await person.page.waitForURL(`${facts.url}/fleet/workflows`);

  await person.click('button', 'Run', person.page.getByRole('article').filter({ hasText: 'Ask a person' }));
  await person.seesState('awaiting approval');
  await checkLinks(person);
  await person.click('link', 'Cancel');
  await checkLinks(person);
  await person.click('button', 'Cancel the job', person.find('dialog'));
  await person.seesState('cancelled');

  await person.open('/fleet/designer');
  await person.click('button', 'Deploy');
  await person.sees('default/new-workflow:1.0.0 is deployed.');
  await person.page.waitForURL(`${facts.url}/fleet/designer?workflow=*`);
  await checkLinks(person);

  for (const section of [...WORK, ...MANAGEMENT, 'workflows/default/new-workflow', 'api/v1/docs']) {
    await person.open(`/fleet/${section === 'overview' ? '' : section}`);
    await checkLinks(person);
  }
  await person.open('/fleet/settings');
  person.expectedStatuses.add(401);
  await person.click('button', 'Sign out');
  await person.sees('You are signed out');
  await checkLinks(person);
});
await finish();
