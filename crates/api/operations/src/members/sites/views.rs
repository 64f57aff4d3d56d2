//! Sites.

use fleet_core::GroupId;
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::states::states;
use crate::output::{all, text, time};
use crate::shortlist::Listed;

/// A site.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Site>)]
pub struct Site {
    pub name: String,
    pub own: bool,
    pub state: SiteState,
    pub heard_at: Option<String>,
    /// The same in milliseconds since 1970.
    #[serde(skip)]
    pub heard_ms: Option<u64>,
    pub nodes: Option<u32>,
    pub group_id: Option<String>,
    /// `null` for other sites than that of the node that answered.
    pub epoch: Option<u64>,
    pub leader: Option<String>,
    pub voters: Vec<String>,
    pub learners: Vec<String>,
    /// Whether the site starts no jobs after a recovery.
    pub held: bool,
    pub contacts: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub through: Option<String>,
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub disk_full: bool,
}

impl From<&v1::Site> for Site {
    fn from(site: &v1::Site) -> Self {
        Self {
            name: site.name.clone(),
            own: site.own,
            state: site.state.as_str().into(),
            heard_at: time(site.heard_ms),
            heard_ms: (site.heard_ms > 0).then_some(site.heard_ms),
            nodes: site.nodes,
            group_id: GroupId::from_slice(&site.group_id).map(|id| id.to_string()),
            epoch: site.own.then_some(site.epoch),
            leader: text(&site.leader),
            voters: site.voters.clone(),
            learners: site.learners.clone(),
            held: site.held,
            contacts: site.contacts.clone(),
            through: text(&site.through),
            disk_full: site.disk_full,
        }
    }
}

/// The sites of the fleet.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListSitesResponse>)]
pub struct Sites {
    pub sites: Vec<Site>,
}

impl From<&v1::ListSitesResponse> for Sites {
    fn from(response: &v1::ListSitesResponse) -> Self {
        Self { sites: all(&response.sites) }
    }
}

/// A site that was removed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::RemoveSiteRequest>)]
pub struct RemovedSite {
    pub site: String,
}

impl From<&v1::RemoveSiteRequest> for RemovedSite {
    fn from(request: &v1::RemoveSiteRequest) -> Self {
        Self { site: request.site.clone() }
    }
}

/// The result of a site's recovery, or its preview.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::RecoverSiteResponse>)]
pub struct Recovery {
    pub epoch: u64,
    pub recovered: bool,
    pub doubtful_jobs: Vec<String>,
    pub doubtful_count: u64,
    pub applied_index: u64,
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

impl Listed for Site {
    const SURVEYED_MAX: usize = 12;

    fn has_problem(&self) -> bool {
        self.held || self.disk_full || !matches!(self.state, SiteState::Alive | SiteState::Removed)
    }

    fn texts(&self) -> Vec<&str> {
        vec![self.name.as_str(), self.state.as_str()]
    }
}

states! {
    /// The state of a site, as far as the responding node knows.
    SiteState {
        Alive = "alive",
        Leaderless = "leaderless",
        Silent = "silent",
        Unheard = "unheard",
        Removed = "removed",
    }
}
