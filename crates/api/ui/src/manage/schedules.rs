//! The list of schedules, and the page of one.

mod actions;
pub(crate) mod words;

use fleet_core::Error;
use fleet_operations::jobs::states::JobState;
use fleet_operations::output::time_ms;
use fleet_operations::schedules::views::{Schedule, Ticks};
use fleet_operations::schedules::{self, Preview, Which};
use maud::{Html, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{BACKFILL, CANCEL_BACKFILL, CHANGE, CREATE, DELETE, PAUSE, RESUME, RUN};
use super::{answer, latest_jobs, milliseconds_or_nothing, workflow_link};
use crate::action::{Action, Look};
use crate::fields::plain;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

/// The next times that are shown.
const NEXT_TIMES: u32 = 5;

/// The schedules of all pages, for an optional part of a page: `None` if the visitor cannot read them.
pub(crate) async fn all(visit: &Visit) -> Option<Vec<Schedule>> {
    let mut all = Vec::new();
    let mut next = Some(String::new());
    while let Some(page) = next {
        let found = visit.glance(schedules::LIST, schedules::Page { limit: 0, page }).await?;
        all.extend(found.schedules);
        next = found.next;
    }
    Some(all)
}

fn switch(visit: &Visit, schedule: &Schedule, look: Look) -> Html {
    let action = if schedule.paused { RESUME } else { PAUSE };
    action.button(visit, &[("schedule", &schedule.name)], look)
}

fn next_time(visit: &Visit, schedule: &Schedule) -> Html {
    time::relative(time_ms(&schedule.next_at), visit.now_ms())
}

/// The version of the workflow that `schedule` runs, and whether that is the latest.
pub(crate) fn version(schedule: &Schedule) -> Html {
    let own = schedule.workflow.as_deref().and_then(|workflow| workflow.split_once(':')).unwrap_or_default().1;
    html! {
        (text::name(own))
        @if let Some(newer) = &schedule.newer_version {
            " " span.state.waiting { "latest is " (text::name(newer)) }
        } @else if schedule.plan.follow_latest {
            span.quiet { ", follows the latest" }
        }
    }
}

fn last_result(schedule: &Schedule) -> Html {
    html! { @if let Some(result) = &schedule.last_result { (state::badge(result)) } }
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let mut found =
        visit.read(schedules::LIST, schedules::Page { page: visit.query("page").to_owned(), limit: 0 }).await?;
    // The list of triggers has these.
    found.schedules.retain(|schedule| !schedule.of_trigger);
    let (rows, state_of) = (&found.schedules, |schedule: &Schedule| words::state(schedule, visit.now_ms()));
    let columns = vec![
        Column::new("Schedule", "name", |row: &Schedule| json!(row.name)).cell(
            |row| html! { (text::name(&row.name)) div.phone.quiet.small { (text::name(&words::when(&row.plan))) } },
        ),
        Column::new("Workflow", "workflow", |row: &Schedule| json!(row.workflow)).hidden(),
        Column::new("Version", "newerVersion", |row: &Schedule| json!(row.newer_version)).cell(version).narrow().wide(),
        Column::new("When", "when", |row: &Schedule| json!(words::when(&row.plan))).wide(),
        Column::state("State", "state", |row| json!(state_of(row))).wide(),
        Column::new("Last job", "lastResult", |row: &Schedule| json!(row.last_result)).cell(last_result).narrow(),
        Column::number("Skipped", "skipped", |row: &Schedule| json!(row.skipped)).wide(),
        Column::number("Missed", "missed", |row: &Schedule| json!(row.missed)).wide(),
        Column::time("Next", "nextAt", &visit, |row: &Schedule| json!(row.next_at)).cell(|row| match state_of(row) {
            "active" => next_time(&visit, row),
            other => html! { span.phone { (state::badge(other)) } },
        }),
        Column::buttons(|row: &Schedule| {
            html! {
                div.wide { (switch(&visit, row, Look::Small)) }
                (CHANGE.button(&visit, &[("schedule", &row.name)], Look::Small))
            }
        }),
    ];
    let next_step = "A schedule starts jobs of a deployed workflow at certain times.";
    let table = Table::new(&visit, "schedules", columns)
        .link(|schedule| visit.to("/schedules").below(&schedule.name))
        .next(found.next.as_deref())
        .empty(notice::empty("No job is scheduled", next_step, CREATE.button(&visit, &[], Look::Plain)));
    let notable =
        ["paused", "late", "behind"].map(|state| (rows.iter().filter(|row| state_of(row) == state).count(), state));
    let failing = rows.iter().filter(|row| row.last_result.as_ref().is_some_and(JobState::is_failure)).count();
    let title = answer(rows.len(), "schedule", &[notable.as_slice(), &[(failing, "failing")]].concat());
    let is_partial = found.next.is_some() || !visit.query("page").is_empty();
    let details = html! { @if is_partial { span.quiet { "in this part of the list" } } };
    let content = html! {
        (parts::heading(&title, details, CREATE.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(rows)) }
    };
    Ok(Page::new("Schedules", content).live(&[]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let schedule = visit.read(schedules::GET, Which { schedule: name.to_owned() }).await?;
    let preview = Preview { schedule: name.to_owned(), count: NEXT_TIMES, ..Preview::default() };
    let (latest, next) = tokio::join!(
        Box::pin(latest_jobs(&visit, "schedule", name)),
        Box::pin(visit.glance(schedules::PREVIEW, preview)),
    );
    let (fixed, state) = ([("schedule", name)], words::state(&schedule, visit.now_ms()));
    let buttons = html! {
        (CHANGE.button(&visit, &fixed, Look::Main))
        (RUN.button(&visit, &fixed, Look::Plain))
        @if schedule.plan.cron.is_some() || schedule.plan.every_ms.is_some() { (BACKFILL.button(&visit, &fixed, Look::Plain)) }
        (switch(&visit, &schedule, Look::Plain))
        (delete_button(&visit, DELETE, fixed[0], schedule.waiting))
    };
    let details = html! { (state::badge(state)) span.quiet { (text::name(&words::when(&schedule.plan))) } };
    let content = html! {
        (parts::heading(&format!("Schedule {name}"), details, buttons))
        (problem(&visit, &schedule, state))
        @if !schedule.plan.on.is_null() { (waiting(&visit, name, schedule.waiting, schedule.waiting_reason.as_deref())) }
        @for note in schedule.notes() {
            (notice::warning(html! { "Check the settings of this schedule" }, text::message(&note), html! {}))
        }
        div.columns {
            div.stack { (parts::sheet("Latest times", recent(&visit, &schedule))) (latest) }
            div.stack {
                @if let Some(next) = next.filter(|_| state != "finished") { (next_times(&visit, &next, state == "paused")) }
                (parts::sheet("Settings", settings(&visit, &schedule)))
                (Box::pin(super::notifications::sheet(&visit, "schedule", name)).await)
            }
        }
    };
    Ok(Page::new(format!("Schedule {name}"), content).live(&["job"]))
}

/// The notice about `count` events that wait for the schedule `name`.
pub(super) fn waiting(visit: &Visit, name: &str, count: u64, reason: Option<&str>) -> Html {
    let Some(reason) = reason else { return html! {} };
    let discard = actions::DISCARD.button(visit, &[("schedule", name), ("discard", &count.to_string())], Look::Small);
    notice::warning(html! { "Waiting starts: " (text::number(count)) }, text::message(&text::capital(reason)), discard)
}

/// The button that deletes the `object`. It names the `waiting` starts, and drops no more than these.
pub(super) fn delete_button(visit: &Visit, delete: Action, object: (&str, &str), waiting: u64) -> Html {
    if waiting == 0 {
        return delete.button(visit, &[object], Look::Plain);
    }
    let label = format!("Delete with waiting starts: {waiting}");
    delete.labelled(visit, &label, &[object, ("discard", &waiting.to_string())], Look::Plain)
}

fn problem(visit: &Visit, schedule: &Schedule, state: &str) -> Html {
    let (title, reason) = match state {
        "paused" => (
            html! { "The schedule starts no jobs until it is resumed" },
            if schedule.plan.on.is_null() { "Times during the pause are skipped." } else { "Its events wait." },
        ),
        "behind" => (
            html! { "The schedule catches up on times since " (next_time(visit, schedule)) },
            "Each time starts its job after the earlier ones. To skip them, pause the schedule and cancel its backfill.",
        ),
        "late" => (
            html! { "A job was due " (next_time(visit, schedule)) " and has not started" },
            "The site's leader starts scheduled jobs. Check the site with `fleetctl doctor`.",
        ),
        _ => return html! {},
    };
    notice::warning(title, text::message(reason), html! {})
}

fn recent(visit: &Visit, schedule: &Schedule) -> Html {
    let [started, skipped, missed] = [schedule.started, schedule.skipped, schedule.missed].map(text::number);
    html! {
        p.quiet { "So far: " (started) " started, " (skipped) " skipped, " (missed) " missed." }
        @if schedule.waiting > 0 { p { "Waiting for a job: " (text::number(schedule.waiting)) "." } }
        @if let Some(backfill) = schedule.backfill.as_ref().filter(|backfill| backfill.dropped > 0) {
            p { "The last backfill was cancelled: " (backfill.started) " started, " (backfill.dropped) " dropped." }
        }
        @if let Some(backfill) = schedule.backfill.as_ref().filter(|backfill| backfill.waiting > 0) {
            p {
                "Backfill: " (backfill.started) " started, " (backfill.waiting) " waiting, from "
                (time::exact(time_ms(&backfill.next))) " to " (time::exact(time_ms(&backfill.last))) ". "
                (CANCEL_BACKFILL.button(visit, &[("schedule", &schedule.name)], Look::Small))
            }
        }
        ul.list {
            @for occurrence in &schedule.recent {
                @let (state, remark) = words::outcome(occurrence);
                @let at = time::exact(time_ms(&occurrence.tick).or(time_ms(&occurrence.at)));
                li {
                    div {
                        @match &occurrence.job_id {
                            Some(job) => a href=(visit.to("/jobs").below(job)) { (at) },
                            None => (at),
                        }
                        @if !remark.is_empty() { div.small.quiet { (remark) } }
                    }
                    (state::badge(state))
                }
            }
        }
    }
}

fn next_times(visit: &Visit, preview: &Ticks, is_paused: bool) -> Html {
    let ticks = &preview.ticks;
    let list = html! {
        ul.list {
            @for tick in ticks {
                li {
                    div { (words::clock_time(tick.time.as_deref().unwrap_or_default())) div.small.quiet { (text::name(tick.note.as_deref().unwrap_or_default())) } }
                    span.quiet { (time::relative(time_ms(&tick.at), visit.now_ms())) }
                }
            }
        }
        p.hint { "Time zone: " (text::name(preview.zone.as_deref().unwrap_or("UTC"))) }
    };
    html! { @if !ticks.is_empty() { (parts::sheet(if is_paused { "Next times, if resumed" } else { "Next times" }, list)) } }
}

fn settings(visit: &Visit, schedule: &Schedule) -> Html {
    let (plan, member) = (&schedule.plan, |value: &Value| text::name(&plain(value)));
    let code = |value: &Value| html! { @if !value.is_null() && *value != json!({}) { code { (member(value)) } } };
    let [workflow, queue, overlap, catch_up] = [&schedule.workflow, &plan.queue, &plan.overlap, &plan.catch_up]
        .map(|text| text.as_deref().unwrap_or_default());
    html! {
        (parts::facts([
            ("Workflow", workflow_link(visit, workflow)),
            ("Version", version(schedule)),
            ("Last job", last_result(schedule)),
            ("Runs as", visit.person(schedule.principal.as_deref().unwrap_or_default())),
            ("Cron", code(&json!(plan.cron))),
            ("Events", code(&plan.on)),
            ("Input", code(&plan.input)),
            ("Calendar", html! { @if words::has_calendar(plan) { (code(&plan.calendar)) } }),
            ("Queue", html! { @if !queue.is_empty() { a href=(visit.to("/queues").below(queue)) { (text::name(queue)) } } }),
            ("Priority", member(&json!(plan.priority))),
            ("While a job runs", html! { (words::overlap(overlap, !plan.on.is_null())) }),
            ("After an outage", html! { @if plan.on.is_null() { (words::catch_up(catch_up)) } }),
            ("Random delay", milliseconds_or_nothing(plan.jitter_ms)),
            ("Starts", time::exact(time_ms(&plan.starts_at))),
            ("Ends", time::exact(time_ms(&plan.ends_at))),
            ("Most jobs", member(&json!(plan.max_runs))),
        ]))
        @if schedule.of_trigger {
            p.hint { "This schedule starts the jobs of " a href=(visit.to("/triggers").below(&schedule.name)) { "its trigger" } "." }
        }
        @if schedule.deployed {
            p.hint { "The workflow defines this schedule. Deploying a newer version replaces changes that are made here." }
        }
    }
}
