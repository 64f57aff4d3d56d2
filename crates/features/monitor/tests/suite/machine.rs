//! Measurements from the kernel's files, and their checks.

use std::path::Path;
use std::time::Duration;

use fleet_core::{BootInstant, Timestamp};
use fleet_effects::kernel::{CpuTime, Kernel};
use fleet_http_server::{HealthFacts, HealthStatus};
use fleet_monitor::machine::checks::{self, Thresholds};
use fleet_monitor::machine::{CPU_WINDOW, CpuReadings, Resources, Space};
use serde_json::{Value, json};

const MACHINE: [(&str, &str); 2] = [
    ("/proc/meminfo", "MemTotal:  1000 kB\nMemFree:  10 kB\nMemAvailable:  900 kB\n"),
    ("/proc/stat", "cpu  9 9 9 9\ncpu0 100 0 50 999 999 0 0 0 70 0\ncpu1 200 0 0 9 9 0 0 0\ncpu2 400 0 0 9 9 0 0 0\n"),
];

fn kernel(files: &'static [(&str, &str)]) -> Kernel<impl Fn(&Path) -> Option<String>> {
    Kernel::new(move |path: &Path| {
        MACHINE.iter().chain(files).find(|(name, _)| Path::new(name) == path).map(|(_, text)| (*text).to_owned())
    })
}

fn time(busy_ms: u64, count: f64) -> CpuTime {
    CpuTime { busy: Duration::from_millis(busy_ms), count }
}

#[test]
fn machine_counts_without_limits() {
    let unlimited = kernel(&[
        ("/proc/self/cgroup", "0::/\n"),
        ("/sys/fs/cgroup/memory.max", "max\n"),
        ("/sys/fs/cgroup/cpu.max", "max 100000\n"),
    ]);
    assert_eq!(unlimited.memory(), Some(Space { used: 102_400, free: 921_600 }));
    assert_eq!(unlimited.cpu_time(), Some(time(7_500, 3.0)));
    assert_eq!(kernel(&[("/proc/self/status", "Cpus_allowed_list:\t0,2-7\n")]).cpu_time(), Some(time(5_500, 2.0)));
    assert_eq!(Kernel::new(|_: &Path| None).memory(), None);
}

#[test]
fn enclosing_group_limits_count_without_page_cache() {
    let service = kernel(&[
        ("/proc/self/cgroup", "0::/work.slice/fleetd.service\n"),
        ("/sys/fs/cgroup/work.slice/fleetd.service/memory.max", "max\n"),
        ("/sys/fs/cgroup/work.slice/memory.max", "1000\n"),
        ("/sys/fs/cgroup/work.slice/memory.current", "990\n"),
        ("/sys/fs/cgroup/work.slice/memory.stat", "anon 400\ninactive_file 290\nactive_file 300\n"),
        ("/sys/fs/cgroup/work.slice/cpu.max", "50000 100000\n"),
        ("/sys/fs/cgroup/work.slice/cpu.stat", "usage_usec 7000\n"),
    ]);
    assert_eq!((service.memory(), service.cpu_time()), (Some(Space { used: 400, free: 600 }), Some(time(7, 0.5))));
}

#[test]
fn container_with_groups_of_version_1_is_measured() {
    let container = kernel(&[
        ("/proc/self/cgroup", "4:memory:/docker/a\n2:cpu,cpuacct:/docker/a\n"),
        ("/sys/fs/cgroup/memory/memory.limit_in_bytes", "1000\n"),
        ("/sys/fs/cgroup/memory/memory.usage_in_bytes", "900\n"),
        ("/sys/fs/cgroup/memory/memory.stat", "active_file 1\ntotal_active_file 60\ntotal_inactive_file 40\n"),
        ("/sys/fs/cgroup/cpu/cpu.cfs_quota_us", "200000\n"),
        ("/sys/fs/cgroup/cpu/cpu.cfs_period_us", "100000\n"),
        ("/sys/fs/cgroup/cpuacct/cpuacct.usage", "9000000\n"),
    ]);
    assert_eq!((container.memory(), container.cpu_time()), (Some(Space { used: 800, free: 200 }), Some(time(9, 2.0))));
}

/// `/health` of a node that works.
fn health(resources: Resources) -> Value {
    let facts = HealthFacts {
        store_open: true,
        group_running: true,
        leader_known: true,
        joined: true,
        resources: checks::of(&resources, &Thresholds::default()),
        now: Timestamp(0),
        ..HealthFacts::default()
    };
    assert!(facts.reasons_not_ready().is_empty() && facts.document().status != HealthStatus::Unhealthy);
    serde_json::to_value(facts.document()).expect("it is plain data")
}

#[test]
fn thresholds_are_those_of_the_source_systems() {
    let cases = [(75, "ok", "ok"), (76, "warn", "ok"), (80, "warn", "ok"), (90, "warn", "warn"), (91, "fail", "fail")];
    for (used, memory, disk) in cases {
        let space = Some(Space { used: used << 30, free: (100 - used) << 30 });
        let health = health(Resources { memory: space, disk: space, cpu: None });
        let checks = &health["checks"];
        assert_eq!([&checks["memory"]["status"], &checks["disk"]["status"]], [memory, disk], "{used} %");
        assert_eq!(health["status"], if used > 75 { "degraded" } else { "healthy" });
        assert_eq!(
            [&checks["disk"]["percent_used"], &checks["disk"]["total_gb"]],
            [&json!(used as f64), &json!(100.0)]
        );
    }
}

#[test]
fn processors_warn_only_after_five_busy_minutes() {
    let mut readings = CpuReadings::default();
    let mut warned = Vec::new();
    for second in (0..=900).step_by(5) {
        readings.add(BootInstant(Duration::from_secs(second)), time(second.min(600) * 2_000, 2.0));
        if health(Resources { cpu: readings.average(CPU_WINDOW), ..Resources::default() })["status"] != "healthy" {
            warned.push(second);
        }
    }
    assert_eq!((warned.first(), warned.last()), (Some(&300), Some(&625)));
}
