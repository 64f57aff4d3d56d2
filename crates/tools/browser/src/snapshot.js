// The operation of `snapshot.rs`. It uses the roles and names of the search, so that each entry finds its element.
//
// No entry has the content of a field: a page can show a password in any kind of field.

import { isShown } from "./choose.js";
import { innermostAmong } from "./find.js";
import { OPERATIONS, TEXT_FIELD, chosen, isChecked, isEnabled } from "./operations.js";
import { attribute, byCss, childrenOf, is, remembered } from "./script/dom.js";
import { TICKED_FIELD, labelsOf } from "./script/labels.js";
import { piecesOf, unmarked } from "./script/matching.js";
import { adjacentNameOf, hasFieldText, namesOf, roleOf, rowTextOf } from "./script/names.js";
import { normalized, textOf } from "./script/text.js";

/** Roles that only structure text. */
const UNLISTED = /^(none|presentation|generic|paragraph|list|listitem|row|rowgroup|(grid)?cell|(row|column)header)$/;
/** Roles whose content is not a name that a reader would use. */
const CONTAINER =
  /^(main|navigation|banner|contentinfo|region|article|form|search|(alert)?dialog|table|(tree)?grid|(radio)?group|menu(bar)?|tab(list|panel)|toolbar|tree|listbox)$/;
const NAME_CHARACTERS_MAX = 300;

/** @typedef {{element: Element, role: string, names: string[], keys: string[]}} Candidate */

/**
 * The element and its descendants, in the order in which they are drawn.
 * @type {(element: Element) => Element[]}
 */
const treeOf = (element) => [element, ...childrenOf(element).flatMap(treeOf)];

/** @type {(element: Element) => Candidate[]} */
function candidateOf(element) {
  const role = roleOf(element);
  if (!role || role !== role.toLowerCase() || UNLISTED.test(role)) return [];
  const [full, plain] = namesOf(element);
  const texts = [adjacentNameOf(element) ?? "", plain, full];
  return [{ element, role, names: texts.map(normalized).filter(Boolean), keys: texts.flatMap(piecesOf).map(unmarked) }];
}

/** @type {(candidate: Candidate) => string | undefined} */
function listedNameOf({ element, role, names }) {
  const hidesContent = CONTAINER.test(role) || role === "textbox" || hasFieldText(element);
  const isContent = hidesContent && !labelsOf(element).length && names.at(-1) === normalized(textOf(element));
  const name = isContent ? normalized(adjacentNameOf(element)) : names[0];
  return name?.length <= NAME_CHARACTERS_MAX ? name : undefined;
}

/** For the candidates that share a key: the elements that each exact name finds. */
const exactMatchesAmong = remembered((/** @type {Candidate[]} */ twins) =>
  remembered((/** @type {string} */ name) =>
    innermostAmong(twins.filter(({ names }) => names.includes(name)).map(({ element }) => element)),
  ),
);

/**
 * The arguments that find the candidate. `peers` are all elements with its role, in the order of the search.
 * @type {(candidate: Candidate, peers: Candidate[], twinsOf: (name: string) => Candidate[]) => object}
 */
function argumentsOf(candidate, peers, twinsOf) {
  const { element, role } = candidate;
  const name = listedNameOf(candidate);
  if (name && twinsOf(name).length === 1) return { role, name };
  const index = name ? exactMatchesAmong(twinsOf(name))(name).indexOf(element) : -1;
  return index < 0 ? { role, index: peers.indexOf(candidate) } : { role, name, exact: true, index };
}

/** @param {Element} element */
function stateOf(element) {
  const flag = (/** @type {string} */ name) => ({ true: true, false: false })[attribute(element, name) ?? ""];
  return {
    type: element instanceof HTMLInputElement && is(element, TEXT_FIELD) ? element.type : undefined,
    filled: is(element, TEXT_FIELD) ? Reflect.get(element, "value") !== "" : undefined,
    checked: is(element, `${TICKED_FIELD}, [aria-checked]`) ? isChecked(element) : undefined,
    required: is(element, ":required, [aria-required=true]") || undefined,
    disabled: !isEnabled(element) || undefined,
    expanded: flag("aria-expanded"),
    selected: flag("aria-selected"),
    options: element instanceof HTMLSelectElement ? [...element.options].map(({ label }) => label) : undefined,
    row: rowTextOf(element),
  };
}

/** @type {(groups: Map<string, Candidate[]>, key: string, candidate: Candidate) => void} */
function addTo(groups, key, candidate) {
  if (!groups.has(key)) groups.set(key, []);
  if (groups.get(key)?.at(-1) !== candidate) groups.get(key)?.push(candidate);
}

/** @param {Element[]} elements */
function entriesOf(elements) {
  const candidates = new Map(
    byCss(document, "*")
      .flatMap(candidateOf)
      .map((own) => [own.element, own]),
  );
  const groups = new Map();
  for (const candidate of candidates.values()) {
    addTo(groups, candidate.role, candidate);
    for (const key of candidate.keys) addTo(groups, `${candidate.role} ${key}`, candidate);
  }
  return elements.flatMap((element) => {
    const candidate = candidates.get(element);
    if (!candidate || !isShown(element)) return [];
    const twinsOf = (/** @type {string} */ name) => groups.get(`${candidate.role} ${unmarked(name)}`);
    const entry = { ...argumentsOf(candidate, groups.get(candidate.role), twinsOf), ...stateOf(element) };
    return Object.fromEntries(Object.entries(entry).filter(([, value]) => value !== undefined));
  });
}

Object.assign(OPERATIONS, {
  /** @param {{hasElement: boolean}} options */
  snapshot({ hasElement }) {
    const elements = treeOf(hasElement ? chosen() : document.documentElement);
    const [frameElements, included] = [byCss(document, "iframe, frame"), new Set(elements)];
    /** @type {{selector: string, visible: boolean}[]} */
    const all = OPERATIONS.frames();
    const frames = all.flatMap(({ selector, visible }, position) => {
      if (!visible || !included.has(frameElements[position])) return [];
      const isUnique = all.filter((other) => other.selector === selector).length === 1;
      return isUnique ? selector : `iframe, frame >> nth=${position}`;
    });
    return { elements: entriesOf(elements), frames };
  },
});
