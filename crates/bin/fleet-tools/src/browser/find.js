// Finds elements by the steps of `selector.rs`, and chooses the best match. The search includes open shadow trees.
//
// A match is an element with `ranks`, one for each step. Of two matches, the first different rank decides.

/** Ends an operation. `missing` and `waiting` allow another attempt; `invalid` does not. */
export class Problem {
  constructor(problem, message) {
    Object.assign(this, { problem, message });
  }
}

/** A label that only the layout shows ranks below a declared one with the same text. */
const ADJACENT_PENALTY = 0.5;
/** A container ranks below a matching one inside it, such as a layout table's row below the row of a record. */
const OUTER_PENALTY = 0.25;
const CLICKABLE = "button, a[href], [role=button], [role=link], [role=menuitem], [role=tab]";

function rankOfNames(pattern, names, element) {
  const adjacent = Math.max(bestRankOf(pattern, adjacentNamesOf(element)), RANK.decorated) + ADJACENT_PENALTY;
  return Math.min(bestRankOf(pattern, names), adjacent);
}

function rankInStep(element, { role, name, label, text, has }, options) {
  if (role && roleOf(element) !== role.toLowerCase()) return Infinity;
  const ranks = [RANK.whole];
  if (name) ranks.push(rankBetweenElements(name, element, rankOfNames(name, namesOf(element), element)));
  if (label) ranks.push(rankOfNames(label, [...labelsOf(element), attribute(element, "placeholder")], element));
  if (text) ranks.push(rankOfContent(text, element));
  if (has.length) {
    const inner = matchSteps(element, has, { ...options, keepsAll: true });
    ranks.push(inner.reduce((best, match) => Math.min(best, Math.max(...match.ranks)), Infinity));
  }
  return Math.max(...ranks);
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
  if (root === document || !/^:scope(\s*[+~]|[.#:[])/.test(css)) return byCss(root, css);
  if (!root.parentElement) return [root, ...byCss(root, css)].filter((element) => element !== root || is(root, css));
  const position = [...root.parentElement.children].indexOf(root) + 1;
  return [...root.parentElement.querySelectorAll(css.replace(":scope", `:scope > :nth-child(${position})`))];
}

/** Text alone means the innermost element that has it. A slot has no box, so its parent stands for it. */
function byText(root, pattern) {
  const hasText = (element) => !is(element, WITHOUT_TEXT) && bestRankOf(pattern, textsOf(element)) < Infinity;
  const found = new Set(byCss(root, "*").filter((element) => !is(element, "slot") && hasText(element)));
  const hasInner = (element) =>
    childrenOf(element).some((child) => found.has(child) || (is(child, "slot") && hasInner(child)));
  const rank = (element) => {
    const own = rankOfContent(pattern, element);
    const parent = is(element, EMPHASIS) && drawnParentOf(element);
    // An emphasis may be a part of a longer word, or of the text of a button.
    const outer = parent && found.has(parent) ? rankOfContent(pattern, parent) : own;
    return outer === RANK.inside || (parent && is(parent, CLICKABLE)) ? outer : own;
  };
  return [...found].filter((element) => !hasInner(element)).map((element) => ({ element, rank: rank(element) }));
}

function search(root, step, options) {
  const { css, xpath, role, label, text } = step;
  const candidates = () =>
    xpath ? byXpath(root, xpath).filter((element) => !css || is(element, css)) : byRelativeCss(root, css ?? "*");
  const found =
    text && !(css || xpath || role || label)
      ? byText(root, text)
      : candidates().map((element) => ({ element, rank: rankInStep(element, step, options) }));
  return found.filter(({ rank }) => rank < (options.isStrict ? RANK.inside : Infinity));
}

function compareRanks(first, second) {
  const position = first.ranks.findIndex((rank, own) => rank !== second.ranks[own]);
  return position < 0 ? 0 : first.ranks[position] - second.ranks[position];
}

/** The matches of a step inside the matches of the previous one. */
function advance(roots, previous, step, options) {
  const searches = roots.map((root) => ({ ...root, found: search(root.element, step, options) }));
  const fruitful = searches.filter(({ found }) => found.length);
  const innerRanks = new Map();
  for (const { element, ranks } of previous?.text || previous?.has.length ? fruitful : []) {
    for (const outer of lineageOf(element).slice(1)) {
      innerRanks.set(outer, Math.min(innerRanks.get(outer) ?? Infinity, ranks.at(-1)));
    }
  }
  const matches = new Map();
  for (const root of fruitful) {
    const isOuter = innerRanks.get(root.element) <= root.ranks.at(-1);
    const earlier = isOuter ? root.ranks.with(-1, root.ranks.at(-1) + OUTER_PENALTY) : root.ranks;
    for (const { element, rank } of root.found) {
      const match = { element, ranks: [...earlier, rank] };
      if (!matches.has(element) || compareRanks(match, matches.get(element)) < 0) matches.set(element, match);
    }
  }
  return [...matches.values()];
}

/** If the row of "INV-10" lacks the wanted button, the row of "INV-100" must not stand in for it. */
function withoutFragments(matches) {
  const isBetter = (limit) => (match) => match.ranks.at(-1) < limit;
  const limit = [RANK.compound, RANK.inside].find((own) =>
    matches.some((match) => isBetter(own)(match) && isVisible(match.element)),
  );
  return limit ? matches.filter(isBetter(limit)) : matches;
}

function matchSteps(root, steps, options) {
  let matches = [{ element: root, ranks: [] }];
  for (const [position, step] of steps.entries()) {
    if (step.index !== null) {
      matches = [matches.at(step.index) ?? []].flat().map((one) => ({ ...one, ranks: [...one.ranks, RANK.whole] }));
      continue;
    }
    matches = advance(matches, steps[position - 1], step, options);
    // An index counts all matches of its step.
    if (!options.keepsAll && steps[position + 1]?.index === null) matches = withoutFragments(matches);
  }
  return matches;
}

function findMatches({ steps, description, isStrict }, keepsAll) {
  try {
    return matchSteps(document, steps, { isStrict, keepsAll });
  } catch (error) {
    if (error.name !== "SyntaxError" && !error.message.includes("'evaluate'")) throw error;
    throw new Problem("invalid", `${description} is not a valid selector`);
  }
}

const findAll = (selector) => findMatches(selector, true).map(({ element }) => element);

const isByName = ({ steps }) => Boolean(steps.at(-1).name || steps.at(-1).label);

/** Pages often hide a checkbox or a file field, and style its label. */
const isShown = (element) =>
  isVisible(element) || (is(element, `${TICKED_FIELD}, input[type=file]`) && ownLabelsOf(element).some(isVisible));

/** The matches that are equally good and better than all others, in the order of the page. */
function bestMatches(selector) {
  const all = findMatches(selector, false);
  const visible = all.filter(({ element }) => (isByName(selector) ? isShown : isVisible)(element));
  const sorted = (visible.length ? visible : all).toSorted(compareRanks);
  return sorted.filter((match) => compareRanks(match, sorted[0]) === 0);
}

/** Text behind a dialog can still be read, so a banner about cookies does not replace the heading of its page. */
function reachableAmong(matches, selector, isAction) {
  if (matches.length < 2 || !(isAction || isByName(selector))) return matches;
  const reachable = new Set(inFront(matches.map(({ element }) => element)));
  return matches.filter(({ element }) => reachable.has(element));
}

export const findBest = (selector) => reachableAmong(bestMatches(selector), selector, false)[0]?.element;

/** Whether the selector probably means another element, which the page has not added yet. */
function isPartial({ ranks }, steps, isAction) {
  return steps.some(({ name, label }, position) => {
    const isIndexed = (steps[position + 1]?.index ?? null) !== null;
    // A container, or a text that is only read, usually has more words than its selector.
    const needsWhole = name || label || (isAction && position === steps.length - 1);
    return !isIndexed && Math.floor(ranks[position]) > (needsWhole ? RANK.line : RANK.words);
  });
}
