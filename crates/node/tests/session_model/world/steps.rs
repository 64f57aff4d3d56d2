//! Steps that do not run again. A robot sends numbered records, one at a time: an odd one opens a step, and an even one closes it.

use fleet_core::{Fence, SessionId};
use fleet_node::decisions::session::{Finishing, HeldJob};

use super::{Entry, JOB, Job, Message, WITHIN, World, node};
use crate::session_model::rule::Rule;

/// The records of a robot under one fence.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Records {
    fence: Fence,
    sent: u32,
    committed: u32,
}

fn opens_step(number: u32) -> bool {
    number % 2 == 1
}

impl Job {
    /// The terms on which a leader waits for its open step, if it has one.
    pub(super) fn open_step(self, without: Option<Rule>) -> Option<Finishing> {
        let is_open = opens_step(self.records) && without != Some(Rule::WaitsForSteps);
        self.claim.filter(|_| is_open)?.finishing
    }
}

impl World {
    /// A world whose job has steps that do not run again.
    pub(crate) fn with_steps(without: Option<Rule>, has_drift: bool) -> Self {
        Self::with_job(Job { may_finish: true, has_steps: true, ..Job::default() }, without, has_drift)
    }

    /// The robot sends its next record, or the last one again.
    pub(super) fn send_record(&mut self, index: usize) {
        let robot = &mut self.robots[index];
        let Some(held_job) = robot.session.held().next().filter(|_| robot.is_up && !robot.is_stopped) else { return };
        if robot.records.fence != held_job.fence {
            robot.records = Records { fence: held_job.fence, ..Records::default() };
        }
        robot.records.sent = robot.records.committed + 1;
        let number = robot.records.sent;

        if opens_step(number) && self.lacks(Rule::OpensStepsLast) {
            self.drive_robot(index, |robot, now| robot.steps_opened(now, held_job, WITHIN));
        }
        if !opens_step(number) && !self.lacks(Rule::ClosesStepsFirst) {
            self.drive_robot(index, |robot, now| robot.steps_closing(now, held_job));
            if self.robots[index].session.is_kept_for_steps(held_job) {
                return;
            }
        }

        if let Some(session) = self.robots[index].session.session() {
            self.send(Message::Record { to: self.hints[index], session, held_job, number });
        }
    }

    /// The leader `to` proposes a record, also a repeated one.
    pub(super) fn receive_record(&mut self, to: usize, session: SessionId, held_job: HeldJob, number: u32) {
        self.propose(to, Entry::Record { session, fence: held_job.fence, number });
    }

    /// Responds to the robot if `entry`, which was just applied, is a record of the job's holder.
    pub(super) fn acknowledge(&mut self, entry: Entry) {
        if let Entry::Record { session, fence, number } = entry
            && self.job.claim.is_some_and(|claim| claim.fence == fence)
        {
            let to = usize::from(session.node != node(0));
            self.send(Message::Recorded { to, session, held_job: HeldJob { job: JOB, fence }, number });
        }
    }

    /// The robot `to` learns that a record is committed.
    pub(super) fn record_committed(&mut self, to: usize, session: SessionId, held_job: HeldJob, number: u32) {
        let robot = &mut self.robots[to];
        let is_awaited = (robot.records.fence, robot.records.sent) == (held_job.fence, number);
        if !is_awaited || !robot.is_up || robot.is_stopped || robot.session.session() != Some(session) {
            return;
        }

        robot.records.committed = number;
        if opens_step(number) {
            self.drive_robot(to, |robot, now| robot.steps_opened(now, held_job, WITHIN));
        }
    }
}
