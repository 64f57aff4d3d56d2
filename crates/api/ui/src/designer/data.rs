//! The run whose states and data the designer shows: an earlier job or a dry run. Both have the view of a job.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use fleet_diagram::Mark;
use fleet_editor::OutlinedTask;
use fleet_editor::dry_run::{self, DryRun, End, Recorded, Samples};
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::{Job, Task};
use fleet_operations::output::time_ms;
use fleet_protocol::pb::v1;
use fleet_workflow::machine::TaskReport;
use maud::{Html, html};
use serde_json::{Value, json};

use super::draft::EditedWorkflow;
use super::request::DRY_RUN;
use crate::fields::{Fields, plain};
use crate::parts::{graph, notice, state, text, time};
use crate::visit::Visit;

/// A dry run stops at its first step after this time.
const DRY_RUN_TIME_MAX: Duration = Duration::from_secs(2);
/// Characters of a value that are shown.
const CHARACTERS_MAX: usize = 20_000;

pub(super) struct Data {
    /// A dry run has no id. If nothing is selected, there is also no state.
    pub(super) run: Job,
    /// The waits that a dry run has skipped.
    waited_ms: u64,
}

impl Default for Data {
    fn default() -> Self {
        Self::of_job(Job::from(&v1::Job::default()))
    }
}

impl Data {
    pub(super) fn of_job(run: Job) -> Self {
        Self { run, waited_ms: 0 }
    }

    pub(super) fn of_dry_run(
        draft: &EditedWorkflow,
        input: &Value,
        samples: &str,
        now_ms: u64,
    ) -> Result<Self, String> {
        let run = dry_run(draft, input, Answers::Samples(samples), now_ms)?;
        let mut job = Job { input: input.clone(), ..Self::default().run };
        let (state, reason) = match run.end {
            End::Completed(output) => {
                job.output = output;
                (JobState::Completed, None)
            }
            End::Failed(error) => {
                job.error = json!(error);
                (JobState::Failed, None)
            }
            End::Waiting => (JobState::Waiting, Some("A task waits for an event. Add one to its samples.")),
            End::Stopped => {
                (JobState::from("stopped"), Some("It took too many steps. Check the loops, or use less input."))
            }
        };
        let task = |task: &TaskReport| Task {
            task: task.pointer.clone(),
            name: task.name.clone(),
            state: plain(&json!(task.state)).as_str().into(),
            runs: task.runs.try_into().unwrap_or(u32::MAX),
            input: json!(task.input),
            output: json!(task.output),
            error: json!(task.error),
            skipped: task.skipped.clone(),
            outdated: task.is_outdated,
            iteration: task.iteration.map(|(begun, _)| begun),
            iterations: task.iteration.map(|(_, items)| items),
            ..Task::from(&v1::Task::default())
        };
        let reason = reason.map(str::to_owned);
        let tasks = run.tasks.iter().map(task).collect();
        Ok(Self { run: Job { state, reason, tasks, ..job }, waited_ms: run.waited_ms })
    }

    /// The report of a task. An edit may have moved the task since the run, so a unique name is enough.
    pub(super) fn task(&self, pointer: &str, name: &str) -> Option<&Task> {
        let tasks = &self.run.tasks;
        let mut named = tasks.iter().filter(|task| task.name == name);
        let unique = named.next().filter(|_| named.next().is_none());
        unique.or_else(|| tasks.iter().find(|task| task.task == pointer))
    }

    pub(super) fn marks(&self, tasks: &[OutlinedTask]) -> BTreeMap<String, Mark> {
        let mark = |task: &OutlinedTask| {
            let report = self.task(&task.pointer, &task.name)?;
            Some((task.pointer.clone(), graph::mark(report)))
        };
        tasks.iter().filter_map(mark).collect()
    }

    pub(super) fn is_unfinished_job(&self) -> bool {
        self.run.job_id.is_some() && self.run.ended_at.is_none()
    }

    /// The origin and the state of the run, in one line.
    pub(super) fn summary(&self, visit: &Visit) -> Html {
        let (id, waited_ms) = (self.run.job_id.as_deref().unwrap_or_default(), self.waited_ms);
        html! {
            @if !self.run.state.as_str().is_empty() {
                p {
                    @if id.is_empty() { "Dry run" } @else { a href=(visit.to("/jobs").below(id)) { "Job " (text::short_id(id)) } }
                    " " (state::badge(&self.run.state))
                    @if waited_ms > 0 { span.quiet { " after " (time::took(waited_ms)) " of skipped waits" } }
                }
            }
        }
    }

    /// The end of the run.
    pub(super) fn result(&self, visit: &Visit) -> Html {
        html! {
            (self.summary(visit))
            @if let Some(reason) = &self.run.reason { p { (text::message(reason)) } }
            (error(&self.run.error, true))
            @if self.run.state == JobState::Completed { (value("Output of the workflow", &self.run.output)) }
        }
    }

    /// The choices of [`Request::data`](super::request::Request::data).
    pub(super) fn choices(&self, visit: &Visit, chosen: &str, jobs: &[Job]) -> Html {
        let is_listed = jobs.iter().any(|job| job.job_id == self.run.job_id);
        let own = Some(&self.run).filter(|job| !is_listed && job.job_id.is_some());
        html! {
            option value="" selected[chosen.is_empty()] { "No run, only the input" }
            option value=(DRY_RUN) selected[chosen == DRY_RUN] { "A dry run" }
            @for job in own.into_iter().chain(jobs) {
                @let age = Duration::from_millis(visit.now_ms().saturating_sub(time_ms(&job.created_at).unwrap_or_default()));
                @let id = job.job_id.as_deref().unwrap_or_default();
                option value=(id) selected[job.job_id == self.run.job_id] {
                    "Job " (text::short_id(id)) ", " (state::word(&job.state)) ", "
                    (fleet_core::time::age(age)) " ago"
                }
            }
        }
    }
}

/// The results of the calls in a dry run.
#[derive(Clone, Copy)]
pub(super) enum Answers<'a> {
    /// The text of the sample responses.
    Samples(&'a str),
    Recorded(&'a Recorded),
}

/// Runs the text with these `answers`. Call it on a big stack.
pub(super) fn dry_run(
    draft: &EditedWorkflow,
    input: &Value,
    answers: Answers<'_>,
    now_ms: u64,
) -> Result<DryRun, String> {
    let workflow = draft.workflow.as_ref().ok_or("the dry run continues when the source has no errors")?;
    let began = Instant::now();
    let is_late = || began.elapsed() > DRY_RUN_TIME_MAX;
    let run = match answers {
        Answers::Samples(text) => {
            Samples::parse(text).and_then(|samples| dry_run::run(workflow, input, samples, now_ms, &is_late))
        }
        Answers::Recorded(recorded) => dry_run::run_recorded(workflow, input, recorded, now_ms, &is_late),
    };
    run.map_err(|error| error.to_string())
}

pub(super) fn value(title: &str, value: &Value) -> Html {
    let json = text::short(&format!("{value:#}"), CHARACTERS_MAX);
    html! {
        h3 { (title) }
        @if let Some(tables) = super::picks::with_tables(value) {
            div.tree.picks tabindex="0" role="group" aria-label=(title) { (tables) details { summary { "As JSON" } pre { (json) } } }
        } @else {
            pre.tree tabindex="0" role="group" aria-label=(title) { (json) }
        }
    }
}

/// The error of a task or a job; nothing for `null`.
pub(super) fn error(error: &Value, leads_to_task: bool) -> Html {
    let title = html! { (text::name(error.text("title"))) " (" (error.number("status")) ")" };
    let task = error.text("instance");
    let button = html! { @if leads_to_task && task.len() > 1 { button.small type="button" data-select=(task) { "Show the task" } } };
    html! { @if !error.is_null() { (notice::fault(title, text::message(error.text("detail")), button)) } }
}
