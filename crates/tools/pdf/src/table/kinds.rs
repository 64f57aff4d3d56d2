//! What the text of a cell says about the role of its row.

use fleet_tables::notation::CURRENCIES;

/// The words that make a label that of a sum or a tax, in several languages.
const TOTALS: &str = "total subtotal totals sum balance due vat tax gst summe zwischensumme gesamt gesamtbetrag gesamtsumme netto \
    brutto nettobetrag mwst ust rechnungsbetrag totaal subtotaal btw totale iva tva ttc";
/// The words that may stand beside them.
const BESIDE_TOTALS: &str = "grand sub amount net gross sales invoice to pay on incl excl inkl exkl zzgl \
    exclusief inclusief sous ht eur usd gbp chf";
/// A unit or a currency has at most this many letters.
const UNIT_LETTERS_MAX: usize = 3;

/// Whether a text is a number, an amount or a date. It may have a short unit.
pub(super) fn is_number(text: &str) -> bool {
    let count = |test: fn(char) -> bool| text.chars().filter(|character| test(*character)).count();
    count(char::is_numeric) > 0 && count(char::is_alphabetic) <= UNIT_LETTERS_MAX
}

/// Whether a text is a number that is unusual as a title, unlike `2024`, `Q1`, `VAT 20%` or `(000)`.
pub(super) fn is_value(text: &str) -> bool {
    let groups: Vec<&str> = text.split(|sign: char| !sign.is_numeric()).filter(|group| !group.is_empty()).collect();
    let is_year = |group: &str| group.len() == 4 && group.parse().is_ok_and(|year: u32| (1900..2100).contains(&year));
    let is_title = match groups[..] {
        [only] => is_year(only) || only == "000",
        [first, _] => is_year(first) && !text.contains([',', '.']),
        _ => false,
    };
    let is_name = text.starts_with(char::is_alphabetic) && (!text.contains([' ', '$']) || text.ends_with('%'));
    let has_currency = text.starts_with(CURRENCIES) || text.starts_with("Rs");
    is_number(text) && (!is_title || has_currency && groups != ["000"]) && !is_name
}

/// Whether a text is a number with a decimal mark or groups of digits, and at most a sign or a symbol.
pub(super) fn is_amount(text: &str) -> bool {
    let digits = text.trim_matches(|sign: char| !sign.is_alphanumeric());
    digits.contains([',', '.']) && digits.chars().all(|sign| sign.is_numeric() || ",.".contains(sign)) && !is_date(text)
}

pub(super) fn is_date(text: &str) -> bool {
    let lengths: Vec<usize> = text.split(['.', '/', '-', ' ']).map(str::len).collect();
    is_number(text) && matches!(lengths[..], [1 | 2, 1..=3, 2 | 4] | [4, 2, 2]) && !text.contains(',')
}

/// Whether a text is a word, unlike a number or a mark for a missing one, such as `n/a`.
pub(super) fn is_word(text: &str) -> bool {
    !is_number(text) && text.chars().filter(|character| character.is_alphabetic()).count() > 2
}

/// Whether a text can name a column, as a word or a sign such as `%` does.
pub(super) fn is_label(text: &str) -> bool {
    text.contains(|sign: char| sign.is_alphanumeric() || "%#".contains(sign) || CURRENCIES.contains(&sign))
}

/// Whether most texts of a column are numbers.
pub(super) fn is_numeric<'a>(texts: impl Iterator<Item = &'a String>) -> bool {
    let (numbers, others): (Vec<_>, Vec<_>) = texts.partition(|text| is_number(text));
    numbers.len() > others.into_iter().filter(|text| is_word(text)).count()
}

/// For each column of `rows`, whether it has numbers.
pub(super) fn numeric_columns<Row: AsRef<[String]>>(rows: &[Row]) -> Vec<bool> {
    let wide = || rows.iter().map(Row::as_ref).filter(|row| filled(row).count() > 1);
    let width = rows.first().map_or(0, |row| row.as_ref().len());
    (0..width).map(|column| is_numeric(wide().map(|row| &row[column]))).collect()
}

pub(super) fn filled(row: &[String]) -> impl Iterator<Item = &String> {
    row.iter().filter(|text| !text.is_empty())
}

/// The texts of `row` as one.
pub(super) fn quote(row: &[String]) -> String {
    filled(row).map(String::as_str).collect::<Vec<_>>().join(" ")
}

/// Whether `row` is labelled as a sum or a tax.
pub(super) fn is_total(row: &[String]) -> bool {
    let label = row.iter().find(|text| is_word(text) || text.starts_with(char::is_alphabetic));
    let label = label.map(|text| text.to_lowercase()).unwrap_or_default();
    let words: Vec<&str> = label.split(|sign: char| !sign.is_alphabetic()).filter(|word| !word.is_empty()).collect();
    let is_among = |list: &str, word: &str| list.split(' ').any(|known| known == word);
    words.iter().any(|word| is_among(TOTALS, word))
        && words.iter().all(|word| is_among(TOTALS, word) || is_among(BESIDE_TOTALS, word))
}

/// Whether `row` has a word like `Total`, and no date makes it a booking.
pub(super) fn is_subtotal(row: &[String]) -> bool {
    let label = quote(row).to_lowercase();
    let mut words = label.split(|sign: char| !sign.is_alphabetic());
    words.any(|word| matches!(word, "total" | "subtotal" | "summe" | "zwischensumme"))
        && !row.iter().any(|text| is_date(text))
}

/// Whether `row` only numbers the columns.
pub(super) fn counts_columns(row: &[String]) -> bool {
    let is_position = |(text, position): (&String, usize)| text.trim_matches(['(', ')', '.']).parse() == Ok(position);
    filled(row).count() > 2 && filled(row).zip(1..).all(is_position)
}

/// Whether the first of `rows` has titles above the numbers of the others, such as words, years, or dates above amounts.
pub(super) fn begins_with_titles<Row: AsRef<[String]>>(rows: &[Row]) -> bool {
    let Some((first, others)) = rows.split_first() else { return false };
    let first = first.as_ref();
    let numeric = numeric_columns(others);
    let above_numbers = || (0..numeric.len()).filter(|column| numeric[*column] && !first[*column].is_empty());
    let is_title = |column: &usize| {
        let text = &first[*column];
        let below = || others.iter().map(|row| &row.as_ref()[*column]);
        if is_date(text) {
            return !below().any(|text| is_date(text));
        }
        let is_like = |other: &String| is_number(other) && !is_value(other) && other.len() == text.len();
        let is_code = is_number(text)
            && 2 * below().filter(|other| is_like(other)).count() >= below().filter(|other| is_number(other)).count();
        !is_value(text) && !is_code && is_label(text)
    };
    2 * above_numbers().filter(is_title).count() > above_numbers().count()
}
