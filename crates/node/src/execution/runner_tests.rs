//! Tests of an execution whose interpreter hangs, of one that is aborted during a write, and of one with two attempts.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::Duration;

use fleet_core::{BootInstant, Fence, JobId, SystemClock};
use fleet_journal::folder::FolderState;
use fleet_store::Evidence;
use fleet_workflow::machine::command::{Command, OnLost};
use fleet_workflow::machine::effect::{Effect as WorkflowEffect, ProcessRequest, ProcessReturn, Program};
use fleet_workflow::machine::event::{ErrorResponse, Outcome as EffectOutcome};
use fleet_workflow::machine::retrying::RetryFrom;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};

use super::super::state::tests::start;
use super::*;
use crate::ports::{EffectContext, EffectReport, JobFolder, JournalStanding, Leaving};

/// The definition of a job that release 0.5 has started.
const OF_EARLIER_RELEASE: &str = "earlier";

/// Effects with immediate results.
struct ImmediateEffects;

impl Effects for ImmediateEffects {
    fn run(&self, _: WorkflowEffect, _: EffectContext) -> BoxFuture<'static, EffectReport> {
        Box::pin(async { EffectReport::of(EffectOutcome::Ok(serde_json::Value::Null)) })
    }

    fn end_job(&self, _: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

/// Runs one effect. With the definition `stuck`, the interpreter never returns from its result.
struct OneEffect {
    blocks: Mutex<Option<Receiver<()>>>,
}

struct OneEffectMachine {
    blocks: Option<Receiver<()>>,
}

impl Interpreter for OneEffect {
    fn begin(
        &self,
        _: JobId,
        definition: &[u8],
        _: fleet_core::JobRules,
        _: &[u8],
    ) -> Result<Box<dyn JobMachine>, ErrorObject> {
        let blocks = (definition == b"stuck").then(|| self.blocks.lock().unwrap().take()).flatten();
        Ok(Box::new(OneEffectMachine { blocks }))
    }
}

impl JobMachine for OneEffectMachine {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        if matches!(event, Event::EffectEnded { .. }) {
            if let Some(blocks) = &self.blocks {
                let _ = blocks.recv();
            }
            return vec![Command::Complete { output: serde_json::Value::Null }];
        }
        vec![start("/do/0", OnLost::Retry)]
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/one:1.0.0".to_owned()
    }
}

/// Runs a new job: see [`continue_job`].
async fn run_job(definition: &'static str, deps: &ExecutionDeps) -> (Vec<Event>, Next) {
    continue_job(definition, Vec::new(), deps).await
}

/// Runs a job with this journal and commits its records immediately. Returns its journal and its last state.
async fn continue_job(definition: &'static str, journal: Vec<Event>, deps: &ExecutionDeps) -> (Vec<Event>, Next) {
    control_job(definition, journal, deps, mpsc::channel(16)).await
}

/// Like [`continue_job`], with a channel that may have further senders.
async fn control_job(
    definition: &'static str,
    journal: Vec<Event>,
    deps: &ExecutionDeps,
    (sender, control): (mpsc::Sender<Control>, mpsc::Receiver<Control>),
) -> (Vec<Event>, Next) {
    let (lease, end) = watch::channel(BootInstant(Duration::MAX));
    let records = journal.iter().map(|event| Payload::from(serde_json::to_vec(event).unwrap())).collect();
    let sent: Mutex<(Vec<Event>, Next)> = Mutex::new((journal, Next::Continue));
    let send = |records: Box<Records>| {
        let mut sent = sent.lock().unwrap();
        assert_eq!(records.from as usize, sent.0.len(), "records are complete and unique");
        for record in &records.records {
            let Content::Inline(payload) = &record.event else { panic!("no blobs here") };
            sent.0.push(serde_json::from_slice(payload.as_slice()).unwrap());
        }
        sent.1 = records.next.clone();
        let journal_len = u32::try_from(sent.0.len()).unwrap();
        sender.try_send(Control::Committed { journal_len, is_over: records.next != Next::Continue }).unwrap();
    };
    let held_job = HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) };
    let input = Payload::from("{}");
    let job = AssignedJob {
        stored_len: None,
        held_job,
        definition: Payload::from(definition),
        input,
        interpreter: if definition == OF_EARLIER_RELEASE { 10 } else { INTERPRETER_VERSION },
        journal: records,
        finish_within: None,
        scheduled_at: None,
        is_earlier: false,
    };
    let running = run(job, deps, Lease::new(end, Arc::clone(&deps.clock)), control, &send);
    let how = tokio::time::timeout(Duration::from_secs(30), running).await.expect("the job ends");
    drop(lease);
    assert_eq!(how, EndKind::Finished);
    sent.into_inner().unwrap()
}

fn execution_deps(blocks: Option<Receiver<()>>) -> ExecutionDeps {
    ExecutionDeps {
        node: NodeId::generate(),
        node_name: Arc::from("one"),
        clock: Arc::new(SystemClock),
        effects: Arc::new(ImmediateEffects),
        interpreter: Arc::new(OneEffect { blocks: Mutex::new(blocks) }),
        interpreter_pool: InterpreterPool::start(1, Duration::from_millis(50)).unwrap(),
        own_journal: Arc::new(fleet_store::Store::in_memory().unwrap()),
        site_events: SiteEvents::default(),
        task_events: TaskEventPublisher::default(),
        descendants_max: u64::MAX,
    }
}

#[tokio::test]
async fn blocked_interpreter_fails_only_its_job() {
    let (release, blocks) = sync_channel(1);
    let deps = execution_deps(Some(blocks));
    let (journal, next) = run_job("stuck", &deps).await;
    assert!(
        matches!(journal.as_slice(), [Event::Started { .. }, Event::Overrun { .. }]),
        "the event that blocked it is not journaled: {journal:?}"
    );
    let Next::Fail { error: Content::Inline(error) } = next else { panic!("{next:?}") };
    assert_eq!(serde_json::from_slice::<ErrorObject>(error.as_slice()).unwrap(), ErrorObject::overrun());

    let (journal, next) = run_job("quick", &deps).await;
    assert!(matches!(next, Next::Complete { .. }), "{next:?}");
    assert_eq!(journal.len(), 2);
    drop(release);
}

/// Its effect completes, and an operator cancels the job at the same moment.
struct CancelledEffects(mpsc::Sender<Control>);

impl Effects for CancelledEffects {
    fn run(&self, effect: WorkflowEffect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        let sender = self.0.clone();
        Box::pin(async move {
            sender.try_send(Control::Stop(StopCause::Cancel)).unwrap();
            ImmediateEffects.run(effect, context).await
        })
    }

    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()> {
        ImmediateEffects.end_job(job)
    }
}

#[tokio::test]
async fn cancelled_job_does_not_wait_for_its_interpreter() {
    let (release, blocks) = sync_channel(1);
    let channel = mpsc::channel(16);
    let deps = ExecutionDeps {
        effects: Arc::new(CancelledEffects(channel.0.clone())),
        interpreter_pool: InterpreterPool::start(1, Duration::from_secs(3_600)).unwrap(),
        ..execution_deps(Some(blocks))
    };

    let (journal, next) = control_job("stuck", Vec::new(), &deps, channel).await;
    assert!(matches!(journal.as_slice(), [Event::Started { .. }]), "{journal:?}");
    assert_eq!(next, Next::HandBack);
    drop(release);
}

/// Two calls, one after the other.
const TWO_CALLS: &str = r#"{"document": {"dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0"}, "do": [
    {"a": {"call": "http", "with": {"method": "get", "endpoint": "http://h/a"}}},
    {"b": {"call": "http", "with": {"method": "get", "endpoint": "http://h/b"}}}
]}"#;

/// Effects whose results each need all the memory of their job.
struct LargeResults(Arc<fleet_effect_api::Budget>);

impl Effects for LargeResults {
    fn run(&self, effect: WorkflowEffect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        let budget = Arc::clone(&self.0);
        Box::pin(async move {
            let memory = budget.take(context.job, 1).await;
            EffectReport { memory, ..ImmediateEffects.run(effect, context).await }
        })
    }

    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()> {
        ImmediateEffects.end_job(job)
    }
}

#[tokio::test]
async fn committed_result_returns_its_memory() {
    let deps = ExecutionDeps {
        effects: Arc::new(LargeResults(Arc::new(fleet_effect_api::Budget::new(1)))),
        interpreter: Arc::new(Workflows),
        interpreter_pool: InterpreterPool::start(1, Duration::from_secs(3_600)).unwrap(),
        ..execution_deps(None)
    };
    let (_, next) = run_job(TWO_CALLS, &deps).await;
    assert!(matches!(next, Next::Complete { .. }), "{next:?}");
}

/// The interpreter of the workflow language.
struct Workflows;

struct WorkflowMachine(Machine);

impl Interpreter for Workflows {
    fn begin(
        &self,
        job: JobId,
        definition: &[u8],
        rules: fleet_core::JobRules,
        _: &[u8],
    ) -> Result<Box<dyn JobMachine>, ErrorObject> {
        let mut workflow = fleet_workflow::parse_definition(definition).unwrap().workflow;
        workflow.pin(rules.interpreter);
        let workflow = Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).unwrap());
        let context = JobContext { job_id: job.to_string(), runtime_version: rules.interpreter.to_string() };
        Ok(Box::new(WorkflowMachine(Machine::start(workflow, context, &serde_json::Value::Null))))
    }
}

impl JobMachine for WorkflowMachine {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        self.0.apply(event)
    }

    fn is_timed_out(&self) -> bool {
        self.0.is_timed_out()
    }

    fn workflow(&self) -> String {
        self.0.workflow_name()
    }

    fn retry_from(&self, last: &Event) -> Option<RetryFrom> {
        self.0.retry_from(last)
    }
}

/// Records the path and the number of earlier runs of each effect. The first run of `b` fails.
#[derive(Default)]
struct FailingEffects(Mutex<Vec<(String, u32)>>);

impl Effects for FailingEffects {
    fn run(&self, _: WorkflowEffect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        let run = (context.path.0, context.earlier_runs);
        let fails = run == ("/do/1/b".to_owned(), 0);
        self.0.lock().unwrap().push(run);
        let response = Some(Box::new(ErrorResponse::default()));
        let error = ErrorObject { response, ..ErrorObject::standard("communication", 429, "busy", "it is busy") };
        let outcome = if fails { EffectOutcome::Err(error) } else { EffectOutcome::Ok(serde_json::Value::Null) };
        Box::pin(async { EffectReport::of(outcome) })
    }

    fn end_job(&self, _: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

#[tokio::test]
async fn next_attempt_repeats_only_the_failed_effect() {
    let effects = Arc::new(FailingEffects::default());
    let deps = ExecutionDeps {
        effects: Arc::<FailingEffects>::clone(&effects),
        interpreter: Arc::new(Workflows),
        interpreter_pool: InterpreterPool::start(0, Duration::MAX).unwrap(),
        ..execution_deps(None)
    };
    let (mut journal, next) = run_job(TWO_CALLS, &deps).await;
    let Next::Fault { failed, .. } = next else { panic!("{next:?}") };
    assert_eq!(failed, Some(2), "the record after the start and the first call");

    journal.push(Event::Retried { failed, at_ms: journal[2].at_ms() });
    let (journal, next) = continue_job(TWO_CALLS, journal, &deps).await;
    assert!(matches!(next, Next::Complete { .. }), "{next:?}");
    assert!(matches!(journal[4..], [Event::Started { .. }, Event::EffectEnded { .. }]), "{journal:?}");
    let runs = effects.0.lock().unwrap().clone();
    assert_eq!(runs, [("/do/0/a", 0), ("/do/1/b", 0), ("/do/1/b", 1)].map(|(path, runs)| (path.to_owned(), runs)));
}

/// Aborts the execution during a write, and completes the write only afterwards.
struct SlowJournal {
    control: mpsc::Sender<Control>,
    is_written: Arc<AtomicBool>,
}

impl OwnJournal for SlowJournal {
    fn write(
        &self,
        _: HeldJob,
        _: Duration,
        _: u32,
        _: Vec<fleet_model::jobs::record::JournalRecord>,
    ) -> BoxFuture<'static, Result<(), fleet_core::Error>> {
        let (control, is_written) = (self.control.clone(), Arc::clone(&self.is_written));
        Box::pin(async move {
            control.try_send(Control::Abort).unwrap();
            while control.capacity() < control.max_capacity() {
                tokio::task::yield_now().await;
            }
            is_written.store(true, Ordering::SeqCst);
            Ok(())
        })
    }

    fn undelivered(&self) -> BoxFuture<'static, Result<Vec<HeldJob>, fleet_core::Error>> {
        Box::pin(async { Ok(Vec::new()) })
    }

    fn read(
        &self,
        _: HeldJob,
        from: u32,
    ) -> BoxFuture<'static, Result<(u32, Vec<fleet_model::jobs::record::JournalRecord>), fleet_core::Error>> {
        Box::pin(async move { Ok((from, Vec::new())) })
    }

    fn forget(&self, _: HeldJob) -> BoxFuture<'static, Result<(), fleet_core::Error>> {
        Box::pin(async { Ok(()) })
    }

    fn refuse(&self, _: HeldJob, _: Timestamp) -> BoxFuture<'static, Result<Evidence, fleet_core::Error>> {
        Box::pin(async { Ok(Evidence { records: 0, dropped: 0 }) })
    }
}

#[tokio::test]
async fn aborted_execution_completes_its_write() {
    let (sender, control) = mpsc::channel(16);
    let is_written = Arc::new(AtomicBool::new(false));
    sender.try_send(Control::Disconnected).unwrap();
    let deps = ExecutionDeps {
        own_journal: Arc::new(SlowJournal { control: sender, is_written: Arc::clone(&is_written) }),
        ..execution_deps(None)
    };
    let (_lease, end) = watch::channel(BootInstant(Duration::MAX));
    let held_job = HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) };
    let finish_within = Some(Duration::from_secs(60));
    let (definition, input) = (Payload::from("quick"), Payload::from("{}"));
    let job = AssignedJob {
        stored_len: None,
        held_job,
        definition,
        input,
        interpreter: 1,
        journal: Vec::new(),
        finish_within,
        scheduled_at: None,
        is_earlier: false,
    };
    let running = run(job, &deps, Lease::new(end, Arc::clone(&deps.clock)), control, &|_| {});
    let how = tokio::time::timeout(Duration::from_secs(30), running).await.expect("the job ends");
    assert_eq!((how, is_written.load(Ordering::SeqCst)), (EndKind::Stopped, true));
}

#[path = "spec_tests.rs"]
mod spec;

/// A robot with folders, and the interpreter of a job that runs one command. The command returns where it ran.
struct OneCommand;

impl Effects for OneCommand {
    fn run(&self, _: WorkflowEffect, _: EffectContext) -> BoxFuture<'static, EffectReport> {
        Box::pin(async { EffectReport::of(EffectOutcome::Ok("working directory".into())) })
    }

    fn folder(&self, _: JobId, _: &str, _: Option<FolderState>) -> Option<Arc<dyn JobFolder>> {
        Some(Arc::new(Self))
    }

    fn end_job(&self, _: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

impl JobFolder for OneCommand {
    fn run(&self, _: WorkflowEffect, _: EffectContext, _: JournalStanding) -> BoxFuture<'static, EffectReport> {
        Box::pin(async { EffectReport::of(EffectOutcome::Ok("folder".into())) })
    }

    fn close(&self, _: Leaving) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

impl Interpreter for OneCommand {
    fn begin(&self, _: JobId, _: &[u8], _: fleet_core::JobRules, _: &[u8]) -> Result<Box<dyn JobMachine>, ErrorObject> {
        Ok(Box::new(Self))
    }
}

impl JobMachine for OneCommand {
    fn apply(&mut self, event: &Event) -> Vec<Command> {
        if let Event::EffectEnded { outcome: EffectOutcome::Ok(output), .. } = event {
            return vec![Command::Complete { output: output.clone() }];
        }
        let effect = WorkflowEffect::Process(ProcessRequest {
            program: Program::Shell { command: "pwd".to_owned(), is_strict: false },
            arguments: Vec::new().into(),
            stdin: None.into(),
            environment: Vec::new().into(),
            returns: ProcessReturn::Stdout,
            awaits: true,
            encoding: Default::default(),
        });
        let path = EffectPath("/do/0".to_owned());
        vec![Command::Start { task: path.0.clone(), path, effect, on_lost: OnLost::Retry, deadline_ms: None }]
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/command:1.0.0".to_owned()
    }
}

#[tokio::test]
async fn job_of_an_earlier_release_keeps_its_working_directory() {
    let interpreter_pool = InterpreterPool::start(1, Duration::from_secs(30)).unwrap();
    let deps = ExecutionDeps {
        effects: Arc::new(OneCommand),
        interpreter: Arc::new(OneCommand),
        interpreter_pool,
        ..execution_deps(None)
    };
    for (definition, place) in [(OF_EARLIER_RELEASE, r#""working directory""#), ("new", r#""folder""#)] {
        let (_, end) = run_job(definition, &deps).await;
        assert_eq!(end, Next::Complete { output: Content::Inline(Payload::from(place)) });
    }
}
