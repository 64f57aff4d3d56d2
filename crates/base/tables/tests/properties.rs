//! Random tables survive every way of saving them, and random bytes do no harm.

use fleet_tables::csv::Csv;
use fleet_tables::text::{encode, named};
use fleet_tables::{Options, read};
use proptest::collection::vec;
use proptest::prelude::{Strategy, any};
use proptest::sample::select;
use proptest::{prop_assert, prop_assert_eq, proptest};
use serde_json::{Value, json};

use super::{detected, rows, without_header};

fn text(pieces: &'static [&'static str]) -> impl Strategy<Value = String> {
    vec(select(pieces), 0..5).prop_map(|pieces| pieces.concat())
}

/// A header, and rows that start with their number.
fn table(pieces: &'static [&'static str]) -> impl Strategy<Value = Vec<Vec<String>>> {
    (1..5_usize).prop_flat_map(move |width| vec(vec(text(pieces), width), 1..8)).prop_map(|rows| {
        let header = (0..=rows[0].len()).map(|column| format!("name{column}")).collect();
        let numbered = rows.into_iter().enumerate().map(|(number, row)| [vec![number.to_string()], row].concat());
        [header].into_iter().chain(numbered).collect()
    })
}

proptest! {
    #[test]
    fn table_of_another_writer_is_read_unchanged(
        table in table(&["a", "ü", "日", "1", " ", ",", ";", "\t", "|", "\"", "\n", "\r\n", "#"]),
        separator in select(b",;\t|".as_slice()),
        line_end in select([::csv::Terminator::CRLF, ::csv::Terminator::Any(b'\n'), ::csv::Terminator::Any(b'\r')].to_vec()),
        quotes in select([::csv::QuoteStyle::Necessary, ::csv::QuoteStyle::Always].to_vec()),
        label in select(["utf-8", "utf-8-sig", "utf-16le", "utf-16be"].as_slice()),
        is_declared in any::<bool>(),
    ) {
        let start = if is_declared { format!("sep={}\r\n", char::from(separator)) } else { String::new() };
        let mut builder = ::csv::WriterBuilder::new();
        let mut writer = builder.delimiter(separator).terminator(line_end).quote_style(quotes).from_writer(start.into_bytes());
        table.iter().try_for_each(|row| writer.write_record(row))?;
        let text = String::from_utf8(writer.into_inner()?)?;
        let bytes = encode(&text, named(label)?, Some(label), true)?;
        prop_assert_eq!(rows(bytes, &detected()), json!(table));
    }

    #[test]
    fn protected_text_comes_back_and_is_no_formula(table in table(&["=", "+", "-", "@", "'", "1", "A", " ", ","])) {
        let cells: Vec<Vec<Value>> = table.iter().map(|row| row.iter().map(|text| json!(text)).collect()).collect();
        let text = Csv::parse("", fleet_tables::text::Encoding::UTF_8, &detected())?.format(&cells, false);
        prop_assert_eq!(rows(&text, &without_header()), json!(table));
        for record in ::csv::Reader::from_reader(text.as_bytes()).records() {
            for field in &record? {
                let has_operation = field.starts_with(['+', '-']) && field[1..].contains(['A', '+', '=', '@']);
                prop_assert!(!field.starts_with(['=', '@']) && !has_operation, "{}", field);
            }
        }
    }

    #[test]
    fn no_text_makes_a_parser_panic(
        text in vec(text(&["<table>", "</table>", "<tr>", "<td rowspan=2>", "<td colspan=2>", "sep=", "\"", ",", ";", " ", "\r", "\n", "# ", "é", "1"]), 0..9),
        fill_merged in any::<bool>(),
    ) {
        let result = read(text.concat().as_bytes(), &Options { fill_merged, as_sheet: fill_merged, ..detected() });
        prop_assert!(!result.is_err_and(|error| error.to_string().contains("unsupported feature")));
    }
}
