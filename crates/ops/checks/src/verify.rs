//! Whether a node can work, from its own report and the leader's view of it. Pure.

use fleet_protocol::pb::v1;

/// Entries that a node may be behind the leader. A busy site always has some on their way.
const BEHIND_ENTRIES_MAX: u64 = 64;

/// The leader's view of a node.
pub(crate) struct Observed {
    /// The node's report, or the reason why there is none.
    pub(crate) report: Result<v1::NodeProcess, String>,
    /// The last entry that the leader had applied before it asked for the report.
    pub(crate) leader_applied: u64,
    /// Whether the node's robot has a session with the leader.
    pub(crate) is_connected: bool,
}

/// The checks of the node called `node`.
pub(crate) fn judge(node: &str, observed: Observed) -> Vec<v1::Check> {
    let check = |name: &str, result: &str, detail: String| v1::Check {
        name: name.to_owned(),
        node: node.to_owned(),
        result: result.to_owned(),
        detail,
        next_step: String::new(),
    };
    let report = match observed.report {
        Ok(report) if report.restarting => return vec![check("process", "fail", "it is restarting".to_owned())],
        Ok(report) => report,
        Err(reason) => return vec![check("process", "fail", reason)],
    };
    let health = match report.health.as_str() {
        "healthy" => check("health", "ok", report.health),
        "degraded" => check("health", "warn", report.problems.join("; ")),
        _ => check("health", "fail", report.problems.join("; ")),
    };
    let log = match observed.leader_applied.saturating_sub(report.applied) {
        ..=BEHIND_ENTRIES_MAX => check("log", "ok", format!("caught up, at entry {}", report.applied)),
        behind => check("log", "fail", format!("{behind} entries behind the leader")),
    };
    let robot = match observed.is_connected {
        true => check("robot", "ok", "connected to the leader".to_owned()),
        false => check("robot", "fail", "not connected to the leader".to_owned()),
    };
    let started = fleet_core::Timestamp(report.started_ms);
    vec![check("process", "ok", format!("up since {started}")), health, log, robot]
}
