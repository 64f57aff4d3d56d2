//! Continues an ended job without repeating its finished work. Pure.
//!
//! The new job runs its workflow from the start, perhaps in another version or with another input. Each request first
//! looks for a step of the ended job with the same task name and an equal request, and takes its result.
//!
//! - [`History`] replays the ended job and lists its steps.
//! - [`History::plan`] runs the new workflow with them until it needs a real effect. The results that it used are the
//!   beginning of the new journal. The other steps are stored in `Event::Kept` records.
//! - The running job takes further results from those steps, for example after an inserted task.
//!
//! Invariant: a request never leaves the interpreter while a step with its task name is unused and the operator has made
//! no choice about that step. The plan asks for the choice. If only the running job can find that out, it fails.

mod answers;
mod doubts;
mod history;
mod numbered;
mod passed_on;
mod plan;
mod preview;
mod request;
mod reserve;
mod reuse;
mod undone;

use std::collections::BTreeMap;

pub(super) use fleet_journal::kept::Rule;
use fleet_journal::kept::{Fate, SessionUse};

use super::command::EffectPath;
use super::path::LANE;

pub use fleet_journal::kept::{Choice, EffectKey, Inherited, KeptStep};

pub use self::history::History;
pub use self::plan::{Plan, UnfinishedChild};
pub use self::preview::{Preview, Question, Subject};
pub(super) use self::request::item_digest;
pub(super) use self::reserve::Reserve;

/// In the record of a kept child job, in place of a version that later child jobs need not have. Journals store
/// this text, so it never changes.
pub(super) const EARLIER_VERSION: &str = "earlier";

/// Choices by the id of their question. The id `*` stands for all finished steps, and `OLD=NEW` for a renamed task.
pub type Choices = BTreeMap<String, Choice>;

/// Whether two effect paths are in different branches of the same run of a fork, or iterations of a parallel loop.
fn are_concurrent(one: &EffectPath, other: &EffectPath) -> bool {
    let mut shared = ["", ""];
    for (segment, other_segment) in one.0.split('/').zip(other.0.split('/')) {
        if segment != other_segment {
            return shared == ["fork", "branches"] || segment.ends_with(LANE) && other_segment.ends_with(LANE);
        }
        shared = [shared[1], segment];
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_branches_and_parallel_iterations_are_concurrent() {
        let concurrent = |one: &str, other: &str| are_concurrent(&EffectPath(one.into()), &EffectPath(other.into()));
        assert!(concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/fork/branches/1/b/do/0/c"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a/do/0/x", "/do/0/f/fork/branches/0/a/do/1/y"));
        assert!(!concurrent("/do/0/l/0/do/0/f/fork/branches/0/a", "/do/0/l/1/do/0/f/fork/branches/1/b"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/timeout"));
        assert!(concurrent("/do/0/l/0~lane/do/1/pay", "/do/0/l/1~lane/do/0/fetch"));
        assert!(!concurrent("/do/0/l/0~lane/do/1/pay", "/do/0/l/0~lane/do/0/fetch"));
    }
}
