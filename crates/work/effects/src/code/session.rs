//! The handle of a process with code, and the calls that it takes.

mod detached;
mod driver;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use fleet_core::Digest;
use fleet_effect_api::{EffectContext, EffectReport, Interruption, WorkflowAuthor};
use fleet_workflow::machine::effect::code::CodeRequest;
use fleet_workflow::machine::event::ErrorObject;
use tokio::sync::{Notify, mpsc, oneshot, watch};

pub(super) use self::driver::unexpected;
use super::Code;
use crate::secrets::Mask;

/// How long a process may take to forget a job. It needs longer only if something blocks it.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

/// A turn or a step.
pub(super) struct Call {
    pub(super) context: EffectContext,
    pub(super) request: CodeRequest,
    pub(super) mask: Mask,
}

enum Order {
    Call(Box<Call>, oneshot::Sender<Answer>),
    /// The job has left the robot. The response says whether the process can take another one.
    Release(oneshot::Sender<bool>),
}

/// What the handle and the task of a process both use.
#[derive(Debug, Default)]
struct Shared {
    /// Whether the process only finishes its running steps.
    is_retiring: AtomicBool,
    /// Tells the task that the grace period of a step has begun.
    interrupted: Notify,
    /// The memory that the process had when it last became idle.
    memory_bytes: AtomicU64,
}

/// How a call has ended.
pub(super) enum Answer {
    /// With this report.
    Report(EffectReport),
    /// The workflow function has returned, and the process can take another job.
    Completed(EffectReport),
    /// The process was killed on request. The report has only the output.
    Killed(EffectReport),
}

/// Why a process is killed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// One of its calls must stop.
    CallStopped,
    /// Its job has ended or left the robot.
    JobLeft,
}

/// Dropping it kills the process.
#[derive(Debug)]
pub(super) struct Session {
    /// Closed when the process has exited.
    orders: mpsc::Sender<Order>,
    reason: watch::Sender<Option<Reason>>,
    shared: Arc<Shared>,
    program: Digest,
    /// The namespace of its sandbox, and the author that decides about its folders.
    rights: Option<(String, WorkflowAuthor)>,
}

impl Session {
    /// A session for the code of `request`. Its first call starts the process.
    pub(super) fn start(code: &Code, context: &EffectContext, request: &CodeRequest) -> Self {
        let (orders, receiver) = mpsc::channel(1);
        let (reason, stopped) = watch::channel(None);
        let shared = Arc::<Shared>::default();
        let (processes, starts) = (Arc::clone(&code.processes), Arc::clone(&code.starts));
        tokio::spawn(driver::run(processes, starts, receiver, stopped, Arc::clone(&shared)));
        Self { orders, reason, shared, program: request.past.program.digest, rights: rights_of(context) }
    }

    /// Whether the process has the code of `request`, and the rights of its job.
    pub(super) fn fits(&self, context: &EffectContext, request: &CodeRequest) -> bool {
        self.program == request.past.program.digest && self.rights == rights_of(context)
    }

    pub(super) fn call(&self, call: Call) -> Pending<'_> {
        let (reply, answer) = oneshot::channel();
        Pending { session: self, unsent: Some((Box::new(call), reply)), answer, is_sent: false }
    }

    /// Makes the process forget its job, which has no open call. Returns whether it can take another job.
    pub(super) async fn release(&self) -> bool {
        let (reply, is_free) = oneshot::channel();
        let exchange = async { self.orders.send(Order::Release(reply)).await.is_ok() && is_free.await == Ok(true) };
        tokio::time::timeout(RELEASE_TIMEOUT, exchange).await == Ok(true)
    }

    /// The memory of the process, if it is idle.
    pub(super) fn memory_bytes(&self) -> u64 {
        self.shared.memory_bytes.load(Ordering::Acquire)
    }

    /// Kills the process.
    pub(super) fn stop(&self, reason: Reason) {
        self.reason.send_modify(|known| *known = Some(reason).max(*known));
    }

    /// Why the process was killed, if it was.
    pub(super) fn reason(&self) -> Option<Reason> {
        *self.reason.borrow()
    }

    /// Whether a step has timed out or was stopped in the process. It takes no further call, and ends with its other steps.
    pub(super) fn is_retiring(&self) -> bool {
        self.shared.is_retiring.load(Ordering::Acquire)
    }

    pub(super) fn has_ended(&self) -> bool {
        self.orders.is_closed()
    }

    /// Completes when the process has exited.
    pub(super) async fn ended(&self) {
        self.orders.closed().await;
    }
}

fn rights_of(context: &EffectContext) -> Option<(String, WorkflowAuthor)> {
    context.workplace.as_ref().map(|workplace| (workplace.namespace.clone(), workplace.author))
}

/// A call without an answer. Dropping it after it was sent kills the process.
pub(super) struct Pending<'a> {
    session: &'a Session,
    unsent: Option<(Box<Call>, oneshot::Sender<Answer>)>,
    answer: oneshot::Receiver<Answer>,
    is_sent: bool,
}

impl Pending<'_> {
    /// Sends the call and returns its answer. `None` if the process has ended before the call began.
    pub(super) async fn answer(&mut self) -> Option<Answer> {
        let (call, reply) = self.unsent.take()?;
        let mut grace = call.context.grace.clone();
        self.session.orders.send(Order::Call(call, reply)).await.ok()?;
        self.is_sent = true;

        let answer = tokio::select! {
            biased;
            answer = &mut self.answer => answer.ok(),
            () = grace.begun() => {
                self.session.shared.interrupted.notify_one();
                (&mut self.answer).await.ok()
            }
        };
        self.is_sent = false;
        answer
    }

    /// Stops the call, and returns a report with its output.
    pub(super) async fn stop(mut self) -> EffectReport {
        if std::mem::take(&mut self.is_sent) {
            self.session.stop(Reason::CallStopped);
            self.session.ended().await;
        }
        match self.answer.try_recv() {
            Ok(Answer::Report(report) | Answer::Completed(report) | Answer::Killed(report)) => report,
            Err(_) => EffectReport::interrupted(Interruption::Cancelled),
        }
    }
}

impl Drop for Pending<'_> {
    fn drop(&mut self) {
        if self.is_sent {
            self.session.stop(Reason::CallStopped);
        }
    }
}

/// The error of a step that must not run again, and whose outcome is unknown.
pub(super) fn lost(why: &str) -> ErrorObject {
    ErrorObject::standard("lost", 500, "step lost", format!("it is unknown whether the step had its effect: {why}"))
}
