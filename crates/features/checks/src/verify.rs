//! `node verify`: whether a node can work, from its own report and the leader's view of it. Pure.

use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;

/// Entries that a node may be behind the leader. A busy site always has some on their way.
const BEHIND_ENTRIES_MAX: u64 = 64;

/// The leader's view of a node.
pub struct Observed {
    /// The node's report, or the reason why there is none.
    pub report: Result<v1::NodeProcess, String>,
    /// The last entry that the leader had applied before it asked for the report.
    pub leader_applied: u64,
    /// Whether the node's robot has a session with the leader.
    pub is_connected: bool,
}

/// The checks of the node.
pub fn judge(observed: Observed) -> Vec<Check> {
    let report = match observed.report {
        Ok(report) if report.restarting => return vec![Check::fail("process", "it is restarting", "")],
        Ok(report) => report,
        Err(reason) => return vec![Check::fail("process", reason, "")],
    };
    let health = match report.health.as_str() {
        "healthy" => Check::ok("health", report.health),
        "degraded" => Check::warn("health", report.problems.join("; "), ""),
        _ => Check::fail("health", report.problems.join("; "), ""),
    };
    let log = match observed.leader_applied.saturating_sub(report.applied) {
        ..=BEHIND_ENTRIES_MAX => Check::ok("log", format!("caught up, at entry {}", report.applied)),
        behind => Check::fail("log", format!("{behind} entries behind the leader"), ""),
    };
    let robot = match observed.is_connected {
        true => Check::ok("robot", "connected to the leader"),
        false => Check::fail("robot", "not connected to the leader", ""),
    };
    let started = fleet_core::Timestamp(report.started_ms);
    vec![Check::ok("process", format!("up since {started}")), health, log, robot]
}
