//! Reads `/proc`: processes, memory and processor time. The limits of control groups (versions 1 and 2) count, also those of
//! enclosing groups.

mod processes;

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_os::disk::Space;
pub use processes::Process;

/// The unit of processor time in `/proc`, on every architecture that Fleet supports.
const TICK: Duration = Duration::from_millis(10);
const CGROUPS: &str = "/sys/fs/cgroup";

/// The files about the memory of a control group: its limit, its use, and the keys of the page cache in `memory.stat`.
type MemoryFiles = (&'static str, &'static str, [&'static str; 2]);
const MEMORY_V2: MemoryFiles = ("memory.max", "memory.current", ["active_file", "inactive_file"]);
const MEMORY_V1: MemoryFiles =
    ("memory.limit_in_bytes", "memory.usage_in_bytes", ["total_active_file", "total_inactive_file"]);

/// What this machine and this process use, as far as the system tells.
#[derive(Clone, Copy, Debug)]
pub struct Usage {
    /// The memory of the machine or of a control group, whichever is closest to its limit.
    pub memory: Option<Space>,
    /// The most memory that this process can get.
    pub memory_limit: Option<u64>,
    /// The most processes and threads that its control groups allow.
    pub process_limit: Option<u64>,
    /// The processors that this process may use.
    pub cpu_time: Option<CpuTime>,
    /// The memory of this process.
    pub resident_bytes: Option<u64>,
}

impl Usage {
    /// Measures it, on any system.
    pub fn now() -> Self {
        crate::platform::usage()
    }
}

/// A reading of the processors that this process may use.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CpuTime {
    /// The time that they have worked in total.
    pub busy: Duration,
    /// Their number.
    pub count: f64,
}

/// The kernel's files.
pub struct Kernel<Read> {
    read: Read,
    /// The text of `/proc/self/cgroup`.
    groups: String,
}

impl Kernel<fn(&Path) -> Option<String>> {
    /// That of this machine.
    pub fn of_machine() -> Self {
        Self::new(|path| std::fs::read_to_string(path).ok())
    }
}

impl<Read: Fn(&Path) -> Option<String>> Kernel<Read> {
    /// `read` returns the text of a file.
    pub fn new(read: Read) -> Self {
        let groups = read(Path::new("/proc/self/cgroup")).unwrap_or_default();
        Self { read, groups }
    }

    /// The control groups of this process, one line for each hierarchy. Empty on a system without them.
    pub fn control_groups(&self) -> &str {
        &self.groups
    }

    /// One bit for each signal that this process ignores.
    pub fn ignored_signals(&self) -> Option<u64> {
        u64::from_str_radix(value(&self.text("/proc/self/status")?, "SigIgn:")?, 16).ok()
    }

    /// The memory of the machine or of a control group, whichever is closest to its limit.
    pub fn memory(&self) -> Option<Space> {
        self.memories()?.into_iter().max_by(|one, other| one.percent().total_cmp(&other.percent()))
    }

    /// The most memory that this process can get.
    pub fn memory_limit(&self) -> Option<u64> {
        self.memories()?.into_iter().map(Space::total).min()
    }

    /// The most processes and threads that the control groups of this process allow.
    pub fn process_limit(&self) -> Option<u64> {
        let groups = ["", "pids"].into_iter().flat_map(|controller| self.directories(controller));
        groups.filter_map(|group| self.number(group.join("pids.max"))).min()
    }

    /// Whether one process that runs out of memory takes all others of this control group with it, as in a pod of Kubernetes.
    pub fn kills_whole_group(&self) -> bool {
        self.directories("").into_iter().any(|group| self.number(group.join("memory.oom.group")) == Some(1))
    }

    fn memories(&self) -> Option<Vec<Space>> {
        let text = self.text("/proc/meminfo")?;
        let (total, free) = (kibibytes(&text, "MemTotal:")?, kibibytes(&text, "MemAvailable:")?);
        let of_groups = [("", MEMORY_V2), ("memory", MEMORY_V1)].into_iter().flat_map(|(controller, files)| {
            self.directories(controller).into_iter().filter_map(move |group| self.group_memory(&group, files))
        });
        let machine = Space { used: total.saturating_sub(free), free };
        Some(std::iter::once(machine).chain(of_groups.filter(|group| group.total() < total)).collect())
    }

    fn group_memory(&self, group: &Path, (limit, usage, cache): MemoryFiles) -> Option<Space> {
        let (limit, usage) = (self.number(group.join(limit))?, self.number(group.join(usage))?);
        let statistics = self.text(group.join("memory.stat"))?;
        let cached: u64 = cache.iter().filter_map(|key| value(&statistics, key)?.parse::<u64>().ok()).sum();
        let used = usage.saturating_sub(cached).min(limit);
        Some(Space { used, free: limit - used })
    }

    /// The memory of this process.
    pub fn resident_bytes(&self) -> Option<u64> {
        kibibytes(&self.text("/proc/self/status")?, "VmRSS:")
    }

    /// The processors of the machine, or the smallest quota of a control group if that is less.
    pub fn cpu_time(&self) -> Option<CpuTime> {
        let version_2 = self.directories("").into_iter().filter_map(|group| self.quota_v2(&group));
        let groups = self.directories("cpu").into_iter().zip(self.directories("cpuacct"));
        let version_1 = groups.filter_map(|(limits, accounts)| self.quota_v1(&limits, &accounts));
        let all = self.machine_time().into_iter().chain(version_2).chain(version_1);
        all.min_by(|one, other| one.count.total_cmp(&other.count))
    }

    fn machine_time(&self) -> Option<CpuTime> {
        let (statistics, status) = (self.text("/proc/stat")?, self.text("/proc/self/status").unwrap_or_default());
        let allowed = value(&status, "Cpus_allowed_list:");
        let ticks = statistics.lines().filter_map(|line| {
            let mut words = line.split_whitespace();
            let number = words.next()?.strip_prefix("cpu")?.parse().ok()?;
            // Of the first eight columns, the fourth and fifth are idle time.
            let busy = words.take(8).enumerate().filter(|(column, _)| ![3, 4].contains(column));
            let busy: u64 = busy.filter_map(|(_, ticks)| ticks.parse::<u64>().ok()).sum();
            allowed.is_none_or(|list| is_listed(list, number)).then_some(busy)
        });
        let (count, ticks) = ticks.fold((0_u32, 0), |(count, sum), ticks| (count + 1, sum + ticks));
        (count > 0).then(|| CpuTime { busy: TICK.mul_f64(ticks as f64), count: f64::from(count) })
    }

    fn quota_v2(&self, group: &Path) -> Option<CpuTime> {
        let limit = self.text(group.join("cpu.max"))?;
        let (quota, period) = limit.trim().split_once(' ')?;
        let count = quota.parse::<u64>().ok()? as f64 / period.parse::<u64>().ok()? as f64;
        let busy = value(&self.text(group.join("cpu.stat"))?, "usage_usec")?.parse().ok()?;
        Some(CpuTime { busy: Duration::from_micros(busy), count })
    }

    fn quota_v1(&self, limits: &Path, accounts: &Path) -> Option<CpuTime> {
        let quota = self.number(limits.join("cpu.cfs_quota_us"))?;
        let count = quota as f64 / self.number(limits.join("cpu.cfs_period_us"))? as f64;
        Some(CpuTime { busy: Duration::from_nanos(self.number(accounts.join("cpuacct.usage"))?), count })
    }

    /// The directories of this process's group and the enclosing ones. Version 2 has no `controller`. A container often has
    /// only the last one.
    fn directories(&self, controller: &str) -> Vec<PathBuf> {
        let own = group_path(&self.groups, controller).map(Path::new);
        own.into_iter().flat_map(Path::ancestors).map(|group| Path::new(CGROUPS).join(controller).join(group)).collect()
    }

    fn text(&self, path: impl AsRef<Path>) -> Option<String> {
        (self.read)(path.as_ref())
    }

    /// `None` for `max` and `-1`, which mean no limit.
    fn number(&self, path: PathBuf) -> Option<u64> {
        self.text(path)?.trim().parse().ok()
    }
}

/// The path of the group with `controller` among the control `groups` of a process, relative to its mount. Version 2 names no
/// controller.
pub(crate) fn group_path<'a>(groups: &'a str, controller: &str) -> Option<&'a str> {
    groups.lines().find_map(|line| {
        let (controllers, path) = line.split_once(':')?.1.split_once(":/")?;
        controllers.split(',').any(|name| name == controller).then_some(path)
    })
}

/// The second word of the line whose first word is `key`.
fn value<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    text.lines().map(str::split_whitespace).find_map(|mut words| (words.next()? == key).then(|| words.next())?)
}

fn kibibytes(text: &str, key: &str) -> Option<u64> {
    value(text, key)?.parse::<u64>().ok()?.checked_mul(1024)
}

/// Whether a list such as `0-3,8` has `number`.
fn is_listed(list: &str, number: u32) -> bool {
    list.split(',').any(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        matches!((first.parse::<u32>(), last.parse::<u32>()), (Ok(first), Ok(last)) if (first..=last).contains(&number))
    })
}
