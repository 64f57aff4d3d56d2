//! `doctor`: runs the fleet's health checks.

use std::collections::BTreeMap;

use fleet_core::ErrorKind;
use fleet_operations::checks;
use fleet_operations::checks::views::{Check, CheckResult};
use fleet_operations::shortlist::problems_first;

use super::shortlist;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// If more nodes share a finding that is no failure, it gets one row.
const REPEATED_MAX: usize = 7;

pub(crate) async fn run(session: &Session, flags: shortlist::Flags) -> Result<(), Failure> {
    let found = session.run(checks::DOCTOR, None, flags.into()).await?;
    render::data(session.format, &found, || {
        let shown = shown(&found.checks);
        let hint = if shown.len() < found.checks.len() { "\nAdd `-o json` to see the names of all nodes." } else { "" };
        let rows = shown.into_iter().map(|check| {
            let next = check.next_step.map(|next_step| format!("\n{next_step}")).unwrap_or_default();
            vec![
                check.result.to_string(),
                check.node.unwrap_or_default(),
                check.name,
                format!("{}{next}", check.detail),
            ]
        });
        render::wrapped(&["RESULT", "NODE", "CHECK", "FINDING AND ACTION"], rows) + hint
    })?;
    if found.checks.iter().any(|check| check.result == CheckResult::Fail) {
        return Err(Failure::Printed(ErrorKind::FailedPrecondition));
    }
    Ok(())
}

/// One check for each row of the table.
fn shown(checks: &[Check]) -> Vec<Check> {
    let mut counts = BTreeMap::<_, usize>::new();
    for check in checks {
        *counts.entry(finding(check)).or_default() += 1;
    }

    let rows = problems_first(checks).into_iter().filter_map(|check| {
        let count = *counts.get(&finding(check))?;
        if count <= REPEATED_MAX || check.result == CheckResult::Fail {
            return Some(check.clone());
        }
        counts.remove(&finding(check));
        Some(Check { node: Some(format!("{count} nodes")), ..check.clone() })
    });
    rows.collect()
}

fn finding(check: &Check) -> [&str; 4] {
    [check.result.as_str(), &check.name, &check.detail, check.next_step.as_deref().unwrap_or_default()]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_findings_of_many_nodes_share_a_row() {
        let check = |number: usize| Check {
            name: "disk".to_owned(),
            result: CheckResult::Warn,
            detail: if number < 2 { "slow" } else { "nearly full" }.to_owned(),
            next_step: None,
            node: Some(format!("desk-{number}")),
        };
        let rows = shown(&Vec::from_iter((0..10).map(check)));
        let nodes: Vec<String> = rows.into_iter().filter_map(|row| row.node).collect();
        assert_eq!(nodes, ["desk-0", "desk-1", "8 nodes"]);
    }
}
