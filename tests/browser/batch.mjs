// Adding many jobs to a queue: paste or upload, preview, correct, add, and watch the progress.

import assert from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { Api, finish, narrowView, scenario, views } from './harness.mjs';

const api = new Api();
await api.deploy({
  document: { dsl: '1.0.3', namespace: 'shop', name: 'bill', version: '1.0.0' },
  input: { schema: { document: { required: ['amount'], properties: { amount: { type: 'number' } } } } },
  do: [{ keep: { set: '${ . }' } }],
});

/** Creates a paused queue, and opens its form. */
async function openForm(person, name) {
  await api.post('/queues', { name, workflow: 'shop/bill' });
  await api.post(`/queues/${name}/pause`);
  await person.open(`/queues/${name}`);
  await person.click('link', 'Add jobs');
}

const queued = async name => (await api.get(`/queues/${name}`)).jobs.queued;
const upload = (person, name, buffer) => person.page.getByLabel('File', { exact: true }).setInputFiles({ name, mimeType: 'text/csv', buffer });

async function inspect(person, name) {
  await person.checkOverflow();
  await person.checkAccessibility();
  await person.screenshot(name);
}

for (const view of [views[0], narrowView]) {
  await scenario('paste cells, correct a row, add them and watch the jobs', { view }, async person => {
    const name = `pasted-${view.name}`;
    await openForm(person, name);
    await inspect(person, 'batch-empty');
    const cells = amount => `invoice\t<b>supplier</b>\tamount\nINV-1\tGlobex\t2854.64\nINV-2\t<img src=x>\t${amount}\nINV-3\tInitech\t12\n`;
    const text = person.find('textbox', 'Pasted items');
    await text.fill(cells('<i>soon</i>'));
    await person.click('button', 'Preview');
    await person.sees('1 of 3 items cannot be added');
    await person.find('row', '3 amount <i>soon</i> is not a number').waitFor();
    await inspect(person, 'batch-problems');

    await text.fill(cells('99'));
    await person.find('combobox', 'Reference').selectOption('invoice');
    await person.sees('3 items can be added');
    await person.find('columnheader', '<b>supplier</b>').waitFor();
    await person.find('row', '3 "INV-2" "<img src=x>" 99').waitFor();
    await text.fill(cells('98'));
    await person.click('button', 'Add 3 jobs');
    await person.sees('Check this preview first');
    assert.equal(await queued(name), 0, 'nothing is added without its preview');

    await person.click('button', 'Add 3 jobs');
    await person.sees('3 jobs added');
    await person.sees('The queue has 3 unfinished jobs');
    await inspect(person, 'batch-added');
    await api.post(`/queues/${name}/resume`);
    await person.sees('All jobs of the queue have ended');
    const { jobId } = (await api.get(`/jobs?queue=${name}`)).jobs.find(job => job.reference === 'INV-2');
    assert.deepEqual((await api.get(`/jobs/${jobId}`)).output, { invoice: 'INV-2', '<b>supplier</b>': '<img src=x>', amount: 98 });
  });
}

await scenario('upload a long file from a spreadsheet, and leave out a bad row', {}, async person => {
  await openForm(person, 'uploaded');
  await upload(person, 'huge.csv', Buffer.alloc(2 * 1024 * 1024 + 1, 'a'));
  await person.page.waitForFunction('document.querySelector("[type=file]").validationMessage.includes("fleetctl queue add")');

  const rows = Array.from({ length: 2100 }, (_, number) => `INV-${number};Müller, Köln;${number},50\r\n`);
  person.expectedStatuses.add(400);
  await upload(person, 'bills.csv', Buffer.from(`invoice;supplier;amount\r\n${rows.join('')}INV-X;Globex;\r\n`, 'latin1'));
  await person.sees('not UTF-8');
  await person.page.getByLabel('Encoding').fill('windows-1252');
  await person.click('button', 'Update the preview');
  await person.sees('1 of 2,101 items cannot be added');
  await person.find('row', '2 "INV-0" "Müller, Köln" 0.5').waitFor();
  await inspect(person, 'batch-upload');
  const steps = [];
  person.page.on('request', request => request.method() === 'POST' && steps.push(new URLSearchParams(request.postData()).get('added')));
  await person.click('button', 'Add only 2,100 valid items');
  await person.sees('2,100 jobs added, 1 left out');
  assert.deepEqual(steps, [null, '2000'], 'the second step continues the first');
  assert.equal(await queued('uploaded'), 2100);
});
await finish();
