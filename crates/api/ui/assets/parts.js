// The behavior of the components: dialogs, toasts, rows, filters, copying and searching.

const isPlainClick = event => !(event.ctrlKey || event.metaKey || event.shiftKey || event.defaultPrevented);

function toast(text) {
  const box = Object.assign(document.createElement('div'), { className: 'toast', textContent: text });
  $('#toasts').replaceChildren(box);
  setTimeout(() => box.remove(), 5000);
}
window.fleet.toast = toast;
on('click', '[data-dismiss]', button => button.closest('.toast').remove());
// A toast with "Undo" stays until it is closed.
for (const box of $$('#toasts .toast:not(:has(form))')) setTimeout(() => box.remove(), 6000);

// Shows the form of an action above this page.
async function ask(address) {
  const form = await fetchPage(address).then(page => $('.ask', page), () => null);
  if (!form) return void (location.href = address);
  const dialog = document.createElement('dialog');
  dialog.ariaLabel = $('h1', form).textContent;
  dialog.append(form);
  dialog.addEventListener('close', () => dialog.remove());
  document.body.append(dialog);
  dialog.showModal();
  document.dispatchEvent(new Event('fleet:asked'));
}

on('click', 'a[data-dialog]', (link, event) => {
  if (!isPlainClick(event)) return;
  event.preventDefault();
  ask(link.href);
});
on('click', 'dialog [data-close]', (link, event) => {
  event.preventDefault();
  link.closest('dialog').close();
});
on('click', 'a[data-stay], main svg a', (link, event) => {
  const address = new URL(link.getAttribute('href'), location);
  if (!isPlainClick(event) || address.pathname !== location.pathname || !$('#content').dataset.refresh) return;
  event.preventDefault();
  stay(address);
});
on('click', '[data-row]', (row, event) => {
  if (event.target.closest('a, button, input, label, .select') || !getSelection().isCollapsed) return;
  if ($('a', row)) $('a', row).click();
  else location.href = row.dataset.row;
});

let shownTask = new URL(location).searchParams.get('task');
document.addEventListener('fleet:moved', () => {
  const task = new URL(location).searchParams.get('task');
  if (task !== shownTask) $('#task .title')?.scrollIntoView({ block: 'nearest' });
  shownTask = task;
});

// Filters. The address gets only the fields that are set.
const queryOf = form => new URLSearchParams([...new FormData(form)].filter(([, value]) => value !== ''));
on('submit', 'form.filters', (form, event) => {
  event.preventDefault();
  const address = new URL(form.getAttribute('action'), location);
  address.search = queryOf(form);
  if ($('#content').dataset.refresh) stay(address);
  else location.href = address;
});
on('change', 'form.filters select', select => select.form.requestSubmit());

// Selected rows.
const boxesOf = id => $$('input[type=checkbox][form]').filter(box => box.getAttribute('form') === id);
on('change', '[data-select-all]', all => boxesOf(all.dataset.selectAll).forEach(box => (box.checked = all.checked)));
on('submit', 'form[data-selection]', (form, event) => {
  event.preventDefault();
  if (boxesOf(form.getAttribute('id')).some(box => box.checked)) ask(`${event.submitter.formAction}?${queryOf(form)}`);
  else toast('Select rows first.');
});

// A change shows that it is in progress, and is sent once.
on('submit', 'form[method=post]', (form, event) => {
  if (event.defaultPrevented) return;
  if (form.ariaBusy) return event.preventDefault();
  form.ariaBusy = 'true';
  live.reading++;
  clearTimeout(live.timer);
  live.notBefore = Infinity;
});
// Enter in a text field must not make a decision.
on('keydown', 'form[data-deliberate] input', (_, event) => event.key === 'Enter' && event.preventDefault());
$('form[data-continue]')?.requestSubmit();

async function copy(text) {
  try {
    await navigator.clipboard.writeText(await text);
    toast('Copied.');
  } catch {
    toast('The browser does not allow copying here.');
  }
}
on('click', '[data-copy]', button => copy(button.dataset.copy));
on('click', '[data-copy-link]', () => copy(location.href));
on('click', '[data-copy-from]', button => copy(fetch(button.dataset.copyFrom).then(response => response.text())));

// Marks the keys and values of a JSON tree that contain the searched text.
function findInTree(field, scrolls) {
  const [tree, wanted] = [$('.tree', field.closest('.json')), field.value.toLowerCase()];
  for (const part of $$('.key, .string, .literal', tree)) {
    const matches = wanted !== '' && part.textContent.toLowerCase().includes(wanted);
    part.classList.toggle('found', matches);
    for (let above = matches && part.closest('details'); above && tree.contains(above); above = above.parentNode.closest('details')) {
      above.open = true;
    }
  }
  if (scrolls) $('.found', tree)?.scrollIntoView({ block: 'nearest' });
}
on('input', '[data-find]', field => findInTree(field, true));
document.addEventListener('fleet:updated', () => $$('[data-find]').forEach(field => field.value && findInTree(field, false)));
