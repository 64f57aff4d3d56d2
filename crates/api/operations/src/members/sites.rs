//! Sites.

pub mod views;

use clap::Args;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{Recovery, RemovedSite, Site, Sites};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::shortlist::Shortlist;

operations! {
    /// List the sites of the fleet
    LIST: Shortlist => Sites = "site list", FleetListSites, Get "/sites", list;
    /// Show a site
    GET: Which => Site = "site get", FleetListSites, Get "/sites/{name}", get;
    /// Remove a site and all its nodes permanently
    REMOVE: Which => RemovedSite = "site remove", FleetRemoveSite, Delete "/sites/{name}", remove;
    /// Recover a site that lost most of its voters; shows the consequences first
    RECOVER: Recover => Recovery = "site recover", FleetRecoverSite, Post "/sites/{name}/recover", recover;
}

async fn list(calls: Calls, shortlist: Shortlist) -> Result<Sites, Error> {
    let mut found = Sites::from(&calls.fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await?);
    shortlist.apply(&mut found.sites);
    Ok(found)
}

#[derive(Args, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the site.
    pub name: String,
}

async fn get(calls: Calls, which: Which) -> Result<Site, Error> {
    let sites = calls.fleet(FleetClient::list_sites, v1::ListSitesRequest {}).await?.sites;
    let missing = || Error::new(ErrorKind::NotFound, format!("site `{}` does not exist", which.name));
    sites.iter().find(|site| site.name == which.name).map(Site::from).ok_or_else(missing)
}

async fn remove(calls: Calls, which: Which) -> Result<RemovedSite, Error> {
    let request = v1::RemoveSiteRequest { site: which.name };
    calls.fleet_once(FleetClient::remove_site, request.clone()).await?;
    Ok(RemovedSite::from(&request))
}

#[derive(Clone, Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Recover {
    /// Name of the site.
    pub name: String,
    /// Recover the site. Data that only the lost voters had is lost. The default is to only show the consequences.
    #[serde(default)]
    pub accept_loss: bool,
    /// Run the jobs again that are on hold after a recovery.
    #[serde(default)]
    pub release_hold: bool,
}

async fn recover(calls: Calls, recover: Recover) -> Result<Recovery, Error> {
    let Recover { name, accept_loss, release_hold } = recover;
    let request = v1::RecoverSiteRequest { site: name, accept_loss, release_hold };
    Ok(Recovery::from(&calls.fleet_once(FleetClient::recover_site, request).await?))
}
