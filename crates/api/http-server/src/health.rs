//! The documents of `/health` and `/ready`, as a pure function of facts. The first four keys are those that existing probes of
//! an RPA orchestrator parse.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use serde::Serialize;
use serde_json::{Map, Value};

/// The next step for problems of the node itself.
const RUN_DOCTOR: &str = "Run `fleetctl doctor`.";

/// The facts about this node and its site at one time.
#[derive(Clone, Debug, Default)]
pub struct HealthFacts {
    /// Whether the store is open.
    pub store_open: bool,
    /// Whether the group's machinery runs.
    pub group_running: bool,
    /// Whether a leader is known.
    pub leader_known: bool,
    /// Whether the node is part of a fleet.
    pub joined: bool,
    /// Whether the node drains.
    pub draining: bool,
    /// Whether dispatch is held after a recovery.
    pub held: bool,
    /// Robots of the site that are alive, as known here.
    pub robots_online: u32,
    /// Additional checks.
    pub checks: Vec<NamedCheck>,
    /// The checks of the machine. They never make the node unhealthy: a restart would not free its disk.
    pub resources: Vec<ResourceCheck>,
    /// The reason why the store is not open, if known.
    pub failure: Option<String>,
    /// Wall time of these facts.
    pub now: Timestamp,
}

/// One named check.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedCheck {
    /// The name of the check.
    pub name: &'static str,
    /// Its result.
    pub check: HealthCheck,
}

/// The result of a check.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct HealthCheck {
    /// `ok`, `warn` or `fail`.
    pub status: &'static str,
    /// The finding.
    pub detail: String,
}

/// The check of a resource of the machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ResourceCheck {
    /// The name of the check.
    pub name: &'static str,
    /// Its result.
    pub check: HealthCheck,
    /// What to do about a problem.
    pub next_step: &'static str,
    /// Its measurements by key.
    pub figures: Vec<(&'static str, Value)>,
}

/// A check in the document of `/health`.
#[derive(Clone, Debug, Serialize)]
pub struct CheckReport {
    /// `ok`, `warn` or `fail`.
    pub status: &'static str,
    /// The finding.
    pub detail: String,
    /// What to do; empty without a problem.
    #[serde(skip)]
    pub next_step: &'static str,
    /// Further keys, which existing probes of machines parse.
    #[serde(flatten)]
    figures: Map<String, Value>,
}

impl CheckReport {
    fn of(check: HealthCheck, next_step: &'static str, figures: &[(&'static str, Value)]) -> Self {
        let HealthCheck { status, detail } = check;
        let level = match status {
            "ok" => HealthStatus::Healthy,
            "warn" => HealthStatus::Degraded,
            _ => HealthStatus::Unhealthy,
        };
        let words = [("level", Value::from(level.as_str())), ("message", Value::from(detail.as_str()))];
        let all = words.iter().chain(figures).map(|(key, value)| ((*key).to_owned(), value.clone()));
        let figures = all.collect();
        Self { status, detail, next_step: if status == "ok" { "" } else { next_step }, figures }
    }
}

/// The health of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum HealthStatus {
    /// No problem was found.
    Healthy,
    /// No leader or quorum, or a check warns.
    Degraded,
    /// The store or the group is down.
    Unhealthy,
}

impl HealthStatus {
    /// Its name in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Healthy => "healthy",
            Self::Degraded => "degraded",
            Self::Unhealthy => "unhealthy",
        }
    }
}

/// State of the store.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum DatabaseState {
    /// Open.
    Connected,
    /// Not open.
    Disconnected,
}

/// State of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum QueueState {
    /// Jobs are placed.
    Active,
    /// Dispatch is held, or this node drains.
    Paused,
    /// No jobs are placed: there is no leader, or the store is not open.
    Unavailable,
}

/// The document of `/health`.
#[derive(Clone, Debug, Serialize)]
pub struct HealthDocument {
    /// The health of the node.
    pub status: HealthStatus,
    /// State of the store.
    pub database: DatabaseState,
    /// State of the queue.
    pub queue: QueueState,
    /// Robots of the site that are alive, as known here.
    pub robots_online: u32,
    /// RFC 3339.
    pub timestamp: String,
    /// The single checks by name.
    pub checks: BTreeMap<&'static str, CheckReport>,
}

impl HealthFacts {
    /// The document for these facts.
    pub fn document(&self) -> HealthDocument {
        let checks = self.all_checks();
        let status = if !self.store_open || !self.group_running {
            HealthStatus::Unhealthy
        } else if checks.values().any(|check| check.status != "ok") {
            HealthStatus::Degraded
        } else {
            HealthStatus::Healthy
        };
        let queue = if !self.leader_known || !self.group_running || !self.store_open {
            QueueState::Unavailable
        } else if self.held || self.draining {
            QueueState::Paused
        } else {
            QueueState::Active
        };
        HealthDocument {
            status,
            database: if self.store_open { DatabaseState::Connected } else { DatabaseState::Disconnected },
            queue,
            robots_online: self.robots_online,
            timestamp: self.now.to_string(),
            checks,
        }
    }

    fn all_checks(&self) -> BTreeMap<&'static str, CheckReport> {
        let store = if self.store_open { ("ok", "open".to_owned()) } else { ("fail", self.why_closed()) };
        let group = match (self.group_running, self.leader_known) {
            (false, _) => ("fail", "not running"),
            (true, false) => ("warn", "no leader is known"),
            (true, true) => ("ok", "a leader is known"),
        };
        let application = match self.store_open && self.group_running {
            true => ("ok", "Application is running"),
            false => ("fail", "Application is not running"),
        };
        let own = [("store", (store.0, store.1.as_str())), ("group", group), ("application", application)];
        let own = own.map(|(name, (status, detail))| (name, HealthCheck { status, detail: detail.to_owned() }));
        let named = self.checks.iter().map(|named| (named.name, named.check.clone()));
        let mut checks: BTreeMap<_, _> =
            named.chain(own).map(|(name, check)| (name, CheckReport::of(check, RUN_DOCTOR, &[]))).collect();
        for resource in &self.resources {
            // A problem of the node with this resource, such as refused work, matters more than a threshold.
            let problem = self.checks.iter().find(|named| named.name == resource.name && named.check.status != "ok");
            let check = problem.map_or(&resource.check, |named| &named.check).clone();
            checks.insert(resource.name, CheckReport::of(check, resource.next_step, &resource.figures));
        }
        checks
    }

    fn why_closed(&self) -> String {
        self.failure.clone().unwrap_or_else(|| "it failed and is being reopened".to_owned())
    }

    /// The reasons why the node is not ready for work. Empty if it is ready.
    pub fn reasons_not_ready(&self) -> Vec<&'static str> {
        [
            (!self.joined, "not part of a fleet yet"),
            (!self.store_open, "the store is not open"),
            (!self.group_running, "the group is not running"),
            (!self.leader_known, "no leader is known"),
            (self.draining, "the node is draining"),
        ]
        .into_iter()
        .filter_map(|(applies, reason)| applies.then_some(reason))
        .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn well() -> HealthFacts {
        HealthFacts {
            store_open: true,
            group_running: true,
            leader_known: true,
            joined: true,
            robots_online: 3,
            ..HealthFacts::default()
        }
    }

    #[test]
    fn healthy_node_has_the_keys_of_existing_probes() {
        let text = serde_json::to_value(well().document()).expect("it is plain data");
        assert_eq!(text["status"], "healthy");
        assert_eq!(text["database"], "connected");
        assert_eq!(text["queue"], "active");
        assert_eq!(text["robots_online"], 3);
        assert_eq!(text["timestamp"], "1970-01-01T00:00:00.000Z");
        assert!(well().reasons_not_ready().is_empty());
    }

    type Break = fn(&mut HealthFacts);

    #[test]
    fn each_fault_shows() {
        let cases: [(Break, HealthStatus, QueueState, bool); 5] = [
            (|facts| facts.store_open = false, HealthStatus::Unhealthy, QueueState::Unavailable, false),
            (|facts| facts.group_running = false, HealthStatus::Unhealthy, QueueState::Unavailable, false),
            (|facts| facts.leader_known = false, HealthStatus::Degraded, QueueState::Unavailable, false),
            (|facts| facts.draining = true, HealthStatus::Healthy, QueueState::Paused, false),
            (|facts| facts.held = true, HealthStatus::Healthy, QueueState::Paused, true),
        ];
        for (number, (break_it, status, queue, ready)) in cases.into_iter().enumerate() {
            let mut facts = well();
            break_it(&mut facts);
            let document = facts.document();
            assert_eq!((document.status, document.queue), (status, queue), "case {number}");
            assert_eq!(facts.reasons_not_ready().is_empty(), ready, "case {number}");
        }
    }

    #[test]
    fn a_warning_degrades() {
        let mut facts = well();
        let check = HealthCheck { status: "warn", detail: "1 GiB free".to_owned() };
        facts.checks.push(NamedCheck { name: "disk", check });
        assert_eq!(facts.document().status, HealthStatus::Degraded);
    }

    #[test]
    fn checks_are_found_by_their_names() {
        let mut facts = well();
        facts.store_open = false;
        facts.failure = Some("no space left".to_owned());
        let text = serde_json::to_value(facts.document()).expect("it is plain data");
        let store = &text["checks"]["store"];
        assert_eq!([&store["status"], &store["detail"], &store["level"]], ["fail", "no space left", "unhealthy"]);
        assert_eq!(text["checks"]["group"]["status"], "ok");
        assert_eq!(text["database"], "disconnected");
    }
}
