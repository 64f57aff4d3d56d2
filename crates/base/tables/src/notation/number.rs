//! Reads numbers as people of any country write them, and never loses a digit before the decimal mark.
//!
//! Text is read once with a decimal point and once with a decimal comma. Most numbers have only one valid reading. The
//! others, such as `1.234`, need the decimal mark from the caller or from the other [`Marks`] of their column.

use serde_json::Number;

use super::{MARKS, as_json};

/// Spreadsheet programs keep this many digits of a number, and replace the others with zeros.
pub const SHEET_DIGITS: usize = 15;
/// Digits that distinguish all floating-point numbers. Many programs write that many.
const FLOAT_DIGITS: usize = 17;
/// Below this, a floating-point number holds each whole number.
const EXACT_END: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;
/// Fewest numbers that show the role of a mark. A single one may be a typing error.
const WITNESSES_MIN: usize = 2;

/// Why text does not become a number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// It has other characters, or marks in the wrong places.
    NoNumber,
    /// Its mark may separate decimals or thousands.
    Ambiguous,
    /// It is probably an identifier, such as a postal code.
    LeadingZero,
    /// It would lose digits before its decimal mark.
    TooPrecise,
}

impl Fault {
    /// It completes a sentence about the text.
    pub fn cause(self) -> &'static str {
        match self {
            Self::NoNumber => "is not a number",
            Self::Ambiguous => "may have decimals or a separator of thousands",
            Self::LeadingZero => "would lose its leading zero as a number",
            Self::TooPrecise => "has more digits than a number can hold",
        }
    }
}

/// The number in `text`, whose `decimal` mark may be known.
///
/// # Errors
/// If it has no reading or two, or if digits would be lost.
pub fn parse(text: &str, decimal: Option<char>) -> Result<Number, Fault> {
    let literal = match MARKS.map(|mark| as_json(text, mark).filter(|_| decimal.is_none_or(|known| known == mark))) {
        [None, None] => return Err(Fault::NoNumber),
        [Some(one), Some(other)] if one != other => return Err(Fault::Ambiguous),
        [Some(literal), _] | [None, Some(literal)] => literal,
    };
    match literal.trim_start_matches('-').as_bytes() {
        [b'0', b'0'..=b'9', ..] => Err(Fault::LeadingZero),
        _ => exact(&literal).ok_or(Fault::TooPrecise),
    }
}

/// Like [`parse`], but the `marks` of its column decide if `text` is ambiguous.
///
/// # Errors
/// As for [`parse`].
pub fn parse_in_column(text: &str, decimal: Option<char>, marks: Marks) -> Result<Number, Fault> {
    match parse(text, decimal) {
        Err(Fault::Ambiguous) => parse(text, marks.decimal_for(text)),
        parsed => parsed,
    }
}

/// A number of a workbook as its cell shows it without a format.
pub fn as_text(number: &Number) -> String {
    let float = number.as_f64().unwrap_or_default();
    // A formula such as 0.1 + 0.2 has an error in its last digits.
    let rounded = format!("{float:.decimals$e}", decimals = SHEET_DIGITS - 1).parse().unwrap_or(float);
    rounded.to_string()
}

/// The number for a `literal` of JSON, unless it would lose digits before its decimal point.
pub fn exact(literal: &str) -> Option<Number> {
    let number: Number = literal.parse().ok()?;
    let Some(float) = number.as_f64().filter(|float| number.is_f64() && float.abs() >= EXACT_END) else {
        return Some(number);
    };
    let written = significant_digits(literal);
    // Such as 9.9999999999999992e22, which is the number 1e23 as C prints it.
    let is_printed_float = || {
        literal.contains('.')
            && (1..=FLOAT_DIGITS).contains(&written.len())
            && written == significant_digits(&format!("{float:.decimals$e}", decimals = written.len() - 1))
    };
    let held = format!("{:.0}", float.abs());
    let whole = written.get(..held.len()).unwrap_or(&written).trim_end_matches('0');
    let is_kept = whole == significant_digits(&format!("{float:e}")) || whole == significant_digits(&held);
    (is_kept || is_printed_float()).then_some(number)
}

fn significant_digits(literal: &str) -> String {
    let mantissa = literal.split(['e', 'E']).next().unwrap_or_default();
    mantissa.replace(['-', '.'], "").trim_matches('0').to_owned()
}

/// What the unambiguous numbers of a column show about the two [`MARKS`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Marks {
    /// Whether a number can only be read with this decimal mark.
    is_decimal: [bool; 2],
    /// How many such numbers contain the mark.
    witnesses: [usize; 2],
    /// How many ambiguous numbers contain the mark.
    doubts: [usize; 2],
    /// Whether the witnesses of the mark were in the majority at the end of a part of the table.
    is_shown: [bool; 2],
}

impl Marks {
    /// Counts a value of the column.
    pub fn observe(&mut self, text: &str) {
        if !text.contains(MARKS) {
            return;
        }
        let is_readable = MARKS.map(|mark| parse(text, Some(mark)).is_ok());
        for (index, mark) in MARKS.into_iter().enumerate() {
            match is_readable {
                [false, false] => {}
                [true, true] => self.doubts[index] += usize::from(text.contains(mark)),
                _ => {
                    self.is_decimal[index] |= is_readable[index];
                    self.witnesses[index] += usize::from(text.contains(mark));
                }
            }
        }
    }

    /// Weighs the numbers so far. The result also holds for later parts, unless a number contradicts it.
    pub fn conclude(&mut self) {
        for ((is_shown, witnesses), doubts) in self.is_shown.iter_mut().zip(self.witnesses).zip(self.doubts) {
            *is_shown |= witnesses >= WITNESSES_MIN && witnesses > doubts;
        }
    }

    /// The decimal mark of the ambiguous `text`, if the column agrees on one and shows the role of the mark in `text`.
    pub fn decimal_for(self, text: &str) -> Option<char> {
        let is_explained =
            MARKS.into_iter().zip(self.is_shown).all(|(mark, is_shown)| is_shown || !text.contains(mark));
        match self.is_decimal {
            [true, false] if is_explained => Some(MARKS[0]),
            [false, true] if is_explained => Some(MARKS[1]),
            _ => None,
        }
    }
}
