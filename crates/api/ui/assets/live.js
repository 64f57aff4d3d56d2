// Keeps a page current: reads it again after changes, and alters only the elements that differ.
// The files of fleet.js share one scope. Other scripts use `window.fleet` and the event `fleet:updated`.

const $ = (selector, root = document) => root.querySelector(selector);
const $$ = (selector, root = document) => [...root.querySelectorAll(selector)];

// Runs `handle` for events on elements that match `selector`, also if they are added later.
function on(type, selector, handle) {
  document.addEventListener(type, event => {
    const element = event.target.closest?.(selector);
    if (element) handle(element, event);
  });
}

// Siblings with different keys are never turned into each other. So a selected row stays with its job.
function keyOf(node) {
  const attribute = name => node.getAttribute?.(name) ?? '';
  const kind = /^(DIV|SECTION)$/.test(node.nodeName) ? node.classList[0] : '';
  return `${node.nodeName} ${kind} ${attribute('id') || attribute('data-row').split('?')[0] || attribute('name') || attribute('action')}`;
}

// Makes `old` equal to `fresh`. Keeps what the visitor has changed, and the attributes of elements with `data-keep`.
function morph(old, fresh) {
  if (old.nodeType !== Node.ELEMENT_NODE) {
    if (old.nodeValue !== fresh.nodeValue) old.nodeValue = fresh.nodeValue;
    return;
  }
  if (old.isEqualNode(fresh)) return;
  if (!old.hasAttribute('data-keep')) {
    const isOwn = name => name === 'open' && old.matches('details, dialog');
    for (const { name } of [...old.attributes]) if (!fresh.hasAttribute(name) && !isOwn(name)) old.removeAttribute(name);
    for (const { name, value } of fresh.attributes) if (old.getAttribute(name) !== value && !isOwn(name)) old.setAttribute(name, value);
  }
  const wanted = new Map();
  for (const child of fresh.childNodes) wanted.set(keyOf(child), (wanted.get(keyOf(child)) ?? 0) + 1);
  const spare = new Map();
  for (const child of [...old.childNodes]) {
    const key = keyOf(child);
    if (!spare.has(key)) spare.set(key, []);
    // Removed first, so that the others need not move. A moved element loses the focus.
    if (spare.get(key).length < (wanted.get(key) ?? 0)) spare.get(key).push(child);
    else child.remove();
  }
  let place = old.firstChild;
  for (const child of [...fresh.childNodes]) {
    const match = spare.get(keyOf(child))?.shift();
    if (match) morph(match, child);
    if (match && match === place) place = place.nextSibling;
    else old.insertBefore(match ?? child, place);
  }
}

async function fetchPage(address) {
  const response = await fetch(address, { signal: AbortSignal.timeout(20000) });
  // The session has ended.
  if (response.redirected && new URL(response.url).pathname.endsWith('/auth/login')) location.reload();
  const page = new DOMParser().parseFromString(await response.text(), 'text/html');
  if (!$('#content', page)) throw new Error(`status ${response.status}`);
  // A failure that will pass, such as the election of a leader.
  page.isDelayed = response.status === 429 || response.status >= 500;
  return page;
}

const live = { stream: null, source: '', timer: 0, reading: 0, isStale: false, notBefore: 0 };

// Shows the current state of this page, or the page at `address`.
async function update(address) {
  const [began, number] = [performance.now(), ++live.reading];
  clearTimeout(live.timer);
  Object.assign(live, { timer: 0, isStale: false, notBefore: Infinity });
  const read = await fetchPage(address ?? location.href).catch(() => null);
  if (number !== live.reading) return true;
  // An error page must not replace a form that the visitor is filling in.
  const page = read?.isDelayed && !address && !$('#content > [role=alert]') ? null : read;
  const reason = (read && $('[role=alert] strong', read)?.textContent) || 'This node does not respond';
  Object.assign($('#offline'), { hidden: !!page, textContent: page ? '' : `${reason}. The page shows its last known state.` });
  if (page) {
    const tails = $$('[data-tail]').filter(log => log.scrollHeight - log.scrollTop - log.clientHeight > 40);
    localize(page);
    document.title = page.title;
    for (const id of ['#rail', '#content']) morph($(id), $(id, page));
    for (const log of $$('[data-tail]')) if (!tails.includes(log)) log.scrollTop = log.scrollHeight;
    document.dispatchEvent(new Event('fleet:updated'));
  }
  // A page takes about a fifth of a core at most, however often the fleet changes. A slow response can also mean trouble, so
  // the pause has a limit.
  live.notBefore = performance.now() + Math.min(5000, Math.max(page ? 400 : 2000, 4 * (performance.now() - began)));
  follow(!page);
  return !!page;
}

function updateIn(delay) {
  clearTimeout(live.timer);
  live.timer = setTimeout(() => update(), Math.max(delay, live.notBefore - performance.now()));
}

function changed() {
  if (live.isStale) return;
  live.isStale = true;
  if (live.notBefore !== Infinity) updateIn(50);
}

// Plans the next update. Hidden tabs have none, and no stream: browsers allow few connections per server.
function follow(hasFailed = false) {
  const { stream = '', refresh } = document.hidden ? {} : $('#content').dataset;
  if (stream !== live.source || live.stream?.readyState === EventSource.CLOSED) {
    live.stream?.close();
    Object.assign(live, { source: stream, stream: stream ? new EventSource(stream) : null });
    for (const type of ['job', 'tasks', 'node', 'approval', 'reset']) live.stream?.addEventListener(type, changed);
  }
  clearTimeout(live.timer);
  if (refresh) updateIn(live.isStale || hasFailed ? 0 : Number(refresh));
}

// Shows exact times in the browser's time zone.
function localize(page) {
  for (const time of $$('time', page)) {
    const text = new Date(time.dateTime).toLocaleString(undefined, { dateStyle: 'medium', timeStyle: 'medium' });
    const tick = time.matches('.clock') ? { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' } : time.matches('.day') && { month: 'short', day: 'numeric' };
    if (tick) time.textContent = new Date(time.dateTime).toLocaleString(undefined, tick);
    if (time.matches('.exact')) [time.title, time.textContent] = [time.textContent, text];
    else time.title = text;
  }
}

// Opens another view of this page without losing the scroll position and the focus.
async function stay(address) {
  history.pushState(null, '', address);
  $('#content').ariaBusy = 'true';
  if (!(await update(address))) location.reload();
  document.dispatchEvent(new Event('fleet:moved'));
}

// Sends a change with the CSRF token.
const post = (address, body, headers = {}) =>
  fetch(address, { method: 'POST', body, headers: { 'X-CSRF-Token': document.body.dataset.token, ...headers } });

window.fleet = { morph, post, stay, update };

let shownQuery = location.search;
document.addEventListener('fleet:updated', () => (shownQuery = location.search));
addEventListener('popstate', () => location.search !== shownQuery && location.reload());
addEventListener('pagehide', () => live.stream?.close());
addEventListener('pageshow', event => event.persisted && location.reload());
document.addEventListener('visibilitychange', () => (!document.hidden && $('#content').dataset.refresh ? update() : follow()));

// A reload must not repeat the toast.
const opened = new URL(location);
if (opened.searchParams.has('done')) {
  opened.searchParams.delete('done');
  history.replaceState(null, '', opened);
  shownQuery = location.search;
}
localize(document);
for (const log of $$('[data-tail]')) log.scrollTop = log.scrollHeight;
follow();
