//! The robot's side of its session: the jobs it holds, how long it may act for them, and which messages it must reject.
//!
//! It neither sends nor starts anything and reads no clock; it returns [`RobotCommand`]s. The actor reports the end of
//! every started job with [`RobotSession::ended`]. Only then may a new session open.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Fence, JobId, NodeId, SessionId};

use super::{HeartbeatResponse, HeldJob, LeaderTerm, LeaseDecision, LeaseHeartbeat};

/// Commands for the robot's actor, in order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RobotCommand {
    /// Send this heartbeat.
    SendBeat(LeaseHeartbeat),
    /// Start this job.
    Start(HeldJob),
    /// Stop this job and report its end.
    Stop(HeldJob),
    /// Abort this job immediately, because the right to run it has ended, and report its end.
    Abort(HeldJob),
    /// The session has ended, but this job may continue: from now on use the own journal.
    ContinueDisconnected(HeldJob),
    /// The group has bound this job to the current session: send its uncommitted records.
    Reconnect(HeldJob),
    /// Report to the leader that this job of an earlier session has continued.
    SendReturned {
        /// The current session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Report to the leader that this job has stopped.
    SendStopped {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Report to the leader that this job is not held and will not be.
    SendGone {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
}

/// How a job ended on this robot.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum EndKind {
    /// Its last records are committed.
    Finished,
    /// It was stopped on request.
    Stopped,
    /// It is handed back unfinished.
    HandedBack,
    /// It is unfinished, and records in the own journal are undelivered. The robot releases it after their delivery,
    /// when the leader queries it again.
    JournalPending,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
enum Phase {
    Running,
    Stopping,
    /// The right to run it has ended; waits for the actor's report.
    Aborting,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Held {
    fence: Fence,
    phase: Phase,
    /// Set if it may continue while disconnected.
    finishing: Option<Finishing>,
    /// Whether its session has ended and it is not bound to a new one.
    is_disconnected: bool,
}

/// How long a job may continue while disconnected.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Finishing {
    within: Duration,
    /// When the right to run it ends: `within` after the last confirmed heartbeat of its session was sent.
    until: BootInstant,
    /// Whether the job has this right only while it has open steps.
    is_for_steps: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Sent {
    sequence: u64,
    at: BootInstant,
    held_jobs: Vec<HeldJob>,
}

/// The current session.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Current {
    id: SessionId,
    first_sent: BootInstant,
    last_sent: BootInstant,
    /// When the lease ends; `None` before the first response.
    until: Option<BootInstant>,
    /// When the latest heartbeat that a leader has confirmed was sent.
    confirmed_at: BootInstant,
}

/// The sessions of a robot during one boot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct RobotSession {
    node: NodeId,
    boot: u64,
    /// The lease at a site without patience, as the robot counts it.
    base_lease: Duration,
    /// The latest lease that a leader has granted, as the robot counts it.
    lease: Duration,
    /// Whether its node is the only member of the site.
    is_alone: bool,
    beat_interval: Duration,
    opens_after: BootInstant,
    number_last: u64,
    sequence_last: u64,
    term_seen: LeaderTerm,
    current: Option<Current>,
    held: BTreeMap<JobId, Held>,
    done: BTreeMap<JobId, Fence>,
    settled_before: Fence,
    sent: VecDeque<Sent>,
    returned_at: Option<BootInstant>,
}

impl RobotSession {
    /// The robot of `node` in boot `boot`, which is already stored. It opens no session before `opens_after`:
    /// immediately if no guard of the previous boot is alive, otherwise after one lease.
    pub fn new(node: NodeId, boot: u64, timing: &Timing, opens_after: BootInstant) -> Self {
        Self {
            node,
            boot,
            base_lease: timing.robot_lease_at_robot(),
            lease: timing.robot_lease_at_robot(),
            is_alone: false,
            beat_interval: timing.robot_heartbeat(),
            opens_after,
            number_last: 0,
            sequence_last: 0,
            term_seen: LeaderTerm::default(),
            current: None,
            held: BTreeMap::new(),
            done: BTreeMap::new(),
            settled_before: Fence::default(),
            sent: VecDeque::new(),
            returned_at: None,
        }
    }

    /// Numbers the sessions after `number`, for a robot that restarts within a boot.
    #[must_use]
    pub fn after_number(mut self, number: u64) -> Self {
        self.number_last = self.number_last.max(number);
        self
    }

    /// The guards of the previous boot have ended, so a session may open.
    pub fn guards_gone(&mut self, now: BootInstant) {
        self.opens_after = self.opens_after.min(now);
    }

    /// Sets whether its node is the only member of the site. An open session does not expire meanwhile.
    pub fn set_alone(&mut self, is_alone: bool) {
        self.is_alone = is_alone;
    }

    /// The length of the latest lease.
    pub fn lease(&self) -> Duration {
        self.lease
    }

    /// The current session.
    pub fn session(&self) -> Option<SessionId> {
        self.current.map(|current| current.id)
    }

    /// The highest known leader term.
    pub fn term_seen(&self) -> LeaderTerm {
        self.term_seen
    }

    /// When the lease ends, if a leader has renewed the session.
    pub fn lease_until(&self) -> Option<BootInstant> {
        let until = self.current?.until?;
        Some(if self.is_alone { BootInstant::NEVER } else { until })
    }

    /// All held jobs.
    pub fn held(&self) -> impl Iterator<Item = HeldJob> + '_ {
        self.held.iter().map(|(job, held)| HeldJob { job: *job, fence: held.fence })
    }

    /// Whether `held_job` is held and neither stopping nor aborting.
    pub fn is_running(&self, held_job: HeldJob) -> bool {
        self.phase(held_job) == Some(Phase::Running)
    }

    /// Whether `held_job` is stopping.
    pub fn is_stopping(&self, held_job: HeldJob) -> bool {
        self.phase(held_job) == Some(Phase::Stopping)
    }

    /// Whether `held_job` is held in any phase.
    pub fn is_held(&self, held_job: HeldJob) -> bool {
        self.phase(held_job).is_some()
    }

    /// Whether `held_job` is bound to the current session.
    pub fn is_bound(&self, held_job: HeldJob) -> bool {
        self.held.get(&held_job.job).is_some_and(|held| held.fence == held_job.fence && !held.is_disconnected)
    }

    /// How long the robot may act for `held_job`: until its lease ends, or longer if the job may continue while
    /// disconnected.
    pub fn acts_until(&self, held_job: HeldJob) -> BootInstant {
        let Some(held) = self.held.get(&held_job.job).filter(|held| held.fence == held_job.fence) else {
            return BootInstant::default();
        };
        if held.phase == Phase::Aborting {
            return BootInstant::default();
        }
        let lease = if held.is_disconnected { None } else { self.lease_until() };
        let finishing = held.finishing.map(|finishing| finishing.until);
        lease.max(finishing).unwrap_or_default()
    }

    fn phase(&self, held_job: HeldJob) -> Option<Phase> {
        self.held.get(&held_job.job).filter(|held| held.fence == held_job.fence).map(|held| held.phase)
    }

    /// Whether the robot may start an effect for `held_job` at `now`.
    pub fn may_act(&self, now: BootInstant, held_job: HeldJob) -> bool {
        now < self.acts_until(held_job)
    }

    /// Ends an expired session, opens a new one if possible, and sends due heartbeats.
    pub fn tick(&mut self, now: BootInstant) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        self.end_expired(now, &mut commands);
        self.open_if_possible(now, &mut commands);
        if let Some(current) = self.current
            && now.saturating_since(current.last_sent) >= self.beat_interval
        {
            self.beat(now, &mut commands);
        }
        self.report_returned(now, &mut commands);
        commands
    }

    /// Like [`Self::tick`], at the time when all robots of the site send heartbeats, so that one quorum confirmation
    /// covers them all. Sends a heartbeat unless the last one is very recent.
    pub fn shared_tick(&mut self, now: BootInstant) -> Vec<RobotCommand> {
        let mut commands = self.tick(now);
        if self.current.is_some_and(|current| now.saturating_since(current.last_sent) >= self.beat_interval / 5) {
            self.beat(now, &mut commands);
        }
        commands
    }

    /// Another leader is reachable; sends a heartbeat immediately.
    pub fn leader_changed(&mut self, now: BootInstant) -> Vec<RobotCommand> {
        let mut commands = self.tick(now);
        let has_beat = commands.iter().any(|command| matches!(command, RobotCommand::SendBeat(_)));
        if self.current.is_some() && !has_beat {
            self.beat(now, &mut commands);
        }
        commands
    }

    /// Processes the response to a heartbeat.
    pub fn answered(&mut self, now: BootInstant, answer: HeartbeatResponse) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        self.end_expired(now, &mut commands);
        if self.session() != Some(answer.session) || answer.term < self.term_seen {
            return commands;
        }
        self.term_seen = answer.term;

        let was_opening_late = self.current.is_some_and(|own| own.until.is_none() && own.first_sent < own.last_sent);
        match answer.verdict {
            LeaseDecision::Dead => self.close(&mut commands),
            LeaseDecision::Renewed { held_jobs, settled_before } => {
                self.renew(answer.sequence, self.base_lease, &held_jobs, settled_before, &mut commands);
            }
            LeaseDecision::RenewedFor { held_jobs, settled_before, lease } => {
                self.renew(answer.sequence, Timing::without_margin(lease), &held_jobs, settled_before, &mut commands);
            }
        }
        // The first lease counts from the first heartbeat. What is left of it may not outlast a change of the leader.
        if was_opening_late && self.lease_until().is_some() {
            self.beat(now, &mut commands);
        }
        self.open_if_possible(now, &mut commands);
        self.report_returned(now, &mut commands);
        commands
    }

    /// A leader has granted `lease` for the heartbeat `sequence`, and renewed the jobs `renewed`.
    fn renew(
        &mut self,
        sequence: u64,
        lease: Duration,
        renewed: &[HeldJob],
        settled_before: Fence,
        commands: &mut Vec<RobotCommand>,
    ) {
        let index = self.sent.iter().position(|sent| sent.sequence == sequence);
        let Some(sent) = index.and_then(|index| self.sent.remove(index)) else { return };
        let Some(current) = &mut self.current else { return };

        let counts_from = if current.until.is_some() { sent.at } else { current.first_sent };
        current.until = current.until.max(Some(counts_from.saturating_add(lease)));
        current.confirmed_at = current.confirmed_at.max(counts_from);
        self.lease = lease;
        for held in self.held.values_mut().filter(|held| !held.is_disconnected) {
            extend(held, current.confirmed_at);
        }

        for held_job in sent.held_jobs.iter().filter(|held_job| !renewed.contains(held_job)) {
            self.abort(*held_job, commands);
        }
        self.remove_done_before(settled_before);
    }

    /// When the latest confirmed heartbeat of the current session was sent.
    fn confirmed_at(&self) -> Option<BootInstant> {
        self.current.filter(|current| current.until.is_some()).map(|current| current.confirmed_at)
    }

    /// A leader of `term` assigned `held_job` in `session`; the robot may continue it for `finish_within` while
    /// disconnected. Binds a disconnected job to the session. A job with an undelivered journal (`is_undelivered`) does
    /// not start again; the response follows after the delivery.
    pub fn assigned(
        &mut self,
        now: BootInstant,
        term: LeaderTerm,
        session: SessionId,
        held_job: HeldJob,
        finish_within: Option<Duration>,
        is_undelivered: bool,
    ) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        if !self.is_valid(now, term, session, &mut commands) {
            return commands;
        }
        let Some(confirmed_at) = self.confirmed_at() else { return commands };
        match self.held.get(&held_job.job).copied() {
            Some(held) if held.fence == held_job.fence => self.reconnect(held_job, confirmed_at, &mut commands),
            Some(held) if held.fence > held_job.fence => commands.push(RobotCommand::SendGone { session, held_job }),
            Some(held) => self.abort(HeldJob { job: held_job.job, fence: held.fence }, &mut commands),
            None if is_undelivered => {}
            None if self.is_done(held_job) => commands.push(RobotCommand::SendGone { session, held_job }),
            None => {
                let finishing = finish_within.map(|within| Finishing {
                    within,
                    until: BootInstant::default(),
                    is_for_steps: false,
                });
                let mut held = Held { fence: held_job.fence, phase: Phase::Running, finishing, is_disconnected: false };
                extend(&mut held, confirmed_at);
                self.held.insert(held_job.job, held);
                commands.push(RobotCommand::Start(held_job));
            }
        }
        commands
    }

    /// A leader of `term` stops `held_job` of `session`. With an undelivered journal (`is_undelivered`), the response
    /// follows after the delivery.
    pub fn stop(
        &mut self,
        now: BootInstant,
        term: LeaderTerm,
        session: SessionId,
        held_job: HeldJob,
        is_undelivered: bool,
    ) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        if !self.is_valid(now, term, session, &mut commands) {
            return commands;
        }
        // A stop is sent only for jobs bound to the session.
        if let Some(confirmed_at) = self.confirmed_at() {
            self.reconnect(held_job, confirmed_at, &mut commands);
        }
        match self.held.get_mut(&held_job.job) {
            Some(held) if held.fence == held_job.fence => {
                if held.phase == Phase::Running {
                    held.phase = Phase::Stopping;
                    commands.push(RobotCommand::Stop(held_job));
                }
            }
            other => {
                let older = other.map(|held| held.fence).filter(|fence| *fence < held_job.fence);
                if let Some(fence) = older {
                    self.abort(HeldJob { job: held_job.job, fence }, &mut commands);
                }
                if !is_undelivered {
                    self.record_done(held_job);
                    commands.push(RobotCommand::SendStopped { session, held_job });
                }
            }
        }
        commands
    }

    /// A leader of `term` queries in `session` the state of `held_job` from an earlier session. Continued jobs are
    /// reported without a query. With an undelivered journal (`is_undelivered`), the response follows after the
    /// delivery.
    pub fn queried(
        &mut self,
        now: BootInstant,
        term: LeaderTerm,
        session: SessionId,
        held_job: HeldJob,
        is_undelivered: bool,
    ) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        if self.is_valid(now, term, session, &mut commands) && !is_undelivered && !self.held.contains_key(&held_job.job)
        {
            self.record_done(held_job);
            commands.push(RobotCommand::SendGone { session, held_job });
        }
        commands
    }

    /// The start of a step of `held_job` is committed. The robot may now keep the job for `within` while disconnected.
    pub fn steps_opened(&mut self, now: BootInstant, held_job: HeldJob, within: Duration) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        self.end_expired(now, &mut commands);

        if let Some(confirmed_at) = self.confirmed_at()
            && let Some(held) = self.bound_mut(held_job)
            && held.finishing.is_none()
        {
            held.finishing = Some(Finishing { within, until: confirmed_at.saturating_add(within), is_for_steps: true });
        }
        commands
    }

    /// The robot wants to send the end of the last open step of `held_job`. It may do so if [`Self::is_kept_for_steps`] is
    /// false afterwards.
    pub fn steps_closing(&mut self, now: BootInstant, held_job: HeldJob) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        self.end_expired(now, &mut commands);

        if let Some(held) = self.bound_mut(held_job) {
            held.finishing.take_if(|finishing| finishing.is_for_steps);
        }
        commands
    }

    /// Whether the right to `held_job` outlasts the lease because of its open steps.
    pub fn is_kept_for_steps(&self, held_job: HeldJob) -> bool {
        let held = self.held.get(&held_job.job).filter(|held| held.fence == held_job.fence);
        held.and_then(|held| held.finishing).is_some_and(|finishing| finishing.is_for_steps)
    }

    /// `held_job`, if the robot acts for it within the current session.
    fn bound_mut(&mut self, held_job: HeldJob) -> Option<&mut Held> {
        let held = self.held.get_mut(&held_job.job).filter(|held| held.fence == held_job.fence);
        held.filter(|held| !held.is_disconnected && held.phase != Phase::Aborting)
    }

    /// `held_job` has ended on this robot.
    pub fn ended(&mut self, now: BootInstant, held_job: HeldJob, how: EndKind) -> Vec<RobotCommand> {
        let mut commands = Vec::new();
        self.end_expired(now, &mut commands);
        let Some(held) = self.held.get(&held_job.job).copied().filter(|held| held.fence == held_job.fence) else {
            return commands;
        };
        self.held.remove(&held_job.job);
        self.record_done(held_job);
        if let Some(Current { id: session, .. }) = self.current.filter(|_| !held.is_disconnected) {
            match (held.phase, how) {
                (Phase::Aborting, _) | (_, EndKind::Finished | EndKind::JournalPending) => {}
                (Phase::Stopping, _) => commands.push(RobotCommand::SendStopped { session, held_job }),
                (Phase::Running, _) => commands.push(RobotCommand::SendGone { session, held_job }),
            }
        }
        self.open_if_possible(now, &mut commands);
        commands
    }

    /// Whether a message is for the current session and not from an earlier leader.
    fn is_valid(
        &mut self,
        now: BootInstant,
        term: LeaderTerm,
        session: SessionId,
        commands: &mut Vec<RobotCommand>,
    ) -> bool {
        self.end_expired(now, commands);
        self.open_if_possible(now, commands);
        if self.session() != Some(session) || term < self.term_seen {
            return false;
        }
        self.term_seen = term;
        true
    }

    fn is_done(&self, held_job: HeldJob) -> bool {
        held_job.fence < self.settled_before
            || self.done.get(&held_job.job).is_some_and(|fence| held_job.fence <= *fence)
    }

    fn record_done(&mut self, held_job: HeldJob) {
        if held_job.fence >= self.settled_before {
            let fence = self.done.entry(held_job.job).or_insert(held_job.fence);
            *fence = (*fence).max(held_job.fence);
        }
    }

    fn remove_done_before(&mut self, settled_before: Fence) {
        if settled_before > self.settled_before {
            self.settled_before = settled_before;
            self.done.retain(|_, fence| *fence >= settled_before);
        }
    }

    fn abort(&mut self, held_job: HeldJob, commands: &mut Vec<RobotCommand>) {
        if let Some(held) = self.held.get_mut(&held_job.job)
            && held.fence == held_job.fence
            && held.phase != Phase::Aborting
        {
            held.phase = Phase::Aborting;
            commands.push(RobotCommand::Abort(held_job));
        }
    }

    /// Binds a disconnected job to the current session.
    fn reconnect(&mut self, held_job: HeldJob, confirmed_at: BootInstant, commands: &mut Vec<RobotCommand>) {
        let Some(held) = self.held.get_mut(&held_job.job).filter(|held| held.fence == held_job.fence) else { return };
        if held.is_disconnected && held.phase != Phase::Aborting {
            held.is_disconnected = false;
            extend(held, confirmed_at);
            commands.push(RobotCommand::Reconnect(held_job));
        }
    }

    /// Reports continued jobs of earlier sessions to a leader that has confirmed the session, until it binds or rejects
    /// them.
    fn report_returned(&mut self, now: BootInstant, commands: &mut Vec<RobotCommand>) {
        let Some(session) = self.session().filter(|_| self.lease_until().is_some()) else { return };
        if self.returned_at.is_some_and(|at| now.saturating_since(at) < self.beat_interval) {
            return;
        }
        let disconnected = self.held.iter().filter(|(_, held)| held.is_disconnected && held.phase != Phase::Aborting);
        let held_jobs: Vec<HeldJob> =
            disconnected.map(|(job, held)| HeldJob { job: *job, fence: held.fence }).collect();
        if !held_jobs.is_empty() {
            self.returned_at = Some(now);
            commands.extend(held_jobs.into_iter().map(|held_job| RobotCommand::SendReturned { session, held_job }));
        }
    }

    /// Aborts disconnected jobs past their limit, and ends an expired session.
    fn end_expired(&mut self, now: BootInstant, commands: &mut Vec<RobotCommand>) {
        let mut expired = Vec::new();
        for (job, held) in &self.held {
            let held_job = HeldJob { job: *job, fence: held.fence };
            if held.is_disconnected && held.phase != Phase::Aborting && now >= self.acts_until(held_job) {
                expired.push(held_job);
            }
        }
        for held_job in expired {
            self.abort(held_job, commands);
        }
        let Some(current) = self.current else { return };
        if now >= self.lease_until().unwrap_or_else(|| current.first_sent.saturating_add(self.base_lease)) {
            self.close(commands);
        }
    }

    fn close(&mut self, commands: &mut Vec<RobotCommand>) {
        self.current = None;
        self.sent.clear();
        self.returned_at = None;
        for held_job in self.held().collect::<Vec<_>>() {
            match self.held.get_mut(&held_job.job) {
                Some(held) if held.is_disconnected => {}
                Some(held) if held.finishing.is_some() && held.phase != Phase::Aborting => {
                    held.is_disconnected = true;
                    commands.push(RobotCommand::ContinueDisconnected(held_job));
                }
                _ => self.abort(held_job, commands),
            }
        }
    }

    /// Opens the next session when no job of the last one is running, except jobs that may continue while disconnected.
    /// A new session is empty.
    fn open_if_possible(&mut self, now: BootInstant, commands: &mut Vec<RobotCommand>) {
        let is_busy = self.held.values().any(|held| !held.is_disconnected);
        if self.current.is_some() || is_busy || now < self.opens_after {
            return;
        }
        self.number_last += 1;
        let id = SessionId { node: self.node, boot: self.boot, number: self.number_last };
        self.current = Some(Current { id, first_sent: now, last_sent: now, until: None, confirmed_at: now });
        self.done.clear();
        self.settled_before = Fence::default();
        self.beat(now, commands);
    }

    fn beat(&mut self, now: BootInstant, commands: &mut Vec<RobotCommand>) {
        let Some(current) = &mut self.current else { return };
        current.last_sent = now;
        let session = current.id;
        self.sequence_last += 1;
        let live = self.held.iter().filter(|(_, held)| held.phase != Phase::Aborting && !held.is_disconnected);
        let held_jobs: Vec<HeldJob> = live.map(|(job, held)| HeldJob { job: *job, fence: held.fence }).collect();
        self.sent.retain(|sent| now.saturating_since(sent.at) < self.lease);
        self.sent.push_back(Sent { sequence: self.sequence_last, at: now, held_jobs: held_jobs.clone() });
        commands.push(RobotCommand::SendBeat(LeaseHeartbeat {
            session,
            sequence: self.sequence_last,
            term_seen: self.term_seen,
            held_jobs,
        }));
    }
}

/// Extends the limit of `held`: a heartbeat sent at `confirmed_at` was confirmed while `held` was bound to its session.
fn extend(held: &mut Held, confirmed_at: BootInstant) {
    if let Some(finishing) = &mut held.finishing {
        finishing.until = finishing.until.max(confirmed_at.saturating_add(finishing.within));
    }
}

#[cfg(test)]
#[path = "robot_tests.rs"]
mod tests;
