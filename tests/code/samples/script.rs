//! The format of `scripts.json`, which says what the job of each sample must do.

use serde::Deserialize;
use serde_json::Value;

/// One job of a sample.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Script {
    pub(super) sample: String,
    pub(super) input: Value,
    pub(super) stops: Vec<Stop>,
    /// The last state that the workflow sets.
    #[serde(default)]
    pub(super) state: Value,
    /// A cancelled job has none.
    pub(super) output: Option<Value>,
    /// A further member of the output, with the id of a detached job.
    pub(super) detached: Option<String>,
}

/// A point at which the job's node is killed.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Stop {
    /// The requests of the running functions.
    pub(super) effects: Vec<Effect>,
    /// The name of the waiting step.
    pub(super) wait: Option<String>,
    pub(super) then: Option<Action>,
}

impl Stop {
    /// Whether the job leaves this stop by itself.
    pub(super) fn is_timer(&self) -> bool {
        self.wait.is_some() && self.then.is_none()
    }
}

/// A request to the service, and its response.
#[derive(Clone, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Effect {
    pub(super) path: String,
    pub(super) body: Value,
    pub(super) reply: Value,
    /// The number of attempts that first get status 503.
    pub(super) outages: usize,
    pub(super) is_refused: bool,
    /// The response is not held, because the same function has a later effect.
    pub(super) is_immediate: bool,
}

/// What the test does after the restart, before it releases the effects.
#[derive(Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// Sends this type and data without waiting.
    Signal(String, Value),
    /// Sends this type and data, and expects this response.
    Request(String, Value, Value),
    Webhook(Value),
    Grant,
    Cancel,
    AwaitEnd,
}
