//! Runs a server of another project on loopback, in a temporary folder and never as root.

use std::fs::{self, File};
use std::net::TcpStream;
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;

use crate::client::{eventually, installed};
pub(super) use crate::ports::free_port;

const NOBODY: u32 = 65_534;

/// A folder with `ca.pem`, and `cert.pem` and `key.pem` for 127.0.0.1. Dropping it stops its server.
pub(super) struct Daemon {
    folder: TempDir,
    is_root: bool,
    /// The process, and the signal that makes it stop its children and exit.
    server: Option<(Child, &'static str)>,
}

/// The path of a server's program, which is often not in `PATH`.
pub(super) fn find(name: &str) -> PathBuf {
    let versions = fs::read_dir("/usr/lib/postgresql").into_iter().flatten().flatten();
    let folders =
        versions.map(|version| version.path().join("bin")).chain(["/usr/sbin", "/usr/bin"].map(PathBuf::from));
    folders.map(|folder| folder.join(name)).find(|path| path.is_file()).unwrap_or_else(|| installed(name))
}

impl Daemon {
    pub(super) fn new() -> Self {
        // The user `nobody` may have no access to `TMPDIR`.
        let folder = TempDir::new_in("/tmp").expect("a folder");
        let daemon = Self { is_root: folder.path().metadata().expect("it exists").uid() == 0, folder, server: None };
        daemon.hand_over(daemon.path());
        let mut authority = CertificateParams::default();
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority.distinguished_name.push(DnType::CommonName, "test authority");
        let authority = CertifiedIssuer::self_signed(authority, KeyPair::generate().expect("a key")).expect("a CA");
        let (key, names) = (KeyPair::generate().expect("a key"), ["127.0.0.1".to_owned()]);
        let certificate = CertificateParams::new(names).expect("a name").signed_by(&key, &authority).expect("signed");
        daemon.write("ca.pem", &authority.pem());
        daemon.write("cert.pem", &certificate.pem());
        daemon.write("key.pem", &key.serialize_pem());
        daemon
    }

    pub(super) fn path(&self) -> &Path {
        self.folder.path()
    }

    /// Writes a file that only the server's user can read. `~` stands for the folder.
    pub(super) fn write(&self, name: &str, text: &str) {
        let path = self.path().join(name);
        fs::write(&path, text.replace('~', &self.path().to_string_lossy())).expect("it is written");
        fs::set_permissions(&path, std::os::unix::fs::PermissionsExt::from_mode(0o600)).expect("it is ours");
        self.hand_over(&path);
    }

    /// A command for the server's user. It has `arguments` between spaces, where `~` stands for the folder.
    pub(super) fn command(&self, program: &Path, arguments: &str) -> Command {
        let mut command = Command::new(program);
        command.args(arguments.split_whitespace().map(|word| word.replace('~', &self.path().to_string_lossy())));
        command.current_dir(self.path()).env("TMPDIR", self.path()).stdin(Stdio::null());
        if self.is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command
    }

    /// Runs a program to its end and returns its output.
    pub(super) fn run(&self, program: &Path, arguments: &str) -> String {
        let output = self.command(program, arguments).output().expect("it starts");
        assert!(output.status.success(), "{output:?}");
        String::from_utf8_lossy(&output.stdout).trim().to_owned()
    }

    /// Starts the server, and waits until it listens on `port` and its output contains `ready`.
    pub(super) fn start(&mut self, mut command: Command, signal: &'static str, port: u16, ready: &str) {
        let log = self.path().join("log");
        let file = File::options().create(true).append(true).open(&log).expect("a log");
        self.hand_over(&log);
        let process = command.stdout(file.try_clone().expect("a log")).stderr(file).spawn().expect("it starts");
        let (process, _) = self.server.insert((process, signal));
        eventually(|| {
            let output = fs::read_to_string(&log).expect("a log");
            assert!(process.try_wait().expect("it is our child").is_none(), "the server has exited: {output}");
            if output.contains(ready) && TcpStream::connect(("127.0.0.1", port)).is_ok() { Ok(()) } else { Err(output) }
        });
    }

    fn hand_over(&self, path: &Path) {
        if self.is_root {
            chown(path, Some(NOBODY), Some(NOBODY)).expect("root may");
        }
    }
}

impl Drop for Daemon {
    fn drop(&mut self) {
        if let Some((mut process, signal)) = self.server.take()
            && matches!(process.try_wait(), Ok(None))
        {
            Command::new("sh").args(["-c", &format!("kill -{signal} {}", process.id())]).status().expect("it runs");
            process.wait().expect("it is our child");
        }
    }
}
