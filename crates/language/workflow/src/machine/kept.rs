//! Continues an ended job without repeating its finished work. Pure.
//!
//! The new job runs its workflow from the start, perhaps in another version or with another input. Each request first
//! looks for a step of the ended job with the same task name and an equal request, and takes its result.
//!
//! - [`History`] replays the ended job and lists its steps.
//! - [`History::plan`] runs the new workflow with them until it needs a real effect. The results that it used are the
//!   beginning of the new journal. The other steps are stored in [`Event::Kept`] records.
//! - The running job takes further results from those steps, for example after an inserted task.
//!
//! Invariant: a request never leaves the interpreter while a step with its task name is unused and the operator has made
//! no choice about that step. The plan asks for the choice. If only the running job can find that out, it fails.

mod history;
mod plan;
mod preview;
mod request;
mod reserve;
mod reuse;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use self::request::{Request, RequestKind};
use super::command::EffectPath;
use super::effect::WorkflowRequest;
use super::event::Event;

pub use self::history::History;
pub use self::plan::{Plan, UnfinishedChild};
pub use self::preview::{Preview, Question, Subject};
pub(super) use self::reserve::Reserve;

/// In the record of a kept child job, in place of a version that later child jobs need not have.
pub(super) const EARLIER_VERSION: &str = "earlier";

/// The operator's answer to a [`Question`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Choice {
    /// The step counts as done.
    Keep,
    /// The step may run again.
    Again,
}

/// Choices by the id of their question. The id `*` stands for all finished steps.
pub type Choices = BTreeMap<String, Choice>;

/// The values from which the keys of an effect, and the id of its child job, are derived.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct EffectKey {
    /// The id of the job.
    pub job: String,
    /// The path of the effect in that job.
    pub path: EffectPath,
    /// The number of its earlier runs with a known outcome.
    pub earlier_runs: u32,
    /// The interpreter version of that job.
    pub interpreter: u32,
}

/// What a running effect takes over from the ended job.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Inherited {
    /// Its key.
    pub key: EffectKey,
    /// For a child job that is continued: the version of its workflow.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

/// A request of an ended job, and what became of it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct KeptStep {
    request: Request,
    fate: Fate,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    choice: Option<Choice>,
}

/// What became of a request.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
enum Fate {
    /// These events answered it.
    Ended {
        events: Vec<Event>,
        /// Whether a repetition could do harm. It cannot for a timer, a log line or a known error.
        matters: bool,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        session: Option<SessionUse>,
    },
    /// It runs again with a new key. The step exists so that its request takes the result of no other step.
    Failed,
    /// It did not reach its server. An equal request keeps the key, because a robot that died may have sent it before.
    Unsent { key: EffectKey },
    /// It may have had its effect. An equal request runs again with the same key.
    Unknown {
        key: EffectKey,
        /// Whether its task has `onLost: fail`.
        is_once: bool,
    },
    /// It started the child job `job`, which did not complete.
    Child {
        job: String,
        workflow: Box<WorkflowRequest>,
        /// The new child job that continues it.
        continued: Option<Inherited>,
    },
}

impl Fate {
    /// Whether another request in its place could repeat an effect.
    fn matters(&self) -> bool {
        !matches!(self, Self::Failed | Self::Unsent { .. } | Self::Ended { matters: false, .. })
    }

    /// The key that an equal request takes over.
    fn key(&self) -> Option<&EffectKey> {
        match self {
            Self::Unsent { key } | Self::Unknown { key, .. } => Some(key),
            Self::Ended { .. } | Self::Failed | Self::Child { .. } => None,
        }
    }
}

/// The session of a tool server to which a call belongs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct SessionUse {
    server: String,
    id: String,
    /// Whether it held state after the call.
    is_open: bool,
}

impl KeptStep {
    /// Whether the operator must decide before its task runs with another request.
    fn is_undecided(&self) -> bool {
        self.choice.is_none() && self.matters()
    }

    /// Whether the operator has decided that no changed request repeats it. An approval is asked again in any case.
    fn is_to_keep(&self) -> bool {
        self.choice == Some(Choice::Keep) && self.matters() && self.request.kind != RequestKind::Approval
    }

    fn matters(&self) -> bool {
        self.fate.matters()
    }

    fn has_ended(&self) -> bool {
        matches!(self.fate, Fate::Ended { .. })
    }

    fn session(&self) -> Option<&SessionUse> {
        match &self.fate {
            Fate::Ended { session, .. } => session.as_ref(),
            _ => None,
        }
    }
}

/// Whether two effect paths are in different branches of the same run of a fork.
fn are_concurrent(one: &EffectPath, other: &EffectPath) -> bool {
    let mut shared = ["", ""];
    for (segment, other_segment) in one.0.split('/').zip(other.0.split('/')) {
        if segment != other_segment {
            return shared == ["fork", "branches"];
        }
        shared = [shared[1], segment];
    }
    false
}

impl Event {
    /// The path of the request that the event is about.
    fn path(&self) -> Option<&EffectPath> {
        match self {
            Self::EffectStarted { path, .. }
            | Self::EffectEnded { path, .. }
            | Self::EffectLost { path, .. }
            | Self::TimerFired { path, .. }
            | Self::EventEmitted { path, .. }
            | Self::EventReceived { path, .. }
            | Self::EventsRead { path, .. }
            | Self::ChildBegun { path, .. }
            | Self::ChildEnded { path, .. }
            | Self::ChildLeft { path, .. } => Some(path),
            Self::Started { .. }
            | Self::Overrun { .. }
            | Self::Continued { .. }
            | Self::Retried { .. }
            | Self::Kept { .. } => None,
        }
    }

    /// The same answer for the request at `new_path`, at the time `new_ms`.
    fn moved(mut self, new_path: &EffectPath, new_ms: u64) -> Self {
        if let Self::EffectEnded { started_ms, .. } = &mut self {
            *started_ms = new_ms.min(*started_ms);
        }
        if let Self::EffectEnded { path, at_ms, .. }
        | Self::EffectLost { path, at_ms }
        | Self::TimerFired { path, at_ms }
        | Self::EventEmitted { path, at_ms, .. }
        | Self::EventReceived { path, at_ms, .. }
        | Self::EventsRead { path, at_ms, .. }
        | Self::ChildBegun { path, at_ms, .. }
        | Self::ChildEnded { path, at_ms, .. } = &mut self
        {
            (*path, *at_ms) = (new_path.clone(), new_ms);
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_branches_of_one_fork_are_concurrent() {
        let concurrent = |one: &str, other: &str| are_concurrent(&EffectPath(one.into()), &EffectPath(other.into()));
        assert!(concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/fork/branches/1/b/do/0/c"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a/do/0/x", "/do/0/f/fork/branches/0/a/do/1/y"));
        assert!(!concurrent("/do/0/l/0/do/0/f/fork/branches/0/a", "/do/0/l/1/do/0/f/fork/branches/1/b"));
        assert!(!concurrent("/do/0/f/fork/branches/0/a", "/do/0/f/timeout"));
    }
}
