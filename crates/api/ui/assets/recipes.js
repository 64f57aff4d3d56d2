// The questions of a recipe: keeps the lists of connections current, without losing the typed answers.

const form = /** @type {HTMLFormElement} */ (document.getElementById('recipe'));
const { fleet } = /** @type {{fleet: {update: (address: URL) => Promise<boolean>}}} */ (/** @type {unknown} */ (window));

/** The name of the field whose button has opened the dialog. */
let askingField = '';

/**
 * Reads the page again for the present answers.
 * @param {Record<string, string>} changes
 */
async function refresh(changes = {}) {
  const address = new URL(location.pathname, location.href);
  for (const [name, value] of new FormData(form)) address.searchParams.set(name, changes[name] ?? String(value));
  history.replaceState(null, '', address);
  await fleet.update(address);
}

document.addEventListener('fleet:updated', () => {
  for (const list of /** @type {NodeListOf<HTMLSelectElement>} */ (form.querySelectorAll('.connection select'))) {
    list.value = list.querySelector('[selected]')?.getAttribute('value') ?? '';
  }
});

form.addEventListener('change', ({ target }) => {
  if (target instanceof Element && target.matches('[name="/namespace"], .connection select')) refresh();
});

form.addEventListener('click', ({ target }) => {
  if (!(target instanceof HTMLAnchorElement) || !target.matches('[data-dialog]')) return;
  askingField = target.closest('.connection')?.querySelector('[name]')?.getAttribute('name') ?? '';

  // The page may not have been read again since the namespace was typed.
  const address = new URL(target.href);
  address.searchParams.set('namespace', String(new FormData(form).get('/namespace')).trim());
  target.href = address.href;
});

document.addEventListener('fleet:done', event => {
  const dialogForm = event.target;
  if (!(dialogForm instanceof HTMLFormElement)) return;
  event.preventDefault();
  refresh({ [askingField]: String(new FormData(dialogForm).get('/name')).trim() }).then(() => dialogForm.closest('dialog')?.close());
});

// The visitor may have signed in to a connection in another tab.
document.addEventListener('visibilitychange', () => !document.hidden && form.querySelector('.obstacle') && refresh());
