// Tells the elements in a modal dialog from those behind it. Many dialogs are plain elements, so the layout decides.

import { is, lineageOf } from "./dom.js";

/**
 * The topmost element at a point, also inside shadow trees.
 * @type {(x: number, y: number) => Element | null}
 */
function elementAt(x, y) {
  let element = document.elementFromPoint(x, y);
  for (;;) {
    const inner = element?.shadowRoot?.elementFromPoint(x, y);
    if (!inner || inner === element) return element;
    element = inner;
  }
}

/** @type {(element: Element) => boolean} */
const isFloating = (element) => is(element, ":modal") || getComputedStyle(element).position === "fixed";

/** The modal dialog, or the backdrop of one, that covers the viewport. */
function coverOfPage() {
  const { width, height } = visualViewport ?? { width: innerWidth, height: innerHeight };
  const isCover = (/** @type {Element} */ element) => {
    const box = element.getBoundingClientRect();
    return is(element, ":modal") || (isFloating(element) && box.width >= width - 1 && box.height >= height - 1);
  };
  return [elementAt(1, 1), elementAt(width - 2, height - 2)].flatMap(lineageOf).find(isCover);
}

/** @type {(element: Element) => boolean} */
function isOnTop(element) {
  const { left, top, width, height } = element.getBoundingClientRect();
  const hit = elementAt(left + width / 2, top + height / 2);
  // For text in a slot, the browser returns the host, and not the element around the slot.
  const slots = hit?.shadowRoot
    ? [...hit.childNodes].flatMap((node) => (node instanceof Text && node.assignedSlot) || [])
    : [];
  return [hit, ...slots].flatMap(lineageOf).includes(element);
}

/**
 * Those of the elements that a user can reach, or all if none is reachable.
 * @type {(elements: Element[]) => Element[]}
 */
export function inFront(elements) {
  const active = elements.filter((element) => !lineageOf(element).some((own) => is(own, "[inert]")));
  const cover = coverOfPage();
  const isInDialog = (/** @type {Element} */ element) => {
    const lineage = lineageOf(element);
    return cover && (lineage.includes(cover) || (lineage.some(isFloating) && isOnTop(element)));
  };
  return [active.filter(isInDialog), active].find((some) => some.length) ?? elements;
}
