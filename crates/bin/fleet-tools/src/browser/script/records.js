// Keeps `A >> B` inside the record that `A` names. If the row of INV-10 has no button, no other row may supply one.

import { is, isVisible, lineageOf } from "./dom.js";
import { RANK } from "./rank.js";

/** @typedef {{element: Element, rank: number}} Container */

export const ROW = "tr, li, [role=row], [role=listitem]";

/**
 * The containers of other records: they mention the wanted text or have it as a fragment, while a better one is visible.
 * @type {(containers: Container[]) => Set<Element>}
 */
function standInsAmong(containers) {
  const visible = containers.filter(({ element }) => isVisible(element));
  const limit = [RANK.words, RANK.compound, RANK.inside].find((own) => visible.some(({ rank }) => rank < own));
  if (!limit) return new Set();
  const better = visible.filter(({ rank }) => rank < limit).map(({ element }) => element);
  const around = new Set(better.flatMap(lineageOf));
  const parents = new Set(better.map((element) => element.parentNode));
  const isStandIn = (/** @type {Container} */ { element, rank }) =>
    rank >= limit && !around.has(element) && (rank > RANK.words || is(element, ROW) || parents.has(element.parentNode));
  return new Set(containers.filter(isStandIn).map(({ element }) => element));
}

/**
 * A test of whether an element that was found through one of the containers belongs to the wanted record.
 * @type {(containers: Container[]) => (container: Element, found: Element) => boolean}
 */
export function recordTest(containers) {
  const standIns = standInsAmong(containers);
  const wanted = containers.map(({ element }) => element).filter((own) => !standIns.has(own) && isVisible(own));
  const outer = new Set(wanted.flatMap((element) => lineageOf(element).slice(1)));
  const innermost = wanted.filter((element) => !outer.has(element));
  const ownRows = new Set(innermost.flatMap((element) => lineageOf(element).find((own) => is(own, ROW)) ?? []));
  const aroundRows = new Set([...ownRows].flatMap((row) => lineageOf(row).slice(1)));
  return (container, found) => {
    if (!outer.has(container)) return !standIns.has(container);
    // An outer container, such as the row of a layout table, also holds the other records.
    const lineage = lineageOf(found);
    const path = lineage.slice(0, Math.max(lineage.indexOf(container), 0));
    if (path.some((own) => ownRows.has(own) || innermost.includes(own))) return true;
    const isOtherRow = (/** @type {Element} */ own) =>
      is(own, ROW) && aroundRows.has(container) && !aroundRows.has(own);
    return !path.some((own) => standIns.has(own) || isOtherRow(own));
  };
}
