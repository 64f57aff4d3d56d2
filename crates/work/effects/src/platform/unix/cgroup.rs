//! Control groups around one child. One of version 2 can kill all processes in it atomically. Both versions can limit them.
//!
//! Without limits of its own, a group is optional: the guard then uses the process tree only. With limits, a child never runs
//! without its groups.

use std::path::{Path, PathBuf};
use std::{fs, io};

use super::share::Share;
use crate::kernel::{Kernel, group_path};
use crate::platform::Limits;

/// Mount point of version 2, and the folder with those of version 1.
const MOUNT: &str = "/sys/fs/cgroup";
/// The variable that the units with `Delegate=yes` set.
pub(super) const DELEGATED_VARIABLE: &str = "FLEET_CGROUP_DELEGATED";
/// The period in which processor time is counted, microseconds.
const PERIOD_US: u64 = 100_000;
/// The least quota that the kernel accepts, microseconds.
const QUOTA_US_MIN: u64 = 1_000;

impl Limits {
    fn quota_us(self) -> u64 {
        (self.millicores.saturating_mul(PERIOD_US) / 1_000).max(QUOTA_US_MIN)
    }
}

/// The control groups of one guard. Removed when dropped, if they are empty.
#[derive(Debug, Default)]
pub(crate) struct Cgroups(Vec<PathBuf>);

impl Cgroups {
    /// New groups with `limits`, near those of this process. If possible, the `share` applies where `limits` say nothing.
    pub(super) fn create(limits: Limits, share: Option<Share>) -> io::Result<Self> {
        let kernel = Kernel::of_machine();
        let create = |share| Self::create_in(Path::new(MOUNT), kernel.control_groups(), limits, share);
        if let Some(Ok(groups)) = share.map(create) {
            return Ok(groups);
        }

        let created = create(Share::default());
        if limits == Limits::default() {
            return Ok(created.unwrap_or_default());
        }
        created.map_err(|error| {
            io::Error::other(format!("its limits need a control group, and {error}; see docs/reference/services.md"))
        })
    }

    fn create_in(mount: &Path, own: &str, limits: Limits, share: Share) -> io::Result<Self> {
        let forbids_swap = limits.memory_bytes > 0;
        let limits =
            Limits { memory_bytes: if forbids_swap { limits.memory_bytes } else { share.memory_bytes }, ..limits };
        let processes = share.processes;

        let mut groups = Self::default();
        if mount.join("cgroup.controllers").exists() {
            let parent = parent_with(mount, &mount.join(own_path(own, "")?), limits, processes)?;
            let group = groups.add(&parent)?;
            if limits.millicores > 0 {
                write(&group, "cpu.max", &format!("{} {PERIOD_US}", limits.quota_us()))?;
            }
            if limits.memory_bytes > 0 {
                write(&group, "memory.max", &limits.memory_bytes.to_string())?;
            }
            if forbids_swap {
                write_if_present(&group, "memory.swap.max", "0")?;
            }
            if processes > 0 {
                write(&group, "pids.max", &processes.to_string())?;
            }
            return Ok(groups);
        }
        if limits.millicores > 0 {
            let group = groups.add(&mount.join("cpu").join(own_path(own, "cpu")?))?;
            write(&group, "cpu.cfs_period_us", &PERIOD_US.to_string())?;
            write(&group, "cpu.cfs_quota_us", &limits.quota_us().to_string())?;
        }
        if limits.memory_bytes > 0 {
            let group = groups.add(&mount.join("memory").join(own_path(own, "memory")?))?;
            write(&group, "memory.limit_in_bytes", &limits.memory_bytes.to_string())?;
            if forbids_swap {
                write_if_present(&group, "memory.memsw.limit_in_bytes", &limits.memory_bytes.to_string())?;
            }
        }
        if processes > 0 {
            let group = groups.add(&mount.join("pids").join(own_path(own, "pids")?))?;
            write(&group, "pids.max", &processes.to_string())?;
        }
        Ok(groups)
    }

    fn add(&mut self, parent: &Path) -> io::Result<PathBuf> {
        let group = parent.join(format!("fleet-guard-{}", std::process::id()));
        // A guard with this process id may have been killed.
        let _ = fs::remove_dir(&group);
        fs::create_dir(&group).map_err(|error| refused("created", &group, &error))?;
        self.0.push(group.clone());
        Ok(group)
    }

    /// A process joins the groups by writing `0` to these files.
    pub(crate) fn join_files(&self) -> Vec<PathBuf> {
        self.0.iter().map(|group| group.join("cgroup.procs")).collect()
    }

    /// Kills all processes in a group of version 2.
    pub(crate) fn kill(&self) {
        for group in &self.0 {
            // Kernels before 5.14 do not have this file. The guard also kills the process tree.
            let _ = write_if_present(group, "cgroup.kill", "1");
        }
    }

    /// Whether the kernel has killed a process in them for lack of memory.
    pub(crate) fn has_run_out_of_memory(&self) -> bool {
        let files =
            self.0.iter().flat_map(|group| ["memory.events", "memory.oom_control"].map(|name| group.join(name)));
        let has_kills =
            |text: String| text.lines().any(|line| line.strip_prefix("oom_kill ").is_some_and(|kills| kills != "0"));
        files.filter_map(|file| fs::read_to_string(file).ok()).any(has_kills)
    }
}

impl Drop for Cgroups {
    fn drop(&mut self) {
        for group in &self.0 {
            let _ = fs::remove_dir(group);
        }
    }
}

/// Whether the node's own control group is meant to have further groups.
pub(super) fn is_delegated() -> bool {
    std::env::var_os(DELEGATED_VARIABLE).is_some()
}

/// Moves this process from the control group of its unit into one below it, if the unit says that systemd has delegated that
/// group. Only a group without processes can have children with limits.
///
/// # Errors
/// If the group cannot be changed.
pub fn enter_subgroup() -> io::Result<()> {
    let mount = Path::new(MOUNT);
    if !is_delegated() || !mount.join("cgroup.controllers").exists() {
        return Ok(());
    }
    let own = mount.join(own_path(Kernel::of_machine().control_groups(), "")?);
    if own.extension().is_none_or(|kind| kind != "service") {
        return Ok(());
    }

    let group = own.join("node");
    fs::create_dir_all(&group).map_err(|error| refused("created", &group, &error))?;
    write(&group, "cgroup.procs", "0")
}

/// Whether groups with limits would be outside the unit of this process, in a slice whose controllers systemd can take away.
pub fn limits_leave_unit() -> bool {
    Path::new(MOUNT).join("cgroup.controllers").exists() && is_in_slice(Kernel::of_machine().control_groups())
}

fn is_in_slice(own: &str) -> bool {
    let parent = own_path(own, "").ok().and_then(|path| Path::new(path).parent());
    parent.and_then(Path::extension).is_some_and(|kind| kind == "slice")
}

/// The group of version 2 whose children can have `limits`. A group with processes cannot pass controllers on, unless it is the
/// root. So the children are usually beside the `own` group.
fn parent_with(mount: &Path, own: &Path, limits: Limits, processes: u64) -> io::Result<PathBuf> {
    if limits == Limits::default() && processes == 0 {
        return Ok(own.to_owned());
    }
    let parent = own.parent().filter(|parent| parent.starts_with(mount)).unwrap_or(own);
    let needed = [(limits.millicores, "+cpu"), (limits.memory_bytes, "+memory"), (processes, "+pids")];
    let needed: Vec<&str> = needed.into_iter().filter(|(limit, _)| *limit > 0).map(|(_, word)| word).collect();
    write(parent, "cgroup.subtree_control", &needed.join(" ")).map(|()| parent.to_owned())
}

fn write(group: &Path, name: &str, value: &str) -> io::Result<()> {
    let file = group.join(name);
    fs::write(&file, value).map_err(|error| refused("written", &file, &error))
}

fn write_if_present(group: &Path, name: &str, value: &str) -> io::Result<()> {
    if group.join(name).exists() { write(group, name, value) } else { Ok(()) }
}

fn refused(verb: &str, path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{} cannot be {verb} ({error})", path.display()))
}

/// As [`group_path`], for a group that must exist.
fn own_path<'a>(groups: &'a str, controller: &str) -> io::Result<&'a str> {
    group_path(groups, controller)
        .ok_or_else(|| io::Error::other(format!("this system has no such controller as `{controller}`")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_group_is_read_for_each_version() {
        let text = "5:cpu,cpuacct:/x\n4:cpuset:/y\n0::/system.slice/fleetd.service\n";
        assert_eq!(own_path(text, "").unwrap(), "system.slice/fleetd.service");
        assert_eq!(own_path(text, "cpu").unwrap(), "x");
        assert_eq!(own_path("0::/\n", "").unwrap(), "");
        assert!(own_path(text, "memory").is_err());
    }

    #[test]
    fn only_a_unit_without_a_subgroup_is_in_a_slice() {
        let groups = ["0::/system.slice/fleetd.service\n", "0::/system.slice/fleetd.service/node\n", "0::/\n"];
        assert_eq!(groups.map(is_in_slice), [true, false, false]);
    }

    #[test]
    fn limited_group_of_version_2_is_beside_the_own_one() {
        let mount = tempfile::tempdir().unwrap();
        fs::create_dir_all(mount.path().join("fleetd.service/node")).unwrap();
        fs::write(mount.path().join("cgroup.controllers"), "cpu memory").unwrap();
        let limits = Limits { millicores: 250, memory_bytes: 4_096 };
        let groups = Cgroups::create_in(
            mount.path(),
            "0::/fleetd.service/node\n",
            limits,
            Share { memory_bytes: 1, processes: 9 },
        )
        .unwrap();
        let read = |name: &str| fs::read_to_string(groups.0[0].join(name)).unwrap();
        assert_eq!(groups.0[0].parent(), Some(mount.path().join("fleetd.service").as_path()));
        assert_eq!(
            ["cpu.max", "memory.max", "pids.max", "../cgroup.subtree_control"].map(read),
            ["25000 100000", "4096", "9", "+cpu +memory +pids"]
        );
    }
}
