//! Shared by the benches: options, the format of figures, the fdatasync loop, clients, comparisons with an empty
//! fleet, a minimal HTTP server, and process statistics.

#![allow(dead_code, reason = "each bench uses a different part")]

pub(crate) mod compare;
pub(crate) mod disk;
pub(crate) mod http;
pub(crate) mod load;
pub(crate) mod null_server;
pub(crate) mod options;
pub(crate) mod process;
pub(crate) mod ready;
pub(crate) mod report;
pub(crate) mod server;

use std::time::Duration;

/// The runtime of a bench: one thread, so that the client takes little time from the nodes.
pub(crate) fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime")
}

/// The `percent`th percentile; zero without samples.
pub(crate) fn percentile(samples: &mut [Duration], percent: usize) -> Duration {
    samples.sort_unstable();
    samples.get((samples.len().saturating_sub(1)) * percent / 100).copied().unwrap_or_default()
}

/// The median of `values`, which are not empty.
pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// Milliseconds, with their fraction.
pub(crate) fn millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}

/// Bytes as megabytes of 10^6 bytes.
pub(crate) fn megabytes(bytes: u64) -> f64 {
    bytes as f64 / 1e6
}
