// The roles and accessible names of elements, and their descriptions in results and messages.

import { attribute, byCss, drawnNodesOf, is, isVisible, lineageOf } from "./dom.js";
import { FORM_FIELD, adjacentLabelOf, labelsOf } from "./labels.js";
import { COMMAND, ROW } from "./matching.js";
import { normalized, textOf } from "./text.js";

/** @type {Record<string, string>} */
const ROLES = {
  button: "button, summary, input:is([type=button], [type=submit], [type=reset], [type=image], [type=file])",
  link: "a[href], area[href]",
  checkbox: "input[type=checkbox]",
  radio: "input[type=radio]",
  searchbox: "input[type=search]",
  spinbutton: "input[type=number]",
  slider: "input[type=range]",
  listbox: "select:is([multiple], [size]:not([size='1']))",
  combobox: "select, input[list]",
  textbox: "textarea, input:not([type=hidden]), [contenteditable]:not([contenteditable=false])",
  option: "option",
  heading: "h1, h2, h3, h4, h5, h6",
  img: "img",
  list: "ul, ol",
  listitem: "li",
  table: "table",
  row: "tr",
  cell: "td",
  rowheader: "th[scope=row]",
  columnheader: "th",
  dialog: "dialog",
  form: "form",
  group: "fieldset, details",
  navigation: "nav",
  main: "main",
  banner: "header",
  contentinfo: "footer",
  article: "article",
  region: "section",
  paragraph: "p",
  progressbar: "progress",
  status: "output",
};
const DESCRIPTION_CHARACTERS_MAX = 80;
/** Fields whose content is a part of the page's text. */
const FIELD_WITH_TEXT =
  "[contenteditable]:not([contenteditable=false]), [role=textbox], [role=searchbox], [role=spinbutton]";

/** @type {(element: Element) => string | undefined} */
export const roleOf = (element) =>
  attribute(element, "role")?.trim().split(/\s+/)[0] || Object.keys(ROLES).find((role) => is(element, ROLES[role]));

/**
 * The main cases of the accessible name, in their order of precedence.
 * @type {(element: Element) => string}
 */
export function nameOf(element) {
  const caption = element.querySelector(":scope > :is(caption, legend)");
  const content = is(element, "select, textarea") ? "" : textOf(caption ?? element);
  const picture = element.querySelector("[alt], [aria-label]");
  const attributes = ["alt", "title", "placeholder"].map((name) => attribute(element, name));
  const names = [...labelsOf(element), content, ...attributes, picture && nameOf(picture)];
  return names.find(normalized) ?? "";
}

/**
 * The text without its decorative parts, such as an icon that is a word in a special font.
 * @type {(element: Element) => string}
 */
export function undecoratedTextOf(element) {
  const decorations = [...element.querySelectorAll("[aria-hidden=true]")].map(textOf);
  return decorations.reduce((rest, decoration) => rest.replace(decoration, ""), textOf(element));
}

/**
 * The name with and without its decorative parts. That of a command has one line, so that only all of it matches.
 * @type {(element: Element) => string[]}
 */
export function namesOf(element) {
  const name = nameOf(element);
  const names = [name, name === textOf(element) ? undecoratedTextOf(element) : name];
  return is(element, COMMAND) ? names.map(normalized) : names;
}

/** @type {(field: Element) => string | null} */
export function adjacentNameOf(field) {
  const label = adjacentLabelOf(field);
  return label ? textOf(label) : null;
}

/**
 * A selector for the element's place in the document.
 * @type {(element: Element) => string}
 */
function pathOf(element) {
  const root = /** @type {Document | ShadowRoot} */ (element.getRootNode());
  const host = root instanceof ShadowRoot ? `${pathOf(root.host)} >> ` : "";
  const id = `#${CSS.escape(attribute(element, "id") ?? "")}`;
  if (id !== "#" && root.querySelectorAll(id).length === 1) return host + id;
  const { localName, parentElement } = element;
  const siblings = parentElement ? Reflect.get(Element.prototype, "children", parentElement) : root.children;
  const twins = [...siblings].filter((sibling) => sibling.localName === localName);
  const own = CSS.escape(localName) + (twins.length > 1 ? `:nth-of-type(${twins.indexOf(element) + 1})` : "");
  return parentElement && element !== document.body ? `${pathOf(parentElement)} > ${own}` : host + own;
}

/**
 * Cuts no word of ASCII characters, because a robot can only mask a secret that is whole.
 * @type {(text: string | null | undefined) => string}
 */
function excerptOf(text) {
  const whole = normalized(text);
  if (whole.length <= DESCRIPTION_CHARACTERS_MAX) return whole;
  return `${whole.slice(0, DESCRIPTION_CHARACTERS_MAX).replace(/[!-~]+$|[\ud800-\udbff]$/, "")}…`;
}

/** @type {(element: Element) => boolean} */
const isInField = (element) => lineageOf(element).some((own) => is(own, FIELD_WITH_TEXT));

/** @type {(element: Element) => boolean} */
export const hasFieldText = (element) =>
  isInField(element) || byCss(element, FIELD_WITH_TEXT).some((field) => normalized(textOf(field)));

/** @type {(node: Node) => string} */
function textOutsideFields(node) {
  if (!(node instanceof Element)) return node instanceof Text ? node.data : "";
  if (!hasFieldText(node)) return textOf(node);
  const shown = drawnNodesOf(node).filter((own) => !(own instanceof Element) || isVisible(own));
  return isInField(node) ? "" : shown.map(textOutsideFields).join(" ");
}

/**
 * The text of the table row or list item around the element, without the content of fields.
 * @param {Element} element
 */
export function rowTextOf(element) {
  const row = lineageOf(element).find((own) => own !== element && is(own, ROW));
  return row && excerptOf(textOutsideFields(row));
}

/**
 * The member `element` of a result. It omits the content of a field, which may be secret.
 * @param {Element} element
 */
export function descriptionOf(element) {
  const names = is(element, FORM_FIELD)
    ? [...labelsOf(element), adjacentNameOf(element), ...["title", "placeholder"].map((own) => attribute(element, own))]
    : namesOf(element).toReversed();
  const row = rowTextOf(element);
  return {
    role: roleOf(element) ?? element.localName,
    name: excerptOf(names.find(normalized)),
    selector: pathOf(element),
    ...(row !== undefined && { row }),
  };
}

/**
 * The element in a message.
 * @param {Element} element
 */
export function mentionOf(element) {
  const { role, name, selector, row } = descriptionOf(element);
  return `${role} ${JSON.stringify(name)}${row ? ` in ${JSON.stringify(row)}` : ""} at \`${selector}\``;
}
