//! A control group (v2) around one child. It can kill all processes in it atomically. Without permission to create one,
//! the guard uses the process tree only.

use std::fs;
use std::path::{Path, PathBuf};

/// Mount point of version 2.
const MOUNT: &str = "/sys/fs/cgroup";

/// The control group of one guard. Removed when dropped, if it is empty.
#[derive(Debug)]
pub(crate) struct Cgroup {
    directory: PathBuf,
}

impl Cgroup {
    /// A new group below this process's own group, if possible.
    pub(crate) fn create() -> Option<Self> {
        let mount = Path::new(MOUNT);
        if !mount.join("cgroup.controllers").exists() {
            return None;
        }
        let own = fs::read_to_string("/proc/self/cgroup").ok()?;
        let directory = mount.join(own_path(&own)?).join(format!("fleet-guard-{}", std::process::id()));
        fs::create_dir(&directory).ok()?;
        Some(Self { directory })
    }

    /// A process joins the group by writing `0` to this file.
    pub(crate) fn join_file(&self) -> PathBuf {
        self.directory.join("cgroup.procs")
    }

    /// Kills all processes in the group.
    pub(crate) fn kill(&self) {
        // Kernels before 5.14 do not have this file. The guard also kills the process tree.
        let _ = fs::write(self.directory.join("cgroup.kill"), "1");
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        let _ = fs::remove_dir(&self.directory);
    }
}

/// The path of the version 2 group in the text of `/proc/self/cgroup`, relative to the mount.
fn own_path(text: &str) -> Option<&str> {
    text.lines().find_map(|line| line.strip_prefix("0::/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn own_group_is_read_from_the_version_2_line() {
        assert_eq!(own_path("5:cpu:/x\n0::/system.slice/fleetd.service\n"), Some("system.slice/fleetd.service"));
        assert_eq!(own_path("0::/\n"), Some(""));
        assert_eq!(own_path("5:cpu:/x\n"), None);
    }
}
