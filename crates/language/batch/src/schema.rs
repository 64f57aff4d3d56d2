//! Applies the input schema of a workflow to items.
//!
//! The validator itself directs the conversion of a row: a cell changes only if the schema rejects it as it is, and the
//! error names the types that would fit. So references, unions and conditions need no second interpretation here, and text
//! stays text wherever text is allowed.

use fleet_core::text::cut;
use fleet_workflow::dsl::resource::SchemaContent;
use jsonschema::error::{TypeKind, ValidationErrorKind as Kind};
use jsonschema::{Draft, JsonType, JsonTypeSet, ValidationError, Validator};
use serde_json::{Map, Value};

use crate::entry::shown;
use crate::rows::Row;
use crate::{Options, Problem, cell, date};

/// Longest message of the validator, bytes.
const MESSAGE_BYTES_MAX: usize = 300;

/// The schema of a workflow's input.
#[derive(Debug)]
pub struct Schema {
    validator: Validator,
    /// The same, but it also checks dates. From draft 2019-09 on, a job checks no formats.
    of_rows: Validator,
    /// Whether the type of one field may depend on the value of another.
    has_conditions: bool,
}

/// Why the schema of a workflow is unknown.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SchemaError {
    /// This is the first problem of the workflow.
    #[error("the workflow is not valid: {0}")]
    InvalidWorkflow(String),
    /// The workflow only refers to it.
    #[error("it is in another file, which only a job reads")]
    InOtherFile,
    /// The schema has this mistake.
    #[error("it is not valid: {0}")]
    Invalid(String),
}

/// The message, for callers that only show it.
impl From<SchemaError> for String {
    fn from(error: SchemaError) -> Self {
        error.to_string()
    }
}

/// The warning for data whose schema is unknown for this `reason`.
pub fn unchecked(reason: &str) -> String {
    format!("the items are neither converted nor checked by the workflow's input schema: {reason}")
}

impl Schema {
    /// The input schema of the workflow in `file`; `None` if it has none.
    ///
    /// # Errors
    /// The reason for [`unchecked`].
    pub fn of_workflow(file: &[u8]) -> Result<Option<Self>, SchemaError> {
        Self::document_in(file)?.map(Self::of_document).transpose()
    }

    /// The same schema as JSON.
    ///
    /// # Errors
    /// The reason for [`unchecked`].
    pub fn document_in(file: &[u8]) -> Result<Option<Value>, SchemaError> {
        let parsed = fleet_import::parse_without_advice(file).map_err(|problems| {
            SchemaError::InvalidWorkflow(problems.into_iter().next().map(|problem| problem.message).unwrap_or_default())
        })?;
        match parsed.workflow.input.and_then(|input| input.schema).map(|schema| schema.content) {
            None => Ok(None),
            Some(SchemaContent::Resource(_)) => Err(SchemaError::InOtherFile),
            Some(SchemaContent::Document(document)) => Ok(Some(document)),
        }
    }

    /// The schema that the JSON Schema `document` describes.
    ///
    /// # Errors
    /// The reason for [`unchecked`].
    pub fn of_document(document: Value) -> Result<Self, SchemaError> {
        Self::compile(document).map_err(|error| SchemaError::Invalid(error.masked().to_string()))
    }

    fn compile(mut document: Value) -> Result<Self, ValidationError<'static>> {
        let validator = jsonschema::options().offline().build(&document)?;
        let has_conditions = has_conditions(&document);
        if matches!(validator.draft(), Draft::Draft4 | Draft::Draft6 | Draft::Draft7) {
            return Ok(Self { of_rows: validator.clone(), validator, has_conditions });
        }

        keep_only_dates(&mut document);
        let with_dates =
            jsonschema::options().offline().should_validate_formats(true).with_format("date", date::is_final);
        Ok(Self { validator, of_rows: with_dates.build(&document)?, has_conditions })
    }

    /// The violations of `input`.
    pub(crate) fn problems(&self, input: &Value) -> Vec<Problem> {
        self.validator.iter_errors(input).map(|error| describe(&error)).collect()
    }

    /// The valid input for `row`, or its violations.
    pub(crate) fn convert(&self, row: &Row, options: &Options) -> Result<Value, Vec<Problem>> {
        let mut input = Value::Object(row.cells.clone());
        let mut problems = self.settle(&mut input, row, options);
        // Each round corrects at least one link in a chain of conditions.
        for _ in 0..row.cells.len() {
            if !self.has_conditions || !self.revise(&mut input, row, options) {
                break;
            }
            problems = self.settle(&mut input, row, options);
        }
        if !problems.is_empty() {
            return Err(problems);
        }
        let field = |column: &String| Some((column.clone(), input.get_mut(column)?.take()));
        Ok(Value::Object(row.cells.keys().filter_map(field).collect::<Map<_, _>>()))
    }

    /// Converts the cells that the schema rejects, and returns the remaining violations.
    fn settle(&self, input: &mut Value, row: &Row, options: &Options) -> Vec<Problem> {
        // A converted cell can make a condition of the schema apply. Each cell changes at most once, so this ends.
        loop {
            let Findings { changes, problems } = self.findings(input, row, options);
            if changes.is_empty() {
                return problems;
            }
            for (column, value) in changes {
                set(input, &column, value);
            }
        }
    }

    /// Converts each changed cell anew, because a condition may have chosen its branch while its own field was still text.
    /// Returns whether a result differs.
    fn revise(&self, input: &mut Value, row: &Row, options: &Options) -> bool {
        let before = input.clone();
        for (column, cell) in row.cells.iter().filter(|(column, cell)| before.get(column.as_str()) != Some(*cell)) {
            set(input, column, Some(cell.clone()));
            let changes = self.findings(input, row, options).changes;
            if let Some((_, value)) = changes.into_iter().rfind(|(changed, _)| changed == column) {
                set(input, column, value);
            }
        }
        *input != before
    }

    fn findings(&self, input: &Value, row: &Row, options: &Options) -> Findings {
        Findings::of(&self.of_rows.iter_errors(input).collect::<Vec<_>>(), row, options)
    }
}

/// Removes the other formats from `schema`.
fn keep_only_dates(schema: &mut Value) {
    match schema {
        Value::Object(members) => {
            members.retain(|key, value| key != "format" || value.as_str().is_none_or(|format| format == "date"));
            let inner = members.iter_mut().filter(|(key, _)| !["const", "enum"].contains(&key.as_str()));
            inner.for_each(|(_, value)| keep_only_dates(value));
        }
        Value::Array(elements) => elements.iter_mut().for_each(keep_only_dates),
        _ => {}
    }
}

fn has_conditions(schema: &Value) -> bool {
    match schema {
        Value::Object(members) => members.contains_key("if") || members.values().any(has_conditions),
        Value::Array(elements) => elements.iter().any(has_conditions),
        _ => false,
    }
}

/// Changes a field of `input`. `None` omits it.
fn set(input: &mut Value, column: &str, value: Option<Value>) {
    if let Some(fields) = input.as_object_mut() {
        match value {
            Some(value) => fields.insert(column.to_owned(), value),
            None => fields.shift_remove(column),
        };
    }
}

/// What the errors of a row call for.
#[derive(Default)]
struct Findings {
    /// Columns with their new values. `None` omits the field.
    changes: Vec<(String, Option<Value>)>,
    problems: Vec<Problem>,
}

impl Findings {
    fn of(errors: &[ValidationError<'_>], row: &Row, options: &Options) -> Self {
        let mut findings = Self::default();
        for error in errors {
            match (path(error).as_slice(), error.kind()) {
                ([], Kind::AnyOf { context } | Kind::OneOfNotValid { context }) => {
                    let branches = context.iter().map(|errors| Self::of(errors, row, options));
                    match branches.min_by_key(|branch| (branch.problems.len(), branch.changes.len())) {
                        Some(closest) if !closest.changes.is_empty() || !closest.problems.is_empty() => {
                            findings.changes.extend(closest.changes);
                            findings.problems.extend(closest.problems);
                        }
                        _ => findings.problems.push(describe(error)),
                    }
                }
                ([], Kind::Required { property: Value::String(column) }) if row.cells.contains_key(column) => {
                    findings.problems.push(Problem::of_field(column, "it is empty, but the workflow requires a value"));
                }
                ([], Kind::Required { property: Value::String(field) }) => {
                    let similar = row.cells.keys().find(|column| column.to_lowercase() == field.to_lowercase());
                    let explain = |column| {
                        let advice =
                            format!("the header has `{column}`, which differs only in case; rename the column");
                        Problem::of_field(field, advice)
                    };
                    findings.problems.push(similar.map_or_else(|| describe(error), explain));
                }
                ([column], _) if row.cells.get(column) == Some(error.instance().as_ref()) => {
                    findings.convert(column, error, row, options);
                }
                _ => findings.problems.push(describe(error)),
            }
        }
        findings.problems.dedup();
        findings
    }

    /// Handles an `error` about a cell that is still unchanged.
    fn convert(&mut self, column: &str, error: &ValidationError<'_>, row: &Row, options: &Options) {
        let (cell, wanted) = (error.instance().as_ref(), wanted_types(error));
        if cell::is_empty(cell) {
            return self.changes.push((column.to_owned(), wanted.contains(JsonType::Null).then_some(Value::Null)));
        }
        if let Some(text) = cell.as_str().filter(|_| wants_date(error)) {
            return match date::convert(text, options) {
                // Another rule for the field may reject the date.
                Ok(date) if date == text => self.problems.push(describe(error)),
                Ok(date) => self.changes.push((column.to_owned(), Some(date.into()))),
                Err(message) => self.problems.push(Problem::of_field(column, message)),
            };
        }
        match cell::convert(cell, wanted, row.marks(column), options) {
            Some(Ok(value)) => self.changes.push((column.to_owned(), Some(value))),
            Some(Err(message)) if !wanted.contains(cell.into()) => {
                self.problems.push(Problem::of_field(column, message))
            }
            _ => self.problems.push(describe(error)),
        }
    }
}

fn wants_date(error: &ValidationError<'_>) -> bool {
    match error.kind() {
        Kind::AnyOf { context } | Kind::OneOfNotValid { context } => context.iter().flatten().any(wants_date),
        kind => matches!(kind, Kind::Format { format } if format == "date"),
    }
}

/// The types that `error` names as alternatives to its value.
fn wanted_types(error: &ValidationError<'_>) -> JsonTypeSet {
    let types: Vec<JsonType> = match error.kind() {
        Kind::Type { kind: TypeKind::Single(wanted) } => vec![*wanted],
        Kind::Type { kind: TypeKind::Multiple(wanted) } => return *wanted,
        Kind::Constant { expected_value } => vec![expected_value.as_ref().into()],
        Kind::Enum { options } => options.as_array().into_iter().flatten().map(JsonType::from).collect(),
        Kind::AnyOf { context } | Kind::OneOfNotValid { context } => {
            context.iter().flatten().flat_map(|inner| wanted_types(inner).iter()).collect()
        }
        _ => Vec::new(),
    };
    types.into_iter().fold(JsonTypeSet::empty(), JsonTypeSet::insert)
}

/// The names that lead to the value of `error`.
fn path(error: &ValidationError<'_>) -> Vec<String> {
    let steps = error.instance_path().as_str().split('/').skip(1);
    steps.map(|step| step.replace("~1", "/").replace("~0", "~")).collect()
}

fn describe(error: &ValidationError<'_>) -> Problem {
    let mut path = path(error);
    if let Kind::Required { property: Value::String(name) } = error.kind() {
        path.push(name.clone());
        return Problem::at(&path, "it is missing, but the workflow requires it");
    }
    let value = if path.is_empty() { "the item".to_owned() } else { shown(&error.instance().to_string()) };
    Problem::at(&path, cut(&error.masked_with(value).to_string(), MESSAGE_BYTES_MAX))
}
