//! Web pages that portals export as spreadsheets.

use fleet_tables::html::{TextLimits, to_text};
use fleet_tables::{Doubtful, Options, Setting, sheet_names};
use serde_json::json;

use super::{detected, refusal, rows, without_header};

#[test]
fn cells_have_the_text_that_a_browser_shows() {
    let page = "\n<META charset=utf-8><style>td{}</style><TABLE><thead><tr><th> Net\n <b>sum</b><th>Note</thead>
        <tr><td>1&nbsp;000<script>'<td>'</script><td><p>A &amp; B</p> <p>c <br> d</p><tr><td>&nbsp;<td>007</TABLE>";
    assert_eq!(rows(page, &detected()), json!([["Net sum", "Note"], ["1 000", "A & B\nc\nd"], [null, "007"]]));
}

#[test]
fn spans_move_the_following_cells() {
    let page = "<table><tr><td rowspan=2>a<td colspan=2>b<tr><td>c<td rowspan=99>d<tr><td>e<td>f</table>";
    assert_eq!(rows(page, &without_header()), json!([["a", "b", null], [null, "c", "d"], ["e", "f", null]]));
    let filled = Options { fill_merged: true, ..without_header() };
    assert_eq!(rows(page, &filled), json!([["a", "b", "b"], ["a", "c", "d"], ["e", "f", "d"]]));
}

#[test]
fn merged_amount_is_counted_once() {
    let page = "<table><tr><td rowspan=2>1001<td>a<td rowspan=2>100<tr><td>b</table>";
    let filled = Options { fill_merged: true, ..without_header() };
    assert_eq!(rows(page, &filled), json!([["1001", "a", "100"], ["1001", "b", null]]));
    assert_eq!(rows(page, &Options { fill_amounts: true, ..filled })[1], json!(["1001", "b", "100"]));
}

#[test]
fn declared_code_page_and_utf16_are_obeyed() {
    let page = b"<html><meta content='text/html; charset=windows-1250'><table><td>\xa3\xf3d\x9f<td>1</table>";
    assert_eq!(rows(page, &without_header()), json!([["Łódź", "1"]]));
    let page: Vec<_> = "\u{feff}<table><td>Łódź<td>1</table>".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(rows(page, &without_header()), json!([["Łódź", "1"]]));
}

#[test]
fn one_of_several_tables_must_be_chosen() {
    let framed = "<table><td>Title</table><table><td><table><tr><td>a<td>b</table></table>";
    assert_eq!(rows(framed, &without_header()), json!([["a", "b"]]));
    let page = "<table><td>x<td><table><tr><td>a<td>b</table></table>";
    assert_eq!(refusal(page, &detected(), "2 tables").setting(), Some(Setting::Sheet));
    assert_eq!(sheet_names(page.as_bytes()).unwrap(), ["Table1", "Table2"]);
    assert_eq!(rows(page, &Options { sheet: Some("table1".into()), ..without_header() }), json!([["x", "a\nb"]]));
}

#[test]
fn login_pages_and_cut_or_huge_tables_are_refused() {
    refusal("<!DOCTYPE html><p>Please log in", &detected(), "without a table");
    refusal("<html><table><tr><td>503 Service unavailable</table>", &detected(), "no data");
    refusal("<table><tr><td>a<td>b<tr><td>1", &detected(), "middle of a table");
    refusal("<table><td colspan=20000>a</table>", &detected(), "16384 columns");
    let page = format!("<table><td colspan=900 rowspan=900>a{}<td>b</table>", "<tr>".repeat(900));
    refusal(page, &Options { fill_merged: true, cells_max: Some(5000), ..detected() }, "more than 5000 cells");
}

#[test]
fn hidden_text_and_other_options_are_left_out() {
    let page = "<table><tr><td><span style='display: none'><span>2025</span>0101</span>1 Jan<td hidden>id
        <td><select><option>open<option selected>paid<option>late</select><td><select><option>a<option>b</select>
        <td><input type=hidden value=7><img hidden><input value=5></table>";
    assert_eq!(rows(page, &without_header()), json!([["1 Jan", "paid", "a", "5"]]));
}

#[test]
fn footer_comes_last() {
    let page =
        "<table><thead><tr><th>a<th>b<tfoot><tr><td colspan=2>Sum<tbody><tr hidden><td>x<td>1<tr><td>y<td>2</table>";
    let options = Options { fill_merged: true, skip_hidden_rows: true, doubtful: Doubtful::Keep, ..detected() };
    assert_eq!(rows(page, &options), json!([["a", "b"], ["y", "2"], ["Sum", "Sum"]]));
}

#[test]
fn markup_in_csv_is_text() {
    for name in ["<Name>", "<Title>", "<5 years"] {
        let text = format!("{name},Body\nA,<table><td>x<td>y</table>\n");
        assert_eq!(rows(text, &detected()), json!([[name, "Body"], ["A", "<table><td>x<td>y</table>"]]));
    }
}

#[test]
fn login_page_with_a_table_is_refused() {
    let named = Options { sheet: Some("Table1".into()), ..detected() };
    for page in [
        "<html><form><table><tr><td>User<td><input><td>Password<td><input type=PASSWORD></table></form>",
        "<html><table><tr><th>User<td><input><tr><th>Password<td><input type=password></table>",
        "<html><table><tr><td>Your session has expired<td><a href=/login>Log in</a></table>",
        "<html><table><tr><td>Portal<td>Help</table><button>Sign in</button>",
        "<html><table><tr><td>Please log in</table>",
        "<html><table><tr><td><img src=logo.png></table>",
        "<script>var a=1,b=2,c=3;location='/login'</script>",
        "<form style='a:1;b:2;c:3'><input type=password></form>",
    ] {
        refusal(page, &detected(), "it is a web page");
        refusal(page, &named, "it is a web page");
    }
    let page = "<html><input type=password><table><tr><td>a<td>b<tr><td>x<td>1</table>";
    refusal(page, &detected(), "asks for a password");
    refusal(page, &named, "asks for a password");
}

#[test]
fn export_without_results_is_an_empty_table() {
    for page in ["<form><input type=hidden><table><td>a<td>b</table></form>", "<table><th><a href=#>a</a><th>b</table>"]
    {
        assert_eq!(rows(page, &detected()), json!([["a", "b"]]));
    }
}

#[test]
fn sheet_and_text_agree_on_spans_and_hidden_content() {
    let cases = [
        (
            "<tr><td colspan='2;'>a<td>b<tr><td>1<td>2<td>3",
            json!([["a", null, "b"], ["1", "2", "3"]]),
            "a\t\tb\n1\t2\t3",
        ),
        ("<tr><td rowspan=0>a<td>1<tr><td>2", json!([["a", "1"], [null, "2"]]), "a\t1\n\t2"),
        ("<td><p hidden>x<p>a<td style='mso-display:none'>b", json!([["a", "b"]]), "a\tb"),
        ("<td>a<table hidden><td>x</table><td>19<sup>90</sup>", json!([["a", "19 90"]]), "a\t19 90"),
    ];
    for (content, cells, text) in cases {
        let page = format!("<table>{content}</table>");
        assert_eq!(rows(&page, &without_header()), cells);
        assert_eq!(to_text(&page, TextLimits { bytes_max: 100, tokens_max: 100 }).text, text);
    }
}

#[test]
fn merged_cell_ends_with_its_group() {
    let page = "<table><tbody><tr><td>1<td>2<thead><tr><th rowspan=2>a<th>b</table>";
    assert_eq!(rows(page, &Options { fill_merged: true, ..without_header() }), json!([["a", "b"], ["1", "2"]]));
}

#[test]
fn table_that_lies_too_deep_is_refused() {
    refusal("<div>".repeat(510) + "<table><tr><td>a<td>b</table>", &detected(), "512 elements deep");
}

#[test]
fn styles_that_leave_a_cell_its_place_shift_no_column() {
    let flat = "style='height: 0; overflow: hidden'";
    let page =
        format!("<table><tr><th>a<th>b<th>c<tr><td style='opacity: 0'>1<td {flat}>2<td><span {flat}>3</span></table>");
    assert_eq!(rows(page, &detected()), json!([["a", "b", "c"], ["1", "2", "3"]]));
}
