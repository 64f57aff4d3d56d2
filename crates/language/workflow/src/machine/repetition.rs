//! Once means once: one rule decides whether a task that has run before runs again.
//!
//! A retry must not pay twice. Whether it would depends on three facts: the [`Safety`] of the effect, its [`Last`] outcome, and
//! whether its request has changed. [`decide`] turns them into the [`Next`] step. A `try`, the `retries` of a step, a queue and a
//! continued job all ask it.
//!
//! For example, a `try` pays and then ships, and the carrier responds with 503. In the next attempt, `pay` has succeeded, so it
//! keeps its result. The outcome of `ship` is unknown, so it is sent again with the same idempotency key.
//!
//! A *run* is one request of a task, and what became of it. A *change* is a run that others may notice, such as a payment.
//!
//! - `runs` follows each run from its request to its end, and `memory` holds the runs for the next attempt of a `try`.
//! - `attempts` decides whether that attempt can begin. `sessions`, `exports` and `clock` let it start as the failed one did.
//! - `unanswered` keeps a `catch` from starting a fallback for a change that may have happened.
//! - `agents` lets equal calls of a model's tools run once.
//!
//! Invariant: a change with an unknown outcome keeps its key until a run succeeds or an operator decides.

mod agents;
mod attempts;
mod clock;
mod earlier;
mod exports;
mod memory;
mod runs;
mod safety;
mod sessions;
mod unanswered;

use fleet_journal::error::{is_uncertain, is_unsent};
use serde::{Deserialize, Serialize};

pub(super) use self::memory::Memory;
pub(super) use self::runs::{Progress, Retried};
pub use self::safety::Safety;
use self::unanswered::Doubt;
pub(super) use self::unanswered::{NOT_RAISED, catches_unanswered, explain_uncaught, with_type_lost};
use super::event::ErrorObject;

/// The titles of the errors with which a robot refuses to send a request.
const HELD_BACK: [&str; 3] = ["circuit breaker open", "connection not available", CONNECTION_BUSY];
/// The title of the error of a call whose time ran out while it waited for its connection.
pub const CONNECTION_BUSY: &str = "connection busy";
/// The statuses with which a server refuses a request before it looks up the result for its key.
const EARLY_REFUSALS: [u16; 7] = [401, 403, 408, 409, 423, 425, 429];

/// The outcome of a task's earlier runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Last {
    /// It has had its effect.
    Succeeded,
    /// It has certainly had none, or its program has ended with an error.
    Failed,
    /// It may have had its effect.
    Unknown,
}

/// What becomes of a task that has run before.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    /// It gets its earlier result, and does not run.
    KeepResult,
    /// It runs as a new request.
    RunWithNewKey,
    /// It runs with its earlier key, so that its receiver acts at most once.
    RunWithSameKey,
    /// It does not run, and an operator decides.
    Ask,
}

/// The rule. `is_changed`: its request differs from the earlier one.
#[must_use]
pub const fn decide(safety: Safety, last: Last, is_changed: bool) -> Next {
    match (safety, last, is_changed) {
        (Safety::Read, ..) | (_, Last::Failed, _) => Next::RunWithNewKey,
        (_, Last::Succeeded, false) => Next::KeepResult,
        (Safety::Question, ..) => Next::RunWithNewKey,
        (Safety::Keyed, Last::Unknown, false) => Next::RunWithSameKey,
        (Safety::Keyed | Safety::Unchecked, ..) => Next::Ask,
    }
}

impl Last {
    /// The outcome of a call that has ended with `error`.
    #[must_use]
    pub fn of_error(error: &ErrorObject) -> Self {
        let is_server_error = error.response.is_some() && error.status >= 500;
        if is_server_error || has_no_answer(error) { Self::Unknown } else { Self::Failed }
    }

    /// The outcome after a further run with the same key. A refusal of that run says nothing about an earlier one.
    #[must_use]
    pub const fn followed_by(self, later: Self) -> Self {
        match (self, later) {
            (Self::Unknown, Self::Failed) => Self::Unknown,
            _ => later,
        }
    }
}

/// Whether the receiver of a call may have acted, and has not said what it did.
fn has_no_answer(error: &ErrorObject) -> bool {
    error.may_have_effect || is_uncertain(error) && !is_held_back(error)
}

fn is_held_back(error: &ErrorObject) -> bool {
    error.response.is_none() && error.title.as_deref().is_some_and(|title| HELD_BACK.contains(&title))
}

/// Whether `error` leaves open what became of an earlier request with the same key, such as one of a robot that has died.
#[must_use]
pub fn is_early_refusal(error: &ErrorObject) -> bool {
    // A program may have met such a refusal, and ends with only an exit code.
    let is_exit = error.title.as_deref() == Some("process failed");
    is_exit
        || is_unsent(error)
        || is_held_back(error)
        || error.response.is_some() && EARLY_REFUSALS.contains(&error.status)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_certain_failure_gives_a_change_a_new_key() {
        for safety in [Safety::Keyed, Safety::Unchecked] {
            for is_changed in [false, true] {
                let renewed = [Last::Succeeded, Last::Failed, Last::Unknown]
                    .map(|last| decide(safety, last, is_changed) == Next::RunWithNewKey);
                assert_eq!(renewed, [false, true, false], "{safety:?}, changed: {is_changed}");
            }
        }
    }
}
