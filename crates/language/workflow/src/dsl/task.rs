//! Tasks: the fields that all twelve types share, and the selection of the type by its key.

pub(super) mod settings;

use std::collections::BTreeSet;

use fleet_semantics::Semantics;
use serde_json::{Map, Value};

use super::Workflow;
use super::call::Call;
use super::data::{Export, Input, Output, read_export, read_input, read_output};
use super::describe::{Presence, Shape};
use super::r#do::Do;
use super::document::fleet_place;
use super::duration::{self, Duration};
use super::emit::Emit;
use super::fields::Fields;
use super::r#for::For;
use super::fork::Fork;
use super::listen::Listen;
use super::raise::Raise;
use super::reader::{Component, Place, Reader};
use super::run::Run;
use super::set::Set;
use super::suggest::suggestion;
use super::switch::Switch;
use super::r#try::Try;
use super::value::{expression, list, literal_object, single, text};
use super::wait::Wait;
use crate::machine::command::OnLost;
use crate::machine::variables::Stage;
use crate::source::{Content, Member};

/// The tasks of a scope by name, in the order in which they run.
pub type TaskList = Vec<(String, Task)>;

/// One task.
#[derive(Clone, Debug, PartialEq)]
pub struct Task {
    /// Name, unique in its scope.
    pub name: String,
    /// JSON pointer of the task in the definition, such as `/do/2/fetch`: `$task.reference`, `error.instance`.
    pub pointer: String,
    /// Condition on the raw input; if false, the task is skipped (`if`).
    pub condition: Option<String>,
    /// Schema and transformation of the raw input.
    pub input: Option<Input>,
    /// Schema and transformation of the raw output.
    pub output: Option<Output>,
    /// Schema and transformation of `$context`.
    pub export: Option<Export>,
    /// Time limit.
    pub timeout: Option<Timeout>,
    /// The next task.
    pub then: Then,
    /// Metadata, including Fleet's settings.
    pub metadata: Map<String, Value>,
    /// `metadata.fleet.onLost`: whether its effect is retried if the robot is lost while running it.
    pub on_lost: OnLost,
    /// `metadata.fleet.tls`: whether its gRPC call is encrypted. If absent, the port decides.
    pub tls: Option<bool>,
    /// The type of the task, with its fields.
    pub kind: TaskKind,
}

/// The type of a task, with its fields.
#[derive(Clone, Debug, PartialEq)]
pub enum TaskKind {
    /// Calls a service or function.
    Call(Call),
    /// Runs tasks in sequence.
    Do(Do),
    /// Publishes an event.
    Emit(Box<Emit>),
    /// Runs tasks for each element of a collection.
    For(For),
    /// Runs branches concurrently.
    Fork(Fork),
    /// Waits for events.
    Listen(Box<Listen>),
    /// Raises an error.
    Raise(Raise),
    /// Runs a process or another workflow.
    Run(Run),
    /// Sets the output.
    Set(Set),
    /// Selects the next task.
    Switch(Switch),
    /// Runs tasks and catches their errors.
    Try(Box<Try>),
    /// Waits for a duration.
    Wait(Wait),
}

impl TaskKind {
    /// The task lists directly inside.
    pub fn task_lists(&self) -> Vec<&TaskList> {
        match self {
            Self::Do(task) => vec![&task.tasks],
            Self::For(task) => vec![&task.tasks],
            Self::Fork(task) => vec![&task.branches],
            Self::Try(task) => vec![&task.tasks, &task.catch.tasks],
            Self::Listen(task) => task.foreach.iter().map(|each| &each.tasks).collect(),
            Self::Call(call) => call.task_lists(),
            Self::Emit(_) | Self::Raise(_) | Self::Run(_) | Self::Set(_) | Self::Switch(_) | Self::Wait(_) => vec![],
        }
    }

    /// The key that identifies the type.
    pub fn key(&self) -> &'static str {
        match self {
            Self::Call(_) => "call",
            Self::Do(_) => "do",
            Self::Emit(_) => "emit",
            Self::For(_) => "for",
            Self::Fork(_) => "fork",
            Self::Listen(_) => "listen",
            Self::Raise(_) => "raise",
            Self::Run(_) => "run",
            Self::Set(_) => "set",
            Self::Switch(_) => "switch",
            Self::Try(_) => "try",
            Self::Wait(_) => "wait",
        }
    }
}

/// The next step after a task.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum Then {
    /// The next task, or the end of the scope after its last task.
    #[default]
    Continue,
    /// The end of the scope.
    Exit,
    /// The end of the workflow.
    End,
    /// The named task of the same scope.
    Task(String),
}

/// The time limit of a task or workflow.
#[derive(Clone, Debug, PartialEq)]
pub enum Timeout {
    /// A duration.
    After(Duration),
    /// The name of a timeout in `use.timeouts`.
    Named(String),
}

/// The keys that identify a task's type. `for` comes before `do`, which is one of its fields.
pub const KIND_KEYS: [&str; 12] =
    ["call", "for", "do", "emit", "fork", "listen", "raise", "run", "set", "switch", "try", "wait"];

/// Maximum length of a task name in bytes. The name is part of the path of every effect inside the task, and so of
/// their records.
pub(super) const NAME_BYTES_MAX: usize = 255;

/// Maximum number of task names in a message.
const NAMES_LISTED: usize = 8;

/// Reads a task list and checks the scope as a whole: unique names and valid targets of `then`.
pub(super) fn read_list(place: &Place<'_>, reader: &mut Reader) -> Option<TaskList> {
    if reader.description.is_some() {
        // The inner tasks have descriptions of their own.
        reader.expects(place, || Shape::Tasks);
        return Some(Vec::new());
    }
    check_scope(place, reader);
    list(place, reader, |item, reader| {
        let (member, task) = single(item, "a task", reader)?;
        Some((member.key.clone(), read_named(&member.key, &task, reader)?))
    })
}

/// Checks names and targets. They are taken from the tree, so a task with other problems still counts.
fn check_scope(place: &Place<'_>, reader: &mut Reader) {
    let Content::Array(items) = &place.node.content else { return };
    let mut names: BTreeSet<&str> = BTreeSet::new();
    for item in items {
        let Content::Object(members) = &item.content else { continue };
        names.extend(members.iter().map(|member| member.key.as_str()));
    }
    let mut seen = BTreeSet::new();
    for item in place.items().unwrap_or_default() {
        for (member, task) in item.members().unwrap_or_default() {
            check_name(member, || item.pointer(), reader);
            if !seen.insert(member.key.as_str()) {
                let message = format!("a task named `{}` is already in this scope", member.key);
                reader.problem_at(task.pointer(), member.position, message);
            }
            for target in targets(&task) {
                check_target(&target, &names, reader);
            }
        }
    }
}

/// Checks the length of a name. The problem is reported at the parent, because the task's own pointer would contain the
/// name.
fn check_name(member: &Member, around: impl FnOnce() -> String, reader: &mut Reader) {
    let length = member.key.len();
    if length > NAME_BYTES_MAX {
        let message = format!("the name of a task must not exceed {NAME_BYTES_MAX} bytes; this one has {length}");
        reader.problem_at(around(), member.position, message);
    }
}

/// The places of all targets of a task: its `then` and those of its switch cases.
pub(super) fn targets<'a>(task: &Place<'a>) -> Vec<Place<'a>> {
    let mut found = Vec::new();
    for (member, value) in task.members().unwrap_or_default() {
        match member.key.as_str() {
            "then" => found.push(value),
            "switch" => {
                for (_, case) in value.items().unwrap_or_default().iter().filter_map(Place::members).flatten() {
                    let members = case.members().unwrap_or_default().into_iter();
                    found.extend(members.filter(|(member, _)| member.key == "then").map(|(_, value)| value));
                }
            }
            _ => {}
        }
    }
    found
}

fn check_target(target: &Place<'_>, names: &BTreeSet<&str>, reader: &mut Reader) {
    let Some(name) = target.as_text() else { return };
    if matches!(name, "continue" | "exit" | "end") || names.contains(name) {
        return;
    }
    let known = names.iter().copied().chain(["continue", "exit", "end"]);
    let hint = match reader.suggestion(name, known) {
        Some(close) => format!("did you mean `{close}`?"),
        None if names.is_empty() => "use continue, exit or end".to_owned(),
        None => format!("use continue, exit, end or {}", some_of(names)),
    };
    reader.problem(target, format!("no task `{name}` in this scope; {hint}"));
}

/// Lists the first of some names.
fn some_of(names: &BTreeSet<&str>) -> String {
    let listed = names.iter().take(NAMES_LISTED).copied().collect::<Vec<_>>().join(", ");
    if names.len() > NAMES_LISTED { format!("one of {listed} …") } else { format!("one of {listed}") }
}

/// Reads a function: the only task of its scope.
pub(super) fn read_alone(member: &Member, place: &Place<'_>, reader: &mut Reader) -> Option<Task> {
    check_name(member, || "/use/functions".to_owned(), reader);
    for target in targets(place) {
        check_target(&target, &BTreeSet::new(), reader);
    }
    read_named(&member.key, place, reader)
}

/// Reads one task.
pub(super) fn read_named(name: &str, place: &Place<'_>, reader: &mut Reader) -> Option<Task> {
    let what = "the task";
    let mut fields = Fields::open(place, what, reader)?;
    let (condition, input) = reader.at_stage(Stage::TaskInput, |reader| {
        (fields.optional("if", reader, expression), fields.optional("input", reader, read_input))
    });
    let mut kind = reader.at_stage(Stage::TaskBody, |reader| read_kind(&mut fields, reader));
    let timeout = reader.at_stage(Stage::TaskBody, |reader| fields.optional("timeout", reader, read_timeout));
    let output = reader.at_stage(Stage::TaskOutput, |reader| fields.optional("output", reader, read_output));
    let export = reader.at_stage(Stage::TaskExport, |reader| fields.optional("export", reader, read_export));
    let then = fields.optional("then", reader, read_then).unwrap_or_default();
    let metadata_place = fields.take("metadata");
    fields.describe("metadata", Presence::Optional, reader);
    let metadata = metadata_place.as_ref().and_then(|place| literal_object(place, reader)).unwrap_or_default();
    let (on_lost, tls) = metadata_place
        .and_then(|place| fleet_place(&place))
        .map(|place| reader.at_stage(Stage::TaskBody, |reader| settings::read(&place, kind.as_mut(), reader)))
        .unwrap_or_default();
    fields.finish(what, reader);
    Some(Task {
        name: name.to_owned(),
        pointer: place.pointer(),
        condition,
        input,
        output,
        export,
        timeout,
        then,
        metadata,
        on_lost,
        tls,
        kind: kind?,
    })
}

/// Selects the type by its key and reads it.
fn read_kind(fields: &mut Fields<'_>, reader: &mut Reader) -> Option<TaskKind> {
    let mut present: Vec<&str> = KIND_KEYS.iter().copied().filter(|key| fields.has(key)).collect();
    if present.contains(&"for") {
        present.retain(|key| *key != "do");
    }
    let [key] = present.as_slice() else {
        report_kinds(fields, &present, reader);
        return None;
    };
    match *key {
        "call" => super::call::read(fields, reader).map(TaskKind::Call),
        "do" => super::r#do::read(fields, reader).map(TaskKind::Do),
        "emit" => super::emit::read(fields, reader).map(Box::new).map(TaskKind::Emit),
        "for" => super::r#for::read(fields, reader).map(TaskKind::For),
        "fork" => super::fork::read(fields, reader).map(TaskKind::Fork),
        "listen" => super::listen::read(fields, reader).map(Box::new).map(TaskKind::Listen),
        "raise" => super::raise::read(fields, reader).map(TaskKind::Raise),
        "run" => super::run::read(fields, reader).map(TaskKind::Run),
        "set" => super::set::read(fields, reader).map(TaskKind::Set),
        "switch" => super::switch::read(fields, reader).map(TaskKind::Switch),
        "try" => super::r#try::read(fields, reader).map(Box::new).map(TaskKind::Try),
        _ => super::wait::read(fields, reader).map(TaskKind::Wait),
    }
}

/// Reports a task with no type or with several.
fn report_kinds(fields: &mut Fields<'_>, present: &[&str], reader: &mut Reader) {
    for key in KIND_KEYS {
        fields.take(key);
    }
    let members = fields.place.members().unwrap_or_default();
    // A misspelled type is reported as an unknown key and needs no second message.
    let is_misspelt = |key: &str| suggestion(key, KIND_KEYS).is_some_and(|kind| kind != key);
    if present.is_empty() && !members.iter().any(|(member, _)| is_misspelt(&member.key)) {
        let mut sorted = KIND_KEYS;
        sorted.sort_unstable();
        let message = format!("this task does nothing; add one of {}", sorted.join(", "));
        reader.problem(&fields.place, message);
    }
    if !present.is_empty() {
        let listed = present.iter().map(|key| format!("`{key}`")).collect::<Vec<_>>().join(" and ");
        reader.problem(&fields.place, format!("a task does one thing; this one has {listed}: make a task of each"));
    }
}

/// Reads a flow directive. Whether its target exists is checked with the scope.
pub(super) fn read_then(place: &Place<'_>, reader: &mut Reader) -> Option<Then> {
    Some(match text(place, reader)?.as_str() {
        "continue" => Then::Continue,
        "exit" => Then::Exit,
        "end" => Then::End,
        name => Then::Task(name.to_owned()),
    })
}

/// Reads a timeout defined in place, or its name.
pub(super) fn read_timeout(place: &Place<'_>, reader: &mut Reader) -> Option<Timeout> {
    if let Some(name) = place.as_text() {
        reader.reference(Component::Timeout, place, name);
        return Some(Timeout::Named(name.to_owned()));
    }
    read_timeout_after(place, reader).map(Timeout::After)
}

/// Reads `{after: DURATION}`.
pub(super) fn read_timeout_after(place: &Place<'_>, reader: &mut Reader) -> Option<Duration> {
    let what = "a timeout";
    let mut fields = Fields::open(place, what, reader)?;
    let after = fields.required("after", reader, duration::read);
    fields.finish(what, reader);
    after
}

impl Task {
    /// The name of its connection.
    pub fn connection(&self) -> Option<&str> {
        if let TaskKind::Call(call) = &self.kind { call.connection() } else { None }
    }

    /// `onLost`, if the task has that setting.
    pub(crate) fn chosen_on_lost(&self) -> Option<OnLost> {
        self.metadata.get("fleet").and_then(|fleet| fleet.get("onLost")).map(|_| self.on_lost)
    }

    /// What happens in `workflow` if its robot is lost, as far as the definition shows. With [`Semantics::once_means_once`], the
    /// evaluated request has the last word.
    pub(crate) fn on_lost_in(&self, workflow: &Workflow) -> OnLost {
        if let Some(chosen) = self.chosen_on_lost().or(workflow.document.fleet.on_lost) {
            return chosen;
        }
        let TaskKind::Call(Call::Tool(call)) = &self.kind else { return self.on_lost };
        let is_unsafe = match (call.server.as_str(), call.tool.as_str()) {
            _ if call.is_connector() => !call.operation().is_some_and(|operation| operation.is_repeatable()),
            ("files", "append") => true,
            ("files", "writeCsv") | ("sheet", "write") => {
                call.arguments.get("append").is_some_and(|value| value != false)
            }
            _ => false,
        };
        if is_unsafe && Semantics::of(workflow.interpreter).appends_once { OnLost::Fail } else { self.on_lost }
    }
}
