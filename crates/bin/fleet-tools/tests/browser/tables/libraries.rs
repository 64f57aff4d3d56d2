//! Grids from npm. Each shows generated records, so the records say what the tool must return.

use std::path::Path;

use serde_json::{Value, json};

use super::Browser;

/// The scripts use `box`, `names`, `records` and `options`. The grid is `grid`, and its first column is pinned.
struct Library {
    files: &'static [&'static str],
    create: &'static str,
    /// Sorts by `c0`, descending.
    reverse: &'static str,
    /// Keeps the rows whose `c1` contains `7/`.
    filter: &'static str,
}

const AG_GRID: Library = Library {
    files: &["ag-grid-community/dist/ag-grid-community.min.js"],
    create:
        "const columnDefs = names.map((field) => ({field, pinned: field == 'c0', filter: true, floatingFilter: true}));
        grid = agGrid.createGrid(box, {columnDefs, rowData: records, ...options})",
    reverse: "grid.applyColumnState({state: [{colId: 'c0', sort: 'desc'}]})",
    filter: "grid.setFilterModel({c1: {type: 'contains', filter: '7/'}})",
};
/// It draws the pinned and the other cells of a row as separate rows.
const AG_GRID_31: Library = Library { files: &["ag-grid-31/dist/ag-grid-community.min.js"], ..AG_GRID };

/// Its rows and cells have no indexes.
const TABULATOR: Library = Library {
    files: &["tabulator-tables/dist/js/tabulator.min.js", "tabulator-tables/dist/css/tabulator.min.css"],
    create:
        "const columns = names.map((field) => ({field, title: field.toUpperCase(), width: 200, frozen: field == 'c0'}));
        grid = new Tabulator(box, {columns, data: records, height: 400, ...options})",
    reverse: "grid.setSort('c0', 'desc')",
    filter: "grid.setFilter('c1', 'like', '7/')",
};

const SLICKGRID: Library = Library {
    files: &[
        "slickgrid/dist/browser/slick.core.js",
        "slickgrid/dist/browser/slick.interactions.js",
        "slickgrid/dist/browser/slick.grid.js",
        "slickgrid/dist/styles/css/slick.grid.css",
    ],
    create: "const columns = names.map((id) => ({id, field: id, name: id.toUpperCase(), width: 200}));
        grid = new Slick.Grid(box, records, columns, {frozenColumn: 0, enableColumnReorder: false, ...options})",
    reverse: "grid.setData(records.toReversed()); grid.invalidate()",
    filter: "grid.setData(records.toReversed().filter(({c1}) => c1.includes('7/'))); grid.invalidate()",
};

/// The sum of all scroll positions.
const SCROLLED: &str = "[...box.querySelectorAll('*')].reduce((sum, one) => sum + one.scrollTop + one.scrollLeft, 0)";

type Records = Vec<Vec<String>>;

fn records(rows: usize, columns: usize) -> Records {
    (0..rows).map(|row| (0..columns).map(|column| format!("r{row:03}/{column}")).collect()).collect()
}

fn objects(records: &[Vec<String>], prefix: &str) -> Value {
    let member = |(column, text): (usize, &String)| (format!("{prefix}{column}"), json!(text));
    records.iter().map(|texts| texts.iter().enumerate().map(member).collect::<Value>()).collect()
}

fn show(browser: &mut Browser, library: &Library, records: &[Vec<String>], options: &str) {
    let folder = std::env::var_os("FLEET_GRIDS_DIR").expect("FLEET_GRIDS_DIR is set; run .ci/install");
    let files = library.files.iter().map(|file| {
        let text =
            std::fs::read_to_string(Path::new(&folder).join("node_modules").join(file)).expect("it is installed");
        match file.ends_with(".css") {
            true => format!("<style>{text}</style>"),
            false => format!("<script src={}></script>", browser.site.add(&text)),
        }
    });
    let (files, create) = (files.collect::<String>(), library.create);
    let names = json!((0..records.first().map_or(2, Vec::len)).map(|column| format!("c{column}")).collect::<Vec<_>>());
    browser.show(&format!(
        "<!doctype html>{files}<div id=box class=ag-theme-alpine style='width: 900px; height: 400px'></div>
        <script>names = {names}; records = {}; options = {options}; {create}</script>",
        objects(records, "c")
    ));
}

#[track_caller]
fn expect(browser: &mut Browser, arguments: Value, records: &[Vec<String>], more: bool) {
    let table = browser.call("table", arguments);
    assert_eq!((&table["rows"], &table["more"]), (&objects(records, "C"), &json!(more)));
}

fn check_all_rows(browser: &mut Browser, library: &Library) {
    let mut long = records(120, 3);
    show(browser, library, &long, "{}");
    expect(browser, json!({}), &long, false);
    browser.evaluate(library.reverse);
    long.reverse();
    expect(browser, json!({"css": "#box"}), &long, false);
    browser.evaluate(library.filter);
    long.retain(|texts| texts[1].contains("7/"));
    expect(browser, json!({}), &long, false);

    // A grid keeps the cell that has the focus when it scrolls away.
    let wide = records(40, 10);
    show(browser, library, &wide, "{}");
    browser.call("click", json!({"text": "r001/1"}));
    browser.evaluate(
        "for (const one of box.querySelectorAll('*')) if (/auto/.test(getComputedStyle(one).overflow)) one.scrollTo(500, 600);
        await new Promise((drawn) => requestAnimationFrame(() => requestAnimationFrame(drawn)))",
    );
    let scrolled = browser.evaluate(SCROLLED);
    expect(browser, json!({}), &wide, false);
    assert!(scrolled.as_f64() > Some(1_000.0), "{scrolled}");
    assert_eq!(browser.evaluate(SCROLLED), scrolled);

    for other in [vec![vec!["equal".to_owned(); 2]; 60], Vec::new()] {
        show(browser, library, &other, "{}");
        expect(browser, json!({}), &other, false);
    }
}

fn check_ag_grid(library: &Library) -> Browser {
    let (mut browser, all) = (Browser::start(), records(20, 3));
    check_all_rows(&mut browser, library);
    let pinned = "{pinnedTopRowData: records.splice(0, 1), pinnedBottomRowData: records.splice(-1)}";
    show(&mut browser, library, &all, pinned);
    expect(&mut browser, json!({}), &all, false);
    browser
}

#[test]
#[ignore = "slow: scrolls through grids; needs chromium and FLEET_GRIDS_DIR"]
fn ag_grid_gives_all_rows_in_the_order_shown() {
    let (mut browser, all) = (check_ag_grid(&AG_GRID), records(60, 3));
    show(&mut browser, &AG_GRID, &all, "{pagination: true, paginationPageSize: 50}");
    expect(&mut browser, json!({"maxPages": 1}), &all[..50], true);
    expect(&mut browser, json!({"next": "[aria-label='Go to next page']"}), &all, false);
    let blocks = "{rowData: undefined, rowModelType: 'infinite', cacheBlockSize: 40, datasource: {
        getRows: ({startRow, endRow, successCallback}) =>
          fetch('/slow/0').then(() => successCallback(records.slice(startRow, endRow), endRow < 60 ? -1 : 60))}}";
    show(&mut browser, &AG_GRID, &all, blocks);
    expect(&mut browser, json!({}), &all, false);
}

#[test]
#[ignore = "slow: scrolls through grids; needs chromium and FLEET_GRIDS_DIR"]
fn ag_grid_31_gives_all_rows_in_the_order_shown() {
    check_ag_grid(&AG_GRID_31);
}

#[test]
#[ignore = "slow: scrolls through grids; needs chromium and FLEET_GRIDS_DIR"]
fn tabulator_gives_all_rows_in_the_order_shown() {
    let (mut browser, all) = (Browser::start(), records(30, 12));
    check_all_rows(&mut browser, &TABULATOR);
    show(&mut browser, &TABULATOR, &all, "{renderHorizontal: 'virtual', frozenRows: 1}");
    expect(&mut browser, json!({}), &all, false);
    show(&mut browser, &TABULATOR, &all, "{pagination: true, paginationSize: 10}");
    expect(&mut browser, json!({"maxPages": 1}), &all[..10], true);
    expect(&mut browser, json!({"next": "text=Next"}), &all, false);
}

#[test]
#[ignore = "slow: scrolls through grids; needs chromium and FLEET_GRIDS_DIR"]
fn slickgrid_gives_all_rows_in_the_order_shown() {
    check_all_rows(&mut Browser::start(), &SLICKGRID);
}
