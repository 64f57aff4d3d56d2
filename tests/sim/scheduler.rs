//! A node's scheduler: executes the commands of the production leadership ([`LeaderState`]).

use fleet_core::{BootInstant, JobId, NodeId, SessionId};
use fleet_model::command::{Action, Outcome};
use fleet_model::fsm::Event;
use fleet_model::jobs;
use fleet_model::jobs::command;
use fleet_model::jobs::command::Next;
use fleet_model::jobs::record::StopCause;
use fleet_model::time::command::PatienceCommand;
use fleet_node::decisions::placement::PlannedAssignment;
use fleet_node::decisions::session::{HeartbeatResponse, HeldJob, LeaderCommand, LeaderTerm, ReleaseCause};
use fleet_node::robot_stream::{Assignment, Heartbeat, WorkCommand, WorkReport};
use fleet_node::{LeaderState, RobotConnections, WorkOrder};
use fleet_store::{Content, Payload, StateRead, StateReader};
use tokio::sync::mpsc;

use crate::bugs::PlantedBug;
use crate::group::{GroupPart, Question};
use crate::message::{Message, Step};
use crate::schedules;

/// Most messages to robots that wait within one step.
const WAITING_MAX: usize = 4_096;
/// How much too early leases count as expired, if that bug is planted.
const TOO_EARLY: std::time::Duration = std::time::Duration::from_millis(1_000);

/// The recipient of a proposal's outcome.
#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Nobody,
    Client(u64),
    Assigned(LeaderTerm, PlannedAssignment),
    SubmitAssigned(u64, Option<(LeaderTerm, PlannedAssignment)>),
    StopProposed(LeaderTerm, JobId),
    Fired,
    Courier(u64),
    Records { session: SessionId, held_job: HeldJob, leaves: bool },
}

/// The scheduler of one node.
pub(crate) struct Scheduler {
    connections: RobotConnections,
    pub(crate) leader_state: Option<LeaderState>,
    is_takeover_known: bool,
    answers: (mpsc::Sender<HeartbeatResponse>, mpsc::Receiver<HeartbeatResponse>),
    orders: (mpsc::Sender<WorkOrder>, mpsc::Receiver<WorkOrder>),
}

impl Scheduler {
    pub(crate) fn new() -> Self {
        Self {
            connections: RobotConnections::default(),
            leader_state: None,
            is_takeover_known: false,
            answers: mpsc::channel(WAITING_MAX),
            orders: mpsc::channel(WAITING_MAX),
        }
    }

    fn term(&self) -> Option<LeaderTerm> {
        self.leader_state.as_ref().map(|leader_state| leader_state.sessions.term())
    }

    /// Handles a possible change of the leadership.
    pub(crate) fn follow(&mut self, step: &mut Step<'_>, group: &mut GroupPart) {
        if group.leader(step) != Some(group.node) {
            self.connections.close_all();
        }
        let serving = group.serving.map(|term| LeaderTerm { epoch: 1, term });
        if serving == self.term() {
            return;
        }
        self.leader_state = None;
        let Some(term) = serving else { return };
        let reader = group.reader();
        let mut leader_state = LeaderState::begin(term, &step.timing, &reader).expect("the state can be read");
        while leader_state.load(&reader).expect("the state can be read") {}
        self.leader_state = Some(leader_state);
        self.is_takeover_known = false;
        group.ask_takeover(step);
    }

    pub(crate) fn tick(&mut self, step: &mut Step<'_>, group: &mut GroupPart) {
        self.follow(step, group);
        if self.leader_state.is_some() && !self.is_takeover_known {
            group.ask_takeover(step);
        }
        let Some(leader_state) = &mut self.leader_state else { return };
        let commands = leader_state.sessions.tick(lease_clock(step));
        let term = leader_state.sessions.term();
        for job in leader_state.overdue_drains(step.wall) {
            let stop = Action::Stop { job, cause: StopCause::Drain };
            group.propose(step, stop, Reply::StopProposed(term, job));
        }
        if leader_state.needs_check() {
            leader_state.check(&group.reader()).expect("the state can be read");
        }
        if leader_state.begin_firing(step.wall) {
            group.propose(step, Action::FireTimers, Reply::Fired);
        }
        schedules::tick(step, group);
        self.obey(step, group, commands);
    }

    pub(crate) fn takeover(&mut self, term: u64, latest: Option<BootInstant>) {
        if let (Some(leader_state), Some(latest)) = (&mut self.leader_state, latest)
            && leader_state.sessions.term().term == term
        {
            leader_state.sessions.takeover_known(latest);
            self.is_takeover_known = true;
        }
    }

    pub(crate) fn applied(&mut self, step: &mut Step<'_>, group: &mut GroupPart, events: &[Event]) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let reader = group.reader();
        let mut commands = Vec::new();
        for event in events {
            commands
                .extend(leader_state.applied((step.now, step.wall), &reader, event).expect("the state can be read"));
        }
        drop(reader);
        self.obey(step, group, commands);
    }

    pub(crate) fn confirmed(
        &mut self,
        step: &mut Step<'_>,
        group: &mut GroupPart,
        term: u64,
        round: u64,
        is_confirmed: bool,
    ) {
        let Some(leader_state) =
            self.leader_state.as_mut().filter(|leader_state| leader_state.sessions.term().term == term)
        else {
            return;
        };
        let commands = match is_confirmed {
            true => leader_state.sessions.confirmed(lease_clock(step), round),
            false => leader_state.sessions.unconfirmed(round),
        };
        self.obey(step, group, commands);
    }

    pub(crate) fn heard(&mut self, step: &mut Step<'_>, group: &mut GroupPart, heartbeat: Heartbeat) {
        let node = heartbeat.beat.session.node;
        if group.leader(step) == Some(group.node) {
            self.connections.open_heartbeats(node, 1, self.answers.0.clone());
            self.connections.open_work(node, 1, self.orders.0.clone());
        }
        let Some(leader_state) = &mut self.leader_state else { return };
        self.connections.report(node, heartbeat.report);
        let commands = leader_state.sessions.heartbeat(step.now, heartbeat.beat);
        self.execute(step, group, commands);
    }

    pub(crate) fn up(&mut self, step: &mut Step<'_>, group: &mut GroupPart, message: WorkReport) {
        if let WorkReport::Records { session, records } = message {
            let held_job = HeldJob { job: records.job, fence: records.fence };
            let leaves = records.next != Next::Continue;
            return group.propose(step, Action::Record(records), Reply::Records { session, held_job, leaves });
        }
        let Some(leader_state) = &mut self.leader_state else { return };
        let commands = match message {
            WorkReport::Stopped { session, held_job } => leader_state.sessions.stopped(step.now, session, held_job),
            WorkReport::Gone { session, held_job } => leader_state.sessions.gone(step.now, session, held_job),
            WorkReport::Returned { session, held_job } => leader_state.sessions.returned(step.now, session, held_job),
            WorkReport::NeedDefinition { session, held_job } => {
                let term = leader_state.sessions.term();
                self.connections.order(session.node, WorkOrder::Assign { term, session, held_job, with_text: true });
                Vec::new()
            }
            WorkReport::Records { .. } => Vec::new(),
        };
        self.obey(step, group, commands);
    }

    /// Handles the outcome of a proposal of the scheduler or of a robot.
    pub(crate) fn proposed(
        &mut self,
        step: &mut Step<'_>,
        group: &mut GroupPart,
        reply: Reply,
        outcome: Option<Outcome>,
    ) {
        let current = self.term();
        match reply {
            Reply::Assigned(term, assigned) | Reply::SubmitAssigned(_, Some((term, assigned))) => {
                if let Some(leader_state) = self.leader_state.as_mut().filter(|_| current == Some(term)) {
                    leader_state.proposed(&[(assigned, matches!(outcome, Some(Outcome::Assigned { .. })))]);
                }
            }
            Reply::StopProposed(term, job) => {
                if let Some(leader_state) = self.leader_state.as_mut().filter(|_| current == Some(term)) {
                    leader_state.stop_proposed(job);
                }
            }
            Reply::Fired => {
                if let Some(leader_state) = &mut self.leader_state {
                    leader_state.fired();
                }
            }
            Reply::Records { session, held_job, leaves } => {
                let message = match outcome {
                    Some(Outcome::Recorded { length, state }) => {
                        let is_over = leaves || state.is_ended();
                        WorkCommand::Ack { session, held_job, journal_len: length, is_over }
                    }
                    Some(_) => WorkCommand::Refused { session, held_job },
                    // The stream ends; the robot repeats its messages without a response.
                    None => return,
                };
                step.send(session.node, Message::Down(Box::new(message)));
            }
            Reply::Nobody | Reply::Client(_) | Reply::Courier(_) | Reply::SubmitAssigned(_, None) => {}
        }
        self.place(step, group);
    }

    /// Submits a job; if a robot is free, the same commit assigns it.
    pub(crate) fn submit(
        &mut self,
        step: &mut Step<'_>,
        group: &mut GroupPart,
        number: u64,
        id: fleet_model::jobs::record::CommandId,
        submission: Box<command::Submission>,
    ) {
        let job = submission.job;
        let offered = self.leader_state.as_mut().and_then(|leader_state| {
            let session = leader_state.offer(&submission, &self.connections, step.wall)?;
            Some((leader_state.sessions.term(), PlannedAssignment { job, attempt: 0, session }))
        });
        let action = match offered {
            Some((_, PlannedAssignment { session, .. })) => Action::SubmitAssigned { submission, session },
            None => Action::Submit(submission),
        };
        group.propose_as(step, id, action, Reply::SubmitAssigned(number, offered));
    }

    fn place(&mut self, step: &mut Step<'_>, group: &mut GroupPart) {
        let Some(leader_state) = &mut self.leader_state else { return };
        let term = leader_state.sessions.term();
        for assigned in leader_state.place(&self.connections, step.wall) {
            let PlannedAssignment { job, attempt, session } = assigned;
            group.propose(step, Action::Assign { job, attempt, session }, Reply::Assigned(term, assigned));
        }
    }

    fn obey(&mut self, step: &mut Step<'_>, group: &mut GroupPart, commands: Vec<LeaderCommand>) {
        self.execute(step, group, commands);
        self.place(step, group);
    }

    fn execute(&mut self, step: &mut Step<'_>, group: &mut GroupPart, commands: Vec<LeaderCommand>) {
        for command in commands {
            let Some(leader_state) = &self.leader_state else { return };
            let term = leader_state.sessions.term();
            match command {
                LeaderCommand::ConfirmLeadership { round } => {
                    group.confirm(step, Question::Sessions { term: term.term, round });
                }
                LeaderCommand::Answer(answer) => self.connections.answer(answer),
                LeaderCommand::Opened { session } if session.number > 1 => {
                    group.propose(step, Action::Patience(PatienceCommand::Reopened(session)), Reply::Nobody);
                }
                LeaderCommand::Opened { .. } | LeaderCommand::Closed { .. } => {}
                LeaderCommand::SendAssign { session, held_job } => {
                    self.connections
                        .order(session.node, WorkOrder::Assign { term, session, held_job, with_text: false });
                }
                LeaderCommand::SendStop { session, held_job } => {
                    let cause = leader_state.stop_cause(held_job.job, session.node, step.wall);
                    self.connections.order(session.node, WorkOrder::Stop { term, session, held_job, cause });
                }
                LeaderCommand::SendQuery { session, held_job } => {
                    self.connections.order(session.node, WorkOrder::Query { term, session, held_job });
                }
                LeaderCommand::SendRefused { session, held_job } => {
                    self.connections.order(session.node, WorkOrder::Refuse { session, held_job });
                }
                LeaderCommand::Rebind { session, held_job: HeldJob { job, fence } } => {
                    group.propose(step, Action::Rebind { job, fence, session }, Reply::Nobody);
                }
                LeaderCommand::NoteAbsence { held_job: HeldJob { job, fence }, absence } => {
                    group.propose(step, Action::NoteAbsence { job, fence, absence }, Reply::Nobody);
                }
                LeaderCommand::Release { held_job, cause } => {
                    group.propose(step, release(held_job, cause), Reply::Nobody)
                }
            }
        }
        self.send_down(step, group);
    }

    /// Sends the messages for the robots' streams.
    fn send_down(&mut self, step: &mut Step<'_>, group: &GroupPart) {
        while let Ok(answer) = self.answers.1.try_recv() {
            step.send(answer.session.node, Message::HeartbeatResponse(answer));
        }
        while let Ok(order) = self.orders.1.try_recv() {
            let message = match order {
                WorkOrder::Stop { term, session, held_job, cause } => {
                    Some((session.node, WorkCommand::Stop { term, session, held_job, cause }))
                }
                WorkOrder::Query { term, session, held_job } => {
                    Some((session.node, WorkCommand::Query { term, session, held_job }))
                }
                WorkOrder::Refuse { session, held_job } => {
                    Some((session.node, WorkCommand::Refused { session, held_job }))
                }
                WorkOrder::Assign { term, session, held_job, .. } => {
                    load(&group.reader(), term, session, held_job).map(|loaded| (session.node, loaded))
                }
            };
            if let Some((node, message)) = message {
                step.send(node, Message::Down(Box::new(message)));
            }
        }
    }
}

/// The clock of the leader's sessions.
fn lease_clock(step: &Step<'_>) -> BootInstant {
    match step.has(PlantedBug::ReassignBeforeLeaseEnd) {
        true => step.now.saturating_add(TOO_EARLY),
        false => step.now,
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

/// The assignment of `held_job` with all its data; `None` if it has ended.
fn load(reader: &StateReader, term: LeaderTerm, session: SessionId, held_job: HeldJob) -> Option<WorkCommand> {
    let job = read(jobs::job(reader, held_job.job))?;
    job.assignment.filter(|assignment| assignment.fence == held_job.fence)?;
    let spec = read(jobs::spec(reader, held_job.job))?;
    let text = bytes(read(jobs::definition(reader, spec.definition))?);
    let input = bytes(read(jobs::input(reader, held_job.job))?);
    let journal = jobs::journal(reader, held_job.job, 0, usize::MAX).expect("the state can be read");
    let assignment = Box::new(Assignment {
        term,
        session,
        held_job,
        definition: spec.definition,
        definition_text: Some(text),
        input,
        interpreter: spec.interpreter,
        journal: journal.into_iter().map(|record| bytes(record.event)).collect(),
        journal_len: job.journal_length,
    });
    Some(match spec.finish_within_ms {
        None => WorkCommand::Assign(assignment),
        Some(finish_within_ms) => WorkCommand::AssignFinishing { assignment, finish_within_ms },
    })
}

fn read<T>(row: Result<Option<T>, fleet_store::Error>) -> Option<T> {
    row.expect("the state can be read")
}

fn bytes(content: Content) -> Payload {
    match content {
        Content::Inline(payload) => payload,
        Content::Blob { .. } => unreachable!("the simulation has no content that is large enough for a blob"),
    }
}

/// The nodes in a state.
pub(crate) fn nodes_in(reader: &impl StateRead) -> Vec<NodeId> {
    let nodes = fleet_model::members::nodes(reader).expect("the state can be read");
    nodes.into_iter().map(|node| node.id).collect()
}
