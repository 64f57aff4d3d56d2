// A fleet without jobs: all its pages, and the way from the overview to a first completed job. Each view has its own fleet.

import assert from 'node:assert/strict';
import { finish, scenario, urls, views } from './harness.mjs';
import { tour } from './tour.mjs';

const audits = name => ['overview', 'jobs'].includes(name);
await scenario('tour of an empty fleet', {}, person => tour(person, 'empty', { audits }));

for (const [number, view] of views.entries()) {
  await scenario('run a first job from the overview', { url: urls[number], view }, async person => {
    await person.open('/');
    await person.click('button', 'Run', person.page.getByRole('article').filter({ hasText: 'Watch a job work' }));
    await person.find('heading', 'examples/tour').waitFor();
    await person.page.evaluate('window.isSameDocument = true');
    await person.seesState('completed');
    await person.sees('59.5', person.find('group', 'Output'));
    assert(await person.page.evaluate('window.isSameDocument'), 'the page was not loaded again');
    assert.equal(person.clicks, 1);
  });
}
await finish();
