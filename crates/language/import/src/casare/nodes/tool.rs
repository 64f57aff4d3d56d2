//! Builds the call of a tool from the parameters of a node.

use serde_json::{Map, Value, json};

use crate::casare::document::workflow_name;
use crate::casare::expr::Expr;

use crate::casare::node::Node;
use crate::casare::step::Step;

/// The time limit of a call if neither the node nor the file has one.
pub(super) const TIMEOUT_SECONDS: f64 = 120.0;

/// The port `error` after a call that has succeeded.
pub(super) const NO_ERROR: (&str, &str) = ("error", r#""""#);

/// The arguments for an account, each with its parameter.
pub(super) const LOGIN: [(&str, &str); 2] = [("user", "username"), ("password", "password")];

pub(super) struct Tool<'a> {
    node: &'a Node<'a>,
    name: &'static str,
    arguments: Map<String, Value>,
}

impl<'a> Tool<'a> {
    pub(super) fn new(node: &'a Node<'a>, name: &'static str) -> Self {
        Self { node, name, arguments: Map::new() }
    }

    pub(super) fn set(self, argument: &str, value: impl Into<Expr>) -> Self {
        self.field(argument, value.into().field())
    }

    /// Sets an argument to a value that is already written as a field.
    pub(super) fn field(mut self, argument: &str, value: Value) -> Self {
        self.arguments.insert(argument.to_owned(), value);
        self
    }

    pub(super) fn maybe(self, argument: &str, value: Option<Expr>) -> Self {
        value.into_iter().fold(self, |tool, value| tool.set(argument, value))
    }

    /// Sets an argument of a standard tool, which is omitted if it turns out to be `null`.
    pub(super) fn unless_null(self, argument: &str, value: Option<Expr>) -> Self {
        let omissible = |value: Expr| if value.constant().is_some() { value } else { value.pipe(". // empty") };
        self.maybe(argument, value.map(omissible))
    }

    /// Sets an argument to a text that the node must have.
    pub(super) fn need(self, argument: &str, names: &str) -> Result<Self, String> {
        let value = self.node.required(names)?.text();
        Ok(self.set(argument, value))
    }

    /// Sets an argument to a parameter, if the node has it.
    pub(super) fn pass(self, argument: &str, names: &str, convert: fn(Expr) -> Expr) -> Self {
        let value = self.node.given(names).map(convert);
        self.maybe(argument, value)
    }

    /// Passes a filter or target to a connector, which uses its default if the text turns out to be empty.
    pub(super) fn pass_selector(mut self, argument: &str, names: &str) -> Self {
        let value = self.node.given(names).map(optional_text);
        if value.as_ref().is_some_and(|text| text.constant().is_none())
            && let Value::Array(omitted) = self.arguments.entry("omitIfNull").or_insert_with(|| json!([]))
        {
            omitted.push(json!(argument));
        }
        self.maybe(argument, value)
    }

    /// Sets `user` and `password` from the parameters or [secrets](secret) of `account`.
    pub(super) fn login(mut self, account: &Node<'_>) -> Self {
        for (argument, name) in LOGIN {
            self = self.maybe(argument, secret(account, name).or_else(|| account.given(name).map(Expr::text)));
        }
        self
    }

    /// The call as a task without a time limit.
    pub(super) fn task(self) -> Value {
        json!({"call": self.name, "with": self.arguments})
    }

    /// The call with the node's `timeout` in seconds. In the programs of `ports`, `.` is the tool's result.
    pub(super) fn step(self, ports: &[(&str, &str)]) -> Step {
        let timeout = self.node.timeout("timeout", TIMEOUT_SECONDS);
        let mut task = self.task();
        task["timeout"] = timeout;
        Step::task(task).ports(ports)
    }
}

/// The secret of the robot that has the value of a parameter. `credential_name` names a secret with a member for each
/// parameter, and `{{env.NAME}}` is the secret `name`.
pub(super) fn secret(account: &Node<'_>, name: &str) -> Option<Expr> {
    if let Some(secret) = account.name("credential_name") {
        return Some(account.scope.secret(&workflow_name(&secret), Some(name)));
    }
    Some(account.scope.secret(&workflow_name(account.name(name)?.strip_prefix("env.")?), None))
}

/// A number for which 0 means that there is no limit.
pub(super) fn positive(node: &Node<'_>, names: &str) -> Option<Expr> {
    let number = node.given(names)?.integer();
    match number.constant() {
        Some(value) => (value.as_i64() > Some(0)).then_some(number),
        None => Some(number.pipe("if . > 0 then . else null end")),
    }
}

/// A list of paths or addresses, from a list or from one text.
pub(super) fn several(value: Expr) -> Expr {
    match value.constant() {
        Some(Value::Array(_)) => value,
        Some(Value::String(text)) if !text.starts_with('[') => json!([text]).into(),
        _ => value.pipe(r#"if type == "string" and . != "" and .[:1] != "[" then [.] else as_list end"#),
    }
}

/// A text that is `null` if it turns out to be empty, so that a connector uses its default.
pub(super) fn optional_text(value: Expr) -> Expr {
    let text = value.text();
    if text.constant().is_some() { text } else { text.pipe(r#"if . == "" then null end"#) }
}

/// A list of texts, from a list, its JSON, or a text with commas.
pub(super) fn comma_separated(value: Expr) -> Expr {
    value.pipe(r#"if type == "string" and .[:1] != "[" then split(",") | map(trim | select(. != "")) else as_list end"#)
}

/// Refuses a parameter that would change the result if it were ignored.
pub(super) fn refuse(node: &Node<'_>, name: &str, next_step: &str) -> Result<(), String> {
    node.given(name).map_or(Ok(()), |_| Err(format!("`{name}` is not supported; {next_step}")))
}

/// The ports of a tool that reads a table.
pub(super) fn with_table_ports(step: Step, has_header: &Expr, limit: Option<Expr>) -> Step {
    let cut = limit.map(|limit| format!(" | .[:{limit}]")).unwrap_or_default();
    let rows = Expr::jq(format!("with_rows_aside({has_header}){cut}"));
    step.port("row_count", rows.pipe("length")).port("data", rows).ports(&[("headers", ".columns")])
}
