//! The folders that a job may use.
//!
//! The kernel enforces them for programs. Tools also check each path themselves, so that an error has the next step, and so that
//! the rule holds on a system without a sandbox.

use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::reserved::{Extent, is_below, resolve};

/// The settings of a machine that containers commonly mount.
const PUBLIC_SETTINGS: [&str; 3] = ["/etc/localtime", "/etc/timezone", "/etc/ssl/certs"];

/// What an operation does with a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Access {
    /// It only reads.
    Read,
    /// It also creates, changes or deletes.
    Write,
}

/// Everything that a job may use. All paths are absolute.
///
/// The paths in `write` and `read` have no links, and none is followed there. Otherwise a job could replace a folder of its
/// namespace with a link to any other.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Walls {
    /// The folders that it may change.
    pub write: Vec<PathBuf>,
    /// The folders that it may read.
    pub read: Vec<PathBuf>,
    /// The programs, libraries and settings of the machine, which it may read.
    pub system: Vec<PathBuf>,
    /// The files of the node, which it may not read even if they are in one of the `system` folders.
    pub closed: Vec<PathBuf>,
    /// The folders that Fleet has made for the namespace, and that are or contain some of `write`. On Windows, programs may change
    /// all of them, under an identity that follows from the first.
    #[serde(default)]
    pub own: Vec<PathBuf>,
}

impl Walls {
    /// The walls for the volumes of a container. It may run as root, so it gets none of the machine's private settings.
    #[must_use]
    pub fn for_containers(&self) -> Self {
        let public = self.system.iter().filter(|folder| !folder.starts_with("/etc")).cloned();
        Self { system: public.chain(PUBLIC_SETTINGS.map(PathBuf::from)).collect(), ..self.clone() }
    }

    /// Refuses a path that leads outside.
    ///
    /// # Errors
    /// `PermissionDenied` with the reason and the next step.
    pub fn check(&self, path: &Path, extent: Extent, access: Access) -> io::Result<()> {
        let target = real_path(path)?;
        let is_in = |folders: &[PathBuf]| folders.iter().any(|folder| is_below(&target, folder));
        if is_in(&self.write) {
            return Ok(());
        }

        let is_named = is_in(&self.read);
        let has_closed = || extent == Extent::Tree && self.closed.iter().any(|closed| is_below(closed, &target));
        let reason = match access {
            Access::Read if is_named || is_in(&self.system) && !is_in(&self.closed) && !has_closed() => return Ok(()),
            Access::Write if is_named => "the job may only read this folder, which lacks `write: true`",
            _ => {
                "it is neither in the job's folder, where relative paths begin, nor in a folder that is named for the job's namespace"
            }
        };
        let message = format!("{reason} in `robot.folders` of the node's fleetd.yaml");
        Err(io::Error::new(io::ErrorKind::PermissionDenied, message))
    }
}

/// The absolute path without links, `.` and `..`. Its last parts need not exist.
///
/// # Errors
/// If it has too many links, or is too long.
pub fn real_path(path: &Path) -> io::Result<PathBuf> {
    resolve(path, &mut Vec::new())
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn path_is_judged_by_where_it_leads() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        let at = |path: &str| root.join(path);
        std::fs::create_dir(at("job")).unwrap();
        std::os::unix::fs::symlink(at("etc/fleet"), at("job/link")).unwrap();
        std::os::unix::fs::symlink(at("other"), at("replaced")).unwrap();
        let walls = Walls {
            write: vec![at("job"), at("replaced")],
            read: vec![at("inbox")],
            system: vec![at("etc")],
            closed: vec![at("etc/fleet")],
            own: Vec::new(),
        };

        for (path, may_read, may_write) in [
            ("job/new/a.txt", true, true),
            ("job/../other/a.txt", false, false),
            ("job/link/secret", false, false),
            ("jobs", false, false),
            ("replaced/a.txt", false, false),
            ("inbox/a.txt", true, false),
            ("etc/hosts", true, false),
        ] {
            let may = |access| walls.check(&at(path), Extent::Entry, access).is_ok();
            assert_eq!([may(Access::Read), may(Access::Write)], [may_read, may_write], "{path}");
        }
        let refusal = walls.check(&at("etc"), Extent::Tree, Access::Read).unwrap_err();
        assert!(refusal.to_string().contains("`robot.folders`"), "{refusal}");
    }
}
