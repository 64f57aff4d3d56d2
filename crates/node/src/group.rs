//! Implements the actors' group port with the site's replication group. Adds an id, a time and a deadline to commands.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::INLINE_BYTES_MAX;
use fleet_core::{BootInstant, Clock, Error, ErrorKind, JobId};
use fleet_model::command::{Action, Command, Outcome};
use fleet_model::jobs::record::{CommandId, JobSpec};
use fleet_replication::{AppliedEntry, Attention, Group, Solitude, Status, WholeState};
use fleet_store::{Content, Payload, StateReader, Store};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::{broadcast, watch};

use crate::decisions::journal_space::DiskSpace;
use crate::decisions::session::LeaderTerm;
use crate::ports;
use crate::ports::LeaderStatus;

/// Timeout of a proposal; its outcome is unknown afterwards.
const PROPOSAL_DEADLINE: Duration = Duration::from_secs(5);

/// The group of this node's site.
#[derive(Clone)]
pub struct SiteGroup {
    group: Group,
    clock: Arc<dyn Clock>,
    leader_status: watch::Receiver<LeaderStatus>,
    store: Store,
    reserve_bytes: u64,
}

impl SiteGroup {
    /// Wraps `group` with its state in `store`. New jobs are accepted while more than `reserve_bytes` are free on the
    /// disk. Requires a runtime, because a task follows the group's status.
    pub fn new(group: Group, clock: Arc<dyn Clock>, store: Store, reserve_bytes: u64) -> Self {
        let mut status = group.status();
        let (sender, leader_status) = watch::channel(leader_status_of(&status.borrow_and_update()));
        tokio::spawn(async move {
            while status.changed().await.is_ok() {
                let now = leader_status_of(&status.borrow_and_update());
                let changes = |current: &mut LeaderStatus| {
                    let is_new = *current != now;
                    *current = now;
                    is_new
                };
                sender.send_if_modified(changes);
            }
        });
        Self { group, clock, leader_status, store, reserve_bytes }
    }
}

fn leader_status_of(status: &Status) -> LeaderStatus {
    let serving = status.serving_term.map(|term| LeaderTerm { epoch: status.epoch, term });
    LeaderStatus { leader: status.leader, serving }
}

/// Maps a group error to the port's error.
fn port_error(operation: &'static str) -> impl FnOnce(fleet_replication::Error) -> Error {
    move |error| Error::new(error.kind(), operation).with_source(error)
}

impl ports::Group for SiteGroup {
    fn leader_status(&self) -> watch::Receiver<LeaderStatus> {
        self.leader_status.clone()
    }

    fn propose_as(&self, id: CommandId, action: Action) -> BoxFuture<'static, Result<Outcome, Error>> {
        let command = Command { id, at: self.clock.now(), action };
        let group = self.group.clone();
        async move { group.propose(command, PROPOSAL_DEADLINE).await.map_err(port_error("propose a command")) }.boxed()
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), Error>> {
        let group = self.group.clone();
        async move { group.confirm_leadership().await.map(drop).map_err(port_error("confirm the leadership")) }.boxed()
    }

    fn takeover_time(&self) -> BoxFuture<'static, Result<BootInstant, Error>> {
        let group = self.group.clone();
        async move { group.takeover_time().await.map_err(port_error("read the takeover time")) }.boxed()
    }

    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        self.group.applied()
    }

    fn reader(&self) -> Result<StateReader, Error> {
        self.group.reader().map_err(port_error("read the state"))
    }

    fn whole_state(&self) -> Result<WholeState, Error> {
        self.group.whole_state().map_err(port_error("read the state"))
    }

    fn attend(&self) -> Option<Attention> {
        Some(self.group.attend())
    }

    fn hold_spec(&self, job: JobId) -> BoxFuture<'_, Result<Option<Arc<JobSpec>>, Error>> {
        self.group.job_spec(job).boxed()
    }

    fn put_content(&self, bytes: Payload) -> BoxFuture<'static, Result<Content, Error>> {
        let length = bytes.0.len();
        if length <= INLINE_BYTES_MAX {
            return async move { Ok(Content::Inline(bytes)) }.boxed();
        }
        let group = self.group.clone();
        async move {
            let digest = group.put_blob(bytes.0).await.map_err(port_error("store a blob"))?;
            Ok(Content::Blob { digest, length: length as u64 })
        }
        .boxed()
    }

    fn solitude(&self) -> Option<Solitude> {
        self.group.solitude()
    }

    fn is_alone(&self) -> bool {
        self.group.is_alone()
    }

    fn has_room(&self) -> Result<bool, Error> {
        let is_below = self.store.is_below_reserve(self.reserve_bytes);
        let failed =
            |source: fleet_store::Error| Error::new(source.kind(), "measure the free space").with_source(source);
        is_below.map(|is_below| !is_below).map_err(failed)
    }

    fn disk_space(&self) -> Option<DiskSpace> {
        // The check `disk` reports a disk that cannot be measured.
        let free_bytes = self.store.recent_free_bytes(self.reserve_bytes).ok()??;
        Some(DiskSpace { free_bytes, reserve_bytes: self.reserve_bytes })
    }

    fn read_content(&self, content: Content) -> BoxFuture<'static, Result<Payload, Error>> {
        let group = self.group.clone();
        async move {
            match content {
                Content::Inline(payload) => Ok(payload),
                Content::Blob { digest, .. } => {
                    let bytes = group.blob(digest).await.map_err(port_error("read a blob"))?;
                    let missing = || Error::new(ErrorKind::Unavailable, format!("read blob {digest}: no node has it"));
                    bytes.map(Payload).ok_or_else(missing)
                }
            }
        }
        .boxed()
    }
}
