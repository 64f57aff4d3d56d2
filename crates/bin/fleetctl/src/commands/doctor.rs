//! `doctor`: runs the fleet's health checks.

use fleet_core::ErrorKind;
use fleet_operations::views::Checks;
use fleet_protocol::pb::v1;

use crate::error::Failure;
use crate::render;
use crate::session::Session;

pub(crate) async fn run(session: &Session) -> Result<(), Failure> {
    let request = v1::RunDoctorRequest { local_only: false };
    let response = session.call(session.client().run_doctor(request)).await?;
    render::data(session.format, &Checks::from(&response), || {
        let rows = response.checks.iter().map(|check| {
            let next = if check.next_step.is_empty() { String::new() } else { format!("\n{}", check.next_step) };
            vec![check.result.clone(), check.node.clone(), check.name.clone(), format!("{}{next}", check.detail)]
        });
        render::wrapped(&["RESULT", "NODE", "CHECK", "FINDING AND ACTION"], rows)
    })?;
    if response.checks.iter().any(|check| check.result == "fail") {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}
