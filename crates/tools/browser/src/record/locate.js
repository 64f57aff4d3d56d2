// Proposes selectors for an element, the most stable first, and returns the first that the tools resolve to it.
//
// The search must end before the page handles the user's input, so Rust cannot parse the proposals first. Each part of
// a selector therefore has its text and its step, and `report.rs` checks afterwards that both agree.

import { attribute, byCss, childrenOf, is, isVisible, lineageOf } from "../script/dom.js";
import { FORM_FIELD, TICKED_FIELD, labelsOf } from "../script/labels.js";
import { adjacentNameOf, descriptionOf, namesOf, roleOf } from "../script/names.js";
import { normalized, textOf } from "../script/text.js";

/** @typedef {{text: string, step: object, fields?: [string, string | boolean][]}} Part */
/** @typedef {{parts: Part[], doubt?: "id" | "position"}} Proposal */
/** @typedef {{fields: [string, string | boolean][], steps: object[], doubt?: string}} Target */
/** @typedef {(operation: string, argument: object) => {value?: object}} Tools */

const NAME_CHARACTERS_MAX = 80;
/** The number of texts of a container that may identify it. */
const KEYS_MAX = 3;
const CONTAINERS_MAX = 8;
const TABLE_ROW = "tr, [role=row]";
const TEST_IDS = ["data-testid", "data-test-id", "data-test", "data-cy", "data-qa"];
const NO_CONDITION = { css: null, xpath: null, role: null, name: null, text: null, label: null, has: [], index: null };

/** @type {(text: string) => string} */
const quoted = (text) => `"${text.replace(/["\\]/g, "\\$&")}"`;

/** @type {(texts: (string | null)[]) => string[]} */
const usable = (texts) => [...new Set(texts.map(normalized))].filter((own) => own && own.length <= NAME_CHARACTERS_MAX);

/** @type {(text: string) => boolean} */
const looksGenerated = (text) => /\d{3}|\d[a-z]+\d|^[:_«]|\p{Cc}/iu.test(text);

/** @type {(css: string) => Part} */
const cssPart = (css) => ({ text: css, step: { ...NO_CONDITION, css }, fields: [["css", css]] });

/** @type {(kind: "label" | "text", whole: string) => Part} */
const textPart = (kind, whole) => ({
  text: `${kind}=${quoted(whole)}`,
  step: { ...NO_CONDITION, [kind]: { whole } },
  fields: [
    [kind, whole],
    ["exact", true],
  ],
});

/** @type {(role: string, whole: string) => Part} */
const rolePart = (role, whole) => ({
  text: `role=${role}[name=${quoted(whole)}]`,
  step: { ...NO_CONDITION, role, name: { whole } },
  fields: [
    ["role", role],
    ["name", whole],
    ["exact", true],
  ],
});

/** Several texts are those of siblings, such as cells. @type {(css: string, texts: string[]) => Part} */
const holderPart = (css, texts) => ({
  text: `${css}:has(${texts.map((whole) => `:text-is(${quoted(whole)})`).join(" ~ ")})`,
  step: {
    ...NO_CONDITION,
    css,
    has: texts.map((whole, index) => ({ ...NO_CONDITION, css: index ? ":scope ~ *" : ":scope *", text: { whole } })),
  },
});

/** @type {(element: Element) => string} */
const tagOf = (element) => CSS.escape(element.localName);

/** @type {(element: Element, names: string[]) => Part[]} */
const attributeParts = (element, names) =>
  names.flatMap((name) => {
    const value = attribute(element, name);
    const isStable = value && value.length <= NAME_CHARACTERS_MAX && !looksGenerated(value);
    return isStable ? [cssPart(`${tagOf(element)}[${name}=${quoted(value)}]`)] : [];
  });

/**
 * The parts that describe the element itself. None uses the content of a field.
 * @type {(element: Element) => Part[]}
 */
function ownParts(element) {
  const [role, testIds] = [roleOf(element), attributeParts(element, TEST_IDS)];
  if (is(element, "iframe, frame")) return [...testIds, ...attributeParts(element, ["title", "name", "src"])];
  const [names, value] = [attributeParts(element, ["name"]), attribute(element, "value")];
  if (is(element, FORM_FIELD)) {
    const labels = usable([...labelsOf(element), attribute(element, "placeholder")]);
    const choices = value && is(element, TICKED_FIELD) ? names : [];
    return [
      ...labels.map((label) => textPart("label", label)),
      ...(role ? labels.map((label) => rolePart(role, label)) : []),
      ...(role && !is(element, "input, textarea, select, [contenteditable], [role=textbox], [role=combobox]")
        ? usable(namesOf(element)).map((name) => rolePart(role, name))
        : []),
      ...testIds,
      ...choices.map(({ text }) => cssPart(`${text}[value=${quoted(normalized(value))}]`)),
      ...names,
      ...usable([adjacentNameOf(element)]).map((label) => textPart("label", label)),
      ...attributeParts(element, ["title"]),
    ];
  }
  const texts = usable([textOf(element)]).map((text) => textPart("text", text));
  const roles = role ? usable(namesOf(element).toReversed()).map((name) => rolePart(role, name)) : [];
  // A number in a name is often a counter.
  const best = /\d/.test(textOf(element)) ? [...testIds, ...roles] : [...roles, ...testIds];
  return [...best, ...texts, ...names, ...attributeParts(element, ["aria-label", "title", "href"])];
}

/**
 * The sets of texts that may identify a container. A short number at the start of a row may be its position or its id,
 * so it supports a text without digits, such as a status, and stands alone only as the last choice.
 * @type {(container: Element, element: Element) => string[][]}
 */
function keysOf(container, element) {
  const isKey = (/** @type {Element} */ own) =>
    !childrenOf(own).length && !lineageOf(own).includes(element) && !is(own, FORM_FIELD) && isVisible(own);
  const texts = usable(byCss(container, "*").slice(0, 200).filter(isKey).map(textOf));
  const number = is(container, TABLE_ROW) ? texts.slice(0, 1).filter((text) => /^#?\d{1,3}$/.test(text)) : [];
  const keys = texts.filter((text) => /\p{L}|\d{4}/u.test(text)).slice(0, KEYS_MAX);
  const supported = keys.map((key) => (/\d/.test(key) ? [key] : [...number, key]));
  return number.length ? [...supported, number] : supported;
}

/** @type {(container: Element, element: Element) => Part[]} */
function containerParts(container, element) {
  const role = roleOf(container);
  const caption = container.querySelector(":scope > :is(legend, caption)");
  const names = usable([...labelsOf(container), caption && textOf(caption)]);
  const css = is(container, "[role=row]") ? '[role="row"]' : tagOf(container);
  // Only the innermost `div` around a text counts, so an outer one needs its class.
  const classes = [...container.classList].filter((name) => /^[a-z][\w-]*$/i.test(name) && !looksGenerated(name));
  const kinds = [css, ...classes.slice(0, 1).map((name) => `${css}.${name}`)];
  const keys = keysOf(container, element);
  return [
    ...(role ? names.map((name) => rolePart(role, name)) : []),
    ...attributeParts(container, [...TEST_IDS, "name"]),
    ...(is(container, "nav, main, header, footer, aside, dialog") ? [cssPart(css)] : []),
    ...kinds.flatMap((kind) => keys.map((texts) => holderPart(kind, texts))),
  ];
}

/**
 * Whether the element acts on the record in its row. A link that begins the row names that record itself.
 * @type {(element: Element, row: Element) => boolean}
 */
function actsOnRow(element, row) {
  const [role, text] = [roleOf(element) ?? "", normalized(textOf(element))];
  if (role === "link") return !text || !normalized(textOf(row)).startsWith(text);
  return ["button", "checkbox", "radio", "switch"].includes(role);
}

/** @type {(element: Element) => Generator<Proposal>} */
function* proposalsFor(element) {
  const own = ownParts(element);
  const containers = lineageOf(element).filter((outer) => outer !== element && !is(outer, "html, body, slot"));
  // The only button of today's table must not act on another record tomorrow.
  const row = containers.find((outer) => is(outer, TABLE_ROW));
  const rowParts = row && own.length && actsOnRow(element, row) ? containerParts(row, element) : [];
  for (const outer of rowParts) yield { parts: [outer, own[0]] };
  for (const part of own) yield { parts: [part] };
  const type = attributeParts(element, ["type"]);
  const kind = is(element, "input") && type.length ? type[0] : cssPart(tagOf(element));
  const isTelling = is(element, "iframe, frame, body, [type=password], [type=file], [type=search]");
  if (isTelling) yield { parts: [kind] };
  for (const container of containers.slice(0, CONTAINERS_MAX)) {
    for (const outer of containerParts(container, element)) {
      for (const part of own.length ? own.slice(0, 2) : [kind]) yield { parts: [outer, part] };
    }
  }
  for (const part of attributeParts(element, ["id"])) yield { parts: [part], doubt: "id" };
  const index = byCss(document, kind.text).indexOf(element);
  yield { parts: [kind, { text: `nth=${index}`, step: { ...NO_CONDITION, index } }], doubt: "position" };
}

/**
 * The arguments with which a tool finds exactly this element. `needs` are those of that tool.
 * @type {(tools: Tools, element: Element, needs: string[]) => Target | null}
 */
export function locate(tools, element, needs) {
  const isFrame = needs.includes("frame");
  for (const { parts, doubt } of proposalsFor(element)) {
    const [steps, text] = [parts.map(({ step }) => step), parts.map((part) => part.text).join(" >> ")];
    const selector = { steps, description: text };
    const { value } = tools("find", { selector, isAction: !isFrame, needs });
    if (value && Reflect.get(globalThis, "chosen") === element) {
      return { fields: (parts.length === 1 && !isFrame && parts[0].fields) || [["selector", text]], steps, doubt };
    }
  }
  return null;
}

/**
 * The element's name in comments.
 * @type {(element: Element) => string}
 */
export function subjectOf(element) {
  const { name, role } = descriptionOf(element);
  return name || attribute(element, "name") || role;
}
