// Describes the forms and fields of a page. It is the argument `script` of `browser.evaluate`.

/** @typedef {HTMLInputElement | HTMLSelectElement | HTMLTextAreaElement} Field */

/** @param {{container: string, hidden: boolean}} options */
(options) => {
  /**
   * A selector that matches only this element.
   * @param {Element} element
   * @returns {string}
   */
  const locate = (element) => {
    const [id, name] = ['id', 'name'].map((key) => CSS.escape(element.getAttribute(key) ?? ''));
    const short = [id && '#' + id, name && '[name="' + name + '"]'];
    const unique = short.find((selector) => selector && document.querySelectorAll(selector).length === 1);
    const parent = element.parentElement;
    if (unique || !parent) return unique ?? ':root';
    return locate(parent) + ' > :nth-child(' + ([...parent.children].indexOf(element) + 1) + ')';
  };

  /** @param {Field} field */
  const label = (field) => {
    const copy = /** @type {Element | undefined} */ (field.labels?.[0]?.cloneNode(true));
    copy?.querySelectorAll('select, textarea').forEach((inner) => inner.remove());
    return copy?.textContent?.trim() || null;
  };

  /** @param {Field} field */
  const value = (field) => {
    if (field instanceof HTMLSelectElement) return field.selectedOptions[0]?.text ?? '';
    if (['checkbox', 'radio'].includes(field.type)) return field.matches(':checked') ? 'checked' : '';
    // The result is stored in the journal.
    return field.type === 'password' ? '' : field.value;
  };

  /** @param {Element} root */
  const fields = (root) =>
    [.../** @type {NodeListOf<Field>} */ (root.querySelectorAll('input, select, textarea'))]
      .filter((field) => options.hidden || field.type !== 'hidden')
      .map((field) => ({
        selector: locate(field),
        type: field.type,
        name: field.name,
        label: label(field),
        placeholder: field.getAttribute('placeholder') || null,
        required: field.required,
        value: value(field),
        options: [...field.querySelectorAll('option')].filter((option) => option.value).map((option) => option.text),
        id: field.id || null,
        autocomplete: field.autocomplete || null,
      }));

  // A field hides the property of its form that has the same name, so only attributes are reliable.
  const forms = [...document.forms].map((form) => {
    const submit = form.querySelector('[type=submit], button:not([type])');
    return {
      selector: locate(form),
      action: new URL(form.getAttribute('action') || document.URL, document.baseURI).href,
      method: (form.getAttribute('method') || 'get').toUpperCase(),
      name: form.getAttribute('name') || null,
      id: form.getAttribute('id') || null,
      submit_selector: submit && locate(submit),
      fields: fields(form),
    };
  });
  const container = document.querySelector(options.container);
  if (!container) throw new Error('no element matches the container ' + options.container);
  const count = forms.reduce((sum, form) => sum + form.fields.length, 0);
  return { forms, form_count: forms.length, field_count: count, fields: fields(container) };
};
