// The form renderer: shows the form's data as JSON, and announces each change with the event `form.changed`.
// The node converts the fields, so the preview equals the data that it would publish.

const form = document.querySelector('form[data-preview]');
let isReading = false;
let isStale = false;

async function preview(announces) {
  isStale = isReading;
  if (isReading) return;
  isReading = true;
  const read = window.fleet.post(form.dataset.preview, new URLSearchParams(new FormData(form)));
  const detail = await read.then(response => response.json()).catch(() => ({ error: 'This node does not respond.' }));
  document.querySelector('#preview').textContent = detail.error ?? JSON.stringify(detail.data, null, 2);
  if (announces) form.dispatchEvent(new CustomEvent('form.changed', { detail, bubbles: true }));
  isReading = false;
  if (isStale) preview(true);
}

form.addEventListener('input', () => preview(true));
preview(false);
