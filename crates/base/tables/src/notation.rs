//! The notations in which people of any country write numbers and dates.

pub mod date;
pub mod number;

use std::borrow::Cow;

/// The two decimal marks.
pub const MARKS: [char; 2] = ['.', ','];
/// Separators of thousands besides the two marks.
const GROUPING: [char; 5] = [' ', '\u{a0}', '\u{202f}', '\'', '’'];
/// The signs of currencies.
pub const CURRENCIES: [char; 10] = ['€', '$', '£', '¥', '₹', '₽', '₩', '₺', '₪', '₴'];
/// Other ways to name a currency beside a number. After a number, any three capitals do; before it, they are more often
/// the start of a code such as `INV 10`.
const CURRENCY_WORDS: [&str; 25] = [
    "USD", "EUR", "GBP", "CHF", "JPY", "CNY", "INR", "CAD", "AUD", "NZD", "SEK", "NOK", "DKK", "PLN", "CZK", "HUF",
    "BRL", "MXN", "ZAR", "US$", "R$", "kr.", "kr", "zł", "Kč",
];

/// The number in an amount such as `-$5.00`, `(5.00)`, `5,00-` or `5 EUR`, and its currency.
pub fn without_currency(text: &str) -> (Cow<'_, str>, &str) {
    let text = text.trim();
    let is_digit = |one: char| one.is_ascii_digit();
    if text.ends_with(is_digit) && text.trim_start_matches('-').starts_with(is_digit) {
        return (text.into(), "");
    }

    let in_brackets = text.strip_prefix('(').and_then(|rest| rest.strip_suffix(')'));
    let negative = in_brackets.or_else(|| text.strip_prefix(['-', '−'])).or_else(|| text.strip_suffix('-'));
    let amount = negative.unwrap_or(text).trim();
    let (number, currency) = split_currency(amount);
    let sign = if negative.is_some() { "-" } else { "" };
    (format!("{sign}{}", number.trim()).into(), currency)
}

fn split_currency(amount: &str) -> (&str, &str) {
    let after =
        amount.strip_prefix(CURRENCIES).or_else(|| CURRENCY_WORDS.iter().find_map(|word| amount.strip_prefix(word)));
    if let Some(number) = after {
        return (number, &amount[..amount.len() - number.len()]);
    }
    let before =
        CURRENCY_WORDS.iter().find_map(|word| amount.strip_suffix(word)).or_else(|| amount.strip_suffix(CURRENCIES));
    if let Some(number) = before {
        return (number, &amount[number.len()..]);
    }

    let is_code = |word: &str| word.len() == 3 && word.bytes().all(|byte| byte.is_ascii_uppercase());
    amount.rsplit_once(char::is_whitespace).filter(|(_, word)| is_code(word)).unwrap_or((amount, ""))
}

/// `text` in the notation of JSON, if it is a number with this `decimal` mark. Leading zeros stay.
pub fn as_json(text: &str, decimal: char) -> Option<String> {
    let is_digits = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let text = text.trim();
    let (sign, text) = match text.strip_prefix(['-', '−']) {
        Some(rest) => ("-", rest),
        None => ("", text.strip_prefix('+').unwrap_or(text)),
    };
    let (text, exponent) = match text.split_once(['e', 'E']) {
        Some((text, exponent)) => (text, format!("e{}", exponent.parse::<i32>().ok()?)),
        None => (text, String::new()),
    };
    let (whole, fraction) = match text.split_once(decimal) {
        Some((_, fraction)) if !is_digits(fraction) => return None,
        Some((whole, fraction)) => (if whole.is_empty() { "0" } else { whole }, fraction.trim_end_matches('0')),
        None => (text, ""),
    };
    let is_grouped_by = |separator: char| {
        let mut groups = whole.split(separator);
        groups.next().is_some_and(|first| is_digits(first) && first.len() <= 3 && !first.starts_with('0'))
            && groups.all(|group| is_digits(group) && group.len() == 3)
    };
    if !(is_digits(whole) || exponent.is_empty() && MARKS.into_iter().chain(GROUPING).any(is_grouped_by)) {
        return None;
    }
    let (whole, point) =
        (whole.replace(|one: char| !one.is_ascii_digit(), ""), if fraction.is_empty() { "" } else { "." });
    Some(format!("{sign}{whole}{point}{fraction}{exponent}"))
}
