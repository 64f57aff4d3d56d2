//! The robot's end of the link: connects to the leader and forwards a bounded number of messages to the actor.

use std::sync::Arc;

use ractor::ActorRef;
use tokio::sync::{Semaphore, mpsc};

use fleet_core::NodeId;

use super::actor::RobotMessage;
use crate::actors::scheduler::LinkServer;
use crate::ports::RobotLink;
use crate::robot_stream::{Heartbeat, RobotStreams, STREAM_DEPTH, WorkReport};

/// An open link.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) number: u64,
    heartbeats: mpsc::Sender<Heartbeat>,
    work: mpsc::Sender<WorkReport>,
}

impl Link {
    /// Sends a heartbeat. If the stream is full it is dropped; the next one replaces it.
    pub(super) fn send_heartbeat(&self, heartbeat: Heartbeat) {
        if self.heartbeats.try_send(heartbeat).is_err() {
            tracing::debug!("heartbeat dropped: the link is full");
        }
    }

    /// Sends a work message; `false` if the link is closed or full.
    pub(super) fn send_work(&self, message: WorkReport) -> bool {
        self.work.try_send(message).is_ok()
    }
}

/// Connects to `leader` and reports the streams to `robot` as link `number`. A leader on this node is connected in
/// process.
pub(super) fn dial(
    robot: ActorRef<RobotMessage>,
    port: &Arc<dyn RobotLink>,
    local: Option<LinkServer>,
    leader: NodeId,
    number: u64,
) {
    if let Some(server) = local {
        let streams = server.connect_local(leader);
        report(&robot, RobotMessage::Dialled { number, streams: Some(Box::new(streams)) });
        return;
    }
    let connecting = port.connect(leader);
    tokio::spawn(async move {
        let streams = match connecting.await {
            Ok(streams) => Some(Box::new(streams)),
            Err(error) => {
                tracing::debug!(%leader, error = %fleet_core::error::chain(&error), "cannot connect to the leader");
                None
            }
        };
        report(&robot, RobotMessage::Dialled { number, streams });
    });
}

/// Starts to use `streams` as link `number`.
pub(super) fn open(robot: &ActorRef<RobotMessage>, number: u64, streams: RobotStreams) -> Link {
    let RobotStreams { heartbeats, work } = streams;
    let mut answers = heartbeats.receiver;
    let to = robot.clone();
    tokio::spawn(async move {
        while let Some(answer) = answers.recv().await {
            report(&to, RobotMessage::Answer { number, answer });
        }
        report(&to, RobotMessage::Unlinked { number });
    });
    let mut messages = work.receiver;
    let to = robot.clone();
    let limit = Arc::new(Semaphore::new(STREAM_DEPTH));
    tokio::spawn(async move {
        while let Some(message) = messages.recv().await {
            // Held until the actor has processed the message.
            let Ok(permit) = Arc::clone(&limit).acquire_owned().await else { return };
            report(&to, RobotMessage::FromLeader { message: Box::new(message), permit });
        }
        report(&to, RobotMessage::Unlinked { number });
    });
    Link { number, heartbeats: heartbeats.sender, work: work.sender }
}

pub(super) fn report(robot: &ActorRef<RobotMessage>, message: RobotMessage) {
    if robot.cast(message).is_err() {
        tracing::debug!("the robot has stopped");
    }
}
