//! The overview: whether all is well, what failed, and what needs a person.

use std::cmp::Reverse;
use std::time::Duration;

use fleet_core::Error;
use fleet_operations::filter::Conditions;
use fleet_operations::jobs::SUBMIT;
use fleet_operations::views::time_ms;
use fleet_operations::views::{Approvals, Job, Jobs, Schedule, Site};
use fleet_operations::{approvals, nodes, schedules};
use futures_util::future::join_all;
use maud::{Markup, html};
use serde_json::{Map, json};

use super::{activity, first_run, jobs, sites};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text, time};
use crate::visit::{SITE, Visit};

const DAY_MS: u64 = 24 * 3_600_000;
/// Jobs in the chart. With more jobs per day, it shows a shorter time.
const CHARTED_MAX: u32 = 200;
/// The latest failed jobs, among which those of the last day are searched.
const FAILURES_READ: u32 = 30;
/// Entries of each list.
const LISTED_MAX: usize = 6;
/// Sites whose nodes are read. The cards of further ones have only their state.
const SITES_READ_MAX: usize = 12;
/// A slow link must not delay the page.
const OTHER_SITE_TIME: Duration = Duration::from_millis(300);

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let unresolved = |states: &[&str]| Conditions { unresolved: true, ..jobs::in_states(states) };
    let open = approvals::Page { job: String::new(), limit: LISTED_MAX as u32, page: String::new() };
    let (cards, latest, failed, open, dead, scheduled) = tokio::join!(
        Box::pin(cards(&visit)),
        Box::pin(jobs::latest(&visit, Conditions::default(), CHARTED_MAX)),
        // `since` would select by the time of the submission, but a job can fail days later.
        Box::pin(jobs::latest(&visit, unresolved(&jobs::FAILED), FAILURES_READ)),
        Box::pin(visit.glance(approvals::LIST, open)),
        Box::pin(jobs::latest(&visit, unresolved(&["dead_lettered"]), 1)),
        Box::pin(visit.glance(schedules::LIST, schedules::Page { limit: 0, page: String::new() })),
    );
    let alerts = Box::pin(crate::manage::alerts::firing(&visit)).await;
    let buttons = html! {
        (first_run::ADD_MACHINE.button(&visit, &[], crate::action::Look::Plain))
        @if visit.may(&SUBMIT) { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } }
    };
    let content = html! {
        (parts::heading(&answer(&sites::all(&visit)), unfinished(&visit), buttons))
        (problems(&visit))
        (alerts)
        section.sites aria-label="Sites" { (cards) }
        @if latest.as_ref().is_some_and(|latest| latest.jobs.is_empty()) { (first_run::welcome(&visit)) }
        @else if visit.trouble().is_none() {
            div.columns {
                @if let Some(latest) = &latest { section.sheet { (last_day(&visit, latest)) (failures_today(&visit, failed)) } }
                div.stack {
                    (parts::sheet("Needs you", needs(&visit, open.as_ref(), dead.is_some_and(|dead| !dead.jobs.is_empty()))))
                    @if let Some(scheduled) = &scheduled { (parts::sheet("Next", next(&visit, &scheduled.schedules))) }
                }
            }
        }
    };
    Ok(Page::new("Overview", content).live(&["job", "node", "approval", "alert"]))
}

/// The state of all `sites` in one line.
pub(crate) fn answer(sites: &[&Site]) -> String {
    let number = |is: fn(&Site) -> bool| sites.iter().filter(|site| is(site)).count();
    let (alone, leaderless) = (number(sites::is_disconnected), number(|site| site.state == "leaderless"));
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
        @match visit.status().zip(visit.site()) {
            Some((status, site)) if site.own => span.counts {
                @for (word, states) in groups {
                    @let count: u64 = states.iter().filter_map(|state| status.jobs.get(*state)).sum();
                    a.quiet href=(visit.to("/jobs").with("state", states.join(","))) { (text::number(count)) " " (word) }
                }
            },
            Some((_, site)) => span.quiet { "Jobs of site " (text::name(&site.name)) },
            None => {}
        }
    }
}

/// The failed checks of this node.
fn problems(visit: &Visit) -> Markup {
    let checks = visit
        .status()
        .into_iter()
        .flat_map(|status| &status.checks)
        .filter(|check| state::tone(&check.result) != "completed");
    html! {
        @if let Some(trouble) = visit.trouble() { (notice::error(&trouble, html! {})) }
        @else {
            @for check in checks.take(3) {
                @let title = html! { (text::capital(&check.name)) ": " (text::message(&check.detail)) };
                (notice::warning(title, text::message(check.next_step.as_deref().unwrap_or_default()), html! {}))
            }
        }
    }
}

pub(crate) async fn cards(visit: &Visit) -> Markup {
    let sites = sites::all(visit);
    let nodes = sites.iter().enumerate().map(|(position, site)| async move {
        if position >= SITES_READ_MAX || sites::is_disconnected(site) || !visit.may(&nodes::LIST) {
            return Vec::new();
        }
        let nodes = visit.submit(nodes::LIST, Map::from_iter([(SITE.to_owned(), json!(site.name))]));
        let nodes = if site.own { Ok(nodes.await) } else { tokio::time::timeout(OTHER_SITE_TIME, nodes).await };
        nodes.ok().and_then(Result::ok).map(|listed| listed.nodes).unwrap_or_default()
    });
    let nodes = join_all(nodes).await;
    html! { @for (site, nodes) in sites.iter().zip(&nodes) { (sites::card(visit, site, nodes)) } }
}

fn last_day(visit: &Visit, latest: &Jobs) -> Markup {
    let (jobs, day) = (&latest.jobs, visit.now_ms().saturating_sub(DAY_MS));
    let recent = &jobs[..jobs.iter().take_while(|job| time_ms(&job.created_at).is_some_and(|at| at >= day)).count()];
    let oldest = recent
        .last()
        .and_then(|job| time_ms(&job.created_at))
        .filter(|_| recent.len() == jobs.len() && latest.next.is_some());
    html! {
        h2 { @if oldest.is_some() { "The latest " (recent.len()) " jobs" } @else { "Jobs in the last 24 hours" } }
        (activity::over_time(visit, recent, oldest.unwrap_or(day)))
    }
}

fn failures_today(visit: &Visit, failed: Option<Jobs>) -> Markup {
    let columns = vec![
        jobs::name_column("Failed in the last 24 hours"),
        jobs::cause_column("Why"),
        Column::time("When", "endedAt", visit, |job: &Job| json!(job.ended_at)).wide(),
    ];
    let is_complete = failed.as_ref().is_some_and(|failed| failed.next.is_none() || !failed.jobs.is_empty());
    let mut recent = failed.unwrap_or_default().jobs;
    recent.retain(|job| time_ms(&job.ended_at) >= Some(visit.now_ms().saturating_sub(DAY_MS)));
    recent.sort_by_key(|job| Reverse(time_ms(&job.ended_at)));
    recent.truncate(LISTED_MAX);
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

fn needs(visit: &Visit, open: Option<&Approvals>, has_dead_letters: bool) -> Markup {
    html! {
        ul.list {
            @for approval in open.iter().flat_map(|open| &open.approvals) {
                li {
                    a href=(visit.to("/approvals").below(approval.approval_id.as_deref().unwrap_or_default())) { (text::name(&approval.title)) }
                    span.quiet { @if let Some(due) = time_ms(&approval.due_at) { "due " (time::relative(Some(due), visit.now_ms())) } }
                }
            }
            @if open.is_some_and(|open| open.next.is_some()) { li { a href=(visit.to("/approvals")) { "More approvals" } } }
            @if has_dead_letters { li { a href=(visit.to("/dead-letters")) { "Jobs that failed after all retries" } } }
            @else if open.is_some_and(|open| open.approvals.is_empty()) { li.quiet { "Nothing waits for a person." } }
        }
    }
}

fn next(visit: &Visit, schedules: &[Schedule]) -> Markup {
    let mut due: Vec<_> =
        schedules.iter().filter_map(|schedule| Some((time_ms(&schedule.next_at)?, schedule.name.as_str()))).collect();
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
    use fleet_protocol::pb::v1;

    use super::*;

    #[test]
    fn heading_counts_the_sites_in_each_state() {
        let of = |states: &[&str]| {
            let site = |state: &&str| Site { state: (*state).to_owned(), ..Site::from(&v1::Site::default()) };
            let sites: Vec<Site> = states.iter().map(site).collect();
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
