//! Lets the periodic checks of a node wake it together. For most of them, waking the process costs more than the check.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::time::{Instant, Sleep};

/// Each process has its own, so that the nodes of a site do not act in step.
static ORIGIN: LazyLock<Instant> = LazyLock::new(Instant::now);

/// Waits for the next multiple of `period`. That may be very soon, so it is no pause between retries.
pub fn next_beat(period: Duration) -> Sleep {
    let origin = *ORIGIN;
    let now = Instant::now();
    tokio::time::sleep_until(now + until_multiple(now - origin, period))
}

fn until_multiple(elapsed: Duration, period: Duration) -> Duration {
    let past = elapsed.as_nanos().checked_rem(period.as_nanos()).unwrap_or_default();
    period - Duration::from_nanos(u64::try_from(past).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn checks_that_begin_apart_meet_at_the_next_multiple() {
        let millis = Duration::from_millis;
        for (elapsed, period) in [(3_000, 1_000), (3_999, 1_000), (2_001, 2_000), (3_500, 500)] {
            assert_eq!(millis(elapsed) + until_multiple(millis(elapsed), millis(period)), millis(4_000));
        }
    }
}
