//! The tasks of a job, as a timeline and as a table. The timeline of a long workflow hides routine tasks.

use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::views::Task;
use fleet_operations::jobs::views::runs::TaskRun;
use fleet_operations::output::time_ms;
use fleet_workflow::dsl::call::agent::AGENT;
use maud::{Html, html};
use serde_json::json;

use super::Shown;
use super::steps::Step;
use crate::address::Address;
use crate::parts::table::{Column, Table};
use crate::parts::timeline::{self, Row, Span};
use crate::parts::{notice, state, text};

/// A timeline with at most this many tasks shows all of them.
const SHORT_MAX: usize = 14;
/// Routine tasks in a row that become one line.
const FOLDED_MIN: usize = 3;
/// A task is not routine if it took this part of the job's time.
const SLOW_PERCENT: u64 = 10;
/// Rows of a timeline. The table has all tasks.
const ROWS_MAX: usize = 400;
/// Skipped tasks whose reasons are below the timeline.
const SKIPS_MAX: usize = 5;

fn link(shown: &Shown<'_>, task: &Task) -> Address {
    shown.visit.here().with("task", &task.task).without("run").without("runs-page")
}

fn is_selected(shown: &Shown<'_>, task: &Task) -> bool {
    shown.selected.is_some_and(|selected| selected.task == task.task)
}

/// Whether `task` is a part of an agent's loop. Its condition means nothing to the author of the workflow.
fn is_generated(task: &Task) -> bool {
    task.task.strip_prefix("/use/functions/").is_some_and(|function| function.starts_with(AGENT))
}

fn failures(shown: &Shown<'_>, task: &Task) -> usize {
    shown.history.runs_of(&task.task).filter(|run| run.span.tone == "faulted").count()
}

/// The runs of the journal, and those that it lacks. Kept steps took their time in an earlier job, so they have none here.
fn spans(shown: &Shown<'_>, task: &Task) -> Vec<Span> {
    let mut spans: Vec<Span> = shown.history.runs_of(&task.task).map(|run| run.span).collect();
    let (has_records, now_ms) = (!spans.is_empty(), shown.visit.now_ms());
    let span = |state: &TaskState, started_at: &Option<String>, ended_at: &Option<String>| {
        let is_recorded =
            has_records && ended_at.is_some() && !matches!(state, TaskState::Cancelled | TaskState::Skipped);
        let (from_ms, to_ms) = (time_ms(started_at).filter(|_| !is_recorded)?, time_ms(ended_at).unwrap_or(now_ms));
        let tone = if *state == TaskState::Skipped { "pending" } else { state::tone(state) };
        Some(Span { from_ms, to_ms, tone, is_wait: *state == TaskState::Waiting })
    };
    let traced: Vec<&TaskRun> = shown.runs_of(task).collect();
    spans.extend(
        traced.iter().filter(|run| !run.kept).filter_map(|run| span(&run.state, &run.started_at, &run.ended_at)),
    );
    if (traced.is_empty() || shown.runs.partial) && !task.kept {
        spans.extend(span(&task.state, &task.started_at, &task.ended_at));
    }
    if let Some(began_ms) = time_ms(&shown.job.started_at).filter(|_| shown.job.retry_of.is_some()) {
        spans.retain(|span| span.to_ms >= began_ms);
        spans.iter_mut().for_each(|span| span.from_ms = span.from_ms.max(began_ms));
    }
    spans
}

fn row(shown: &Shown<'_>, task: &Task) -> Row {
    let (runs, failures) = (u64::from(task.runs), failures(shown, task));
    let kept = shown.runs_of(task).filter(|run| run.kept).count();
    let mut effects = shown.history.runs_of(&task.task).filter(|run| !run.span.is_wait);
    let label = html! {
        (text::name(&task.name))
        @if let Some(step) = shown.steps.get(task).filter(|step| !step.is_function()) { " " span.note { (text::name(&step.kind())) } }
        @if let Some(node) = effects.find_map(|run| run.earlier_node) { " " span.note { "moved from " (text::name(node)) } }
        @if failures > 0 && (runs > 1 || task.state != TaskState::Faulted) { " " span.faulted.note { (failures) " failed" } }
        @else if kept > 0 && task.current_state() != TaskState::Kept { " " span.note { (kept) " kept" } }
        @else if runs > 1 { " " span.note { (text::number(runs)) " ×" } }
        @if let Some(iteration) = super::task::iteration(task) { " " span.note { (iteration) } }
        @if let state @ (TaskState::Skipped | TaskState::Kept) = task.current_state() { " " span.note aria-hidden="true" { (state) } }
    };
    let (state, level) = (task.current_state().to_string(), shown.history.level(&task.task));
    Row {
        label,
        link: link(shown, task),
        state,
        level,
        is_selected: is_selected(shown, task),
        spans: spans(shown, task),
    }
}

pub(super) fn timeline(shown: &Shown<'_>) -> Html {
    let (visit, tasks) = (shown.visit, &shown.job.tasks);
    if tasks.is_empty() {
        return elsewhere(shown);
    }
    let slow_ms = shown.job.took_ms(visit.now_ms()).unwrap_or_default() * SLOW_PERCENT / 100;
    let folds = tasks.len() > SHORT_MAX && visit.query("routine").is_empty();
    let is_routine = |task: &Task| {
        let is_fast = task.took_ms(visit.now_ms()).is_none_or(|ms| ms <= slow_ms);
        folds
            && matches!(task.current_state(), TaskState::Completed | TaskState::Kept | TaskState::Pending)
            && is_fast
            && failures(shown, task) == 0
            && !is_selected(shown, task)
    };
    let mut rows = Vec::new();
    for group in
        tasks.chunk_by(|one, next| one.current_state() == next.current_state() && is_routine(one) && is_routine(next))
    {
        if group.len() < FOLDED_MIN {
            rows.extend(group.iter().map(|task| row(shown, task)));
        } else {
            let label = html! { span.quiet { (group.len()) " " (state::word(group[0].current_state())) " tasks" } };
            let spans = group.iter().flat_map(|task| spans(shown, task)).collect();
            rows.push(Row { label, link: visit.here().with("routine", "shown"), spans, ..row(shown, &group[0]) });
        }
    }
    html! {
        (timeline::timeline(&rows[..rows.len().min(ROWS_MAX)]))
        @for (task, warning) in tasks.iter().filter_map(|task| Some((task, task.warning.as_ref()?))).take(SKIPS_MAX) {
            (crate::parts::notice::warning(html! { "Task " (text::name(&task.name)) }, text::message(&text::capital(warning)), html! {}))
        }
        @for task in tasks.iter().filter(|task| task.skipped.is_some() && !is_selected(shown, task) && !is_generated(task)).take(SKIPS_MAX) {
            p.hint { a href=(link(shown, task)) data-stay { (text::name(&task.name)) } " was skipped: " (super::task::why_skipped(task)) }
        }
        @if tasks.iter().any(|task| task.kept) { p.hint { "A kept task did not run again. Its result is from the earlier job." } }
        @if rows.len() > ROWS_MAX { p.hint { "The first " (ROWS_MAX) " rows are shown. “Tasks” has all." } }
        @if !visit.query("routine").is_empty() { div.foot { a href=(visit.here().without("routine")) data-stay { "Hide routine tasks" } } }
    }
}

pub(super) fn table(shown: &Shown<'_>) -> Html {
    let mut columns = vec![
        Column::new("Task", "name", |task: &Task| json!(task.name)),
        Column::state("State", "state", |task: &Task| json!(task.current_state())),
        Column::new("Place", "task", |task: &Task| json!(task.task)).hidden(),
        Column::new("Note", "skipped", |task: &Task| json!(task.skipped)).cell(super::task::why_skipped).wide(),
        Column::new("Node", "node", |task: &Task| json!(task.node)).narrow().wide(),
        Column::number("Runs", "runs", |task: &Task| json!(task.runs)).wide(),
        Column::duration("Took", "tookMs", |task: &Task| json!(task.took_ms(shown.visit.now_ms()))),
    ];
    if shown.code.is_some() {
        let kind = |task: &Task| json!(shown.steps.get(task).map(Step::kind));
        columns.insert(1, Column::new("Kind", "kind", kind).wide());
    }
    let table = Table::new(shown.visit, "tasks", columns).link(|task| link(shown, task)).empty(elsewhere(shown));
    table.render(&shown.job.tasks)
}

/// Stands in place of tasks that this site does not know.
fn elsewhere(shown: &Shown<'_>) -> Html {
    let (visit, site) = (shown.visit, &shown.job.site);
    if visit.site().is_some_and(|selected| selected.name == *site) || shown.job.state == JobState::Transferring {
        return notice::empty("No tasks to show", "The job has not started here.", html! {});
    }
    let there = html! { a.button href=(visit.here().with("site", site)) { "Open the job at " (text::name(site)) } };
    notice::empty("The job is at another site", "Only that site knows its tasks.", there)
}
