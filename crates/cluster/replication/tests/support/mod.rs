//! Groups in one process: a router in memory with faults, nodes on memory disks, and a state machine that records every
//! applied command.

#![allow(dead_code, reason = "each suite uses its own part")]
#![allow(clippy::unwrap_used, reason = "a test may fail where it stands")]

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use fleet_core::site_clock::SiteClock;
use fleet_core::timing::Timing;
use fleet_core::{Digest, GroupId, JobId, NodeId, SystemClock, Timestamp};
use fleet_model::command::{Action, Command, Outcome};
use fleet_model::fsm::{Applied, EntryPosition};
use fleet_model::jobs;
use fleet_model::jobs::record::CommandId;
use fleet_model::site::tables::SITE;
use fleet_replication::{
    ApplyCommands, CallError, CallFuture, Error, Group, GroupConfig, GroupNetwork, SiteNode, SiteView, Status,
    TimeConfig,
};
use fleet_store::tables::BLOB_USES;
use fleet_store::{BlobUse, Content, InExcerpt, MemoryDisk, Record, StateRead, StateTable, StateTransaction, Store};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// The group of all tests.
pub(crate) const GROUP: GroupId = GroupId::from_bytes([7; 16]);
/// Longest wait for a condition.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);
/// Pause between two checks of a condition.
const LOOK: Duration = Duration::from_millis(5);

/// An applied command: its id. The key is its position in the order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Seen(pub(crate) u128);

impl Record for Seen {
    const NAME: &'static str = "command seen";
}

const ORDER: StateTable<u64, Seen> = StateTable::new(240, "order", InExcerpt::No);

/// Records all commands in the order of their application, except the group's internal ones.
pub(crate) fn remember(
    state: &mut StateTransaction<'_>,
    _entry: EntryPosition,
    commands: &[Command],
) -> Result<Vec<Applied>, fleet_store::Error> {
    let next = state.last(&ORDER, &())?.map_or(0, |(place, _)| place + 1);
    let is_own = |command: &&Command| {
        matches!(
            command.action,
            Action::Lead { .. } | Action::Gate { .. } | Action::Time(_) | Action::Reconciled { .. }
        )
    };
    let remembered = commands.iter().filter(|command| !is_own(command));
    for (place, command) in (next..).zip(remembered) {
        state.put(&ORDER, &place, &Seen(command.id.0))?;
        if let Action::Deliver { event: Content::Blob { digest, .. }, .. } = &command.action {
            state.put(&BLOB_USES, digest, &BlobUse { rows: 1 })?;
        }
    }
    for command in commands {
        if let Action::Reconciled { node } = command.action {
            let mut site = jobs::site(state)?;
            site.hold = site.hold.filter(|hold| hold.awaited != [node]);
            state.put(&SITE, &(), &site)?;
        }
    }
    Ok(commands.iter().map(|_| Applied { outcome: Outcome::Done, events: Vec::new() }).collect())
}

/// The commands that `store` applied, in order.
pub(crate) fn applied_commands(store: &Store) -> Vec<u128> {
    let rows = store.reader(GROUP).unwrap().scan(&ORDER, &(), None, usize::MAX).unwrap();
    rows.into_iter().map(|(_, seen)| seen.0).collect()
}

/// A command that differs from others only in its id.
pub(crate) fn command(id: u128) -> Command {
    Command { id: CommandId(id), at: Timestamp(0), action: Action::EndHold }
}

/// A command that references the blob `digest`.
pub(crate) fn naming(id: u128, digest: Digest) -> Command {
    let event = Content::Blob { digest, length: 1 };
    Command { action: Action::Deliver { job: JobId::generate(), event }, ..command(id) }
}

#[derive(Default)]
struct Routes {
    groups: BTreeMap<NodeId, Group>,
    /// Directions in which messages are lost.
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The nodes with an older program, each with the number of kinds of requests that it knows.
    known_requests: BTreeMap<NodeId, u32>,
    failed_calls: BTreeMap<NodeId, u32>,
}

/// Carries messages between the groups of this process.
#[derive(Clone, Default)]
pub(crate) struct Router {
    routes: Arc<Mutex<Routes>>,
}

impl Router {
    /// The port of `node`.
    pub(crate) fn port(&self, node: NodeId) -> Arc<dyn GroupNetwork> {
        Arc::new(Port { router: self.clone(), node })
    }

    /// Loses all messages from `from` to `to`.
    pub(crate) fn cut(&self, from: NodeId, to: NodeId) {
        self.routes.lock().unwrap().cut.insert((from, to));
    }

    /// Cuts `node` off from all `others` in both directions.
    pub(crate) fn isolate(&self, node: NodeId, others: impl IntoIterator<Item = NodeId>) {
        for other in others.into_iter().filter(|other| *other != node) {
            self.cut(node, other);
            self.cut(other, node);
        }
    }

    /// Lets `node` know only the first `count` kinds of requests, like an older program.
    pub(crate) fn limit_requests(&self, node: NodeId, count: u32) {
        self.routes.lock().unwrap().known_requests.insert(node, count);
    }

    /// The number of calls to `node` that found nobody, or that it did not know.
    pub(crate) fn failed_calls(&self, node: NodeId) -> u32 {
        self.routes.lock().unwrap().failed_calls.get(&node).copied().unwrap_or_default()
    }

    fn fail(&self, node: NodeId, error: CallError) -> Result<Bytes, CallError> {
        *self.routes.lock().unwrap().failed_calls.entry(node).or_default() += 1;
        Err(error)
    }

    fn is_unknown(&self, node: NodeId, request: &[u8]) -> bool {
        let (envelope, _) = postcard::take_from_bytes::<(u8, GroupId, u64, NodeId, NodeId, u64, u32)>(request).unwrap();
        let (.., kind) = envelope;
        self.routes.lock().unwrap().known_requests.get(&node).is_some_and(|count| kind >= *count)
    }

    /// Restores all connections.
    pub(crate) fn heal(&self) {
        self.routes.lock().unwrap().cut.clear();
    }

    /// Passes a message of `from` to the group attached as `to`, whatever the message contains.
    pub(crate) async fn deliver(&self, from: NodeId, to: NodeId, request: &[u8]) -> Option<Bytes> {
        let group = self.routes.lock().unwrap().groups.get(&to).cloned();
        group?.handle(from, request).await.ok()
    }

    /// Attaches `group` as `node`.
    pub(crate) fn attach(&self, node: NodeId, group: Group) {
        self.routes.lock().unwrap().groups.insert(node, group);
    }

    /// Detaches `node`.
    pub(crate) fn detach(&self, node: NodeId) {
        self.routes.lock().unwrap().groups.remove(&node);
    }

    fn route(&self, from: NodeId, to: NodeId) -> Route {
        let routes = self.routes.lock().unwrap();
        if routes.cut.contains(&(from, to)) {
            return Route::Cut;
        }
        // A dead node cannot send either.
        let sender = routes.groups.get(&from);
        sender.and(routes.groups.get(&to)).cloned().map_or(Route::Nobody, Route::To)
    }

    fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.routes.lock().unwrap().cut.contains(&(from, to))
    }
}

enum Route {
    To(Group),
    Cut,
    Nobody,
}

struct Port {
    router: Router,
    node: NodeId,
}

impl GroupNetwork for Port {
    fn call(&self, target: NodeId, request: Bytes, deadline: Duration) -> CallFuture<'_> {
        Box::pin(async move {
            let silence = async {
                tokio::time::sleep(deadline).await;
                Err(CallError::Deadline)
            };
            match self.router.route(self.node, target) {
                Route::Nobody => self.router.fail(target, CallError::Unreachable("nobody is there".to_owned())),
                Route::Cut => silence.await,
                Route::To(_) if self.router.is_unknown(target, &request) => {
                    self.router.fail(target, CallError::Unknown)
                }
                Route::To(group) => {
                    let answer = group.handle(self.node, &request).await;
                    // If the connection was cut in the meantime, the reply is lost too.
                    if self.router.is_cut(target, self.node) {
                        return silence.await;
                    }
                    answer.map_err(|error| CallError::Unreachable(error.to_string()))
                }
            }
        })
    }
}

/// A node with its disk and its group.
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) disk: MemoryDisk,
    pub(crate) store: Store,
    pub(crate) group: Group,
}

/// A site in one process.
pub(crate) struct Site {
    pub(crate) router: Router,
    pub(crate) timing: Timing,
    apply_commands: ApplyCommands,
    pub(crate) nodes: Vec<Node>,
}

impl Site {
    /// A group of one.
    pub(crate) async fn found() -> Self {
        Self::found_with(Timing::LAN).await
    }

    /// A group of one with other durations.
    pub(crate) async fn found_with(timing: Timing) -> Self {
        Self::found_applying(timing, remember).await
    }

    /// A group of one with another state machine.
    pub(crate) async fn found_applying(timing: Timing, apply_commands: ApplyCommands) -> Self {
        let mut site = Self { router: Router::default(), timing, apply_commands, nodes: Vec::new() };
        let node = site.boot(MemoryDisk::new(), 1).await;
        node.group.found().await.unwrap();
        site.nodes.push(node);
        site
    }

    /// A group of `count` voters, grown by the autopilot.
    pub(crate) async fn grow(count: usize) -> Self {
        Self::grow_with(count, Timing::LAN).await
    }

    /// The same with other durations.
    pub(crate) async fn grow_with(count: usize, timing: Timing) -> Self {
        Self::found_with(timing).await.with_voters(count).await
    }

    /// This group of one, grown to `count` voters.
    pub(crate) async fn with_voters(mut self, count: usize) -> Self {
        for _ in 1..count {
            let node = self.boot(MemoryDisk::new(), 1).await;
            self.nodes.push(node);
        }
        self.tell_all_alive();
        self.wait_for("all nodes vote", |status| status.voters().len() == count && status.voter_sets.len() == 1).await;
        self
    }

    /// Opens a group with `timing`, without other nodes.
    pub(crate) async fn open_with(timing: Timing) -> Result<Group, Error> {
        let site = Self { router: Router::default(), timing, apply_commands: remember, nodes: Vec::new() };
        site.open(&MemoryDisk::new().open().unwrap(), 1).await
    }

    async fn open(&self, store: &Store, epoch: u64) -> Result<Group, Error> {
        let config = GroupConfig {
            store: store.clone(),
            group: GROUP,
            epoch,
            timing: self.timing,
            clock: SiteClock::on(Arc::new(SystemClock)),
            time: TimeConfig::default(),
            network: self.router.port(store.node_id()),
            apply_commands: self.apply_commands,
        };
        Group::open(config).await
    }

    /// Starts a node on `disk`.
    pub(crate) async fn boot(&self, disk: MemoryDisk, epoch: u64) -> Node {
        let store = disk.open().unwrap();
        // As in a site whose nodes are all upgraded: power losses then meet the write-ahead file.
        store.raise_schema(fleet_store::SCHEMA_VERSION).await.unwrap();
        let id = store.node_id();
        let group = self.open(&store, epoch).await.unwrap();
        self.router.attach(id, group.clone());
        Node { id, disk, store, group }
    }

    /// Ends the node at `place` by a power loss, and restarts it on its disk.
    pub(crate) async fn crash_and_restart(&mut self, place: usize) {
        let node = self.nodes.remove(place);
        self.router.detach(node.id);
        let disk = node.disk.lose_power();
        node.group.shutdown().await;
        drop(node);
        let node = self.boot(disk, 1).await;
        self.nodes.insert(place, node);
        self.tell_all_alive();
    }

    /// Ends the node at `place` by a power loss.
    pub(crate) async fn crash(&mut self, place: usize) -> MemoryDisk {
        let node = self.nodes.remove(place);
        self.router.detach(node.id);
        let disk = node.disk.lose_power();
        node.group.shutdown().await;
        disk
    }

    /// Gossip lists all nodes as alive.
    pub(crate) fn tell_all_alive(&self) {
        self.tell_versions(&[]);
    }

    /// The same, where the first nodes report these `versions` of commands.
    pub(crate) fn tell_versions(&self, versions: &[u32]) {
        let nodes: Vec<SiteNode> = self
            .nodes
            .iter()
            .enumerate()
            .map(|(place, node)| SiteNode {
                node: node.id,
                down_since: None,
                is_removed: false,
                is_isolated: false,
                declines_vote: false,
                commands: versions.get(place).copied(),
            })
            .collect();
        for node in &self.nodes {
            node.group.observe(SiteView { nodes: nodes.clone() });
        }
    }

    /// The ids of all nodes.
    pub(crate) fn ids(&self) -> Vec<NodeId> {
        self.nodes.iter().map(|node| node.id).collect()
    }

    /// Waits for a serving leader. Returns its place.
    pub(crate) async fn leader(&self) -> usize {
        self.leader_among(|_| true).await
    }

    /// The same for a leader that satisfies `wanted`.
    pub(crate) async fn leader_among(&self, wanted: impl Fn(NodeId) -> bool) -> usize {
        let found = wait(|| self.nodes.iter().position(|node| wanted(node.id) && node.group.serving_term().is_some()));
        found.await.unwrap_or_else(|| panic!("no leader serves: {:#?}", self.statuses()))
    }

    /// Waits until every node's status satisfies `wanted`.
    pub(crate) async fn wait_for(&self, what: &str, wanted: impl Fn(&Status) -> bool) {
        let all = wait(|| self.nodes.iter().all(|node| wanted(&node.group.status().borrow())).then_some(()));
        all.await.unwrap_or_else(|| panic!("{what}: {:#?}", self.statuses()));
    }

    /// The status of every node.
    pub(crate) fn statuses(&self) -> Vec<(NodeId, Status)> {
        self.nodes.iter().map(|node| (node.id, node.group.status().borrow().clone())).collect()
    }

    /// Proposes a command to the leader until its outcome is known.
    pub(crate) async fn write(&self, id: u128) {
        self.write_command(command(id)).await;
    }

    /// The same with `command`.
    pub(crate) async fn write_command(&self, command: Command) {
        let started = Instant::now();
        loop {
            let place = self.leader().await;
            match self.nodes[place].group.propose(command.clone(), Duration::from_secs(2)).await {
                Ok(_) => return,
                Err(error) => assert!(started.elapsed() < PATIENCE, "{:?} is not accepted: {error}", command.id),
            }
        }
    }

    /// Waits until every node has applied the same commands, and returns them.
    pub(crate) async fn settle(&self) -> Vec<u128> {
        let same = wait(|| {
            let mut all = self.nodes.iter().map(|node| applied_commands(&node.store));
            let first = all.next()?;
            all.all(|other| other == first).then_some(first)
        });
        same.await.unwrap_or_else(|| panic!("the nodes do not agree: {:#?}", self.statuses()))
    }
}

/// Repeats `found` until it returns a value; `None` after [`PATIENCE`].
pub(crate) async fn wait<T>(mut found: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        if let Some(value) = found() {
            return Some(value);
        }
        if started.elapsed() > PATIENCE {
            return None;
        }
        tokio::time::sleep(LOOK).await;
    }
}

/// Whether the error means that another node leads.
pub(crate) fn is_not_leader<T>(result: &Result<T, Error>) -> bool {
    matches!(result, Err(Error::NotLeader { .. } | Error::NoQuorum { .. }))
}
