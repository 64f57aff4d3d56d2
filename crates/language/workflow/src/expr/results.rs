//! How many results a term can have, judged by its syntax alone.
//!
//! A function that an expression defines itself counts for the term around its definition, and not at its calls.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::path::{Opt, Part};

use super::instrument::NESTING_MAX;

/// The number of results of a term that raises no error.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Results {
    One,
    AtMostOne,
    Several,
}

impl Results {
    /// Widens `One` to `AtMostOne`.
    ///
    /// Rust 1.95 miscompiles a function that returns the `max` of a constant and a call of itself: its callers assume that
    /// no result is below that constant. So this must stay a separate function.
    #[inline(never)]
    fn or_none(self) -> Self {
        self.max(Self::AtMostOne)
    }
}

/// Functions that give a stream.
#[rustfmt::skip]
const STREAMS: [&str; 15] = [
    "combinations", "fromstream", "leaf_paths", "limit", "paths", "range", "recurse", "recurse_down", "repeat", "scan",
    "skip", "splits", "tostream", "truncate_stream", "while",
];

/// Functions that may give no result.
#[rustfmt::skip]
const FILTERS: [&str; 16] = [
    "arrays", "booleans", "capture", "empty", "finites", "iterables", "match", "normals", "nulls", "numbers", "objects",
    "scalars", "scalars_or_empty", "select", "strings", "values",
];

/// Functions that make one result of all results of their arguments.
#[rustfmt::skip]
const COLLECTORS: [&str; 17] = [
    "IN", "INDEX", "add", "all", "any", "del", "group_by", "isempty", "map", "map_values", "max_by", "min_by", "pick",
    "sort_by", "unique_by", "walk", "with_entries",
];

/// The number of results of `term`.
pub(super) fn of(term: &Term<&str>) -> Results {
    at_depth(term, 0)
}

/// The text of a string without escapes and interpolations.
pub(super) fn plain_text<'s>(term: &Term<&'s str>) -> Option<&'s str> {
    let Term::Str(None, parts) = term else { return None };
    if let [StrPart::Str(text)] = parts.as_slice() { Some(text) } else { None }
}

fn at_depth(term: &Term<&str>, depth: usize) -> Results {
    // A deeper expression is refused.
    if depth > NESTING_MAX {
        return Results::One;
    }

    let inner = |term: &Term<&str>| at_depth(term, depth + 1);
    let most = |terms: Vec<&Term<&str>>| terms.into_iter().map(inner).max().unwrap_or(Results::One);
    match term {
        Term::Id | Term::Num(_) | Term::Var(_) | Term::Arr(_) | Term::BinOp(_, BinaryOp::Update, _) => Results::One,
        Term::Break(_) => Results::AtMostOne,
        Term::Recurse | Term::BinOp(_, BinaryOp::Comma, _) | Term::Fold("foreach", ..) => Results::Several,
        Term::Fold(_, _, _, arguments) => most(arguments.iter().take(1).collect()),
        Term::BinOp(_, BinaryOp::Assign | BinaryOp::UpdateMath(_) | BinaryOp::UpdateAlt, right) => inner(right),
        Term::BinOp(left, BinaryOp::Alt, right) if inner(left) != Results::Several => inner(right),
        Term::BinOp(_, BinaryOp::Alt, _) => Results::Several,
        Term::TryCatch(body, None) => inner(body).or_none(),
        Term::Path(_, path) if path.0.iter().any(|(part, _)| matches!(part, Part::Range(None, None))) => {
            Results::Several
        }
        Term::Path(_, path) if path.0.iter().any(|(_, opt)| matches!(opt, Opt::Optional)) => {
            most(children(term)).or_none()
        }
        Term::Call(name, arguments) => match (*name, arguments.as_slice()) {
            ("first" | "last", [_]) | ("nth", [_, _]) | ("limit", [Term::Num("1"), _]) => Results::AtMostOne,
            ("match" | "capture", [_, flags]) if plain_text(flags).is_some_and(|flags| flags.contains('g')) => {
                Results::Several
            }
            _ if STREAMS.contains(name) => Results::Several,
            _ if COLLECTORS.contains(name) => Results::One,
            _ if FILTERS.contains(name) => most(children(term)).or_none(),
            _ => most(children(term)),
        },
        _ => most(children(term)),
    }
}

/// A term and all terms inside it.
pub(super) fn all_terms<'t, 's>(whole: &'t Term<&'s str>) -> Vec<&'t Term<&'s str>> {
    let mut all = vec![whole];
    let mut next = 0;
    while let Some(term) = all.get(next).copied() {
        all.extend(children(term));
        next += 1;
    }
    all
}

/// The terms directly inside `term`, except the keys in patterns.
pub(super) fn children<'t, 's>(term: &'t Term<&'s str>) -> Vec<&'t Term<&'s str>> {
    match term {
        Term::Id | Term::Recurse | Term::Num(_) | Term::Var(_) | Term::Break(_) | Term::Arr(None) => Vec::new(),
        Term::Arr(Some(inner)) | Term::Neg(inner) | Term::Label(_, inner) => vec![inner],
        Term::Str(_, parts) => {
            parts.iter().filter_map(|part| if let StrPart::Term(term) = part { Some(term) } else { None }).collect()
        }
        Term::Obj(members) => members.iter().flat_map(|(key, value)| [key].into_iter().chain(value)).collect(),
        Term::BinOp(left, _, right) => vec![left, right],
        Term::Fold(_, source, _, arguments) => [&**source].into_iter().chain(arguments).collect(),
        Term::TryCatch(body, handler) => [&**body].into_iter().chain(handler.as_deref()).collect(),
        Term::IfThenElse(branches, otherwise) => {
            branches.iter().flat_map(|(condition, branch)| [condition, branch]).chain(otherwise.as_deref()).collect()
        }
        Term::Def(definitions, inner) => definitions.iter().map(|one| &one.body).chain([&**inner]).collect(),
        Term::Call(_, arguments) => arguments.iter().collect(),
        Term::Path(head, path) => {
            let indices = path.0.iter().flat_map(|(part, _)| match part {
                Part::Index(index) => [Some(index), None],
                Part::Range(from, to) => [from.as_ref(), to.as_ref()],
            });
            [&**head].into_iter().chain(indices.flatten()).collect()
        }
    }
}
