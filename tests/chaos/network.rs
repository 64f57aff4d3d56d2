//! One network namespace for each node, with two interfaces.
//!
//! `fleet0` connects the nodes; all faults happen there. `world0` connects a node to the test, which runs the clients
//! and the recorder. It always works. So a disconnected node can still reach the recorder, and each request arrives at
//! the time when it was sent.
//!
//! A further namespace, the switch, has all bridges and rules; removing the namespaces removes everything. If some
//! nodes are far away, the network between nodes consists of two bridges with a line between them (`line.rs`).

use std::fs::File;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

use crate::chaos::leftovers;
use crate::chaos::line::{Line, Shape};
use crate::chaos::tools::{run, run_with, try_run};
use crate::harness::node::Machine;

/// A rule of the switch that drops packets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DropRule {
    /// Nodes that send the packets.
    pub(crate) from: Vec<usize>,
    /// Nodes that should receive them.
    pub(crate) to: Vec<usize>,
    /// Share of these packets that is dropped at random, percent.
    pub(crate) percent: u32,
    /// The kind of packets.
    pub(crate) packets: Packets,
}

/// Kinds of packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Packets {
    /// All packets.
    All,
    /// UDP.
    Udp,
    /// The first packet of a TCP connection. A node that cannot send it cannot dial, but can accept connections.
    Dials,
}

impl Packets {
    /// The `nft` expression that matches only these packets.
    fn expression(self) -> &'static str {
        match self {
            Self::All => "",
            Self::Udp => "meta l4proto udp ",
            Self::Dials => "tcp flags & (syn | ack) == syn ",
        }
    }
}

/// The bridge between nodes, and the one at the far end of a line.
const NEAR: &str = "fleet";
const FAR: &str = "far";
/// A file in the temporary directory that is locked while a process chooses its addresses.
const TAKING: &str = "fleet-chaos.lock";

/// A network of nodes, numbered from 0.
pub(crate) struct Network {
    name: String,
    /// Third byte of all addresses, different for each network on the machine. 198.18/15 is reserved for such tests.
    subnet: u8,
    nodes: usize,
    /// Nodes at the far end of the line, if there is a line.
    far: Vec<usize>,
    line: Option<Line>,
}

impl Network {
    /// A network for `nodes` nodes, at most 200.
    pub(crate) fn new(nodes: usize) -> Self {
        Self::make(nodes, Vec::new())
    }

    /// Like [`Self::new`], with a line of `shape` between the nodes `far` and the others.
    pub(crate) fn with_line(nodes: usize, far: Vec<usize>, shape: Shape) -> Self {
        let mut network = Self::make(nodes, far);
        network.line = Some(Line::start(&network.switch(), NEAR, FAR, shape));
        network
    }

    fn make(nodes: usize, far: Vec<usize>) -> Self {
        assert!(nodes <= 200, "a network has addresses for 200 nodes");
        // Another process that looks for a free network waits until the addresses of this one are visible.
        let taking = File::create(std::env::temp_dir().join(TAKING)).expect("the temporary directory is writable");
        taking.lock().expect("a file of ours can be locked");
        let network = Self { name: leftovers::fresh_name(), subnet: free_subnet(), nodes, far, line: None };
        network.make_switch();
        drop(taking);
        (0..nodes).for_each(|node| network.make_node(node));
        network.set_drop_rules(&[]);
        network
    }

    /// The line.
    ///
    /// # Panics
    /// If there is no line.
    pub(crate) fn line(&mut self) -> &mut Line {
        self.line.as_mut().expect("this network has a line")
    }

    /// The bridge of `node`.
    fn bridge_of(&self, node: usize) -> &'static str {
        if self.far.contains(&node) { FAR } else { NEAR }
    }

    fn switch(&self) -> String {
        format!("{}-switch", self.name)
    }

    fn namespace(&self, node: usize) -> String {
        format!("{}-node{node}", self.name)
    }

    /// The interface that connects this machine to the nodes; its name has at most 15 bytes.
    fn own_interface(&self) -> String {
        format!("fc{}w{}", std::process::id(), self.subnet)
    }

    /// The address of the test, as nodes see it.
    pub(crate) fn own_address(&self) -> IpAddr {
        Ipv4Addr::new(198, 18, self.subnet, 1).into()
    }

    /// The machine of `node`.
    pub(crate) fn machine(&self, node: usize) -> Machine {
        Machine {
            launcher: vec!["nsenter".to_owned(), format!("--net=/run/netns/{}", self.namespace(node))],
            fleet_address: fleet_address(self.subnet, node).into(),
            client_address: Ipv4Addr::new(198, 18, self.subnet, host(node)).into(),
        }
    }

    fn make_switch(&self) {
        let (switch, own) = (self.switch(), self.own_interface());
        run("ip", &["netns", "add", &switch]);
        let bridges = [NEAR, FAR, "world"].map(|name| format!("link add {name} type bridge\nlink set {name} up\n"));
        run_with("ip", &["-n", &switch, "-batch", "-"], &bridges.concat());
        let uplink = format!(
            "link add {own} type veth peer name test netns {switch}\n\
             addr add {}/24 dev {own}\nlink set {own} up\n",
            self.own_address()
        );
        run_with("ip", &["-batch", "-"], &uplink);
        run_with("ip", &["-n", &switch, "-batch", "-"], "link set test master world\nlink set test up\n");
    }

    fn make_node(&self, node: usize) {
        let (switch, namespace, machine) = (self.switch(), self.namespace(node), self.machine(node));
        let bridge = self.bridge_of(node);
        run("ip", &["netns", "add", &namespace]);
        let cables = format!(
            "link add f{node} type veth peer name fleet0 netns {namespace}\n\
             link add w{node} type veth peer name world0 netns {namespace}\n\
             link set f{node} master {bridge}\nlink set w{node} master world\n\
             link set f{node} up\nlink set w{node} up\n"
        );
        run_with("ip", &["-n", &switch, "-batch", "-"], &cables);
        let addresses = format!(
            "link set lo up\n\
             addr add {}/24 dev fleet0\naddr add {}/24 dev world0\n\
             link set fleet0 up\nlink set world0 up\n",
            machine.fleet_address, machine.client_address
        );
        run_with("ip", &["-n", &namespace, "-batch", "-"], &addresses);
        // Nodes report each other's fleet addresses to clients. This route leads clients to them around all faults.
        let (fleet, world) = (machine.fleet_address.to_string(), machine.client_address.to_string());
        run("ip", &["route", "add", &fleet, "via", &world, "dev", &self.own_interface()]);
    }

    /// Whether `from` can open a TCP connection to the port of `to` for nodes.
    pub(crate) fn can_dial(&self, from: usize, to: usize, port: u16) -> bool {
        let target = fleet_address(self.subnet, to);
        let dial = format!("import socket; socket.create_connection(('{target}', {port}), timeout=2)");
        let namespace = format!("--net=/run/netns/{}", self.namespace(from));
        try_run("nsenter", &[&namespace, "python3", "-c", &dial]).is_ok()
    }

    /// The shortest round trip of `tries` packets from `from` to `to`; the port is closed.
    pub(crate) fn round_trip(&self, from: usize, to: usize, tries: usize) -> Duration {
        let target = fleet_address(self.subnet, to);
        let dial = format!(
            "import socket, time\n\
             def once():\n began = time.monotonic(); socket.socket().connect_ex(('{target}', 9))\n \
             return time.monotonic() - began\n\
             print(min(once() for _ in range({tries})))"
        );
        let namespace = format!("--net=/run/netns/{}", self.namespace(from));
        let seconds = run("nsenter", &[&namespace, "python3", "-c", &dial]);
        Duration::from_secs_f64(seconds.trim().parse().expect("it is a number"))
    }

    /// Replaces all drop rules.
    pub(crate) fn set_drop_rules(&self, rules: &[DropRule]) {
        let path = format!("--net=/run/netns/{}", self.switch());
        run_with("nsenter", &[&path, "nft", "-f", "-"], &rule_set(self.subnet, rules));
    }

    /// Limits what `node` sends and receives to `kbit` kbit/s each; `None` removes the limit.
    pub(crate) fn limit(&self, node: usize, kbit: Option<u32>) {
        let (switch, namespace, port) = (self.switch(), self.namespace(node), format!("f{node}"));
        for (namespace, interface) in [(namespace.as_str(), "fleet0"), (switch.as_str(), port.as_str())] {
            let place = ["-n", namespace, "qdisc"];
            match kbit {
                Some(kbit) => {
                    let rate = format!("{kbit}kbit");
                    let shape = ["root", "tbf", "rate", &rate, "burst", "16kb", "latency", "400ms"];
                    run("tc", &[&place[..], &["replace", "dev", interface], &shape].concat());
                }
                None => drop(run("tc", &[&place[..], &["delete", "dev", interface, "root"]].concat())),
            }
        }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        (0..self.nodes).map(|node| self.namespace(node)).for_each(|name| leftovers::remove_namespace(&name));
        leftovers::remove_namespace(&self.switch());
    }
}

/// The last byte of a node's addresses.
fn host(node: usize) -> u8 {
    u8::try_from(node + 10).expect("a network has at most 200 nodes")
}

fn fleet_address(subnet: u8, node: usize) -> Ipv4Addr {
    Ipv4Addr::new(198, 19, subnet, host(node))
}

/// An unused third byte in 198.18.0.0/16 on this machine.
fn free_subnet() -> u8 {
    let taken = run("ip", &["-o", "-4", "addr"]);
    let first = std::process::id();
    (0..255)
        .filter_map(|step| u8::try_from((first + step) % 255).ok())
        // Containers reach services at addresses in 198.19.0.0/20.
        .filter(|third| *third >= 16)
        .find(|third| !taken.contains(&format!(" 198.18.{third}.")))
        .expect("a subnet is free")
}

/// The complete table for `nft -f`; it replaces the previous one atomically.
fn rule_set(subnet: u8, rules: &[DropRule]) -> String {
    let list = |nodes: &[usize]| {
        nodes.iter().map(|node| fleet_address(subnet, *node).to_string()).collect::<Vec<_>>().join(", ")
    };
    let mut text = "table bridge chaos\ndelete table bridge chaos\ntable bridge chaos {\n chain forward {\n  \
                    type filter hook forward priority 0; policy accept;\n"
        .to_owned();
    // The rules have already been applied where these packets entered the line.
    text.push_str("  iifname \"line-*\" accept\n");
    for DropRule { from, to, percent, packets } in
        rules.iter().filter(|rule| !rule.from.is_empty() && !rule.to.is_empty())
    {
        let chance = if *percent >= 100 { String::new() } else { format!("numgen random mod 100 < {percent} ") };
        let (from, to) = (list(from), list(to));
        text.push_str(&format!("  ip saddr {{ {from} }} ip daddr {{ {to} }} {}{chance}drop\n", packets.expression()));
    }
    text.push_str(" }\n}\n");
    text
}

/// Checks the simulation itself: without delay or separation, all runs would be worthless.
pub(crate) fn check_that_a_line_delays_and_networks_are_separate() {
    let shape = Shape { delay_ms: 40, kbit: None };
    let two = move || Network::with_line(3, vec![2], shape);
    let making = std::thread::spawn(two);
    let (mut one, other) = (two(), making.join().expect("two networks can be created at once"));
    assert_ne!((&one.name, one.subnet), (&other.name, other.subnet), "names");
    assert_ne!(one.own_address(), other.own_address(), "addresses");
    for network in [&one, &other] {
        let (near, far) = (network.round_trip(0, 1, 10), network.round_trip(0, 2, 10));
        assert!(near < Duration::from_millis(40), "on one side a round trip takes {near:?}");
        assert!(far >= Duration::from_millis(80), "over the line a round trip takes {far:?}");
    }
    // Repeated, so that a command that arrives in parts is also read as a whole.
    (0..20).for_each(|_| one.line().delay(Some(400)));
    one.line().delay(Some(0));
    let short = one.round_trip(0, 2, 10);
    assert!(short < Duration::from_millis(80), "over a line without delay a round trip takes {short:?}");
    one.set_drop_rules(&[DropRule { from: vec![0], to: vec![2], percent: 100, packets: Packets::All }]);
    assert!(other.round_trip(0, 2, 1) >= Duration::from_millis(80), "the other network is unchanged");
    assert_eq!(one.line().taken_bytes().map(|bytes| bytes > 0), [true, true]);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drop_rule_has_both_ends_and_its_share() {
        let rules = [
            DropRule { from: vec![0], to: vec![1, 2], percent: 100, packets: Packets::All },
            DropRule { from: vec![2], to: vec![0], percent: 7, packets: Packets::Udp },
            DropRule { from: vec![2], to: Vec::new(), percent: 100, packets: Packets::All },
            DropRule { from: vec![1], to: vec![0], percent: 100, packets: Packets::Dials },
        ];
        let text = rule_set(7, &rules);
        assert!(text.contains("ip saddr { 198.19.7.10 } ip daddr { 198.19.7.11, 198.19.7.12 } drop\n"), "{text}");
        assert!(text.contains(
            "ip saddr { 198.19.7.12 } ip daddr { 198.19.7.10 } meta l4proto udp numgen random mod 100 < 7 drop\n"
        ));
        assert!(text.contains("198.19.7.10 } tcp flags & (syn | ack) == syn drop\n"), "{text}");
        assert!(text.find("line-*") < text.find("saddr"), "each packet passes the rules once: {text}");
        assert_eq!(text.matches("saddr").count(), 3, "a rule without receivers is left out: {text}");
    }
}
