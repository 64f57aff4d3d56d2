//! The selected task of a job: input, request and result of one run, and all its runs.

use fleet_operations::jobs::states::TaskState;
use fleet_operations::jobs::views::Task;
use fleet_operations::jobs::views::runs::{TaskRun, TaskRunData};
use fleet_operations::output::time_ms;
use maud::{Html, html};
use serde_json::{Value, json};

use super::conversation::conversation;
use super::history::Run;
use super::outcome::error_in;
use super::retry;
use super::steps::Step;
use super::{Shown, files, logs};
use crate::action::Look;
use crate::fields::Fields;
use crate::pages::jobs;
use crate::parts::table::{Column, Table};
use crate::parts::{code, json, state, text, time};

/// `2 of 5` for a loop that has begun.
pub(super) fn iteration(task: &Task) -> Option<String> {
    let (begun, items) = task.iteration.zip(task.iterations).filter(|_| !task.outdated && task.skipped.is_none())?;
    Some(format!("{} of {}", text::number(begun), text::number(items)))
}

pub(super) fn why_skipped(task: &Task) -> Html {
    text::message(task.skipped.as_deref().unwrap_or_default())
}

fn took_ms(run: &TaskRun) -> Option<u64> {
    let has_time = !run.kept && run.state != TaskState::Skipped;
    Some(time_ms(&run.ended_at).filter(|_| has_time)?.saturating_sub(time_ms(&run.started_at)?))
}

/// The only one of the `effects` that ended with `run`.
fn effect_of<'a>(run: &TaskRun, effects: &[&'a Run<'a>]) -> Option<&'a Run<'a>> {
    let mut same = effects.iter().filter(|effect| Some(effect.span.to_ms) == time_ms(&run.ended_at));
    same.next().filter(|_| same.next().is_none() && run.state != TaskState::Skipped).copied()
}

pub(super) fn details(shown: &Shown<'_>) -> Html {
    let Some(task) = shown.selected else { return html! {} };
    let (visit, pointer) = (shown.visit, task.task.as_str());
    let effects: Vec<&Run<'_>> = shown.history.runs_of(pointer).filter(|run| !run.span.is_wait).collect();
    let runs: Vec<&TaskRun> = shown.runs_of(task).collect();
    let is_latest =
        |number: &u32| visit.query("run").is_empty() && runs.last().is_none_or(|last| last.number <= *number);
    let number = shown.runs.selected.as_ref().map(|data| data.number).filter(|number| !is_latest(number));
    let chosen = runs.iter().find(|run| Some(run.number) == number).copied();
    let state = chosen.map_or(task.current_state(), TaskRun::current_state);
    let has_data = state != TaskState::Pending && (chosen.is_some() || visit.query("run").is_empty());
    let effect = chosen.map_or(effects.last().copied().filter(|_| has_data && state != TaskState::Skipped), |run| {
        effect_of(run, &effects)
    });
    // The timeline shows the time of the effect alone, so this does too.
    let took = match (&state, effect) {
        (TaskState::Pending | TaskState::Skipped | TaskState::Kept, _) => None,
        (TaskState::Completed | TaskState::Faulted, Some(effect)) => Some(effect.took_ms()),
        _ => chosen.map_or(task.took_ms(visit.now_ms()), took_ms),
    };
    html! {
        section.task #task aria-label="Selected task" {
            div.title {
                h2 { (text::name(&task.name)) }
                (state::badge(&state))
                span.quiet {
                    @if let Some(run) = chosen { "run " (run.number) " " }
                    @if let Some(run) = chosen.or(runs.last().copied().filter(|_| has_data && !shown.runs.partial)).filter(|run| !run.iterations.is_empty()) {
                        "in iteration " (run.iteration()) " "
                    }
                    @if let Some(iteration) = iteration(task).filter(|_| chosen.is_none()) { "iteration " (iteration) " " }
                    @if let Some(ms) = took { "· " (time::took(ms)) }
                    @if let Some(node) = effect.and_then(|run| run.record.node.as_ref()).or(task.node.as_ref().filter(|_| took.is_some() && chosen.is_none())) { " on " (text::name(node)) }
                }
                div.buttons.end {
                    @if let Some(child) = effect.and_then(|run| run.child) {
                        a.button.small href=(visit.to("/jobs").below(child)) { "Open the child job" }
                    }
                    @if shown.has_ended() && task.started_at.is_some() {
                        (retry::link(visit, shown.job, "Run again from here", [pointer, ""], Look::Small))
                    }
                }
            }
            @if let Some((step, source)) = shown.steps.get(task).zip(shown.code.as_ref()) {
                p.quiet { (text::name(&text::capital(&step.kind()))) " at " (code::place(&jobs::address(visit, shown.job), source, step.at())) }
            }
            @if state == TaskState::Skipped {
                p { "Skipped: " @if let Some(run) = chosen { (text::message(run.reason.as_deref().unwrap_or_default())) } @else { (why_skipped(task)) } }
            }
            @if state == TaskState::Cancelled && shown.runs.selected.as_ref().is_some_and(|data| !data.request.is_null()) {
                p { "Its request may have had its effect. A job that continues this one sends it again." }
            }
            @if has_data { (values(shown, task, &state, &effects)) }
            @else if !visit.query("run").is_empty() { p.quiet { "This run is not known." } }
            @else if task.outdated { p.quiet { "This task has not run in the latest iteration." } }
            @else { p.quiet { "This task has not run." } }
            // The notice at the top has the screenshot of the task that failed the job.
            @if chosen.is_none() && error_in(&shown.job.error).instance.as_deref() != Some(pointer) { (files::of_failure(shown, task)) }
            @if let Some(effect) = effect { (logs::of_record(effect.record)) }
            @if runs.is_empty() && task.runs > 1 && visit.query("task").is_empty() {
                p { a href=(visit.here().with("task", pointer)) data-stay { "Show all " (text::count(task.runs, "run")) } }
            }
            @if runs.len() > 1 || (task.outdated && !runs.is_empty()) { (all_runs(shown, &runs)) }
        }
    }
}

/// The data of the shown run. Without a trace of it, the task has that of its latest run.
fn values(shown: &Shown<'_>, task: &Task, state: &TaskState, effects: &[&Run<'_>]) -> Html {
    let viewer = |title: &str, name: &str, value: &Value| json::viewer(shown.visit, title, name, value);
    let latest = || TaskRunData {
        input: task.input.clone(),
        output: task.output.clone(),
        error: task.error.clone(),
        partial: task.input.is_null() || (*state == TaskState::Completed && task.output.is_null()),
        ..TaskRunData::default()
    };
    let Some(data) = shown.runs.selected.clone().or_else(|| (*state != TaskState::Skipped).then(latest)) else {
        return html! {};
    };
    let mut variables = data.variables.as_object().cloned().unwrap_or_default();
    variables.shift_remove("context");
    // The request of a function has only its name.
    let has_request = !data.request.is_null() && !shown.steps.get(task).is_some_and(Step::is_function);
    let (detail, at_the_top) = (data.error.text("detail"), shown.job.error.text("detail"));

    // The journal has the reply of a model before `output.as`. An agent has no request: its effects are those of inner tasks.
    let run = shown.runs_of(task).find(|run| has_request && run.number == data.number);
    let result = run.and_then(|run| effect_of(run, effects)?.record.result());
    html! {
        (conversation(&data.request, result.unwrap_or(&data.output)))
        div.pair {
            (viewer("Input", "task-input", &data.input))
            @if !variables.is_empty() { (viewer("Variables", "task-variables", &variables.into())) }
            @if has_request { (viewer("Request", "task-request", &without_settings(&data.request))) }
            @if !data.error.is_null() { (viewer("Error", "task-error", &data.error)) }
            @else if matches!(state, TaskState::Completed | TaskState::Kept) { (viewer("Output", "task-output", &data.output)) }
        }
        @if !at_the_top.starts_with(detail) { (code::trace(detail)) }
        @if data.partial { p.hint { "Large values are shown as null or left out. “Events” has the complete results." } }
    }
}

/// The request to a tool without the settings of its server. Other requests stay as they are.
fn without_settings(request: &Value) -> Value {
    if request.get("is_stateless").is_none() {
        return request.clone();
    }
    let tool = json!(format!("{}.{}", request.text("server"), request.text("tool")));
    let others = ["arguments", "connection", "session", "note"].map(|name| Some((name, request.get(name)?.clone())));
    [("tool", tool)].into_iter().chain(others.into_iter().flatten()).collect()
}

fn all_runs(shown: &Shown<'_>, runs: &[&TaskRun]) -> Html {
    let mut rows: Vec<TaskRun> = runs.iter().map(|run| (*run).clone()).collect();
    // Failures first: they must not hide among thousands of iterations.
    rows.sort_by_key(|run| run.state != TaskState::Faulted);
    let iteration = Column::new("Iteration", "iterations", |run: &TaskRun| json!(run.iteration())).narrow();
    let columns = vec![
        Column::new("Run", "number", |run: &TaskRun| json!(run.number))
            .cell(|run| html! { "Run " (run.number) })
            .narrow(),
        if runs.iter().any(|run| !run.iterations.is_empty()) { iteration.wide() } else { iteration.hidden() },
        Column::state("State", "state", |run: &TaskRun| json!(run.current_state())),
        Column::new("Reason", "reason", |run: &TaskRun| json!(run.reason))
            .cell(|run| text::message(&text::short(run.reason.as_deref().unwrap_or_default(), 300))),
        Column::duration("Took", "tookMs", |run: &TaskRun| json!(took_ms(run))).wide(),
    ];
    let link = |run: &TaskRun| shown.visit.here().with("run", run.number);
    html! {
        h3 { @if shown.runs.partial { "The first " } @else { "All " } (text::count(rows.len(), "run")) }
        (Table::new(shown.visit, "runs", columns).link(link).without_search().render(&rows))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn request_shows_only_the_tool_and_its_arguments() {
        let arguments = json!({ "path": "a.csv" });
        let request =
            json!({ "server": "sheet", "tool": "read", "arguments": arguments, "idle_ms": 5, "is_stateless": true });
        assert_eq!(without_settings(&request), json!({ "tool": "sheet.read", "arguments": arguments }));
        assert_eq!(without_settings(&arguments), arguments);
    }
}
