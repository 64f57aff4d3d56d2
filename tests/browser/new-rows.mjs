// A newcomer builds "for each new row of a sheet, one chat message", without YAML or expressions.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { appendFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { builder } from './building.mjs';
import { Api, finish, scenario, temporaryFolder, until } from './harness.mjs';

const api = new Api();
const messages = [];
const slack = createServer(async (request, response) => {
  if (request.url === '/chat.postMessage') messages.push((await json(request)).text);
  response.setHeader('Content-Type', 'application/json').end('{"ok": true, "ts": "1.1", "channel": "C1"}');
}).listen(0, '127.0.0.1');
await once(slack, 'listening');
const settings = { url: `http://127.0.0.1:${slack.address().port}` };
await until('the site to accept connections', () => api.send('PUT', '/connections/default/chat', { type: 'slack', settings, secret: 'test-token' }));

const sheet = join(temporaryFolder(), 'orders.csv');
writeFileSync(sheet, 'Order no,Customer,Country\nA-1,Amber,DE\nA-2,Basalt,DE\n');
const trigger = () => api.get('/triggers/default.new-orders');

await scenario('each new row of a sheet sends one chat message', {}, async person => {
  const editor = builder(person);
  await editor.open('/designer');
  await editor.type('Name', 'new-orders');
  await editor.startBy('New row');
  await editor.type('File', sheet);
  await editor.click('button', 'Load the items');
  await person.sees('Found 2 items');
  await person.find('option', 'Country (repeated or empty)').waitFor({ state: 'attached' });
  await editor.choose('Recognize an item by', 'Order no');
  await editor.type('Check every', '1s');
  await editor.check('new-row');

  await editor.addFirst('slack', 'Send a Slack message');
  await editor.choose('Connection', 'chat');
  await editor.type('Channel', '#sales');
  await editor.type('Text', 'New order from ');
  await editor.pick('Text', '.Customer');
  await person.sees('New order from Basalt');
  await editor.deploy();
  await person.sees('The polling trigger default.new-orders is created');
  console.log(`deployed after ${person.clicks} clicks`);

  await until('the first check', async () => (await trigger()).polling.rememberedItems === 2);
  appendFileSync(sheet, 'A-3,Cobalt,FR\nA-4,Dune,DE\n');
  await until('two messages', () => messages.length >= 2);

  // The trigger remembers its rows when it gets a new version.
  await editor.type('Text', 'Welcome, ');
  await editor.pick('Text', '.Customer');
  await editor.click('button', 'Deploy');
  await editor.click('button', 'Deploy as 1.0.1');
  await editor.click('button', 'Deploy with these changes');
  appendFileSync(sheet, 'A-5,Ember,IT\n');
  await until('the third message', () => messages.length >= 3);
  assert.deepEqual(messages.toSorted(), ['New order from Cobalt', 'New order from Dune', 'Welcome, Ember']);
  assert.equal((await trigger()).fired, 3);
});

await finish();
