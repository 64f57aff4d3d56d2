//! URI templates (RFC 6570) with simple expansion only. `{petId}` is replaced by the property `petId` of the task's
//! input. The name is used as written, including dots. A missing or `null` property is replaced by nothing; an array or
//! object is an error.
//!
//! With [`Semantics::checked_addresses`], a value in a template or in a text with `${ }` must not lead to another resource.
//! With [`Semantics::checked_joined_addresses`], this also holds for a value that an expression joins to a literal text.
//! Later jobs encode each value for its [`place`](super::place).

mod inserted;
mod joined;

use fleet_semantics::Semantics;

pub(super) use self::inserted::Address;
use self::joined::Joined;
use super::error::{EvaluationError, ExpressionError};
use super::place::{Composition, Place};
use super::template::{self, Part, Piece, Template, give, to_text};
use super::val::Val;
use super::{Demand, Names, Scope, ValueRules, expression_body};

/// A compiled URI template.
#[derive(Debug)]
pub enum UriTemplate {
    /// Literal text and variables.
    Parts(Vec<UriPart>),
    /// An expression, or text that contains `${ }`.
    Evaluated(Template),
    /// An expression that joins literal texts and values, and these parts.
    Joined(Template, Joined),
}

/// A part of a URI template.
#[derive(Debug)]
pub enum UriPart {
    /// Literal text.
    Literal(String),
    /// A property of the input.
    Variable(String),
    /// The same with strict evaluation. The expression reads it.
    Required(String, Template),
}

impl UriTemplate {
    /// Compiles a template, or text that contains `${ }`.
    pub fn compile<'a>(text: &str, names: impl Into<Names<'a>>) -> Result<Self, ExpressionError> {
        let names = names.into();
        if let Some(placed) = Self::compile_placed(text, names)? {
            return Ok(Self::Evaluated(placed));
        }
        if expression_body(text).is_some() || text.contains("${") {
            let template = Template::compile_text(text, names)?;
            let checks_joined = Semantics::of(names.interpreter).checked_joined_addresses;
            return Ok(match expression_body(text).filter(|_| checks_joined).and_then(Joined::split) {
                Some(parts) => Self::Joined(template, parts.compile(names)?),
                None => Self::Evaluated(template),
            });
        }
        let mut parts = Vec::new();
        let mut rest = text;
        while let Some(start) = rest.find(['{', '}']) {
            let (literal, tail) = rest.split_at(start);
            let end = tail.find('}').filter(|_| tail.starts_with('{'));
            let offset = text.len() - tail.len();
            let end = end.ok_or_else(|| ExpressionError::UnpairedBrace { offset, template: text.to_owned() })?;
            let name = &tail[1..end];
            if !is_variable(name) {
                return Err(ExpressionError::NotSimpleExpansion(name.to_owned()));
            }
            if !literal.is_empty() {
                parts.push(UriPart::Literal(literal.to_owned()));
            }
            parts.push(match names.rules {
                ValueRules::Strict => UriPart::Required(
                    name.to_owned(),
                    Template::compile_expression(&super::member_path("", name), names)?,
                ),
                _ => UriPart::Variable(name.to_owned()),
            });
            rest = &tail[end + 1..];
        }
        if !rest.is_empty() {
            parts.push(UriPart::Literal(rest.to_owned()));
        }
        Ok(Self::Parts(parts))
    }

    /// The template that encodes the values of `text`, if it needs one.
    fn compile_placed(text: &str, names: Names<'_>) -> Result<Option<Template>, ExpressionError> {
        let has_expressions = text.contains("${");
        if names.rules < ValueRules::Encoded || !has_expressions || expression_body(text).is_some() {
            return Template::compile_placed(text, names, Place::Address);
        }

        let mut pieces = Vec::new();
        for part in template::split(text, &|_| true)? {
            match part {
                Part::Literal(literal) => pieces.extend(with_variables(literal)),
                Part::Expression(body) => pieces.push((body.to_owned(), true)),
            }
        }
        let parts =
            pieces.iter().map(|(text, is_value)| if *is_value { Part::Expression(text) } else { Part::Literal(text) });
        let composition = Composition::of_parts(&parts.collect::<Vec<_>>(), names, Some(Place::Address))?;
        Ok(composition.map(|composition| Template::Placed(composition, Place::Address)))
    }

    /// The URI for this input, in a job that is pinned to the version `interpreter`.
    pub fn expand(&self, input: &Val, scope: &Scope<'_>, interpreter: u32) -> Result<String, EvaluationError> {
        let mut address = Address::default();
        let is_checked = Semantics::of(interpreter).checked_addresses;
        match self {
            Self::Evaluated(Template::Text(pieces)) if is_checked => {
                let mut number = 0;
                for piece in pieces {
                    match piece {
                        Piece::Literal(literal) => address.add_literal(literal),
                        Piece::Expression(program) => {
                            let value = give(program, input, scope)?;
                            number += 1;
                            address.add_value(
                                format!("expression {number}"),
                                &to_text(&value),
                                matches!(value, Val::Null),
                            );
                            address.check_length()?;
                        }
                    }
                }
            }
            Self::Evaluated(template) => return evaluated(template, input, scope),
            Self::Joined(template, parts) => {
                let uri = evaluated(template, input, scope)?;
                return parts.check(input, scope).map(|()| uri);
            }
            Self::Parts(parts) => {
                for part in parts {
                    match part {
                        UriPart::Literal(literal) => address.add_literal(literal),
                        UriPart::Variable(name) | UriPart::Required(name, _) => {
                            if let UriPart::Required(_, member) = part {
                                member.evaluate_for(Demand::Text, input, scope)?;
                            }
                            let mut encoded = String::new();
                            encode(&scalar(name, input)?, &mut encoded);
                            address.add_value(format!("`{{{name}}}`"), &encoded, false);
                        }
                    }
                }
            }
        }
        if is_checked {
            address.check()?;
        }
        Ok(address.into_text())
    }
}

fn evaluated(template: &Template, input: &Val, scope: &Scope<'_>) -> Result<String, EvaluationError> {
    match template.evaluate_for(Demand::Text, input, scope)? {
        Val::Str(uri) => Ok(uri.to_string()),
        other => Err(EvaluationError::Misplaced(format!("an endpoint must be text, not {}", other.kind()))),
    }
}

/// The pieces of a `literal`, and whether each is the expression for a variable such as `{id}`.
fn with_variables(mut literal: &str) -> Vec<(String, bool)> {
    let mut pieces = Vec::new();
    while let Some((before, rest)) = literal.split_once('{') {
        let Some((name, after)) = rest.split_once('}').filter(|(name, _)| is_variable(name)) else {
            pieces.push((format!("{before}{{"), false));
            literal = rest;
            continue;
        };
        let member = super::member_path("", name);
        pieces.push((before.to_owned(), false));
        pieces.push((format!("{member} | values | @uri"), true));
        literal = after;
    }
    pieces.push((literal.to_owned(), false));
    pieces
}

fn is_variable(name: &str) -> bool {
    let plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'.' | b'-' | b'%');
    !name.is_empty() && name.bytes().all(plain)
}

fn scalar(name: &str, input: &Val) -> Result<String, EvaluationError> {
    match input.get(name) {
        None | Some(Val::Null) => Ok(String::new()),
        Some(Val::Str(text)) => Ok(text.to_string()),
        Some(value @ (Val::Arr(_) | Val::Obj(_))) => {
            let kind = value.kind();
            let message = format!("`{{{name}}}` of the endpoint must be text, a number or a boolean, not {kind}");
            Err(EvaluationError::Misplaced(message))
        }
        Some(value) => Ok(value.to_json().to_string()),
    }
}

/// Percent-encodes all characters except the unreserved ones of RFC 3986.
pub fn encode(text: &str, into: &mut String) {
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_' | b'~') {
            into.push(char::from(byte));
        } else {
            into.push_str(&format!("%{byte:02X}"));
        }
    }
}

/// Decodes percent-encoded characters such as `%7B`. A `%` without two hexadecimal digits remains.
pub fn decode(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => {
                bytes.push(byte);
                bytes.extend_from_slice(&part.as_bytes()[2..]);
            }
            None => {
                bytes.push(b'%');
                bytes.extend_from_slice(part.as_bytes());
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}
