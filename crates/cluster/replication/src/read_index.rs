//! Confirms that this node still leads. One round of the consensus serves all waiting requests. A request needs a round
//! that started after it.

use std::sync::Arc;
use std::time::Duration;

use openraft::LogIdOptionExt;
use tokio::sync::{mpsc, oneshot, watch};

use crate::consensus::Raft;
use crate::error::Error;
use crate::member::Member;
use crate::status::Status;

/// Most waiting requests.
pub(crate) const WAITING_MAX: usize = 4_096;
/// Name of the queue in errors and metrics.
pub(crate) const QUEUE: &str = "confirmations";
/// Name of the operation in errors.
const OPERATION: &str = "confirm the leadership";

/// A confirmation: this node led, and its state was current, at some time after the request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Confirmed {
    /// The term.
    pub term: u64,
    /// All entries up to this index are applied on this node.
    pub index: u64,
}

/// A waiting request.
pub(crate) type Question = oneshot::Sender<Result<Confirmed, Error>>;

/// The task that confirms the leadership.
pub(crate) struct Confirmations {
    pub(crate) member: Arc<Member>,
    pub(crate) raft: Raft,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) queue: mpsc::Receiver<Question>,
}

impl Confirmations {
    pub(crate) async fn run(mut self) {
        let mut waiting = Vec::new();
        while self.queue.recv_many(&mut waiting, WAITING_MAX).await > 0 {
            let result = self.round().await;
            for question in waiting.drain(..) {
                let answer = match &result {
                    Ok(confirmed) => Ok(*confirmed),
                    Err(failure) => Err(failure.error(&self.status)),
                };
                // The caller may have stopped waiting.
                let _ = question.send(answer);
            }
        }
    }

    async fn round(&self) -> Result<Confirmed, Failure> {
        let term = self.member.serving_term(&self.status).ok_or(Failure::NotLeader)?;
        let deadline: Duration = self.member.timing().group_lease;
        let round = tokio::time::timeout(deadline, self.raft.get_read_log_id()).await;
        let (read_id, _) = round.map_err(|_| Failure::NoQuorum)?.map_err(|_| Failure::NoQuorum)?;
        let index = read_id.index().unwrap_or(0);
        let applied = self.raft.wait(Some(deadline)).applied_index_at_least(Some(index), "read index").await;
        applied.map_err(|_| Failure::NoQuorum)?;
        match self.member.serving_term(&self.status) {
            Some(still) if still == term => Ok(Confirmed { term, index }),
            _ => Err(Failure::NotLeader),
        }
    }
}

/// Why a round failed. Each waiting request gets its own error.
enum Failure {
    NotLeader,
    NoQuorum,
}

impl Failure {
    fn error(&self, status: &watch::Receiver<Status>) -> Error {
        match self {
            Self::NotLeader => Error::NotLeader { operation: OPERATION, leader: status.borrow().leader },
            Self::NoQuorum => Error::NoQuorum { operation: OPERATION },
        }
    }
}
