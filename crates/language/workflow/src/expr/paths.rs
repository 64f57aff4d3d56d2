//! The plain paths that an expression reads, such as `.amount` and `$item.id`, with their values. They explain a result to
//! people: a path that is `null` is the usual cause of a surprise.
//!
//! Nothing is evaluated, so a job's budget for expressions is unchanged. A path whose `.` is not the input, as after `|` or in
//! `map(…)`, is left out.

use super::Val;

/// Paths that are reported for one expression.
const PATHS_MAX: usize = 6;
/// Bytes of a text that [`words`] shows.
const TEXT_BYTES_MAX: usize = 60;
/// Words after which a parenthesis groups, and does not begin the arguments of a function.
const KEYWORDS: [&str; 6] = ["and", "or", "if", "then", "elif", "else"];

fn is_name(character: char) -> bool {
    character.is_ascii_alphanumeric() || character == '_'
}

/// The length of the names and dots at the beginning of `text`.
fn path_length(text: &str) -> usize {
    text[..text.find(|character| !is_name(character) && character != '.').unwrap_or(text.len())]
        .trim_end_matches('.')
        .len()
}

/// The length of the string at the beginning of `text`, with its quotes.
fn string_length(text: &str) -> usize {
    let mut is_escaped = false;
    let end = text.char_indices().skip(1).find(|(_, character)| {
        let is_end = !is_escaped && *character == '"';
        is_escaped = !is_escaped && *character == '\\';
        is_end
    });
    end.map_or(text.len(), |(at, _)| at + 1)
}

/// The paths in a jq expression, each once.
fn find(expression: &str) -> Vec<&str> {
    let (mut found, mut rest, mut previous) = (Vec::new(), expression, "");
    // Whether `.` is still the input here, and at each open bracket.
    let (mut is_input, mut around) = (true, Vec::new());
    while let Some(first) = rest.chars().next() {
        let length = match first {
            '"' => string_length(rest),
            '#' => rest.find('\n').unwrap_or(rest.len()),
            '$' => 1 + path_length(&rest[1..]),
            _ => path_length(rest).max(first.len_utf8()),
        };
        let token = &rest[..length];
        let follows_word = previous.ends_with(is_name) && !KEYWORDS.contains(&previous);
        let follows_value = previous.ends_with([')', ']', '}', '"', '?']);
        match first {
            '(' | '[' | '{' => {
                around.push(is_input);
                is_input &= !(first == '(' && follows_word);
            }
            ')' | ']' | '}' => is_input = around.pop().unwrap_or(false),
            '|' => is_input = false,
            '.' if is_input && !follows_value && length > 1 && !token.contains("..") => found.push(token),
            '$' if previous == "as" => return Vec::new(),
            '$' if length > 1 && !token.starts_with("$secrets") && !token.starts_with("$__") => found.push(token),
            _ => is_input &= token != "catch",
        }
        previous = if first.is_whitespace() { previous } else { token };
        rest = &rest[length..];
    }
    let is_new = |(at, path): &(usize, &&str)| !found[..*at].contains(*path);
    found.iter().enumerate().filter(is_new).map(|(_, path)| *path).take(PATHS_MAX).collect()
}

/// The paths of `expression` with their values. `variable` takes a name without `$`.
pub fn read<'a>(expression: &'a str, input: &Val, variable: &dyn Fn(&str) -> Val) -> Vec<(&'a str, Val)> {
    let value = |path: &str| {
        let mut keys = path.split('.');
        let root = keys.next().and_then(|first| first.strip_prefix('$')).map_or_else(|| input.clone(), variable);
        keys.try_fold(&root, |value, key| value.get(key)).cloned().unwrap_or_default()
    };
    find(expression).into_iter().map(|path| (path, value(path))).collect()
}

/// A value in a few words.
pub fn words(value: &Val) -> String {
    match (value.as_items(), value.as_text()) {
        (Some(items), _) => format!("a list of {}", items.len()),
        (_, Some(text)) if text.len() > TEXT_BYTES_MAX => {
            format!("\"{}…\"", fleet_core::text::cut(text, TEXT_BYTES_MAX))
        }
        (_, Some(text)) => format!("\"{text}\""),
        _ if value.as_members().is_some() => "an object".to_owned(),
        _ => value.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_paths_of_the_input_and_of_variables_are_found() {
        for (expression, paths) in [
            (".amount > 1000.5 and $item.id != null", &[".amount", "$item.id"][..]),
            (".large or (.known | not) or .large", &[".large", ".known"]),
            (".rows | map(.amount) | add > $context.limit", &[".rows", "$context.limit"]),
            ("any(.rows[]; .paid)", &[]),
            (".rows[0].id == \"a \\\" .b\" # .c", &[".rows"]),
            (".a as $x | $x.b", &[]),
            ("$secrets.key == .ä or . == 1", &[]),
        ] {
            assert_eq!(find(expression), paths, "{expression}");
        }
    }
}
