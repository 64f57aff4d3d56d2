// The text that a user reads. `innerText` knows no shadow trees and slots, so this file assembles the text around them.

import { byCss, childrenOf, drawnNodesOf, is, lineageOf, remembered } from "./dom.js";

export const BUTTON_INPUT = "input:is([type=button], [type=submit], [type=reset])";
export const WITHOUT_TEXT = "head, head *, script, style, noscript, template";
/** Elements whose text is only for browsers that cannot draw them. */
const WITH_FALLBACK = "iframe, canvas, video, audio";
/** Stands for an empty line until the texts are joined. */
const PARAGRAPH_BREAK = "\u2029";
/** These stand for a tab and for a `br`, which count even beside other white space. Unicode reserves them for such uses. */
const [TAB, LINE_BREAK] = ["\ufdd0", "\ufdd1"];
/** @type {Record<string, string>} */
const BUTTON_TEXTS = { submit: "Submit", reset: "Reset" };

/** @type {(text: string | null | undefined) => string} */
export const normalized = (text) =>
  (text ?? "")
    .replace(/[\u00ad\u200b]/g, "")
    .replace(/\s+/g, " ")
    .trim();

/** The elements that are or contain a shadow host or a slot. */
const composedElements = remembered((/** @type {Document} */ page) => {
  const joints = byCss(page, "*").filter((element) => element.shadowRoot || element instanceof HTMLSlotElement);
  return new Set(joints.flatMap(lineageOf));
});

/** @type {(element: Element) => string} */
export function textOf(element) {
  if (element instanceof HTMLInputElement && is(element, BUTTON_INPUT)) {
    return element.value || (BUTTON_TEXTS[element.type] ?? "");
  }
  if (!composedElements(document).has(element)) return plainText(element);
  if (!isDrawn(element)) return sourceText(element);
  return assembledText(element)
    .trim()
    .replaceAll(TAB, "\t")
    .replace(new RegExp(` ?${LINE_BREAK} ?`, "g"), "\n");
}

/** @type {(element: Element) => boolean} */
export const isDrawn = (element) => element.checkVisibility() || getComputedStyle(element).display === "contents";

/** @type {(element: Element) => string} */
const plainText = (element) => (element instanceof HTMLElement ? element.innerText : (element.textContent ?? ""));

/**
 * As with `innerText`, a hidden element has the text of its source.
 * @type {(node: Node) => string}
 */
function sourceText(node) {
  if (node instanceof Element) return is(node, WITHOUT_TEXT) ? "" : drawnNodesOf(node).map(sourceText).join("");
  return node instanceof Text ? node.data : "";
}

/** @type {(element: Element) => string} */
const assembledText = remembered((element) => {
  const { display, visibility, contentVisibility, whiteSpace, textTransform } = getComputedStyle(element);
  if (contentVisibility === "hidden") return "";
  const holdsCells = /table$|^table-(row|.*-group)$/.test(display);
  const showsText = visibility === "visible" && !is(element, "details:not([open])");
  const parts = drawnNodesOf(element).map((node) => {
    if (node instanceof Element) return textInParent(node);
    if (!(node instanceof Text) || !showsText || (holdsCells && !node.data.trim())) return "";
    const text = ["normal", "nowrap"].includes(whiteSpace) ? node.data.replace(/[ \t\r\n]+/g, " ") : node.data;
    return transformed(text, textTransform).replaceAll("\t", TAB);
  });
  return joined(parts);
});

/** @type {(text: string, transform: string) => string} */
function transformed(text, transform) {
  if (transform === "capitalize") return text.replace(/(?<![\p{L}\p{M}\p{N}'’_])\p{Ll}/gu, (own) => own.toUpperCase());
  return { uppercase: text.toUpperCase(), lowercase: text.toLowerCase() }[transform] ?? text;
}

/**
 * The plain text, in a form in which its tabs and outer line breaks survive joining.
 * @type {(element: Element) => string}
 */
function protectedText(element) {
  const text = plainText(element);
  // The white space in an SVG is only that of its source.
  return element instanceof HTMLElement ? text.replaceAll("\t", TAB).replace(/^\n|\n$/g, LINE_BREAK) : text;
}

/** @type {(cell: Element) => boolean} */
function isLastCell(cell) {
  let next = cell.nextElementSibling;
  while (next && !isDrawn(next)) next = next.nextElementSibling;
  return !next;
}

/**
 * The text of an element with the separators that its layout implies.
 * @param {Element} element
 */
function textInParent(element) {
  if (!isDrawn(element) || is(element, `${WITHOUT_TEXT}, ${WITH_FALLBACK}`)) return "";
  if (is(element, "br")) return LINE_BREAK;
  const { display } = getComputedStyle(element);
  const isInline = display === "inline" || display === "contents";
  // `innerText` drops the spaces at the ends of an inline element.
  const text = isInline || composedElements(document).has(element) ? assembledText(element) : protectedText(element);
  if (isInline || display.startsWith("inline")) return text;
  if (display === "table-cell") return text.trim() + (isLastCell(element) ? "" : TAB);
  const separator = is(element, "p") ? PARAGRAPH_BREAK : "\n";
  return separator + text.trim() + separator;
}

/**
 * Joins texts. Of the white space that meets between two of them, the strongest separator remains.
 * @param {string[]} parts
 */
function joined(parts) {
  let [text, gap] = ["", ""];
  const separator = () => {
    if (gap.includes(PARAGRAPH_BREAK)) return "\n\n";
    return gap.includes("\n") ? "\n" : gap.slice(0, 1);
  };
  for (const part of parts) {
    const core = part.trim();
    gap += part.slice(0, part.length - part.trimStart().length);
    if (core) [text, gap] = [text + separator() + core, part.slice(part.trimEnd().length)];
  }
  return text + separator();
}

/**
 * CSS may change the case of the shown text, so the text of the source counts too.
 * @type {(element: Element) => string[]}
 */
export const textsOf = (element) => [
  textOf(element),
  ...(childrenOf(element).length ? [] : [element.textContent ?? ""]),
];
