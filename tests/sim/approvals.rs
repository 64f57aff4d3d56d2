//! Approvals: robots open them with the production records, and several people decide each one at the same time.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use fleet_core::{JobId, Timestamp};
use fleet_model::approvals::command::ApprovalCommand;
use fleet_model::approvals::record::{Approval, ApprovalRequest, EscalationLevel};
use fleet_model::approvals::tables::APPROVALS;
use fleet_model::command::Action;
use fleet_model::jobs::children::{ChildState, awaited};
use fleet_model::jobs::record::{Ending, JournalMark, JournalRecord};
use fleet_model::{approvals, jobs};
use fleet_node::decisions::session::HeldJob;
use fleet_node::execution::{EffectStart, ExecutionState};
use fleet_store::{Content, Error, StateReader, StateTransaction};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{Event, Outcome};

use crate::judge::{Law, Violation, broken};
use crate::message::Situation;
use crate::world;
use crate::world::World;

/// Number of people who decide an approval.
const PEOPLE: usize = 3;
/// Longest time until they do, microseconds.
const DECIDED_WITHIN_US: usize = 600_000;

/// The approval that an effect of `job` opens, if it is one.
pub(crate) fn request(job: JobId, start: &EffectStart) -> Option<Box<ApprovalRequest>> {
    let Effect::Approval(question) = &start.effect else { return None };
    let levels = question.levels.iter();
    let levels = levels.map(|level| EscalationLevel { by: level.by.clone(), within_ms: level.within_ms });
    Some(Box::new(ApprovalRequest {
        approval: JobId::of_child(job, &start.path.0),
        task: start.task.clone(),
        title: question.title.clone(),
        description: question.description.clone(),
        form: None,
        remind_ms: question.remind_ms,
        levels: levels.collect(),
    }))
}

/// The results of the approvals for which an execution waits. `None` if its assignment is not applied in `state` yet.
pub(crate) fn results(
    state: &StateReader,
    held_job: HeldJob,
    course: &ExecutionState,
    now: Timestamp,
) -> Option<Vec<Event>> {
    let job = jobs::job(state, held_job.job).expect("the state can be read")?;
    job.assignment.filter(|assignment| assignment.fence == held_job.fence)?;
    let ended = awaited(state, held_job.job, ChildState::Ended, usize::MAX).expect("the state can be read");
    let mut results = Vec::new();
    for (path, job) in course.children() {
        let Some(approval) = ended.iter().find(|approval| approval.to_string() == *job) else { continue };
        let outcome = match jobs::ending(state, *approval).expect("the state can be read") {
            Some(Ending::Output(Content::Inline(bytes))) => serde_json::from_slice(bytes.as_slice()).map(Outcome::Ok),
            Some(Ending::Error(Content::Inline(bytes))) => serde_json::from_slice(bytes.as_slice()).map(Outcome::Err),
            other => unreachable!("a decided approval has a small result, not {other:?}"),
        };
        let outcome = outcome.expect("the result is JSON");
        results.push(Event::ChildEnded { path: path.clone(), at_ms: now.0, job: job.clone(), outcome, is_late: false });
    }
    Some(results)
}

/// The planted bug: a decided approval accepts another decision.
pub(crate) fn open_again(state: &mut StateTransaction<'_>, command: &ApprovalCommand) -> Result<(), Error> {
    let ApprovalCommand::Decide { approval: id, .. } = command;
    match approvals::approval(state, *id)? {
        Some(approval) => state.put(&APPROVALS, id, &Approval { decision: None, ..approval }),
        None => Ok(()),
    }
}

/// The approvals of a site according to its log.
#[derive(Debug, Default)]
pub(crate) struct Decisions {
    /// The first decision about each approval: whether it was granted. `None` while there is no decision.
    first: BTreeMap<JobId, Option<bool>>,
    /// New approvals.
    opened: Vec<JobId>,
}

impl Decisions {
    /// Handles an accepted decision.
    pub(crate) fn decided(&mut self, command: &ApprovalCommand) {
        let ApprovalCommand::Decide { approval, is_granted, .. } = command;
        self.first.entry(*approval).or_default().get_or_insert(*is_granted);
    }

    /// Handles a record of a job. Checks that the job receives the first decision, or an error if there is no decision.
    pub(crate) fn recorded(&mut self, record: &JournalRecord) -> Result<Option<Situation>, Violation> {
        let approval = match &record.mark {
            JournalMark::ApprovalAsked(request) => {
                if let Entry::Vacant(entry) = self.first.entry(request.approval) {
                    entry.insert(None);
                    self.opened.push(request.approval);
                }
                return Ok(None);
            }
            JournalMark::ChildLeft(approval) => approval,
            _ => return Ok(None),
        };
        let Content::Inline(bytes) = &record.event else { return Ok(None) };
        let Ok(Event::ChildEnded { outcome, .. }) = serde_json::from_slice(bytes.as_slice()) else { return Ok(None) };
        let is_granted = matches!(outcome, Outcome::Ok(_));
        match self.first.get(approval).copied().flatten() {
            Some(first) if first == is_granted => Ok(Some(Situation::DecisionReceived)),
            None if !is_granted => Ok(Some(Situation::ApprovalExpired)),
            first => {
                let detail = format!("the first decision about {approval} is {first:?}, but its job got {outcome:?}");
                broken(Law::FirstDecisionWins, detail)
            }
        }
    }
}

impl World {
    /// Several people decide each new approval of `site`. Each repeats the decision until there is a response.
    pub(crate) fn decide_approvals(&mut self, site: usize) {
        for approval in std::mem::take(&mut self.sites[site].judge.decisions.opened) {
            let delay_us = self.random.below(DECIDED_WITHIN_US) as u64;
            for person in 0..PEOPLE {
                let decision = Action::Approval(Box::new(ApprovalCommand::Decide {
                    approval,
                    is_granted: self.random.chance(50),
                    by: format!("person-{person}"),
                    note: String::new(),
                    data: Content::inline("null"),
                    is_override: false,
                }));
                let number = self.clients.begin_change(&mut self.random, site, decision);
                self.event_queue.schedule(delay_us, world::Event::Try { number });
            }
        }
    }
}
