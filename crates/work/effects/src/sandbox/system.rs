//! The parts of a machine that every program may read: those of its operating system, and the installations on the robot's `PATH`.

use std::path::{Path, PathBuf};

use fleet_workflow::platform::Interpreter;

use crate::effects::BaseEnvironment;
use crate::platform;
use crate::process::program_of;

/// The files in a home folder with the addresses, credentials and certificates of package indexes. Only installers read them.
pub(crate) const INDEX_SETTINGS: [&str; 8] =
    [".config/pip", ".pip", ".npmrc", ".netrc", ".gitconfig", ".config/git", ".git-credentials", ".ssh"];

/// The parts of `~/.local` with programs. The rest has the user's own data, and often that of the node.
const USER_PROGRAMS: [&str; 5] = ["bin", "lib", "share/mise", "share/pipx", "share/uv"];

/// The paths without links, and without those that another one contains.
pub(super) fn readable(environment: &BaseEnvironment) -> Vec<PathBuf> {
    let home = Path::new(&environment.home);
    let mut paths = platform::system_folders();
    for folder in std::env::split_paths(&environment.path).filter(|folder| folder.is_absolute()) {
        paths.extend(with_installation(&folder, home));
    }
    // The interpreter of a virtual environment is a link into another installation.
    for program in Interpreter::ALL.into_iter().filter_map(|interpreter| environment.find(program_of(interpreter))) {
        paths.extend(installation_of(&program, home));
    }

    let mut paths: Vec<PathBuf> = paths.iter().filter_map(|path| fleet_tool_api::walls::real_path(path).ok()).collect();
    paths.sort();
    paths.dedup_by(|later, earlier| later.starts_with(earlier));
    paths
}

/// What the program at `path` needs to run: its file, and the installation to which that belongs.
pub(crate) fn installation_of(path: &Path, home: &Path) -> Vec<PathBuf> {
    let Ok(file) = fleet_tool_api::walls::real_path(path) else { return Vec::new() };
    let mut paths = file.parent().map(|folder| with_installation(folder, home)).unwrap_or_default();
    // A package of npm finds its libraries in the outermost of these folders.
    paths.extend(file.ancestors().filter(|folder| folder.ends_with("node_modules")).last().map(Path::to_owned));
    paths.push(file);
    paths
}

/// A `folder` with programs, or the installation that has it beside their libraries. A home folder is neither.
fn with_installation(folder: &Path, home: &Path) -> Vec<PathBuf> {
    let Some(parent) = folder.parent().filter(|_| !home.starts_with(folder)) else { return Vec::new() };
    if parent == home.join(".local") {
        return USER_PROGRAMS.iter().map(|part| parent.join(part)).collect();
    }

    let has_libraries = ["lib", "libexec"].iter().any(|name| parent.join(name).is_dir());
    let is_installation = has_libraries && parent.parent().is_some() && !home.starts_with(parent);
    vec![if is_installation { parent } else { folder }.to_owned()]
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn installation_is_readable_but_the_home_is_not() {
        let temporary = tempfile::tempdir().unwrap();
        let home = temporary.path().canonicalize().unwrap();
        for folder in ["venv/lib", "lib", ".cargo/bin", ".local/lib"] {
            std::fs::create_dir_all(home.join(folder)).unwrap();
        }
        let path = ["venv/bin", "bin", ".cargo/bin", ".local/bin", ""].map(|folder| home.join(folder));
        let environment = BaseEnvironment {
            path: std::env::join_paths(path).unwrap().into_string().unwrap(),
            home: home.display().to_string(),
            ..BaseEnvironment::default()
        };

        let paths = readable(&environment);
        let is_readable = |file: &str| paths.iter().any(|path| home.join(file).starts_with(path));
        for file in ["venv/lib/a.py", "bin/tool", ".cargo/bin/tool", ".local/lib/a.py"] {
            assert!(is_readable(file), "{file}");
        }
        for file in [".ssh/id", ".cargo/credentials.toml", ".local/share/keyrings/a"] {
            assert!(!is_readable(file), "{file}");
        }
    }
}
