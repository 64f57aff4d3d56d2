// What the pages keep of a job's past: earlier attempts, errors of children, many failures, and very long histories.

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { Api, finish, scenario, temporaryFolder, until } from './harness.mjs';
import { inspect } from './tour.mjs';
import { list, order, raise, shell, soldOut, workflow } from './workflows.mjs';

const ITERATIONS = 1_500;
/** Each iteration waits for the disk. */
const LONG_JOB_MS = 120_000;
const PAGE_BYTES_MAX = 200_000;
const ELEMENTS_MAX = 3_000;

const api = new Api();
await api.deploy(soldOut, order);
const failsOnce = () => shell('if mkdir "$1/tried" 2>/dev/null; then echo "scanner is warming up" >&2; exit 7; fi; echo scanned', temporaryFolder());

// Every iteration adds to the journal.
const eachRow = { for: { in: `[range(${ITERATIONS})]` }, do: list({ announce: { wait: { milliseconds: 1 } } }) };
const long = await api.submit(workflow('import', { eachRow }));

await scenario('a retried task keeps the error and the output of its first run', {}, async person => {
  const retry = { delay: { milliseconds: 100 }, limit: { attempt: { count: 3 } } };
  const job = await api.run(workflow('scan', { patiently: { try: list({ scan: failsOnce() }), catch: { retry } } }), 'completed');
  await person.open(`/jobs/${job}`);
  await person.click('link', /^scan.*1 failed/);
  const task = person.find('region', 'Selected task');
  await person.click('link', 'Run 1', task);
  await person.sees(/\b7\b/, person.find('group', 'Error'));
  await person.sees('scanner is warming up', person.find('group', 'stderr'));
  await inspect(person, 'failed-job-retried', false);
  await person.click('link', 'Logs', person.find('navigation', 'Views of the job'));
  for (const line of ['scanner is warming up', 'scanned']) await person.sees(line, person.find('group', 'Output'));
});

await scenario('a job that its queue has retried keeps the error and the output of its first attempt', {}, async person => {
  await api.post('/queues', { name: 'scans', retries: 2, retryDelayMs: 100 });
  const job = await api.run(workflow('scan', { scan: failsOnce() }), 'completed', { queue: 'scans' });
  await person.open(`/jobs/${job}?tab=logs`);
  for (const line of ['scanner is warming up', 'scanned']) await person.sees(line, person.find('group', 'Output'));
  await person.page.getByText('1 earlier attempt of the whole job failed').click();
  await person.sees(/^1\. .*\b7\b/, person.page.getByRole('listitem'));
});

await scenario('a parent shows the error of its child, with input and error together', {}, async person => {
  await person.open(`/jobs/${await api.run('shop/order', 'failed')}`);
  await person.sees(/^reserveStock failed/);
  await person.sees('No lantern is left.');
  for (const name of ['Input', 'Error']) await person.find('group', name).waitFor();
  await person.click('link', 'Open the child job');
  await person.sees('reserve failed: Out of stock');
});

await scenario('the main button works for a failure in a fork and for a raised error', {}, async person => {
  const both = { fork: { branches: list({ rest: { wait: { seconds: 1 } }, scan: failsOnce() }) } };
  const cases = [
    [workflow('both', { both }), 'Run again from scan', 'completed'],
    [workflow('refuse', { refuse: raise('No') }), 'Run again from the beginning', 'failed'],
  ];
  for (const [definition, label, state] of cases) {
    const job = await api.run(definition, 'failed');
    await person.open(`/jobs/${job}`);
    await person.page.getByRole('button', { name: label }).first().click();
    await person.sees('The job runs again');
    await api.untilState(new URL(person.page.url()).pathname.split('/').pop(), state);
    // A second run needs a confirmation.
    await person.open(`/jobs/${job}`);
    await person.page.getByRole('link', { name: label }).first().click();
    await person.sees('This job was already run again');
  }
});

await scenario('a failed job continues with a corrected version and input', {}, async person => {
  const input = { folder: temporaryFolder(), amount: 10 };
  const pay = shell('echo "$2" >> "$1/paid"', '${ $workflow.input.folder }', '${ $workflow.input.amount | tostring }');
  await api.deploy(workflow('settle', { pay, ship: shell('exit 3') }));
  const [one, other] = [await api.run('shop/settle', 'failed', { input }), await api.run('shop/settle', 'failed', { input })];
  await api.deploy(workflow('settle', { pay, ship: shell('true') }, { document: { version: '1.0.1' } }));

  await person.open(`/jobs/${one}`);
  await person.click('link', 'Continue with version 1.0.1');
  await person.sees('shop/settle:1.0.1', person.find('dialog'));
  const start = person.find('combobox', 'Start');
  person.expectedStatuses.add(409);
  await start.selectOption('/');
  await person.click('button', 'Run the job again');
  await person.sees('Check the new preview');
  await start.selectOption('failed-task');
  await person.find('textbox', 'Input').fill(JSON.stringify({ ...input, amount: 20 }));
  await person.click('button', 'Update the preview');
  await person.find('radio', /^Keep/).check();
  await person.checkAccessibility();
  await person.screenshot('job-retry');
  await person.click('button', 'Run the job again');
  await person.seesState('completed');

  await person.open('/jobs?workflow=shop/settle');
  await person.find('checkbox', `Select ${other}`).check();
  await person.click('button', 'Run again');
  await person.find('textbox', /^Workflow version/).fill('latest');
  await person.click('button', 'Run the jobs again');
  await person.sees('because the settings have changed');
  await person.click('button', 'Update the preview');
  await person.sees('shop/settle:1.0.1');
  assert.equal((await api.get(`/jobs/${other}`)).resolution, null, 'a preview changes nothing');
  await person.screenshot('jobs-retry');
  await person.click('button', 'Run the jobs again');
  await person.sees('Finished: 1 job changed.');
  await api.untilState((await api.get(`/jobs/${other}`)).resolution.retriedAs, 'completed');
  assert.equal(readFileSync(`${input.folder}/paid`, 'utf8'), '10\n10\n', 'each job has paid once');
});

await scenario('a completed job first names the steps that it repeats', {}, async person => {
  const input = { folder: temporaryFolder() };
  const job = await api.run(workflow('charge', { pay: shell('echo paid >> "$1/paid"', '${ $workflow.input.folder }') }), 'completed', { input });
  await person.open(`/jobs/${job}`);
  await person.click('link', 'Run again');
  await person.sees('Repeats', person.find('dialog'));
  assert.equal(readFileSync(`${input.folder}/paid`, 'utf8'), 'paid\n');
  await person.find('radio', /^Run again/).check();
  await person.click('button', 'Run the job again');
  await person.sees('The job runs again');
  await api.untilState(new URL(person.page.url()).pathname.split('/').pop(), 'completed');
  assert.equal(readFileSync(`${input.folder}/paid`, 'utf8'), 'paid\npaid\n');
});

await scenario('many jobs are run again at once', {}, async person => {
  const definition = workflow('sync', { sync: raise('The ledger is locked') });
  const failed = await Promise.all([1, 2, 3, 4, 5].map(() => api.run(definition, 'failed')));
  const repeated = async () => (await api.get('/jobs?workflow=shop/sync')).jobs.map(job => job.retryOf).filter(Boolean).sort();
  await person.open('/jobs?workflow=shop/sync');
  for (const job of failed.slice(0, 2)) await person.find('checkbox', `Select ${job}`).check();
  await person.click('button', 'Run again');
  await person.click('button', 'Run the jobs again', person.find('dialog'));
  await person.sees('Finished: 2 jobs changed.');
  assert.deepEqual(await repeated(), failed.slice(0, 2).sort());

  await until('all jobs to fail', async () => (await api.get('/jobs?workflow=shop/sync&state=failed')).jobs.length === 7);
  await person.open('/jobs?error=ledger');
  await person.click('link', 'Run again');
  await person.sees('This changes 5 jobs.');
  await person.click('button', 'Run the jobs again', person.find('dialog'));
  await person.sees(/Finished: \d+ jobs changed/);
  const all = await repeated();
  assert(failed.every(job => all.includes(job)), `${failed} are in ${all}`);
});

await scenario('a very long history gives small pages', {}, async person => {
  await until('the long job', async () => (await api.get(`/jobs/${long}`)).state === 'completed', LONG_JOB_MS);
  const { records } = await api.get(`/jobs/${long}/journal?recordsOnly=true`);
  assert(records.length >= ITERATIONS, `${records.length} records`);
  const task = new URLSearchParams({ task: (await api.get(`/jobs/${long}`)).tasks.find(task => task.name === 'announce').task });
  for (const query of ['', `?${task}`, '?tab=tasks', '?tab=events']) {
    const bytes = (await (await person.open(`/jobs/${long}${query}`)).body()).length;
    const elements = await person.page.locator('*').count();
    console.log(`${records.length} records, page ${query}: ${bytes} bytes, ${elements} elements`);
    assert(bytes <= PAGE_BYTES_MAX && elements <= ELEMENTS_MAX, `${query}: ${bytes} bytes, ${elements} elements`);
  }
});
await finish();
