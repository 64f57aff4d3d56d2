//! `status`: shows the status of fleet, site and queue.

use std::collections::BTreeMap;

use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_operations::Nothing;
use fleet_operations::checks::views::{Check, CheckResult};
use fleet_operations::members::sites::views::{Site, SiteState};
use fleet_operations::members::status::STATUS;
use fleet_operations::members::status::views::Status;
use fleet_operations::words;

use super::site::state;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Maximum number of unavailable sites to name.
const NAMED_MAX: usize = 4;

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let status = session.run(STATUS, None, Nothing {}).await?;
    Ok(render::data(session.format, &status, || text(&status))?)
}

/// The status for people, also for `top`.
pub(crate) fn text(status: &Status) -> String {
    let site = status.site.clone().unwrap_or_default();
    let fleet = status.fleet_id.as_deref().unwrap_or_default();
    let kind = if status.dev { " (development)" } else { "" };
    let leader = site.leader.clone().unwrap_or_else(|| "none known".to_owned());
    let held = if site.held { ", on hold after a recovery" } else { "" };
    let mut rows = vec![("fleet", format!("{fleet}{kind}")), ("health", status.health.to_string())];
    rows.extend(checks(&status.checks));
    if !status.shared_counts.is_empty() {
        rows.push(("note", format!("these job counts include all teams: {}", status.shared_counts.join(", "))));
    }
    rows.extend([
        ("endpoint", format!("{} (version {})", status.node, status.version)),
        ("site", format!("{}{held}", site.name)),
        ("leader", leader),
        ("voters", site.voters.join(", ")),
        ("nodes", counts(&status.nodes)),
        (
            "jobs",
            counts(&status.jobs) + if site.leader.is_none() { ", may be incomplete without a leader" } else { "" },
        ),
    ]);
    if !status.other_sites.is_empty() {
        rows.push(("sites", other_sites(&status.other_sites, SystemClock.now())));
    }
    render::list(&rows)
}

/// The checks that found a problem, and what to do about them.
fn checks(checks: &[Check]) -> Vec<(&'static str, String)> {
    let problems: Vec<&Check> = checks.iter().filter(|check| check.result != CheckResult::Ok).collect();
    if problems.is_empty() {
        return vec![("checks", format!("{} ok", checks.len()))];
    }
    let problem = |check: &&Check| ("checks", format!("{} {}: {}", check.name, check.result, check.detail));
    let mut rows: Vec<_> = problems.iter().map(problem).collect();
    let mut next_steps: Vec<&str> = problems.iter().filter_map(|check| check.next_step.as_deref()).collect();
    next_steps.dedup();
    rows.extend(next_steps.into_iter().map(|next_step| ("next", next_step.to_owned())));
    rows
}

/// The number of connected sites, and the state of each site that is disconnected or has no leader.
fn other_sites(sites: &[Site], now: Timestamp) -> String {
    let linked = sites.iter().filter(|site| matches!(site.state, SiteState::Alive | SiteState::Leaderless));
    let others: Vec<_> = sites.iter().filter(|site| site.state != SiteState::Alive).collect();
    let named = others.iter().take(NAMED_MAX).map(|site| format!("{} {}", site.name, state(site, now)));
    let mut parts = vec![format!("{} of {} others connected", linked.count(), sites.len())];
    parts.extend(named);
    if others.len() > NAMED_MAX {
        parts.push(format!("{} more unavailable", others.len() - NAMED_MAX));
    }
    parts.join(", ")
}

fn counts(counts: &BTreeMap<String, u64>) -> String {
    let parts: Vec<_> = counts
        .iter()
        .filter(|(_, count)| **count > 0)
        .map(|(name, count)| format!("{count} {}", words::state(name)))
        .collect();
    if parts.is_empty() { "none".to_owned() } else { parts.join(", ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_shown_with_their_next_step() {
        let check = |name: &str, result: &str, next_step: &str| Check {
            name: name.to_owned(),
            result: result.into(),
            detail: "as found".to_owned(),
            next_step: (!next_step.is_empty()).then(|| next_step.to_owned()),
            node: None,
        };
        assert_eq!(checks(&[check("disk", "ok", "")]), [("checks", "1 ok".to_owned())]);
        let found = [check("disk", "ok", ""), check("group", "warn", "Wait."), check("voters", "warn", "Restart c.")];
        let rows = checks(&found).into_iter().map(|(name, text)| format!("{name} {text}")).collect::<Vec<_>>();
        let expected = ["checks group warn: as found", "checks voters warn: as found", "next Wait.", "next Restart c."];
        assert_eq!(rows, expected);
    }

    #[test]
    fn unavailable_sites_are_named_up_to_a_limit() {
        let now = Timestamp(20_000_000);
        let site = |number: u32, state: &str| Site {
            name: format!("plant-{number}"),
            state: state.into(),
            heard_ms: Some(20_000_000 - 3 * 3_600_000 - 5),
            ..Site::default()
        };
        assert_eq!(other_sites(&[site(1, "alive"), site(2, "alive")], now), "2 of 2 others connected");
        let cut = [site(1, "alive"), site(2, "silent"), site(3, "unheard")];
        let expected = "1 of 3 others connected, plant-2 last contact 3 h ago, plant-3 no contact";
        assert_eq!(other_sites(&cut, now), expected);
        let leaderless = [site(1, "alive"), site(2, "leaderless")];
        assert_eq!(other_sites(&leaderless, now), "2 of 2 others connected, plant-2 no leader");
        let many: Vec<_> = (0..40).map(|number| site(number, "silent")).collect();
        assert!(other_sites(&many, now).ends_with("plant-3 last contact 3 h ago, 36 more unavailable"));
        assert!(!text(&Status::default()).contains("sites"), "a fleet of one site has no others");
    }
}
