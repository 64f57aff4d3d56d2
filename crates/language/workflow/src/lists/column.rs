//! The cells of a column, and what they hold as a whole: numbers, times or texts.
//!
//! A replay must repeat each result, so these rules stay fixed. They refuse what the readers of tables, which may change, can convert.

use std::borrow::Cow;

use jiff::Timestamp;
use jiff::civil::{Date, DateTime};
use rust_decimal::Decimal;
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

use super::ListError;
use crate::dsl::suggest::suggestion;
use crate::expr::Val;
use crate::expr::template::to_text;

/// A message shows at most this many characters of a cell, and names of columns.
const SHOWN_MAX: usize = 40;
const MONTHS: [&str; 12] = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

pub(super) struct Column<'a> {
    pub(super) name: &'a str,
    /// A cell for each row. It is `None` if it is missing, `null` or blank.
    pub(super) cells: Vec<Option<Cell<'a>>>,
    list: &'static str,
}

/// A value with its text, without the spaces around it.
#[derive(Clone)]
pub(super) struct Cell<'a> {
    pub(super) text: Cow<'a, str>,
    pub(super) value: &'a Val,
    place: Place<'a>,
}

#[derive(Clone, Copy)]
enum Place<'a> {
    Argument,
    Row { list: &'static str, index: usize, column: &'a str },
}

/// A cell as far as its order goes. Only those of one kind are compared.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Rank {
    Number(Decimal),
    Instant(Timestamp),
    LocalTime(DateTime),
    /// In lower case and without accents.
    Text(String),
}

impl<'a> Column<'a> {
    /// The column `name` of the `rows` in the argument `list`.
    pub(super) fn of(rows: &'a [Val], list: &'static str, name: &'a str) -> Result<Self, ListError> {
        if let Some(first) = rows.first().filter(|_| rows.iter().all(|row| row.get(name).is_none())) {
            let known = || first.as_members().into_iter().flatten().map(|(known, _)| &**known);
            let advice = match suggestion(name, known()) {
                Some(close) => format!("`{list}` has `{close}`"),
                None => format!("`{list}` has {}", known().take(SHOWN_MAX).collect::<Vec<_>>().join(", ")),
            };
            return Err(ListError::MissingColumn(name.to_owned(), advice));
        }
        let lacking = rows.iter().filter(|row| row.get(name).is_none());
        let mut other_names = lacking.filter_map(Val::as_members).flatten().map(|(other, _)| other);
        if let Some(other) = other_names.find(|other| other.trim().eq_ignore_ascii_case(name.trim())) {
            return Err(ListError::TwoSpellings(name.to_owned(), other.to_string()));
        }

        let cell = |(index, row): (usize, &'a Val)| Cell::at(row.get(name)?, Place::Row { list, index, column: name });
        Ok(Self { name, list, cells: rows.iter().enumerate().map(cell).collect() })
    }

    pub(super) fn filled(&self) -> impl Iterator<Item = &Cell<'a>> + Clone {
        self.cells.iter().flatten()
    }

    /// Names the cell at `index` in a message.
    pub(super) fn place(&self, index: usize) -> String {
        Place::Row { list: self.list, index, column: self.name }.describe()
    }

    /// Refuses texts such as `1.234` if no other cell shows that the point is a decimal mark.
    pub(super) fn require_clear_points(&self) -> Result<(), ListError> {
        let has_point = |cell: &&Cell<'_>| cell.text.contains('.') && cell.number().is_some();
        let may_group = |cell: &Cell<'_>| {
            let (whole, decimals) = cell.text.trim_start_matches('-').split_once('.').unwrap_or_default();
            !cell.is_typed_number() && decimals.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0')
        };
        match self.filled().find(has_point) {
            Some(first) if self.filled().filter(has_point).all(may_group) => {
                Err(ListError::UnclearPoint(first.describe()))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn require_filled(&self) -> Result<(), ListError> {
        self.cells.iter().position(Option::is_none).map_or(Ok(()), |index| Err(ListError::Empty(self.place(index))))
    }
}

impl Place<'_> {
    fn describe(self) -> String {
        match self {
            Self::Argument => "`value`".to_owned(),
            Self::Row { list, index, column } => format!("`{column}` in row {} of `{list}`", index + 1),
        }
    }
}

impl<'a> Cell<'a> {
    /// A value outside of a column.
    pub(super) fn single(value: &'a Val) -> Option<Self> {
        Self::at(value, Place::Argument)
    }

    fn at(value: &'a Val, place: Place<'a>) -> Option<Self> {
        let text = match value {
            Val::Null => return None,
            Val::Str(text) => Cow::Borrowed(text.trim()),
            // JSON would have an exponent.
            Val::Float(number) => Cow::Owned(number.to_string()),
            _ => Cow::Owned(to_text(value)),
        };
        (!text.is_empty()).then_some(Self { text, value, place })
    }

    /// Its place and its content.
    pub(super) fn describe(&self) -> String {
        let shown: String = self.text.chars().take(SHOWN_MAX).collect();
        format!("{} is {shown:?}", self.place.describe())
    }

    /// Whether it is a number of JSON, and not a text.
    pub(super) fn is_typed_number(&self) -> bool {
        matches!(self.value, Val::Int(_) | Val::Unsigned(_) | Val::Float(_))
    }

    /// Its value if it has only digits, with a sign and a decimal point at most.
    pub(super) fn number(&self) -> Option<Decimal> {
        let digits = self.text.strip_prefix('-').unwrap_or(&self.text);
        let is_plain = digits.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
        is_plain.then(|| self.text.parse().ok()).flatten()
    }

    fn rank(&self) -> Rank {
        let time = || {
            let instant = self.text.parse().map(Rank::Instant);
            instant.or_else(|_| self.text.parse().map(Rank::LocalTime)).ok()
        };
        let begins_with_year = self.text.as_bytes().get(4) == Some(&b'-');
        let typed = self.number().map(Rank::Number).or_else(|| begins_with_year.then(time).flatten());
        typed.unwrap_or_else(|| self.text_rank())
    }

    fn text_rank(&self) -> Rank {
        // Unicode does not take the strokes of these letters for accents.
        let without_stroke = |letter| match letter {
            'ø' => 'o',
            'ł' => 'l',
            'đ' => 'd',
            other => other,
        };
        let letters = self.text.nfd().filter(|letter| !is_combining_mark(*letter)).flat_map(char::to_lowercase);
        Rank::Text(letters.map(without_stroke).collect())
    }

    /// Whether it begins as an amount or a date does, such as `1.234,50`, `€ 5`, `CHF 20`, `31.03.2025` or `Mar 1, 2025`.
    fn looks_formatted(&self) -> bool {
        let (word, rest) = self.text.split_once([' ', '$']).unwrap_or_default();
        let is_currency = (word.len() == 3 || word.len() < 3 && self.text.contains('$'))
            && word.bytes().all(|letter| letter.is_ascii_uppercase());
        let is_month = MONTHS.iter().any(|month| word.starts_with(month));
        let text = if is_currency || is_month { rest } else { &self.text };
        text.chars().find(|letter| letter.is_alphanumeric()).is_some_and(|first| first.is_ascii_digit())
    }

    /// Refuses it if it may be `value` in another notation, as `31.03.2025` may be `2025-03-31`, and `$5` may be `5`.
    pub(super) fn require_notation_of(&self, value: &Self) -> Result<(), ListError> {
        for (plain, other) in [(self, value), (value, self)] {
            let is_amount = || other.text.contains([',', '$', '€', '£']) && !other.text.contains(char::is_alphabetic);
            let may_be_equal = plain.day().is_some() || plain.number().is_some() && is_amount();
            if may_be_equal && other.looks_formatted() && matches!(other.rank(), Rank::Text(_)) {
                return Err(ListError::Formatted(other.describe()));
            }
        }
        Ok(())
    }

    /// Its day, if it is a date without a time.
    pub(super) fn day(&self) -> Option<Date> {
        (self.text.len() == "2025-03-31".len()).then(|| self.text.parse().ok()).flatten()
    }
}

/// The rank of each of the `cells`, which must be of one kind unless they are compared `as_text`.
pub(super) fn ranks(cells: &[&Cell<'_>], as_text: bool) -> Result<Vec<Rank>, ListError> {
    if as_text {
        return Ok(cells.iter().map(|cell| cell.text_rank()).collect());
    }

    let ranks: Vec<Rank> = cells.iter().map(|cell| cell.rank()).collect();
    if let Some(nested) = cells.iter().find(|cell| matches!(cell.value, Val::Arr(_) | Val::Obj(_))) {
        return Err(ListError::Nested(nested.place.describe()));
    }

    // A few placeholders such as `n/a` do not make amounts texts.
    let is_mostly_formatted = 2 * cells.iter().filter(|cell| cell.looks_formatted()).count() > cells.len();
    let unread = cells.iter().zip(&ranks).find(|(cell, rank)| matches!(rank, Rank::Text(_)) && cell.looks_formatted());
    if let Some((cell, _)) = unread.filter(|_| is_mostly_formatted) {
        return Err(ListError::Formatted(cell.describe()));
    }

    let kind = std::mem::discriminant::<Rank>;
    match ranks.iter().position(|rank| kind(rank) != kind(&ranks[0])) {
        Some(index) => {
            let describe = |index: usize| format!("{} ({})", cells[index].describe(), ranks[index].kind());
            Err(ListError::Mixed(describe(0), describe(index)))
        }
        None => Ok(ranks),
    }
}

impl Rank {
    fn kind(&self) -> &'static str {
        match self {
            Self::Number(_) => "a number",
            Self::Instant(_) => "a time with a zone",
            Self::LocalTime(_) => "a date or time without a zone",
            Self::Text(_) => "a text",
        }
    }
}
