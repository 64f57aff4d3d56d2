//! The steps that a job takes over from the ended job that it continues. They are stored in [`Event::Kept`] records.
//!
//! A step is a request of the ended job and its fate. The interpreter decides which request takes which step.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::event::{EffectPath, Event};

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
    /// The request.
    pub request: Request,
    /// What became of it.
    pub fate: Fate,
    /// The operator's choice about it, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub choice: Option<Choice>,
}

/// How a request of the ended job has ended. This decides what an equal request of the new job does.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Fate {
    /// These events answered it.
    Ended {
        /// The events.
        events: Vec<Event>,
        /// Whether a repetition could do harm. It cannot for a timer, a log line or a known error.
        matters: bool,
        /// The session of a call to a tool server.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        session: Option<SessionUse>,
    },
    /// It runs again with a new key. The step exists so that its request takes the result of no other step.
    Failed,
    /// It did not reach its server. An equal request keeps the key, because a robot that died may have sent it before.
    Unsent {
        /// Its key.
        key: EffectKey,
    },
    /// It may have had its effect. An equal request runs again with the same key.
    Unknown {
        /// Its key.
        key: EffectKey,
        /// Whether its task has `onLost: fail`.
        is_once: bool,
    },
    /// It started a child job that did not complete.
    Child {
        /// The child job's id.
        job: String,
        /// Its workflow and input.
        workflow: Box<WorkflowRequest>,
        /// The new child job that continues it.
        continued: Option<Inherited>,
    },
}

impl Fate {
    /// Whether another request in its place could repeat an effect.
    pub fn matters(&self) -> bool {
        !matches!(self, Self::Failed | Self::Unsent { .. } | Self::Ended { matters: false, .. })
    }

    /// The key that an equal request takes over.
    pub fn key(&self) -> Option<&EffectKey> {
        match self {
            Self::Unsent { key } | Self::Unknown { key, .. } => Some(key),
            Self::Ended { .. } | Self::Failed | Self::Child { .. } => None,
        }
    }
}

/// The session of a tool server to which a call belongs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SessionUse {
    /// The server's name.
    pub server: String,
    /// The session's id.
    pub id: String,
    /// Whether it held state after the call.
    pub is_open: bool,
}

impl KeptStep {
    /// Whether the operator must decide before its task runs with another request.
    pub fn is_undecided(&self) -> bool {
        self.choice.is_none() && self.matters()
    }

    /// Whether the operator has decided that no changed request repeats it. An approval is asked again in any case.
    pub fn is_to_keep(&self) -> bool {
        self.choice == Some(Choice::Keep) && self.matters() && self.request.kind != RequestKind::Approval
    }

    /// See [`Fate::matters`].
    pub fn matters(&self) -> bool {
        self.fate.matters()
    }

    /// Whether it has a result.
    pub fn has_ended(&self) -> bool {
        matches!(self.fate, Fate::Ended { .. })
    }

    /// The session to which its ended call belongs.
    pub fn session(&self) -> Option<&SessionUse> {
        match &self.fate {
            Fate::Ended { session, .. } => session.as_ref(),
            _ => None,
        }
    }
}

/// A request. Stored in journals: the way in which its digests are computed must not change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Request {
    /// The name of its task; empty for the workflow.
    pub task: String,
    /// Its kind.
    pub kind: RequestKind,
    /// Digest of what it asks for.
    pub content: String,
    /// Digests of the current items of the loops around it, the innermost first.
    pub items: Vec<String>,
    /// Digest of the indexes and lengths of these loops.
    pub position: String,
    /// Its path in its job.
    pub path: EffectPath,
    /// For a step of code: the beginning of its input, for the operator.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub input: String,
    /// For a finished step: how often its loop item occurred, if its task has not finished for all of these equal items.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub equal_items: Option<usize>,
}

/// A rule for one continuing job. Jobs of earlier releases have none, so their journals replay as before.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Rule {
    /// Code or input have changed. So a new step does not run while a finished one has no match.
    AsksAboutNewSteps,
    /// The operator has chosen `*` to keep all steps of code. That choice ends if a step gets the earlier input of another one.
    AsksAboutShiftedInputs,
    /// The ended job ran while the site's time was ahead. The job's time goes back with it.
    FollowsTimeBack,
}

/// Only requests of one kind can take each other's results.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum RequestKind {
    /// A call or a process.
    Call,
    /// The publication of an event.
    Emit,
    /// An approval.
    Approval,
    /// A child job of the workflow with this namespace and name, and whether the task waits for it.
    Child(String, bool),
    /// Waiting for events.
    Listen,
    /// Receiving or acknowledging messages of a broker.
    Messages,
    /// Reading an external resource.
    Read,
    /// A line for the job's log.
    Log,
    /// The timer of a `wait` task.
    Wait,
    /// The delay before a retry.
    Retry,
    /// The timeout of a task.
    Timeout,
}

impl RequestKind {
    /// Whether nobody outside the job notices a repetition.
    pub fn is_harmless(&self) -> bool {
        matches!(self, Self::Read | Self::Log | Self::Wait | Self::Retry | Self::Timeout)
    }
}

/// The operator's answer to a question about a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Choice {
    /// The step counts as done.
    Keep,
    /// The step may run again.
    Again,
}

/// Another workflow that runs as a separate job (DSL reference, "Workflow Process").
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WorkflowRequest {
    /// Namespace.
    pub namespace: String,
    /// Name.
    pub name: String,
    /// Version; `None` for the highest one.
    pub version: Option<String>,
    /// Its input.
    pub input: Value,
    /// `false`: the task completes when the job has started; its result is its input.
    pub awaits: bool,
}
