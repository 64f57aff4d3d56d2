//! JSON Schemas for data. References to other documents are refused, so nothing is fetched.
//!
//! A schema in another file is read by an effect before the workflow's first task and stored in the journal, so every
//! run of a task uses the same schema.

use std::fmt;
use std::sync::Arc;

use fleet_core::text::cut;
use jsonschema::Validator;
use jsonschema::error::ValidationErrorKind;
use serde_json::Value;

use super::command::{Command, EffectPath, OnLost};
use super::effect::{Effect, ResourcePart, ResourceRequest};
use super::event::{ErrorObject, Outcome};
use super::foreign::check_length;
use super::plan::{CompiledWorkflow, Shape};
use super::state::{Purpose, WORKFLOW};
use super::{Machine, fault};
use crate::expr::Val;
use crate::openapi::source::Source;

/// The prefix of the paths of effects that read schemas.
const PATH: &str = "/schemas/";

/// Maximum number of problems in one message.
const LISTED_MAX: usize = 3;
/// Maximum number of problems that a form shows.
const IN_FORM_MAX: usize = 500;
/// Maximum length of the message about one problem.
const MESSAGE_BYTES_MAX: usize = 300;

/// The schema that data must match.
#[derive(Debug)]
pub(super) enum Fit {
    /// Defined in the workflow.
    Own(Schema),
    /// In another file, by its index among these schemas.
    Outside(usize),
}

/// A compiled schema.
pub(crate) struct Schema(Box<Validator>);

impl fmt::Debug for Schema {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Schema")
    }
}

impl Schema {
    pub(crate) fn compile(document: &Value) -> Result<Self, String> {
        Self::of(jsonschema::options().offline().build(document))
    }

    /// A schema that also checks formats such as `email`, whatever its draft says. People make such mistakes in forms.
    pub(crate) fn compile_form(document: &Value) -> Result<Self, String> {
        Self::of(jsonschema::options().offline().should_validate_formats(true).build(document))
    }

    fn of(built: Result<Validator, jsonschema::ValidationError<'_>>) -> Result<Self, String> {
        built.map(|validator| Self(Box::new(validator))).map_err(|error| {
            format!("the schema is not valid: {}", cut(&error.masked().to_string(), MESSAGE_BYTES_MAX))
        })
    }

    /// The pointer of each wrong part of `value`, with a sentence for people. A missing member has none.
    pub(crate) fn problems(&self, value: &Value) -> Vec<(String, Option<String>)> {
        let described = self.0.iter_errors(value).take(IN_FORM_MAX).map(|error| {
            let place = error.instance_path().to_string();
            let sentence = match error.kind() {
                ValidationErrorKind::Required { property } => {
                    return (crate::source::pointer_join(&place, property.as_str().unwrap_or_default()), None);
                }
                ValidationErrorKind::Format { format } => format!("This is not a valid {format}."),
                ValidationErrorKind::Constant { expected_value } if **expected_value == true => {
                    "Please confirm this.".to_owned()
                }
                _ => format!("{}.", cut(&error.masked_with("This").to_string(), MESSAGE_BYTES_MAX)),
            };
            (place, Some(sentence))
        });
        described.collect()
    }

    /// Checks a value and describes the first problems.
    pub(crate) fn check(&self, value: &Val) -> Result<(), String> {
        let value = value.to_json();
        if self.0.is_valid(&value) {
            return Ok(());
        }
        let described = self.0.iter_errors(&value).take(LISTED_MAX).map(|error| {
            let place = error.instance_path().to_string();
            let place = if place.is_empty() { "/" } else { &place };
            format!("{} at {place}", cut(&error.masked().to_string(), MESSAGE_BYTES_MAX))
        });
        Err(described.collect::<Vec<_>>().join("; "))
    }
}

/// Reads the schema in `file` and returns it for the journal.
///
/// # Errors
/// The problem of the schema.
pub(super) fn read(file: &[u8]) -> Result<Value, String> {
    let document = Source::read(file)?.into_value();
    check_length(&document)?;
    Schema::compile(&document).map(|_| document)
}

impl CompiledWorkflow {
    /// Whether the workflow itself defines a schema for its input. Only a job reads a schema in another file.
    pub fn has_input_schema(&self) -> bool {
        matches!(self.input.schema, Some(Fit::Own(_)))
    }

    /// Why `input` does not match that schema, if so.
    pub fn input_problem(&self, input: &Value) -> Option<String> {
        let Some(Fit::Own(schema)) = &self.input.schema else { return None };
        schema.check(&Val::from(input)).err()
    }
}

impl Machine {
    /// Returns an error if a value does not match the schema of its shape. `what` is the name of the value in the
    /// message.
    pub(super) fn check_fit(&self, what: &str, shape: &Shape, value: &Val) -> Result<(), ErrorObject> {
        let found = match &shape.schema {
            None => return Ok(()),
            Some(Fit::Own(schema)) => Some(schema),
            Some(Fit::Outside(place)) => self.schemas.get(place).map(AsRef::as_ref),
        };
        let fits = found.ok_or_else(|| "its schema was not read".to_owned()).and_then(|schema| schema.check(value));
        fits.map_err(|why| fault::validation(format!("the {what} does not fit: {why}")))
    }

    /// Requests the schemas in other files.
    pub(super) fn request_schemas(&mut self) -> Result<(), ErrorObject> {
        let workflow = Arc::clone(&self.workflow);
        for (place, endpoint) in workflow.schemas.iter().enumerate() {
            let effect = self.make_effect(|machine| {
                let (uri, authentication) = machine.evaluate_endpoint(WORKFLOW, endpoint)?;
                Ok(Effect::Resource(ResourceRequest { uri: uri.into(), authentication, part: ResourcePart::Schema }))
            })?;
            self.check_hosts(WORKFLOW, &effect)?;
            let path = EffectPath(format!("{PATH}{place}"));
            let (on_lost, task) = (OnLost::Retry, String::new());
            let command = Command::Start { path: path.clone(), task, effect, on_lost, deadline_ms: None };
            self.issue(None, Purpose::Resource, path, command);
        }
        Ok(())
    }

    /// Stores a schema that was read. After the last one, the workflow starts.
    pub(super) fn schema_read(&mut self, path: &EffectPath, outcome: &Outcome) -> Result<(), ErrorObject> {
        let document = match outcome {
            Outcome::Ok(document) => document,
            Outcome::Err(error) => return Err(error.clone()),
        };
        let place = path.0.strip_prefix(PATH).and_then(|place| place.parse().ok());
        let place = place.ok_or_else(|| fault::runtime("a schema that nobody asked for"))?;
        self.state.schemas.insert(place, document.clone());
        self.compile_schemas()?;
        if self.schemas.len() == self.workflow.schemas.len() { self.enter_workflow() } else { Ok(()) }
    }

    /// Compiles the schemas that were read.
    pub(super) fn compile_schemas(&mut self) -> Result<(), ErrorObject> {
        for (place, document) in &self.state.schemas {
            if !self.schemas.contains_key(place) {
                let schema = Schema::compile(document).map_err(fault::configuration)?;
                self.schemas.insert(*place, Arc::new(schema));
            }
        }
        Ok(())
    }
}
