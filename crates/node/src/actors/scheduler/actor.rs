//! The scheduler's actor. It connects the group, the robots' streams and the state of a leadership.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fleet_core::timing::Timing;
use fleet_core::{BootInstant, Clock, ErrorKind, JobId, NodeId, SessionId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::fsm::Event;
use fleet_model::jobs::command;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{Job, StopCause};
use fleet_model::time::command::PatienceCommand;
use fleet_model::{jobs, members};
use fleet_replication::AppliedEntry;
use futures_util::future::join_all;
use ractor::{Actor, ActorProcessingErr, ActorRef, RpcReplyPort};
use ractor_cluster::RactorMessage;
use serde::Serialize;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, broadcast, mpsc, oneshot};
use tokio::task::JoinHandle;

use super::leader_state::LeaderState;
use super::robot_connections::{RobotConnections, WorkOrder};
use crate::Error;
use crate::actors::tasks::Slot;
use crate::decisions::placement::{PlannedAssignment, RobotView};
use crate::decisions::session::{HeartbeatResponse, HeldJob, LeaderCommand, LeaderTerm, ReleaseCause};
use crate::ports::{Group, LeaderStatus};
use crate::robot_stream::Heartbeat;

/// Interval between checks of sessions and timers.
const TICK: Duration = Duration::from_millis(50);
/// Most queued entries for the scheduler.
const ENTRIES_WAITING_MAX: usize = 256;

/// Messages to the scheduler.
#[derive(Debug, RactorMessage)]
pub(crate) enum SchedulerMessage {
    Tick,
    Load,
    LeaderStatus(LeaderStatus),
    Applied { entry: Arc<AppliedEntry>, permit: OwnedSemaphorePermit },
    Missed,
    Takeover { term: LeaderTerm, latest: Option<BootInstant> },
    HeartbeatsOpened { node: NodeId, number: u64, sender: mpsc::Sender<HeartbeatResponse> },
    WorkOpened { node: NodeId, number: u64, sender: mpsc::Sender<WorkOrder> },
    Closed { node: NodeId, number: u64 },
    Heartbeat { heartbeat: Box<Heartbeat>, permit: OwnedSemaphorePermit },
    Stopped { session: SessionId, held_job: HeldJob },
    Gone { session: SessionId, held_job: HeldJob },
    NeedDefinition { session: SessionId, held_job: HeldJob },
    Returned { session: SessionId, held_job: HeldJob },
    Confirmed { term: LeaderTerm, round: u64, is_confirmed: bool },
    AssignmentsProposed { term: LeaderTerm, proposed: Vec<(PlannedAssignment, bool)> },
    StopProposed { term: LeaderTerm, job: JobId },
    ReconciledProposed { term: LeaderTerm, node: NodeId },
    Fired { more: bool },
    DeleteMore,
    Submit { submission: Box<Submission>, reply: oneshot::Sender<Result<Outcome, fleet_core::Error>> },
    KeysSet { term: LeaderTerm, jobs: Vec<JobId>, done: Vec<JobId> },
    Reserve(Vec<JobId>, RpcReplyPort<Option<JobId>>),
    EndReservation(JobId),
    Explain(JobId, RpcReplyPort<Option<String>>),
    IsDraining(NodeId, oneshot::Sender<bool>),
    Observe(RpcReplyPort<SchedulerObservation>),
}

/// Status of the scheduler.
#[derive(Clone, Debug, Default, Serialize)]
pub struct SchedulerObservation {
    /// The current term; `None` while another node leads.
    pub term: Option<LeaderTerm>,
    /// Queued jobs, as far as they are loaded.
    pub queued: usize,
    /// Jobs assigned to robots.
    pub held: usize,
    /// The robots with a live session.
    pub robots: Vec<RobotView>,
    /// The number of assigned jobs by node.
    pub held_by_node: Vec<(NodeId, usize)>,
}

/// Dependencies of the scheduler.
pub(crate) struct SchedulerArguments {
    pub(crate) node: NodeId,
    pub(crate) timing: Timing,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) group: Arc<dyn Group>,
    /// Retention of ended jobs.
    pub(crate) ended_jobs_kept: Duration,
    /// Most ended jobs to keep.
    pub(crate) ended_jobs_max: Option<u64>,
    pub(crate) slot: Slot<SchedulerMessage>,
    /// Whether the actor ran before in this process.
    pub(crate) has_started: AtomicBool,
}

pub(crate) struct SchedulerState {
    pub(super) arguments: Arc<SchedulerArguments>,
    connections: RobotConnections,
    pub(super) leader_state: Option<LeaderState>,
    /// When a previous instance of this actor may have last renewed a lease; `None` for the first instance.
    renewed_until: Option<BootInstant>,
    tasks: Vec<JoinHandle<()>>,
}

/// The scheduler.
pub(crate) struct Scheduler;

impl Actor for Scheduler {
    type Msg = SchedulerMessage;
    type State = SchedulerState;
    type Arguments = Arc<SchedulerArguments>;

    async fn pre_start(
        &self,
        myself: ActorRef<SchedulerMessage>,
        arguments: Arc<SchedulerArguments>,
    ) -> Result<SchedulerState, ActorProcessingErr> {
        let (applied, leader_status) = (arguments.group.applied(), arguments.group.leader_status());
        let tasks = vec![
            tokio::spawn(follow_applied(myself.clone(), applied)),
            tokio::spawn(crate::actors::tasks::follow(
                myself.clone(),
                leader_status.clone(),
                SchedulerMessage::LeaderStatus,
            )),
            tokio::spawn(crate::actors::tasks::tick_while_leading(myself.clone(), leader_status, TICK, || {
                SchedulerMessage::Tick
            })),
        ];
        // A restarted actor does not know which leases its previous instance renewed until now.
        let renewed_until = arguments.has_started.swap(true, Ordering::SeqCst).then(|| arguments.clock.boot_now());
        arguments.slot.set(myself);
        Ok(SchedulerState {
            arguments,
            connections: RobotConnections::default(),
            leader_state: None,
            renewed_until,
            tasks,
        })
    }

    async fn handle(
        &self,
        myself: ActorRef<SchedulerMessage>,
        message: SchedulerMessage,
        state: &mut SchedulerState,
    ) -> Result<(), ActorProcessingErr> {
        state.handle(&myself, message)?;
        Ok(())
    }

    async fn post_stop(
        &self,
        _: ActorRef<SchedulerMessage>,
        state: &mut SchedulerState,
    ) -> Result<(), ActorProcessingErr> {
        for task in &state.tasks {
            task.abort();
        }
        Ok(())
    }
}

/// Forwards applied entries, a bounded number at a time.
async fn follow_applied(scheduler: ActorRef<SchedulerMessage>, mut applied: broadcast::Receiver<Arc<AppliedEntry>>) {
    let room = Arc::new(Semaphore::new(ENTRIES_WAITING_MAX));
    loop {
        let message = match applied.recv().await {
            Ok(entry) if entry.events.contains(&Event::StateReplaced) => SchedulerMessage::Missed,
            Ok(entry) => {
                let Ok(permit) = Arc::clone(&room).acquire_owned().await else { return };
                SchedulerMessage::Applied { entry, permit }
            }
            Err(broadcast::error::RecvError::Lagged(_)) => SchedulerMessage::Missed,
            Err(broadcast::error::RecvError::Closed) => return,
        };
        if scheduler.cast(message).is_err() {
            return;
        }
    }
}

impl SchedulerState {
    fn handle(&mut self, myself: &ActorRef<SchedulerMessage>, message: SchedulerMessage) -> Result<(), Error> {
        let now = self.arguments.clock.boot_now();
        match message {
            SchedulerMessage::LeaderStatus(leader_status) => self.follow(myself, leader_status)?,
            SchedulerMessage::HeartbeatsOpened { node, number, sender } => {
                if self.may_serve() {
                    self.connections.open_heartbeats(node, number, sender);
                }
            }
            SchedulerMessage::WorkOpened { node, number, sender } => {
                if self.may_serve() {
                    self.connections.open_work(node, number, sender);
                }
            }
            SchedulerMessage::Closed { node, number } => self.connections.close(node, number),
            SchedulerMessage::Observe(reply) => {
                // The caller may have timed out.
                let _ = reply.send(self.observe());
            }
            SchedulerMessage::Submit { submission, reply } => self.propose_submission(myself, submission, reply),
            SchedulerMessage::Explain(job, reply) => {
                let _ = reply.send(self.explain(job)?);
            }
            SchedulerMessage::IsDraining(node, reply) => {
                let _ = reply.send(self.connections.get(node).is_some_and(|connection| connection.report.is_draining));
            }
            SchedulerMessage::Reserve(candidates, reply) => self.reserve(&candidates, reply)?,
            SchedulerMessage::EndReservation(job) => self.end_reservation(job)?,
            message => self.lead(myself, message, now)?,
        }
        Ok(())
    }

    /// Replies with the job that a worker may claim. Without a reply, the caller learns that this node does not lead.
    fn reserve(&mut self, candidates: &[JobId], reply: RpcReplyPort<Option<JobId>>) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let job = leader_state.reserve(&self.arguments.group.reader()?, candidates, self.arguments.clock.now())?;
        match (reply.send(job), job) {
            (Err(_), Some(job)) => self.end_reservation(job),
            _ => Ok(()),
        }
    }

    fn end_reservation(&mut self, job: JobId) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        leader_state.end_reservation(&self.arguments.group.reader()?, job, self.arguments.clock.now())
    }

    /// Whether robots should connect to this node.
    fn may_serve(&self) -> bool {
        self.arguments.group.leader_status().borrow().leader == Some(self.arguments.node)
    }

    fn follow(&mut self, myself: &ActorRef<SchedulerMessage>, leader_status: LeaderStatus) -> Result<(), Error> {
        if leader_status.leader != Some(self.arguments.node) {
            self.connections.close_all();
        }
        if leader_status.serving == self.leader_state.as_ref().map(|leader_state| leader_state.sessions.term()) {
            return Ok(());
        }
        self.leader_state = None;
        let Some(term) = leader_status.serving else { return Ok(()) };
        tracing::info!(epoch = term.epoch, term = term.term, "this node leads its site");
        let reader = self.arguments.group.reader()?;
        self.leader_state = Some(LeaderState::begin(term, &self.arguments.timing, &reader)?);
        cast(myself, SchedulerMessage::Load);
        self.request_takeover_time(myself, term);
        Ok(())
    }

    fn request_takeover_time(&self, myself: &ActorRef<SchedulerMessage>, term: LeaderTerm) {
        let takeover_time = self.arguments.group.takeover_time();
        let (myself, again) = (myself.clone(), self.arguments.timing.group_heartbeat);
        tokio::spawn(async move {
            let latest = takeover_time.await.ok();
            if latest.is_none() {
                tokio::time::sleep(again).await;
            }
            cast(&myself, SchedulerMessage::Takeover { term, latest });
        });
    }

    /// Handles the messages that only concern a leader.
    fn lead(
        &mut self,
        myself: &ActorRef<SchedulerMessage>,
        message: SchedulerMessage,
        now: BootInstant,
    ) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let current = leader_state.sessions.term();
        let only_member = self.arguments.group.is_alone().then_some(self.arguments.node);
        leader_state.sessions.set_only_member(only_member);

        let mut commands = Vec::new();
        match message {
            SchedulerMessage::Tick => {
                commands = leader_state.sessions.tick(now);
                if let Some(command) = leader_state.end_longer_leases(now) {
                    self.propose_and_forget(Action::Patience(command));
                }

                self.tick(myself)?;
                self.delete_old(myself, now)?;
                self.run_schedules()?;
                self.set_keys(myself);
            }
            SchedulerMessage::Load
            | SchedulerMessage::Applied { .. }
            | SchedulerMessage::Missed
            | SchedulerMessage::KeysSet { .. } => commands = self.read(myself, message, now)?,

            // The results of background tasks count only in the term that has started them.
            SchedulerMessage::Takeover { term, latest } if term == current => match latest {
                Some(latest) => {
                    leader_state.sessions.takeover_known(latest.max(self.renewed_until.unwrap_or_default()))
                }
                None => self.request_takeover_time(myself, term),
            },
            SchedulerMessage::AssignmentsProposed { term, proposed } if term == current => {
                leader_state.proposed(&proposed)
            }
            SchedulerMessage::StopProposed { term, job } if term == current => leader_state.stop_proposed(job),
            SchedulerMessage::ReconciledProposed { term, node } if term == current => {
                leader_state.reconciled_proposed(node)
            }

            SchedulerMessage::Fired { more } => {
                leader_state.fired();
                if more {
                    self.check_state(myself)?;
                }
            }
            SchedulerMessage::DeleteMore => leader_state.delete_after = now,
            // A heartbeat counts only once it is confirmed. Placement reads all robots, so it waits for that too.
            SchedulerMessage::Heartbeat { .. } => {
                commands = self.handle_robot(message, now);
                return self.execute(myself, commands);
            }
            message => commands = self.handle_robot(message, now),
        }

        self.execute(myself, commands)?;
        self.place(myself);
        Ok(())
    }

    /// Handles messages of robots, and confirmations of the leadership.
    fn handle_robot(&mut self, message: SchedulerMessage, now: BootInstant) -> Vec<LeaderCommand> {
        let Some(leader_state) = &mut self.leader_state else { return Vec::new() };
        let current = leader_state.sessions.term();
        match message {
            SchedulerMessage::Heartbeat { heartbeat, permit } => {
                let Heartbeat { beat, report } = *heartbeat;
                drop(permit);
                self.connections.report(beat.session.node, report);
                leader_state.sessions.heartbeat(now, beat)
            }
            SchedulerMessage::Confirmed { term, round, is_confirmed } if term == current => {
                if is_confirmed {
                    leader_state.sessions.confirmed(now, round)
                } else {
                    leader_state.sessions.unconfirmed(round)
                }
            }
            SchedulerMessage::Stopped { session, held_job } => leader_state.sessions.stopped(now, session, held_job),
            SchedulerMessage::Gone { session, held_job } => leader_state.sessions.gone(now, session, held_job),
            SchedulerMessage::Returned { session, held_job } => leader_state.sessions.returned(now, session, held_job),
            SchedulerMessage::NeedDefinition { session, held_job } => {
                let order = WorkOrder::Assign { term: current, session, held_job, with_text: true };
                self.connections.order(session.node, order);
                Vec::new()
            }
            _ => Vec::new(),
        }
    }

    /// Updates the state of the leadership from the applied state.
    fn read(
        &mut self,
        myself: &ActorRef<SchedulerMessage>,
        message: SchedulerMessage,
        now: BootInstant,
    ) -> Result<Vec<LeaderCommand>, Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(Vec::new()) };
        let reader = self.arguments.group.reader()?;
        let mut commands = Vec::new();
        match message {
            SchedulerMessage::Applied { entry, permit } => {
                for event in &entry.events {
                    commands.extend(leader_state.applied((now, self.arguments.clock.now()), &reader, event)?);
                }
                drop(permit);
            }
            SchedulerMessage::KeysSet { term, jobs, done } => {
                if term == leader_state.sessions.term() {
                    leader_state.keys_set(&reader, &jobs, &done)?;
                }
            }
            SchedulerMessage::Missed => {
                commands = leader_state.catch_up(now, &reader)?;
                cast(myself, SchedulerMessage::Load);
            }
            _ => {
                if leader_state.load(&reader)? {
                    cast(myself, SchedulerMessage::Load);
                }
            }
        }
        leader_state.find_leases(&reader, self.arguments.clock.now())?;
        Ok(commands)
    }

    fn tick(&mut self, myself: &ActorRef<SchedulerMessage>) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let term = leader_state.sessions.term();
        let late = leader_state.overdue_drains(self.arguments.clock.due_until());
        let reconciled =
            if leader_state.is_held() { leader_state.reconciled(&self.arguments.group.reader()?)? } else { Vec::new() };
        for job in late {
            let stop = Action::Stop { job, cause: StopCause::Drain };
            self.propose_and_report(myself, stop, SchedulerMessage::StopProposed { term, job });
        }
        for node in reconciled {
            let action = Action::Reconciled { node };
            self.propose_and_report(myself, action, SchedulerMessage::ReconciledProposed { term, node });
        }
        self.check_state(myself)
    }

    /// Proposes an action that is repeated while necessary, but only after `over` reported the end of this attempt.
    fn propose_and_report(&self, myself: &ActorRef<SchedulerMessage>, action: Action, over: SchedulerMessage) {
        let (proposed, myself) = (self.arguments.group.propose(action), myself.clone());
        tokio::spawn(async move {
            if let Err(error) = proposed.await {
                tracing::debug!(?over, error = %fleet_core::error::chain(&error), "cannot commit a proposal");
            }
            cast(&myself, over);
        });
    }

    /// Reads the applied state if necessary, and proposes to fire due timers.
    fn check_state(&mut self, myself: &ActorRef<SchedulerMessage>) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        if leader_state.needs_check() {
            leader_state.check(&self.arguments.group.reader()?)?;
        }
        if !leader_state.begin_firing(self.arguments.clock.due_until()) {
            return Ok(());
        }
        let proposed = self.arguments.group.propose(Action::FireTimers);
        let myself = myself.clone();
        tokio::spawn(async move {
            let more = matches!(proposed.await, Ok(Outcome::Fired { more: true, .. }));
            cast(&myself, SchedulerMessage::Fired { more });
        });
        Ok(())
    }

    /// Proposes the possible assignments.
    fn place(&mut self, myself: &ActorRef<SchedulerMessage>) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let assignments = leader_state.place(&self.connections, self.arguments.clock.now());
        if assignments.is_empty() {
            return;
        }
        let term = leader_state.sessions.term();
        let propose = |assigned: &PlannedAssignment| assign(Arc::clone(&self.arguments.group), term, *assigned);
        let proposals: Vec<_> = assignments.iter().map(propose).collect();
        let myself = myself.clone();
        tokio::spawn(async move {
            let proposed = assignments.into_iter().zip(join_all(proposals).await).collect();
            cast(&myself, SchedulerMessage::AssignmentsProposed { term, proposed });
        });
    }

    /// Proposes a submitted job. If a robot is free, the same commit assigns it.
    fn propose_submission(
        &mut self,
        myself: &ActorRef<SchedulerMessage>,
        submission: Box<Submission>,
        reply: oneshot::Sender<Result<Outcome, fleet_core::Error>>,
    ) {
        let job = submission.job;
        let offered = self.leader_state.as_mut().and_then(|leader_state| {
            let session = leader_state.offer(&submission, &self.connections, self.arguments.clock.now())?;
            Some((leader_state.sessions.term(), PlannedAssignment { job, attempt: 0, session }))
        });
        let action = match offered {
            Some((_, PlannedAssignment { session, .. })) => Action::SubmitAssigned { submission, session },
            None => Action::Submit(submission),
        };
        let proposed = self.arguments.group.propose(action);
        let myself = myself.clone();
        tokio::spawn(async move {
            let result = proposed.await;
            if let Some((term, assigned)) = offered {
                let is_applied = matches!(result, Ok(Outcome::Assigned { .. }));
                cast(&myself, SchedulerMessage::AssignmentsProposed { term, proposed: vec![(assigned, is_applied)] });
            }
            // The caller may have timed out.
            let _ = reply.send(result);
        });
    }

    fn execute(&mut self, myself: &ActorRef<SchedulerMessage>, commands: Vec<LeaderCommand>) -> Result<(), Error> {
        let commands = self.without_early_releases(commands)?;
        let Some(leader_state) = &self.leader_state else { return Ok(()) };
        let term = leader_state.sessions.term();
        for command in commands {
            match command {
                LeaderCommand::ConfirmLeadership { round } => {
                    let confirmed = self.arguments.group.confirm_leadership();
                    let myself = myself.clone();
                    tokio::spawn(async move {
                        let is_confirmed = confirmed.await.is_ok();
                        cast(&myself, SchedulerMessage::Confirmed { term, round, is_confirmed });
                    });
                }
                LeaderCommand::Answer(answer) => self.connections.answer(answer),
                LeaderCommand::Opened { session } => {
                    tracing::info!(%session, "robot session opened");
                    if session.number > 1 {
                        self.propose_and_forget(Action::Patience(PatienceCommand::Reopened(session)));
                    }
                }
                LeaderCommand::Closed { session } => tracing::info!(%session, "robot session ended"),
                LeaderCommand::SendAssign { session, held_job } => {
                    let order = WorkOrder::Assign { term, session, held_job, with_text: false };
                    self.connections.order(session.node, order);
                }
                LeaderCommand::SendStop { session, held_job } => {
                    let cause = leader_state.stop_cause(held_job.job, session.node, self.arguments.clock.due_until());
                    self.connections.order(session.node, WorkOrder::Stop { term, session, held_job, cause });
                }
                LeaderCommand::SendQuery { session, held_job } => {
                    self.connections.order(session.node, WorkOrder::Query { term, session, held_job });
                }
                LeaderCommand::SendRefused { session, held_job } => {
                    self.connections.order(session.node, WorkOrder::Refuse { session, held_job });
                }
                LeaderCommand::Rebind { session, held_job: HeldJob { job, fence } } => {
                    self.propose_and_forget(Action::Rebind { job, fence, session });
                }
                LeaderCommand::NoteAbsence { held_job: HeldJob { job, fence }, absence } => {
                    self.propose_and_forget(Action::NoteAbsence { job, fence, absence });
                }
                LeaderCommand::Release { held_job, cause } => self.propose_and_forget(release(held_job, cause)),
            }
        }
        Ok(())
    }

    /// Removes the releases of jobs whose robots may still run a step.
    fn without_early_releases(&mut self, commands: Vec<LeaderCommand>) -> Result<Vec<LeaderCommand>, Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(commands) };
        let mut due = Vec::with_capacity(commands.len());
        for command in commands {
            let is_early = match command {
                LeaderCommand::Release { held_job, cause } => {
                    leader_state.waits_for_steps(&self.arguments.group.reader()?, held_job, cause)?
                }
                _ => false,
            };
            if !is_early {
                due.push(command);
            }
        }
        Ok(due)
    }

    /// Proposes an action that is repeated while necessary.
    fn propose_and_forget(&self, action: Action) {
        let proposed = self.arguments.group.propose(action);
        tokio::spawn(async move {
            if let Err(error) = proposed.await {
                tracing::debug!(error = %fleet_core::error::chain(&error), "a proposal failed");
            }
        });
    }

    /// Why a job is waiting for a robot or for disk space, or since when the robot that keeps a job has been disconnected.
    /// `None` in other cases, or if this node does not lead.
    fn explain(&self, job: JobId) -> Result<Option<String>, Error> {
        let Some(leader_state) = &self.leader_state else { return Ok(None) };
        let clock = &self.arguments.clock;
        if let Some((elapsed, rest)) = leader_state.sessions.absence(clock.boot_now(), job) {
            return self.explain_absence(job, elapsed, clock.now().saturating_add(rest)).map(Some);
        }
        if let Some(disk) = self.arguments.group.disk_space().filter(|disk| disk.stops_jobs()) {
            return Ok(Some(disk.waiting_reason()));
        }
        let reader = self.arguments.group.reader()?;
        let reason = leader_state.waiting_reason(&reader, job, &self.connections, clock.now())?;
        let row = jobs::job(&reader, job).map_err(Error::store("read a job"))?;
        Ok(reason.map(|reason| match row.as_ref().and_then(Job::recalled_from) {
            _ if leader_state.is_held() => {
                "no jobs start after the recovery until every remaining node has reported".to_owned()
            }
            Some(site) => format!("{reason}; it was recalled, and `fleetctl job resend` sends it to site {site} again"),
            None => reason.to_string(),
        }))
    }

    fn explain_absence(&self, job: JobId, elapsed: Duration, until: Timestamp) -> Result<String, Error> {
        let reader = self.arguments.group.reader()?;
        let row = jobs::job(&reader, job).map_err(Error::store("read a job"))?;
        let node = row.as_ref().and_then(|row| row.node).unwrap_or_default();
        let name = members::node(&reader, node).map_err(Error::store("read a node"))?.map(|node| node.profile.name);
        let name = name.unwrap_or_else(|| node.to_string());
        let disconnected = format_duration(elapsed);
        let spec = jobs::spec(&reader, job).map_err(Error::store("read a job"))?;
        let right = match spec.and_then(|spec| spec.finish_within_ms) {
            Some(_) => format!("it may continue the job until {until}"),
            None => format!(
                "it may still run a step that must not run twice, so the job waits until {until}, or until that node is back"
            ),
        };
        let stop = match row.and_then(|row| row.stop) {
            None => "",
            Some(_) => "; it will stop when it reconnects",
        };
        Ok(format!("robot {name} has been disconnected for {disconnected}; {right}{stop}"))
    }

    fn observe(&self) -> SchedulerObservation {
        let Some(leader_state) = &self.leader_state else { return SchedulerObservation::default() };
        SchedulerObservation {
            term: Some(leader_state.sessions.term()),
            queued: leader_state.queued(),
            held: leader_state.sessions.claims().count(),
            robots: leader_state.robots(&self.connections),
            held_by_node: leader_state.sessions.held_by_node().collect(),
        }
    }
}

/// Proposes an assignment in `term`. Returns whether it was applied.
async fn assign(group: Arc<dyn Group>, term: LeaderTerm, assigned: PlannedAssignment) -> bool {
    let PlannedAssignment { job, attempt, session } = assigned;
    loop {
        let proposed = group.propose(Action::Assign { job, attempt, session }).await;
        let is_leading = group.leader_status().borrow().serving == Some(term);
        match proposed {
            Ok(outcome) => return matches!(outcome, Outcome::Assigned { .. }),
            // It may still be applied, so the job must keep its place in the limits of its queue. A repeat has the same
            // outcome.
            Err(error) if error.kind == ErrorKind::DeadlineExceeded && is_leading => {}
            Err(_) => return false,
        }
    }
}

/// Formats a duration in its two largest units.
fn format_duration(duration: Duration) -> String {
    let seconds = duration.as_secs();
    match (seconds / 3_600, seconds / 60 % 60, seconds % 60) {
        (0, 0, seconds) => format!("{seconds} s"),
        (0, minutes, seconds) => format!("{minutes} min {seconds} s"),
        (hours, minutes, _) => format!("{hours} h {minutes} min"),
    }
}

fn release(HeldJob { job, fence }: HeldJob, cause: ReleaseCause) -> Action {
    let cause = match cause {
        ReleaseCause::Absent { number } => return Action::ReleaseAbsent { job, fence, number },
        ReleaseCause::Stopped => command::ReleaseCause::Stopped,
        ReleaseCause::Gone => command::ReleaseCause::Gone,
        ReleaseCause::Superseded | ReleaseCause::Lost => command::ReleaseCause::Lost,
    };
    Action::Release { job, fence, cause }
}

pub(super) fn cast(scheduler: &ActorRef<SchedulerMessage>, message: SchedulerMessage) {
    if scheduler.cast(message).is_err() {
        tracing::debug!("the scheduler has stopped");
    }
}
