//! Programs and packages that a machine may lack. Without them, tests print why they skip.

use std::path::PathBuf;
use std::process::Command;

/// The folder with `packages`, if `variable` names one.
pub(crate) fn folder_with(packages: &str, variable: &str) -> Option<PathBuf> {
    let folder = std::env::var_os(variable).map(PathBuf::from);
    if folder.is_none() {
        println!("skipped: `{variable}` does not name a folder with {packages}");
    }
    folder
}

/// Whether `program` is installed.
pub(crate) fn is_installed(program: &str) -> bool {
    let is_installed = Command::new(program).arg("--version").output().is_ok();
    if !is_installed {
        println!("skipped: `{program}` is not installed");
    }
    is_installed
}
