//! `call: code`: the processes that run the turns and steps of jobs.
//!
//! A job has one process that takes its calls. Any call can start it, because each has the job's whole past. A process whose job has
//! completed or has parked waits for another one with the same code, because a start takes longer than many steps.
//!
//! Invariant: when a call is reported as stopped, its process is gone. A function cannot be stopped in any other way. Only
//! a timeout beside other steps is reported earlier: the kill waits for those, or they would run again.

mod reading;
mod session;

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use fleet_core::JobId;
use fleet_effect_api::{EffectContext, EffectReport, Grace, Interruption, Lease};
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
    of_jobs: BTreeMap<JobId, Leased>,
    /// The one that has waited longest comes first.
    idle: Vec<Leased>,
    /// Whether the node stops, so that each process ends with its job.
    is_closing: bool,
}

/// A process, and the lease of its last call, with which it ends.
#[derive(Debug)]
struct Leased {
    session: Arc<Session>,
    lease: Lease,
}

impl Leased {
    fn has_calls(&self) -> bool {
        Arc::strong_count(&self.session) > 1
    }
}

impl Sessions {
    /// Lets `process` wait for a job, and kills the processes that have waited longest if there is no room for all.
    fn add_idle(&mut self, process: Leased, most: IdleCode) {
        self.forget_ended();
        self.idle.push(process);
        let kept = most.room_for(self.idle.iter().rev().map(|idle| idle.session.memory_bytes()));
        self.idle.drain(..self.idle.len() - kept);
    }

    fn forget_ended(&mut self) {
        self.idle.retain(|idle| !idle.session.has_ended() && idle.lease.is_live());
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
        let own = sessions.of_jobs.remove(&context.job).map(|own| own.session);
        let session = own.filter(|own| !own.has_ended() && !own.is_retiring()).unwrap_or_else(|| {
            sessions.forget_ended();
            match sessions.idle.iter().rposition(|idle| idle.session.fits(context, request)) {
                Some(position) => sessions.idle.remove(position).session,
                None => Arc::new(Session::start(self, context, request)),
            }
        });
        sessions.of_jobs.insert(context.job, Leased { session: Arc::clone(&session), lease: context.lease.clone() });
        session
    }

    /// Lets other jobs use the process of `job`, which has completed, unless that job still has calls in it.
    fn complete(&self, job: JobId, session: Arc<Session>) {
        let mut sessions = self.sessions();
        let is_closing = sessions.is_closing;
        let Entry::Occupied(own) = sessions.of_jobs.entry(job) else { return };
        let is_same = Arc::ptr_eq(&own.get().session, &session);
        drop(session);

        if is_same && !is_closing && !own.get().has_calls() {
            let process = own.remove();
            sessions.add_idle(process, self.idle_max);
        }
    }

    /// Completes when no code of `job` runs any more. Its process is killed, unless it only waited and can take another job.
    pub(crate) async fn leave(&self, job: JobId) {
        let Some(process) = self.sessions().of_jobs.remove(&job) else { return };
        let is_free = !process.has_calls() && process.session.release().await;

        if is_free && self.idle_max.has_room_after_parking(process.session.memory_bytes()) {
            let mut sessions = self.sessions();
            if !sessions.is_closing {
                return sessions.add_idle(process, self.idle_max);
            }
        }
        end(vec![process]).await;
    }

    /// Ends the idle processes, and keeps no further one. Without their lease, they would be killed before their exit hooks.
    pub(crate) async fn close(&self) {
        let idle = {
            let mut sessions = self.sessions();
            sessions.is_closing = true;
            std::mem::take(&mut sessions.idle)
        };
        end(idle).await;
    }

    /// Kills all processes, and waits until they have exited.
    pub(crate) async fn end_all(&self) {
        let Sessions { of_jobs, idle, .. } = std::mem::take(&mut *self.sessions());
        end(of_jobs.into_values().chain(idle).collect()).await;
    }

    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock()
    }
}

/// Ends `processes`, and waits until they have exited.
async fn end(processes: Vec<Leased>) {
    processes.iter().for_each(|process| process.session.stop(Reason::JobLeft));
    for process in processes {
        process.session.ended().await;
    }
}
