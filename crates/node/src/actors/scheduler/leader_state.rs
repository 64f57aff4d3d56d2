//! State of the scheduler during one leadership: sessions, queue, stops and pending proposals. It reads the applied
//! state and sends nothing; the actor executes its decisions.

mod keyless;
mod queued_jobs;
mod workers;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::limits::OPEN_STEPS_WITHIN;
use fleet_core::timing::Timing;
use fleet_core::{BootInstant, JobId, NodeId, Timestamp};
use fleet_model::command::interpreter_of;
use fleet_model::fsm::Event;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{Assignment, Job, JobState, StopCause};
use fleet_model::members::record::NodeStanding;
use fleet_model::time::command::PatienceCommand;
use fleet_model::time::record::Patience;
use fleet_model::{jobs, members, since, time};
use fleet_store::StateReader;

use self::keyless::Keyless;
use self::workers::Workers;
use super::schedules::ScheduleTasks;
use crate::Error;
use crate::decisions::placement::{INTERPRETER_CAPABILITY, PlannedAssignment};
use crate::decisions::queue::Queue;
use crate::decisions::quotas::Quotas;
use crate::decisions::retention::Retention;
use crate::decisions::session::{Claim, Finishing, HeldJob, LeaderCommand, LeaderSessions, LeaderTerm, ReleaseCause};
use crate::decisions::suspects::Suspects;

/// Queued jobs read from the store at once.
const LOAD_PAGE: usize = 1_000;
/// The pause before a proposal to end longer leases is repeated.
const END_LONGER_LEASES_EVERY: Duration = Duration::from_secs(1);

/// State of one leadership.
pub struct LeaderState {
    /// The robots' sessions.
    pub sessions: LeaderSessions,
    queue: Queue,
    /// The jobs that may have crashed their robots. They are not in `queue`.
    suspects: Suspects,
    /// The rules of queues about starts, and the jobs that count for them.
    quotas: Quotas,
    workers: Workers,
    pub(super) keyless: Keyless,
    /// Where to continue loading queued jobs; `None` when all are loaded.
    load_from: Option<Option<queue::QueuePlace>>,
    stops: BTreeMap<JobId, StopCause>,
    /// Assignments with a pending proposal. They occupy a slot.
    proposing: BTreeMap<JobId, NodeId>,
    /// Jobs whose assignment was not applied and that must be checked.
    to_check: BTreeSet<JobId>,
    node_standings: BTreeMap<NodeId, NodeStanding>,
    /// The capability for the interpreter version to which the site pins jobs.
    interpreter: String,
    /// That version.
    pinned_version: u32,
    /// Stops with a pending proposal.
    stops_proposed: BTreeSet<JobId>,
    /// Whether no jobs may start after a recovery.
    is_held: bool,
    /// Nodes with a pending proposal that they have reconciled.
    reconciling: BTreeSet<NodeId>,
    /// Whether the starts under earlier leaders were counted for the rates of queues.
    knows_earlier_starts: bool,
    /// Whether a proposal to fire timers is pending.
    is_firing: bool,
    /// When the next timer is due; `None` if it must be read again.
    timer_next: Option<Option<Timestamp>>,
    /// When to check next for expired data.
    pub delete_after: BootInstant,
    pub(super) schedules: ScheduleTasks,
    pub(super) retention: Retention,
    patience: Patience,
    /// When to propose next that longer leases have ended.
    end_longer_leases_after: BootInstant,
}

/// Whether a node with this `standing` may no longer keep its jobs.
fn is_overdue(standing: &NodeStanding, now: Timestamp) -> bool {
    match standing {
        NodeStanding::Draining { deadline: Some(deadline) } => *deadline <= now,
        NodeStanding::Removed => true,
        _ => false,
    }
}

impl LeaderState {
    /// Starts a leadership from the applied state.
    pub fn begin(term: LeaderTerm, timing: &Timing, reader: &StateReader) -> Result<Self, Error> {
        let held = queue::held(reader).map_err(Error::store("read held jobs"))?;
        let stops = held.iter().filter_map(|(job, row)| row.stop.map(|cause| (*job, cause))).collect();
        let claims = claims_of(reader, &held)?;
        let patience = read_patience(reader)?;
        let mut leader_state = Self {
            sessions: LeaderSessions::new(term, timing, claims).with_patience(patience),
            queue: Queue::default(),
            suspects: Suspects::default(),
            quotas: Quotas::default(),
            workers: Workers::default(),
            keyless: Keyless::default(),
            load_from: Some(None),
            stops,
            proposing: BTreeMap::new(),
            to_check: BTreeSet::new(),
            node_standings: BTreeMap::new(),
            interpreter: String::new(),
            pinned_version: 0,
            stops_proposed: BTreeSet::new(),
            is_held: false,
            reconciling: BTreeSet::new(),
            is_firing: false,
            knows_earlier_starts: false,
            timer_next: None,
            delete_after: BootInstant::default(),
            schedules: ScheduleTasks::default(),
            retention: Retention::default(),
            patience,
            end_longer_leases_after: BootInstant::default(),
        };
        leader_state.read_suspects(reader, &held)?;
        leader_state.read_site(reader)?;
        leader_state.read_queues(reader)?;
        leader_state.read_policies(reader)?;
        Ok(leader_state)
    }

    /// Compares with the applied state after changes were missed.
    pub fn catch_up(&mut self, now: BootInstant, reader: &StateReader) -> Result<Vec<LeaderCommand>, Error> {
        let held = queue::held(reader).map_err(Error::store("read held jobs"))?;
        let current = claims_of(reader, &held)?;

        let is_over = |(job, claim): &(JobId, Claim)| !current.get(job).is_some_and(|current| current.is_same(claim));
        let ended_claims: Vec<_> = self.sessions.claims().filter(is_over).collect();
        for (job, _) in ended_claims {
            self.sessions.released(job);
        }

        // The missed changes may include those of the time and of the leases.
        self.schedules.note_set_back();
        self.follow_patience(now, reader)?;

        let mut commands = Vec::new();
        self.stops.clear();
        for (job, claim) in &current {
            if self.sessions.claim(*job).is_none() {
                commands.extend(self.sessions.assigned(now, *job, *claim));
            }
            if let Some(cause) = held.get(job).and_then(|row| row.stop) {
                self.stops.insert(*job, cause);
                commands.extend(self.sessions.stopping(now, *job));
            }
        }
        self.forget_decided_proposals(reader)?;

        // Everything else is read again, as at the start of a leadership.
        self.workers.is_complete = false;
        self.queue = Queue::default();
        self.read_suspects(reader, &held)?;
        self.load_from = Some(None);
        self.timer_next = None;
        self.read_site(reader)?;
        self.read_policies(reader)?;
        self.quotas.forget_keys();
        self.read_queues(reader)?;
        Ok(commands)
    }

    /// Forgets the proposed assignments of jobs that are no longer queued.
    fn forget_decided_proposals(&mut self, reader: &StateReader) -> Result<(), Error> {
        let mut undecided = BTreeMap::new();
        for (job, node) in std::mem::take(&mut self.proposing) {
            let row = jobs::job(reader, job).map_err(Error::store("read a job"))?;
            if row.is_some_and(|row| row.state == JobState::Queued) {
                undecided.insert(job, node);
            }
        }

        self.proposing = undecided;
        Ok(())
    }

    fn read_site(&mut self, reader: &StateReader) -> Result<(), Error> {
        let nodes = members::nodes(reader).map_err(Error::store("read the nodes"))?;
        self.node_standings = nodes.into_iter().map(|node| (node.id, node.standing)).collect();
        let site = jobs::site(reader).map_err(Error::store("read the site"))?;
        self.is_held = site.hold.is_some();
        self.interpreter = format!("{INTERPRETER_CAPABILITY}{}", interpreter_of(site.gate));
        self.pinned_version = interpreter_of(site.gate);
        Ok(())
    }

    fn follow_patience(&mut self, now: BootInstant, reader: &StateReader) -> Result<(), Error> {
        self.patience = read_patience(reader)?;
        self.sessions.set_patience(now, self.patience.factor);
        Ok(())
    }

    /// The command that lets later leaders wait less, if the longer leases of an earlier patience have ended.
    pub fn end_longer_leases(&mut self, now: BootInstant) -> Option<PatienceCommand> {
        let is_due = self.patience.longest > self.patience.factor && now >= self.end_longer_leases_after;
        if !is_due || !self.sessions.have_longer_leases_ended(now) {
            return None;
        }
        self.end_longer_leases_after = now.saturating_add(END_LONGER_LEASES_EVERY);
        Some(PatienceCommand::EndLongerLeases { changes: self.patience.changes })
    }

    /// Why `node` must stop `job`. After the deadline of a drain, a cleanup continues on another node.
    pub fn stop_cause(&self, job: JobId, node: NodeId, now: Timestamp) -> StopCause {
        let must_leave = self.node_standings.get(&node).is_some_and(|standing| is_overdue(standing, now));
        let cause = self.stops.get(&job).copied().filter(|cause| !must_leave || *cause != StopCause::CleanUp);
        cause.unwrap_or(StopCause::Drain)
    }

    /// Whether `held_job` stays with its silent robot for its open steps, and so is not released for `cause`.
    pub fn waits_for_steps(
        &mut self,
        reader: &StateReader,
        held_job: HeldJob,
        cause: ReleaseCause,
    ) -> Result<bool, Error> {
        let gate = jobs::site(reader).map_err(Error::store("read the site"))?.gate;
        let row = jobs::job(reader, held_job.job).map_err(Error::store("read a job"))?;

        let busy = row.filter(|row| gate >= since::OPEN_STEPS && !row.in_flight.is_empty());
        let open_steps = busy.map(|row| Finishing { within: OPEN_STEPS_WITHIN, absence: row.absence });
        Ok(self.sessions.waits_for_steps(held_job, cause, open_steps))
    }

    /// Processes an applied change.
    pub fn applied(
        &mut self,
        (now, wall_now): (BootInstant, Timestamp),
        reader: &StateReader,
        event: &Event,
    ) -> Result<Vec<LeaderCommand>, Error> {
        match event {
            Event::JobChanged { job, from, to, attempt, assignment, released, stop, .. } => {
                self.timer_next = None;
                if released.is_some() {
                    self.sessions.released(*job);
                    self.stops.remove(job);
                }

                let is_proposed = self.proposing.contains_key(job);
                let was_queued = *from == Some(JobState::Queued);
                if was_queued {
                    self.proposing.remove(job);
                    self.queue.remove(*job);
                }
                if assignment.is_none() {
                    self.suspects.remove(*job);
                } else if was_queued && *attempt > 1 {
                    self.follow_suspect(reader, *job)?;
                }
                if *to == JobState::Queued {
                    self.enqueue(reader, *job)?;
                }

                let is_claim = was_queued && *to == JobState::Waiting;
                if is_claim || self.workers.has(*job) {
                    self.follow_lease(reader, *job, wall_now)?;
                    return Ok(Vec::new());
                }

                self.follow_running(reader, *job, *assignment, is_proposed, wall_now)?;
                let is_resting = *attempt > 0 && assignment.is_none() && !to.is_ended();
                if is_resting {
                    self.rest(reader, *job)?;
                } else {
                    self.quotas.end_rest(*job);
                }

                return self.holder_changed(now, reader, *job, *assignment, *stop);
            }

            Event::NodeChanged { .. } | Event::HoldChanged { .. } | Event::GateRaised { .. } => {
                self.timer_next = None;
                self.read_site(reader)?;
            }
            Event::QueueChanged { .. } => self.read_queues(reader)?,
            Event::PoliciesChanged => self.read_policies(reader)?,
            Event::PatienceChanged => self.follow_patience(now, reader)?,

            Event::TimeSetBack => {
                self.schedules.note_set_back();
                self.retention = Retention::default();
            }
            Event::EventKept { .. } => self.schedules.note_change(),
            // Waiting starts may have become due.
            Event::SchedulesChanged => {
                self.schedules.note_change();
                self.timer_next = None;
            }
            // Records may open an approval that expires, without a change of the job's state. Files of a deleted
            // trigger must be forgotten, and the rest of a tree must be cancelled.
            Event::TriggersChanged | Event::TreeCancelled => self.timer_next = None,
            Event::JournalAppended { job, .. } => {
                self.timer_next = None;
                if self.suspects.is_running(*job) {
                    self.follow_suspect(reader, *job)?;
                }
            }
            _ => {}
        }

        Ok(Vec::new())
    }

    /// Counts `job` in the quotas while it has an assignment.
    fn follow_running(
        &mut self,
        reader: &StateReader,
        job: JobId,
        assignment: Option<Assignment>,
        is_proposed: bool,
        now: Timestamp,
    ) -> Result<(), Error> {
        match assignment {
            Some(assignment) if self.sessions.claim(job).is_none() => {
                self.count(reader, job)?;
                // The log's time is ahead until a correction backwards is committed. A rate would not count that time.
                self.quotas.assigned(job, assignment.at.min(now));
            }
            // A pending proposal may still assign the job, so it counts until the outcome is known.
            None if !is_proposed => self.quotas.end(job),
            _ => {}
        }
        Ok(())
    }

    fn holder_changed(
        &mut self,
        now: BootInstant,
        reader: &StateReader,
        job: JobId,
        assignment: Option<Assignment>,
        stop: Option<StopCause>,
    ) -> Result<Vec<LeaderCommand>, Error> {
        let Some(Assignment { session, fence, .. }) = assignment else { return Ok(Vec::new()) };
        let known = self.sessions.claim(job);
        let mut commands = Vec::new();
        if known.is_none_or(|claim| (claim.fence, claim.session) != (fence, session)) {
            let finishing = finishing_of(reader, job)?;
            let claim = Claim { fence, session, is_stopping: stop.is_some(), finishing };
            commands.extend(self.sessions.assigned(now, job, claim));
        }
        if let Some(cause) = stop
            && self.stops.insert(job, cause) != Some(cause)
        {
            commands.extend(self.sessions.stopping(now, job));
        }
        Ok(commands)
    }

    /// Whether to check for expired data.
    pub fn may_delete(&self, now: BootInstant) -> bool {
        now >= self.delete_after
    }

    /// Proposed assignments have ended. An applied one stays pending until its change arrives, unless that has happened
    /// already. The others are checked again.
    pub fn proposed(&mut self, proposed: &[(PlannedAssignment, bool)]) {
        for (PlannedAssignment { job, .. }, is_applied) in proposed {
            if !is_applied {
                self.proposing.remove(job);
                self.to_check.insert(*job);
                if self.sessions.claim(*job).is_none() {
                    self.quotas.end(*job);
                    self.suspects.remove(*job);
                }
            } else if self.sessions.claim(*job).is_some() {
                self.proposing.remove(job);
            }
        }
    }

    /// The task for the keys of `jobs` has ended. Those that are `done` are queued now, and the others wait again.
    pub fn keys_set(&mut self, reader: &StateReader, jobs: &[JobId], done: &[JobId]) -> Result<(), Error> {
        self.keyless.end_batch(done);
        jobs.iter().try_for_each(|job| self.enqueue(reader, *job))
    }

    /// Whether the applied state must be read: there are jobs to check, or the timers may have changed.
    pub fn needs_check(&self) -> bool {
        !self.to_check.is_empty() || self.timer_next.is_none()
    }

    /// Queues checked jobs again if they are still queued, and reads the next timer.
    pub fn check(&mut self, reader: &StateReader) -> Result<(), Error> {
        self.timer_next = Some(queue::next_timer(reader).map_err(Error::store("read the timers"))?);
        for job in std::mem::take(&mut self.to_check) {
            self.enqueue(reader, job)?;
        }
        Ok(())
    }

    /// Whether to propose firing timers. If so, the proposal counts as pending.
    pub fn begin_firing(&mut self, now: Timestamp) -> bool {
        let is_due = self.timer_next.flatten().is_some_and(|due| due <= now);
        let starts = is_due && !self.is_firing;
        self.is_firing |= starts;
        starts
    }

    /// The proposal to fire timers has ended; the next timer must be read.
    pub fn fired(&mut self) {
        self.is_firing = false;
        self.timer_next = None;
    }

    /// Held jobs of nodes whose drain is past its deadline, without a pending stop. Their stops count as pending from
    /// now on.
    pub fn overdue_drains(&mut self, now: Timestamp) -> Vec<JobId> {
        let overdue = self.node_standings.iter().filter(|(_, standing)| is_overdue(standing, now));
        let claims = overdue.flat_map(|(node, _)| self.sessions.claims_of(*node));
        let due = claims.filter(|(job, claim)| !claim.is_stopping && !self.stops_proposed.contains(job));
        let due: Vec<JobId> = due.map(|(job, _)| job).collect();
        self.stops_proposed.extend(&due);
        due
    }

    /// Nodes that the hold after a recovery still waits for, although their robots have a session. Their proposals
    /// count as pending from now on; a failed one is repeated.
    pub fn reconciled(&mut self, reader: &StateReader) -> Result<Vec<NodeId>, Error> {
        let hold = jobs::site(reader).map_err(Error::store("read the site"))?.hold;
        let awaited = hold.into_iter().flat_map(|hold| hold.awaited);
        let is_due = |node: &NodeId| self.sessions.live(*node).is_some() && !self.reconciling.contains(node);
        let due: Vec<NodeId> = awaited.filter(is_due).collect();
        self.reconciling.extend(&due);
        Ok(due)
    }

    /// Whether no jobs may start after a recovery; then [`Self::reconciled`] must be checked.
    pub fn is_held(&self) -> bool {
        self.is_held
    }

    /// The proposal that `node` has reconciled has ended.
    pub fn reconciled_proposed(&mut self, node: NodeId) {
        self.reconciling.remove(&node);
    }

    /// The proposal to stop `job` has ended.
    pub fn stop_proposed(&mut self, job: JobId) {
        self.stops_proposed.remove(&job);
    }
}

fn read_patience(reader: &StateReader) -> Result<Patience, Error> {
    time::patience(reader).map_err(Error::store("read the site's patience"))
}

/// The claims on assigned jobs.
fn claims_of<'a>(
    reader: &StateReader,
    held: impl IntoIterator<Item = (&'a JobId, &'a Job)>,
) -> Result<BTreeMap<JobId, Claim>, Error> {
    let mut claims = BTreeMap::new();
    for (job, row) in held {
        let Some(Assignment { fence, session, .. }) = row.assignment else { continue };
        let is_stopping = row.state == JobState::Stopping;
        claims.insert(*job, Claim { fence, session, is_stopping, finishing: finishing_of(reader, *job)? });
    }
    Ok(claims)
}

/// How long the robot of `job` may continue it while disconnected, and its committed absence.
fn finishing_of(reader: &StateReader, job: JobId) -> Result<Option<Finishing>, Error> {
    let spec = jobs::spec(reader, job).map_err(Error::store("read a job"))?;
    let Some(within_ms) = spec.and_then(|spec| spec.finish_within_ms) else { return Ok(None) };
    let row = jobs::job(reader, job).map_err(Error::store("read a job"))?;
    let absence = row.map(|row| row.absence).unwrap_or_default();
    Ok(Some(Finishing { within: Duration::from_millis(within_ms), absence }))
}
