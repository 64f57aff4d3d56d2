//! Executions: one async task per running job. It replays the journal, runs the effects that the interpreter requests,
//! and commits every result before the next effect starts.
//!
//! `state` makes the decisions (pure) and `runner` carries them out. `interpreter_pool` provides threads with a large
//! stack for the interpreter, and `input` is the code that runs on them. `site_events` reads events for listening
//! tasks, `delivery` passes them on in order, `children` starts child jobs, and `task_events` publishes events about tasks. A long journal has a `checkpoint`
//! now and then; `stored_journal` reads it in pages, for `stored_replay`. `preparation` waits for what a job needs at its start.

pub(crate) mod batch_size;
mod beside;
pub mod checkpoint;
mod children;
mod cleanup_order;
mod delivery;
pub(crate) mod input;
pub(crate) mod interpreter_pool;
mod preparation;
pub(crate) mod runner;
pub(crate) mod site_events;
pub(crate) mod state;
pub mod stored_journal;
mod stored_replay;
mod takeover;
pub(crate) mod task_events;
mod unacknowledged;

pub use input::{AppliedEvent, apply_events, replay};
pub use interpreter_pool::StepProgress;
pub use runner::AssignedJob;
pub use state::{Departure, EffectStart, ExecutionCommand, ExecutionState};
pub use unacknowledged::UnacknowledgedBatch;
