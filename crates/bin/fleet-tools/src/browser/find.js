// Finds elements by the steps of `selector.rs`. The search includes open shadow trees.

/** Ends an operation. `missing` and `waiting` allow another attempt; `invalid` does not. */
class Problem {
  constructor(problem, message) {
    Object.assign(this, { problem, message });
  }
}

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
const BUTTON_INPUT = "input:is([type=button], [type=submit], [type=reset])";
const WITHOUT_TEXT = "head, head *, script, style, noscript, template";

const normalized = (text) =>
  (text ?? "")
    .replace(/[\u00ad\u200b]/g, "")
    .replace(/\s+/g, " ")
    .trim();

// The fields of a form hide its properties of the same name, so these functions use the prototypes.
const is = (element, css) => Element.prototype.matches.call(element, css);
const attribute = (element, name) => Element.prototype.getAttribute.call(element, name);
const childrenOf = (element) => [
  ...Reflect.get(Element.prototype, "children", element),
  ...(element.shadowRoot?.children ?? []),
];

function isVisible(element) {
  const style = getComputedStyle(element);
  if (style.display === "contents") return childrenOf(element).some(isVisible);
  const { width, height } = element.getBoundingClientRect();
  return width > 0 && height > 0 && style.visibility === "visible" && element.checkVisibility();
}

/** The text that a user reads. */
function textOf(element) {
  if (is(element, BUTTON_INPUT)) return element.value || { submit: "Submit", reset: "Reset" }[element.type] || "";
  const inner = element.shadowRoot ? [...element.shadowRoot.children].filter((child) => !is(child, WITHOUT_TEXT)) : [];
  return [...inner.map(textOf), element.innerText ?? element.textContent].join(" ");
}

/** CSS may change the case of the shown text, so the text of the source counts too. */
const textsOf = (element) => [textOf(element), ...(childrenOf(element).length ? [] : [element.textContent])];

function labelsOf(element) {
  const ids = attribute(element, "aria-labelledby")?.split(/\s+/) ?? [];
  const referenced = ids.map((id) => element.getRootNode().getElementById(id)).filter(Boolean);
  // A label may contain its field, whose options are not part of the label.
  const without = (node) =>
    node === element ? "" : node.contains(element) ? [...node.childNodes].map(without).join("") : node.textContent;
  const labels = [
    referenced.map(textOf).join(" "),
    attribute(element, "aria-label"),
    ...[...(element.labels ?? [])].map(without),
  ];
  return labels.filter(normalized);
}

/** The main cases of the accessible name, in their order of precedence. */
function nameOf(element) {
  const caption = element.querySelector(":scope > :is(caption, legend)");
  const content = is(element, "select, textarea") ? "" : textOf(caption ?? element);
  const picture = element.querySelector("[alt], [aria-label]");
  const attributes = ["alt", "title", "placeholder"].map((name) => attribute(element, name));
  const names = [...labelsOf(element), content, ...attributes, picture && nameOf(picture)];
  return names.find(normalized) ?? "";
}

const roleOf = (element) =>
  attribute(element, "role")?.trim().split(/\s+/)[0] || Object.keys(ROLES).find((role) => is(element, ROLES[role]));

function fits(pattern, text, wholly) {
  if (pattern.expression) return new RegExp(...pattern.expression).test(normalized(text));
  if (pattern.part === undefined) return normalized(text) === normalized(pattern.whole);
  const [own, wanted] = [text, pattern.part].map((one) => normalized(one).toLowerCase());
  return wholly ? own === wanted : own.includes(wanted);
}

function meets(element, { role, name, label, text }, wholly) {
  const any = (pattern, texts) => texts.some((one) => fits(pattern, one, wholly));
  return (
    (!role || roleOf(element) === role.toLowerCase()) &&
    (!name || any(name, [nameOf(element)])) &&
    (!label || any(label, [...labelsOf(element), attribute(element, "placeholder")])) &&
    (!text || (!is(element, WITHOUT_TEXT) && any(text, textsOf(element))))
  );
}

function byCss(root, css) {
  const hosts = [root, ...root.querySelectorAll("*")].filter((element) => element.shadowRoot);
  return [...root.querySelectorAll(css), ...hosts.flatMap((host) => byCss(host.shadowRoot, css))];
}

function byXpath(root, xpath) {
  const relative = root !== document && xpath.startsWith("/") ? `.${xpath}` : xpath;
  const found = document.evaluate(relative, root, null, XPathResult.ORDERED_NODE_SNAPSHOT_TYPE);
  const nodes = Array.from({ length: found.snapshotLength }, (_, position) => found.snapshotItem(position));
  return nodes
    .map((node) => (node instanceof Element ? node : (node.ownerElement ?? node.parentElement)))
    .filter(Boolean);
}

function search(root, step) {
  const { css, xpath, role, label, text } = step;
  const candidates = xpath
    ? byXpath(root, xpath).filter((element) => !css || is(element, css))
    : byCss(root, css ?? "*");
  const found = candidates.filter((element) => meets(element, step));
  if (!text || css || xpath || role || label) return found;
  // Text alone means the innermost element that has it.
  const all = new Set(found);
  return found.filter((element) => !childrenOf(element).some((child) => all.has(child)));
}

function findAll({ steps, description }) {
  try {
    return steps.reduce(
      (roots, step) => {
        if (step.index !== null) return [roots.at(step.index)].filter(Boolean);
        return [...new Set(roots.flatMap((root) => search(root, step)))];
      },
      [document],
    );
  } catch (error) {
    if (error.name !== "SyntaxError" && !error.message.includes("'evaluate'")) throw error;
    throw new Problem("invalid", `${description} is not a valid selector`);
  }
}

/** The first visible match. "Save" prefers the button "Save" to an earlier "Save as". */
function findBest(selector) {
  const all = findAll(selector);
  const visible = all.filter(isVisible);
  const candidates = visible.length ? visible : all;
  return candidates.find((element) => meets(element, selector.steps.at(-1), true)) ?? candidates[0];
}
