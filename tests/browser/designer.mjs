// The designer: from an empty page to a deployed workflow, and its behavior with drafts and invalid text.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { designer } from './designing.mjs';
import { Api, finish, inEachView, narrowView, scenario, until } from './harness.mjs';

const api = new Api();
const requests = [];
const server = createServer((request, response) => {
  requests.push(request.url);
  response.setHeader('Content-Type', 'application/json').end(JSON.stringify({ price: 10 * request.url.split('/').at(-1) }));
}).listen(0, '127.0.0.1');
await once(server, 'listening');

const head = name => `# Looks up prices.\ndocument:\n  dsl: 1.0.3\n  namespace: shop\n  name: ${name}\n  version: 1.0.0\n`;
const TASKS = 'do:\n  # The ids to look up.\n  - start:\n      set:\n        ids: [1, 2] # two are enough\n';

await inEachView('create, run and deploy a workflow with a loop and a call', async person => {
  const [{ source, click, fill, ...editor }, name] = [designer(person), `prices-${person.view.name}`];
  requests.length = 0;
  await editor.open('/designer');
  await fill('Source', head(name) + TASKS);
  await editor.select('start');
  await editor.add('for', 'After start');
  await fill('List', '.ids');
  await editor.add('http', 'Inside loop');
  await fill('Name', 'price');
  await fill('URL', `http://127.0.0.1:${server.address().port}/prices/\${ $item }`);
  assert.equal(await editor.task('step').count(), 0, 'the first task of a block replaces its placeholder');
  await editor.check('form');

  const text = await source.inputValue();
  assert(text.startsWith(head(name) + TASKS), `the other lines and their comments are unchanged:\n${text}`);
  await editor.reload();
  assert.equal(await source.inputValue(), text);

  await click('button', 'Dry run');
  await fill('Sample responses', 'price: {error: {status: 503}}');
  await editor.task('price').getByText('faulted').or(editor.task('price').getByText('failed')).last().waitFor();
  await fill('Sample responses', 'price: {output: {price: 77}}');
  await person.sees('77', person.find('group', 'Output of the workflow'));
  assert.deepEqual(requests, []);
  await editor.check('dry-run');

  await click('button', 'Run');
  await person.find('cell', '20', person.find('group', 'Output of the workflow')).waitFor();
  assert.deepEqual(requests, ['/prices/1', '/prices/2']);
  await editor.select('price');
  await fill('Try an expression', '$output.price + $item');
  await person.sees('22', person.find('group', 'Result'));

  await click('button', 'Deploy');
  await person.sees(`shop/${name}:1.0.0 is deployed.`);
  assert.equal((await api.get(`/workflows/shop/${name}`)).file, text);

  await editor.choose('Method', 'post');
  await click('button', 'Deploy');
  await click('button', 'Show the changes');
  await person.sees('method: post', person.find('group', 'Differences'));
  await editor.check('changes');
  await click('button', 'Deploy as 1.0.1');
  await person.sees(`shop/${name}:1.0.1 is deployed.`);
  const changed = text.replace('method: get', 'method: post').replace('1.0.0', '1.0.1');
  assert.equal((await api.get(`/workflows/shop/${name}`)).file, changed);
  await editor.reload();
  assert(await person.find('button', 'Discard changes').isDisabled());
});

await scenario('invalid text keeps the graph and can be undone', {}, async person => {
  const { source, click, fill, ...editor } = designer(person);
  const text = head('invalid') + TASKS;
  await editor.open('/designer');
  const original = await source.inputValue();
  await fill('Source', text.replace('start', 'begin'));
  await editor.select('begin');
  await person.page.locator('#field-set-box summary').click();
  await fill('Values as text', 'ids: [1');
  assert.equal(await person.find('textbox', 'Values as text').inputValue(), 'ids: [1', 'a refused text stays in its field');
  assert.equal(await person.find('textbox', 'Values as text').getAttribute('aria-invalid'), 'true');
  await fill('Name', 'first');
  await person.sees('Not applied. Line');
  await click('button', 'Undo');
  assert.equal(await source.inputValue(), text.replace('start', 'begin'));
  await click('button', 'Redo');

  await fill('Source', `${text.replace('start', 'first')}  - broken: "\n`);
  await editor.reload();
  await person.sees('This is the last graph');
  assert(await editor.task('first').isVisible());
  await editor.check('invalid');
  await fill('Source', text.replace('set:', 'sett:'));
  await click('button', /^Error in line 10 unknown key/);
  assert.equal(await source.evaluate(area => area.value.slice(area.selectionStart).split(':')[0]), 'sett');
  await click('button', 'Deploy');
  await person.sees('Cannot deploy a workflow with errors');

  await click('button', 'Discard changes');
  await editor.reload();
  assert.equal(await source.inputValue(), original);
});

await scenario('edit a deployed file with the keyboard and an earlier job', {}, async person => {
  const { source, settled, ...editor } = designer(person);
  const markup = '<img src=x>"\u202e';
  const file = `${head('deployed')}${TASKS}  - '${markup}':\n      set: { count: '\${ .ids | length }' }\n`.replaceAll('\n', '\r\n');
  await api.post('/workflows', { files: [file] });
  await editor.open(`/designer?workflow=shop/deployed&job=${await api.run('shop/deployed', 'completed')}`);
  await source.press('Control+End');
  await source.press('ArrowUp');
  await until('the cursor to select its task', async () => (await person.find('textbox', 'Name').inputValue()) === markup);
  await person.sees('"count": 2', person.find('group', 'Output'));
  await editor.task('start').getByRole('link').press('Enter');
  await settled();
  await person.find('tab', 'Task').press('ArrowRight');
  await person.find('searchbox', 'Search the palette').fill('some time');
  await editor.check('palette');
  await person.find('searchbox', 'Search the palette').press('Tab');
  await person.page.keyboard.press('Enter');
  await settled();
  await person.page.keyboard.type('rest\n');
  await editor.task('rest').waitFor();
  await editor.click('button', 'Deploy');
  await editor.click('button', 'Deploy as 1.0.1');
  const expected = file.replace('1.0.0', '1.0.1').replace('enough\r\n', 'enough\r\n  - rest:\r\n      wait: PT10S\r\n');
  assert.equal((await api.get('/workflows/shop/deployed')).file, expected);
  assert.equal(await person.page.locator('main img').count(), 0);
});

await scenario('a failed job opens at its task, and any text stays text', {}, async person => {
  const { click, fill, ...editor } = designer(person);
  const document = { dsl: '1.0.3', namespace: 'shop', name: 'undeployed', version: '1.0.0' };
  const refuse = { raise: { error: { type: 'https://example.com/refused', status: 400, title: 'Refused' } } };
  const job = await api.run({ document, do: [{ first: { set: { a: 1 } } }, { refuse }] }, 'failed');
  await editor.open(`/designer?workflow=shop/undeployed&job=${job}`);
  assert.equal(await person.find('textbox', 'Name').inputValue(), 'refuse');
  await click('button', 'Move up');
  assert.deepEqual(JSON.parse(await editor.source.inputValue()).do[0], { refuse });

  const text = `</textarea><img src=x>"'\u202e${'x'.repeat(10_000)}`;
  await person.switchTo(narrowView);
  for (const name of ['Title', 'Name', 'Try an expression']) await fill(name, text);
  await click('button', 'Dry run');
  for (const name of ['Input', 'Sample responses']) await fill(name, text);
  await editor.check('user-text');
  assert.equal(JSON.parse(await editor.source.inputValue()).do[0][text].raise.error.title, text);
  assert.equal(await person.page.locator('main img').count(), 0);
});

await finish();
