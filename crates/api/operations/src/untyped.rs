//! An operation of the HTTP API, and how it runs.

use std::future::Future;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::{Method, Remote};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::calls::Calls;
use crate::input::check_names;

/// The parameter that selects another site.
const SITE: &str = "site";

/// The beginnings of the names of operations that no command of `fleetctl` has.
const WITHOUT_COMMAND: &[&str] = &["login", "logout", "lease", "job wait", "job change", "job preview", "announcement"];

/// The HTTP method of an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verb {
    /// Reads.
    Get,
    /// Creates or controls.
    Post,
    /// Creates or replaces.
    Put,
    /// Changes what the body names.
    Patch,
    /// Deletes.
    Delete,
}

/// Returns the output as JSON text.
type Run = dyn Fn(Calls, Value) -> BoxFuture<'static, Result<String, Error>> + Send + Sync;

/// An operation.
pub struct Operation {
    /// The name; also that of the command of `fleetctl` that does the same.
    pub name: &'static str,
    /// The main RPC. Its rules say who may call it.
    pub(crate) method: Method,
    /// The HTTP method.
    pub(crate) verb: Verb,
    /// The path below the prefix, with names in braces.
    pub path: &'static str,
    /// One sentence for the documentation.
    pub(crate) summary: &'static str,
    /// The JSON Schema of the input, without references.
    pub input: Value,
    /// Returns the JSON Schema of the output.
    pub(crate) output: fn(&mut SchemaGenerator) -> Schema,
    run: Box<Run>,
}

impl Operation {
    /// An operation that runs `run`.
    pub(crate) fn new<Input, Output, Running>(
        name: &'static str,
        method: Method,
        (verb, path): (Verb, &'static str),
        summary: &'static str,
        run: fn(Calls, Input) -> Running,
    ) -> Self
    where
        Input: DeserializeOwned + JsonSchema + 'static,
        Output: Serialize + JsonSchema + 'static,
        Running: Future<Output = Result<Output, Error>> + Send + 'static,
    {
        let run = move |calls: Calls, input: Value| {
            let running = parse::<Input>(input).map(|input| run(calls, input));
            async move {
                let output = running?.await?;
                serde_json::to_string(&output)
                    .map_err(|source| Error::new(ErrorKind::Internal, "write JSON").with_source(source))
            }
            .boxed()
        };
        let mut input = schema::<Input>();
        if method.rules().remote == Remote::Allowed {
            let description = "Site that handles the request. The default is the site of the called node.";
            input["properties"][SITE] = json!({ "type": "string", "description": description });
        }
        Self {
            name,
            method,
            verb,
            path,
            summary,
            input,
            output: SchemaGenerator::subschema_for::<Output>,
            run: Box::new(run),
        }
    }

    /// Runs the operation for one caller. Returns the output as JSON text.
    ///
    /// # Errors
    /// `InvalidInput` if `input` does not fit, and the errors of the services.
    pub(crate) async fn run(&self, calls: Calls, mut input: Map<String, Value>) -> Result<String, Error> {
        let calls = match self.is_for_sites().then(|| input.remove(SITE)).flatten() {
            None | Some(Value::Null) => calls,
            Some(Value::String(site)) => calls.at_site(&site)?,
            Some(_) => return Err(Error::new(ErrorKind::InvalidInput, "site: it must be a string")),
        };
        (self.run)(calls, Value::Object(input)).await
    }

    /// The operation called `name`.
    ///
    /// # Errors
    /// `Internal` if there is none.
    pub fn named(name: &str) -> Result<&'static Self, Error> {
        let found = crate::operations::all().iter().find(|operation| operation.name == name);
        found.ok_or_else(|| Error::new(ErrorKind::Internal, format!("operation `{name}` does not exist")))
    }

    /// Whether another site can run it.
    pub fn is_for_sites(&self) -> bool {
        self.method.rules().remote == Remote::Allowed
    }

    /// Whether the caller of `calls` may run it.
    ///
    /// # Errors
    /// `Unauthenticated` or `PermissionDenied`.
    pub fn check(&self, calls: &Calls) -> Result<(), Error> {
        calls.check(self.method)
    }

    /// Runs it for code in this process, with the checks of a request to its path.
    ///
    /// # Errors
    /// Those of that request.
    pub async fn call(&self, calls: Calls, input: Map<String, Value>) -> Result<Value, Error> {
        calls.admit(self.method)?;
        check_names(&self.input, &input)?;
        serde_json::from_str(&self.run(calls, input).await?)
            .map_err(|source| Error::new(ErrorKind::Internal, "read JSON").with_source(source))
    }

    /// The command that does the same, if there is one.
    pub fn command(&self) -> Option<String> {
        (!WITHOUT_COMMAND.iter().any(|start| self.name.starts_with(start))).then(|| format!("fleetctl {}", self.name))
    }

    /// The name as one word, for programs.
    pub(crate) fn id(&self) -> String {
        self.name.replace([' ', '-'], "_")
    }
}

/// The schema of an input, complete in itself, so that the types of parameters can be looked up.
pub(crate) fn schema<Input: JsonSchema>() -> Value {
    let settings = SchemaSettings::draft2020_12().with(|settings| {
        settings.meta_schema = None;
        settings.inline_subschemas = true;
    });
    let mut schema = settings.into_generator().into_root_schema_for::<Input>();
    schema.remove("title");
    schema.into()
}

/// The input as its type.
///
/// # Errors
/// `InvalidInput` with the name of the wrong parameter.
pub(crate) fn parse<Input: DeserializeOwned>(input: Value) -> Result<Input, Error> {
    let (path, reason) = match read::<Input>(&input) {
        Ok(input) => return Ok(input),
        Err(wrong) => wrong,
    };
    // Groups of parameters hide the place. It is the parameter without which the input has no such error.
    let is_cause = |name: &&String| {
        let mut others = input.clone();
        others.as_object_mut().and_then(|others| others.remove(*name));
        read::<Input>(&others).err().is_none_or(|(_, other)| other != reason && !other.starts_with("missing field"))
    };
    let place = match path.as_str() {
        "." => input.as_object().into_iter().flat_map(Map::keys).find(is_cause).cloned(),
        _ => Some(path),
    };
    let place = place.map(|place| format!("{place}: ")).unwrap_or_default();
    Err(Error::new(ErrorKind::InvalidInput, format!("{place}{reason}")))
}

/// The input, or the place and the reason of the first error.
fn read<Input: DeserializeOwned>(input: &Value) -> Result<Input, (String, String)> {
    serde_path_to_error::deserialize(input).map_err(|error| (error.path().to_string(), error.inner().to_string()))
}
