//! The data that the selected task would receive now.
//!
//! The text may have changed since the last job, and the task may be new. So the current text runs as a dry run, in which each
//! call returns what it has really returned: in the selected job, or in a later run of that task alone.

use std::collections::BTreeMap;

use fleet_editor::dry_run::DryRun;
use fleet_operations::jobs;
use fleet_operations::views::{Job, TaskRunData};
use fleet_workflow::expr::{Val, paths};
use fleet_workflow::machine::event::Outcome;
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use super::data;
use super::draft::Draft;
use super::request::DRY_RUN;
use crate::pages::job::history::{History, Record};
use crate::parts::{state, text};
use crate::visit::Visit;

/// Runs of single tasks whose results are used.
pub(super) const TRIALS_MAX: usize = 8;
/// The end of the text that stands for a large result in the outline of a journal.
const OMITTED: &str = "`fleetctl job journal` shows them)";
/// Items of a list that the tree shows, and values of a whole tree.
const ITEMS_MAX: usize = 3;
const VALUES_MAX: usize = 300;

/// What the calls of earlier jobs have returned.
#[derive(Default)]
pub(super) struct Results {
    /// The samples for a dry run, by the name of the task.
    samples: BTreeMap<String, Vec<Value>>,
    /// Whether `samples` has all results.
    is_partial: bool,
    /// The input of the selected job.
    input: Option<Value>,
    /// The data of the selected task in that job, for the case that the dry run does not reach it.
    recorded: Option<TaskRunData>,
    /// The latest job that has run the selected task alone.
    pub(super) trial: Option<Job>,
    /// Whether a job of a single task has not ended.
    pub(super) is_running: bool,
}

impl Results {
    pub(super) async fn read(visit: &Visit, draft: &Draft, job: Option<&Job>, trials: Vec<String>) -> Self {
        let (mut results, selected) = (Self::default(), draft.selected());
        if let Some(job) = job.filter(|job| job.job_id.is_some()) {
            results.input = Some(job.input.clone());
            results.add(visit, job).await;
            if let Some(task) = selected.and_then(|task| job.tasks.iter().find(|other| other.name == task.name)) {
                let choice = jobs::RunChoice { job: job.id().to_owned(), task: task.task.clone(), run: 0 };
                results.recorded = visit.glance(jobs::RUNS, choice).await.and_then(|runs| runs.selected);
            }
        }
        for job in trials.into_iter().take(TRIALS_MAX) {
            let Some(job) = visit.glance(jobs::GET, jobs::Which { job }).await else { continue };
            results.is_running |= job.ended_at.is_none();
            results.add(visit, &job).await;
            if selected.is_some_and(|task| job.tasks.iter().any(|other| other.name == task.name)) {
                results.trial = Some(job);
            }
        }
        results
    }

    /// Replaces the results of the tasks that `job` has run.
    async fn add(&mut self, visit: &Visit, job: &Job) {
        let asked = jobs::Journal { job: job.id().to_owned(), records_only: true, from: 0, outline: true };
        let journal = Box::pin(visit.glance(jobs::JOURNAL, asked)).await;
        self.is_partial |= journal.as_ref().is_none_or(|journal| journal.next.is_some());
        let records: Vec<Record> = journal.unwrap_or_default().records.into_iter().map(Record::from).collect();
        let mut samples: BTreeMap<String, Vec<Value>> = BTreeMap::new();
        for run in History::of(&job.tasks, &records).runs {
            let sample = match run.record.outcome() {
                Some(Outcome::Ok(output)) => {
                    self.is_partial |= output.as_str().is_some_and(|text| text.ends_with(OMITTED));
                    json!({ "output": output })
                }
                Some(Outcome::Err(error)) => {
                    json!({ "error": { "type": error.type_uri, "status": error.status, "title": error.title, "detail": error.detail } })
                }
                None => continue,
            };
            if let Some(task) = job.tasks.iter().find(|task| task.task == run.task) {
                samples.entry(task.name.clone()).or_default().push(sample);
            }
        }
        // A task that has only failed tells nothing about the data of those after it.
        self.samples.extend(samples.into_iter().filter(|(_, all)| all.iter().any(|one| one.get("output").is_some())));
    }
}

/// The data of the selected task.
#[derive(Default)]
pub(super) struct Preview {
    /// `None` if no run has reached the task.
    pub(super) input: Option<Value>,
    /// By name, without `$`.
    pub(super) variables: Map<String, Value>,
    /// The input of the whole workflow.
    pub(super) workflow_input: Value,
    output: Option<Value>,
    error: Value,
    /// The first task before it whose result is not known.
    unknown: Option<String>,
    /// Whether the data is that of the job, and not that of the current text.
    is_recorded: bool,
}

impl Preview {
    /// Call it on a big stack. `samples` is the text of the sample responses.
    pub(super) fn new(draft: &Draft, results: &Results, samples: Option<&str>, now_ms: u64) -> Self {
        let typed = draft.input.clone().ok().filter(|_| !draft.request.input.trim().is_empty());
        let given = if samples.is_some() { typed } else { results.input.clone().or(typed) };
        let workflow_input = given.unwrap_or_else(|| json!({}));
        let Some(task) = draft.selected() else {
            return Self { input: Some(workflow_input.clone()), workflow_input, ..Self::default() };
        };
        let real = json!(results.samples).to_string();
        let run = data::dry_run(draft, &workflow_input, samples.unwrap_or(&real), now_ms).ok();
        let run = run.filter(|_| samples.is_some() || !results.is_partial);
        let is_known = |name: &str| samples.is_some() || results.samples.contains_key(name);
        let unknown = run.as_ref().and_then(|run| first_unknown(run, &task.pointer, &is_known));
        let mut preview = Self { workflow_input, unknown, ..Self::default() };
        if let Some(data) = run.and_then(|run| run.trace.data(&task.pointer)) {
            let has_result = data.request.is_none() || is_known(&task.name);
            (preview.input, preview.variables) = (data.input, data.variables);
            (preview.output, preview.error) = (data.output.filter(|_| has_result), json!(data.error));
        } else if let Some(data) = results.recorded.as_ref().filter(|data| !data.partial) {
            (preview.input, preview.variables) =
                (Some(data.input.clone()), data.variables.as_object().cloned().unwrap_or_default());
            (preview.output, preview.error) =
                (Some(data.output.clone()).filter(|output| !output.is_null()), data.error.clone());
            (preview.is_recorded, preview.unknown) = (true, None);
        }
        preview
    }

    /// The task whose missing result makes this data a guess.
    pub(super) fn unknown(&self) -> Option<&str> {
        self.unknown.as_deref()
    }

    /// All variables that an expression may read.
    fn scope(&self, input: &Value) -> Map<String, Value> {
        let standard = [
            ("workflow", json!({ "input": self.workflow_input })),
            ("input", input.clone()),
            ("output", json!(self.output)),
        ];
        standard.into_iter().map(|(name, value)| (name.to_owned(), value)).chain(self.variables.clone()).collect()
    }

    /// The value of `expression`, and a warning about each of its paths that is null. Nothing if the data is not known.
    pub(super) fn value_of(&self, expression: &str, now_ms: u64) -> Option<(Result<Value, String>, Markup)> {
        let needs_job = ["$secrets", "$task", "$runtime", "$workflow.id", "$workflow.started"]
            .iter()
            .any(|name| expression.contains(name));
        let input = self.input.as_ref().filter(|_| self.unknown.is_none() && !needs_job)?;
        let (scope, root) = (self.scope(input), Val::from(input));
        let value = fleet_editor::evaluate(expression, input, &scope, now_ms).map_err(|error| error.to_string());
        let pieces: Vec<&str> = match expression.contains("${") {
            true => expression.split("${").skip(1).filter_map(|piece| Some(piece.rsplit_once('}')?.0)).collect(),
            false => vec![expression],
        };
        let variable = |name: &str| scope.get(name).map(Val::from).unwrap_or_default();
        let checked = pieces.into_iter().filter(|piece| !piece.contains("//") && !piece.contains("null"));
        let nulls = checked
            .flat_map(|piece| paths::read(piece, &root, &variable))
            .filter(|(_, value)| matches!(value, Val::Null));
        Some((
            value,
            html! { @for (path, _) in nulls { p.warning { code { (text::short(path, 80)) } " is null in this data." } } },
        ))
    }

    /// The paths of the data, for completion.
    pub(super) fn paths(&self) -> Vec<String> {
        let mut all = Vec::new();
        for (root, value) in self.roots() {
            all.extend((!root.is_empty()).then(|| root.clone()));
            all.extend(value.as_object().into_iter().flatten().take(VALUES_MAX).map(|(key, _)| below(&root, key)));
        }
        all
    }

    /// The values that a field can read, each with its path. That of the input is empty.
    fn roots(&self) -> Vec<(String, &Value)> {
        let has_members = |value: &Value| value.as_object().is_none_or(|members| !members.is_empty());
        let locals = self
            .variables
            .iter()
            .filter(|(name, _)| *name != "context")
            .map(|(name, value)| (format!("${name}"), value));
        let context =
            self.variables.get("context").filter(|context| **context != self.workflow_input && has_members(context));
        let whole =
            Some(&self.workflow_input).filter(|whole| Some(*whole) != self.input.as_ref() && has_members(whole));
        let wider = [("$context", context), ("$workflow.input", whole)]
            .into_iter()
            .filter_map(|(path, value)| Some((path.to_owned(), value?)));
        locals.chain(self.input.iter().map(|input| (String::new(), input))).chain(wider).collect()
    }

    pub(super) fn render(&self, visit: &Visit, draft: &Draft, results: &Results) -> Markup {
        let is_task = draft.selected().is_some();
        html! {
            @if let Some(trial) = &results.trial {
                p { a href=(visit.to("/jobs").below(trial.id())) { "Run of this task" } " " (state::badge(&trial.state)) }
                (data::error(&trial.error, false))
            }
            @if let Some(name) = &self.unknown {
                p.quiet { "The result of " (text::name(name)) " is not known yet. Select it and choose “Run this task only”, or run the workflow." }
            } @else if self.input.is_none() {
                p.quiet { "No data reaches this task: an earlier task fails, a list is empty, the job takes another way, or the source has errors." }
            } @else {
                @for (path, value) in self.roots() {
                    @let title = match path.as_str() { "" if is_task => "Input", "" => "Input of the workflow", other => other };
                    h3 { (title) }
                    div.tree.picks role="group" aria-label=(title) { (tree(&path, if path.is_empty() { "." } else { &path }, value, &mut { VALUES_MAX })) }
                }
                p.hint {
                    @if is_task { "A click on a name inserts it into the last field. " } @else { "Enter another one under “Test”. " }
                    @if self.is_recorded { "This data is from the job, before your changes." }
                    @else if draft.request.data == DRY_RUN { "This data is from the dry run." }
                }
                @if results.trial.as_ref().is_none_or(|trial| trial.error.is_null()) { (data::error(&self.error, false)) }
                @if let Some(output) = &self.output { (data::value("Output", output)) }
            }
        }
    }
}

/// The name of the first task before `task` that has made a request whose result only a real run could tell.
fn first_unknown(run: &DryRun, task: &str, is_known: &dyn Fn(&str) -> bool) -> Option<String> {
    let earlier = run.tasks.iter().take_while(|other| other.pointer != task).filter(|other| !is_known(&other.name));
    let mut guessed = earlier.filter(|other| {
        run.trace.data(&other.pointer).is_some_and(|data| {
            // A message, an event and an approval without a form have no result of their own.
            let calls = |request: &Value| !request.is_string() && request.get("specversion").is_none();
            let is_plain_question = |request: &Value| request.get("title").is_some() && request.get("form").is_none();
            data.request.is_some_and(|request| calls(&request) && !is_plain_question(&request))
        })
    });
    guessed.next().map(|other| other.name.clone())
}

/// The path of the member `key` of `path`.
fn below(path: &str, key: &str) -> String {
    let is_word = key.starts_with(|first: char| first.is_ascii_alphabetic() || first == '_')
        && key.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_');
    if is_word {
        format!("{path}.{key}")
    } else {
        format!("{}[{}]", if path.is_empty() { "." } else { path }, json!(key))
    }
}

/// `value` as a tree, in which each name is a button for its `path`.
fn tree(path: &str, name: &str, value: &Value, room: &mut usize) -> Markup {
    *room = room.saturating_sub(1);
    let whole = if path.is_empty() { "." } else { path };
    let (note, members): (String, Vec<(String, String, &Value)>) = match value {
        Value::Object(members) if !members.is_empty() => (
            String::new(),
            members.iter().take(VALUES_MAX).map(|(key, value)| (below(path, key), key.clone(), value)).collect(),
        ),
        Value::Array(items) => {
            let item = |(at, item)| (format!("{whole}[{at}]"), format!("{at}"), item);
            (
                format!("list of {}", text::number(items.len() as u64)),
                items.iter().take(ITEMS_MAX).enumerate().map(item).collect(),
            )
        }
        other => (text::short(&other.to_string(), 120), Vec::new()),
    };
    html! {
        div {
            button type="button" data-path=(whole) aria-label={ "Insert " (text::short(whole, 200)) } { (text::short(name, 60)) } " " bdi.literal { (note) }
            @for (path, name, value) in members { @if *room > 0 { (tree(&path, &name, value, room)) } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::request::Request;
    use super::*;

    const FILE: &str = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}
do:
  - fetch: {call: http, with: {method: get, endpoint: 'https://example.com/'}}
  - each: {for: {in: .refunds}, do: [{pay: {set: {id: '${ $item.id }'}}}]}";

    fn preview(selected: &'static str, results: Results) -> Preview {
        let build = move || {
            let draft =
                Draft::new(Request { source: FILE.to_owned(), selected: selected.to_owned(), ..Request::default() });
            Preview::new(&draft, &results, None, 0)
        };
        fleet_workflow::machine::on_big_stack(build).unwrap()
    }

    #[test]
    fn new_task_gets_the_real_result_of_the_one_before() {
        assert_eq!(preview("/do/1/each", Results::default()).unknown(), Some("fetch"));
        let fetched = || {
            let sample = json!({ "output": { "refunds": [{ "id": 1 }, { "id": 2 }, { "id": 3 }] } });
            Results { samples: [("fetch".to_owned(), vec![sample])].into(), ..Results::default() }
        };
        assert_eq!(preview("/do/1/each", fetched()).value_of(".refunds | length", 0).unwrap().0, Ok(json!(3)));
        let inner = preview("/do/1/each/do/0/pay", fetched());
        let (value, warnings) = inner.value_of("${ $item.id } of ${ .amount }", 0).unwrap();
        assert_eq!(value, Ok(json!("3 of null")));
        assert!(warnings.0.contains(".amount") && !warnings.0.contains("$item"), "{}", warnings.0);
    }

    #[test]
    fn any_key_has_a_path() {
        assert_eq!([below("", "a"), below("", "a b"), below("$item", "1")], [".a", ".[\"a b\"]", "$item[\"1\"]"]);
    }
}
