//! Builds an expression from tokens. Operations on numbers alone are computed here.

use std::collections::VecDeque;

use super::tokens::{Token, parse_duration};
use super::{Aggregation, Expression, Function, Grouping, Operator, QueryError, Selector};
use crate::labels::{self, Matcher};
use crate::limits::RANGE_MAX;

/// The operators, and how tightly they bind.
const OPERATORS: [(&str, Operator, u8); 14] = [
    ("or", Operator::Or, 1),
    ("and", Operator::And, 2),
    ("unless", Operator::Unless, 2),
    ("==", Operator::Equal, 3),
    ("!=", Operator::NotEqual, 3),
    ("<", Operator::Less, 3),
    ("<=", Operator::LessOrEqual, 3),
    (">", Operator::Greater, 3),
    (">=", Operator::GreaterOrEqual, 3),
    ("+", Operator::Add, 4),
    ("-", Operator::Subtract, 4),
    ("*", Operator::Multiply, 5),
    ("/", Operator::Divide, 5),
    ("%", Operator::Remainder, 5),
];
const AGGREGATIONS: [(&str, Aggregation); 5] = [
    ("sum", Aggregation::Sum),
    ("avg", Aggregation::Avg),
    ("min", Aggregation::Min),
    ("max", Aggregation::Max),
    ("count", Aggregation::Count),
];
const UNSUPPORTED: [&str; 5] = ["bool", "offset", "group_left", "group_right", "atan2"];

pub(super) fn parse(tokens: Vec<Token>) -> Result<Expression, QueryError> {
    if let Some(word) = UNSUPPORTED.into_iter().find(|word| tokens.contains(&Token::Word((*word).to_owned()))) {
        return Err(QueryError::UnsupportedWord(word));
    }
    let mut parser = Parser(tokens.into());
    let expression = parser.binary(0)?;
    match parser.next() {
        Token::End => Ok(expression),
        Token::Sign("[") => Err(QueryError::MisplacedRange),
        other => Err(unexpected("an operator", &other)),
    }
}

struct Parser(VecDeque<Token>);

impl Parser {
    fn next(&mut self) -> Token {
        self.0.pop_front().unwrap_or(Token::End)
    }

    /// Whether the next token is this sign or keyword.
    fn is_at(&self, text: &str) -> bool {
        match self.0.front() {
            Some(Token::Sign(sign)) => *sign == text,
            Some(Token::Word(word)) => word.eq_ignore_ascii_case(text),
            _ => false,
        }
    }

    fn take(&mut self, text: &str) -> bool {
        self.is_at(text) && self.0.pop_front().is_some()
    }

    fn require(&mut self, sign: &str) -> Result<(), QueryError> {
        if self.take(sign) { Ok(()) } else { Err(unexpected(&format!("`{sign}`"), &self.next())) }
    }

    fn word(&mut self, what: &str) -> Result<String, QueryError> {
        match self.next() {
            Token::Word(word) => Ok(word),
            other => Err(unexpected(what, &other)),
        }
    }

    /// The items up to the sign `end`, separated by commas.
    fn list<T>(&mut self, end: &str, item: fn(&mut Self) -> Result<T, QueryError>) -> Result<Vec<T>, QueryError> {
        let mut items = Vec::new();
        while !self.take(end) {
            items.push(item(self)?);
            if !self.is_at(end) && !self.take(",") {
                return Err(unexpected(&format!("`,` or `{end}`"), &self.next()));
            }
        }
        Ok(items)
    }

    /// An expression whose operators bind more tightly than `above`.
    fn binary(&mut self, above: u8) -> Result<Expression, QueryError> {
        let mut left = self.operand()?;
        while let Some((name, operator, strength)) =
            OPERATORS.into_iter().find(|(name, _, strength)| *strength > above && self.is_at(name))
        {
            self.next();
            let pairing = self.grouping("on", "ignoring")?;
            let right = self.binary(strength)?;
            if operator.combines_sets() && (left.is_number() || right.is_number()) {
                return Err(needs(name, "metrics on both sides"));
            }
            if operator.compares() && left.is_number() && right.is_number() {
                return Err(needs(name, "a metric on one side"));
            }
            left = combine(operator, pairing, left, right);
        }
        Ok(left)
    }

    fn operand(&mut self) -> Result<Expression, QueryError> {
        if self.take("-") {
            return Ok(combine(Operator::Multiply, None, Expression::Number(-1.0), self.operand()?));
        }
        if self.is_at("(") {
            return self.enclosed();
        }
        let word = self.word("a metric or a number")?;
        if word.starts_with(|sign: char| sign.is_ascii_digit() || sign == '.') {
            return word.parse().map(Expression::Number).map_err(|_| QueryError::NotNumber(word));
        }
        if let Some((_, aggregation)) = AGGREGATIONS.into_iter().find(|(name, _)| word.eq_ignore_ascii_case(name)) {
            let (before, inner) = (self.grouping("by", "without")?, self.series_for(&word)?);
            let grouping = before.or(self.grouping("by", "without")?).unwrap_or(Grouping::Only(Vec::new()));
            return Ok(Expression::Aggregate(aggregation, grouping, inner));
        }
        if self.is_at("(") { self.call(&word) } else { self.selector(word).map(Expression::Select) }
    }

    fn enclosed(&mut self) -> Result<Expression, QueryError> {
        self.require("(")?;
        let inner = self.binary(0)?;
        self.require(")").map(|()| inner)
    }

    /// The argument of `function`, which must not be a number.
    fn series_for(&mut self, function: &str) -> Result<Box<Expression>, QueryError> {
        let inner = self.enclosed()?;
        if inner.is_number() { Err(needs(function, "a metric")) } else { Ok(Box::new(inner)) }
    }

    fn call(&mut self, name: &str) -> Result<Expression, QueryError> {
        match name {
            "abs" => Ok(Expression::Call(Function::Abs, self.series_for(name)?)),
            "absent" => Ok(Expression::Call(Function::Absent, self.series_for(name)?)),
            "vector" => match self.enclosed()? {
                number @ Expression::Number(_) => Ok(Expression::Call(Function::Vector, Box::new(number))),
                _ => Err(needs(name, "a number")),
            },
            "rate" | "increase" => {
                self.require("(")?;
                let metric = self.word("a metric")?;
                let selector = self.selector(metric)?;
                self.require("[").map_err(|_| needs(name, "a metric with a range, such as `[5m]`"))?;
                let range = parse_duration(&self.word("a duration")?)?;
                if range.is_zero() || range > RANGE_MAX {
                    return Err(QueryError::RangeOutOfBounds);
                }
                self.require("]")?;
                self.require(")")?;
                Ok(Expression::Growth { selector, range, is_per_second: name == "rate" })
            }
            _ => Err(QueryError::UnsupportedFunction(name.to_owned())),
        }
    }

    fn selector(&mut self, metric: String) -> Result<Selector, QueryError> {
        let matchers = if self.take("{") { self.list("}", Self::matcher)? } else { Vec::new() };
        Ok(Selector { metric, matchers })
    }

    fn matcher(&mut self) -> Result<Matcher, QueryError> {
        match (self.word("a label")?, self.next(), self.next()) {
            (label, Token::Sign(operator), Token::Text(value)) if labels::OPERATORS.contains(&operator) => {
                Ok(Matcher::new(&label, operator, &value)?)
            }
            (label, ..) => Err(QueryError::IncompleteMatcher(label)),
        }
    }

    /// The list of labels after one of two keywords, if one follows.
    fn grouping(&mut self, only: &str, except: &str) -> Result<Option<Grouping>, QueryError> {
        let is_only = self.take(only);
        if !is_only && !self.take(except) {
            return Ok(None);
        }
        self.require("(")?;
        let names = self.list(")", |parser| parser.word("a label"))?;
        Ok(Some(if is_only { Grouping::Only(names) } else { Grouping::Except(names) }))
    }
}

fn unexpected(expected: &str, found: &Token) -> QueryError {
    QueryError::Unexpected { expected: expected.to_owned(), found: found.to_string() }
}

fn needs(name: &str, needs: &'static str) -> QueryError {
    QueryError::Operand { name: name.to_owned(), needs }
}

fn combine(operator: Operator, pairing: Option<Grouping>, left: Expression, right: Expression) -> Expression {
    match (left, right) {
        (Expression::Number(left), Expression::Number(right)) => {
            Expression::Number(operator.apply(left, right, left).unwrap_or(f64::NAN))
        }
        (left, right) => {
            Expression::Binary(operator, pairing.unwrap_or(Grouping::Except(Vec::new())), Box::new([left, right]))
        }
    }
}
