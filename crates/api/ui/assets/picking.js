// Picking in the designer: a task from the palette, and a path from the data.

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
    const words = wordsOf(`${entry.textContent} ${entry.dataset.words ?? ''} ${entry.textContent?.replace(/[A-Z]/g, ' $&')}`);
    entry.hidden = hasMeant ? !isMeant(entry) : !wanted.every(part => words.some(word => word.startsWith(part)));
  }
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
  if (isField) lastField = target.dataset.takes ? target : null;
});
document.addEventListener('fleet:other-task', () => (lastField = lastField?.closest('#task-form') ? null : lastField));

/** @param {Event} event */
const pathAt = ({ target }) => (target instanceof HTMLElement ? target.dataset.path : undefined);

// The field keeps the focus, so that its half-written text is not applied.
document.addEventListener('mousedown', event => pathAt(event) && event.preventDefault());
document.addEventListener('click', event => {
  const path = pathAt(event);
  if (!path) return;
  const field = lastField?.checkVisibility() ? lastField : /** @type {HTMLInputElement} */ (document.querySelector('#expression'));
  const [start, end] = [field.selectionStart ?? 0, field.selectionEnd ?? 0];
  const isBare = field.dataset.takes === 'expression' || /\$\{[^}]*$/.test(field.value.slice(0, start));
  // A path replaces a field's only path. Two paths in a row would be a third one.
  const isReplaced = isBare && /^[.$][\w.[\]]*$/.test(field.value);
  field.focus();
  field.setRangeText(isBare ? path : `\${ ${path} }`, isReplaced ? 0 : start, isReplaced ? field.value.length : end, 'end');
  for (const type of ['input', 'change']) field.dispatchEvent(new Event(type, { bubbles: true }));
});
