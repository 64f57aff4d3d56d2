//! The checks `memory`, `disk` and `cpu` of `/health`. Pure.

use fleet_http_server::HealthCheck;
use fleet_protocol::check::{Check, Verdict};
use fleet_protocol::text::size;
use serde_json::{Value, json};

use super::{CPU_WINDOW, CpuUse, Resources, Space};

/// The shares in percent above which a check warns or fails. 100 turns a threshold off.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Threshold {
    /// It warns.
    pub warning: u64,
    /// It fails.
    pub critical: u64,
}

/// The thresholds of all resources.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Thresholds {
    /// Memory.
    pub memory: Threshold,
    /// The disk with the data directory.
    pub disk: Threshold,
    /// Processors.
    pub cpu: Threshold,
}

impl Default for Thresholds {
    fn default() -> Self {
        Self {
            memory: Threshold { warning: 75, critical: 90 },
            disk: Threshold { warning: 80, critical: 90 },
            cpu: Threshold { warning: 90, critical: 100 },
        }
    }
}

impl Threshold {
    fn judge(self, percent: f64, detail: String) -> (Verdict, String) {
        let exceeded = [(Verdict::Fail, self.critical), (Verdict::Warn, self.warning)];
        match exceeded.into_iter().find(|(_, threshold)| percent > *threshold as f64) {
            Some((verdict, threshold)) => (verdict, format!("{detail}; the limit is {threshold} %")),
            None => (Verdict::Ok, detail),
        }
    }
}

/// The checks of `resources`.
pub fn of(resources: &Resources, thresholds: &Thresholds) -> Vec<HealthCheck> {
    let memory = resources.memory.map(|memory| space(memory, thresholds.memory, "available_gb"));
    let disk = resources.disk.map(|disk| space(disk, thresholds.disk, "free_gb"));
    let measured = [
        ("memory", memory, "Add memory, or lower `robot.slots` and `store.cache-bytes`."),
        ("disk", disk, "Free space on the disk of the data directory, or enlarge it."),
        ("cpu", resources.cpu.map(|usage| cpu(usage, thresholds.cpu)), "Add a node, or lower `robot.slots`."),
    ];
    let unknown = || ((Verdict::Ok, "not measured".to_owned()), Vec::new());
    let checks = measured.into_iter().map(|(name, found, next_step)| {
        let ((verdict, detail), figures) = found.unwrap_or_else(unknown);
        HealthCheck { check: Check::new(name, verdict, detail, next_step), figures }
    });
    checks.collect()
}

/// A verdict with its detail, and the measurements by key.
type Found = ((Verdict, String), Vec<(&'static str, Value)>);

fn space(space: Space, threshold: Threshold, free_key: &'static str) -> Found {
    let percent = space.percent();
    let gigabytes = |bytes: u64| json!((bytes as f64 * 100.0 / f64::from(1 << 30)).round() / 100.0);
    let check = threshold.judge(percent, format!("{percent} % used, {} free", size(space.free)));
    let (total, free) = (gigabytes(space.total()), gigabytes(space.free));
    (check, vec![("percent_used", json!(percent)), ("total_gb", total), (free_key, free)])
}

fn cpu(usage: CpuUse, threshold: Threshold) -> Found {
    let is_known = usage.over >= CPU_WINDOW;
    let detail = format!("{} % used {}", usage.percent, if is_known { "in the last 5 min" } else { "since the start" });
    let check = if is_known { threshold.judge(usage.percent, detail) } else { (Verdict::Ok, detail) };
    (check, vec![("percent_used", json!(usage.percent)), ("cpu_count", json!(usage.count.ceil() as u64))])
}
