//! The status of the fleet.

pub mod views;

use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;

use self::views::Status;
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Show the status of fleet, site and queue
    STATUS: Nothing => Status = "status", FleetGetStatus, Get "/status", status;
}

async fn status(calls: Calls, _: Nothing) -> Result<Status, Error> {
    Ok(Status::from(&calls.fleet(FleetClient::get_status, v1::GetStatusRequest {}).await?))
}
