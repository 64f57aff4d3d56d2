//! `checklist`: checks the items of a checklist against the running fleet.

use clap::Args;
use fleet_core::ErrorKind;
use fleet_operations::checks::views::CheckResult;
use fleet_operations::diagnostics;

use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Flags of `checklist`.
#[derive(Args, Debug)]
#[command(after_help = "Examples:\n  fleetctl checklist post-deploy\n  fleetctl checklist production -o json")]
pub(crate) struct Flags {
    /// Name of the checklist
    #[arg(value_parser = fleet_operations::diagnostics::support::CHECKLISTS)]
    name: String,
}

pub(crate) async fn run(session: &Session, flags: Flags) -> Result<(), Failure> {
    let named = diagnostics::Named { name: flags.name };
    let list = session.call(diagnostics::CHECKLIST.call(session.calls_at(None, true)?, named)).await?;
    render::data(session.format, &list, || {
        let rows = list.checks.iter().cloned().map(|check| {
            let finding = format!("{}\n{}", check.detail, check.next_step.unwrap_or_default());
            vec![check.result.to_string(), check.name, finding.trim_end().to_owned()]
        });
        render::wrapped(&["RESULT", "ITEM", "FINDING AND ACTION"], rows)
    })?;
    if list.checks.iter().any(|check| check.result == CheckResult::Fail) {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}
