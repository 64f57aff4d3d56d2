//! A child process that serves many calls and writes one message per line: a tool server, or a process with code.

use fleet_effect_api::Lease;
use fleet_workflow::machine::event::ErrorObject;

use super::guarded::{ChildEvent, Guarded};
use super::{Guards, guard_error};
use crate::guard::protocol::{Ending, Launch};

/// A running process. Dropping it kills the process.
pub(super) struct Resident {
    pub(super) guarded: Guarded,
    lease: Lease,
    /// Standard output that has not been taken yet.
    pending: Vec<u8>,
    /// Length of the part of `pending` without a line break.
    searched: usize,
    /// How the process has ended; the error if its guard has failed.
    pub(super) ending: Option<Result<Ending, String>>,
}

impl Resident {
    /// Starts a process that lives within `lease`.
    pub(super) async fn start(guards: &Guards, launch: Launch, lease: Lease) -> Result<Self, ErrorObject> {
        // The limit applies to each message, not to all of them.
        let launch = Launch { results: Vec::new(), keeps_stdin: true, ..launch };
        let guarded = Guarded::start(guards, launch).await.map_err(|why| guard_error(&why))?;
        Ok(Self { guarded, lease, pending: Vec::new(), searched: 0, ending: None })
    }

    /// Lets the process live within `lease` from now on.
    pub(super) async fn follow(&mut self, lease: &Lease) {
        if !self.lease.is_same(lease) {
            self.lease = lease.clone();
            self.guarded.renew(lease.end()).await;
        }
    }

    /// The number of bytes that have not been taken.
    pub(super) fn pending_bytes(&self) -> usize {
        self.pending.len()
    }

    /// Takes the next complete line, with its line break.
    pub(super) fn next_line(&mut self) -> Option<Vec<u8>> {
        let rest = self.pending.get(self.searched..).unwrap_or_default();
        let Some(length) = rest.iter().position(|byte| *byte == b'\n') else {
            self.searched = self.pending.len();
            return None;
        };
        let rest = self.pending.split_off(std::mem::take(&mut self.searched) + length + 1);
        Some(std::mem::replace(&mut self.pending, rest))
    }

    /// Handles the next event of the guard, or passes on a renewal of the lease. Cancel safe.
    pub(super) async fn read(&mut self) {
        let (guarded, is_running) = (&mut self.guarded, self.ending.is_none());
        tokio::select! {
            event = guarded.next_event(), if is_running => match event {
                Ok(ChildEvent::Started | ChildEvent::Output) => self.pending.append(&mut self.guarded.stdout.take()),
                Ok(ChildEvent::Ended(ending)) => self.ending = Some(Ok(ending)),
                Err(error) => self.ending = Some(Err(error.to_string())),
            },
            end = self.lease.renewed() => self.guarded.renew(end).await,
        }
    }

    /// Whether the guard has ended the process because it did not receive a renewal of the lease in time, or a shutdown has.
    pub(super) fn has_lost_lease(&self) -> bool {
        matches!(self.ending, Some(Ok(Ending::LeaseEnded | Ending::ShutDown)))
    }

    /// Kills the process and waits until its descendants have exited too.
    pub(super) async fn kill(&mut self) {
        self.guarded.end().await;
        self.wait().await;
    }

    /// Completes when the process has ended. Its output is dropped.
    pub(super) async fn wait(&mut self) {
        while self.ending.is_none() {
            self.read().await;
            (self.pending, self.searched) = Default::default();
        }
    }
}
