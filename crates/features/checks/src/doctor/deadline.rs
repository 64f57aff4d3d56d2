//! The deadline of one run. Each part that misses it becomes a failed check, and the other parts keep their results.

use fleet_protocol::check::Check;
use fleet_protocol::client::DOCTOR_RUN_MAX;
use tokio::time::Instant;

/// The time at which a run ends.
#[derive(Clone, Copy)]
pub(super) struct Deadline(Instant);

impl Deadline {
    /// The deadline of a run that starts now.
    pub(super) fn start() -> Self {
        Self(Instant::now() + DOCTOR_RUN_MAX)
    }

    /// The result of `work`, or the failed check `name`, which says that `subject` was not checked. No work starts late.
    pub(super) async fn limit<Work: Future>(
        self,
        name: &str,
        subject: &str,
        work: Work,
    ) -> Result<Work::Output, Check> {
        if Instant::now() < self.0
            && let Ok(result) = tokio::time::timeout_at(self.0, Box::pin(work)).await
        {
            return Ok(result);
        }

        let detail = format!("{subject} could not be checked within {DOCTOR_RUN_MAX:?}");
        Err(Check::fail(name, detail, "Check the load and the disks of slow nodes, and run `fleetctl doctor` again."))
    }
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use fleet_protocol::check::Verdict;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_late_parts_fail() {
        let deadline = Deadline::start();
        assert_eq!(deadline.limit("tcp", "connections", ready(1)).await, Ok(1));

        let late = deadline.limit("disk sync", "a write", pending::<()>()).await.unwrap_err();
        assert_eq!((late.name.as_str(), late.verdict), ("disk sync", Verdict::Fail));
        assert_eq!(late.detail, "a write could not be checked within 25s");
        assert!(deadline.limit("answers", "this node", ready(1)).await.is_err(), "all parts share the time");
    }
}
