//! The paths that a tool refuses: those outside the [`Walls`] of its job. A job has none if it has started before the sandbox
//! existed, or if its robot has turned the sandbox off. Then tools refuse the folders with the keys and secrets of the node.
//!
//! A path is checked after its links are resolved, also if it does not exist yet. This cannot stop a program that changes
//! links between the check and the use; only the sandbox or another user for jobs can.

use std::path::{Component, Path, PathBuf};
use std::sync::LazyLock;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use crate::disk::{cannot, is_same, refuse};
use crate::walls::{Access, Walls};
use crate::{Failure, spelling};

/// The variable in which a robot gives its tool servers their [`Reach`], as JSON.
pub const VARIABLE: &str = "FLEET_RESERVED_FOLDERS";
/// The variable with the absolute path of the job's folder, for its programs and tool servers.
pub const JOB_FOLDER_VARIABLE: &str = "FLEET_JOB_FOLDER";
/// The folder in the data directory that jobs without walls may use, and that the robot's owner may name.
const WORK_FOLDER: &str = "work";
/// The folders of processes in it show the environment and the memory of the node.
const PROCESSES: &str = "/proc";
/// Most links in one path, as in Linux.
const LINKS_MAX: usize = 40;

/// The folders of a node. The default has none, and reserves no path.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReservedFolders {
    /// The data directory, as an absolute path.
    pub data: Option<PathBuf>,
    /// The directory with secrets, as an absolute path.
    pub secrets: Option<PathBuf>,
}

/// The paths that a job may use.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum Reach {
    /// Only these.
    Within(Walls),
    /// All but the reserved folders, apart from the job's own, which are inside them.
    Beside(ReservedFolders, [PathBuf; 2]),
    /// All but these.
    Outside(ReservedFolders),
}

impl Reach {
    /// Refuses a path that the job may not use in this way.
    ///
    /// # Errors
    /// `PermissionDenied` with the reason and the next step.
    pub fn check(&self, path: &Path, extent: Extent, access: Access) -> io::Result<()> {
        match self {
            Self::Within(walls) => walls.check(path, extent, access),
            Self::Beside(_, own)
                if resolve(path, &mut Vec::new()).is_ok_and(|real| own.iter().any(|own| is_below(&real, own))) =>
            {
                Ok(())
            }
            Self::Beside(reserved, _) | Self::Outside(reserved) => reserved.check(path, extent),
        }
    }
}

/// How much of a path an operation uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// Only the file or folder itself.
    Entry,
    /// Also everything below it.
    Tree,
}

impl ReservedFolders {
    /// Whether there is no such folder.
    pub fn is_empty(&self) -> bool {
        self.data.is_none() && self.secrets.is_none()
    }

    /// Refuses a path that leads into one of the folders, or with [`Extent::Tree`] contains one. Also refuses a path
    /// that fails [`spelling::check`].
    ///
    /// # Errors
    /// `PermissionDenied` with the reason and the next step.
    pub fn check(&self, path: &Path, extent: Extent) -> io::Result<()> {
        spelling::check(path, Path::new("."))?;
        if self.is_empty() {
            return Ok(());
        }
        let real =
            |folder: &Option<PathBuf>| folder.as_deref().map(|folder| resolve(folder, &mut Vec::new())).transpose();
        let (data, secrets) = (real(&self.data)?, real(&self.secrets)?);
        // A link in a reserved folder belongs to it, wherever it leads: secrets are often links to mounted files.
        let mut links = Vec::new();
        let target = resolve(path, &mut links)?;
        let touches = |folder: &Path, open: Option<&Path>| {
            let is_inside = |path: &PathBuf| is_below(path, folder) && open.is_none_or(|open| !is_below(path, open));
            links.iter().chain([&target]).any(is_inside) || extent == Extent::Tree && is_below(folder, &target)
        };
        let denied = |reason: String| Err(io::Error::new(io::ErrorKind::PermissionDenied, reason));
        if secrets.is_some_and(|secrets| touches(&secrets, None)) {
            return denied("jobs may not use the directory with the node's secrets; name them in `use.secrets`".into());
        }
        if let Some((data, work)) = data.as_ref().map(|data| (data, data.join(WORK_FOLDER)))
            && touches(data, Some(&work))
        {
            let work = work.display();
            return denied(format!("jobs may not use the node's data directory; use another folder, such as `{work}`"));
        }
        if shows_processes(&target, extent) {
            return denied(format!("jobs may not use the folders of processes in `{PROCESSES}`; use another path"));
        }
        Ok(())
    }
}

/// Whether `path` is `folder` or below it. Neither has links.
///
/// On Windows, a folder has many names: in another letter case, shortened, or through a share or a substituted drive. So existing
/// folders are compared by their identity there, and missing ones by their names in lower case.
pub(crate) fn is_below(path: &Path, folder: &Path) -> bool {
    if !cfg!(windows) {
        return path.starts_with(folder);
    }
    let Some(existing) = folder.ancestors().find(|ancestor| ancestor.exists()) else { return false };
    let rest = |path: &Path, start: &Path| {
        PathBuf::from(path.strip_prefix(start).unwrap_or(path).to_string_lossy().to_lowercase())
    };
    path.ancestors().any(|start| is_same(start, existing) && rest(path, start).starts_with(rest(folder, existing)))
}

fn shows_processes(target: &Path, extent: Extent) -> bool {
    let Ok(below) = target.strip_prefix(PROCESSES) else { return false };
    match below.iter().next() {
        Some(name) => name.as_encoded_bytes().iter().all(u8::is_ascii_digit),
        None => extent == Extent::Tree,
    }
}

/// The absolute path without links, `.` and `..`. Adds the links on the way to `links`. Unlike `fs::canonicalize`, it accepts
/// parts that do not exist, because tools create them.
pub(crate) fn resolve(path: &Path, links: &mut Vec<PathBuf>) -> io::Result<PathBuf> {
    let mut real = PathBuf::new();
    for part in std::path::absolute(Path::new(".").join(path))?.components() {
        match part {
            Component::CurDir => {}
            Component::ParentDir => drop(real.pop()),
            Component::Prefix(_) | Component::RootDir => real.push(part),
            Component::Normal(name) => {
                let entry = real.join(name);
                real = match fs::read_link(&entry) {
                    Ok(_) if links.len() == LINKS_MAX => return Err(io::Error::other("the path has too many links")),
                    Ok(target) => {
                        links.push(entry);
                        resolve(&real.join(target), links)?
                    }
                    // The system follows links in paths that are too long to be examined here.
                    Err(error) if error.kind() == io::ErrorKind::InvalidFilename => return Err(error),
                    Err(_) => entry,
                };
            }
        }
    }
    Ok(real)
}

/// What the robot has given this tool server, with the server's own temporary folder.
static OF_ROBOT: LazyLock<Result<Reach, String>> = LazyLock::new(|| {
    let Some(json) = std::env::var_os(VARIABLE) else { return Ok(Reach::Outside(ReservedFolders::default())) };
    let mut reach = serde_json::from_slice(json.as_encoded_bytes()).map_err(|error| format!("{VARIABLE}: {error}"))?;
    if let Reach::Within(walls) = &mut reach {
        walls.write.push(resolve(&std::env::temp_dir(), &mut Vec::new()).map_err(|error| error.to_string())?);
    }
    Ok(reach)
});

/// Whether this tool server refuses any path.
pub fn has_folders() -> bool {
    !matches!(&*OF_ROBOT, Ok(Reach::Outside(reserved)) if reserved.is_empty())
}

/// The path under which later steps find the file at `path`. It is absolute, unless it begins in a job's folder, which has
/// another place on the next robot.
///
/// # Errors
/// If the working directory is unknown.
pub fn lasting_path(path: &Path) -> io::Result<PathBuf> {
    if std::env::var_os(JOB_FOLDER_VARIABLE).is_some() { Ok(path.to_owned()) } else { std::path::absolute(path) }
}

/// Whether the entry at `path` is deleted with the folder of this tool server's job, as the copies of uploads are too.
pub fn is_in_job_folder(path: &Path) -> bool {
    let Some(folder) = std::env::var_os(JOB_FOLDER_VARIABLE) else { return false };
    // The entry itself may be a link.
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let own = [Path::new(&folder).with_extension("uploads"), folder.into()];
    resolve(parent, &mut Vec::new()).is_ok_and(|parent| own.iter().any(|own| is_below(&parent, own)))
}

/// Refuses `verb`, which only reads, on a `path` that this tool server may not read.
///
/// # Errors
/// As [`Reach::check`], but a misspelled path is an invalid argument.
pub fn check(verb: &str, path: &Path, extent: Extent) -> Result<(), Failure> {
    check_access(verb, path, extent, Access::Read)
}

/// Refuses `verb` on a `path` that this tool server may not change.
///
/// # Errors
/// As [`check`].
pub fn check_change(verb: &str, path: &Path, extent: Extent) -> Result<(), Failure> {
    check_access(verb, path, extent, Access::Write)
}

fn check_access(verb: &str, path: &Path, extent: Extent, access: Access) -> Result<(), Failure> {
    spelling::check(path, Path::new(".")).map_err(|reason| refuse(verb, path, reason))?;

    let reach = OF_ROBOT.as_ref().map_err(|reason| io::Error::other(reason.clone()));
    reach.and_then(|reach| reach.check(path, extent, access)).map_err(cannot(verb, path))
}
