//! Expected columns: they locate the header, and give the values their types.

use fleet_tables::notation::date::DateOrder;
use fleet_tables::{Column, ColumnType, Options, Setting};
use serde_json::{Value, json};

use super::{detected, refusal, rows};

fn expecting(columns: &[(&str, Option<ColumnType>)]) -> Options {
    let columns = columns.iter().map(|(name, wanted)| Column { name: (*name).to_owned(), wanted: *wanted }).collect();
    Options { columns, ..detected() }
}

fn one_column(values: &[&str]) -> String {
    format!("k;v\na;{}\n", values.join("\na;"))
}

#[test]
fn every_way_to_save_a_table_gives_the_same_records() {
    let options = expecting(&[("day", Some(ColumnType::Date)), ("payee", None), ("netSum", Some(ColumnType::Number))]);
    let expected = json!([["day", "payee", "netSum"], ["2025-03-04", "Ada", 1234.5], ["2025-03-31", "Bo", -7]]);
    let headers = ["day|payee|netSum", "DAY|PAYEE|NET SUM", "Day | Payee |Net sum"];
    let days = [
        ["2025-03-04", "2025-03-31"],
        ["4.3.2025", "31.3.2025"],
        ["04/03/2025", "31/03/2025"],
        ["3/4/2025", "3/31/2025"],
        ["4 Mar 2025", "March 31, 2025"],
        ["20250304", "20250331"],
    ];
    let sums = [
        ["1234.5", "-7"],
        ["1.234,50 €", "-7,00 €"],
        ["$1,234.50", "($7.00)"],
        ["1 234,5", "7-"],
        ["CHF 1'234.50", "CHF -7"],
    ];
    let frames =
        [("", "\n", ""), ("Payments\n\n", "\n", "\nSource: our bank\n"), ("\nAccount:|4711\n", "\r\n\r\n", "")];

    for (header, days) in headers.iter().flat_map(|header| days.map(|days| (header, days))) {
        for (sums, (above, line_end, below)) in sums.iter().flat_map(|sums| frames.map(|frame| (sums, frame))) {
            let first = format!("\"{}\"|Ada|\"{}\"", days[0], sums[0]);
            let second = format!("\"{}\"|Bo|\"{}\"", days[1], sums[1]);
            let text = format!("{above}{header}{line_end}{first}{line_end}{second}{line_end}{below}");
            for separator in [",", ";", "\t", "|"] {
                let text = text.replace('|', separator);
                assert_eq!(rows(&text, &options), expected, "{text:?}");
                assert_eq!(rows(&text, &detected()).as_array().map(Vec::len), Some(3), "{text:?}");
            }
        }
    }
}

#[test]
fn names_settle_the_header() {
    let options = expecting(&[("item", None)]);
    assert_eq!(rows("Report,March\nItem,sum\na,10\n", &options), json!([["item", "sum"], ["a", "10"]]));
    refusal("<table><tr><th>Code<th>Reason<tr><td>503<td>Down</table>", &options, "no column `item`, but Code, Reason");
    refusal("item\na\n", &expecting(&[("item", None), ("ITEM", None)]), "expected twice");

    let unnamed = Options { header: Some(false), ..options };
    assert_eq!(rows("INV-10\nINV-11\n", &unnamed), json!([["item"], ["INV-10"], ["INV-11"]]));
    refusal("INV-10,5\n", &unnamed, "row 1 has 2 values");
}

#[test]
fn ambiguous_notation_names_its_setting() {
    let first = |values: &[&str], options: &Options| -> Value { rows(one_column(values), options)[1][1].clone() };
    let numbers = expecting(&[("v", Some(ColumnType::Number))]);
    let error = refusal(one_column(&["1.234", "5"]), &numbers, "`1.234` in row 2, column `v`, may have decimals");
    assert_eq!(error.setting(), Some(Setting::Decimal));
    assert_eq!(first(&["1.234"], &Options { decimal: Some(','), ..numbers.clone() }), 1234);
    assert_eq!(first(&["1.234", "2.5", "0.75"], &numbers), 1.234);
    assert_eq!(first(&["", "2"], &numbers), Value::Null);
    assert_eq!(first(&["-", "2"], &numbers), Value::Null);
    assert_eq!(first(&["08", "2"], &numbers), 8);

    let dates = expecting(&[("v", Some(ColumnType::Date))]);
    for values in [&["04/03/2025"][..], &["04/03/2025", "13/03/2025", "03/13/2025"], &["04/03/2025", "13.03.2025"]] {
        let error = refusal(one_column(values), &dates, "may be 2025-03-04 or 2025-04-03");
        assert_eq!(error.setting(), Some(Setting::DateOrder));
    }
    let month_first = Options { date_order: Some(DateOrder::MonthFirst), ..dates.clone() };
    assert_eq!(first(&["04/03/2025"], &month_first), "2025-04-03");
    for values in [&["2025-03-04 14:05:00"][..], &["4.3.2025 14:05"], &["3/4/2025 2:05 PM", "3/14/2025 9:00"]] {
        assert_eq!(first(values, &dates), "2025-03-04T14:05:00");
    }
}

#[test]
fn value_of_another_type_is_refused() {
    for (wanted, values, cause) in [
        (ColumnType::Number, ["1", "n/a"], "is not a number"),
        (ColumnType::Number, ["5 €", "$5"], "another currency"),
        (ColumnType::Date, ["4.3.2025", "4.3.25"], "is not a date"),
    ] {
        refusal(one_column(&values), &expecting(&[("v", Some(wanted))]), cause);
    }
}
