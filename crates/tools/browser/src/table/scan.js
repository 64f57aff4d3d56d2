// Reads all rows of a table by scrolling through it from its start.
//
// Each step scrolls the last known row to the top of the viewport, so that consecutive views overlap and no row can be
// skipped. The table ends where scrolling and waiting bring no further row.
//
// A plain table without room for further rows is read in one view, so it may change at any time. One step then only
// tests whether scrolling loads more.

import { Problem } from "../find.js";
import { contentOf, isNotice } from "./cells.js";
import { Columns } from "./columns.js";
import { endsWithDots, lacksValues, loadingSignOf } from "./loading.js";
import { pagerOf } from "./pager.js";
import { ROW, rowsIn } from "./parts.js";
import { isBlankRow, stitch } from "./stitch.js";
import { overflows, rememberPositions } from "./viewport.js";
import { LOADING_DOUBT, Watch } from "./watch.js";
import { followsWheel } from "./wheel.js";

/** @typedef {import("./columns.js").Band} Band */
/** @typedef {import("./stitch.js").Row} Row */
/** @typedef {import("./view.js").View} View */
/** @typedef {import("./watch.js").Doubt} Doubt */
/**
 * @typedef {object} Options
 * @property {boolean} hasHeader
 * @property {boolean} hasPages Whether further rows come from a link, and so not from scrolling to the end.
 * @property {number | null} rowsMax The scan may end when it has more rows.
 * @property {number} limitMs The whole time limit.
 * @property {number} remainingMs The part of it that is left.
 * @property {import("./watch.js").Activity} activity
 */

/** How long to wait for rows, depending on how likely they are. */
const WAIT_MS = {
  /** Any table may be filled in several steps. */
  steps: 150,
  /** The table is empty, or has been scrolled to its end. */
  possible: 1_000,
  /** The table has blank rows or room for rows, it has grown before, or the page is still loading. */
  likely: 5_000,
};

/** Tables that load on demand bring at least this many rows at once. Fewer may be the news of a live table. */
const BATCH_MIN = 10;

export class Scan {
  /** @type {Row[]} */
  #rows = [];
  #isVirtual = false;
  /** The greatest offset at which the table has ended so far. */
  #length = 0;
  #hasGrown = false;
  /** Whether blank rows have outlasted a wait. Further ones are then expected to stay blank too. */
  #hasBlanks = false;
  /** Whether rows kept arriving without a pause. */
  #isFilling = false;

  /**
   * @param {Element} table
   * @param {Options} options
   */
  constructor(table, options) {
    this.watch = new Watch(table, options);
    this.columns = new Columns(this.watch);
  }

  async run() {
    const { containers, table } = this.watch.view();
    const restorers = [rememberPositions([...containers, table])];
    try {
      const view = await this.#awaitRows();
      // A table that was empty had no viewport.
      restorers.unshift(rememberPositions(view.containers));
      return await this.#read(await this.#goToStart(view));
    } finally {
      this.watch.close();
      restorers.forEach((one) => one());
      await this.watch.frame();
    }
  }

  /** Waits until the table has rows and their number is steady, or until it proves to be empty. */
  #awaitRows() {
    let [known, changedAt] = [-1, 0];
    return this.watch.until((view) => {
      const count = view.body.length;
      if (count !== known) [known, changedAt] = [count, performance.now()];
      this.#isFilling = performance.now() - changedAt < WAIT_MS.steps;
      const isEmpty = !view.hasData;
      const isAnnounced = (view.rowCount ?? 0) > view.head.length + count + 1;
      const isLikely = this.watch.isPageLoading || isAnnounced || hasHiddenRows(view) || endsWithDots(view);
      const hasSign = loadingSignOf(view) === "beside";
      return [
        hasSign && (isEmpty ? LOADING_DOUBT : { ...LOADING_DOUBT, waitMs: WAIT_MS.likely }),
        this.#isFilling && { state: "the number of rows is still changing", waitMs: WAIT_MS.likely },
        isEmpty && { state: "the table has no rows", waitMs: WAIT_MS[isLikely ? "likely" : "possible"] },
        isAfterTyping() && { state: "the page may still apply the typed text", waitMs: WAIT_MS.possible },
        this.watch.requestDoubt,
      ];
    });
  }

  /** @param {View} view */
  async #read(view) {
    // A pager may follow the scroll position.
    const { hasPrevious } = pagerOf(view);
    const first = await this.columns.read(view);
    this.watch.followReplacements();
    const { band, isCut } = await this.#collect(view, first);
    const [last, body] = [this.watch.view(), this.#rows];
    const data = [...withoutCopies(first.top, body), ...body, ...withoutCopies(isCut ? [] : band.bottom, body)];
    const mayLackValues = this.columns.mayLack || ((this.#isVirtual || last.rowCount === -1) && body.some(isBlankRow));
    const mayLackRows = this.#isFilling || mayBeLoading(last) || hasHiddenRows(last) || hasForeignScrollBar(last);
    return {
      rows: [...first.head, ...data].map(({ cells }, position) => ({
        cells,
        isHead: position < first.head.length,
        isNotice: isNotice(cells),
      })),
      shown: data.length,
      announced: Math.max((last.rowCount ?? 0) - first.head.length - last.foot.length, 0),
      hasPrevious,
      hasNext: pagerOf(last).hasNext,
      isPart: isCut || mayLackValues || mayLackRows || (await followsWheel(this.watch)),
    };
  }

  /**
   * Adds the rows of this view and of all later ones. Returns the last band, and whether rows remain.
   * @type {(view: View, band: Band) => Promise<{band: Band, isCut: boolean}>}
   */
  async #collect(view, band) {
    for (;;) {
      const before = this.#rows.length;
      const seen = withoutUnloaded(band.body, view);
      const hasAll = before === 0 && view.isFull && seen.length === view.body.length;
      if (!stitch(this.#rows, seen)) throw new Problem("waiting", "the rows are changing while they are read");
      this.#isVirtual ||= this.#rows.length > seen.length;
      const isCut = this.#hasEnough(view);
      if (isCut || !this.#rows.length || (before === 0 && hasNoReasonToScroll(view))) return { band, isCut };
      const next = await (hasAll ? this.#loadMore(view) : this.#advance(view, this.#rows.length > before));
      if (!next) return { band, isCut };
      [view, band] = [next, await this.columns.read(next)];
    }
  }

  /** @param {View} view */
  #hasEnough(view) {
    const { rowsMax } = this.watch.options;
    // The first row may turn out to be the header.
    const isEnough = (/** @type {Row[]} */ rows) => rowsMax !== null && rows.length > rowsMax + 1;
    return isEnough(this.#rows) && isEnough(this.#rows.filter((row) => view.isData(row.cells) || isBlankRow(row)));
  }

  /** @param {View} view */
  async #goToStart(view) {
    if (!view.body.length) return view;
    if (view.vertical.isOwn) view.vertical.element.scrollIntoView({ block: "nearest", behavior: "instant" });
    if (!isAllVisible(this.watch.view())) {
      view.vertical.scrollTo(0);
      await this.watch.frame();
      const { vertical, table, visible } = this.watch.view();
      const distance = table.getBoundingClientRect().top - vertical.start;
      if (!visible.length && !vertical.isOwn) vertical.scrollTo(distance);
    }
    return this.#look((next) => {
      const { size, isOwn } = next.vertical;
      const [line] = next.body;
      const edge = isOwn ? next.start : Math.max(next.table.getBoundingClientRect().top, next.start);
      const room = line ? line.top - edge : 0;
      const state = "the table does not draw its first rows";
      if (isOwn && room > size) return [{ state }];
      const isLate = room > 0.9 * (line?.height ?? 0) && view.vertical.position > 0;
      return [isLate && { state, waitMs: WAIT_MS.possible }];
    });
  }

  /**
   * Scrolls to the end of a table whose rows are all known. Returns a view with the rows that this loads, if any.
   * @param {View} view
   */
  async #loadMore(view) {
    this.#scrollOn(view);
    const next = await this.#look((one) => (rowsAdded(view, one) ? [] : this.#doubtsAtEnd(one)));
    const added = rowsAdded(view, next);
    if (!added || (added < BATCH_MIN && (await this.#growsUnscrolled(next, view.vertical.position)))) return null;
    this.#hasGrown = true;
    return this.#look(() => []);
  }

  /**
   * Whether rows also arrive while the table is not scrolled to its end, as in a live log.
   * @type {(view: View, position: number) => Promise<boolean>}
   */
  async #growsUnscrolled(view, position) {
    view.vertical.scrollTo(position);
    const doubt = { state: "the number of rows is still changing", waitMs: WAIT_MS.likely };
    const grows = rowsAdded(view, await this.watch.until((next) => [!rowsAdded(view, next) && doubt])) > 0;
    if (!grows) view.vertical.scrollTo(view.vertical.position);
    return grows;
  }

  /**
   * Scrolls the last known rows to the top. Two stay visible below the header, to confirm the overlap.
   * @param {View} view
   */
  #scrollOn(view) {
    const { vertical } = view;
    const [anchor, last = anchor] = this.#rows.slice(-2).map((row) => row.offset);
    const covered = view.start - vertical.start;
    const wanted = Math.max(anchor - Math.min(covered, vertical.size / 2), last - vertical.size / 2);
    vertical.scrollTo(wanted > vertical.position + 1 ? wanted : last);
  }

  /**
   * Scrolls on, and returns a view that has further rows, or `null` at the end of the table.
   * @param {View} view
   * @param {boolean} hasProgressed Whether the previous step has added rows.
   */
  async #advance(view, hasProgressed) {
    const count = this.#rows.length;
    const advice = "set `limit`, or raise `timeoutSeconds`";
    const last = this.#rows[count - 1];
    const { vertical } = view;
    this.#length = Math.max(this.#length, view.end - vertical.start + vertical.position);
    this.#scrollOn(view);

    /** @param {View} next */
    const hasNew = (next) => {
      const line = next.body.at(-1);
      if (!line) return false;
      const isLater = (line.index ?? 0) > (last.index ?? 0) || next.offsetOf(line) > last.offset + line.height / 2;
      return isLater || next.body.length > count;
    };
    const next = await this.#look((one) => [gapIn(one), ...(hasNew(one) ? [] : this.#doubtsAtEnd(one))]);
    if (!hasNew(next)) return null;
    if (!hasProgressed && next.vertical.position === vertical.position) {
      throw new Problem("waiting", "the table does not draw all of its rows");
    }
    this.#hasGrown ||= next.body.some((line) => next.offsetOf(line) > this.#length);
    this.watch.checkTime({ state: `the table has more than the ${count} rows that were read (${advice})` });
    return next;
  }

  /**
   * The reasons to wait for more rows when the last known one is the last one drawn.
   * @param {View} view
   * @returns {(Doubt | false)[]}
   */
  #doubtsAtEnd(view) {
    const state = `the table has room for more than its ${this.#rows.length} rows`;
    const line = view.body.at(-1);
    if (!line) return [{ state }];
    const pinned = [...view.bottom, ...view.foot].reduce((sum, one) => sum + one.height, 0);
    const room = view.end - line.bottom - pinned;
    const shown = view.head.length + view.top.length + this.#rows.length + view.bottom.length + view.foot.length;
    if (room > view.vertical.size && shown !== view.rowCount) return [{ state }];
    if (room < line.height && this.watch.options.hasPages) return [];
    // Even a matching `aria-rowcount` is no proof: an endless grid may count the rows that it has loaded.
    const isLikely = this.#hasGrown || mayBeLoading(view) || (this.#isVirtual && room > 2 * line.height);
    const waitMs = WAIT_MS[isLikely ? "likely" : "possible"];
    const mayGrow = `the table may have more than the ${this.#rows.length} rows that were read`;
    return [{ state: mayGrow, waitMs }, this.watch.requestDoubt];
  }

  /**
   * Waits for a view without these doubts, and without blank rows that may be placeholders.
   * @param {(view: View) => (Doubt | false)[]} doubtsOf
   */
  async #look(doubtsOf) {
    /** @param {View} view */
    const hasBlanks = (view) =>
      (this.#isVirtual || view.rowCount !== null || !view.isPlain) && view.visible.some((line) => line.mayBeUnloaded);
    const waitMs = WAIT_MS[this.#hasBlanks ? "steps" : "likely"];
    const state = "the table has blank rows";
    const view = await this.watch.until((one) => [...doubtsOf(one), hasBlanks(one) && { state, waitMs }]);
    this.#hasBlanks ||= hasBlanks(view);
    return view;
  }
}

/**
 * The number of rows that a table has gained. It may have dropped as many at its start.
 * @type {(earlier: View, later: View) => number}
 */
function rowsAdded(earlier, later) {
  const growth = later.body.length - earlier.body.length;
  if (growth > 0) return growth;
  const last = contentOf(earlier.body[earlier.body.length - 1]);
  const position = later.body.findLastIndex((line) => contentOf(line) === last);
  return position < 0 ? 0 : later.body.length - 1 - position;
}

/**
 * An endless table that fits into the window loads its rows when the page around it is scrolled.
 * @param {View} view
 */
const hasNoReasonToScroll = (view) => isAllVisible(view) && view.vertical.isAtEnd;

/**
 * Whether the whole table is in the window.
 * @param {View} view
 */
function isAllVisible({ table, vertical, end }) {
  return !vertical.isOwn && table.getBoundingClientRect().top >= vertical.start && end <= vertical.end;
}

/**
 * Grids may draw the rows of a view in any order.
 * @param {View} view
 * @returns {Doubt | false}
 */
function gapIn({ body, isPlain }) {
  const hasGap = !isPlain && body.some((line, position) => body[position - 1]?.hasGapTo(line));
  return hasGap && { state: "the table has a gap between its rows", waitMs: WAIT_MS.possible };
}

/**
 * Ends the rows before the first one below the viewport that lacks its values. A later step will show it.
 * @type {(rows: Row[], view: View) => Row[]}
 */
function withoutUnloaded(rows, { vertical }) {
  const end = rows.findIndex((row) => row.offset >= vertical.position + vertical.size && lacksValues(row.cells));
  return end > 0 ? rows.slice(0, end) : rows;
}

/** A search field usually waits for further keys before it filters a table. */
function isAfterTyping() {
  const { actedOn, actedAt } = /** @type {{actedOn?: Element, actedAt?: number}} */ (globalThis);
  return actedOn instanceof HTMLInputElement && performance.now() - Number(actedAt) < WAIT_MS.possible;
}

/** @param {View} view */
const mayBeLoading = (view) => loadingSignOf(view) !== null || endsWithDots(view);

/** @param {View} view */
const hasHiddenRows = ({ table }) => !table.checkVisibility() && rowsIn(table).length > 1;

/**
 * Whether the grid has a scroll bar that is not around its rows. A scan cannot follow the script that replaces them.
 * @param {View} view
 */
function hasForeignScrollBar({ table, vertical }) {
  const scrolls = (/** @type {Element} */ one) =>
    overflows(one, "y") && /auto|scroll/.test(getComputedStyle(one).overflowY);
  return !vertical.isOwn && [...table.querySelectorAll("*")].some((one) => scrolls(one) && !one.closest(ROW));
}

/**
 * Some grids draw a pinned row also in its usual place.
 * @type {(pinned: Row[], body: Row[]) => Row[]}
 */
function withoutCopies(pinned, body) {
  return pinned.filter(
    (row) => row.index === null || !body.some((one) => one.index === row.index && contentOf(one) === contentOf(row)),
  );
}
