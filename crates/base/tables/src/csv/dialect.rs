//! Finds the separator of a CSV file, and the spaces around it.

use std::collections::VecDeque;

use super::comments;
use super::fields::{End, Fields, Padding};
use crate::{Error, Options};

/// In the order of preference. Commas are the last common one, because they also occur in numbers.
const SEPARATORS: [u8; 8] = *b"\t;|,\x1f\x01^~";
/// How many of [`SEPARATORS`] are common. The others count only if every line has equally many of them.
const COMMON_SEPARATORS: usize = 4;
/// Separators that also occur in paths and names. Only a header shows that they separate values.
const PRINTABLE_RARE: [u8; 2] = *b"^~";
/// How many rows determine the separator.
const SAMPLE_ROWS: usize = 50;

/// How often a row has each of [`SEPARATORS`] outside of quotes.
type Counts = [usize; SEPARATORS.len()];

pub(super) fn parse_separator(text: &str) -> Result<u8, Error> {
    match text.as_bytes() {
        b"tab" | b"\\t" => Ok(b'\t'),
        [byte] if !b"\"\r\n\0".contains(byte) => Ok(*byte),
        _ => Err(Error::invalid(format!("`{text}` is not a separator; give one character such as `;`, or `tab`"))),
    }
}

/// Splits off Excel's first line `sep=;`.
pub(super) fn without_declaration(text: &str) -> (Option<u8>, &str) {
    let (line, rest) = text.split_at(text.find(['\n', '\r']).unwrap_or(text.len()));
    match line.trim_matches('"').as_bytes().split_at_checked(4) {
        Some((key, [separator, padding @ ..]))
            if key.eq_ignore_ascii_case(b"sep=")
                && separator.is_ascii()
                && padding.iter().all(|byte| byte == separator) =>
        {
            (Some(*separator), rest.strip_prefix("\r\n").or(rest.get(1..)).unwrap_or_default())
        }
        _ => (None, text),
    }
}

/// The separator that gives the most rows of one width. A file with one column gets a comma.
pub(super) fn detect_separator(text: &str, options: &Options) -> u8 {
    let rows = sample(text, options);
    // The first name is missing in a list of paths such as `~/a`.
    let has_plain_header = options.has_header()
        && rows.front().is_some_and(|head| head[..COMMON_SEPARATORS] == [0; COMMON_SEPARATORS])
        && !text.bytes().next().is_some_and(|first| PRINTABLE_RARE.contains(&first));
    let score = |index: usize| {
        let counts: Vec<_> = rows.iter().map(|row| row[index]).collect();
        let equal = |count: &usize| counts.iter().filter(|other| *other == count).count();
        let score = counts.iter().filter(|count| **count > 0).map(equal).max()?;
        // Rows of unequal length must not lose against the decimal commas of their amounts.
        let has_no_comma = rows.front().is_some_and(|head| head[COMMON_SEPARATORS - 1] == 0);
        if index < COMMON_SEPARATORS && has_no_comma && options.has_header() && counts.iter().all(|count| *count > 1) {
            return Some(counts.len());
        }
        let is_text = match index {
            COMMON_SEPARATORS.. => {
                score < counts.len().max(2) || PRINTABLE_RARE.contains(&SEPARATORS[index]) && !has_plain_header
            }
            _ => SEPARATORS[index] != b',' && options.has_header() && is_occasional(&counts),
        };
        (!is_text).then_some(score)
    };
    // Of two that fit equally well, the one that is always followed by a space in the header is punctuation.
    let header = text.split(['\n', '\r']).find(|line| !line.is_empty()).filter(|_| options.has_header());
    let is_tight = |separator: u8| {
        header.is_some_and(|line| line.as_bytes().windows(2).any(|pair| pair[0] == separator && pair[1] != b' '))
    };
    let scored = |index: usize| Some(((score(index)?, is_tight(SEPARATORS[index])), SEPARATORS[index]));
    let scores = (0..SEPARATORS.len()).rev().filter_map(scored);
    scores.max_by_key(|(score, _)| *score).map_or(b',', |(_, separator)| separator)
}

/// If a space follows every separator, it is not a part of the values. The same holds for a space before each.
/// Empty and quoted values need no space.
pub(super) fn detect_padding(text: &str, separator: u8) -> Padding {
    let (mut is_after, mut is_before, mut follows_separator) = (false, true, false);
    for field in Fields::new(text, &[separator], Padding::After) {
        if follows_separator {
            let needs_none = is_after && (field.raw.is_empty() || field.raw.starts_with('"'));
            if separator == b' ' || !(field.raw.starts_with(' ') || needs_none) {
                return Padding::None;
            }
            is_after = true;
        }
        follows_separator = matches!(field.end, End::Separator(_));
        is_before &= !follows_separator || field.raw.is_empty() || field.raw.ends_with(' ');
    }
    match (is_after, is_before) {
        (false, _) => Padding::None,
        (true, false) => Padding::After,
        (true, true) => Padding::Around,
    }
}

/// The first rows of the table. Without a header, the caller may skip a part of the table, so earlier rows count too.
fn sample(text: &str, options: &Options) -> VecDeque<Counts> {
    let first_row = options.first_row.unwrap_or_else(|| options.area().map_or(1, |area| *area.rows.start() as usize));
    let (mut rows, mut wanted, mut is_top, has_header) = (VecDeque::new(), 0, true, options.has_header());
    let (mut counts, mut start, mut line) = (Counts::default(), None, 1);
    let mut follows_tab = false;
    for field in Fields::new(text, &SEPARATORS, Padding::After) {
        // Some banks end each value with a tab, so that a spreadsheet program takes it for text. A header that
        // has only tabs shows that they separate.
        let has_only_tabs =
            rows.front().is_some_and(|head: &Counts| head[0] > 0 && head[1..].iter().all(|count| *count == 0));
        if follows_tab && !has_only_tabs && field.raw.is_empty() && matches!(field.end, End::Separator(b',' | b';')) {
            counts[0] -= 1;
        }
        follows_tab = field.end == End::Separator(SEPARATORS[0]);
        let (first, number) = *start.get_or_insert((field.raw, line));
        line += field.line_breaks();
        if let Some(index) = SEPARATORS.iter().position(|separator| field.end == End::Separator(*separator)) {
            counts[index] += 1;
            continue;
        }
        let has_separators = counts != Counts::default();
        if (number >= first_row || !has_header) && (!first.is_empty() || has_separators) {
            // Of the marked lines at the top, only the last one can be the header.
            is_top &= comments::is_marked(first);
            if is_top || rows.len() == SAMPLE_ROWS {
                rows.pop_front();
            }
            if !is_top || has_separators {
                rows.push_back(counts);
            }
            wanted += usize::from(!is_top && number >= first_row);
        }
        if wanted == SAMPLE_ROWS || rows.len() == SAMPLE_ROWS && first_row <= 1 {
            break;
        }
        (counts, start, line) = (Counts::default(), None, line + 1);
    }
    rows
}

/// Whether a character occurs in a few scattered values of one column, and not in its header.
fn is_occasional(counts: &[usize]) -> bool {
    let with = counts.iter().filter(|count| **count > 0).count();
    let is_scattered = counts.windows(2).all(|pair| pair[0] == 0 || pair[0] != pair[1]);
    counts.first() == Some(&0) && is_scattered && 2 * with + 1 < counts.len()
}
