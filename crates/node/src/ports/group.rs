//! The group of the node's site as a port.

use std::sync::Arc;

use fleet_core::{BootInstant, Error, JobId, NodeId};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs;
use fleet_model::jobs::record::{CommandId, JobSpec};
use fleet_replication::{AppliedEntry, Attention, Solitude, WholeState};
use fleet_store::{Content, Payload, StateReader};
use futures_util::future::BoxFuture;
use tokio::sync::{broadcast, watch};
use uuid::Uuid;

use crate::decisions::journal_space::DiskSpace;
use crate::decisions::session::LeaderTerm;

/// The group of the node's site, for the actors.
pub trait Group: Send + Sync + 'static {
    /// The current leader, with updates.
    fn leader_status(&self) -> watch::Receiver<LeaderStatus>;
    /// Commits `action` while this node leads.
    fn propose(&self, action: Action) -> BoxFuture<'static, Result<Outcome, Error>> {
        self.propose_as(CommandId(Uuid::now_v7().as_u128()), action)
    }
    /// The same with an id chosen by the sender. Repeating a command with the same id does not change a job again.
    fn propose_as(&self, id: CommandId, action: Action) -> BoxFuture<'static, Result<Outcome, Error>>;
    /// Has a quorum confirm this node's leadership from now on.
    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), Error>>;
    /// The latest time at which an earlier leader can have renewed a lease, on this node's lease clock. A majority of
    /// voters reports it after this node was elected or restarted.
    fn takeover_time(&self) -> BoxFuture<'static, Result<BootInstant, Error>>;
    /// Newly applied entries. A receiver that lags behind must read the state instead.
    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>>;
    /// The applied state. It contains at least all events received so far.
    fn reader(&self) -> Result<StateReader, Error>;
    /// The state with its jobs, also on a node without a copy.
    fn whole_state(&self) -> Result<WholeState, Error> {
        self.reader().map(WholeState::from)
    }
    /// Asks for applied entries in case this node has no copy.
    fn attend(&self) -> Option<Attention> {
        None
    }
    /// Keeps the specification of `job` readable without a leader, as long as the result exists.
    fn hold_spec(&self, job: JobId) -> BoxFuture<'_, Result<Option<Arc<JobSpec>>, Error>> {
        let failed = |source: fleet_store::Error| Error::new(source.kind(), "read a job").with_source(source);
        Box::pin(async move { Ok(jobs::spec(&self.reader()?, job).map_err(failed)?.map(Arc::new)) })
    }
    /// The content for `bytes`: inline if it is small, otherwise a blob stored by a majority.
    fn put_content(&self, bytes: Payload) -> BoxFuture<'static, Result<Content, Error>>;
    /// The proof that this node is the only member of the group, if it is.
    fn solitude(&self) -> Option<Solitude> {
        None
    }
    /// Whether this node is the only member, or such a proof still exists.
    fn is_alone(&self) -> bool {
        false
    }
    /// Whether this node's disk has space for jobs from other sites.
    fn has_room(&self) -> Result<bool, Error> {
        Ok(true)
    }
    /// The disk of this node's store; `None` if it cannot be measured.
    fn disk_space(&self) -> Option<DiskSpace> {
        None
    }
    /// Reads the bytes of a content.
    fn read_content(&self, content: Content) -> BoxFuture<'static, Result<Payload, Error>>;
}

/// Leadership of a group.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LeaderStatus {
    /// The leader, as far as this node knows.
    pub leader: Option<NodeId>,
    /// The term, while this node leads, has applied its first entry, and reached a quorum within the group lease. A
    /// leader that restarts within its term passes through `None`.
    pub serving: Option<LeaderTerm>,
}
