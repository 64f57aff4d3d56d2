//! The robot's actor. It connects the session state machine, the link and the executions.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use fleet_core::cache::Cache;
use fleet_core::limits::OPEN_STEPS_WITHIN;
use fleet_core::timing::{Timing, doubled};
use fleet_core::{BootInstant, NodeId, SessionId};
use fleet_model::jobs::command::{Next, Records};
use fleet_model::jobs::record::{JournalRecord, StopCause};
use fleet_model::members::record::NodeStanding;
use fleet_model::{jobs, members, since, time};
use fleet_replication::Solitude;
use fleet_store::{Evidence, Payload};
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use ractor_cluster::RactorMessage;
use serde::Serialize;
use tokio::sync::{OwnedSemaphorePermit, watch};
use tokio::task::JoinHandle;

use super::jobs::{Jobs, Particulars};
use super::link;
use super::link::Link;
use super::lost_leases::LostLeases;
use super::undelivered_journals::UndeliveredJournals;
use crate::actors::scheduler::LinkServer;
use crate::actors::tasks::{follow, tick_by_clock};
use crate::decisions::session::{EndKind, HeartbeatResponse, HeldJob, RobotCommand, RobotSession};
use crate::execution::Departure;
use crate::execution::batch_size::batch_length;
use crate::execution::runner::ExecutionDeps;
use crate::ports::{Group, LeaderStatus, RobotLink};
use crate::robot_stream::{Heartbeat, RobotReport, RobotStreams, WorkCommand, WorkReport};

/// Ticks per heartbeat interval.
const TICKS_PER_BEAT: u32 = 4;

/// Messages to the robot.
#[derive(Debug, RactorMessage)]
pub(crate) enum RobotMessage {
    Tick {
        /// Whether all robots of the site send a heartbeat at this tick.
        is_shared: bool,
    },
    LeaderStatus(LeaderStatus),
    Dialled {
        number: u64,
        streams: Option<Box<RobotStreams>>,
    },
    Unlinked {
        number: u64,
    },
    Answer {
        number: u64,
        answer: HeartbeatResponse,
    },
    FromLeader {
        message: Box<WorkCommand>,
        permit: OwnedSemaphorePermit,
    },
    Records(Box<Records>),
    /// A batch of an undelivered journal.
    JournalBatch {
        held_job: HeldJob,
        from: u32,
        records: Vec<JournalRecord>,
    },
    /// An undelivered journal cannot be read, and a retry cannot help.
    Unreadable(HeldJob),
    /// The group rejected a journal with this many records, which is kept as evidence; `dropped` earlier ones were
    /// deleted.
    Refused {
        records: usize,
        dropped: usize,
    },
    Ended {
        held_job: HeldJob,
        how: EndKind,
    },
    /// The node stops: its robot accepts no more jobs, and hands back those that it has.
    Stop(Departure),
    Observe(RpcReplyPort<RobotObservation>),
}

/// Status of the robot.
#[derive(Clone, Debug, Serialize)]
pub struct RobotObservation {
    /// Its session, if any.
    pub session: Option<SessionId>,
    /// The leader it is connected to.
    pub linked_to: Option<NodeId>,
    /// Number of its jobs.
    pub jobs: usize,
    /// Its slots.
    pub slots: u32,
    /// Whether it accepts no new jobs.
    pub is_draining: bool,
    /// Undelivered journals written while it was disconnected.
    pub kept_journals: usize,
    /// Records written while it was disconnected that the group rejected, since the robot started.
    pub refused_records: usize,
    /// Rejected journals deleted to make space for later ones, since the robot started.
    pub dropped_journals: usize,
}

/// Dependencies of the robot.
pub(crate) struct RobotArguments {
    pub(crate) node: NodeId,
    pub(crate) boot: u64,
    pub(crate) timing: Timing,
    pub(crate) report: RobotReport,
    /// The current capabilities, which replace those in `report`.
    pub(crate) capabilities: watch::Receiver<Vec<String>>,
    pub(crate) deps: Arc<ExecutionDeps>,
    pub(crate) port: Arc<dyn RobotLink>,
    pub(crate) server: LinkServer,
    pub(crate) group: Arc<dyn Group>,
    /// The start of the node.
    pub(crate) started_at: BootInstant,
    /// The last session number of this boot, kept when the actor restarts.
    pub(crate) number_last: Arc<AtomicU64>,
    /// Whether no guard of the previous boot can be alive. If false at the start, it stays false, because guards of
    /// this boot hold the same lock. That only costs time: the leader waits for the absence limit of the job. Guards of
    /// this boot end their processes when their pipe closes, and a restarted robot waits for one lease.
    pub(crate) guards_gone: bool,
}

pub(crate) struct RobotState {
    arguments: Arc<RobotArguments>,
    report: RobotReport,
    session: RobotSession,
    jobs: Jobs,
    undelivered: UndeliveredJournals,
    refused_records: usize,
    dropped_journals: usize,
    /// Definitions that the leader need not send again.
    definitions: Cache<Payload>,
    /// Set when the node stops; later assignments are handed back.
    departure: Option<Departure>,
    /// Whether every leader of the site is known to wait for open steps.
    may_keep_steps: bool,
    leader: Option<NodeId>,
    link: Option<Link>,
    link_number: u64,
    /// The dials of the current leader that have ended.
    dials: u32,
    dialled_at: BootInstant,
    dial_after: BootInstant,
    answered_at: BootInstant,
    /// The session whose lease the jobs have, if a leader has granted one.
    leased_session: Option<SessionId>,
    lost_leases: LostLeases,
    /// Held while the lease has no end.
    solitude: Option<Solitude>,
    /// The number of ticks from one that is sent to the next.
    tick_stride: watch::Sender<u32>,
    tasks: Vec<JoinHandle<()>>,
}

impl Drop for RobotState {
    /// Gives a lease without an end its regular one, because nothing else would end it.
    fn drop(&mut self) {
        self.session.set_alone(false);
        self.renew_lease();
    }
}

/// The robot.
pub(crate) struct Robot;

impl Actor for Robot {
    type Msg = RobotMessage;
    type State = RobotState;
    type Arguments = Arc<RobotArguments>;

    async fn pre_start(
        &self,
        myself: ActorRef<RobotMessage>,
        arguments: Arc<RobotArguments>,
    ) -> Result<RobotState, ActorProcessingErr> {
        let tick_stride = watch::Sender::new(1);
        let tasks = spawn_message_sources(myself, &arguments, tick_stride.subscribe());

        let now = arguments.deps.clock.boot_now();
        let number_last = arguments.number_last.load(Ordering::SeqCst);
        // A restarted robot does not know what its previous instance left running, so it waits for one lease.
        let lease = arguments.timing.robot_lease * time::patience(&arguments.group.reader()?)?.longest;
        let opens_after = match number_last {
            0 if arguments.guards_gone => arguments.started_at,
            0 => arguments.started_at.saturating_add(lease),
            _ => now.saturating_add(lease),
        };

        let mut undelivered = UndeliveredJournals::default();
        for held_job in arguments.deps.own_journal.undelivered().await? {
            undelivered.add(held_job);
        }

        let session = RobotSession::new(arguments.node, arguments.boot, &arguments.timing, opens_after);
        Ok(RobotState {
            report: arguments.report.clone(),
            session: session.after_number(number_last),
            jobs: Jobs::default(),
            undelivered,
            refused_records: 0,
            dropped_journals: 0,
            definitions: Cache::bounded(fleet_core::limits::CACHED_DEFINITIONS_BYTES_MAX),
            departure: None,
            may_keep_steps: false,
            leader: None,
            link: None,
            link_number: 0,
            dials: 0,
            dialled_at: now,
            dial_after: now,
            answered_at: now,
            leased_session: None,
            lost_leases: LostLeases::default(),
            solitude: None,
            arguments,
            tick_stride,
            tasks,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<RobotMessage>,
        message: RobotMessage,
        state: &mut RobotState,
    ) -> Result<(), ActorProcessingErr> {
        let is_shared_tick = matches!(message, RobotMessage::Tick { is_shared: true });
        let is_other_tick = matches!(message, RobotMessage::Tick { is_shared: false });
        state.handle(&myself, message);

        // An idle robot wakes only for its heartbeats, as long as these come on time.
        if is_other_tick || !state.is_idle() {
            state.set_tick_stride(1);
        } else if is_shared_tick {
            state.set_tick_stride(TICKS_PER_BEAT);
        }
        Ok(())
    }

    async fn post_stop(&self, _: ActorRef<RobotMessage>, state: &mut RobotState) -> Result<(), ActorProcessingErr> {
        for task in &state.tasks {
            task.abort();
        }
        Ok(())
    }
}

impl RobotState {
    fn now(&self) -> BootInstant {
        self.arguments.deps.clock.boot_now()
    }

    fn handle(&mut self, myself: &ActorRef<RobotMessage>, message: RobotMessage) {
        let now = self.now();
        match message {
            RobotMessage::Tick { is_shared } => self.tick(myself, is_shared, now),
            RobotMessage::LeaderStatus(leader_status) => self.follow(myself, leader_status, now),
            RobotMessage::Dialled { number, streams } => self.dialled(myself, number, streams, now),
            RobotMessage::Unlinked { number } => self.unlink(number, now),
            RobotMessage::Answer { number, answer } => {
                if self.link.as_ref().is_some_and(|link| link.number == number) {
                    self.answered_at = now;
                }
                let commands = self.session.answered(now, answer);
                self.execute(commands);
            }
            RobotMessage::FromLeader { message, permit } => {
                self.handle_command(myself, *message, now);
                drop(permit);
            }
            RobotMessage::Records(records) => self.send_records(records),
            RobotMessage::JournalBatch { held_job, from, records } => self.deliver(held_job, from, records),
            RobotMessage::Unreadable(held_job) => {
                // Its rows stay on the disk. The leader is notified that the job is not here, so the job is not
                // blocked.
                self.undelivered.remove(held_job);
            }
            RobotMessage::Refused { records, dropped } => {
                self.refused_records += records;
                self.dropped_journals += dropped;
            }
            RobotMessage::Ended { held_job, mut how } => {
                let has_journal = self.jobs.ended(held_job) || how == EndKind::JournalPending;
                if has_journal && how != EndKind::Finished {
                    self.undelivered.add(held_job);
                    how = EndKind::JournalPending;
                }
                let commands = self.session.ended(now, held_job, how);
                self.execute(commands);
            }
            RobotMessage::Stop(departure) => self.stop_all(departure, now),
            RobotMessage::Observe(reply) => {
                // The caller may have timed out.
                let _ = reply.send(self.observe());
            }
        }
    }

    fn stop_all(&mut self, departure: Departure, now: BootInstant) {
        self.departure = self.departure.max(Some(departure));

        // The leader learns at once that it must not assign the returned jobs to this robot again.
        self.report.is_draining = true;
        let commands = self.session.leader_changed(now);
        self.execute(commands);

        self.jobs.ask_to_leave(departure);
        for held_job in self.jobs.remove_all_incomplete() {
            self.hand_back(held_job, now);
        }
    }

    /// Lets the jobs leave between their steps while this node stops or is drained. The leader enforces a drain's deadline.
    fn follow_departure(&mut self) {
        let is_drained = || {
            let reader = self.arguments.group.reader().ok()?;
            let record = members::node(&reader, self.arguments.node).ok()??;
            (record.standing != NodeStanding::Active).then_some(Departure::BetweenSteps)
        };
        if self.jobs.len() > 0
            && let Some(departure) = self.departure.or_else(is_drained)
        {
            self.jobs.ask_to_leave(departure);
        }
    }

    /// Records of `held_job` were committed. If they open a step, its lease is extended before it starts.
    fn committed(&mut self, held_job: HeldJob, journal_len: u32, is_over: bool, now: BootInstant) {
        self.jobs.acknowledged(held_job, journal_len, is_over);
        let has_opened = self.jobs.has_open_steps(held_job) && !self.session.is_kept_for_steps(held_job);
        if has_opened && self.may_keep_steps() {
            let commands = self.session.steps_opened(now, held_job, OPEN_STEPS_WITHIN);
            self.execute(commands);
        }
        self.jobs.committed(held_job, journal_len, is_over);
    }

    fn may_keep_steps(&mut self) -> bool {
        let gate = || Some(jobs::site(&self.arguments.group.reader().ok()?).ok()?.gate);
        self.may_keep_steps = self.may_keep_steps || gate() >= Some(since::OPEN_STEPS);
        self.may_keep_steps
    }

    fn is_idle(&self) -> bool {
        let is_connected = self.link.is_some() && self.session.lease_until().is_some();
        is_connected && self.jobs.len() == 0 && self.undelivered.len() == 0
    }

    fn set_tick_stride(&self, stride: u32) {
        self.tick_stride.send_if_modified(|current| std::mem::replace(current, stride) != stride);
    }

    fn observe(&self) -> RobotObservation {
        RobotObservation {
            session: self.session.session(),
            linked_to: self.link.as_ref().and(self.leader),
            jobs: self.jobs.len(),
            slots: self.report.slots,
            is_draining: self.report.is_draining,
            kept_journals: self.undelivered.len(),
            refused_records: self.refused_records,
            dropped_journals: self.dropped_journals,
        }
    }

    fn tick(&mut self, myself: &ActorRef<RobotMessage>, is_shared: bool, now: BootInstant) {
        // The earlier proof is dropped only when the lease has its end again.
        let solitude = self.arguments.group.solitude();
        self.session.set_alone(solitude.is_some());
        self.renew_lease();
        self.solitude = solitude;
        self.lost_leases.forget_old(now);

        let lease = self.session.lease();
        if self.link.is_some() && now.saturating_since(self.answered_at) > lease / 2 {
            self.unlink(self.link_number, now);
        }
        self.dial_if_due(myself, now);
        let commands = if is_shared { self.session.shared_tick(now) } else { self.session.tick(now) };
        self.execute(commands);
        for held_job in self.jobs.overdue(now, lease / 2) {
            self.request_again(held_job);
        }
        self.jobs.repeat_notifications();
        self.follow_departure();
        self.read_undelivered(myself, now);
    }

    /// Reads the next undelivered records after a leader has confirmed the session.
    fn read_undelivered(&mut self, myself: &ActorRef<RobotMessage>, now: BootInstant) {
        if self.link.is_none() || self.session.lease_until().is_none() {
            return;
        }
        for (held_job, from) in self.undelivered.due(now, self.session.lease()) {
            let (reading, myself) = (self.arguments.deps.own_journal.read(held_job, from), myself.clone());
            tokio::spawn(async move {
                match reading.await {
                    Ok((from, records)) => {
                        link::report(&myself, RobotMessage::JournalBatch { held_job, from, records })
                    }
                    Err(error) => {
                        log_journal_error(held_job, &error);
                        if !error.kind.is_retryable() {
                            link::report(&myself, RobotMessage::Unreadable(held_job));
                        }
                    }
                }
            });
        }
    }

    /// Sends a batch of a journal, or deletes the journal if nothing is left of it.
    fn deliver(&mut self, HeldJob { job, fence }: HeldJob, from: u32, mut records: Vec<JournalRecord>) {
        if records.is_empty() {
            return self.delete_delivered(HeldJob { job, fence });
        }
        let Some(session) = self.session.session() else { return };
        records.truncate(batch_length(&records));
        let records = Box::new(Records { job, fence, from, records, next: Next::Continue });
        self.send(WorkReport::Records { session, records });
    }

    /// The group has the complete journal. The remaining right to the job is released when the leader requests it.
    fn delete_delivered(&mut self, held_job: HeldJob) {
        if self.undelivered.remove(held_job) {
            let deletion = self.arguments.deps.own_journal.forget(held_job);
            tokio::spawn(async move {
                if let Err(error) = deletion.await {
                    log_journal_error(held_job, &error);
                }
            });
        }
    }

    /// The group has reassigned the job of `held_job`, so its own journal is kept as evidence.
    fn keep_evidence(&mut self, myself: &ActorRef<RobotMessage>, held_job: HeldJob) {
        if self.undelivered.remove(held_job) {
            let refusal = self.arguments.deps.own_journal.refuse(held_job, self.arguments.deps.clock.now());
            let myself = myself.clone();
            tokio::spawn(async move {
                match refusal.await {
                    Ok(Evidence { records, dropped }) => {
                        tracing::warn!(
                            job = %held_job.job, fence = %held_job.fence, records, dropped,
                            "offline journal rejected: the job was reassigned; the records are kept here"
                        );
                        link::report(&myself, RobotMessage::Refused { records, dropped });
                    }
                    Err(error) => log_journal_error(held_job, &error),
                }
            });
        }
    }

    fn request_again(&mut self, held_job: HeldJob) {
        if let Some(session) = self.session.session() {
            self.send(WorkReport::NeedDefinition { session, held_job });
        }
    }

    fn follow(&mut self, myself: &ActorRef<RobotMessage>, leader_status: LeaderStatus, now: BootInstant) {
        // A leader on this node is used in process; a new term counts as a new leader.
        let is_local_change = leader_status.leader == Some(self.arguments.node);
        if leader_status.leader != self.leader || is_local_change {
            self.leader = leader_status.leader;
            self.link = None;
            self.dials = 0;
            self.dial_after = now;
            self.dial_if_due(myself, now);
        }
    }

    fn dial_if_due(&mut self, myself: &ActorRef<RobotMessage>, now: BootInstant) {
        let Some(leader) = self.leader.filter(|_| self.link.is_none() && now >= self.dial_after) else { return };
        // A job would get its times from a clock that may be wrong.
        if !self.arguments.deps.clock.is_set() {
            return;
        }
        self.link_number += 1;
        self.dialled_at = now;
        // The next dial discards this one. A busy or distant leader gets as long as for the response to a heartbeat.
        self.dial_after = now.saturating_add(self.session.lease() / 2);
        let local = (leader == self.arguments.node).then(|| self.arguments.server.clone());
        link::dial(myself.clone(), &self.arguments.port, local, leader, self.link_number);
    }

    fn dialled(
        &mut self,
        myself: &ActorRef<RobotMessage>,
        number: u64,
        streams: Option<Box<RobotStreams>>,
        now: BootInstant,
    ) {
        if number != self.link_number {
            return;
        }
        // The first pauses are short: a new leader refuses links until it knows that a quorum follows it.
        let longest = self.arguments.timing.robot_heartbeat();
        self.dial_after = self.dialled_at.saturating_add(doubled(longest / 8, self.dials, longest));
        self.dials = self.dials.saturating_add(1);

        let Some(streams) = streams else { return };
        self.link = Some(link::open(myself, number, *streams));
        self.answered_at = now;
        let commands = self.session.leader_changed(now);
        self.execute(commands);
        for records in self.jobs.unacknowledged() {
            self.send_records(Box::new(records));
        }
    }

    fn unlink(&mut self, number: u64, now: BootInstant) {
        if self.link.as_ref().is_some_and(|link| link.number == number) {
            self.link = None;
            self.dial_after = self.dial_after.max(now);
        }
    }

    fn handle_command(&mut self, myself: &ActorRef<RobotMessage>, message: WorkCommand, now: BootInstant) {
        match message {
            WorkCommand::Assign(assignment) => self.assigned(myself, *assignment, Particulars::default(), now),
            WorkCommand::AssignFinishing { assignment, finish_within_ms } => {
                self.assigned(myself, *assignment, Particulars::new(Some(finish_within_ms), None), now);
            }
            WorkCommand::AssignScheduled { assignment, finish_within_ms, scheduled_at } => {
                self.assigned(myself, *assignment, Particulars::new(finish_within_ms, Some(scheduled_at)), now);
            }
            WorkCommand::AssignEarlier { assignment, finish_within_ms, scheduled_at } => {
                let particulars = Particulars { is_earlier: true, ..Particulars::new(finish_within_ms, scheduled_at) };
                self.assigned(myself, *assignment, particulars, now);
            }
            WorkCommand::Query { term, session, held_job } => {
                // While a guard of the previous boot may hold a process of the job, the job is not released.
                let is_undelivered = self.undelivered.has(held_job) || !self.arguments.guards_gone;
                let commands = self.session.queried(now, term, session, held_job, is_undelivered);
                self.execute(commands);
            }
            WorkCommand::Journal { session, held_job, first, records } => {
                if self.session.session() == Some(session) {
                    self.jobs.add_journal(held_job, first, records);
                    self.start_if_complete(myself, held_job);
                }
            }
            WorkCommand::JournalStored { session, held_job } => {
                if self.session.session() == Some(session) {
                    self.jobs.set_journal_stored(held_job);
                    self.start_if_complete(myself, held_job);
                }
            }
            WorkCommand::Stop { term, session, held_job, cause } => {
                let commands = self.session.stop(now, term, session, held_job, self.undelivered.has(held_job));
                self.execute(commands);
                if self.session.session() == Some(session) && self.session.is_stopping(held_job) {
                    self.stop(held_job, cause, now);
                }
            }
            WorkCommand::Ack { session, held_job, journal_len, is_over } => {
                if self.session.session() == Some(session) {
                    self.committed(held_job, journal_len, is_over, now);
                    self.undelivered.committed(held_job, journal_len);
                    if is_over {
                        self.delete_delivered(held_job);
                    }
                    self.read_undelivered(myself, now);
                }
            }
            WorkCommand::Refused { session, held_job } => {
                if self.session.session() == Some(session) {
                    self.keep_evidence(myself, held_job);
                    self.refused(held_job, now);
                }
            }
        }
    }

    fn assigned(
        &mut self,
        myself: &ActorRef<RobotMessage>,
        assignment: crate::robot_stream::Assignment,
        particulars: Particulars,
        now: BootInstant,
    ) {
        let finish_within = particulars.finish_within;
        let (held_job, digest) = (assignment.held_job, assignment.definition);
        let is_undelivered = self.undelivered.has(held_job);
        let commands =
            self.session.assigned(now, assignment.term, assignment.session, held_job, finish_within, is_undelivered);
        let is_here = self.session.session() == Some(assignment.session) && self.session.is_running(held_job);
        // A running job needs nothing from the assignment.
        let is_ours = is_here && !self.jobs.has(held_job);
        if is_ours && self.departure.is_some() {
            self.execute(commands);
            return self.hand_back(held_job, now);
        }
        if is_ours {
            let session = assignment.session;
            if let Some(text) = &assignment.definition_text {
                self.definitions.keep(digest, text.as_slice().len(), Arc::new(text.clone()));
                self.jobs.add_definition(digest, text);
            }
            let definition = self.definitions.get(digest).map(Arc::unwrap_or_clone);
            let is_missing = definition.is_none();
            self.jobs.add_assignment(assignment, particulars, definition, now);
            if is_missing {
                self.send(WorkReport::NeedDefinition { session, held_job });
            }
        }
        self.execute(commands);
        if is_ours {
            self.start_if_complete(myself, held_job);
        }
    }

    fn start_if_complete(&mut self, myself: &ActorRef<RobotMessage>, held_job: HeldJob) {
        if let Some(job) = self.jobs.complete(held_job.job) {
            let acts_until = self.session.acts_until(job.held_job);
            self.jobs.start(myself, job, &self.arguments.deps, acts_until);
        }
    }

    /// Hands back an assignment before anything has started.
    fn hand_back(&mut self, held_job: HeldJob, now: BootInstant) {
        let commands = self.session.ended(now, held_job, EndKind::HandedBack);
        self.execute(commands);
    }

    /// Stops `held_job`. An incomplete assignment ends immediately.
    fn stop(&mut self, held_job: HeldJob, cause: StopCause, now: BootInstant) {
        if !self.jobs.stop(held_job, cause) && self.jobs.remove_incomplete(held_job) {
            let commands = self.session.ended(now, held_job, EndKind::Stopped);
            self.execute(commands);
        }
    }

    /// The group does not accept this right to the job any more.
    fn refused(&mut self, held_job: HeldJob, now: BootInstant) {
        if self.jobs.abort(held_job) {
            let commands = self.session.ended(now, held_job, EndKind::Finished);
            self.execute(commands);
        }
    }

    fn send_records(&mut self, records: Box<Records>) {
        let held_job = HeldJob { job: records.job, fence: records.fence };
        if !self.jobs.set_unacknowledged(&records) {
            return;
        }

        // Once the log has the end of the last open step, the leader no longer waits for this robot.
        let is_closing =
            |state: &Self| state.session.is_kept_for_steps(held_job) && !state.jobs.has_open_steps(held_job);
        if is_closing(self) {
            let commands = self.session.steps_closing(self.now(), held_job);
            self.execute(commands);
        }

        if let Some(session) = self.session.session().filter(|_| !is_closing(self)) {
            self.send(WorkReport::Records { session, records });
        }
    }

    fn send(&mut self, message: WorkReport) {
        let is_sent = self.link.as_ref().is_some_and(|link| link.send_work(message));
        if !is_sent && self.link.is_some() {
            // The link is closed or blocked. Important messages are repeated on the next one.
            self.link = None;
        }
    }

    fn renew_lease(&mut self) {
        if let Some(session) = self.session.session() {
            self.arguments.number_last.fetch_max(session.number, Ordering::SeqCst);
        }

        // A session has no lease before its first response, so what ends with a session never gets the next one's lease.
        let until = self.session.lease_until();
        let leased_session = self.session.session().filter(|_| until.is_some());
        if self.leased_session.is_some() && self.leased_session != leased_session {
            self.lost_leases.note(self.now());
        }
        self.leased_session = leased_session;

        self.jobs.renew_leases(until.unwrap_or_default(), |held_job| self.session.acts_until(held_job));
    }

    fn execute(&mut self, commands: Vec<RobotCommand>) {
        self.renew_lease();
        let now = self.now();
        for command in commands {
            match command {
                RobotCommand::SendBeat(beat) => {
                    if let Some(link) = &self.link {
                        self.report.capabilities.clone_from(&self.arguments.capabilities.borrow());
                        link.send_heartbeat(Heartbeat { beat, report: self.report.clone() });
                    }
                }
                // Starts are handled with the content of the assignment, and stops with their cause.
                RobotCommand::Start(_) | RobotCommand::Stop(_) => {}
                RobotCommand::Abort(held_job) => {
                    if self.jobs.abort(held_job) {
                        let more = self.session.ended(now, held_job, EndKind::Stopped);
                        self.execute(more);
                    }
                }
                RobotCommand::ContinueDisconnected(held_job) => {
                    if !self.jobs.set_disconnected(held_job, true) {
                        self.jobs.remove_incomplete(held_job);
                        let more = self.session.ended(now, held_job, EndKind::HandedBack);
                        self.execute(more);
                    }
                }
                RobotCommand::Reconnect(held_job) => {
                    self.jobs.set_disconnected(held_job, false);
                    if let Some(records) = self.jobs.unacknowledged_of(held_job) {
                        self.send_records(Box::new(records));
                    }
                }
                RobotCommand::SendReturned { session, held_job } => {
                    self.send(WorkReport::Returned { session, held_job })
                }
                RobotCommand::SendStopped { session, held_job } => self.send(WorkReport::Stopped { session, held_job }),
                RobotCommand::SendGone { session, held_job } => self.send(WorkReport::Gone { session, held_job }),
            }
        }
    }
}

fn log_journal_error(held_job: HeldJob, error: &fleet_core::Error) {
    tracing::error!(
        job = %held_job.job, error = %fleet_core::error::chain(error),
        "cannot use the robot's own journal"
    );
}

/// Interval at which a stopping node checks its robot.
pub(crate) const OBSERVE_EVERY: Duration = Duration::from_millis(20);

/// Spawns the tasks that send ticks and changes of the leader to `robot`.
fn spawn_message_sources(
    robot: ActorRef<RobotMessage>,
    arguments: &RobotArguments,
    tick_stride: watch::Receiver<u32>,
) -> Vec<JoinHandle<()>> {
    let interval = arguments.timing.robot_heartbeat() / TICKS_PER_BEAT;
    let clock = Arc::clone(&arguments.deps.clock);
    let tick = |number: u64| RobotMessage::Tick { is_shared: number.is_multiple_of(u64::from(TICKS_PER_BEAT)) };

    let ticks = tokio::spawn(tick_by_clock(robot.clone(), clock, interval, tick_stride, tick));
    let leader_changes = tokio::spawn(follow(robot, arguments.group.leader_status(), RobotMessage::LeaderStatus));
    vec![ticks, leader_changes]
}
