//! Rewrites the terms that jaq reads or evaluates differently from jq, for jobs with
//! [`exact_jq`](fleet_semantics::Semantics::exact_jq).
//!
//! - `%`, `*` and `/` have one precedence.
//! - If operands have several results, the last operand changes most slowly.
//! - An update finds all its paths first, and then changes the value at each.
//! - `reduce` continues with the last result of a step, or with `null`.
//!
//! The common terms, in which these rules make no difference, stay as they are and cost no additional step.

use jaq_core::load::lex::{StrPart, Tok, Token};
use jaq_core::load::parse::{BinaryOp, Def, Pattern, Term};
use jaq_core::ops::Math;
use jaq_core::path::{Opt, Part, Path};

use super::error::ExpressionError;
use super::exact::FRACTIONAL_REMAINDER;
use super::instrument::too_deep;
use super::results::{self, Results};
use super::update::UPDATE;

type Tree<'s> = Term<&'s str>;

/// The operand that stands for the operator `%` in a product. No author can write this name.
const REMAINDER: &str = "%";
/// Each beginning of this text is the name of a variable that no author can write.
const VARIABLES: &str = "$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$$";
/// The variable for a single value.
const VARIABLE: &str = "$";

/// The functions that a rewritten term calls, whatever version its own functions need.
pub(super) const FUNCTIONS: [&str; 2] = [UPDATE, FRACTIONAL_REMAINDER];

/// Functions that jq implements in C, with several arguments.
#[rustfmt::skip]
const LAST_ARGUMENT_FIRST: [&str; 17] = [
    "atan2", "copysign", "drem", "fdim", "fma", "fmax", "fmin", "fmod", "hypot", "ldexp", "nextafter", "nexttoward",
    "pow", "remainder", "scalb", "scalbln", "setpath",
];

/// Turns each `%` into `* % *`, which jaq's parser groups like any product. [`term`] restores the operator.
pub(super) fn mark_remainders(tokens: Vec<Token<&str>>) -> Vec<Token<&str>> {
    let mut marked = Vec::with_capacity(tokens.len());
    for token in tokens {
        match token {
            Token("%", Tok::Sym) => {
                marked.extend([Token("*", Tok::Sym), Token(REMAINDER, Tok::Word), Token("*", Tok::Sym)]);
            }
            token => marked.push(mark_inside(token)),
        }
    }
    marked
}

fn mark_inside(Token(text, kind): Token<&str>) -> Token<&str> {
    let kind = match kind {
        Tok::Block(tokens) => Tok::Block(mark_remainders(tokens)),
        Tok::Str(parts) => {
            let marked = parts.into_iter().map(|part| match part {
                StrPart::Term(token) => StrPart::Term(mark_inside(token)),
                plain => plain,
            });
            Tok::Str(marked.collect())
        }
        kind => kind,
    };
    Token(text, kind)
}

/// Rewrites the top of a term. The caller continues with the terms inside the result.
pub(super) fn term(term: Tree<'_>) -> Result<Tree<'_>, ExpressionError> {
    Ok(match with_remainder(term) {
        Term::BinOp(left, BinaryOp::Alt, right) if results::of(&left) == Results::Several => {
            // As a path, jaq's `//` also selects the values that are `null` or false.
            let truthy = Term::IfThenElse(vec![(Term::Id, Term::Id)], Some(Box::new(Term::Call("empty", Vec::new()))));
            binary(binary(*left, BinaryOp::Pipe(None), truthy), BinaryOp::Alt, *right)
        }
        Term::BinOp(left, operator @ (BinaryOp::Math(_) | BinaryOp::Cmp(_)), right) => {
            operation(*left, operator, *right)
        }
        Term::BinOp(paths, BinaryOp::Update, change) => Term::Call(UPDATE, vec![*paths, *change]),
        Term::BinOp(paths, operator @ (BinaryOp::Assign | BinaryOp::UpdateMath(_) | BinaryOp::UpdateAlt), value) => {
            assignment(*paths, operator, *value)
        }
        Term::Fold("reduce", source, pattern, mut arguments) => {
            if let Some(step) = arguments.get_mut(1).filter(|step| results::of(step) != Results::One) {
                let all = Term::Arr(Some(Box::new(std::mem::take(step))));
                *step = Term::Path(Box::new(all), Path(vec![(Part::Index(Term::Num("-1")), Opt::Essential)]));
            }
            Term::Fold("reduce", source, pattern, arguments)
        }
        Term::Obj(members) => object(members),
        Term::Def(mut definitions, inner) => {
            definitions.iter_mut().for_each(keep_imported_remainder);
            Term::Def(definitions, inner)
        }
        term => with_last_operand_first(term)?,
    })
}

fn binary<'s>(left: Tree<'s>, operator: BinaryOp<&'s str>, right: Tree<'s>) -> Tree<'s> {
    Term::BinOp(Box::new(left), operator, Box::new(right))
}

/// `value as $variable | body`.
fn bound<'s>(value: Tree<'s>, variable: &'s str, body: Tree<'s>) -> Tree<'s> {
    binary(value, BinaryOp::Pipe(Some(Pattern::Var(variable))), body)
}

fn with_remainder(term: Tree<'_>) -> Tree<'_> {
    let Term::BinOp(left, operator @ BinaryOp::Math(Math::Mul), divisor) = term else { return term };
    match *left {
        Term::BinOp(dividend, _, mark) if matches!(*mark, Term::Call(REMAINDER, _)) => {
            Term::BinOp(dividend, BinaryOp::Math(Math::Rem), divisor)
        }
        left => binary(left, operator, *divisor),
    }
}

/// Deployed workflows that were converted from CasareRPA define Python's `%` as `def floor_modulo($divisor): . % … | …`,
/// and need the fraction. Their text cannot change, because a deployed version never does.
fn keep_imported_remainder(definition: &mut Def<&str>) {
    if definition.name != "floor_modulo" || definition.args != ["$divisor"] {
        return;
    }
    if let Term::BinOp(first, BinaryOp::Pipe(None), _) = &mut definition.body {
        **first = match with_remainder(std::mem::take(&mut **first)) {
            Term::BinOp(dividend, BinaryOp::Math(Math::Rem), divisor) if matches!(*dividend, Term::Id) => {
                Term::Call(FRACTIONAL_REMAINDER, vec![*divisor])
            }
            other => other,
        };
    }
}

fn operation<'s>(left: Tree<'s>, operator: BinaryOp<&'s str>, right: Tree<'s>) -> Tree<'s> {
    if matches!(right, Term::Id | Term::Var(_) | Term::Num(_)) || results::of(&left) == Results::One {
        return binary(left, operator, right);
    }
    bound(right, VARIABLE, binary(left, operator, Term::Var(VARIABLE)))
}

fn assignment<'s>(paths: Tree<'s>, operator: BinaryOp<&'s str>, value: Tree<'s>) -> Tree<'s> {
    if is_plain_path(&paths) {
        return binary(paths, operator, value);
    }

    let change = match operator {
        BinaryOp::UpdateMath(math) => binary(Term::Id, BinaryOp::Math(math), Term::Var(VARIABLE)),
        BinaryOp::UpdateAlt => binary(Term::Id, BinaryOp::Alt, Term::Var(VARIABLE)),
        _ => Term::Var(VARIABLE),
    };
    bound(value, VARIABLE, Term::Call(UPDATE, vec![paths, change]))
}

/// Whether a term is a chain of keys, indices and `[]`, which jaq assigns to as jq does.
fn is_plain_path(term: &Tree<'_>) -> bool {
    let is_plain = |part: &(Part<Tree<'_>>, Opt)| match part {
        (Part::Index(index), Opt::Essential) => results::of(index) == Results::One,
        (Part::Range(None, None), Opt::Essential) => true,
        _ => false,
    };
    matches!(term, Term::Path(head, path) if matches!(**head, Term::Id) && path.0.iter().all(is_plain))
}

/// Evaluates the members before one without a result, so that their errors are raised.
fn object<'s>(mut members: Vec<(Tree<'s>, Option<Tree<'s>>)>) -> Tree<'s> {
    let may_be_empty = |value: &Tree<'_>| results::of(value) != Results::One;
    match members.iter().rposition(|(_, value)| value.as_ref().is_some_and(may_be_empty)) {
        None | Some(0) => Term::Obj(members),
        Some(index) => {
            let rest = Term::Obj(members.split_off(index));
            bound(Term::Obj(members), VARIABLE, binary(Term::Var(VARIABLE), BinaryOp::Math(Math::Add), rest))
        }
    }
}

/// Binds the interpolations, indices or arguments of a term to variables, the last one outermost, if one of them
/// has several results.
fn with_last_operand_first(mut term: Tree<'_>) -> Result<Tree<'_>, ExpressionError> {
    let mut operands: Vec<&mut Tree<'_>> = match &mut term {
        Term::Str(_, parts) => {
            parts.iter_mut().filter_map(|part| if let StrPart::Term(term) = part { Some(term) } else { None }).collect()
        }
        Term::Call(name, arguments) if LAST_ARGUMENT_FIRST.contains(name) => arguments.iter_mut().collect(),
        Term::Path(_, path) => {
            let indices = path.0.iter_mut().flat_map(|(part, _)| match part {
                Part::Index(index) => [Some(index), None],
                Part::Range(from, to) => [to.as_mut(), from.as_mut()],
            });
            indices.flatten().collect()
        }
        _ => Vec::new(),
    };
    let has_several = operands.iter().any(|operand| results::of(operand) == Results::Several);
    operands.retain(|operand| has_several && results::of(operand) != Results::One);

    let mut bindings = Vec::with_capacity(operands.len());
    for (index, operand) in operands.into_iter().enumerate() {
        let variable = VARIABLES.get(..=index).ok_or_else(too_deep)?;
        bindings.push((std::mem::replace(operand, Term::Var(variable)), variable));
    }
    Ok(bindings.into_iter().fold(term, |body, (value, variable)| bound(value, variable, body)))
}
