//! The data that the selected task would receive now.
//!
//! The text may have changed since the last job, and the task may be new. So the current text runs as a dry run, in which each
//! call returns what it has really returned: in the selected job, or in a later run of that task alone.

mod declared;

use fleet_editor::dry_run::{DryRun, Recorded};
use fleet_editor::form::start::kind;
use fleet_editor::member_path;
use fleet_operations::jobs;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::{Job, JobJournal};
use fleet_workflow::expr::{Val, paths};
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::trace::{RunData, Trace};
use fleet_workflow::machine::{INTERPRETER_VERSION, retrying};
use maud::{Html, html};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::data::{self, Answers};
use super::draft::EditedWorkflow;
use super::request::{DRY_RUN, Request};
use crate::parts::{state, text};
use crate::visit::Visit;

/// Runs of single tasks whose results are used.
pub(super) const TRIALS_MAX: usize = 8;
/// A job with more runs of tasks is not replayed: that would happen after every pause in typing.
const RUNS_MAX: u64 = 5_000;
/// Members of one value that the source offers.
const VALUES_MAX: usize = 300;

/// A job with all that its replay needs.
#[derive(Clone)]
struct Past {
    job: Job,
    definition: Value,
    interpreter: u32,
    /// The events of its latest attempt, before the first result that is too large.
    journal: Vec<Event>,
    is_whole: bool,
}

impl Past {
    async fn read(visit: &Visit, job: Job) -> Self {
        let which = || jobs::Which { job: job.id().to_owned() };
        let asked = jobs::Journal { job: which().job, records_only: true, from: 0, outline: true };
        let is_short = !job.tasks_pending && job.tasks.iter().map(|task| u64::from(task.runs)).sum::<u64>() <= RUNS_MAX;
        let journal = if is_short { Box::pin(visit.glance(jobs::JOURNAL, asked)).await } else { None };
        let definition = Box::pin(visit.glance(jobs::DEFINITION, which())).await.map(|found| found.definition);
        let interpreter = journal.as_ref().and_then(|journal| journal.interpreter).unwrap_or(INTERPRETER_VERSION);
        let (events, has_all_events) = journal.map(|journal| latest_attempt(&journal, interpreter)).unwrap_or_default();
        let is_whole = definition.is_some() && has_all_events;
        Self { job, definition: definition.unwrap_or_default(), interpreter, journal: events, is_whole }
    }
}

/// The events that count for the latest attempt, before the first result that is too large, and whether that is all of them.
fn latest_attempt(journal: &JobJournal, interpreter: u32) -> (Vec<Event>, bool) {
    let all: Vec<Event> = journal.records.iter().map_while(|record| Event::deserialize(&record.event).ok()).collect();
    // An unread record may begin another attempt.
    if all.len() < journal.total {
        return (Vec::new(), false);
    }

    let mut events = Vec::new();
    for (position, event) in retrying::effective(all, interpreter).events {
        if journal.records[position as usize].shortened && matches!(event, Event::EffectEnded { .. }) {
            return (events, false);
        }
        events.push(event);
    }
    (events, true)
}

/// The jobs whose results are used.
#[derive(Clone, Default)]
pub(super) struct Results {
    selected: Option<Past>,
    /// The jobs of single tasks, oldest first.
    trials: Vec<Past>,
}

impl Results {
    pub(super) async fn read(visit: &Visit, job: Option<&Job>, trials: &[String]) -> Self {
        let mut results = Self::default();
        if let Some(job) = job.filter(|job| job.job_id.is_some()) {
            results.selected = Some(Past::read(visit, job.clone()).await);
        }
        for job in trials.iter().take(TRIALS_MAX) {
            results.add_trial(visit, job).await;
        }
        results
    }

    pub(super) async fn add_trial(&mut self, visit: &Visit, job: &str) {
        if let Some(job) = visit.glance(jobs::GET, jobs::Which { job: job.to_owned() }).await {
            self.trials.push(Past::read(visit, job).await);
            self.trials.drain(..self.trials.len().saturating_sub(TRIALS_MAX));
        }
    }

    /// Whether a job of a single task has not ended.
    pub(super) fn is_running(&self) -> bool {
        self.trials.iter().any(|trial| trial.job.ended_at.is_none())
    }

    /// The item of a loop at which the selected job has failed. Call it on a big stack.
    pub(super) fn failed_item(&self) -> Html {
        let described = || {
            let task = self.selected.as_ref().filter(|past| past.is_whole)?.job.error["instance"].as_str()?;
            let trace = self.replay().1?;
            let run = trace.runs().filter(|run| run.task == task && run.reason.is_some()).last()?;
            let position = *run.iterations.last()?;
            // In a parallel loop, the latest data may be that of another item.
            let data = trace.data(task).filter(|data| data.number == run.number && run.iterations.len() == 1);
            let item = data.and_then(|data| data.variables.get("item").map(Value::to_string));
            Some(html! {
                p { "Item " (position) " of the loop has failed. " @if let Some(item) = item { code { (text::short(&item, 300)) } } }
            })
        };
        described().unwrap_or_default()
    }

    /// Their calls, and the trace of the selected job.
    fn replay(&self) -> (Recorded, Option<Trace>) {
        let mut recorded = Recorded::default();
        let mut add = |past: &Past| {
            recorded.add(past.job.id(), past.interpreter, &past.definition, &past.job.input, &past.journal)
        };
        let trace = self.selected.as_ref().and_then(&mut add);
        self.trials.iter().for_each(|trial| drop(add(trial)));
        (recorded, trace)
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
    /// The same with the declared members that it lacks.
    declared_workflow_input: Value,
    /// What can be picked while `input` is not known. No run or expression receives it.
    declared_input: Option<Value>,
    output: Option<Value>,
    error: Value,
    /// The first task before it whose result is not known.
    unknown: Option<String>,
    /// Whether the data is that of the job, and not that of the current text.
    is_recorded: bool,
    /// Why the current text could not run.
    trouble: Option<String>,
    /// Whether the task's condition is false for this data.
    is_skipped: bool,
    /// Whether a value was too large to show.
    is_incomplete: bool,
}

impl Preview {
    /// Call it on a big stack. `samples` is the text of the sample responses, if a dry run is selected.
    pub(super) fn new(draft: &EditedWorkflow, results: &Results, samples: Option<&str>, now_ms: u64) -> Self {
        let typed = draft.input.clone().ok();
        let of_job = results.selected.as_ref().filter(|_| samples.is_none()).map(|past| past.job.input.clone());
        let mut preview = Self { workflow_input: of_job.or(typed).unwrap_or_else(|| json!({})), ..Self::default() };
        let Some(task) = draft.selected() else {
            return Self { input: Some(preview.workflow_input.clone()), ..preview };
        };
        preview.declared_workflow_input = declared::workflow_input(&draft.file, &preview.workflow_input);
        preview.declared_input = declared::task_input(&draft.file, &task.pointer);

        let repaired = without_invalid_task(draft, &task.pointer);
        let (recorded, of_job) = results.replay();
        let answers = samples.map_or(Answers::Recorded(&recorded), Answers::Samples);
        let run = data::dry_run(repaired.as_ref().unwrap_or(draft), &preview.workflow_input, answers, now_ms);
        preview.trouble = run.as_ref().err().filter(|_| draft.workflow.is_some()).cloned();
        let run = run.ok();
        // The job has the right data for a text with errors, and for the tasks that handle a failure.
        if !run.as_ref().is_some_and(|run| preview.take(&run.trace, &task.pointer)) {
            preview.unknown = run.as_ref().and_then(first_unanswered);
            let of_job = of_job.filter(|_| preview.unknown.is_none());
            preview.is_recorded = of_job.is_some_and(|trace| preview.take(&trace, &task.pointer));
        } else if repaired.is_some() {
            preview.output = None;
        }
        preview
    }

    /// Takes the data of the latest run of `task`. Returns whether it has run.
    fn take(&mut self, trace: &Trace, task: &str) -> bool {
        let Some(RunData { input, variables, output, error, is_incomplete, .. }) = trace.data(task) else {
            return false;
        };
        (self.input, self.variables, self.output, self.error) = (input, variables, output, json!(error));
        self.is_skipped = trace.runs().filter(|run| run.task == task).last().is_some_and(|run| run.skipped.is_some());
        self.is_incomplete = is_incomplete;
        true
    }

    /// The input for a run of the task alone, or why it has none. The task really runs, so the data must be that of the current text.
    pub(super) fn input_for_trial(&self) -> Result<&Value, String> {
        if let Some(name) = &self.unknown {
            return Err(format!("run `{name}` first, whose result it needs"));
        }
        let reason = match (&self.trouble, &self.input) {
            (Some(trouble), _) => trouble,
            _ if self.is_recorded => {
                "its data is from the job, and the current workflow does not reach it; run the workflow"
            }
            _ if self.is_skipped => "its condition is false for this data",
            _ if self.is_incomplete => "its data is above 256 KiB",
            (None, None) => "no data reaches it",
            (None, Some(input)) => return Ok(input),
        };
        Err(reason.to_owned())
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
    pub(super) fn value_of(&self, expression: &str, now_ms: u64) -> Option<(Result<Value, String>, Html)> {
        let needs_job = ["$secrets", "$task", "$runtime", "$workflow.id", "$workflow.started"]
            .iter()
            .any(|name| expression.contains(name));
        let input = self.input.as_ref().filter(|_| self.unknown.is_none() && !self.is_incomplete && !needs_job)?;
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
            all.extend(
                value.as_object().into_iter().flatten().take(VALUES_MAX).map(|(key, _)| member_path(&root, key)),
            );
        }
        all
    }

    /// The input, or its expected members while it is not known.
    pub(super) fn pickable_input(&self) -> Option<&Value> {
        self.input.as_ref().or(self.declared_input.as_ref())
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
        let whole = Some(&self.declared_workflow_input)
            .filter(|whole| !whole.is_null() && Some(*whole) != self.input.as_ref() && has_members(whole));
        let wider = [("$context", context), ("$workflow.input", whole)]
            .into_iter()
            .filter_map(|(path, value)| Some((path.to_owned(), value?)));
        locals.chain(self.pickable_input().map(|input| (String::new(), input))).chain(wider).collect()
    }

    pub(super) fn render(&self, visit: &Visit, draft: &EditedWorkflow, results: &Results) -> Html {
        let is_task = draft.selected().is_some();
        let has_task =
            |job: &&Job| job.tasks.iter().any(|one| draft.selected().is_some_and(|task| task.name == one.name));
        let trial = results.trials.iter().map(|trial| &trial.job).rfind(has_task);
        let is_cut = results.selected.iter().chain(results.trials.last()).any(|past| !past.is_whole);
        html! {
            @if let Some(trial) = trial {
                p { a href=(visit.to("/jobs").below(trial.id())) { "Run of this task" } " " (state::badge(&trial.state)) }
                @if let Some(reason) = trial.reason.as_ref().filter(|_| trial.state == JobState::Queued) {
                    p.quiet { (text::message(&text::capital(reason))) }
                }
                (data::error(&trial.error, false))
            }
            @if let Some(trouble) = &self.trouble { p.warning { "The preview has failed: " (text::message(trouble)) } }
            @if let Some(name) = &self.unknown {
                p.quiet { "The result of " (text::name(name)) " is not known for this data. Select it, or the loop around it, and choose “Run this task only”, or run the workflow." }
                @if is_cut { p.hint { "A job with a result above 1 MiB, or with thousands of steps, is not used whole. Test with less data." } }
            } @else if self.input.is_none() && self.is_incomplete {
                p.quiet { "The input is larger than 256 KiB, so it is not shown. Test with less data." }
            } @else if self.input.is_none() {
                p.quiet { "No data reaches this task: an earlier task fails, a list is empty, the job takes another way, or the source has errors." }
            }
            @for (path, value) in self.roots() {
                @let title = match path.as_str() {
                    "" if self.input.is_none() => "Expected fields, still without values",
                    "" if is_task => "Input",
                    "" => "Input of the workflow",
                    other => other,
                };
                h3 { (title) }
                div.tree.picks role="group" aria-label=(title) { (super::picks::pickable(&path, value)) }
            }
            @if self.input.is_some() {
                p.hint {
                    @if is_task { "A click on a name inserts it into the last field. " } @else { "Enter another one under “Test”. " }
                    @if self.workflow_input == json!({}) && matches!(kind::of(&draft.file), "webhook" | "queue") {
                        "For data to pick from, paste an example under “Start”. "
                    }
                    @if self.is_recorded { "This data is from the job, before your changes." }
                    @else if draft.request.data == DRY_RUN { "This data is from the dry run." }
                    @else if draft.input.as_ref() == Ok(&self.workflow_input) { (draft.origin.explanation()) }
                }
                @if trial.is_none_or(|trial| trial.error.is_null()) { (data::error(&self.error, false)) }
                @if let Some(output) = &self.output { (data::value("Output", output)) }
                @else if let Some(trial) = trial.filter(|trial| trial.state == JobState::Completed) {
                    (data::value("Output of its last run", &trial.output))
                }
            }
        }
    }
}

/// An invalid `draft` with a pause in place of the task at `pointer`. A half-filled task needs data to pick from.
fn without_invalid_task(draft: &EditedWorkflow, pointer: &str) -> Option<EditedWorkflow> {
    let mut file = draft.workflow.is_none().then(|| draft.file.clone())?;
    let task = file.pointer_mut(pointer)?.as_object_mut()?;
    task.retain(|key, _| key == "input");
    task.insert("wait".to_owned(), json!({ "seconds": 1 }));
    Some(EditedWorkflow::new(Request { source: file.to_string(), ..Request::default() }))
}

/// The name of the first task whose result is not known.
fn first_unanswered(run: &DryRun) -> Option<String> {
    run.tasks.iter().find(|task| run.unanswered.contains(&task.pointer)).map(|task| task.name.clone())
}

#[cfg(test)]
mod tests {
    use fleet_operations::jobs::views::JournalRecord;
    use fleet_workflow::machine::command::EffectPath;
    use fleet_workflow::machine::event::{ErrorObject, Outcome};

    use super::*;

    const FILE: &str = "document: {dsl: 1.0.3, namespace: a, name: b, version: 1.0.0}
do:
  - fetch: {call: http, with: {method: get, endpoint: 'https://example.com/'}}
  - each:
      for: {in: .refunds}
      do:
        - look: {call: http, with: {method: get, endpoint: 'https://example.com/${ $item }'}}
        - pay: {set: {id: '${ $item }'}}";

    /// The preview in `text`, after a job of [`FILE`] that has got this many results.
    fn preview(text: String, selected: &'static str, results: usize) -> Preview {
        let ended = |path: &str, result| Event::effect_ended(EffectPath(path.to_owned()), 1, Outcome::Ok(result));
        let journal = [
            Event::started(0),
            ended("/do/0/fetch", json!({ "refunds": [1, 2] })),
            ended("/do/1/each/0/do/0/look", json!({ "account": "first" })),
            ended("/do/1/each/1/do/0/look", json!({ "account": "second" })),
        ];
        let build = move || {
            let (definition, job) =
                (fleet_editor::parse_value(FILE).unwrap(), Job { input: json!({}), ..Job::default() });
            let selected_job = Some(Past {
                job,
                definition,
                interpreter: INTERPRETER_VERSION,
                journal: journal[..=results].to_vec(),
                is_whole: true,
            });
            let draft =
                EditedWorkflow::new(Request { source: text, selected: selected.to_owned(), ..Request::default() });
            Preview::new(&draft, &Results { selected: selected_job, trials: Vec::new() }, None, 0)
        };
        fleet_workflow::machine::on_big_stack(build).unwrap()
    }

    #[test]
    fn new_task_gets_the_real_result_of_the_one_before() {
        assert_eq!(preview(FILE.to_owned(), "/do/1/each", 0).unknown.as_deref(), Some("fetch"));
        assert_eq!(preview(FILE.to_owned(), "/do/1/each", 1).value_of(".refunds | length", 0).unwrap().0, Ok(json!(2)));
        let (value, warnings) =
            preview(FILE.to_owned(), "/do/1/each/do/1/pay", 3).value_of("${ .account } of ${ .amount }", 0).unwrap();
        assert!(value.unwrap_err().contains("`.amount` is missing"));
        let warnings = warnings.into_string();
        assert!(warnings.contains(".amount") && !warnings.contains(".account"), "{}", warnings);
    }

    #[test]
    fn retried_job_has_the_results_of_its_latest_attempt() {
        let ended = |outcome| Event::effect_ended(EffectPath("/do/0/fetch".to_owned()), 1, outcome);
        let failure = ended(Outcome::Err(ErrorObject::standard("communication", 503, "Busy", "try later")));
        let success = ended(Outcome::Ok(json!("second")));
        for failed in [None, Some(1)] {
            let retried = Event::Retried { failed, at_ms: 1 };
            let all = [Event::started(0), failure.clone(), retried, Event::started(1), success.clone()];
            let records = (0..).zip(all).map(|(position, event)| JournalRecord {
                position,
                node: None,
                event: json!(event),
                shortened: false,
            });
            let mut journal = JobJournal { records: records.collect(), total: 5, ..JobJournal::default() };

            let (events, is_whole) = latest_attempt(&journal, INTERPRETER_VERSION);
            assert!(is_whole && events.contains(&success) && !events.contains(&failure), "{events:?}");

            journal.records[4].shortened = true;
            assert_eq!(latest_attempt(&journal, INTERPRETER_VERSION), (events[..events.len() - 1].to_vec(), false));

            journal.records.truncate(2);
            assert_eq!(latest_attempt(&journal, INTERPRETER_VERSION), (Vec::new(), false));
        }
    }

    #[test]
    fn item_never_gets_the_result_of_another() {
        let with_list =
            |list: &str| preview(FILE.replace("in: .refunds", &format!("in: '{list}'")), "/do/1/each/do/1/pay", 3);
        assert_eq!(
            with_list(".refunds | reverse").value_of("[$item, .account]", 0).unwrap().0,
            Ok(json!([1, "first"]))
        );
        assert_eq!(with_list("[3]").unknown.as_deref(), Some("look"));
        assert_eq!(with_list("[1, 3]").value_of("[$item, .account]", 0).unwrap().0, Ok(json!([1, "first"])));
    }

    #[test]
    fn changed_request_has_no_result() {
        for more in ["", "\n  - stamp: {set: '${ now }'}"] {
            let changed = preview(FILE.replace("example.com/'", "example.com/other'") + more, "/do/1/each", 1);
            assert_eq!(changed.unknown.as_deref(), Some("fetch"), "{more}");
        }
    }

    #[test]
    fn task_never_runs_alone_with_the_data_of_an_old_text() {
        let pay = "/do/1/each/do/1/pay";
        assert_eq!(preview(FILE.to_owned(), pay, 3).input_for_trial(), Ok(&json!({ "account": "second" })));
        let changed = preview(FILE.replace("in: .refunds", "in: '[]'"), pay, 3);
        assert!(changed.input.is_some() && changed.input_for_trial().unwrap_err().contains("from the job"));
    }

    #[test]
    fn half_filled_task_keeps_its_data() {
        let text = format!("{FILE}\n  - ask: {{call: approval, with: {{notify: {{via: slack}}}}}}");
        let found = preview(text, "/do/2/ask", 3);
        assert_eq!([found.input, found.output], [Some(json!({ "id": 2 })), None]);
    }

    #[test]
    fn any_key_has_a_path() {
        assert_eq!(
            [member_path("", "a"), member_path("", "a b"), member_path("$item", "1")],
            [".a", ".[\"a b\"]", "$item[\"1\"]"]
        );
    }
}
