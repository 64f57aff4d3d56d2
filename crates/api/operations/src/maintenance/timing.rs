//! Operations on the time and the patience of a site.

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient;
use schemars::JsonSchema;
use serde::Deserialize;

use super::views::SiteTiming;
use crate::Nothing;
use crate::calls::Calls;

pub(super) async fn show(calls: Calls, _: Nothing) -> Result<SiteTiming, Error> {
    Ok(calls.fleet(MaintenanceClient::get_site_timing, v1::GetSiteTimingRequest {}).await?.into())
}

pub(super) async fn confirm(calls: Calls, _: Nothing) -> Result<SiteTiming, Error> {
    Ok(calls.fleet(MaintenanceClient::confirm_time, v1::ConfirmTimeRequest {}).await?.into())
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Patience {
    /// The factor for the times of elections and leases, 1 to 30. A site starts with 1.
    pub factor: u32,
}

pub(super) async fn set_patience(calls: Calls, patience: Patience) -> Result<SiteTiming, Error> {
    let request = v1::SetPatienceRequest { factor: patience.factor };
    Ok(calls.fleet(MaintenanceClient::set_patience, request).await?.into())
}
