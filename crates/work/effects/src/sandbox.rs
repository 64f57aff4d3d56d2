//! Decides what the programs and tools of a job may reach. The kernel enforces it (`platform/unix/confinement`).
//!
//! The sandbox lists what is allowed, so a file that nobody has thought of is denied. A job may change its own folder, read the
//! programs of the machine, and use the folders that the robot's owner has named for it.
//!
//! The boundary of security is the namespace. A command gets only its job's folder. A process with code serves several jobs, so it
//! gets those of its namespace.

mod hints;
mod system;

use std::path::PathBuf;
use std::sync::LazyLock;

use fleet_effect_api::{WorkflowAuthor, Workplace};
use fleet_tool_api::walls::Walls;
use serde::{Deserialize, Serialize};

pub(crate) use self::hints::explain_failure;
pub(crate) use self::system::{INDEX_SETTINGS, installation_of};
use crate::effects::BaseEnvironment;

/// The name in `namespaces` that stands for all.
const ALL_NAMESPACES: &str = "*";

/// LibreOffice must create and delete a socket here, whatever `TMPDIR` says. No rule can allow that without allowing the deletion
/// of other files below it, so Fleet keeps none there.
pub(crate) const OFFICE_SOCKETS: &str = "/tmp";
/// The place for temporary files that is apart from it.
const OTHER_TEMPORARY: &str = "/var/tmp";

/// The folder in which programs in the sandbox get their temporary folders.
pub fn temporary_folder() -> PathBuf {
    static FOLDER: LazyLock<PathBuf> = LazyLock::new(|| {
        let usual = std::env::temp_dir();
        let has_other = usual.starts_with(OFFICE_SOCKETS) && tempfile::tempfile_in(OTHER_TEMPORARY).is_ok();
        if has_other { OTHER_TEMPORARY.into() } else { usual }
    });
    FOLDER.clone()
}

/// A folder in `robot.folders`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedFolder {
    /// Its name.
    pub name: String,
    /// Its absolute path. A [`Sandbox`] needs it without links.
    pub path: PathBuf,
    /// Whether jobs may change it.
    pub is_writable: bool,
    /// The namespaces that may use it, or `*`. Without any, it is for the workflows that belong to no team.
    pub namespaces: Vec<String>,
}

impl NamedFolder {
    /// A folder that every job may change.
    pub fn for_all(name: &str, path: PathBuf) -> Self {
        Self { name: name.to_owned(), path, is_writable: true, namespaces: vec![ALL_NAMESPACES.to_owned()] }
    }

    fn is_for(&self, namespace: &str, is_unscoped: bool) -> bool {
        if self.namespaces.is_empty() {
            return is_unscoped;
        }
        self.namespaces.iter().any(|named| named == namespace || named == ALL_NAMESPACES)
    }
}

/// The sandbox of a robot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sandbox {
    /// Whether the kernel confines programs. Otherwise only the tools keep to the walls.
    is_enforced: bool,
    folders: Vec<NamedFolder>,
    system: Vec<PathBuf>,
    closed: Vec<PathBuf>,
}

/// What the kernel enforces for one program.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Confinement {
    pub(crate) walls: Walls,
    /// The places with the sockets of the desktop, if the program may use that.
    pub(crate) desktop: Option<Vec<PathBuf>>,
    /// Whether it keeps the node's token on Windows.
    pub(crate) keeps_token: bool,
    /// Whether it gets the rights in [`OFFICE_SOCKETS`].
    pub(crate) has_office_sockets: bool,
}

impl Sandbox {
    /// A sandbox with the named `folders` and the programs of `environment`. `closed` has the node's own files, without links.
    pub fn new(
        is_enforced: bool,
        folders: Vec<NamedFolder>,
        closed: Vec<PathBuf>,
        environment: &BaseEnvironment,
    ) -> Self {
        Self { is_enforced, folders, system: system::readable(environment), closed }
    }

    /// Whether the kernel confines programs.
    pub fn is_enforced(&self) -> bool {
        self.is_enforced
    }

    /// The named folders.
    pub fn folders(&self) -> &[NamedFolder] {
        &self.folders
    }

    /// The walls of work in `namespace` that has no folder of its own yet.
    pub fn walls_of(&self, namespace: &str, is_unscoped: bool) -> Walls {
        let paths = |is_writable: bool| {
            let usable = self.folders.iter().filter(|folder| folder.is_for(namespace, is_unscoped));
            usable.filter(|folder| folder.is_writable == is_writable).map(|folder| folder.path.clone()).collect()
        };
        // The folder of another namespace may be below one of the system, such as `/opt`.
        let foreign = self.folders.iter().filter(|folder| !folder.is_for(namespace, is_unscoped));
        let closed = self.closed.iter().chain(foreign.map(|folder| &folder.path)).cloned().collect();
        Walls { write: paths(true), read: paths(false), system: self.system.clone(), closed, own: Vec::new() }
    }

    /// The walls for reading any named folder, whichever namespaces it is for.
    pub fn named_walls(&self) -> Walls {
        Walls { read: self.folders.iter().map(|folder| folder.path.clone()).collect(), ..Walls::default() }
    }

    /// The walls of a job, without its own folder.
    pub(crate) fn walls_around(&self, workplace: &Workplace) -> Walls {
        match workplace.author {
            WorkflowAuthor::Unscoped => self.walls_of(&workplace.namespace, true),
            WorkflowAuthor::Team => self.walls_of(&workplace.namespace, false),
            WorkflowAuthor::Guest { .. } => self.walls_of(ALL_NAMESPACES, false),
        }
    }

    /// The walls of the commands and tools of a job.
    pub(crate) fn walls(&self, workplace: &Workplace) -> Walls {
        let mut walls = self.walls_around(workplace);
        walls.write.extend([workplace.folder.clone(), workplace.uploads()]);
        walls.own.push(workplace.folder_for_code().to_owned());
        walls
    }

    /// What the kernel enforces for a program with these `walls`, if it can.
    pub(crate) fn confinement(&self, walls: Walls) -> Option<Confinement> {
        let named = self.folders.iter().map(|folder| &folder.path).filter(|path| !walls.write.contains(path));
        let temporary = temporary_folder();
        let mut protected = self.closed.iter().chain(named).chain([&temporary]);
        let has_office_sockets = !protected.any(|path| path.starts_with(OFFICE_SOCKETS));

        self.is_enforced.then_some(Confinement { walls, desktop: None, keeps_token: false, has_office_sockets })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn folder_without_namespaces_is_for_no_team() {
        let folder = |name: &str, is_writable, namespaces: &[&str]| NamedFolder {
            name: name.to_owned(),
            path: name.into(),
            is_writable,
            namespaces: namespaces.iter().map(|namespace| (*namespace).to_owned()).collect(),
        };
        let folders =
            vec![folder("office", true, &[]), folder("inbox", true, &["shop"]), folder("rates", false, &["*"])];
        let sandbox = Sandbox::new(true, folders, Vec::new(), &BaseEnvironment::default());

        for (namespace, is_unscoped, writable) in
            [("shop", false, &["inbox"][..]), ("shop", true, &["office", "inbox"]), ("hr", false, &[])]
        {
            let walls = sandbox.walls_of(namespace, is_unscoped);
            assert_eq!(walls.write, writable.iter().map(PathBuf::from).collect::<Vec<_>>());
            assert_eq!(walls.read, [PathBuf::from("rates")]);
        }
    }
}
