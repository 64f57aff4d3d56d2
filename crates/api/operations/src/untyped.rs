//! An operation with JSON as its input and output, for REST, MCP and playbooks.

use std::ops::Deref;

use fleet_core::{Error, ErrorKind};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::calls::Calls;
use crate::declaration::{Declaration, Operation};
use crate::input::check_names;

/// The parameter that selects another site.
const SITE: &str = "site";

/// Returns the output as JSON text.
type Run = dyn Fn(Calls, Value) -> BoxFuture<'static, Result<String, Error>> + Send + Sync;

/// An [`Operation`] without its types.
pub struct AnyOperation {
    declaration: Declaration,
    /// The JSON Schema of the input, without references.
    pub input: Value,
    /// Returns the JSON Schema of the output.
    pub output: fn(&mut SchemaGenerator) -> Schema,
    run: Box<Run>,
}

impl<Input, Output> From<Operation<Input, Output>> for AnyOperation
where
    Input: DeserializeOwned + JsonSchema + 'static,
    Output: Serialize + JsonSchema + 'static,
{
    fn from(Operation { declaration, run }: Operation<Input, Output>) -> Self {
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
        if declaration.is_for_sites() {
            let description = match declaration.is_at_all_sites {
                true => "The only site to call. The default is all sites.",
                false => "Site that handles the request. The default is the site of the called node.",
            };
            input["properties"][SITE] = json!({ "type": "string", "description": description });
        }
        Self { declaration, input, output: SchemaGenerator::subschema_for::<Output>, run: Box::new(run) }
    }
}

impl Deref for AnyOperation {
    type Target = Declaration;

    fn deref(&self) -> &Declaration {
        &self.declaration
    }
}

impl AnyOperation {
    /// The operation called `name`.
    ///
    /// # Errors
    /// `Internal` if there is none.
    pub fn named(name: &str) -> Result<&'static Self, Error> {
        let found = crate::all().iter().find(|operation| operation.name == name);
        found.ok_or_else(|| Error::new(ErrorKind::Internal, format!("operation `{name}` does not exist")))
    }

    /// Runs the operation for a caller that was admitted. Returns the output as JSON text.
    ///
    /// # Errors
    /// `InvalidInput` if `input` does not fit, and the errors of the services.
    pub async fn run(&self, calls: Calls, mut input: Map<String, Value>) -> Result<String, Error> {
        let calls = self.select_site(calls, &mut input)?;
        let reword = calls.rewording();
        (self.run)(calls, Value::Object(input)).await.map_err(reword)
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
}

impl Declaration {
    /// `calls` for the site that `input` selects. That member is removed from `input`.
    fn select_site(&self, calls: Calls, input: &mut Map<String, Value>) -> Result<Calls, Error> {
        match self.is_for_sites().then(|| input.remove(SITE)).flatten() {
            None | Some(Value::Null) => Ok(calls),
            Some(Value::String(site)) => calls.at_site(&site),
            Some(_) => Err(Error::new(ErrorKind::InvalidInput, "site: it must be a string")),
        }
    }
}

impl<Input: DeserializeOwned, Output: 'static> Operation<Input, Output> {
    /// Runs it with an input that a person has entered into a form, with the checks of a request to its path.
    ///
    /// # Errors
    /// Those of that request.
    pub async fn call_with_json(&self, calls: Calls, mut input: Map<String, Value>) -> Result<Output, Error> {
        // `call` checks this too, but a caller without permission must not get errors about the input.
        calls.admit(self.method)?;
        check_names(&AnyOperation::named(self.name)?.input, &input)?;
        let calls = self.select_site(calls, &mut input)?;
        let running = self.call(calls, parse(Value::Object(input))?);
        running.await
    }
}

/// The schema of an input, complete in itself, so that the types of parameters can be looked up.
pub fn schema<Input: JsonSchema>() -> Value {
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
pub fn parse<Input: DeserializeOwned>(input: Value) -> Result<Input, Error> {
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
