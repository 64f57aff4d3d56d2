//! The values with `${ }` in a connector, and the data that they read.

use std::sync::OnceLock;

use serde::Deserialize;
use serde_json::Value;

use super::ConnectorError;
use crate::dsl::feature::Feature;
use crate::expr::uri::UriTemplate;
use crate::expr::{EvaluationError, ExpressionError, Names, Scope, Template, Val, begin_event};
use crate::machine::event::ErrorObject;
use crate::machine::fault;
use crate::source::{Content, Node};

const NAMES: Names<'static> = Names {
    variables: &["steps", "connection", "item", "page", "response"],
    interpreter: Feature::Connections.interpreter(),
    rules: crate::expr::ValueRules::Pasted,
};

/// A value that is compiled when it is first used.
#[derive(Debug, Deserialize)]
#[serde(transparent)]
pub(super) struct Expression {
    source: Value,
    #[serde(skip)]
    compiled: OnceLock<Result<Template, ExpressionError>>,
}

impl Expression {
    /// Whether it is the constant `true`.
    pub(super) fn is_true(&self) -> bool {
        self.source == true
    }

    /// Whether it is a text without `${ }`. As a condition, it would always hold.
    pub(super) fn is_plain_text(&self) -> bool {
        self.source.as_str().is_some_and(|text| !text.contains("${"))
    }
}

/// The input and the variables of expressions.
#[derive(Default)]
pub(super) struct Data {
    pub(super) arguments: Val,
    pub(super) steps: Val,
    pub(super) connection: Val,
    pub(super) item: Val,
    pub(super) page: Val,
    pub(super) response: Val,
    pub(super) now_ms: u64,
}

impl Data {
    pub(super) fn value(&self, expression: &Expression) -> Result<Val, ErrorObject> {
        self.noting_null(expression).map(|(value, _)| value)
    }

    /// The value of an optional field, or `null`.
    pub(super) fn optional(&self, expression: Option<&Expression>) -> Result<Val, ErrorObject> {
        expression.map_or(Ok(Val::Null), |expression| self.value(expression))
    }

    /// The value of the `field`, which must be a text without a missing part.
    pub(super) fn text(&self, expression: &Expression, field: &str) -> Result<String, ErrorObject> {
        match self.noting_null(expression)? {
            (_, true) => Err(fault::expression(format!("an expression in `{field}` gives null"))),
            (Val::Str(text), _) => Ok(text.to_string()),
            (other, _) => Err(fault::expression(format!("`{field}` must give text, not {}", other.kind()))),
        }
    }

    /// The value of the `field`, which must be a list, or `null` for `None`.
    pub(super) fn list(&self, expression: &Expression, field: &str) -> Result<Option<Vec<Val>>, ErrorObject> {
        let value = self.value(expression)?;
        match value.as_items() {
            Some(items) => Ok(Some(items.to_vec())),
            None if matches!(value, Val::Null) => Ok(None),
            None => Err(fault::expression(format!("`{field}` must give a list, not {}", value.kind()))),
        }
    }

    pub(super) fn address(&self, template: &str) -> Result<String, ErrorObject> {
        let template = UriTemplate::compile(template, NAMES).map_err(fault::expression)?;
        self.with_scope(|scope| template.expand(&self.arguments, scope, NAMES.interpreter))
    }

    fn noting_null(&self, expression: &Expression) -> Result<(Val, bool), ErrorObject> {
        let compile = || Template::compile(&expression.source, NAMES, Template::compile_text);
        let compiled = expression.compiled.get_or_init(compile).as_ref();
        let template = compiled.map_err(|error| fault::expression(error.to_string()))?;
        self.with_scope(|scope| template.evaluate_noting_null(&self.arguments, scope))
    }

    fn with_scope<T>(&self, evaluate: impl FnOnce(&Scope<'_>) -> Result<T, EvaluationError>) -> Result<T, ErrorObject> {
        let variable = |name: &str| match name {
            "steps" => self.steps.clone(),
            "connection" => self.connection.clone(),
            "item" => self.item.clone(),
            "page" => self.page.clone(),
            _ => self.response.clone(),
        };
        let secret = |_: &[String]| Err("a connector has no secrets".to_owned());
        begin_event();
        evaluate(&Scope { variable: &variable, secret: &secret, now_ms: self.now_ms, has_rounded: false })
            .map_err(fault::expression)
    }
}

/// Compiles all texts in `node`.
pub(super) fn check(node: &Node) -> Result<(), ConnectorError> {
    match &node.content {
        Content::Text(text) => {
            Template::compile_text(text, NAMES).map(drop).map_err(|why| ConnectorError::at(node, why.to_string()))
        }
        Content::Array(items) => items.iter().try_for_each(check),
        Content::Object(members) => members.iter().try_for_each(|member| check(&member.value)),
        Content::Null | Content::Boolean(_) | Content::Number(_) => Ok(()),
    }
}
