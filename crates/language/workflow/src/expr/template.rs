//! Values of a definition that contain `${ }`.
//!
//! A string that consists of one `${ … }` returns the value of the expression. If there is other text, each `${ … }` is
//! replaced by its output: strings as they are, other values as JSON. Results are never evaluated again.
//!
//! With `evaluate.mode: loose`, every string that is a valid expression is evaluated too.

use fleet_core::text::cut;
use fleet_semantics::Semantics;
use serde_json::Value;

use super::error::{EvaluationError, ExpressionError};
use super::long_integers::contains_rounded;
use super::meter;
use super::place::{Composition, Place};
use super::program::Program;
use super::strict::{Lookups, Mistake, explain};
use super::val::Val;
use super::{Demand, LARGE_VALUE_BYTES_MAX, Names, RESULT_BYTES_MAX, Scope, VALUE_DEPTH_MAX, expression_body};

/// The function that compiles a string: [`Template::compile_text`] or [`Template::compile_loosely`].
pub type ReadText = fn(&str, Names<'_>) -> Result<Template, ExpressionError>;

/// A compiled value.
#[derive(Debug)]
pub enum Template {
    /// A value without expressions.
    Literal(Val),
    /// One expression.
    Expression(Program),
    /// The same, whose result must not be that of a missing member.
    Parameter(Program),
    /// Text that is also a valid expression. If evaluation fails, the text is the value.
    Loose(Program, Val),
    /// Text with expressions in it.
    Text(Vec<Piece>),
    /// A text whose values are encoded for this place.
    Placed(Composition, Place),
    /// A member of an object, which is left out if the expression is true.
    Omissible(Program, Box<Template>),
    /// An array that contains expressions.
    Array(Vec<Template>),
    /// An object that contains expressions.
    Object(Vec<(String, Template)>),
}

/// A piece of text.
#[derive(Debug)]
pub enum Piece {
    /// Literal text.
    Literal(String),
    /// The output of an expression.
    Expression(Program),
}

impl Template {
    /// Compiles a value with `read` for its strings.
    pub fn compile(
        value: &Value,
        names: Names<'_>,
        read: impl Fn(&str, Names<'_>) -> Result<Self, ExpressionError> + Copy,
    ) -> Result<Self, ExpressionError> {
        match value {
            Value::String(text) => read(text, names),
            Value::Array(items) => {
                let items = items.iter().map(|item| Self::compile(item, names, read)).collect::<Result<Vec<_>, _>>()?;
                Ok(match literals(items.iter()) {
                    Some(values) => Self::Literal(Val::from_items(values)),
                    None => Self::Array(items),
                })
            }
            Value::Object(members) => {
                let members = members
                    .iter()
                    .map(|(key, value)| Ok((key.clone(), Self::compile(value, names, read)?)))
                    .collect::<Result<Vec<_>, ExpressionError>>()?;
                Ok(match literals(members.iter().map(|(_, value)| value)) {
                    Some(values) => {
                        let keys = members.into_iter().map(|(key, _)| key);
                        Self::Literal(Val::from_members(keys.zip(values)))
                    }
                    None => Self::Object(members),
                })
            }
            scalar => Ok(Self::Literal(Val::from(scalar))),
        }
    }

    /// Compiles a string that may contain `${ }`.
    pub fn compile_text(text: &str, names: Names<'_>) -> Result<Self, ExpressionError> {
        if let Some(body) = expression_body(text) {
            return Program::compile(body, names).map(Self::Expression);
        }
        Self::of_parts(text, split(text, &|_| true)?, names)
    }

    /// As [`Self::compile_text`], for a text at `place`. `None` if it has no value to encode.
    pub(crate) fn compile_placed(text: &str, names: Names<'_>, place: Place) -> Result<Option<Self>, ExpressionError> {
        Ok(Composition::of_text(text, names, place)?.map(|composition| Self::Placed(composition, place)))
    }

    /// Compiles a string that is evaluated as a whole if possible. A string with `${ }` is compiled as in strict mode.
    /// A number, `true` or `null` written as text remains text, and a string that mentions a secret is not evaluated.
    pub fn compile_loosely(text: &str, names: Names<'_>) -> Result<Self, ExpressionError> {
        if text.contains("${") {
            return Self::compile_text(text, names);
        }
        let is_value = text.trim().parse::<f64>().is_ok() || serde_json::from_str::<Value>(text).is_ok();
        if is_value || ["$secrets", "$authorization"].iter().any(|name| text.contains(name)) {
            return Ok(Self::Literal(Val::text(text)));
        }
        Ok(match Program::compile(text, names) {
            Ok(program) => Self::Loose(program, Val::text(text)),
            Err(_) => Self::Literal(Val::text(text)),
        })
    }

    /// Compiles a script, in which `${` may have its own meaning. `${ }` is an expression only if it begins with `.` or
    /// with one of the variables. `${name}` is left unchanged.
    pub fn compile_script(text: &str, names: Names<'_>) -> Result<Self, ExpressionError> {
        Self::of_code(text, split_script(text, names)?, names)
    }

    /// Compiles a shell command. As in a script, and `${ }` is also an expression if it begins with a space and is valid
    /// jq. `${HOME}` is left to the shell.
    pub fn compile_command(text: &str, names: Names<'_>) -> Result<Self, ExpressionError> {
        Self::of_code(text, split_command(text, names)?, names)
    }

    fn of_code(text: &str, parts: Vec<Part<'_>>, names: Names<'_>) -> Result<Self, ExpressionError> {
        match parts.as_slice() {
            [Part::Expression(body)] => Program::compile(body, names).map(Self::Expression),
            _ => Self::of_parts(text, parts, names),
        }
    }

    fn of_parts(text: &str, parts: Vec<Part<'_>>, names: Names<'_>) -> Result<Self, ExpressionError> {
        if parts.iter().all(|part| matches!(part, Part::Literal(_))) {
            return Ok(Self::Literal(Val::text(text)));
        }
        let pieces = parts.into_iter().map(|part| match part {
            Part::Literal(text) => Ok(Piece::Literal(text.to_owned())),
            Part::Expression(body) => Program::compile(body, names).map(Piece::Expression),
        });
        Ok(Self::Text(pieces.collect::<Result<_, _>>()?))
    }

    /// Compiles a field that is always an expression, bare or in `${ }`.
    pub fn compile_expression(text: &str, names: Names<'_>) -> Result<Self, ExpressionError> {
        Program::compile(expression_body(text).unwrap_or(text), names).map(Self::Expression)
    }

    /// The expressions of a text.
    pub fn programs(&self) -> Vec<&Program> {
        match self {
            Self::Expression(program) | Self::Parameter(program) => vec![program],
            Self::Text(pieces) => pieces
                .iter()
                .filter_map(|piece| match piece {
                    Piece::Expression(program) => Some(program),
                    Piece::Literal(_) => None,
                })
                .collect(),
            Self::Placed(composition, _) => composition.programs().collect(),
            Self::Omissible(_, value) => value.programs(),
            Self::Literal(_) | Self::Loose(..) | Self::Array(_) | Self::Object(_) => Vec::new(),
        }
    }

    /// The oldest interpreter version that knows all functions of a text's expressions.
    pub(crate) fn interpreter(&self) -> u32 {
        self.programs().into_iter().map(Program::interpreter).max().unwrap_or(1)
    }

    /// Whether it has an expression whose budget grows with its data.
    fn takes_large_data(&self) -> bool {
        match self {
            Self::Loose(program, _) => program.takes_large_data,
            Self::Omissible(_, value) => value.takes_large_data(),
            Self::Array(items) => items.iter().any(Self::takes_large_data),
            Self::Object(members) => members.iter().any(|(_, value)| value.takes_large_data()),
            Self::Literal(_) | Self::Expression(_) | Self::Parameter(_) | Self::Text(_) | Self::Placed(..) => {
                self.programs().into_iter().any(|program| program.takes_large_data)
            }
        }
    }

    /// Evaluates on `input`.
    pub fn evaluate(&self, input: &Val, scope: &Scope<'_>) -> Result<Val, EvaluationError> {
        self.within_limits(self.fill_in("", input, scope)?)
    }

    /// Evaluates on `input`, for a place with this `demand`.
    pub fn evaluate_for(&self, demand: Demand, input: &Val, scope: &Scope<'_>) -> Result<Val, EvaluationError> {
        match self {
            Self::Expression(program) => self.within_limits(give_or_explain(program, demand, "", input, scope)?),
            _ => self.evaluate(input, scope),
        }
    }

    /// Evaluates on `input`. Also tells whether it is a text in which an expression gave `null`, as a mistyped name does.
    pub fn evaluate_noting_null(&self, input: &Val, scope: &Scope<'_>) -> Result<(Val, bool), EvaluationError> {
        let (value, has_null) = match self {
            Self::Text(pieces) => join(pieces, "", input, scope)?,
            other => (other.fill_in("", input, scope)?, false),
        };
        Ok((self.within_limits(value)?, has_null))
    }

    fn within_limits(&self, value: Val) -> Result<Val, EvaluationError> {
        let is_large = value.bytes() > RESULT_BYTES_MAX && self.takes_large_data();
        let bytes_max = if is_large { LARGE_VALUE_BYTES_MAX } else { RESULT_BYTES_MAX };
        if value.depth() > VALUE_DEPTH_MAX || value.bytes() > bytes_max {
            let message = format!("the result is larger than {bytes_max} bytes or {VALUE_DEPTH_MAX} levels");
            return Err(EvaluationError::Limit(message));
        }
        Ok(value)
    }

    /// `field` is the key of this value in the object around it, if there is one.
    fn fill_in(&self, field: &str, input: &Val, scope: &Scope<'_>) -> Result<Val, EvaluationError> {
        match self {
            Self::Literal(value) => Ok(value.clone()),
            Self::Expression(program) => give_or_explain(program, Demand::Any, field, input, scope),
            Self::Parameter(program) => give_or_explain(program, Demand::Parameter, field, input, scope),
            Self::Loose(program, text) => Ok(give(program, input, scope).unwrap_or_else(|_| text.clone())),
            Self::Text(pieces) => join(pieces, field, input, scope).map(|(text, _)| text),
            Self::Placed(composition, place) => composition.evaluate_at(*place, input, scope),
            Self::Array(items) => {
                let items =
                    items.iter().map(|item| item.fill_in(field, input, scope)).collect::<Result<Vec<_>, _>>()?;
                Ok(Val::from_items(items))
            }
            Self::Omissible(_, value) => value.fill_in(field, input, scope),
            Self::Object(members) => {
                let mut filled = Vec::with_capacity(members.len());
                for (key, value) in members {
                    if !matches!(value, Self::Omissible(is_omitted, _) if give(is_omitted, input, scope)?.is_truthy()) {
                        filled.push((key.as_str(), value.fill_in(key, input, scope)?));
                    }
                }
                Ok(Val::from_members(filled))
            }
        }
    }
}

/// The text of `pieces`, and whether one of their expressions gave `null`.
fn join(pieces: &[Piece], field: &str, input: &Val, scope: &Scope<'_>) -> Result<(Val, bool), EvaluationError> {
    let mut text = String::new();
    let mut has_null = false;
    for piece in pieces {
        match piece {
            Piece::Literal(literal) => text.push_str(literal),
            Piece::Expression(program) => {
                let value = give_or_explain(program, Demand::Text, field, input, scope)?;
                has_null |= matches!(value, Val::Null);
                text.push_str(&to_text(&value));
            }
        }
    }
    meter::add_assembled(text.len() as u64);
    Ok((Val::text(text), has_null))
}

/// The output of an expression, or the placeholder of a secret. No expression can compute with a secret.
pub(super) fn give(program: &Program, input: &Val, scope: &Scope<'_>) -> Result<Val, EvaluationError> {
    give_for(Demand::Any, program, input, scope)
}

/// As [`give`], for a place with this `demand`.
pub(super) fn give_for(
    demand: Demand,
    program: &Program,
    input: &Val,
    scope: &Scope<'_>,
) -> Result<Val, EvaluationError> {
    if let Some(keys) = program.secret() {
        return (scope.secret)(keys).map_err(EvaluationError::Secret);
    }

    let value = program.evaluate_for(demand, input, scope.variable, scope.now_ms)?;
    if scope.has_rounded && program.is_strict && contains_rounded(&value) {
        let message = explain(&Mistake::Rounded, &Lookups::of(|| ()), program.text(), input, scope.variable);
        return Err(EvaluationError::Mistake(message));
    }
    Ok(value)
}

/// As [`give`]. An error about `null` names the paths with that value, and the `field`. A job can catch and send its errors,
/// so those of earlier interpreter versions stay as they are.
fn give_or_explain(
    program: &Program,
    demand: Demand,
    field: &str,
    input: &Val,
    scope: &Scope<'_>,
) -> Result<Val, EvaluationError> {
    give_for(demand, program, input, scope).map_err(|error| {
        // An error of jaq is only a text.
        let mut message = error.to_string();
        if !program.is_exact || !message.starts_with("cannot ") || !message.contains("null") {
            return error;
        }

        if !field.is_empty() {
            message = format!("{message} in the field `{field}`");
        }
        let paths = super::paths::read(program.text(), input, scope.variable);
        let nulls = paths.into_iter().filter(|(_, value)| matches!(value, Val::Null));
        EvaluationError::Raised(nulls.fold(message, |message, (path, _)| format!("{message}; `{path}` is null")))
    })
}

/// Converts a value for use in text: strings as they are, other values as JSON.
pub fn to_text(value: &Val) -> String {
    match value {
        Val::Str(text) => text.to_string(),
        value => value.to_json().to_string(),
    }
}

fn literals<'a>(templates: impl Iterator<Item = &'a Template>) -> Option<Vec<Val>> {
    templates
        .map(|template| match template {
            Template::Literal(value) => Some(value.clone()),
            _ => None,
        })
        .collect()
}

/// A part of a text.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Part<'a> {
    Literal(&'a str),
    Expression(&'a str),
}

/// Whether the body of a `${ }` begins with `.` or with one of the variables.
fn is_reading(body: &str, names: Names<'_>) -> bool {
    let body = body.trim_start();
    let is_outside = |character: char| !character.is_ascii_alphanumeric() && character != '_';
    let variable = body.strip_prefix('$').and_then(|rest| rest.split(is_outside).next());
    body.starts_with('.') || variable.is_some_and(|name| names.variables.contains(&name))
}

/// Splits a script at its expressions.
pub(crate) fn split_script<'a>(text: &'a str, names: Names<'_>) -> Result<Vec<Part<'a>>, ExpressionError> {
    split(text, &|body| is_reading(body, names))
}

/// Splits a shell command at its expressions. A shell has no valid `${` followed by a space, but the command may contain
/// a program of another language that has.
pub(crate) fn split_command<'a>(text: &'a str, names: Names<'_>) -> Result<Vec<Part<'a>>, ExpressionError> {
    let is_jq = |body: &str| closing(body).is_some_and(|end| Program::compile(body[..end].trim(), names).is_ok());
    let reads_spaced = Semantics::of(names.interpreter).spaced_expressions_in_commands;
    let is_spaced = |body: &str| reads_spaced && body.starts_with(char::is_whitespace) && is_jq(body);
    split(text, &|body| is_reading(body, names) || is_spaced(body))
}

/// The names of the secrets that a text or a command sends. Its other expressions need not be valid.
#[must_use]
pub fn secrets_in(text: &str) -> Vec<String> {
    let is_expression = |body: &str| body.starts_with(|first: char| first == '$' || first.is_whitespace());
    let name = |part: Part<'_>| match part {
        Part::Expression(body) if body.starts_with("$secrets") => {
            Program::compile(body, &["secrets"]).ok()?.secret()?.first().cloned()
        }
        _ => None,
    };
    split(text, &is_expression).into_iter().flatten().filter_map(name).collect()
}

/// Every `${…}` that a command or script keeps, because it is no expression.
pub(crate) fn kept<'a>(parts: &[Part<'a>]) -> Vec<&'a str> {
    let mut found = Vec::new();
    for part in parts {
        let &Part::Literal(mut rest) = part else { continue };
        while let Some(start) = rest.find("${") {
            let mut depth = 0;
            let closes = |(_, character): &(usize, char)| {
                depth += i32::from(*character == '{') - i32::from(*character == '}');
                *character == '}' && depth == 0
            };
            let end = rest[start..].char_indices().find(closes).map_or(rest.len(), |(end, _)| start + end + 1);
            found.push(&rest[start..end]);
            rest = &rest[end..];
        }
    }
    found
}

/// Splits a text at every `${ … }` whose body is accepted. Braces in jq strings and comments are ignored.
pub(crate) fn split<'a>(text: &'a str, accept: &dyn Fn(&str) -> bool) -> Result<Vec<Part<'a>>, ExpressionError> {
    let mut parts = Vec::new();
    let (mut done, mut from) = (0, 0);
    while let Some(start) = text[from..].find("${").map(|start| from + start) {
        let body = &text[start + 2..];
        if !accept(body) {
            from = start + 2;
            continue;
        }
        let end = closing(body)
            .ok_or_else(|| ExpressionError::Unclosed { offset: start, excerpt: cut(text, 80).to_owned() })?;
        if start > done {
            parts.push(Part::Literal(&text[done..start]));
        }
        parts.push(Part::Expression(body[..end].trim()));
        done = start + 2 + end + 1;
        from = done;
    }
    if done < text.len() {
        parts.push(Part::Literal(&text[done..]));
    }
    Ok(parts)
}

/// The context of a position in an expression.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Inside {
    Brace,
    Text,
    Interpolation,
}

/// The index of the closing brace of an expression.
fn closing(body: &str) -> Option<usize> {
    let mut around = vec![Inside::Brace];
    let mut characters = body.char_indices().peekable();
    while let Some((index, character)) = characters.next() {
        let inside = *around.last()?;
        match (inside, character) {
            (Inside::Text, '\\') => {
                if let Some((_, '(')) = characters.next() {
                    around.push(Inside::Interpolation);
                }
            }
            (Inside::Text, '"') => drop(around.pop()),
            (Inside::Text, _) => {}
            (_, '"') => around.push(Inside::Text),
            (_, '#') => while characters.next_if(|(_, character)| *character != '\n').is_some() {},
            (_, '{') => around.push(Inside::Brace),
            (_, '(') => around.push(Inside::Interpolation),
            (Inside::Brace, '}') | (Inside::Interpolation, ')') => {
                around.pop();
                if around.is_empty() {
                    return Some(index);
                }
            }
            _ => {}
        }
    }
    None
}
