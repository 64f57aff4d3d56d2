//! Tests of an execution that listens at a site with endless new events.

use std::sync::atomic::{AtomicUsize, Ordering};

use fleet_core::{BootInstant, Digest, Error, Fence, GroupId, JobId, SessionId, SystemClock};
use fleet_model::command::{Action, Outcome};
use fleet_model::events::record::{EventLog, EventPlace, KeptEvent, Milestone};
use fleet_model::events::tables::{EVENT_LOG, EVENTS};
use fleet_model::jobs::children::ChildState;
use fleet_model::jobs::record::chain::{BEFORE_REQUESTS, ChainLink, RequestReceipt, SentRequest};
use fleet_model::jobs::record::{Assignment, CommandId, Job};
use fleet_model::jobs::tables::{CHAIN_LINKS, CHILDREN, JOBS, LAST_REQUEST, OPEN_REQUESTS, REQUEST_RECEIPTS};
use fleet_replication::AppliedEntry;
use fleet_store::{StateReader, Store};
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::Listener;
use fleet_workflow::machine::command::Command;
use fleet_workflow::machine::effect::Effect as WorkflowEffect;
use tokio::sync::broadcast;

use super::*;
use crate::execution::delivery;
use crate::execution::delivery::Reading;
use crate::ports::{EffectContext, EffectReport, Group, LeaderStatus};
use crate::watch::Watchers;

const GROUP: GroupId = GroupId::from_bytes([1; 16]);
/// Initial events: more pages than are processed at once.
const INITIAL_EVENTS: u64 = 64 * 2 * INPUTS_AT_ONCE_MAX as u64;

/// A site that gets a new event at every read.
struct BusyGroup {
    store: Store,
    watchers: Watchers,
}

impl Group for BusyGroup {
    fn leader_status(&self) -> watch::Receiver<LeaderStatus> {
        watch::channel(LeaderStatus::default()).1
    }

    fn propose_as(&self, _: CommandId, _: Action) -> BoxFuture<'static, Result<Outcome, Error>> {
        Box::pin(std::future::pending())
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), Error>> {
        Box::pin(std::future::pending())
    }

    fn takeover_time(&self) -> BoxFuture<'static, Result<BootInstant, Error>> {
        Box::pin(std::future::pending())
    }

    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        broadcast::channel(1).1
    }

    fn reader(&self) -> Result<StateReader, Error> {
        self.watchers.wake_all();
        Ok(self.store.reader(GROUP).unwrap())
    }

    fn put_content(&self, bytes: Payload) -> BoxFuture<'static, Result<Content, Error>> {
        Box::pin(async { Ok(Content::Inline(bytes)) })
    }

    fn read_content(&self, _: Content) -> BoxFuture<'static, Result<Payload, Error>> {
        Box::pin(std::future::pending())
    }
}

/// Listens for events, matches none, and counts the processed pages.
#[derive(Clone, Default)]
struct CountingListener {
    pages: Arc<AtomicUsize>,
    read: u64,
}

impl Interpreter for CountingListener {
    fn begin(&self, _: JobId, _: &[u8], _: fleet_core::JobRules, _: &[u8]) -> Result<Box<dyn JobMachine>, ErrorObject> {
        Ok(Box::new(self.clone()))
    }
}

impl JobMachine for CountingListener {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        if let Event::EventsRead { position, .. } = event {
            self.read = *position;
            self.pages.fetch_add(1, Ordering::Relaxed);
        }
        Vec::new()
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/listens:1.0.0".to_owned()
    }

    fn listeners(&self) -> Vec<Listener> {
        vec![Listener { path: EffectPath("/do/0".to_owned()), read: self.read, types: None }]
    }
}

/// Accepts all requests and events, except at paths below `/idle`, and notes their positions.
struct RecordingListeners {
    listeners: Vec<Listener>,
    /// Whether a new listener replaces each one that has received something, as in a loop.
    is_loop: bool,
    received: Vec<u64>,
}

impl JobMachine for RecordingListeners {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        if let Event::EventReceived { position, .. } = event {
            self.received.push(*position);
        }
        if let Event::EventReceived { path, position, .. } | Event::EventsRead { path, position, .. } = event
            && let Some(listener) = self.listeners.iter_mut().find(|listener| listener.path == *path)
        {
            listener.read = *position;
            if self.is_loop && matches!(event, Event::EventReceived { .. }) {
                listener.path = EffectPath(format!("/{position}"));
            }
        }
        Vec::new()
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/records:1.0.0".to_owned()
    }

    fn listeners(&self) -> Vec<Listener> {
        self.listeners.clone()
    }

    fn wants(&self, path: &EffectPath, _: u64, _: &CloudEvent) -> bool {
        !path.0.starts_with("/idle")
    }
}

/// Waits for children and all events, and notes the paths that get some.
#[derive(Clone)]
struct ListeningParent {
    awaits: Vec<Command>,
    read: u64,
    taken: watch::Sender<Vec<String>>,
}

impl Interpreter for ListeningParent {
    fn begin(&self, _: JobId, _: &[u8], _: fleet_core::JobRules, _: &[u8]) -> Result<Box<dyn JobMachine>, ErrorObject> {
        Ok(Box::new(self.clone()))
    }
}

impl JobMachine for ListeningParent {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        if let Event::EventReceived { position, .. } = event {
            self.read = *position;
        }
        if let Event::EventReceived { path, .. } | Event::ChildEnded { path, .. } = event {
            self.taken.send_modify(|taken| taken.push(path.0.clone()));
        }
        std::mem::take(&mut self.awaits)
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/parent:1.0.0".to_owned()
    }

    fn listeners(&self) -> Vec<Listener> {
        vec![Listener { path: EffectPath("/event".to_owned()), read: self.read, types: None }]
    }

    fn wants(&self, _: &EffectPath, _: u64, _: &CloudEvent) -> bool {
        true
    }
}

struct NoEffects;

impl Effects for NoEffects {
    fn run(&self, _: WorkflowEffect, _: EffectContext) -> BoxFuture<'static, EffectReport> {
        Box::pin(std::future::pending())
    }

    fn end_job(&self, _: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

/// A state with `held_job` assigned, and the events.
async fn store(held_job: HeldJob) -> Store {
    let store = Store::in_memory().unwrap();
    let filled = store.apply(GROUP, move |state| {
        let session = SessionId { node: NodeId::default(), boot: 0, number: 1 };
        let assignment = Some(Assignment { session, fence: held_job.fence, at: Timestamp(1) });
        state.put(&JOBS, &held_job.job, &Job { assignment, ..Job::queued(1, 0, Timestamp(1)) })?;
        for place in 1..=INITIAL_EVENTS {
            let content = Content::inline(r#"{"cloudEvent":{"type":"paid"}}"#);
            let event = KeptEvent { type_name: "paid".to_owned(), at: Timestamp(1), jobs: 1, key: None, content };
            state.put(&EVENTS, &place, &event)?;
        }
        state.put(&EVENT_LOG, &(), &EventLog { first: 1, last: INITIAL_EVENTS, bytes: 0 })
    });
    filled.await.unwrap();
    store
}

#[tokio::test]
async fn own_lifecycle_event_is_journaled_as_read() {
    let held_job = HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) };
    let store = store(held_job).await;
    let (own, place) = (Milestone::Started.type_name(), INITIAL_EVENTS + 1);
    let filled = store.apply(GROUP, move |state| {
        let content = Content::inline(
            format!(r#"{{"cloudEvent":{{"type":"{own}","subject":"{}"}}}}"#, held_job.job).into_bytes(),
        );
        let event = KeptEvent { type_name: own, at: Timestamp(1), jobs: 1, key: None, content };
        state.put(&EVENTS, &place, &event)?;
        state.put(&EVENT_LOG, &(), &EventLog { first: 1, last: place, bytes: 0 })
    });
    filled.await.unwrap();
    let watchers = Watchers::default();
    let site = SiteEvents { group: Some(Arc::new(BusyGroup { store, watchers: watchers.clone() })), watchers };
    let mut machine = CountingListener { read: INITIAL_EVENTS, ..CountingListener::default() };
    for news in [1, 0] {
        let listener = machine.listeners().remove(0);
        let page = site.read(held_job, &listener, None).await.unwrap().unwrap();
        assert!(page.events.is_empty(), "a job receives no events about itself");
        let node = NodeId::default();
        let readings = [Reading { listeners: vec![listener], page }];
        let (heard, _) =
            delivery::deliver(&mut machine, node, &readings, None, Timestamp(1), &StepProgress::default()).unwrap();
        assert_eq!((heard.len(), machine.read), (news, place));
    }
}

/// Runs `held_job` until it first looks at its control messages.
async fn run_first_inputs(held_job: HeldJob, store: Store, interpreter: Arc<dyn Interpreter>) {
    let watchers = Watchers::default();
    let group = Arc::new(BusyGroup { store, watchers: watchers.clone() });
    let deps = ExecutionDeps {
        node: NodeId::generate(),
        node_name: Arc::from("one"),
        clock: Arc::new(SystemClock),
        effects: Arc::new(NoEffects),
        interpreter,
        interpreter_pool: InterpreterPool::start(0, Duration::MAX).expect("the setup works"),
        own_journal: Arc::new(Store::in_memory().expect("the setup works")),
        site_events: SiteEvents { group: Some(group), watchers },
        task_events: TaskEventPublisher::default(),
        descendants_max: u64::MAX,
    };
    let (sender, control) = mpsc::channel(1);
    sender.try_send(Control::Abort).expect("the setup works");
    let (_keeper, end) = watch::channel(BootInstant(Duration::MAX));
    let (definition, input) = (Payload::from("{}"), Payload::from("{}"));
    let job = AssignedJob {
        stored_len: None,
        held_job,
        definition,
        input,
        interpreter: 1,
        journal: Vec::new(),
        finish_within: None,
        scheduled_at: None,
        is_earlier: false,
    };
    let how = run(job, &deps, Lease::new(end, Arc::clone(&deps.clock)), control, &|_| {}).await;
    assert_eq!(how, EndKind::Stopped);
}

#[tokio::test]
async fn waiting_events_and_results_are_taken_by_time() {
    let held_job = HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) };
    let children =
        [("/a", 40), ("/b", 20), ("/c", 12), ("/d", 11)].map(|(path, at_ms)| (path, JobId::generate(), at_ms));
    let store = store(held_job).await;
    let filled = store.apply(GROUP, move |state| {
        for (_, child, at_ms) in children {
            state.put(&JOBS, &child, &Job { ended_at: Some(Timestamp(at_ms)), ..Job::queued(2, 0, Timestamp(1)) })?;
            state.put(&CHILDREN, &(held_job.job, ChildState::Ended as u8, child), &())?;
        }
        for number in 1..=3_u64 {
            let content = Content::inline(r#"{"cloudEvent":{"type":"paid"}}"#);
            let event =
                KeptEvent { type_name: "paid".to_owned(), at: Timestamp(10 * number), jobs: 1, key: None, content };
            state.put(&EVENTS, &(INITIAL_EVENTS + number), &event)?;
        }
        state.put(&EVENT_LOG, &(), &EventLog { first: 1, last: INITIAL_EVENTS + 3, bytes: 0 })
    });
    filled.await.unwrap();

    let awaits =
        children.map(|(path, job, _)| Command::AwaitChild { path: EffectPath(path.to_owned()), job: job.to_string() });
    let (taken, order) = watch::channel(Vec::new());
    let parent = ListeningParent { awaits: awaits.to_vec(), read: INITIAL_EVENTS, taken };
    run_first_inputs(held_job, store, Arc::new(parent)).await;
    assert_eq!(*order.borrow(), ["/event", "/d", "/c", "/event", "/b", "/event", "/a"]);
}

#[tokio::test]
async fn control_is_processed_during_a_long_backlog() {
    let held_job = HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) };
    let machine = CountingListener::default();
    run_first_inputs(held_job, store(held_job).await, Arc::new(machine.clone())).await;
    assert_eq!(machine.pages.load(Ordering::Relaxed), INPUTS_AT_ONCE_MAX);
}

#[tokio::test]
async fn requests_and_events_keep_their_common_order_across_pages() {
    let job = JobId::generate();
    let held_job = HeldJob { job, fence: Fence::mint(1, 5, 0) };
    let requests = || BEFORE_REQUESTS + 1..=BEFORE_REQUESTS + 70;
    let store = store(held_job).await;
    let filled = store.apply(GROUP, move |state| {
        for position in requests() {
            let id = Digest::of(&position.to_be_bytes());
            let request = SentRequest { id, digest: id, content: Content::inline(r#"{"type":"add"}"#) };
            let receipt = RequestReceipt {
                digest: id,
                position,
                after_event: 100,
                taken_by: None,
                response: None,
                at: Timestamp(position - BEFORE_REQUESTS),
            };
            state.put(&OPEN_REQUESTS, &(job, position), &request)?;
            state.put(&REQUEST_RECEIPTS, &(job, id), &receipt)?;
            state.put(&LAST_REQUEST, &(), &EventPlace(position))?;
        }
        state.put(&CHAIN_LINKS, &job, &ChainLink { chain: job, known_as: job, previous: None, next: None })
    });
    filled.await.unwrap();

    let watchers = Watchers::default();
    let site = SiteEvents { group: Some(Arc::new(BusyGroup { store, watchers: watchers.clone() })), watchers };
    let listener_at = |path: String, read: u64| Listener { path: EffectPath(path), read, types: None };
    for (idle_count, is_loop, deliveries, last_event) in [(0, false, 3, 164), (65, true, 171, 101)] {
        let idle = (0..idle_count).map(|number: u32| listener_at(format!("/idle/{number}"), 0));
        let active = [BEFORE_REQUESTS, 0].map(|read| listener_at(format!("/{read}"), read));
        let mut machine = RecordingListeners { listeners: idle.chain(active).collect(), is_loop, received: Vec::new() };
        for _ in 0..deliveries {
            let mut readings = Vec::new();
            for listeners in delivery::sharing_pages(&machine.listeners) {
                let page = site.read(held_job, &listeners[0], None).await.unwrap().unwrap();
                readings.push(Reading { listeners, page });
            }
            delivery::deliver(&mut machine, NodeId::default(), &readings, None, Timestamp(1), &StepProgress::default())
                .unwrap();
        }

        let expected: Vec<u64> = (1..=100).chain(requests()).chain(101..=last_event).collect();
        assert_eq!(machine.received, expected, "{idle_count} idle listeners");
    }

    // The fourth request misses the first deadline, and stays available.
    let listeners = [BEFORE_REQUESTS, 99].map(|read| listener_at(format!("/{read}"), read)).to_vec();
    let mut machine = RecordingListeners { listeners, is_loop: false, received: Vec::new() };
    for due_ms in [3, 5] {
        let mut readings = Vec::new();
        for listeners in delivery::sharing_pages(&machine.listeners) {
            let page = site.read(held_job, &listeners[0], None).await.unwrap().unwrap();
            readings.push(Reading { listeners, page });
        }
        let late = delivery::first_late(&readings, Timestamp(due_ms));
        let progress = StepProgress::default();
        let (_, caught_up) =
            delivery::deliver(&mut machine, NodeId::default(), &readings, late, Timestamp(99), &progress).unwrap();

        let expected: Vec<u64> = std::iter::once(100).chain(BEFORE_REQUESTS + 1..=BEFORE_REQUESTS + due_ms).collect();
        assert_eq!((&machine.received, caught_up.len()), (&expected, 2));
    }
}
