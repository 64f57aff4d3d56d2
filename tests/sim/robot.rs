//! A node's robot: executes the commands of the production session ([`RobotSession`]) and of the production state of
//! each execution ([`ExecutionState`]) with the real interpreter.

use std::collections::BTreeMap;
use std::time::Duration;

use fleet_core::{BootInstant, GroupId, JobId, NodeId};
use fleet_model::approvals::record::ApprovalRequest;
use fleet_model::jobs::command::Records;
use fleet_model::jobs::record::{JournalMark, StopCause};
use fleet_node::decisions::placement::INTERPRETER_CAPABILITY;
use fleet_node::decisions::session::{EndKind, HeartbeatResponse, HeldJob, RobotCommand, RobotSession};
use fleet_node::execution;
use fleet_node::execution::{
    AssignedJob, EffectStart, ExecutionCommand, ExecutionState, StepProgress, UnacknowledgedBatch,
};
use fleet_node::ports::JobMachine;
use fleet_node::robot_stream::{Assignment, Heartbeat, RobotReport, WorkCommand, WorkReport};
use fleet_store::Store;
use fleet_workflow::machine::INTERPRETER_VERSION;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::event::{Event, Outcome};

use crate::group::GroupPart;
use crate::message::{Alarm, Fact, Message, Out, Situation, Step};
use crate::own_journal::OwnJournals;
use crate::workflows::Interpreter;
use crate::{approvals, workflows};

/// Most jobs that a robot runs at once.
pub(crate) const SLOTS: u32 = 3;

/// A run of an effect.
#[derive(Debug)]
struct Running {
    token: u64,
    started_ms: u64,
    outcome: Outcome,
    /// The approval that it opens.
    approval: Option<Box<ApprovalRequest>>,
}

/// One execution.
struct Execution {
    held_job: HeldJob,
    machine: Box<dyn JobMachine>,
    course: ExecutionState,
    effects: BTreeMap<EffectPath, Running>,
    unacknowledged: UnacknowledgedBatch,
    sent_at: BootInstant,
    /// Whether it was ever disconnected, so that its own journal may have records.
    was_cut_off: bool,
}

/// The robot of one node.
pub(crate) struct Robot {
    node: NodeId,
    name: String,
    pub(crate) tags: Vec<String>,
    pub(crate) session: RobotSession,
    executions: BTreeMap<JobId, Execution>,
    leader: Option<NodeId>,
    tokens: u64,
    interpreter: Interpreter,
    own: OwnJournals,
    /// The applied state of this node, or of its leader if it has no copy.
    pub(crate) store: Store,
    group: GroupId,
}

impl Robot {
    /// A robot with the boot number `boot`.
    pub(crate) fn start(
        step: &Step<'_>,
        group: &GroupPart,
        (name, boot): (String, u64),
        opens_from: BootInstant,
        interpreter: Interpreter,
        own: OwnJournals,
    ) -> Self {
        let session = RobotSession::new(group.node, boot, &step.timing, opens_from);
        Self {
            node: group.node,
            name,
            tags: Vec::new(),
            session,
            executions: BTreeMap::new(),
            leader: None,
            tokens: 0,
            interpreter,
            own,
            store: group.store.clone(),
            group: group.id,
        }
    }

    /// Handles a tick of the clock. `leader` is the leader according to this node.
    pub(crate) fn tick(&mut self, step: &mut Step<'_>, leader: Option<NodeId>) {
        let is_new = leader.is_some() && leader != self.leader;
        self.leader = leader;
        let commands = match is_new {
            true => self.session.leader_changed(step.now),
            false => self.session.tick(step.now),
        };
        self.obey(step, commands);
        let jobs: Vec<JobId> = self.executions.keys().copied().collect();
        for job in jobs {
            self.resend(step, job);
            self.carry_out(step, job);
        }
        self.deliver(step);
    }

    /// Delivers own journals to the group, once a leader has confirmed the session.
    fn deliver(&mut self, step: &mut Step<'_>) {
        let Some(session) = self.session.session().filter(|_| self.session.lease_until().is_some()) else { return };
        if self.leader.is_none() {
            return;
        }
        for message in self.own.due(step, session) {
            self.send_up(step, |_| message);
        }
    }

    pub(crate) fn answered(&mut self, step: &mut Step<'_>, answer: HeartbeatResponse) {
        let commands = self.session.answered(step.now, answer);
        self.obey(step, commands);
    }

    pub(crate) fn down(&mut self, step: &mut Step<'_>, message: WorkCommand) {
        match message {
            WorkCommand::Assign(assignment) => self.assigned(step, *assignment, None),
            WorkCommand::AssignEarlier { .. } => unreachable!("the simulated leaders send no authors"),
            WorkCommand::AssignScheduled { .. } => unreachable!("the simulated leaders send no scheduled times"),
            WorkCommand::AssignFinishing { assignment, finish_within_ms } => {
                self.assigned(step, *assignment, Some(Duration::from_millis(finish_within_ms)));
            }
            WorkCommand::Query { term, session, held_job } => {
                let commands = self.session.queried(step.now, term, session, held_job, self.own.is_kept(held_job));
                self.obey(step, commands);
            }
            WorkCommand::Stop { term, session, held_job, cause } => {
                let commands = self.session.stop(step.now, term, session, held_job, self.own.is_kept(held_job));
                self.obey(step, commands);
                if self.session.session() == Some(session) && self.session.is_stopping(held_job) {
                    self.stop(step, held_job, cause);
                }
            }
            WorkCommand::Ack { session, held_job, journal_len, is_over } => {
                if self.session.session() == Some(session) {
                    self.committed(step, held_job, journal_len, is_over);
                    self.own.committed(held_job, journal_len);
                    if is_over {
                        self.own.forget(step, held_job);
                    }
                    self.deliver(step);
                }
            }
            WorkCommand::Refused { session, held_job } => {
                if self.session.session() == Some(session) {
                    self.own.refused(step, held_job);
                    if self.has(held_job) {
                        self.end(step, held_job, EndKind::Stopped);
                    }
                }
            }
            WorkCommand::Journal { .. } | WorkCommand::JournalStored { .. } => {}
        }
    }

    fn has(&self, held_job: HeldJob) -> bool {
        self.executions.get(&held_job.job).is_some_and(|execution| execution.held_job == held_job)
    }

    fn assigned(&mut self, step: &mut Step<'_>, assignment: Assignment, finish_within: Option<Duration>) {
        let held_job = assignment.held_job;
        let (term, session) = (assignment.term, assignment.session);
        let is_kept = self.own.is_kept(held_job);
        let commands = self.session.assigned(step.now, term, session, held_job, finish_within, is_kept);
        let is_ours = self.session.session() == Some(assignment.session) && self.session.is_running(held_job);
        let begins = is_ours && !self.executions.contains_key(&held_job.job);
        self.obey(step, commands);
        if !begins {
            return;
        }
        let Some(definition) = assignment.definition_text else { return };
        let job = AssignedJob {
            stored_len: None,
            held_job,
            definition,
            input: assignment.input,
            interpreter: assignment.interpreter,
            journal: assignment.journal,
            finish_within,
            scheduled_at: None,
            is_earlier: false,
        };
        let begun = execution::replay(&self.interpreter, &job, self.node, step.wall, false, &StepProgress::default());
        let (machine, course) = match begun {
            Ok(begun) => begun,
            Err(error) => return step.fact(Fact::Broken(format!("an execution cannot start: {error}"))),
        };
        let execution = Execution {
            held_job,
            machine,
            course,
            effects: BTreeMap::new(),
            unacknowledged: UnacknowledgedBatch::default(),
            sent_at: step.now,
            was_cut_off: false,
        };
        self.executions.insert(held_job.job, execution);
        self.carry_out(step, held_job.job);
    }

    fn stop(&mut self, step: &mut Step<'_>, held_job: HeldJob, cause: StopCause) {
        let Some(execution) = self.executions.get_mut(&held_job.job).filter(|execution| execution.held_job == held_job)
        else {
            return;
        };
        if execution.course.stop(cause) {
            for path in std::mem::take(&mut execution.effects).into_keys() {
                execution.course.interrupted(&path);
            }
        }
        self.carry_out(step, held_job.job);
    }

    fn committed(&mut self, step: &mut Step<'_>, held_job: HeldJob, journal_len: u32, is_over: bool) {
        let Some(execution) = self.executions.get_mut(&held_job.job).filter(|execution| execution.held_job == held_job)
        else {
            return;
        };
        execution.unacknowledged.acknowledged(journal_len, is_over);
        if is_over {
            return self.end(step, held_job, EndKind::Finished);
        }
        execution.course.committed(journal_len);
        if execution.course.has_delivered() {
            execution.course.deleted_saved();
            self.own.forget(step, held_job);
        }
        self.carry_out(step, held_job.job);
    }

    /// An effect is over.
    pub(crate) fn effect_over(&mut self, step: &mut Step<'_>, held_job: HeldJob, path: &EffectPath, token: u64) {
        let Some(execution) = self.executions.get_mut(&held_job.job).filter(|execution| execution.held_job == held_job)
        else {
            return;
        };
        if execution.effects.get(path).is_none_or(|running| running.token != token) {
            return;
        }
        let Some(Running { started_ms, outcome, approval, .. }) = execution.effects.remove(path) else { return };
        if execution.course.has_left() || !execution.course.is_required(path) {
            return;
        }
        let (path, at_ms) = (path.clone(), step.wall.0);
        let event = match &approval {
            Some(request) => Event::ChildBegun {
                path,
                at_ms,
                job: request.approval.to_string(),
                version: String::new(),
                has_cleanup: false,
            },
            None => {
                let (stdout_tail, stderr_tail, session, files) = Default::default();
                Event::EffectEnded {
                    path,
                    started_ms,
                    at_ms,
                    outcome,
                    stdout_tail,
                    stderr_tail,
                    warnings: Vec::new(),
                    session,
                    files,
                }
            }
        };
        self.think(step, held_job.job, vec![event], approval.map(JournalMark::ApprovalAsked));
        self.carry_out(step, held_job.job);
    }

    /// Applies new events. `mark` replaces the mark of the first record.
    fn think(&mut self, step: &mut Step<'_>, job: JobId, events: Vec<Event>, mark: Option<JournalMark>) {
        let Some(execution) = self.executions.get_mut(&job) else { return };
        let heard = execution::apply_events(&mut *execution.machine, self.node, events, &StepProgress::default());
        let taken = heard.and_then(|mut heard| {
            if let (Some(first), Some(mark)) = (heard.first_mut(), mark) {
                first.record.mark = mark;
            }
            heard.into_iter().try_for_each(|heard| execution.course.apply(heard))
        });
        if let Err(error) = taken {
            step.fact(Fact::Broken(format!("an execution cannot compute its next step: {error}")));
        }
    }

    /// Passes the results of approvals to an execution that waits for them.
    fn read_results(&mut self, step: &mut Step<'_>, job: JobId) {
        // The state may change between two steps.
        let revision = u64::try_from(step.now.0.as_micros()).unwrap_or(u64::MAX);
        let Some(execution) = self.executions.get_mut(&job).filter(|execution| execution.course.is_behind(revision))
        else {
            return;
        };
        let reader = self.store.reader(self.group).expect("a store in memory can be read");
        if let Some(results) = approvals::results(&reader, execution.held_job, &execution.course, step.wall) {
            execution.course.set_children_read(revision);
            self.think(step, job, results, None);
        }
    }

    fn carry_out(&mut self, step: &mut Step<'_>, job: JobId) {
        self.read_results(step, job);
        let due = match self.executions.get(&job) {
            Some(execution) => execution.course.due_timers(step.wall),
            None => return,
        };
        if !due.is_empty() {
            let at_ms = step.wall.0;
            self.think(step, job, due.into_iter().map(|path| Event::TimerFired { path, at_ms }).collect(), None);
        }
        let Some(execution) = self.executions.get_mut(&job) else { return };
        let acts = match execution.course.next(step.wall) {
            Ok(acts) => acts,
            Err(error) => return step.fact(Fact::Broken(format!("an execution cannot continue: {error}"))),
        };
        let held_job = execution.held_job;
        let mut is_secured = false;
        for act in acts {
            match act {
                ExecutionCommand::Start(start) => self.begin_effect(step, held_job, *start),
                ExecutionCommand::Cancel(path) => {
                    if let Some(execution) = self.executions.get_mut(&job) {
                        execution.effects.remove(&path);
                        execution.course.interrupted(&path);
                    }
                }
                ExecutionCommand::Send(records) => self.send_records(step, records),
                ExecutionCommand::SaveLocally { from, records } => {
                    if !self.own.write(step, held_job, from, records) {
                        return;
                    }
                    if let Some(execution) = self.executions.get_mut(&job) {
                        execution.course.saved();
                    }
                    is_secured = true;
                }
            }
        }
        // Effects that waited for this commit may start.
        if is_secured {
            self.carry_out(step, job);
        }
    }

    /// Starts an effect if the lease is still valid at this moment.
    fn begin_effect(&mut self, step: &mut Step<'_>, held_job: HeldJob, start: EffectStart) {
        if !self.session.may_act(step.now, held_job) {
            return;
        }
        self.tokens += 1;
        let token = self.tokens;
        let outcome = workflows::outcome_of(&start, step.random);
        let approval = approvals::request(held_job.job, &start);
        let running = Running { token, started_ms: step.wall.0, outcome, approval };
        let path = start.path;
        if let Some(execution) = self.executions.get_mut(&held_job.job) {
            execution.effects.insert(path.clone(), running);
        }
        step.fact(Fact::EffectBegan { node: self.node, held_job, path: path.clone() });
        let longest_us = if step.random.chance(25) { 3_000_000 } else { 300_000 };
        let delay_us = 1_000 + step.random.below(longest_us) as u64;
        step.out.push(Out::Wake { delay_us, alarm: Alarm::EffectOver { held_job, path, token } });
    }

    fn send_records(&mut self, step: &mut Step<'_>, records: Box<Records>) {
        let job = records.job;
        if let Some(execution) = self.executions.get_mut(&job) {
            execution.unacknowledged.set(&records);
            execution.sent_at = step.now;
        }
        self.send_up(step, |session| WorkReport::Records { session, records });
    }

    /// Repeats records without a response after the time in which a real stream would have reconnected.
    fn resend(&mut self, step: &mut Step<'_>, job: JobId) {
        let Some(execution) = self.executions.get_mut(&job) else { return };
        let Some(records) = execution.unacknowledged.batch().cloned().map(Box::new) else { return };
        if step.now.saturating_since(execution.sent_at) < step.timing.robot_lease / 4 {
            return;
        }
        execution.sent_at = step.now;
        self.send_up(step, |session| WorkReport::Records { session, records });
    }

    fn send_up(&self, step: &mut Step<'_>, message: impl FnOnce(fleet_core::SessionId) -> WorkReport) {
        if let (Some(leader), Some(session)) = (self.leader, self.session.session()) {
            step.send(leader, Message::Up(message(session)));
        }
    }

    /// Ends everything that runs for `held_job`.
    fn end(&mut self, step: &mut Step<'_>, held_job: HeldJob, mut how: EndKind) {
        let ended = self.executions.remove(&held_job.job);
        if ended.is_some_and(|execution| execution.was_cut_off) && how != EndKind::Finished {
            self.own.keep(held_job);
            how = EndKind::JournalPending;
        }
        let commands = self.session.ended(step.now, held_job, how);
        self.obey(step, commands);
    }

    fn obey(&mut self, step: &mut Step<'_>, commands: Vec<RobotCommand>) {
        for command in commands {
            match command {
                RobotCommand::SendBeat(beat) => {
                    if let Some(leader) = self.leader {
                        let report = self.report();
                        step.send(leader, Message::Heartbeat(Heartbeat { beat, report }));
                    }
                }
                // It started with the assignment's content and stopped for the stop's cause.
                RobotCommand::Start(_) | RobotCommand::Stop(_) => {}
                RobotCommand::Abort(held_job) => self.end(step, held_job, EndKind::Stopped),
                RobotCommand::SendStopped { session, held_job } => {
                    self.send_up(step, |_| WorkReport::Stopped { session, held_job });
                }
                RobotCommand::SendGone { session, held_job } => {
                    self.send_up(step, |_| WorkReport::Gone { session, held_job })
                }
                RobotCommand::ContinueDisconnected(held_job) => self.run_on(step, held_job),
                RobotCommand::Reconnect(held_job) => self.rejoin(step, held_job),
                RobotCommand::SendReturned { session, held_job } => {
                    self.send_up(step, |_| WorkReport::Returned { session, held_job });
                }
            }
        }
    }

    /// Continues the job of `held_job` while disconnected.
    fn run_on(&mut self, step: &mut Step<'_>, held_job: HeldJob) {
        match self.executions.get_mut(&held_job.job).filter(|execution| execution.held_job == held_job) {
            Some(execution) => {
                execution.course.disconnected();
                execution.was_cut_off = true;
                self.carry_out(step, held_job.job);
            }
            None => self.end(step, held_job, EndKind::HandedBack),
        }
    }

    /// Returns the job to the current session: effects wait for commits again.
    fn rejoin(&mut self, step: &mut Step<'_>, held_job: HeldJob) {
        let Some(execution) = self.executions.get_mut(&held_job.job).filter(|execution| execution.held_job == held_job)
        else {
            return;
        };
        execution.course.reconnected();
        execution.sent_at = BootInstant::default();
        step.fact(Fact::Seen(Situation::JobRejoined));
        self.resend(step, held_job.job);
        self.carry_out(step, held_job.job);
    }

    fn report(&self) -> RobotReport {
        let versions = (1..=INTERPRETER_VERSION).map(|version| format!("{INTERPRETER_CAPABILITY}{version}"));
        let mut capabilities: Vec<String> = versions.chain(["http", "shell"].map(str::to_owned)).collect();
        capabilities.sort();

        RobotReport {
            node_name: self.name.clone(),
            slots: SLOTS,
            tags: self.tags.clone(),
            capabilities,
            is_draining: false,
        }
    }

    /// The pairs for which the robot may act at `now`. A job that its own records released has ended here, even if the
    /// robot does not know yet that they are committed.
    pub(crate) fn rights(&self, now: BootInstant) -> Vec<HeldJob> {
        let has_left = |held_job: &HeldJob| self.has(*held_job) && self.executions[&held_job.job].course.has_left();
        self.session.held().filter(|held_job| self.session.may_act(now, *held_job) && !has_left(held_job)).collect()
    }
}
