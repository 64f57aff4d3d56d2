//! Status, health checks and versions.

use std::collections::BTreeMap;

use fleet_core::FleetId;
use schemars::JsonSchema;
use serde::Serialize;

use super::descriptions::described_by;
use super::states::{CheckResult, HealthStatus};
use super::{Job, Node, Site, all, counts, text};
use fleet_protocol::pb::v1;

/// The status of fleet, site and queue.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Status>)]
pub struct Status {
    pub fleet_id: Option<String>,
    pub health: HealthStatus,
    pub node: String,
    pub version: String,
    pub dev: bool,
    pub checks: Vec<Check>,
    pub site: Option<Site>,
    pub other_sites: Vec<Site>,
    pub nodes: BTreeMap<String, u64>,
    pub jobs: BTreeMap<String, u64>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shared_counts: Vec<String>,
}

impl From<&v1::Status> for Status {
    fn from(status: &v1::Status) -> Self {
        Self {
            fleet_id: FleetId::from_slice(&status.fleet_id).map(|id| id.to_string()),
            health: status.health.as_str().into(),
            node: status.node.clone(),
            version: status.version.clone(),
            dev: status.dev,
            checks: all(&status.checks),
            site: status.site.as_ref().map(Site::from),
            other_sites: all(&status.other_sites),
            nodes: counts(&status.nodes),
            jobs: counts(&status.jobs),
            shared_counts: status.shared_counts.clone(),
        }
    }
}

/// Status, nodes and unfinished jobs at one time.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Overview {
    /// When it was read.
    pub at: String,
    /// The status of the site.
    pub status: Status,
    /// The nodes of the site.
    pub nodes: Vec<Node>,
    /// `null` if the site has no leader: its jobs are unknown then.
    pub jobs: Option<Vec<Job>>,
}

/// The result of a health check.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Check>)]
pub struct Check {
    pub name: String,
    pub node: Option<String>,
    pub result: CheckResult,
    pub detail: String,
    pub next_step: Option<String>,
}

impl From<&v1::Check> for Check {
    fn from(check: &v1::Check) -> Self {
        Self {
            name: check.name.clone(),
            node: text(&check.node),
            result: check.result.as_str().into(),
            detail: check.detail.clone(),
            next_step: text(&check.next_step),
        }
    }
}

/// The results of all health checks.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RunDoctorResponse>)]
pub struct Checks {
    pub checks: Vec<Check>,
}

impl From<&v1::RunDoctorResponse> for Checks {
    fn from(response: &v1::RunDoctorResponse) -> Self {
        Self { checks: all(&response.checks) }
    }
}

/// The version of a program.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Version {
    /// The version, such as `1.2.0`.
    pub version: String,
}
