//! One `fleetd` as a child process: start, signal, wait. Its fleet is in [`super::cluster`].

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};

use super::services::host_of;
use super::wait::until;

/// A configuration file for tests that expect `healthy`, however full and busy this machine is.
pub(crate) const WITHOUT_THRESHOLDS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/tests/harness/without-thresholds.yaml");

/// The binary `name` of the same build, in a folder above this test's executable.
pub(crate) fn binary(name: &str) -> PathBuf {
    find_binary(name).unwrap_or_else(|| panic!("{name} is missing: build that package in the same profile first"))
}

fn find_binary(name: &str) -> Option<PathBuf> {
    if let Some(path) = std::env::var_os(format!("FLEET_TEST_{}", name.to_uppercase().replace('-', "_"))) {
        return Some(PathBuf::from(path));
    }
    let own = std::env::current_exe().expect("a test has an executable");
    own.ancestors().map(|folder| folder.join(name)).find(|path| path.is_file())
}

/// The `PATH` of a node: its `own` folders and that of this build, so that the sandbox lets services run `test-replica`.
pub(crate) fn search_path(own: impl AsRef<std::ffi::OsStr>) -> std::ffi::OsString {
    let build = find_binary("test-replica").and_then(|replica| replica.parent().map(PathBuf::from));
    std::env::join_paths(std::env::split_paths(&own).chain(build)).expect("no folder has a colon")
}

/// Whether nodes of this run use actor links: they do, unless `FLEET_TEST_ACTOR_LINKS=false`.
pub(crate) fn actor_links_enabled() -> bool {
    std::env::var("FLEET_TEST_ACTOR_LINKS").as_deref() != Ok("false")
}

/// A machine that nodes run on.
#[derive(Clone, Debug)]
pub(crate) struct Machine {
    /// Command and arguments that start `fleetd` there; empty for this machine.
    pub(crate) launcher: Vec<String>,
    /// Its address for other nodes.
    pub(crate) fleet_address: IpAddr,
    /// Its address for clients.
    pub(crate) client_address: IpAddr,
}

impl Machine {
    /// Loopback on this machine.
    pub(crate) const LOOPBACK: Self = Self {
        launcher: Vec::new(),
        fleet_address: IpAddr::V4(Ipv4Addr::LOCALHOST),
        client_address: IpAddr::V4(Ipv4Addr::LOCALHOST),
    };

    /// Arguments for the addresses to listen on and to advertise.
    fn arguments(&self, port: u16, http_port: u16) -> Vec<String> {
        let pairs = if self.fleet_address == self.client_address {
            let at = |port| SocketAddr::new(self.fleet_address, port).to_string();
            vec![("--listen", at(port)), ("--http", at(http_port))]
        } else {
            let all = |port| SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), port).to_string();
            let advertised = SocketAddr::new(self.fleet_address, port).to_string();
            vec![("--listen", all(port)), ("--http", all(http_port)), ("--advertise", advertised)]
        };
        pairs.into_iter().flat_map(|(flag, value)| [flag.to_owned(), value]).collect()
    }
}

/// One node: its settings, and its process while it runs.
pub(crate) struct TestNode {
    /// Its name.
    pub(crate) name: String,
    /// Its data directory.
    pub(crate) data_dir: PathBuf,
    /// Port of gRPC and gossip.
    pub(crate) port: u16,
    /// Port of HTTP.
    pub(crate) http_port: u16,
    /// The machine it runs on.
    pub(crate) machine: Machine,
    /// The `fleetd` that it runs.
    pub(crate) program: PathBuf,
    /// The join token it presents; none in a development fleet.
    pub(crate) token: Option<String>,
    /// Arguments in addition to the common ones.
    pub(crate) extra_arguments: Vec<String>,
    child: Option<Child>,
    starts: u32,
}

impl TestNode {
    /// A node that has not been started.
    pub(crate) fn new(name: String, data_dir: PathBuf, port: u16, http_port: u16) -> Self {
        let machine = Machine::LOOPBACK;
        Self {
            name,
            data_dir,
            port,
            http_port,
            machine,
            program: binary("fleetd"),
            token: None,
            extra_arguments: Vec::new(),
            child: None,
            starts: 0,
        }
    }

    /// `host:port` for clients.
    pub(crate) fn endpoint(&self) -> String {
        SocketAddr::new(self.machine.client_address, self.port).to_string()
    }

    /// `host:port` for other nodes.
    pub(crate) fn seed(&self) -> String {
        SocketAddr::new(self.machine.fleet_address, self.port).to_string()
    }

    /// Its HTTP address for clients.
    pub(crate) fn http_address(&self) -> SocketAddr {
        SocketAddr::new(self.machine.client_address, self.http_port)
    }

    /// Starts `fleetd VERB arguments…` with the common arguments.
    pub(crate) fn start(&mut self, verb: &str, arguments: &[String]) {
        assert!(self.child.is_none(), "{} is already running", self.name);
        self.starts += 1;
        let log = std::fs::File::create(self.log_file()).expect("the log can be written");
        let mut command = match self.machine.launcher.split_first() {
            None => Command::new(&self.program),
            Some((program, rest)) => {
                let mut command = Command::new(program);
                command.args(rest).arg(&self.program);
                command
            }
        };
        command.arg(verb).args(arguments).args(["--name", &self.name]);
        command.args(self.machine.arguments(self.port, self.http_port)).arg("--data-dir").arg(&self.data_dir);
        if let Some(token) = self.token.as_ref().filter(|_| verb == "join") {
            command.args(["--token", token]);
        }
        if !self.extra_arguments.iter().any(|argument| argument == "--config") {
            command.args(self.config());
        }
        // A development fleet gives its jobs the folder in which it was started, and the tests keep their files there.
        command
            .args(&self.extra_arguments)
            .current_dir(std::env::temp_dir())
            .env_clear()
            .env("PATH", search_path(std::env::var_os("PATH").unwrap_or_default()))
            .env("FLEET_LOG_LEVEL", std::env::var("FLEET_LOG_LEVEL").unwrap_or_else(|_| "info".to_owned()))
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(log);
        self.child = Some(command.spawn().expect("fleetd can be started"));
    }

    /// Arguments for a configuration file, if this run needs one.
    fn config(&self) -> Vec<String> {
        if actor_links_enabled() {
            return Vec::new();
        }
        let file = self.data_dir.with_extension("yaml");
        std::fs::write(&file, "actors: {links: false}\n").expect("the configuration can be written");
        vec!["--config".to_owned(), file.display().to_string()]
    }

    /// Whether the process was started and not ended by the test. It may be frozen or may have failed.
    pub(crate) fn is_up(&self) -> bool {
        self.child.is_some()
    }

    /// Whether the process is running.
    pub(crate) fn is_running(&mut self) -> bool {
        self.child.as_mut().is_some_and(|child| child.try_wait().is_ok_and(|status| status.is_none()))
    }

    /// The process's id.
    pub(crate) fn pid(&self) -> u32 {
        self.child.as_ref().expect("the node runs").id()
    }

    fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(i32::try_from(self.pid()).expect("a pid fits")).expect("a pid is not zero");
        kill_process(pid, signal).expect("the process is ours");
    }

    /// Sends SIGKILL and waits until the process has ended.
    pub(crate) fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            child.kill().expect("the process is ours");
            child.wait().expect("a killed process ends");
        }
    }

    /// Sends SIGSTOP.
    pub(crate) fn freeze(&self) {
        self.signal(Signal::STOP);
    }

    /// Sends SIGCONT.
    pub(crate) fn thaw(&self) {
        self.signal(Signal::CONT);
    }

    /// Sends SIGTERM.
    pub(crate) fn ask_to_stop(&self) {
        self.signal(Signal::TERM);
    }

    /// Sends SIGTERM and waits for the exit code.
    pub(crate) async fn terminate(&mut self, bound: Duration) -> Option<i32> {
        self.ask_to_stop();
        self.exit_code(bound).await
    }

    /// Waits until the process has ended and returns its exit code.
    pub(crate) async fn exit_code(&mut self, bound: Duration) -> Option<i32> {
        // The child stays owned until it has ended, so that a process that hangs is ended with its fleet.
        let child = self.child.as_mut().expect("the node runs");
        let status = until("the node to end", bound, || {
            let status = child.try_wait();
            async move { status.expect("the process is ours").ok_or_else(|| "still running".to_owned()) }
        });
        let code = status.await.code();
        self.child = None;
        code
    }

    /// Ends the process, whatever its state.
    pub(crate) fn end(&mut self) {
        if let Some(mut child) = self.child.take() {
            // A frozen process must be killed before it can be waited for. Killing an ended one is no error.
            let _ = child.kill();
            let _ = child.wait();
        }
        // The host of its services outlives it, and would keep the ports and files of the test.
        if let Some(host) = host_of(&self.data_dir).and_then(|host| Pid::from_raw(host.parse().ok()?)) {
            let _ = kill_process(host, Signal::CONT).and_then(|()| kill_process(host, Signal::TERM));
            let began = std::time::Instant::now();
            while host_of(&self.data_dir).is_some() && began.elapsed() < Duration::from_secs(30) {
                std::thread::sleep(Duration::from_millis(10));
            }
        }
    }

    fn log_file(&self) -> PathBuf {
        self.data_dir.with_extension(format!("{}.log", self.starts))
    }

    /// The logs of all its starts, in order.
    pub(crate) fn all_logs(&self) -> String {
        let file = |start| self.data_dir.with_extension(format!("{start}.log"));
        (1..=self.starts).map(|start| std::fs::read_to_string(file(start)).unwrap_or_default()).collect()
    }

    /// The log of its latest start.
    pub(crate) fn log(&self) -> String {
        std::fs::read_to_string(self.log_file()).unwrap_or_default()
    }

    /// Waits until that log has `words`.
    pub(crate) async fn until_logged(&self, words: &str, bound: Duration) {
        until(&format!("{} to log `{words}`", self.name), bound, || async {
            self.log().contains(words).then_some(()).ok_or_else(|| self.log_tail())
        })
        .await;
    }

    /// The last lines of that log.
    pub(crate) fn log_tail(&self) -> String {
        let text = self.log();
        let lines: Vec<&str> = text.lines().collect();
        lines[lines.len().saturating_sub(20)..].join("\n")
    }
}
