//! `audit`: shows and checks who changed what.

use std::ops::Range;

use clap::Subcommand;
use fleet_core::{Error, ErrorKind};
use fleet_operations::Nothing;
use fleet_operations::accounts::audit::{self, Page};

use super::selection::parse_past;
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
    /// Check on all nodes whether entries were changed or deleted; exit code 1 if a copy is wrong, else 4 if one was not checked
    Verify,
    /// Print all entries, or those of a period, as JSON, one per line
    Export {
        /// Only entries from this time on: a duration such as 30d, or a time in UTC such as 2026-12-01
        #[arg(long, value_parser = parse_past, value_name = "DURATION|TIME")]
        from: Option<u64>,
        /// Only entries before this time; a date alone is the start of that day
        #[arg(long, value_parser = parse_past, value_name = "DURATION|TIME")]
        to: Option<u64>,
    },
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { after, limit } => {
            let found = session.run(audit::LIST, None, Page { after, limit }).await?;
            let rows = found.entries.iter().cloned().map(|entry| {
                let (number, at) = (entry.number.to_string(), render::minute(entry.at.as_deref()));
                let [source, object] = [entry.source, entry.object].map(Option::unwrap_or_default);
                vec![number, at, entry.caller, source, entry.action, object, entry.outcome, entry.count.to_string()]
            });
            render::data(session.format, &found, || render::columns(&COLUMNS, rows))?;
        }
        Command::Verify => {
            let found = session.run(audit::VERIFY, None, Nothing {}).await?;
            let rows = found.copies.iter().cloned().map(|copy| {
                let result = copy.problem.unwrap_or_else(|| "ok".to_owned());
                vec![copy.node, copy.first.to_string(), copy.last.to_string(), result]
            });
            render::data(session.format, &found, || render::wrapped(&["NODE", "FIRST", "LAST", "RESULT"], rows))?;
            if found.copies.iter().any(|copy| copy.problem.is_some() && !copy.unchecked) {
                return Err(Failure::Printed(ErrorKind::FailedPrecondition));
            }
            if found.copies.iter().any(|copy| copy.unchecked) {
                return Err(Failure::Printed(ErrorKind::Unavailable));
            }
        }
        Command::Export { from, to } => export(session, from.unwrap_or(0)..to.unwrap_or(u64::MAX)).await?,
    }
    Ok(())
}

/// Prints the entries of `period`. It reads all, because the clocks of nodes do not order them exactly.
async fn export(session: &Session, period: Range<u64>) -> Result<(), Error> {
    if period.is_empty() {
        return Err(Error::new(ErrorKind::InvalidInput, "export the audit log: `--to` must be later than `--from`"));
    }
    let mut after = Some(0);
    while after.is_some() {
        let found = session.run(audit::LIST, None, Page { after, limit: PAGE }).await?;
        after = found.next;
        for entry in &found.entries {
            let at = entry.at.as_deref().and_then(|at| parse_past(at).ok()).unwrap_or_default();
            if period.contains(&at) && !render::item(render::Format::Json, entry, String::new)? {
                return Ok(());
            }
        }
    }
    Ok(())
}
