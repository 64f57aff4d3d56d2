//! The list of queues, and the page of one.

mod actions;
pub(super) mod adding;
pub(crate) mod batches;

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fleet_core::{Error, Timestamp};
use fleet_operations::Nothing;
use fleet_operations::input::{Moment, Text};
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::{Job, Jobs};
use fleet_operations::output::time_ms;
use fleet_operations::queues::views::Queue;
use fleet_operations::queues::{self, Rules, Which};
use maud::{Html, html};
use serde_json::{Value, json};

pub(super) use self::actions::ACTIONS;
use self::actions::{CHANGE, CREATE, DELETE, PAUSE, RESUME};
use super::{answer, latest_jobs, milliseconds_or_nothing, workflow_link};
use crate::action::Look;
use crate::fields::plain;
use crate::page::Page;
use crate::pages::{causes, jobs};
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

/// The latest queued jobs, whose reasons are counted.
const REASONS_READ: u32 = 100;
/// Different reasons that are shown.
const REASONS_MAX: usize = 5;
/// The states that are shown also without jobs.
const MAIN_STATES: [&str; 4] = ["queued", "running", "completed", "dead_lettered"];

fn state_of(queue: &Queue) -> &'static str {
    if queue.paused { "paused" } else { "active" }
}

fn count(queue: &Queue, state: &str) -> u64 {
    queue.jobs.get(state).copied().unwrap_or_default()
}

/// The open dead letters of `queue` among those that were `found`. Its own counter includes the decided ones.
fn dead_letters(queue: &Queue, found: Option<&Jobs>) -> String {
    let own = |found: &Jobs| found.jobs.iter().filter(|job| job.queue.as_ref() == Some(&queue.name)).count();
    match found {
        _ if count(queue, "dead_lettered") == 0 => "0".to_owned(),
        Some(found) => causes::at_least(own(found), found),
        None => "unknown".to_owned(),
    }
}

/// Concurrency and rate limit in words.
fn limits(rules: &Rules) -> String {
    let concurrency = rules.concurrency.map(|most| format!("{} at a time", text::number(most.into())));
    let period = time::took(rules.rate_per_ms.unwrap_or_default());
    let rate = rules.rate_count.map(|most| format!("{} in {period}", text::count(most, "start")));
    let limits: Vec<_> = concurrency.into_iter().chain(rate).collect();
    if limits.is_empty() { "none".to_owned() } else { limits.join(", ") }
}

fn switch(visit: &Visit, queue: &Queue, look: Look) -> Html {
    let action = if queue.paused { RESUME } else { PAUSE };
    action.button(visit, &[("queue", queue.name.as_str())], look)
}

/// Whether the scope of the visitor allows changes of the queues that it shows. Each button checks the role.
async fn can_change(visit: &Visit) -> bool {
    visit.caller().await.is_none_or(|caller| caller.scope.can_change_queues())
}

/// Tells a team which figures are not its own.
async fn team_note(visit: &Visit, shown: &[Queue]) -> Html {
    let is_team = visit.caller().await.is_some_and(|caller| !caller.scope.namespaces.is_empty());
    html! {
        @if is_team {
            p.quiet { "A shared queue hides its oldest job." }
            @for note in shown.iter().filter_map(Queue::counts_note) { p.quiet { (note) } }
        }
    }
}

pub(super) async fn list(visit: Visit) -> Result<Page, Error> {
    let rows = visit.read(queues::LIST, Nothing {}).await?.queues;
    let note = team_note(&visit, &rows).await;
    let dead = causes::open(&visit, &["dead_lettered"]).await;
    let is_changeable = can_change(&visit).await;
    let create = |look: Look| html! { @if is_changeable { (CREATE.button(&visit, &[], look)) } };
    let columns = vec![
        Column::new("Queue", "name", |queue: &Queue| json!(queue.name)),
        Column::state("State", "state", |queue| json!(state_of(queue))),
        Column::new("Limits", "limits", |queue: &Queue| json!(limits(&queue.rules))).wide(),
        Column::number("Queued", "queued", |queue| json!(count(queue, "queued"))),
        Column::number("Running", "running", |queue| json!(count(queue, "running") + count(queue, "assigned"))).wide(),
        Column::number("Dead letters", "deadLetters", |queue| json!(dead_letters(queue, dead.as_ref())))
            .cell(|queue| html! { (dead_letters(queue, dead.as_ref())) })
            .wide(),
        Column::time("Oldest queued", "oldestAt", &visit, |queue: &Queue| json!(queue.oldest_at)).wide(),
        Column::buttons(|queue| html! { @if is_changeable { (switch(&visit, queue, Look::Small)) } }),
    ];
    let next_step = "A queue limits how many jobs run, and runs failed ones again.";
    let table = Table::new(&visit, "queues", columns)
        .link(|queue| visit.to("/queues").below(&queue.name))
        .empty(notice::empty("No queues yet", next_step, create(Look::Plain)));
    let title = answer(rows.len(), "queue", &[(rows.iter().filter(|queue| queue.paused).count(), "paused")]);
    let content = html! {
        (parts::heading(&title, html! {}, create(Look::Main)))
        section.sheet { (table.render(&rows)) }
        (note)
    };
    Ok(Page::new("Queues", content).live(&["job"]))
}

pub(super) async fn one(visit: Visit) -> Result<Page, Error> {
    let name = visit.segment("name");
    let queue = visit.read(queues::GET, Which { queue: name.to_owned() }).await?;
    let (latest, waiting) =
        tokio::join!(Box::pin(latest_jobs(&visit, "queue", name)), Box::pin(waiting(&visit, &queue)));
    let open = Conditions { queue: Text(name.to_owned()), unresolved: true, ..jobs::in_states(&["dead_lettered"]) };
    let dead = jobs::latest(&visit, open, causes::READ_MAX).await;
    let notifications = Box::pin(super::notifications::sheet(&visit, "queue", name)).await;
    let fixed = [("queue", name)];
    let files = Box::pin(batches::latest(&visit, name)).await;
    let note = team_note(&visit, std::slice::from_ref(&queue)).await;
    let is_changeable = can_change(&visit).await;
    let buttons = html! {
        (adding::button(&visit, name))
        @if is_changeable {
            (switch(&visit, &queue, Look::Plain))
            (CHANGE.button(&visit, &fixed, Look::Plain))
            (DELETE.button(&visit, &fixed, Look::Plain))
        }
    };
    let content = html! {
        (parts::heading(&format!("Queue {name}"), state::badge(state_of(&queue)), buttons))
        @if queue.paused {
            (notice::warning(html! { "The queue starts no jobs until it is resumed" }, html! { "Running jobs continue." }, html! {}))
        }
        (adding::outcome(&visit, &queue))
        (numbers(&visit, &queue, &dead_letters(&queue, dead.as_ref())))
        (note)
        div.columns {
            div.stack { (files) (waiting) (latest) }
            div.stack { (parts::sheet("Rules", rules(&visit, &queue.rules))) (notifications) }
        }
    };
    Ok(Page::new(format!("Queue {name}"), content).live(&["job"]))
}

fn numbers(visit: &Visit, queue: &Queue, dead_letters: &str) -> Html {
    let counted = queue.jobs.iter().filter(|(_, count)| **count != 0);
    let others = counted.map(|(state, _)| state.as_str()).filter(|state| !MAIN_STATES.contains(state));
    html! {
        nav.numbers aria-label="Jobs by state" {
            @for state in MAIN_STATES.into_iter().chain(others).filter(|state| *state != "dead_lettered") {
                a href=(visit.to("/jobs").with("queue", queue.name.as_str()).with("state", state)) {
                    strong { (text::number(count(queue, state))) } " " (state::badge(state))
                }
            }
            a href=(visit.to("/dead-letters").with("queue", queue.name.as_str())) {
                strong { (dead_letters) } " "
                span class={ "state " (if dead_letters == "0" { "pending" } else { "faulted" }) } { "open dead letters" }
            }
        }
    }
}

/// The reasons of `jobs` with their numbers, the most frequent first.
fn reasons(jobs: &[Job]) -> Vec<(&str, usize)> {
    let mut counts = BTreeMap::new();
    for job in jobs.iter().filter(|job| job.retry.is_none()) {
        *counts.entry(job.reason.as_deref().unwrap_or("it is about to start")).or_insert(0) += 1;
    }
    let mut counts: Vec<_> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    counts
}

/// One entry for all `jobs` that wait for a retry, with the first time and the different errors.
fn awaited_retries(visit: &Visit, jobs: &[Job]) -> Html {
    let Some(first_ms) = jobs.iter().filter_map(|job| time_ms(&job.retry.as_ref()?.at)).min() else { return html! {} };
    let with_error = |job: &Job| Some(Job { reason: Some(job.retry.as_ref()?.error.clone()), ..job.clone() });
    let waiting: Vec<Job> = jobs.iter().filter_map(with_error).collect();
    html! {
        li { div {
            (text::count(waiting.len(), "job")) @if waiting.len() == 1 { " waits" } @else { " wait" }
            " for a retry " (time::relative(Some(first_ms), visit.now_ms())) ":"
            @for group in causes::groups(&waiting).iter().take(REASONS_MAX) {
                p.small { a.quiet href=(jobs::address(visit, group.latest)) { (jobs::cause(group.latest)) } }
            }
        } }
    }
}

/// Why jobs are queued, and the oldest of them.
async fn waiting(visit: &Visit, queue: &Queue) -> Html {
    if count(queue, "queued") == 0 {
        return html! {};
    }

    let oldest_ms = time_ms(&queue.oldest_at);
    let queued = |limit: u32, until_ms: u64| {
        let (queue, state, until) = (Text(queue.name.clone()), vec!["queued".to_owned()], Moment(Timestamp(until_ms)));
        let page =
            fleet_operations::jobs::Page::latest(Conditions { queue, state, until, ..Conditions::default() }, limit);
        Box::pin(visit.glance(fleet_operations::jobs::LIST, page))
    };
    let (latest, oldest) = tokio::join!(queued(REASONS_READ, 0), queued(1, oldest_ms.unwrap_or_default() + 1));
    let (latest, next) = latest.map(|found| (found.jobs, found.next)).unwrap_or_default();
    if latest.is_empty() && oldest_ms.is_none() {
        return html! {};
    }

    let oldest = oldest.and_then(|found| Some(jobs::address(visit, found.jobs.first()?)));
    let content = html! {
        ul.list {
            (awaited_retries(visit, &latest))
            @for (reason, count) in reasons(&latest).into_iter().take(REASONS_MAX) {
                li { span { (text::message(&text::capital(&reason.replace("`fleetctl queue set`", "“Change”")))) } span.quiet { (text::count(count, "job")) } }
            }
        }
        p.quiet {
            @if next.is_some() { "These are the reasons of the latest queued jobs. " }
            @if oldest_ms.is_some() {
                @match oldest {
                    Some(address) => a href=(address) { "The oldest job" },
                    None => "The oldest job",
                }
                " was submitted " (time::relative(oldest_ms, visit.now_ms())) "."
            }
        }
    };
    parts::sheet("Why jobs wait", content)
}

fn rules(visit: &Visit, rules: &Rules) -> Html {
    let (member, retries) = (|value: Value| text::name(&plain(&value)), rules.retries.unwrap_or_default());
    let percent = |percent: Option<u32>| html! { @if let Some(percent) = percent { (percent) " %" } };
    let mut facts = vec![
        ("Workflow", workflow_link(visit, rules.workflow.as_deref().unwrap_or_default())),
        ("Namespaces", member(json!(rules.namespaces))),
        ("Limits", html! { (limits(rules)) }),
        ("At a time per workflow", member(json!(rules.per_workflow))),
        ("Key", member(json!(rules.key))),
        ("At a time per key", member(json!(rules.per_key))),
        ("Holds its key", html! { @if rules.hold_key == Some(true) { "from the start of a job to its end" } }),
        ("Priority", member(json!(rules.priority))),
        ("Priority rises after", milliseconds_or_nothing(rules.aging_ms)),
        ("Longest wait", milliseconds_or_nothing(rules.ttl_ms)),
        ("Longest run", milliseconds_or_nothing(rules.max_run_time_ms)),
        ("Lease", milliseconds_or_nothing(rules.lease_ms)),
        ("Retries", html! { (retries) }),
    ];
    if retries > 0 {
        facts.extend([
            ("First retry after", milliseconds_or_nothing(rules.retry_delay_ms)),
            ("Each further delay", percent(rules.retry_backoff_percent)),
            ("Longest delay", milliseconds_or_nothing(rules.retry_max_delay_ms)),
            ("Jitter", percent(rules.retry_jitter_percent)),
            ("Retry from", member(json!(rules.retry_from))),
            ("Not retried", member(rules.no_retry_statuses.iter().flatten().map(u32::to_string).collect())),
        ]);
    }
    parts::facts(facts)
}

#[cfg(test)]
mod tests {
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn limits_and_reasons_are_put_in_words() {
        assert_eq!(limits(&Rules::default()), "none");
        assert_eq!(
            limits(&Rules {
                concurrency: Some(2),
                rate_count: Some(100),
                rate_per_ms: Some(60_000),
                ..Rules::default()
            }),
            "2 at a time, 100 starts in 1 min"
        );
        let jobs =
            ["a", "b", "b"].map(|reason| Job::from(&v1::Job { reason: reason.to_owned(), ..v1::Job::default() }));
        assert_eq!(reasons(&jobs), [("b", 2), ("a", 1)]);
    }
}
