// Recognizes the controls that lead to other pages of a table.

import { is, lineageOf } from "../script/dom.js";
import { nameOf } from "../script/names.js";
import { normalized } from "../script/text.js";
import { ROW, TABLE } from "./parts.js";
import { DISTANCE_MAX, boxOf, canBeSeen, distanceOf, isInOtherTable } from "./surroundings.js";

/** @typedef {import("./view.js").View} View */

const CONTROL = "a[href], a[onclick], button, input:is([type=button], [type=submit]), [role=button], [role=link]";
const MORE = /^(?:load|show|view|see) (?:\d+ )?more(?: rows| results| items| entries)?\W*$|^mehr (?:laden|anzeigen)/i;
const NEXT =
  /^(?:go to )?(?:next|weiter|nächste|suivante?|siguiente|próxim[ao]|volgende)(?: page| seite)?\W*$|^[›»>→]$/i;
const PREVIOUS = /^\W*(?:go to )?(?:prev|previous|vorherige|précédente?|anterior|vorige)(?: page| seite)?$|^[‹«<←]$/i;

/**
 * Whether a usable control above or below the table leads to earlier rows, and whether one leads to later rows.
 * @param {View} view
 */
export function pagerOf(view) {
  const box = boxOf(view);
  const root = /** @type {ParentNode} */ (view.table.getRootNode());
  const tables = [...root.querySelectorAll(TABLE)].filter((one) => isInOtherTable(one, view) && canBeSeen(one));
  const controls = [...root.querySelectorAll(CONTROL)].filter((control) => {
    const [own, row] = [control.getBoundingClientRect(), control.closest(ROW)];
    if (row && view.table.contains(row) && row.children.length > 1 && !row.closest("tfoot")) return false;
    if (distanceOf(own, box) > DISTANCE_MAX || !canBeSeen(control) || !isUsable(control)) return false;
    return !tables.some((table) => distanceOf(own, table.getBoundingClientRect()) < distanceOf(own, box));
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
