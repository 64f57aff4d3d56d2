//! The overview: whether all is well, what failed, and what needs a person.

use std::cmp::Reverse;
use std::time::Duration;

use fleet_core::Error;
use futures_util::future::join_all;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{activity, first_run, jobs, sites};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::Visit;

const DAY_MS: u64 = 24 * 3_600_000;
/// Jobs in the chart. With more jobs per day, it shows a shorter time.
const CHARTED_MAX: u32 = 200;
/// The latest failed jobs, among which those of the last day are searched.
const FAILURES_READ: usize = 30;
/// Entries of each list.
const LISTED_MAX: usize = 6;
/// Sites whose nodes are read. The cards of further ones have only their state.
const SITES_READ_MAX: usize = 12;
/// A slow link must not delay the page.
const OTHER_SITE_TIME: Duration = Duration::from_millis(300);

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    // `since` would select by the time of the submission, but a job can fail days later.
    let failures = json!({ "state": jobs::FAILED, "unresolved": true, "limit": FAILURES_READ, "partial": true });
    let (cards, latest, failed, approvals, dead, schedules) = tokio::join!(
        Box::pin(cards(&visit)),
        Box::pin(visit.glance_json("job list", json!({ "limit": CHARTED_MAX, "partial": true }))),
        Box::pin(visit.glance_json("job list", failures)),
        Box::pin(visit.glance_json("approval list", json!({ "limit": LISTED_MAX }))),
        Box::pin(visit.glance_json(
            "job list",
            json!({ "state": ["dead_lettered"], "unresolved": true, "limit": 1, "partial": true })
        )),
        Box::pin(visit.glance_json("schedule list", json!({}))),
    );
    let alerts = Box::pin(crate::manage::alerts::firing(&visit)).await;
    let buttons = html! {
        (first_run::ADD_MACHINE.button(&visit, &[], crate::action::Look::Plain))
        @if visit.may_json("submit") { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } }
    };
    let content = html! {
        (parts::heading(&answer(&sites::all(&visit)), unfinished(&visit), buttons))
        (problems(&visit))
        (alerts)
        section.sites aria-label="Sites" { (cards) }
        @if latest["jobs"] == json!([]) { (first_run::welcome(&visit)) }
        @else if visit.trouble().is_none() {
            div.columns {
                @if latest.is_object() { section.sheet { (last_day(&visit, &latest)) (failures_today(&visit, &failed)) } }
                div.stack {
                    (parts::sheet("Needs you", needs(&visit, &approvals, !dead.items("jobs").is_empty())))
                    @if schedules.is_object() { (parts::sheet("Next", next(&visit, schedules.items("schedules")))) }
                }
            }
        }
    };
    Ok(Page::new("Overview", content).live(&["job", "node", "approval", "alert"]))
}

/// The state of all `sites` in one line.
pub(crate) fn answer(sites: &[&Value]) -> String {
    let number = |is: fn(&Value) -> bool| sites.iter().filter(|site| is(site)).count();
    let (alone, leaderless) = (number(sites::is_disconnected), number(|site| site.text("state") == "leaderless"));
    match (sites, leaderless) {
        ([], _) => return "Overview".to_owned(),
        ([_], 0) => return "The fleet is working".to_owned(),
        ([_], _) => return "The fleet has no leader".to_owned(),
        _ => {}
    }
    let working = format!("{} working", text::count(sites.len() - alone - leaderless, "site"));
    let others =
        [(alone, "disconnected"), (leaderless, "without a leader")].into_iter().filter(|(count, _)| *count > 0);
    others.fold(working, |answer, (count, words)| format!("{answer}, {count} {words}"))
}

/// The numbers of unfinished jobs, which only the own site reports.
fn unfinished(visit: &Visit) -> Markup {
    let groups = [("running", &["assigned", "running"][..]), ("waiting", &["waiting"]), ("queued", &["queued"])];
    html! {
        @if visit.site_json().flag("own") {
            span.counts {
                @for (word, states) in groups {
                    @let count: u64 = states.iter().map(|state| visit.status_json()["jobs"].number(state)).sum();
                    a.quiet href=(visit.to("/jobs").with("state", states.join(","))) { (text::number(count)) " " (word) }
                }
            }
        } @else if visit.site_json().is_object() {
            span.quiet { "Jobs of site " (text::name(visit.site_json().text("name"))) }
        }
    }
}

/// The failed checks of this node.
fn problems(visit: &Visit) -> Markup {
    let checks =
        visit.status_json().items("checks").iter().filter(|check| state::tone(check.text("result")) != "completed");
    html! {
        @if let Some(trouble) = visit.trouble() { (notice::error(&trouble, html! {})) }
        @else {
            @for check in checks.take(3) {
                @let title = html! { (text::capital(check.text("name"))) ": " (text::message(check.text("detail"))) };
                (notice::warning(title, text::message(check.text("nextStep")), html! {}))
            }
        }
    }
}

pub(crate) async fn cards(visit: &Visit) -> Markup {
    let sites = sites::all(visit);
    let nodes = sites.iter().enumerate().map(|(position, site)| async move {
        if position >= SITES_READ_MAX || sites::is_disconnected(site) || !visit.may_json("node list") {
            return Value::Null;
        }
        let nodes = visit.call_json("node list", json!({ "site": site["name"] }));
        let nodes = if site.flag("own") { Ok(nodes.await) } else { tokio::time::timeout(OTHER_SITE_TIME, nodes).await };
        nodes.ok().and_then(Result::ok).unwrap_or_default()
    });
    let nodes = join_all(nodes).await;
    html! { @for (site, nodes) in sites.iter().zip(&nodes) { (sites::card(visit, site, nodes.items("nodes"))) } }
}

fn last_day(visit: &Visit, latest: &Value) -> Markup {
    let (jobs, day) = (latest.items("jobs"), visit.now_ms().saturating_sub(DAY_MS));
    let recent = &jobs[..jobs.iter().take_while(|job| job.time("createdAt").is_some_and(|at| at >= day)).count()];
    let oldest = recent
        .last()
        .and_then(|job| job.time("createdAt"))
        .filter(|_| recent.len() == jobs.len() && latest["next"].is_string());
    html! {
        h2 { @if oldest.is_some() { "The latest " (recent.len()) " jobs" } @else { "Jobs in the last 24 hours" } }
        (activity::over_time(visit, recent, oldest.unwrap_or(day)))
    }
}

fn failures_today(visit: &Visit, failed: &Value) -> Markup {
    let columns = vec![
        Column::new("Failed in the last 24 hours", "workflow").cell(jobs::name),
        Column::new("Why", "reason").cell(|job| html! { span.whole { (text::name(job.text("reason"))) } }),
        Column::time("When", "endedAt", visit).wide(),
    ];
    let day = visit.now_ms().saturating_sub(DAY_MS);
    let mut recent: Vec<Value> =
        failed.items("jobs").iter().filter(|job| job.time("endedAt") >= Some(day)).cloned().collect();
    recent.sort_by_key(|job| Reverse(job.time("endedAt")));
    recent.truncate(LISTED_MAX);
    let is_complete = failed.is_object() && (failed["next"].is_null() || !failed.items("jobs").is_empty());
    let none = html! { @if is_complete { p.quiet { "No failure of the last 24 hours is open." } } };
    let table = Table::new(visit, "failures", columns).link(|job| jobs::address(visit, job)).brief().empty(none);
    html! {
        (table.render(&recent))
        div.foot {
            a href=(visit.to("/jobs").with("state", jobs::FAILED.join(","))) { "All failures" }
            a href=(visit.to("/jobs")) { "All jobs" }
        }
    }
}

fn needs(visit: &Visit, approvals: &Value, has_dead_letters: bool) -> Markup {
    html! {
        ul.list {
            @for approval in approvals.items("approvals") {
                li {
                    a href=(visit.to("/approvals").below(approval.text("approvalId"))) { (text::name(approval.text("title"))) }
                    span.quiet { @if let Some(due) = approval.time("dueAt") { "due " (time::relative(Some(due), visit.now_ms())) } }
                }
            }
            @if approvals["next"].is_string() { li { a href=(visit.to("/approvals")) { "More approvals" } } }
            @if has_dead_letters { li { a href=(visit.to("/dead-letters")) { "Jobs that failed after all retries" } } }
            @else if approvals["approvals"] == json!([]) { li.quiet { "Nothing waits for a person." } }
        }
    }
}

fn next(visit: &Visit, schedules: &[Value]) -> Markup {
    let mut due: Vec<_> =
        schedules.iter().filter_map(|schedule| Some((schedule.time("nextAt")?, schedule.text("name")))).collect();
    due.sort_unstable();
    html! {
        ul.list {
            @for (at, name) in due.iter().take(LISTED_MAX) {
                li { a href=(visit.to("/schedules").below(name)) { (text::name(name)) } span.quiet { (time::relative(Some(*at), visit.now_ms())) } }
            }
            @if due.is_empty() { li { span.quiet { "No job is scheduled." } a href=(visit.to("/schedules")) { "Schedules" } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn heading_counts_the_sites_in_each_state() {
        let of = |states: &[&str]| {
            let sites: Vec<Value> = states.iter().map(|state| json!({ "state": state })).collect();
            answer(&sites.iter().collect::<Vec<_>>())
        };
        assert_eq!(of(&["alive"]), "The fleet is working");
        assert_eq!(of(&["leaderless"]), "The fleet has no leader");
        assert_eq!(
            of(&["alive", "alive", "silent", "leaderless"]),
            "2 sites working, 1 disconnected, 1 without a leader"
        );
    }
}
