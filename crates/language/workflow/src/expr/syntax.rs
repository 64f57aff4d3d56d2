//! Facts about the syntax of an expression, for the validator.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::path::{Opt, Part};

use super::program::{inspect, shallow_term};
use super::results::all_terms;

/// A key that an expression reads directly from its input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct InputKey<'a> {
    pub(crate) name: &'a str,
    /// Whether the expression expects that it may be missing, as `//` does.
    pub(crate) has_default: bool,
}

/// The keys that an expression reads directly from its input. Parts with another input, such as the right side of a pipe,
/// are not searched.
pub(crate) fn input_keys(text: &str) -> Vec<InputKey<'_>> {
    inspect(text, input_keys_of).unwrap_or_default()
}

fn input_keys_of<'s>(whole: &Term<&'s str>) -> Vec<InputKey<'s>> {
    let mut keys = Vec::new();
    let mut terms = vec![(whole, false)];
    while let Some((term, has_default)) = terms.pop() {
        let inner: Vec<&Term<&str>> = match term {
            Term::Path(head, path) => {
                if let (Term::Id, Some((Part::Index(Term::Str(None, text)), Opt::Essential))) =
                    (&**head, path.0.first())
                    && let [StrPart::Str(name)] = text.as_slice()
                {
                    keys.push(InputKey { name, has_default });
                }
                vec![head]
            }
            Term::BinOp(left, BinaryOp::Alt, right) => {
                terms.push((left, true));
                vec![right]
            }
            // These test for a missing member, or begin a collection with it.
            Term::BinOp(left, BinaryOp::Cmp(_) | BinaryOp::Math(_), right) if takes_null(left) || takes_null(right) => {
                terms.extend([(&**right, true), (&**left, true)]);
                vec![]
            }
            Term::BinOp(left, BinaryOp::Pipe(None), _) => vec![left],
            // The left side of an assignment is written, and the right side of `|=` has another input.
            Term::BinOp(_, BinaryOp::Update, _) => vec![],
            Term::BinOp(_, BinaryOp::Assign | BinaryOp::UpdateMath(_) | BinaryOp::UpdateAlt, right) => vec![right],
            Term::BinOp(left, _, right) => vec![left, right],
            Term::Neg(inner) | Term::TryCatch(inner, _) | Term::Arr(Some(inner)) => vec![inner],
            Term::Obj(members) => members.iter().filter_map(|(_, value)| value.as_ref()).collect(),
            Term::Str(_, parts) => {
                parts.iter().filter_map(|part| if let StrPart::Term(term) = part { Some(term) } else { None }).collect()
            }
            // A branch may run only if the member exists.
            Term::IfThenElse(branches, _) => branches
                .iter()
                .take(1)
                .map(|(first, _)| first)
                .filter(|first| !matches!(first, Term::Path(..)))
                .collect(),
            _ => vec![],
        };
        terms.extend(inner.into_iter().rev().map(|term| (term, has_default)));
    }
    keys
}

fn takes_null(operand: &Term<&str>) -> bool {
    matches!(operand, Term::Call("null", _) | Term::Arr(_) | Term::Obj(_))
}

/// Whether the whole expression is an assignment with `=`.
pub(crate) fn is_assignment(text: &str) -> bool {
    inspect(text, |term| matches!(term, Term::BinOp(_, BinaryOp::Assign, _))) == Some(true)
}

/// Whether a text is nothing but a path, such as `.amount`, `.rows[0]` or `$item["a b"]`.
pub(crate) fn is_path(text: &str) -> bool {
    if !text.starts_with(['.', '$']) || text.starts_with("${") {
        return false;
    }
    match shallow_term(text) {
        Some(Term::Path(head, _)) => matches!(*head, Term::Id | Term::Var(_)),
        term => matches!(term, Some(Term::Var(_))),
    }
}

/// The first path with a hyphen in a key, such as `$secrets.erp-token`, in the form that jq reads as one key.
pub(crate) fn in_brackets(text: &str) -> Option<String> {
    let mut paths = text.split(|character: char| !character.is_ascii_alphanumeric() && !"_.$-".contains(character));
    paths.find_map(|path| {
        let hyphen = path.find('-').filter(|_| path.starts_with(['.', '$']))?;
        let (start, _) = path[..hyphen].rsplit_once('.')?;
        let key = path[start.len() + 1..].split('.').next()?;
        let is_key = !key.contains('$') && !key.starts_with('-') && !key.ends_with('-');
        is_key.then(|| format!("{}[\"{key}\"]", if start.is_empty() { "." } else { start }))
    })
}

/// Whether `expression` calls the function `name`.
pub(crate) fn calls(expression: &str, name: &str) -> bool {
    let is_call = |term: &&Term<&str>| matches!(term, Term::Call(called, _) if *called == name);
    inspect(expression, |whole| all_terms(whole).iter().any(is_call)).unwrap_or_default()
}
