//! Versioned property graphs, in the formats of Demon.
//!
//! ```text
//!  request ── mutations: parse, id, effects ──► writing ── the site's log ──► rows with versions
//!  query   ── queries: walk and compare ──► snapshot: the versions that one commit sees ──┘
//! ```
//!
//! No graph is held in memory or replayed. A query reads only the rows that it needs, so an old commit costs as much as the newest.
//! The leader serves all requests, and writes one change at a time.

mod committing;
mod function;
pub mod mutations;
mod queries;
mod reading;
mod service;
mod snapshot;
#[cfg(test)]
mod tests;
mod writing;

use std::sync::Arc;

use fleet_site_access::Site;
use tokio::sync::{Mutex, Notify, Semaphore};

pub use service::install;

/// Most reads that run at the same time. Further ones wait.
const READS_MAX: usize = 4;

/// The graphs of a site. A cheap handle.
#[derive(Clone)]
struct Graphs(Arc<GraphsContext>);

struct GraphsContext {
    site: Site,
    /// Commits are refused while the disk has less free space, bytes.
    reserve_bytes: u64,
    /// Held from the read of the state to the commit of its change.
    writing: Mutex<()>,
    reads: Arc<Semaphore>,
    /// Wakes all who wait for a change.
    changed: Notify,
    /// Wakes the task that frees the space of deleted graphs.
    deleted: Notify,
}

impl Graphs {
    /// The graphs of `site`. They keep `reserve_bytes` of the disk free.
    fn new(site: Site, reserve_bytes: u64) -> Self {
        let (reads, changed, deleted) = (Arc::new(Semaphore::new(READS_MAX)), Notify::new(), Notify::new());
        Self(Arc::new(GraphsContext { site, reserve_bytes, writing: Mutex::default(), reads, changed, deleted }))
    }

    /// Frees the space of deleted graphs, for ever.
    async fn run(self) {
        self.0.purge().await;
    }
}
