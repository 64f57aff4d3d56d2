// Recognizes how pages show that a table is not whole: rows that are still loading, and links to other pages.

import { is, lineageOf } from "../script/dom.js";
import { nameOf } from "../script/names.js";
import { normalized } from "../script/text.js";
import { ROW, TABLE } from "./parts.js";

/** @typedef {import("./view.js").View} View */
/** @typedef {import("./view.js").Line} Line */
/** @typedef {{left: number, top: number, right: number, bottom: number}} Box */

const LOADING_WORDS = [
  "loading|fetching|searching|processing|updating|please wait|one moment",
  "laden|lade|lädt|wird geladen|werden geladen|bitte warten|bezig met laden",
  "chargement|cargando|carregando|a carregar|caricamento|ładowanie|načítání|laddar|indlæser|yükleniyor",
  "загрузка|завантаження|加载中|正在加载|読み込み中|로딩 중",
].join("|");
const FILLER_WORDS = "the|more|data|rows|records|results|items|table|daten|en cours|des données|datos|in corso";
/** "Loading", "Loading data" and "Loading your orders…", but not "Loading dock". */
const LOADING = new RegExp(
  `^(?:(?:${LOADING_WORDS}|${FILLER_WORDS})[ ,.…!]*)+$|(?:${LOADING_WORDS}).{0,40}(?:…|\\.\\.\\.)$`,
  "iu",
);
const LOADING_WORD = new RegExp(LOADING_WORDS, "iu");
const PROGRESS = "[role=progressbar]:not([aria-valuenow]), progress:not([value])";
const PLACEHOLDER = `${PROGRESS}, [class*=skeleton i], [class*=loading i], [class*=spinner i]`;

const CONTROL = "a[href], a[onclick], button, input:is([type=button], [type=submit]), [role=button], [role=link]";
const MORE = /^(?:load|show|view|see) (?:\d+ )?more(?: rows| results| items| entries)?\W*$|^mehr (?:laden|anzeigen)/i;
const NEXT = /^(?:go to )?(?:next|weiter|nächste|suivante?|siguiente|próxim[ao]|volgende)(?: page| seite)?\W*$|^[›»>→]$/i;
const PREVIOUS = /^\W*(?:go to )?(?:prev|previous|vorherige|précédente?|anterior|vorige)(?: page| seite)?$|^[‹«<←]$/i;
/** The most pixels between a table and a sign that belongs to it. */
const DISTANCE_MAX = 100;

/** @param {string} text */
const saysLoading = (text) => text.length < 80 && LOADING_WORD.test(text) && LOADING.test(text);

/** @param {Element} element */
function canBeSeen(element) {
  const { width, height } = element.getBoundingClientRect();
  return width > 1 && height > 1 && element.checkVisibility({ opacityProperty: true, visibilityProperty: true });
}

/**
 * Whether the page says that rows are loading. Signs outside of the viewport do not count: an endless table may
 * always end with one. Signs in a row with data do not count either, because they describe that row.
 * @param {View} view
 */
export function isLoading(view) {
  if (view.table.closest("[aria-busy=true]")) return true;
  const box = boxOf(view);
  const { start, end } = view.vertical;
  const bottom = view.vertical.isOwn ? box.bottom + DISTANCE_MAX : Math.min(box.bottom + DISTANCE_MAX, end);
  /** @param {Element} element */
  const isOnTable = (element) => {
    const own = element.getBoundingClientRect();
    const isScrolledAway = view.vertical.element.contains(element) && (own.top >= end || own.bottom <= start);
    const isOver = own.left < box.right && own.right > box.left && own.top < bottom && own.bottom > box.top;
    return isOver && !isScrolledAway && !element.contains(view.table) && !isInOtherTable(element, view);
  };
  // Pages also animate icons and decorations, but they center a spinner.
  const spinners = spinning().filter((element) => {
    const { left, right } = element.getBoundingClientRect();
    return Math.abs(left + right - box.left - box.right) / 2 < (box.right - box.left) / 10;
  });
  const signs = [...loadingSigns(view.table), ...spinners.filter((element) => !element.closest(ROW))];
  const [isSparse, lines] = [(view.head[0] ?? view.body[0])?.cells.length !== 1, view.visible];
  return (
    signs.some((sign) => isOnTable(sign) && canBeSeen(sign)) ||
    lines.some((line) => isPlaceholder(line, isSparse || view.body.length === 1))
  );
}

/** @type {(element: Element, view: View) => boolean} */
function isInOtherTable(element, view) {
  const table = element.closest(TABLE);
  return table !== null && !view.tables.some((own) => own.contains(table) || table.contains(own));
}

/** The elements with an endless animation. */
const spinning = () =>
  document
    .getAnimations()
    .filter(({ effect, playState }) => playState === "running" && effect?.getTiming().iterations === Infinity)
    .flatMap(({ effect }) => (effect instanceof KeyframeEffect && effect.target ? [effect.target] : []));

/**
 * The notices and progress bars of the document, without those in the rows of the table.
 * @param {Element} table
 */
function loadingSigns(table) {
  const walker = document.createTreeWalker(table.getRootNode(), NodeFilter.SHOW_ELEMENT | NodeFilter.SHOW_TEXT, (node) =>
    node instanceof Element && is(node, ROW) && table.contains(node) ? NodeFilter.FILTER_REJECT : NodeFilter.FILTER_ACCEPT,
  );
  const signs = [];
  for (let node = walker.nextNode(); node; node = walker.nextNode()) {
    if (node instanceof Element) {
      if (is(node, `${PROGRESS}, [aria-busy=true]`)) signs.push(node);
    } else if (node.parentElement && saysLoading(normalized(node.textContent))) {
      // A word such as "Processing" may also be an entry of a legend or a filter.
      if (!isStatus(normalized(node.textContent))) signs.push(node.parentElement);
    }
  }
  return signs;
}

/** @param {string} text */
const isStatus = (text) => /^(?:searching|processing|updating)$/i.test(text);

/**
 * Whether a line stands for rows that are loading.
 * @param {Line} line
 * @param {boolean} mayBeNotice Whether its text can be a notice, and not the value of the only column.
 */
function isPlaceholder(line, mayBeNotice) {
  if (line.rows.some((row) => is(row, "[aria-busy=true]"))) return true;
  if (!line.isBlank) {
    const texts = line.cells.map((cell) => cell.text).filter(Boolean);
    return mayBeNotice && texts.every((text) => saysLoading(text) && !isStatus(text));
  }
  const inside = (/** @type {Element} */ row) => [row, ...row.querySelectorAll(PLACEHOLDER)];
  return line.rows.some(
    (row) =>
      inside(row).some((one) => is(one, PLACEHOLDER) && canBeSeen(one)) || spinning().some((one) => row.contains(one)),
  );
}

/**
 * The part of the page that the table takes up.
 * @param {View} view
 * @returns {Box}
 */
function boxOf({ tables, table, vertical, horizontal }) {
  const boxes = [...tables.slice(0, -1), vertical.isOwn && vertical.element.contains(table) ? vertical.element : table];
  const [first, last] = [boxes[0], boxes[boxes.length - 1]].map((element) => element.getBoundingClientRect());
  const isClipped = horizontal.isOwn && horizontal.element.contains(table);
  const [left, right] = isClipped ? [horizontal.start, horizontal.end] : [last.left, last.right];
  return { left, right, top: first.top, bottom: last.bottom };
}

/**
 * Whether a usable control above or below the table leads to earlier rows, and whether one leads to later rows.
 * @param {View} view
 */
export function pagerOf(view) {
  const box = boxOf(view);
  const root = /** @type {ParentNode} */ (view.table.getRootNode());
  const tables = [...root.querySelectorAll(TABLE)].filter((one) => isInOtherTable(one, view) && canBeSeen(one));
  /** @type {(own: Box, other: Box) => number} */
  const distance = (own, other) => Math.max(own.top - other.bottom, other.top - own.bottom, 0);
  const controls = [...root.querySelectorAll(CONTROL)].filter((control) => {
    const [own, row] = [control.getBoundingClientRect(), control.closest(ROW)];
    if (row && view.table.contains(row) && row.children.length > 1 && !row.closest("tfoot")) return false;
    if (distance(own, box) > DISTANCE_MAX || !canBeSeen(control) || !isUsable(control)) return false;
    return !tables.some((table) => distance(own, table.getBoundingClientRect()) < distance(own, box));
  });
  /** @type {(relation: string, pattern: RegExp) => boolean} */
  const leads = (relation, pattern) =>
    controls.some((control) => {
      const names = [nameOf(control), control.getAttribute("title")].map(normalized);
      const isNamed = names.some((name) => pattern.test(name) && (/page/i.test(name) || isInPager(control, view)));
      return isNamed || is(control, `[rel~=${relation}]`);
    });
  const hasMore = controls.some((control) => MORE.test(normalized(nameOf(control))));
  return { hasPrevious: leads("prev", PREVIOUS), hasNext: hasMore || leads("next", NEXT) };
}

/**
 * "Next" is also a button of forms with several steps. A pager has links, page numbers, or a name that says so.
 * @type {(control: Element, view: View) => boolean}
 */
function isInPager(control, view) {
  const around = lineageOf(control).slice(0, 4);
  const own = around.filter((one) => !one.contains(view.table));
  return own.some((one) => is(one, "a, nav, [class*=pagin i], [class*=pager i]") || /\d/.test(one.textContent));
}

/**
 * Many sites mark a disabled link only with a class.
 * @param {Element} control
 */
export const isUsable = (control) =>
  !control.closest("[aria-disabled=true]") &&
  !is(control, ":disabled, .disabled, .disabled > *, [class$=-disabled], [class$=-disabled] > *");
