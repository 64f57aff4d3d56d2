// Visits one page of each kind. It follows the links of the pages, so new pages and forms are covered without a change here.

import assert from 'node:assert/strict';
import { views } from './harness.mjs';

const SECTIONS = 'jobs workflows approvals designer schedules triggers queues dead-letters nodes sites audit logs keys users settings';
/** The pages that exist in every state, by name. */
const FIXED = { overview: '/', ...Object.fromEntries(SECTIONS.split(' ').map(section => [section, `/${section}`])) };
const PAGES_MAX = 150;

/** The kind of the page at `address`, such as `jobs`, `job-logs` or `form-job_cancel`. Nothing for downloads and other routes. */
function kindOf(address) {
  const [section, ...rest] = address.pathname.split('/').slice(1);
  if (address.searchParams.has('export') || address.searchParams.has('download')) return null;
  if (section === 'ui') return rest[0] === 'do' ? `form-${rest[1]}` : null;
  if (!(section in FIXED)) return null;
  return [rest.length ? section.replace(/s$/, '') : section, address.searchParams.get('tab')].filter(Boolean).join('-');
}

/** Opens the fixed and `named` pages, and one of each further kind that they link to. Calls `check(name)` on each; returns the names. */
export async function visitAll(person, named, check, wants = () => true) {
  const pages = new Map(Object.entries({ ...FIXED, ...named }));
  for (const [name, path] of pages) {
    assert(pages.size <= PAGES_MAX, `too many kinds of pages: ${[...pages.keys()]}`);
    await person.open(path);
    const links = await person.page.evaluate(() => [...document.querySelectorAll('main a[href]')].map(link => link.getAttribute('href')));
    for (const address of links.map(link => new URL(link, person.page.url())).filter(address => address.origin === person.url)) {
      const kind = kindOf(address);
      if (kind && !pages.has(kind) && wants(kind)) pages.set(kind, address.pathname + address.search);
    }
    await check(name);
  }
  return [...pages.keys()];
}

// In this order, each step changes either the width or the theme.
const order = [0, 3, 1, 2].map(number => views[number]).filter(Boolean);

/** Saves screenshots of the current page in all views, and checks that none overflows. An audit runs axe-core once in each theme. */
export async function inspect(person, name, isAudited) {
  // All forms consist of the same parts. Two views and one audit are enough for each.
  const isForm = name.includes('-form-');
  for (const view of order.reverse().filter(view => !isForm || views.indexOf(view) < 2)) {
    await person.switchTo(view);
    await person.checkOverflow();
    await person.screenshot(name);
    if (isAudited && views.indexOf(view) < (isForm ? 1 : 2)) await person.checkAccessibility();
  }
}

/** Inspects all pages. `audits(name)` selects those for axe-core. Forms do not depend on the state, so one tour `withForms` is enough. */
export async function tour(person, state, { named = {}, audits, withForms = false, expected = [] }) {
  const check = name => inspect(person, `${state}-${name}`, audits(name));
  const names = await visitAll(person, named, check, kind => withForms || !kind.startsWith('form-'));
  assert.deepEqual(expected.filter(name => !names.includes(name)), [], `no page links to these; found: ${names}`);
}
