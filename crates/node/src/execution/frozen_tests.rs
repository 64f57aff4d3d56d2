//! Tests of an execution whose process is stopped (SIGSTOP) and resumes after its lease has expired. The robot that
//! would abort it was stopped too, so the execution itself must check the clock.

use std::sync::Mutex;
use std::time::Duration;

use fleet_core::{BootInstant, Fence, JobId};
use fleet_workflow::machine::command::{Command, OnLost};
use fleet_workflow::machine::effect::Effect as WorkflowEffect;
use fleet_workflow::machine::event::Outcome as EffectOutcome;

use super::super::state::tests::start;
use super::*;
use crate::ports::{EffectContext, EffectReport, Interruption};

const LEASE_END: BootInstant = BootInstant(Duration::from_secs(100));
/// Sequential calls of the job.
const CALLS: usize = 3;

/// When the process is stopped, for longer than its lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StoppedWhile {
    Never,
    /// While the machine processes its start or the result of this many calls.
    Interpreting(usize),
    /// While the commit of this many results is in flight.
    Committing(usize),
    /// During its first call.
    Calling,
}

/// A clock that jumps past the lease when the process is stopped, and otherwise stands still.
#[derive(Default)]
struct Sleep(Mutex<Duration>);

impl Sleep {
    fn long(&self) {
        *self.0.lock().unwrap() = Duration::from_secs(1_000);
    }
}

impl Clock for Sleep {
    fn now(&self) -> Timestamp {
        Timestamp(1).saturating_add(*self.0.lock().unwrap())
    }

    fn boot_now(&self) -> BootInstant {
        BootInstant(*self.0.lock().unwrap())
    }
}

/// Records for each started effect whether its lease was valid.
#[derive(Default)]
struct RecordedEffects {
    noted: Mutex<Vec<bool>>,
    /// Whether the lease interrupts every effect.
    interrupts: bool,
}

impl Effects for RecordedEffects {
    fn run(&self, _: WorkflowEffect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        self.noted.lock().unwrap().push(context.lease.is_live());
        let done = EffectReport::of(EffectOutcome::Ok(serde_json::Value::Null));
        let report = if self.interrupts { EffectReport::interrupted(Interruption::LeaseEnded) } else { done };
        Box::pin(async { report })
    }

    fn end_job(&self, _: JobId) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

struct Calls {
    stopped: StoppedWhile,
    clock: Arc<Sleep>,
}

struct CallsMachine {
    stopped: StoppedWhile,
    clock: Arc<Sleep>,
    heard: usize,
}

impl Interpreter for Calls {
    fn begin(&self, _: JobId, _: &[u8], _: fleet_core::JobRules, _: &[u8]) -> Result<Box<dyn JobMachine>, ErrorObject> {
        Ok(Box::new(CallsMachine { stopped: self.stopped, clock: Arc::clone(&self.clock), heard: 0 }))
    }
}

impl JobMachine for CallsMachine {
    fn apply(&mut self, _: &Event) -> Vec<Command> {
        if self.stopped == StoppedWhile::Interpreting(self.heard) {
            self.clock.long();
        }
        self.heard += 1;
        match self.heard {
            more if more <= CALLS => vec![start(&format!("/do/{more}"), OnLost::Retry)],
            _ => vec![Command::Complete { output: serde_json::Value::Null }],
        }
    }

    fn is_timed_out(&self) -> bool {
        false
    }

    fn workflow(&self) -> String {
        "test/calls:1.0.0".to_owned()
    }
}

/// Whether each started effect had a valid lease, and how the execution ended without an abort.
async fn begun(stopped: StoppedWhile) -> (Vec<bool>, Option<EndKind>) {
    let clock = Arc::new(Sleep::default());
    let effects =
        Arc::new(RecordedEffects { interrupts: stopped == StoppedWhile::Calling, ..RecordedEffects::default() });
    let deps = ExecutionDeps {
        node: NodeId::generate(),
        node_name: Arc::from("one"),
        clock: Arc::<Sleep>::clone(&clock),
        effects: Arc::<RecordedEffects>::clone(&effects),
        interpreter: Arc::new(Calls { stopped, clock: Arc::clone(&clock) }),
        // Work runs on the caller's thread, so nothing runs while the execution waits.
        interpreter_pool: InterpreterPool::start(0, Duration::MAX).unwrap(),
        own_journal: Arc::new(fleet_store::Store::in_memory().unwrap()),
        site_events: SiteEvents::default(),
        task_events: TaskEventPublisher::default(),
        descendants_max: u64::MAX,
    };
    let (sender, control) = mpsc::channel(16);
    let committed = Mutex::new(0);
    let send = |records: Box<Records>| {
        let mut committed = committed.lock().unwrap();
        *committed += records.records.len();
        // The first record is the start of the job; each further one is the result of a call.
        if stopped == StoppedWhile::Committing(committed.saturating_sub(1)) {
            clock.long();
        }
        let journal_len = u32::try_from(*committed).unwrap();
        sender.try_send(Control::Committed { journal_len, is_over: records.next != Next::Continue }).unwrap();
    };
    let (_keeper, end) = watch::channel(LEASE_END);
    let job = AssignedJob {
        stored_len: None,
        held_job: HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) },
        definition: Payload::from("{}"),
        input: Payload::from("{}"),
        interpreter: 1,
        journal: Vec::new(),
        finish_within: None,
        scheduled_at: None,
        is_earlier: false,
    };
    let lease = Lease::new(end, Arc::clone(&deps.clock));
    let mut running = std::pin::pin!(run(job, &deps, lease, control, &send));
    // All of its dependencies respond immediately.
    let mut ended = None;
    for _ in 0..100 {
        if let std::task::Poll::Ready(how) = futures_util::poll!(running.as_mut()) {
            ended = Some(how);
            break;
        }
        tokio::task::yield_now().await;
    }
    (effects.noted.lock().unwrap().clone(), ended)
}

#[tokio::test]
async fn resumed_execution_without_lease_hands_back() {
    let finished = (vec![true; CALLS], Some(EndKind::Finished));
    assert_eq!(begun(StoppedWhile::Never).await, finished, "a valid lease does not delay effects");
    let handed_back = |calls: usize| (vec![true; calls], Some(EndKind::HandedBack));
    for calls in 0..CALLS {
        assert_eq!(
            begun(StoppedWhile::Interpreting(calls)).await,
            handed_back(calls),
            "stopped while the interpreter runs"
        );
    }
    for calls in 1..CALLS {
        let was_stopped = begun(StoppedWhile::Committing(calls)).await;
        assert_eq!(was_stopped, handed_back(calls), "stopped before the commit is known");
    }
}

#[tokio::test]
async fn expired_effect_hands_the_job_back_without_an_abort() {
    assert_eq!(begun(StoppedWhile::Calling).await, (vec![true], Some(EndKind::HandedBack)));
}
