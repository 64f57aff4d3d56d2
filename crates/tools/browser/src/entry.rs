//! Decides whether a field has kept the text that was typed into it. It does no I/O.
//!
//! Many fields format their input, so equal texts are too much to ask. A mask may add separators and change the case.
//! It may not add or lose letters or digits, or turn a number into another one.

use fleet_tables::notation::CURRENCIES;

/// Whether `content` is `typed`, possibly in another format.
pub(super) fn is_kept(typed: &str, content: &str) -> bool {
    let has_same_characters = || {
        essence(typed) == essence(content)
            && is_subsequence(symbols(typed), symbols(content))
            && !is_regrouped(typed, content)
    };
    typed.trim() == content.trim()
        || is_same_number(typed, content).unwrap_or_else(|| has_same_characters() || is_padded_date(typed, content))
}

/// Whether a page may take the decimal point of `number` for a separator of thousands, as in `2.375`.
pub(super) fn has_two_readings(number: &str) -> bool {
    matches!(&readings(number)[..], [decimal, grouped] if decimal != grouped)
}

/// An empty field may show its mask, a zero or the prefix of a country.
pub(super) fn is_empty(content: &str) -> bool {
    let is_placeholder = |word: &str| {
        word.chars().all(|one| one == '0')
            || word.len() > 1 && word.chars().all(|one| word.starts_with(one) && one.is_alphabetic())
    };
    content.starts_with('+') && essence(content).len() <= 3 || words(content).all(is_placeholder)
}

/// The letters and digits, in one case.
fn essence(text: &str) -> String {
    text.chars().filter(|character| character.is_alphanumeric()).flat_map(char::to_uppercase).collect()
}

fn symbols(text: &str) -> impl Iterator<Item = char> {
    text.chars().filter(|character| !character.is_alphanumeric() && !character.is_whitespace())
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_alphanumeric()).filter(|word| !word.is_empty())
}

fn is_subsequence(mut part: impl Iterator<Item = char>, mut whole: impl Iterator<Item = char>) -> bool {
    part.all(|wanted| whole.any(|character| character == wanted))
}

/// Whether a mask has moved digits between the parts of a date or a time, as with `1/2/2030` and `12/20/30`.
fn is_regrouped(typed: &str, content: &str) -> bool {
    let [own, shown] = [typed, content].map(|text| {
        text.split(|character: char| !character.is_ascii_digit()).filter(|part| !part.is_empty()).collect::<Vec<_>>()
    });
    let is_date_or_time = (matches!(own.len(), 2 | 3) || typed.contains(':'))
        && own.iter().all(|part| matches!(part.len(), 1 | 2 | 4))
        && own.iter().any(|part| part.len() <= 2);
    let is_shown = |part: &&str| {
        let is_its_year = |other: &str| part.len() == 2 && other.len() == 4 && other.ends_with(*part);
        shown.iter().any(|other| other.trim_start_matches('0') == part.trim_start_matches('0') || is_its_year(other))
    };
    is_date_or_time
        && [typed, content].iter().all(|text| text.contains(['/', ':', '.', '-']))
        && !own.iter().all(is_shown)
}

/// As `1.2.2030` and `01.02.2030`.
fn is_padded_date(typed: &str, content: &str) -> bool {
    let [own, shown] = [typed, content].map(|text| {
        let parts = text.trim().split(['.', '/', '-']);
        parts.map(|part| part.parse::<u16>().ok().filter(|_| part.len() <= 4)).collect::<Option<Vec<_>>>()
    });
    own.as_ref().is_some_and(|parts| parts.len() == 3) && own == shown && typed.trim().len() < content.trim().len()
}

/// One way to read a text as a decimal number.
#[derive(PartialEq)]
struct Number {
    is_negative: bool,
    /// The digits before the decimal mark, without leading zeros.
    whole: String,
    /// The digits after it, without trailing zeros.
    fraction: String,
}

/// `None` unless both texts are numbers.
fn is_same_number(typed: &str, content: &str) -> Option<bool> {
    let ((own, own_unit), (shown, shown_unit)) = (split_unit(typed), split_unit(content));
    let (wanted, found) = (readings(own), readings(shown));
    if wanted.is_empty() || found.is_empty() || !own_unit.is_empty() && !own_unit.eq_ignore_ascii_case(shown_unit) {
        return None;
    }

    // A leading zero matters in a postal code, but not in an amount.
    let has_lost_zero = own.chars().all(|character| character.is_ascii_digit()) && essence(shown).len() < own.len();
    // The field may have chosen either meaning of `1.125`.
    let is_open = wanted.first() != wanted.last() && (wanted != found || !shown.contains(own));
    Some(wanted.iter().any(|number| found.contains(number)) && !has_lost_zero && !is_open)
}

/// The text without a short first or last word such as `CHF` or `kg`, and that word.
fn split_unit(text: &str) -> (&str, &str) {
    let is_unit = |word: &str| (1..=3).contains(&word.chars().count()) && word.chars().all(char::is_alphabetic);
    let text = text.trim();
    let suffixed = text.rsplit_once(char::is_whitespace);
    let prefixed = text.split_once(char::is_whitespace).map(|(unit, rest)| (rest, unit));
    suffixed.into_iter().chain(prefixed).find(|(_, unit)| is_unit(unit)).unwrap_or((text, ""))
}

/// The numbers that `text` may mean. `1,234` has two, because both the comma and the point can be the decimal mark.
fn readings(text: &str) -> Vec<Number> {
    let text = text.trim_matches(|one: char| one.is_whitespace() || CURRENCIES.contains(&one) || "%_".contains(one));
    let (is_negative, text) = match text.strip_prefix(['-', '−']) {
        Some(rest) => (true, rest.trim_start_matches(CURRENCIES)),
        None => (false, text),
    };
    let is_digits = |text: &str| text.chars().all(|character| character.is_ascii_digit());
    let reading = |mark: char| {
        let (whole, fraction) = text.split_once(mark).unwrap_or((text, ""));
        let groups: Vec<_> = whole.split(|one: char| one.is_whitespace() || ".,'’".contains(one)).collect();
        let is_grouped = match groups[..] {
            [first, .., last] => first.len() <= 3 && !first.starts_with('0') && last.len() == 3,
            _ => true,
        };
        let whole = groups.concat();
        (is_grouped && is_digits(&whole) && is_digits(fraction) && whole.len() + fraction.len() > 0).then(|| Number {
            is_negative,
            whole: whole.trim_start_matches('0').to_owned(),
            fraction: fraction.trim_end_matches('0').to_owned(),
        })
    };
    ['.', ','].into_iter().filter_map(reading).collect()
}

#[cfg(test)]
mod tests {
    use super::{has_two_readings, is_empty, is_kept};

    #[test]
    fn formats_keep_the_text() {
        let cases = [
            ("3012345678", "(301) 234-5678"),
            ("de89370400440532013000", "DE89 3704 0044 0532 0130 00"),
            ("1.2.2030", "01.02.2030"),
            ("31122030", "31.12.2030"),
            ("1234.5", "$ 1,234.50"),
            ("1234.5", "1.234,50 €"),
            ("-1234567", "-12,34,567"),
            ("12", "12__"),
            ("-1234.5", "-₪1,234.50"),
            ("12", "CHF 12.00"),
            ("straße", "STRASSE"),
            ("a\r\nb ", "a\nb"),
        ];
        for (typed, content) in cases {
            assert!(is_kept(typed, content), "{typed} {content}");
        }
    }

    #[test]
    fn completions_and_roundings_are_rejected() {
        let cases = [
            ("30123", "+49 30123"),
            ("+49 30 123", "4930123"),
            ("0301234567", "+49 301234567"),
            ("0049 30 1234", "+49 30 1234"),
            ("+49 30 1234", "030 1234"),
            ("1.125", "1125"),
            ("1.125", "1,125"),
            ("1/2/30", "01/02/2030"),
            ("1:30", "01:30:00"),
            ("Ber", "Berlin"),
            ("2030-12-31", "31.12.2030"),
            ("0.30000000000000004", "0.30"),
            ("9.9999", "10.00"),
            ("1234", "12.34"),
            ("01234", "1234"),
            ("123456789", "•••-••-6789"),
        ];
        for (typed, content) in cases {
            assert!(!is_kept(typed, content), "{typed} {content}");
        }
    }

    #[test]
    fn losses_and_other_numbers_are_rejected() {
        let cases = [
            ("+49 30 123", ""),
            ("?", ""),
            ("Ada", "old"),
            ("30123456789", "(301) 234-5678"),
            ("AB12", "12"),
            ("ada@example.org", "adaexample.org"),
            ("12.5", "125"),
            ("12.50", "1,250"),
            ("12.5", "1.25"),
            ("12.5", "12"),
            ("1234.5", "12,345 CHF"),
            ("12 kg", "12"),
            ("1/2/2030", "12/20/30__"),
            ("2030-1-2", "2030-12-__"),
            ("1:30", "13:0_"),
            ("0301234567", "+49 3012345"),
            ("-5", "5"),
            ("10", "100"),
            ("12", "0.0120"),
        ];
        for (typed, content) in cases {
            assert!(!is_kept(typed, content), "{typed} {content}");
        }
    }

    #[test]
    fn three_decimals_may_be_thousands() {
        assert_eq!(["2.375", "0.375", "2.37", "2375"].map(has_two_readings), [true, false, false, false]);
    }

    #[test]
    fn empty_field_may_show_its_mask() {
        assert_eq!(["", "__/__", "0.00", "dd/mm", "+49 "].map(is_empty), [true; 5]);
        assert_eq!(["Ada", "A", "1", "11"].map(is_empty), [false; 4]);
    }
}
