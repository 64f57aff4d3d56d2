//! Nodes on machines of their own, in a network without a route out. The test itself is a machine outside the fleet.

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::process::Command;

use crate::chaos::network::Network;
use crate::harness::cluster::{Cluster, voter_count};
use crate::harness::engine::Engine;
use crate::harness::tool::Operator;

/// Fields are dropped in this order.
pub(super) struct Lan {
    pub(super) cluster: Cluster,
    pub(super) engines: Vec<Engine>,
    pub(super) network: Network,
}

impl Lan {
    /// A network for this number of `machines`, without nodes.
    pub(super) fn new(name: &str, machines: usize) -> Self {
        let mut cluster = Cluster::new_secured(&format!("services-{name}"), 2);
        cluster.ports = Some((7000, 8000));
        Self { cluster, engines: Vec::new(), network: Network::new(machines) }
    }

    /// Starts `program` on the first `count` machines, with the further `settings` and with their engines, if they have one.
    pub(super) async fn start(&mut self, count: usize, program: PathBuf, settings: &str) -> Operator {
        let config = self.cluster.write_config(settings);
        for index in 0..count {
            let token = if index == 0 { None } else { Some(self.cluster.token(1).await) };
            self.cluster.prepare_node(token);
            let node = &mut self.cluster.nodes[index];
            node.program.clone_from(&program);
            node.machine = self.network.machine(index);
            if let Some(engine) = self.engines.get(index) {
                node.machine.launcher.extend(engine.launcher());
            }
            node.extra_arguments = vec!["--config".to_owned(), config.clone()];
            self.cluster.start_node(index);
            self.cluster.wait_until_serving(index).await;
        }
        self.cluster.wait_for_voters(voter_count(count)).await;

        let endpoints: Vec<String> = self.cluster.nodes.iter().map(|node| node.endpoint()).collect();
        let admin = Operator::at(endpoints.join(",")).with_credential(self.cluster.credential_file());
        admin.until_services().await;
        admin
    }

    pub(super) fn address(&self, machine: usize) -> IpAddr {
        self.network.machine(machine).client_address
    }

    /// The `port` of each node.
    pub(super) fn addresses(&self, port: u16) -> Vec<SocketAddr> {
        (0..self.cluster.nodes.len()).map(|node| SocketAddr::new(self.address(node), port)).collect()
    }

    /// A command that runs `program` on `machine`.
    pub(super) fn command(&self, machine: usize, program: &str) -> Command {
        let launcher = self.network.machine(machine).launcher;
        let mut command = Command::new(&launcher[0]);
        command.args(&launcher[1..]).arg(program);
        command
    }
}
