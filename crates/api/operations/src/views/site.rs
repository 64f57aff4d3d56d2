//! Sites.

use fleet_core::GroupId;
use schemars::JsonSchema;
use serde::Serialize;

use super::{all, text, time};
use crate::pb::v1;

/// A site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Site {
    name: String,
    own: bool,
    state: String,
    heard_at: Option<String>,
    nodes: Option<u32>,
    group_id: Option<String>,
    /// `null` for other sites than that of the node that answered.
    epoch: Option<u64>,
    leader: Option<String>,
    voters: Vec<String>,
    learners: Vec<String>,
    held: bool,
    contacts: Vec<String>,
}

impl From<&v1::Site> for Site {
    fn from(site: &v1::Site) -> Self {
        Self {
            name: site.name.clone(),
            own: site.own,
            state: site.state.clone(),
            heard_at: time(site.heard_ms),
            nodes: site.nodes,
            group_id: GroupId::from_slice(&site.group_id).map(|id| id.to_string()),
            epoch: site.own.then_some(site.epoch),
            leader: text(&site.leader),
            voters: site.voters.clone(),
            learners: site.learners.clone(),
            held: site.held,
            contacts: site.contacts.clone(),
        }
    }
}

/// The sites of the fleet.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Sites {
    sites: Vec<Site>,
}

impl From<&v1::ListSitesResponse> for Sites {
    fn from(response: &v1::ListSitesResponse) -> Self {
        Self { sites: all(&response.sites) }
    }
}

/// A site that was removed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct RemovedSite {
    site: String,
}

impl From<&v1::RemoveSiteRequest> for RemovedSite {
    fn from(request: &v1::RemoveSiteRequest) -> Self {
        Self { site: request.site.clone() }
    }
}

/// The result of a site's recovery, or its preview.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Recovery {
    epoch: u64,
    recovered: bool,
    doubtful_jobs: Vec<String>,
    doubtful_count: u64,
    applied_index: u64,
}

impl From<&v1::RecoverSiteResponse> for Recovery {
    fn from(response: &v1::RecoverSiteResponse) -> Self {
        Self {
            epoch: response.epoch,
            recovered: response.recovered,
            doubtful_jobs: response.doubtful_jobs.clone(),
            doubtful_count: response.doubtful_count,
            applied_index: response.applied_index,
        }
    }
}
