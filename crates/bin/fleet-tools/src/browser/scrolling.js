// The operation of `scrolling.rs`.

import { OPERATIONS, chosen } from "./operations.js";
import { lineageOf } from "./script/dom.js";
import { elementAt } from "./script/layers.js";

/** @typedef {"top" | "bottom" | "left" | "right"} Edge */

/** Farther than any page is long. In a page from right to left, positions are negative. */
const FAR = 1e9;
const EDGES = { top: [0, -FAR], bottom: [0, FAR], left: [-FAR, 0], right: [FAR, 0] };

const pageArea = () => document.scrollingElement ?? document.documentElement;

/** @type {(element: Element, isSideways: boolean) => boolean} */
function canScroll(element, isSideways) {
  const { overflowX, overflowY } = getComputedStyle(element);
  const excess = isSideways ? element.scrollWidth - element.clientWidth : element.scrollHeight - element.clientHeight;
  return excess > 1 && (element === pageArea() || ["auto", "scroll"].includes(isSideways ? overflowX : overflowY));
}

/**
 * The nearest area around an element that can scroll in one of the directions.
 * @type {(element: Element | null, directions: boolean[]) => Element}
 */
function areaAround(element, directions) {
  // The style of the body applies to the page, unless the root has one of its own.
  const isPage = (/** @type {Element} */ own) =>
    own === document.body && getComputedStyle(document.documentElement).overflow === "visible";
  const isArea = (/** @type {Element} */ own) => !isPage(own) && directions.some((one) => canScroll(own, one));
  return lineageOf(element).find(isArea) ?? pageArea();
}

/** @type {(area: Element, moved: boolean) => object} */
const positionOf = ({ scrollLeft, scrollTop, scrollHeight, clientHeight }, moved) => ({
  x: Math.round(scrollLeft),
  y: Math.round(scrollTop),
  moved,
  atBottom: scrollTop + clientHeight >= scrollHeight - 1,
});

/** @param {Element} element */
function reveal(element) {
  const before = element.getBoundingClientRect();
  element.scrollIntoView({ block: "center", inline: "nearest", behavior: "instant" });
  const after = element.getBoundingClientRect();
  return positionOf(areaAround(element, [false, true]), before.x !== after.x || before.y !== after.y);
}

Object.assign(OPERATIONS, {
  /** @param {{hasElement: boolean, to: Edge | null, byX: number | null, byY: number | null}} movement */
  scroll({ hasElement, to, byX, byY }) {
    if (to === null && byX === null && byY === null) return reveal(chosen());
    const [left, top] = to ? EDGES[to] : [byX ?? 0, byY ?? 0];
    const directions = [...(left ? [true] : []), ...(top ? [false] : [])];
    const pageScrolls = directions.some((one) => canScroll(pageArea(), one));
    const start = hasElement ? chosen() : pageScrolls ? null : elementAt(innerWidth / 2, innerHeight / 2);
    const area = areaAround(start, directions);
    const { scrollLeft, scrollTop } = area;
    area.scrollBy({ left, top, behavior: "instant" });
    return positionOf(area, area.scrollLeft !== scrollLeft || area.scrollTop !== scrollTop);
  },
});
