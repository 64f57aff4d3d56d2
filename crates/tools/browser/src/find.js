// Finds elements by the steps of `selector.rs`. The search includes open shadow trees.
//
// A text that is inside a record is also inside the list of all records. So of nested elements that a text names, only
// the innermost counts, and `A >> B` cannot take `B` from another record than that of `A`.

/**
 * @typedef {object} Matches
 * @property {Element[]} elements In the order of the page.
 * @property {Element[][]} containers For each text that names what to search in, the elements that it names.
 */

/** Ends an operation. `missing`, `ambiguous` and `waiting` allow another attempt; `invalid` does not. */
export class Problem {
  constructor(problem, message) {
    Object.assign(this, { problem, message });
  }
}

const declaredLabelsOf = (element) => [...labelsOf(element), attribute(element, "placeholder")];

const commandAround = (element) => lineageOf(element).find((own) => is(own, COMMAND));

/** Whether the pattern asks for a whole text, and the command has more than that. A card is also named by its heading. */
function saysMore(command, { plain, whole, inner }) {
  const wanted = plain ?? whole ?? inner;
  if (wanted === undefined) return false;
  const headings = byCss(command, "h1, h2, h3, h4, h5, h6").flatMap(textsOf);
  return !matchesAny({ plain: wanted }, [...textsOf(command), undecoratedTextOf(command), ...headings].map(normalized));
}

function fitsStep(element, { role, name, label, text, has }) {
  if (role && roleOf(element) !== role.toLowerCase()) return false;
  if (name && !matchesAny(name, [...namesOf(element), adjacentNameOf(element)])) return false;
  if (label && !matchesAny(label, [...declaredLabelsOf(element), adjacentNameOf(element)])) return false;
  if (text && (!matchesContent(text, element) || (is(element, COMMAND) && saysMore(element, text)))) return false;
  return !has.length || matchSteps(element, has, { keepsOuter: true }).elements.length > 0;
}

function byXpath(root, xpath) {
  const relative = root !== document && xpath.startsWith("/") ? `.${xpath}` : xpath;
  const found = document.evaluate(relative, root, null, XPathResult.ORDERED_NODE_SNAPSHOT_TYPE);
  const nodes = Array.from({ length: found.snapshotLength }, (_, position) => found.snapshotItem(position));
  return nodes
    .map((node) => (node instanceof Element ? node : (node.ownerElement ?? node.parentElement)))
    .filter(Boolean);
}

/** CSS that begins with `:scope` may also describe the root itself or its siblings, which only its parent can find. */
function byRelativeCss(root, css) {
  if (root === document || !/^:scope(\s*[+~]|[.#:[]|$)/.test(css)) return byCss(root, css);
  if (!root.parentElement) return [root, ...byCss(root, css)].filter((element) => element !== root || is(root, css));
  const position = [...root.parentElement.children].indexOf(root) + 1;
  return [...root.parentElement.querySelectorAll(css.replace(":scope", `:scope > :nth-child(${position})`))];
}

/** Text alone means the innermost element that has it. A slot has no box, so its parent stands for it. */
function byText(root, pattern) {
  const found = new Set(byCss(root, "*").filter((element) => !is(element, "slot") && matchesContent(pattern, element)));
  const hasInner = (element) =>
    childrenOf(element).some((child) => found.has(child) || (is(child, "slot") && hasInner(child)));
  const innermost = [...found].filter((element) => !hasInner(element));
  if (pattern.expression) return innermost;
  // An error lists the whole text that would match.
  if (pattern.part !== undefined) return innermost.map((element) => commandAround(element) ?? phraseAround(element));
  return innermost.filter((element) => {
    const command = commandAround(element);
    return command ? !saysMore(command, pattern) : !isInPhrase(element);
  });
}

const phraseAround = (element) => lineageOf(element).find((own) => !isInPhrase(own)) ?? element;

function search(root, step) {
  const { css, xpath, role, label, text } = step;
  if (text && !(css || xpath || role || label)) return byText(root, text);
  const candidates = xpath
    ? byXpath(root, xpath).filter((element) => !css || is(element, css))
    : byRelativeCss(root, css ?? "*");
  return candidates.filter((element) => fitsStep(element, step));
}

/** @type {(elements: Element[]) => Element[]} */
export function innermostAmong(elements) {
  const outer = new Set(elements.flatMap((element) => lineageOf(element).slice(1)));
  return elements.filter((element) => !outer.has(element));
}

const patternsOf = ({ name, label, text, has }) => [name, label, text, ...has.flatMap(patternsOf)].filter(Boolean);
const searchAll = (roots, step) => [...new Set(roots.flatMap((root) => search(root, step)))];

/** The matches of a step that only adds a condition to the previous one, as in `tr:has-text("Ada").open`. */
function refined(elements, step) {
  if (!/^:scope([.#:[]|$)/.test(step.css ?? "")) return undefined;
  const [found, known] = [searchAll(elements, step), new Set(elements)];
  return found.every((element) => known.has(element)) ? found : undefined;
}

/** @type {(root: Element | Document, steps: object[], options: {keepsOuter?: boolean}) => Matches} */
function matchSteps(root, steps, { keepsOuter }) {
  const hasIndex = steps.some(({ index }) => index !== null);
  // A regular expression with an index counts as in Playwright, which converted workflows need.
  const isNaming = (pattern) => !keepsOuter && !(hasIndex && pattern.expression);
  let [elements, containers, areNamed] = [[root], [], false];
  for (const step of steps) {
    const same = refined(elements, step);
    const roots = areNamed && !same ? innermostAmong(elements) : elements;
    if (step.index === null) {
      if (areNamed && !same) containers.push(roots);
      elements = same ?? searchAll(roots, step);
    } else {
      [elements, containers] = [[roots.at(step.index)].filter(Boolean), []];
    }
    areNamed = (areNamed && Boolean(same)) || patternsOf(step).some(isNaming);
  }
  return { elements: areNamed ? innermostAmong(elements) : elements, containers };
}

/** @type {(selector: {steps: object[], description: string}, options?: {keepsOuter?: boolean}) => Matches} */
export function findMatches({ steps, description }, options = {}) {
  try {
    return matchSteps(document, steps, options);
  } catch (error) {
    if (error.name !== "SyntaxError" && !error.message.includes("'evaluate'")) throw error;
    throw new Problem("invalid", `${description} is not a valid selector`);
  }
}

function loosened(step) {
  const loose = (pattern) =>
    !pattern || pattern.expression ? pattern : { part: pattern.plain ?? pattern.whole ?? pattern.inner };
  return { ...step, name: loose(step.name), label: loose(step.label), text: loose(step.text), has: step.has.map(loosened) };
}

/**
 * The visible elements that would match if a part of a text were enough.
 * @type {(selector: {steps: object[], description: string}) => Element[]}
 */
export const findSimilar = (selector) =>
  findMatches({ ...selector, steps: selector.steps.map(loosened) }).elements.filter(isVisible);

const findAll = (selector) => findMatches(selector).elements;
