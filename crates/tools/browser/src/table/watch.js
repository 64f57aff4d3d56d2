// Waits until a view of a table can be trusted, and gives up at the time limit.

import { Problem } from "../find.js";
import { lineageOf } from "../script/dom.js";
import { loadingSignOf } from "./loading.js";
import { TABLE, pairOf, rowsIn } from "./parts.js";
import { View } from "./view.js";

/**
 * @typedef {object} Doubt A reason to wait.
 * @property {string} state Describes the table, for the error at the time limit.
 * @property {number} [waitMs] After this time, the state counts as final. Without it, the state must end.
 */
/**
 * @typedef {object} Activity What the browser knows about the document.
 * @property {boolean} isLoading Whether it still has its first requests open.
 * @property {boolean} hasRequests Whether its scripts wait for data.
 * @property {number} progress Grows while an unfinished response arrives.
 */

export const LOADING_DOUBT = { state: "the table is still loading" };
const REQUEST_DOUBT = {
  state: "the page is still waiting for data (raise `timeoutSeconds`, or set `waitForRequests: false` if it brings no rows)",
  waitMs: Infinity,
};

/** The time in which a page draws a response, or sends its next request. */
const RESPONSE_MS = 150;
/** The longest pause within a response. */
const PART_MS = 500;
const PAUSE_MS = 25;
/** The browser draws no frames for a document of another site while it is outside of the window. */
const FRAME_MS_MAX = 300;
/** Some tables, such as those with a clock, never stop changing. */
const CHANGES_MS_MAX = 400;
/** A wait that ends by itself may pass the time limit by this much. */
const OVERTIME_MS = 1_500;

/**
 * Unlike a timer, a task also runs in a sandboxed frame without scripts.
 * @type {(delay: number) => Promise<void>}
 */
const pause = (delay) => Reflect.get(globalThis, "scheduler").postTask(() => {}, { delay });

export class Watch {
  #changedAt = 0;
  /** When the last request ended; `Infinity` while one is open. */
  #answeredAt = -Infinity;
  #progressedAt = -Infinity;
  #progress = Infinity;
  isPageLoading = false;
  /** @type {Animation[]} */
  #overrides = [];
  /** @type {(() => Element | undefined) | undefined} */
  #findSuccessor;
  #observer = new MutationObserver(() => (this.#changedAt = performance.now()));

  /**
   * @param {Element} table
   * @param {import("./scan.js").Options} options
   */
  constructor(table, options) {
    this.table = table;
    this.options = options;
    this.deadline = performance.now() + options.remainingMs;
    this.note(options.activity);
  }

  /** @param {Activity} activity */
  note({ isLoading, hasRequests, progress }) {
    this.isPageLoading = isLoading;
    this.#answeredAt = hasRequests ? Infinity : Math.min(this.#answeredAt, performance.now());
    if (progress > this.#progress) this.#progressedAt = performance.now();
    this.#progress = progress;
  }

  get requestDoubt() {
    return performance.now() <= Math.max(this.#answeredAt + RESPONSE_MS, this.#progressedAt + PART_MS) && REQUEST_DOUBT;
  }

  close() {
    this.#observer.disconnect();
    this.#overrides.forEach((override) => override.cancel());
  }

  /** From now on, a table that takes the place of this one counts as the same. */
  followReplacements() {
    const root = /** @type {ParentNode} */ (this.table.getRootNode());
    const all = () => [...root.querySelectorAll(TABLE)];
    const [count, position] = [all().length, all().indexOf(this.table)];
    this.#findSuccessor = () => (all().length === count ? all()[position] : undefined);
  }

  view() {
    if (!this.table.isConnected) this.table = this.#findSuccessor?.() ?? this.table;
    if (!this.table.isConnected) throw new Problem("waiting", "the table is still changing");
    const pair = pairOf(this.table) ?? [this.table];
    const tables = this.options.hasHeader || pair[0] === this.table ? pair : [this.table];
    for (const table of tables) this.#observer.observe(table, { childList: true, characterData: true, subtree: true });
    for (const row of tables.flatMap(rowsIn)) this.#reveal(row.lastElementChild ?? row);
    return new View(tables);
  }

  /**
   * With `content-visibility: auto`, an element outside of the window has no text. An animation overrides that style
   * without a change of the document.
   * @param {Element} element
   */
  #reveal(element) {
    if (element.checkVisibility({ contentVisibilityAuto: true }) || !element.checkVisibility()) return;
    for (const one of lineageOf(element).filter((own) => getComputedStyle(own).contentVisibility === "auto")) {
      this.#overrides.push(one.animate({ contentVisibility: ["visible", "visible"] }, { fill: "forwards" }));
    }
  }

  /** @param {Doubt} doubt */
  checkTime({ state, waitMs }) {
    if (performance.now() > this.deadline + (waitMs === undefined ? 0 : OVERTIME_MS))
      throw new Problem("waiting", state);
  }

  /** Lets the page handle a change of the scroll position. */
  async frame() {
    const drawn = new Promise((resolve) => requestAnimationFrame(() => resolve(true)));
    if (!(await Promise.race([drawn, pause(FRAME_MS_MAX)])) && window !== top) {
      this.table.scrollIntoView({ block: "nearest", inline: "nearest", behavior: "instant" });
    }
    await pause(0);
  }

  /**
   * Returns the first view without a doubt. A wait runs from the moment at which its doubt first appears.
   * @param {(view: View) => (Doubt | false)[]} doubtsOf
   */
  async until(doubtsOf) {
    /** @type {Map<string, number>} */
    const appeared = new Map();
    for (;;) {
      const before = this.#changedAt;
      await this.frame();
      const [view, now] = [this.view(), performance.now()];
      const isChanging = this.#changedAt !== before;
      const doubts = [...usualDoubts(view, isChanging), ...doubtsOf(view)].filter((doubt) => doubt !== false);
      for (const { state } of doubts) appeared.set(state, appeared.get(state) ?? now);
      const open = doubts.find(({ state, waitMs }) => now - Number(appeared.get(state)) < this.#fit(waitMs));
      if (!open) return view;
      // The rows that follow a sign of loading deserve the whole wait.
      if (open.waitMs === undefined) appeared.clear();
      this.checkTime(open);
      if (!isChanging) await pause(PAUSE_MS);
    }
  }

  /**
   * A short time limit shortens every wait, so that it leaves time for the rest.
   * @param {number | undefined} waitMs
   */
  #fit(waitMs = Infinity) {
    return waitMs === Infinity ? Infinity : Math.min(waitMs, this.options.limitMs / 3);
  }
}

/** @type {(view: View, isChanging: boolean) => (Doubt | false)[]} */
function usualDoubts(view, isChanging) {
  const rows = new Set(view.body.flatMap((line) => line.rows));
  const isMoving = document.getAnimations().some(({ effect, playState }) => {
    const target = effect instanceof KeyframeEffect && effect.target;
    return playState === "running" && target && rows.has(target) && !view.isPlain;
  });
  return [
    loadingSignOf(view) === "on" && LOADING_DOUBT,
    isMoving && { state: "the rows are still moving", waitMs: 2_000 },
    isChanging && { state: "the table is still changing", waitMs: CHANGES_MS_MAX },
  ];
}
