//! Marks the store once the site uses commands that older programs cannot read, so that they refuse it at their start.
//!
//! Until the last node of the site is upgraded, the gate stays and a node can go back to its earlier program.

use std::time::Duration;

use fleet_core::Error;
use fleet_core::floors::FLOOR;
use fleet_model::command::COMMAND_VERSION;
use fleet_model::jobs;
use fleet_site_access::{Site, read_failed};
use fleet_store::SCHEMA_VERSION;

const LOOK_EVERY: Duration = Duration::from_millis(500);

// Otherwise this program would refuse its own store.
const _: () = assert!(SCHEMA_VERSION == COMMAND_VERSION);

/// Raises the schema with the gate of command versions. Ends when both have reached the version of this program.
pub(crate) async fn follow_gate(site: Site) {
    let mut marked = FLOOR - 1;
    while marked < COMMAND_VERSION {
        match mark(&site, marked).await {
            Ok(version) => marked = version,
            Err(error) => tracing::debug!(%error, "the schema of the store was not raised"),
        }
        tokio::time::sleep(LOOK_EVERY).await;
    }
}

async fn mark(site: &Site, marked: u32) -> Result<u32, Error> {
    let gate = jobs::site(&site.reader()?).map_err(read_failed)?.gate;
    if gate <= marked {
        return Ok(marked);
    }
    let raised = site.store().raise_schema(gate).await;
    raised.map_err(|source| Error::new(source.kind(), "raise the schema").with_source(source))?;
    tracing::info!(gate, "all nodes of the site know this version: older programs now refuse this data directory");
    Ok(gate)
}
