//! Keeps literals and values apart in an expression that joins them, such as `"/orders/" + .id` or `"/orders/\(.id)"`.
//!
//! The expression is rewritten so that each of its results is a list of `[FORMAT, VALUE]` in place of the joined text. Branches,
//! defaults and the right sides of pipes are followed. Any other term is one value.

use jaq_core::load::lex::StrPart;
use jaq_core::load::parse::{BinaryOp, Pattern, Term};
use jaq_core::ops::Math;

use super::Format;
use crate::expr::Val;
use crate::expr::markup::has_raw_data;
use crate::expr::program::inspect;
use crate::expr::results::all_terms;
use crate::expr::strict::FOR_TEXT;

type Tree<'s> = Term<&'s str>;

/// The functions that prepare a value for a place.
const FORMATS: [(&str, Format); 12] = [
    ("raw", Format::Raw),
    ("tonumber", Format::Number),
    ("@sh", Format::Sh),
    ("@uri", Format::Uri),
    ("@json", Format::Json),
    ("tojson", Format::Json),
    ("@html", Format::Html),
    ("as_html_table", Format::Html),
    ("@csv", Format::Row),
    ("@tsv", Format::Row),
    (PARTLY_URI, Format::PartlyUri),
    (PARTLY_HTML, Format::PartlyHtml),
];

/// No function has these names.
const PARTLY_URI: &str = "some @uri";
const PARTLY_HTML: &str = "some @html";

/// The variable for the left side of a `//`. No author can write it.
const PREFERRED: &str = "$ preferred";

/// What the syntax of an expression says about its text.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Shape {
    /// Whether its result has literals that [`in_parts`] keeps apart.
    pub(crate) has_literals: bool,
    /// Whether its result is that of a `+`.
    pub(crate) is_sum: bool,
    /// How it has prepared its result.
    pub(crate) format: Format,
    /// Whether it joins texts anywhere.
    pub(crate) joins: bool,
    /// Whether its text may begin with a value that it has joined in a way that hides the parts, as `join` does.
    pub(crate) hides_joins: bool,
}

/// The shape of an expression. An invalid one has that of a plain value.
pub(crate) fn shape_of(expression: &str) -> Shape {
    let shape = inspect(expression, |term| Shape {
        has_literals: has_literals(term),
        is_sum: is_sum(term),
        format: format_named(preparation(term)),
        joins: joins(term),
        hides_joins: hides_joins(term),
    });
    shape.unwrap_or_default()
}

fn is_sum(term: &Tree<'_>) -> bool {
    match term {
        Term::BinOp(_, BinaryOp::Pipe(_), last) | Term::Def(_, last) => is_sum(last),
        term => matches!(term, Term::BinOp(_, BinaryOp::Math(Math::Add), _)),
    }
}

fn has_literals(term: &Tree<'_>) -> bool {
    match term {
        Term::Str(..) => true,
        Term::BinOp(left, BinaryOp::Math(Math::Add), right) => has_literals(left) || has_literals(right),
        Term::BinOp(_, BinaryOp::Pipe(_) | BinaryOp::Alt, last) | Term::Def(_, last) => has_literals(last),
        Term::IfThenElse(branches, otherwise) => {
            branches.iter().map(|(_, branch)| branch).chain(otherwise.as_deref()).any(has_literals)
        }
        _ => false,
    }
}

fn last_function<'s>(term: &Tree<'s>) -> &'s str {
    match term {
        Term::BinOp(_, BinaryOp::Pipe(_), last) | Term::Def(_, last) => last_function(last),
        Term::Call(name, _) => name,
        _ => "",
    }
}

fn format_named(function: &str) -> Format {
    FORMATS.iter().find(|(name, _)| *name == function).map_or(Format::None, |(_, format)| *format)
}

/// The name in [`FORMATS`] for what `term` has done to its values: with its last function, or to each of them before it has joined them.
fn preparation<'s>(term: &Tree<'s>) -> &'s str {
    let last = last_function(term);
    let terms = all_terms(term);
    let has_format = |format: Format| {
        terms
            .iter()
            .any(|term| matches!(term, Term::Call(name, _) | Term::Str(Some(name), _) if format_named(name) == format))
    };
    let is_tag = |part: &StrPart<&str, Tree<'_>>| matches!(part, StrPart::Str(text) if text.contains('<'));
    let inserts = joins(term) || terms.iter().any(|term| matches!(term, Term::Call("sub" | "gsub", _)));
    let has_tags = inserts && terms.iter().any(|term| matches!(term, Term::Str(_, parts) if parts.iter().any(is_tag)));
    let (whole, partly) = match format_named(last) {
        Format::None if has_tags || has_format(Format::Html) => ("@html", PARTLY_HTML),
        Format::None if has_format(Format::Uri) => ("@uri", PARTLY_URI),
        _ => return last,
    };
    if has_raw_data(term) { partly } else { whole }
}

fn joins(whole: &Tree<'_>) -> bool {
    all_terms(whole).iter().any(|term| match term {
        Term::Str(_, parts) => parts.iter().any(|part| matches!(part, StrPart::Term(_))),
        Term::BinOp(_, BinaryOp::Math(Math::Add), _) => has_literals(term),
        term => matches!(term, Term::Call("join" | "add", _)),
    })
}

fn hides_joins(term: &Tree<'_>) -> bool {
    match term {
        _ if !has_literals(term) && !is_sum(term) => {
            joins(term) && !matches!(format_named(preparation(term)), Format::Raw | Format::Uri)
        }
        Term::Str(_, parts) => matches!(parts.first(), Some(StrPart::Term(first)) if hides_joins(first)),
        Term::BinOp(left, BinaryOp::Alt, right) => hides_joins(left) || hides_joins(right),
        Term::BinOp(_, BinaryOp::Pipe(_), first) | Term::BinOp(first, _, _) | Term::Def(_, first) => hides_joins(first),
        Term::IfThenElse(branches, otherwise) => {
            branches.iter().map(|(_, branch)| branch).chain(otherwise.as_deref()).any(hides_joins)
        }
        _ => false,
    }
}

/// The term that gives the parts of each result of `term`.
pub(super) fn in_parts(term: Tree<'_>) -> Tree<'_> {
    Rewriter { is_text: false, is_joined: false, has_encoder: false }.parts(term)
}

/// As [`in_parts`], for a term that must give a text.
pub(super) fn in_parts_of_text(term: Tree<'_>) -> Tree<'_> {
    Rewriter { is_text: true, is_joined: false, has_encoder: false }.parts(term)
}

/// The parts in a result of such a term.
pub(super) fn read(parts: &Val) -> impl Iterator<Item = (Format, Val)> {
    parts.as_items().into_iter().flatten().filter_map(|part| match part.as_items()? {
        [function, value] => Some((format_named(function.as_text()?), value.clone())),
        _ => None,
    })
}

#[derive(Clone, Copy)]
struct Rewriter {
    /// Whether the term must give a text, so that each `+` joins texts.
    is_text: bool,
    /// Whether the term is an operand of `+`.
    is_joined: bool,
    /// Whether a function that the expression defines uses `@uri`, so that any value may have passed through it.
    has_encoder: bool,
}

impl Rewriter {
    fn parts(self, term: Tree<'_>) -> Tree<'_> {
        if !(has_literals(&term) || self.is_text && is_sum(&term)) {
            return self.value(self.preparation(&term), term);
        }
        match term {
            Term::Str(format, parts) => {
                let parts = parts.into_iter().map(|part| match (part, format) {
                    (StrPart::Term(inner), None) => {
                        let function = self.preparation(&inner);
                        part_of(function, pipe(inner, Term::Call(FOR_TEXT, Vec::new())))
                    }
                    (inner @ StrPart::Term(_), Some(format)) => part_of(format, Term::Str(Some(format), vec![inner])),
                    (literal, _) => part_of("raw", Term::Str(None, vec![literal])),
                });
                // The empty literal keeps the result a text if it has only one value.
                sum([part_of("raw", Term::Str(None, Vec::new()))].into_iter().chain(parts).collect())
            }
            Term::BinOp(left, BinaryOp::Math(Math::Add), right) => {
                let operand = Self { is_text: true, is_joined: true, ..self };
                add(operand.parts(*left), operand.parts(*right))
            }
            Term::BinOp(left, BinaryOp::Alt, right) => {
                // An empty default is a value too, so that it cannot leave out a whole segment or name.
                let is_empty = matches!(&*right, Term::Str(None, parts) if parts.is_empty());
                let default = if is_empty { self.value("", *right) } else { self.parts(*right) };
                let preferred = self.value(self.preparation(&left), Term::Var(PREFERRED));
                let choice = Term::IfThenElse(vec![(Term::Var(PREFERRED), preferred)], Some(Box::new(default)));
                let left = Term::BinOp(left, BinaryOp::Alt, Box::new(Term::Call("null", Vec::new())));
                Term::BinOp(Box::new(left), BinaryOp::Pipe(Some(Pattern::Var(PREFERRED))), Box::new(choice))
            }
            Term::BinOp(left, operator, last) => Term::BinOp(left, operator, Box::new(self.parts(*last))),
            Term::Def(definitions, last) => {
                let encodes =
                    |body: &Tree<'_>| all_terms(body).iter().any(|term| matches!(term, Term::Call("@uri", _)));
                let has_encoder = self.has_encoder || definitions.iter().any(|definition| encodes(&definition.body));
                Term::Def(definitions, Box::new(Self { has_encoder, ..self }.parts(*last)))
            }
            Term::IfThenElse(branches, otherwise) => {
                let branches = branches.into_iter().map(|(condition, branch)| (condition, self.parts(branch)));
                let otherwise = self.parts(otherwise.map_or(Term::Id, |otherwise| *otherwise));
                Term::IfThenElse(branches.collect(), Some(Box::new(otherwise)))
            }
            term => self.value("", term),
        }
    }

    fn preparation<'s>(self, term: &Tree<'s>) -> &'s str {
        let prepared = preparation(term);
        if self.has_encoder && format_named(prepared) == Format::None { PARTLY_URI } else { prepared }
    }

    /// The part for a value. An operand must be something that jq can add to a text.
    fn value<'s>(self, function: &'s str, term: Tree<'s>) -> Tree<'s> {
        part_of(function, if self.is_joined { add(Term::Str(None, Vec::new()), term) } else { term })
    }
}

/// `value | [[function, .]]`.
fn part_of<'s>(function: &'s str, value: Tree<'s>) -> Tree<'s> {
    let list = |items| Term::Arr(Some(Box::new(items)));
    let name = Term::Str(None, vec![StrPart::Str(function)]);
    pipe(value, list(list(Term::BinOp(Box::new(name), BinaryOp::Comma, Box::new(Term::Id)))))
}

/// The sum of `lists`, as a flat tree, because the depth of an expression has a limit.
fn sum(mut lists: Vec<Tree<'_>>) -> Tree<'_> {
    if lists.len() < 2 {
        return lists.pop().unwrap_or(Term::Arr(None));
    }
    let right = lists.split_off(lists.len() / 2);
    add(sum(lists), sum(right))
}

fn add<'s>(left: Tree<'s>, right: Tree<'s>) -> Tree<'s> {
    Term::BinOp(Box::new(left), BinaryOp::Math(Math::Add), Box::new(right))
}

fn pipe<'s>(left: Tree<'s>, right: Tree<'s>) -> Tree<'s> {
    Term::BinOp(Box::new(left), BinaryOp::Pipe(None), Box::new(right))
}
