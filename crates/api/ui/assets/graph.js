// Zoom and search in graphs. An update of the page keeps the attributes of `.drawing`, so the state is stored there.

const GRAPH_ZOOM = { least: 0.05, readable: 0.75, most: 3, step: 1.25 };

// Sets the chosen zoom. Without one, the graph is as wide as its box if it stays readable.
function scaleGraph(drawing) {
  const { width, height } = $('svg', drawing).viewBox.baseVal;
  const style = getComputedStyle(drawing);
  const across = Math.min(1, (drawing.clientWidth - parseFloat(style.paddingRight) - 1) / width);
  const down = ((parseFloat(style.maxHeight) || drawing.clientHeight) - 2 * parseFloat(style.paddingTop) - 1) / height;
  const { zoom } = drawing.dataset;
  const wanted = zoom === 'fit' ? Math.min(across, down) : Number(zoom) || Math.max(across, GRAPH_ZOOM.readable);
  drawing.style.setProperty('--zoom', Math.min(Math.max(wanted, GRAPH_ZOOM.least), GRAPH_ZOOM.most));
}

// Scrolls the graph, but not the page, so that `element` is visible.
function showInGraph(drawing, element) {
  const [box, shape] = [drawing.getBoundingClientRect(), element.getBoundingClientRect()];
  // The page itself is zoomed on very large displays.
  const scale = drawing.offsetWidth / box.width;
  if (shape.top < box.top || shape.bottom > box.bottom) drawing.scrollTop += scale * (shape.top - box.top - box.height / 3);
  const margin = Math.max(0, (box.width - shape.width) / 2);
  if (shape.left < box.left || shape.right > box.right) drawing.scrollLeft += scale * (shape.left - box.left - margin);
}

// Marks the tasks whose names contain the searched text, or the closed groups with them. Returns the current one.
function findInGraph(part, step = 0) {
  const [drawing, wanted] = [$('.drawing', part), $('input', part).value.trim().toLowerCase()];
  const matches = task => wanted && (task.dataset.name ?? task.dataset.hidden).toLowerCase().includes(wanted);
  const found = $$('[data-name], [data-hidden]', drawing).filter(matches);
  const place = (Number(drawing.dataset.place ?? 0) + step + found.length) % found.length || 0;
  drawing.dataset.place = place;
  for (const box of $$('[data-found]', drawing)) delete box.dataset.found;
  for (const task of found) task.closest('svg > g').dataset.found = '';
  const current = found[place];
  if (current) current.closest('svg > g').dataset.found = 'current';
  const hint = current?.dataset.hidden ? ', Enter opens' : '';
  $('output', part).textContent = current ? `${place + 1} of ${found.length}${hint}` : wanted && 'No match';
  return current;
}

function showFound(part, step) {
  $('output', part).ariaLive = 'polite';
  const current = findInGraph(part, step);
  if (current) showInGraph($('.drawing', part), $('.task', current.closest('svg > g')));
}

function refreshGraph(part) {
  const drawing = $('.drawing', part);
  scaleGraph(drawing);
  // An update of the page is no reason to announce the result again.
  $('output', part).ariaLive = 'off';
  findInGraph(part);
  const selected = $('[data-selected]', drawing);
  if (drawing.dataset.shown === (selected?.dataset.task ?? '')) return;
  drawing.dataset.shown = selected?.dataset.task ?? '';
  const first = $('.task', selected ?? drawing);
  if (first) showInGraph(drawing, first);
}

// Zooms by a number of steps, or to `fit`, and keeps the center.
function zoomGraph(drawing, steps) {
  const zoom = () => Number(drawing.style.getPropertyValue('--zoom'));
  const [before, width, height] = [zoom(), drawing.clientWidth, drawing.clientHeight];
  const center = [(drawing.scrollLeft + width / 2) / drawing.scrollWidth, (drawing.scrollTop + height / 2) / drawing.scrollHeight];
  drawing.dataset.zoom = steps === 'fit' ? 'fit' : before * GRAPH_ZOOM.step ** Number(steps);
  scaleGraph(drawing);
  drawing.scrollTo(center[0] * drawing.scrollWidth - width / 2, center[1] * drawing.scrollHeight - drawing.clientHeight / 2);
}

on('click', '.graph-part button[data-zoom]', button => zoomGraph($('.drawing', button.closest('.graph-part')), button.dataset.zoom));

// On the canvas, the wheel with Ctrl zooms. A touchpad sends the same event for a pinch.
$('#picture')?.addEventListener('wheel', event => {
  const drawing = event.target.closest('.drawing');
  if (!drawing || !event.ctrlKey) return;
  event.preventDefault();
  zoomGraph(drawing, -event.deltaY / 100);
}, { passive: false });

// The mouse drags the ground of a graph.
on('pointerdown', '.graph-part .drawing', (drawing, event) => {
  const isOnScrollbar = event.target === drawing && (event.offsetX >= drawing.clientWidth || event.offsetY >= drawing.clientHeight);
  if (event.pointerType === 'mouse' && !isOnScrollbar && !event.target.closest('g')) drawing.setPointerCapture(event.pointerId);
});
on('pointermove', '.graph-part .drawing', (drawing, event) => {
  if (event.pointerType === 'mouse' && drawing.hasPointerCapture(event.pointerId)) drawing.scrollBy(-event.movementX, -event.movementY);
});

on('input', '.graph-part input', field => {
  const part = field.closest('.graph-part');
  delete $('.drawing', part).dataset.place;
  showFound(part, 0);
});

// Enter opens the group that hides the current match, or moves to the next match.
on('keydown', '.graph-part input', async (field, event) => {
  if (event.key !== 'Enter') return;
  const part = field.closest('.graph-part');
  const current = findInGraph(part);
  const address = current?.dataset.hidden && (current.dataset.link ?? $('.toggle', current.parentNode).getAttribute('href'));
  if (address) await window.fleet.stay(address);
  showFound(part, address ? 0 : event.shiftKey ? -1 : 1);
});

// Pages without live updates keep their zoom and search too. The designer replaces `stay`.
on('click', '.graph-part svg a', (link, event) => {
  if (!isPlainClick(event)) return;
  event.preventDefault();
  window.fleet.stay(link.getAttribute('href'));
});

const refreshGraphs = () => $$('.graph-part').forEach(refreshGraph);
document.addEventListener('fleet:updated', refreshGraphs);
addEventListener('resize', refreshGraphs);
refreshGraphs();
