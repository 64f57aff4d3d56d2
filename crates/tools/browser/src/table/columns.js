// Reads all columns of the rows in a viewport. A grid may draw only the columns that are near the viewport.

import { numberIn } from "./cells.js";
import { BORDER_MAX } from "./parts.js";
import { distinct, isSamePlace } from "./stitch.js";
import { pathOf } from "./viewport.js";

/** @typedef {import("./stitch.js").Row} Row */
/** @typedef {import("./view.js").Line} Line */
/** @typedef {import("./view.js").ShownCell} ShownCell */
/** @typedef {import("./view.js").View} View */
/** @typedef {Record<"head" | "top" | "body" | "bottom", Row[]>} Band The rows at one vertical position. */

const BANDS = /** @type {const} */ (["head", "top", "body", "bottom"]);
/** A narrower gap between cells is a border, a handle or a scroll bar. */
const HOLE_MIN = 30;
/** Puts the columns that are pinned to the far side after all others. */
const FAR = 1e9;
const LACKS_COLUMNS = "the table does not draw all of its columns";

export class Columns {
  /**
   * Whether the grid omits columns; `undefined` until a row has shown it.
   * @type {boolean | undefined}
   */
  #isVirtual;
  /** @type {number[]} */
  #places = [];
  /** Whether the grid has left a part of the viewport without cells, or announces further columns. */
  mayLack = false;

  /** @param {import("./watch.js").Watch} watch */
  constructor(watch) {
    this.watch = watch;
  }

  /**
   * The rows of a view with all their cells. Lines beyond the viewport are left out if they lack cells.
   * @param {View} view
   * @returns {Promise<Band>}
   */
  async read(view) {
    const { total, size, isOwn } = view.horizontal;
    const mayOmit = isOwn && total > size + HOLE_MIN && view.visible.some((line) => line.cells.length > 1);
    const omits = () => mayOmit && !view.visible.some((line) => isWhole(line, view));
    if (mayOmit && this.#isVirtual === undefined) {
      this.#isVirtual = omits() || (await this.#changesWhenScrolled(view));
      view = await this.watch.until(() => []);
    }
    if (mayOmit && this.#isVirtual) return this.#sweep(view);
    this.mayLack ||= omits();
    return bandOf(view, (line) => line.cells);
  }

  /** @param {View} view */
  async #sweep(view) {
    // Each sweep begins at the side at which the previous one has ended.
    const stops = stopsOf(view);
    if (view.horizontal.isAtEnd) stops.reverse();
    /** @type {Band | undefined} */
    let all;
    for (const stop of stops) {
      if (Math.abs(view.horizontal.position - stop) > 1 || !all) view = await this.#show(view, stop);
      this.mayLack ||= view.visible.every((line) => hasHole(line, view));
      const seen = bandOf(view, (line) => this.#measured(line, view));
      const partial = view.body.map((line) => hasHole(line, view) && !view.visible.includes(line));
      const from = view.body.indexOf(view.visible[0]);
      const end = partial.indexOf(true, from);
      seen.body = seen.body.slice(partial.lastIndexOf(true, from) + 1, end < 0 ? undefined : end);
      all = all ? combine(all, seen) : seen;
    }
    this.mayLack ||= this.#places.length < (numberIn(view.table, "aria-colcount") ?? 0);
    return /** @type {Band} */ (all);
  }

  /**
   * Whether the header has other names at the other side. Blank cells may hold the room of omitted columns, so a row
   * that reaches from side to side is no proof.
   * @param {View} view
   */
  async #changesWhenScrolled(view) {
    const { horizontal } = view;
    const namesOf = (/** @type {View} */ one) => one.head.flatMap((line) => line.cells.map((cell) => cell.text)).join();
    const before = namesOf(view);
    horizontal.scrollTo(horizontal.position < (horizontal.total - horizontal.size) / 2 ? horizontal.total : 0);
    const doubt = { state: LACKS_COLUMNS, waitMs: 100 };
    const after = namesOf(await this.watch.until((next) => [namesOf(next) === before && doubt]));
    horizontal.scrollTo(horizontal.position);
    return after !== before;
  }

  /**
   * The cells of a line with their places. A blank cell outside of the viewport may only hold the room of others.
   * @type {(line: Line, view: View) => ShownCell[]}
   */
  #measured(line, view) {
    const cells = line.cells.filter(({ text, element }) => {
      const { left, right, width } = element.getBoundingClientRect();
      return text || (width > BORDER_MAX && right > view.horizontal.start + 1 && left < view.horizontal.end - 1);
    });
    return cells.map((cell) => {
      const place = placeOf(cell.element, view);
      const known = this.#places.find((one) => Math.abs(one - place) <= BORDER_MAX);
      if (known === undefined) this.#places.push(place);
      return { ...cell, place: known ?? place };
    });
  }

  /** @type {(view: View, position: number) => Promise<View>} */
  #show(view, position) {
    view.horizontal.scrollTo(position);
    return this.watch.until((next) => {
      const lines = [...next.head.slice(-1), ...next.visible].filter((line) => line.cells.length > 1);
      const holes = lines.filter((line) => hasHole(line, next)).length;
      return [holes > 0 && { state: LACKS_COLUMNS, waitMs: holes > lines.length / 2 ? 2_000 : 300 }];
    });
  }
}

/** @type {(view: View, cellsOf: (line: Line) => ShownCell[]) => Band} */
function bandOf(view, cellsOf) {
  /** @type {(line: Line) => Row} */
  const rowOf = (line) => {
    const cells = cellsOf(line).map(({ text, rows, columns, isHeader, place }) => ({
      text,
      rows,
      columns,
      isHeader,
      place,
    }));
    return { cells: distinct(cells), index: line.index, offset: view.offsetOf(line), element: line.rows[0] };
  };
  const [head, top, body, bottom] = BANDS.map((band) => view[band].map(rowOf));
  return { head, top, body, bottom };
}

/**
 * The rows that two horizontal positions have in common, with the cells of both.
 * @type {(earlier: Band, later: Band) => Band}
 */
function combine(earlier, later) {
  const [head, top, body, bottom] = BANDS.map((band) =>
    earlier[band].flatMap((row) => {
      const same = later[band].find((other) => isSamePlace(row, other));
      if (!same) return band === "body" ? [] : [row];
      return [{ ...row, cells: distinct([...row.cells, ...same.cells]) }];
    }),
  );
  return { head, top, body, bottom };
}

/** @type {(cell: Element, view: View) => boolean} */
function isPinned(cell, { table, horizontal }) {
  const path = pathOf(cell, table);
  const inner = path.includes(horizontal.element) ? path.slice(0, path.indexOf(horizontal.element)) : path;
  const styles = inner.map((one) => getComputedStyle(one));
  const sticks = styles.some(
    ({ position, left, right }, level) =>
      position === "sticky" && (left !== "auto" || right !== "auto") && inner[level].scrollWidth < horizontal.size,
  );
  // A script may scroll a header that is outside of the viewport.
  const follows = path.some((one) => one.scrollWidth > horizontal.total - HOLE_MIN);
  return sticks || !(follows || horizontal.element.contains(cell));
}

/**
 * The start of a cell in the scrolled content. `aria-colindex` is no substitute: some grids count only the drawn cells.
 * @type {(cell: Element, view: View) => number}
 */
function placeOf(cell, view) {
  const { start, end, sign, position, size } = view.horizontal;
  const { left, right } = cell.getBoundingClientRect();
  const shown = sign > 0 ? left - start : end - right;
  const isFar = shown > size / 2;
  return Math.round(isPinned(cell, view) ? shown + (isFar ? FAR : 0) : shown + position);
}

/**
 * Scroll positions that together show every column. Pinned columns cover a part of the viewport.
 * @param {View} view
 */
function stopsOf(view) {
  const { total, size, start, end } = view.horizontal;
  const pinned = view.visible[0].cells.filter(({ element }) => isPinned(element, view));
  const widths = pinned.map(({ element }) => element.getBoundingClientRect());
  const covered = widths.reduce(
    (sum, box) => sum + Math.max(Math.min(box.right, end) - Math.max(box.left, start), 0),
    0,
  );
  const count = Math.ceil((total - size) / Math.max(size - covered, HOLE_MIN));
  return Array.from({ length: count + 1 }, (_, number) => Math.round((number * (total - size)) / count));
}

/**
 * Whether a line has cells from one end of the scrolled content to the other.
 * @type {(line: Line, view: View) => boolean}
 */
function isWhole(line, view) {
  const { element: scroller, start, end, sign, position, total } = view.horizontal;
  const boxes = line.cells.map(({ element }) => element.getBoundingClientRect());
  // The browser makes a plain table as wide as its cells, whatever margins it has.
  const isNative = view.isPlain && view.table instanceof HTMLTableElement;
  const isAround = isNative && scroller.contains(view.table) && !view.table.hasAttribute("aria-colcount");
  const padding = parseFloat(getComputedStyle(scroller).paddingLeft);
  const from = (sign > 0 ? start - position : end + position - total) + padding;
  // Pinned cells have left their places, so only their widths count.
  const inside = boxes.filter((_, number) => scroller.contains(line.cells[number].element));
  const width = inside.reduce((sum, box) => sum + box.width, 2 * padding);
  return (
    line.cells.length > 1 && (isAround || width > total - HOLE_MIN || covers(boxes, from, from + total - 2 * padding))
  );
}

/** @type {(line: Line, view: View) => boolean} */
function hasHole(line, { horizontal }) {
  const boxes = line.cells.map(({ element }) => element.getBoundingClientRect());
  return !covers(boxes, horizontal.start, horizontal.end);
}

/** @type {(boxes: DOMRect[], from: number, to: number) => boolean} */
function covers(boxes, from, to) {
  const sorted = boxes.toSorted((one, other) => one.left - other.left);
  const reach = sorted.reduce((edge, box) => (box.left < edge + HOLE_MIN ? Math.max(edge, box.right) : edge), from);
  return reach > to - HOLE_MIN;
}
