// The operations of `one_time_code.rs`: the field or the boxes of a code.

import { OPERATIONS, TEXT_FIELD, chosen, isEnabled, problem, requireParts } from "../operations.js";
import { byCss, is, isVisible, lineageOf } from "../script/dom.js";
import { isReachable } from "../script/layers.js";

/** A wider field without a length is not taken for the box of one digit. */
const BOX_PIXELS_MAX = 100;

/** A page may draw its boxes again after each digit, so only the element around them is remembered. */
const codeWorld = /** @type {{code: {group: Element, length: number}}} */ (/** @type {unknown} */ (globalThis));

/** @type {(group: Element) => HTMLInputElement[]} */
const codeFieldsIn = (group) =>
  /** @type {HTMLInputElement[]} */ (is(group, TEXT_FIELD) ? [group] : byCss(group, TEXT_FIELD).filter(isVisible));

/**
 * Fields that take more than one character must be alike and in one line, unlike the narrow fields of a compact form.
 * @param {HTMLInputElement[]} fields
 */
function areDigitBoxes(fields) {
  const longer = fields.filter((field) => field.maxLength !== 1);
  if (!longer.length) return true;
  const first = longer[0].getBoundingClientRect();
  const isAlike = (/** @type {DOMRect} */ { width, top }) =>
    width <= BOX_PIXELS_MAX && Math.abs(width / first.width - 1) < 0.2 && Math.abs(top - first.top) < first.height / 2;
  return (
    longer.every((field) => field.maxLength === longer[0].maxLength) &&
    fields.every((field) => isAlike(field.getBoundingClientRect()))
  );
}

/** @type {(fields: HTMLInputElement[]) => string[]} */
const digitsIn = (fields) => fields.flatMap((field) => field.value.match(/[\d•●*]/g) ?? []);

/**
 * The element around the fields of a code, and the number of digits for each of them.
 * @type {(element: Element, digits: number) => {group: Element, length: number}}
 */
function layoutOfCode(element, digits) {
  const groups = is(element, TEXT_FIELD) ? lineageOf(element) : [element];
  // A box may allow a whole code, so that users can paste one. So the test for boxes comes first.
  for (const group of groups) {
    const boxes = codeFieldsIn(group);
    if (boxes.length === digits && areDigitBoxes(boxes)) return { group, length: 1 };
  }
  for (const group of groups) {
    const parts = codeFieldsIn(group);
    const length = digits / parts.length;
    if (parts.length && parts.every((part) => part.maxLength === length)) return { group, length };
  }
  const fields = codeFieldsIn(element);
  if (!fields.length) throw problem("missing", "has no text field");
  if (fields.length > 1 || (fields[0].maxLength >= 0 && fields[0].maxLength < digits)) {
    const advice = "check the element and `digits`";
    throw problem("invalid", `is not one field or a row of boxes for ${digits} digits; ${advice}`);
  }
  return { group: element, length: digits };
}

/** @param {HTMLInputElement | undefined} field */
function focusCodeField(field) {
  if (!field?.isConnected || !isVisible(field)) throw problem("waiting", "has disappeared");
  if (!isEnabled(field) || field.readOnly) throw problem("waiting", "is disabled");
  if (!isReachable(field)) throw problem("waiting", "is behind a dialog");
  field.focus();
  if (!is(field, ":focus")) throw problem("waiting", "does not take the focus");
  return field;
}

Object.assign(OPERATIONS, {
  /** @param {{digits: number}} options */
  findCodeFields({ digits }) {
    codeWorld.code = layoutOfCode(chosen(), digits);
    requireParts((/** @type {Element} */ match) => lineageOf(match).includes(codeWorld.code.group));
    focusCodeField(codeFieldsIn(codeWorld.code.group)[0]);
  },

  /**
   * Prepares the field of a digit. Its first digit replaces its content.
   * @param {{position: number}} options
   */
  focusDigit({ position }) {
    const { group, length } = codeWorld.code;
    const field = focusCodeField(codeFieldsIn(group)[Math.floor(position / length)]);
    if (position % length === 0) field.select();
  },

  /** @param {{typed: string}} options */
  verifyCode({ typed }) {
    const { group, length } = codeWorld.code;
    // The last box may still have a digit of an earlier code.
    const fields = codeFieldsIn(group).slice(0, Math.ceil(typed.length / length));
    const shown = digitsIn(fields);
    const isKept = shown.every((own, position) => own === typed[position] || !/\d/.test(own));
    if (!isKept || shown.length !== typed.length) throw problem("waiting", "has not kept the digits of the code");
  },

  countCodeDigits() {
    return digitsIn(codeFieldsIn(codeWorld.code.group)).length;
  },

  /** Returns false if the field has disappeared or is empty again. */
  focusLastCodeField() {
    const field = codeFieldsIn(codeWorld.code.group).at(-1);
    if (!field?.isConnected || !isVisible(field) || !field.value) return false;
    focusCodeField(field);
    return true;
  },
});
