// The operations that read a table.

function rowsOf(table) {
  const cell = (element) => ({
    text: normalized(textOf(element)),
    rows: element.rowSpan ?? 1,
    columns: element.colSpan ?? 1,
    isHeader: is(element, "th, [role=columnheader]"),
  });
  const rows = [...(table.rows ?? table.querySelectorAll("[role=row]"))].filter(
    (row) => row.checkVisibility() && row.parentElement !== table.tFoot,
  );
  return rows.map((row) => {
    const cells = [...(row.cells ?? row.querySelectorAll("[role$=cell], [role$=header]"))];
    return { isHead: row.parentElement === table.tHead, cells: cells.filter((one) => one.checkVisibility()).map(cell) };
  });
}

Object.assign(OPERATIONS, {
  table() {
    const css = "table, [role=table], [role=grid], [role=treegrid]";
    const table = is(chosen(), css) ? chosen() : (chosen().querySelector(css) ?? chosen().closest(css));
    if (!table) throw problem("missing", "has no table");
    if (table.closest("[aria-busy=true]")) throw problem("waiting", "is busy");
    return rowsOf(table);
  },

  /** Whether the link to the next page of a table is usable. Many sites mark it only with a class. */
  hasNext({ selector }) {
    const next = findBest(selector);
    return (
      Boolean(next) &&
      isVisible(next) &&
      isEnabled(next) &&
      ![next, next.parentElement].some((one) => is(one, ".disabled"))
    );
  },
});
