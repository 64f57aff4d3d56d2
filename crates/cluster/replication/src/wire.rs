//! Messages between the nodes of a group. Each message has group, epoch, sender and target. A node refuses messages for
//! another target, so a wiped node at an old address never replies in place of its former self.

use bytes::Bytes;
use fleet_core::{Digest, GroupId, NodeId, Timestamp};
use fleet_store::{ExcerptMark, ExcerptUpdate, Lookup, StateChunk};
use openraft::Vote;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, VoteRequest, VoteResponse};
use serde::{Deserialize, Serialize};

use crate::blobs::Held;
use crate::consensus::{LogId, TypeConfig, VoterId};
use crate::copies::following::Entries;
use crate::copies::lending::Answers;
use crate::snapshot::Meta;
use crate::timekeeper::LeaderTime;

/// A message with its addresses.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Envelope {
    pub(crate) group: GroupId,
    pub(crate) epoch: u64,
    pub(crate) sender: NodeId,
    pub(crate) target: NodeId,
    /// Run of the sender's process; random.
    pub(crate) run: u64,
    pub(crate) request: Request,
}

/// The requests. Add new variants at the end, because postcard numbers them in order. A node replies with an error to a
/// variant that it does not know.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Entries, or a heartbeat of the leader.
    Append(AppendEntriesRequest<TypeConfig>),
    /// A request for a vote.
    Vote(VoteRequest<VoterId>),
    /// A poll before an election.
    Poll,
    /// A request for the last contact with an earlier leader. After the reply, the node never confirms a leader of an
    /// earlier term again, even after a restart.
    Takeover {
        /// Term of the new leader.
        term: u64,
    },
    /// A piece of a snapshot. Pieces are numbered from 0.
    SnapshotPiece {
        /// Identifies the transfer.
        transfer: u64,
        /// Its number.
        number: u64,
        /// Rows.
        chunk: StateChunk,
    },
    /// The end of a snapshot.
    SnapshotEnd {
        /// Identifies the transfer.
        transfer: u64,
        /// Number of pieces.
        pieces: u64,
        /// The leader's vote.
        vote: Vote<VoterId>,
        /// Description of the snapshot.
        meta: Meta,
    },
    /// A blob to store.
    PutBlob {
        /// Its bytes.
        content: Bytes,
    },
    /// A request for a blob.
    GetBlob {
        /// Its digest.
        digest: Digest,
    },
    /// A request for the state of the node's blobs.
    BlobsHeld,
    /// The leader's request for the wall clock of the node's machine.
    WallClock,
    /// A request to the leader for the site's time.
    SiteTime,
    /// The leader's question whether the node's disk has more free space than its reserve.
    HasRoom,
    /// Tells a node without a copy that the sender leads in `term`, and what has changed in its excerpt.
    ExcerptSync { term: u64, update: Option<ExcerptUpdate> },
    /// Like [`Self::SnapshotEnd`], for pieces that are an excerpt.
    ExcerptEnd { transfer: u64, pieces: u64, term: u64, mark: ExcerptMark },
    /// A request to the leader for rows, if possible from its state at the applied `index`.
    Lookups { index: Option<u64>, lookups: Vec<Lookup> },
    /// A request to the leader for the events of the entries `after` this index, or for an index to begin with.
    Entries { after: Option<u64> },
    /// A request for the newest version of commands that the node knows.
    CommandVersion,
}

impl Request {
    /// Whether the request is in the sender's own name, if it names a candidate or leader.
    pub(crate) fn is_in_the_name_of(&self, sender: NodeId) -> bool {
        let vote = match self {
            Self::Append(rpc) => &rpc.vote,
            Self::Vote(rpc) => &rpc.vote,
            Self::SnapshotEnd { vote, .. } => vote,
            _ => return true,
        };
        vote.leader_id.voted_for() == Some(VoterId(sender))
    }
}

/// The responses. Add new variants at the end.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Response {
    /// To [`Request::Append`].
    Append(AppendEntriesResponse<VoterId>),
    /// To [`Request::Vote`].
    Vote(VoteResponse<VoterId>),
    /// To [`Request::Poll`].
    Poll(PollAnswer),
    /// To [`Request::Takeover`].
    Takeover(TakeoverAnswer),
    /// The piece is stored, or the snapshot is installed. The latter includes the voter's vote.
    Snapshot(Option<Vote<VoterId>>),
    /// The blob is synced.
    BlobKept,
    /// The blob, if the node has it.
    Blob(Option<Bytes>),
    /// The request was refused.
    Refused(Refusal),
    /// The state of the node's blobs.
    BlobsHeld(Held),
    /// To [`Request::WallClock`].
    WallClock(Timestamp),
    /// To [`Request::SiteTime`]; `None` if the node does not serve, or has not compared the clocks yet.
    SiteTime(Option<LeaderTime>),
    /// To [`Request::HasRoom`].
    HasRoom(bool),
    /// The index of the node's excerpt, if it has one.
    Excerpt(Option<u64>),
    /// To [`Request::Lookups`].
    Rows(Answers),
    /// To [`Request::Entries`].
    Entries(Entries),
    /// To [`Request::CommandVersion`].
    CommandVersion(u32),
}

/// Why a request was refused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refusal {
    /// It is for another group.
    #[error("the message is for another group")]
    OtherGroup,
    /// It is for another epoch. The response has the current one.
    #[error("the group is in epoch {0}")]
    OtherEpoch(u64),
    /// It is for another node.
    #[error("the message is for another node than {0}")]
    OtherTarget(NodeId),
    /// A later leader is taking over. The sender is not confirmed again.
    #[error("a leader of term {0} takes over")]
    Superseded(u64),
    /// The stored vote of the node does not forbid earlier leaders yet. Retry.
    #[error("the node does not follow term {0} yet")]
    NotFollowing(u64),
    /// A piece of a snapshot is missing.
    #[error("the next piece of the snapshot is {0}")]
    WrongPiece(u64),
    /// The node failed.
    #[error("the node failed: {0}")]
    Failed(String),
    /// It is in the name of another node. The response has the real sender.
    #[error("the message is in another name than that of its sender {0}")]
    OtherSender(NodeId),
    /// The node has only an excerpt, and needs a snapshot before any entry.
    #[error("the node has no copy of the state")]
    NoCopy,
    /// Only a serving leader answers this request.
    #[error("the node does not lead")]
    NotLeader,
}

/// Response to a poll before an election.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollAnswer {
    /// Time since the last contact with a leader, or since the start of the process if that is shorter, milliseconds.
    /// It is zero during the voter's own election.
    pub silence_ms: u64,
    /// Its last log entry.
    pub last_log: Option<LogId>,
    /// Whether it leads, and a quorum followed it within the group lease.
    pub leads: bool,
}

/// Response to a new leader.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TakeoverAnswer {
    /// Time since the last of these: contact with an earlier leader, start of the process, end of its own leadership;
    /// microseconds.
    pub(crate) ago_us: u64,
}
