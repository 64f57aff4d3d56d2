// The form that adds jobs to a queue. It sends a chosen file in a hidden field, because each step needs the file again.

const form = /** @type {HTMLFormElement} */ (document.querySelector('form.adding'));
const picker = /** @type {HTMLInputElement} */ (document.querySelector('#adding-file'));
const text = /** @type {HTMLTextAreaElement | null} */ (document.querySelector('#adding-text'));

/**
 * @param {string} name
 * @returns {HTMLInputElement}
 */
const field = name => /** @type {HTMLInputElement} */ (form.elements.namedItem(name));

/**
 * Shows `problem` at `control`, or removes an earlier one if it is empty.
 * @param {HTMLInputElement | HTMLTextAreaElement} control
 * @param {string} problem
 */
function complain(control, problem) {
  control.setCustomValidity(problem);
  if (problem) control.reportValidity();
}

/** @param {File} file */
function upload(file) {
  if (file.size === 0) return complain(picker, 'The file is empty.');
  if (file.size > Number(form.dataset.fileBytesMax)) return complain(picker, form.dataset.tooLarge ?? '');
  const reader = new FileReader();
  reader.addEventListener('error', () => complain(picker, 'The browser cannot read the file.'));
  reader.addEventListener('load', () => {
    field('file').value = String(reader.result).split(',').pop() ?? '';
    field('name').value = file.name;
    if (text) text.value = '';
    form.requestSubmit();
  });
  reader.readAsDataURL(file);
}

picker.addEventListener('change', () => {
  complain(picker, '');
  if (picker.files?.[0]) upload(picker.files[0]);
});
text?.addEventListener('input', () => {
  picker.value = '';
  complain(picker, '');
  const bytes = String(new URLSearchParams({ text: text.value.replaceAll('\n', '\r\n') })).length;
  complain(text, bytes > Number(form.dataset.textBytesMax) ? (form.dataset.tooLarge ?? '') : '');
});
document.querySelector('select[name=reference]')?.addEventListener('change', () => form.requestSubmit());
