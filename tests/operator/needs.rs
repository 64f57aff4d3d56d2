//! Programs and packages that a machine may lack. A test that uses one has `#[ignore = "needs …"]`, and fails without it.

use std::path::PathBuf;
use std::process::Command;

/// The folder with `packages`, which `variable` names.
pub(crate) fn folder_with(packages: &str, variable: &str) -> PathBuf {
    let folder = std::env::var_os(variable).map(PathBuf::from);
    folder.unwrap_or_else(|| panic!("{variable} does not name a folder with {packages}; run .ci/install"))
}

/// Fails unless `program` is installed.
pub(crate) fn require(program: &str) {
    let started = Command::new(program).arg("--version").output();
    assert!(started.is_ok(), "`{program}` is not installed; run .ci/install: {started:?}");
}
