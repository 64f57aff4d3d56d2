//! The temporary folder of one child, for its script and its own temporary files. Only its user can enter it.

use std::io::{self, Write};
use std::path::{Path, PathBuf};

use fleet_core::Digest;

use super::protocol::{Launch, Script};
use crate::files::remove_tree;
use crate::platform::{self, Account};
use crate::sandbox::temporary_folder;

/// The variables that name the folder for temporary files.
const TEMPORARY_VARIABLES: &[&str] = if cfg!(windows) { &["TMP", "TEMP"] } else { &["TMPDIR"] };

/// Begins the name of each folder.
pub(crate) const PREFIX: &str = "fleet-tool-";

/// The folders of the programs in the sandbox that have the working directory `work_dir`. May block.
pub fn scratch_folders(work_dir: &Path) -> Vec<PathBuf> {
    let prefix = prefix_for(work_dir);
    let entries = std::fs::read_dir(temporary_folder()).into_iter().flatten().flatten();
    entries.filter(|entry| entry.file_name().to_string_lossy().starts_with(&prefix)).map(|entry| entry.path()).collect()
}

/// It is short, because browsers put sockets into the folder, whose paths have a limit.
fn prefix_for(work_dir: &Path) -> String {
    format!("{PREFIX}{:.8}", Digest::of(work_dir.as_os_str().as_encoded_bytes()).to_string())
}

/// Dropping it deletes the folder.
pub(super) struct Scratch {
    path: PathBuf,
    user: Option<Account>,
}

impl Scratch {
    /// Creates the folder if `launch` needs one, and adds it to its variables and its sandbox.
    pub(super) fn for_launch(launch: &mut Launch) -> io::Result<Option<Self>> {
        if launch.script.is_none() && !launch.has_temporary_dir && launch.confinement.is_none() {
            return Ok(None);
        }
        let create = || {
            let prefix = prefix_for(launch.work_dir.as_deref().unwrap_or(Path::new("")));
            let parent = if launch.confinement.is_some() { temporary_folder() } else { std::env::temp_dir() };
            let path = tempfile::Builder::new().prefix(&prefix).tempdir_in(parent)?.keep();
            fleet_os::private::restrict_dir(&path).map(|()| path)
        };
        let scratch = Self { path: platform::as_user(launch.user.as_ref(), create)?, user: launch.user.clone() };

        let variable = |name: &str| (name.to_owned(), scratch.path.display().to_string());
        if launch.has_temporary_dir {
            launch.environment.extend(TEMPORARY_VARIABLES.iter().map(|name| variable(name)));
        }
        if let Some(confinement) = &mut launch.confinement {
            confinement.walls.write.push(scratch.path.clone());
            confinement.walls.own.push(scratch.path.clone());
            // A later variable of the same name replaces these.
            launch.environment.splice(..0, ["HOME"].iter().chain(TEMPORARY_VARIABLES).map(|name| variable(name)));
        }
        Ok(Some(scratch))
    }

    /// Writes `script` to a file that only the child's user can read, and returns its path.
    pub(super) fn write(&self, script: &Script) -> io::Result<PathBuf> {
        let path = self.path.join(format!("script{}", script.suffix));
        let write = || fleet_os::private::create_new(&path)?.write_all(script.code.as_bytes());
        platform::as_user(self.user.as_ref(), write).map(|()| path)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The system clears what remains in its temporary folder.
        let _ = platform::as_user(self.user.as_ref(), || remove_tree(&self.path));
    }
}
