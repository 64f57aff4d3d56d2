// Keyboard shortcuts and the choice of the theme.

function remember(name, value) {
  try {
    if (value !== undefined) localStorage.setItem(name, value);
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

let afterG = false;

function moveInRows(step) {
  const rows = $$('a.row, .timeline a');
  rows[Math.max(0, rows.indexOf(document.activeElement) + step)]?.focus();
}

document.addEventListener('keydown', event => {
  const isTyping = event.target.closest?.('input:not([type=checkbox]), textarea, select, dialog');
  if (isTyping || event.ctrlKey || event.metaKey || event.altKey || !$('#keys-on').checked || event.key === 'Shift') return;
  const section = afterG && $$('#rail a[data-key]').find(link => link.dataset.key === event.key);
  afterG = !afterG && event.key === 'g';
  if (section) location.href = section.href;
  else if (event.key === '?') $('#help').showModal();
  else if (event.key === 'j' || event.key === 'k') moveInRows(event.key === 'j' ? 1 : -1);
  else if (event.key !== '/') return;
  else if ($('main input[type=search]')) $('main input[type=search]').focus();
  else location.href = `${$('#rail a[data-key=j]')?.href ?? ''}#search`;
  event.preventDefault();
});

if (location.hash === '#search') $('main input[type=search]')?.focus();
$('#keys-on').checked = remember('keys') !== 'false';
on('change', '#keys-on', box => remember('keys', box.checked));
on('click', '[data-help]', () => $('#help').showModal());
on('click', '[data-theme-switch]', () => {
  const root = document.documentElement.dataset;
  const isDark = root.theme ? root.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  root.theme = isDark ? 'light' : 'dark';
  remember('theme', root.theme);
});
