// With forms alone: a public form with a PDF file, an extraction by a language model, and a row in a sheet.

import assert from 'node:assert/strict';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { builder } from './building.mjs';
import { Api, finish, narrowView, scenario, temporaryFolder } from './harness.mjs';
import { recordingService } from './recording.mjs';
import { inspect } from './tour.mjs';

const api = new Api();
const INVOICE = fileURLToPath(new URL('../../docs/examples/robots/invoice-2031.pdf', import.meta.url));
const path = join(temporaryFolder(), 'invoices.xlsx');
const model = await recordingService({ choices: [{ message: { role: 'assistant', content: '{"total": 119.5}' }, finish_reason: 'stop' }] });
const FORM = '/forms/default.invoices';

const choose = (person, file) => person.page.getByLabel('Invoice').setInputFiles(file);

await scenario('a form with a PDF, a language model, and a row in a sheet', {}, async person => {
  const { addAt, type, pick, runTask, ...editor } = builder(person);
  await editor.open('/designer');
  await type('Name', 'invoices');
  await type('Title', 'Send us your bill');
  await editor.startBy('Form');
  await editor.fill('Name 1', 'supplier');
  await editor.click('button', 'Another field');
  await person.page.locator('[aria-label="Name 2"]:focus').waitFor();
  await editor.fill('Name 2', 'invoice');
  await editor.choose('Type 2', 'PDF file');
  await editor.fill('Name 3', 'note');
  await editor.choose('Type 3', 'long text');
  await editor.fill('Name 4', 'team');
  await editor.choose('Type 4', 'choice list');
  await type(['Choices of team', 'Item 1'], 'Sales');
  await type(['Choices of team', 'Item 2'], 'Support');
  await type('Example of supplier', 'Typed Ltd');
  await person.sees('Typed Ltd', person.find('group', 'Input of the workflow'));
  await editor.check('example-answers');
  await type('Example of supplier', '');
  await editor.deploy();
  const address = await person.page.locator('#start-address code').textContent();

  // Everything is picked before any run.
  await editor.addFirst('extract', 'Read the text of a PDF');
  await pick('File', '.invoice');
  await editor.click('button', 'Run this task only');
  await person.sees('The run needs an input');
  await addAt('after', 'text', 'extract', 'Extract fields from text');
  await pick('Text', '.text');
  await type(['Fields', 'Name 1'], 'total');
  await editor.choose('Type 1', 'number');
  await editor.create('connection', { Name: 'local', URL: model.url, Model: 'small' });

  await addAt('after', 'extract', 'excel', 'Write rows to a spreadsheet');
  await type('File', path);
  await pick(['Rows', 'Value 1'], '$workflow.input.supplier');
  await pick(['Rows', 'Value 2'], '.data.total');
  await editor.check('expected-fields');

  // A test run finds the submission from another tab, and reads its upload.
  await editor.select('text');
  const tab = await person.page.context().newPage();
  await tab.goto(address);
  await tab.getByLabel('Supplier').fill('Sample Ltd');
  await tab.locator('textarea').waitFor();
  await tab.getByLabel('Team').selectOption({ label: 'Support' });
  await choose({ page: tab }, INVOICE);
  await tab.getByRole('button', { name: 'Send' }).click();
  await tab.getByText('Thank you').waitFor();
  await tab.close();
  await runTask('2031');
  await editor.select('extract');
  await runTask('119.5');
  await person.find('button', 'Insert $workflow.input.note').waitFor();

  await editor.click('button', 'Deploy');
  await editor.click('button', /^Deploy as/);
  await editor.click('button', 'Deploy with these changes');
  console.log(`${person.clicks} clicks`);

  await person.click('link', 'Open the form');
  await inspect(person, 'public-form', true);
});

await scenario('a visitor without scripts corrects a mistake, and sends once', { view: narrowView, javaScriptEnabled: false }, async person => {
  person.expectedStatuses.add(422);
  await person.open(FORM);
  await person.find('textbox', 'Supplier').fill('=Müller & <Co>');
  await choose(person, { name: 'photo.pdf', mimeType: 'application/pdf', buffer: Buffer.from('a photo') });
  await person.click('button', 'Send');
  await person.sees('photo.pdf is not a PDF file');
  await person.checkOverflow();
  await person.screenshot('public-form-mistake');

  await choose(person, INVOICE);
  await person.find('button', 'Send').dblclick();
  await person.sees('Thank you');
  await person.page.reload();

  const { jobs } = await api.get('/jobs?schedule=default.invoices');
  assert.equal(jobs.length, 2, 'the sample, and this submission');
  for (const { jobId } of jobs) await api.untilState(jobId, 'completed');
  assert.match(JSON.stringify(model.bodies.at(-1).messages), /2031/);

  const document = { dsl: '1.0.3', namespace: 'default', name: 'check', version: '1.0.0' };
  const check = await api.submit({ document, do: [{ read: { call: 'sheet.read', with: { path } } }] });
  assert.deepEqual((await api.untilState(check, 'completed')).output.rows, [{ supplier: '=Müller & <Co>', total: 119.5 }]);

  const { input } = await api.get(`/jobs/${jobs[0].jobId}`);
  const prompt = `Summarize "${input.invoice}" briefly.`;
  const unread = await api.submit({ document, do: [{ ask: { call: 'llm.ask', with: { connection: 'local', prompt } } }] });
  assert.match((await api.untilState(unread, 'failed')).error.detail, /only the name of `invoice-2031.pdf`; read the file first/);
});

await finish();
