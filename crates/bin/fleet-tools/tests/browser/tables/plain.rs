//! Tables that have all their rows in the document, on pages that could mislead the tool. The cases share one browser.

use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::Browser;

const HEAD: &str = "<div role=row><b role=columnheader>N</b> <b role=columnheader>M</b></div>";
/// `add` inserts the next rows into the body.
const PRELUDE: &str = "<!doctype html><script>
    let count = 0;
    function add(number, place = 'beforeend') {
      while (number--) rows.insertAdjacentHTML(place, `<tr><td>${++count}<td>a`);
    }
    </script>";

fn table(count: usize) -> String {
    format!("<table id=own width=400><thead><tr><th>N<th>M<tbody id=rows></table><script>add({count})</script>")
}

fn grid_rows(numbers: RangeInclusive<usize>) -> String {
    numbers.map(|number| format!("<div role=row><i role=cell>{number}</i> <i role=cell>a</i></div>")).collect()
}

fn counted(count: usize) -> Vec<String> {
    (1..=count).map(|number| number.to_string()).collect()
}

/// The first column of a complete table.
#[track_caller]
fn read(browser: &mut Browser, html: &str, arguments: Value) -> Vec<String> {
    browser.show(&format!("{PRELUDE}{html}"));
    let table = browser.call("table", arguments);
    assert_eq!(table["more"], false, "{html}");
    let rows = table["rows"].as_array().expect("it is a list");
    rows.iter().map(|row| row["N"].as_str().expect("the column exists").to_owned()).collect()
}

#[test]
#[ignore = "slow: waits for rows; needs chromium"]
fn plain_tables_give_each_row_once() {
    let mut browser = Browser::start();
    check_layouts(&mut browser);
    check_changes(&mut browser);
    check_pages(&mut browser);
}

fn check_layouts(browser: &mut Browser) {
    let group =
        |numbers| format!("<div role=rowgroup style='height: 60px; overflow: auto'>{}</div>", grid_rows(numbers));
    let detail = "<div><table><tr><th>Item<th>Count<tr><td>Bolt<td>7</table></div>";
    let badge = "<style>@keyframes pulse { to { opacity: 0.3 } }</style>
        <table><caption><div style='animation: pulse 1s infinite'>Live</div></caption>";
    let cases = [
        (format!("<div role=grid>{HEAD}{}{detail}{}</div>", grid_rows(1..=1), grid_rows(2..=2)), 2),
        (format!("<div role=table style='columns: 2'>{HEAD}{}</div>", grid_rows(1..=9)), 9),
        (format!("<div role=table>{HEAD}{}{}</div>", group(1..=8), group(9..=16)), 16),
        ("<table><tr><th>N<th>M</table><table><tr><td>Total<td>0</table>".to_owned(), 0),
        (format!("{badge}<tr><th>N<th>M<tr><td>1<td>a</table>"), 1),
        (format!("<div style='display: flex'><p>Loading…</p>{}</div>", table(1)), 1),
        (table(1) + "<p><span>Waiting</span> <span>Loading</span> <span>Done</span>", 1),
        (format!("<div style='margin-top: 5000px; content-visibility: auto'>{}</div>", table(3)), 3),
    ];
    for (html, count) in cases {
        assert_eq!(read(browser, &html, json!({"index": 0, "timeoutSeconds": 1})), counted(count), "{html}");
    }
    let blank = "<div role=row><i role=cell><input></i><i role=cell><input></i></div>";
    assert_eq!(read(browser, &format!("<div role=table>{HEAD}{}{blank}</div>", grid_rows(1..=1)), json!({})), ["1"]);
}

fn check_changes(browser: &mut Browser) {
    let changing = |script: &str| format!("{}<script>setInterval(() => {{ {script} }}, 700)</script>", table(60));
    assert_eq!(read(browser, &changing("own.outerHTML += ''"), json!({})), counted(60));
    let log = read(browser, &changing("add(1)"), json!({}));
    assert_eq!(log, counted(log.len().max(60)));
    let log = read(browser, &changing("add(1, 'afterbegin')"), json!({}));
    assert!(log.ends_with(&counted(60)), "{log:?}");

    let footer = "<footer style='height: 100vh'></footer><script>onscroll = () => count < 24 && add(12)</script>";
    assert_eq!(read(browser, &(table(12) + footer), json!({"timeoutSeconds": 4})), counted(24));

    let spacers = "<div id=box style='height: 300px; overflow: auto; overflow-anchor: none'>
        <table style='border-spacing: 0'><thead><tr><th>N<th>M<tbody id=rows></table></div>
        <style>td { padding: 0 } tbody tr { height: 30px }</style><script>
          const spacer = (size) => size ? `<tr style='height: ${size * 30}px'><td><td>` : '';
          (box.onscroll = () => {
            count = Math.max(Math.floor(box.scrollTop / 30) - 2, 0);
            rows.innerHTML = spacer(count);
            add(Math.min(15, 40 - count));
            rows.insertAdjacentHTML('beforeend', spacer(40 - count));
          })();
        </script>";
    assert_eq!(read(browser, spacers, json!({})), counted(40));
}

fn check_pages(browser: &mut Browser) {
    let mut pages = |click: &str, script: &str| {
        let html = format!("{}<button onclick=\"{click}\">Next</button><script>{script}</script>", table(2));
        read(browser, &html, json!({"next": "button", "doubtfulRows": "keep"}))
    };
    let turn = "rows.innerHTML = ''; add(2); this.disabled = true";
    assert_eq!(pages(&format!("{turn}; setTimeout(() => this.disabled = count == 6, 700)"), ""), counted(6));
    let clock = "setInterval(() => rows.rows[0].cells[1].textContent = Date.now(), 300)";
    assert_eq!(pages(&format!("setTimeout(() => {{ {turn} }}, 1000)"), clock), counted(4));
    let total = "own.insertAdjacentHTML('beforeend', '<tbody><tr><td>Total<td id=sum>2')";
    let all = pages("add(2); sum.textContent = count; this.disabled = true", total);
    assert_eq!(all, ["1", "2", "3", "4", "Total"]);
}
