//! The checks of a node's own state.

use std::time::{Duration, Instant};

use fleet_core::{Clock, NodeId, SystemClock, Timestamp};
use fleet_membership::View;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_node::actor_mesh::{Links, partners};
use fleet_node::catalog::{HeldChange, WorkflowRow};
use fleet_protocol::check::Check;
use fleet_protocol::identity::CertificateFacts;
use fleet_protocol::tls::CertificateCell;
use fleet_site_access::Site;
use fleet_site_access::nodes::name_of;
use fleet_store::Store;
use fleet_trust::renewal::{CertificateUse, REVIVAL_ADVICE, permitted_use, renewal_in};

/// An fdatasync that is slower than this on an idle node causes a warning.
const SYNC_WARN: Duration = Duration::from_millis(50);
/// Free space below which there is a warning, bytes.
const FREE_WARN_BYTES: u64 = 1 << 30;
/// Largest number of nodes that a check names.
const PLACES_MAX: usize = 8;
/// Largest number of waiting changes that a check names.
const CHANGES_MAX: usize = 5;
/// The duration of the measurement of the lease clock.
const RATE_SPAN: Duration = Duration::from_millis(200);
/// Readings of both clocks. The closest pair counts.
const RATE_TRIES: u32 = 16;
/// Half of the allowed difference of 1 % between the two clocks of a lease, parts per million.
const RATE_WARN_PPM: f64 = 5_000.0;

/// Whether the group has a leader and survives the loss of a voter. A development fleet need not survive one.
pub(super) fn quorum(site: &Site, view: &View, is_dev: bool) -> Check {
    let status = site.group().status().borrow().clone();
    let nodes = site.nodes().unwrap_or_default();
    let name = |id: NodeId| name_of(&nodes, id);
    let is_down = |voter: &NodeId| *voter != site.group().node() && !view.is_active(*voter);
    let voters = status.voters();
    let down: Vec<String> = voters.iter().copied().filter(is_down).map(name).collect();
    let needs_reserve = nodes.len() > 1 && !is_dev;
    leadership(status.leader.map(name), voters.len(), needs_reserve, &down)
}

/// The check of a group with `voters` voters, of which `down` are down by gossip. If it `needs_reserve`, a single voter
/// is a warning.
fn leadership(leader: Option<String>, voters: usize, needs_reserve: bool, down: &[String]) -> Check {
    let lacks_reserve = needs_reserve && voters == 1;
    let voters = format!("{voters} voter{}", if voters == 1 { "" } else { "s" });
    if let Some(leader) = leader {
        if lacks_reserve {
            let next_step = "Add a node, or restart one that is down: with three running nodes, three vote, and the site \
                             survives the loss of one.";
            return Check::warn("quorum", format!("{voters}, {leader}: the site stops if it fails"), next_step);
        }
        return Check::ok("quorum", format!("{voters}, led by {leader}"));
    }
    if down.is_empty() {
        let next_step = "A leader is elected within two seconds. If not, check TCP between the voters.";
        return Check::fail("quorum", format!("{voters}, no leader"), next_step);
    }
    let next_step = "Restart them or repair their network until a majority is up. Only if that is impossible: \
                     `fleetctl site recover` founds the group again from one copy.";
    Check::fail("quorum", format!("{voters}, no leader; down: {}", down.join(", ")), next_step)
}

/// Whether other nodes respond at their known addresses. No check for a site of one node.
pub(super) fn addresses(site: &Site, view: &View, own_address: &str) -> Option<Check> {
    let nodes = site.nodes().unwrap_or_default();
    let others: Vec<&NodeRecord> =
        nodes.iter().filter(|node| node.id != site.group().node() && node.standing != NodeStanding::Removed).collect();
    let is_anyone_active = others.iter().any(|node| view.is_active(node.id));
    let places: Vec<String> =
        others.iter().map(|node| format!("{} ({})", node.profile.name, node.profile.address)).collect();
    (!others.is_empty()).then(|| reachability(own_address, is_anyone_active, &places))
}

/// The check of a node at `own_address`: whether another node is active, and the last known `places` of all of them.
fn reachability(own_address: &str, is_anyone_active: bool, places: &[String]) -> Check {
    if is_anyone_active {
        return Check::ok("addresses", format!("other nodes reach this one at {own_address}"));
    }
    let places = places.iter().take(PLACES_MAX).cloned().collect::<Vec<_>>().join(", ");
    let detail = format!("this node is at {own_address}; no other node responds at its last known address: {places}");
    let next_step = "Check that the other nodes run. If machines received new addresses, set `fleet.seeds` in this node's \
                     fleetd.yaml to the new address of any other node and restart fleetd.";
    Check::fail("addresses", detail, next_step)
}

pub(super) fn actor_links(links: Option<&Links>, are_wanted: bool, view: &View, site_name: &str) -> Check {
    let next_step = "Not urgent: the status of other nodes may lag. Check TCP between the nodes.";
    let Some(links) = links else {
        if !are_wanted {
            return Check::ok("actor links", "disabled by `actors.links`");
        }
        return Check::warn("actor links", "failed to start", next_step);
    };
    let alive = partners(view, site_name);
    let linked = links.linked();
    let reached = alive.iter().filter(|(node, _)| linked.contains(node)).count();
    let detail = format!("linked to {reached} of {} alive peers", alive.len());
    Check::warn_if(reached < alive.len(), "actor links", detail, next_step)
}

/// The warning while the catalog holds back `changes`.
pub(super) fn held_changes(changes: &[HeldChange]) -> Option<Check> {
    if changes.is_empty() {
        return None;
    }

    let named: Vec<String> = changes.iter().take(CHANGES_MAX).map(ToString::to_string).collect();
    let detail = format!(
        "changes that are ahead of this clock have no effect here yet: {} ({} in all)",
        named.join(", "),
        changes.len()
    );
    let next_step = "Correct the wrong clock, and run `fleetctl site confirm-time` at its site. If that site made the \
                     changes, repeat `fleetctl workflow deploy` or `fleetctl workflow delete` there.";
    Some(Check::warn("catalog", detail, next_step))
}

/// The latest versions among `workflows` that an earlier release has deployed, and that are therefore not strict.
pub(super) fn earlier_workflows(workflows: &[WorkflowRow]) -> Option<Check> {
    let same_workflow = |one: &WorkflowRow, other: &WorkflowRow| {
        (&one.name.namespace, &one.name.name) == (&other.name.namespace, &other.name.name)
    };
    let latest = workflows.chunk_by(same_workflow).map(|versions| &versions[0]);
    let earlier: Vec<String> = latest.filter(|row| !row.is_recent).map(|row| row.name.to_string()).collect();
    let named = earlier[..earlier.len().min(CHANGES_MAX)].join(", ");
    let detail = format!(
        "versions from a release up to 0.5.0 go on after a mistake, and fail for a value that needs encoding: {named} ({} in all)",
        earlier.len()
    );
    let next_step = "Check each file with `fleetctl validate`, and deploy it as a new version.";
    (!earlier.is_empty()).then(|| Check::warn("workflows", detail, next_step))
}

pub(super) fn free_space(store: &Store) -> Check {
    match store.free_bytes() {
        Ok(Some(free)) => {
            let next_step = "Free space, or move the data directory.";
            Check::warn_if(free < FREE_WARN_BYTES, "disk space", format!("{} MiB free", free >> 20), next_step)
        }
        Ok(None) => Check::ok("disk space", "in memory"),
        Err(error) => Check::fail("disk space", error.to_string(), "Check the disk of the data directory."),
    }
}

pub(super) async fn sync_time(store: &Store) -> Check {
    let began = Instant::now();
    match store.put_meta("doctor", b"probe".to_vec()).await {
        Ok(()) => {
            let took = began.elapsed();
            let detail = format!("a durable write took {:.1} ms", took.as_secs_f64() * 1_000.0);
            Check::warn_if(took > SYNC_WARN, "disk sync", detail, "Use a faster disk, or reduce its load.")
        }
        Err(error) => Check::fail("disk sync", error.to_string(), "Check the disk of the data directory."),
    }
}

pub(super) fn certificate(cell: &CertificateCell) -> Check {
    let current = cell.current();
    let facts = current
        .cert
        .first()
        .ok_or("there is none".to_owned())
        .and_then(|leaf| CertificateFacts::read(leaf).map_err(|error| error.to_string()));
    match facts {
        Ok(facts) => validity(facts.not_after, SystemClock.now()),
        Err(error) => Check::fail("certificate", error, "Join again with an empty data directory."),
    }
}

/// The check of a certificate that is valid until `not_after`.
fn validity(not_after: Timestamp, now: Timestamp) -> Check {
    let next_step = "The leader renews it: check the connection to the leader.";
    if permitted_use(not_after, now) == CertificateUse::Dead {
        let detail = format!("it expired at {not_after}, more than a year ago");
        return Check::fail("certificate", detail, REVIVAL_ADVICE);
    }
    if now >= not_after {
        return Check::fail("certificate", format!("it expired at {not_after}"), next_step);
    }
    Check::warn_if(renewal_in(not_after, now).is_zero(), "certificate", format!("valid until {not_after}"), next_step)
}

/// Whether the clock for leases runs at the speed of the hardware clock. The clocks at both ends of a lease may differ only
/// by the allowed margin.
pub(super) async fn clock_rate() -> Check {
    let (boot_from, raw_from) = both_clocks();
    tokio::time::sleep(RATE_SPAN).await;
    let (boot_to, raw_to) = both_clocks();
    rate(boot_to.saturating_sub(boot_from), raw_to.saturating_sub(raw_from))
}

fn rate(boot: Duration, raw: Duration) -> Check {
    let ppm = (boot.as_secs_f64() / raw.as_secs_f64().max(f64::MIN_POSITIVE) - 1.0) * 1e6;
    let next_step = "The clock is adjusted too fast: let the time service set it once, or correct it more slowly.";
    let detail = format!("the speed of the clock is off by {:.0} ppm", ppm.abs());
    Check::warn_if(ppm.abs() > RATE_WARN_PPM, "clock rate", detail, next_step)
}

/// Both clocks at the same moment, from the closest of a few readings: an interruption between two readings would look like
/// a wrong speed.
fn both_clocks() -> (Duration, Duration) {
    let reading = || {
        let before = fleet_os::host::raw_time();
        let boot = SystemClock.boot_now().0;
        let after = fleet_os::host::raw_time();
        (after.saturating_sub(before), boot, before)
    };
    let readings = (0..RATE_TRIES).map(|_| reading());
    let (took, boot, before) = readings.min_by_key(|(took, _, _)| *took).unwrap_or_default();
    (boot, before + took / 2)
}

/// Whether one of these interpreters is in this process's path. It is needed only if the robot may run such tasks.
pub(super) fn interpreter(programs: &[&str], is_allowed: bool) -> Check {
    let program = &programs.join(" or ");
    let path = std::env::var_os("PATH").unwrap_or_default();
    let find = |name: &str| {
        let name = format!("{name}{}", std::env::consts::EXE_SUFFIX);
        std::env::split_paths(&path).map(|directory| directory.join(&name)).find(|file| file.is_file())
    };
    match programs.iter().copied().find_map(find) {
        Some(file) => Check::ok(program, file.display().to_string()),
        None if !is_allowed => Check::ok(program, "not found, not needed: no job may run it here"),
        None => {
            let next_step = "Install it, or remove it from `robot.allow`.";
            Check::warn(program, "not found", next_step)
        }
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::WorkflowName;
    use fleet_protocol::check::Verdict;
    use fleet_store::{CatalogStamp, CatalogTime};

    use super::*;

    #[test]
    fn isolated_node_names_the_addresses_it_tried() {
        let places = ["hq-2 (10.0.0.2:7000)".to_owned()];
        assert_eq!(reachability("10.0.9.1:7000", true, &places).verdict, Verdict::Ok);
        let alone = reachability("10.0.9.1:7000", false, &places);
        assert!(
            alone.verdict == Verdict::Fail
                && alone.detail.contains("10.0.9.1:7000")
                && alone.detail.contains(&places[0])
        );
        assert!(alone.next_step.contains("fleet.seeds"), "{alone:?}");
    }

    const DAY_MS: u64 = 86_400_000;

    #[test]
    fn held_change_warns_with_its_remedy() {
        assert!(held_changes(&[]).is_none());

        let name = WorkflowName { namespace: "shop".to_owned(), name: "order".to_owned(), version: "1.0.0".to_owned() };
        let time = CatalogTime { at: Timestamp(DAY_MS), count: 0 };
        let stamp = CatalogStamp { corrections: 0, time, node: NodeId::generate() };
        let check = held_changes(&[HeldChange { name, is_deletion: true, stamp }]).unwrap();
        assert_eq!(check.verdict, Verdict::Warn);
        assert!(check.detail.contains("deletion of shop/order:1.0.0 at 1970-01-02"), "{check:?}");
        assert!(check.next_step.contains("`fleetctl workflow delete`"), "{check:?}");
    }

    #[test]
    fn leaderless_group_names_the_voters_that_are_down() {
        let down = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
        let led = leadership(Some("hq-3".to_owned()), 3, true, &down(&["hq-1"]));
        assert_eq!((led.verdict, led.detail.as_str()), (Verdict::Ok, "3 voters, led by hq-3"));
        let lost = leadership(None, 1, true, &down(&["p07-1"]));
        assert_eq!((lost.verdict, lost.detail.as_str()), (Verdict::Fail, "1 voter, no leader; down: p07-1"));
        assert!(lost.next_step.starts_with("Restart them"), "{lost:?}");
        assert!(!leadership(None, 3, true, &[]).next_step.contains("recover"), "an election may be running");
    }

    #[test]
    fn single_voter_among_several_nodes_warns() {
        let led = |voters, needs_reserve| leadership(Some("hq-1".to_owned()), voters, needs_reserve, &[]);
        let fragile = led(1, true);
        assert_eq!(
            (fragile.verdict, fragile.detail.as_str()),
            (Verdict::Warn, "1 voter, hq-1: the site stops if it fails")
        );
        assert!(fragile.next_step.starts_with("Add a node"), "{fragile:?}");
        assert_eq!(led(1, false).verdict, Verdict::Ok, "the site has one node, or is for development");
        assert_eq!(led(3, true).verdict, Verdict::Ok);
    }

    #[test]
    fn an_expired_certificate_fails_and_one_to_be_renewed_warns() {
        let now = Timestamp(100 * DAY_MS);
        for (valid_days, result) in [(30, Verdict::Ok), (5, Verdict::Warn), (0, Verdict::Fail)] {
            assert_eq!(validity(Timestamp(now.0 + valid_days * DAY_MS), now).verdict, result, "{valid_days} days left");
        }
        let expired = validity(Timestamp(now.0 - 1), now);
        assert!(expired.verdict == Verdict::Fail && !expired.next_step.is_empty());
    }

    #[test]
    fn a_clock_that_is_slewed_fast_warns() {
        let second = Duration::from_secs(1);
        assert_eq!(
            rate(second + Duration::from_micros(500), second).verdict,
            Verdict::Ok,
            "time services slew by 500 ppm"
        );
        assert_eq!(rate(second + Duration::from_millis(8), second).verdict, Verdict::Warn);
        assert_eq!(rate(second - Duration::from_millis(8), second).verdict, Verdict::Warn);
    }

    #[tokio::test]
    async fn this_machines_clock_is_measured() {
        assert_ne!(clock_rate().await.verdict, Verdict::Fail);
    }

    #[test]
    fn a_missing_interpreter_matters_only_where_it_may_run() {
        assert_eq!(interpreter(&["no-such-program"], false).verdict, Verdict::Ok);
        assert_eq!(interpreter(&["no-such-program"], true).verdict, Verdict::Warn);
    }
}
