//! `state`: the values that the jobs of a namespace share.

use std::time::Duration;

use clap::{Args, Subcommand};
use fleet_core::{Clock, SystemClock};
use fleet_operations::state::views::StateEntry;
use fleet_operations::state::{self, NewValue, Selection, Target, Which};

use super::confirm;
use crate::error::Failure;
use crate::input::{milliseconds, parse_duration, read_flag};
use crate::render;
use crate::session::Session;
use crate::table::Column;

const VALUE_ADVICE: &str = r#"Give JSON, such as 7 or '"text"', or @FILE."#;

const COLUMNS: [Column; 5] = [
    Column::name("NAMESPACE"),
    Column::name("KEY"),
    Column::text("VALUE"),
    Column::whole("CHANGED UTC").hidden(1),
    Column::whole("EXPIRES UTC").hidden(2),
];

/// Commands of `state`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the keys that jobs share, with their values
    List {
        #[command(flatten)]
        selection: Selection,
        /// Site to list [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Show the value and the version of a key
    Get(Key),
    /// Store a value for the jobs of a namespace
    Set {
        #[command(flatten)]
        key: Key,
        /// The value as JSON, such as 7 or '"text"'; @FILE reads a file, and - standard input
        #[arg(allow_negative_numbers = true)]
        value: String,
        /// Fail unless the key has this version; 0 means that it must not exist
        #[arg(long, value_name = "VERSION")]
        if_version: Option<u64>,
        /// Lifetime of the value, such as 7d [default: unlimited]
        #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
        expires_in: Option<Duration>,
    },
    /// Delete a key
    Delete {
        #[command(flatten)]
        key: Key,
        /// Fail unless the key has this version
        #[arg(long, value_name = "VERSION")]
        if_version: Option<u64>,
        /// Do not ask for confirmation
        #[arg(short, long)]
        yes: bool,
    },
}

/// Selects a key.
#[derive(Args, Debug)]
pub(crate) struct Key {
    #[command(flatten)]
    which: Which,
    /// Site of the key [default: the site of the endpoint]
    #[arg(long)]
    site: Option<String>,
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::List { selection, site } => {
            let found = session.run(state::LIST, site.as_deref(), selection).await?;
            render::data(session.format, &found, || render::columns(&COLUMNS, found.entries.iter().map(row)))?;
            if let Some(next) = &found.next_page {
                render::say_next(session.format, "keys", next);
            }
        }
        Command::Get(key) => {
            let asked_at = SystemClock.now();
            let entry = session.run(state::GET, key.site.as_deref(), key.which).await?;
            render::data(session.format, &entry, || details(&entry))?;
            render::warn(entry.overdue_warning(asked_at).as_slice());
        }
        Command::Set { key, value, if_version, expires_in } => {
            let new = NewValue {
                target: Target { which: key.which, if_version },
                value: read_flag("value", "", &value).map_err(|error| error.with_next_step(VALUE_ADVICE))?,
                expires_in_ms: expires_in.map(milliseconds),
            };
            let changed = session.run(state::SET, key.site.as_deref(), new).await?;
            render::data(session.format, &changed, String::new)?;
            render::say(&format!("Stored the key {} with version {}.", changed.key, changed.version));
        }
        Command::Delete { key, if_version, yes } => {
            confirm(yes, &format!("Delete the key {}?", render::one_line(&key.which.key)))?;
            let changed =
                session.run(state::DELETE, key.site.as_deref(), Target { which: key.which, if_version }).await?;
            render::data(session.format, &changed, String::new)?;
            render::say(&format!("Deleted the key {}.", changed.key));
        }
    }
    Ok(())
}

fn row(entry: &StateEntry) -> Vec<String> {
    vec![
        entry.namespace.clone(),
        entry.key.clone(),
        entry.value.to_string(),
        render::minute(entry.changed_at.as_deref()),
        render::minute(entry.expires_at.as_deref()),
    ]
}

fn details(entry: &StateEntry) -> String {
    render::list(&[
        ("value", entry.value.to_string()),
        ("version", entry.version.to_string()),
        ("changed", entry.changed_at.clone().unwrap_or_default()),
        ("expires", entry.expires_at.clone().unwrap_or_else(|| "never".to_owned())),
    ])
}
