//! Interpreters and other programs, started as by a user with an empty home directory, and the files that they work on.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::LazyLock;

use crate::harness::tool::Output;
use crate::operator::needs::folder_with;

/// The `PATH` with both interpreters. It names the real Python, because a version manager's wrapper slows every job.
pub(crate) static PATH: LazyLock<String> = LazyLock::new(|| {
    let node = folder_with("Node.js 26", "FLEET_NODE_DIR");
    let python =
        succeed(Command::new("python3").args(["-c", "import os, sys; print(os.path.dirname(sys.executable))"]));
    format!("{}:{}:{}", node.display(), python.stdout.trim(), std::env::var("PATH").expect("it is set"))
});

/// `program` in `folder`, which is also its home directory. It has no variables that could lead to the checkout.
pub(super) fn command(program: impl AsRef<Path>, folder: &Path) -> Command {
    let mut command = Command::new(program.as_ref());
    command.current_dir(folder).env_clear().env("PATH", &*PATH).env("HOME", folder).stdin(Stdio::null());
    // These settings keep npm and pip away from their registries.
    command.env("npm_config_update_notifier", "false").env("npm_config_audit", "false");
    command.env("PIP_NO_INDEX", "1").env("PIP_DISABLE_PIP_VERSION_CHECK", "1");
    command
}

/// Runs `command`, which must exit with 0.
pub(super) fn succeed(command: &mut Command) -> Output {
    let started = command.output().unwrap_or_else(|error| panic!("{command:?}: {error}; run .ci/install"));
    let output = Output::from(started);
    assert_eq!(output.code, Some(0), "{command:?}\n{}\n{}", output.stdout, output.stderr);
    output
}

/// Writes a file, and the folders above it.
pub(super) fn write(path: &Path, content: &str) {
    fs::create_dir_all(path.parent().expect("it has a folder")).expect("the folder is writable");
    fs::write(path, content).expect("the folder is writable");
}

pub(super) fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Copies the text files below `from`, without the results of a developer's own builds.
pub(super) fn copy_sources(from: &Path, to: &Path) {
    for entry in fs::read_dir(from).expect("the folder exists") {
        let name = entry.expect("the folder is readable").file_name().into_string().expect("the name is text");
        let is_built = ["__pycache__", "node_modules", "dist"].contains(&name.as_str()) || name.ends_with(".tgz");
        match from.join(&name) {
            _ if is_built || name.starts_with('.') => {}
            folder if folder.is_dir() => copy_sources(&folder, &to.join(name)),
            file => write(&to.join(name), &read(&file)),
        }
    }
}
