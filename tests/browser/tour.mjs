// Visits one page of each kind. It follows the links of the pages, so new pages and forms are covered without a change here.

import assert from 'node:assert/strict';
import { views } from './harness.mjs';

/** The sections, in two halves. Each has a page that exists in every state. */
export const WORK = ['overview', 'jobs', 'workflows', 'approvals', 'designer'];
export const MANAGEMENT = ['alerts', 'incidents', 'schedules', 'triggers', 'queues', 'dead-letters', 'monitoring', 'services', 'graph', 'state', 'variables', 'folder', 'contracts', 'nodes', 'maintenance', 'sites', 'backups', 'audit', 'logs', 'connections', 'secrets', 'keys', 'users', 'settings', 'configuration', 'diagnostics'];
const PAGES_MAX = 150;

/** The kind of the page at `address`, such as `jobs`, `job-logs` or `form-job_cancel`. Nothing for downloads and other sections. */
function kindOf(address, sections) {
  const [section, ...rest] = address.pathname.split('/').slice(1);
  if (address.searchParams.has('export')) return null;
  if (section === 'ui') return rest[0] === 'do' ? `form-${rest[1]}` : null;
  if (!sections.includes(section)) return null;
  return [rest.length ? section.replace(/s$/, '') : section, address.searchParams.get('tab')].filter(Boolean).join('-');
}

/**
 * Opens the `sections` and the `named` pages, and one page of each further kind that they link to and that it `wants`.
 * Calls `check(name)` on each, and returns the names.
 */
export async function visitAll(person, { sections = [...WORK, ...MANAGEMENT], named = {}, wants = () => true }, check) {
  const pages = new Map([...sections.map(section => [section, section === 'overview' ? '/' : `/${section}`]), ...Object.entries(named)]);
  for (const [name, path] of pages) {
    assert(pages.size <= PAGES_MAX, `too many kinds of pages: ${[...pages.keys()]}`);
    await person.open(path);
    const links = await person.page.evaluate(() => [...document.querySelectorAll('main a[href]')].map(link => link.getAttribute('href')));
    for (const address of links.map(link => new URL(link, person.page.url())).filter(address => address.origin === person.url)) {
      const kind = kindOf(address, sections);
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

/** Inspects all pages. `audits(name)` selects those for axe-core. Forms do not depend on the state, so one state has them. */
export async function tour(person, state, { sections, named, audits, withForms = false, expected = [] }) {
  const check = name => inspect(person, `${state}-${name}`, audits(name));
  const names = await visitAll(person, { sections, named, wants: kind => withForms || !kind.startsWith('form-') }, check);
  assert.deepEqual(expected.filter(name => !names.includes(name)), [], `no page links to these; found: ${names}`);
}
