// The operations that tools run in a page. `find` chooses an element, and later operations use it.

/** A longer result cannot be returned, so the page does not send it. */
const CHARACTERS_MAX = 2 ** 20;
/** The only spelling that each type of field accepts. All but `number` take a value and not a sequence of keys. */
const SPELLINGS = new Map([
  ["number", "a number such as 1234.5, with a point and no groups or unit"],
  ["range", "a number such as 2.5 that is one of the slider's steps"],
  ["date", "a date such as 2030-12-31"],
  ["datetime-local", "a date and time such as 2030-12-31T14:30"],
  ["month", "a month such as 2030-12"],
  ["week", "a week such as 2030-W52"],
  ["time", "a time such as 14:30"],
  ["color", "a color such as #ff8800"],
]);
export const TEXT_FIELD =
  "textarea, input:not([type=checkbox], [type=radio], [type=file], [type=image], " + BUTTON_INPUT + ")";
/** The time in which a dialog may close after a click. */
const CLOSING_MS = 2_000;
const CHECKABLE = "input:is([type=checkbox], [type=radio]), [aria-checked]";

export const problem = (kind, state) => new Problem(kind, `${globalThis.chosenAs} ${state}`);
export const isEnabled = (element) => !is(element, ":disabled") && !element.closest("[aria-disabled=true]");
export const isChecked = (element) =>
  is(element, "input") ? element.checked : attribute(element, "aria-checked") === "true";
const brief = (element) =>
  `<${element.localName}${attribute(element, "id") ? ` id="${attribute(element, "id")}"` : ""}>`;

/** For each need: its test, and the problem of an element that fails it. */
const NEEDS = {
  visible: [isVisible, "waiting", "is not visible"],
  enabled: [isEnabled, "waiting", "is disabled"],
  writable: [(element) => !element.readOnly, "waiting", "is read-only"],
  frame: [(element) => is(element, "iframe, frame"), "invalid", "is not a frame"],
  field: [(element) => is(element, TEXT_FIELD) || element.isContentEditable, "invalid", "is not a text field"],
  select: [(element) => is(element, "select"), "invalid", "is not a `select` element; click it and then its option"],
  checkable: [(element) => is(element, CHECKABLE), "invalid", "is not a checkbox or radio button"],
};

function unmetNeed(element, needs) {
  for (const [test, kind, state] of needs.map((need) => NEEDS[need]).filter(Boolean)) {
    if (!test(element)) return { kind, state };
  }
}

export function chosen() {
  if (!globalThis.chosen?.isConnected) throw new Problem("waiting", "the element is still changing");
  return globalThis.chosen;
}

/** After a search with the need `any`: fails unless all matches are parts of one thing, such as the boxes of a code. */
export function requireParts(isPart) {
  if (globalThis.matched.length > 1 && !globalThis.matched.every(isPart)) {
    throw ambiguity(globalThis.matched, globalThis.chosenAs);
  }
}

/** Whether the last action was on this element a moment ago, and so its dialog may be closing. */
const mayBeClosing = (element) => element === globalThis.actedOn && performance.now() - globalThis.actedAt < CLOSING_MS;

/** A label stands for its field. */
function controlOf(element) {
  const label = !is(element, "input, select, textarea") && lineageOf(element).find((own) => is(own, "label"));
  if (!label) return element;
  return label.control ?? byCss(document, FORM_FIELD).find((field) => adjacentLabelOf(field) === label) ?? element;
}

/** The matches that the tool can operate. A label between a box and a field names the one that suits the tool. */
function candidatesOf(matches, needs) {
  const all = needs.includes("control") ? [...new Set(matches.map(controlOf))] : matches;
  return preferring(all, (element) => unmetNeed(element, needs)?.kind !== "invalid");
}

const contentOf = (field) => (is(field, TEXT_FIELD) ? field.value : textOf(field));

function notifyChange(element) {
  for (const name of ["input", "change"]) element.dispatchEvent(new Event(name, { bubbles: true, composed: true }));
}

function propertyOf(element, { property, attribute: name }) {
  if (name) return attribute(element, name);
  const readers = {
    text: () => (is(element, TEXT_FIELD) ? element.value : textOf(element).trim()),
    value: () => element.value ?? null,
    html: () => element.innerHTML,
    outerHtml: () => element.outerHTML,
    checked: () => isChecked(element),
    visible: () => isVisible(element),
  };
  return readers[property]();
}

function part(value, { offset, limit }) {
  if (typeof value !== "string") return value;
  const [start, length] = [offset ?? 0, Math.min(limit ?? Infinity, CHARACTERS_MAX)];
  // A character has up to two units.
  return Array.from(value.slice(0, 2 * (start + length)))
    .slice(start, start + length)
    .join("");
}

/** The element that receives the mouse. Pages often hide a checkbox and style its label. */
function surfaceOf(element) {
  const { width, left, right } = element.getBoundingClientRect();
  const isUsable = isVisible(element) && width > 2 && right > -scrollX && left < document.documentElement.scrollWidth;
  return (!isUsable && [...(element.labels ?? [])].find(isVisible)) || element;
}

/** The middle of the part of the element that is in the viewport. A link may have a box on each of several lines. */
export function middleOf(element) {
  const box = [...element.getClientRects()].find((one) => one.width && one.height) ?? element.getBoundingClientRect();
  const middle = (start, end, size) => (Math.max(start, 0) + Math.min(end, size)) / 2;
  return [middle(box.left, box.right, innerWidth), middle(box.top, box.bottom, innerHeight)];
}

export const OPERATIONS = {
  /** Chooses the element, and returns its description. With the need `any`, the first of several is enough. */
  find({ selector, isAction, needs }) {
    const { elements, hasHiddenTwin } = choose(selector, isAction);
    const found = candidatesOf(elements, needs);
    if (!found.length) throw absence(selector);
    if (found.length > 1 && !needs.includes("any")) throw ambiguity(found, selector.description);

    const [element] = found;
    Object.assign(globalThis, { chosen: element, matched: found, chosenAs: selector.description });
    const unmet = unmetNeed(element, needs);
    if (unmet) throw problem(unmet.kind, unmet.state);
    // The mouse has its own test for covers. Keys and values would reach the field through a dialog.
    if (isAction && needs.includes("control") && isVisible(element) && !isReachable(element)) {
      throw problem("waiting", "is behind a dialog");
    }
    if (isAction && hasHiddenTwin && !needs.includes("control") && mayBeClosing(element)) {
      throw problem("waiting", "is in a dialog that may be closing");
    }
    return descriptionOf(element);
  },

  absent({ selector, mayBeHidden }) {
    if (findAll(selector).some((element) => !mayBeHidden || isVisible(element))) {
      throw new Problem("waiting", `${selector.description} is still ${mayBeHidden ? "visible" : "present"}`);
    }
    // A part of a text never matches, so it would count as gone from the start.
    if (findSimilar(selector).length) {
      throw new Problem("waiting", `a similar element is still visible, although ${absence(selector).message}`);
    }
  },

  /** Scrolls to the element if necessary, and returns a point on it. */
  aim({ isNested }) {
    const element = surfaceOf(chosen());
    if (!isVisible(element)) throw problem("waiting", "is not visible");
    if (isNested || !element.contains(element.getRootNode().elementFromPoint(...middleOf(element)))) {
      element.scrollIntoView({ block: "center", inline: "center", behavior: "instant" });
    }
    return middleOf(element);
  },

  /** Checks that the mouse is over the element, and returns the point again. */
  hit() {
    const element = surfaceOf(chosen());
    // In quirks mode, a bare `:hover` matches only links.
    if (is(element, ":is(:hover)")) return middleOf(element);
    const cover = document.elementFromPoint(...middleOf(element));
    throw problem("waiting", `is covered by ${cover && !element.contains(cover) ? brief(cover) : "another element"}`);
  },

  /** The origin and scale of the content of a frame. */
  origin() {
    const frame = chosen();
    const [box, style] = [frame.getBoundingClientRect(), getComputedStyle(frame)];
    const scale = box.width / frame.offsetWidth || 1;
    const [left, top] = [
      frame.clientLeft + parseFloat(style.paddingLeft),
      frame.clientTop + parseFloat(style.paddingTop),
    ];
    return [box.left + left * scale, box.top + top * scale, scale];
  },

  corners() {
    chosen().scrollIntoView({ block: "nearest", inline: "nearest", behavior: "instant" });
    const { left, top, right, bottom } = chosen().getBoundingClientRect();
    return [
      [left, top],
      [right, bottom],
    ];
  },

  focus() {
    let element = chosen();
    // A part of an editor receives keys through the editor.
    while (element.parentElement?.isContentEditable && !is(element, TEXT_FIELD)) element = element.parentElement;
    element.focus();
    // Otherwise, the keys would reach another field. The body stands for the page.
    if (element === document.body && !element.isContentEditable) return document.activeElement.blur();
    if (!is(element, ":focus-within")) {
      throw problem("waiting", "does not take the focus");
    }
  },

  /** Prepares a field for `value`. Its `state` is `done` if it has the value, `end` if the cursor must move, or `ready`. */
  prepare({ value, clear, mayMoveOn, needsPoint }) {
    const field = chosen();
    if (needsPoint && !is(field, "[type=number], [type=range]")) {
      const advice = "write `value` as a text with the page's decimal mark";
      throw problem("invalid", `may take the point for a separator of thousands; ${advice}`);
    }
    OPERATIONS.focus();
    const before = contentOf(field);
    const spelling = is(field, "input") && SPELLINGS.get(field.type);
    const isPicker = spelling && field.type !== "number";
    // The browser would drop or cut such a value silently. The messages omit the value, which may be a password.
    if (spelling) {
      const trial = Object.assign(field.cloneNode(), { value });
      if (trial.value !== value.toLowerCase() && trial.value !== value)
        throw problem("invalid", `does not accept this value: its type is \`${field.type}\`, so write ${spelling}`);
    } else if (field.maxLength >= (mayMoveOn ? 2 : 0) && value.length + (clear ? 0 : field.value.length) > field.maxLength) {
      throw problem("invalid", `accepts at most ${field.maxLength} characters`);
    }
    if (isPicker) {
      field.value = value;
      notifyChange(field);
      return { state: "done", before: clear ? before : "" };
    }
    if (!is(field, TEXT_FIELD)) {
      getSelection().selectAllChildren(field);
      if (!clear) getSelection().collapseToEnd();
    } else if (clear) {
      field.select();
    } else if (field.selectionStart === null) {
      return { state: "end", before };
    } else {
      field.setSelectionRange(field.value.length, field.value.length);
    }
    return { state: "ready", before };
  },

  /** The content of the field after a number of `keys`. A box for one character passes further keys to its neighbors. */
  entered({ keys }) {
    const field = chosen();
    if (keys < 2 || contentOf(field).length !== 1) return contentOf(field);
    const rows = lineageOf(field).map((group) => byCss(group, TEXT_FIELD).filter(isVisible));
    const boxes = rows.map((row) => row.slice(row.indexOf(field)).slice(0, keys)).find((row) => row.length === keys);
    return boxes?.every((box) => box.value.length === 1) ? boxes.map(contentOf).join("") : contentOf(field);
  },

  select({ values, position }) {
    const list = chosen();
    const options = [...list.options];
    const byText = (value) => {
      const alike = options.filter((option) => folded(option.label) === folded(value));
      const found = preferring(alike, (option) => normalized(option.label) === normalized(value));
      if (found.some((option) => option.value !== found[0].value)) {
        throw problem("invalid", `has ${found.length} options ${JSON.stringify(value)}; give the value or \`position\``);
      }
      return found[0];
    };
    const wanted =
      position === null
        ? values.map((value) => options.find((option) => option.value === value) ?? byText(value))
        : [options[position]];
    if (wanted.length > 1 && !list.multiple) throw problem("invalid", "allows only one option");
    if (wanted.includes(undefined)) {
      const known = options
        .slice(0, 20)
        .map((option) => JSON.stringify(option.label.slice(0, 50)))
        .join(", ");
      throw problem(
        "missing",
        `has no option ${JSON.stringify(position ?? values[wanted.indexOf(undefined)])} among ${known || "none"}`,
      );
    }
    if (!wanted.every(isEnabled)) throw problem("waiting", "has the option, but it is disabled");
    for (const option of options) option.selected = wanted.includes(option);
    notifyChange(list);
    return wanted.map((option) => option.value);
  },

  /** Whether a click is necessary to reach the state. */
  differs({ checked }) {
    if (!checked && isChecked(chosen()) && chosen().type === "radio")
      throw problem("invalid", "is a radio button; check another one instead");
    return isChecked(chosen()) !== checked;
  },

  /** For a file field, whether it allows several files; otherwise null. */
  fileField: () => (is(chosen(), "input[type=file]") ? chosen().multiple : null),

  read: (options) => part(propertyOf(chosen(), options), options),

  readPage(options) {
    const isSource = ["html", "outerHtml"].includes(options.property);
    const element = (!isSource && document.body) || document.documentElement;
    return part(propertyOf(element, isSource ? { ...options, property: "outerHtml" } : options), options);
  },

  readAll(options) {
    const [all, start] = [findAll(options.selector), options.offset ?? 0];
    const values = all
      .slice(start, start + (options.limit ?? Infinity))
      .map((element) => part(propertyOf(element, options), {}));
    return { values, count: all.length };
  },

  frames: () =>
    byCss(document, "iframe, frame").map((frame, position) => {
      const key = ["id", "name"].find((name) => attribute(frame, name));
      const selector = key
        ? `${frame.localName}[${key}="${CSS.escape(attribute(frame, key))}"]`
        : `iframe, frame >> nth=${position}`;
      return { selector, name: frame.name, url: frame.src, visible: isVisible(frame) };
    }),

  status: () => performance.getEntriesByType("navigation")[0]?.responseStatus || null,
};

function run(name, options) {
  try {
    return { value: OPERATIONS[name](options) };
  } catch (error) {
    if (error instanceof Problem) return error;
    throw error;
  }
}
