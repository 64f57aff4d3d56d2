//! The responses that a dry run uses instead of effects, by task name.

use std::collections::BTreeMap;

use fleet_workflow::Workflow;
use fleet_workflow::dsl::call::Call;
use fleet_workflow::dsl::task::{Task, TaskKind};
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{Error, fragment};

/// One response.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Sample {
    /// The result of the effect, or the data of an event.
    Output(Value),
    /// The effect fails.
    Error(SampleError),
    /// The attributes of an event.
    Event(Map<String, Value>),
}

/// An error. Its defaults are those of a failed HTTP request.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SampleError {
    #[serde(rename = "type")]
    type_uri: Option<String>,
    status: Option<u16>,
    title: Option<String>,
    detail: Option<String>,
}

impl Sample {
    pub(super) fn outcome(self) -> Outcome {
        match self {
            Self::Output(value) => Outcome::Ok(value),
            Self::Event(members) => Outcome::Ok(Value::Object(members)),
            Self::Error(SampleError { type_uri, status, title, detail }) => {
                let title = title.unwrap_or_else(|| "Sample error".to_owned());
                let error = ErrorObject::standard("communication", status.unwrap_or(500), title, "");
                Outcome::Err(ErrorObject { type_uri: type_uri.unwrap_or(error.type_uri), detail, ..error }.bounded())
            }
        }
    }
}

/// The samples of all tasks, each with the number of its uses.
#[derive(Clone, Debug, Default)]
pub struct Samples(BTreeMap<String, (Vec<Sample>, usize)>);

impl Samples {
    /// Reads YAML that has for each task name `output`, `error` or `event`, or a list of these for successive runs.
    pub fn parse(yaml: &str) -> Result<Self, Error> {
        let tasks = match fragment::parse(yaml).map_err(|error| Error::new(format!("sample responses, {error}")))? {
            Value::Null => Map::new(),
            Value::Object(tasks) => tasks,
            _ => return Err(Error::new("sample responses begin with a task name, such as `request: {output: 1}`")),
        };
        let read = |(name, value): (String, Value)| {
            let list = if value.is_array() { value } else { Value::Array(vec![value]) };
            match serde_json::from_value(list) {
                Ok(samples) => Ok((name, (samples, 0))),
                Err(_) => Err(Error::new(format!(
                    "the sample response of `{name}` must be `output: VALUE`, `error: {{status: 503}}`, \
                     `event: {{type: TYPE}}` or a list of these"
                ))),
            }
        };
        tasks.into_iter().map(read).collect::<Result<_, _>>().map(Self)
    }

    /// The next sample of a task. The last one repeats; without any, the output is an empty object.
    pub(super) fn next(&mut self, name: &str) -> Sample {
        let found = self.0.get_mut(name).and_then(|(samples, used)| {
            *used += 1;
            samples.get(*used - 1).or(samples.last()).cloned()
        });
        found.unwrap_or_else(|| Sample::Output(Value::Object(Map::new())))
    }

    /// The number of samples of a task, at least 1.
    pub(super) fn count(&self, name: &str) -> usize {
        self.0.get(name).map_or(1, |(samples, _)| samples.len().max(1))
    }
}

/// Appends a sample for each task that needs one and has none. `known` gives the output of a task in an earlier run.
pub fn complete(yaml: &str, workflow: &Workflow, known: &dyn Fn(&str) -> Option<Value>) -> Result<String, Error> {
    let mut samples = Samples::parse(yaml)?;
    let mut text = if yaml.trim().is_empty() { String::new() } else { format!("{}\n", yaml.trim_end()) };
    for task in workflow.callable_tasks().into_iter().filter(|task| needs_sample(task, workflow)) {
        if samples.0.insert(task.name.clone(), (Vec::new(), 0)).is_none() {
            // After `output.as`, the output is no longer the response.
            let output = known(&task.name).filter(|_| task.output.is_none()).unwrap_or(Value::Object(Map::new()));
            text.push_str(&format!("{}:\n  output: {output}\n", fragment::string(&task.name)));
        }
    }
    // Nothing can be appended to samples in brackets.
    Ok(if Samples::parse(&text).is_ok() { text } else { yaml.to_owned() })
}

fn needs_sample(task: &Task, workflow: &Workflow) -> bool {
    match &task.kind {
        TaskKind::Call(Call::Function(call)) => !workflow.components.functions.contains_key(&call.function),
        TaskKind::Call(_) | TaskKind::Run(_) | TaskKind::Listen(_) => true,
        _ => false,
    }
}
