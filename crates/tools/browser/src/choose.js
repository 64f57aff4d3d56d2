// Finds the one element that a selector names, or explains why there is none.
//
// Only elements that a user could not use give way to others: hidden ones, those behind a dialog, and those of a kind
// that the tool cannot operate. Several remaining matches are an error.

import { Problem, findMatches, findSimilar } from "./find.js";
import { is, isVisible } from "./script/dom.js";
import { TICKED_FIELD, ownLabelsOf } from "./script/labels.js";
import { isInDeclaredDialog, isReachable } from "./script/layers.js";
import { mentionOf } from "./script/names.js";

/** @typedef {{name?: object, label?: object, text?: object, index: number | null}} Step */
/** @typedef {{steps: Step[], description: string}} Selector */

const MENTIONS_MAX = 5;

/** @type {(selector: Selector) => boolean} */
const isByName = ({ steps }) => steps.slice(-1).some(({ name, label }) => name || label);

/**
 * Pages often hide a checkbox or a file field, and style its label.
 * @type {(element: Element) => boolean}
 */
export const isShown = (element) =>
  isVisible(element) || (is(element, `${TICKED_FIELD}, input[type=file]`) && ownLabelsOf(element).some(isVisible));

/**
 * The elements that pass a test, or all if none does.
 * @type {(elements: Element[], test: (element: Element) => boolean) => Element[]}
 */
export function preferring(elements, test) {
  const passing = elements.length > 1 ? elements.filter(test) : [];
  return passing.length ? passing : elements;
}

/** @type {(elements: Element[]) => string} */
function listOf(elements) {
  const rest = elements.length > MENTIONS_MAX ? ` and ${elements.length - MENTIONS_MAX} more` : "";
  return elements.slice(0, MENTIONS_MAX).map(mentionOf).join(", ") + rest;
}

/** @type {(elements: Element[], subject: string) => Problem} */
export function ambiguity(elements, subject) {
  const advice = "narrow the selector, or choose one with `index` or `>> nth=0`";
  return new Problem("ambiguous", `${elements.length} elements match ${subject}: ${listOf(elements)}; ${advice}`);
}

/** @type {(selector: Selector) => Problem} */
export function absence(selector) {
  /** @type {(elements: Element[], advice: string) => string} */
  const hintAt = (elements, advice) => (elements.length ? ` (similar: ${listOf(elements)}; ${advice})` : "");
  const outside = () => findMatches(selector, { keepsOuter: true }).elements.filter(isVisible);
  const hint =
    hintAt(findSimilar(selector), "give the whole text, or a regular expression such as `text=/part/i` in `selector`") ||
    hintAt(outside(), "only the innermost element with the text is searched, so name the record, as in `.card:has-text()`");
  return new Problem("missing", `no element matches ${selector.description}${hint}`);
}

/**
 * The matches that a user could mean, and whether a dialog hides others.
 * @type {(selector: Selector, isAction: boolean) => {elements: Element[], hasHiddenTwin: boolean}}
 */
export function choose(selector, isAction) {
  // Text behind a dialog can still be read, so a banner about cookies does not replace the heading of its page.
  const inFront = (/** @type {Element[]} */ all) =>
    isAction || isByName(selector) ? preferring(preferring(all, isReachable), isInDeclaredDialog) : all;
  const { elements, containers } = findMatches(selector);
  const rivals = containers.map((all) => inFront(preferring(all, isVisible))).find((all) => all.length > 1);
  if (rivals && elements.length) throw ambiguity(rivals, `the container in ${selector.description}`);

  const visible = preferring(elements, isByName(selector) ? isShown : isVisible);
  const usable = inFront(visible);
  return { elements: usable, hasHiddenTwin: usable.length < visible.length };
}
