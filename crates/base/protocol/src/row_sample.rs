//! Recognizes a list of rows that somebody has saved again: in another format or order, or with a few other rows. Pure.
//!
//! A sample has the smallest digests of the rows. Two files select the same rows in this way, wherever the rows stand.
//! Sites store samples, so the digest of a row must never change.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use serde_json::Value;

use crate::pb::v1;

/// The id of the choice that adds the rows of a file again.
pub const FILE_AGAIN: &str = "file:again";
/// Most digests of a sample.
const DIGESTS_MAX: usize = 64;

/// Collects the sample of a file.
#[derive(Clone, Debug, Default)]
pub struct Sampler {
    digests: BTreeSet<u64>,
    lacks_reference: bool,
}

impl Sampler {
    /// Adds a valid row with this `input` and `reference`, which may be empty.
    pub fn add(&mut self, input: &Value, reference: &str) {
        let digest = Digest::of(spelled(input).to_string().as_bytes());
        self.digests.insert(digest.0.iter().take(8).fold(0, |number, byte| number << 8 | u64::from(*byte)));
        if self.digests.len() > DIGESTS_MAX {
            self.digests.pop_last();
        }
        self.lacks_reference |= reference.is_empty();
    }

    /// The sample of the rows so far, whose references are in `reference_field`.
    pub fn sample(&self, reference_field: &str) -> v1::RowSample {
        v1::RowSample {
            digests: self.digests.iter().copied().collect(),
            reference_field: (!self.lacks_reference).then(|| reference_field.to_owned()),
        }
    }
}

/// The digests for the rows of two samples together.
pub fn merged(one: &[u64], other: &[u64]) -> Vec<u64> {
    let all: BTreeSet<u64> = one.iter().chain(other).copied().collect();
    all.into_iter().take(DIGESTS_MAX).collect()
}

/// Whether the file with the sample `new` would run the rows of an `earlier` one again. That is so if at least half the rows
/// of the shorter file are in the other one, unless their references keep them from running.
pub fn repeats(new: &v1::RowSample, earlier: &v1::RowSample) -> bool {
    if new.reference_field.is_some() && new.reference_field == earlier.reference_field {
        return false;
    }

    // A full sample says nothing about the digests beyond its last one.
    let known_until = |sample: &v1::RowSample| sample.digests.get(DIGESTS_MAX - 1).copied().unwrap_or(u64::MAX);
    let limit = known_until(new).min(known_until(earlier));
    let [new, earlier]: [BTreeSet<u64>; 2] =
        [new, earlier].map(|sample| sample.digests.iter().copied().filter(|digest| *digest <= limit).collect());
    let common = new.intersection(&earlier).count();
    common > 0 && common * 2 >= new.len().min(earlier.len())
}

/// `value` without the differences between formats: the order of columns, empty cells, and the types and spellings of cells.
fn spelled(value: &Value) -> Value {
    match value {
        Value::Object(members) => {
            let sorted: BTreeMap<&String, Value> = members.iter().map(|(name, one)| (name, spelled(one))).collect();
            let filled = sorted.into_iter().filter(|(_, cell)| cell.as_str() != Some(""));
            Value::Object(filled.map(|(name, cell)| (name.clone(), cell)).collect())
        }
        Value::Array(items) => items.iter().map(spelled).collect(),
        Value::Null => "".into(),
        Value::String(text) => spelled_cell(text).into(),
        Value::Bool(_) | Value::Number(_) => spelled_cell(&value.to_string()).into(),
    }
}

/// `text` as a spreadsheet program may save it: numbers lose their zeros, and the decimal mark depends on the language.
fn spelled_cell(text: &str) -> String {
    let text = text.trim();
    if text.eq_ignore_ascii_case("true") || text.eq_ignore_ascii_case("false") {
        return text.to_ascii_lowercase();
    }

    let (sign, number) = text.strip_prefix('-').map_or(("", text), |number| ("-", number));
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    if whole.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return text.replace("\r\n", "\n");
    }
    format!("{sign}{}.{}", whole.trim_start_matches('0'), fraction.trim_end_matches('0'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn sample_of(rows: impl IntoIterator<Item = Value>, reference_field: &str) -> v1::RowSample {
        let mut sampler = Sampler::default();
        for row in rows {
            sampler.add(&row, reference_field);
        }
        sampler.sample(reference_field)
    }

    fn numbered(numbers: impl Iterator<Item = u32>, reference_field: &str) -> v1::RowSample {
        sample_of(numbers.map(|number| json!({ "id": number })), reference_field)
    }

    #[test]
    fn row_is_the_same_in_csv_and_in_a_workbook() {
        let csv = json!({ "zip": "01067", "sum": "13,50", "paid": "TRUE", "note": "a\r\nb", "tax": "" });
        let workbook = json!({ "note": "a\nb", "paid": true, "sum": 13.5, "zip": 1067.0 });
        assert_eq!(sample_of([csv], ""), sample_of([workbook], ""));
        assert_ne!(sample_of([json!({ "sum": 10 })], ""), sample_of([json!({ "sum": 1 })], ""));
    }

    #[test]
    fn file_is_recognized_after_small_changes() {
        for rows in [2, 10, 64, 65, 5_000] {
            let first = numbered(0..rows, "");
            for (change, other, expected) in [
                ("reversed", numbered((0..rows).rev(), ""), true),
                ("one corrected", numbered(1..=rows, ""), true),
                ("many appended", numbered(0..rows * 3, ""), true),
                ("with references", numbered(0..rows, "id"), true),
                ("other rows", numbered(rows..rows * 2, ""), false),
                ("no rows", numbered(0..0, ""), false),
            ] {
                assert_eq!(repeats(&other, &first), expected, "{rows} rows, {change}");
            }
        }
        assert!(!repeats(&numbered(9..20, ""), &numbered(0..10, "")), "one common row");
    }

    #[test]
    fn only_the_same_references_protect_rows() {
        assert!(!repeats(&numbered(0..9, "id"), &numbered(0..9, "id")));
        assert!(repeats(&numbered(0..9, "name"), &numbered(0..9, "id")));
        assert!(repeats(&numbered(0..9, ""), &numbered(0..9, "id")));
    }
}
