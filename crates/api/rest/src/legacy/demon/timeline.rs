//! The events of a run, derived from a job, its tasks and its approvals. A task in a loop appears once. Pure.

use std::collections::BTreeSet;

use fleet_contracts::runs::{self, Decision, RunEvent, RunStep};
use fleet_operations::approvals::views::{Approval, ApprovalState};
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::{Job, Task};

use crate::legacy::job::{WorkflowName, error_message, has_ended};
use crate::legacy::request::time_ms;

/// Returns each event before the end of a run once.
#[derive(Default)]
pub(super) struct Timeline {
    reported: BTreeSet<(&'static str, String)>,
    /// Name of the task that started last.
    state: Option<String>,
}

impl Timeline {
    /// The new events, oldest first.
    pub(super) fn advance(&mut self, job: &Job, tasks: &[Task], approvals: &[Approval]) -> Vec<RunEvent> {
        let mut events = Vec::new();
        if self.is_new("started", job.job_id.as_deref()) {
            events.push(event(job, job.created_at.as_deref(), RunStep::Started));
        }
        for approval in approvals {
            if self.is_new("requested", approval.approval_id.as_deref()) {
                let step = RunStep::Requested {
                    gate_id: gate(approval).to_owned(),
                    requester: None,
                    reason: approval.title.clone(),
                };
                events.push(event(job, approval.opened_at.as_deref(), step));
            }
            events.extend(decision(job, approval).filter(|_| self.is_new("decided", approval.approval_id.as_deref())));
        }
        for task in tasks.iter().filter(|task| task.started_at.is_some()) {
            if self.is_new("task", Some(&task.task)) {
                let (to_state, state_to) = (task.name.clone(), Some(task.name.clone()));
                let step = RunStep::Transitioned { to_state, state_to, from_state: None, state_from: None };
                events.push(event(job, task.started_at.as_deref(), step));
            }
        }
        events.sort_by_cached_key(|event| time_ms(Some(&event.ts)));
        for event in &mut events {
            if let RunStep::Transitioned { to_state, from_state, state_from, .. } = &mut event.step {
                *from_state = self.state.replace(to_state.clone());
                state_from.clone_from(from_state);
            }
        }
        events
    }

    fn is_new(&mut self, kind: &'static str, id: Option<&str>) -> bool {
        self.reported.insert((kind, id.unwrap_or_default().to_owned()))
    }
}

/// The last event, if the job has ended.
pub(super) fn end(job: &Job) -> Option<RunEvent> {
    let step = match job.state {
        _ if !has_ended(job) => return None,
        JobState::Completed => RunStep::Completed { outputs: job.output.clone() },
        JobState::Cancelled => RunStep::Canceled,
        _ => RunStep::Failed { error: error_message(job).map(str::to_owned) },
    };
    Some(event(job, job.ended_at.as_deref(), step))
}

/// The event about the decision, if there is one.
pub(super) fn decision(job: &Job, approval: &Approval) -> Option<RunEvent> {
    let is_decided = matches!(approval.state, ApprovalState::Granted | ApprovalState::Denied | ApprovalState::Expired);
    let state = is_decided.then_some(approval.state.as_str())?;
    let (by, note) = (approval.decided_by.as_deref().unwrap_or_default(), approval.note.as_deref().unwrap_or_default());
    let decision = Decision { state, by, note, overridden_level: approval.overridden.then_some(approval.level) };
    Some(event(job, approval.decided_at.as_deref(), decision.step(&approval.task)))
}

/// The id of the gate: the name of the task.
pub(super) fn gate(approval: &Approval) -> &str {
    runs::gate(&approval.task)
}

fn event(job: &Job, at: Option<&str>, step: RunStep) -> RunEvent {
    let workflow = WorkflowName::parse(&job.workflow);
    let (ts, run_id) =
        (at.or(job.created_at.as_deref()).unwrap_or_default().to_owned(), job.job_id.clone().unwrap_or_default());
    RunEvent { step, ts, tenant_id: workflow.namespace.to_owned(), run_id, ritual_id: workflow.name.to_owned() }
}
