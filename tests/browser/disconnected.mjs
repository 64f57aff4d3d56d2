// A site that has lost its link to the other one. The test runs this script at each of the two.

import { Api, facts, finish, inEachView, scenario, until } from './harness.mjs';
import { inspect, tour } from './tour.mjs';
import { greet } from './workflows.mjs';

const { own, other } = facts;
const api = new Api();
await until('the loss of the link', async () => (await api.get(`/sites/${other}`)).state === 'silent');
const name = `greet-at-${own}`;
await api.deploy({ ...greet, document: { ...greet.document, name } });

await inEachView(`inspect site ${other} from site ${own}`, async person => {
  await person.open('/');
  await person.find('heading', '1 site working, 1 disconnected').waitFor();
  const card = person.page.getByRole('article').filter({ has: person.page.getByRole('heading', { name: other }) });
  await person.sees(/Last contact.*works on its own/, card);
  await person.click('link', other, card);
  await person.page.getByRole('heading', { level: 1, name: other }).waitFor();
  await person.sees(/disconnected/i);
  await person.sees(/last contact/i);
  await person.checkOverflow();

  // This site still runs jobs.
  await person.goTo('Workflows');
  await person.click('link', new RegExp(name));
  await person.find('textbox', 'Name').fill(own);
  await person.click('button', 'Run');
  await person.seesState('completed');
  await person.sees(`Hello, ${own}!`);
});

if (own === 'default') {
  const named = { site: `/sites/${other}`, job: `/jobs/${await api.run(`shop/${name}`, 'transferring', { site: other })}` };
  const audits = page => ['overview', 'sites', 'site'].includes(page);
  await scenario('tour with a disconnected site', {}, person => tour(person, 'disconnected', { named, audits }));
}

await scenario('pages of the other site say why they have no data', {}, async person => {
  person.expectedStatuses.add(503);
  await person.open(`/jobs?site=${other}`);
  await person.sees(`Site ${other} is disconnected`, person.find('alert'));
  await inspect(person, `disconnected-jobs-of-${other}`, own === 'default');
  await person.open('/');
  await inspect(person, `disconnected-overview-at-${own}`, false);
});
await finish();
