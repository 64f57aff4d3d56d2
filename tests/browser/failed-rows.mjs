// A CSV file goes into a queue. Its bad rows are found, downloaded, corrected and added again.

import assert from 'node:assert/strict';
import { Buffer } from 'node:buffer';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { Api, finish, scenario, views } from './harness.mjs';

/** The customers that the server has received, also those that it has refused. */
const received = [];
const server = createServer(async (request, response) => {
  const customer = await json(request);
  received.push(customer);
  const error = !customer.email.includes('@') ? 'email is not valid' : customer.country.length > 2 ? 'unknown country code' : null;
  response.writeHead(error ? 422 : 201, { 'Content-Type': 'application/json' }).end(JSON.stringify(error ? { error } : { id: received.length }));
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const requestsFor = name => received.filter(customer => customer.name === name);

const api = new Api();
const text = { type: 'string' };
const workflow = {
  document: { dsl: '1.0.3', namespace: 'crm', name: 'import-customer', version: '1.0.0' },
  input: { schema: { document: { type: 'object', required: ['name', 'email'], properties: { name: text, email: text, country: text, credit: { type: 'number' } } } } },
  do: [{ create: { call: 'http', with: { method: 'post', endpoint: `http://127.0.0.1:${server.address().port}/customers`, body: '${ . }' } } }],
};
await api.deploy(workflow);
// This waits until the new site knows batches.
await api.post('/queues', { name: 'patient', workflow: 'crm/import-customer', retryDelayMs: 3_600_000, noRetryStatuses: [404] });

const CUSTOMERS = `name,email,country,credit,zip
Ann,ann@example.test,FR,100,75001
Bo,bo at example.test,DE,200,01067
<b>Cy</b>,cy@example.test,Germany,300,10115
Di,di@example.test,US,a lot,00501
Ed,ed@example.test,US,500,94105
`;

const upload = (person, name, content) =>
  person.page.getByLabel('File', { exact: true }).setInputFiles({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) });

async function download(person, link) {
  const [file] = await Promise.all([person.page.waitForEvent('download'), person.click('link', link)]);
  return { name: file.suggestedFilename(), content: readFileSync(await file.path()) };
}

async function inspect(person, name) {
  for (const view of views) {
    await person.switchTo(view);
    await person.checkOverflow();
    await person.screenshot(`rows-${name}`);
  }
  await person.switchTo(views[0]);
}

await scenario('three bad rows are downloaded, corrected and added again', {}, async person => {
  await person.open('/queues');
  await person.click('link', 'New queue');
  await person.find('textbox', 'Name').fill('customers');
  await person.find('combobox', 'Workflow').selectOption('crm/import-customer');
  await person.click('button', 'Create the queue');
  await person.click('link', 'Add jobs');
  await upload(person, 'Kunden März.csv', CUSTOMERS);
  await person.click('button', 'Add only 4 valid items');
  await person.sees('2 completed, 2 failed, 1 refused');
  assert.equal(received.length, 4, 'status 422 is not retried');
  await inspect(person, 'queue');
  const workbook = await download(person, 'Download the failed rows');
  assert.equal(workbook.name, 'Kunden-März-failed.xlsx');

  await person.open('/jobs?search=bo+at+example');
  await person.sees('Line 3 of Kunden März.csv');
  await person.open('/dead-letters');
  await person.sees('<b>Cy</b>, cy@example.test, Germany');
  await inspect(person, 'dead-letters');
  await person.click('link', 'Kunden März.csv');
  await person.find('row', /5 Di.* refused .*a lot is not a number/).waitFor();
  await person.checkAccessibility();
  await inspect(person, 'file');

  await person.click('link', /^Failed rows/);
  const failed = (await download(person, 'CSV')).content.toString();
  assert.match(failed, /\nBo,bo at example.test,DE,200,01067,failed,.*email is not valid/);
  await person.click('link', 'Add the corrected file');
  await upload(person, 'corrected.csv', failed.replace('bo at ', 'bo@').replace('Germany', 'DE').replace('a lot', '400'));
  await person.sees('It has 3 downloaded rows');
  await inspect(person, 'corrected');
  await person.click('button', 'Run the failed rows again');
  await person.sees('5 completed · added');
  await person.find('link', '0 open dead letters').waitFor();
  assert.deepEqual(requestsFor('Di'), [{ name: 'Di', email: 'di@example.test', country: 'US', credit: 400, zip: '00501' }]);
  assert.equal(received.length, 7);

  const results = await api.get('/queues/customers/batches/latest/file?format=csv');
  const lines = Buffer.from(results.content, 'base64').toString().trim().split('\r\n');
  assert.match(lines[0], /^name,email,country,credit,zip,fleet_state,fleet_error,fleet_result.id,fleet_row/);
  assert.equal(lines.filter(line => /,completed,,\d,/.test(line)).length, 5);
});

await scenario('a job that waits for a retry is tried now, and corrected in a form', {}, async person => {
  const items = ['Flo', 'Gus'].map(name => ({ input: { name, email: 'none', country: 'DE', zip: '01067' } }));
  const [{ jobId }] = (await api.post('/queues/patient/jobs', { items, batch: { file: 'two.json' } })).jobs;
  await person.open('/queues/patient');
  await person.sees(/2 jobs wait for a retry in .*email is not valid/);
  await inspect(person, 'waiting');

  await person.open(`/jobs/${jobId}`);
  await person.sees('create failed, and is tried again');
  await inspect(person, 'retry');
  await person.click('button', 'Try now');
  await person.sees('2 earlier attempts');
  await person.click('link', 'Correct and continue');
  await person.find('textbox', 'Email').fill('flo@example.test');
  await inspect(person, 'correction');
  await person.click('button', 'Run the job again');
  await person.seesState('completed');
  await person.sees('two.json, line 1');
  assert.deepEqual(requestsFor('Flo').slice(2), [{ ...items[0].input, email: 'flo@example.test' }]);
  assert.equal((await api.get(`/jobs/${jobId}`)).resolution.kind, 'retried');
  assert.equal((await api.post('/queues', { name: 'plain' })).rules.noRetryStatuses, undefined, 'only the form proposes statuses');
});

await scenario('test runs are neither open failures nor part of the success rate', {}, async person => {
  const named = version => ({ ...workflow, document: { ...workflow.document, name: 'a-workflow-with-a-rather-long-name', version } });
  await api.deploy(named('1.0.0'));
  await api.run(named('1.0.0-designer-test'), 'failed', { input: { name: 'Hal', email: 'none' } });
  await api.run(named('1.0.0'), 'completed', { input: { name: 'Hal', email: 'hal@example.test', country: 'US' } });
  await person.open('/');
  await person.sees('No failure of the last 24 hours is open');
  await person.open('/workflows/crm/a-workflow-with-a-rather-long-name');
  await person.sees('100 % of 1 ended job completed');
  await person.find('link', /^test run crm/).waitFor();
  await inspect(person, 'test-run');
});
await finish();
