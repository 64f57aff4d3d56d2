// Keys, pages without scripts, and the size of the scripts.

import assert from 'node:assert/strict';
import { gzipSync } from 'node:zlib';
import { Api, finish, narrowView, scenario } from './harness.mjs';
import { visitAll } from './tour.mjs';
import { greet, payment, soldOut } from './workflows.mjs';

const api = new Api();
await api.deploy(greet, payment, soldOut);
await api.run('shop/greet', 'completed');
const failed = await api.run('shop/reserve', 'failed');

await scenario('keys', {}, async person => {
  const { page } = person;
  const hasFocus = element => element.and(page.locator(':focus')).waitFor();
  await person.open('/');
  await page.keyboard.press('Tab');
  await hasFocus(person.find('link', 'Skip to the content'));
  await page.keyboard.press('?');
  await person.find('dialog', 'Keyboard shortcuts').waitFor();
  await person.checkAccessibility();
  await page.keyboard.press('Escape');
  await person.find('dialog', 'Keyboard shortcuts').waitFor({ state: 'hidden' });

  await page.keyboard.type('gj');
  await page.waitForURL('**/jobs');
  await page.keyboard.press('/');
  await hasFocus(person.find('searchbox', 'Search item, reference, workflow, error or id'));
  // In a field, these letters are text.
  await page.keyboard.type('gj?');
  assert.equal(await person.find('searchbox', 'Search item, reference, workflow, error or id').inputValue(), 'gj?');
  await page.keyboard.press('ControlOrMeta+A');
  await page.keyboard.type('stock\n');
  await person.find('row', /shop\/greet/).waitFor({ state: 'hidden' });
  assert.equal(new URL(page.url()).searchParams.get('search'), 'stock', 'the filter is part of the address');

  await page.keyboard.press('Tab');
  await person.find('button', 'Filter').press('j');
  await page.keyboard.press('Enter');
  await page.waitForURL(`**/jobs/${failed}`);
});

await scenario('a form keeps its text while the site does not respond', {}, async person => {
  await person.open('/workflows/shop/greet');
  await person.find('textbox', 'Name').fill('Ada');
  const body = '<nav id=rail></nav><main id=content><div role=alert><strong>The site has no leader</strong></div></main>';
  person.expectedStatuses.add(503);
  await person.page.route('**/workflows/shop/greet', route => route.fulfill({ status: 503, contentType: 'text/html', body }));
  await person.sees('The site has no leader. The page shows its last known state.');
  await person.page.unrouteAll();
  await person.page.locator('#offline').waitFor({ state: 'hidden' });
  assert.equal(await person.find('textbox', 'Name').inputValue(), 'Ada');
});

await scenario('pages and forms without scripts', { view: narrowView, javaScriptEnabled: false }, async person => {
  const hasHeading = () => person.page.getByRole('heading', { level: 1 }).waitFor();
  await visitAll(person, { wants: () => false }, hasHeading);

  await person.goTo('Workflows');
  await person.click('link', /greet/);
  await person.find('textbox', 'Name').fill('Ada');
  await person.click('button', 'Run');
  await api.untilState(person.page.url().split('/').pop(), 'completed');
  await person.page.reload();
  await person.sees('Hello, Ada!');

  // The form of a dialog is a page of its own.
  const asking = await api.run('shop/payment', 'awaiting_approval');
  await person.open(`/jobs/${asking}`);
  await person.click('link', 'Cancel');
  await person.sees('This is final.');
  await person.click('button', 'Cancel the job');
  await api.untilState(asking, 'cancelled');

  await person.goTo('Jobs');
  await person.click('link', /^Failed/, person.find('navigation', 'States'));
  await person.find('row', /shop\/reserve/).waitFor();
  assert.equal(await person.page.getByRole('row', { name: /shop\/greet/ }).count(), 0);
  await person.goTo('Nodes');
  await person.find('row', /node-1/).waitFor();
});

await scenario('scripts are small', {}, async person => {
  for (const [path, bytesMax] of [['/', 60_000], [`/jobs/${failed}`, 60_000], ['/ui/form', 60_000], ['/designer', 150_000]]) {
    await person.open(path);
    const loaded = await person.page.evaluate(() => performance.getEntriesByType('resource').map(entry => entry.name));
    const scripts = new Set(loaded.filter(address => new URL(address).pathname.endsWith('.js')));
    let bytes = 0;
    for (const address of scripts) bytes += gzipSync(await (await fetch(address)).arrayBuffer()).length;
    console.log(`${path}: ${scripts.size} scripts, ${bytes} bytes with gzip`);
    assert(bytes > 0 && bytes <= bytesMax, `${path} loads ${bytes} bytes`);
  }
});
await finish();
