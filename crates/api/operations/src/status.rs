//! The status of the fleet.

use crate::views::{Checks, Status};
use fleet_core::Error;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;

use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// Show the status of fleet, site and queue
    STATUS: Nothing => Status = "status", FleetGetStatus, Get "/status", status;
    /// Check the fleet's health and recommend actions
    DOCTOR: Nothing => Checks = "doctor", FleetRunDoctor, Get "/doctor", doctor;
}

async fn status(calls: Calls, _: Nothing) -> Result<Status, Error> {
    Ok(Status::from(&calls.fleet(FleetClient::get_status, v1::GetStatusRequest {}).await?))
}

async fn doctor(calls: Calls, _: Nothing) -> Result<Checks, Error> {
    Ok(Checks::from(&calls.fleet(FleetClient::run_doctor, v1::RunDoctorRequest { local_only: false }).await?))
}
