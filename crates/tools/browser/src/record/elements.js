// What an element means to the recorder: the control behind a click, the menu around it, and the signs of a secret.

import { attribute, byCss, drawnParentOf, is, lineageOf } from "../script/dom.js";
import { labelsOf } from "../script/labels.js";
import { adjacentNameOf } from "../script/names.js";
import { CONTROL } from "../script/matching.js";
import { BUTTON_INPUT, textOf } from "../script/text.js";

export const NATIVE_BOX = "input:is([type=checkbox], [type=radio])";
/** Fields in which the arrow keys change the value. */
export const STEPPED =
  "select, input:is([type=radio], [type=number], [type=range], [type^=date], [type=time], [type=month], [type=week])";
const TYPED = `textarea, input:not(${NATIVE_BOX}, [type=file], [type=image], ${BUTTON_INPUT})`;
const CLICKABLE = `${CONTROL}, [role^=menuitem], [role=checkbox], [role=radio], [role=switch], [role=combobox]`;
/** The fewest fields for one character each that form a code. */
const CODE_BOXES_MIN = 4;

/** Fields that have hidden their text, and their names, because a page may replace a field to show its password. */
const maskedFields = new WeakSet();
const maskedNames = new Set();

/** @type {(element: Element) => boolean} */
export const isTyped = (element) => is(element, TYPED) || (element instanceof HTMLElement && element.isContentEditable);

/** @type {(element: Element) => Element | undefined} */
export function controlAround(element) {
  const lineage = lineageOf(element);
  const hasHand = (/** @type {Element | null} */ own) => own && getComputedStyle(own).cursor === "pointer";
  const editor = lineage.findLast((own) => own instanceof HTMLElement && own.isContentEditable);
  const control = editor ?? lineage.find((own) => is(own, CLICKABLE));
  return control ?? lineage.find((own) => hasHand(own) && !hasHand(drawnParentOf(own)));
}

/**
 * Whether a click in the middle of the element, where the tools click, would reach another control.
 * @type {(element: Element) => boolean}
 */
export function hasOtherMiddle(element) {
  const { left, top, width, height } = element.getBoundingClientRect();
  const root = /** @type {Document | ShadowRoot} */ (element.getRootNode());
  const middle = root.elementFromPoint(left + width / 2, top + height / 2);
  const control = middle && controlAround(middle);
  return Boolean(control && control !== element && lineageOf(control).includes(element));
}

/** @type {(owner: CSSStyleSheet | CSSRule) => CSSStyleRule[]} */
function rulesOf(owner) {
  try {
    const inner = "cssRules" in owner ? [...owner.cssRules] : [];
    return owner instanceof CSSStyleRule ? [owner] : inner.flatMap(rulesOf);
  } catch {
    // A page cannot read the style sheets of other sites.
    return [];
  }
}

/**
 * The ancestors that show the element only while the mouse is over them, the outermost first.
 * @type {(element: Element) => Element[]}
 */
export function hoveredAround(element) {
  const selectors = [...document.styleSheets]
    .flatMap(rulesOf)
    .filter(({ selectorText, style }) => /:hover[ >]/.test(selectorText) && (style.display || style.visibility))
    .flatMap(({ selectorText }) => selectorText.split(","))
    .filter((own) => /:hover[ >]/.test(own) && CSS.supports(`selector(${own})`));
  const lineage = lineageOf(element);
  const openers = selectors.flatMap((own) => {
    const opener = own.slice(0, own.lastIndexOf(":hover") + ":hover".length);
    const shown = CSS.supports(`selector(${opener})`) ? lineage.filter((part) => is(part, own)) : [];
    return shown.flatMap((part) => part.parentElement?.closest(opener) ?? []);
  });
  // The text of an opener includes its open menu, so its first child stands for it.
  const handleOf = (/** @type {Element} */ opener) =>
    opener.firstElementChild && !lineage.includes(opener.firstElementChild) ? opener.firstElementChild : opener;
  return lineage
    .filter((own) => openers.includes(own))
    .map(handleOf)
    .reverse();
}

/**
 * The fields that share a code with this one, or only the field itself.
 * @type {(field: Element) => Element[]}
 */
export function boxesOf(field) {
  const box = "input[maxlength='1']";
  const groups = is(field, box) ? lineageOf(field).slice(1, 4) : [];
  return groups.map((group) => byCss(group, box)).find((boxes) => boxes.length >= CODE_BOXES_MIN) ?? [field];
}

/** @type {(field: Element) => string} */
export const enteredIn = (field) =>
  boxesOf(field)
    .map((box) => (box instanceof HTMLInputElement || box instanceof HTMLTextAreaElement ? box.value : textOf(box)))
    .join("");

/** Whether an editor has more than lines of text. @type {(field: Element) => boolean} */
export const hasFormatting = (field) => Boolean(field.querySelector(":not(p, div, br, span), span[style]"));

/** @type {(field: Element) => string[]} */
const identifiersOf = (field) => [
  ...labelsOf(field),
  ...["name", "id", "placeholder"].flatMap((name) => attribute(field, name) || []),
];

/** @type {(field: Element) => void} */
export function noteMasked(field) {
  maskedFields.add(field);
  for (const name of identifiersOf(field)) maskedNames.add(name);
}

/** @type {(field: Element) => boolean} */
export function isMasked(field) {
  const hasBullets = !["", "none"].includes(getComputedStyle(field).getPropertyValue("-webkit-text-security"));
  if (hasBullets || is(field, "[type=password]")) noteMasked(field);
  return maskedFields.has(field) || identifiersOf(field).some((name) => maskedNames.has(name));
}

/**
 * The texts that may tell that a field is for a secret.
 * @type {(field: Element) => string[]}
 */
export const hintsOf = (field) =>
  [
    ...labelsOf(field),
    adjacentNameOf(field),
    ...["name", "id", "autocomplete", "placeholder"].map((name) => attribute(field, name)),
  ].flatMap((hint) => hint || []);
