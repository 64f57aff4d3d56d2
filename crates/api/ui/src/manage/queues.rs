//! The list of queues, and the page of one.

mod actions;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fleet_core::{Error, Timestamp};
use maud::{Markup, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{ADD, CHANGE, CREATE, DELETE, PAUSE, RESUME};
use super::{answer, count_in, duration, extended, latest_jobs, workflow_link};
use crate::action::Look;
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::pages::jobs;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

/// The latest queued jobs, whose reasons are counted.
const REASONS_READ: usize = 100;
/// Different reasons that are shown.
const REASONS_MAX: usize = 5;
/// The states that are shown also without jobs.
const MAIN_STATES: [&str; 4] = ["queued", "running", "completed", "dead_lettered"];

fn state_of(queue: &Value) -> &'static str {
    if queue.flag("paused") { "paused" } else { "active" }
}

/// Concurrency and rate limit in words.
fn limits(rules: &Value) -> String {
    let concurrency = rules["concurrency"].as_u64().map(|most| format!("{} at a time", text::number(most)));
    let rate = rules["rateCount"].as_u64();
    let rate = rate.map(|most| format!("{} in {}", text::count(most, "start"), time::took(rules.number("ratePerMs"))));
    let limits: Vec<_> = concurrency.into_iter().chain(rate).collect();
    if limits.is_empty() { "none".to_owned() } else { limits.join(", ") }
}

fn switch(visit: &Visit, queue: &Value, look: Look) -> Markup {
    let action = if queue.flag("paused") { RESUME } else { PAUSE };
    action.button(visit, &[("queue", queue.text("name"))], look)
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("queue list", json!({})).await?;
    let rows = extended(found.items("queues"), |queue| {
        let running = queue.number("/jobs/running") + queue.number("/jobs/assigned");
        let queued = queue.number("/jobs/queued");
        json!({ "state": state_of(queue), "queued": queued, "running": running, "limits": limits(&queue["rules"]) })
    });
    let columns = vec![
        Column::new("Queue", "name"),
        Column::state("State", "state"),
        Column::new("Limits", "limits").wide(),
        Column::number("Queued", "queued"),
        Column::number("Running", "running").wide(),
        Column::time("Oldest queued", "oldestAt", &visit).wide(),
        Column::buttons(|queue| switch(&visit, queue, Look::Small)),
    ];
    let next_step = "A queue limits how many jobs run, and runs failed ones again.";
    let table = Table::new(&visit, "queues", columns)
        .link(|queue| visit.to("/queues").below(queue.text("name")))
        .empty(notice::empty("No queues yet", next_step, CREATE.button(&visit, &[], Look::Plain)));
    let title = answer(rows.len(), "queue", &[(count_in(&rows, &["paused"]), "paused")]);
    let content = html! {
        (parts::heading(&title, html! {}, CREATE.button(&visit, &[], Look::Main)))
        section.sheet { (table.render(&rows)) }
    };
    Ok(Page::new("Queues", content).live(&["job"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let queue = visit.read_json("queue get", json!({ "queue": name })).await?;
    let (latest, waiting) =
        tokio::join!(Box::pin(latest_jobs(&visit, "queue", name)), Box::pin(waiting(&visit, &queue)));
    let fixed = [("queue", name)];
    let buttons = html! {
        (ADD.button(&visit, &fixed, Look::Main))
        (switch(&visit, &queue, Look::Plain))
        (CHANGE.button(&visit, &fixed, Look::Plain))
        (DELETE.button(&visit, &fixed, Look::Plain))
    };
    let content = html! {
        (parts::heading(&format!("Queue {name}"), state::badge(state_of(&queue)), buttons))
        @if queue.flag("paused") {
            (notice::warning(html! { "The queue starts no jobs until it is resumed" }, html! { "Running jobs continue." }, html! {}))
        }
        (numbers(&visit, &queue))
        div.columns {
            div.stack { (waiting) (latest) }
            (parts::sheet("Rules", rules(&visit, &queue["rules"])))
        }
    };
    Ok(Page::new(format!("Queue {name}"), content).live(&["job"]))
}

fn numbers(visit: &Visit, queue: &Value) -> Markup {
    let counted = queue["jobs"].as_object().into_iter().flatten().filter(|(_, count)| **count != 0);
    let others = counted.map(|(state, _)| state.as_str()).filter(|state| !MAIN_STATES.contains(state));
    html! {
        nav.numbers aria-label="Jobs by state" {
            @for state in MAIN_STATES.into_iter().chain(others) {
                a href=(visit.to("/jobs").with("queue", queue.text("name")).with("state", state)) {
                    strong { (text::number(queue["jobs"].number(state))) } " " (state::badge(state))
                }
            }
        }
    }
}

/// The reasons of `jobs` with their numbers, the most frequent first.
fn reasons(jobs: &[Value]) -> Vec<(&str, usize)> {
    let mut counts = BTreeMap::new();
    for job in jobs {
        *counts.entry(job["reason"].as_str().unwrap_or("it is about to start")).or_insert(0) += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

/// Why jobs are queued, and the oldest of them.
async fn waiting(visit: &Visit, queue: &Value) -> Markup {
    let Some(oldest_ms) = queue.time("oldestAt") else { return html! {} };
    let queued = |limit: usize, until: Option<String>| {
        let input =
            json!({ "queue": queue["name"], "state": ["queued"], "limit": limit, "until": until, "partial": true });
        Box::pin(visit.glance_json("job list", input))
    };
    let (latest, oldest) =
        tokio::join!(queued(REASONS_READ, None), queued(1, Some(Timestamp(oldest_ms + 1).to_string())));
    let content = html! {
        ul.list {
            @for (reason, count) in reasons(latest.items("jobs")).into_iter().take(REASONS_MAX) {
                li { span { (text::message(&text::capital(reason))) } span.quiet { (text::count(count, "job")) } }
            }
        }
        p.quiet {
            @if latest["next"].is_string() { "These are the reasons of the latest queued jobs. " }
            @match oldest.items("jobs").first() {
                Some(job) => a href=(jobs::address(visit, job)) { "The oldest job" },
                None => "The oldest job",
            }
            " was submitted " (time::relative(Some(oldest_ms), visit.now_ms())) "."
        }
    };
    parts::sheet("Why jobs wait", content)
}

fn rules(visit: &Visit, rules: &Value) -> Markup {
    let member = |key: &str| text::name(&plain(&rules[key]));
    let percent = |key: &str| html! { @if let Some(percent) = rules[key].as_u64() { (percent) " %" } };
    let mut facts = vec![
        ("Workflow", workflow_link(visit, rules.text("workflow"))),
        ("Namespaces", member("namespaces")),
        ("Limits", html! { (limits(rules)) }),
        ("At a time per workflow", member("perWorkflow")),
        ("Key", member("key")),
        ("At a time per key", member("perKey")),
        ("Priority", member("priority")),
        ("Priority rises after", duration(rules, "agingMs")),
        ("Longest wait", duration(rules, "ttlMs")),
        ("Longest run", duration(rules, "maxRunTimeMs")),
        ("Lease", duration(rules, "leaseMs")),
        ("Retries", html! { (rules.number("retries")) }),
    ];
    if rules.number("retries") > 0 {
        facts.extend([
            ("First retry after", duration(rules, "retryDelayMs")),
            ("Each further delay", percent("retryBackoffPercent")),
            ("Longest delay", duration(rules, "retryMaxDelayMs")),
            ("Jitter", percent("retryJitterPercent")),
            ("Retry from", member("retryFrom")),
        ]);
    }
    parts::facts(facts)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_and_reasons_are_put_in_words() {
        assert_eq!(limits(&json!({})), "none");
        assert_eq!(
            limits(&json!({ "concurrency": 2, "rateCount": 100, "ratePerMs": 60_000 })),
            "2 at a time, 100 starts in 1 min"
        );
        let jobs = ["a", "b", "b"].map(|reason| json!({ "reason": reason }));
        assert_eq!(reasons(&jobs), [("b", 2), ("a", 1)]);
    }
}
