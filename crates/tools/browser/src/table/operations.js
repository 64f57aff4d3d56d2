// The operations of `table.rs`. A scan takes many frames, so it runs in the background while the tool polls.

import { absence, ambiguity, choose } from "../choose.js";
import { Problem, findSimilar } from "../find.js";
import { OPERATIONS, chosen, problem, requireParts } from "../operations.js";
import { isVisible } from "../script/dom.js";
import { isUsable } from "./pager.js";
import { pairOf, tableAt } from "./parts.js";
import { Scan } from "./scan.js";

/** @typedef {{scan: Scan, outcome?: {table: object} | {error: {problem?: string, message: string}}}} Job */

/** The globals of the isolated world outlast an operation. */
const world = /** @type {{tableJob?: Job}} */ (globalThis);

Object.assign(OPERATIONS, {
  /** @param {import("./scan.js").Options} options */
  startScan(options) {
    const table = tableAt(chosen());
    if (!table) throw problem("missing", "has no table");
    const parts = pairOf(table) ?? [table];
    requireParts((/** @type {Element} */ match) => parts.some((part) => part === tableAt(match)));
    /** @type {Job} */
    const job = (world.tableJob = { scan: new Scan(table, options) });
    job.scan.run().then(
      (table) => (job.outcome = { table }),
      (error) => (job.outcome = { error }),
    );
  },

  /**
   * The table, or null while the scan runs.
   * @param {import("./watch.js").Activity} activity
   */
  scanResult(activity) {
    const job = world.tableJob;
    if (!job) throw new Problem("waiting", "the page is still changing");
    job.scan.watch.note(activity);
    if (!job.outcome) return null;
    delete world.tableJob;
    if ("table" in job.outcome) return job.outcome.table;
    // Each operation defines its own class `Problem`.
    const { error } = job.outcome;
    throw error.problem ? new Problem(error.problem, error.message) : error;
  },

  /**
   * Whether the link to the next page of a table is usable.
   * @param {{selector: import("../choose.js").Selector, isFirstPage: boolean}} options
   */
  hasNext({ selector, isFirstPage }) {
    const { elements } = choose(selector, false);
    // Otherwise, `text=Next` would take the first page for the last one if its link says "Next page".
    if (isFirstPage && !elements.length && findSimilar(selector).some((one) => one.closest("a[href], button"))) {
      throw absence(selector);
    }
    const usable = elements.filter((next) => isVisible(next) && isUsable(next));
    if (usable.length && elements.length > 1) throw ambiguity(elements, selector.description);
    return usable.length > 0;
  },
});
