//! The last known time, stored so that a machine whose clock restarts at the epoch still judges certificates correctly.
//! It comes only from this node's own clock, so wrong clocks of other nodes have no effect. Only a clock that is certainly wrong
//! also takes the time of the site's log.
//!
//! Invariants: a time is stored only after the clock has held it for a whole interval, because a stored time is
//! permanent; and never a time at which the certificates of regularly renewing nodes have expired.

use std::time::Duration;

use fleet_core::time::EARLIEST_POSSIBLE;
use fleet_core::{Clock, Error, SystemClock, Timestamp};
use fleet_model::jobs;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_protocol::ValidityClock;
use fleet_site_access::{Site, read_failed};
use fleet_store::{StateReader, Store};
use fleet_trust::authority::NODE_LIFETIME;
use fleet_trust::renewal::RENEWAL_AGE;

/// Key of the store's row.
const ROW: &str = "validity";
/// Version of the row's format, its first byte.
const FORMAT: u8 = 1;
/// Interval between stored times.
const STORED_EVERY: Duration = Duration::from_secs(3_600);

/// The clock that judges certificates: not earlier than the last stored time, limited by the certificates of `nodes`.
///
/// # Errors
/// If the store cannot be read.
pub(crate) fn load(store: &Store, state: &StateReader, nodes: &[NodeRecord]) -> Result<ValidityClock, Error> {
    let row =
        store.meta(ROW).map_err(|source| Error::new(source.kind(), "read the last known time").with_source(source))?;
    let floor = row.as_deref().and_then(decode).unwrap_or_else(|| {
        if row.is_some() {
            tracing::warn!("the last known time is not readable: certificates are judged by the system clock alone");
        }
        Timestamp(0)
    });

    // A machine that has never run for a whole interval has stored no time.
    let clock = SystemClock.now();
    let logged = if clock < EARLIEST_POSSIBLE { jobs::site(state).map_err(read_failed)?.latest } else { Timestamp(0) };
    let floor = floor.max(logged);
    let floor = latest(nodes).map_or(floor, |latest| floor.min(latest));
    if clock < floor {
        tracing::warn!(%clock, last_known = %floor, "the system clock is behind: using the last known time for certificates");
    }
    Ok(ValidityClock::new(crate::daemon::clock(), floor))
}

/// Stores the time periodically as long as the node runs.
pub(crate) async fn run(site: Site, validity: ValidityClock) {
    let (mut at, mut since) = (SystemClock.now(), SystemClock.boot_now());
    loop {
        tokio::time::sleep(STORED_EVERY).await;
        let (now, boot_now) = (SystemClock.now(), SystemClock.boot_now());
        let floor = proven(at, boot_now.saturating_since(since), now);
        (at, since) = (now, boot_now);
        // Without certificates to compare with, no time is stored: it is only needed by a clock that lost its own.
        let Some(latest) = site.nodes().ok().and_then(|nodes| latest(&nodes)) else { continue };
        let floor = floor.min(latest);
        validity.raise(floor);
        // The next interval tries again; failures of the store itself are reported by other parts.
        if let Err(error) = site.store().put_meta(ROW, encode(floor)).await {
            tracing::debug!(%error, "the time was not stored");
        }
    }
}

/// The time proven by a clock that showed `at`, and `now` after `elapsed`. A clock that was set forward in between has
/// to hold the new time first.
fn proven(at: Timestamp, elapsed: Duration, now: Timestamp) -> Timestamp {
    at.saturating_add(elapsed).min(now)
}

/// The latest time that the newest certificates of `nodes` make plausible: the renewal time of their median. Nodes
/// renew long before the end, so hardly any certificate in use has expired by then, and a node whose clock was wrong
/// for a day accepts the others again once it is right. The median is used because a leader signs by its own clock: if
/// that is wrong, its own certificate and the few that it signs are wrong as well.
fn latest(nodes: &[NodeRecord]) -> Option<Timestamp> {
    let members = nodes.iter().filter(|node| node.standing != NodeStanding::Removed);
    let mut ends: Vec<Timestamp> = members.filter_map(|node| Some(node.certificate.as_ref()?.not_after)).collect();
    ends.sort_unstable();
    let middle = ends.get(ends.len().checked_sub(1)? / 2)?;
    let unused = u64::try_from((NODE_LIFETIME - RENEWAL_AGE).as_millis()).ok()?;
    Some(Timestamp(middle.0.saturating_sub(unused)))
}

fn encode(floor: Timestamp) -> Vec<u8> {
    let mut row = vec![FORMAT];
    row.extend_from_slice(&floor.0.to_be_bytes());
    row
}

fn decode(row: &[u8]) -> Option<Timestamp> {
    let (format, time) = row.split_first()?;
    (*format == FORMAT).then_some(Timestamp(u64::from_be_bytes(time.try_into().ok()?)))
}

#[cfg(test)]
mod tests {
    use fleet_core::NodeId;
    use fleet_model::members::record::NodeCertificate;

    use super::*;
    use crate::daemon::identity::trust_tests::profile;

    const HOUR: Duration = Duration::from_secs(3_600);
    const DAY_MS: u64 = 86_400_000;

    /// A node whose certificate ends at `not_after`.
    fn node(not_after: Option<Timestamp>) -> NodeRecord {
        NodeRecord {
            id: NodeId::generate(),
            profile: profile("robot"),
            certificate: not_after.map(|not_after| NodeCertificate { serial: "01".to_owned(), not_after }),
            standing: NodeStanding::Active,
            joined_at: Timestamp(0),
        }
    }

    #[test]
    fn time_after_expiry_of_other_certificates_is_not_stored() {
        let issued = |day: u64| node(Some(Timestamp(day * DAY_MS).saturating_add(NODE_LIFETIME)));
        assert_eq!(latest(&[]), None);
        assert_eq!(latest(&[node(None)]), None, "a development fleet may have none");
        assert_eq!(latest(&[issued(500)]), Some(Timestamp(510 * DAY_MS)));
        let wrong = 90_000;
        assert_eq!(
            latest(&[issued(wrong), issued(500)]),
            Some(Timestamp(510 * DAY_MS)),
            "it leads and its clock is wrong"
        );
        assert_eq!(latest(&[issued(3), issued(wrong), issued(500)]), Some(Timestamp(510 * DAY_MS)));
        let removed = NodeRecord { standing: NodeStanding::Removed, ..issued(3) };
        assert_eq!(latest(&[removed, issued(500)]), Some(Timestamp(510 * DAY_MS)));
    }

    #[test]
    fn changed_clock_counts_after_a_whole_interval() {
        let (before, after) = (Timestamp(1_000_000_000_000), Timestamp(2_000_000_000_000));
        let hour = |at: Timestamp| at.saturating_add(HOUR);
        assert_eq!(proven(before, HOUR, hour(before)), hour(before), "an hour without a clock change");
        assert_eq!(proven(before, HOUR, after), hour(before), "set forward within the hour");
        assert_eq!(proven(after, HOUR, hour(after)), hour(after), "the clock held the time for an hour");
        assert_eq!(proven(after, HOUR, before), before, "set back: the floor, which only rises, stays");
    }

    #[tokio::test]
    async fn last_known_time_is_read_at_the_next_start() {
        let store = Store::in_memory().unwrap();
        let system = SystemClock.now();
        let state = store.reader(fleet_core::GroupId::from_bytes([1; 16])).unwrap();
        assert!(load(&store, &state, &[]).unwrap().now() >= system);
        let later = system.saturating_add(Duration::from_secs(30 * 86_400));
        store.put_meta(ROW, encode(later)).await.unwrap();
        assert_eq!(load(&store, &state, &[]).unwrap().now(), later, "the clock lost its time");
        let issued = |days: u64| Timestamp(system.0 - days * DAY_MS).saturating_add(NODE_LIFETIME);
        let judged = load(&store, &state, &[node(Some(issued(1)))]).unwrap().now();
        assert!(
            judged < system.saturating_add(Duration::from_secs(9 * 86_400 + 60)),
            "stored by a clock that was wrong"
        );
        store.put_meta(ROW, vec![9, 9]).await.unwrap();
        assert!(load(&store, &state, &[]).unwrap().now() < later, "an unknown format is ignored");
    }
}
