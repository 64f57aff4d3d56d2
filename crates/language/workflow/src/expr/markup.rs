//! Whether data can pass an expression that builds its own markup or address without being escaped, judged by the syntax alone.

use jaq_core::load::parse::{BinaryOp, Pattern, Term};

use super::results::children;

/// Functions and formats whose result has no special characters from their input.
#[rustfmt::skip]
const SAFE_FUNCTIONS: [&str; 18] = [
    "@base64", "@html", "@uri", "as_html_table", "ceil", "empty", "error", "false", "floor", "length", "now", "null", "raw",
    "round", "strftime", "todate", "tonumber", "true",
];

/// Whether `term` may give data that it has not escaped.
pub(super) fn has_raw_data(term: &Term<&str>) -> bool {
    is_raw(term, true, &["$secrets"])
}

/// Whether the result of `term` may have data that has passed no safe function.
fn is_raw(term: &Term<&str>, is_input_raw: bool, safe_variables: &[&str]) -> bool {
    let inner = |term: &Term<&str>| is_raw(term, is_input_raw, safe_variables);
    match term {
        Term::Id | Term::Recurse => is_input_raw,
        Term::Var(name) => !safe_variables.contains(name),
        Term::Path(head, _) => inner(head),
        Term::Call(name, _) | Term::Str(Some(name), _) if SAFE_FUNCTIONS.contains(name) => false,
        Term::Call("map" | "map_values", arguments) => arguments.iter().any(inner),
        Term::Call(_, arguments) => is_input_raw || arguments.iter().any(inner),
        Term::Obj(members) if is_input_raw && members.iter().any(|(_, value)| value.is_none()) => true,
        Term::IfThenElse(branches, otherwise) => {
            branches.iter().any(|(_, branch)| inner(branch)) || otherwise.as_deref().map_or(is_input_raw, inner)
        }
        Term::BinOp(left, BinaryOp::Pipe(None), right) => is_raw(right, inner(left), safe_variables),
        Term::BinOp(left, BinaryOp::Pipe(Some(Pattern::Var(name))), right) => {
            let mut variables: Vec<&str> = safe_variables.iter().copied().filter(|other| other != name).collect();
            variables.extend((!inner(left)).then_some(*name));
            is_raw(right, is_input_raw, &variables)
        }
        Term::BinOp(_, BinaryOp::Pipe(Some(_)), right) => inner(right),
        Term::BinOp(left, BinaryOp::Update, right) if matches!(**left, Term::Call("values", _)) => inner(right),
        _ => children(term).into_iter().any(inner),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::expr::program::inspect;

    #[test]
    fn every_inserted_value_needs_its_own_escape() {
        for (raw, escaped) in [
            (r#""<p>" + .x"#, r#""<p>" + (.x | @html)"#),
            (r#""<p>\(.x)""#, r#"@html "<p>\(.x)""#),
            ("(.x | @html) + $item.y", "(.x | @html) + $secrets.y"),
            (r#"if .x then .y else "" end"#, r#"if .x then "<b>a.b</b>" else "" end"#),
            (r#"map(.x) | join("<br>")"#, r#"map(.x | @html) | join("<br>")"#),
            (".x | as_lines", r#".x | as_lines | @html | gsub("\n"; "<br>")"#),
            (".x as $x | $x", "(.x | @html) as $x | $x"),
            ("{x} | tojson", "now | todate"),
            (".", ". | as_html_table"),
        ] {
            assert_eq!([raw, escaped].map(|text| inspect(text, has_raw_data)), [Some(true), Some(false)], "{raw}");
        }
    }
}
