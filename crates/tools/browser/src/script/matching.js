// Whether a text matches a pattern. No match is better than another, so a page cannot offer a substitute for a missing element.

import { childrenOf, drawnNodesOf, drawnParentOf, is } from "./dom.js";
import { WITHOUT_TEXT, isDrawn, normalized, textOf, textsOf } from "./text.js";

/**
 * @typedef {object} Pattern It has one of these members. Each ignores spacing.
 * @property {string} [plain] A whole text, line or cell, in any case and with any marks around it.
 * @property {string} [whole] The whole text in the same case.
 * @property {string} [inner] Like `plain`, but it may also be the text of an inner element, or a text between such elements.
 * @property {[string, string]} [expression] A regular expression and its flags.
 * @property {string} [part] Any part. It only finds the similar elements that an error lists.
 */

export const ROW = "tr, li, [role=row], [role=listitem]";
/** Controls whose whole text tells what they do. "Delete" names no button "Delete all", whatever its layout is. */
export const COMMAND =
  "button, a[href], a[onclick], summary, option, [role=button], [role=link], [role^=menuitem], [role=tab], [role=option]";
export const CONTROL = `${COMMAND}, input, select, textarea, label, [onclick]`;
/** The marks of labels and of links to other pages, and those that end a sentence. Before a number, `<` and `>` are signs. */
const MARKS = /^(?:[ *:«»‹›←→]|[<>](?! ?[-−\p{Sc}]?\d))+|(?<![ *:<>«»‹›←→.…!])[ *:<>«»‹›←→.…!]+$/gu;

/** @type {(text: string) => string} */
export const folded = (text) => normalized(text).toLowerCase();

/**
 * The folded text without the marks around it. A text that consists of marks, such as `>>`, keeps them.
 * @type {(text: string) => string}
 */
export const unmarked = (text) => folded(text).replace(MARKS, "") || folded(text);

/**
 * The text itself, and each of its lines and cells.
 * @type {(text: string) => string[]}
 */
export const piecesOf = (text) => [text, ...text.split(/[\t\n]/)];

/** @type {(pattern: Pattern, text: string) => boolean} */
function matchesText({ plain, whole, expression, part }, text) {
  if (expression) return new RegExp(...expression).test(normalized(text));
  if (whole !== undefined) return normalized(text) === normalized(whole);

  const [own, wanted] = [folded(text), folded(plain ?? part ?? "")];
  if (!wanted || !own.includes(wanted)) return false;
  if (plain === undefined) return true;
  const core = unmarked(plain);
  return piecesOf(text).some((piece) => folded(piece).includes(wanted) && unmarked(piece) === core);
}

/** @type {(pattern: Pattern, texts: (string | null)[]) => boolean} */
export const matchesAny = (pattern, texts) => texts.some((text) => text !== null && matchesText(pattern, text));

/** @type {(pattern: Pattern, element: Element) => boolean} */
export function matchesContent(pattern, element) {
  if (is(element, WITHOUT_TEXT)) return false;
  if (pattern.inner === undefined) return matchesAny(pattern, textsOf(element));
  return matchesAny({ part: pattern.inner }, textsOf(element)) && hasPhrase(element, pattern.inner);
}

/**
 * Whether `plain` is a whole text in the element, as "Ann" is in `<li>Ann <button>Edit</button></li>`.
 * @type {(element: Element, plain: string) => boolean}
 */
function hasPhrase(element, plain) {
  if (matchesAny({ plain }, [...textsOf(element), ...runsOf(element)])) return true;
  /** @type {(outer: Element) => boolean} */
  const isIn = (outer) =>
    childrenOf(outer).some((child) => {
      const isHidden = !isDrawn(child) && isDrawn(element);
      if (isHidden || !matchesContent({ part: plain }, child)) return false;
      return isInPhrase(child) ? isIn(child) : hasPhrase(child, plain);
    });
  return isIn(element);
}

/**
 * Whether the element continues the text around it. Its color and its spacing do not set it apart.
 * @type {(element: Element) => boolean}
 */
function isSeamless(element) {
  const { display, cursor } = getComputedStyle(element);
  const hasOwnCursor = cursor !== getComputedStyle(drawnParentOf(element) ?? element).cursor;
  const isApart = is(element, `${CONTROL}, a, br, img, svg, sup, sub, [aria-hidden=true]`);
  return display === "inline" && !hasOwnCursor && !isApart;
}

/**
 * The text that adjoins the element in its line: before it with a `step` of -1, and after it with 1.
 * @type {(element: Element, step: number) => string}
 */
function adjoiningText(element, step) {
  const parent = drawnParentOf(element);
  if (!parent || !isSeamless(element)) return "";

  const nodes = drawnNodesOf(parent);
  for (let position = nodes.indexOf(element) + step; nodes[position]; position += step) {
    const node = nodes[position];
    if (node instanceof Element && !isSeamless(node)) return "";
    const text = node instanceof Element ? textOf(node) : node instanceof Text ? node.data : "";
    if (text.trim()) return text;
  }
  return adjoiningText(parent, step);
}

/**
 * Whether the element is only a part of a phrase, as in `Not <b>paid</b>` or `-<b>100</b>`. In `Status: <b>paid</b>`, it is not.
 * @type {(element: Element) => boolean}
 */
export function isInPhrase(element) {
  const before = adjoiningText(element, -1);
  const hasSign = /(?:[-−+]|[<>≤≥]\s*)$/.test(before) && /^\p{Sc}?\d/u.test(textOf(element));
  return (
    hasSign ||
    /[\p{L}\p{N}][-/.'’]?\s*$/u.test(before) ||
    /^(?:\s*|[-/.,])[\p{L}\p{N}]/u.test(adjoiningText(element, 1))
  );
}

/**
 * The texts between the children that are set apart.
 * @type {(element: Element) => string[]}
 */
function runsOf(element) {
  const runs = [""];
  for (const node of drawnNodesOf(element)) {
    if (node instanceof Element && !isSeamless(node)) runs.push("");
    else if (node instanceof Element || node instanceof Text) runs[runs.length - 1] += node.textContent;
  }
  return runs.map(normalized);
}
