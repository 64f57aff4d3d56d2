//! An address that one expression joins from literal texts and values: `"/orders/" + .id` or `"/orders/\(.id)"`. Its values
//! are checked like those of a template. Later jobs have [`place`](crate::expr::place) instead.

use jaq_core::load::lex::{Lexer, StrPart, Tok, Token};
use jaq_core::load::parse::{BinaryOp, Term};
use jaq_core::ops::Math;

use super::inserted::Address;
use crate::expr::error::{EvaluationError, ExpressionError};
use crate::expr::program::shallow_term;
use crate::expr::template::{give, to_text};
use crate::expr::{Names, Program, Scope, Val};

/// The parts of an expression, with the type `E` for those that are evaluated.
#[derive(Debug)]
pub struct Joined<E = Program>(Vec<Operand<E>>);

#[derive(Debug)]
enum Operand<E> {
    Literal(String),
    /// An operand of `+`, for which `null` adds nothing.
    Added(E),
    /// The same for an `if` with an empty text as a branch. It adds nothing on purpose.
    Optional(E),
    /// The inside of `\( )`, for which `null` gives that word.
    Interpolated(E),
}

fn is_optional(operand: &str) -> bool {
    let Some(Term::IfThenElse(branches, otherwise)) = shallow_term(operand) else { return false };
    let mut results = branches.iter().map(|(_, result)| result).chain(otherwise.as_deref());
    results.any(|result| matches!(result, Term::Str(None, parts) if parts.is_empty()))
}

impl Joined<String> {
    /// The parts of an expression, if it is a string or a chain of `+` with a string in it.
    pub(super) fn split(expression: &str) -> Option<Self> {
        let whole = shallow_term(expression)?;
        let chain = std::iter::successors(Some(&whole), |term| match term {
            Term::BinOp(left, BinaryOp::Math(Math::Add), _) => Some(&**left),
            _ => None,
        });
        let tokens = Lexer::new(expression).lex().ok()?;
        let summands: Vec<&[Token<&str>]> = tokens.split(|token| token.0 == "+").collect();
        // Otherwise a `+` belongs to an inner term, as in `if . then 1 + 2 end`.
        if summands.len() != chain.count() {
            return None;
        }

        let mut operands = Vec::new();
        for summand in summands {
            match summand {
                [Token(_, Tok::Str(parts))] => operands.extend(parts.iter().map(|part| match part {
                    StrPart::Str(text) => Operand::Literal((*text).to_owned()),
                    StrPart::Char(character) => Operand::Literal(character.to_string()),
                    StrPart::Term(token) => Operand::Interpolated(token.0.to_owned()),
                })),
                tokens => {
                    let words: Vec<&str> = tokens.iter().map(|token| token.0).collect();
                    let text = words.join(" ");
                    operands.push(if is_optional(&text) { Operand::Optional(text) } else { Operand::Added(text) });
                }
            }
        }
        operands.iter().any(|operand| matches!(operand, Operand::Literal(_))).then_some(Self(operands))
    }

    pub(super) fn compile(self, names: Names<'_>) -> Result<Joined, ExpressionError> {
        let compiled = self.0.into_iter().map(|operand| match operand {
            Operand::Literal(text) => Ok(Operand::Literal(text)),
            Operand::Added(text) => Program::compile(&text, names).map(Operand::Added),
            Operand::Optional(text) => Program::compile(&text, names).map(Operand::Optional),
            Operand::Interpolated(text) => Program::compile(&text, names).map(Operand::Interpolated),
        });
        Ok(Joined(compiled.collect::<Result<_, _>>()?))
    }
}

impl Joined {
    /// Refuses the first value that leads to another resource.
    pub(super) fn check(&self, input: &Val, scope: &Scope<'_>) -> Result<(), EvaluationError> {
        let mut address = Address::default();
        let mut number = 0;
        for operand in &self.0 {
            let (program, shows_null) = match operand {
                Operand::Literal(text) => {
                    address.add_literal(text);
                    continue;
                }
                Operand::Added(program) | Operand::Optional(program) => (program, false),
                Operand::Interpolated(program) => (program, true),
            };

            number += 1;
            let name = format!("value {number}");
            match give(program, input, scope)? {
                value if matches!(operand, Operand::Optional(_)) && value.as_text() == Some("") => {}
                Val::Null if !shows_null => address.add_value(name, "", false),
                value => address.add_value(name, &to_text(&value), matches!(value, Val::Null)),
            }
        }
        address.check()
    }
}
