//! The overview: whether all is well, what failed, and what needs a person.

use std::time::Duration;

use fleet_core::Error;
use fleet_operations::approvals::views::Approval;
use fleet_operations::checks::views::CheckResult;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Jobs;
use fleet_operations::members::nodes;
use fleet_operations::members::sites::views::{Site, SiteState};
use fleet_operations::members::status::views::Status;
use fleet_operations::output::time_ms;
use fleet_operations::retries::changes;
use fleet_operations::schedules::views::Schedule;
use fleet_operations::shortlist::problems_first;
use fleet_operations::submission::SUBMIT;
use fleet_protocol::methods::Method;
use futures_util::future::join_all;
use maud::{Html, html};
use serde_json::{Map, json};

use super::{activity, approvals, causes, first_run, jobs, sites};
use crate::manage;
use crate::page::Page;
use crate::parts::{self, notice, text, time};
use crate::visit::{SITE, Visit};

const WORKING: &str = "The fleet is working";
const DAY_MS: u64 = 24 * 3_600_000;
/// Entries of each list.
const LISTED_MAX: usize = 6;
/// Sites whose nodes are read. The cards of further ones have only their state.
const SITES_READ_MAX: usize = 12;
/// A slow link must not delay the page.
const OTHER_SITE_TIME: Duration = Duration::from_millis(300);
/// Checks of a node, each with the built-in alert about the same measure.
const ALERTS_OF_CHECKS: [(&str, &str); 3] =
    [("cpu", "HighCPUUsage"), ("memory", "HighMemoryUsage"), ("disk", "DiskSpace")];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (status, cards, latest, counts, failed, open, scheduled) = tokio::join!(
        Box::pin(visit.counted_status()),
        Box::pin(cards(&visit)),
        Box::pin(jobs::latest(&visit, Conditions::default(), 1)),
        Box::pin(activity::counts(&visit, "daily")),
        // `since` would select by the time of the submission, but a job can fail days later.
        Box::pin(causes::open(&visit, &jobs::FAILED)),
        Box::pin(approvals::for_visitor(&visit)),
        Box::pin(manage::schedules::all(&visit)),
    );
    let ((firing, alerts), services) =
        tokio::join!(Box::pin(manage::alerts::firing(&visit)), Box::pin(manage::services::troubles(&visit)));
    let buttons = html! {
        (first_run::ADD_MACHINE.button(&visit, &[], crate::action::Look::Plain))
        @if visit.may(&SUBMIT) { a.button.main href=(visit.to("/workflows")) { "Run a workflow" } }
    };
    let content = html! {
        (parts::heading(&heading(&sites::all(&visit), firing.len(), !parts::is_empty(&services)), unfinished(&visit, status.as_deref()), buttons))
        (problems(&visit, &firing))
        (alerts)
        (services)
        @if latest.as_ref().is_some_and(|latest| latest.jobs.is_empty()) { (first_run::welcome(&visit)) }
        @else if visit.trouble().is_none() {
            div.columns.aside-first {
                div.stack {
                    (parts::sheet("Needs you", needs(&visit, &open.unwrap_or_default(), failed.as_ref())))
                    @if let Some(scheduled) = &scheduled { (parts::sheet("Next", next(&visit, scheduled))) }
                }
                @if latest.is_some() {
                    section.sheet {
                        h2 { "Jobs in the last 24 hours" }
                        @if let Some(counts) = &counts { (activity::over_time(&visit, counts)) (activity::gap(counts)) }
                        @if let Some(failed) = &failed { (failures_today(&visit, failed, counts.as_ref().and_then(|counts| time_ms(&counts.total.from)))) }
                    }
                }
            }
        }
        section.sites aria-label="Sites" { (cards) }
    };
    Ok(Page::new("Overview", content).live(&readable_kinds(&visit)))
}

/// The kinds of changes that the visitor may follow. A stream with any other kind is refused.
fn readable_kinds(visit: &Visit) -> Vec<&'static str> {
    let kinds = [
        ("job", Method::FleetListJobs),
        ("node", Method::FleetListNodes),
        ("approval", Method::FleetListApprovals),
        ("alert", Method::FleetListEvents),
    ];
    kinds.into_iter().filter(|(_, method)| visit.calls().check(*method).is_ok()).map(|(kind, _)| kind).collect()
}

/// The [`answer`], which must not deny the notices below it.
fn heading(sites: &[&Site], alerts: usize, has_troubled_service: bool) -> String {
    match answer(sites) {
        answer if answer == WORKING && alerts > 0 => format!("The fleet has {}", text::count(alerts, "alert")),
        answer if answer == WORKING && has_troubled_service => "A service needs attention".to_owned(),
        answer if alerts > 0 => format!("{answer}, {}", text::count(alerts, "alert")),
        answer => answer,
    }
}

/// The state of all `sites` in one line.
pub(crate) fn answer(sites: &[&Site]) -> String {
    let number = |is: fn(&Site) -> bool| sites.iter().filter(|site| is(site)).count();
    let (alone, leaderless) = (number(sites::is_disconnected), number(|site| site.state == SiteState::Leaderless));
    match (sites, leaderless) {
        ([], _) => return "Overview".to_owned(),
        ([_], 0) => return WORKING.to_owned(),
        ([_], _) => return "The fleet has no leader".to_owned(),
        _ => {}
    }
    let working = format!("{} working", text::count(sites.len() - alone - leaderless, "site"));
    let others =
        [(alone, "disconnected"), (leaderless, "without a leader")].into_iter().filter(|(count, _)| *count > 0);
    others.fold(working, |answer, (count, words)| format!("{answer}, {count} {words}"))
}

/// The numbers of unfinished jobs, which only the own site reports.
fn unfinished(visit: &Visit, status: Option<&Status>) -> Html {
    let groups = [("running", &["assigned", "running"][..]), ("waiting", &["waiting"]), ("queued", &["queued"])];
    html! {
        @match status.zip(visit.site()) {
            Some((status, site)) if site.own => span.counts {
                @for (word, states) in groups {
                    @let count: u64 = states.iter().filter_map(|state| status.jobs.get(*state)).sum();
                    @let is_shared = status.shared_counts.iter().any(|state| states.contains(&state.as_str()));
                    a.quiet href=(visit.to("/jobs").with("state", states.join(","))) {
                        (text::number(count)) " " (word) @if is_shared { " in all teams" }
                    }
                }
            },
            Some((_, site)) => span.quiet { "Jobs of site " (text::name(&site.name)) },
            None => {}
        }
    }
}

/// The failed checks of this node, unless the banners of the `alerts` have the same news.
fn problems(visit: &Visit, alerts: &[String]) -> Html {
    let has_alert = |check: &str| {
        ALERTS_OF_CHECKS.iter().any(|(name, alert)| *name == check && alerts.iter().any(|firing| firing == alert))
    };
    let checks = visit
        .status()
        .into_iter()
        .flat_map(|status| &status.checks)
        .filter(|check| check.result != CheckResult::Ok && !has_alert(&check.name));
    html! {
        @if let Some(trouble) = visit.trouble() { (notice::error(&trouble, html! {})) }
        @else {
            @for check in checks.take(3) {
                @let title = html! { (text::label(&check.name)) ": " (text::message(&check.detail)) };
                (notice::warning(title, text::message(check.next_step.as_deref().unwrap_or_default()), html! {}))
            }
        }
    }
}

pub(crate) async fn cards(visit: &Visit) -> Html {
    let sites = problems_first(sites::all(visit));
    let nodes = sites.iter().enumerate().map(|(position, site)| async move {
        if (position >= SITES_READ_MAX && !site.own) || sites::is_disconnected(site) || !visit.may(&nodes::LIST) {
            return Vec::new();
        }
        let nodes = visit.submit(nodes::LIST, Map::from_iter([(SITE.to_owned(), json!(site.name))]));
        let nodes = if site.own { Ok(nodes.await) } else { tokio::time::timeout(OTHER_SITE_TIME, nodes).await };
        nodes.ok().and_then(Result::ok).map(|listed| listed.nodes).unwrap_or_default()
    });
    let nodes = join_all(nodes).await;
    html! { @for (site, nodes) in sites.iter().zip(&nodes) { (sites::card(visit, site, nodes)) } }
}

/// The chart begins at `since_ms`, a full hour. The failures cover the same time.
fn failures_today(visit: &Visit, failed: &Jobs, since_ms: Option<u64>) -> Html {
    let mut recent = failed.jobs.clone();
    recent.retain(|job| time_ms(&job.ended_at) >= since_ms.or(Some(visit.now_ms().saturating_sub(DAY_MS))));
    let (groups, all) = (causes::groups(&recent), visit.to("/jobs").with("state", jobs::FAILED.join(",")));
    html! {
        (causes::table(visit, "Open failures", &groups[..groups.len().min(LISTED_MAX)], &all))
        @if failed.next.is_some() { p.hint { "Only the latest " (text::count(failed.jobs.len(), "open failure")) " are counted." } }
        @else if groups.is_empty() { p.quiet { "No failure of the last 24 hours is open." } }
        div.foot {
            @if groups.len() > LISTED_MAX { span.quiet { (text::count(groups.len() - LISTED_MAX, "further cause")) } }
            a href=(all) { "All failures" }
            a href=(visit.to("/jobs")) { "All jobs" }
        }
    }
}

/// The `open` approvals and the dead letters among the `failed` jobs, if the visitor may decide about them.
fn needs(visit: &Visit, (open, has_more): &(Vec<Approval>, bool), failed: Option<&Jobs>) -> Html {
    let dead = failed
        .filter(|_| visit.may(&changes::CHANGE))
        .map(|failed| (failed.jobs.iter().filter(|job| job.state == JobState::DeadLettered).count(), failed));
    html! {
        ul.list {
            @for approval in open.iter().take(LISTED_MAX) {
                li {
                    a href=(approvals::address(visit, approval)) { (approvals::question(approval)) }
                    span.quiet { @if let Some(due) = time_ms(&approval.due_at) { "due " (time::relative(Some(due), visit.now_ms())) } }
                }
            }
            @if *has_more || open.len() > LISTED_MAX { li { a href=(visit.to("/approvals")) { "More approvals" } } }
            @if let Some((count, failed)) = dead.filter(|(count, _)| *count > 0) {
                li {
                    a href=(visit.to("/dead-letters")) { "Jobs that failed after all retries" }
                    span.quiet { (causes::at_least(count, failed)) }
                }
            } @else if open.is_empty() && !*has_more { li.quiet { "Nothing waits for you." } }
        }
    }
}

fn next(visit: &Visit, schedules: &[Schedule]) -> Html {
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
            let site = |state: &&str| Site { state: (*state).into(), ..Site::from(&v1::Site::default()) };
            let sites: Vec<Site> = states.iter().map(site).collect();
            answer(&sites.iter().collect::<Vec<_>>())
        };
        assert_eq!(of(&["alive"]), "The fleet is working");
        let alive = Site { state: "alive".into(), ..Site::from(&v1::Site::default()) };
        assert_eq!(heading(&[&alive], 2, false), "The fleet has 2 alerts");
        assert_eq!(of(&["leaderless"]), "The fleet has no leader");
        assert_eq!(
            of(&["alive", "alive", "silent", "leaderless"]),
            "2 sites working, 1 disconnected, 1 without a leader"
        );
    }
}
