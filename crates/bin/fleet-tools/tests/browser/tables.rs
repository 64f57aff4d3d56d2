//! Tables, on one page and on several.

mod libraries;
mod plain;
mod requests;
mod scrolling;

use serde_json::{Value, json};

use super::Browser;

fn numbers(table: &Value) -> String {
    table["rows"].as_array().expect("it is a list").iter().filter_map(|row| row["N"].as_str()).collect()
}

#[test]
#[ignore = "needs chromium"]
fn spans_and_headers_become_named_columns() {
    let mut browser = Browser::start();
    browser.show(
        "<table><thead><tr><th rowspan=2>Region<th colspan=2>Sales<th rowspan=2><tr><th>Q1<th>Q2</thead>
        <tr><td colspan=99>Europe<tr><td rowspan=2>North<td>1<td> 2&nbsp;000 <td>x<tr><td colspan=2>none<tr hidden><td>old
        <tfoot><tr><td>Total</table>
        <table id=plain><tr><td>A<td>A<tr><td>1<td><table><tr><td>inner</table></table>
        <div role=grid><div role=row><b role=columnheader>N</b></div><div role=row><b role=gridcell>5</b></div></div>",
    );
    let rows = json!([
        {"Region": "North", "Sales Q1": "1", "Sales Q2": "2 000", "column4": "x"},
        {"Region": "North", "Sales Q1": "none", "Sales Q2": "none", "column4": ""},
    ]);
    assert_eq!(browser.call("table", json!({"index": 0}))["rows"], rows);
    assert_eq!(
        browser.call("table", json!({"css": "#plain", "header": true}))["rows"],
        json!([{"A": "1", "A 2": "inner"}])
    );
    let plain = browser.call("table", json!({"css": "#plain", "header": false, "limit": 1}));
    assert_eq!((&plain["rows"], &plain["more"]), (&json!([{"column1": "A", "column2": "A"}]), &json!(true)));
    assert_eq!(numbers(&browser.call("table", json!({"role": "grid"}))), "5");
    browser.show("<table><tr><th colspan=2>Title<tr><th>N<th>M<tr><td>1<td>2</table><table id=list><tr><td>Title<tr><td colspan=2>a<tr><td>1<td>2</table>");
    assert_eq!(browser.call("table", json!({"index": 0}))["rows"], json!([{"N": "1", "M": "2"}]));
    assert_eq!(browser.call("table", json!({"css": "#list", "header": false}))["count"], 2);
}

#[test]
#[ignore = "slow: needs chromium"]
fn rowspan_covers_only_the_rows_of_its_record() {
    let mut browser = Browser::start();
    let cases = [
        ("<td rowspan=2>A<td>1<tr hidden><td>2", "AB"),
        ("<td rowspan=2>A<td>1<tr hidden><td>2<tr><td>3", "AAB"),
        ("<td rowspan=3>A<td>1<tr hidden><td>2<tr><td>3", "AAB"),
        ("<td rowspan=2>A<td>1<tr style='visibility: collapse'><td>2", "AB"),
        ("<td rowspan=2>A<td rowspan=2>1<tr>", "AB"),
        ("<td rowspan=0>A<td>1<tr><td>2<tbody>", "AAB"),
        ("<td rowspan=9>A<td>1<tbody>", "AB"),
    ];
    for (first, expected) in cases {
        browser.show(&format!("<!doctype html><table><tr><th>N<th>M<tr>{first}<tr><td>B<td>4</table>"));
        let table = browser.call("table", json!({}));
        assert_eq!((numbers(&table).as_str(), &table["columns"]), (expected, &json!(["N", "M"])), "{first}");
    }
}

#[test]
#[ignore = "needs chromium"]
fn grid_that_follows_only_the_wheel_or_keys_has_more() {
    let mut browser = Browser::start();
    let wheel = "grid.onwheel = ({ deltaY }) => draw(Math.min(Math.max(first + Math.sign(deltaY), 1), 7))";
    let without_role = format!("grid.removeAttribute('role'); {wheel}");
    let keys = "grid.tabIndex = 0; grid.onkeydown = ({ key }) => draw(key === 'PageDown' ? 4 : 1)";
    let cases = [
        (1, wheel, "123", true),
        (7, wheel, "789", true),
        (1, &without_role, "123", true),
        (1, keys, "123", true),
        (
            1,
            "const main = document.createElement('main'); grid.before(main); main.append(grid); main.tabIndex = -1; main.onkeydown = () => draw(5)",
            "123",
            false,
        ),
        (1, "onwheel = () => draw(5)", "123", false),
    ];
    for (first, script, expected, more) in cases {
        browser.show(&format!(
            "<table role=grid id=grid><thead><tr><th>N<th>M<tbody id=rows></table><script>
              const draw = (own) => rows.innerHTML = [0, 1, 2].map((row) => `<tr><td>${{(first = own) + row}}<td>`).join('');
              draw({first}); {script}
            </script>"
        ));
        let table = browser.call("table", json!({"maxPages": 1}));
        assert_eq!((numbers(&table).as_str(), &table["more"]), (expected, &json!(more)), "{script}");
        assert_eq!(browser.evaluate("first"), first);
    }
}

#[test]
#[ignore = "slow: needs chromium"]
fn pagination_reads_every_row_once() {
    let mut browser = Browser::start();
    let page = |rows: &str, next: &str| format!("<table><tr><th>N<th>M{rows}</table>{next}");
    let first = browser.site.add(&page("<tr><td>1<tr><td>2", "<a href=/slow/1>Next</a>"));
    browser.site.add(&page("<tr><td>3<tr><td>4", "<a href=/page/2>Next</a>"));
    browser.site.add(&page("<tr><td>5", "<a href=/page/2>Next</a>"));
    let script = |action: &str| {
        let step = "n++; rows.innerHTML = before + `<tr><td>${n}`; this.disabled = n == 3";
        let handler = format!(
            "before = {action}; rows.innerHTML = '<tr><td colspan=2>Loading'; setTimeout(() => {{ {step} }}, 200)"
        );
        page("<tbody id=rows><tr><td>1", &format!("<button onclick=\"{handler}\">Next</button><script>n = 1</script>"))
    };
    let [replacing, appending] = ["''", "rows.innerHTML"].map(|action| browser.site.add(&script(action)));
    let cases = [
        (&first, json!({}), "12345", false),
        (&first, json!({"maxPages": 2}), "1234", true),
        (&first, json!({"offset": 1, "limit": 2}), "23", true),
        (&replacing, json!({}), "123", false),
        (&appending, json!({}), "123", false),
    ];
    for (url, mut arguments, expected, more) in cases {
        browser.call("open", json!({"url": url}));
        arguments["next"] = "text=Next".into();
        let table = browser.call("table", arguments);
        assert_eq!((numbers(&table).as_str(), &table["more"]), (expected, &json!(more)), "{table}");
    }
    browser.show(&page("<tr><td>1", "<button>Next</button>"));
    // The page is then drawn and at rest, so the click needs only its first attempt.
    browser.call("hover", json!({"css": "button"}));
    browser.fails("table", json!({"next": "button", "timeoutSeconds": 3}), "timeout 408", "no new rows");
}

#[test]
#[ignore = "needs chromium"]
fn fields_in_cells_give_their_values() {
    let mut browser = Browser::start();
    let cells = [
        ("<input value=12>", "12"),
        ("<input id=typed value=old> kg", "new kg"),
        ("<input type=checkbox checked>", "true"),
        ("<span role=switch aria-checked=false style='padding: 9px'></span>", "false"),
        ("<input type=checkbox checked> INV-7", "INV-7"),
        ("<label><input type=radio>no</label><label><input type=radio checked>yes</label>", "yes"),
        ("<select><option>kg<option value=7 selected>pcs<option>m</select>", "pcs"),
        ("<select multiple><option selected>a<option>b<option selected>c</select>", "a, c"),
        ("<textarea>two\nlines</textarea>", "two lines"),
        ("a<br>b<span style='visibility: hidden'>c</span><input type=hidden>", "a b"),
        ("<div style='text-transform: uppercase'>a<br>b <input value=c></div>", "A B c"),
        ("<div style='visibility: hidden'>a<input></div>", ""),
        ("<input type=hidden value=token><input type=password value=secret><a href=/d>open</a>", "open"),
    ];
    let rows: String = cells.iter().map(|(html, _)| format!("<tr><td>{html}")).collect();
    browser.show(&format!("<table><thead><tr><th>N <select><option>All<option>Open</select><tbody>{rows}</table>"));
    browser.call("type", json!({"css": "#typed", "value": "new"}));
    assert_eq!(browser.call("table", json!({}))["rows"], json!(cells.map(|(_, text)| json!({"N": text}))));
}

#[test]
#[ignore = "slow: waits for rows; needs chromium"]
fn header_and_body_may_be_separate_tables() {
    let mut browser = Browser::start();
    let (head, body) = ("<table><thead><tr><th>N<th>M</table>", "<tr><td>1<td>a<tr><td>2<td>b</table>");
    browser.show(&format!("<div id=both>{head}<div><table id=body>{body}</div></div>"));
    for arguments in [json!({}), json!({"css": "#both"}), json!({"css": "#body"})] {
        assert_eq!(browser.call("table", arguments)["rows"], json!([{"N": "1", "M": "a"}, {"N": "2", "M": "b"}]));
    }
    assert_eq!(browser.call("table", json!({"css": "#body", "header": false}))["count"], 2);
    browser.show(&format!("<table><tr><th>Title</table><table id=own><tr><td>N<td>M{body}"));
    assert_eq!(numbers(&browser.call("table", json!({"css": "#own"}))), "12");
    // An empty table does not take the rows of its neighbor.
    for neighbor in ["<table><tr><th>N<th>M", "<div><b>Closed</b><table>", "<p>Closed</p><table>"] {
        browser.show(&format!("{head}{neighbor}{body}"));
        assert_eq!(browser.call("table", json!({"index": 0, "timeoutSeconds": 1}))["rows"], json!([]), "{neighbor}");
    }
}

#[test]
#[ignore = "needs chromium"]
fn one_of_several_tables_must_be_named() {
    let mut browser = Browser::start();
    let table = |id: &str| format!("<table id={id}><tr><th>N<tr><td>{id}</table>");
    browser.show(&(table("open") + &table("closed")));
    browser.fails("table", json!({"timeoutSeconds": 1}), "validation 400", "closed");
    assert_eq!(numbers(&browser.call("table", json!({"index": 1}))), "closed");
    browser.show(&format!("<div role=treegrid>{}</div>", table("inner")));
    assert_eq!(numbers(&browser.call("table", json!({}))), "inner");
}

#[test]
#[ignore = "slow: waits for rows; needs chromium"]
fn late_rows_are_awaited_and_empty_tables_succeed() {
    let mut browser = Browser::start();
    let page = |rows: &str, sign: &str| {
        format!(
            "<table style='width: 400px'><thead><tr><th>N<th>M<tbody id=rows>{rows}</table><div id=sign>{sign}</div>"
        )
    };
    let spinner = "<style>@keyframes turn { to { rotate: 1turn } }</style>
        <div style='width: 20px; height: 20px; margin-left: 190px; animation: turn 1s infinite'></div>";
    let loading = [
        page("<tr><td colspan=2>Loading…", ""),
        page("<tr><td colspan=2>Daten werden geladen", ""),
        page("<tr><td><div class=skeleton>&nbsp;</div><td>", ""),
        page("<tr><td>old<td>", "<progress style='position: absolute; top: 30px'></progress>"),
        page("", spinner),
        page("", "Please wait..."),
    ];
    let fill = "rows.innerHTML = '<tr><td>1<td>a<tr><td>2<td>b'; sign.remove()";
    for html in &loading {
        browser.show(html);
        browser.fails("table", json!({"timeoutSeconds": 0}), "timeout 408", "still loading");
        browser.evaluate(&format!("setTimeout(() => {{ {fill} }}, 500)"));
        assert_eq!(numbers(&browser.call("table", json!({}))), "12", "{html}");
    }
    // Together, these requests outlast the wait for an empty table.
    let requests = "for (const number of [1, 2, 3, 4]) await fetch('/slow/0?' + number)";
    let request = format!("<script type=module>{requests}; {fill}</script>");
    browser.show(&(page("", "") + &request));
    assert_eq!(numbers(&browser.call("table", json!({}))), "12");

    // A sign below rows may belong to something else, so it only casts doubt.
    browser.show(&page("<tr><td>1<td>a", "Loading…"));
    browser.fails("table", json!({"timeoutSeconds": 1}), "validation 400", "is still loading");

    let finished = [
        (format!("<div hidden>{}</div>No results", page("", "")), 0),
        (page("", ""), 0),
        (page("<tr><td colspan=2>No results", "<p hidden>Loading…"), 0),
        (page("<tr><td colspan=2>Loading dock<tr><td>Processing<td><tr><td>job<td><progress></progress>", ""), 2),
    ];
    for (html, count) in finished {
        browser.show(&html);
        let table = browser.call("table", json!({"timeoutSeconds": 0}));
        assert_eq!((&table["count"], &table["more"]), (&json!(count), &json!(false)), "{html}");
    }
}

#[test]
#[ignore = "needs chromium"]
fn one_page_of_several_is_read_only_on_request() {
    let mut browser = Browser::start();
    let cases = [
        ("aria-rowcount=51", "", true),
        ("", "<a href=/page/9>Next ›</a>", true),
        ("", "<p><button>Previous</button> 3 <button disabled>Next</button>", true),
        ("", "<button>Load more</button>", true),
        ("", "<div class=paginate><a tabindex=0>Next</a></div>", true),
        ("", "<ul class=pagination><li><a href=/page/9>&gt;&gt;</a></ul>", true),
        ("", "<nav><b>1</b> <a href=/page/9>2</a></nav>", true),
        ("", "<nav>Rows: <b>10</b> <a href=/page/9>25</a></nav>", false),
        ("aria-rowcount=2", "<p><button disabled>Previous</button> 1 <button disabled>Next</button>", false),
        ("", "<p><button>Back</button><button>Next</button>", false),
    ];
    for (attribute, below, more) in cases {
        browser.show(&format!("<table {attribute}><tr><th>N<tr><td>1</table>{below}"));
        assert_eq!(browser.call("table", json!({"maxPages": 1}))["more"], more, "{attribute} {below}");
    }
    browser.show("<table><tr><th>N<tr><td>1</table><a href=/page/9>Next</a>");
    for arguments in [json!({}), json!({"next": "#misspelled"})] {
        browser.fails("table", arguments, "validation 400", "the page offers further rows; set `next`");
    }
    browser.show("<a href=/page/9>Later rows</a><table><tr><th>N<tr><td>1</table><a href=/page/9>Later rows</a>");
    browser.fails("table", json!({"next": "text=Later", "timeoutSeconds": 0}), "runtime 404", "similar: link");
    browser.fails("table", json!({"next": "text=Later rows", "timeoutSeconds": 0}), "validation 400", "2 elements");
}

#[test]
#[ignore = "needs chromium"]
fn records_are_those_of_a_clean_table() {
    let mut browser = Browser::start();
    let records = "<tr><td>INV-10<td>10.00<tr><td>INV-11<td>20.00";
    let expected = json!([{"Invoice": "INV-10", "Amount": "10.00"}, {"Invoice": "INV-11", "Amount": "20.00"}]);
    browser.show(&format!("<table>{records}</table>"));
    browser.fails("table", json!({}), "validation 400", "`header` to false");
    assert_eq!(browser.call("table", json!({"header": false, "columns": ["Invoice", "Amount"]}))["rows"], expected);

    browser.show(&format!(
        "<table><tr><td>Open invoices<td><tr><td>Invoice<td>Amount{records}<tr><td>Total<td>30.00</table>"
    ));
    let table = browser.call("table", json!({}));
    assert_eq!(table["rows"], expected);
    assert_eq!([&table["setAside"][0]["kind"], &table["setAside"][1]["kind"]], ["title", "total"]);
    browser.fails("table", json!({"columns": ["Invoice", "Due"]}), "validation 400", "`Due`");

    browser.show(&format!("<table><tr><th>Invoice<th>Amount{records}<tr><td>Total<td>99.00</table>"));
    browser.fails("table", json!({}), "validation 400", "`doubtfulRows`");
    assert_eq!(browser.call("table", json!({"doubtfulRows": "skip"}))["rows"], expected);
}

#[test]
#[ignore = "needs chromium"]
fn columns_of_a_page_get_their_types() {
    let mut browser = Browser::start();
    browser.show(
        "<table><tr><th>Item<th>Due<th>Amount<tr><td>Pen<td>03/04/2025<td>$1,250<tr><td>Ink<td>05/04/2025<td></table>",
    );
    let mut arguments = json!({"columns": [{"name": "amount", "type": "number"}, {"name": "Due", "type": "date"}]});
    browser.fails("table", arguments.clone(), "validation 400", "`decimal`");
    arguments["decimal"] = ".".into();
    browser.fails("table", arguments.clone(), "validation 400", "`dateOrder`");
    arguments["dateOrder"] = "dmy".into();
    let expected = json!([
        {"Item": "Pen", "Due": "2025-04-03", "amount": 1250}, {"Item": "Ink", "Due": "2025-04-05", "amount": null},
    ]);
    assert_eq!(browser.call("table", arguments)["rows"], expected);
}
