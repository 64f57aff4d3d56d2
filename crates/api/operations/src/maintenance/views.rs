//! Pauses, versions, and the results of work on nodes.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::checks::views::CheckResult;
use crate::members::nodes::views::NodeState;
use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{text, time};

/// The pauses of sites.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Pauses {
    /// By name.
    pub sites: Vec<Pause>,
}

/// The pause of a site.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct Pause {
    /// Name of the site.
    pub site: String,
    /// One of `paused`, `active` and `unknown`.
    pub state: PauseState,
    /// The start of the pause.
    pub since: Option<String>,
    /// The end of the pause.
    pub until: Option<String>,
    /// The reason for the pause.
    pub reason: Option<String>,
    /// Why the state is unknown.
    pub error: Option<String>,
}

impl Pause {
    /// A site whose request failed with `error`.
    pub fn unknown(site: String, error: String) -> Self {
        Self { site, state: PauseState::Unknown, error: Some(error), ..Self::default() }
    }
}

impl From<v1::SitePause> for Pause {
    fn from(pause: v1::SitePause) -> Self {
        Self {
            site: pause.site,
            state: if pause.until_ms > 0 { PauseState::Paused } else { PauseState::Active },
            since: time(pause.since_ms),
            until: time(pause.until_ms),
            reason: text(&pause.reason),
            error: None,
        }
    }
}

/// The time and patience of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SiteTiming>)]
pub struct SiteTiming {
    pub site: String,
    pub time: Option<String>,
    /// During a probation: the time after which no timer and no schedule is due.
    pub probation_from: Option<String>,
    /// The clocks that the site does not believe, by name.
    pub wrong_clocks: Vec<WrongClock>,
    /// The running time that the site has counted, milliseconds. Data ages by this time.
    pub counted_ms: u64,
    pub patience: u32,
    /// The length of a robot's lease, milliseconds.
    pub lease_ms: u64,
}

/// A clock that its site does not believe.
#[derive(Clone, Debug, JsonSchema, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct WrongClock {
    /// Name of its node.
    pub node: String,
    /// How far it is ahead of the site's time, milliseconds; negative if it is behind.
    pub ahead_ms: i64,
}

impl From<v1::SiteTiming> for SiteTiming {
    fn from(timing: v1::SiteTiming) -> Self {
        let clocks = timing.wrong_clocks_ms.into_iter().map(|(node, ahead_ms)| WrongClock { node, ahead_ms });
        let mut wrong_clocks: Vec<WrongClock> = clocks.collect();
        wrong_clocks.sort();
        Self {
            site: timing.site,
            time: time(timing.time_ms),
            probation_from: time(timing.probation_from_ms),
            wrong_clocks,
            counted_ms: timing.counted_ms,
            patience: timing.patience,
            lease_ms: timing.lease_ms,
        }
    }
}

/// A node that was restarted, stopped or isolated, or that runs no jobs.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct NamedNode {
    /// Its name.
    pub node: String,
    /// After a wait, the replicas of services that stay on it despite its drain, each with the reason. After an isolation, the
    /// data that it may delete.
    #[serde(skip_serializing_if = "Vec::is_empty", default)]
    pub warnings: Vec<String>,
}

/// A node that has passed all checks.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct VerifiedNode {
    /// The node, as the request named it.
    pub node: String,
    /// The checks.
    pub checks: Vec<Finding>,
}

/// The result of a check of a node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Finding {
    /// Name of the check.
    pub name: String,
    /// `ok` or `warn`.
    pub result: CheckResult,
    /// The finding.
    pub detail: String,
}

impl From<v1::Check> for Finding {
    fn from(check: v1::Check) -> Self {
        Self { name: check.name, result: check.result.as_str().into(), detail: check.detail }
    }
}

/// The stores of a site's nodes.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Stores {
    /// By name.
    pub nodes: Vec<Store>,
}

/// The store of a node.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Store {
    /// Name of the node.
    pub node: String,
    /// Size of the store's file.
    pub store_bytes: Option<u64>,
    /// Free space on its disk.
    pub free_bytes: Option<u64>,
    /// When the node started.
    pub started: Option<String>,
    /// Why the node did not report.
    pub error: Option<String>,
}

impl From<v1::NodeProcess> for Store {
    fn from(process: v1::NodeProcess) -> Self {
        Self {
            node: process.node,
            store_bytes: Some(process.store_bytes),
            free_bytes: Some(process.free_bytes),
            started: time(process.started_ms),
            error: None,
        }
    }
}

/// The versions of nodes.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct Versions {
    /// By site and name.
    pub nodes: Vec<NodeVersion>,
    /// Whether the nodes run different versions.
    pub mixed: bool,
    /// The sites that did not report, by name.
    pub unreached: Vec<UnreachedSite>,
}

/// The versions of a node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct NodeVersion {
    /// Name of its site.
    pub site: String,
    /// Its name.
    pub node: String,
    /// Its state.
    pub state: NodeState,
    /// Version of its program; the last known one if it is down.
    pub version: String,
    /// The newest version of commands that it knows.
    pub command_version: Option<u32>,
    /// The newest version of commands that its site uses.
    pub gate: Option<u32>,
}

/// A site that did not report.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct UnreachedSite {
    /// Its name.
    pub site: String,
    /// The reason.
    pub error: String,
}

states! {
    /// Whether a site is paused for maintenance.
    PauseState {
        Active = "active",
        Paused = "paused",
        Unknown = "unknown",
    }
}
