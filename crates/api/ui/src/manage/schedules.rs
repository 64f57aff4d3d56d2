//! The list of schedules, and the page of one.

mod actions;
mod words;

use fleet_core::Error;
use maud::{Markup, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{CHANGE, CREATE, DELETE, PAUSE, RESUME, RUN};
use super::{answer, count_in, duration, extended, latest_jobs, workflow_link};
use crate::action::Look;
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

/// The next times that are shown.
const NEXT_TIMES: u32 = 5;

fn switch(visit: &Visit, schedule: &Value, look: Look) -> Markup {
    let action = if schedule.flag("paused") { RESUME } else { PAUSE };
    action.button(visit, &[("schedule", schedule.text("name"))], look)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("schedule list", json!({ "page": visit.query("page") })).await?;
    let rows = extended(
        found.items("schedules"),
        |schedule| json!({ "state": words::state(schedule, visit.now_ms()), "when": words::when(schedule) }),
    );
    let columns = vec![
        Column::new("Schedule", "name"),
        Column::new("Workflow", "workflow").hidden(),
        Column::new("When", "when").wide(),
        Column::state("State", "state").wide(),
        Column::number("Skipped", "skipped").wide(),
        Column::number("Missed", "missed").wide(),
        Column::time("Next", "nextAt", &visit).cell(|row| match row.text("state") {
            "active" => time::relative(row.time("nextAt"), visit.now_ms()),
            other => html! { span.phone { (state::badge(other)) } },
        }),
        Column::buttons(|row| {
            html! {
                div.wide { (switch(&visit, row, Look::Small)) }
                (CHANGE.button(&visit, &[("schedule", row.text("name"))], Look::Small))
            }
        }),
    ];
    let next_step = "A schedule starts jobs of a deployed workflow at certain times.";
    let table = Table::new(&visit, "schedules", columns)
        .link(|schedule| visit.to("/schedules").below(schedule.text("name")))
        .next(&found["next"])
        .empty(notice::empty("No job is scheduled", next_step, CREATE.button(&visit, &[], Look::Plain)));
    let title = answer(rows.len(), "schedule", &["paused", "late"].map(|state| (count_in(&rows, &[state]), state)));
    let is_partial = found["next"].is_string() || !visit.query("page").is_empty();
    let details = html! { @if is_partial { span.quiet { "in this part of the list" } } };
    let content = html! {
        (parts::heading(&title, details, CREATE.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(&rows)) }
    };
    Ok(Page::new("Schedules", content).live(&[]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let schedule = visit.read_json("schedule get", json!({ "schedule": name })).await?;
    let (latest, next) = tokio::join!(
        Box::pin(latest_jobs(&visit, "schedule", name)),
        Box::pin(visit.glance_json("schedule preview", json!({ "schedule": name, "count": NEXT_TIMES }))),
    );
    let (fixed, state) = ([("schedule", name)], words::state(&schedule, visit.now_ms()));
    let buttons = html! {
        (CHANGE.button(&visit, &fixed, Look::Main))
        (RUN.button(&visit, &fixed, Look::Plain))
        (switch(&visit, &schedule, Look::Plain))
        (DELETE.button(&visit, &fixed, Look::Plain))
    };
    let details = html! { (state::badge(state)) span.quiet { (text::name(&words::when(&schedule))) } };
    let content = html! {
        (parts::heading(&format!("Schedule {name}"), details, buttons))
        (problem(&visit, &schedule, state))
        div.columns {
            div.stack { (parts::sheet("Latest times", recent(&visit, &schedule))) (latest) }
            div.stack {
                @if state != "finished" { (next_times(&visit, &next, state == "paused")) }
                (parts::sheet("Settings", settings(&visit, &schedule)))
            }
        }
    };
    Ok(Page::new(format!("Schedule {name}"), content).live(&["job"]))
}

fn problem(visit: &Visit, schedule: &Value, state: &str) -> Markup {
    let (title, reason) = match state {
        "paused" => {
            (html! { "The schedule starts no jobs until it is resumed" }, "Times during the pause are skipped.")
        }
        "late" => (
            html! { "A job was due " (time::relative(schedule.time("nextAt"), visit.now_ms())) " and has not started" },
            "The site's leader starts scheduled jobs. Check the site with `fleetctl doctor`.",
        ),
        _ => return html! {},
    };
    notice::warning(title, text::message(reason), html! {})
}

fn recent(visit: &Visit, schedule: &Value) -> Markup {
    let counts = ["started", "skipped", "missed"].map(|key| format!("{} {key}", text::number(schedule.number(key))));
    html! {
        p.quiet { "So far: " (counts.join(", ")) "." }
        ul.list {
            @for occurrence in schedule.items("recent") {
                @let (state, remark) = words::outcome(occurrence);
                @let at = time::exact(occurrence.time("tick").or(occurrence.time("at")));
                li {
                    div {
                        @match occurrence["jobId"].as_str() {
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

fn next_times(visit: &Visit, preview: &Value, is_paused: bool) -> Markup {
    let ticks = preview.items("ticks");
    let list = html! {
        ul.list {
            @for tick in ticks {
                li {
                    div { (words::clock_time(tick.text("time"))) div.small.quiet { (text::name(tick.text("note"))) } }
                    span.quiet { (time::relative(tick.time("at"), visit.now_ms())) }
                }
            }
        }
        p.hint { "Time zone: " (text::name(preview["zone"].as_str().unwrap_or("UTC"))) }
    };
    html! { @if !ticks.is_empty() { (parts::sheet(if is_paused { "Next times, if resumed" } else { "Next times" }, list)) } }
}

fn settings(visit: &Visit, schedule: &Value) -> Markup {
    let member = |key: &str| text::name(&plain(&schedule[key]));
    let code =
        |key: &str| html! { @if !schedule[key].is_null() && schedule[key] != json!({}) { code { (member(key)) } } };
    let queue = schedule.text("queue");
    html! {
        (parts::facts([
            ("Workflow", workflow_link(visit, schedule.text("workflow"))),
            ("Principal", text::name(schedule.text("principal"))),
            ("Cron", code("cron")),
            ("Events", code("on")),
            ("Input", code("input")),
            ("Calendar", html! { @if words::has_calendar(schedule) { (code("calendar")) } }),
            ("Queue", html! { @if !queue.is_empty() { a href=(visit.to("/queues").below(queue)) { (text::name(queue)) } } }),
            ("Priority", member("priority")),
            ("While a job runs", html! { (words::overlap(schedule.text("overlap"))) }),
            ("After an outage", html! { @if schedule["on"].is_null() { (words::catch_up(schedule.text("catchUp"))) } }),
            ("Random delay", duration(schedule, "jitterMs")),
            ("Starts", time::exact(schedule.time("startsAt"))),
            ("Ends", time::exact(schedule.time("endsAt"))),
            ("Most jobs", member("maxRuns")),
        ]))
        @if schedule.flag("deployed") {
            p.hint { "The workflow defines this schedule. Deploying a newer version replaces changes that are made here." }
        }
    }
}
