// Recognizes a grid that has nothing to scroll, and replaces its rows when the mouse wheel turns.
//
// Nothing tells where its rows are among all rows, or which is the last. So it can only be reported as a part.

import { is } from "../script/dom.js";
import { contentOf } from "./cells.js";
import { GRID } from "./parts.js";

/** @typedef {import("./watch.js").Watch} Watch */

/** The pixels of one notch of a wheel. */
const NOTCH = 120;
const WHEEL_DOUBT = { state: "the table may follow the mouse wheel", patienceMs: 100 };

/**
 * Whether a turn of the wheel shows other rows, and a turn back the same ones again. Live values do not return.
 * @param {Watch} watch
 */
export async function followsWheel(watch) {
  const { table, body, vertical, rowCount } = watch.view();
  if (!is(table, GRID) || !body.length || (rowCount ?? 0) > 0) return false;
  // A last row that is cut off does not make a viewport.
  if (vertical.isOwn && vertical.total - vertical.size > 2 * body[0].height) return false;
  for (const distance of [NOTCH, -NOTCH]) {
    const before = textsIn(watch.view());
    if ((await turnWheel(watch, distance)) !== before && (await turnWheel(watch, -distance)) === before) return true;
  }
  return false;
}

/** @param {import("./view.js").View} view */
const textsIn = (view) => view.body.map(contentOf).join();

/**
 * Returns the texts of the rows after the turn. An event from a script scrolls nothing by itself.
 * @type {(watch: Watch, deltaY: number) => Promise<string>}
 */
async function turnWheel(watch, deltaY) {
  const view = watch.view();
  const before = textsIn(view);
  // The listeners of the whole page, such as those of a slide show, must not get it.
  const stop = (/** @type {Event} */ event) => event.stopPropagation();
  document.body.addEventListener("wheel", stop);
  view.body[0]?.rows[0].dispatchEvent(
    new WheelEvent("wheel", { deltaY, bubbles: true, cancelable: true, composed: true }),
  );
  document.body.removeEventListener("wheel", stop);
  return textsIn(await watch.until((next) => [textsIn(next) === before && WHEEL_DOUBT]));
}
