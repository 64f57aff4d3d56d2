//! The leader's end of robot links: accepts their streams from any transport.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use tokio::sync::{Semaphore, mpsc};

use fleet_core::NodeId;

use super::actor::SchedulerMessage;
use super::work_stream;
use crate::actors::tasks::Slot;
use crate::decisions::session::HeartbeatResponse;
use crate::ports::Group;
use crate::robot_stream::{Duplex, Heartbeat, RobotStreams, STREAM_DEPTH, WorkCommand, WorkReport, duplex};

/// Most queued heartbeats of one robot.
const HEARTBEATS_WAITING_MAX: usize = 16;

/// Accepts the streams of robots. Cheap to clone. The caller has authenticated the node.
#[derive(Clone)]
pub struct LinkServer {
    scheduler: Slot<SchedulerMessage>,
    group: Arc<dyn Group>,
    streams: Arc<AtomicU64>,
}

impl LinkServer {
    pub(crate) fn new(scheduler: Slot<SchedulerMessage>, group: Arc<dyn Group>) -> Self {
        Self { scheduler, group, streams: Arc::default() }
    }

    /// Accepts a heartbeat stream of the robot of `node`. The stream is closed if this node does not lead.
    pub fn accept_heartbeats(&self, node: NodeId, streams: Duplex<HeartbeatResponse, Heartbeat>) {
        let number = self.streams.fetch_add(1, Ordering::Relaxed);
        let Duplex { sender, mut receiver } = streams;
        let scheduler = self.scheduler.clone();
        if !scheduler.tell(SchedulerMessage::HeartbeatsOpened { node, number, sender }) {
            return;
        }
        tokio::spawn(async move {
            let limit = Arc::new(Semaphore::new(HEARTBEATS_WAITING_MAX));
            while let Some(heartbeat) = receiver.recv().await {
                if heartbeat.beat.session.node != node {
                    tracing::warn!(%node, "a robot sent a heartbeat with another node's id");
                    break;
                }
                let Ok(permit) = Arc::clone(&limit).acquire_owned().await else { break };
                if !scheduler.tell(SchedulerMessage::Heartbeat { heartbeat: Box::new(heartbeat), permit }) {
                    break;
                }
            }
            scheduler.tell(SchedulerMessage::Closed { node, number });
        });
    }

    /// Accepts a work stream of the robot of `node`. The stream is closed if this node does not lead.
    pub fn accept_work(&self, node: NodeId, streams: Duplex<WorkCommand, WorkReport>) {
        let number = self.streams.fetch_add(1, Ordering::Relaxed);
        let (orders, receiver) = mpsc::channel(STREAM_DEPTH);
        let scheduler = self.scheduler.clone();
        if !scheduler.tell(SchedulerMessage::WorkOpened { node, number, sender: orders }) {
            return;
        }
        let group = Arc::clone(&self.group);
        tokio::spawn(async move {
            work_stream::serve(node, &group, &scheduler, receiver, streams).await;
            scheduler.tell(SchedulerMessage::Closed { node, number });
        });
    }

    /// In-process streams for this node's own robot.
    pub(crate) fn connect_local(&self, node: NodeId) -> RobotStreams {
        let (heartbeats, leader_heartbeats) = duplex();
        let (work, leader_work) = duplex();
        self.accept_heartbeats(node, leader_heartbeats);
        self.accept_work(node, leader_work);
        RobotStreams { heartbeats, work }
    }
}
