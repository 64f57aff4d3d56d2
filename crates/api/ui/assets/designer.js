// The designer. The text area holds the only copy of the workflow; the node computes everything else from it.
// Requests run one at a time, so each command sees the result of the one before.

const UNDO_STEPS_MAX = 100;
const TYPING_PAUSE_MS = 250;
const FOLLOW_MS = 1000;
const LISTEN_MS = 3000;

const byId = id => document.getElementById(id);
const [root, source, form] = ['designer', 'source', 'task-form'].map(byId);
const state = { selected: root.dataset.pointer, tab: 'task', data: root.dataset.job, address: location.href, trials: [], zone: Intl.DateTimeFormat().resolvedOptions().timeZone };
const marks = { lines: null, errorLines: [] };
const steps = { undo: [], redo: [], text: source.value, typedAt: 0 };
// The deployed text, and the last text with a graph.
let [original, drawn] = [source.value, source.value];
// Controls or rows of the form whose text is not in the source, each with the reason if the node has refused it.
const unsent = new Map();
// Counts the changes of the selection, so that a late edit cannot reach another task.
let selections = 0;

function on(type, selector, handle) {
  byId('content').addEventListener(type, event => {
    const element = event.target.closest(selector);
    if (element) handle(element, event);
  });
}

const CONTROLS = '#task-form :is(input, textarea, select):not(.presets *, .apart *)';
const unitOf = control => control.closest('[data-cells]') ?? control;
const cellsOf = unit => ('cells' in unit.dataset ? [...unit.querySelectorAll('input, select')] : [unit]);
const valuesOf = unit => cellsOf(unit).map(cell => cell.value);
const appliedValue = cell => (cell.options ? (cell.querySelector('[selected]')?.value ?? '') : cell.defaultValue);

// While a field shows what the source does not have, the workflow is not "valid", and must not run.
function showUnapplied() {
  for (const unit of [...unsent.keys()].filter(unit => !unit.isConnected)) {
    unsent.delete(unit);
    fail('The form changed while you typed, and your last text was not applied. Enter it again.');
  }
  const refused = [...unsent.values()].filter(Boolean).length;
  const textContent = refused === 1 ? '1 field is not applied' : `${refused} fields are not applied`;
  Object.assign(byId('unapplied'), { hidden: !refused, textContent });
  byId('validity').hidden = refused > 0;
  for (const button of document.querySelectorAll('[data-do=run], [data-do=runTask], [data-do=dryRun], [data-do=deploy]')) button.disabled = refused > 0;
}

function requireApplied() {
  const [unit] = unsent.keys();
  if (!unit) return;
  openTab('task');
  for (let box = unit.closest('details'); box; box = box.parentNode.closest('details')) box.open = true;
  cellsOf(unit)[0].focus();
  throw new Error('A field is not applied. Correct it, or discard its text.');
}

function fail(message) {
  Object.assign(byId('failure'), { textContent: message, hidden: !message });
}

// Drafts

// A recipe has a draft of its own for each set of answers.
function draftKey() {
  const query = new URL(location).searchParams;
  return `designer:${query.has('recipe') ? query : (query.get('workflow') ?? '')}`;
}

let lastDraft = '';

function save() {
  const isChanged = source.value !== original;
  const [input, samples] = [byId('input').value, byId('samples').value];
  const texts = isChanged ? { source: source.value, original, drawn } : {};
  let note = isChanged ? 'Draft, saved in this browser' : '';
  try {
    const draft = isChanged || input || samples ? JSON.stringify({ ...texts, input, samples }) : '';
    // Only a change in this tab replaces what another tab has saved.
    if (draft !== lastDraft) {
      if (draft) localStorage.setItem(draftKey(), draft);
      else localStorage.removeItem(draftKey());
    }
    lastDraft = draft;
  } catch {
    note &&= 'This browser cannot save the draft';
  }
  byId('saved').textContent = note;
  byId('discard').disabled = !isChanged;
  for (const way of ['undo', 'redo']) byId(way).disabled = !steps[way].length;
}

function loadDraft() {
  try {
    return JSON.parse(localStorage.getItem(draftKey())) ?? {};
  } catch {
    return {};
  }
}

function markDeployed(address, text) {
  try {
    localStorage.removeItem(draftKey());
  } catch {
    // Then there is no draft.
  }
  history.replaceState(null, '', address);
  [state.address, original] = [location.href, text];
}

// The plan of a deployment is true only for the text that it was made for.
const dropPlan = () => byId('plan')?.remove();

// The source

const lineAt = offset => source.value.slice(0, offset).split('\n').length;

function drawGutter() {
  const [first, last] = marks.lines ?? [0, 0];
  const [wrong, count, runs] = [new Set(marks.errorLines), lineAt(Infinity), []];
  for (let line = 1; line <= count; line++) {
    const className = wrong.has(line) ? 'wrong' : line >= first && line <= last ? 'chosen' : '';
    if (runs.at(-1)?.className === className) runs.at(-1).textContent += `\n${line}`;
    else runs.push({ className, textContent: `${line}` });
  }
  byId('gutter').replaceChildren(...runs.map(run => Object.assign(document.createElement('span'), run)));
  byId('gutter').scrollTop = source.scrollTop;
  source.dispatchEvent(new Event('fleet:redraw'));
}

function scrollToLines(first, last) {
  const height = parseFloat(getComputedStyle(source).lineHeight);
  const isVisible = (first - 1) * height >= source.scrollTop && (last + 1) * height <= source.scrollTop + source.clientHeight;
  if (!isVisible) source.scrollTop = (first - 3) * height;
}

// Replaces only the part that differs, so the cursor and the scroll position remain.
function showText(text) {
  const old = source.value;
  let [head, tail] = [0, 0];
  const shorter = Math.min(old.length, text.length);
  while (head < shorter && old[head] === text[head]) head++;
  while (tail < shorter - head && old.at(-1 - tail) === text.at(-1 - tail)) tail++;
  source.setRangeText(text.slice(head, text.length - tail), head, old.length - tail, 'end');
}

// Keys that follow each other quickly are one step.
function recordStep(isTyped) {
  if (source.value === steps.text) return;
  dropPlan();
  if (!isTyped || Date.now() - steps.typedAt > 1000) steps.undo = [...steps.undo, steps.text].slice(-UNDO_STEPS_MAX);
  Object.assign(steps, { text: source.value, redo: [], typedAt: isTyped ? Date.now() : 0 });
}

function travel(from, to) {
  if (!steps[from].length) return;
  steps[to].push(source.value);
  Object.assign(steps, { text: steps[from].pop(), typedAt: 0 });
  showText(steps.text);
  textChanged();
}

let redrawTimer = 0;

// Some input methods send one event for each line of a text, so the slow steps run once after all of them.
function textChanged() {
  dropPlan();
  dropUnsent();
  clearTimeout(redrawTimer);
  redrawTimer = setTimeout(() => (drawGutter(), save()));
  refreshSoon(true);
}

// Requests

let [queue, waiting, timer, followsCursor] = [Promise.resolve(), 0, 0, false];

function showBusy() {
  root.ariaBusy = waiting > 0 || timer !== 0;
}

function enqueue(work) {
  waiting++;
  showBusy();
  queue = queue.then(work).catch(error => fail(error.message)).finally(() => (waiting--, showBusy()));
  return queue;
}

function refreshSoon(atCursor = false) {
  followsCursor ||= atCursor;
  clearTimeout(timer);
  timer = setTimeout(() => ((timer = 0), enqueue(exchange)), TYPING_PAUSE_MS);
  showBusy();
}

async function post(body) {
  const response = await window.fleet.post(state.address, JSON.stringify(body), { 'Content-Type': 'application/json' }).catch(() => null);
  if (!response) throw new Error('The node does not respond. You can continue to type.');
  const view = await response.json().catch(() => ({}));
  if (!view.parts) throw new Error(`The node refused the request: ${view.detail ?? `status ${response.status}`}. ${view.nextStep ?? ''}`);
  return view;
}

// Sends the state of the page with an optional command, and shows the response. Returns whether the command had its effect.
async function exchange({ command, control, text = source.value } = {}) {
  const [before, typed] = [source.value, control && JSON.stringify(valuesOf(control))];
  const [input, samples, expression] = ['input', 'samples', 'expression'].map(id => byId(id).value);
  const line = followsCursor && !command ? lineAt(source.selectionStart) : null;
  followsCursor = false;
  const sent = 'crlf' in root.dataset ? text.replaceAll('\n', '\r\n') : text;
  const view = await post({ ...state, source: sent, input, samples, expression, line, command });
  fail('');
  if (view.source !== sent) {
    if (source.value !== before) throw new Error('The source changed during the edit. Repeat the edit.');
    showText(view.source.replaceAll('\r\n', '\n'));
    recordStep(false);
  }
  if (view.isDrawn) drawn = view.source.replaceAll('\r\n', '\n');
  if (view.deployed) markDeployed(view.deployed, text);
  if (view.input !== input) byId('input').value = view.input;
  if (view.samples !== samples) byId('samples').value = view.samples;
  if (control && view.refusal) unsent.set(control, view.refusal);
  else if (control && JSON.stringify(valuesOf(control)) === typed) unsent.delete(control);
  if (view.selected !== state.selected && !control) leaveTask();
  show(view);
  if (command && view.lines) scrollToLines(...view.lines);
  return !view.refusal;
}

function dropUnsent() {
  if ([...unsent.values()].some(Boolean)) window.fleet.toast('The text of a field was not applied, and is discarded.');
  unsent.clear();
}

function leaveTask() {
  dropUnsent();
  selections++;
  byId('panel-task').scrollTop = 0;
  document.dispatchEvent(new Event('fleet:other-task'));
}

let followTimer = 0;

function show(view) {
  const hasMoved = view.selected !== state.selected;
  Object.assign(state, { selected: view.selected, data: view.data, trials: view.trials, delivery: view.delivery, probe: view.probe });
  Object.assign(marks, { lines: view.lines, errorLines: view.errorLines });
  const place = byId('place').value;
  for (const [id, html] of Object.entries(view.parts)) {
    const fresh = byId(id).cloneNode(false);
    fresh.innerHTML = html;
    window.fleet.morph(byId(id), fresh);
  }
  for (const control of [...document.querySelectorAll(CONTROLS), byId('data')]) {
    const value = appliedValue(control);
    if (!unsent.has(unitOf(control)) && control.value !== value) control.value = value;
  }
  for (const control of form.querySelectorAll('#start-example :is(input, textarea):not(:focus)')) {
    if (view.input === byId('input').value) control.value = control.defaultValue;
  }
  for (const [control, reason] of unsent) {
    if (!reason) continue;
    cellsOf(control).forEach(cell => (cell.ariaInvalid = true));
    const refusal = Object.assign(document.createElement('p'), { className: 'refusal', role: 'alert', textContent: `Not applied. ${reason} ` });
    const discard = Object.assign(document.createElement('button'), { className: 'small', textContent: 'Discard this text' });
    discard.addEventListener('click', () => enqueue(() => (unsent.delete(control), exchange())));
    refusal.append(discard);
    control.after(refusal);
  }
  byId('stale').hidden = view.isDrawn;
  form.inert = !view.isDrawn;
  byId('place').value = place;
  if (hasMoved || byId('place').selectedIndex < 0) byId('place').selectedIndex = byId('place').querySelector('[data-preferred]')?.index ?? 0;
  showUnapplied();
  drawGutter();
  save();
  document.dispatchEvent(new Event('fleet:updated'));
  clearTimeout(followTimer);
  const pauseMs = view.isFollowing ? FOLLOW_MS : view.isListening && LISTEN_MS;
  if (pauseMs) followTimer = setTimeout(() => document.hidden || enqueue(exchange), pauseMs);
}

function openTab(name) {
  state.tab = name;
  for (const tab of root.querySelectorAll('[role=tab]')) {
    const isOpen = tab.dataset.open === name;
    Object.assign(tab, { ariaSelected: isOpen, tabIndex: isOpen ? 0 : -1 });
    byId(`panel-${tab.dataset.open}`).hidden = !isOpen;
  }
}

// On a phone, the form is below the canvas.
function revealSide() {
  if (byId('side').offsetTop > byId('canvas').offsetTop) byId('side').scrollIntoView();
}

function clearSearch() {
  byId('palette-search').value = '';
  byId('palette-search').dispatchEvent(new Event('input'));
}

// With a `place`, the palette opens to add a task there.
function select(pointer, place) {
  return enqueue(async () => {
    if (pointer !== state.selected) {
      requireApplied();
      leaveTask();
    }
    [state.selected, followsCursor] = [pointer, false];
    if (place || state.tab !== 'add' || !pointer) openTab(place ? 'add' : 'task');
    await exchange();
    if (place) byId('place').selectedIndex = place === 'before' ? 1 : 0;
    if (place) byId('palette-search').focus();
    else revealSide();
    if (marks.lines) scrollToLines(...marks.lines);
  });
}

// Events

on('input', '#source', () => (recordStep(true), textChanged()));
source.addEventListener('scroll', () => (byId('gutter').scrollTop = source.scrollTop));
on('click', '#source', () => refreshSoon(true));
on('keyup', '#source', (_, event) => /^(Arrow(Up|Down)|Page|Home|End)/.test(event.key) && refreshSoon(true));
on('keydown', '#source', (_, event) => {
  if (event.key !== 'Enter' || event.isComposing || event.defaultPrevented) return;
  event.preventDefault();
  const line = source.value.slice(0, source.selectionStart).split('\n').at(-1);
  document.execCommand('insertText', false, `\n${line.match(/^ *(- )?/)[0].replace('-', ' ')}${line.endsWith(':') ? '  ' : ''}`);
});
document.addEventListener('keydown', event => {
  const key = event.key.toLowerCase();
  const hasOwnUndo = event.target !== source && event.target.matches('input, textarea');
  if (!(event.ctrlKey || event.metaKey) || !['z', 'y'].includes(key) || hasOwnUndo) return;
  event.preventDefault();
  if (key === 'z' && !event.shiftKey) travel('undo', 'redo');
  else travel('redo', 'undo');
});
on('click', '#undo', () => enqueue(() => travel('undo', 'redo')));
on('click', '#redo', () => enqueue(() => travel('redo', 'undo')));
on('click', '#discard', () => enqueue(() => (showText(original), recordStep(false), byId('outcome').replaceChildren(), textChanged())));

on('click', '[data-line]', ({ dataset }) => {
  const above = source.value.split('\n').slice(0, dataset.line - 1);
  const offset = above.reduce((sum, line) => sum + line.length + 1, dataset.column - 1);
  source.focus();
  source.setSelectionRange(offset, offset);
  scrollToLines(Number(dataset.line), Number(dataset.line));
  refreshSoon(true);
});
// The links of the graph select a task or toggle a group. The node reads the groups from the address of a request.
window.fleet.stay = link => {
  const address = new URL(link, location);
  const task = address.searchParams.get('task');
  address.searchParams.delete('task');
  state.address = address.href;
  return task ? select(task) : enqueue(exchange);
};
on('click', '[data-select]', button => select(button.dataset.select));
on('keydown', '.graph [role=button]', (card, event) => {
  if (!['Enter', ' '].includes(event.key)) return;
  event.preventDefault();
  card.dispatchEvent(new MouseEvent('click', { bubbles: true }));
});
on('click', '.graph .place', ({ dataset }) => select(dataset.before ?? dataset.after, dataset.before ? 'before' : 'after'));

on('click', '[data-open]', button => {
  openTab(button.dataset.open);
  byId(button.closest('.graph') ? 'palette-search' : `tab-${state.tab}`).focus();
  enqueue(exchange);
});
on('keydown', '[role=tab]', (tab, event) => {
  ({ ArrowLeft: tab.previousElementSibling, ArrowRight: tab.nextElementSibling })[event.key]?.click();
});

// Controls or rows with input since they were last sent.
const touched = new WeakSet();

function send(unit) {
  touched.delete(unit);
  const [selection, values] = [selections, valuesOf(unit)];
  enqueue(() => {
    if (selection !== selections) throw new Error('The selection changed during the edit. Repeat the edit.');
    // An earlier edit may have given the row its name.
    const { command: name, field, key } = unit.dataset;
    const command = 'cells' in unit.dataset ? { do: 'row', field, key, cells: values } : { do: name ?? 'field', field, value: values[0] };
    if (!['move', 'template', 'pollSource'].includes(name)) return exchange({ command, control: unit });
    unsent.delete(unit);
    requireApplied();
    return exchange({ command });
  });
}

// A comparison is sent when it has both values, or when the focus leaves its rows.
const isHalfFilled = unit => [...unit.querySelectorAll('.cells')].some(row => [...row.querySelectorAll('input')].filter(cell => cell.value).length === 1);
on('input', CONTROLS, control => {
  unsent.set(unitOf(control), '');
  touched.add(unitOf(control));
});
on('change', CONTROLS, control => ('whole' in unitOf(control).dataset && isHalfFilled(unitOf(control))) || send(unitOf(control)));
// A browser reports no change if a field is left with the text that it had before.
on('focusout', `${CONTROLS}, [data-cells]`, (control, event) => {
  const unit = unitOf(control);
  if (unit.contains(event.relatedTarget) || !touched.has(unit) || !unsent.has(unit)) return;

  if (cellsOf(unit).every(cell => cell.value === appliedValue(cell))) unsent.delete(unit);
  else send(unit);
});
on('click', '[data-clear]', button => {
  for (const cell of button.parentNode.querySelectorAll('input')) cell.value = '';
  send(unitOf(button));
});
// Leaving a row has sent it, and the response ends with an empty one.
on('click', '[data-add-row]', button => {
  const { id } = button.closest('.field');
  enqueue(() => [...byId(id).querySelectorAll('.cells input')].at(-1).focus());
});
on('input', '#input, #samples, #expression', () => (save(), refreshSoon()));
on('change', '#data', ({ value }) => {
  enqueue(() => (value === 'dry-run' ? exchange({ command: { do: 'dryRun' } }) : ((state.data = value), exchange())));
});
on('click', '[data-insert]', ({ dataset }) => {
  enqueue(async () => {
    requireApplied();
    if (!(await exchange({ command: { do: 'insert', word: dataset.insert, target: JSON.parse(byId('place').value) } }))) return;
    openTab('task');
    clearSearch();
    const first = [...form.querySelectorAll('textarea')].find(area => area.value.includes('example.invalid')) ?? byId('task-name');
    first?.select();
    first?.focus();
  });
});

// A double click must not start two jobs or delete two tasks.
const pressed = new Set();

function press(button, work) {
  if (pressed.has(button)) return;
  pressed.add(button);
  enqueue(work).then(() => pressed.delete(button));
}

function revealOutcome() {
  byId('outcome').scrollIntoView({ block: 'nearest' });
  byId('confirm-deploy')?.focus();
}

on('click', '[data-do]', (button, event) => {
  const name = button.dataset.do;
  if (event.detail > 1 && !['up', 'down'].includes(name)) return;
  press(button, async () => {
    if (name !== 'delete') requireApplied();
    if (['dryRun', 'run'].includes(name)) openTab('test');
    await exchange({ command: { do: name, value: button.dataset.value } });
    if (byId('outcome').hasChildNodes()) revealOutcome();
    else if (['dryRun', 'run'].includes(name)) revealSide();
    if (name === 'delete') byId('tab-task').focus();
  });
});
on('click', '[data-deploy-as]', button => {
  const commands = [{ do: 'version', value: button.dataset.deployAs }, { do: 'deploy' }];
  press(button, async () => (requireApplied(), await exchange({ command: commands[0] })) && exchange({ command: commands[1] }).then(revealOutcome));
});
on('click', '#confirm-deploy', button => press(button, () => {
  requireApplied();
  const plan = byId('plan');
  const consent = plan && { fingerprint: plan.dataset.fingerprint, updates: [...plan.querySelectorAll(':checked')].map(box => box.value) };
  return exchange({ command: { do: 'deploy', consent } });
}));
on('click', '[data-close-outcome]', () => (byId('outcome').replaceChildren(), byId('deploy').focus()));
on('click', '[data-start]', button => press(button, () => {
  requireApplied();
  openTab('task');
  clearSearch();
  return exchange({ command: { do: 'start', value: button.dataset.start } });
}));
on('click', '#store-account', button => press(button, async () => {
  const inputs = [...byId('new-account').querySelectorAll('input')];
  const account = Object.fromEntries(inputs.map(input => [input.name, input.value]));
  if (!(await exchange({ command: { do: 'storeAccount', ...account } }))) return revealOutcome();
  for (const input of inputs) input.value = '';
  byId('new-account').open = false;
  return exchange({ command: { do: 'field', field: byId('start-account').dataset.field, value: account.name } });
}));
document.addEventListener('fleet:refresh', event => enqueue(exchange).then(event.detail));
document.addEventListener('fleet:refused', event => window.fleet.toast(event.detail));
byId('inspector').addEventListener('toggle', () => dispatchEvent(new Event('resize')));
// The draft lacks the text of a field that was not left yet.
addEventListener('beforeunload', event => unsent.size && event.preventDefault());
document.addEventListener('visibilitychange', () => document.hidden || enqueue(exchange));

// Start

const draft = loadDraft();
if (Object.keys(draft).length) lastDraft = JSON.stringify(draft);
for (const id of ['input', 'samples']) byId(id).value = draft[id] ?? byId(id).defaultValue;
if (draft.source !== undefined) {
  source.value = draft.source;
  recordStep(false);
  // A draft with a syntax error has no graph of its own.
  if (draft.drawn !== draft.source) enqueue(() => exchange({ text: draft.drawn }));
}
if (draft.source !== undefined && draft.original !== original) {
  const textContent = 'Your draft began from another version of this workflow. Check "Changes" before you deploy, or discard the draft.';
  byId('outcome').append(Object.assign(document.createElement('div'), { className: 'notice waiting', textContent }));
}
openTab('task');
drawGutter();
enqueue(exchange).then(() => marks.lines && scrollToLines(...marks.lines));
