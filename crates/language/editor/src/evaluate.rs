//! Evaluates one expression, with the functions and limits of the interpreter.

use fleet_workflow::expr::{self, Names, Scope, Template, Val, ValueRules};
use serde_json::{Map, Value};

use crate::Error;

/// Evaluates a bare expression, or a text with `${ }`, on `input`. The names in `variables` have no `$`.
pub fn evaluate(text: &str, input: &Value, variables: &Map<String, Value>, now_ms: u64) -> Result<Value, Error> {
    let names: Vec<&str> = variables.keys().map(String::as_str).collect();
    let compile = if text.contains("${") { Template::compile_text } else { Template::compile_expression };
    let template = compile(text, Names { rules: ValueRules::Strict, ..names.as_slice().into() }).map_err(Error::new)?;
    let scope = Scope {
        variable: &|name| variables.get(name).map(Val::from).unwrap_or_default(),
        secret: &|_| Err("only robots can read secrets".to_owned()),
        now_ms,
        has_rounded: false,
    };
    expr::begin_event();
    template.evaluate(&Val::from(input), &scope).map(|value| value.to_json()).map_err(Error::new)
}
