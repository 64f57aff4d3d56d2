//! Values of messages as text for people. Pure.

use fleet_core::JobId;

/// A job's id as text; `None` if it is not set.
pub fn job_id(bytes: &[u8]) -> Option<String> {
    JobId::from_slice(bytes).map(|id| id.to_string())
}

/// A size for people, such as `812 B` or `1.4 MiB`.
pub fn size(bytes: u64) -> String {
    let unit = [(1_u64 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")].into_iter().find(|(unit, _)| bytes >= *unit);
    unit.map_or_else(|| format!("{bytes} B"), |(unit, name)| format!("{:.1} {name}", bytes as f64 / unit as f64))
}
