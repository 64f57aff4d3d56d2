//! The messages between a robot and the leader, and their encoding.
//!
//! They use two streams on two connections: heartbeats and work. Every message belongs to a session; the receiver
//! ignores messages of other sessions than the current one. Messages may be lost, repeated or delayed. An encoded
//! message is a version byte and a postcard body.

use bytes::Bytes;
use fleet_core::encoding::Format;
use fleet_core::limits::SLOTS_MAX;
use fleet_core::{Digest, SessionId, Timestamp};
use fleet_model::jobs::command::Records;
use fleet_model::jobs::record::StopCause;
use fleet_store::Payload;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::mpsc;

use crate::decisions::session::{HeartbeatResponse, HeldJob, LeaderTerm, LeaseHeartbeat};

const FORMAT: Format = Format::extensible("a robot link message", 1);
/// Capacity of a stream in one direction, in messages: two per slot of the largest robot.
pub const STREAM_DEPTH: usize = 2 * SLOTS_MAX as usize;

/// Properties of a robot, sent with every heartbeat.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RobotReport {
    /// Name of its node.
    pub node_name: String,
    /// Number of slots.
    pub slots: u32,
    /// Tags of its node, sorted.
    pub tags: Vec<String>,
    /// Its capabilities (`http`, `shell`, `script:python`, ...), sorted.
    pub capabilities: Vec<String>,
    /// Whether it accepts no new jobs.
    pub is_draining: bool,
}

/// A heartbeat from a robot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The part for the lease.
    pub beat: LeaseHeartbeat,
    /// The part for the placement.
    pub report: RobotReport,
}

/// An assignment with everything the robot needs to run the job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assignment {
    /// The leader's term.
    pub term: LeaderTerm,
    /// The session.
    pub session: SessionId,
    /// The job and fence.
    pub held_job: HeldJob,
    /// Digest of the definition.
    pub definition: Digest,
    /// The definition; absent if the robot should have it. If it does not, it sends [`WorkReport::NeedDefinition`].
    pub definition_text: Option<Payload>,
    /// The job's input, JSON.
    pub input: Payload,
    /// The interpreter version of the job.
    pub interpreter: u32,
    /// The first journal records: events as JSON.
    pub journal: Vec<Payload>,
    /// Length of the journal; further records follow as [`WorkCommand::Journal`].
    pub journal_len: u32,
}

/// A message from the leader on the work stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkCommand {
    /// Run a job.
    Assign(Box<Assignment>),
    /// Further journal records of an assigned job.
    Journal {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
        /// Position of the first record.
        first: u32,
        /// The records: events as JSON.
        records: Vec<Payload>,
    },
    /// Stop a job.
    Stop {
        /// The leader's term.
        term: LeaderTerm,
        /// The session it is bound to.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
        /// The cause; one of higher rank may follow.
        cause: StopCause,
    },
    /// Records were committed.
    Ack {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
        /// Length of the journal.
        journal_len: u32,
        /// Whether the job's end was committed too, so that the job has left the robot.
        is_over: bool,
    },
    /// The group rejected records because of an old fence: the job was reassigned.
    Refused {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Run a job that may continue while the robot is disconnected. If the robot has already continued it, this binds
    /// it to the session.
    AssignFinishing {
        /// The assignment.
        assignment: Box<Assignment>,
        /// How long the robot may continue after its last confirmation, milliseconds.
        finish_within_ms: u64,
    },
    /// Query the state of an assignment from an earlier session. The robot sends [`WorkReport::Returned`] if it has
    /// continued the job. Otherwise it sends the undelivered records, if any, and [`WorkReport::Gone`].
    Query {
        /// The leader's term.
        term: LeaderTerm,
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Run a job that a schedule has started for a certain time.
    AssignScheduled {
        /// The assignment.
        assignment: Box<Assignment>,
        /// As in [`Self::AssignFinishing`], if the job may continue while the robot is disconnected.
        finish_within_ms: Option<u64>,
        /// The time.
        scheduled_at: Timestamp,
    },
    /// Takes the place of the records of a long journal: the robot reads them from its own copy of the state. Only for jobs
    /// from interpreter version 9 on.
    JournalStored {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// Run a job with checked values whose definition is from an earlier release.
    AssignEarlier {
        /// The assignment.
        assignment: Box<Assignment>,
        /// As in [`Self::AssignScheduled`].
        finish_within_ms: Option<u64>,
        /// The time for which a schedule has started it.
        scheduled_at: Option<Timestamp>,
    },
}

/// A message from the robot on the work stream.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum WorkReport {
    /// Records to commit, and the job's next state. The response is [`WorkCommand::Ack`] or [`WorkCommand::Refused`].
    /// Without a response they are sent again on a new stream. Contents of any size are inline; the leader stores large
    /// ones as blobs.
    Records {
        /// The session.
        session: SessionId,
        /// The records.
        records: Box<Records>,
    },
    /// The job has stopped on request.
    Stopped {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// The robot does not have the job and will not run it under this fence.
    Gone {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// The robot lacks the definition of an assignment; send it again with the definition.
    NeedDefinition {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
    /// The robot has continued a job from an earlier session of this boot. The response is
    /// [`WorkCommand::AssignFinishing`] (or a stop) after the group has bound the job to this session, or
    /// [`WorkCommand::Refused`].
    Returned {
        /// The session.
        session: SessionId,
        /// The job and fence.
        held_job: HeldJob,
    },
}

/// One end of a bidirectional stream. Bounded; closed when either end is dropped.
#[derive(Debug)]
pub struct Duplex<Out, In> {
    /// Sends to the other end.
    pub sender: mpsc::Sender<Out>,
    /// Receives from the other end.
    pub receiver: mpsc::Receiver<In>,
}

/// The robot's ends of its streams to the leader.
#[derive(Debug)]
pub struct RobotStreams {
    /// Heartbeats and their responses.
    pub heartbeats: Duplex<Heartbeat, HeartbeatResponse>,
    /// Work messages.
    pub work: Duplex<WorkReport, WorkCommand>,
}

/// Creates both ends of an in-process stream.
pub fn duplex<Left, Right>() -> (Duplex<Left, Right>, Duplex<Right, Left>) {
    let (left_sender, right_receiver) = mpsc::channel(STREAM_DEPTH);
    let (right_sender, left_receiver) = mpsc::channel(STREAM_DEPTH);
    (Duplex { sender: left_sender, receiver: left_receiver }, Duplex { sender: right_sender, receiver: right_receiver })
}

/// Encodes `message`.
pub fn encode<M: Serialize>(message: &M) -> Result<Bytes, fleet_core::Error> {
    Ok(Bytes::from(FORMAT.encode(message)?))
}

/// Decodes `bytes`.
pub fn decode<M: DeserializeOwned>(bytes: &[u8]) -> Result<M, fleet_core::Error> {
    Ok(FORMAT.decode(bytes)?)
}

#[cfg(test)]
mod tests {
    use fleet_core::{ErrorKind, Fence, JobId, NodeId};
    use fleet_model::jobs::command::Next;
    use fleet_model::jobs::record::JournalRecord;
    use fleet_store::Content;
    use fleet_workflow::machine::event::Event;

    use super::*;

    #[test]
    fn messages_round_trip_and_damaged_ones_are_rejected() {
        let session = SessionId { node: NodeId::from_bytes([1; 16]), boot: 3, number: 2 };
        let held_job = HeldJob { job: JobId::from_bytes([7; 16]), fence: Fence::mint(1, 5, 0) };
        let event = Event::started(5);
        let records = Records {
            job: held_job.job,
            fence: held_job.fence,
            from: 4,
            records: vec![JournalRecord::of_event(Some(session.node), &event).unwrap()],
            next: Next::Complete { output: Content::inline("1") },
        };
        let up = WorkReport::Records { session, records: Box::new(records) };
        let bytes = encode(&up).unwrap();
        assert_eq!(decode::<WorkReport>(&bytes).unwrap(), up);
        assert_eq!(decode::<WorkReport>(&bytes[..bytes.len() - 1]).unwrap_err().kind, ErrorKind::InvalidInput);
        assert_eq!(decode::<WorkReport>(&[9, 0]).unwrap_err().kind, ErrorKind::Unsupported);
        assert_eq!(decode::<WorkReport>(&[]).unwrap_err().kind, ErrorKind::InvalidInput);
    }

    #[test]
    fn version_is_1_and_further_bytes_are_ignored() {
        assert_eq!(encode(&300_u32).unwrap()[..], [1, 0xac, 0x02]);
        assert_eq!(decode::<u32>(&[1, 0xac, 0x02, 7]).unwrap(), 300);
    }
}
