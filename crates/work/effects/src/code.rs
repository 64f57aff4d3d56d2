//! `call: code`: the processes that run the turns and steps of jobs.
//!
//! A job has one process that takes its calls. Any call can start it, because each has the job's whole past. A process that has completed
//! its job waits for another one with the same code, because a start takes longer than many steps.
//!
//! Invariant: when a call is reported as stopped, its process is gone. A function cannot be stopped in any other way. Only
//! a timeout beside other steps is reported earlier: the kill waits for those, or they would run again.

mod reading;
mod session;

use std::collections::BTreeMap;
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
use crate::effects::while_allowed;
use crate::process::Processes;
use crate::secrets::Mask;

/// Most processes that wait for a job.
const IDLE_MAX: usize = 32;

/// The processes of all jobs with code.
#[derive(Debug)]
pub(crate) struct Code {
    processes: Arc<Processes>,
    /// One permit for each core. Many starts at once would delay the renewal of the robot's lease.
    starts: Arc<Semaphore>,
    sessions: Mutex<Sessions>,
}

#[derive(Debug, Default)]
struct Sessions {
    of_jobs: BTreeMap<JobId, Arc<Session>>,
    /// The one that has waited longest comes first. Each ends with the lease of its last job.
    idle: Vec<(Arc<Session>, Lease)>,
}

impl Code {
    /// No processes yet.
    pub(crate) fn new(processes: Arc<Processes>) -> Self {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        Self { processes, starts: Arc::new(Semaphore::new(cores)), sessions: Mutex::default() }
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
                    self.release(&context, session);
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
        if let Some(session) =
            sessions.of_jobs.get(&context.job).filter(|session| !session.has_ended() && !session.is_retiring())
        {
            return Arc::clone(session);
        }
        sessions.idle.retain(|(session, lease)| !session.has_ended() && lease.is_live());
        let session = match sessions.idle.iter().rposition(|(session, _)| session.fits(context, request)) {
            Some(position) => sessions.idle.remove(position).0,
            None => Arc::new(Session::start(self, context, request)),
        };
        sessions.of_jobs.insert(context.job, Arc::clone(&session));
        session
    }

    /// Lets other jobs use `session`, unless the job of `context` still has calls in it.
    fn release(&self, context: &EffectContext, session: Arc<Session>) {
        let job = context.job;
        let mut sessions = self.sessions();
        if sessions.of_jobs.get(&job).is_some_and(|own| Arc::ptr_eq(own, &session)) && Arc::strong_count(&session) == 2
        {
            sessions.of_jobs.remove(&job);
            sessions.idle.push((session, context.lease.clone()));
            let excess = sessions.idle.len().saturating_sub(IDLE_MAX);
            sessions.idle.drain(..excess);
        }
    }

    /// Kills the process of `job`, or all processes, and waits until they have exited.
    pub(crate) async fn end(&self, job: Option<JobId>) {
        let ending: Vec<Arc<Session>> = match job {
            Some(job) => self.sessions().of_jobs.remove(&job).into_iter().collect(),
            None => {
                let Sessions { of_jobs, idle } = std::mem::take(&mut *self.sessions());
                of_jobs.into_values().chain(idle.into_iter().map(|(session, _)| session)).collect()
            }
        };
        ending.iter().for_each(|session| session.stop(Reason::JobLeft));
        for session in ending {
            session.ended().await;
        }
    }

    fn sessions(&self) -> MutexGuard<'_, Sessions> {
        self.sessions.lock()
    }
}
