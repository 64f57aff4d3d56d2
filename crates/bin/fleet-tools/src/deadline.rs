//! The time limit of a call that has several steps.

use std::time::{Duration, Instant};

use fleet_tool_server::Failure;

use crate::endpoint::time_limit;
use crate::isolate::timed_out;

/// The end of a call's time limit.
#[derive(Clone, Copy)]
pub(crate) struct Deadline {
    start: Instant,
    limit: Duration,
}

impl Deadline {
    pub(crate) fn new(seconds: Option<f64>) -> Result<Self, Failure> {
        time_limit(seconds).map(Self::after)
    }

    pub(crate) fn after(limit: Duration) -> Self {
        Self { start: Instant::now(), limit }
    }

    pub(crate) fn remaining(self) -> Duration {
        self.limit.saturating_sub(self.start.elapsed())
    }

    pub(crate) fn passed(self, action: &str) -> Failure {
        timed_out(action, self.limit)
    }
}
