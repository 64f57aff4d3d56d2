// Shared by the browser tests: Chromium, a person who uses it, the HTTP API, and the checks of every page.
//
// To run a script against a development fleet of your own:
//   FLEET_BROWSER_DIR=DIR FLEET_URLS=http://127.0.0.1:8000 node tests/browser/basics.mjs

import assert from 'node:assert/strict';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { basename, delimiter, join, resolve } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

const require = createRequire(join(resolve(process.env.FLEET_BROWSER_DIR), 'index.js'));
const { chromium } = require('playwright-core');

/** Time limit for one condition on a busy machine. A shorter one saves time while a script is written. */
const WAIT_MS = Number(process.env.FLEET_BROWSER_WAIT_MS ?? 40_000);
const SCRIPT_MS = 320_000;
const POLL_MS = 100;
const SCREENSHOTS = fileURLToPath(new URL('../../target/screenshots', import.meta.url));
const SCREENSHOT_HEIGHT_MAX = 2400;
const WCAG_22_AA = ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'];

/** The HTTP addresses of the nodes. */
export const urls = process.env.FLEET_URLS.split(',');
/** Further values from the Rust test. */
export const facts = JSON.parse(process.env.FLEET_FACTS ?? '{}');

const view = (width, height, theme) => ({ width, height, theme, name: `${width}-${theme}` });
const ALL_VIEWS = [view(1440, 900, 'light'), view(360, 740, 'dark'), view(360, 740, 'light'), view(1440, 900, 'dark')];
/** Widths and themes: one in the small size. The first two cover both of each. */
export const views = ALL_VIEWS.slice(0, ['ci', 'long'].includes(process.env.FLEET_TEST_SIZE) ? 4 : 1);
/** The view of scenarios that are about a phone, in every size. */
export const narrowView = ALL_VIEWS[1];

/** Calls `check` until it returns a true value without throwing, and returns that value. */
export async function until(what, check, limitMs = WAIT_MS) {
  const deadline = Date.now() + limitMs;
  for (;;) {
    let state;
    try {
      if ((state = await check())) return state;
    } catch (error) {
      state = error.message;
    }
    assert(Date.now() < deadline, `waited ${limitMs} ms for ${what}; last state: ${state}`);
    await pause(POLL_MS);
  }
}

/** A new folder, which is deleted when the script ends. */
export function temporaryFolder() {
  const folder = mkdtempSync(join(tmpdir(), 'fleet-browser-'));
  process.on('exit', () => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** The HTTP API of a development fleet. */
export class Api {
  constructor(url = urls[0]) {
    this.url = url;
  }

  async send(method, path, body) {
    const request = { method, headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(body) };
    const response = await fetch(`${this.url}/api/v1${path}`, request);
    const text = await response.text();
    if (!response.ok) throw Object.assign(new Error(`${method} ${path}: ${text.slice(0, 600)}`), { status: response.status });
    return JSON.parse(text);
  }

  get(path) {
    return this.send('GET', path);
  }

  /** Repeats the request while it is refused for now: a new site must first learn what its nodes support. */
  async post(path, body = {}) {
    const attempt = () => this.send('POST', path, body).then(output => ({ output }), error => {
      if (error.status === 503 || error.status === 429) throw error;
      return { error };
    });
    const { output, error } = await until(`POST ${path}`, attempt);
    if (error) throw error;
    return output;
  }

  deploy(...workflows) {
    return this.post('/workflows', { files: workflows.map(workflow => JSON.stringify(workflow, null, 2)) });
  }

  /** Submits a definition or the name of a deployed workflow, and returns the job's id. */
  async submit(workflow, more = {}) {
    return (await this.post('/jobs', { workflow, ...more })).jobId;
  }

  /** Waits until the job is in `state`, and returns it. */
  untilState(id, state) {
    return until(`job ${id} to be ${state}`, async () => {
      const job = await this.get(`/jobs/${id}`);
      assert(job.state === state, `${job.state}: ${job.reason?.slice(0, 300)}`);
      return job;
    });
  }

  /** Submits a job and waits until it is in `state`. Returns its id. */
  async run(workflow, state, more = {}) {
    return (await this.untilState(await this.submit(workflow, more), state)).jobId;
  }
}

/** Runs in the page. Names the elements that make it scroll sideways or that the window cuts off. */
function findOverflow() {
  const width = document.documentElement.clientWidth;
  const boxes = [document.documentElement, ...document.querySelectorAll('dialog[open]')];
  if (boxes.every(box => box.scrollWidth <= box.clientWidth)) return null;
  const isClipped = element => element && !element.matches('body, dialog') && (getComputedStyle(element).overflowX !== 'visible' || isClipped(element.parentElement));
  const sticksOut = element => element.getBoundingClientRect().right > width + 0.5 || (element.scrollWidth > element.clientWidth + 1 && !isClipped(element));
  const wide = [...document.body.querySelectorAll('*')].filter(element => sticksOut(element) && !isClipped(element.parentElement));
  const name = element => [element.localName, ...element.classList].join('.');
  const innermost = wide.filter(element => !wide.some(other => other !== element && element.contains(other)));
  const names = new Set(innermost.map(element => `${name(element.parentElement)} > ${name(element)}`));
  return `${document.documentElement.scrollWidth} px in ${width} px: ${[...names].slice(0, 4).join(', ')}`;
}

/** Somebody with a browser tab. Elements are found by role and name, as a screen reader does. */
class Person {
  /** Clicks so far. */
  clicks = 0;
  /** Defects that do not stop the scenario. It fails at its end. */
  problems = [];
  /** Error statuses that the scenario causes on purpose. */
  expectedStatuses = new Set();
  /** The same for one response. */
  expects = response => this.expectedStatuses.has(response.status());

  constructor(page, session, url, view) {
    Object.assign(this, { page, session, url, view });
    page.on('console', message => {
      // The handler for responses judges these.
      if (message.type() === 'error' && !message.text().includes('the server responded with a status')) this.note(`console: ${message.text()}`);
    });
    page.on('pageerror', error => this.note(`script: ${error.stack}`));
    page.on('dialog', dialog => (dialog.type() === 'beforeunload' ? dialog.accept() : (this.note(`dialog: ${dialog.message()}`), dialog.dismiss())));
    page.on('request', request => {
      if (!/^(data|blob):/.test(request.url()) && new URL(request.url()).origin !== url) this.note(`request to another host: ${request.url()}`);
    });
    page.on('response', response => {
      if (response.status() >= 400 && !this.expects(response)) this.note(`status ${response.status()} of ${response.url()}`);
    });
  }

  note(problem) {
    const text = `${this.page.url().replace(this.url, '').slice(0, 100)}: ${problem.slice(0, 700)}`;
    if (!this.problems.includes(text)) this.problems.push(text);
  }

  open(path) {
    return this.page.goto(this.url + path);
  }

  /** The first visible element with this role and name. A string must be the whole name. */
  find(role, name, within = this.page) {
    return within.getByRole(role, { name, exact: true }).first();
  }

  /** Clicks, and waits for the page that the click opens, if any. */
  async click(role, name, within) {
    this.clicks++;
    await this.find(role, name, within).click();
    await this.page.waitForLoadState();
  }

  /** Follows a link of the navigation. Phones have most of them under "More". */
  async goTo(section) {
    const rail = this.find('navigation', 'Sections');
    if (!(await this.find('link', section, rail).isVisible())) await this.click('button', 'More', rail);
    await this.click('link', section, rail);
  }

  /** Waits until `text` is visible. */
  sees(text, within = this.page) {
    return within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Waits until the page of a job shows this state. */
  seesState(word) {
    return this.page.getByRole('main').getByRole('status').filter({ hasText: new RegExp(word, 'i') }).first().waitFor();
  }

  /** Changes the width and the theme without loading the page again. */
  async switchTo(view) {
    if (view.width !== this.view.width) await this.page.setViewportSize({ width: view.width, height: view.height });
    if (view.theme !== this.view.theme) await this.page.emulateMedia({ colorScheme: view.theme });
    this.view = view;
  }

  async checkOverflow() {
    const overflow = await this.page.evaluate(findOverflow);
    if (overflow) this.note(`overflow: ${overflow}`);
  }

  /** Notes the serious and critical findings of axe-core. */
  async checkAccessibility() {
    if (!(await this.page.evaluate('"axe" in window'))) await this.page.evaluate(`${readFileSync(require.resolve('axe-core/axe.min.js'))};0`);
    const findings = await this.inTallWindow(() => this.page.evaluate(async runOnly => {
      const { violations } = await axe.run({ runOnly, resultTypes: ['violations'], preload: false });
      const serious = violations.filter(({ impact }) => impact === 'serious' || impact === 'critical');
      return serious.map(({ id, nodes }) => `${id} (${nodes.length}): ${nodes[0].html.slice(0, 200)} ${nodes[0].failureSummary.replace(/\s+/g, ' ')}`);
    }, WCAG_22_AA));
    for (const finding of findings) this.note(`axe at ${this.view.name}: ${finding}`);
  }

  /** Runs `work` in a window as high as the page. The navigation of phones then covers nothing, wherever the page is scrolled. */
  async inTallWindow(work) {
    const { cssContentSize } = await this.session.send('Page.getLayoutMetrics');
    const { width } = this.view;
    const height = Math.min(Math.ceil(cssContentSize.height), SCREENSHOT_HEIGHT_MAX);
    if (height > this.view.height) await this.page.setViewportSize({ width, height });
    const result = await work();
    if (height > this.view.height) await this.page.setViewportSize({ width, height: this.view.height });
    return result;
  }

  /** Saves `target/screenshots/NAME-WIDTH-THEME.png`. Playwright's own function would add a style, which the CSP forbids. */
  async screenshot(name) {
    const { data } = await this.inTallWindow(() => this.session.send('Page.captureScreenshot', { optimizeForSpeed: true }));
    mkdirSync(SCREENSHOTS, { recursive: true });
    writeFileSync(join(SCREENSHOTS, `${name}-${this.view.name}.png`), data, 'base64');
  }
}

let browser;
let running = 'the preparation';

function launch() {
  // The headless shell is Chromium without its own user interface, and needs less processor time.
  const places = name => process.env.PATH.split(delimiter).map(folder => join(folder, name));
  const executablePath = ['chromium-headless-shell', 'chromium'].flatMap(places).find(existsSync);
  // No name is resolved, so neither a page nor Chromium reaches another machine.
  const args = ['--disable-gpu', '--disable-quic', '--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1'];
  return chromium.launch({ executablePath, args });
}

/**
 * Runs `steps(person)` in a new browser profile. A failure is printed with the text of the page, and later scenarios still run.
 * Console errors, CSP violations, error statuses, requests to other hosts and overflow of the last page are failures.
 * `FLEET_SCENARIO` selects scenarios by a part of their name.
 */
export async function scenario(name, { url = urls[0], view = views[0], javaScriptEnabled = true }, steps) {
  if (!name.includes(process.env.FLEET_SCENARIO ?? '')) return;
  const began = Date.now();
  running = `${name} (${view.name})`;
  browser ??= await launch();
  const viewport = { width: view.width, height: view.height };
  // Animations would take processor time from the nodes.
  const context = await browser.newContext({ viewport, colorScheme: view.theme, reducedMotion: 'reduce', javaScriptEnabled });
  context.setDefaultTimeout(WAIT_MS);
  await context.addInitScript(() =>
    addEventListener('securitypolicyviolation', event => console.error(`CSP: ${event.violatedDirective} ${event.blockedURI}`)));
  const page = await context.newPage();
  const person = new Person(page, await context.newCDPSession(page), url, view);
  try {
    await steps(person);
    await person.checkOverflow();
  } catch (error) {
    const shown = await page.locator('main, dialog[open], body').last().ariaSnapshot({ timeout: 5000 }).catch(() => '');
    person.problems.push(`${error.stack}\nat ${page.url().slice(0, 200)}\n${shown.replace(/.*- \/url: .*\n/g, '').replace(/(.{200}).+/g, '$1').slice(0, 3000)}`);
    await person.screenshot(`error-${basename(process.argv[1], '.mjs')}`).catch(() => {});
  }
  const problems = [...person.problems];
  await context.close();
  console.log(`${problems.length ? 'FAILED' : 'ok'} ${running}, ${Date.now() - began} ms`);
  if (problems.length) {
    console.error(`${running}:\n${problems.map(problem => `- ${problem}`).join('\n')}`);
    process.exitCode = 1;
  }
}

/** Runs a scenario once in each view. */
export async function inEachView(name, steps) {
  for (const view of views) await scenario(name, { view }, steps);
}

/** The last call of every script. */
export async function finish() {
  await browser?.close();
  process.exit();
}

setTimeout(() => {
  console.error(`the script has not ended after ${SCRIPT_MS} ms; it is at: ${running}`);
  process.exit(1);
}, SCRIPT_MS).unref();
