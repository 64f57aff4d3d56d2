//! The responses that a dry run uses instead of effects, by task name.
//!
//! The designer's samples are lenient, so that an unfinished workflow runs. A test states every reply, and learns which
//! ones were missing or left over.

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
                let type_uri = type_uri.map_or(error.type_uri, |name| error_type(&name));
                Outcome::Err(ErrorObject { type_uri, detail, ..error }.bounded())
            }
        }
    }
}

/// The URI of an error type. A standard type may be given by its name, such as `timeout`.
pub(crate) fn error_type(name: &str) -> String {
    if name.contains([':', '/']) { name.to_owned() } else { format!("{}{name}", ErrorObject::TYPE_BASE) }
}

/// The forms of a sample, for messages.
const FORMS: &str = "`output: VALUE`, `error: {status: 503}`, `event: {type: TYPE}` or a list of these";

/// The samples of one task.
#[derive(Clone, Debug, Default)]
struct TaskSamples {
    samples: Vec<Sample>,
    /// Whether each sample is for one use only.
    is_exact: bool,
    /// How often the task has asked for one.
    used: usize,
}

impl TaskSamples {
    /// Reads one sample, or a list of them.
    fn read(value: Value) -> Option<Self> {
        let list = if value.is_array() { value } else { Value::Array(vec![value]) };
        Some(Self { samples: serde_json::from_value(list).ok()?, ..Self::default() })
    }
}

/// The samples of all tasks.
#[derive(Clone, Debug, Default)]
pub struct Samples {
    tasks: BTreeMap<String, TaskSamples>,
    /// The first task that has needed a sample and had none.
    unanswered: Option<String>,
}

impl Samples {
    /// Reads YAML that has for each task name `output`, `error` or `event`, or a list of these for successive runs.
    pub fn parse(yaml: &str) -> Result<Self, Error> {
        let tasks = match fragment::parse(yaml).map_err(|error| Error::new(format!("sample responses, {error}")))? {
            Value::Null => Map::new(),
            Value::Object(tasks) => tasks,
            _ => return Err(Error::new("sample responses begin with a task name, such as `request: {output: 1}`")),
        };
        let read = |(name, value): (String, Value)| match TaskSamples::read(value) {
            Some(samples) => Ok((name, samples)),
            None => Err(Error::new(format!("the sample response of `{name}` must be {FORMS}"))),
        };
        Ok(Self { tasks: tasks.into_iter().map(read).collect::<Result<_, _>>()?, unanswered: None })
    }

    /// Adds the replies that a test states for the tasks `name`. A single reply repeats, and a list has one for each use.
    pub(crate) fn state(&mut self, name: &str, replies: Value, workflow: &Workflow) -> Result<(), String> {
        let is_exact = replies.is_array();
        let replies = TaskSamples::read(replies).ok_or_else(|| format!("the reply for `{name}` must be {FORMS}"))?;
        let mut tasks = workflow.callable_tasks();
        tasks.retain(|task| task.name == name && needs_sample(task, workflow));
        tasks.retain(|task| !matches!(task.kind, TaskKind::Call(Call::Log(_))));
        if tasks.is_empty() {
            return Err(format!(
                "`{name}` takes no reply; only calls of other systems, approvals, `run` and `listen` do"
            ));
        }
        let has_event = replies.samples.iter().any(|sample| matches!(sample, Sample::Event(_)));
        if has_event && !tasks.iter().any(|task| matches!(task.kind, TaskKind::Listen(_))) {
            return Err(format!("`event` is a reply for `listen`; write `output` for `{name}`"));
        }
        self.tasks.insert(name.to_owned(), TaskSamples { is_exact, ..replies });
        Ok(())
    }

    /// The next sample of a task. The last one repeats, unless the list is exact. Without any, the output is an empty object.
    pub(super) fn next(&mut self, name: &str) -> Sample {
        let found = self.tasks.get_mut(name).and_then(|TaskSamples { samples, is_exact, used }| {
            *used += 1;
            samples.get(*used - 1).or(samples.last().filter(|_| !*is_exact)).cloned()
        });
        found.unwrap_or_else(|| {
            self.unanswered.get_or_insert_with(|| name.to_owned());
            Sample::Output(Value::Object(Map::new()))
        })
    }

    /// Whether another event comes for a listener of the task, which was `offered` so many already.
    pub(super) fn has_event(&self, name: &str, offered: usize) -> bool {
        match self.tasks.get(name) {
            Some(TaskSamples { samples, is_exact: true, used }) => *used < samples.len(),
            found => offered < found.map_or(1, |found| found.samples.len().max(1)),
        }
    }

    /// The first task that has needed a sample and had none, with the number of its samples.
    pub(crate) fn unanswered(&self) -> Option<(&str, usize)> {
        let name = self.unanswered.as_deref()?;
        Some((name, self.tasks.get(name).map_or(0, |found| found.samples.len())))
    }

    /// The tasks that have not used all their samples, each with the number of its uses and of its samples.
    pub(crate) fn unused(&self) -> impl Iterator<Item = (&str, usize, usize)> {
        let counts = self.tasks.iter().map(|(name, found)| (name.as_str(), found.used, found.samples.len()));
        counts.filter(|(_, used, stated)| used < stated)
    }
}

/// Appends a sample for each task that needs one and has none. `known` gives the output of a task in an earlier run.
pub fn complete(yaml: &str, workflow: &Workflow, known: &dyn Fn(&str) -> Option<Value>) -> Result<String, Error> {
    let mut samples = Samples::parse(yaml)?;
    let mut text = if yaml.trim().is_empty() { String::new() } else { format!("{}\n", yaml.trim_end()) };
    for task in workflow.callable_tasks().into_iter().filter(|task| needs_sample(task, workflow)) {
        if samples.tasks.insert(task.name.clone(), TaskSamples::default()).is_none() {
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
        TaskKind::Call(Call::List(_)) => false,
        TaskKind::Call(_) | TaskKind::Run(_) | TaskKind::Listen(_) => true,
        _ => false,
    }
}
