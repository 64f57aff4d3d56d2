// From an empty fleet to a deployed recipe, with a dry run on the way. No job runs.

import assert from 'node:assert/strict';
import { designer } from './designing.mjs';
import { Api, finish, scenario, until } from './harness.mjs';
import { inspect } from './tour.mjs';

const api = new Api();
const CHANNEL = '#a: <b>007</b> & "c"';

await scenario('connect, try and deploy a recipe', {}, async person => {
  const editor = designer(person);
  const fill = (label, text, within) => person.find('textbox', label, within).fill(text);
  for (const namespace of ['default', 'shop']) {
    const connection = { type: 'http', settings: { url: api.url, auth: 'none' } };
    await until('the site to store connections', () => api.send('PUT', `/connections/${namespace}/${namespace}-bank`, connection));
  }

  await person.open('/');
  await person.click('link', 'Begin with a recipe');
  assert.equal(await person.page.getByRole('article').count(), 10);
  await inspect(person, 'recipes', true);

  await person.click('link', 'Approve a payment');
  await fill('Approver', 'approver');
  await fill('Channel', CHANNEL);
  await fill('Path in the API', 'payments');
  await fill('Namespace', 'shop');
  await person.click('link', 'New connection', person.find('group', 'Connection: Slack'));

  const dialog = person.page.getByRole('dialog');
  await fill('Name', 'chat', dialog);
  await fill(/URL/, api.url, dialog);
  await fill('Bot token', 'token-of-the-test', dialog);
  await person.click('button', 'Store the connection', dialog);
  await dialog.waitFor({ state: 'hidden' });
  assert.equal(await person.find('combobox', 'Slack').inputValue(), 'chat');
  assert.deepEqual(await person.find('combobox', 'Payment API').locator('option').allTextContents(), ['Select…', 'shop-bank']);

  person.expectedStatuses.add(400);
  await person.click('button', 'Open in the designer');
  await person.sees('Path in the API: begin with /');
  await inspect(person, 'recipe', true);
  await fill('Path in the API', '/payments');
  await editor.click('button', 'Open in the designer');
  assert((await editor.source.inputValue()).includes(`to: '${CHANNEL}'`));

  const answers = new URL(person.page.url()).search;
  await editor.click('button', 'Dry run');
  await person.sees(/completed/i, person.page.locator('#result'));
  await editor.deploy();
  assert.match((await api.get('/triggers/shop.approve-payment')).workflow, /^shop\/approve-payment/);

  await person.open(`/designer/recipes/approve-payment${answers}&open=true`);
  await person.sees('a workflow has this name');
});

await scenario('a recipe and another draft do not replace each other', {}, async person => {
  const editor = designer(person);
  await editor.open('/designer');
  await editor.fill('Source', `${await editor.source.inputValue()}# My draft\n`);

  await editor.open('/designer?recipe=import-rows&/path=/customers');
  assert.match(await editor.source.inputValue(), /endpoint: \/customers/);
  await editor.open('/designer');
  assert.match(await editor.source.inputValue(), /# My draft/);
});
await finish();
