//! The text after the command of a request, and what the validator says about it. Pure.

use std::fmt;

use fleet_editor::form::start::{CRON, ZONE, kind};
use fleet_editor::{Edit, Edited, OutlinedTask, apply, blocks, form, outline, palette};
use fleet_workflow::dsl::start::{SOURCE, START, default_name};
use fleet_workflow::source::{self, Content};
use fleet_workflow::{MissingArgument, Problem, Workflow};
use serde_json::Value;

use super::request::{Command, Request};
use super::templates;
use crate::fields::Fields;

/// The times of a new schedule.
const EVERY_MORNING: &str = "0 8 * * *";

pub(super) struct EditedWorkflow {
    /// The request, with the new text and selection.
    pub(super) request: Request,
    /// Why the command has changed nothing.
    pub(super) refusal: Option<String>,
    /// `None` if the text has no task list.
    pub(super) tasks: Option<Vec<OutlinedTask>>,
    pub(super) name: Option<Name>,
    /// `None` if the text has errors.
    pub(super) workflow: Option<Workflow>,
    pub(super) problems: Vec<Problem>,
    /// The text as data; `null` if it has a syntax error.
    pub(super) file: Value,
    pub(super) input: Result<Value, String>,
    pub(super) origin: Origin,
}

/// Where the input of a draft comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Origin {
    Author,
    Delivery,
    /// The test run of the source of a poll.
    Item,
    Example,
}

impl Origin {
    pub(super) fn explanation(self) -> &'static str {
        match self {
            Self::Author => "",
            Self::Delivery => "The workflow's input is that of the latest delivery.",
            Self::Item => "The workflow's input is the last of the loaded items.",
            Self::Example => "The workflow's input is an example, until the first delivery.",
        }
    }
}

/// The name in the text. It is shown without the version.
pub(super) struct Name {
    pub(super) namespace: String,
    pub(super) name: String,
    pub(super) version: String,
}

impl fmt::Display for Name {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.namespace, self.name)
    }
}

impl EditedWorkflow {
    pub(super) fn new(mut request: Request) -> Self {
        let mut refusal = None;
        match edit(&request) {
            Some(Ok(Edited { text, task })) => {
                let source_in = |text: &str| Some(source::parse(text.as_bytes()).ok()?.root.at(SOURCE)?.to_value());
                if !request.probe.is_empty() && source_in(&text) != source_in(&request.source) {
                    request.probe.clear();
                }
                request.source = text;
                request.selected = task.unwrap_or(request.selected);
            }
            Some(Err(reason)) => refusal = Some(reason),
            None => {}
        }
        let mut differences = Vec::new();
        if let Some(Ok(converted)) = fleet_import::convert(request.source.as_bytes()) {
            request.source = converted.yaml();
            // Their positions are those of the replaced text.
            let at_start = |warning| Problem { pointer: String::new(), line: 1, column: 1, ..warning };
            differences = converted.warnings.into_iter().map(at_start).collect();
        }
        let root = source::parse(request.source.as_bytes()).ok().map(|tree| tree.root);
        let member = |key| root.as_ref().and_then(|root| root.get(key));
        let has_tasks = member("do").is_some_and(|tasks| matches!(tasks.content, Content::Array(_)));
        let tasks = outline(&request.source).ok().filter(|_| has_tasks);
        if let Some(tasks) = &tasks {
            // Inner tasks come later.
            let selected = tasks.iter().rfind(|task| match request.line {
                Some(line) => (task.first_line..=task.last_line).contains(&line),
                None => task.pointer == request.selected,
            });
            request.selected = selected.map(|task| task.pointer.clone()).unwrap_or_default();
        }
        let name = member("document").map(source::Node::to_value).map(|document| {
            let [namespace, name, version] = ["namespace", "name", "version"].map(|key| document.text(key).to_owned());
            Name { namespace, name, version }
        });
        let name = name.filter(|name| !name.namespace.is_empty() && !name.name.is_empty());
        let (workflow, problems) = match fleet_import::parse(request.source.as_bytes()) {
            Ok(parsed) => (Some(parsed.workflow), [differences, parsed.warnings, parsed.notes].concat()),
            Err(problems) => (None, problems),
        };
        let problems = problems.into_iter().map(|problem| with_label(problem, &request.source)).collect();
        let input = match fleet_editor::parse_value(&request.input) {
            Ok(Value::Null) => Ok(Value::Object(serde_json::Map::new())),
            input => input.map_err(|error| format!("the input is invalid at {error}")),
        };
        let file = root.as_ref().map(source::Node::to_value).unwrap_or_default();
        Self { request, refusal, tasks, name, workflow, problems, file, input, origin: Origin::Author }
    }

    /// The name of the trigger or queue, if the text has a start. It may have errors.
    pub(super) fn start_name(&self) -> Option<String> {
        let given = self.file.pointer(START)?["name"].as_str().map(str::to_owned);
        given.or_else(|| self.name.as_ref().map(|name| default_name(&name.namespace, &name.name)))
    }

    /// The site that the text names.
    pub(super) fn site(&self) -> Option<&str> {
        self.file.pointer("/document/metadata/fleet/site")?.as_str()
    }

    pub(super) fn selected(&self) -> Option<&OutlinedTask> {
        self.tasks.iter().flatten().find(|task| task.pointer == self.request.selected)
    }
}

/// Names a missing argument as the form does.
fn with_label(problem: Problem, text: &str) -> Problem {
    let reworded = || {
        let MissingArgument { call, name } = problem.missing_argument.as_deref()?;
        let task = problem.pointer.strip_suffix("/call").or_else(|| problem.pointer.strip_suffix("/with"))?;
        let fields = form::fields(text, task).ok()?;
        let field = fields.iter().find(|field| field.pointer.strip_prefix("/with/") == Some(name.as_str()))?;
        let alternative = if name == "server" { "a connection, or " } else { "" };
        Some(format!("`{call}` needs {alternative}a value for “{}” (`{name}`)", field.label))
    };
    match reworded() {
        Some(message) => Problem { message, ..problem },
        None => problem,
    }
}

/// The result of the command, if it is an edit.
fn edit(request: &Request) -> Option<Result<Edited, String>> {
    let (text, task) = (request.source.as_str(), request.selected.as_str());
    let whole = || blocks::with_retries(text, task).to_owned();
    let edited = match request.command.as_ref()? {
        Command::Insert { word, target } => {
            let entry = palette::entries().into_iter().chain(palette::tools()).find(|entry| entry.word == word);
            let (name, body) = match (entry, word.split_once('/')) {
                (Some(entry), _) => (entry.name, entry.body.to_owned()),
                (None, Some((namespace, name))) => (name, palette::deployed(namespace, name)),
                (None, None) => return Some(Err("the palette has no such task; reload the page".to_owned())),
            };
            blocks::insert(text, target.clone(), name, &body)
        }
        Command::Up => apply(text, &Edit::MoveUp(whole())),
        Command::Down => apply(text, &Edit::MoveDown(whole())),
        Command::Delete => apply(text, &Edit::Delete(whole())).and_then(|edited| form::secrets::follow(text, edited)),
        Command::Move { value } => blocks::move_task(text, &whole(), &serde_json::from_str(value).ok()?),
        Command::Retries { value } => blocks::set_retries(text, task, value.parse().ok()?),
        Command::GoOn { value } => blocks::loops::set_going_on(text, task, value.parse().ok()?),
        Command::AddCase => blocks::add_case(text, task),
        Command::DeleteCase { value } => apply(text, &Edit::Delete(format!("{task}{value}"))),
        Command::Rename { value } => apply(text, &Edit::Rename { task: task.to_owned(), name: value.clone() }),
        Command::Version { value } => {
            apply(text, &Edit::Set { field: "/document/version".to_owned(), yaml: value.clone() })
        }
        Command::Template { value } => with_name_of(text, templates::file(value)?),
        Command::Field { field, value } if task.is_empty() && field == CRON => schedule(text, value, &request.zone),
        Command::Field { field, value } => {
            let (task, field) = owner(task, field);
            form::change(text, task, field, value)
        }
        Command::Row { field, key, cells } => {
            let (task, field) = owner(task, field);
            form::change_row(text, task, field, key.as_deref(), cells)
        }
        Command::Start { value } => start(text, value, &request.zone),
        Command::PollSource { value } => kind::choose_source(text, value),
        Command::ReadMail => kind::read_mail(text),
        Command::DryRun
        | Command::Run
        | Command::RunTask
        | Command::Probe
        | Command::StoreAccount(_)
        | Command::Deploy { .. } => return None,
    };
    Some(edited.map_err(|error| error.to_string()))
}

/// `template` with the name and the namespace of `text`.
fn with_name_of(text: &str, mut template: String) -> Result<Edited, fleet_editor::Error> {
    for field in form::fields(text, "")?.iter().filter(|field| field.pointer.starts_with("/document/name")) {
        template = form::change(&template, "", &field.pointer, &field.value)?.text;
    }
    Ok(Edited { text: template, task: Some(String::new()) })
}

/// The task that has `field`, and the pointer in it. The form of the start includes that of the source of a poll.
fn owner<'a>(selected: &'a str, field: &'a str) -> (&'a str, &'a str) {
    field.strip_prefix(SOURCE).map_or((selected, field), |inner| (SOURCE, inner))
}

/// Chooses the way in which jobs start, and selects the start.
fn start(text: &str, chosen: &str, zone: &str) -> Result<Edited, fleet_editor::Error> {
    let mut edited = kind::choose(text, chosen)?;
    let lacks_times =
        form::fields(&edited.text, "")?.iter().any(|field| field.pointer == CRON && field.value.is_empty());
    if chosen == kind::SCHEDULE && lacks_times {
        edited = schedule(&edited.text, EVERY_MORNING, zone)?;
    }
    Ok(Edited { task: Some(String::new()), ..edited })
}

/// Sets the cron expression. A new schedule gets the time `zone` of its author.
fn schedule(text: &str, cron: &str, zone: &str) -> Result<Edited, fleet_editor::Error> {
    let is_new = form::fields(text, "")?.iter().all(|field| field.pointer != ZONE);
    let edited = form::change(text, "", CRON, cron)?;
    let has_zone = is_new && !cron.trim().is_empty() && fleet_schedule::time_zone(zone).is_ok();
    if has_zone { form::change(&edited.text, "", ZONE, zone) } else { Ok(edited) }
}

#[cfg(test)]
mod tests {
    use super::super::NEW_WORKFLOW;
    use super::*;

    #[test]
    fn cursor_selects_the_innermost_task() {
        let target = fleet_editor::Target::Inside("/do".to_owned());
        let command = Some(Command::Insert { word: "for".to_owned(), target });
        let draft = EditedWorkflow::new(Request { source: NEW_WORKFLOW.to_owned(), command, ..Request::default() });
        assert!(draft.workflow.is_some());
        assert_eq!(draft.request.selected, "/do/0/loop");
        let line = Some(draft.request.source.lines().count());
        let draft = EditedWorkflow::new(Request { line, command: None, ..draft.request });
        assert_eq!(draft.request.selected, "/do/0/loop/do/0/step");
    }

    #[test]
    fn pasted_file_of_another_system_is_converted() {
        let source =
            "id: r\nversion: 1.0.0\nstates: [{name: a, type: task, action: {functionRef: {refName: echo, arguments: {message: hi}}}, end: true}]"
                .to_owned();
        let draft = EditedWorkflow::new(Request { source, ..Request::default() });
        assert!(draft.workflow.is_some() && draft.tasks.is_some_and(|tasks| !tasks.is_empty()));
    }

    #[test]
    fn refused_edit_keeps_text_and_selection() {
        let (source, selected) = ("do: [".to_owned(), "/do/0/a".to_owned());
        let draft =
            EditedWorkflow::new(Request { source, selected, command: Some(Command::Delete), ..Request::default() });
        assert!(draft.refusal.is_some() && draft.tasks.is_none() && !draft.problems.is_empty());
        assert_eq!([draft.request.source, draft.request.selected], ["do: [", "/do/0/a"]);
    }
}
