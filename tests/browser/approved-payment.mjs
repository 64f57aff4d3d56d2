// With forms alone: a webhook, an approval by chat message, and a payment.

import assert from 'node:assert/strict';
import { builder } from './building.mjs';
import { Api, finish, scenario, until } from './harness.mjs';
import { recordingService } from './recording.mjs';
import { inspect } from './tour.mjs';

const api = new Api();
const chat = await recordingService({ ok: true });
const bank = await recordingService({ paid: true });

await scenario('a webhook, an approval by chat message, and a payment', {}, async person => {
  const { addAt, type, pick, ...editor } = builder(person);
  await editor.open('/designer');
  await type('Name', 'refund');
  await editor.startBy('Webhook');
  await editor.fill('Example', '{"amount": 1, "customer": "Sample", "card": "private"}');
  await editor.check('example-call');

  await editor.addFirst('approve', "Wait for a person's decision");
  await type('Question', 'Refund this order?');
  await pick(['Show these fields', 'Value 1'], '.amount');
  await pick(['Show these fields', 'Value 2'], '.customer');
  await editor.choose('Notify by', 'Slack');
  await editor.create('connection', { Name: 'chat', URL: chat.url, 'Bot token': 'xoxb-for-the-test' });
  await type('Send to', '#finance');

  await addAt('after', 'approve', 'api', 'Send an HTTP request');
  await editor.choose('Method', 'post');
  await type('URL', `${bank.url}/payments`);
  await pick(['Body', 'Value 1'], '.amount');
  await editor.deploy();
  console.log(`${person.clicks} clicks`);

  const shown = id => person.page.locator(`#start-${id} code`).textContent();
  const address = await shown('address');
  const headers = { 'Content-Type': 'application/json', 'X-API-Key': await shown('secret') };
  async function requestRefund(amount, customer) {
    const response = await fetch(address, { method: 'POST', headers, body: JSON.stringify({ amount, customer, card: 'private' }) });
    return (await response.json()).jobId;
  }

  const granted = await requestRefund(240, '<b>Cobalt</b>');
  const { channel, text } = await until('the message', () => chat.bodies[0]);
  assert.equal(channel, '#finance');
  assert.match(text, /order\?\n\n\| amount: 240\n\| customer: &lt;b&gt;Cobalt&lt;\/b&gt;\n\nGrant or deny: \S+$/);
  await person.page.goto(text.split(' ').at(-1));
  await person.sees('<b>Cobalt</b>');
  await inspect(person, 'approval-with-data', true);
  assert.equal((await api.get(`/approvals/${granted}`)).state, 'open');
  await person.click('button', 'Grant');
  await api.untilState(granted, 'completed');

  const denied = await requestRefund(9000, 'Zinc');
  await person.open('/approvals');
  await person.sees('amount: 9000 · customer: Zinc');
  await inspect(person, 'inbox-with-buttons', true);
  await person.click('link', 'Deny');
  await person.sees('Zinc', person.find('dialog'));
  await person.click('button', 'Deny the approval');
  await person.sees('Nothing to decide');
  await api.untilState(denied, 'failed');
  assert.deepEqual(bank.bodies, [{ amount: 240 }]);

  await person.open('/triggers');
  await person.sees('1 whose last job failed');
});

await finish();
