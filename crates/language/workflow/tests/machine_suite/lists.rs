//! The functions for lists, on rows of texts as a CSV file gives them.

use serde_json::{Value, json};

use super::driver::{run, web};
use super::strictness::{Author, compiled, refusal};

fn rows_of(call: &str, with: &Value, rows: &Value) -> Result<Value, String> {
    let mut with = with.clone();
    with["rows"] = json!("${ .rows }");
    let tasks = format!("- only: {{call: list.{call}, with: {with}}}");
    let result = run(&compiled(&tasks, Author::Strict), &json!({"rows": rows}), web).result();
    let output = result.map_err(|error| error.detail.expect("it says why"))?;
    assert_eq!(output["count"], output["rows"].as_array().expect("a list").len());
    Ok(output["rows"].clone())
}

/// The result for rows whose only column `a` has these cells.
fn cells_of(call: &str, with: &Value, cells: &Value) -> Result<Value, String> {
    let rows = cells.as_array().expect("a list").iter().map(|cell| json!({"a": cell})).collect();
    Ok(rows_of(call, with, &rows)?.as_array().expect("a list").iter().map(|row| row["a"].clone()).collect())
}

#[test]
fn filter_compares_numbers_dates_and_texts() {
    let amounts = json!(["250", "99.5", "1000", "100", "100.01", " 20 "]);
    let states = json!(["paid", "open", "", null, "unpaid"]);
    for (is, value, cells, expected) in [
        ("greater", json!(100), &amounts, json!(["250", "1000", "100.01"])),
        ("atLeast", json!("250"), &amounts, json!(["250", "1000"])),
        ("less", json!(99.5), &amounts, json!([" 20 "])),
        ("atMost", json!("2025-03-31"), &json!(["2025-04-01", "2025-03-31 08:00"]), json!(["2025-03-31 08:00"])),
        ("equal", json!(12.5), &json!(["12.50", "12"]), json!(["12.50"])),
        ("equal", json!("7"), &json!(["007", "7"]), json!(["7"])),
        ("equal", json!(true), &json!(["TRUE", "false", true]), json!(["TRUE", true])),
        ("equal", json!(["paid", "open"]), &states, json!(["paid", "open"])),
        ("notEqual", json!("paid"), &states, json!(["open", "", null, "unpaid"])),
        ("containing", json!("paid"), &states, json!(["paid", "unpaid"])),
        ("notEmpty", json!(""), &states, json!(["paid", "open", "unpaid"])),
        ("greater", json!(1), &json!([]), json!([])),
    ] {
        let with = json!({"column": "a", "is": is, "value": value});
        assert_eq!(cells_of("filter", &with, cells), Ok(expected), "{with}");
    }
}

#[test]
fn sort_orders_by_the_meaning_of_a_column() {
    for (cells, expected) in [
        (json!(["100", "", "20", 99.5, "-3"]), json!(["-3", "20", 99.5, "100", ""])),
        (json!(["Zoe", "Øre", "Ärger", "bob"]), json!(["Ärger", "bob", "Øre", "Zoe"])),
        (
            json!(["2025-01-01T09:30:00Z", "2025-01-01T10:00:00+01:00"]),
            json!(["2025-01-01T10:00:00+01:00", "2025-01-01T09:30:00Z"]),
        ),
    ] {
        assert_eq!(cells_of("sort", &json!({"by": "a"}), &cells), Ok(expected));
    }

    let rows = json!([{"a": "1", "b": "9"}, {"b": "5"}, {"a": "2", "b": "1"}, {"a": "1", "b": "10"}]);
    let sorted = rows_of("sort", &json!({"by": ["a", "b"], "descending": true}), &rows);
    assert_eq!(sorted, Ok(json!([rows[2], rows[3], rows[0], rows[1]])));
}

#[test]
fn group_sums_without_binary_rounding() {
    let rows = json!([{"by": "x", "a": "0.1"}, {"by": "y", "a": 7}, {"by": "x", "a": 0.2}, {"by": "x", "a": ""}]);
    let groups = json!([{"by": "x", "count": 3, "a": 0.3}, {"by": "y", "count": 1, "a": 7}]);
    assert_eq!(rows_of("group", &json!({"by": "by", "sum": "a"}), &rows), Ok(groups));
    assert_eq!(rows_of("group", &json!({"sum": "a"}), &rows), Ok(json!([{"count": 4, "a": 7.3}])));
    assert_eq!(rows_of("group", &json!({"sum": "a"}), &json!([])), Ok(json!([{"count": 0, "a": 0}])));
}

#[test]
fn unique_keeps_one_row_of_each_key() {
    let rows = json!([{"id": "1.1", "n": 1}, {"id": "1.10", "n": 2}, {"id": "1.1", "n": 3}, {"id": "1.1", "n": 1}]);
    for (with, kept) in [
        (json!({}), vec![0, 1, 2]),
        (json!({"by": "id"}), vec![0, 1]),
        (json!({"by": "id", "keep": "last"}), vec![1, 3]),
    ] {
        assert_eq!(rows_of("unique", &with, &rows), Ok(kept.into_iter().map(|index| rows[index].clone()).collect()));
    }
    assert_eq!(cells_of("unique", &json!({"ignoreCase": true}), &json!(["Ada", "ADA"])), Ok(json!(["Ada"])));
    assert_eq!(cells_of("unique", &json!({"ignoreCase": false}), &json!(["Ada", "ADA"])), Ok(json!(["Ada", "ADA"])));
}

#[test]
fn join_finds_a_number_by_its_text() {
    let orders = json!([{"order": "A", "customer": "7"}, {"order": "B", "customer": "8"}]);
    let with = |unmatched| json!({"by": "customer", "other": [{"id": 7, "name": "Ada"}], "otherBy": "id", "unmatched": unmatched});
    let found = json!({"order": "A", "customer": "7", "name": "Ada"});
    let kept = json!({"order": "B", "customer": "8", "name": null});

    assert_eq!(rows_of("join", &with("keep"), &orders), Ok(json!([found, kept])));
    assert_eq!(rows_of("join", &with("drop"), &orders), Ok(json!([found])));
}

#[test]
fn unclear_data_is_refused_with_its_place() {
    let above = json!({"column": "a", "is": "greater", "value": 100});
    let by = json!({"by": "a"});
    let equal = |value: &str| json!({"column": "a", "is": "equal", "value": value});
    for (call, with, cells, part) in [
        ("filter", &above, json!(["1", ""]), "`a` in row 2 of `rows` is empty"),
        ("filter", &above, json!(["1", "n/a"]), "`a` in row 2 of `rows` is \"n/a\" (a text)"),
        ("filter", &above, json!(["1", "1.234,50"]), "give the column a type in `columns`"),
        ("filter", &json!({"column": "a", "is": "equal", "value": 1}), json!(["1,0"]), "set `asText: true`"),
        ("filter", &json!({"column": "a", "is": "equal", "value": "paid"}), json!(["Paid"]), "set `ignoreCase`"),
        ("filter", &json!({"column": "a", "is": "equal", "value": "${ .x }"}), json!(["1"]), "`value` is null"),
        (
            "filter",
            &json!({"column": "a", "is": "equal", "value": "2025-03-31"}),
            json!(["2025-03-31T08:00Z"]),
            "`containing`",
        ),
        ("filter", &equal("0"), json!(["0.00"]), "give `value` without quotes"),
        ("filter", &equal("100"), json!(["100,00"]), "neither a plain number"),
        ("filter", &equal("31.03.2025"), json!(["2025-03-31"]), "`value` is \"31.03.2025\", which is neither"),
        ("filter", &equal("2025-03-31"), json!(["31.03.2025"]), "row 1 of `rows` is \"31.03.2025\", which is neither"),
        ("sort", &by, json!(["R$ 100", "R$ 20"]), "neither a plain number"),
        ("sort", &by, json!(["CHF 100", "CHF 20", "n/a"]), "neither a plain number"),
        ("sort", &by, json!(["Mar 1, 2025", "Apr 1, 2025"]), "neither a plain number"),
        ("group", &json!({"sum": "a"}), json!(["1.234", "987"]), "may separate thousands"),
        ("group", &json!({"sum": "a"}), json!(["12345678901234567.89"]), "more digits than"),
        ("sort", &by, json!(["31.03.2025", "01.04.2025"]), "nor a date such as 2025-03-31"),
        ("sort", &by, json!(["€ 5", "€ 10"]), "neither a plain number"),
        ("sort", &by, json!([[1]]), "is a list or an object"),
        ("sort", &json!({"by": "amount"}), json!([1]), "no row has the column `amount`; `rows` has a"),
        ("group", &json!({"sum": "a"}), json!(["1,5"]), "is \"1,5\", which is no plain number"),
        ("group", &by, json!(["Berlin", "berlin"]), "differ only in letter case"),
        ("unique", &by, json!(["x", "", ""]), "row 2 of `rows` is empty"),
        ("join", &json!({"by": "a", "other": [{"a": "x"}]}), json!(["y"]), "which no row of `other` has"),
        ("join", &json!({"by": "a", "other": [{"a": "x"}, {"a": "x"}]}), json!(["x"]), "rows 1 and 2 of `other`"),
        ("join", &json!({"by": "a", "otherBy": "b", "other": [{"b": "x", "a": 1}]}), json!(["x"]), "column `a`"),
    ] {
        let message = cells_of(call, with, &cells).expect_err(part);
        assert!(message.contains(part), "{message}");
    }
    assert_eq!(cells_of("sort", &json!({"by": "a", "asText": true}), &json!(["2b", "10"])), Ok(json!(["10", "2b"])));
}

#[test]
fn column_with_two_spellings_is_refused() {
    let rows = json!([{"Amount": "10"}, {"amount": "5"}]);
    for (call, with) in [("group", json!({"sum": "Amount"})), ("unique", json!({}))] {
        let message = rows_of(call, &with, &rows).expect_err(call);
        assert!(message.contains("the column `Amount`, and others `amount`"), "{message}");
    }
}

#[test]
fn wrong_arguments_are_refused_by_validate() {
    assert!(refusal("- a: {call: list.sort, with: {rows: []}}").contains("add the argument `by`"));
    assert!(refusal("- a: {call: list.sort, with: {rows: [], by: a, desc: true}}").contains("no argument `desc`"));
    assert!(refusal("- a: {call: list.filter, with: {rows: '${ . }', column: a, is: above}}").contains("one of equal"));
}
