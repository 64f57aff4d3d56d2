//! Status and versions.

use std::collections::BTreeMap;

use fleet_core::FleetId;
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::checks::views::{Check, HealthStatus};
use crate::jobs::views::Job;
use crate::members::nodes::views::Node;
use crate::members::sites::views::Site;
use crate::output::descriptions::described_by;
use crate::output::{all, counts};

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

/// The version of a program.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Version {
    /// The version, such as `1.2.0`.
    pub version: String,
}
