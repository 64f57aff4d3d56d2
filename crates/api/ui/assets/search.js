// The search of every page: Ctrl-K opens it, results appear while typing, and Enter opens the first.

const SEARCH_PAUSE_MS = 150;

const finder = /** @type {HTMLDialogElement} */ (document.querySelector('#finder'));
const finderForm = /** @type {HTMLFormElement} */ (finder.querySelector('form'));
const found = /** @type {HTMLElement} */ (finder.querySelector('#found'));
let searchTimer = 0;

const searchAddress = () => {
  const query = new URLSearchParams([...new FormData(finderForm)].map(([name, value]) => [name, String(value)]));
  return `${finderForm.getAttribute('action')}?${query}`;
};

async function search() {
  const address = searchAddress();
  const text = await fetch(address).then(response => response.text(), () => '');
  if (address !== searchAddress()) return;
  const results = new DOMParser().parseFromString(text, 'text/html').querySelector('#results');
  found.replaceChildren(...(results?.childNodes ?? ['This node does not respond.']));
  found.dataset.address = address;
}

/** @param {Event} event */
function openFinder(event) {
  event.preventDefault();
  if (!finder.open) finder.showModal();
  finder.querySelector('input[type=search]')?.dispatchEvent(new Event('input', { bubbles: true }));
}

document.addEventListener('keydown', event => (event.ctrlKey || event.metaKey) && event.key === 'k' && openFinder(event));
document.addEventListener('click', event => event.target instanceof Element && event.target.closest('[data-search]') && openFinder(event));
finderForm.addEventListener('input', () => {
  window.clearTimeout(searchTimer);
  searchTimer = window.setTimeout(search, SEARCH_PAUSE_MS);
});
finderForm.addEventListener('submit', event => {
  const first = found.querySelector('a');
  if (!first || found.dataset.address !== searchAddress()) return;
  event.preventDefault();
  first.click();
});
finder.addEventListener('keydown', event => {
  if (!['ArrowDown', 'ArrowUp'].includes(event.key)) return;
  event.preventDefault();
  const stops = [.../** @type {NodeListOf<HTMLElement>} */ (finder.querySelectorAll('input[type=search], a'))];
  stops[stops.findIndex(stop => stop === document.activeElement) + (event.key === 'ArrowDown' ? 1 : -1)]?.focus();
});
