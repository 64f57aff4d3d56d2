//! Checks the simulation against the guarantees at every step. The judge learns the log from the nodes: the first node
//! that applies an entry defines it, and all others must agree.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use fleet_core::invariant::Invariant;
use fleet_core::{Fence, JobId, NodeId};
use fleet_model::command::{Action, Outcome, Refusal};
use fleet_model::fsm::Event;
use fleet_model::jobs::command::{Next, Records, ReleaseCause};
use fleet_model::jobs::record::{JobState, JournalRecord, StopCause};
use fleet_model::moves::command::Moving;
use fleet_model::moves::record::Verdict;
use fleet_node::decisions::session::HeldJob;
use fleet_store::Content;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event;

use crate::approvals::Decisions;
use crate::consensus::Place;
use crate::message::{AppliedFact, Fact, Situation};
use crate::retries::Failures;
use crate::schedules::NextTick;

/// The guarantees, and further rules that they depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Law {
    Promise(Invariant),
    /// The same log results in the same state on every node.
    SameLogSameState,
    /// The numbers of jobs by state and queue match the rows, and a list has all jobs.
    CountersMatchRows,
    /// A job has at most the allowed attempts, and the state has each failed one.
    AttemptsAreCounted,
    /// A job receives the first decision about its approval.
    FirstDecisionWins,
    /// A term has one serving leader, which has applied all earlier committed entries.
    LeadersKnowTheLog,
    /// A copy of the catalog keeps each entry until a later one replaces it; deleted entries stay deleted.
    CatalogKeepsItsWord,
    /// Data is deleted only after the site has run for its retention, and an open dead letter not at all.
    NothingExpiresEarly,
    /// A clock that nothing confirms ends no wait and no approval.
    NothingFiresEarly,
    /// When the clocks are right again, schedules tick, and the site has the right time or says that it doubts a clock.
    TimeHeals,
    /// No part fails with an error that can never occur.
    NothingBreaks,
}

/// A violated rule.
#[derive(Clone, Debug)]
pub(crate) struct Violation {
    pub(crate) law: Law,
    pub(crate) detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.law {
            Law::Promise(invariant) => write!(f, "{invariant:?}: {}", self.detail),
            law => write!(f, "{law:?}: {}", self.detail),
        }
    }
}

/// The state of a job according to the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct JobFacts {
    pub(crate) state: Option<JobState>,
    created: u32,
    fences: BTreeSet<Fence>,
    holder: Option<Fence>,
    settled: Option<Fence>,
    /// The node of its current or last robot.
    holder_node: Option<NodeId>,
    pub(crate) was_cancelled: bool,
    /// Whether it is at another site, according to its first site.
    pub(crate) is_elsewhere: bool,
    /// Whether its move was abandoned: it may run at both sites, and only the result of the first one counts.
    pub(crate) was_abandoned: bool,
    pub(crate) failures: Failures,
}

/// An entry as the first node applied it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Known {
    place: Place,
    content: String,
    fingerprint: String,
}

/// The judge.
#[derive(Debug, Default)]
pub(crate) struct Judge {
    log: Vec<Known>,
    committed: u64,
    pub(crate) jobs: BTreeMap<JobId, JobFacts>,
    finished: BTreeSet<(JobId, EffectPath)>,
    /// Effects whose results are on the disk of a disconnected robot.
    secured: BTreeSet<(JobId, EffectPath)>,
    /// Jobs that were reassigned because such a robot was away for too long: their effects may run again.
    given_up: BTreeSet<JobId>,
    leaders: BTreeMap<u64, NodeId>,
    /// Jobs that were taken from lost robots since the last check, with the robots' nodes.
    pub(crate) lost: Vec<(JobId, NodeId)>,
    pub(crate) effects_begun: u64,
    pub(crate) seen: BTreeMap<Situation, u64>,
    next_tick: NextTick,
    pub(crate) decisions: Decisions,
}

impl Judge {
    /// Number of entries in the log.
    pub(crate) fn log_length(&self) -> u64 {
        self.log.len() as u64
    }

    /// Handles a fact.
    pub(crate) fn hear(&mut self, fact: &Fact) -> Result<(), Violation> {
        match fact {
            Fact::Committed { index } => {
                self.committed = self.committed.max(*index);
                Ok(())
            }
            Fact::Applied(applied) => self.applied(applied),
            Fact::Installed { node, place } => self.installed(*node, *place),
            Fact::Serves { node, term, applied } => self.serves(*node, *term, *applied),
            Fact::EffectBegan { node, held_job, path } => self.effect_began(*node, *held_job, path),
            Fact::Secured { job, records } => {
                self.secured.extend(completed_in(*job, records));
                Ok(())
            }
            Fact::Seen(situation) => {
                self.see(*situation);
                Ok(())
            }
            Fact::Broken(reason) => broken(Law::NothingBreaks, reason.clone()),
        }
    }

    fn installed(&mut self, node: NodeId, place: Place) -> Result<(), Violation> {
        self.see(Situation::SnapshotInstalled);
        let position = usize::try_from(place.1).unwrap_or_default();
        match position.checked_sub(1).and_then(|position| self.log.get(position)) {
            Some(known) if known.place == place => Ok(()),
            known => {
                let detail = format!("{node} installs a snapshot up to {place:?}, but {known:?} was committed");
                broken(Law::Promise(Invariant::DurableAccept), detail)
            }
        }
    }

    fn serves(&mut self, node: NodeId, term: u64, applied: u64) -> Result<(), Violation> {
        let first = *self.leaders.entry(term).or_insert(node);
        if first != node {
            return broken(Law::LeadersKnowTheLog, format!("{first} and {node} serve in term {term}"));
        }
        if applied < self.committed {
            let detail = format!("{node} serves in term {term} having applied {applied} of {} entries", self.committed);
            return broken(Law::LeadersKnowTheLog, detail);
        }
        Ok(())
    }

    fn effect_began(&mut self, node: NodeId, held_job: HeldJob, path: &EffectPath) -> Result<(), Violation> {
        self.effects_begun += 1;
        if self.finished.contains(&(held_job.job, path.clone())) {
            let detail = format!("{node} repeats {} of {} but, its result is in the journal", path.0, held_job.job);
            return broken(Law::Promise(Invariant::NoFinishedEffectRunsAgain), detail);
        }
        if self.secured.contains(&(held_job.job, path.clone())) && !self.given_up.contains(&held_job.job) {
            let detail =
                format!("{node} repeats {} of {} but, it was finished while disconnected", path.0, held_job.job);
            return broken(Law::Promise(Invariant::NoFinishedEffectRunsAgain), detail);
        }
        if !self.jobs.get(&held_job.job).is_some_and(|job| job.fences.contains(&held_job.fence)) {
            let detail = format!(
                "{node} begins {} of {} under fence {}, which was not committed",
                path.0, held_job.job, held_job.fence
            );
            return broken(Law::Promise(Invariant::GossipOnlyAdvises), detail);
        }
        Ok(())
    }

    fn applied(&mut self, fact: &AppliedFact) -> Result<(), Violation> {
        let (node, place) = (fact.node, fact.place);
        let position = usize::try_from(place.1).unwrap_or_default();
        self.committed = self.committed.max(place.1);
        if let Some(known) = self.log.get(position - 1) {
            if (known.place, &known.content) != (place, &fact.content) {
                let detail = format!(
                    "{node} applies an entry at {place:?} that differs from the committed one at {:?}",
                    known.place
                );
                return broken(Law::Promise(Invariant::DurableAccept), detail);
            }
            if known.fingerprint != fact.fingerprint {
                let detail = format!("{node} gets another state from entry {place:?}");
                return broken(Law::SameLogSameState, detail);
            }
            return Ok(());
        }
        if position != self.log.len() + 1 {
            return broken(Law::NothingBreaks, format!("{node} applies entry {place:?} out of order"));
        }
        let (content, fingerprint) = (fact.content.clone(), fact.fingerprint.clone());
        self.log.push(Known { place, content, fingerprint });
        for (action, outcome) in fact.actions.iter().zip(&fact.outcomes) {
            self.obeyed(action, outcome)?;
        }
        for event in &fact.events {
            if let Event::MirrorChanged { job } = event {
                let facts = self.jobs.entry(*job).or_default();
                (facts.state, facts.is_elsewhere) = (None, true);
            }
            if let Event::JobChanged { job, to, assignment, .. } = event {
                let facts = self.jobs.entry(*job).or_default();
                facts.holder_node = assignment.map(|assignment| assignment.session.node).or(facts.holder_node);
                (facts.state, facts.is_elsewhere) = (Some(*to), false);
                match to {
                    JobState::Waiting => self.see(Situation::JobParked),
                    JobState::Suspended => self.see(Situation::JobSuspended),
                    JobState::Cancelled => self.see(Situation::JobCancelled),
                    _ => {}
                }
            }
        }
        Ok(())
    }

    /// Records that `situation` occurred.
    pub(crate) fn see(&mut self, situation: Situation) {
        *self.seen.entry(situation).or_default() += 1;
    }

    fn notice(&mut self, action: &Action, outcome: &Outcome) {
        match (action, outcome) {
            (_, Outcome::Refused(Refusal::StaleFence { .. })) => self.see(Situation::StaleFenceRefused),
            (_, Outcome::Refused(Refusal::JobConflict(_))) => self.see(Situation::SubmitConflicts),
            (Action::Schedule(_), Outcome::Refused(Refusal::ObjectChanged { .. })) => self.see(Situation::TickRepeated),
            (Action::Schedule(_), Outcome::Submitted { .. }) => self.see(Situation::TickStarted),
            (Action::Approval(_), Outcome::Refused(Refusal::ApprovalResolved { .. })) => {
                self.see(Situation::DecisionRefused);
            }
            (_, Outcome::Submitted { created: false, .. }) => self.see(Situation::SubmitRepeated),
            (Action::SubmitAssigned { .. }, Outcome::Assigned { .. }) => self.see(Situation::JobAssignedAtOnce),
            (Action::FireTimers, Outcome::Fired { jobs, .. }) if *jobs > 0 => self.see(Situation::TimersFired),
            (Action::Moving(Moving::Settle { verdict, .. }), Outcome::Changed { .. }) => match verdict {
                Verdict::Accepted => self.see(Situation::MoveAccepted),
                Verdict::Recalled => self.see(Situation::MoveRecalled),
                Verdict::Declined(_) | Verdict::Conflict => {}
            },
            (Action::Moving(Moving::Begin { .. }), Outcome::Changed { .. }) => self.see(Situation::QueuedJobRouted),
            (Action::Moving(Moving::Report(report)), Outcome::Done) if report.standing.state.is_ended() => {
                self.see(Situation::MovedJobEnded);
            }
            (Action::Release { job, cause: ReleaseCause::Lost, .. }, Outcome::Changed { .. }) => {
                let node = self.jobs.get(job).and_then(|facts| facts.holder_node);
                self.lost.extend(node.map(|node| (*job, node)));
                self.see(Situation::RobotLost);
            }
            (Action::ReleaseAbsent { .. }, Outcome::Changed { .. }) => self.see(Situation::AbsentTooLong),
            (Action::Release { cause: ReleaseCause::Stopped, .. }, Outcome::Changed { .. }) => {
                self.see(Situation::RobotStopped);
            }
            _ => {}
        }
    }

    fn obeyed(&mut self, action: &Action, outcome: &Outcome) -> Result<(), Violation> {
        self.notice(action, outcome);
        if matches!(outcome, Outcome::Refused(_)) {
            return Ok(());
        }
        match (action, outcome) {
            (
                Action::Submit(submission) | Action::Moving(Moving::SubmitTo { submission, .. }),
                Outcome::Submitted { created: true, .. },
            ) => self.created(submission.job),
            (Action::SubmitAssigned { submission, .. }, Outcome::Submitted { created: true, .. }) => {
                self.created(submission.job)
            }
            (Action::SubmitAssigned { submission, .. }, Outcome::Assigned { job, fence }) => {
                self.created(submission.job)?;
                self.assigned(*job, *fence)
            }
            (Action::Queue(_), Outcome::Submitted { job, created: true }) => self.created(*job),
            (Action::Assign { .. }, Outcome::Assigned { job, fence }) => self.assigned(*job, *fence),
            (Action::Schedule(command), _) => self.next_tick.check(command, outcome),
            (Action::Approval(command), Outcome::Done) => {
                self.decisions.decided(command);
                Ok(())
            }
            (Action::Record(records), Outcome::Recorded { state, .. }) => self.recorded(records, *state),
            (Action::Moving(Moving::Abandon { job, .. }), Outcome::Changed { .. }) => {
                self.see(Situation::MoveAbandoned);
                self.jobs.entry(*job).or_default().was_abandoned = true;
                Ok(())
            }
            (Action::Release { job, fence, .. } | Action::ReleaseAbsent { job, fence, .. }, _) => {
                let facts = self.jobs.entry(*job).or_default();
                facts.holder.take_if(|holder| holder == fence);
                if matches!(action, Action::ReleaseAbsent { .. }) {
                    self.given_up.insert(*job);
                }
                Ok(())
            }
            (Action::Stop { job, cause: StopCause::Cancel } | Action::Moving(Moving::StopArrived { job, .. }), _) => {
                self.jobs.entry(*job).or_default().was_cancelled = true;
                Ok(())
            }
            _ => Ok(()),
        }
    }

    fn created(&mut self, job: JobId) -> Result<(), Violation> {
        let facts = self.jobs.entry(job).or_default();
        facts.created += 1;
        match facts.created {
            1 => Ok(()),
            _ => broken(Law::Promise(Invariant::DurableAccept), format!("job {job} was created twice")),
        }
    }

    fn assigned(&mut self, job: JobId, fence: Fence) -> Result<(), Violation> {
        let facts = self.jobs.entry(job).or_default();
        // A repeated assignment has the same result.
        if let Some(holder) = facts.holder.filter(|holder| *holder != fence) {
            let detail = format!("job {job} is assigned under {fence} while {holder} holds it");
            return broken(Law::Promise(Invariant::AtMostOneActor), detail);
        }
        facts.fences.insert(fence);
        facts.holder = Some(fence);
        Ok(())
    }

    /// Handles accepted records, after which their job is in `state`.
    fn recorded(&mut self, records: &Records, state: JobState) -> Result<(), Violation> {
        let term = self.log.last().map_or(0, |known| known.place.0);
        let facts = self.jobs.entry(records.job).or_default();
        if facts.holder != Some(records.fence) && facts.settled != Some(records.fence) {
            let detail = format!("records of {} were accepted with the stale fence {}", records.job, records.fence);
            return broken(Law::Promise(Invariant::AtMostOneActor), detail);
        }
        if records.next != Next::Continue && facts.holder == Some(records.fence) {
            facts.settled = facts.holder.take();
            if matches!(records.next, Next::Fault { .. })
                && let Some(situation) = facts.failures.add(records.job, term, state)?
            {
                self.see(situation);
            }
        }
        self.finished.extend(completed_in(records.job, &records.records));
        for record in &records.records {
            if let Some(situation) = self.decisions.recorded(record)? {
                self.see(situation);
            }
        }
        Ok(())
    }

    /// A client was notified that `job` is accepted.
    pub(crate) fn accepted(&self, job: JobId) -> Result<(), Violation> {
        match self.jobs.get(&job) {
            Some(_) => Ok(()),
            None => broken(
                Law::Promise(Invariant::DurableAccept),
                format!("job {job} was reported as accepted but is not in the log"),
            ),
        }
    }
}

/// The effects of `job` that completed according to `records`. Failed ones may run again.
fn completed_in(job: JobId, records: &[JournalRecord]) -> impl Iterator<Item = (JobId, EffectPath)> {
    records.iter().filter_map(move |record| {
        let Content::Inline(bytes) = &record.event else { return None };
        match serde_json::from_slice(bytes.as_slice()) {
            Ok(event::Event::EffectEnded { path, outcome: event::Outcome::Ok(_), .. }) => Some((job, path)),
            _ => None,
        }
    })
}

/// Checks that no two robots may act for the same job now. Robots of different sites may do so only after an abandoned
/// move.
pub(crate) fn check_rights(
    rights: &[(usize, NodeId, HeldJob)],
    was_abandoned: impl Fn(JobId) -> bool,
) -> Result<(), Violation> {
    let mut actors: BTreeMap<(JobId, Option<usize>), NodeId> = BTreeMap::new();
    for (site, node, held_job) in rights {
        let only_at = was_abandoned(held_job.job).then_some(*site);
        if let Some(other) = actors.insert((held_job.job, only_at), *node) {
            let detail = format!("{other} and {node} may act for {}", held_job.job);
            return broken(Law::Promise(Invariant::AtMostOneActor), detail);
        }
    }
    Ok(())
}

/// A violation of `law`.
pub(crate) fn broken<T>(law: Law, detail: String) -> Result<T, Violation> {
    Err(Violation { law, detail })
}
