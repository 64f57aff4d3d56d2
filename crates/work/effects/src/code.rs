//! `call: code`: the processes that run the turns and steps of jobs.
//!
//! A job has one process that takes its calls. Any call can start it, because each has the job's whole past. A process whose job has
//! completed or has parked waits for another one with the same code, because a start takes longer than many steps. While it
//! waits, it runs nothing of any job, so it needs no lease.
//!
//! Invariant: when a call is reported as stopped, its process is gone. A function cannot be stopped in any other way. Only
//! a timeout beside other steps is reported earlier: the kill waits for those, or they would run again.

mod reading;
mod session;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use fleet_core::JobId;
use fleet_effect_api::{EffectContext, EffectReport, Grace, Interruption};
use fleet_workflow::machine::effect::code::CodeRequest;
use fleet_workflow::machine::event::Outcome;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Semaphore;

pub use self::reading::CodeDefinitions;
pub(crate) use self::reading::read_definitions;
use self::session::{Answer, Call, Reason, Session, lost};
use crate::capacity::IdleCode;
use crate::effects::while_allowed;
use crate::process::Processes;
use crate::secrets::Mask;

/// The processes of all jobs with code.
#[derive(Debug)]
pub(crate) struct Code {
    processes: Arc<Processes>,
    /// One permit for each core. Many starts at once would delay the renewal of the robot's lease.
    starts: Arc<Semaphore>,
    idle_max: IdleCode,
    sessions: Mutex<Sessions>,
}

#[derive(Debug, Default)]
struct Sessions {
    of_jobs: BTreeMap<JobId, Arc<Session>>,
    /// The one that has waited longest comes first.
    idle: Vec<Arc<Session>>,
}

impl Sessions {
    /// Lets `process` wait for a job, and ends the processes that have waited longest if there is no room for all.
    fn add_idle(&mut self, process: Arc<Session>, most: IdleCode) {
        self.forget_ended();
        self.idle.push(process);
        let kept = most.room_for(self.idle.iter().rev().map(|idle| idle.memory_bytes()));
        self.idle.drain(..self.idle.len() - kept);
    }

    fn forget_ended(&mut self) {
        self.idle.retain(|idle| !idle.has_ended());
    }
}

impl Code {
    /// No processes yet.
    pub(crate) fn new(processes: Arc<Processes>, idle_max: IdleCode) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self { processes, starts: Arc::new(Semaphore::new(cores)), idle_max, sessions: Mutex::default() }
    }

    /// Runs a turn or a step. `mask` removes secrets from its output, and from later output of the process.
    pub(crate) async fn call(&self, context: EffectContext, request: &CodeRequest, mask: &Mask) -> EffectReport {
        loop {
            let session = self.session_for(&context, request);
            let mut pending =
                session.call(Call { context: context.clone(), request: request.clone(), mask: mask.clone() });
            // The session ends a grace period itself, because a kill must wait for the other steps.
            let bounds = EffectContext { grace: Grace::NEVER, ..context.clone() };
            let answer = match while_allowed(bounds, context.deadline, pending.answer()).await {
                Ok(answer) => answer,
                Err(stop) => return EffectReport { outcome: stop.report().outcome, ..pending.stop().await },
            };
            drop(pending);
            match (answer, session.reason()) {
                (Some(Answer::Report(report)), _) => return report,
                (Some(Answer::Completed(report)), _) => {
                    self.complete(context.job, session);
                    return report;
                }
                (_, Some(Reason::JobLeft)) => return EffectReport::interrupted(Interruption::Cancelled),
                (Some(Answer::Killed(report)), _) if request.once => {
                    let error = lost("its process was killed, because another step was cancelled or has blocked it");
                    return EffectReport { outcome: Ok(Outcome::Err(error)), ..report };
                }
                (None, None) if session.is_retiring() => {}
                // The call has not begun, or may be repeated as after the loss of a robot.
                (Some(Answer::Killed(_)) | None, _) => session.ended().await,
            }
        }
    }

    /// The job's process, an idle one that fits, or a new one.
    fn session_for(&self, context: &EffectContext, request: &CodeRequest) -> Arc<Session> {
        let mut sessions = self.sessions();
        let own = sessions.of_jobs.remove(&context.job);
        let session = own.filter(|own| !own.has_ended() && !own.is_retiring()).unwrap_or_else(|| {
            sessions.forget_ended();
            match sessions.idle.iter().rposition(|idle| idle.fits(context, request)) {
                Some(position) => sessions.idle.remove(position),
                None => Arc::new(Session::start(self, context, request)),
            }
        });
        sessions.of_jobs.insert(context.job, Arc::clone(&session));
        session
    }

    /// Lets other jobs use the process of `job`, which has completed, unless that job still has calls in it.
    fn complete(&self, job: JobId, session: Arc<Session>) {
        let mut sessions = self.sessions();
        let Entry::Occupied(own) = sessions.of_jobs.entry(job) else { return };
        let is_same = Arc::ptr_eq(own.get(), &session);
        drop(session);

        if is_same && !has_calls(own.get()) {
            let process = own.remove();
            sessions.add_idle(process, self.idle_max);
        }
    }

    /// Completes when no code of `job` runs any more. Its process is killed, unless it only waited and can take another job.
    pub(crate) async fn leave(&self, job: JobId) {
        let Some(process) = self.sessions().of_jobs.remove(&job) else { return };
        let is_free = !has_calls(&process) && process.release().await;

        if is_free && self.idle_max.has_room_after_parking(process.memory_bytes()) {
            return self.sessions().add_idle(process, self.idle_max);
        }
        end(vec![process]).await;
    }

    /// Ends all processes, and waits until they have exited. Those that run no function get the time for their exit hooks.
    pub(crate) async fn end_all(&self) {
        let Sessions { of_jobs, idle } = std::mem::take(&mut *self.sessions());
        end(of_jobs.into_values().chain(idle).collect()).await;
    }

    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock()
    }
}

/// Whether a call holds `process`, besides its entry in [`Sessions`].
fn has_calls(process: &Arc<Session>) -> bool {
    Arc::strong_count(process) > 1
}

/// Ends `processes`, and waits until they have exited.
async fn end(processes: Vec<Arc<Session>>) {
    processes.iter().for_each(|process| process.stop(Reason::JobLeft));
    for process in processes {
        process.ended().await;
    }
}
