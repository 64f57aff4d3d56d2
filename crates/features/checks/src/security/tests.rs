//! The findings of the security report.

use fleet_core::Timestamp;
use fleet_model::accounts::record::AuditEntry;
use fleet_protocol::check::Verdict;
use fleet_protocol::pb::v1;

use super::{DAY_MS, Facts};

const NOW_MS: u64 = 1_000 * DAY_MS;

/// A key with its age, the time since its last use, and its remaining time, in days.
fn key(name: &str, [age, unused, left]: [u64; 3]) -> v1::Key {
    v1::Key {
        name: name.to_owned(),
        role: "viewer".to_owned(),
        kind: "key".to_owned(),
        state: "valid".to_owned(),
        created_ms: NOW_MS - age * DAY_MS,
        used_ms: NOW_MS - unused * DAY_MS,
        expires_ms: NOW_MS + left * DAY_MS,
        ..Default::default()
    }
}

fn warnings(facts: Facts) -> Vec<String> {
    let findings = Facts { now: Timestamp(NOW_MS), ..facts }.findings();
    findings.into_iter().filter(|finding| finding.verdict == Verdict::Warn).map(|finding| finding.detail).collect()
}

#[test]
fn old_unused_and_expiring_keys_are_named() {
    let revoked = v1::Key { state: "revoked".to_owned(), ..key("revoked", [200, 200, 1]) };
    let keys = [("fine", [90, 30, 14]), ("old", [91, 0, 20]), ("unused", [40, 31, 20]), ("ending", [1, 0, 13])];
    let keys = keys.map(|(name, days)| key(name, days)).into_iter().chain([revoked]).collect();
    let expected = [
        "key `old` is 91 days old",
        "key `unused` was not used at this site for 31 days",
        "key `ending` expires at 1972-10-10T00:00:00.000Z",
    ];
    assert_eq!(warnings(Facts { keys, ..Facts::default() }), expected);
}

#[test]
fn recent_refusals_are_added_up() {
    let entry = |outcome: &str, days: u64| AuditEntry {
        at: Timestamp(NOW_MS - days * DAY_MS),
        caller: "ann".to_owned(),
        action: "job.submit".to_owned(),
        outcome: outcome.to_owned(),
        count: 2,
        ..AuditEntry::default()
    };
    let audit =
        vec![entry("ok", 0), entry("permission_denied", 8), entry("permission_denied", 6), entry("unauthenticated", 0)];
    assert_eq!(warnings(Facts { audit, ..Facts::default() }), ["4 × job.submit by `ann`"]);
}

#[test]
fn node_that_does_not_respond_is_not_reported_as_safe() {
    let node = |status: &str, addresses: &[&str]| v1::NodeHealth {
        status: status.to_owned(),
        unencrypted_addresses: addresses.iter().map(|address| (*address).to_owned()).collect(),
        ..Default::default()
    };
    let health = vec![node("healthy", &[]), node("down", &[]), node("degraded", &["0.0.0.0:8000"])];
    let expected = ["its addresses were not checked", "0.0.0.0:8000 has no TLS"];
    assert_eq!(warnings(Facts { health, ..Facts::default() }), expected);
}
