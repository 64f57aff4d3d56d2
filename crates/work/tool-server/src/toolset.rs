//! A table of tools with common state. The type of a tool's arguments gives its JSON Schema.

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::arguments::{read, schema};
use crate::{Failure, FailureKind, Reply};

/// Data about a call, in addition to its arguments.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Call {
    /// The same for all runs of one task, if the client sends it.
    pub idempotency_key: Option<String>,
}

/// A tool as `tools/list` returns it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Description {
    /// Its name.
    pub name: &'static str,
    /// What it does and returns.
    pub description: &'static str,
    /// The JSON Schema of its arguments.
    pub input_schema: Value,
    /// Why this machine cannot run it, if so. Clients are not offered such a tool.
    #[serde(skip)]
    pub obstacle: Option<String>,
}

/// The data that the tools of one session share.
pub trait State: Send + 'static {
    /// Whether later calls depend on it, as on an open page or transaction. If not, a robot may replace the server.
    fn is_in_use(&self) -> bool {
        false
    }
}

impl State for () {}

/// One session of a tool server. Dropping it releases everything that its tools have opened.
pub trait Server: Send {
    /// Its tools, including those that this machine cannot run.
    fn tools(&self) -> Vec<Description>;

    /// Runs a tool.
    ///
    /// # Errors
    /// If there is no such tool, the arguments do not fit its schema, or it fails.
    fn call(&mut self, tool: &str, arguments: Value, call: &Call) -> Result<Reply, Failure>;

    /// See [`State::is_in_use`].
    fn has_state(&self) -> bool;
}

type Run<S> = Box<dyn Fn(&mut S, Value, &[&str], &Call) -> Result<Reply, Failure> + Send>;

struct Tool<S> {
    name: &'static str,
    description: &'static str,
    schema: fn(&[&str]) -> Value,
    obstacle: fn() -> Option<String>,
    nullable: Vec<&'static str>,
    run: Run<S>,
}

/// A server that consists of functions.
pub struct Toolset<S> {
    state: S,
    tools: Vec<Tool<S>>,
}

impl<S: State> Toolset<S> {
    /// A server without tools.
    pub fn new(state: S) -> Self {
        Self { state, tools: Vec::new() }
    }

    /// Adds a tool.
    #[must_use]
    pub fn tool<A: DeserializeOwned + JsonSchema, R: Into<Reply>>(
        mut self,
        name: &'static str,
        description: &'static str,
        run: impl Fn(&mut S, A, &Call) -> Result<R, Failure> + Send + 'static,
    ) -> Self {
        let run = move |state: &mut S, arguments, nullable: &[&str], call: &Call| {
            run(state, read(arguments, nullable)?, call).map(Into::into)
        };
        self.tools.push(Tool {
            name,
            description,
            schema: schema::<A>,
            obstacle: || None,
            nullable: Vec::new(),
            run: Box::new(run),
        });
        self
    }

    /// The tool that was added last works only while `obstacle` finds nothing, such as a missing program.
    #[must_use]
    pub fn needs(mut self, obstacle: fn() -> Option<String>) -> Self {
        if let Some(tool) = self.tools.last_mut() {
            tool.obstacle = obstacle;
        }
        self
    }

    /// These `arguments` of the `tools` may be `null`, which means "none". Call it after the tools were added.
    #[must_use]
    pub fn nullable(mut self, tools: &[&str], arguments: &[&'static str]) -> Self {
        for tool in self.tools.iter_mut().filter(|tool| tools.contains(&tool.name)) {
            tool.nullable.extend_from_slice(arguments);
        }
        self
    }
}

impl<S: State> Server for Toolset<S> {
    fn tools(&self) -> Vec<Description> {
        let describe = |tool: &Tool<S>| Description {
            name: tool.name,
            description: tool.description,
            input_schema: (tool.schema)(&tool.nullable),
            obstacle: (tool.obstacle)(),
        };
        self.tools.iter().map(describe).collect()
    }

    fn call(&mut self, name: &str, arguments: Value, call: &Call) -> Result<Reply, Failure> {
        let Some(tool) = self.tools.iter().find(|tool| tool.name == name) else {
            let names: Vec<_> = self.tools.iter().map(|tool| tool.name).collect();
            let message = format!("there is no tool `{name}`; use one of {}", names.join(", "));
            return Err(Failure::new(FailureKind::Invalid, message));
        };
        if let Some(reason) = (tool.obstacle)() {
            return Err(Failure::new(FailureKind::Failed, format!("`{name}` is not available here: {reason}")));
        }

        (tool.run)(&mut self.state, arguments, &tool.nullable, call)
    }

    fn has_state(&self) -> bool {
        self.state.is_in_use()
    }
}
