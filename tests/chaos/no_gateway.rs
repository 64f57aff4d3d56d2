//! Two machines on one cable, without a default route. Their nodes get no address in their settings.

use std::fs::{File, read_to_string};
use std::process::{Child, Command, Stdio};

use serde_json::Value;
use tempfile::TempDir;

use crate::chaos::leftovers;
use crate::chaos::tools::{run, run_with, try_run};
use crate::harness::cluster::START_BOUND;
use crate::harness::node::binary;
use crate::harness::wait::until;

/// Interfaces that come before the cable in the system's order, and lead to no other machine.
const USELESS_INTERFACES: &str = "link set lo up\n\
    link add docker0 type veth peer name container\naddr add 172.17.0.1/16 dev docker0\n\
    link set docker0 up\nlink set container up\n\
    link add unplugged type veth peer name nothing\naddr add 10.77.0.1/24 dev unplugged\nlink set unplugged up\n";

/// A network namespace with at most one node.
struct Machine {
    namespace: String,
    folder: TempDir,
    node: Option<Child>,
}

impl Machine {
    fn new() -> Self {
        let folder = tempfile::tempdir().expect("the temporary directory is writable");
        let machine = Self { namespace: leftovers::fresh_name(), folder, node: None };
        run("ip", &["netns", "add", &machine.namespace]);
        machine.configure(USELESS_INTERFACES);
        machine
    }

    fn configure(&self, commands: &str) {
        run_with("ip", &["-n", &self.namespace, "-batch", "-"], commands);
    }

    /// Connects this machine, as 10.78.0.1, to `other`, as 10.78.0.2.
    fn connect(&self, other: &Self) {
        self.configure(&format!("link add cable type veth peer name cable netns {}\n", other.namespace));
        self.configure("addr add 10.78.0.1/24 dev cable\nlink set cable up\n");
        other.configure("addr add 10.78.0.2/24 dev cable\nlink set cable up\n");
    }

    fn path(&self, name: &str) -> String {
        self.folder.path().join(name).display().to_string()
    }

    fn entrance(&self) -> String {
        format!("--net=/run/netns/{}", self.namespace)
    }

    fn start(&mut self, arguments: &[&str]) {
        let output = |name| File::create(self.path(name)).expect("the directory is writable");
        let mut command = Command::new("nsenter");
        command.arg(self.entrance()).arg(binary("fleetd")).args(arguments);
        command.args(["--name", &self.namespace, "--data-dir", &self.path("data")]);
        command.env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
        command.stdin(Stdio::null()).stdout(output("output")).stderr(output("log"));
        self.node = Some(command.spawn().expect("fleetd can be started"));
    }

    /// Waits until `file`, which is `output` or `log`, has a whole line with `text`. Returns that line.
    async fn until_line(&self, file: &str, text: &str) -> String {
        until(&format!("`{text}` in the {file}"), START_BOUND, || async {
            let content = read_to_string(self.path(file)).map_err(|error| error.to_string())?;
            let line = content.split_inclusive('\n').find(|line| line.contains(text) && line.ends_with('\n'));
            line.map(|line| line.trim().to_owned()).ok_or_else(|| content.clone())
        })
        .await
    }

    /// The JSON that `fleetctl` prints on this machine, which must be the founder.
    fn ask(&self, arguments: &[&str]) -> Result<Value, String> {
        let program = binary("fleetctl").display().to_string();
        let common = [self.entrance(), program, "--credential".to_owned(), self.path("data/admin.json")];
        let all: Vec<&str> =
            common.iter().map(String::as_str).chain(arguments.iter().copied()).chain(["-o", "json"]).collect();
        serde_json::from_str(&try_run("nsenter", &all)?).map_err(|error| error.to_string())
    }

    /// Waits until the founder lists live nodes at exactly these `addresses`.
    async fn until_alive(&self, addresses: &[&str]) {
        until(&format!("live nodes at {addresses:?}"), START_BOUND, || async {
            let list = self.ask(&["node", "list"])?;
            let alive = list["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] == "alive");
            let mut found: Vec<&str> = alive.filter_map(|node| node["address"].as_str()).collect();
            found.sort_unstable();
            if found == addresses { Ok(()) } else { Err(list.to_string()) }
        })
        .await;
    }

    /// The warning of `doctor` about the node's own address, if there is one.
    async fn address_warning(&self) -> Option<Value> {
        let report = until("doctor to find no failure", START_BOUND, || async { self.ask(&["doctor"]) }).await;
        report["checks"].as_array().expect("it has checks").iter().find(|check| check["name"] == "own address").cloned()
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        if let Some(mut node) = self.node.take() {
            // It may have ended by itself; the test has failed then.
            let _ = node.kill();
            let _ = node.wait();
        }
        if std::thread::panicking() {
            eprintln!("{}", read_to_string(self.path("log")).unwrap_or_default());
        }
        leftovers::remove_namespace(&self.namespace);
    }
}

/// The printed join command works on the second machine.
pub(crate) async fn check_that_two_nodes_find_their_addresses() {
    let mut first = Machine::new();
    let mut second = Machine::new();
    first.connect(&second);
    until("the cable to have a link", START_BOUND, || async {
        let link = run("ip", &["-n", &first.namespace, "link", "show", "cable"]);
        if link.contains("state UP") { Ok(()) } else { Err(link) }
    })
    .await;

    first.start(&["start"]);
    let command = first.until_line("output", "fleetd join").await;
    assert!(command.starts_with("fleetd join --seed 10.78.0.1:7000 --token "), "{command}");
    second.start(&command.split(' ').skip(1).collect::<Vec<_>>());

    first.until_alive(&["10.78.0.1:7000", "10.78.0.2:7000"]).await;
    assert_eq!(first.address_warning().await, None);
}

/// A founder without a network warns everywhere, and takes an address when the cable is plugged in.
pub(crate) async fn check_that_loopback_warns_until_the_network_is_up() {
    let mut first = Machine::new();
    let mut second = Machine::new();

    first.start(&["start"]);
    let command = first.until_line("output", "fleetd join --seed 127.0.0.1:7000").await;
    first.until_line("output", "that command works only on this machine").await;
    first.until_line("output", "--advertise").await;
    let logged = first.until_line("log", "announces a loopback address").await;
    assert!(logged.contains("WARN") && logged.contains("--advertise"), "{logged}");
    let warning = first.address_warning().await.expect("doctor warns");
    assert!(warning["result"] == "warn" && warning["nextStep"].to_string().contains("--advertise"), "{warning}");

    first.connect(&second);
    first.until_alive(&["10.78.0.1:7000"]).await;
    second.start(&command.replace("127.0.0.1", "10.78.0.1").split(' ').skip(1).collect::<Vec<_>>());
    first.until_alive(&["10.78.0.1:7000", "10.78.0.2:7000"]).await;
    assert_eq!(first.address_warning().await, None);
}
