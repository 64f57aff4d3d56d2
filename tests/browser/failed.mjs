// All pages of a fleet whose jobs have failed, and the pages about errors.

import { Api, finish, scenario, temporaryFolder, until } from './harness.mjs';
import { inspect, tour } from './tour.mjs';
import { nightly, order, soldOut } from './workflows.mjs';

const api = new Api();
const input = { folder: temporaryFolder() };
await api.deploy(nightly, soldOut, order);
await api.post('/queues', { name: 'invoices', workflow: 'shop/nightly-invoices', retries: 1, retryDelayMs: 100 });
await api.post('/schedules', { name: 'every-night', workflow: 'shop/nightly-invoices', cron: '0 2 * * *', input });
await api.post('/schedules/every-night/trigger');
await until('the job of the schedule', async () => (await api.get('/jobs?state=failed')).jobs.length > 0);
const [failed, parent, dead] = await Promise.all([
  api.run('shop/nightly-invoices', 'failed', { input }),
  api.run('shop/order', 'failed'),
  api.run('shop/nightly-invoices', 'dead_lettered', { input, queue: 'invoices', reference: 'invoice-1207' }),
]);

const named = { job: `/jobs/${failed}`, 'job-parent': `/jobs/${parent}`, 'job-dead-letter': `/jobs/${dead}`, queue: '/queues/invoices' };
const audits = name => ['overview', 'jobs', 'job', 'job-dead-letter', 'dead-letters'].includes(name);
await scenario('tour of a fleet with failures', {}, person => tour(person, 'failed', { named, audits, expected: ['schedule'] }));

await scenario('pages about errors', {}, async person => {
  for (const [name, status, path] of [['not-found', 404, '/queues/missing'], ['wrong-filter', 400, '/jobs?since=never']]) {
    person.expectedStatuses.add(status);
    await person.open(path);
    await person.find('alert').waitFor();
    await inspect(person, `failed-${name}`, true);
  }
});
await finish();
