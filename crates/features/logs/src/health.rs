//! Whether an output works, and how many lines it has lost. Each change is logged once, and shown in metrics.

use std::sync::atomic::{AtomicU64, Ordering};

use metrics::{counter, gauge};
use parking_lot::{Mutex, MutexGuard};

const FAILING: &str = "fleet_log_output_failing";
const DROPPED: &str = "fleet_log_output_dropped_total";

/// The state of one output.
#[derive(Debug)]
pub struct Health {
    output: &'static str,
    /// Lines or spans that were lost since the output last worked.
    dropped: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Why the output fails.
    reason: Option<String>,
    /// The value of `dropped` after the last attempt.
    known_dropped: u64,
}

impl Health {
    /// The state of `output`, which works.
    pub fn new(output: &'static str) -> Self {
        counter!(DROPPED, "output" => output).increment(0);
        gauge!(FAILING, "output" => output).set(0.0);
        Self { output, dropped: AtomicU64::new(0), state: Mutex::default() }
    }

    /// Lines or spans that were lost since the output last worked.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Acquire)
    }

    /// The text for operators, while the output fails.
    pub fn warning(&self) -> Option<String> {
        let (reason, dropped) = (self.state().reason.clone()?, self.dropped());
        let lost = if dropped == 0 { String::new() } else { format!(" ({dropped} dropped)") };
        Some(format!("the log output `{}` fails{lost}: {reason}", self.output))
    }

    pub(crate) fn is_failing(&self) -> bool {
        self.state().reason.is_some()
    }

    /// Counts lost lines. It logs nothing, so the subscriber may call it.
    pub(crate) fn count_dropped(&self, lines: usize) {
        self.dropped.fetch_add(lines as u64, Ordering::Release);
        counter!(DROPPED, "output" => self.output).increment(lines as u64);
    }

    /// Counts a lost line of an output that reports its losses itself. It logs nothing, so the subscriber may call it.
    pub fn lose_line(&self) {
        // Before the count, so that the report of this line always resets the metric.
        gauge!(FAILING, "output" => self.output).set(1.0);
        self.count_dropped(1);
    }

    /// Notes that such an output works again, and has reported the loss of `lines`.
    pub fn mark_reported(&self, lines: u64) {
        self.dropped.fetch_sub(lines, Ordering::Relaxed);
        gauge!(FAILING, "output" => self.output).set(0.0);
    }

    /// Notes a failed attempt.
    pub(crate) fn fail(&self, reason: &str) {
        let failing = State { reason: Some(reason.to_owned()), known_dropped: self.dropped() };
        let earlier = std::mem::replace(&mut *self.state(), failing);
        if earlier.reason.is_none() {
            gauge!(FAILING, "output" => self.output).set(1.0);
            tracing::warn!(output = self.output, reason, "a log output fails; jobs continue");
        }
    }

    /// Notes a successful attempt. The output still counts as failing if its queue has overflowed since the last one.
    pub(crate) fn succeed(&self) {
        let dropped = self.dropped();
        let has_overflowed = dropped != self.state().known_dropped;
        if has_overflowed {
            self.fail("it is too slow");
        } else if self.is_failing() {
            self.reset();
            tracing::warn!(output = self.output, dropped, "a log output works again");
        }
    }

    /// Forgets a failure.
    pub(crate) fn reset(&self) {
        *self.state() = State::default();
        self.dropped.store(0, Ordering::Relaxed);
        gauge!(FAILING, "output" => self.output).set(0.0);
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}
