//! The leader's side of robot sessions: one value per leadership, created from the applied state.
//!
//! It neither sends nor proposes anything and reads no clock; it returns [`LeaderCommand`]s. All commands are
//! level-triggered: a lost command is repeated after a later heartbeat or tick.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Fence, JobId, NodeId, SessionId};
use fleet_model::jobs::record::Absence;
use fleet_model::time::record::Patience;
use serde::{Deserialize, Serialize};

use super::absence::{AbsenceAction, AbsenceTimer, Finishing};
use super::{HeartbeatResponse, HeldJob, LeaderTerm, LeaseDecision, LeaseHeartbeat};

/// A committed assignment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Claim {
    /// Its fence.
    pub fence: Fence,
    /// Its session.
    pub session: SessionId,
    /// Whether the job is being stopped.
    pub is_stopping: bool,
    /// Set if the robot may continue the job while disconnected.
    pub finishing: Option<Finishing>,
}

impl Claim {
    /// Whether both have the same fence and session.
    pub fn is_same(&self, other: &Self) -> bool {
        (self.fence, self.session) == (other.fence, other.session)
    }

    /// Whether `session` is a later session of the same boot, and the robot may have continued the job.
    fn may_continue_in(&self, session: SessionId) -> bool {
        self.is_superseded_by(session) && self.session.boot == session.boot
    }

    /// Whether `session` is later than the assignment's, and the job may continue nevertheless.
    fn is_superseded_by(&self, session: SessionId) -> bool {
        self.finishing.is_some() && session.is_newer_than(&self.session)
    }
}

/// Why a job is released.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum ReleaseCause {
    /// The holder confirmed the stop.
    Stopped,
    /// The holder does not have the job and will not get it under this fence.
    Gone,
    /// The holder's node has a newer session.
    Superseded,
    /// The holder's lease expired.
    Lost,
    /// The holder may continue the job while disconnected, but its absence exceeded the limit.
    Absent {
        /// Number of the absence.
        number: u32,
    },
}

/// Commands for the scheduler.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderCommand {
    /// Have a quorum confirm the leadership from now on, and report the result with this round number.
    ConfirmLeadership {
        /// Number of the round.
        round: u64,
    },
    /// Send this response to the robot.
    Answer(HeartbeatResponse),
    /// A session was opened or taken over from an earlier leader; its robot may get jobs.
    Opened {
        /// The session.
        session: SessionId,
    },
    /// A session ended; its robot gets no more jobs.
    Closed {
        /// The session.
        session: SessionId,
    },
    /// Send the assignment, possibly again.
    SendAssign {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Send the stop, possibly again.
    SendStop {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Query the state of an assignment from an earlier session.
    SendQuery {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Reject the robot's right to this job.
    SendRefused {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Propose to bind the assignment to this newer session, because its robot has reconnected and continued the job.
    Rebind {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Propose to commit the holder's absence.
    NoteAbsence {
        /// The job and fence.
        held_job: HeldJob,
        /// The absence.
        absence: Absence,
    },
    /// Propose to release the job. The state machine checks the fence and decides the job's next state.
    Release {
        /// The job and fence.
        held_job: HeldJob,
        /// The cause.
        cause: ReleaseCause,
    },
}

/// A claim and the commands sent for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Tracked {
    claim: Claim,
    sent_at: Option<BootInstant>,
    release: Option<(ReleaseCause, BootInstant)>,
    rebind_at: Option<BootInstant>,
    /// The running absence of a holder that may continue the job while disconnected.
    absence_timer: Option<AbsenceTimer>,
    /// Whether its release may be in the log, so that its holder must not keep it any more.
    is_given_up: bool,
}

/// The newest known session of a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct KnownSession {
    session: SessionId,
    /// When it expires on this leader's clock; `None` after it has ended.
    until: Option<BootInstant>,
}

/// A heartbeat that waits for the confirmation of the leadership.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct WaitingHeartbeat {
    beat: LeaseHeartbeat,
    received_at: BootInstant,
}

/// A running confirmation for the first `covers` waiting heartbeats.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct ConfirmationRound {
    number: u64,
    covers: usize,
}

/// The sessions of a leader. Create it only after the leader's first entry of this leadership is applied.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct LeaderSessions {
    term: LeaderTerm,
    /// The lease at a site without patience.
    base_lease: Duration,
    /// The lease that this leader grants now.
    lease: Duration,
    /// The longest lease of an earlier leader that may still run.
    inherited_lease: Duration,
    /// When the longer leases from before the last change have ended.
    longer_leases_end: BootInstant,
    /// This node, while it is the only member of its site.
    only_member: Option<NodeId>,
    beat_interval: Duration,
    reassign_after: Option<BootInstant>,
    known: BTreeMap<NodeId, KnownSession>,
    claims: BTreeMap<JobId, Tracked>,
    by_node: BTreeMap<NodeId, BTreeMap<Fence, JobId>>,
    fence_max: Fence,
    waiting: VecDeque<WaitingHeartbeat>,
    round: Option<ConfirmationRound>,
    round_last: u64,
}

impl LeaderSessions {
    /// Most waiting heartbeats; further ones are dropped, and robots send new ones.
    const WAITING_MAX: usize = 4_096;

    /// Starts a leadership in `term` with the `claims` of the applied state. No session is known yet. No job is
    /// reassigned because of an expired lease before [`Self::takeover_known`].
    pub fn new(term: LeaderTerm, timing: &Timing, claims: impl IntoIterator<Item = (JobId, Claim)>) -> Self {
        let mut sessions = Self {
            term,
            base_lease: timing.robot_lease,
            lease: timing.robot_lease,
            inherited_lease: timing.robot_lease,
            longer_leases_end: BootInstant::default(),
            only_member: None,
            beat_interval: timing.robot_heartbeat(),
            reassign_after: None,
            known: BTreeMap::new(),
            claims: BTreeMap::new(),
            by_node: BTreeMap::new(),
            fence_max: Fence::default(),
            waiting: VecDeque::new(),
            round: None,
            round_last: 0,
        };
        for (job, claim) in claims {
            sessions.track(job, claim);
        }
        sessions
    }

    /// The same for a site whose applied state has this `patience`.
    #[must_use]
    pub fn with_patience(self, patience: Patience) -> Self {
        Self { lease: self.base_lease * patience.factor, inherited_lease: self.base_lease * patience.longest, ..self }
    }

    /// The site's patience has changed to `factor`.
    pub fn set_patience(&mut self, now: BootInstant, factor: u32) {
        let lease = self.base_lease * factor;
        if lease < self.lease {
            self.longer_leases_end = self.longer_leases_end.max(now.saturating_add(self.lease));
        }
        self.lease = lease;
    }

    /// Whether no robot can have a longer lease than those that this leader grants now.
    pub fn have_longer_leases_ended(&self, now: BootInstant) -> bool {
        self.is_wait_over(now) && now >= self.longer_leases_end
    }

    /// Sets this node while it is the only member of its site. Its sessions then end only when it opens another one.
    pub fn set_only_member(&mut self, node: Option<NodeId>) {
        self.only_member = node;
    }

    /// The term of this leadership.
    pub fn term(&self) -> LeaderTerm {
        self.term
    }

    /// Sets the latest time at which an earlier leader can have renewed a lease, as reported by a majority of voters.
    /// Each voter reports its last contact with an earlier leader, its boot if it restarted since, or the moment it
    /// stopped leading. No job is reassigned because of an expired lease until a full lease after that time.
    pub fn takeover_known(&mut self, latest: BootInstant) {
        self.reassign_after = Some(latest.saturating_add(self.inherited_lease));
    }

    /// Whether all leases of earlier leaders have expired.
    pub fn is_wait_over(&self, now: BootInstant) -> bool {
        self.reassign_after.is_some_and(|from| now >= from)
    }

    /// The live session of `node`, if any.
    pub fn live(&self, node: NodeId) -> Option<SessionId> {
        self.known.get(&node).filter(|known| known.until.is_some()).map(|known| known.session)
    }

    /// The claim on `job`, if it is assigned.
    pub fn claim(&self, job: JobId) -> Option<Claim> {
        self.claims.get(&job).map(|tracked| tracked.claim)
    }

    /// All claims.
    pub fn claims(&self) -> impl Iterator<Item = (JobId, Claim)> + '_ {
        self.claims.iter().map(|(job, tracked)| (*job, tracked.claim))
    }

    /// The claims of `node` in any session.
    pub fn claims_of(&self, node: NodeId) -> impl Iterator<Item = (JobId, Claim)> + '_ {
        self.jobs_of(node)
    }

    /// All live sessions.
    pub fn live_sessions(&self) -> impl Iterator<Item = SessionId> + '_ {
        self.known.values().filter(|known| known.until.is_some()).map(|known| known.session)
    }

    /// The number of jobs held by `node`.
    pub fn held_by(&self, node: NodeId) -> usize {
        self.by_node.get(&node).map_or(0, BTreeMap::len)
    }

    /// The same for all nodes with claims.
    pub fn held_by_node(&self) -> impl Iterator<Item = (NodeId, usize)> + '_ {
        self.by_node.iter().map(|(node, claims)| (*node, claims.len()))
    }

    /// Receives a heartbeat. It is processed after the next confirmation of the leadership.
    pub fn heartbeat(&mut self, now: BootInstant, beat: LeaseHeartbeat) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        if beat.term_seen <= self.term && self.waiting.len() < Self::WAITING_MAX {
            self.waiting.push_back(WaitingHeartbeat { beat, received_at: now });
            self.begin_round(&mut commands);
        }
        commands
    }

    /// A quorum confirmed the leadership after round `round` was requested.
    pub fn confirmed(&mut self, now: BootInstant, round: u64) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        let Some(current) = self.round.filter(|current| current.number == round) else { return commands };
        self.round = None;
        self.release_expired(now, &mut commands);
        for _ in 0..current.covers {
            let Some(waiting) = self.waiting.pop_front() else { break };
            self.process(now, waiting, &mut commands);
        }
        self.begin_round(&mut commands);
        commands
    }

    /// Round `round` was not confirmed; its heartbeats get no response.
    pub fn unconfirmed(&mut self, round: u64) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        let Some(current) = self.round.filter(|current| current.number == round) else { return commands };
        self.round = None;
        self.waiting.drain(..current.covers.min(self.waiting.len()));
        self.begin_round(&mut commands);
        commands
    }

    /// Ends expired sessions and releases jobs whose holder can no longer act.
    pub fn tick(&mut self, now: BootInstant) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        self.release_expired(now, &mut commands);
        commands
    }

    /// An assignment was applied, or bound to another session.
    pub fn assigned(&mut self, now: BootInstant, job: JobId, claim: Claim) -> Vec<LeaderCommand> {
        self.track(job, claim);
        self.send(now, job).into_iter().collect()
    }

    /// A held job is being stopped.
    pub fn stopping(&mut self, now: BootInstant, job: JobId) -> Vec<LeaderCommand> {
        let Some(tracked) = self.claims.get_mut(&job) else { return Vec::new() };
        tracked.claim.is_stopping = true;
        tracked.sent_at = None;
        self.send(now, job).into_iter().collect()
    }

    /// A job was released: it ended, was parked or queued again.
    pub fn released(&mut self, job: JobId) {
        let Some(tracked) = self.claims.remove(&job) else { return };
        let node = tracked.claim.session.node;
        if let Some(jobs) = self.by_node.get_mut(&node) {
            jobs.remove(&tracked.claim.fence);
            if jobs.is_empty() {
                self.by_node.remove(&node);
            }
        }
    }

    /// The robot of `session` confirmed that it no longer acts for `held_job`.
    pub fn stopped(&mut self, now: BootInstant, session: SessionId, held_job: HeldJob) -> Vec<LeaderCommand> {
        self.given_up(now, session, held_job, ReleaseCause::Stopped)
    }

    /// The robot of `session` does not have `held_job` and will not get it.
    pub fn gone(&mut self, now: BootInstant, session: SessionId, held_job: HeldJob) -> Vec<LeaderCommand> {
        self.given_up(now, session, held_job, ReleaseCause::Gone)
    }

    /// The robot of `session` has continued `held_job` from an earlier session of this boot.
    pub fn returned(&mut self, now: BootInstant, session: SessionId, held_job: HeldJob) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        self.release_expired(now, &mut commands);
        if self.live(session.node) != Some(session) {
            return commands;
        }
        match self.claims.get_mut(&held_job.job).filter(|tracked| tracked.claim.fence == held_job.fence) {
            // The assignment in this session is already being sent.
            Some(tracked) if tracked.claim.session == session => {}
            Some(tracked) if tracked.claim.may_continue_in(session) => {
                let is_proposed = tracked.rebind_at.is_some_and(|at| now.saturating_since(at) < self.beat_interval);
                if !is_proposed {
                    tracked.rebind_at = Some(now);
                    commands.push(LeaderCommand::Rebind { session, held_job });
                }
            }
            _ => commands.push(LeaderCommand::SendRefused { session, held_job }),
        }
        commands
    }

    /// Whether to drop a [`LeaderCommand::Release`] of `held_job` for `cause`, because its holder may still run a step. `open_steps`
    /// has the terms for that if the job has open steps in the applied state, which must be read after that command.
    pub fn waits_for_steps(&mut self, held_job: HeldJob, cause: ReleaseCause, open_steps: Option<Finishing>) -> bool {
        let tracked = self.claims.get_mut(&held_job.job).filter(|tracked| tracked.claim.fence == held_job.fence);
        let Some(tracked) = tracked else { return false };

        let is_silent = matches!(cause, ReleaseCause::Lost | ReleaseCause::Superseded);
        let waits = is_silent && open_steps.is_some() && tracked.claim.finishing.is_none() && !tracked.is_given_up;
        if waits {
            tracked.claim.finishing = open_steps;
            tracked.release = None;
        } else {
            tracked.is_given_up = true;
        }
        waits
    }

    /// How long the holder of `job` has been absent, and the remaining time until the job is reassigned. Only for jobs
    /// that may continue while disconnected.
    pub fn absence(&self, now: BootInstant, job: JobId) -> Option<(Duration, Duration)> {
        let tracked = self.claims.get(&job)?;
        let finishing = tracked.claim.finishing?;
        let elapsed = tracked.absence_timer?.elapsed(finishing, now);
        Some((elapsed, Timing::finish_within_at_leader(finishing.within).saturating_sub(elapsed)))
    }

    fn given_up(
        &mut self,
        now: BootInstant,
        session: SessionId,
        held_job: HeldJob,
        cause: ReleaseCause,
    ) -> Vec<LeaderCommand> {
        let mut commands = Vec::new();
        self.release_expired(now, &mut commands);
        let is_live = self.live(session.node) == Some(session);
        let Some(tracked) =
            self.claims.get_mut(&held_job.job).filter(|tracked| is_live && tracked.claim.fence == held_job.fence)
        else {
            return commands;
        };
        let claim = tracked.claim;
        let cause = match cause {
            ReleaseCause::Gone if claim.session == session => ReleaseCause::Gone,
            ReleaseCause::Gone if claim.may_continue_in(session) => ReleaseCause::Gone,
            // The node restarted since, which counts as a loss, as for every other job.
            ReleaseCause::Gone if claim.is_superseded_by(session) => ReleaseCause::Superseded,
            _ if claim.session == session && claim.is_stopping => cause,
            _ => return commands,
        };
        tracked.release = Some((cause, now));
        commands.push(LeaderCommand::Release { held_job, cause });
        commands
    }

    fn track(&mut self, job: JobId, claim: Claim) {
        self.released(job);
        self.fence_max = self.fence_max.max(claim.fence);
        self.by_node.entry(claim.session.node).or_default().insert(claim.fence, job);
        let tracked =
            Tracked { claim, sent_at: None, release: None, rebind_at: None, absence_timer: None, is_given_up: false };
        self.claims.insert(job, tracked);
    }

    fn begin_round(&mut self, commands: &mut Vec<LeaderCommand>) {
        if self.round.is_none() && !self.waiting.is_empty() {
            self.round_last += 1;
            self.round = Some(ConfirmationRound { number: self.round_last, covers: self.waiting.len() });
            commands.push(LeaderCommand::ConfirmLeadership { round: self.round_last });
        }
    }

    /// Processes a heartbeat after the leadership was confirmed.
    fn process(&mut self, now: BootInstant, waiting: WaitingHeartbeat, commands: &mut Vec<LeaderCommand>) {
        let WaitingHeartbeat { beat, received_at } = waiting;
        let until = received_at.saturating_add(self.lease);
        let is_accepted = self.accepts(now, &beat) && (now < until || self.is_only_member(beat.session));
        if is_accepted {
            self.renew(beat.session, until, commands);
        }
        let verdict = if is_accepted { self.renewal(&beat) } else { LeaseDecision::Dead };
        commands.push(LeaderCommand::Answer(HeartbeatResponse {
            term: self.term,
            session: beat.session,
            sequence: beat.sequence,
            verdict,
        }));
        if is_accepted {
            self.release_expired(now, commands);
            self.resend(received_at, &beat, commands);
        }
    }

    /// Whether the session of `beat` is live, or may be opened or taken over.
    fn accepts(&self, now: BootInstant, beat: &LeaseHeartbeat) -> bool {
        let session = beat.session;
        let is_overtaken = self.jobs_of(session.node).any(|(_, claim)| claim.session.is_newer_than(&session));
        match self.known.get(&session.node) {
            Some(known) if known.session == session => known.until.is_some(),
            Some(known) if known.session.is_newer_than(&session) => false,
            _ => {
                !is_overtaken && (beat.held_jobs.is_empty() || !self.is_wait_over(now) || self.is_only_member(session))
            }
        }
    }

    fn is_only_member(&self, session: SessionId) -> bool {
        self.only_member == Some(session.node)
    }

    fn renew(&mut self, session: SessionId, until: BootInstant, commands: &mut Vec<LeaderCommand>) {
        match self.known.get_mut(&session.node) {
            Some(known) if known.session == session => known.until = known.until.max(Some(until)),
            older => {
                if let Some(KnownSession { session: superseded, until: Some(_) }) = older {
                    commands.push(LeaderCommand::Closed { session: *superseded });
                }
                self.known.insert(session.node, KnownSession { session, until: Some(until) });
                commands.push(LeaderCommand::Opened { session });
            }
        }
    }

    /// The jobs of `beat` that match the applied state, and the fence below which all assignments have ended.
    fn renewal(&self, beat: &LeaseHeartbeat) -> LeaseDecision {
        let holds = |held_job: &HeldJob| {
            self.claim(held_job.job).is_some_and(|claim| claim.fence == held_job.fence && claim.session == beat.session)
        };
        let past = Fence { position: self.fence_max.position.saturating_add(1), ..self.fence_max };
        let oldest = self.by_node.get(&beat.session.node).and_then(|jobs| jobs.keys().next());
        let held_jobs = beat.held_jobs.iter().copied().filter(holds).collect();
        let settled_before = oldest.copied().unwrap_or(past);
        match self.lease == self.base_lease {
            true => LeaseDecision::Renewed { held_jobs, settled_before },
            false => LeaseDecision::RenewedFor { held_jobs, settled_before, lease: self.lease },
        }
    }

    /// Repeats commands whose effect the heartbeat does not show, at most once per interval.
    fn resend(&mut self, received_at: BootInstant, beat: &LeaseHeartbeat, commands: &mut Vec<LeaderCommand>) {
        let due: Vec<JobId> = self
            .jobs_of(beat.session.node)
            .filter(|(job, claim)| {
                let is_listed =
                    beat.held_jobs.iter().any(|held_job| held_job.job == *job && held_job.fence == claim.fence);
                let is_here = claim.session == beat.session && (claim.is_stopping || !is_listed);
                is_here || claim.is_superseded_by(beat.session)
            })
            .map(|(job, _)| job)
            .collect();
        for job in due {
            let sent_at = self.claims.get(&job).and_then(|tracked| tracked.sent_at);
            if sent_at.is_none_or(|at| received_at.saturating_since(at) >= self.beat_interval) {
                commands.extend(self.send(received_at, job));
            }
        }
    }

    fn send(&mut self, now: BootInstant, job: JobId) -> Option<LeaderCommand> {
        let live = self.claims.get(&job).and_then(|tracked| self.live(tracked.claim.session.node));
        let tracked = self.claims.get_mut(&job)?;
        let Claim { fence, session, is_stopping, .. } = tracked.claim;
        let held_job = HeldJob { job, fence };
        if let Some(later) = live.filter(|live| tracked.claim.is_superseded_by(*live)) {
            tracked.sent_at = Some(now);
            return Some(LeaderCommand::SendQuery { session: later, held_job });
        }
        if live != Some(session) {
            return None;
        }
        tracked.sent_at = Some(now);
        Some(if is_stopping {
            LeaderCommand::SendStop { session, held_job }
        } else {
            LeaderCommand::SendAssign { session, held_job }
        })
    }

    fn jobs_of(&self, node: NodeId) -> impl Iterator<Item = (JobId, Claim)> + '_ {
        let jobs = self.by_node.get(&node).into_iter().flat_map(BTreeMap::values);
        jobs.filter_map(|job| self.claim(*job).map(|claim| (*job, claim)))
    }

    /// Ends expired sessions and releases jobs whose holder can no longer act.
    fn release_expired(&mut self, now: BootInstant, commands: &mut Vec<LeaderCommand>) {
        let may_expire = |session: SessionId| self.only_member != Some(session.node);
        for known in self.known.values_mut() {
            let has_expired = known.until.is_some_and(|until| now >= until);
            if has_expired && may_expire(known.session) {
                known.until = None;
                commands.push(LeaderCommand::Closed { session: known.session });
            }
        }

        let is_wait_over = self.is_wait_over(now);
        for (job, tracked) in &mut self.claims {
            let Claim { fence, session, finishing, .. } = tracked.claim;
            let held_job = HeldJob { job: *job, fence };

            let mut cause = match self.known.get(&session.node) {
                Some(known) if known.session.is_newer_than(&session) => ReleaseCause::Superseded,
                Some(known) if known.session == session && known.until.is_some() => {
                    tracked.absence_timer = None;
                    continue;
                }
                _ if is_wait_over && may_expire(session) => {
                    // Ended before the release is proposed, so that a late heartbeat cannot renew it.
                    self.known.insert(session.node, KnownSession { session, until: None });
                    ReleaseCause::Lost
                }
                _ => continue,
            };

            // A job that may finish without the leader stays with its robot until the absence has expired.
            if let Some(finishing) = finishing {
                let timer = tracked.absence_timer.get_or_insert_with(|| AbsenceTimer::begin(finishing, now));
                match timer.due(finishing, now) {
                    AbsenceAction::Nothing => continue,
                    AbsenceAction::Commit(absence) => {
                        commands.push(LeaderCommand::NoteAbsence { held_job, absence });
                        continue;
                    }
                    AbsenceAction::Expired(absence) => cause = ReleaseCause::Absent { number: absence.number },
                }
            }

            // A proposal can be lost, so it is repeated once per heartbeat interval.
            let is_proposed = tracked.release.is_some_and(|(_, at)| now.saturating_since(at) < self.beat_interval);
            if !is_proposed {
                tracked.release = Some((cause, now));
                commands.push(LeaderCommand::Release { held_job, cause });
            }
        }
    }
}

#[cfg(test)]
#[path = "leader_tests.rs"]
mod tests;
