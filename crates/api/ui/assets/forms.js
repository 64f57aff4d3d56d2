// Forms: a dialog stays open after an error, and the times of a schedule have presets and a preview.

/**
 * The element `selector` of the page in `response`.
 * @param {Response} response
 * @param {string} selector
 */
async function partOf(response, selector) {
  return new DOMParser().parseFromString(await response.text(), 'text/html').querySelector(selector);
}

/**
 * Posts `form`, and shows the form or the result that comes back in its place.
 * @param {HTMLFormElement} form
 * @param {FormData} fields
 */
async function postInPlace(form, fields) {
  if (form.ariaBusy) return;
  form.ariaBusy = 'true';
  const body = new URLSearchParams([...fields].map(([name, value]) => [name, String(value)]));
  const response = await fetch(form.getAttribute('action') ?? '', { method: 'POST', body }).catch(() => null);
  if (response?.redirected) {
    // A page with unsaved work cancels the event, and stays.
    if (form.dispatchEvent(new Event('fleet:done', { bubbles: true, cancelable: true }))) location.assign(response.url);
    return;
  }
  const fresh = response && (await partOf(response, '.ask, #content > [role=alert]'));
  if (!fresh?.matches('.ask')) {
    const textContent = 'The node did not respond. Check whether the change was made before you repeat it.';
    form.querySelector('h1')?.after(fresh ?? Object.assign(document.createElement('p'), { className: 'refusal', role: 'alert', textContent }));
    form.ariaBusy = null;
    return;
  }
  const focused = document.activeElement?.id;
  form.replaceWith(fresh);
  document.dispatchEvent(new Event('fleet:asked'));
  const next = fresh.querySelector('[aria-invalid]') ?? (focused && document.getElementById(focused)) ?? null;
  /** @type {HTMLElement | null} */ (next || fresh.querySelector('button, a'))?.focus();
  /** @type {HTMLFormElement | null} */ (fresh.querySelector('form[data-continue]'))?.requestSubmit();
}

document.addEventListener('submit', event => {
  const form = event.target;
  if (!(form instanceof HTMLFormElement) || !form.matches('dialog form.ask')) return;
  event.preventDefault();
  postInPlace(form, new FormData(form, event.submitter));
}, { capture: true });

/** @param {Element} picker */
function controlsOf(picker) {
  return {
    preset: /** @type {HTMLSelectElement} */ (picker.querySelector('[data-preset]')),
    time: /** @type {HTMLInputElement} */ (picker.querySelector('[data-time]')),
    cron: /** @type {HTMLInputElement} */ (picker.querySelector(':scope > input')),
    zone: /** @type {HTMLSelectElement | null} */ (picker.closest('form, #task-form')?.querySelector('[data-zone]')),
    output: /** @type {HTMLOutputElement} */ (picker.querySelector('output')),
  };
}

/** The latest preview, by its query. */
let preview = { query: '', text: Promise.resolve('') };

/**
 * Shows the preset and the next times of the expression in `picker`.
 * @param {Element} picker
 */
async function showTimes(picker) {
  const { preset, time, cron, zone, output } = controlsOf(picker);
  const text = cron.value.trim();
  const [, minute, hour, days] = text.match(/^(\d\d?) (\d\d?) (.*)$/) ?? [];
  const pattern = days ? `M H ${days}` : text;
  preset.value = [...preset.options].some(option => option.value === pattern) ? pattern : 'other';
  time.hidden = !preset.value.startsWith('M');
  if (days && document.activeElement !== time) time.value = `${hour.padStart(2, '0')}:${minute.padStart(2, '0')}`;
  const query = text && String(new URLSearchParams({ cron: text, zone: zone?.value ?? '' }));
  if (query !== preview.query) {
    const address = document.querySelector('#finder form')?.getAttribute('action')?.replace(/search$/, 'times');
    const read = async () => (await partOf(await fetch(`${address}?${query}`), '#times'))?.textContent ?? '';
    preview = { query, text: query ? read().catch(() => 'The next times are not available.') : Promise.resolve('') };
  }
  const next = await preview.text;
  if (preview.query === query) output.textContent = next;
}

const showAllTimes = () => document.querySelectorAll('.picker').forEach(showTimes);

document.addEventListener('input', ({ target }) => {
  if (target instanceof Element && target.matches('.picker > input, [data-zone]')) showAllTimes();
});
document.addEventListener('change', ({ target }) => {
  if (!(target instanceof Element)) return;
  const form = target.closest('form[data-follows-workflow]');
  if (form instanceof HTMLFormElement && target.matches('select[name="/workflow"]')) {
    const fields = new FormData(form);
    fields.set('preview', 'true');
    postInPlace(form, fields);
  }
  const picker = target.closest('.presets')?.parentElement;
  if (!picker) return;
  const { preset, time, cron } = controlsOf(picker);
  if (preset.value === 'other') return cron.focus();
  const [hour, minute] = (time.value || '08:00').split(':').map(Number);
  cron.value = preset.value.replace('M H', `${minute} ${hour}`);
  for (const type of ['input', 'change']) cron.dispatchEvent(new Event(type, { bubbles: true }));
});

// A form for a new object begins with the browser's time zone. One that the node has sent back keeps the visitor's choice.
function prepareForms() {
  const own = Intl.DateTimeFormat().resolvedOptions().timeZone;
  for (const zone of /** @type {NodeListOf<HTMLSelectElement>} */ (document.querySelectorAll('form[data-new] [data-zone]'))) {
    if (zone.value) continue;
    if (![...zone.options].some(option => option.value === own)) zone.add(new Option(own, own));
    zone.value = own;
  }
  showAllTimes();
}

document.addEventListener('fleet:asked', prepareForms);
document.addEventListener('fleet:updated', showAllTimes);
prepareForms();
