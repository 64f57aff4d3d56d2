//! The robots connected to this node and their streams.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_core::{NodeId, SessionId};
use fleet_model::jobs::record::StopCause;
use tokio::sync::mpsc;

use crate::decisions::placement::tags_of_node;
use crate::decisions::session::{HeartbeatResponse, HeldJob, LeaderTerm};
use crate::robot_stream::RobotReport;

/// An order for a robot's work stream.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkOrder {
    /// Send an assignment.
    Assign {
        /// The leader's term.
        term: LeaderTerm,
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
        /// Whether to send the definition even if it was sent before.
        with_text: bool,
    },
    /// Stop a job.
    Stop {
        /// The leader's term.
        term: LeaderTerm,
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
        /// The cause.
        cause: StopCause,
    },
    /// Query the state of an assignment from an earlier session.
    Query {
        /// The leader's term.
        term: LeaderTerm,
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Reject the robot's right to a job.
    Refuse {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
}

/// A stream of a robot; a newer one replaces it.
#[derive(Debug)]
struct Stream<M> {
    number: u64,
    sender: mpsc::Sender<M>,
}

/// A connected robot.
#[derive(Debug, Default)]
pub struct RobotConnection {
    heartbeats: Option<Stream<HeartbeatResponse>>,
    work: Option<Stream<WorkOrder>>,
    /// Its last report.
    pub report: RobotReport,
    /// Tags of the report, shared by all placements.
    pub tags: Arc<[String]>,
    /// Complete capabilities of the report, shared by all placements.
    pub capabilities: Arc<[String]>,
}

/// All connected robots.
#[derive(Debug, Default)]
pub struct RobotConnections {
    connections: BTreeMap<NodeId, RobotConnection>,
}

impl RobotConnections {
    /// The robot of `node`.
    pub fn get(&self, node: NodeId) -> Option<&RobotConnection> {
        self.connections.get(&node)
    }

    /// Stores a report of the robot of `node`. Returns whether it has changed.
    pub fn report(&mut self, node: NodeId, report: RobotReport) -> bool {
        let connection = self.connections.entry(node).or_default();
        let is_new = connection.report != report;
        if is_new {
            (connection.tags, connection.capabilities) =
                (tags_of_node(&report.node_name, &report.tags), report.capabilities.as_slice().into());
            connection.report = report;
        }
        is_new
    }

    /// A heartbeat stream of `node` opened.
    pub fn open_heartbeats(&mut self, node: NodeId, number: u64, sender: mpsc::Sender<HeartbeatResponse>) {
        self.connections.entry(node).or_default().heartbeats = Some(Stream { number, sender });
    }

    /// A work stream of `node` opened.
    pub fn open_work(&mut self, node: NodeId, number: u64, sender: mpsc::Sender<WorkOrder>) {
        self.connections.entry(node).or_default().work = Some(Stream { number, sender });
    }

    /// Stream `number` of `node` closed.
    pub fn close(&mut self, node: NodeId, number: u64) {
        let Some(connection) = self.connections.get_mut(&node) else { return };
        connection.heartbeats.take_if(|stream| stream.number == number);
        connection.work.take_if(|stream| stream.number == number);
        if connection.heartbeats.is_none() && connection.work.is_none() {
            self.connections.remove(&node);
        }
    }

    /// Closes all streams, so that the robots look for another leader.
    pub fn close_all(&mut self) {
        self.connections.clear();
    }

    /// Sends the response to a heartbeat; dropped if the stream is full.
    pub fn answer(&self, answer: HeartbeatResponse) {
        let stream = self.connections.get(&answer.session.node).and_then(|connection| connection.heartbeats.as_ref());
        if stream.is_none_or(|stream| stream.sender.try_send(answer).is_err()) {
            tracing::debug!("cannot send a heartbeat response to its robot");
        }
    }

    /// Sends an order to the robot of `node`; if the stream is full, the scheduler repeats it later.
    pub fn order(&self, node: NodeId, order: WorkOrder) {
        let stream = self.connections.get(&node).and_then(|connection| connection.work.as_ref());
        if stream.is_none_or(|stream| stream.sender.try_send(order).is_err()) {
            tracing::debug!(%node, "cannot send an order to its robot");
        }
    }
}

impl RobotConnection {
    /// Whether orders can be sent.
    pub fn accepts_orders(&self) -> bool {
        self.work.is_some()
    }
}
