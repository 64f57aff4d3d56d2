//! Calls the session machine of a leader or a robot, and carries out its commands in the world.

use std::time::Duration;

use fleet_core::{BootInstant, SessionId};
use fleet_node::decisions::session::{
    EndKind, LeaderCommand, LeaderSessions, ReleaseCause, RobotCommand, RobotSession,
};

use super::{Entry, Message, World, forget, node, term_of};
use crate::session_model::rule::Rule;

impl World {
    pub(super) fn drive_leader(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut LeaderSessions, BootInstant) -> Vec<LeaderCommand>,
    ) {
        let now = self.voter_clock(index);
        let resends = !self.lacks(Rule::Resending);
        let voter = &mut self.voters[index];
        let Some(leader) = voter.leader.as_mut().filter(|_| voter.is_up) else { return };
        let Some(sessions) = &mut leader.sessions else { return };
        let open_step = leader.job.open_step(self.without);
        let mut outgoing = Vec::new();
        for command in call(sessions, now) {
            let term = term_of(leader.term);
            let robot = |session: SessionId| if session.node == node(0) { 0 } else { 1 };
            match command {
                LeaderCommand::ConfirmLeadership { round } => leader.rounds.push(round),
                LeaderCommand::Answer(answer) => {
                    outgoing.push(Message::Answer { to: robot(answer.session), answer });
                }
                LeaderCommand::SendAssign { session, held_job } => {
                    if resends || !leader.sent_once.contains(&(false, held_job.fence)) {
                        leader.sent_once.push((false, held_job.fence));
                        outgoing.push(Message::Assign { to: robot(session), term, session, held_job });
                    }
                }
                LeaderCommand::SendStop { session, held_job } => {
                    if resends || !leader.sent_once.contains(&(true, held_job.fence)) {
                        leader.sent_once.push((true, held_job.fence));
                        outgoing.push(Message::Stop { to: robot(session), term, session, held_job });
                    }
                }
                LeaderCommand::Release { held_job, cause } if sessions.waits_for_steps(held_job, cause, open_step) => {}
                LeaderCommand::Release { held_job, cause } => {
                    let entry = match cause {
                        ReleaseCause::Absent { number } => Entry::ReleaseAbsent { fence: held_job.fence, number },
                        _ => Entry::Release { fence: held_job.fence },
                    };
                    if !voter.tail.contains(&entry) {
                        voter.tail.push(entry);
                    }
                }
                LeaderCommand::NoteAbsence { held_job, absence } => {
                    voter.tail.push(Entry::Note { fence: held_job.fence, absence });
                }
                LeaderCommand::Rebind { session, held_job } => {
                    let entry = Entry::Rebind { fence: held_job.fence, session };
                    if !voter.tail.contains(&entry) {
                        voter.tail.push(entry);
                    }
                }
                LeaderCommand::SendQuery { session, held_job } => {
                    outgoing.push(Message::Ask { to: robot(session), term, session, held_job });
                }
                LeaderCommand::SendRefused { session, held_job } => {
                    outgoing.push(Message::Refused { to: robot(session), session, held_job });
                }
                LeaderCommand::Opened { .. } | LeaderCommand::Closed { .. } => {}
            }
        }
        for message in outgoing {
            self.send(message);
        }
    }

    pub(super) fn drive_robot(
        &mut self,
        index: usize,
        call: impl FnOnce(&mut RobotSession, BootInstant) -> Vec<RobotCommand>,
    ) {
        let clock = self.robot_clock(index);
        let (hint, without) = (self.hints[index], self.without);
        let robot = &mut self.robots[index];
        if !robot.is_up || robot.is_stopped {
            return;
        }
        // A robot whose session does not notice that it expired; only `may_act` reads the correct clock.
        let now = match robot.session.lease_until() {
            Some(until) if without == Some(Rule::RobotNeverRevives) && clock >= until => {
                BootInstant(until.0.saturating_sub(Duration::from_micros(1)))
            }
            _ => clock,
        };
        let mut todo = call(&mut robot.session, now);
        forget(&mut robot.session, without);
        let mut outgoing = Vec::new();
        while !todo.is_empty() {
            match todo.remove(0) {
                RobotCommand::SendBeat(beat) => outgoing.push(Message::LeaseHeartbeat { to: hint, beat }),
                RobotCommand::Start(_) | RobotCommand::ContinueDisconnected(_) | RobotCommand::Reconnect(_) => {}
                RobotCommand::SendReturned { session, held_job } => {
                    outgoing.push(Message::Returned { to: hint, session, held_job });
                }
                RobotCommand::Stop(held_job) | RobotCommand::Abort(held_job) => {
                    if without != Some(Rule::RobotCountsLease) || robot.session.lease_until().is_some() {
                        todo.extend(robot.session.ended(now, held_job, EndKind::Stopped));
                    }
                }
                RobotCommand::SendStopped { session, held_job } => {
                    outgoing.push(Message::Stopped { to: hint, session, held_job });
                }
                RobotCommand::SendGone { session, held_job } => {
                    outgoing.push(Message::Gone { to: hint, session, held_job })
                }
            }
            forget(&mut robot.session, without);
        }
        for message in outgoing {
            self.send(message);
        }
    }
}
