// Pages tell the truth about skipped, repeated and kept tasks. Jobs can be found and counted, and forms offer choices.

import assert from 'node:assert/strict';
import { Api, finish, narrowView, scenario, until } from './harness.mjs';

const api = new Api();
const document = name => ({ dsl: '1.0.3', namespace: 'finance', name, version: '1.0.0' });
const refuse = { error: { type: 'https://example.com/refused', status: 400, title: 'Refused', detail: '${ "invoice \\(.id) is unknown" }' } };
const book = {
  document: document('book-invoice'),
  input: { schema: { document: { type: 'object', properties: { id: { type: 'integer', default: 4 } } } } },
  do: [{ refuse: { if: '.id > 2190', raise: refuse } }],
};
const approve = { if: '$item > 1000', call: 'approval', with: { title: '${ "Pay \\($item)?" }' } };
const each = { for: { in: '.amounts' }, do: [{ approve }, { pay: { call: 'log', with: { message: '${ "paid \\($item)" }' } } }] };
await api.deploy(book, { document: document('pay-all'), do: [{ each }] });
await api.post('/queues', { name: 'invoices', workflow: 'finance/book-invoice' });
const add = id => api.submit('finance/book-invoice', { queue: 'invoices', reference: `INV-${id}`, input: { id } });
await Promise.all(Array.from({ length: 66 }, (_, number) => add(2185 + number)));
await until('the batch to end', async () => (await api.get('/queues/invoices')).jobs.dead_lettered === 60);

await scenario('each run has its own request, and a skip has its reason', {}, async person => {
  const job = await api.submit('finance/pay-all', { input: { amounts: [120, 5000, 7000] } });
  const word = name => person.page.locator(`.graph [data-name="${name}"] .word`);
  await person.open(`/jobs/${job}`);
  await person.sees('Pay 5000?');
  await person.sees('pending', word('pay'));
  await person.click('button', 'Grant');
  await person.sees('Pay 7000?');
  await person.click('button', 'Deny');
  await person.seesState('failed');
  const task = person.find('region', 'Selected task');
  await person.click('link', 'Run 1', task);
  await person.sees('Skipped: $item > 1000 was false ($item is 120)');
  await person.click('link', 'Run 2', task);
  await person.sees('Pay 5000?', person.find('group', 'Request'));
  await person.screenshot('job-loop');

  await person.click('button', 'Run again from approve');
  await person.sees('Pay 7000?');
  await person.click('link', /^pay/, person.page.locator('.timeline'));
  await person.sees('kept', person.find('row', /^Run 2/));
  await person.checkAccessibility();
  await person.screenshot('job-kept');
});

await scenario('a part of a reference or a name finds jobs', {}, async person => {
  for (const text of ['2185', 'inv-2185', 'book 2185']) {
    await person.open(`/jobs?search=${text}`);
    assert.deepEqual(await person.page.locator('#jobs-table a.row').allTextContents().then(names => names.map(name => name.trim())), ['finance/book-invoice INV-2185 2185']);
  }
  await person.open('/jobs?workflow=book-invoice');
  await person.sees('INV-22');
  await person.open('/jobs');
  await person.click('link', 'Completed 6');
  await until('the filter', async () => (await person.page.locator('#jobs-table a.row').count()) === 6);
  await person.page.keyboard.press('Control+k');
  await person.page.keyboard.type('inv-2186');
  await person.sees('INV-2186', person.find('dialog'));
  await person.checkAccessibility();
  await person.page.keyboard.press('Enter');
  await person.seesState('completed');
  await person.switchTo(narrowView);
  await person.open('/dead-letters');
  await person.sees('INV-22');
});

await scenario('counts cover a whole batch, and causes are grouped', {}, async person => {
  await person.open('/');
  await person.sees('6 completed, 61 failed');
  await person.sees('60', person.find('row', /finance\/book-invoice/));
  await person.open('/workflows');
  await person.sees('9 %', person.find('row', /finance\/book-invoice/));
  await person.open('/dead-letters');
  await person.sees(/^60 dead letters$/);
  await person.click('link', 'finance/book-invoice');
  await person.sees(/^60 dead letters$/);
  await api.post('/jobs/changes', { action: 'discard', filter: { queue: 'invoices' } });
  await person.open('/queues/invoices');
  await person.find('link', '0 open dead letters').waitFor();
});

await scenario('a form offers choices, and keeps an error at its field', {}, async person => {
  person.expectedStatuses.add(400).add(422);
  await person.open('/schedules');
  await person.click('link', 'New schedule');
  const dialog = person.find('dialog');
  await person.find('textbox', 'Name', dialog).fill('mornings');
  await person.find('combobox', 'Workflow', dialog).selectOption('finance/book-invoice');
  await person.find('spinbutton', 'Id', dialog).waitFor();
  await person.find('combobox', 'Time zone', dialog).selectOption('Asia/Tokyo');
  await person.find('textbox', 'At these times', dialog).fill('61 8 * * *');
  await person.click('button', 'Create the schedule', dialog);
  await dialog.locator('[name="/cron"][aria-invalid]').waitFor();
  await person.find('combobox', 'Repeat', dialog).selectOption({ label: 'Every Monday' });
  await person.sees(/^Next: Mon .*08:00 \(Asia\/Tokyo\)/);
  await person.checkAccessibility();
  await person.screenshot('form-schedule');
  await person.click('button', 'Create the schedule', dialog);
  await person.sees('The schedule is created');
  const { cron, zone, input } = await api.get('/schedules/mornings');
  assert.deepEqual([cron, zone, input], ['0 8 * * MON', 'Asia/Tokyo', { id: 4 }]);
});

await finish();
