//! The parameters of one node, as its conversion sees them.
//!
//! A parameter comes from a connected data port, else from the configuration with its references resolved, else from the
//! default. `names` lists all spellings of a parameter, separated by spaces; the first that the file uses wins.
//! Reading a parameter counts as applying it, so read it only on the path that does.

use serde_json::{Value, json};

use super::expr::Expr;
use super::graph::Vertex;
use super::parameters::Input;
use super::scope::Scope;
use super::{python, reference, task};

/// A node that is being converted.
pub(crate) struct Node<'a> {
    /// Its place in the graph.
    pub(super) index: usize,
    pub(super) vertex: &'a Vertex,
    pub(super) scope: &'a Scope<'a>,
}

impl<'a> Node<'a> {
    pub(super) fn new(scope: &'a Scope<'a>, index: usize) -> Self {
        Self { index, vertex: &scope.graph.vertices[index], scope }
    }

    /// The node's id.
    pub(crate) fn id(&self) -> &str {
        &self.vertex.id
    }

    /// Records parameters that the workflow satisfies without their values, so that they cause no warning.
    pub(crate) fn accept(&self, names: &str) {
        self.vertex.parameters.accept(names);
    }

    /// Reads parameters that the workflow always computes, but that have an effect only if `is_applied`.
    pub(crate) fn applied_if<T>(&self, is_applied: bool, read: impl FnOnce() -> T) -> T {
        if is_applied { read() } else { self.vertex.parameters.unrecorded(read) }
    }

    /// A parameter as the configuration has it. Empty text counts only if no other spelling has a value.
    pub(crate) fn raw(&self, names: &str) -> Option<&Value> {
        self.vertex.parameters.setting(names)
    }

    /// The value at a connected data port.
    pub(crate) fn connected(&self, names: &str) -> Option<Expr> {
        names.split(' ').find_map(|name| self.port(name))
    }

    /// The value at the data port of this exact name, which may have spaces.
    pub(crate) fn port(&self, name: &str) -> Option<Expr> {
        self.vertex.parameters.input(name).map(|input| self.scope.port(input.source, &input.source_port))
    }

    /// A parameter, if the file has it.
    pub(crate) fn get(&self, names: &str) -> Option<Expr> {
        self.connected_or(names, self.configured(names))
    }

    /// A parameter as the configuration has it, with its references resolved.
    pub(crate) fn configured(&self, names: &str) -> Option<Expr> {
        self.raw(names).map(|value| self.scope.resolve(value))
    }

    /// The value at a connected data port, or `configured` if there is none or it is `null`.
    fn connected_or(&self, names: &str, configured: Option<Expr>) -> Option<Expr> {
        match (self.connected(names), configured) {
            (Some(port), Some(other)) if other != "".into() => Some(port.pipe(format!("or_else({other})"))),
            (port, configured) => port.or(configured),
        }
    }

    /// A parameter, if the file has it and it is not empty text.
    pub(crate) fn given(&self, names: &str) -> Option<Expr> {
        self.get(names).filter(|value| *value != "".into())
    }

    /// A parameter without which the node cannot run.
    pub(crate) fn required(&self, names: &str) -> Result<Expr, String> {
        self.given(names).ok_or_else(|| format!("`{}` is missing", first(names)))
    }

    /// As [`Self::required`], as text. A reference or a port that turns out to be empty fails the node.
    pub(crate) fn filled(&self, names: &str) -> Result<Expr, String> {
        let text = self.required(names)?.text();
        let check = format!(r#"if . == "" then error("`{}` is empty") end"#, first(names));
        Ok(if text.constant().is_some() { text } else { text.pipe(check) })
    }

    /// A parameter of any type.
    pub(crate) fn any(&self, names: &str, default: impl Into<Value>) -> Expr {
        self.get(names).unwrap_or_else(|| default.into().into())
    }

    /// A parameter as text.
    pub(crate) fn text(&self, names: &str, default: &str) -> Expr {
        self.any(names, default).text()
    }

    /// A parameter as a number.
    pub(crate) fn number(&self, names: &str, default: impl Into<Value>) -> Expr {
        self.given(names).map_or_else(|| default.into().into(), Expr::number)
    }

    /// A parameter as a whole number.
    pub(crate) fn integer(&self, names: &str, default: i64) -> Expr {
        self.given(names).map_or_else(|| default.into(), Expr::integer)
    }

    /// A parameter as a boolean.
    pub(crate) fn flag(&self, names: &str, default: bool) -> Expr {
        self.given(names).map_or_else(|| default.into(), Expr::flag)
    }

    /// As [`Self::given`], but in a text that is JSON, the values of references are escaped.
    pub(crate) fn json(&self, names: &str) -> Option<Expr> {
        let escaped = self.raw(names).and_then(Value::as_str).and_then(|text| reference::json_text(text, self.scope));
        self.connected_or(names, escaped.or_else(|| self.configured(names))).filter(|value| *value != "".into())
    }

    /// A parameter as a condition. Text in the configuration is an expression as in Python.
    pub(crate) fn condition(&self, names: &str) -> Result<Expr, String> {
        match (self.connected(names), self.raw(names)) {
            (None, Some(Value::String(text))) if !text.trim().is_empty() => python::condition(text, self.scope),
            _ => Ok(self.required(names)?.flag()),
        }
    }

    /// A parameter as an array, empty by default.
    pub(crate) fn list(&self, names: &str) -> Expr {
        self.json(names).map_or_else(|| json!([]).into(), Expr::list)
    }

    /// A parameter as an object, empty by default.
    pub(crate) fn dict(&self, names: &str) -> Expr {
        self.json(names).map_or_else(|| json!({}).into(), Expr::dict)
    }

    /// A parameter that selects the behavior, in lower case. It must be a constant.
    pub(crate) fn choice(&self, names: &str, default: &str) -> Result<String, String> {
        let value = self.given(names).unwrap_or_else(|| default.into()).text();
        let text = value.constant().and_then(Value::as_str).ok_or_else(|| not_constant(names))?;
        Ok(text.trim().to_lowercase())
    }

    /// A boolean that selects the behavior. It must be a constant.
    pub(crate) fn is_set(&self, names: &str, default: bool) -> Result<bool, String> {
        self.flag(names, default).constant().and_then(Value::as_bool).ok_or_else(|| not_constant(names))
    }

    /// A number that selects the behavior. It must be a constant.
    pub(crate) fn amount(&self, names: &str, default: f64) -> Result<f64, String> {
        let amount = self.number(names, default).constant().and_then(Value::as_f64).filter(|amount| *amount >= 0.0);
        amount.ok_or_else(|| format!("`{}` must be a constant number of at least 0", first(names)))
    }

    /// A constant number of seconds, from the parameter `seconds` or else from the parameter `milliseconds`.
    pub(crate) fn seconds(&self, seconds: &str, milliseconds: &str, default: f64) -> Result<f64, String> {
        match self.vertex.parameters.has(seconds) {
            true => self.amount(seconds, default),
            false => Ok(self.amount(milliseconds, default * 1000.0)? / 1000.0),
        }
    }

    /// A parameter that names a variable, with or without `{{ }}`.
    pub(crate) fn name(&self, names: &str) -> Option<String> {
        names.split(' ').find_map(|name| self.vertex.parameters.peek_text(name))?;
        let name = self.raw(names)?.as_str()?.trim().trim_start_matches("{{").trim_end_matches("}}").trim();
        (!name.is_empty()).then(|| name.to_owned())
    }

    /// The value of a variable or of a path in it; `null` if it is not set.
    pub(crate) fn variable(&self, name: &str) -> Expr {
        self.scope.variable(name)
    }

    /// The `timeout` of the node's task: from a parameter in seconds, else from the file's settings, else the default.
    pub(crate) fn timeout(&self, names: &str, default_seconds: f64) -> Value {
        let own = self.given(names).map(Expr::number).filter(|seconds| *seconds != 0.into());
        let seconds = own.unwrap_or_else(|| self.scope.settings.timeout_seconds.unwrap_or(default_seconds).into());
        json!({"after": task::duration(&seconds)})
    }

    /// The node's own number of retries, if it has any, and the seconds between them.
    pub(super) fn retries(&self) -> Result<(Option<u64>, f64), String> {
        let count = self.amount("retry_count", 0.0)? as u64;
        let delay_seconds = self.seconds("retry_delay", "retry_interval", 1.0)?;
        Ok(((count > 0).then_some(count), delay_seconds))
    }

    /// A text for the log or for an error, without the values of sensitive variables.
    pub(crate) fn masked(&self, text: Expr) -> Expr {
        let mask = if text.constant().is_some() { None } else { self.scope.mask() };
        mask.map_or(text.clone(), |mask| text.pipe(mask))
    }

    /// Refuses a file that uses one of these ports or members of a port, which the original has and Fleet cannot give.
    pub(crate) fn lacks(&self, names: &str) -> Result<(), String> {
        names.split(' ').try_for_each(|name| self.refuse_readers(name, name))
    }

    /// The same for a port with a common name.
    pub(crate) fn lacks_port(&self, name: &str) -> Result<(), String> {
        self.refuse_readers(name, &format!("{}.{name}", self.id()))
    }

    fn refuse_readers(&self, name: &str, reference: &str) -> Result<(), String> {
        let is_port = |input: &Input| input.source == self.index && input.source_port == name;
        let reads = |other: &&Vertex| {
            other.parameters.mentions(reference) || other.parameters.peek_inputs().iter().any(is_port)
        };
        let mut others = self.scope.graph.vertices.iter().filter(|other| other.id != self.id() && !other.is_disabled);
        others.find(reads).map_or(Ok(()), |reader| {
            Err(format!("Fleet cannot give its `{name}`; change the node `{}`, which uses it", reader.id))
        })
    }

    /// Reports what the user must do or know before the file runs.
    pub(crate) fn warn(&self, message: impl std::fmt::Display) {
        self.scope.warn(message.to_string());
    }
}

fn first(names: &str) -> &str {
    names.split(' ').next().unwrap_or_default()
}

fn not_constant(names: &str) -> String {
    format!("`{}` must be a constant, not a reference or a connection", first(names))
}
