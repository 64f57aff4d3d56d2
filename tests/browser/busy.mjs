// All pages and forms of a fleet with work of every kind. They are too many for one test, so each run has one half.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Api, facts, finish, scenario, until } from './harness.mjs';
import { MANAGEMENT, WORK, tour } from './tour.mjs';
import { child, greet, list, payment, shell, workflow } from './workflows.mjs';

const shipping = workflow('shipping', {
  findOrders: shell('echo found 3 orders; echo one has no phone number >&2'),
  eachOrder: { for: { in: '[1, 2, 3]' }, do: list({ addUp: { set: { total: '${ $item * 12.5 }' } } }) },
  greetCustomer: child('greet'),
  prepare: { fork: { branches: list({ pack: shell('echo packing; sleep 600'), waitForCourier: { wait: { hours: 1 } } }) } },
  report: { set: { shipped: 3 } },
});

const api = new Api();
await api.deploy(greet, payment, shipping);
await api.deploy({ ...greet, document: { ...greet.document, version: '1.1.0', summary: 'Greets a customer by name.' } });
await api.post('/queues', { name: 'greetings', workflow: 'shop/greet', concurrency: 2 });
await api.post('/queues', { name: 'invoices', workflow: 'shop/greet' });
await api.post('/queues/invoices/pause');
await api.post('/schedules', { name: 'morning-greeting', workflow: 'shop/greet', cron: '0 9 * * MON-FRI', zone: 'Europe/Berlin' });
await api.post('/schedules/morning-greeting/trigger');
await api.post('/triggers', { name: 'orders', workflow: 'shop/greet', auth: 'none' });
await api.post('/keys', { name: 'warehouse', role: 'operator' });
await api.post('/users', { name: 'ann', role: 'approver' });
await api.post('/tokens');
for (const name of ['Ada', 'Grace', 'Edsger', 'Barbara']) {
  for (const queue of ['greetings', 'invoices']) await api.submit('shop/greet', { queue, input: { name }, reference: `for-${name}` });
}
const deployService = async word => {
  const deploy = { replicas: 2, update_config: { monitor: '0s' } };
  const worker = { command: `echo ${word}; exec sleep 600`, deploy };
  await api.post('/services', { file: JSON.stringify({ name: 'shop', services: { worker } }) });
  await until('the rollout', async () => (await api.get('/services/worker')).problem === null);
};
for (const word of facts.half === 'management' ? ['first', 'second'] : []) await deployService(word);
const reports = { bob: 'ada', cleo: 'ada', dan: 'bob', eve: 'bob', finn: 'cleo', gus: 'finn' };
const people = ['ada', ...Object.keys(reports)].map(nodeId => ({ op: 'add-node', nodeId, labels: ['Person'] }));
const edges = Object.entries(reports).map(([from, to]) => ({ op: 'add-edge', edgeId: `${from}-${to}`, from, to, label: 'reports-to' }));
await api.post('/graphs', { graph: 'acme/shop/prod/team', mutations: [...people, ...edges] });
const completed = await api.run('shop/greet', 'completed', { input: { name: 'Ada' } });
const asking = await api.run('shop/payment', 'awaiting_approval');
const running = await api.submit('shop/shipping');
await until('the output of the running task', async () => JSON.stringify(await api.get(`/jobs/${running}/logs`)).includes('packing'));

writeFileSync(join(facts.documents, 'shipping.json'), JSON.stringify(shipping));
writeFileSync(join(facts.documents, 'payment.json'), JSON.stringify(payment.do[0].ask.with.form));

const named = {
  job: `/jobs/${running}`,
  'job-completed': `/jobs/${completed}`,
  'job-approval': `/jobs/${asking}`,
  workflow: '/workflows/shop/greet',
  'designer-workflow': '/designer?workflow=shop/shipping',
  'viewer-files': '/ui/workflow',
  viewer: '/ui/workflow?workflowPath=shipping.json',
  renderer: '/ui/form?schemaName=payment',
  parts: '/ui/parts',
};
const drawn = {
  'graph-drawing': '/graph?tenantId=acme&projectId=shop&namespace=prod&graphId=team',
  contract: '/contracts?name=approval.requested',
};
const halves = {
  work: { sections: WORK, named, expected: ['job-logs', 'job-children', 'workflow-versions', 'approval', 'form-job_cancel'] },
  management: { sections: MANAGEMENT, named: drawn, expected: ['queue', 'schedule', 'trigger', 'node', 'site', 'service', 'service-output', 'service-history', 'form-schedule_set', 'form-service_rollback'] },
};
await scenario(`tour of a busy fleet: ${facts.half}`, {}, person => tour(person, 'busy', { ...halves[facts.half], withForms: true, audits: () => true }));
await api.post(`/jobs/${running}/cancel`);
await finish();
