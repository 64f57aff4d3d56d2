//! Starts and interrupts the effects of a job, and journals their ends.

use std::sync::Arc;

use fleet_core::Timestamp;
use fleet_effect_api::Stopper;
use fleet_model::approvals::record::ApprovalRequest;
use fleet_model::jobs::record::JournalMark;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::effect::Effect as EffectRequest;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome as EffectOutcome};
use futures_util::future::BoxFuture;
use tokio::sync::watch;
use tracing::Instrument;

use super::{Execution, ExitReason, failed};
use crate::decisions::session::EndKind;
use crate::execution::children::PreparedChild;
use crate::execution::state::EffectStart;
use crate::execution::{children, input};
use crate::ports::{EffectContext, EffectReport, Interruption};

pub(super) struct Effect {
    path: EffectPath,
    follow_up: EffectFollowUp,
    started: Timestamp,
    report: EffectReport,
}

/// Additional content of an effect's record.
enum EffectFollowUp {
    Nothing,
    /// An event to publish.
    Event(CloudEvent),
    /// A child job or an approval to start.
    Child {
        /// Its id.
        job: String,
        /// The version of the child's workflow; empty for an approval.
        version: String,
        /// Whether the job must wait for its cleanup after stopping it.
        has_cleanup: bool,
        /// The mark that starts it.
        mark: JournalMark,
    },
}

impl EffectFollowUp {
    fn of_child(PreparedChild { child, has_cleanup }: PreparedChild) -> Self {
        Self::Child {
            job: child.job.to_string(),
            version: child.spec.workflow.version.clone(),
            has_cleanup,
            mark: JournalMark::ChildBegun(Box::new(child)),
        }
    }

    fn of_approval(request: ApprovalRequest) -> Self {
        Self::Child {
            job: request.approval.to_string(),
            version: String::new(),
            has_cleanup: false,
            mark: JournalMark::ApprovalAsked(Box::new(request)),
        }
    }
}

impl Execution<'_> {
    /// Asks the interrupted effects to stop. Returns the ends of those that do not run here.
    pub(super) fn interrupt_effects(&mut self) -> Vec<Event> {
        let mut ends = Vec::new();
        for (path, due) in self.state.take_interrupted() {
            if let Some(stopper) = self.stoppers.get(&path) {
                stopper.interrupt(due);
            } else {
                let outcome = EffectOutcome::Err(ErrorObject::interrupted());
                ends.push(Event::effect_ended(path, self.deps.clock.now().0, outcome));
            }
        }
        ends
    }

    /// Starts an effect if the lease is valid now. Otherwise the job leaves this robot. Waiting for an abort is not
    /// enough: the robot does not send one if a response renews the lease in the same moment.
    pub(super) fn start(&mut self, mut start: EffectStart, now: Timestamp) -> Result<(), ExitReason> {
        if !self.lease.is_live() {
            return Err(ExitReason::Ended(EndKind::HandedBack));
        }

        let path = start.path.clone();
        let (stopper, cancelled, grace) = Stopper::channels();
        self.stoppers.insert(path.clone(), stopper);
        let span = tracing::info_span!("task", task = start.task, path = start.path.0);

        let inherited = self.machine.as_ref().and_then(|machine| machine.inherited(&path, &self.state.earlier_runs));
        if let Some(inherited) = &inherited
            && let EffectRequest::Workflow(request) = &mut start.effect
        {
            request.version.clone_from(&inherited.version);
        }

        let context = EffectContext {
            inherited: inherited.map(|inherited| Box::new(inherited.key)),
            job: self.held_job.job,
            node_name: Arc::clone(&self.deps.node_name),
            interpreter: self.interpreter,
            path: start.path,
            earlier_runs: start.earlier_runs,
            deadline: start.deadline,
            cancelled,
            grace,
            lease: self.lease.clone(),
            workplace: None,
        };
        let run = self.run(start.task, start.effect, context);

        let logged_run = async move {
            tracing::debug!("effect started");
            let (report, follow_up) = run.await;
            tracing::debug!(outcome = outcome_word(&report), "effect ended");
            Effect { path, follow_up, started: now, report }
        };
        self.effects.push(Box::pin(logged_run.instrument(span)));
        Ok(())
    }

    /// Runs `effect` of the task at the pointer `task`. Returns its report with the additional content of its record.
    fn run(
        &mut self,
        task: String,
        effect: EffectRequest,
        context: EffectContext,
    ) -> BoxFuture<'static, (EffectReport, EffectFollowUp)> {
        let follow_up = match effect {
            EffectRequest::Workflow(request) => {
                let site = self.deps.site_events.clone();
                let effects = Arc::clone(&self.deps.effects);
                let child = children::prepare(
                    site,
                    effects,
                    self.held_job,
                    context.child_job(),
                    request,
                    self.deps.descendants_max,
                );
                return Box::pin(prepared(context.cancelled, async move { child.await.map(EffectFollowUp::of_child) }));
            }
            EffectRequest::Approval(question) => {
                let site = self.deps.site_events.clone();
                let approval = children::prepare_approval(site, self.held_job, context.child_job(), task, *question);
                return Box::pin(prepared(context.cancelled, async move {
                    approval.await.map(EffectFollowUp::of_approval)
                }));
            }

            EffectRequest::Emit(ref event) => EffectFollowUp::Event(event.clone()),
            EffectRequest::Http(_)
            | EffectRequest::Grpc(_)
            | EffectRequest::Mcp(_)
            | EffectRequest::A2a(_)
            | EffectRequest::Process(_)
            | EffectRequest::Resource(_)
            | EffectRequest::Message(_)
            | EffectRequest::Tool(_)
            | EffectRequest::Code(_)
            | EffectRequest::Log(_)
            | EffectRequest::Secret(_) => EffectFollowUp::Nothing,
        };

        let run = self.run_effect(effect, context);
        Box::pin(async move { (run.await, follow_up) })
    }

    pub(super) async fn effect_ended(&mut self, ended: Effect) -> Result<(), ExitReason> {
        self.stoppers.remove(&ended.path);
        if self.state.has_left() || !self.state.is_required(&ended.path) {
            return Ok(());
        }
        let EffectReport {
            outcome, stdout_tail, stderr_tail, warnings, session, files, notices, folder, memory, ..
        } = ended.report;
        let Ok(mut outcome) = outcome else {
            self.state.interrupted(&ended.path);
            // The effect is still required, so its lease expired, or a guard did not receive the renewal. Leaves the
            // robot as in `start`.
            let lease_expired = self.state.is_required(&ended.path);
            return if lease_expired { Err(ExitReason::Ended(EndKind::HandedBack)) } else { Ok(()) };
        };
        if let EffectOutcome::Err(error) = &mut outcome {
            let site = &self.deps.site_events;
            error.may_have_effect |= self.state.takeover.leaves_open(site, self.held_job, &ended.path, error).await;
        }

        let (path, at_ms) = (ended.path, self.deps.clock.now().0);
        self.state.add_notices(notices, at_ms).map_err(failed)?;
        if let Some(folder) = folder {
            self.record_folder(folder, at_ms)?;
        }
        let event = match (ended.follow_up, outcome) {
            (EffectFollowUp::Event(cloud_event), EffectOutcome::Ok(_)) => {
                Event::EventEmitted { path, at_ms, cloud_event }
            }
            (EffectFollowUp::Child { job, version, has_cleanup, mark }, EffectOutcome::Ok(_)) => {
                let begun = Event::ChildBegun { path, at_ms, job, version, has_cleanup };
                return self.begin_child(begun, mark).await;
            }
            (_, outcome) => {
                let started_ms = ended.started.0;
                let files = files.into_iter().map(|(file, _)| file).collect();
                Event::EffectEnded {
                    path,
                    started_ms,
                    at_ms,
                    outcome,
                    stdout_tail,
                    stderr_tail,
                    warnings,
                    session,
                    files,
                }
            }
        };
        self.apply_events(vec![event]).await?;
        if !memory.is_empty() {
            self.unstored.push_back((self.state.written_len(), memory));
        }
        Ok(())
    }

    /// Journals the start of a child job or an approval; the committed record starts it.
    async fn begin_child(&mut self, event: Event, mark: JournalMark) -> Result<(), ExitReason> {
        let node = self.deps.node;
        let begun = self.run_machine(move |machine, progress| {
            let mut applied = input::apply_events(machine, node, vec![event], progress)?;
            if let Some(first) = applied.first_mut() {
                first.record.mark = mark;
            }
            Ok((applied, ()))
        });
        begun.await.map(drop)
    }
}

/// Prepares `child` unless the effect is cancelled. Returns the effect's report and the child.
async fn prepared(
    mut cancelled: watch::Receiver<bool>,
    child: impl Future<Output = Result<EffectFollowUp, ErrorObject>>,
) -> (EffectReport, EffectFollowUp) {
    let child = tokio::select! {
        biased;
        _ = cancelled.wait_for(|is_cancelled| *is_cancelled) => None,
        child = child => Some(child),
    };
    match child {
        None => (EffectReport::interrupted(Interruption::Cancelled), EffectFollowUp::Nothing),
        Some(Err(error)) => (EffectReport::of(EffectOutcome::Err(error)), EffectFollowUp::Nothing),
        Some(Ok(child)) => (EffectReport::of(EffectOutcome::Ok(serde_json::Value::Null)), child),
    }
}

/// How an effect has ended, for the log.
fn outcome_word(report: &EffectReport) -> &'static str {
    match &report.outcome {
        Ok(EffectOutcome::Ok(_)) => "result",
        Ok(EffectOutcome::Err(_)) => "error",
        Err(_) => "broken off",
    }
}
