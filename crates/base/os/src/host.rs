//! This machine, its clocks, and the user of this process.

use std::path::PathBuf;
use std::time::Duration;

use crate::platform::system;

/// The host's name; empty if it has none.
pub fn name() -> String {
    system::host_name()
}

/// The operating system, its release, and the processor architecture.
pub fn description() -> String {
    system::description()
}

/// The home directory that the environment names.
pub fn home() -> Option<PathBuf> {
    std::env::var_os(if cfg!(windows) { "USERPROFILE" } else { "HOME" }).map(PathBuf::from)
}

/// Keeps the power plan of Windows from putting this machine to sleep, until the result is dropped.
#[must_use]
pub fn stay_awake(reason: &str) -> Option<impl Send + use<>> {
    system::stay_awake(reason)
}

/// Time since boot including sleep, so that a lease also expires while the machine sleeps.
pub fn boot_time() -> Duration {
    system::boot_time()
}

/// A clock that is never adjusted, as a reference for the others.
pub fn raw_time() -> Duration {
    system::raw_time()
}
