//! `store`: shows and shrinks the database files of nodes.

use clap::Subcommand;
use fleet_operations::maintenance::views::Store;
use fleet_operations::{Nothing, maintenance};
use fleet_protocol::text::size;

use super::node::restart;
use crate::error::Failure;
use crate::render;
use crate::session::Session;

/// Commands of `store`.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Show the size of each node's store, and the free space on its disk
    Status {
        /// Site to show [default: the site of the endpoint]
        #[arg(long)]
        site: Option<String>,
    },
    /// Return the unused space in a node's store to the disk; this restarts the node
    Compact(restart::Flags),
}

pub(crate) async fn run(session: &Session, command: Command) -> Result<(), Failure> {
    match command {
        Command::Status { site } => {
            let stores = session.run(maintenance::STORE_STATUS, site.as_deref(), Nothing {}).await?;
            let table = || render::table(&["NODE", "STORE", "DISK FREE", "PROBLEM"], stores.nodes.iter().map(row));
            Ok(render::data(session.format, &stores, table)?)
        }
        Command::Compact(flags) => restart::run(session, maintenance::STORE_COMPACT, &flags, false).await,
    }
}

fn row(store: &Store) -> Vec<String> {
    let [used, free] = [store.store_bytes, store.free_bytes].map(|bytes| bytes.map(size).unwrap_or_default());
    vec![store.node.clone(), used, free, store.error.clone().unwrap_or_default()]
}
