// A person who does not know the language builds a workflow with forms alone. Then the editing aids of the source.

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { designer } from './designing.mjs';
import { Api, finish, scenario, until } from './harness.mjs';

const api = new Api();
const bank = { isDown: false, failures: 0, payments: [], notices: [] };
const server = createServer(async (request, response) => {
  const body = await text(request);
  response.setHeader('Content-Type', 'application/json');
  if (request.url === '/refunds') return response.end(JSON.stringify({ refunds: [{ id: 'R-1', amount: 120 }, { id: 'R-2', amount: 5000 }] }));
  if (request.url === '/notices') bank.notices.push(...[JSON.parse(body)].filter(notice => /fail/.test(notice.title)));
  else if (bank.isDown || bank.failures-- > 0) response.statusCode = 503;
  else bank.payments.push(JSON.parse(body));
  return response.end('{"ok": true}');
}).listen(0, '127.0.0.1');
await once(server, 'listening');
const address = `http://127.0.0.1:${server.address().port}`;

await scenario('refunds with an approval, retries, a schedule and a notice', {}, async person => {
  const { click, fill, choose, settled, ...editor } = designer(person);
  const { page } = person;
  const group = name => person.find('group', name);
  const addAt = async (side, task, search) => {
    await page.locator(`.graph .place[data-${side}$="/${task}"]`).click();
    await settled();
    await page.keyboard.type(search);
    await page.locator('#palette button:visible').first().click();
    await settled();
  };
  const pick = async (field, path) => {
    await field.focus();
    await click('button', `Insert ${path}`);
  };

  await editor.open('/designer');
  await fill('Name', 'refunds');
  await click('button', 'Add the first task');
  await page.keyboard.type('http');
  await click('button', / http$/);
  await fill('Name', 'fetch');
  await fill('URL', `${address}/refunds`);
  await click('button', 'Run this task only');
  await person.sees('R-2', group('Output'));

  await addAt('after', 'fetch', 'loop');
  await person.sees('is null in this data');
  await pick(person.find('textbox', 'List'), '.refunds');
  await fill('Try an expression', '.refunds | length');
  await person.sees(/^2$/, group('Result'));

  await addAt('before', 'step', 'approval');
  await fill('Question', 'Refund ');
  await pick(person.find('textbox', 'Question'), '$item.id');
  await person.sees('= "Refund R-2"');
  await pick(person.find('textbox', 'Data 1', group('Run only if')), '$item.amount');
  await choose('Comparison 1', 'is above');
  await person.find('textbox', 'Value 1', group('Run only if')).fill('1000');
  await page.keyboard.press('Tab');
  await person.sees('= true', group('Run only if'));
  await editor.check('condition');

  await addAt('after', 'approve', 'fetch');
  await fill('Name', 'pay');
  await choose('Method', 'post');
  await person.find('textbox', 'URL').fill(`${address}/\${ .id | @uri }`);
  assert.match(await person.find('textbox', 'URL').inputValue(), /\.id \| nulls \|= error.* \| @uri \}$/);
  await fill('URL', `${address}/pay`);
  await page.locator('#field-with-body-box summary').click();
  const bodyText = person.find('textbox', 'Body as text');
  await bodyText.fill('- note: |\n    Name: ${ .name }\n  id: ${ .id }');
  assert.match(await bodyText.inputValue(), /Name: \$\{ \.name \| nulls \|= error.*\n {2}id: \$\{ \.id \}$/);
  await fill('Body as text', '{"id": ${ $item.id }}');
  await person.sees(/^Not applied.*quotes/);
  assert(await person.find('button', 'Run').isDisabled() && await person.find('button', 'Deploy').isDisabled());
  assert(await page.getByText('valid', { exact: true }).isHidden());
  await editor.select('fetch');
  await person.sees('A field is not applied');
  await click('button', 'Discard this text');
  await person.find('textbox', 'Name 1', group('Body')).fill('id');
  await pick(person.find('textbox', 'Value 1', group('Body')), '$item.id');
  await choose('Retry on failure', 'Up to 1 time');
  await fill('Time limit', '30s');
  await editor.check('request');
  await editor.select('payWithRetries');
  await fill('Wait before a retry', '10ms');

  await click('button', /^Start/);
  await choose('Repeat', 'Every weekday');
  await choose('Time zone', 'Europe/Berlin');
  await person.sees(/^Next: (Mon|Tue|Wed|Thu|Fri) .*08:00 \(Europe\/Berlin\)/);
  await editor.check('start');
  await editor.deploy();
  const [schedule] = (await api.get('/schedules')).schedules;
  assert.deepEqual([schedule.cron, schedule.zone], ['0 8 * * MON-FRI', 'Europe/Berlin']);

  await person.click('link', 'Open the workflow');
  await page.getByText('Notify me when this fails').click();
  await person.click('link', 'Add a webhook');
  await page.locator('dialog [name="/name"]').fill('team');
  await page.locator('dialog [name="/url"]').fill(`${address}/notices`);
  await person.click('button', 'Add a webhook', person.find('dialog'));
  await person.find('link', 'team').waitFor();

  bank.failures = 1;
  await person.click('button', 'Run');
  await person.sees('Refund R-2');
  assert.deepEqual(bank.payments, [{ id: 'R-1' }], 'the small refund needs no approval, and its retry succeeds');
  await person.sees('pending', editor.task('pay').locator('.word'));
  await person.sees('2 of 2', editor.task('loop').locator('.word'));
  bank.isDown = true;
  await person.click('button', 'Grant');
  await person.seesState('failed');
  const [notice] = await until('the notice', () => bank.notices.length && bank.notices);
  assert.match(`${notice.title} ${notice.text}`, /default\/refunds.*503/s);
});

await scenario('the palette finds common words', {}, async person => {
  const editor = designer(person);
  await editor.open('/designer');
  await editor.click('tab', 'Add');
  const meant = { loop: 'for', condition: 'switch', if: 'switch', delay: 'wait', fetch: 'http', excel: 'sheet.', database: 'sql.', schedule: 'schedule' };
  for (const [word, entry] of Object.entries(meant)) {
    await person.find('searchbox', 'Search the palette').fill(word);
    assert((await person.page.locator('#palette button:visible').first().textContent()).includes(entry), word);
  }
  await person.find('searchbox', 'Search the palette').fill('zzz');
  await person.sees('No task matches');
});

await scenario('the source indents, completes and marks errors; tasks move', {}, async person => {
  const { source, settled, ...editor } = designer(person);
  const { keyboard } = person.page;
  await editor.open('/designer');
  await editor.choose('Template', 'Repeat for each item');
  const template = await source.inputValue();
  await source.press('Control+End');
  await keyboard.press('Tab');
  await keyboard.type('- last:\ncal');
  await keyboard.press('Tab');
  await keyboard.type('appr');
  await keyboard.press('Tab');
  assert.equal(await source.inputValue(), `${template}  - last:\n      call: approval`);
  await settled();
  await person.sees('with', person.page.locator('#colors .remark'));
  await editor.check('source');
  await keyboard.type('\nwith: { title: Go }');
  await keyboard.press('Escape');
  await keyboard.press('Tab');
  assert(await source.evaluate(area => area !== document.activeElement), 'the keyboard can leave the source');
  await settled();
  await person.find('combobox', 'Move to').selectOption({ index: 1 });
  await settled();
  assert.match(await editor.task('last').getAttribute('data-task'), /^\/do\/\d+\/\w+\/do\/\d+\/last$/);
});

await finish();
