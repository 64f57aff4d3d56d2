//! A table of tools with common state. The type of a tool's arguments gives its JSON Schema.

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Failure, FailureKind, Reply, Warning, WarningKind, with_warnings};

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

type Run<S> = Box<dyn Fn(&mut S, Value, &Call) -> Result<Reply, Failure> + Send>;

struct Tool<S> {
    name: &'static str,
    description: &'static str,
    schema: fn() -> Value,
    obstacle: fn() -> Option<String>,
    selectors: Vec<&'static str>,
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
        let run = move |state: &mut S, arguments, call: &Call| run(state, read(arguments)?, call).map(Into::into);
        self.tools.push(Tool {
            name,
            description,
            schema: schema::<A>,
            obstacle: || None,
            selectors: Vec::new(),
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

    /// These `arguments` select what the `tools` work on. A `null` in one of them causes a warning, because missing data then
    /// widens a search or selects another target. Call it after the tools were added.
    #[must_use]
    pub fn selectors(mut self, tools: &[&str], arguments: &[&'static str]) -> Self {
        for tool in self.tools.iter_mut().filter(|tool| tools.contains(&tool.name)) {
            tool.selectors.extend_from_slice(arguments);
        }
        self
    }
}

impl<S: State> Server for Toolset<S> {
    fn tools(&self) -> Vec<Description> {
        let describe = |&Tool { name, description, schema, obstacle, .. }| Description {
            name,
            description,
            input_schema: schema(),
            obstacle: obstacle(),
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

        let warnings = null_warnings(&tool.selectors, &arguments);
        let Reply { value, files } = (tool.run)(&mut self.state, arguments, call)?;
        Ok(Reply { value: with_warnings(value, warnings), files })
    }

    fn has_state(&self) -> bool {
        self.state.is_in_use()
    }
}

/// A warning for each of the `selectors` that is `null`. A refusal would break workflows of earlier releases.
fn null_warnings(selectors: &[&str], arguments: &Value) -> Vec<Warning> {
    let missing = selectors.iter().copied().filter(|&name| arguments.get(name).is_some_and(Value::is_null));
    let warning = |name: &str| {
        WarningKind::Ambiguous.warning(format!(
            "`{name}` is null and was ignored, but it selects what the call works on; give it a value, or omit it"
        ))
    };
    missing.map(warning).collect()
}

/// Reads arguments. `null` means "not given", because expressions return it for missing data.
fn read<A: DeserializeOwned>(arguments: Value) -> Result<A, Failure> {
    let mut members = match arguments {
        Value::Object(members) => members,
        Value::Null => serde_json::Map::new(),
        _ => return Err(Failure::invalid("the arguments must be an object")),
    };
    members.retain(|_, value| !value.is_null());
    serde_path_to_error::deserialize(Value::Object(members)).map_err(|error| {
        let (path, cause) = (error.path().to_string(), error.inner().to_string());
        Failure::invalid(match path.as_str() {
            // A type that reads its members itself names the argument in this form.
            "." if cause.starts_with('`') && cause.contains("`: ") => cause,
            "." => format!("wrong arguments: {cause}"),
            _ => format!("`{path}`: {cause}"),
        })
    })
}

/// The schema without references, which many clients do not resolve.
fn schema<A: JsonSchema>() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.inline_subschemas = true;
        settings.meta_schema = None;
    });
    let mut schema = settings.into_generator().into_root_schema_for::<A>();
    schema.remove("title");
    schema.remove("description");
    schema.to_value()
}
