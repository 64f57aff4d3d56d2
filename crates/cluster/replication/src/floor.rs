//! Keeps nodes below [`FLOOR`] out of the group's log.
//!
//! A leader raises the gate to the floor without waiting for members that are down. If such a member returns with an older
//! program, it would apply the new entries by its old rules, and its copy would differ from the others. Gossip reports its version
//! too late to prevent that. So a leader asks each node itself before it sends entries, and again after every failed call.
//!
//! A node that starts with older data asks the other members in the same way, before it opens its group.

use std::time::Duration;

use fleet_core::floors::FLOOR;
use fleet_core::{GroupId, NodeId};

use crate::member::Member;
use crate::network::{CallError, ExchangeError, GroupNetwork, exchange, send};
use crate::wire::{Envelope, Request, Response};

// Release 0.5.0 does not know `Request::CommandVersion`, but it is the first to know `Request::WallClock`.
const _: () = assert!(FLOOR == 19, "delete the question about the wall clock from `reaches_floor`");

/// Whether the node that `ask` calls has at least the version [`FLOOR`].
async fn reaches_floor<Asking>(ask: impl Fn(Request) -> Asking) -> Result<bool, ExchangeError>
where
    Asking: Future<Output = Result<Response, ExchangeError>>,
{
    match ask(Request::CommandVersion).await {
        Ok(Response::CommandVersion(version)) => return Ok(version >= FLOOR),
        Ok(_) => return Err(ExchangeError::OtherAnswer),
        Err(ExchangeError::Call(CallError::Unknown)) => {}
        Err(error) => return Err(error),
    }

    match ask(Request::WallClock).await {
        Err(ExchangeError::Call(CallError::Unknown)) => Ok(false),
        answer => answer.map(|_| true),
    }
}

/// Fails unless `member`, the leader of `term`, may send entries or a snapshot to `target`.
pub(crate) async fn check_follower(member: &Member, target: NodeId, term: u64) -> Result<(), ExchangeError> {
    if member.checked_followers.lock().get(&target) == Some(&term) {
        return Ok(());
    }

    let deadline = member.timing().group_lease;
    if !reaches_floor(|request| exchange(member, target, request, deadline)).await? {
        return Err(CallError::Unreachable("its release is too old for this site's log".to_owned()).into());
    }
    member.checked_followers.lock().insert(target, term);
    Ok(())
}

/// A member that asks the others for their versions. Its group need not be open.
#[derive(Clone, Copy, Debug)]
pub struct Inquirer {
    /// The group.
    pub group: GroupId,
    /// Its epoch, as far as the member knows.
    pub epoch: u64,
    /// The member.
    pub node: NodeId,
}

impl Inquirer {
    /// Whether `target` responds within `deadline`, and runs a program below [`FLOOR`].
    pub async fn finds_outdated(self, network: &dyn GroupNetwork, target: NodeId, deadline: Duration) -> bool {
        let Self { group, epoch, node: sender } = self;
        let ask = |request| send(network, Envelope { group, epoch, sender, target, run: 0, request }, deadline);
        matches!(reaches_floor(ask).await, Ok(false))
    }
}
