//! The budget of one evaluation: steps, bytes and depth, counted by Fleet's own values and functions.
//!
//! All counting happens on the evaluating thread and depends only on the expression and its data, so the same
//! evaluation reaches a limit at the same point on every machine. After a limit is reached, every further operation
//! fails, so `try` in an expression cannot continue.
//!
//! The budget grows with the data that an expression reads. So work on each of many rows fits, and a mistake in an
//! expression on little data still ends at once.

use std::cell::{Cell, RefCell};
use std::fmt;

pub use fleet_core::limits::VALUE_DEPTH_MAX;

use super::interrupt;

const MIB: u64 = 1024 * 1024;
/// Maximum estimated size of the values that a task collects, and of one value that an expression on little data creates.
pub const VALUE_BYTES_MAX: u64 = 64 * MIB;
/// Maximum estimated size of the result of an expression on little data.
pub const RESULT_BYTES_MAX: u64 = 8 * MIB;
/// Maximum estimated size of any value: that of the largest result of an effect.
pub const LARGE_VALUE_BYTES_MAX: u64 = 160 * MIB;
/// Up to this estimated size, data does not increase the budget.
const LITTLE_DATA_BYTES: u64 = 64 * 1024;
/// Maximum nesting of updates through a recursive function such as `recurse(f) |= g`.
const UPDATE_DEPTH_MAX: u32 = 200;
/// Steps between two looks for an interruption.
const STEPS_PER_LOOK: u64 = 4_096;

/// The limits of one evaluation.
#[derive(Clone, Copy, Debug)]
pub(super) struct Budget {
    steps: u64,
    /// Bytes of all new values, including freed ones.
    allocated_bytes: u64,
    pub(super) value_bytes: u64,
    pub(super) result_bytes: u64,
}

impl Budget {
    /// For little data, and for all data of jobs with an early interpreter version.
    pub(super) const LEAST: Self = Self {
        steps: 500_000,
        allocated_bytes: 256 * MIB,
        value_bytes: VALUE_BYTES_MAX,
        result_bytes: RESULT_BYTES_MAX,
    };

    /// For an expression whose input and variables have this estimated size.
    pub(super) fn for_data(bytes: u64) -> Self {
        let more = bytes.saturating_sub(LITTLE_DATA_BYTES);
        let grown =
            |least: u64, per_byte: u64, most: u64| least.saturating_add(more.saturating_mul(per_byte)).min(most);
        Self {
            steps: grown(Self::LEAST.steps, 16, 50_000_000),
            allocated_bytes: grown(Self::LEAST.allocated_bytes, 128, 1024 * MIB),
            value_bytes: grown(VALUE_BYTES_MAX, 16, LARGE_VALUE_BYTES_MAX),
            result_bytes: grown(RESULT_BYTES_MAX, 16, LARGE_VALUE_BYTES_MAX),
        }
    }

    /// Maximum steps of all evaluations for one event, if this is the largest budget among them.
    const fn event_steps(self) -> u64 {
        let steps = 10 * self.steps;
        if steps < 100_000_000 { steps } else { 100_000_000 }
    }
}

/// What evaluations have used of their budgets.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Usage {
    pub(crate) steps: u64,
    /// Bytes of all new values, including freed ones.
    pub(crate) allocated_bytes: u64,
}

/// The limit that an evaluation reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Limit {
    Steps,
    EventSteps,
    Allocation,
    ValueDepth,
    ValueSize,
    ResultSize,
    UpdateDepth,
    PathLength,
    /// Nobody waits for the result.
    Interrupted,
    /// Strict evaluation has found a mistake, and has its own message.
    Mistake,
}

impl fmt::Display for Limit {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Budget { steps, allocated_bytes, value_bytes, result_bytes } = budget();
        match self {
            Self::Steps => write!(formatter, "the expression takes more than {steps} steps"),
            Self::EventSteps => {
                write!(formatter, "the expressions since the last event take more than {} steps", EVENT_STEPS_MAX.get())
            }
            Self::Allocation => write!(formatter, "the expression needs more than {allocated_bytes} bytes"),
            Self::ValueDepth => write!(formatter, "a value is nested deeper than {VALUE_DEPTH_MAX} levels"),
            Self::ValueSize => write!(formatter, "a value is larger than {value_bytes} bytes"),
            Self::ResultSize => write!(formatter, "the result is larger than {result_bytes} bytes"),
            Self::UpdateDepth => write!(formatter, "updates are nested deeper than {UPDATE_DEPTH_MAX} levels"),
            Self::PathLength => write!(formatter, "a path is longer than {VALUE_DEPTH_MAX} parts"),
            Self::Interrupted => write!(formatter, "the expression was interrupted"),
            Self::Mistake => write!(formatter, "the expression has a mistake"),
        }
    }
}

thread_local! {
    static BUDGET: Cell<Budget> = const { Cell::new(Budget::LEAST) };
    static STEPS_LEFT: Cell<u64> = const { Cell::new(Budget::LEAST.steps) };
    static EVENT_STEPS_MAX: Cell<u64> = const { Cell::new(Budget::LEAST.event_steps()) };
    static EVENT_STEPS: Cell<u64> = const { Cell::new(0) };
    static UNTAKEN_USAGE: Cell<Usage> = const { Cell::new(Usage { steps: 0, allocated_bytes: 0 }) };
    static BYTES_LEFT: Cell<u64> = const { Cell::new(Budget::LEAST.allocated_bytes) };
    static REACHED: RefCell<Option<Limit>> = const { RefCell::new(None) };
    static UPDATE_DEPTH: Cell<u32> = const { Cell::new(0) };
    static NOW_MS: Cell<u64> = const { Cell::new(0) };
    static HAS_ROUNDED: Cell<bool> = const { Cell::new(false) };
    static IS_EXACT: Cell<bool> = const { Cell::new(false) };
}

/// Starts an evaluation at the recorded time `now_ms`.
pub(super) fn begin(now_ms: u64, budget: Budget, is_exact: bool) {
    IS_EXACT.set(is_exact);
    BUDGET.set(budget);
    STEPS_LEFT.set(budget.steps);
    BYTES_LEFT.set(budget.allocated_bytes);
    REACHED.set(None);
    UPDATE_DEPTH.set(0);
    NOW_MS.set(now_ms);
}

/// Starts counting the evaluations for one journal event on this thread. The interpreter calls it for every event it
/// applies.
pub fn begin_event() {
    HAS_ROUNDED.set(false);
    UNTAKEN_USAGE.take();
    EVENT_STEPS.set(0);
    EVENT_STEPS_MAX.set(Budget::LEAST.event_steps());
}

/// Refuses an evaluation if previous ones for the same event used up their budget.
pub(super) fn admit_evaluation(budget: Budget) -> Result<(), Limit> {
    if interrupt::is_raised() {
        return Err(Limit::Interrupted);
    }
    EVENT_STEPS_MAX.set(EVENT_STEPS_MAX.get().max(budget.event_steps()));
    if EVENT_STEPS.get() > EVENT_STEPS_MAX.get() { Err(Limit::EventSteps) } else { Ok(()) }
}

/// Adds the `usage` of an evaluation, which may have run on another thread, to that of the event.
pub(super) fn add_to_event(usage: Usage) {
    EVENT_STEPS.set(EVENT_STEPS.get().saturating_add(usage.steps));
    UNTAKEN_USAGE.update(|earlier| Usage {
        steps: earlier.steps.saturating_add(usage.steps),
        allocated_bytes: earlier.allocated_bytes.saturating_add(usage.allocated_bytes),
    });
}

/// Counts a text that a template has put together from the results of its expressions.
pub(super) fn add_assembled(allocated_bytes: u64) {
    add_to_event(Usage { steps: 0, allocated_bytes });
}

/// Counts one pass over `data` outside an expression, so that a loop of such work ends as one of expressions does.
pub(crate) fn add_work(data: &super::Val) -> Result<(), String> {
    const BYTES_PER_STEP: u64 = 64;
    admit_evaluation(Budget::for_data(data.bytes())).map_err(|limit| limit.to_string())?;
    add_to_event(Usage { steps: data.bytes() / BYTES_PER_STEP, allocated_bytes: 0 });
    Ok(())
}

/// What the evaluations for this event have used since the last call.
pub(crate) fn take_usage() -> Usage {
    UNTAKEN_USAGE.take()
}

/// What this evaluation has used so far.
pub(super) fn usage() -> Usage {
    Usage { steps: budget().steps - STEPS_LEFT.get(), allocated_bytes: budget().allocated_bytes - BYTES_LEFT.get() }
}

/// The budget of this evaluation.
pub(super) fn budget() -> Budget {
    BUDGET.get()
}

/// The limit that this evaluation reached, if any.
pub(super) fn reached() -> Option<Limit> {
    REACHED.with_borrow(|reached| *reached)
}

/// The recorded time of this evaluation, milliseconds since the epoch.
pub(super) fn now_ms() -> u64 {
    NOW_MS.get()
}

/// Whether the operators of this evaluation have the results of [`exact_jq`](fleet_semantics::Semantics::exact_jq).
pub(super) fn is_exact() -> bool {
    IS_EXACT.get()
}

/// Records whether an evaluation has rounded an integer that it read from a text.
pub(super) fn note_rounding(has_rounded: bool) {
    HAS_ROUNDED.set(HAS_ROUNDED.get() || has_rounded);
}

/// Whether an evaluation for this event has rounded an integer since the last call.
pub(crate) fn take_rounding() -> bool {
    HAS_ROUNDED.take()
}

/// Makes every further operation of the evaluation fail.
pub(super) fn stop(limit: Limit) -> Limit {
    REACHED.with_borrow_mut(|reached| *reached.get_or_insert(limit))
}

/// Counts steps.
pub(super) fn step(count: u64) -> Result<(), Limit> {
    if let Some(limit) = reached() {
        return Err(limit);
    }
    match STEPS_LEFT.get().checked_sub(count) {
        Some(left) => {
            let looks = STEPS_LEFT.replace(left) / STEPS_PER_LOOK != left / STEPS_PER_LOOK;
            if looks && interrupt::is_raised() { Err(stop(Limit::Interrupted)) } else { Ok(()) }
        }
        None => {
            STEPS_LEFT.set(0);
            Err(stop(Limit::Steps))
        }
    }
}

/// Counts the bytes of a new value and the steps needed to write them.
pub(super) fn allocate(bytes: u64) -> Result<(), Limit> {
    step(1 + bytes / 256)?;
    match BYTES_LEFT.get().checked_sub(bytes) {
        Some(left) => {
            BYTES_LEFT.set(left);
            Ok(())
        }
        None => Err(stop(Limit::Allocation)),
    }
}

/// Enters one level of a recursive update.
pub(super) fn enter_update() -> Result<(), Limit> {
    if let Some(limit) = reached() {
        return Err(limit);
    }
    let depth = UPDATE_DEPTH.get() + 1;
    UPDATE_DEPTH.set(depth);
    if depth > UPDATE_DEPTH_MAX { Err(stop(Limit::UpdateDepth)) } else { Ok(()) }
}

/// Leaves one level of a recursive update.
pub(super) fn leave_update() {
    UPDATE_DEPTH.set(UPDATE_DEPTH.get().saturating_sub(1));
}
