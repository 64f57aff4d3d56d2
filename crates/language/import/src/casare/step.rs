//! The conversion of one node that has no control flow of its own: what it does, and its output ports.

use serde_json::Value;

use super::expr::Expr;
use super::node::Node;

/// A row in a table of node types: the name and its aliases, separated by spaces, and the conversion.
pub(crate) type NodeType = (&'static str, fn(&Node<'_>) -> Outcome);

/// The step, or the reason why the node's configuration is invalid.
pub(crate) type Outcome = Result<Step, String>;

/// One task.
#[derive(Clone, Debug, Default)]
pub(crate) struct Step {
    /// The task without `output` and `export`. `None`: the step only computes its ports.
    pub(super) task: Option<Value>,
    /// A jq program that returns an object of ports.
    pub(super) object: Option<String>,
    /// The names of those ports. They only decide which names are reported as unknown.
    members: Vec<String>,
    /// Whether only the job knows those names.
    is_open: bool,
    /// Further ports.
    pub(super) ports: Vec<(String, Expr)>,
    /// Members of the object that are computed only if a node reads them, each with a jq program for the object.
    pub(super) derived: Vec<(&'static str, &'static str)>,
    /// Other names of ports, each with its port.
    pub(super) aliases: Vec<(&'static str, &'static str)>,
    /// Variables, each with the port that has its new value.
    pub(super) variables: Vec<(String, &'static str)>,
    /// The seconds between retries, for a type whose `retry_interval` has a unit or a default of its own.
    pub(super) retry_delay_seconds: Option<f64>,
    /// Whether an error counts although the file ignores errors.
    pub(super) is_essential: bool,
    /// Whether a retry would repeat a finished change.
    is_once: bool,
}

impl Step {
    /// A step with one port, which a jq program computes. `error("...")` in the program fails the node.
    pub(crate) fn value(port: &str, program: impl std::fmt::Display) -> Self {
        Self::default().port(port, Expr::jq(program))
    }

    /// A step whose jq program returns an object with all ports. Name them with [`Self::members`].
    pub(crate) fn object(program: impl Into<String>) -> Self {
        Self::default().output(program)
    }

    /// A step that runs a task. In its ports, `.` is the output of the task.
    pub(crate) fn task(task: Value) -> Self {
        Self { task: Some(task), ..Self::default() }
    }

    /// Replaces the output of the task by the object of ports that a jq program makes of it.
    pub(crate) fn output(self, program: impl Into<String>) -> Self {
        Self { object: Some(program.into()), ..self }
    }

    /// Allows any name of a port. None is then reported as unknown, so use it only for foreign data.
    pub(crate) fn open(self) -> Self {
        Self { is_open: true, ..self }
    }

    /// Names ports of the object, separated by spaces.
    pub(crate) fn members(mut self, names: &str) -> Self {
        self.members.extend(names.split_whitespace().map(str::to_owned));
        self
    }

    /// Adds ports, each with a jq program.
    pub(crate) fn ports(self, ports: &[(&str, &str)]) -> Self {
        ports.iter().fold(self, |step, (name, program)| step.port(name, Expr::jq(program)))
    }

    /// Adds a port.
    pub(crate) fn port(mut self, name: &str, value: Expr) -> Self {
        self.ports.push((name.to_owned(), value));
        self
    }

    /// Computes the member `port` from the rest of the object, and only if a node reads it.
    pub(crate) fn derived(mut self, port: &'static str, program: &'static str) -> Self {
        self.derived.push((port, program));
        self
    }

    /// Lets other nodes read `port` by another name.
    pub(crate) fn alias(mut self, alias: &'static str, port: &'static str) -> Self {
        self.aliases.push((alias, port));
        self
    }

    /// Stores the value of `port` in a variable, if there is a name.
    pub(crate) fn store(mut self, variable: Option<String>, port: &'static str) -> Self {
        self.variables.extend(variable.map(|name| (name, port)));
        self
    }

    /// Sets the seconds between the node's retries.
    pub(crate) fn retry_delay(self, seconds: f64) -> Self {
        Self { retry_delay_seconds: Some(seconds), ..self }
    }

    /// Lets an error count although the file ignores errors.
    pub(crate) fn essential(self) -> Self {
        Self { is_essential: true, ..self }
    }

    /// Forbids retries, because the step makes several changes.
    pub(crate) fn once(self) -> Self {
        Self { is_once: true, ..self }
    }

    /// Whether the step calls something outside of the job, so that another attempt may succeed.
    pub(super) fn can_retry(&self) -> bool {
        self.task.as_ref().filter(|_| !self.is_once).is_some_and(|task| {
            let parts = ["/run", "/try", "/do/0/fetch"];
            parts.iter().any(|part| task.pointer(part).is_some()) || task.get("call").is_some_and(|call| call != "log")
        })
    }

    /// Whether a port can exist.
    pub(super) fn may_have(&self, port: &str) -> bool {
        self.is_open
            || ["success", "error", "page"].contains(&port)
            || self.members.iter().any(|name| name == port)
            || self.ports.iter().any(|(name, _)| name == port)
            || self.aliases.iter().any(|(alias, _)| *alias == port)
    }
}
