// Picking in the designer: a task from the palette, a value or a list from the data, a new connection or secret, and an example.

const paletteSearch = /** @type {HTMLInputElement} */ (document.querySelector('#palette-search'));

/**
 * @param {string} text
 * @returns {string[]}
 */
const wordsOf = text => text.toLowerCase().match(/[\p{L}\p{N}]+/gu) ?? [];

// Each searched word must begin a word of the entry. If a synonym is exactly the search, the entries without it are hidden.
paletteSearch.addEventListener('input', () => {
  const wanted = wordsOf(paletteSearch.value);
  const entries = [.../** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('#palette button'))];
  /** @param {HTMLElement} entry */
  const isMeant = entry => wanted.length === 1 && wordsOf(`${entry.dataset.words} ${entry.dataset.insert}`).includes(wanted[0]);
  const hasMeant = entries.some(isMeant);
  for (const entry of entries) {
    const words = wordsOf(`${entry.textContent} ${entry.dataset.words ?? ''} ${entry.dataset.group ?? ''} ${entry.textContent?.replace(/[A-Z]/g, ' $&')}`);
    entry.hidden = hasMeant ? !isMeant(entry) : !wanted.every(part => words.some(word => word.startsWith(part)));
  }
  for (const group of document.querySelectorAll('#palette .task-group')) group.toggleAttribute('open', wanted.length > 0);
  // During a search, Tab leads from task to task.
  for (const title of document.querySelectorAll('#palette summary')) title.setAttribute('tabindex', wanted.length ? '-1' : '0');
  document.querySelector('#no-entry')?.toggleAttribute('hidden', entries.some(entry => !entry.hidden));
});

paletteSearch.addEventListener('keydown', event => {
  if (event.key !== 'Enter' || !paletteSearch.value) return;
  /** @type {HTMLElement | null} */ (document.querySelector('#palette button:not([hidden])'))?.click();
});

/** The field that had the focus last. @type {HTMLInputElement | HTMLTextAreaElement | null} */
let lastField = null;

document.addEventListener('focusin', ({ target }) => {
  const isField = target instanceof HTMLInputElement || target instanceof HTMLTextAreaElement;
  if (isField && !target.closest('.picks')) lastField = target.dataset.takes ? target : null;
});
document.addEventListener('fleet:other-task', () => (lastField = lastField?.closest('#task-form') ? null : lastField));

/** @param {Element} control */
function announceChange(control) {
  for (const type of ['input', 'change']) control.dispatchEvent(new Event(type, { bubbles: true }));
}

/**
 * Whether `button` stands for an object or a table.
 * @param {HTMLElement} button
 */
const hasMembers = button => Boolean(button.parentElement?.querySelector(':scope > :is(div, table)'));

/**
 * Whether the field is part of a mail or a chat message, which shows nothing for a missing value.
 * @param {string} pointer
 */
function isMessage(pointer) {
  const call = document.querySelector('#task-form [data-call]')?.getAttribute('data-call') ?? '';
  return /^(email|google|microsoft|slack|teams|telegram)\./.test(call) && /^\/with\/(text|html|subject|title|caption)$/.test(pointer);
}

const EMPTY_IF_MISSING = ' | nulls |= ""';
const FAIL_IF_EMPTY = ' | if IN(null, "") then error("a value is empty or missing") else . end';
/** An expression that is only a path, perhaps escaped. The group is the text before the place for a filter. */
const PLAIN_PATH = /(\$\{ *(?!\$secrets)[.$](?:[\w.]|\[(?:\d+|"(?:[^"\\]|\\.)*")\])*) *(?:\| *@(?:uri|html) *)?\}/g;

/**
 * The filter that fails with the name of a missing value. The name has no sign with a meaning in YAML, jq or an address.
 * @param {string} path
 */
function failIfMissing(path) {
  const name = path.replace(/\$(item|context|workflow\.input)(?=[.[])/, '').match(/[\p{L}\p{N}_-]+/gu)?.join(' ');
  return ` | nulls |= error("${name ? `the value of ${name}` : 'the input'} is missing")`;
}

/**
 * Whether the last line of `yaml` belongs to a text that `|` or `>` has begun.
 * @param {string} yaml
 */
function endsInBlockText(yaml) {
  let keyColumn = Infinity;
  let isInside = false;
  for (const line of yaml.split('\n').filter(text => text.trim())) {
    isInside = line.search(/\S/) > keyColumn;
    if (!isInside) keyColumn = line.match(/^( *(?:- +)*)(?:[^\s#].*: +|- +|^)[|>][-+\d]* *(?:#.*)?$/)?.[1].length ?? Infinity;
  }
  return isInside;
}

/**
 * Where the expression `match` stands: whether it is a whole value, which keeps its type, and in which quotes of YAML.
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @param {RegExpExecArray} match
 * @returns {{isAlone: boolean, quote?: string}}
 */
function placeOfExpression(field, match) {
  const isFlow = /^[[{"]/.test(field.value);
  const isYaml = isFlow || (field instanceof HTMLTextAreaElement && (field.closest('.as-text') || field.value.startsWith('- ')));
  if (!isYaml || field.value.startsWith('${')) return { isAlone: match[0] === field.value.trim() };
  if (endsInBlockText(field.value.slice(0, match.index + 1))) return { isAlone: false };

  const before = field.value.slice(0, match.index).split('\n').at(-1) ?? '';
  const after = field.value.slice(match.index + match[0].length).split('\n')[0].trim();
  const quoted = before.match(/(?:^|[:,[{-]) *("(?:[^"\\]|\\.)*|'(?:[^']|'')*)$/)?.[1];
  if (quoted) return { isAlone: quoted.length === 1 && (!after || after[0] === quoted), quote: quoted[0] };
  if (isFlow) return { isAlone: /[:,[] *$/.test(before) && /^[,}\]]/.test(after) };
  return { isAlone: !after && /^ *(- +|[^:]+: +)$/.test(before) };
}

/**
 * The filter that keeps the word "null" out of a text. Without one of its parts, a name would mean another file, recipient or row.
 * @param {HTMLInputElement | HTMLTextAreaElement} field
 * @param {RegExpExecArray} match of `PLAIN_PATH` in the field
 */
function filterForMissing(field, match) {
  const pointer = field.closest('[data-field]')?.getAttribute('data-field') ?? '';
  if (!pointer) return '';
  if (/\/(text|html|subject|title|caption|description|detail|message|prompt|system)$/.test(pointer)) {
    return match[0] === field.value.trim() && !isMessage(pointer) ? '' : EMPTY_IF_MISSING;
  }

  const { isAlone, quote } = placeOfExpression(field, match);
  if (isAlone && !/\/(endpoint|uri|url|query)$/.test(pointer)) return '';

  let filter = failIfMissing(match[1]);
  if (/\/(path|from|to|cc|bcc|saveTo|folder|key|name|sheet|channel|selector|attachments|parameters)$/.test(pointer)) filter = FAIL_IF_EMPTY;
  if (/\/(content|value|rows|cells|show|values)$/.test(pointer)) filter = EMPTY_IF_MISSING;
  return quote === '"' ? filter.replaceAll('"', '\\"') : filter;
}

/** The fields with a path that has no filter yet, because the caret was in it. @type {WeakSet<Element>} */
const unguardedFields = new WeakSet();

// Each plain path in an edited text gets the filter, at the latest when the text is applied. A deletion adds none, so that a filter
// can be removed.
for (const type of ['input', 'change', 'focusout']) {
  document.addEventListener(type, event => {
    const field = event.target;
    if (!(field instanceof HTMLInputElement || field instanceof HTMLTextAreaElement) || field.dataset.takes !== 'text') return;
    if (event instanceof InputEvent && /^(delete|history)/.test(event.inputType)) return;
    if (type !== 'input' && !unguardedFields.has(field)) return;

    unguardedFields.delete(field);
    for (const match of [...field.value.matchAll(PLAIN_PATH)].reverse()) {
      const filter = filterForMissing(field, match);
      const end = match.index + match[1].length;
      const caret = field.selectionStart ?? 0;
      const isBeingTyped = type === 'input' && caret > match.index && caret < match.index + match[0].length;
      if (isBeingTyped) unguardedFields.add(field);
      else if (filter) field.setRangeText(filter, end, end, 'preserve');
    }
  }, { capture: true });
}

/**
 * The expression that `button` inserts. A list takes the form that suits the field, and data never becomes markup in HTML.
 * @param {HTMLElement} button
 * @param {string} pointer of the field
 */
function pickedExpression(button, pointer) {
  const { path = '.', as: form } = button.dataset;
  const isHtml = pointer.endsWith('/with/html');
  const isRows = pointer.endsWith('/with/rows');
  if (!form && !(isRows && hasMembers(button))) return isHtml ? `${path}${EMPTY_IF_MISSING} | @html` : path;

  const boxes = [.../** @type {NodeListOf<HTMLInputElement>} */ (button.parentElement?.querySelectorAll(':scope > table input') ?? [])];
  // The unchecked columns are named, because a later job may have columns that the sample lacks.
  const omitted = boxes.filter(box => !box.checked).map(box => `.[${JSON.stringify(box.value)}]`);
  const list = omitted.length ? `${path} | as_rows | map(del(${omitted.join(', ')}))` : path;
  if (form === 'lines') return `${list} | as_lines${isHtml ? ' | @html | gsub("\\n"; "<br>")' : ''}`;
  return `${list} | ${isHtml ? 'as_html_table' : isRows ? 'as_rows' : 'as_table'}`;
}

/**
 * The field that receives the value of `button`. An object or a table that is picked for the first cell of a sheet means whole rows.
 * @param {HTMLElement} button
 */
function receivingField(button) {
  if (!lastField?.checkVisibility()) return /** @type {HTMLInputElement} */ (document.querySelector('#expression'));
  const rows = lastField.closest('[data-field$="/with/rows"]')?.closest('.field')?.querySelector('textarea');
  const isWhole = button.dataset.as ? button.dataset.as === 'table' : hasMembers(button);
  return isWhole && rows && !rows.value ? rows : lastField;
}

/** @param {HTMLElement} button */
function insertPicked(button) {
  const field = receivingField(button);
  if (field.dataset.refusesPicks) {
    document.dispatchEvent(new CustomEvent('fleet:refused', { detail: `Not inserted. ${field.dataset.refusesPicks}` }));
    return;
  }

  const start = field.selectionStart ?? 0;
  const isInside = /\$\{[^}]*$/.test(field.value.slice(0, start));
  const isBare = field.dataset.takes === 'expression' || isInside;
  // A path replaces a field's only path. Two paths in a row would be a third one.
  const isReplaced = isBare ? /^[.$][\w.[\]]*$/.test(field.value) : field.value === '${ . }';
  const pointer = field.dataset.field ?? '';
  // A value that begins an address has the server. A later one must not select another resource.
  const isInAddress = /\/(endpoint|uri|url)$/.test(pointer) && start > 0 && !isBare && !isReplaced;
  const expression = pickedExpression(button, pointer) + (isInAddress ? `${failIfMissing(button.dataset.path ?? '.')} | @uri` : '');

  const name = field.closest('.pair-cells')?.querySelector('input');
  if (name && !name.value) name.value = button.dataset.member ?? '';
  field.focus();
  if (isReplaced) field.select();
  field.setRangeText(isBare ? expression : `\${ ${expression} }`, field.selectionStart ?? 0, field.selectionEnd ?? 0, 'end');
  announceChange(field);
}

// The field keeps the focus, so that its half-written text is not applied.
document.addEventListener('mousedown', event => event.target instanceof HTMLElement && event.target.dataset.path && event.preventDefault());
document.addEventListener('click', ({ target }) => target instanceof HTMLElement && target.dataset.path && insertPicked(target));

// A comparison such as "is empty" has no second value. Its hidden cell is filled, because only a full row is sent at once.
document.addEventListener('change', ({ target }) => {
  if (!(target instanceof HTMLSelectElement) || !target.dataset.withoutValue) return;
  const cell = /** @type {HTMLInputElement} */ (target.nextElementSibling);
  const isUnused = target.dataset.withoutValue.split(' ').includes(target.value);
  if (isUnused !== cell.classList.contains('unused')) cell.value = isUnused ? '-' : '';
  cell.classList.toggle('unused', isUnused);
}, { capture: true });

/** The button of the form that has opened the dialog. @type {Element | null} */
let dialogButton = null;

document.addEventListener('click', ({ target }) => {
  if (target instanceof Element && target.matches('[data-dialog]')) dialogButton = target.closest('#task-form a');
});

// A new connection begins with the name that the task already uses.
document.addEventListener('focusin', ({ target }) => {
  const name = target instanceof Element && target.closest('dialog')?.querySelector('[name="/name"]');
  const chosen = dialogButton?.closest('.offer')?.querySelector('select')?.selectedOptions[0];
  if (name instanceof HTMLInputElement && chosen?.text.endsWith(' (missing)')) name.defaultValue ||= chosen.value;
});

// A new connection or secret is chosen in the list beside that button.
document.addEventListener('fleet:done', event => {
  const form = event.target;
  if (!dialogButton || !(form instanceof HTMLFormElement)) return;
  event.preventDefault();
  const name = String(new FormData(form).get('/name'));
  const list = dialogButton.closest('.offer')?.querySelector('select');
  form.closest('dialog')?.close();

  const choose = () => {
    const option = [...(list?.options ?? [])].find(({ text, value }) => text === name || value === name);
    if (!list || !option) return;
    list.value = option.value;
    announceChange(list);
  };
  document.dispatchEvent(new CustomEvent('fleet:refresh', { detail: choose }));
});

/**
 * The value of one field of a form's example.
 * @param {HTMLInputElement} field
 * @returns {unknown}
 */
function exampleValue(field) {
  try {
    return field.dataset.type === 'string' ? field.value : JSON.parse(field.value);
  } catch {
    // The schema of the input reports the wrong type.
    return field.value;
  }
}

// The example under "Start" is another view of the input under "Test".
document.addEventListener('input', ({ target }) => {
  const example = target instanceof Element && target.closest('#start-example');
  if (!example) return;
  const members = [...example.querySelectorAll('input')].filter(field => field.value).map(field => [field.name, exampleValue(field)]);
  const input = /** @type {HTMLTextAreaElement} */ (document.querySelector('#input'));
  input.value = example.querySelector('textarea')?.value ?? (members.length ? JSON.stringify(Object.fromEntries(members), null, 2) : '');
  announceChange(input);
});
