//! Recognizes rows that somebody has saved again: in another format or order, or among other rows. Pure.
//!
//! A site stores a digest of each row that it receives. The first request for a new file brings a sample of that file, so that
//! the site can refuse it before any row runs. The sample has all digests, or the smallest ones of a very long file. Two files
//! select the same rows in this way, wherever the rows stand.
//!
//! Sites store digests, so that of a row must never change.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use serde_json::Value;

use crate::pb::v1;

/// The id of the choice that adds the rows of a file again.
pub const FILE_AGAIN: &str = "file:again";
/// Most digests of a sample.
const SAMPLE_DIGESTS_MAX: usize = 100_000;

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
        if self.digests.len() > SAMPLE_DIGESTS_MAX {
            self.digests.pop_last();
        }
        self.lacks_reference |= reference.is_empty();
    }

    /// The sample of the rows so far.
    pub fn sample(&self) -> v1::RowSample {
        v1::RowSample { digests: self.digests.iter().copied().collect(), has_references: !self.lacks_reference }
    }
}

/// Whether the file with the sample `new` repeats the one whose rows have the digests `earlier`. That is so if at least half
/// the rows of the shorter file are in the other one. Somebody may have corrected the `open_rows` of the earlier file, which have
/// not completed, so they do not count for its length.
pub fn repeats(new: &v1::RowSample, mut earlier: Vec<u64>, open_rows: usize) -> bool {
    // A full sample says nothing about the digests beyond its last one.
    let known_until = new.digests.get(SAMPLE_DIGESTS_MAX - 1).copied().unwrap_or(u64::MAX);
    earlier.retain(|digest| *digest <= known_until);
    earlier.sort_unstable();
    earlier.dedup();

    let common = earlier.iter().filter(|digest| new.digests.binary_search(digest).is_ok()).count();
    common > 0 && common * 2 >= new.digests.len().min(earlier.len().saturating_sub(open_rows))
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

    fn sample_of(rows: impl IntoIterator<Item = Value>) -> v1::RowSample {
        let mut sampler = Sampler::default();
        for row in rows {
            sampler.add(&row, "");
        }
        sampler.sample()
    }

    fn numbered(numbers: impl Iterator<Item = u32>) -> v1::RowSample {
        sample_of(numbers.map(|number| json!({ "id": number })))
    }

    #[test]
    fn row_is_the_same_in_csv_and_in_a_workbook() {
        let csv = json!({ "zip": "01067", "sum": "13,50", "paid": "TRUE", "note": "a\r\nb", "tax": "" });
        let workbook = json!({ "note": "a\nb", "paid": true, "sum": 13.5, "zip": 1067.0 });
        assert_eq!(sample_of([csv]), sample_of([workbook]));
        assert_ne!(sample_of([json!({ "sum": 10 })]), sample_of([json!({ "sum": 1 })]));
    }

    #[test]
    fn file_is_recognized_after_small_changes() {
        for rows in [2, 10, 2_000] {
            let first = numbered(0..rows);
            for (change, other, expected) in [
                ("reversed", numbered((0..rows).rev()), true),
                ("one corrected", numbered(1..=rows), true),
                ("one copied", numbered(1..2), true),
                ("many appended", numbered(0..rows + 2_000), true),
                ("other rows", numbered(rows..rows * 2), false),
                ("no rows", numbered(0..0), false),
            ] {
                assert_eq!(repeats(&other, first.digests.clone(), 0), expected, "{rows} rows, {change}");
            }
        }
        assert!(!repeats(&numbered(9..20), numbered(0..10).digests, 0), "one common row");
        assert!(repeats(&numbered(9..20), numbered(0..10).digests, 9), "all others are corrected");
    }

    #[test]
    fn full_sample_is_compared_with_the_same_part_of_the_other_file() {
        let last = SAMPLE_DIGESTS_MAX as u64;
        let full = v1::RowSample { digests: (1..=last).collect(), has_references: false };
        assert!(repeats(&full, (last - 9..last + 100).collect(), 0));
        assert!(!repeats(&full, (last + 1..last + 100).collect(), 0));
    }
}
