//! Long-running services on real nodes. Those under faults of the network are in `chaos`.

mod audit;
mod backups;
mod callers;
mod files;
mod https;
mod images;
mod lan;
mod limits;
mod machine;
mod placement;
mod private;
mod rollouts;
mod scaling;
mod survival;
mod volumes;

use std::net::{Ipv4Addr, SocketAddr};

use crate::harness::cluster::{Cluster, free_port, voter_count};
use crate::harness::node::{Machine, actor_links_enabled};
use crate::harness::tool::{Operator, admin, until_api};

/// A secured fleet whose nodes allow processes. Each has its own loopback address, so each has its own published ports.
struct Site {
    cluster: Cluster,
    admin: Operator,
    /// A free port for a service.
    port: u16,
}

impl Site {
    async fn start(name: &str, nodes: u8) -> Self {
        Self::with(name, nodes, "").await
    }

    /// `robot` has further keys of that section, each with a comma after it.
    async fn with(name: &str, nodes: u8, robot: &str) -> Self {
        let mut cluster = Cluster::new_secured(&format!("services-{name}"), 2);
        let allow = format!("allow: {{shell: true, secrets: ['*']}}, folders: {}", cluster.named_folders());
        let config =
            cluster.write_config(&format!("robot: {{{robot} {allow}}}\nactors: {{links: {}}}", actor_links_enabled()));
        for number in 1..=nodes {
            let address = Ipv4Addr::new(127, 0, 0, number).into();
            let token = if number == 1 { None } else { Some(cluster.token(1).await) };
            let machine = Machine { launcher: Vec::new(), fleet_address: address, client_address: address };
            cluster.add_node_at(machine, token, &["--config", &config, "--tag", &format!("rack={number}")]).await;
        }
        cluster.wait_for_voters(voter_count(nodes.into())).await;
        let endpoints: Vec<String> = cluster.nodes.iter().map(|node| node.endpoint()).collect();
        admin(&cluster, 0).until_services().await;
        until_api(cluster.nodes[0].http_port).await;
        Self {
            admin: Operator::at(endpoints.join(",")).with_credential(cluster.credential_file()),
            cluster,
            port: free_port(),
        }
    }

    /// Adds a node without a copy of the log, with the tag `desk`, and returns its index.
    async fn add_desk(&mut self) -> usize {
        let address = Ipv4Addr::new(127, 0, 0, self.cluster.nodes.len() as u8 + 1).into();
        let machine = Machine { launcher: Vec::new(), fleet_address: address, client_address: address };
        let token = self.cluster.token(1).await;
        let config = self.cluster.write_config("robot: {allow: {shell: true}}");
        self.cluster
            .add_node_at(machine, Some(token), &["--config", &config, "--tag", "no-vote", "--tag", "desk"])
            .await
    }

    /// The published port at `node`.
    fn at(&self, node: usize) -> SocketAddr {
        SocketAddr::new(self.cluster.nodes[node].machine.client_address, self.port)
    }

    fn addresses(&self) -> Vec<SocketAddr> {
        (0..self.cluster.nodes.len()).map(|node| self.at(node)).collect()
    }

    /// The path of a file that replicas can use too.
    fn path(&self, name: &str) -> String {
        self.cluster.shared().join(name).display().to_string()
    }

    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> String {
        std::fs::write(self.path(name), content).expect("the directory is writable");
        self.path(name)
    }
}
