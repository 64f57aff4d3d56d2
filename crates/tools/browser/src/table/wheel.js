// Recognizes a grid that has nothing to scroll, and replaces its rows when the mouse wheel turns or a key is pressed.
//
// Nothing tells where its rows are among all rows, or which is the last. So it can only be reported as a part.

import { is } from "../script/dom.js";
import { contentOf } from "./cells.js";
import { GRID } from "./parts.js";

/** @typedef {import("./watch.js").Watch} Watch */
/** @typedef {(direction: number) => Event} Movement */

/** The pixels of one notch of a wheel. */
const NOTCH = 120;
const WHEEL_DOUBT = { state: "the table may follow the mouse wheel", waitMs: 100 };
const AS_INPUT = { bubbles: true, cancelable: true, composed: true };

/** @type {Movement} */
const wheelTurn = (direction) => new WheelEvent("wheel", { deltaY: direction * NOTCH, ...AS_INPUT });
/** @type {Movement} */
const pageKey = (direction) => new KeyboardEvent("keydown", { key: direction > 0 ? "PageDown" : "PageUp", ...AS_INPUT });

/**
 * Whether a movement shows other rows, and a movement back the same ones again. Live values do not return.
 * @param {Watch} watch
 */
export async function followsWheel(watch) {
  const { table, body, vertical, rowCount } = watch.view();
  if ((watch.options.hasPages && !is(table, GRID)) || !body.length || (rowCount ?? 0) > 0) return false;
  // A last row that is cut off does not make a viewport.
  if (vertical.isOwn && vertical.total - vertical.size > 2 * body[0].height) return false;
  // Outside of the table, the same keys may show another record.
  const takesKeys = table.contains(body[0].rows[0].closest("[tabindex]"));
  for (const movement of takesKeys ? [wheelTurn, pageKey] : [wheelTurn]) {
    for (const direction of [1, -1]) {
      const before = textsIn(watch.view());
      const hasMoved = (await textsAfter(watch, movement(direction))) !== before;
      if (hasMoved && (await textsAfter(watch, movement(-direction))) === before) return true;
    }
  }
  return false;
}

/** @param {import("./view.js").View} view */
const textsIn = (view) => view.body.map(contentOf).join();

/**
 * Returns the texts of the rows after an event. An event from a script scrolls nothing by itself.
 * @type {(watch: Watch, event: Event) => Promise<string>}
 */
async function textsAfter(watch, event) {
  const view = watch.view();
  const before = textsIn(view);
  // The listeners of the whole page, such as those of a slide show, must not get it.
  const stop = () => event.stopPropagation();
  document.body.addEventListener(event.type, stop);
  view.body[0]?.rows[0].dispatchEvent(event);
  document.body.removeEventListener(event.type, stop);
  return textsIn(await watch.until((next) => [textsIn(next) === before && WHEEL_DOUBT]));
}
