// Text of users never becomes markup, and never makes a page wider than the window.

import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Api, facts, finish, scenario, until, views } from './harness.mjs';
import { visitAll } from './tour.mjs';
import { raise, shell, workflow } from './workflows.mjs';

/** Leaves attributes and every element with raw text. All that it would create has the attribute `data-injected`. */
const MARKUP = `"' data-injected="'></textarea></title></option><script data-injected>alert(1)</script><img data-injected src=x onerror=alert(2)>`;
const SHORT = `${MARKUP}&amp;\u202eright\u200f`;
const LONG = SHORT.padEnd(10_000, 'W');
/** Fields have different limits. Each gets the longest text that it accepts. */
const TEXTS = [10_000, 4_000, 1_000, 250, 190].map(length => LONG.slice(0, length)).concat(SHORT, '"><img data-injected src=x>\u202e');

const api = new Api();

async function withLongest(send) {
  let refusal;
  for (const text of TEXTS) {
    try {
      return await send(text);
    } catch (error) {
      if (error.status !== 400) throw error;
      refusal = error;
    }
  }
  throw refusal;
}

function formWith(text) {
  const field = { type: 'string', title: text, description: text, default: text };
  return { type: 'object', title: text, properties: { [SHORT]: field, choice: { title: SHORT, enum: [SHORT, text] } } };
}
// An approval has at most 24 KiB.
const MEDIUM = LONG.slice(0, 2_500);
const form = formWith(MEDIUM);
const input = { [SHORT]: LONG, [LONG]: [SHORT] };
const head = (version, text) => ({ document: { version, title: text, summary: text }, input: { schema: { document: formWith(LONG) } } });
const print = shell('printf "%s\\n" "$1"; printf "%s\\n" "$1" >&2', LONG);
const failing = (version, text) => workflow('failing', { [text]: { set: input }, print, [`${text}2`]: raise(LONG, LONG) }, head(version, text));
for (const version of ['1.0.0', '1.0.1']) await withLongest(text => api.deploy(failing(version, version === '1.0.0' ? SHORT : text)));
await api.deploy(workflow('asking', { [SHORT]: { call: 'approval', with: { title: '${ .title }', description: '${ .description }', form } } }));
writeFileSync(join(facts.documents, 'workflow.json'), JSON.stringify(failing('1.0.0', LONG)));
writeFileSync(join(facts.documents, 'form.json'), JSON.stringify(formWith(LONG)));

await api.post('/queues', { name: 'texts', workflow: 'shop/failing', retries: 0 });
await api.post('/schedules', { name: 'texts', workflow: 'shop/failing', cron: '0 2 29 2 *', input });
await withLongest(text => api.post('/triggers', { name: 'texts', directory: '/nowhere', patterns: [text.replaceAll('/', '')] }));
const submit = more => withLongest(reference => api.submit('shop/failing', { input, reference, ...more }));
const [failed, dead] = [await submit(), await submit({ queue: 'texts' })];
const completed = await api.run(workflow('passing', { print, [SHORT]: { set: input } }), 'completed', { input });
const ask = () => api.run('shop/asking', 'awaiting_approval', { input: { title: SHORT.padEnd(190, 'W'), description: LONG.slice(0, 4_000) } });
const [asking, decided] = [await ask(), await ask()];
for (const job of [failed, dead]) await until('the end of a job', async () => (await api.get(`/jobs/${job}`)).endedAt);
const resolved = await submit({ queue: 'texts', reference: 'resolved' });
await until('the end of a job', async () => (await api.get(`/jobs/${resolved}`)).endedAt);
await withLongest(note => api.post('/jobs/changes', { action: 'resolve', jobs: [resolved], note }));

/** Checks the current page at both widths. Saves screenshots if it has a `name`. */
async function check(person, name) {
  const injected = await person.page.evaluate(() => [...document.querySelectorAll('[data-injected], [onerror]')].map(element => element.outerHTML));
  if (injected.length) person.note(`text became markup: ${injected[0]}`);
  for (const view of views.slice(0, 2).sort(view => (view.width === person.view.width ? -1 : 1))) {
    await person.switchTo(view);
    await person.checkOverflow();
    if (name) await person.screenshot(`text-${name}`);
  }
}

/** Puts `text` in all text fields of `form` without asking the browser's own checks, and sends it. Returns whether it has such fields. */
async function sendFilled(person, form, text) {
  const count = await form.evaluate((form, text) => {
    const fields = [...form.querySelectorAll('input:not([type=hidden], [type=checkbox], [type=radio], [type=file]), textarea')];
    for (const field of fields) {
      if (field.matches('input:not([type=search])')) field.type = 'text';
      field.value = text;
    }
    return fields.length;
  }, text);
  if (count) await Promise.all([person.page.waitForEvent('load'), form.evaluate(form => HTMLFormElement.prototype.submit.call(form))]);
  return count > 0;
}

await scenario('an approval form with such text', {}, async person => {
  await person.open(`/jobs/${decided}`);
  await person.page.getByRole('textbox').first().fill(LONG);
  await person.find('combobox').selectOption({ index: 2 });
  await person.find('textbox', 'Note').fill(LONG.slice(0, 4_000));
  await person.click('button', 'Grant');
  assert.deepEqual((await api.untilState(decided, 'completed')).output, { [SHORT]: LONG, choice: MEDIUM }, 'the text arrives unchanged');
  await person.seesState('completed');
  await check(person);
});

await withLongest(text => api.post('/graphs', {
  graph: 'acme/shop/prod/texts',
  mutations: [
    { op: 'add-node', nodeId: text, labels: [text], properties: { [text]: LONG } },
    { op: 'add-edge', edgeId: text, from: text, to: 'absent', label: text },
  ],
}));

const forms = new Map();
await scenario('all pages and filters with such text', {}, async person => {
  person.expects = response => [400, 404].includes(response.status()) && response.url().includes('%3Cscript');
  const named = {
    job: `/jobs/${failed}`,
    'job-completed': `/jobs/${completed}`,
    'job-approval': `/jobs/${asking}`,
    'job-decided': `/jobs/${decided}`,
    'job-resolved': `/jobs/${resolved}`,
    'job-dead-letter': `/jobs/${dead}`,
    workflow: '/workflows/shop/failing',
    queue: '/queues/texts',
    'graph-drawing': '/graph?tenantId=acme&projectId=shop&namespace=prod&graphId=texts',
    viewer: '/ui/workflow?workflowPath=workflow.json&task=/do/1/print',
    renderer: '/ui/form?schemaName=form',
    'designer-workflow': `/designer?workflow=shop/failing&job=${failed}`,
  };
  const withText = ['overview', 'jobs', 'approvals', 'approval', 'job', 'job-logs', 'job-data', 'workflow', 'workflow-source', 'schedule', 'graph-drawing'];
  const names = await visitAll(person, { named }, async name => {
    await check(person, (name in named || name === 'overview') && name);
    if (name.startsWith('form-')) return forms.set(name, person.page.url().replace(person.url, ''));
    if (withText.includes(name)) assert((await person.page.getByRole('main').textContent()).includes('data-injected'), `${name} shows the text`);
    const filters = person.page.locator('main form:not([method=post]):has(input[type=search][name])');
    if (!(await filters.count())) return;
    await sendFilled(person, filters.first(), LONG);
    await check(person);
  });
  assert.deepEqual(withText.filter(name => !names.includes(name)), []);
});

await scenario('all forms with such text', {}, async person => {
  person.expectedStatuses = new Set([400, 404, 409, 422]);
  for (const path of [...forms.values(), '/workflows/shop/failing', '/ui/form?schemaName=form']) {
    await person.open(path);
    if (await sendFilled(person, person.page.locator('main form[method=post]').first(), LONG)) await check(person);
  }
  // Names in addresses appear in errors, in forms and in toasts.
  const text = encodeURIComponent(SHORT.padEnd(2_000, 'W'));
  const paths = ['/jobs/', '/queues/', '/schedules/', '/triggers/', '/nodes/', '/sites/', '/approvals/', '/workflows/shop/', '/jobs?site='];
  for (const path of [...paths, '/ui/do/job_cancel?job=', '/ui/do/job_cancel?', '/?done=job_pause%3Fjob%3D', '/designer?workflow=', '/ui/form?schemaName=']) {
    await person.open(path + text);
    await check(person);
  }
  // Lists, the audit log and the logs show what these requests have left.
  await visitAll(person, { wants: () => false }, () => check(person));
});
await finish();
