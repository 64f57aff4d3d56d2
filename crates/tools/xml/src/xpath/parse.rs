//! The grammar of XPath 1.0, by recursive descent. It has no separate tokens: the place decides whether `*` and `div`
//! are operators or names.

use serde_json::{Map, Value};

use super::expression::{Axis, Expression, Step, Test};
use super::functions;
use super::outcome::Outcome;
use crate::EXACT_MAX;
use crate::prefixes::Prefixes;
use crate::syntax::{is_name_character, is_name_start, is_space};

/// From the loosest to the tightest. An operator comes before one that is its beginning.
const OPERATORS: [&[&str]; 6] =
    [&["or"], &["and"], &["=", "!="], &["<=", ">=", "<", ">"], &["+", "-"], &["*", "div", "mod"]];
const NODE_TYPES: [&str; 4] = ["node", "text", "comment", "processing-instruction"];
const NESTING_MAX: usize = 100;

type Parsed<'a> = Result<Expression<'a>, String>;

#[derive(Clone, Copy)]
struct Parser<'a> {
    rest: &'a str,
    nesting: usize,
    prefixes: &'a Prefixes<'a>,
    variables: &'a Map<String, Value>,
}

pub(super) fn parse<'a>(text: &'a str, prefixes: &'a Prefixes<'a>, variables: &'a Map<String, Value>) -> Parsed<'a> {
    let mut parser = Parser { rest: text, nesting: 0, prefixes, variables };
    let expression = parser.operation(0)?;
    if parser.peek().is_empty() { Ok(expression) } else { Err(parser.expected("an operator")) }
}

impl<'a> Parser<'a> {
    /// An expression in parentheses or brackets, or an argument.
    fn inner(&mut self) -> Parsed<'a> {
        self.nesting += 1;
        if self.nesting > NESTING_MAX {
            return Err(format!("there are more than {NESTING_MAX} levels of parentheses"));
        }
        let expression = self.operation(0);
        self.nesting -= 1;
        expression
    }

    fn operation(&mut self, level: usize) -> Parsed<'a> {
        let Some(operators) = OPERATORS.get(level) else { return self.signed() };
        let mut left = self.operation(level + 1)?;
        while let Some(operator) = operators.iter().find(|operator| self.take(operator)) {
            let right = self.operation(level + 1)?;
            let is_inexact = |side: &Expression<'_>| matches!(side, Expression::Constant(Outcome::Number(number)) if *number >= EXACT_MAX);
            if matches!(*operator, "=" | "!=") && (is_inexact(&left) || is_inexact(&right)) {
                return Err(format!(
                    "a number beside `{operator}` has so many digits that it equals others; put it in quotes"
                ));
            }
            left = Expression::Operation(operator, left.into(), right.into());
        }
        Ok(left)
    }

    fn signed(&mut self) -> Parsed<'a> {
        if self.take("-") {
            return Ok(Expression::Negation(self.signed()?.into()));
        }
        let mut left = self.path()?;
        while self.take("|") {
            left = Expression::Operation("|", left.into(), self.path()?.into());
        }
        Ok(left)
    }

    fn path(&mut self) -> Parsed<'a> {
        let mut steps = Vec::new();
        let start = if let Some(primary) = self.primary()? {
            let predicates = self.predicates()?;
            if predicates.is_empty() { primary } else { Expression::Filter(primary.into(), predicates) }
        } else if let Some(after) = self.peek().strip_prefix('/') {
            if !after.trim_start().starts_with(|one| is_name_start(one) || "/.@*".contains(one)) {
                self.rest = after;
                return Ok(Expression::Root);
            }
            Expression::Root
        } else {
            steps.push(self.step()?);
            Expression::Current
        };
        loop {
            if self.take("//") {
                steps.push(Step::along(Axis::DescendantOrSelf));
            } else if !self.take("/") {
                return Ok(if steps.is_empty() { start } else { Expression::Path(start.into(), steps) });
            }
            steps.push(self.step()?);
        }
    }

    /// A constant, a variable, a call or parentheses; `None` if a path starts here.
    fn primary(&mut self) -> Result<Option<Expression<'a>>, String> {
        let constant = if let Some(text) = self.literal()? {
            Outcome::Text(text.to_owned())
        } else if let Some(number) = self.number() {
            Outcome::Number(number)
        } else if self.take("$") {
            self.variable()?
        } else if self.take("(") {
            let inner = self.inner()?;
            return self.require(")").map(|()| Some(inner));
        } else {
            return self.call();
        };
        Ok(Some(Expression::Constant(constant)))
    }

    fn variable(&mut self) -> Result<Outcome<'a>, String> {
        let name = self.name().ok_or_else(|| self.expected("the name of a variable"))?;
        match self.variables.get(name) {
            Some(Value::String(text)) => Ok(Outcome::Text(text.clone())),
            Some(Value::Number(number)) if number.as_f64().is_some_and(|number| number.abs() >= EXACT_MAX) => {
                Err(format!("`${name}` has too many digits for a number, and would equal others; give it as a text"))
            }
            Some(Value::Number(number)) => Ok(Outcome::Number(number.as_f64().unwrap_or(f64::NAN))),
            Some(Value::Bool(value)) => Ok(Outcome::Boolean(*value)),
            _ => Err(format!("`${name}` needs a text, number or boolean in `variables`")),
        }
    }

    fn call(&mut self) -> Result<Option<Expression<'a>>, String> {
        let mut ahead = *self;
        let Some(name) = ahead.name().filter(|name| !NODE_TYPES.contains(name) && ahead.take("(")) else {
            return Ok(None);
        };
        *self = ahead;
        let mut arguments = Vec::new();
        while !self.take(")") {
            if !arguments.is_empty() && !self.take(",") {
                return Err(self.expected("`,` or `)`"));
            }
            arguments.push(self.inner()?);
        }
        functions::check(name, arguments.len())?;
        Ok(Some(Expression::Call(name, arguments)))
    }

    fn step(&mut self) -> Result<Step<'a>, String> {
        if self.take("..") {
            return Ok(Step::along(Axis::Parent));
        }
        if self.take(".") {
            return Ok(Step::along(Axis::Itself));
        }
        let mut ahead = *self;
        let axis = match ahead.name().filter(|_| ahead.take("::")) {
            Some(name) => {
                *self = ahead;
                Axis::named(name).ok_or_else(|| format!("there is no axis `{name}`"))?
            }
            None if self.take("@") => Axis::Attribute,
            None => Axis::Child,
        };
        Ok(Step { axis, test: self.test(axis)?, predicates: self.predicates()? })
    }

    fn test(&mut self, axis: Axis) -> Result<Test<'a>, String> {
        if self.take("*") {
            return Ok(Test::AnyName);
        }
        let name = self.name().ok_or_else(|| self.expected("a name"))?;
        if let Some(rest) = self.rest.strip_prefix(':') {
            self.rest = rest;
            let local = if self.take("*") { None } else { Some(self.name().ok_or_else(|| self.expected("a name"))?) };
            let uri = self.prefixes.uri(name)?;
            local.map_or(Ok(()), |local| self.prefixes.check_case(local, axis == Axis::Attribute))?;
            return Ok(Test::Qualified(uri, local));
        }
        if self.take("(") {
            let test = match name {
                "node" => Test::Node,
                "text" => Test::Text,
                "comment" => Test::Comment,
                "processing-instruction" => Test::Instruction(self.literal()?),
                _ => return Err(format!("`{name}()` cannot be a step in XPath 1.0; write `{name}(PATH)`")),
            };
            return self.require(")").map(|()| test);
        }
        if !matches!(axis, Axis::Attribute | Axis::Namespace) {
            self.prefixes.check_plain(name)?;
        }
        if axis != Axis::Namespace {
            self.prefixes.check_case(name, axis == Axis::Attribute)?;
        }
        Ok(Test::Plain(name))
    }

    fn predicates(&mut self) -> Result<Vec<Expression<'a>>, String> {
        let mut predicates = Vec::new();
        while self.take("[") {
            predicates.push(self.inner()?);
            self.require("]")?;
        }
        Ok(predicates)
    }

    fn literal(&mut self) -> Result<Option<&'a str>, String> {
        let Some(quote) = self.peek().chars().next().filter(|one| matches!(one, '"' | '\'')) else { return Ok(None) };
        let (text, rest) = self.rest[1..].split_once(quote).ok_or_else(|| format!("a closing {quote} is missing"))?;
        self.rest = rest;
        Ok(Some(text))
    }

    fn number(&mut self) -> Option<f64> {
        let (digits, rest) = self.split(|one| one.is_ascii_digit() || one == '.');
        digits.parse().ok().inspect(|_| self.rest = rest)
    }

    fn name(&mut self) -> Option<&'a str> {
        let (name, rest) = self.split(is_name_character);
        name.starts_with(is_name_start).then(|| {
            self.rest = rest;
            name
        })
    }

    /// The next characters that `belongs` accepts, and the rest.
    fn split(&mut self, belongs: fn(char) -> bool) -> (&'a str, &'a str) {
        let rest = self.peek();
        rest.split_at(rest.find(|one| !belongs(one)).unwrap_or(rest.len()))
    }

    /// Passes `token` if it is next. A word must not be the beginning of a longer name.
    fn take(&mut self, token: &str) -> bool {
        let is_whole = |rest: &&str| !token.starts_with(is_name_start) || !rest.starts_with(is_name_character);
        self.peek().strip_prefix(token).filter(is_whole).map(|rest| self.rest = rest).is_some()
    }

    fn require(&mut self, token: &str) -> Result<(), String> {
        if self.take(token) { Ok(()) } else { Err(self.expected(&format!("`{token}`"))) }
    }

    /// The rest, after white space.
    fn peek(&mut self) -> &'a str {
        self.rest = self.rest.trim_start_matches(is_space);
        self.rest
    }

    fn expected(&self, thing: &str) -> String {
        match self.rest.trim() {
            "" => format!("{thing} is missing at the end"),
            rest => format!("{thing} is missing before `{rest}`"),
        }
    }
}
