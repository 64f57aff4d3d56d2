//! The documents of `/health` and `/ready`, as a pure function of facts. The first four keys are those that existing probes of
//! an RPA orchestrator parse.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_protocol::check::{Check, Verdict};
use serde::{Serialize, Serializer};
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
    pub checks: Vec<Check>,
    /// The checks of the machine. They never make the node unhealthy: a restart would not free its disk.
    pub resources: Vec<HealthCheck>,
    /// The reason why the store is not open, if known.
    pub failure: Option<String>,
    /// Wall time of these facts.
    pub now: Timestamp,
}

/// A check in the document of `/health`.
#[derive(Clone, Debug)]
pub struct HealthCheck {
    /// The check.
    pub check: Check,
    /// Its measurements by key.
    pub figures: Vec<(&'static str, Value)>,
}

/// `status` and `detail`, then the keys that existing probes of machines parse.
impl Serialize for HealthCheck {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let level = match self.check.verdict {
            Verdict::Ok => HealthStatus::Healthy,
            Verdict::Manual | Verdict::Warn => HealthStatus::Degraded,
            Verdict::Fail => HealthStatus::Unhealthy,
        };
        let member = |(key, value): (&str, Value)| (key.to_owned(), value);
        let detail = Value::from(self.check.detail.as_str());
        let own = [("status", Value::from(self.check.verdict.as_str())), ("detail", detail.clone())];
        let words = [("level", Value::from(level.as_str())), ("message", detail)];
        let probed: Map<String, Value> = words.into_iter().chain(self.figures.clone()).map(member).collect();
        serializer.collect_map(own.into_iter().map(member).chain(probed))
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
    pub checks: BTreeMap<String, HealthCheck>,
}

impl HealthDocument {
    /// The document in which the `status` of each check is `healthy`, `degraded` or `unhealthy`, as probes of Upload Bridge expect.
    pub fn with_levels(&self) -> Value {
        let mut document = serde_json::json!(self);
        for check in document["checks"].as_object_mut().into_iter().flat_map(Map::values_mut) {
            check["status"] = check["level"].clone();
        }
        document
    }

    /// Its checks as those of `node`, by name.
    pub fn checks_at(&self, node: &str) -> impl Iterator<Item = Check> {
        self.checks.values().map(move |one| one.check.clone().at(node))
    }
}

impl HealthFacts {
    /// The document for these facts.
    pub fn document(&self) -> HealthDocument {
        let checks = self.all_checks();
        let status = if !self.store_open || !self.group_running {
            HealthStatus::Unhealthy
        } else if checks.values().any(|one| !one.check.is_ok()) {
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

    fn all_checks(&self) -> BTreeMap<String, HealthCheck> {
        let why_closed = self.failure.as_deref().unwrap_or("it failed and is being reopened");
        let store =
            if self.store_open { Check::ok("store", "open") } else { Check::fail("store", why_closed, RUN_DOCTOR) };
        let group = match (self.group_running, self.leader_known) {
            (false, _) => Check::fail("group", "not running", RUN_DOCTOR),
            (true, false) => Check::warn("group", "no leader is known", RUN_DOCTOR),
            (true, true) => Check::ok("group", "a leader is known"),
        };
        let application = match self.store_open && self.group_running {
            true => Check::ok("application", "Application is running"),
            false => Check::fail("application", "Application is not running", RUN_DOCTOR),
        };
        let own = self.checks.iter().cloned().chain([store, group, application]);
        let resources = self.resources.iter().cloned().map(|mut resource| {
            // A problem of the node with this resource, such as refused work, matters more than a threshold.
            if let Some(problem) = self.checks.iter().find(|own| own.name == resource.check.name && !own.is_ok()) {
                resource.check = Check { next_step: resource.check.next_step, ..problem.clone() };
            }
            resource
        });
        let all = own.map(|check| HealthCheck { check, figures: Vec::new() }).chain(resources);
        all.map(|one| (one.check.name.clone(), one)).collect()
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
        facts.checks.push(Check::warn("disk", "1 GiB free", ""));
        assert_eq!(facts.document().status, HealthStatus::Degraded);
    }

    #[test]
    fn problem_of_the_node_replaces_the_check_of_a_resource() {
        let mut facts = well();
        facts.checks.push(Check::warn("disk", "refused", ""));
        let check = Check::new("disk", Verdict::Ok, "5 % used", "Free space.");
        facts.resources.push(HealthCheck { check, figures: vec![("percent_used", 5.into())] });
        let document = facts.document();
        assert_eq!(
            serde_json::to_string(&document.checks["disk"]).expect("it is plain data"),
            r#"{"status":"warn","detail":"refused","level":"degraded","message":"refused","percent_used":5}"#
        );
        assert!(document.checks_at("a").any(|check| check == Check::warn("disk", "refused", "Free space.").at("a")));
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
