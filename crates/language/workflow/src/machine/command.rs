//! Commands of the interpreter to its driver.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::effect::Effect;
use super::event::ErrorObject;

pub use fleet_journal::event::EffectPath;

/// What to do with an effect whose robot was lost while running it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum OnLost {
    /// Run it again with the same key.
    #[default]
    Retry,
    /// Fail the task with a `lost` error. The start of the effect is journaled before it runs.
    Fail,
}

/// A command. Commands must be executed in order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Command {
    /// Run `effect` and reply with `Event::EffectEnded` for `path`.
    Start {
        /// The effect's path, which is also its key.
        path: EffectPath,
        /// JSON pointer of the task.
        task: String,
        /// What to run.
        effect: Effect,
        /// What to do if the robot is lost while running it.
        on_lost: OnLost,
        /// The wall time at which it times out, milliseconds since the epoch.
        deadline_ms: Option<u64>,
    },
    /// Reply with `Event::ChildEnded` for `path` when the child job has ended.
    AwaitChild {
        /// The path of the effect that started it.
        path: EffectPath,
        /// The child job's id.
        job: String,
    },
    /// Cancel an effect or a child job. A later reply is ignored.
    Cancel {
        /// Its path.
        path: EffectPath,
    },
    /// Ask an effect or a child job to stop, and reply as usual when it has ended. An effect that has not started must not
    /// start: its reply is [`ErrorObject::interrupted`].
    Interrupt {
        /// Its path.
        path: EffectPath,
        /// The end of an effect's grace period, milliseconds since the epoch.
        due_ms: u64,
    },
    /// Reply with `Event::TimerFired` for `path` when wall time reaches `due_ms`.
    SetTimer {
        /// The timer's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        due_ms: u64,
    },
    /// Cancel a timer.
    CancelTimer {
        /// The timer's path.
        path: EffectPath,
    },
    /// The workflow ended with this output. This is the last command.
    Complete {
        /// The transformed output.
        output: Value,
    },
    /// The workflow ended with an uncaught error. This is the last command.
    Fail {
        /// The error, including its instance.
        error: ErrorObject,
    },
}
