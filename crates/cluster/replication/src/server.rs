//! Handles messages from other nodes of the group. Refuses messages for another group, epoch or node, and messages that
//! a node sends in the name of another.

use std::sync::Arc;

use bytes::Bytes;
use fleet_core::encoding::CodecError;
use fleet_core::{BootInstant, Clock, NodeId};
use fleet_model::command::COMMAND_VERSION;
use fleet_model::members;
use fleet_model::members::record::NodeStanding;
use fleet_store::{ExcerptMark, ExcerptUpdate, Lookup, StateChunk, Store};
use openraft::Vote;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use openraft::storage::Snapshot;
use tokio::sync::{Mutex, MutexGuard, broadcast, watch};

use crate::consensus::{Raft, TypeConfig, VoterId};
use crate::contact::Reign;
use crate::copies::{following, lending};
use crate::member::Member;
use crate::snapshot::{Meta, SnapshotData};
use crate::state_machine::AppliedEntry;
use crate::status::Status;
use crate::timekeeper::LeaderTime;
use crate::wire::{Envelope, PollAnswer, Refusal, Request, Response, TakeoverAnswer};
use crate::{consensus, snapshot, watchdog};

/// The part of the group lease for which a new leader's request waits for this node's vote. It is less than the
/// leader's own deadline.
const TAKEOVER_WAITS_PER_LEASE: u32 = 4;

/// The snapshot that is being received.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Transfer {
    sender: NodeId,
    number: u64,
    pieces: u64,
}

/// The server side of a group.
pub(crate) struct Server {
    member: Arc<Member>,
    raft: Raft,
    store: Store,
    status: watch::Receiver<Status>,
    watchers: broadcast::Sender<Arc<AppliedEntry>>,
    transfer: Mutex<Option<Transfer>>,
}

impl Server {
    pub(crate) fn new(
        member: Arc<Member>,
        raft: Raft,
        store: Store,
        status: watch::Receiver<Status>,
        watchers: broadcast::Sender<Arc<AppliedEntry>>,
    ) -> Self {
        Self { member, raft, store, status, watchers, transfer: Mutex::new(None) }
    }

    /// Handles a message of `sender`. The transport has proved who the sender is. An error means that the bytes cannot
    /// be decoded; they change nothing.
    pub(crate) async fn handle(&self, sender: NodeId, bytes: &[u8]) -> Result<Bytes, CodecError> {
        let envelope: Envelope = consensus::decode("message of the group", bytes)?;
        let response = match self.check(sender, &envelope) {
            Ok(()) => self.answer(envelope).await,
            Err(refusal) => Response::Refused(refusal),
        };
        Ok(Bytes::from(consensus::encode("answer of the group", &response)?))
    }

    /// The sender need not be a voter as far as this node knows. A node that is behind may not know the newest voters,
    /// and they may need its vote.
    fn check(&self, sender: NodeId, envelope: &Envelope) -> Result<(), Refusal> {
        let member = &self.member;
        if envelope.sender != sender || !envelope.request.is_in_the_name_of(sender) {
            return Err(Refusal::OtherSender(sender));
        }
        if envelope.group != member.group {
            return Err(Refusal::OtherGroup);
        }
        if envelope.target != member.node {
            return Err(Refusal::OtherTarget(member.node));
        }
        if envelope.epoch != member.epoch {
            if self.may_declare_epoch(envelope.sender) {
                member.notice_epoch(envelope.epoch);
            }
            return Err(Refusal::OtherEpoch(member.epoch));
        }
        Ok(())
    }

    /// Whether `node` can declare that a later epoch replaced the group. Only members can, but a node without a copy may have
    /// missed that another node became one.
    fn may_declare_epoch(&self, node: NodeId) -> bool {
        if self.member.holding.has_copy() {
            return self.status.borrow().has_copy(node);
        }
        let record = self.store.reader(self.member.group).and_then(|state| members::node(&state, node));
        matches!(record, Ok(Some(record)) if record.standing != NodeStanding::Removed)
    }

    async fn answer(&self, envelope: Envelope) -> Response {
        let Envelope { sender, run, request, .. } = envelope;
        match request {
            Request::Append(rpc) => self.append(sender, run, rpc).await,
            Request::Vote(rpc) => match self.raft.vote(rpc).await {
                Ok(answer) => Response::Vote(answer),
                Err(error) => failed(&error),
            },
            Request::Poll => Response::Poll(self.poll()),
            Request::Takeover { term } => self.take_over(Reign { term, node: sender, run }).await,
            Request::SnapshotPiece { transfer, number, chunk } => {
                self.keep_piece(sender, transfer, number, chunk).await
            }
            Request::SnapshotEnd { transfer, pieces, vote, meta } => {
                let expected = Transfer { sender, number: transfer, pieces };
                self.install(expected, vote, meta, run).await
            }
            Request::PutBlob { content } => match self.store.put_blob(content).await {
                Ok(_) => Response::BlobKept,
                Err(error) => failed(&error),
            },
            Request::GetBlob { digest } => match self.store.blob(digest) {
                Ok(content) => Response::Blob(content.map(Bytes::from)),
                Err(error) => failed(&error),
            },
            Request::CommandVersion => Response::CommandVersion(COMMAND_VERSION),
            Request::BlobsHeld => Response::BlobsHeld(self.member.blobs().held),
            Request::WallClock => Response::WallClock(self.member.clock.machine_reading().time),
            Request::SiteTime => Response::SiteTime(self.site_time()),
            Request::HasRoom => match self.store.is_below_reserve(self.member.reserve_bytes()) {
                Ok(is_below) => Response::HasRoom(!is_below),
                Err(error) => failed(&error),
            },
            Request::ExcerptSync { term, update } => self.take_sync(Reign { term, node: sender, run }, update).await,
            Request::ExcerptEnd { transfer, pieces, term, mark } => {
                let expected = Transfer { sender, number: transfer, pieces };
                self.install_excerpt(expected, Reign { term, node: sender, run }, mark).await
            }
            Request::Lookups { .. } | Request::Entries { .. } if self.member.serving_term(&self.status).is_none() => {
                Response::Refused(Refusal::NotLeader)
            }
            Request::Lookups { index, lookups } => self.look_up(index, lookups).await,
            Request::Entries { after } => {
                Response::Entries(following::answer(&self.member, self.watchers.subscribe(), after).await)
            }
        }
    }

    async fn look_up(&self, index: Option<u64>, lookups: Vec<Lookup>) -> Response {
        let member = Arc::clone(&self.member);
        let store = self.store.clone();
        match tokio::task::spawn_blocking(move || lending::answer(&member, &store, index, &lookups)).await {
            Ok(Ok(answers)) => Response::Rows(answers),
            Ok(Err(error)) => failed(&error),
            Err(error) => failed(&error),
        }
    }

    /// Tells a node without a copy that `reign` leads. An earlier leader does not replace a later one.
    fn note_leader(&self, reign: Reign) {
        self.member.contact().heard(reign, self.member.clock.boot_now());
        self.member.synced.send_replace(());
    }

    async fn take_sync(&self, reign: Reign, update: Option<ExcerptUpdate>) -> Response {
        self.note_leader(reign);
        match update {
            Some(update) => self.report_excerpt(self.store.update_excerpt(self.member.group, update).await),
            None => Response::Excerpt(self.member.holding.excerpt_index()),
        }
    }

    async fn install_excerpt(&self, expected: Transfer, reign: Reign, mark: ExcerptMark) -> Response {
        let _transfer = match self.end_transfer(expected).await {
            Ok(transfer) => transfer,
            Err(refusal) => return Response::Refused(refusal),
        };
        // A later leader may have made this node a member again.
        let heard_term = self.member.contact().last_term();
        if let Some(later) = heard_term.filter(|term| *term > reign.term) {
            return Response::Refused(Refusal::Superseded(later));
        }

        self.note_leader(reign);
        self.report_excerpt(self.store.install_excerpt(self.member.group, mark, snapshot::index_of).await)
    }

    fn report_excerpt(&self, written: Result<(), fleet_store::Error>) -> Response {
        if let Err(error) = written.and_then(|()| self.member.holding.refresh(&self.store, self.member.group)) {
            return failed(&error);
        }
        self.member.synced.send_replace(());
        Response::Excerpt(self.member.holding.excerpt_index())
    }

    async fn append(&self, sender: NodeId, run: u64, rpc: AppendEntriesRequest<TypeConfig>) -> Response {
        let reign = Reign { term: rpc.vote.leader_id.term, node: sender, run };
        if let Some(term) = self.member.contact().forbids(reign) {
            return Response::Refused(Refusal::Superseded(term));
        }
        if !self.member.holding.has_copy() {
            self.note_leader(reign);
            return Response::Refused(Refusal::NoCopy);
        }
        match self.raft.append_entries(rpc).await {
            Ok(AppendEntriesResponse::HigherVote(vote)) => Response::Append(AppendEntriesResponse::HigherVote(vote)),
            Ok(answer) => self.confirm(reign, Response::Append(answer)),
            Err(error) => failed(&error),
        }
    }

    /// Records a message of `reign` and returns `response`, unless a later leader has taken over since.
    fn confirm(&self, reign: Reign, response: Response) -> Response {
        let mut contact = self.member.contact();
        if let Some(term) = contact.forbids(reign) {
            return Response::Refused(Refusal::Superseded(term));
        }
        contact.heard(reign, self.member.clock.boot_now());
        response
    }

    fn site_time(&self) -> Option<LeaderTime> {
        self.member.serving_term(&self.status).filter(|_| self.member.clock.is_set())?;
        Some(self.member.timekeeper().report(self.member.clock.machine_reading()))
    }

    fn poll(&self) -> PollAnswer {
        let status = self.status.borrow().clone();
        let rank_step = self.member.timing().rank_step(status.voters().len());
        let now = self.member.clock.boot_now();
        let silence_ms = watchdog::reported_silence_ms(&self.member.contact(), now, rank_step);
        PollAnswer { silence_ms, last_log: self.raft.data_metrics().borrow().last_log, leads: status.is_followed }
    }

    /// Pledges this node to `reign`. The pledge lasts only as long as the process. So it is given only when the stored
    /// vote forbids earlier terms too; until then the leader must call again.
    async fn take_over(&self, reign: Reign) -> Response {
        let wait = self.raft.wait(Some(self.member.timing().group_lease / TAKEOVER_WAITS_PER_LEASE));
        let stored =
            wait.metrics(|metrics| metrics.vote.leader_id.term >= reign.term, "the stored vote reaches the term");
        if stored.await.is_err() {
            return Response::Refused(Refusal::NotFollowing(reign.term));
        }
        let now: BootInstant = self.member.clock.boot_now();
        let serves = self.member.serving_term(&self.status).is_some_and(|term| term < reign.term);
        let mut contact = self.member.contact();
        if serves {
            contact.stopped_leading(now);
        }
        match contact.take_over(reign) {
            Some(at) => {
                let ago = self.member.clock.boot_now().saturating_since(at);
                Response::Takeover(TakeoverAnswer { ago_us: u64::try_from(ago.as_micros()).unwrap_or(u64::MAX) })
            }
            None => Response::Refused(Refusal::Superseded(reign.term)),
        }
    }

    async fn keep_piece(&self, sender: NodeId, transfer: u64, number: u64, chunk: StateChunk) -> Response {
        let mut current = self.transfer.lock().await;
        let expected = Transfer { sender, number: transfer, pieces: number };
        if number == 0 {
            *current = None;
            if let Err(error) = self.store.discard_spool(self.member.group).await {
                return failed(&error);
            }
        } else if *current != Some(expected) {
            let next = current.filter(|t| t.sender == sender && t.number == transfer).map_or(0, |t| t.pieces);
            return Response::Refused(Refusal::WrongPiece(next));
        }
        if let Err(error) = self.store.spool(self.member.group, chunk).await {
            return failed(&error);
        }
        *current = Some(Transfer { pieces: number + 1, ..expected });
        Response::Snapshot(None)
    }

    /// Checks that the spool has exactly the pieces of `expected`. No other transfer begins while the result exists.
    async fn end_transfer(&self, expected: Transfer) -> Result<MutexGuard<'_, Option<Transfer>>, Refusal> {
        let mut current = self.transfer.lock().await;
        if expected.pieces == 0 {
            // An empty state has no pieces, but an earlier transfer may have left some.
            self.store.discard_spool(self.member.group).await.map_err(|error| Refusal::Failed(error.to_string()))?;
        } else if *current != Some(expected) {
            return Err(Refusal::WrongPiece(0));
        }
        *current = None;
        Ok(current)
    }

    async fn install(&self, expected: Transfer, vote: Vote<VoterId>, meta: Meta, run: u64) -> Response {
        let reign = Reign { term: vote.leader_id.term, node: expected.sender, run };
        let _transfer = match self.end_transfer(expected).await {
            Ok(transfer) => transfer,
            Err(refusal) => return Response::Refused(refusal),
        };

        let snapshot = Snapshot { meta, snapshot: Box::new(SnapshotData::Incoming) };
        match self.raft.install_full_snapshot(vote, snapshot).await {
            Ok(answer) => self.confirm(reign, Response::Snapshot(Some(answer.vote))),
            Err(error) => failed(&error),
        }
    }
}

fn failed(error: &dyn std::error::Error) -> Response {
    Response::Refused(Refusal::Failed(error.to_string()))
}

#[cfg(test)]
#[path = "server_tests.rs"]
mod tests;
