//! Functions that depend on the operating system. Only Unix is supported.

use std::time::Duration;

/// Time since boot including suspend, so that a lease also expires while the machine sleeps (`clock_gettime(2)`,
/// `CLOCK_BOOTTIME`).
pub(crate) fn boot_time() -> Duration {
    let reading = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    Duration::new(u64::try_from(reading.tv_sec).unwrap_or_default(), u32::try_from(reading.tv_nsec).unwrap_or_default())
}
