//! Tables, on one page and on several.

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
    assert_eq!(browser.call("table", json!({}))["rows"], rows);
    assert_eq!(browser.call("table", json!({"css": "#plain"}))["rows"], json!([{"A": "1", "A 2": "inner"}]));
    let plain = browser.call("table", json!({"css": "#plain", "header": false, "limit": 1}));
    assert_eq!((&plain["rows"], &plain["more"]), (&json!([{"column1": "A", "column2": "A"}]), &json!(true)));
    assert_eq!(numbers(&browser.call("table", json!({"role": "grid"}))), "5");
    browser.show("<table><tr><th colspan=2>Title<tr><th>N<th>M<tr><td>1<td>2</table><table id=list><tr><td>Title<tr><td colspan=2>a<tr><td>1<td>2</table>");
    assert_eq!(browser.call("table", json!({}))["rows"], json!([{"N": "1", "M": "2"}]));
    assert_eq!(browser.call("table", json!({"css": "#list", "header": false}))["count"], 2);
}

#[test]
#[ignore = "needs chromium"]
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
