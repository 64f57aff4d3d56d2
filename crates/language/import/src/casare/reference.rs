//! Finds the references in a text: `{{path}}`, `@{expression}`, and the older `${name}` and `%name%`.
//!
//! The older forms count only for variables that the file declares or sets, because shell commands, URLs and date formats
//! use the same characters. Everything that is not a reference stays text.

use serde_json::Value;

use super::expr::Expr;
use super::python;
use super::scope::Scope;
use crate::jq;

/// A part of a text.
#[derive(Clone, Debug)]
pub(super) enum Piece<'a> {
    Text(&'a str),
    Value(Expr),
}

/// The value of a text. One reference alone keeps the type of its value.
pub(super) fn resolve(text: &str, scope: &Scope<'_>) -> Expr {
    join(&split(text, scope))
}

pub(super) fn join(pieces: &[Piece<'_>]) -> Expr {
    if let [Piece::Value(value)] = pieces {
        return value.clone();
    }
    concatenate(pieces.iter().map(|piece| match piece {
        Piece::Text(text) => Expr::from(*text),
        Piece::Value(value) => value.clone(),
    }))
}

/// The texts of some values, one after another.
pub(super) fn concatenate(values: impl IntoIterator<Item = Expr>) -> Expr {
    let (mut constant, mut program) = (Some(String::new()), String::new());
    for value in values.into_iter().map(Expr::text) {
        if let Expr::Constant(Value::String(text)) = &value {
            let quoted = jq::string(text);
            program.push_str(&quoted[1..quoted.len() - 1]);
            constant = constant.map(|before| before + text);
        } else {
            program.push_str(&format!("\\({})", value.program()));
            constant = None;
        }
    }
    constant.map_or_else(|| Expr::Term(format!("\"{program}\"")), Expr::from)
}

/// The value of a string in an expression. A `@{` in it is text, so the parser never calls itself through a string.
pub(super) fn resolve_paths(text: &str, scope: &Scope<'_>) -> Expr {
    join(&split_at(text, &['{', '$', '%'], scope))
}

pub(super) fn split<'a>(text: &'a str, scope: &Scope<'_>) -> Vec<Piece<'a>> {
    split_at(text, &['{', '@', '$', '%'], scope)
}

/// Finds the references that begin with one of the marks.
fn split_at<'a>(text: &'a str, marks: &[char], scope: &Scope<'_>) -> Vec<Piece<'a>> {
    scope.budget.charge(text.len());
    let (mut pieces, mut done) = (Vec::new(), 0);
    for (start, _) in text.match_indices(marks).take_while(|_| !scope.budget.is_spent()) {
        if start >= done
            && let Some((value, length)) = at_start(&text[start..], scope)
        {
            pieces.extend((start > done).then(|| Piece::Text(&text[done..start])));
            scope.budget.charge(value.bytes());
            pieces.push(Piece::Value(value));
            done = start + length;
        }
    }
    pieces.extend((done < text.len()).then(|| Piece::Text(&text[done..])));
    pieces
}

/// The value and the length of the reference with which a text begins.
pub(super) fn at_start(text: &str, scope: &Scope<'_>) -> Option<(Expr, usize)> {
    if let Some(rest) = text.strip_prefix("@{") {
        return python::embedded(rest, scope).map(|(value, length)| (value, length + 2));
    }
    let (open, close) = [("{{", "}}"), ("${", "}"), ("%", "%")].into_iter().find(|(open, _)| text.starts_with(open))?;
    let rest = &text[open.len()..];
    let path = &rest[..rest.find(['{', '}', '%', '\n'])?];
    if open == "{{" && path.split_once('|').is_some_and(|(start, _)| segments(start.trim()).is_some()) {
        scope.warn(
            "a reference with a filter, such as `{{items|length}}`, stays text; write `@{len(items)}`".to_owned(),
        );
    }
    let name = segments(path.trim()).filter(|_| rest[path.len()..].starts_with(close))?.into_iter().next()?;
    let is_reference = open == "{{" || (path == path.trim() && scope.has_variable(name.as_str()?));
    is_reference.then(|| (scope.variable(path.trim()), open.len() + path.len() + close.len()))
}

/// The keys and indices of a path such as `a.b[0]['c d']`. `None` if the text is not a path.
pub(super) fn segments(path: &str) -> Option<Vec<Value>> {
    let is_name = |name: &str| {
        name.starts_with(|first: char| first.is_alphanumeric() || "_$".contains(first))
            && name.chars().all(|character| character.is_alphanumeric() || "_$- ".contains(character))
    };
    let (mut segments, mut rest) = (Vec::new(), path);
    loop {
        let (name, after) = rest.split_at(rest.find(['.', '[']).unwrap_or(rest.len()));
        segments.push(is_name(name).then(|| name.into())?);
        rest = after;
        while let Some(inner) = rest.strip_prefix('[') {
            let (key, after) = inner.split_once(']')?;
            segments.push(key.parse::<i64>().map_or_else(|_| key.trim_matches(['"', '\'']).into(), Value::from));
            rest = after;
        }
        if rest.is_empty() {
            return Some(segments);
        }
        rest = rest.strip_prefix('.')?;
    }
}

pub(super) fn system_variable(name: &str) -> Option<Expr> {
    Some(Expr::jq(match name {
        "$currentDate" => r#"now | local_text("%Y-%m-%d")"#,
        "$currentTime" => r#"now | local_text("%H:%M:%S")"#,
        "$currentDateTime" => r#"now | local_text("%Y-%m-%dT%H:%M:%S")"#,
        "$timestamp" => "now | floor",
        _ => return None,
    }))
}

/// A filter that escapes a text for the single quotes of a query of Google Drive.
pub(super) const IN_QUERY_QUOTES: &str = r#"gsub("(?<sign>['\\\\])"; "\\" + .sign)"#;

/// A query of Google Drive. The values of references between its quotes are escaped, so they cannot change its conditions.
pub(super) fn query_text(text: &str, scope: &Scope<'_>) -> Expr {
    let mut pieces = split(text, scope);
    for (value, _) in with_quoting(&mut pieces, '\'').filter(|(_, is_quoted)| *is_quoted) {
        *value = value.clone().text().pipe(IN_QUERY_QUOTES);
    }
    join(&pieces)
}

/// The values among `pieces`, each with whether it stands between two of `quote`. A backslash escapes a quote.
fn with_quoting<'p>(pieces: &'p mut [Piece<'_>], quote: char) -> impl Iterator<Item = (&'p mut Expr, bool)> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    pieces.iter_mut().filter_map(move |piece| match piece {
        Piece::Value(value) => Some((value, is_quoted)),
        Piece::Text(text) => {
            for character in text.chars() {
                is_quoted ^= character == quote && !is_escaped;
                is_escaped = character == '\\' && !is_escaped;
            }
            None
        }
    })
}

/// A text that is a JSON object or array with references in it. Their values are escaped, so they cannot change its
/// structure. `None` for other texts.
pub(super) fn json_text(text: &str, scope: &Scope<'_>) -> Option<Expr> {
    let mut pieces = split(text, scope);
    let sample: String = pieces.iter().map(|piece| if let Piece::Text(text) = piece { *text } else { "1" }).collect();
    for (value, is_quoted) in with_quoting(&mut pieces, '"') {
        *value = if is_quoted { value.clone().text().pipe("tojson | .[1:-1]") } else { value.pipe("tojson") };
    }

    let sample: Value = serde_json::from_str(&sample).ok()?;
    (sample.is_object() || sample.is_array()).then(|| join(&pieces))
}
