//! `audit`: shows and checks who changed what.

use clap::Subcommand;
use fleet_core::ErrorKind;
use fleet_operations::views::{AuditCopies, AuditEntries, AuditEntry};
use fleet_protocol::pb::v1;

use crate::error::Failure;
use crate::render;
use crate::session::Session;
use crate::table::Column;

/// Entries per request of an export.
const PAGE: u32 = 1_000;

const COLUMNS: [Column; 8] = [
    Column::whole("#").hidden(2),
    Column::whole("AT UTC"),
    Column::name("CALLER"),
    Column::name("SOURCE").hidden(1),
    Column::whole("ACTION"),
    Column::name("OBJECT"),
    Column::whole("OUTCOME"),
    Column::whole("CALLS").hidden(3),
];

/// Commands of `audit`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the latest entries, or those after a number
    List {
        /// Only entries after this number, oldest first
        #[arg(long, value_name = "NUMBER")]
        after: Option<u64>,
        /// Maximum number of entries, 1 to 1000
        #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=1000))]
        limit: u32,
    },
    /// Check on all nodes whether entries were changed or deleted; exit code 1 if a copy is wrong
    Verify,
    /// Print all entries as JSON, one per line
    Export,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    let client = session.client();
    match command {
        Command::List { after, limit } => {
            let request = v1::ListAuditRequest { after: after.unwrap_or_default(), limit, latest: after.is_none() };
            let response = session.call(client.list_audit(request)).await?;
            render::data(session.format, &AuditEntries::from(&response), || {
                let rows = response.entries.iter().map(|entry| {
                    let (number, count) = (entry.number.to_string(), entry.count.to_string());
                    let (caller, source, action) = (entry.caller.clone(), entry.source.clone(), entry.action.clone());
                    let (object, outcome) = (entry.object.clone(), entry.outcome.clone());
                    vec![number, render::minute(entry.at_ms), caller, source, action, object, outcome, count]
                });
                render::columns(&COLUMNS, rows)
            })?;
        }
        Command::Verify => {
            let request = v1::VerifyAuditRequest { local_only: false, last: 0 };
            let response = session.call(client.verify_audit(request)).await?;
            render::data(session.format, &AuditCopies::from(&response), || {
                let rows = response.copies.iter().map(|copy| {
                    let result = if copy.problem.is_empty() { "ok".to_owned() } else { copy.problem.clone() };
                    vec![copy.node.clone(), copy.first.to_string(), copy.last.to_string(), result]
                });
                render::wrapped(&["NODE", "FIRST", "LAST", "RESULT"], rows)
            })?;
            if response.copies.iter().any(|copy| !copy.problem.is_empty()) {
                return Err(Failure::Printed(ErrorKind::FailedPrecondition));
            }
        }
        Command::Export => {
            let mut after = 0;
            loop {
                let request = v1::ListAuditRequest { after, limit: PAGE, latest: false };
                let entries = session.call(client.list_audit(request)).await?.entries;
                let Some(last) = entries.last() else { break };
                after = last.number;
                for entry in &entries {
                    if !render::item(render::Format::Json, &AuditEntry::from(entry), String::new)? {
                        return Ok(());
                    }
                }
            }
        }
    }
    Ok(())
}
