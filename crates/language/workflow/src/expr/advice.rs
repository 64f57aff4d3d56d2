//! Finds the parts of a valid expression that probably do not give what their author expects: likely mistakes, and the
//! differences from jq that remain.

use jaq_core::load::lex::{Lexer, StrPart, Tok, Token};
use jaq_core::load::parse::{BinaryOp, Term};

use super::pattern;
use super::program::inspect;
use super::results::{self, Results, all_terms, children, plain_text};
use crate::problem::Severity;

/// Functions whose first argument is a regular expression, and the position of their flags.
const PATTERN_FUNCTIONS: [(&str, usize); 8] =
    [("capture", 1), ("gsub", 2), ("match", 1), ("scan", 1), ("split", 1), ("splits", 1), ("sub", 2), ("test", 1)];
/// Flags with another meaning than in jq, and their meaning here.
const OTHER_FLAGS: [(char, &str); 3] = [
    ('s', "lets `.` match a line break"),
    ('p', "also lets `^` and `$` match at each line"),
    ('l', "swaps greedy and lazy repetition"),
];
const ASSIGNMENTS: [&str; 8] = ["=", "|=", "+=", "-=", "*=", "/=", "%=", "//="];
/// Tokens after which an earlier assignment does not compete for a `//`.
const SEPARATORS: [&str; 9] = ["|", ",", ";", ":", "if", "then", "elif", "else", "end"];

/// The advice about an expression, bare or in `${ }`.
pub(crate) fn about(text: &str) -> Vec<(Severity, String)> {
    inspect(text, |whole| about_whole(text, whole)).unwrap_or_default()
}

fn about_whole(text: &str, whole: &Term<&str>) -> Vec<(Severity, String)> {
    let mut advice = Vec::new();
    if results::of(whole) == Results::Several {
        let message = "the expression can have several results, but its place takes one; write `[ … ]` for all of them, or \
                       `first( … )`";
        advice.push((Severity::Warning, message.to_owned()));
    }

    let tokens = Lexer::new(super::expression_body(text).unwrap_or(text)).lex().unwrap_or_default();
    if has_default_after_assignment(&tokens) {
        let message = "`a = b // c` means `a = (b // c)` here, but `(a = b) // c` in jq; add the parentheses";
        advice.push((Severity::Note, message.to_owned()));
    }

    for found in all_terms(whole).into_iter().filter_map(about_term) {
        if !advice.contains(&found) {
            advice.push(found);
        }
    }
    advice
}

fn about_term(term: &Term<&str>) -> Option<(Severity, String)> {
    match term {
        Term::TryCatch(body, Some(handler)) if reads_input(handler) && !matches!(**body, Term::Call("error", _)) => {
            Some((Severity::Note, "`catch` receives error messages in other words than in jq".to_owned()))
        }
        Term::Fold("foreach", _, _, arguments) if results::of(arguments.get(1)?) != Results::One => {
            let message = "unlike in jq, `foreach` ends at a step without a result, and branches at a step with \
                           several; filter in its third argument";
            Some((Severity::Warning, message.to_owned()))
        }
        Term::Def(definitions, _) if definitions.iter().any(|one| results::of(&one.body) == Results::Several) => {
            let message = "unlike in jq, the results of your own function may be combined in another order; collect them \
                           with `[ … ]` first";
            Some((Severity::Note, message.to_owned()))
        }
        Term::BinOp(left, BinaryOp::Pipe(None), right) if changes_date(left, right) => {
            let message = "unlike in jq, `mktime` refuses a day beyond its month; add seconds to the number instead";
            Some((Severity::Note, message.to_owned()))
        }
        Term::Call("strptime", arguments) if plain_text(arguments.first()?).is_some_and(lacks_date) => {
            let message = "unlike in jq, `strptime` needs a year, a month and a day; add the missing ones to the text";
            Some((Severity::Note, message.to_owned()))
        }
        Term::Call("nan", _) => Some((Severity::Note, "unlike in jq, `nan` is equal to itself".to_owned())),
        Term::Call(name, arguments) => about_pattern(name, arguments),
        _ => None,
    }
}

/// Whether the time `format` has no complete date.
fn lacks_date(format: &str) -> bool {
    let fields: String =
        format.split('%').skip(1).filter_map(|field| field.chars().find(char::is_ascii_alphabetic)).collect();
    !["YyFDsc", "mbBhjFDsc", "dejFDsc"].iter().all(|letters| fields.contains(|field| letters.contains(field)))
}

/// Whether `left` changes a part of a date, which `right` converts to a number.
fn changes_date(left: &Term<&str>, right: &Term<&str>) -> bool {
    matches!(left, Term::BinOp(_, BinaryOp::Assign | BinaryOp::Update | BinaryOp::UpdateMath(_), _))
        && all_terms(right).iter().any(|term| matches!(term, Term::Call("mktime", _)))
}

fn reads_input(whole: &Term<&str>) -> bool {
    let mut terms = vec![whole];
    while let Some(term) = terms.pop() {
        match term {
            Term::Id | Term::Recurse => return true,
            Term::Call(name, _) if !["null", "true", "false", "empty", "error"].contains(name) => return true,
            Term::BinOp(left, BinaryOp::Pipe(None), _) => terms.push(left),
            term => terms.extend(children(term)),
        }
    }
    false
}

fn about_pattern(function: &str, arguments: &[Term<&str>]) -> Option<(Severity, String)> {
    let (_, position) = PATTERN_FUNCTIONS.iter().find(|(name, _)| *name == function)?;
    // With one argument, `split` takes a plain separator.
    if function == "split" && arguments.len() == 1 {
        return None;
    }

    let flags = arguments.get(*position).map_or(Some(String::new()), constant_text)?;
    if let Some(pattern) = arguments.first().and_then(constant_text).filter(|text| !pattern::is_valid(text, &flags)) {
        let message = format!(
            "`{function}` always fails, because the pattern `{pattern}` or its flags are invalid; unlike in jq, patterns \
             have no look-around and no backreferences"
        );
        return Some((Severity::Warning, message));
    }

    let (flag, meaning) = OTHER_FLAGS.iter().find(|(flag, _)| flags.contains(*flag))?;
    Some((Severity::Note, format!("unlike in jq, the flag `{flag}` {meaning}")))
}

fn constant_text(term: &Term<&str>) -> Option<String> {
    let Term::Str(None, parts) = term else { return None };
    let text = |part: &StrPart<&str, Term<&str>>| match part {
        StrPart::Str(text) => Some((*text).to_owned()),
        StrPart::Char(character) => Some(character.to_string()),
        StrPart::Term(_) => None,
    };
    parts.iter().map(text).collect()
}

fn has_default_after_assignment(tokens: &[Token<&str>]) -> bool {
    let mut is_after_assignment = false;
    tokens.iter().any(|Token(text, kind)| {
        is_after_assignment = (is_after_assignment || ASSIGNMENTS.contains(text)) && !SEPARATORS.contains(text);
        match kind {
            Tok::Block(inner) => has_default_after_assignment(inner),
            _ => is_after_assignment && *text == "//",
        }
    })
}
