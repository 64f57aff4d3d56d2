//! The health checks of the fleet.

pub mod views;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;

use self::views::Checks;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::shortlist::Shortlist;

operations! {
    /// Check the fleet's health and recommend actions
    DOCTOR: Shortlist => Checks = "doctor", FleetRunDoctor, Get "/doctor", doctor;
}

async fn doctor(calls: Calls, shortlist: Shortlist) -> Result<Checks, Error> {
    let mut found =
        Checks::from(&calls.fleet(FleetClient::run_doctor, v1::RunDoctorRequest { local_only: false }).await?);
    // A misspelled name must not look like a healthy node.
    if !shortlist.search.0.is_empty() && !found.checks.iter().any(|check| shortlist.finds(check)) {
        return Err(Error::new(ErrorKind::NotFound, format!("no check or node matches `{}`", shortlist.search.0)));
    }

    shortlist.apply(&mut found.checks);
    Ok(found)
}
