//! Reads the small formats in these files. An error completes a message that begins with the key.

use std::ops::RangeInclusive;
use std::str::FromStr;

type Parsed<T> = Result<T, String>;

/// Any text that is not empty.
pub(crate) fn text(text: &str) -> Parsed<String> {
    if text.trim().is_empty() { Err("it is empty".to_owned()) } else { Ok(text.to_owned()) }
}

pub(crate) fn boolean(text: &str) -> Parsed<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "on" | "y" => Ok(true),
        "false" | "no" | "off" | "n" => Ok(false),
        _ => Err(format!("expected `true` or `false`, but found `{text}`")),
    }
}

/// The reader of a number in `range`.
pub(crate) fn number<T: FromStr + PartialOrd + std::fmt::Display>(
    range: RangeInclusive<T>,
) -> impl Fn(&str) -> Parsed<T> {
    move |text| {
        let found = text.trim().parse().ok().filter(|number| range.contains(number));
        found.ok_or_else(|| format!("expected a number from {} to {}, but found `{text}`", range.start(), range.end()))
    }
}

/// The reader of one of `words`.
pub(crate) fn one_of<T: Copy>(words: &'static [(&'static str, T)]) -> impl Fn(&str) -> Parsed<T> {
    move |text| {
        let all = || words.iter().map(|(word, _)| format!("`{word}`")).collect::<Vec<_>>().join(", ");
        let found = words.iter().find(|(word, _)| *word == text);
        found.map(|(_, value)| *value).ok_or_else(|| format!("expected one of {}, but found `{text}`", all()))
    }
}

/// A duration of up to a week, in milliseconds.
pub(crate) fn duration(text: &str) -> Parsed<u64> {
    let parsed = if text == "0" { Ok(Default::default()) } else { fleet_core::duration::parse(text) };
    let milliseconds = parsed.map_err(|hint| format!("`{text}` is not a duration: {hint}"))?.as_millis();
    u64::try_from(milliseconds)
        .ok()
        .filter(|ms| *ms <= 7 * 86_400_000)
        .ok_or_else(|| format!("`{text}` is more than a week"))
}

/// A number of processors, in thousandths. 0 means no value.
///
/// # Errors
/// If it is no such number.
pub fn processors(text: &str) -> Parsed<u64> {
    number(0.0..=4_096.0_f64)(text).map(|count| (count * 1_000.0 - 1e-6).ceil() as u64)
}

/// A size such as `512M` or `1.5gb`, in bytes. As in Docker, each unit is 1,024 times the previous one.
///
/// # Errors
/// If it is no such size.
pub fn memory(text: &str) -> Parsed<u64> {
    let lower = text.trim().to_ascii_lowercase();
    let (digits, unit) = lower.split_at(lower.find(|sign: char| sign.is_ascii_alphabetic()).unwrap_or(lower.len()));
    let unit = unit.strip_suffix('b').unwrap_or(unit);
    let power = ["", "k", "m", "g", "t"]
        .iter()
        .position(|known| *known == unit || !known.is_empty() && unit.strip_suffix('i') == Some(known));
    let bytes = power.zip(digits.trim().parse::<f64>().ok()).map(|(power, count)| count * 1_024_f64.powi(power as i32));
    match bytes.filter(|bytes| (0.0..=1e15).contains(bytes)) {
        Some(bytes) if bytes > 0.0 && bytes < 1_048_576.0 => {
            Err(format!("`{text}` is less than 1M; did you forget the unit?"))
        }
        Some(bytes) => Ok(bytes as u64),
        None => Err(format!("`{text}` is not a size such as 512M or 2G")),
    }
}

/// Splits a command at spaces. Quotes and backslashes work as in a shell, except that `\n` and `\t` are a line break and a tab.
pub(crate) fn split(text: &str) -> Parsed<Vec<String>> {
    let (mut words, mut word, mut quote) = (Vec::new(), None::<String>, None);
    let mut signs = text.chars();
    while let Some(sign) = signs.next() {
        match (sign, quote) {
            ('\\', None | Some('"')) => {
                let escaped = match signs.next().ok_or("it ends with a backslash")? {
                    'n' => '\n',
                    't' => '\t',
                    other => other,
                };
                word.get_or_insert_default().push(escaped);
            }
            ('\'' | '"', None) => (quote, _) = (Some(sign), word.get_or_insert_default()),
            (_, Some(open)) if sign == open => quote = None,
            (_, None) if sign.is_ascii_whitespace() => words.extend(word.take()),
            (';' | '&' | '|' | '<' | '>', None) => {
                return Err(format!("`{sign}` needs a shell, and a container gets none: write `sh -c '…'`, or a list"));
            }
            _ => word.get_or_insert_default().push(sign),
        }
    }
    if quote.is_some() {
        Err("a quotation mark is not closed".to_owned())
    } else {
        Ok(words.into_iter().chain(word).collect())
    }
}

/// A name in a file of variables, and its value with `$$` for a literal dollar sign. A name alone has no value.
type Assignment = (String, Option<String>);

/// The assignments in a file of variables. An error has its line.
pub(crate) fn assignments(text: &str) -> Result<Vec<Assignment>, (usize, &'static str)> {
    let text = text.trim_start_matches('\u{feff}').replace("\r\n", "\n").replace('\r', "\n");
    let (mut found, mut rest) = (Vec::new(), text.trim_start());
    while !rest.is_empty() {
        let at = |rest: &str, problem| (text[..text.len() - rest.len()].matches('\n').count() + 1, problem);
        let line = rest.lines().next().unwrap_or_default();
        let mut length = line.len();
        if !line.starts_with('#') {
            let head = &line[..line.find(['=', ':']).unwrap_or(line.len())];
            let name = head.strip_prefix("export ").unwrap_or(head).trim();
            if name.is_empty() || name.contains(char::is_whitespace) {
                return Err(at(rest, "expected NAME=VALUE"));
            }
            let mut template = None;
            if head.len() < line.len() {
                let (text, used) = value(&rest[head.len() + 1..])
                    .ok_or_else(|| at(rest, "the quotation marks do not enclose the value"))?;
                (template, length) = (Some(text), head.len() + 1 + used);
            }
            found.push((name.to_owned(), template));
        }
        rest = rest[length..].trim_start();
    }
    Ok(found)
}

/// The value at the beginning of `text`, and the bytes up to the end of its last line.
fn value(text: &str) -> Option<(String, usize)> {
    let start = text.trim_start_matches([' ', '\t']);
    let line_of = |text: &str| text.split('\n').next().unwrap_or_default().to_owned();
    let Some(quote) = start.chars().next().filter(|first| matches!(first, '"' | '\'')) else {
        let line = line_of(text);
        return Some((line.split(" #").next().unwrap_or_default().trim().to_owned(), line.len()));
    };
    let (mut template, mut signs) = (String::new(), start[1..].chars());
    loop {
        match (signs.next()?, quote) {
            (sign, _) if sign == quote => break,
            ('$', '\'') => template.push_str("$$"),
            ('\\', _) if signs.as_str().starts_with(quote) => template.push(signs.next()?),
            ('\\', '"') => match signs.next()? {
                'n' => template.push('\n'),
                'r' => template.push('\r'),
                't' => template.push('\t'),
                '$' => template.push_str("$$"),
                '\\' => template.push('\\'),
                other => template.extend(['\\', other]),
            },
            (sign, _) => template.push(sign),
        }
    }
    let after = line_of(signs.as_str());
    let is_end = after.trim().is_empty() || after.trim().starts_with('#');
    is_end.then(|| (template, text.len() - signs.as_str().len() + after.len()))
}
