// With forms alone: every morning, read a spreadsheet, ask an API about each row, and mail a table. Then the other special fields.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { createServer as createSocketServer } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { builder } from './building.mjs';
import { Api, finish, narrowView, scenario, temporaryFolder, until, views } from './harness.mjs';

const api = new Api();
const PASSWORD = 'correct horse battery';
const mailbox = { logins: [], messages: [] };

async function addressOf(server) {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return `127.0.0.1:${server.address().port}`;
}

const shop = await addressOf(createServer((request, response) => {
  response.setHeader('Content-Type', 'application/json');
  response.end(JSON.stringify({ inStock: { '/stock?q=007': 12, '/stock?q=B-2': 0 }[request.url], shelf: 'internal' }));
}));

const smtp = await addressOf(createSocketServer(socket => {
  const replies = { EHLO: '250-mail\r\n250 AUTH PLAIN', AUTH: '235 ok', DATA: '354 go on', QUIT: '221 bye' };
  let lines = null;
  socket.write('220 mail\r\n');
  createInterface({ input: socket, crlfDelay: Infinity }).on('error', () => socket.destroy()).on('line', line => {
    if (lines && line !== '.') return void lines.push(line);
    const [verb, , login] = line.split(' ');
    if (lines) mailbox.messages.push(lines.join('\n'));
    if (verb === 'AUTH') mailbox.logins.push(atob(login));
    lines = verb === 'DATA' ? [] : null;
    return void socket.write(`${replies[verb] ?? '250 ok'}\r\n`);
  });
}));

const path = join(temporaryFolder(), 'products.xlsx');
const rows = [{ SKU: '007', 'Product name': 'Lamp' }, { SKU: 'B-2', 'Product name': '<b>Nuts</b> & bolts' }, { SKU: null, 'Product name': 'Draft' }];
const document = { dsl: '1.0.3', namespace: 'default', name: 'products', version: '1.0.0' };
await api.run({ document, do: [{ write: { call: 'sheet.write', with: { path, rows } } }] }, 'completed');

await scenario('a spreadsheet, an API for each row, and a mail with a table', {}, async person => {
  const { addAt, type, pick, runTask, ...editor } = builder(person);
  await editor.open('/designer');
  await type('Name', 'stock');
  await editor.addFirst('excel', 'Read a spreadsheet');
  await type('File', path);
  await runTask('Lamp');
  await person.find('cell', '<b>Nuts</b> & bolts').waitFor();

  await addAt('after', 'read', 'each', 'Repeat for each item');
  assert.equal(await editor.field('List').inputValue(), '.rows');
  assert.equal(await person.page.locator('#place option:checked').textContent(), 'Inside loop');
  await person.screenshot('designer-loop');
  await addAt('before', 'step', 'api', 'Send an HTTP request');
  await type('URL', `http://${shop}/stock?q=`);
  await pick('URL', '$item.SKU');
  await editor.click('button', 'Run');
  await person.sees(/Item 3 of the loop has failed.*Draft/);
  await editor.select('request');
  await editor.click('tab', 'Task');
  await editor.choose('If an item fails', 'Collect its error, and go on');
  assert.match(await editor.source.inputValue(), /noteError/);
  await pick(['Run only if', 'Data 1'], '$item.SKU');
  await editor.choose('Comparison 1', 'is not empty');
  await person.screenshot('designer-row-request');
  await editor.select('loop');
  await runTask('inStock');

  await addAt('after', 'loop', 'mail', 'Send an email');
  await type('To', 'team@example.test');
  await type('Subject', 'Stock');
  // An edit that changes nothing must not block the later selections and the deployment.
  for (const key of ['x', 'Backspace']) await editor.field('Subject').press(key);
  await person.click('checkbox', 'shelf');
  await pick('Text', 'all as lines');
  await pick('Formatted text', 'all as a table');
  await editor.create('connection', { Name: 'office', 'Server for sending': `smtp://${smtp}`, User: 'robot@example.test', Password: PASSWORD });
  await editor.check('mail');
  await person.switchTo(narrowView);
  await person.checkOverflow();
  await person.screenshot('designer-mail');
  await person.switchTo(views[0]);

  await editor.startBy('Schedule');
  await editor.choose('Repeat', 'Every day');
  await editor.deploy();
  assert.match(await editor.source.inputValue(), /\$item\.SKU \| nulls \|= error\("the value of SKU is missing"\) \| @uri.*map\(del\(/s);
  assert(!(await editor.source.inputValue()).includes(PASSWORD));
  assert.deepEqual((await api.get('/schedules')).schedules.map(({ cron }) => cron), ['0 8 * * *']);
  await person.click('link', 'Open the workflow');
  await person.click('button', 'Run');
  await person.seesState('completed');

  const message = (await until('the mail', () => mailbox.messages[0])).replaceAll('=\n', '');
  assert.equal(mailbox.logins[0], `\0robot@example.test\0${PASSWORD}`);
  assert.match(message, /SKU: 007, Product name: Lamp, inStock: 12/);
  assert.deepEqual(message.match(/<tr>.*?<\/tr>/g), [
    '<tr><th>SKU</th><th>Product name</th><th>inStock</th></tr>',
    '<tr><td>007</td><td>Lamp</td><td>12</td></tr>',
    '<tr><td>B-2</td><td>&lt;b&gt;Nuts&lt;/b&gt; &amp; bolts</td><td>0</td></tr>',
    '<tr><td></td><td>Draft</td><td></td></tr>',
  ], message);
  console.log(`${person.clicks} clicks`);
});

await scenario('secrets, messages of approvals, extracted fields and new rows', {}, async person => {
  const { addAt, type, pick, ...editor } = builder(person);
  const has = async pattern => assert.match(await editor.source.inputValue(), pattern);
  await editor.open('/designer');
  await editor.click('tab', 'Test');
  await editor.fill('Input', '{"amount": 240, "lines": [{"sku": "A"}]}');
  await editor.click('tab', 'Add');
  await person.screenshot('designer-palette');
  const meant = { slack: 'slack.', teams: 'teams.', chat: 'slack.', google: 'google.', s3: 's3.', llm: 'llm.', ai: 'llm.', remember: 'state.set' };
  for (const [word, entry] of Object.entries(meant)) {
    await person.find('searchbox', 'Search the palette').fill(word);
    assert((await person.page.locator('#palette button:visible').first().textContent()).includes(entry), word);
  }

  await editor.click('tab', 'Task');
  await editor.addFirst('approve', "Wait for a person's decision");
  await pick(['Show these fields', 'Value 1'], '.amount');
  await pick('Details', '.amount');
  await editor.field('Details').pressSequentially(' EUR');
  assert.equal(await editor.field('Details').inputValue(), '${ .amount | nulls |= "" } EUR');
  await editor.field('Details').fill('Pay ${ }');
  await editor.field('Details').press('ArrowLeft');
  await editor.field('Details').pressSequentially('.amount ');
  await editor.field('Details').blur();
  await editor.settled();
  await has(/Pay \$\{ \.amount \| nulls \|= "" \}/);
  await type('Details', '');
  await editor.choose('Notify by', 'Slack');
  await person.click('link', 'New connection', person.page.locator('#task-form'));
  assert.equal(await person.find('textbox', 'Name', person.find('dialog')).inputValue(), 'slack');
  await person.page.keyboard.press('Escape');
  await editor.create('connection', { Name: 'chat', URL: `http://${shop}`, 'Bot token': 'xoxb-for-the-test' });
  await type('Send to', '#finance');
  await has(/show:\s+amount: \$\{ \.amount \}\s+notify:\s+via: slack\s+connection: chat\s+to: '#finance'/);
  await person.screenshot('designer-approval');

  await addAt('before', 'approve', 'excel', 'Write rows to a spreadsheet');
  await pick(['Rows', 'Value 1'], '.amount');
  await has(/rows:\s+- amount: \$\{ \.amount \}/);
  await person.screenshot('designer-row');
  await editor.click('button', 'Remove row 1');
  await pick(['Rows', 'Value 1'], 'all');
  await has(/rows: \$\{ \. \| as_rows \}/);
  await type('Rows', '');
  await pick(['Rows', 'Value 1'], '.lines as a table');
  await has(/rows: \$\{ \.lines \| as_rows \}/);

  await addAt('before', 'write', 'extract', 'Extract fields from text');
  await type(['Fields', 'Name 1'], 'total');
  await editor.choose('Type 1', 'number');
  await has(/type: object\s+properties:\s+total:\s+type: number/);
  await editor.create('connection', { Name: 'local', URL: `http://${shop}/v1`, Model: 'small' });
  await editor.choose('Give the result to', 'All later tasks');
  await person.screenshot('designer-extract');

  await addAt('before', 'extract', 'mail', 'Send an email');
  await editor.create('secret', { Name: 'mail-password', Value: PASSWORD });
  await has(/password: \$\{ \$secrets\["mail-password"\] \}.*secrets: \["mail-password"\]/s);
  const { secrets } = await api.get('/secrets');
  assert(!secrets.find(({ name }) => name === 'mail-password').namespaces.includes('*'));
  await person.screenshot('designer-secret');
  await pick('Subject', '.amount');
  await has(/subject: \$\{ \.amount \| nulls \|= "" \}/);

  await person.click('link', 'New secret', person.page.locator('#task-form'));
  const dialog = person.find('dialog');
  person.expectedStatuses.add(409);
  for (const label of ['Name', 'Value']) await person.find('textbox', label, dialog).fill('mail-password');
  await person.click('button', 'Store the secret', dialog);
  await person.sees('already exists');
  await person.page.keyboard.press('Escape');
  await editor.create('connection', { Name: 'relay', 'Server for sending': `smtp://${smtp}` });
  await person.sees(/Enter a sender/);
  await editor.choose('Connection', 'None');

  await addAt('before', 'send', 'sql', 'Query a database');
  await type('Statement', 'SELECT ?');
  await pick('Statement', '.amount');
  await person.sees(/Not inserted.*“Parameters”/);
  await pick(['Parameters', 'Item 1'], '.amount');
  await has(/sql: SELECT \?\s+parameters:\s+- \$\{ \.amount \}/);
  await editor.field(['Parameters', 'Item 1']).fill('${ .amount }%');
  await editor.field(['Parameters', 'Item 1']).blur();
  await editor.settled();
  await has(/\.amount \| if IN\(null, ""\) then error/);
  await editor.fill('Statement', 'SELECT ${ .amount }');
  await person.sees(/A value could run as SQL/, person.page.locator('#task-form'));

  await editor.select('extract');
  await person.open(await person.find('link', 'Manual', person.page.locator('#task-form')).getAttribute('href'));
  await person.sees('Operations', person.page.locator(':target'));
});

await finish();
