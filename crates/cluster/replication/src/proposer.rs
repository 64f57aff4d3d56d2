//! Combines proposals into log entries: each entry takes all proposals that arrived while the previous one was being
//! committed.
//!
//! If an entry misses its deadline, its outcome is unknown and the proposer continues. Commands are safe to repeat.

use std::sync::Arc;

use fleet_core::limits::ENTRY_BYTES_MAX;
use fleet_model::command::{Batch, Command, Outcome};
use fleet_store::numbered::{Extended, released_size};
use openraft::error::{ClientWriteError, RaftError};
use tokio::sync::{mpsc, oneshot, watch};

use crate::consensus::{EntryData, Raft};
use crate::error::Error;
use crate::member::Member;
use crate::status::Status;

/// Most waiting proposals.
pub(crate) const WAITING_MAX: usize = 4_096;
/// Name of the queue in errors and metrics.
pub(crate) const QUEUE: &str = "proposals";
/// Most commands in one entry.
const COMMANDS_MAX: usize = 2_048;
/// Bytes of an entry that are reserved for other data than commands.
const FRAME_BYTES: usize = 256;
/// How long the proposer waits for an entry, in group leases.
const ENTRY_LEASES_MAX: u32 = 4;

/// A command that waits for an entry.
pub(crate) struct Proposal {
    pub(crate) command: Command,
    pub(crate) bytes: usize,
    pub(crate) reply: oneshot::Sender<Result<Outcome, Error>>,
}

/// Size of `command` in an entry, or an error if it is too large for any entry.
pub(crate) fn measure(command: &Command) -> Result<usize, Error> {
    // Beside a command with numbered fields, each other one has a byte for its empty additions.
    let plain = released_size(command).map(|bytes| bytes + 1);
    let bytes = plain.or_else(|| released_size(&Extended::of(command.clone()))).unwrap_or(usize::MAX);
    if bytes > ENTRY_BYTES_MAX - FRAME_BYTES { Err(Error::TooLarge { bytes }) } else { Ok(bytes) }
}

/// The proposer's task.
pub(crate) struct Proposer {
    pub(crate) raft: Raft,
    pub(crate) status: watch::Receiver<Status>,
    pub(crate) queue: mpsc::Receiver<Proposal>,
    pub(crate) member: Arc<Member>,
}

impl Proposer {
    pub(crate) async fn run(mut self) {
        let mut next = None;
        loop {
            let first = match next.take() {
                Some(proposal) => proposal,
                None => match self.queue.recv().await {
                    Some(proposal) => proposal,
                    None => return,
                },
            };
            let (batch, overflow) = self.collect(first);
            next = overflow;
            if !batch.is_empty() {
                self.propose(batch).await;
            }
        }
    }

    /// Takes the waiting proposals that fit into one entry, starting with the one that did not fit before. Skips
    /// callers that stopped waiting.
    fn collect(&mut self, first: Proposal) -> (Vec<Proposal>, Option<Proposal>) {
        let mut batch = Vec::new();
        let mut bytes = FRAME_BYTES;
        let mut candidate = Some(first);
        while let Some(proposal) = candidate {
            if !proposal.reply.is_closed() {
                if bytes + proposal.bytes > ENTRY_BYTES_MAX || batch.len() >= COMMANDS_MAX {
                    return (batch, Some(proposal));
                }
                bytes += proposal.bytes;
                batch.push(proposal);
            }
            candidate = self.queue.try_recv().ok();
        }
        (batch, None)
    }

    async fn propose(&self, batch: Vec<Proposal>) {
        metrics::histogram!("fleet_group_entry_commands").record(batch.len() as f64);
        let (commands, replies): (Vec<Command>, Vec<_>) =
            batch.into_iter().map(|proposal| (proposal.command, proposal.reply)).unzip();
        let results = self.write(Batch { commands }, replies.len()).await;
        for (reply, result) in replies.into_iter().zip(results) {
            // The caller may have stopped waiting.
            let _ = reply.send(result);
        }
    }

    /// Writes one entry. Returns one result for each of its `count` commands.
    async fn write(&self, batch: Batch, count: usize) -> Vec<Result<Outcome, Error>> {
        let fail = |make: &dyn Fn() -> Error| (0..count).map(|_| Err(make())).collect();
        if self.status.borrow().serving_term.is_none() {
            return fail(&|| self.not_leader());
        }
        let data = match batch.encode() {
            Ok(bytes) => EntryData(bytes.into()),
            Err(error) => return fail(&|| Error::consensus("propose a command", &error)),
        };
        let write = self.raft.client_write(data);
        match tokio::time::timeout(self.member.timing().group_lease * ENTRY_LEASES_MAX, write).await {
            Ok(Ok(response)) if response.data.outcomes.len() == count => {
                response.data.outcomes.into_iter().map(Ok).collect()
            }
            Ok(Ok(_)) | Err(_) => fail(&|| Error::OutcomeUnknown),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => fail(&|| self.not_leader()),
            Ok(Err(error)) => fail(&|| Error::consensus("propose a command", &error)),
        }
    }

    fn not_leader(&self) -> Error {
        Error::NotLeader { operation: "propose a command", leader: self.status.borrow().leader }
    }
}
