//! `status`: shows the status of fleet, site and queue.

use std::collections::HashMap;

use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_operations::views::Status;
use fleet_protocol::pb::v1;

use super::site::state;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Maximum number of unavailable sites to name.
const NAMED_MAX: usize = 4;

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let status = session.call(session.client().get_status(v1::GetStatusRequest {})).await?;
    Ok(render::data(session.format, &Status::from(&status), || text(&status))?)
}

/// The status for people, also for `top`.
pub(crate) fn text(status: &v1::Status) -> String {
    let site = status.site.clone().unwrap_or_default();
    let fleet = fleet_core::FleetId::from_slice(&status.fleet_id).map(|id| id.to_string()).unwrap_or_default();
    let kind = if status.dev { " (development)" } else { "" };
    let leader = if site.leader.is_empty() { "none known".to_owned() } else { site.leader.clone() };
    let held = if site.held { ", on hold after a recovery" } else { "" };
    let mut rows = vec![("fleet", format!("{fleet}{kind}")), ("health", status.health.clone())];
    rows.extend(checks(&status.checks));
    rows.extend([
        ("endpoint", format!("{} (version {})", status.node, status.version)),
        ("site", format!("{}{held}", site.name)),
        ("leader", leader),
        ("voters", site.voters.join(", ")),
        ("nodes", counts(&status.nodes)),
        (
            "jobs",
            counts(&status.jobs) + if site.leader.is_empty() { ", may be incomplete without a leader" } else { "" },
        ),
    ]);
    if !status.other_sites.is_empty() {
        rows.push(("sites", other_sites(&status.other_sites, SystemClock.now())));
    }
    render::list(&rows)
}

/// The checks that found a problem, and what to do about them.
fn checks(checks: &[v1::Check]) -> Vec<(&'static str, String)> {
    let problems: Vec<&v1::Check> = checks.iter().filter(|check| check.result != "ok").collect();
    if problems.is_empty() {
        return vec![("checks", format!("{} ok", checks.len()))];
    }
    let problem = |check: &&v1::Check| ("checks", format!("{} {}: {}", check.name, check.result, check.detail));
    let mut rows: Vec<_> = problems.iter().map(problem).collect();
    let mut next_steps: Vec<&str> = problems.iter().map(|check| check.next_step.as_str()).collect();
    next_steps.retain(|next_step| !next_step.is_empty());
    next_steps.dedup();
    rows.extend(next_steps.into_iter().map(|next_step| ("next", next_step.to_owned())));
    rows
}

/// The number of connected sites, and the state of each site that is disconnected or has no leader.
fn other_sites(sites: &[v1::Site], now: Timestamp) -> String {
    let linked = sites.iter().filter(|site| matches!(site.state.as_str(), "alive" | "leaderless"));
    let others: Vec<_> = sites.iter().filter(|site| site.state != "alive").collect();
    let named = others.iter().take(NAMED_MAX).map(|site| format!("{} {}", site.name, state(site, now)));
    let mut parts = vec![format!("{} of {} others connected", linked.count(), sites.len())];
    parts.extend(named);
    if others.len() > NAMED_MAX {
        parts.push(format!("{} more unavailable", others.len() - NAMED_MAX));
    }
    parts.join(", ")
}

fn counts<N: Copy + Into<u64>>(map: &HashMap<String, N>) -> String {
    let mut parts: Vec<(&str, u64)> = map.iter().map(|(name, count)| (name.as_str(), (*count).into())).collect();
    parts.retain(|(_, count)| *count > 0);
    parts.sort_unstable();
    if parts.is_empty() {
        return "none".to_owned();
    }
    parts.iter().map(|(name, count)| format!("{count} {name}")).collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn problems_are_shown_with_their_next_step() {
        let check = |name: &str, result: &str, next_step: &str| v1::Check {
            name: name.to_owned(),
            result: result.to_owned(),
            detail: "as found".to_owned(),
            next_step: next_step.to_owned(),
            ..v1::Check::default()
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
        let site = |number: u32, state: &str| v1::Site {
            name: format!("plant-{number}"),
            state: state.to_owned(),
            heard_ms: 20_000_000 - 3 * 3_600_000 - 5,
            ..v1::Site::default()
        };
        assert_eq!(other_sites(&[site(1, "alive"), site(2, "alive")], now), "2 of 2 others connected");
        let cut = [site(1, "alive"), site(2, "silent"), site(3, "unheard")];
        let expected = "1 of 3 others connected, plant-2 last contact 3 h ago, plant-3 not contacted yet";
        assert_eq!(other_sites(&cut, now), expected);
        let leaderless = [site(1, "alive"), site(2, "leaderless")];
        assert_eq!(other_sites(&leaderless, now), "2 of 2 others connected, plant-2 leaderless");
        let many: Vec<_> = (0..40).map(|number| site(number, "silent")).collect();
        assert!(other_sites(&many, now).ends_with("plant-3 last contact 3 h ago, 36 more unavailable"));
        assert!(!text(&v1::Status::default()).contains("sites"), "a fleet of one site has no others");
    }
}
