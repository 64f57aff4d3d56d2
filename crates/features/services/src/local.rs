//! What one node knows about services without the leader: its copy of the state, and the last report of its host.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_planner::Departure;
use fleet_service_host::{Host, Settings};
use fleet_service_spec::breaker::Breaker;
use fleet_service_spec::host::Report;
use fleet_site_access::Site;
use parking_lot::Mutex;
use tokio::sync::watch;

use crate::stored::Snapshot;

/// The least time between two looks at the store, with and without services. A busy log changes far more often.
const LOOK_EVERY: Duration = Duration::from_millis(2);
const IDLE_LOOK_EVERY: Duration = Duration::from_millis(25);

/// One node's view of the services.
pub struct Local {
    pub(crate) site: Site,
    pub(crate) host: Host,
    /// The settings of the host, once the agent runs.
    pub(crate) settings: watch::Sender<Option<Settings>>,
    /// Whether somebody has asked for a new host, and that has no orders yet.
    pub(crate) is_replacing: watch::Sender<bool>,
    /// Why the volumes of a host of release 0.4 cannot be adopted, so that it keeps running.
    pub(crate) adoption_problem: Mutex<Option<String>>,
    pub(crate) snapshot: watch::Sender<Arc<Snapshot>>,
    /// Held during a read of the store, so that the snapshot never goes back.
    reading: Mutex<()>,
    /// The last report of the host; `None` while it does not reply.
    pub(crate) report: watch::Sender<Option<Arc<Report>>>,
    /// The breakers of the hosts that the jobs of this node call.
    pub(crate) breakers: Mutex<BTreeMap<String, Breaker>>,
}

impl Local {
    /// The view of the node of `site` with this data directory.
    ///
    /// # Errors
    /// If the store fails, or a stored service is damaged.
    pub fn open(site: Site, data_dir: &Path) -> Result<Arc<Self>, Error> {
        let local = Self {
            site,
            host: Host::of(data_dir),
            settings: watch::Sender::default(),
            is_replacing: watch::Sender::default(),
            adoption_problem: Mutex::default(),
            snapshot: watch::Sender::default(),
            reading: Mutex::default(),
            report: watch::Sender::default(),
            breakers: Mutex::default(),
        };
        local.read()?;
        Ok(Arc::new(local))
    }

    /// What becomes of the replicas of the drained `node`.
    ///
    /// # Errors
    /// If the store fails.
    pub fn departure(&self, node: NodeId) -> Result<Departure, Error> {
        Ok(self.read()?.state.departure(node))
    }

    /// The warnings about what a new value of the secret `name` does to services.
    #[must_use]
    pub fn secret_warnings(&self, name: &str) -> Vec<String> {
        self.last_read().state.secret_warnings(name)
    }

    /// Begins to replace the host with one that has the program and the rights of today. That restarts all its replicas.
    pub fn replace_host(&self) {
        self.is_replacing.send_replace(true);
    }

    /// Whether that is under way.
    pub fn is_replacing_host(&self) -> bool {
        *self.is_replacing.borrow()
    }

    /// The state as this node has applied it by now.
    pub(crate) fn read(&self) -> Result<Arc<Snapshot>, Error> {
        let _reading = self.reading.lock();
        if let Some(newer) = self.last_read().newer(&self.site.reader()?)? {
            self.snapshot.send_replace(Arc::new(newer));
        }
        Ok(self.last_read())
    }

    /// The state of the last read, which is at most some milliseconds older.
    pub(crate) fn last_read(&self) -> Arc<Snapshot> {
        Arc::clone(&self.snapshot.borrow())
    }

    /// Keeps the snapshot current.
    pub(crate) async fn follow(&self) {
        let (mut status, mut has_failed) = (self.site.group().status(), false);
        loop {
            status.mark_unchanged();
            let read = self.read();
            if let Err(error) = &read
                && !has_failed
                && !status.borrow().is_stopped()
            {
                tracing::warn!(%error, "the services of the site cannot be read");
            }
            has_failed = read.is_err();
            let is_idle = self.last_read().state.services.is_empty();
            tokio::time::sleep(if is_idle { IDLE_LOOK_EVERY } else { LOOK_EVERY }).await;
            if status.changed().await.is_err() {
                return;
            }
        }
    }
}
