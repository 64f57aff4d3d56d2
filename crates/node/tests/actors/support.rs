//! Fixtures for the actor tests: the real state machine on an in-memory store, a trivial group, and effects controlled
//! by the test, in virtual time.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use fleet_core::limits::INLINE_BYTES_MAX;
use fleet_core::timing::Timing;
use fleet_core::{
    BootInstant, Clock, Digest, Error, ErrorKind, FleetId, GroupId, JobId, NodeId, SiteName, Timestamp, WorkflowName,
};
use fleet_model::command::{Action, Command as GroupCommand, Outcome};
use fleet_model::fsm::EntryPosition;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{Authorship, CommandId, Job, JobSpec, JobState, JournalRecord};
use fleet_model::members::command::NodeAdmission;
use fleet_model::members::record::NodeProfile;
use fleet_model::site::record::Founding;
use fleet_model::{fsm, jobs, since};
use fleet_node::decisions::journal_space::DiskSpace;
use fleet_node::decisions::session::LeaderTerm;
use fleet_node::ports::{
    EffectContext, EffectReport, Effects, Group, Interruption, KnownSites, LeaderStatus, SiteTopic, Sites,
};
use fleet_node::robot_stream::RobotReport;
use fleet_node::{JobRequest, Node, NodeConfig, NodePorts};
use fleet_replication::AppliedEntry;
use fleet_store::{Content, Payload, StateReader, Store};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{Event, Outcome as EffectOutcome};
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::sync::{broadcast, oneshot, watch};

use crate::actors::journal::TestJournal;
use crate::actors::robot_link::TestLink;
use crate::actors::words::Words;

pub(crate) const GROUP: GroupId = GroupId::from_bytes([9; 16]);

/// Both clocks follow tokio's time, which can be paused.
pub(crate) struct TestClock {
    start: tokio::time::Instant,
    /// How far the wall clock is ahead, milliseconds.
    ahead_ms: AtomicU64,
}

impl TestClock {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { start: tokio::time::Instant::now(), ahead_ms: AtomicU64::new(0) })
    }

    /// Sets how far the wall clock is ahead.
    pub(crate) fn set_ahead(&self, ahead_ms: u64) {
        self.ahead_ms.store(ahead_ms, Ordering::Relaxed);
    }
}

impl Clock for TestClock {
    fn now(&self) -> Timestamp {
        let ahead_ms = self.ahead_ms.load(Ordering::Relaxed);
        Timestamp(1_700_000_000_000 + ahead_ms + u64::try_from(self.start.elapsed().as_millis()).unwrap())
    }

    fn boot_now(&self) -> BootInstant {
        BootInstant(self.start.elapsed() + Duration::from_secs(1_000))
    }
}

struct LogEnd {
    epoch: u64,
    term: u64,
    index: u64,
    leader: NodeId,
}

/// Retention of ended jobs.
pub(crate) const ENDED_JOB_RETENTION: Duration = Duration::from_secs(600);

/// The log shared by all nodes of a test; the test selects the leader.
#[derive(Clone)]
pub(crate) struct SharedLog {
    pub(crate) store: Store,
    pub(crate) group: GroupId,
    pub(crate) site: SiteName,
    clock: Arc<TestClock>,
    applied: broadcast::Sender<Arc<AppliedEntry>>,
    end: Arc<Mutex<LogEnd>>,
    elected_at: Arc<Mutex<BootInstant>>,
    /// Every leader permanently rejects records that contain this text.
    pub(crate) poison: Arc<Mutex<Option<String>>>,
    /// Records that contain this text are committed, but the reply is delayed until the test removes it.
    pub(crate) held_back: Arc<Mutex<Option<String>>>,
    /// Whether proposals get no response.
    pub(crate) stalls: Arc<AtomicBool>,
    /// Whether proposals of reconciled robots are lost.
    pub(crate) loses_reconciled: Arc<AtomicBool>,
    /// Number of such proposals.
    pub(crate) reconciled_proposed: Arc<AtomicUsize>,
    /// Proposed stops.
    pub(crate) stops_proposed: Arc<AtomicUsize>,
    /// Whether the disk has no space for new jobs.
    pub(crate) is_short_of_space: Arc<AtomicBool>,
    /// The disk that journals are written to, if it has a size.
    pub(crate) disk: Arc<Mutex<Option<DiskSpace>>>,
    /// Contents of blobs.
    pub(crate) blobs: Arc<Mutex<BTreeMap<Digest, Result<Payload, ErrorKind>>>>,
    leader_statuses: Arc<Mutex<BTreeMap<NodeId, watch::Sender<LeaderStatus>>>>,
}

impl SharedLog {
    pub(crate) fn new(clock: Arc<TestClock>) -> Self {
        Self::of_site(clock, SiteName::default(), GROUP)
    }

    /// The log of a site's group.
    pub(crate) fn of_site(clock: Arc<TestClock>, site: SiteName, group: GroupId) -> Self {
        let now = clock.boot_now();
        Self {
            store: Store::in_memory().unwrap(),
            group,
            site,
            clock,
            applied: broadcast::channel(1_024).0,
            end: Arc::new(Mutex::new(LogEnd { epoch: 1, term: 0, index: 0, leader: NodeId::default() })),
            elected_at: Arc::new(Mutex::new(now)),
            poison: Arc::default(),
            held_back: Arc::default(),
            stalls: Arc::default(),
            loses_reconciled: Arc::default(),
            reconciled_proposed: Arc::default(),
            stops_proposed: Arc::default(),
            is_short_of_space: Arc::default(),
            disk: Arc::default(),
            blobs: Arc::default(),
            leader_statuses: Arc::default(),
        }
    }

    pub(crate) fn reader(&self) -> StateReader {
        self.store.reader(self.group).unwrap()
    }

    /// Applies a command as a separate entry.
    pub(crate) async fn commit(&self, action: Action) -> Result<Outcome, Error> {
        self.commit_as(CommandId(uuid::Uuid::now_v7().as_u128()), action).await
    }

    /// The current leader, selected by the test.
    pub(crate) fn leader(&self) -> NodeId {
        self.end.lock().unwrap().leader
    }

    async fn commit_as(&self, id: CommandId, action: Action) -> Result<Outcome, Error> {
        let command = GroupCommand { id, at: self.clock.now(), action };
        let entry = {
            let mut end = self.end.lock().unwrap();
            end.index += 1;
            EntryPosition { epoch: end.epoch, term: end.term, index: end.index }
        };
        let work = self.store.apply(self.group, move |state| fsm::apply(state, entry, &[command]));
        // Runs on a blocking thread, because virtual time advances while a task waits for anything else.
        let mut applied = tokio::task::spawn_blocking(|| work.wait())
            .await
            .unwrap()
            .map_err(|error| Error::new(ErrorKind::Internal, "apply").with_source(error))?;
        let applied = applied.remove(0);
        let _ = self.applied.send(Arc::new(AppliedEntry { index: entry.index, events: applied.events }));
        Ok(applied.outcome)
    }

    fn is_poisoned(&self, action: &Action) -> bool {
        Self::mentions(action, self.poison.lock().unwrap().clone())
    }

    fn mentions(action: &Action, text: Option<String>) -> bool {
        let (Action::Record(records), Some(poison)) = (action, text) else { return false };
        records.records.iter().any(|record| match &record.event {
            Content::Inline(payload) => String::from_utf8_lossy(payload.as_slice()).contains(&poison),
            Content::Blob { .. } => false,
        })
    }

    /// Founds the site and admits `nodes`. The gate of command versions stays closed, like in a site with older nodes.
    pub(crate) async fn found(&self, nodes: &[NodeId]) {
        let founding = Founding {
            fleet: FleetId::from_bytes([1; 16]),
            site: self.site.clone(),
            group: self.group,
            founder: nodes[0],
            dev: true,
        };
        self.commit(Action::Found(founding)).await.unwrap().accepted().unwrap();
        for node in nodes {
            let profile = NodeProfile {
                name: name_of(*node),
                site: self.site.clone(),
                address: "127.0.0.1:7000".to_owned(),
                http_address: "127.0.0.1:8000".to_owned(),
                tags: Vec::new(),
                slots: 2,
                capabilities: vec!["http".to_owned()],
                version: "0".to_owned(),
            };
            let admission = NodeAdmission { node: *node, profile, certificate: None, replaces: None };
            self.commit(Action::PutNode(Box::new(admission))).await.unwrap().accepted().unwrap();
        }
    }

    /// Makes `leader` the leader in a new term; the previous one stops immediately.
    pub(crate) fn elect(&self, leader: NodeId) {
        let term = {
            let mut end = self.end.lock().unwrap();
            end.term += 1;
            end.leader = leader;
            LeaderTerm { epoch: end.epoch, term: end.term }
        };
        *self.elected_at.lock().unwrap() = self.clock.boot_now();
        for (node, leader_status) in self.leader_statuses.lock().unwrap().iter() {
            let serving = (*node == leader).then_some(term);
            leader_status.send_replace(LeaderStatus { leader: Some(leader), serving });
        }
    }

    /// Founds the group again from the current state, like `site recover`; `leader` leads in a new epoch.
    pub(crate) async fn recover(&self, leader: NodeId) {
        self.end.lock().unwrap().epoch += 1;
        self.elect(leader);
        self.commit(Action::Lead { node: leader }).await.unwrap().accepted().unwrap();
    }

    /// The number of entries.
    pub(crate) fn length(&self) -> u64 {
        self.end.lock().unwrap().index
    }

    pub(crate) fn job(&self, job: JobId) -> Job {
        jobs::job(&self.reader(), job).unwrap().expect("the job exists")
    }

    /// Whether the state contains `job`.
    pub(crate) fn has(&self, job: JobId) -> bool {
        jobs::job(&self.reader(), job).unwrap().is_some()
    }

    pub(crate) fn journal(&self, job: JobId) -> Vec<Event> {
        let read = |record: JournalRecord| match record.event {
            Content::Inline(payload) => serde_json::from_slice(payload.as_slice()).unwrap(),
            Content::Blob { .. } => panic!("no blobs here"),
        };
        jobs::journal(&self.reader(), job, 0, 1_000).unwrap().into_iter().map(read).collect()
    }

    /// Waits until `job` is in `state`.
    pub(crate) async fn reaches(&self, job: JobId, state: JobState) {
        let reached = async {
            while self.job(job).state != state {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = tokio::time::timeout(Duration::from_secs(60), reached).await;
        assert!(waited.is_ok(), "job is {:?}, not {state:?}", self.job(job));
    }
}

/// A node's view of the group.
pub(crate) struct NodeGroup {
    log: SharedLog,
    node: NodeId,
    leader_status: watch::Receiver<LeaderStatus>,
}

impl NodeGroup {
    pub(crate) fn new(log: &SharedLog, node: NodeId) -> Arc<Self> {
        let leader = Some(log.end.lock().unwrap()).filter(|end| end.term > 0).map(|end| end.leader);
        let (sender, leader_status) = watch::channel(LeaderStatus { leader, serving: None });
        log.leader_statuses.lock().unwrap().insert(node, sender);
        Arc::new(Self { log: log.clone(), node, leader_status })
    }

    fn leads(&self) -> Result<(), Error> {
        let leads = self.log.end.lock().unwrap().leader == self.node;
        if leads { Ok(()) } else { Err(Error::new(ErrorKind::NotLeader, "not the leader")) }
    }
}

impl Group for NodeGroup {
    fn leader_status(&self) -> watch::Receiver<LeaderStatus> {
        self.leader_status.clone()
    }

    fn propose_as(&self, id: CommandId, action: Action) -> BoxFuture<'static, Result<Outcome, Error>> {
        let (log, leads) = (self.log.clone(), self.leads());
        async move {
            leads?;
            if matches!(action, Action::Stop { .. }) {
                log.stops_proposed.fetch_add(1, Ordering::Relaxed);
            }
            if matches!(action, Action::Reconciled { .. }) {
                log.reconciled_proposed.fetch_add(1, Ordering::Relaxed);
                if log.loses_reconciled.load(Ordering::Relaxed) {
                    return Err(Error::new(ErrorKind::Unavailable, "propose a command: lost"));
                }
            }
            while log.stalls.load(Ordering::Relaxed) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            // Like the real group. Tests use newer commands of clients without a gate.
            let gate = jobs::site(&log.reader()).unwrap().gate.max(since::BASELINE);
            if matches!(action, Action::Record(_)) && action.version() > gate {
                return Err(Error::new(ErrorKind::FailedPrecondition, "propose a command: older nodes cannot read it"));
            }
            if log.is_poisoned(&action) {
                return Err(Error::new(ErrorKind::InvalidInput, "propose a command: poisoned"));
            }
            let is_held_back = SharedLog::mentions(&action, log.held_back.lock().unwrap().clone());
            let outcome = log.commit_as(id, action).await;
            while is_held_back && log.held_back.lock().unwrap().is_some() {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
            outcome
        }
        .boxed()
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), Error>> {
        let leads = self.leads();
        async move { leads }.boxed()
    }

    fn takeover_time(&self) -> BoxFuture<'static, Result<BootInstant, Error>> {
        let at = *self.log.elected_at.lock().unwrap();
        async move { Ok(at) }.boxed()
    }

    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        self.log.applied.subscribe()
    }

    fn reader(&self) -> Result<StateReader, Error> {
        Ok(self.log.reader())
    }

    fn has_room(&self) -> Result<bool, Error> {
        Ok(!self.log.is_short_of_space.load(Ordering::Relaxed))
    }

    fn disk_space(&self) -> Option<DiskSpace> {
        *self.log.disk.lock().unwrap()
    }

    fn put_content(&self, bytes: Payload) -> BoxFuture<'static, Result<Content, Error>> {
        let blobs = Arc::clone(&self.log.blobs);
        async move {
            if bytes.as_slice().len() <= INLINE_BYTES_MAX {
                return Ok(Content::Inline(bytes));
            }
            let (digest, length) = (Digest::of(bytes.as_slice()), bytes.as_slice().len() as u64);
            blobs.lock().unwrap().insert(digest, Ok(bytes));
            Ok(Content::Blob { digest, length })
        }
        .boxed()
    }

    fn read_content(&self, content: Content) -> BoxFuture<'static, Result<Payload, Error>> {
        let blobs = Arc::clone(&self.log.blobs);
        async move {
            match content {
                Content::Inline(payload) => Ok(payload),
                Content::Blob { digest, .. } => {
                    let found = blobs.lock().unwrap().get(&digest).cloned().unwrap_or(Err(ErrorKind::Unavailable));
                    found.map_err(|kind| Error::new(kind, "read a blob"))
                }
            }
        }
        .boxed()
    }
}

/// An effect that the test completes.
pub(crate) struct Run {
    pub(crate) node: NodeId,
    pub(crate) path: String,
    /// Journal length at its start.
    pub(crate) journaled: usize,
    /// The interpreter version of its job.
    pub(crate) interpreter: u32,
    pub(crate) end: oneshot::Sender<EffectOutcome>,
}

/// Started effects, which wait for the test to complete them.
#[derive(Clone)]
pub(crate) struct TestEffects {
    log: SharedLog,
    node: NodeId,
    runs: Arc<Mutex<Vec<Run>>>,
    pub(crate) begun: Arc<Mutex<Vec<(NodeId, String)>>>,
    /// Released jobs, each with its node and state at that moment.
    pub(crate) given_up: Arc<Mutex<Vec<(NodeId, JobState)>>>,
}

impl TestEffects {
    pub(crate) fn new(log: &SharedLog) -> Self {
        Self {
            log: log.clone(),
            node: NodeId::default(),
            runs: Arc::default(),
            begun: Arc::default(),
            given_up: Arc::default(),
        }
    }

    fn of(&self, node: NodeId) -> Self {
        Self { node, ..self.clone() }
    }

    /// The next started effect.
    pub(crate) async fn next(&self) -> Run {
        let next = async {
            loop {
                if let Some(run) = self.runs.lock().unwrap().pop() {
                    return run;
                }
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(120), next).await.expect("an effect starts")
    }

    /// Whether all started effects were taken.
    pub(crate) fn is_quiet(&self) -> bool {
        self.runs.lock().unwrap().is_empty()
    }
}

impl Effects for TestEffects {
    fn run(&self, _: Effect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        let (end, ended) = oneshot::channel();
        let journaled = self.log.journal(context.job).len();
        let run =
            Run { node: self.node, path: context.path.0.clone(), journaled, interpreter: context.interpreter, end };
        self.begun.lock().unwrap().push((self.node, context.path.0));
        self.runs.lock().unwrap().push(run);
        let mut cancelled = context.cancelled;
        async move {
            tokio::select! {
                outcome = ended => outcome.map_or_else(|_| EffectReport::interrupted(Interruption::Cancelled), EffectReport::of),
                _ = cancelled.wait_for(|is_cancelled| *is_cancelled) => EffectReport::interrupted(Interruption::Cancelled),
            }
        }
        .boxed()
    }

    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()> {
        self.given_up.lock().unwrap().push((self.node, self.log.job(job).state));
        async {}.boxed()
    }
}

/// Nodes with a shared log.
pub(crate) struct Fleet {
    pub(crate) clock: Arc<TestClock>,
    pub(crate) log: SharedLog,
    pub(crate) effects: TestEffects,
    pub(crate) nodes: BTreeMap<NodeId, Node>,
    /// The own journals of the robots, which survive their nodes.
    pub(crate) journals: BTreeMap<NodeId, Store>,
    /// Whether reading them fails.
    pub(crate) are_journals_damaged: Arc<AtomicBool>,
    link: TestLink,
    sites: Arc<dyn Sites>,
}

/// A fleet without other sites.
struct NoSites;

impl Sites for NoSites {
    fn ask(&self, site: SiteName, _: SiteTopic, _: Payload) -> BoxFuture<'static, Result<Payload, Error>> {
        async move { Err(Error::new(ErrorKind::NotFound, format!("ask site {site}"))) }.boxed()
    }

    fn known(&self) -> watch::Receiver<Arc<KnownSites>> {
        watch::channel(Arc::default()).1
    }
}

/// A port for nodes of a single site.
pub(crate) fn no_sites() -> Arc<dyn Sites> {
    Arc::new(NoSites)
}

fn in_memory() -> Store {
    Store::in_memory().unwrap()
}

pub(crate) fn id(number: u8) -> NodeId {
    NodeId::from_bytes([number; 16])
}

fn name_of(node: NodeId) -> String {
    format!("node-{}", node.as_bytes()[0])
}

impl Fleet {
    /// Nodes 1 to `count`; the first leads. The robots in `robots` have two slots, the others none.
    pub(crate) async fn start(count: u8, robots: &[u8]) -> Self {
        let clock = TestClock::new();
        let log = SharedLog::new(Arc::clone(&clock));
        Self::start_site(clock, log, no_sites(), count, robots).await
    }

    /// The same, with links that close when nodes are disconnected.
    pub(crate) async fn start_severable(count: u8, robots: &[u8]) -> Self {
        let fleet = Self::start(count, robots).await;
        fleet.link.is_severable.store(true, Ordering::Relaxed);
        fleet
    }

    /// The same as the site of `log`, with access to other sites through `sites`.
    pub(crate) async fn start_site(
        clock: Arc<TestClock>,
        log: SharedLog,
        sites: Arc<dyn Sites>,
        count: u8,
        robots: &[u8],
    ) -> Self {
        let ids: Vec<NodeId> = (1..=count).map(id).collect();
        log.found(&ids).await;
        let effects = TestEffects::new(&log);
        let (nodes, journals) = (BTreeMap::new(), BTreeMap::new());
        let (are_journals_damaged, link) = (Arc::default(), TestLink::default());
        let mut fleet = Self { clock, log, effects, nodes, journals, are_journals_damaged, link, sites };
        for number in 1..=count {
            fleet.start_node(number, 1, if robots.contains(&number) { 2 } else { 0 }).await;
        }
        fleet.log.elect(id(1));
        fleet
    }

    pub(crate) async fn start_node(&mut self, number: u8, boot: u64, slots: u32) {
        self.start_node_with(number, boot, slots, &["http", "interpreter:1"]).await;
    }

    pub(crate) async fn start_node_with(&mut self, number: u8, boot: u64, slots: u32, capabilities: &[&str]) {
        let node = id(number);
        let report = RobotReport {
            node_name: name_of(node),
            slots,
            tags: Vec::new(),
            capabilities: capabilities.iter().map(|word| (*word).to_owned()).collect(),
            is_draining: false,
        };
        let config = NodeConfig {
            node,
            boot,
            timing: Timing::LAN,
            robot: report,
            guards_gone: true,
            ended_jobs_kept: ENDED_JOB_RETENTION,
            ended_jobs_max: None,
            descendants_max: u64::MAX,
            interpreter_threads: 0,
        };
        let ports = NodePorts {
            clock: Arc::clone(&self.clock) as Arc<dyn Clock>,
            group: NodeGroup::new(&self.log, node),
            effects: Arc::new(self.effects.of(node)),
            robot_link: Arc::new(TestLink { node, ..self.link.clone() }),
            interpreter: Arc::new(Words),
            sites: Arc::clone(&self.sites),
            own_journal: Arc::new(TestJournal {
                store: self.journals.entry(node).or_insert_with(in_memory).clone(),
                is_damaged: Arc::clone(&self.are_journals_damaged),
            }),
            task_events: tokio::sync::mpsc::channel(1).0,
        };
        let started = Node::start(config, ports).await.unwrap();
        self.link.servers.lock().unwrap().insert(node, started.link_server());
        self.nodes.insert(node, started);
    }

    pub(crate) fn node(&self, number: u8) -> &Node {
        &self.nodes[&id(number)]
    }

    /// Submits a definition through the leader, node `leader`.
    pub(crate) async fn submit(&self, leader: u8, words: &str) -> JobId {
        self.node(leader).submit(Self::request(words)).await.unwrap()
    }

    /// Submits a definition for a version of the interpreter.
    pub(crate) async fn submit_for_interpreter(&self, leader: u8, words: &str, interpreter: u32) -> JobId {
        let request = Self::request(words);
        let spec = JobSpec { interpreter, ..request.spec };
        self.node(leader).submit(JobRequest { spec, ..request }).await.unwrap()
    }

    /// A new job that runs `words`.
    pub(crate) fn request(words: &str) -> JobRequest {
        let (definition, spec) = definition_of(words);
        let input = Payload::from("{}");
        JobRequest { job: JobId::generate(), spec, site: None, priority: 10, input, definition }
    }

    /// Submits a definition whose input is a blob, without any checks.
    pub(crate) async fn submit_with_blob(&self, words: &str, input: Digest) -> JobId {
        let (definition, spec) = definition_of(words);
        let submission = Submission {
            job: JobId::generate(),
            spec,
            priority: 10,
            input: Content::Blob { digest: input, length: 100_000 },
            definition: Some(Content::Inline(definition)),
        };
        let job = submission.job;
        self.log.commit(Action::Submit(Box::new(submission))).await.unwrap().accepted().unwrap();
        job
    }

    /// Waits until the robot of node `number` has no job; it receives commits slightly after the state shows them.
    pub(crate) async fn is_free(&self, number: u8) {
        let free = async {
            while self.node(number).observe().await.robot.is_none_or(|robot| robot.jobs > 0) {
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        };
        let waited = tokio::time::timeout(Duration::from_secs(60), free).await;
        assert!(waited.is_ok(), "{:?}", self.node(number).observe().await.robot);
    }

    /// How often robots connected to the leader of another node.
    pub(crate) fn links_opened(&self) -> usize {
        self.link.connects.load(Ordering::Relaxed)
    }

    /// Removes definitions from assignments on new links.
    pub(crate) fn lose_definitions(&self) {
        self.link.loses_definitions.store(true, Ordering::Relaxed);
    }

    /// New links transfer everything again.
    pub(crate) fn find_definitions(&self) {
        self.link.loses_definitions.store(false, Ordering::Relaxed);
    }

    /// New links open only after `delay`.
    pub(crate) fn delay_links(&self, delay: Duration) {
        *self.link.delay.lock().unwrap() = Some(delay);
    }

    /// New links repeat every message.
    pub(crate) fn repeat_messages(&self) {
        self.link.repeats.store(true, Ordering::Relaxed);
    }

    /// Disconnects the robot of node `number` from all other nodes.
    pub(crate) fn sever(&self, number: u8) {
        self.link.cut.send_modify(|cut| cut.push(id(number)));
    }

    /// Connects it again.
    pub(crate) fn restore(&self, number: u8) {
        self.link.cut.send_modify(|cut| cut.retain(|node| *node != id(number)));
    }

    /// Kills the robot of node `number` with its effects, without any message.
    pub(crate) async fn kill(&mut self, number: u8) {
        self.sever(number);
        let node = self.nodes.remove(&id(number)).expect("the node runs");
        node.abandon();
    }
}

pub(crate) fn done() -> EffectOutcome {
    EffectOutcome::Ok(serde_json::json!({}))
}

/// A definition and a job that runs it.
pub(crate) fn definition_of(words: &str) -> (Payload, JobSpec) {
    let definition = Payload::from(words.as_bytes().to_vec());
    let spec = JobSpec {
        workflow: WorkflowName { namespace: "test".to_owned(), name: "words".to_owned(), version: "1.0.0".to_owned() },
        definition: Digest::of(definition.as_slice()),
        interpreter: 1,
        site: SiteName::default(),
        tags: Vec::new(),
        capabilities: vec!["http".to_owned()],
        lost_max: 5,
        finish_within_ms: None,
        retry_of: None,
        principal: Authorship::Unrecorded,
    };
    (definition, spec)
}
