//! The port to the other nodes of a group, and openraft's network on top of it.
//!
//! Messages are opaque and have a version. A snapshot is a sequence of calls. Each call has a piece of at most
//! [`fleet_core::limits::CHUNK_BYTES`] plus one row. So the receiver controls the pace, and other calls run in between.

use std::fmt;
use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use fleet_core::encoding::CodecError;
use fleet_core::limits::CHUNK_BYTES;
use fleet_core::{Clock, NodeId};
use fleet_store::{StateChunk, StateReader};
use openraft::error::{Fatal, NetworkError, RPCError, RaftError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{Backoff, RPCOption, RaftNetwork, RaftNetworkFactory};
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, VoteRequest, VoteResponse};
use openraft::storage::Snapshot;
use openraft::{EmptyNode, OptionalSend, Vote};

use crate::consensus::{self, StoredError, TypeConfig, VoterId};
use crate::floor;
use crate::member::Member;
use crate::snapshot::SnapshotData;
use crate::wire::{Envelope, Refusal, Request, Response};

/// Pause before openraft tries an unreachable node again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Longest time for one piece of a snapshot.
const PIECE_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest time for installing a snapshot.
pub(crate) const INSTALL_TIMEOUT: Duration = Duration::from_secs(120);

/// The pending reply of a node, as bytes.
pub type CallFuture<'a> = Pin<Box<dyn Future<Output = Result<Bytes, CallError>> + Send + 'a>>;

/// Calls the other nodes of the group. The daemon uses gRPC, tests use a router.
pub trait GroupNetwork: Send + Sync + 'static {
    /// Passes `request` to [`crate::Group::handle`] of `target` and returns the reply, within `deadline`. Must not
    /// retry.
    fn call(&self, target: NodeId, request: Bytes, deadline: Duration) -> CallFuture<'_>;
}

/// Why a call failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The node cannot be reached.
    #[error("call a node of the group: {0}")]
    Unreachable(String),
    /// No reply in time. The node may have handled the request.
    #[error("call a node of the group: no reply in time")]
    Deadline,
    /// The node cannot decode the request, because its program is older.
    #[error("call a node of the group: it does not know the request")]
    Unknown,
}

/// A failed exchange with another node of the group.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ExchangeError {
    #[error(transparent)]
    Call(#[from] CallError),
    #[error(transparent)]
    Codec(#[from] CodecError),
    #[error("call a node of the group: {0}")]
    Refused(Refusal),
    #[error("call a node of the group: the reply does not match the request")]
    OtherAnswer,
    #[error(transparent)]
    Stored(#[from] StoredError),
    #[error("send the state to a node of the group: it cannot be read")]
    Unreadable,
    #[error("call the leader: none is known, or it has just changed")]
    NoLeader,
}

/// Sends `request` of `member` to `target`.
pub(crate) async fn exchange(
    member: &Member,
    target: NodeId,
    request: Request,
    deadline: Duration,
) -> Result<Response, ExchangeError> {
    let envelope =
        Envelope { group: member.group, epoch: member.epoch, sender: member.node, target, run: member.run, request };
    let response = send(member.network.as_ref(), envelope, deadline).await;
    match &response {
        Err(ExchangeError::Refused(Refusal::OtherEpoch(epoch))) => member.notice_epoch(*epoch),
        // The node may return with another program.
        Err(ExchangeError::Call(CallError::Unreachable(_) | CallError::Deadline)) => {
            member.checked_followers.lock().remove(&target);
        }
        _ => {}
    }
    response
}

/// Sends `envelope` to its target.
pub(crate) async fn send(
    network: &dyn GroupNetwork,
    envelope: Envelope,
    deadline: Duration,
) -> Result<Response, ExchangeError> {
    let bytes = Bytes::from(consensus::encode("message of the group", &envelope)?);
    let call = network.call(envelope.target, bytes, deadline);
    let answer = tokio::time::timeout(deadline, call).await.map_err(|_| CallError::Deadline)??;
    match consensus::decode("answer of the group", &answer)? {
        Response::Refused(refusal) => Err(ExchangeError::Refused(refusal)),
        response => Ok(response),
    }
}

/// Sends `request` of a `member` without a copy to its leader. A dead leader may never reply, so the call ends with the first
/// sync of another one.
pub(crate) async fn ask_leader(
    member: &Member,
    request: Request,
    deadline: Duration,
) -> Result<Response, ExchangeError> {
    let mut synced = member.synced.subscribe();
    let leader = member.syncing_leader().ok_or(ExchangeError::NoLeader)?;
    let replaced = async { while synced.changed().await.is_ok() && member.syncing_leader() == Some(leader) {} };
    tokio::select! {
        response = exchange(member, leader, request, deadline) => response,
        () = replaced => Err(ExchangeError::NoLeader),
    }
}

/// Creates openraft's clients.
#[derive(Clone)]
pub(crate) struct Clients {
    pub(crate) member: Arc<Member>,
}

/// openraft's client for one node.
pub(crate) struct Client {
    member: Arc<Member>,
    target: NodeId,
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Client").field("target", &self.target).finish_non_exhaustive()
    }
}

impl RaftNetworkFactory<TypeConfig> for Clients {
    type Network = Client;

    async fn new_client(&mut self, target: VoterId, _node: &EmptyNode) -> Client {
        Client { member: Arc::clone(&self.member), target: target.0 }
    }
}

/// The error of a call, in openraft's format.
fn rpc_error<E: std::error::Error>(error: &ExchangeError) -> RPCError<VoterId, EmptyNode, E> {
    match error {
        // Includes a pause, so that a node that is down or refuses calls is not flooded.
        ExchangeError::Call(CallError::Unreachable(_)) | ExchangeError::Refused(_) => {
            RPCError::Unreachable(Unreachable::new(error))
        }
        _ => RPCError::Network(NetworkError::new(error)),
    }
}

/// The error of a transfer, in openraft's format.
fn streaming_error(error: &ExchangeError) -> StreamingError<TypeConfig, Fatal<VoterId>> {
    StreamingError::Unreachable(Unreachable::new(error))
}

impl RaftNetwork<TypeConfig> for Client {
    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<VoterId>, RPCError<VoterId, EmptyNode, RaftError<VoterId>>> {
        let term = rpc.vote.leader_id.term;
        floor::check_follower(&self.member, self.target, term).await.map_err(|error| rpc_error(&error))?;

        let sent_at = self.member.clock.boot_now();
        if self.member.is_stepping_down(term) {
            return Err(rpc_error(&CallError::Unreachable("this leader steps down".to_owned()).into()));
        }
        let deadline = self.member.timing().group_lease;
        let response = exchange(&self.member, self.target, Request::Append(rpc), deadline).await;
        if matches!(response, Err(ExchangeError::Refused(Refusal::NoCopy))) {
            self.member.recipients.lock().awaiting_copy.insert(self.target);
        }
        match response.map_err(|error| rpc_error(&error))? {
            Response::Append(answer) => {
                if !matches!(answer, AppendEntriesResponse::HigherVote(_)) {
                    self.member.note_acknowledgement(self.target, term, sent_at);
                }
                Ok(answer)
            }
            _ => Err(rpc_error(&ExchangeError::OtherAnswer)),
        }
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<VoterId>,
        option: RPCOption,
    ) -> Result<VoteResponse<VoterId>, RPCError<VoterId, EmptyNode, RaftError<VoterId>>> {
        let response = exchange(&self.member, self.target, Request::Vote(rpc), option.hard_ttl()).await;
        match response.map_err(|error| rpc_error(&error))? {
            Response::Vote(answer) => Ok(answer),
            _ => Err(rpc_error(&ExchangeError::OtherAnswer)),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<VoterId>,
        snapshot: Snapshot<TypeConfig>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<VoterId>, StreamingError<TypeConfig, Fatal<VoterId>>> {
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            sent = send_snapshot(&self.member, self.target, vote, snapshot) => sent.map_err(|error| streaming_error(&error)),
        }
    }

    fn backoff(&self) -> Backoff {
        Backoff::new(std::iter::repeat(RETRY_DELAY))
    }
}

/// Sends `snapshot` piece by piece and waits until it is installed.
pub(crate) async fn send_snapshot(
    member: &Member,
    target: NodeId,
    vote: Vote<VoterId>,
    snapshot: Snapshot<TypeConfig>,
) -> Result<SnapshotResponse<VoterId>, ExchangeError> {
    let SnapshotData::Outgoing(state) = *snapshot.snapshot else { return Err(ExchangeError::Unreadable) };
    floor::check_follower(member, target, vote.leader_id.term).await?;

    let transfer = member.next_transfer();
    let pieces = send_pieces(member, target, transfer, state, StateReader::chunk).await?;

    let request = Request::SnapshotEnd { transfer, pieces, vote, meta: snapshot.meta };
    match exchange(member, target, request, INSTALL_TIMEOUT).await? {
        Response::Snapshot(Some(vote)) => Ok(SnapshotResponse::new(vote)),
        _ => Err(ExchangeError::OtherAnswer),
    }
}

/// Reads the piece of a state after a key, with about this many bytes.
type ReadPiece = fn(&StateReader, Option<&[u8]>, usize) -> Result<StateChunk, fleet_store::Error>;

/// Sends the pieces that `read` finds in `state`, and returns their number.
pub(crate) async fn send_pieces(
    member: &Member,
    target: NodeId,
    transfer: u64,
    state: StateReader,
    read: ReadPiece,
) -> Result<u64, ExchangeError> {
    let mut number = 0;
    let mut after: Option<Vec<u8>> = None;
    loop {
        let state = state.clone();
        let reading = tokio::task::spawn_blocking(move || read(&state, after.as_deref(), CHUNK_BYTES));
        let chunk = reading.await.map_err(|_| ExchangeError::Unreadable)?.map_err(StoredError::from)?;
        let Some((last, _)) = chunk.rows.last() else { return Ok(number) };
        after = Some(last.clone());

        exchange(member, target, Request::SnapshotPiece { transfer, number, chunk }, PIECE_TIMEOUT).await?;
        number += 1;
    }
}
