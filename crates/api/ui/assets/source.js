// The source in the designer: colors, problems at their place, indentation and completion.
// The text area stays the editor. A layer behind it has the same text in colors.

/** A longer text stays plain, because coloring it would delay typing. */
const COLORED_MAX = 60000;
const OFFERS_MAX = 8;
/** A comment, a key, an expression, a string and a literal. */
const TOKEN = /((?<=^|\s)#.*)|((?<=^[\s-]*|[{,]\s*)(?:"[^"]*"|[\w$./-]+)(?=:(?:\s|$)))|(\$\{.*?\})|((?<!\w)(?:"[^"$]*"|'[^'$]*'))|((?<=[:,[-]\s*)(?:-?\d+(?:\.\d+)?|true|false|null)(?=\s*(?:[,}\]]|$)))/g;
const KINDS = ['comment', 'key', 'expression', 'string', 'literal'];

const area = /** @type {HTMLTextAreaElement} */ (document.querySelector('#source'));
const colors = /** @type {HTMLElement} */ (document.querySelector('#colors'));
const offers = /** @type {HTMLElement} */ (document.querySelector('#offers'));

/**
 * @param {string} className
 * @param {string} textContent
 */
const span = (className, textContent) => Object.assign(document.createElement('span'), { className, textContent });

/**
 * @param {string} line
 * @returns {(string | HTMLElement)[]}
 */
function colored(line) {
  const parts = [];
  let end = 0;
  for (const match of line.length < 1000 ? line.matchAll(TOKEN) : []) {
    parts.push(line.slice(end, match.index), span(KINDS[match.slice(1).findIndex(Boolean)], match[0]));
    end = match.index + match[0].length;
  }
  return [...parts, line.slice(end)];
}

/**
 * `line` with the `problem` underlined, and its message after it.
 * @param {string} line
 * @param {DOMStringMap} problem
 */
function marked(line, { column, tone, message }) {
  const at = Math.min(Number(column) - 1, Math.max(0, line.length - 1));
  return [...colored(line.slice(0, at)), span(`mistake ${tone}`, line.slice(at)), span(`remark ${tone}`, message ?? '')];
}

/** @param {boolean} hasProblems Whether the listed problems are those of this text. */
function paint(hasProblems) {
  const isPlain = area.value.length > COLORED_MAX;
  area.classList.toggle('colored', !isPlain);
  const listed = /** @type {NodeListOf<HTMLElement>} */ (document.querySelectorAll('#problems [data-tone]:not([data-tone=pending])'));
  const problems = new Map([...(hasProblems ? listed : [])].reverse().map(({ dataset }) => [Number(dataset.line), dataset]));
  const text = document.createDocumentFragment();
  for (const [index, line] of (isPlain ? [] : area.value.split('\n')).entries()) {
    const problem = problems.get(index + 1);
    text.append(...(problem ? marked(line, problem) : colored(line)), '\n');
  }
  colors.replaceChildren(text);
  follow();
}

function follow() {
  colors.style.translate = `${-area.scrollLeft}px ${-area.scrollTop}px`;
}

/** The text between the start of the cursor's line and the cursor. */
const lineStart = () => area.value.slice(area.value.lastIndexOf('\n', area.selectionStart - 1) + 1, area.selectionStart);

/** @returns {[string, string[]]} The word before the cursor, and the words that it may become. */
function candidates() {
  const { keys = [], calls = [], paths = [] } = JSON.parse(document.querySelector('#words')?.textContent || '{}');
  const before = lineStart();
  const [key, call, path] = [/^[\s-]*(\w+)$/, /\bcall: ([\w.]*)$/, /[\s({[]([.$][\w.]*)$/].map(pattern => before.match(pattern)?.[1]);
  if (key !== undefined) return [key, keys.map((/** @type {string} */ word) => `${word}: `)];
  return call !== undefined ? [call, calls] : [path ?? '', path ? paths : []];
}

function offer() {
  const [typed, words] = candidates();
  const fitting = words.filter(word => word.startsWith(typed) && word !== typed).slice(0, OFFERS_MAX);
  offers.replaceChildren(...fitting.map((word, at) => Object.assign(span('', word), { role: 'option', ariaSelected: String(at === 0) })));
  offers.hidden = !fitting.length;
  const row = area.value.slice(0, area.selectionStart).split('\n').length;
  const top = row * parseFloat(getComputedStyle(area).lineHeight) + 8 - area.scrollTop;
  offers.style.top = `${top + offers.offsetHeight > area.clientHeight ? Math.max(0, top - offers.offsetHeight - 20) : top}px`;
  offers.style.left = `calc(${lineStart().length - typed.length}ch + ${2 - area.scrollLeft}px)`;
}

/** @param {Element} option */
function accept(option) {
  document.execCommand('insertText', false, option.textContent?.slice(candidates()[0].length));
  offers.hidden = true;
}

/** @param {boolean} isBack Whether the selected lines move to the left. */
function indent(isBack) {
  const [start, end] = [area.selectionStart, area.selectionEnd];
  if (start === end && !isBack) return void document.execCommand('insertText', false, '  ');
  const first = start - lineStart().length;
  const lineEnd = area.value.indexOf('\n', Math.max(start, end - 1));
  const last = lineEnd < 0 ? area.value.length : lineEnd;
  const lines = area.value.slice(first, last).replace(isBack ? /^ {1,2}/gm : /^(?=.)/gm, isBack ? '' : '  ');
  area.setRangeText(lines, first, last, start === end ? 'end' : 'select');
  area.dispatchEvent(new Event('input', { bubbles: true }));
}

/** Whether the last key was Escape, after which Tab leaves the source. */
let isLeaving = false;
let frame = 0;

area.addEventListener('keydown', event => {
  const chosen = offers.hidden ? null : offers.querySelector('[aria-selected=true]');
  const next = event.key === 'ArrowDown' ? chosen?.nextElementSibling : chosen?.previousElementSibling;
  const leaves = isLeaving;
  if (event.key !== 'Shift') isLeaving = event.key === 'Escape';
  if (chosen && event.key === 'Tab' && !event.shiftKey) accept(chosen);
  else if (chosen && next && ['ArrowDown', 'ArrowUp'].includes(event.key)) [chosen.ariaSelected, next.ariaSelected] = ['false', 'true'];
  else if (event.key === 'Tab' && !leaves) indent(event.shiftKey);
  else if (event.key === ' ' && event.ctrlKey) offer();
  else return void (offers.hidden = true);
  event.preventDefault();
});
area.addEventListener('input', event => {
  cancelAnimationFrame(frame);
  frame = requestAnimationFrame(() => paint(false));
  if (event instanceof InputEvent && event.data?.length === 1) offer();
});
offers.addEventListener('mousedown', event => {
  event.preventDefault();
  if (event.target instanceof HTMLSpanElement) accept(event.target);
});
for (const type of ['blur', 'click']) area.addEventListener(type, () => (offers.hidden = true));
area.addEventListener('scroll', follow);
area.addEventListener('fleet:redraw', () => paint(false));
document.addEventListener('fleet:updated', () => paint(true));
paint(true);
