//! The jobs of a robot: running ones, and those with an incomplete assignment.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Digest, JobId, Timestamp};
use fleet_model::jobs::command::Records;
use fleet_model::jobs::record::StopCause;
use fleet_store::Payload;
use futures_util::FutureExt;
use ractor::ActorRef;
use tokio::sync::{mpsc, watch};
use tracing::Instrument;

use super::actor::RobotMessage;
use super::open_steps::OpenSteps;
use crate::decisions::session::{EndKind, HeldJob};
use crate::execution::runner::{AssignedJob, Control, ExecutionDeps};
use crate::execution::{Departure, UnacknowledgedBatch, runner};
use crate::ports::Lease;
use crate::robot_stream::Assignment;

/// Most queued control messages of an execution.
const CONTROL_DEPTH: usize = 16;

/// A running job.
#[derive(Debug)]
struct Running {
    held_job: HeldJob,
    /// Dropped to abort the job.
    control: Option<mpsc::Sender<Control>>,
    /// Records sent and not known to be committed.
    unacknowledged: UnacknowledgedBatch,
    open_steps: OpenSteps,
    lease: JobLease,
    /// Whether it has `onDisconnect: finish`.
    may_finish: bool,
    /// Whether the robot is disconnected and the job continues.
    is_disconnected: bool,
    /// Whether the execution was notified of that.
    is_notified: bool,
    /// The stop causes sent to the execution.
    stops_sent: Vec<StopCause>,
    /// The latest departure sent to the execution.
    departure_sent: Option<Departure>,
    /// Committed journal length and whether the job is over, not yet sent to the execution because it was busy.
    unsent_commit: Option<(u32, bool)>,
    /// Whether the job ever continued while disconnected, so that the own journal may contain records of it.
    was_disconnected: bool,
}

/// Renews the lease of one job. Dropping it ends the lease, because nothing would renew it.
#[derive(Debug)]
struct JobLease(watch::Sender<BootInstant>);

impl JobLease {
    /// Creates a lease that ends at `end`, and a receiver for its end.
    fn until(end: BootInstant) -> (Self, watch::Receiver<BootInstant>) {
        let (sender, receiver) = watch::channel(end);
        (Self(sender), receiver)
    }

    /// Moves the end of the lease, which comes closer when the last open step ends. Zero ends it immediately.
    fn renew(&self, end: BootInstant) {
        self.0.send_if_modified(|current| std::mem::replace(current, end) != end);
    }
}

impl Drop for JobLease {
    fn drop(&mut self) {
        self.0.send_replace(BootInstant::default());
    }
}

/// A job with an incomplete assignment.
#[derive(Debug)]
struct Incomplete {
    held_job: HeldJob,
    digest: Digest,
    definition: Option<Payload>,
    input: Payload,
    interpreter: u32,
    journal: Vec<Payload>,
    journal_len: u32,
    /// See [`AssignedJob::stored_len`].
    stored_len: Option<u32>,
    particulars: Particulars,
    requested_at: BootInstant,
}

/// What only some assignments say. [`AssignedJob`] explains the fields.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Particulars {
    pub(super) finish_within: Option<Duration>,
    pub(super) scheduled_at: Option<Timestamp>,
    pub(super) is_earlier: bool,
}

impl Particulars {
    pub(super) fn new(finish_within_ms: Option<u64>, scheduled_at: Option<Timestamp>) -> Self {
        Self { finish_within: finish_within_ms.map(Duration::from_millis), scheduled_at, is_earlier: false }
    }
}

/// The jobs of a robot.
#[derive(Debug, Default)]
pub(super) struct Jobs {
    running: BTreeMap<JobId, Running>,
    incomplete: BTreeMap<JobId, Incomplete>,
    /// The leases of detached processes and subscriptions whose jobs have left. They end with the session.
    left_behind: Vec<JobLease>,
}

impl Jobs {
    /// The number of jobs.
    pub(super) fn len(&self) -> usize {
        self.running.len() + self.incomplete.len()
    }

    /// Whether `held_job` is running.
    pub(super) fn has(&self, held_job: HeldJob) -> bool {
        self.running.get(&held_job.job).is_some_and(|running| running.held_job == held_job)
    }

    /// Adds an assignment. The job starts when the assignment is complete.
    pub(super) fn add_assignment(
        &mut self,
        assignment: Assignment,
        particulars: Particulars,
        definition: Option<Payload>,
        now: BootInstant,
    ) {
        let Assignment { held_job, definition: digest, input, interpreter, journal, journal_len, .. } = assignment;
        if self.running.contains_key(&held_job.job) {
            return;
        }
        let incomplete = Incomplete {
            held_job,
            digest,
            definition,
            input,
            interpreter,
            journal,
            journal_len,
            stored_len: None,
            particulars,
            requested_at: now,
        };
        self.incomplete.insert(held_job.job, incomplete);
    }

    /// Adds more of a journal. Records that do not continue it are ignored.
    pub(super) fn add_journal(&mut self, held_job: HeldJob, first: u32, records: Vec<Payload>) {
        if let Some(incomplete) = self.incomplete.get_mut(&held_job.job)
            && incomplete.held_job == held_job
            && incomplete.journal.len() == first as usize
        {
            incomplete.journal.extend(records);
        }
    }

    /// The journal of `held_job` will not be sent.
    pub(super) fn set_journal_stored(&mut self, held_job: HeldJob) {
        if let Some(incomplete) = self.incomplete.get_mut(&held_job.job).filter(|found| found.held_job == held_job) {
            incomplete.stored_len = Some(incomplete.journal_len);
        }
    }

    /// The definition with `digest` was received.
    pub(super) fn add_definition(&mut self, digest: Digest, text: &Payload) {
        for incomplete in self.incomplete.values_mut().filter(|incomplete| incomplete.digest == digest) {
            incomplete.definition = Some(text.clone());
        }
    }

    /// Removes and returns the job if its assignment is complete.
    pub(super) fn complete(&mut self, job: JobId) -> Option<AssignedJob> {
        let incomplete = self.incomplete.get(&job)?;
        let has_journal =
            incomplete.stored_len.is_some() || incomplete.journal.len() >= incomplete.journal_len as usize;
        let is_complete = incomplete.definition.is_some() && has_journal;
        let incomplete = is_complete.then(|| self.incomplete.remove(&job))??;
        let Incomplete {
            held_job,
            definition,
            input,
            interpreter,
            journal,
            stored_len,
            particulars: Particulars { finish_within, scheduled_at, is_earlier },
            ..
        } = incomplete;
        Some(AssignedJob {
            held_job,
            definition: definition?,
            input,
            interpreter,
            journal,
            stored_len,
            finish_within,
            scheduled_at,
            is_earlier,
        })
    }

    /// Jobs whose assignment was incomplete for so long that it must be requested again.
    pub(super) fn overdue(&mut self, now: BootInstant, after: Duration) -> Vec<HeldJob> {
        let mut overdue = Vec::new();
        for incomplete in self.incomplete.values_mut() {
            if now.saturating_since(incomplete.requested_at) >= after {
                incomplete.requested_at = now;
                overdue.push(incomplete.held_job);
            }
        }
        overdue
    }

    /// Starts the execution of `job`.
    pub(super) fn start(
        &mut self,
        robot: &ActorRef<RobotMessage>,
        job: AssignedJob,
        deps: &Arc<ExecutionDeps>,
        acts_until: BootInstant,
    ) {
        let held_job = job.held_job;
        let (job_lease, lease_end) = JobLease::until(acts_until);
        let lease = Lease::new(lease_end, Arc::clone(&deps.clock));

        let (sender, control) = mpsc::channel(CONTROL_DEPTH);
        let running = Running {
            held_job,
            control: Some(sender),
            unacknowledged: UnacknowledgedBatch::default(),
            open_steps: OpenSteps::default(),
            lease: job_lease,
            may_finish: job.finish_within.is_some(),
            departure_sent: None,
            is_disconnected: false,
            is_notified: true,
            stops_sent: Vec::new(),
            unsent_commit: None,
            was_disconnected: false,
        };
        self.running.insert(held_job.job, running);

        // The fence identifies this assignment of the job; the workflow is recorded once it is known.
        let workflow = tracing::field::Empty;
        let span = tracing::info_span!("job", job = %held_job.job, fence = %held_job.fence, workflow);

        let deps = Arc::clone(deps);
        let robot = robot.clone();
        let run = async move {
            tracing::debug!("job started");
            let send = |records| send_to_robot(&robot, RobotMessage::Records(records));
            let execution = runner::run(job, &deps, lease, control, &send);
            // After a panic, the job goes back to the leader.
            let how = std::panic::AssertUnwindSafe(execution).catch_unwind().await.unwrap_or(EndKind::HandedBack);
            tracing::debug!(?how, "job left its robot");

            match how {
                EndKind::Finished => deps.effects.end_tools(held_job.job).await,
                _ => deps.effects.end_job(held_job.job).await,
            }
            send_to_robot(&robot, RobotMessage::Ended { held_job, how });
        };

        // Boxed, because spawning copies the large future several times.
        tokio::spawn(Box::pin(run).instrument(span));
    }

    /// Stores sent records until they are committed. `false` if the job is not running.
    pub(super) fn set_unacknowledged(&mut self, records: &Records) -> bool {
        let Some(running) = self.running.get_mut(&records.job) else { return false };
        if running.held_job.fence != records.fence {
            return false;
        }
        running.unacknowledged.set(records);
        running.open_steps.sending(records);
        true
    }

    /// Whether `held_job` has open steps.
    pub(super) fn has_open_steps(&self, held_job: HeldJob) -> bool {
        let running = self.running.get(&held_job.job).filter(|running| running.held_job == held_job);
        running.is_some_and(|running| !running.open_steps.is_empty())
    }

    /// Sets whether `held_job` continues while disconnected. `false` if it is not running.
    pub(super) fn set_disconnected(&mut self, held_job: HeldJob, is_disconnected: bool) -> bool {
        let Some(running) = self.running.get_mut(&held_job.job).filter(|running| running.held_job == held_job) else {
            return false;
        };
        running.is_notified = running.is_disconnected == is_disconnected && running.is_notified;
        running.is_disconnected = is_disconnected;
        running.was_disconnected |= is_disconnected;
        notify_connection(running);
        true
    }

    /// Repeats notifications about commits and the connection to executions that were busy.
    pub(super) fn repeat_notifications(&mut self) {
        for running in self.running.values_mut() {
            notify_commit(running);
            notify_connection(running);
        }
    }

    /// Renews the leases of the jobs, and those that they have left behind until `session_end`.
    pub(super) fn renew_leases(&mut self, session_end: BootInstant, acts_until: impl Fn(HeldJob) -> BootInstant) {
        for running in self.running.values() {
            running.lease.renew(acts_until(running.held_job));
        }

        self.left_behind.retain(|lease| !lease.0.is_closed() && session_end != BootInstant::default());
        for lease in &self.left_behind {
            lease.renew(session_end);
        }
    }

    /// The unacknowledged records of `held_job`.
    pub(super) fn unacknowledged_of(&self, held_job: HeldJob) -> Option<Records> {
        let running = self.running.get(&held_job.job).filter(|running| running.held_job == held_job)?;
        running.unacknowledged.batch().cloned()
    }

    /// The unacknowledged records of all jobs.
    pub(super) fn unacknowledged(&self) -> Vec<Records> {
        self.running.values().filter_map(|running| running.unacknowledged.batch().cloned()).collect()
    }

    /// Notes that records of `held_job` were committed. Call it before [`Self::committed`], which lets further steps start.
    pub(super) fn acknowledged(&mut self, held_job: HeldJob, journal_len: u32, is_over: bool) {
        if let Some(running) = self.running.get_mut(&held_job.job).filter(|running| running.held_job == held_job) {
            running.unacknowledged.acknowledged(journal_len, is_over);
            if running.unacknowledged.batch().is_none() && !is_over {
                running.open_steps.committed();
            }
        }
    }

    /// Tells the execution of `held_job` that records were committed.
    pub(super) fn committed(&mut self, held_job: HeldJob, journal_len: u32, is_over: bool) {
        if let Some(running) = self.running.get_mut(&held_job.job).filter(|running| running.held_job == held_job) {
            let (len, over) = running.unsent_commit.unwrap_or_default();
            running.unsent_commit = Some((len.max(journal_len), over || is_over));
            notify_commit(running);
        }
    }

    /// Stops the execution of `held_job`. `false` if it is not running.
    pub(super) fn stop(&mut self, held_job: HeldJob, cause: StopCause) -> bool {
        let Some(running) = self.running.get_mut(&held_job.job).filter(|running| running.held_job == held_job) else {
            return false;
        };
        notify_stop(running, cause);
        true
    }

    /// Asks all executions to leave this robot. Repeat it, because a busy one misses it.
    pub(super) fn ask_to_leave(&mut self, departure: Departure) {
        for running in self.running.values_mut() {
            if running.departure_sent < Some(departure) && notify(running, Control::Leave(departure)) {
                running.departure_sent = Some(departure);
            }
        }
    }

    /// Aborts `held_job`. `true` if it is not running, so that no end will be reported.
    pub(super) fn abort(&mut self, held_job: HeldJob) -> bool {
        match self.running.get_mut(&held_job.job).filter(|running| running.held_job == held_job) {
            Some(running) => {
                running.control = None;
                false
            }
            None => {
                self.remove_incomplete(held_job);
                true
            }
        }
    }

    /// Removes an incomplete assignment. `true` if there was one.
    pub(super) fn remove_incomplete(&mut self, held_job: HeldJob) -> bool {
        let is_there = self.incomplete.get(&held_job.job).is_some_and(|incomplete| incomplete.held_job == held_job);
        is_there && self.incomplete.remove(&held_job.job).is_some()
    }

    /// Removes all incomplete assignments.
    pub(super) fn remove_all_incomplete(&mut self) -> Vec<HeldJob> {
        std::mem::take(&mut self.incomplete).into_values().map(|incomplete| incomplete.held_job).collect()
    }

    /// The execution of `held_job` has ended. Returns whether the own journal may contain records of it.
    pub(super) fn ended(&mut self, held_job: HeldJob) -> bool {
        let is_there = self.running.get(&held_job.job).is_some_and(|running| running.held_job == held_job);
        let Some(ended) = is_there.then(|| self.running.remove(&held_job.job)).flatten() else { return false };

        if !ended.may_finish && !ended.is_disconnected && ended.control.is_some() {
            self.left_behind.push(ended.lease);
        }
        ended.was_disconnected
    }
}

fn notify_connection(running: &mut Running) {
    if !running.is_notified
        && let Some(sender) = &running.control
    {
        let control = if running.is_disconnected { Control::Disconnected } else { Control::Reconnected };
        running.is_notified = sender.try_send(control).is_ok();
    }
}

/// A commit is reported only once, so it is stored until the execution can receive it.
fn notify_commit(running: &mut Running) {
    if let Some((journal_len, is_over)) = running.unsent_commit
        && notify(running, Control::Committed { journal_len, is_over })
    {
        running.unsent_commit = None;
    }
}

/// The leader repeats a stop until the job has left, so a lost one needs no storage. Each cause is sent only once.
fn notify_stop(running: &mut Running, cause: StopCause) {
    if is_news(cause, &running.stops_sent) && notify(running, Control::Stop(cause)) {
        running.stops_sent.push(cause);
    }
}

/// Whether `cause` asks for more than those that were `sent`. A job that cleans up goes on, so a drain must still reach it.
fn is_news(cause: StopCause, sent: &[StopCause]) -> bool {
    sent.iter().all(|earlier| *earlier < cause || (*earlier, cause) == (StopCause::CleanUp, StopCause::Drain))
}

/// Returns whether the message was queued.
fn notify(running: &Running, control: Control) -> bool {
    let is_notified = running.control.as_ref().is_some_and(|sender| sender.try_send(control).is_ok());
    if !is_notified {
        tracing::debug!(job = %running.held_job.job, "an execution is busy or has ended");
    }
    is_notified
}

fn send_to_robot(robot: &ActorRef<RobotMessage>, message: RobotMessage) {
    if robot.cast(message).is_err() {
        tracing::debug!("the robot has stopped");
    }
}

#[cfg(test)]
mod tests {
    use fleet_core::Fence;

    use super::*;

    #[test]
    fn drain_reaches_a_cleanup_once() {
        let sent = [StopCause::CleanUp, StopCause::Drain];
        assert_eq!(sent.map(|cause| is_news(cause, &sent[..1])), [false, true]);
        assert_eq!(sent.map(|cause| is_news(cause, &sent)), [false, false]);
    }

    #[test]
    fn busy_execution_gets_each_stop_and_commit_once() {
        let held_job = HeldJob { job: JobId::from_bytes([1; 16]), fence: Fence::mint(1, 1, 1) };
        let (sender, mut control) = mpsc::channel(CONTROL_DEPTH);
        let running = Running {
            held_job,
            control: Some(sender.clone()),
            unacknowledged: UnacknowledgedBatch::default(),
            open_steps: OpenSteps::default(),
            lease: JobLease::until(BootInstant::NEVER).0,
            may_finish: false,
            departure_sent: None,
            is_disconnected: false,
            is_notified: true,
            stops_sent: Vec::new(),
            unsent_commit: None,
            was_disconnected: false,
        };
        let mut jobs = Jobs { running: BTreeMap::from([(held_job.job, running)]), ..Jobs::default() };
        for cause in [StopCause::Pause, StopCause::Cancel, StopCause::Pause, StopCause::Cancel] {
            assert!(jobs.stop(held_job, cause));
        }
        assert_eq!(control.len(), 2, "a repeated stop is not queued");
        while sender.try_send(Control::Reconnected).is_ok() {}
        jobs.committed(held_job, 3, true);
        jobs.repeat_notifications();
        let mut heard = Vec::new();
        while let Ok(told) = control.try_recv() {
            heard.push(told);
        }
        assert_eq!(heard[..2], [Control::Stop(StopCause::Pause), Control::Stop(StopCause::Cancel)]);
        assert!(!heard.iter().any(|told| matches!(told, Control::Committed { .. })));
        jobs.repeat_notifications();
        assert_eq!(control.try_recv(), Ok(Control::Committed { journal_len: 3, is_over: true }));
        jobs.repeat_notifications();
        assert!(control.try_recv().is_err(), "the commit is sent once");
    }
}
