// The operations of `submission.rs`.
//
// A page's own call of `checkValidity` also fires `invalid`. So that event only counts after input that submits the form.

import { OPERATIONS, TEXT_FIELD } from "./operations.js";
import { is, isVisible } from "./script/dom.js";
import { mentionOf } from "./script/names.js";

/**
 * @typedef {object} Submission
 * @property {AbortController} listeners
 * @property {boolean} [isSent]
 * @property {{event: Event, submitter: Element, field: Element, objection: string}} [refusal]
 */

/** The watch outlasts the operation that starts it. */
const kept = /** @type {{submission?: Submission}} */ (globalThis);

/**
 * A field may hide the property `elements` of its form.
 * @type {(form: HTMLFormElement) => HTMLInputElement[]}
 */
const fieldsOf = (form) => /** @type {HTMLInputElement[]} */ ([...Reflect.get(HTMLFormElement.prototype, "elements", form)]);

/**
 * The element with which the event asks the browser to submit a form. With several fields, Enter clicks the form's button.
 * @type {(event: Event) => HTMLInputElement | undefined}
 */
function submitterOf(event) {
  const found = event.composedPath().find((own) => own instanceof Element && is(own, "button, input"));
  const control = /** @type {HTMLInputElement | undefined} */ (found);
  if (!control?.form) return undefined;
  if (event.type === "click") return ["submit", "image"].includes(control.type) ? control : undefined;
  const typed = fieldsOf(control.form).filter((field) => is(field, TEXT_FIELD) && !is(field, "[type=hidden], textarea"));
  const isEnter = /** @type {KeyboardEvent} */ (event).key === "Enter";
  return isEnter && typed.length === 1 && typed[0] === control ? control : undefined;
}

/**
 * The browser's message for a malformed address quotes parts of the value, which may be secret.
 * @type {(field: HTMLInputElement) => string}
 */
const objectionTo = (field) =>
  field.validity.typeMismatch ? `Its text is no valid \`${field.type}\`.` : field.validationMessage;

Object.assign(OPERATIONS, {
  watchSubmission() {
    kept.submission?.listeners.abort();
    /** @type {Submission} */
    const submission = { listeners: new AbortController() };
    const options = { capture: true, signal: submission.listeners.signal };
    const watch = (/** @type {Event} */ event) => {
      const submitter = submitterOf(event);
      if (!submitter?.form) return;
      submitter.form.addEventListener("submit", () => (submission.isSent = true), options);
      // A handler may send the form itself and then empty it, so only fields that are invalid before it count.
      for (const field of fieldsOf(submitter.form).filter((own) => own.validity?.valid === false)) {
        const note = () => (submission.refusal ??= { event, submitter, field, objection: objectionTo(field) });
        field.addEventListener("invalid", note, options);
      }
    };
    for (const type of ["click", "keypress"]) addEventListener(type, watch, options);
    kept.submission = submission;
  },

  /** Ends the watch. Returns the field for which the browser has not submitted the form, and the reason. */
  refusedField() {
    const { listeners, isSent, refusal } = kept.submission ?? {};
    listeners?.abort();
    // A button that cancels a dialog is often a submit button by mistake.
    if (isSent || !refusal || refusal.event.defaultPrevented || !isVisible(refusal.submitter)) return null;
    return `${mentionOf(refusal.field)}: ${JSON.stringify(refusal.objection)}`;
  },
});
