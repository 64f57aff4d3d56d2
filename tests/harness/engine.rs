//! A container engine for one test, which `.ci/install-containers` installs: its own podman, and a Docker client without an
//! engine before it in `PATH`.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::process::{Child, Command};

/// The image with BusyBox.
pub(crate) const IMAGE: &str = "localhost/busybox:1";

/// A podman with the image.
pub(crate) struct Engine {
    pub(crate) folder: tempfile::TempDir,
    pub(crate) service: Option<Child>,
}

impl Engine {
    /// The words that start a node with this engine.
    pub(crate) fn launcher(&self) -> Vec<String> {
        let path = super::node::search_path(format!("{}:/usr/bin:/bin", self.folder.path().display()));
        vec!["env".to_owned(), format!("PATH={}", path.display())]
    }

    /// One whose containers have no network.
    pub(crate) fn new() -> Self {
        Self::with_network("none")
    }

    /// One with this mode for networks. A `bridge` changes the network namespace in which the engine runs.
    pub(crate) fn with_network(mode: &str) -> Self {
        let installed = std::env::var_os("FLEET_CONTAINERS_DIR").map(PathBuf::from);
        let installed = installed.expect("FLEET_CONTAINERS_DIR is not set; run `.ci/install-containers`");
        let engine = Self { folder: tempfile::tempdir().expect("a folder"), service: None };
        let script = fs::read_to_string(installed.join("podman")).expect("podman is installed");
        let script = script.replace("netns = \"none\"", &format!("netns = \"{mode}\""));
        for (name, script) in [("podman", script.as_str()), ("docker", "#!/bin/sh\necho no engine >&2\nexit 1\n")] {
            fs::write(engine.path(name), script).expect("the folder is writable");
            fs::set_permissions(engine.path(name), Permissions::from_mode(0o755)).expect("it is ours");
        }
        fs::create_dir(engine.path("volume")).expect("the folder is writable");
        engine.podman(&["import", &installed.join("busybox.tar").display().to_string(), IMAGE]);
        engine
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new("sh");
        command.arg(self.path("podman"));
        command
    }

    pub(crate) fn podman(&self, arguments: &[&str]) -> String {
        let output = self.command().args(arguments).output().expect("podman runs");
        assert!(output.status.success(), "{arguments:?}: {output:?}");
        String::from_utf8_lossy(&output.stdout).into_owned()
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        // A test that has failed may leave a container.
        let _removed = self.command().args(["rm", "--all", "--force", "--time=0"]).output();
        if let Some(service) = &mut self.service {
            let _ended = service.kill().and_then(|()| service.wait());
        }
    }
}
