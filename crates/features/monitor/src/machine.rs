//! Memory, disk and processors of this node's machine. They are measured in the background, so a probe never waits.

pub mod checks;

use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::{BootInstant, Clock, SystemClock};
use fleet_effects::kernel::{CpuTime, Usage};
use fleet_http_server::HealthCheck;
pub use fleet_os::disk::Space;
use metrics::gauge;
use parking_lot::Mutex;

use self::checks::Thresholds;

/// The time over which the check averages the use of processors. Short bursts are normal.
pub const CPU_WINDOW: Duration = Duration::from_secs(300);
/// The same for the gauges. Alert rules add their own duration.
const CPU_GAUGE_WINDOW: Duration = Duration::from_secs(60);

/// The share of `part`, to one decimal; `None` if there is no `whole`.
pub(crate) fn percent(part: u64, whole: u64) -> Option<f64> {
    (whole > 0).then(|| tenths(part as f64 * 100.0 / whole as f64))
}

/// `value` to one decimal.
pub(crate) fn tenths(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

/// The average use of processors.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CpuUse {
    /// The used share.
    pub percent: f64,
    /// Number of processors; a quota may be a fraction.
    pub count: f64,
    /// The time that the average covers.
    pub over: Duration,
}

/// The readings of the last [`CPU_WINDOW`], and one before it. Pure.
#[derive(Debug, Default)]
pub struct CpuReadings(VecDeque<(BootInstant, CpuTime)>);

impl CpuReadings {
    /// Adds a reading. After a change of the quota, earlier ones are not comparable.
    pub fn add(&mut self, now: BootInstant, time: CpuTime) {
        if self.0.back().is_some_and(|(_, last)| last.count != time.count || last.busy > time.busy) {
            self.0.clear();
        }
        self.0.push_back((now, time));
        while self.0.get(1).is_some_and(|(at, _)| now.saturating_since(*at) >= CPU_WINDOW) {
            self.0.pop_front();
        }
    }

    /// The average over `window`, or over all readings if they cover less.
    pub fn average(&self, window: Duration) -> Option<CpuUse> {
        let (now, last) = self.0.back()?;
        let earlier = self.0.iter().rev().find(|(at, _)| now.saturating_since(*at) >= window);
        let (since, first) = earlier.or(self.0.front())?;
        let over = now.saturating_since(*since);
        let share = (last.busy - first.busy).as_secs_f64() / (over.as_secs_f64() * last.count);
        share.is_finite().then(|| CpuUse { percent: tenths(share.min(1.0) * 100.0), count: last.count, over })
    }
}

/// The latest measurements. Each is `None` where the system does not provide it.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Resources {
    /// Memory, without the page cache.
    pub memory: Option<Space>,
    /// The disk with the data directory.
    pub disk: Option<Space>,
    /// Processors.
    pub cpu: Option<CpuUse>,
}

/// The machine. A cheap handle.
#[derive(Clone, Default)]
pub struct Machine(Arc<Mutex<Measured>>);

#[derive(Default)]
struct Measured {
    readings: CpuReadings,
    resources: Resources,
    thresholds: Thresholds,
}

impl Machine {
    /// Measures now and sets the gauges. Call it every few seconds.
    pub fn measure(&self, data_dir: &Path, thresholds: Thresholds) {
        let Usage { memory, cpu_time: time, resident_bytes: resident, .. } = Usage::now();
        let disk = space_for(data_dir);
        let mut measured = self.0.lock();
        if let Some(time) = time {
            measured.readings.add(SystemClock.boot_now(), time);
        }
        measured.resources = Resources { memory, disk, cpu: measured.readings.average(CPU_WINDOW) };
        measured.thresholds = thresholds;
        if let Some(cpu) = measured.readings.average(CPU_GAUGE_WINDOW) {
            gauge!("cpu_usage_percent").set(cpu.percent);
            gauge!("casare_cpu_usage_percent").set(cpu.percent);
        }
        if let Some(memory) = memory {
            gauge!("memory_usage_percent").set(memory.percent());
        }
        if let Some(resident) = resident {
            gauge!("casare_memory_usage_bytes").set(resident as f64);
        }
        if let Some(disk) = disk {
            gauge!("casare_disk_usage_percent").set(disk.percent());
            gauge!("fleet_disk_free_bytes").set(disk.free as f64);
        }
    }

    /// The latest measurements.
    pub fn resources(&self) -> Resources {
        self.0.lock().resources
    }

    /// Their checks for `/health`.
    pub fn checks(&self) -> Vec<HealthCheck> {
        let measured = self.0.lock();
        checks::of(&measured.resources, &measured.thresholds)
    }
}

/// The space of the file system that has `path` or will have it.
fn space_for(path: &Path) -> Option<Space> {
    std::path::absolute(path).ok()?.ancestors().find_map(|path| fleet_os::disk::space(path).ok())
}
