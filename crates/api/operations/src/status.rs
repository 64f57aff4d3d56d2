//! The status of the fleet.

use fleet_core::Error;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::views::{Checks, Status};

use super::Nothing;
use crate::calls::Calls;
use crate::operation::Operation;
use crate::operation::Verb::Get;

#[rustfmt::skip]
pub(super) fn operations() -> Vec<Operation> {
    vec![
        Operation::new("status", Method::FleetGetStatus, (Get, "/status"), "Show the status of fleet, site and queue", status),
        Operation::new("doctor", Method::FleetRunDoctor, (Get, "/doctor"), "Check the fleet's health and recommend actions", doctor),
    ]
}

async fn status(calls: Calls, _: Nothing) -> Result<Status, Error> {
    Ok(Status::from(&calls.fleet(FleetClient::get_status, v1::GetStatusRequest {}).await?))
}

async fn doctor(calls: Calls, _: Nothing) -> Result<Checks, Error> {
    Ok(Checks::from(&calls.fleet(FleetClient::run_doctor, v1::RunDoctorRequest { local_only: false }).await?))
}
