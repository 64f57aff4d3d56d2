// The designer's canvas, and its starts: their address, their data, and the plan of a deployment.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { designer } from './designing.mjs';
import { Api, finish, inEachView, scenario, temporaryFolder } from './harness.mjs';

const api = new Api();
const workflow = (name, tasks = [{ note: { set: { seen: true } } }]) => ({ document: { dsl: '1.0.3', namespace: 'shop', name, version: '1.0.0' }, do: tasks });

async function openNew(person, name) {
  const editor = designer(person);
  await editor.open('/designer');
  await editor.fill('Name', name);
  return editor;
}

async function showPlan(editor) {
  await editor.click('button', 'Deploy');
  await editor.click('button', /^Deploy as/);
}

await scenario('a webhook shows its address and its latest call, and becomes a form', {}, async person => {
  const editor = await openNew(person, 'refund');
  await editor.click('tab', 'Add');
  await person.find('searchbox', 'Search the palette').fill('webhook');
  await editor.click('button', 'When a webhook is called');
  await person.sees(`${person.url}/hooks/default.refund`);
  await editor.click('button', 'Deploy');
  await person.sees('Create the webhook default.refund');
  await assert.rejects(api.get('/workflows/default/refund'), { status: 404 });
  await editor.click('button', 'Deploy with these changes');

  const shown = id => person.page.locator(`#start-${id} code`).textContent();
  const headers = { 'Content-Type': 'application/json', 'X-API-Key': await shown('secret') };
  assert((await fetch(await shown('address'), { method: 'POST', headers, body: '{"amount": 99}' })).ok);
  await person.find('button', 'Insert .amount').waitFor();
  await editor.check('webhook');
  await editor.add('wait', 'At the end');
  await person.sees('99', person.find('group', 'Input'));

  await editor.startBy('Form');
  await editor.fill('Name 1', 'invoice');
  await editor.choose('Type 1', 'PDF file');
  await person.find('button', 'Insert .invoice').waitFor();
  await editor.click('button', 'Run');
  await person.sees('The run needs an input');
  await showPlan(editor);
  await person.sees(/Delete the present trigger.*Anybody who reaches/);
  await editor.check('plan');
  await editor.click('button', 'Deploy with these changes');
  await person.click('link', 'Open the form');
  await person.page.locator('input[type=file]').waitFor();
});

await scenario('a poll offers the columns of an empty sheet, and the lists of a response', {}, async person => {
  const editor = await openNew(person, 'watch');
  const sheet = join(temporaryFolder(), 'empty.csv');
  await editor.startBy('New row');
  await editor.fill('File', sheet);
  await editor.click('button', 'Load the items');
  await person.sees('empty.csv', person.page.locator('#probe .notice'));
  writeFileSync(sheet, 'Id,Customer\n');
  await editor.click('button', 'Load the items');
  await editor.choose('Recognize an item by', 'Id');
  await person.find('button', 'Insert .Customer').waitFor();

  const server = createServer((_, response) => response.setHeader('Content-Type', 'application/json').end('{"data": {"tickets": [{"no": 7}]}}'));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  await editor.choose('Watch', 'Items from an HTTP request');
  await editor.fill('URL', `http://127.0.0.1:${server.address().port}/`);
  await editor.click('button', 'Load the items');
  await editor.choose('List', 'data.tickets');
  await editor.choose('Recognize an item by', 'All its values together (at most 256 bytes)');
  await editor.choose('Also run for the present items', 'Yes');
  await editor.deploy();
  await person.sees('that of the latest delivery');
  await person.find('button', 'Insert .no').waitFor();
});

await scenario('a deployment updates the chosen triggers that were created by hand', {}, async person => {
  const editor = designer(person);
  await api.deploy(workflow('orders'));
  for (const name of ['first', 'second']) await api.post('/triggers', { name, workflow: 'shop/orders', auth: 'none' });
  await editor.open('/designer?workflow=shop/orders');
  await editor.fill('Title', 'Orders');
  await showPlan(editor);
  await editor.fill('Title', 'All orders');
  assert(await person.find('button', 'Deploy with these changes').isHidden(), 'an edit ends the plan');

  await editor.click('button', 'Deploy');
  await person.find('checkbox', /trigger second/).waitFor();
  await api.post('/triggers', { name: 'third', workflow: 'shop/orders', auth: 'none' });
  await editor.click('button', 'Deploy with these changes');
  await person.sees('The plan has changed');
  assert.equal((await api.get('/workflows/shop/orders')).version, '1.0.0');
  await person.find('checkbox', /trigger second/).uncheck();
  await editor.click('button', 'Deploy with these changes');
  assert.equal((await api.get('/triggers/first')).workflow, 'shop/orders:1.0.1');
  assert.equal((await api.get('/triggers/second')).workflow, 'shop/orders:1.0.0');
  await person.sees('keep an older version');

  // A job that somebody submits is no delivery, and a run takes the input that the page shows.
  await fetch(`${person.url}/hooks/first`, { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: '{"by": "the shop"}' });
  const manual = await api.run('shop/orders', 'completed', { input: { by: 'hand' } });
  await editor.reload();
  await person.sees('the shop', person.page.locator('#task-data'));
  await editor.open(`/designer?workflow=shop/orders&job=${manual}`);
  await editor.click('button', 'Run');
  const run = await api.get(`/jobs/${await person.page.locator('#data').inputValue()}`);
  assert.deepEqual([run.workflow, run.input], ['shop/orders:1.0.1-designer-test', { by: 'hand' }]);
});

await scenario('a folder, a queue and a mailbox start jobs', {}, async person => {
  const editor = await openNew(person, 'intake');
  const folder = temporaryFolder();
  writeFileSync(join(folder, 'march.csv'), 'a\n');
  await editor.startBy('Folder');
  await editor.fill('Folder', folder);
  await editor.deploy();
  await person.sees('march.csv', person.page.locator('#task-data'));

  await editor.startBy('Queue');
  await showPlan(editor);
  await person.sees('Delete the file trigger default.intake');
  await editor.click('button', 'Deploy with these changes');
  await api.post('/queues/default.intake/jobs', { items: [{ input: { customer: 'Cobalt' } }] });
  await person.find('button', 'Insert .customer').waitFor();

  await editor.startBy('Mail');
  await person.page.getByText('New mail account').click();
  const account = { 'Name of the account': 'in-box', Server: `imap://${new URL(person.url).host}`, User: 'ann', Password: 'test-password' };
  for (const [label, text] of Object.entries(account)) await editor.fill(label, text);
  await editor.check('mail');
  await editor.click('button', 'Store as a secret');
  await editor.click('button', 'Add a task that reads the message');
  await showPlan(editor);
  await editor.click('button', 'Deploy with these changes');
  assert.equal((await api.get('/triggers/default.intake')).mailbox.mail, 'in-box');
  assert.doesNotMatch(await editor.source.inputValue(), /test-password/);
});

await inEachView('the canvas summarizes tasks, and a failed run has one notice', async person => {
  const editor = designer(person);
  const refuse = { raise: { error: { type: 'https://example.com/refused', status: 400, title: 'Refused', detail: 'out of stock' } } };
  await api.deploy(workflow('failing', [{ each: { for: { in: '[1]' }, do: [{ refuse }] } }]));
  await editor.open('/designer?workflow=shop/failing');
  await person.sees('Items of [1]', editor.task('each'));
  const { width, height } = await person.find('region', 'Canvas').boundingBox();
  assert(width * height > (person.view.width * person.view.height) / (person.view.width > 1000 ? 2 : 3));

  await editor.click('button', 'Run');
  await person.sees('out of stock', person.find('tabpanel', 'Test'));
  assert.equal(await person.find('tabpanel', 'Test').getByText('out of stock').count(), 1);
  assert.equal(await person.page.locator('.notice:visible').count(), 1);
  await editor.check('failed-run');
});

await scenario('a drawn graph fills its box, and no texts overlap', { view: { width: 1440, height: 900, theme: 'light', name: '1440-light' } }, async person => {
  const ids = Array.from({ length: 12 }, (_, number) => `person-${number}`);
  for (const [graph, parentOf] of Object.entries({ star: () => 0, chain: number => number, tree: number => number >> 1 })) {
    const edges = ids.slice(1).map((to, number) => ({ op: 'add-edge', edgeId: to, from: ids[parentOf(number)], to, label: 'REPORTS_TO' }));
    await api.post('/graphs', { graph: `a/b/c/${graph}`, mutations: [...ids.map(nodeId => ({ op: 'add-node', nodeId })), ...edges] });
    await person.open(`/graph?tenantId=a&projectId=b&namespace=c&graphId=${graph}`);
    await person.screenshot(`graph-${graph}`);

    const share = await person.page.locator('.network').evaluate(svg => svg.clientWidth / svg.parentNode.clientWidth);
    const boxes = await person.page.locator('.network text').evaluateAll(texts => texts.map(text => text.getBoundingClientRect().toJSON()));
    const overlaps = one => boxes.some(other => other !== one && one.left < other.right && other.left < one.right && one.top < other.bottom && other.top < one.bottom);
    assert(share > 0.8 && share <= 1, `${graph} uses ${share} of the width`);
    assert.equal(boxes.length, 23);
    assert.deepEqual(boxes.filter(overlaps), []);
  }
});

await finish();
