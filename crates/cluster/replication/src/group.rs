//! The group's interface for the rest of the node: propose, read, confirm, watch, change members.

use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use bytes::Bytes;
use fleet_core::encoding::CodecError;
use fleet_core::floors::FLOOR;
use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Digest, GroupId, JobId, NodeId};
use fleet_model::command::{COMMAND_VERSION, Command, Outcome};
use fleet_model::jobs::record::JobSpec;
use fleet_model::{jobs, time};
use fleet_store::{LogFact, StateReader, Store};
use openraft::{Config, SnapshotPolicy};
use parking_lot::Mutex;
use tokio::sync::{broadcast, mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::autopilot::Change;
use crate::blob_keeper::BlobKeeper;
use crate::consensus::{Raft, VoterId};
use crate::copies::following;
use crate::copies::following::Attention;
use crate::copies::held_specs::HeldSpecs;
use crate::copies::lending::LentStates;
use crate::copies::syncing::ExcerptSyncer;
use crate::copies::whole_state::WholeState;
use crate::election::Elections;
use crate::error::Error;
use crate::leadership::Leadership;
use crate::log_storage::{LogMeter, LogStorage};
use crate::member::{Identity, Member, Solitude};
use crate::network::{Clients, GroupNetwork};
use crate::pace::Pace;
use crate::proposer::{Proposal, Proposer};
use crate::read_index::{Confirmations, Confirmed, Question};
use crate::recover::stored_epoch;
use crate::room::RoomKeeper;
use crate::server::Server;
use crate::site_view::SiteView;
use crate::state_machine::{AppliedEntry, ApplyCommands, StateMachine};
use crate::status::Status;
use crate::survey::Survey;
use crate::timekeeper::{LeaderTime, LoggedTime, Timekeeper};
use crate::timekeeping::{TimeConfig, Timekeeping};
use crate::upkeep::Upkeep;
use crate::{autopilot, blobs, proposer, read_index, survey, takeover, upkeep};

/// Most applied entries that a slow watcher may be behind before it misses some.
const WATCHER_ENTRIES_MAX: usize = 4_096;
/// Counter in the store that numbers the runs of all groups.
const RUN_COUNTER: &str = "group_runs";

/// The configuration of a group.
pub struct GroupConfig {
    /// The node's store.
    pub store: Store,
    /// The group.
    pub group: GroupId,
    /// Its epoch when the node joined or founded it. A later epoch in the store wins.
    pub epoch: u64,
    /// Its durations, which the site's patience lengthens.
    pub timing: Timing,
    /// The site's clock on this node. The group sets it.
    pub clock: Arc<SiteClock>,
    /// How it treats wall clocks.
    pub time: TimeConfig,
    /// The connection to its other nodes.
    pub network: Arc<dyn GroupNetwork>,
    /// The state machine: [`fleet_model::fsm::apply`], or a test's own.
    pub apply_commands: ApplyCommands,
}

/// This node's member of its site's group. Clones share it.
#[derive(Clone)]
pub struct Group {
    inner: Arc<Inner>,
}

struct Inner {
    member: Arc<Member>,
    raft: Raft,
    store: Store,
    server: Server,
    status: watch::Receiver<Status>,
    site: watch::Sender<Option<SiteView>>,
    proposals: mpsc::Sender<Proposal>,
    questions: mpsc::Sender<Question>,
    /// The last known gate. It never decreases.
    gate: AtomicU32,
    watchers: broadcast::Sender<Arc<AppliedEntry>>,
    specs: HeldSpecs,
    tasks: Mutex<Vec<JoinHandle<()>>>,
}

/// openraft's settings: its timers for elections and heartbeats are off, and only the size of the log triggers a purge.
fn raft_config(config: &GroupConfig) -> Result<Arc<Config>, Error> {
    let millis = |duration: Duration| u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
    let config = Config {
        cluster_name: config.group.to_string(),
        heartbeat_interval: millis(config.timing.group_heartbeat),
        election_timeout_min: millis(config.timing.election_min),
        election_timeout_max: millis(config.timing.group_lease),
        enable_elect: false,
        enable_heartbeat: false,
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        ..Config::default()
    };
    let valid = config.validate().map_err(|error| Error::consensus("open the group", &error))?;
    // Without its timer, openraft uses this interval only as the deadline for replies: see `pace`.
    Ok(Arc::new(Config { heartbeat_interval: valid.election_timeout_max * u64::from(Timing::PATIENCE_MAX), ..valid }))
}

/// Checks that robots keep their leases when a leader fails, for any number of voters.
fn check_timing(timing: &Timing) -> Result<(), Error> {
    let work = Timing::FAILOVER_WORK;
    for voters in [3, autopilot::VOTERS_MAX] {
        if !timing.keeps_failover_promise(voters, work) {
            let (blink, lease) = (timing.leader_failover_max(voters, work), timing.robot_lease_at_robot());
            return Err(Error::Timing { voters, work, blink, lease });
        }
    }
    Ok(())
}

impl Group {
    /// Opens the group on this node. It resumes from the store, or waits to become a member.
    pub fn open(config: GroupConfig) -> Pin<Box<dyn Future<Output = Result<Self, Error>> + Send>> {
        // Boxed, or each caller's crate would compile all of openraft again.
        Box::pin(Self::resume(config))
    }

    async fn resume(config: GroupConfig) -> Result<Self, Error> {
        let operation = "open the group";
        check_timing(&config.timing)?;
        let settings = raft_config(&config)?;
        let GroupConfig { store, group, epoch, timing, clock, time, network, apply_commands } = config;
        let epoch = match stored_epoch(&store, group)? {
            Some(stored) => stored.max(epoch),
            None => epoch,
        };
        let saved = store.put_log_fact(group, LogFact::Epoch, epoch.to_be_bytes().to_vec()).await;
        saved.map_err(Error::store(operation))?;
        let run = store.raise_counter(RUN_COUNTER).await.map_err(Error::store(operation))?;
        let identity = Identity { group, epoch, node: store.node_id(), run };

        let state = store.reader(group).map_err(Error::store(operation))?;
        let logged = LoggedTime::read(&state).map_err(Error::store(operation))?;
        let timekeeper = Timekeeper::start(time.probation, clock.machine_reading(), &logged);
        let member = Arc::new(Member::new(identity, timing, clock, timekeeper, network));
        member.set_patience(time::patience(&state).map_err(Error::store(operation))?.factor);
        drop(state);

        let watchers = broadcast::Sender::new(WATCHER_ENTRIES_MAX);
        let log = LogStorage::new(store.clone(), group);
        let meter = log.meter();
        let machine = StateMachine::new(store.clone(), group, epoch, apply_commands, watchers.clone());
        let machine =
            machine.reporting_to(Arc::clone(&member.holding)).map_err(|error| Error::consensus(operation, &error))?;
        let clients = Clients { member: Arc::clone(&member) };
        let raft = Raft::new(VoterId(member.node), settings, clients, log, machine);
        let raft = raft.await.map_err(|error| Error::consensus(operation, &error))?;
        Ok(Self::start_tasks(member, raft, store, meter, watchers, time))
    }

    fn start_tasks(
        member: Arc<Member>,
        raft: Raft,
        store: Store,
        meter: LogMeter,
        watchers: broadcast::Sender<Arc<AppliedEntry>>,
        time: TimeConfig,
    ) -> Self {
        let (status_sender, status) = watch::channel(Status { epoch: member.epoch, ..Status::default() });
        let (site, site_receiver) = watch::channel(None);
        let (proposals, proposal_queue) = mpsc::channel(proposer::WAITING_MAX);
        let (questions, question_queue) = mpsc::channel(read_index::WAITING_MAX);
        let leadership = Leadership { member: Arc::clone(&member), raft: raft.clone(), status: status_sender };
        let elections =
            Elections { member: Arc::clone(&member), raft: raft.clone(), status: status.clone(), site: site_receiver };
        let proposer =
            Proposer { raft: raft.clone(), status: status.clone(), queue: proposal_queue, member: Arc::clone(&member) };
        let confirmations = Confirmations {
            member: Arc::clone(&member),
            raft: raft.clone(),
            status: status.clone(),
            queue: question_queue,
        };

        let tasks = vec![
            tokio::spawn(leadership.run()),
            tokio::spawn(elections.run()),
            tokio::spawn(proposer.run()),
            tokio::spawn(confirmations.run()),
        ];
        let server = Server::new(Arc::clone(&member), raft.clone(), store.clone(), status.clone(), watchers.clone());
        let tasks = Mutex::new(tasks);
        let gate = AtomicU32::new(FLOOR);
        let specs = HeldSpecs::default();
        let inner =
            Inner { member, raft, store, server, status, site, proposals, questions, gate, watchers, specs, tasks };

        let group = Self { inner: Arc::new(inner) };
        group.start_regular_tasks(meter, time);
        group
    }

    /// Starts the tasks that look after the log, the blobs, the time and the nodes without a copy.
    fn start_regular_tasks(&self, meter: LogMeter, time: TimeConfig) {
        let Inner { member, raft, store, status, site, watchers, tasks, .. } = &*self.inner;
        let syncer = ExcerptSyncer {
            member: Arc::clone(member),
            raft: raft.clone(),
            store: store.clone(),
            status: status.clone(),
            site: site.subscribe(),
        };
        let upkeep = Upkeep {
            member: Arc::clone(member),
            raft: raft.clone(),
            meter,
            store: store.clone(),
            status: status.clone(),
            site: site.subscribe(),
        };
        let blob_keeper = BlobKeeper { member: Arc::clone(member), store: store.clone(), status: status.clone() };
        let pace =
            Pace { member: Arc::clone(member), raft: raft.clone(), store: store.clone(), status: status.clone() };
        let timekeeping = Timekeeping {
            remembered: crate::Remembered::default(),
            member: Arc::clone(member),
            raft: raft.clone(),
            store: store.clone(),
            status: status.clone(),
            synchronized_time: time.synchronized_time,
        };

        tasks.lock().extend([
            tokio::spawn(upkeep.run()),
            tokio::spawn(blob_keeper.run()),
            tokio::spawn(pace.run()),
            tokio::spawn(timekeeping.run()),
            tokio::spawn(syncer.run()),
            tokio::spawn(following::run(Arc::clone(member), watchers.clone())),
        ]);
    }

    /// Makes this node the only voter of a new group. Does nothing if the group has members already.
    pub async fn found(&self) -> Result<(), Error> {
        let operation = "found the group";
        let raft = &self.inner.raft;
        if !self.has_copy() || raft.is_initialized().await.map_err(|error| Error::consensus(operation, &error))? {
            return Ok(());
        }
        let voters = std::collections::BTreeSet::from([VoterId(self.inner.member.node)]);
        raft.initialize(voters).await.map_err(|error| Error::consensus(operation, &error))
    }

    /// Handles a message from `sender`, as its [`GroupNetwork`] sent it. Refuses messages in the name of another node.
    /// An error means that the bytes cannot be decoded.
    pub async fn handle(&self, sender: NodeId, request: &[u8]) -> Result<Bytes, CodecError> {
        self.inner.server.handle(sender, request).await
    }

    /// Proposes `command` and waits until it is committed and applied on this node, for at most `deadline` times the
    /// site's patience. After that its outcome is unknown, and the same command may be proposed again.
    pub async fn propose(&self, command: Command, deadline: Duration) -> Result<Outcome, Error> {
        let operation = "propose a command";
        if self.serving_term().is_none() {
            return Err(Error::NotLeader { operation, leader: self.inner.status.borrow().leader });
        }
        self.check_gate(command.action.version())?;
        let bytes = proposer::measure(&command)?;
        let (reply, answer) = oneshot::channel();
        let proposal = Proposal { command, bytes, reply };
        self.inner.proposals.try_send(proposal).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => Error::QueueFull { operation, queue: proposer::QUEUE },
            mpsc::error::TrySendError::Closed(_) => Error::Stopped { operation },
        })?;
        match tokio::time::timeout(deadline * self.inner.member.patience(), answer).await {
            Ok(Ok(result)) => result,
            Ok(Err(_)) | Err(_) => Err(Error::OutcomeUnknown),
        }
    }

    /// Refuses commands of `version` while some member may not know them. A serving leader has applied every raise of the
    /// gate.
    pub fn check_gate(&self, version: u32) -> Result<(), Error> {
        let known = self.inner.gate.load(Ordering::Relaxed);
        if version <= known {
            return Ok(());
        }
        let gate = jobs::site(&self.reader()?).map_err(Error::store("read the gate of versions"))?.gate;
        self.inner.gate.fetch_max(gate, Ordering::Relaxed);
        if version <= gate { Ok(()) } else { Err(Error::Gate { version, gate: gate.max(known) }) }
    }

    /// Confirms that this node led, and that its state was current, at some time after the call. One round of the
    /// consensus serves all waiting callers.
    pub async fn confirm_leadership(&self) -> Result<Confirmed, Error> {
        let operation = "confirm the leadership";
        let (question, answer) = oneshot::channel();
        self.inner.questions.try_send(question).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => Error::QueueFull { operation, queue: read_index::QUEUE },
            mpsc::error::TrySendError::Closed(_) => Error::Stopped { operation },
        })?;
        answer.await.map_err(|_| Error::Stopped { operation })?
    }

    /// The state as applied on this node. It may be stale: confirm the leadership first if that matters. A node without
    /// a copy has only an excerpt, so code that reads jobs on other nodes than the leader uses [`Self::whole_state`].
    pub fn reader(&self) -> Result<StateReader, Error> {
        self.inner.store.reader(self.inner.member.group).map_err(Error::store("read the state"))
    }

    /// The state with its jobs, also on a node without a copy.
    pub fn whole_state(&self) -> Result<WholeState, Error> {
        let reader = self.reader()?;
        let is_excerpt = reader.is_excerpt().map_err(Error::store("read the state"))?;
        Ok(if is_excerpt { WholeState::at_leader(Arc::clone(&self.inner.member)) } else { reader.into() })
    }

    /// The specification of `job`. While a caller keeps the result, further calls need no leader.
    pub async fn job_spec(&self, job: JobId) -> Result<Option<Arc<JobSpec>>, fleet_core::Error> {
        let failed = |source: Error| fleet_core::Error::new(source.kind(), "read a job").with_source(source);
        self.inner.specs.get(self.whole_state().map_err(failed)?, job).await
    }

    /// Whether this node has the whole state, and not only an excerpt.
    pub fn has_copy(&self) -> bool {
        self.inner.member.holding.has_copy()
    }

    /// Asks for the entries of [`Self::applied`] in case this node has no copy.
    pub fn attend(&self) -> Attention {
        self.inner.member.demand.attend()
    }

    /// Index of the last entry that is applied on this node. A later [`Self::reader`] is at least as new.
    pub fn applied_index(&self) -> Option<u64> {
        self.inner.member.applied_index(&self.inner.raft)
    }

    /// The term in which this node serves as the leader. `None` if it must not read, renew leases or assign jobs.
    pub fn serving_term(&self) -> Option<u64> {
        self.inner.member.serving_term(&self.inner.status)
    }

    /// This node's view of the group, and its changes.
    pub fn status(&self) -> watch::Receiver<Status> {
        self.inner.status.clone()
    }

    /// All entries that are applied from now on, in order. A slow receiver learns how many it missed, and must read the
    /// state again. A node without a copy gets them only after [`Self::attend`].
    pub fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        self.inner.watchers.subscribe()
    }

    /// Passes gossip's view of the site's nodes to the group.
    pub fn observe(&self, view: SiteView) {
        self.inner.site.send_replace(Some(view));
    }

    /// T of the robot lease: the latest time, on this node's lease clock, at which an earlier leader may have been
    /// confirmed. A voter that replies never confirms an earlier leader again. Call it again if no majority replied.
    pub async fn takeover_time(&self) -> Result<BootInstant, Error> {
        let operation = "find the last contact with an earlier leader";
        let leader = self.inner.status.borrow().leader;
        let term = self.serving_term().ok_or(Error::NotLeader { operation, leader })?;
        let voters = self.inner.status.borrow().voter_sets.clone();
        takeover::ask(&self.inner.member, &voters, term).await
    }

    /// Polls all voters, so that a working group is not declared lost.
    pub async fn survey(&self) -> Survey {
        let status = self.inner.status.borrow().clone();
        survey::ask(&self.inner.member, &status).await
    }

    /// Lets the other voters elect a successor, if this node leads. Returns whether it started to; the status shows the result.
    pub fn step_down(&self) -> bool {
        self.serving_term().is_some_and(|term| self.inner.member.step_down(term))
    }

    /// From now on, this node hands over its leadership if fewer than `reserve_bytes` are free on its disk.
    pub fn keep_reserve(&self, reserve_bytes: u64) {
        let Inner { member, store, status, tasks, .. } = &*self.inner;
        member.set_reserve_bytes(reserve_bytes);
        let keeper = RoomKeeper { member: Arc::clone(member), store: store.clone(), status: status.clone() };
        tasks.lock().push(tokio::spawn(keeper.run()));
    }

    /// The site's time as this node knows it, and the clocks that the site does not believe.
    pub fn site_time(&self) -> LeaderTime {
        let member = &self.inner.member;
        member.timekeeper().report(member.clock.machine_reading())
    }

    /// Makes the site believe the wall clock of this node, which leads. Returns false if most voters contradict it.
    pub fn confirm_time(&self) -> bool {
        let member = &self.inner.member;
        member.keep_time(|keeper| keeper.accept_confirmation(member.clock.machine_reading()))
    }

    /// The proof that this node is the only member of the group, if it is.
    pub fn solitude(&self) -> Option<Solitude> {
        self.inner.member.solitude(&self.inner.status)
    }

    /// Whether this node is the only member, or a part of it still relies on that.
    pub fn is_alone(&self) -> bool {
        self.inner.member.is_solitude_held() || self.inner.status.borrow().is_only_member(self.node())
    }

    /// The newest version of commands that `node` reports by gossip; `None` if it is down.
    pub fn command_version_of(&self, node: NodeId) -> Option<u32> {
        if node == self.node() {
            return Some(COMMAND_VERSION);
        }
        self.inner.site.borrow().as_ref()?.nodes.iter().find(|known| known.node == node)?.commands
    }

    /// Changes the membership through the log. Normally the autopilot does it.
    pub async fn change_membership(&self, change: Change) -> Result<(), Error> {
        upkeep::change_membership(&self.inner.raft, change).await
    }

    /// Removes the log entries that are in the state, as the upkeep task does for a large log.
    pub async fn shorten_log(&self) -> Result<(), Error> {
        upkeep::shorten_log(&self.inner.raft, None).await
    }

    /// Stores `content` on a majority of the voters, so that an entry may reference it.
    pub async fn put_blob(&self, content: Bytes) -> Result<Digest, Error> {
        blobs::put(&self.inner.member, &self.inner.store, &self.inner.status, content).await
    }

    /// The content with this digest, from this node or from another member. `None` if no member has it.
    pub async fn blob(&self, digest: Digest) -> Result<Option<Bytes>, Error> {
        let status = self.inner.status.borrow().clone();
        blobs::get(&self.inner.member, &self.inner.store, &status, digest).await
    }

    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.inner.member.group
    }

    /// The group's epoch.
    pub fn epoch(&self) -> u64 {
        self.inner.member.epoch
    }

    /// This node.
    pub fn node(&self) -> NodeId {
        self.inner.member.node
    }

    /// Stops this member. The store stays open.
    pub async fn shutdown(&self) {
        if self.inner.raft.shutdown().await.is_err() {
            tracing::error!("the consensus did not end cleanly");
        }
        let tasks = std::mem::take(&mut *self.inner.tasks.lock());
        for task in tasks {
            task.abort();
        }
        *self.inner.member.lent.lock() = LentStates::default();
    }
}

impl Drop for Inner {
    fn drop(&mut self) {
        for task in self.tasks.get_mut() {
            task.abort();
        }
    }
}

impl fmt::Debug for Group {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Group").field("member", &self.inner.member).finish_non_exhaustive()
    }
}
