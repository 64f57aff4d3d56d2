//! The code that depends on the operating system.

use std::time::Duration;

/// A clock that is never adjusted, as a reference for the others.
pub(crate) fn raw_time() -> Duration {
    let reading = rustix::time::clock_gettime(rustix::time::ClockId::MonotonicRaw);
    Duration::new(u64::try_from(reading.tv_sec).unwrap_or_default(), u32::try_from(reading.tv_nsec).unwrap_or_default())
}
