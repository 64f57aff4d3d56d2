//! Tests that a job which may continue while disconnected starts only after its robot holds its specification.

use std::sync::atomic::AtomicUsize;

use fleet_core::ErrorKind;
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::record::{CommandId, JobSpec};
use fleet_replication::AppliedEntry;
use fleet_store::StateReader;
use tokio::sync::broadcast;

use super::*;
use crate::ports::{Group, LeaderStatus};
use crate::test_spec::job_spec;

/// A site that gives out a specification only after some failures. These alternate: no leader replies, or the copy is behind.
struct SlowGroup {
    failures: AtomicUsize,
    spec: Arc<JobSpec>,
    /// For each effect, whether the specification was held at its start.
    held: Mutex<Vec<bool>>,
}

impl Group for SlowGroup {
    fn hold_spec(&self, _: JobId) -> BoxFuture<'_, Result<Option<Arc<JobSpec>>, fleet_core::Error>> {
        let reply = match self.failures.try_update(Ordering::SeqCst, Ordering::SeqCst, |left| left.checked_sub(1)) {
            Ok(left) if left % 2 == 0 => Err(fleet_core::Error::new(ErrorKind::Unavailable, "no leader has replied")),
            Ok(_) => Ok(None),
            Err(_) => Ok(Some(Arc::clone(&self.spec))),
        };
        Box::pin(async { reply })
    }

    fn leader_status(&self) -> watch::Receiver<LeaderStatus> {
        watch::channel(LeaderStatus::default()).1
    }

    fn propose_as(&self, _: CommandId, _: Action) -> BoxFuture<'static, Result<Outcome, fleet_core::Error>> {
        Box::pin(std::future::pending())
    }

    fn confirm_leadership(&self) -> BoxFuture<'static, Result<(), fleet_core::Error>> {
        Box::pin(std::future::pending())
    }

    fn takeover_time(&self) -> BoxFuture<'static, Result<BootInstant, fleet_core::Error>> {
        Box::pin(std::future::pending())
    }

    fn applied(&self) -> broadcast::Receiver<Arc<AppliedEntry>> {
        broadcast::channel(1).1
    }

    fn reader(&self) -> Result<StateReader, fleet_core::Error> {
        Err(fleet_core::Error::new(ErrorKind::Unavailable, "this site has no state"))
    }

    fn put_content(&self, bytes: Payload) -> BoxFuture<'static, Result<Content, fleet_core::Error>> {
        Box::pin(async { Ok(Content::Inline(bytes)) })
    }

    fn read_content(&self, _: Content) -> BoxFuture<'static, Result<Payload, fleet_core::Error>> {
        Box::pin(std::future::pending())
    }
}

impl Effects for SlowGroup {
    fn run(&self, effect: WorkflowEffect, context: EffectContext) -> BoxFuture<'static, EffectReport> {
        self.held.lock().unwrap().push(Arc::strong_count(&self.spec) > 1);
        ImmediateEffects.run(effect, context)
    }

    fn end_job(&self, job: JobId) -> BoxFuture<'static, ()> {
        ImmediateEffects.end_job(job)
    }
}

/// Runs a job with one effect, and sends it `message` at once. Returns its end and [`SlowGroup::held`].
async fn run_after(failures: usize, message: Option<Control>) -> (EndKind, Vec<bool>) {
    let group = Arc::new(SlowGroup { failures: failures.into(), spec: Arc::new(job_spec()), held: Mutex::default() });
    let deps = ExecutionDeps {
        effects: group.clone(),
        site_events: SiteEvents { group: Some(group.clone()), ..SiteEvents::default() },
        interpreter_pool: InterpreterPool::start(0, Duration::MAX).expect("the setup works"),
        ..execution_deps(None)
    };
    let job = AssignedJob {
        held_job: HeldJob { job: JobId::generate(), fence: Fence::mint(1, 5, 0) },
        definition: Payload::from("quick"),
        input: Payload::from("{}"),
        interpreter: INTERPRETER_VERSION,
        journal: Vec::new(),
        stored_len: None,
        finish_within: Some(Duration::from_secs(60)),
        scheduled_at: None,
        is_earlier: false,
    };

    let (sender, control) = mpsc::channel(16);
    if let Some(message) = message {
        sender.try_send(message).unwrap();
    }
    let send = |records: Box<Records>| {
        let journal_len = records.from + u32::try_from(records.records.len()).unwrap();
        sender.try_send(Control::Committed { journal_len, is_over: records.next != Next::Continue }).unwrap();
    };

    let (_lease, end) = watch::channel(BootInstant(Duration::MAX));
    let how = run(job, &deps, Lease::new(end, Arc::clone(&deps.clock)), control, &send).await;
    let held = group.held.lock().unwrap().clone();
    (how, held)
}

#[tokio::test(start_paused = true)]
async fn specification_is_held_at_the_first_effect() {
    assert_eq!(run_after(4, None).await, (EndKind::Finished, vec![true]));
}

#[tokio::test(start_paused = true)]
async fn job_without_its_specification_is_handed_back_unstarted() {
    assert_eq!(run_after(usize::MAX, None).await, (EndKind::HandedBack, Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn stop_or_disconnect_ends_the_wait() {
    let cases = [
        (Control::Abort, EndKind::Stopped),
        (Control::Stop(StopCause::Cancel), EndKind::Stopped),
        (Control::Disconnected, EndKind::HandedBack),
    ];
    for (message, how) in cases {
        assert_eq!(run_after(4, Some(message)).await, (how, Vec::new()), "{message:?}");
    }
}
