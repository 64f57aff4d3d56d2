//! Translates expressions in the syntax of Python to jq: conditions, and the content of `@{ }`.
//!
//! References are values, never text that is parsed. Loops, lambdas and dictionary literals are not supported.

use serde_json::{Number, Value};

use super::expr::Expr;
use super::scope::Scope;
use super::{functions, reference};

/// Maximum nesting of an expression. It bounds the recursion.
const DEPTH_MAX: usize = 40;

/// Maximum length of a translation. A chain of comparisons repeats its operands, so nesting doubles the length.
const TERM_BYTES_MAX: usize = 16 * 1024;

/// A copy that is dropped again costs only time, so it counts this many times less in the budget.
const COPY_DISCOUNT: usize = 64;

type Parsed = Result<Expr, String>;

/// The value of an expression.
pub(super) fn value(text: &str, scope: &Scope<'_>) -> Parsed {
    let mut parser = Parser { rest: text, scope, depth: 0 };
    let parsed = parser.expression().and_then(|value| parser.require_end().map(|()| value));
    parsed.map_err(|reason| format!("cannot read the expression `{}`: {reason}", fleet_core::text::cut(text, 200)))
}

/// The truth of an expression.
pub(super) fn condition(text: &str, scope: &Scope<'_>) -> Parsed {
    value(text, scope).map(Expr::flag)
}

/// The value and the length of the rest of `@{ }`. Text that does not begin with a call may be something else, such as a
/// table of PowerShell, so only a wrong call is an error.
pub(super) fn embedded(text: &str, scope: &Scope<'_>) -> Option<(Expr, usize)> {
    let mut parser = Parser { rest: text, scope, depth: 0 };
    let parsed = parser.expression().and_then(|value| parser.require("}").map(|()| value));
    // After a failure, the caller reads the same text again from the next `@{`.
    scope.budget.charge(text.len() - parser.rest.len());
    match parsed {
        Ok(value) => return Some((value, text.len() - parser.rest.len())),
        Err(reason) if text.trim_start().trim_start_matches(is_word).starts_with('(') => {
            scope.refuse(format!("cannot read `@{{{}`: {reason}", fleet_core::text::cut(text, 200)));
        }
        Err(_) => {}
    }
    None
}

fn is_word(character: char) -> bool {
    character.is_alphanumeric() || character == '_'
}

struct Parser<'a> {
    rest: &'a str,
    scope: &'a Scope<'a>,
    depth: usize,
}

impl<'a> Parser<'a> {
    /// Consumes a symbol or a whole word, if it comes next.
    fn take(&mut self, token: &str) -> bool {
        let after = self.rest.trim_start().strip_prefix(token);
        let after = after.filter(|after| !(token.ends_with(is_word) && after.starts_with(is_word)));
        self.rest = after.unwrap_or(self.rest);
        after.is_some()
    }

    fn take_any(&mut self, tokens: &[&'static str]) -> Option<&'static str> {
        tokens.iter().copied().find(|token| self.take(token))
    }

    fn unexpected(&self, expected: &str) -> String {
        match self.rest.trim() {
            "" => format!("{expected} is missing at the end"),
            rest => format!("expected {expected} at `{}`", fleet_core::text::cut(rest, 20)),
        }
    }

    fn require(&mut self, token: &str) -> Result<(), String> {
        if self.take(token) { Ok(()) } else { Err(self.unexpected(&format!("`{token}`"))) }
    }

    fn require_end(&self) -> Result<(), String> {
        if self.rest.trim().is_empty() { Ok(()) } else { Err(self.unexpected("an operator")) }
    }

    fn nested(&mut self, parse: fn(&mut Self) -> Parsed) -> Parsed {
        if self.depth == DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels"));
        }
        self.depth += 1;
        let value = parse(self);
        self.depth -= 1;
        self.bounded(value?)
    }

    /// Each operator copies its operands, so every step of a chain is checked.
    fn bounded(&self, value: Expr) -> Parsed {
        match value {
            Expr::Term(term)
                if term.len() > TERM_BYTES_MAX || !self.scope.budget.charge(term.len() / COPY_DISCOUNT) =>
            {
                Err("it is too long".to_owned())
            }
            value => Ok(value),
        }
    }

    fn expression(&mut self) -> Parsed {
        let value = self.nested(Self::disjunction)?;
        if !self.take("if") {
            return Ok(value);
        }
        let condition = self.disjunction()?;
        self.require("else")?;
        functions::call("if", &[condition, value, self.nested(Self::expression)?])
    }

    /// Operands with operators of the same precedence between them.
    fn chain(&mut self, operators: &[&'static str], operand: fn(&mut Self) -> Parsed) -> Parsed {
        let mut value = operand(self)?;
        while let Some(operator) = self.take_any(operators) {
            let right = operand(self)?;
            value = self.bounded(functions::operator(operator, &value, &right)?)?;
        }
        Ok(value)
    }

    fn disjunction(&mut self) -> Parsed {
        self.chain(&["or", "||"], |parser| parser.chain(&["and", "&&"], Self::negation))
    }

    fn negation(&mut self) -> Parsed {
        if self.take("not") { functions::call("not", &[self.nested(Self::negation)?]) } else { self.comparison() }
    }

    /// `a < b < c` means `a < b and b < c`.
    fn comparison(&mut self) -> Parsed {
        let (mut left, mut all) = (self.sum()?, None);
        while let Some(operator) = self.take_any(&["==", "!=", "<=", ">=", "<", ">", "in", "not in", "is not", "is"]) {
            let right = self.sum()?;
            let test = functions::operator(operator, &left, &right)?;
            let both = all.map_or(Ok(test.clone()), |before| functions::operator("and", &before, &test))?;
            all = Some(self.bounded(both)?);
            left = right;
        }
        Ok(all.unwrap_or(left))
    }

    fn sum(&mut self) -> Parsed {
        self.chain(&["+", "-"], |parser| parser.chain(&["*", "//", "/", "%"], Self::factor))
    }

    fn factor(&mut self) -> Parsed {
        if self.take("-") {
            return functions::operator("-", &0.into(), &self.nested(Self::factor)?);
        }
        let base = self.postfix()?;
        if self.take("**") { functions::operator("**", &base, &self.nested(Self::factor)?) } else { Ok(base) }
    }

    /// A value with its indices, slices and methods.
    fn postfix(&mut self) -> Parsed {
        let mut value = self.atom()?;
        loop {
            if self.take("[") {
                let start = self.bound()?;
                value = match self.take(":") {
                    true => functions::call("slice", &[value, start, self.bound()?])?,
                    false => value.pipe(format!(".[{start}]")),
                };
                self.require("]")?;
            } else if self.take(".") {
                let name = self.word();
                value = match self.take("(") {
                    true => functions::method(name, value, self.items(")")?)?,
                    false => value.pipe(format!(".[{}]", Expr::from(name))),
                };
            } else {
                return Ok(value);
            }
            value = self.bounded(value)?;
        }
    }

    fn bound(&mut self) -> Parsed {
        if self.rest.trim_start().starts_with([':', ']']) { Ok(Value::Null.into()) } else { self.expression() }
    }

    fn items(&mut self, close: &str) -> Result<Vec<Expr>, String> {
        let mut items = Vec::new();
        while !self.take(close) {
            items.push(self.expression()?);
            if !self.take(",") {
                self.require(close)?;
                break;
            }
        }
        Ok(items)
    }

    fn word(&mut self) -> &'a str {
        let length = self.rest.len() - self.rest.trim_start_matches('$').trim_start_matches(is_word).len();
        let (word, rest) = self.rest.split_at(length);
        self.rest = rest;
        word
    }

    fn atom(&mut self) -> Parsed {
        self.rest = self.rest.trim_start();
        if self.take("@{") {
            let value = self.expression()?;
            return self.require("}").map(|()| value);
        }
        if let Some((value, length)) = reference::at_start(self.rest, self.scope) {
            self.rest = &self.rest[length..];
            return Ok(value);
        }
        match self.take_any(&["(", "[", "'", "\""]) {
            Some("(") => {
                self.items(")").map(|items| if let [one] = &*items { one.clone() } else { functions::list(&items) })
            }
            Some("[") => self.items("]").map(|items| functions::list(&items)),
            Some(quote) => self.string(quote),
            None if self.rest.starts_with(|first: char| first.is_ascii_digit()) => self.number(),
            None => self.name(),
        }
    }

    fn number(&mut self) -> Parsed {
        let rest = self.rest.trim_start_matches(|character| is_word(character) || character == '.');
        let text = &self.rest[..self.rest.len() - rest.len()];
        self.rest = rest;
        text.parse::<Number>().map(Expr::from).map_err(|_| format!("`{text}` is not a number"))
    }

    fn string(&mut self, quote: &str) -> Parsed {
        let mut text = String::new();
        let mut characters = self.rest.chars();
        while let Some(character) = characters.next() {
            if quote.starts_with(character) {
                self.rest = characters.as_str();
                return Ok(reference::resolve_paths(&text, self.scope).text());
            }
            match (character == '\\').then(|| characters.next()).flatten() {
                None => text.push(character),
                Some('n') => text.push('\n'),
                Some('r') => text.push('\r'),
                Some('t') => text.push('\t'),
                Some(escaped @ ('\\' | '\'' | '"')) => text.push(escaped),
                Some(other) => text.extend(['\\', other]),
            }
        }
        Err(format!("the closing {quote} is missing"))
    }

    /// A constant, a call, a variable, or the port of a node.
    fn name(&mut self) -> Parsed {
        let start = self.rest;
        Ok(match self.word() {
            "" => return Err(self.unexpected("a value")),
            "True" | "true" => true.into(),
            "False" | "false" => false.into(),
            "None" | "null" => Value::Null.into(),
            name if self.take("(") => functions::call(name, &self.items(")")?)?,
            name => {
                let has_ports = name == "variables" || self.scope.graph.by_id.contains_key(name);
                let after_name = self.rest;
                if has_ports && self.take(".") && (self.word().is_empty() || self.rest.starts_with('(')) {
                    self.rest = after_name;
                }
                self.scope.variable(&start[..start.len() - self.rest.len()])
            }
        })
    }
}
