//! A fleet of real `fleetd` processes on loopback, with its own directory. Dropping it ends the processes; data and
//! logs are kept if the test failed.

use std::path::{Path, PathBuf};
use std::time::Duration;

use fleet_core::ErrorKind;
use fleet_protocol::pb::v1;
use fleet_protocol::{ClientOptions, Credential, FleetConnection};

use super::node::{Machine, TestNode};
pub(crate) use super::ports::free_port;
use super::wait::until;

/// Time limit for a node to respond, and a group to get its voters, on a busy machine.
pub(crate) const START_BOUND: Duration = Duration::from_secs(40);

/// A fleet under test.
pub(crate) struct Cluster {
    root: PathBuf,
    /// The nodes, the founder first.
    pub(crate) nodes: Vec<TestNode>,
    /// Slots of each robot.
    pub(crate) slots: u32,
    /// Ports of gRPC and HTTP if every node has its own address; otherwise each node gets two free ports.
    pub(crate) ports: Option<(u16, u16)>,
    /// Whether this is a development fleet: no tokens, no credentials.
    dev: bool,
    /// The operator's credential, once the founder has written it.
    credential: Option<Credential>,
    /// Whether the test has failed without a panic so far. Data and logs are then kept.
    pub(crate) has_failed: bool,
}

impl Cluster {
    /// An empty development fleet for the test `name`.
    pub(crate) fn new(name: &str, slots: u32) -> Self {
        Self::below(&std::env::temp_dir(), name, slots)
    }

    /// Like [`Self::new_secured`], with its directory outside of `/tmp`, as in production.
    pub(crate) fn new_installed(name: &str, slots: u32) -> Self {
        let mut cluster = Self::below(Path::new("/var/tmp"), name, slots);
        cluster.dev = false;
        cluster
    }

    fn below(parent: &Path, name: &str, slots: u32) -> Self {
        let root = parent.join(format!("fleet-test-{name}-{}", uuid::Uuid::now_v7().simple()));
        std::fs::create_dir_all(&root).expect("the temporary directory is writable");
        Self { root, nodes: Vec::new(), slots, ports: None, dev: true, credential: None, has_failed: false }
    }

    /// A development fleet of `count` joined nodes that has all its voters.
    pub(crate) async fn start(name: &str, count: usize, slots: u32) -> Self {
        Self::new(name, slots).with_nodes(count).await
    }

    /// Like [`Self::start`], but tokens and credentials are required.
    pub(crate) async fn start_secured(name: &str, count: usize, slots: u32) -> Self {
        Self::new_secured(name, slots).with_nodes(count).await
    }

    async fn with_nodes(mut self, count: usize) -> Self {
        for _ in 0..count {
            self.add_node(&[]).await;
        }
        self.wait_for_voters(voter_count(count)).await;
        self
    }

    /// An empty fleet for the test `name` that requires tokens and credentials.
    pub(crate) fn new_secured(name: &str, slots: u32) -> Self {
        let mut cluster = Self::new(name, slots);
        cluster.dev = false;
        cluster
    }

    /// Its directory.
    pub(crate) fn root(&self) -> &Path {
        &self.root
    }

    /// A folder for the files that a test shares with jobs and services, if their node has [`Self::named_folders`].
    pub(crate) fn shared(&self) -> PathBuf {
        let folder = self.root.join("shared");
        std::fs::create_dir_all(&folder).expect("the directory is writable");
        folder
    }

    /// The value of `robot.folders` that opens [`Self::shared`] to all namespaces.
    pub(crate) fn named_folders(&self) -> serde_json::Value {
        serde_json::json!({"shared": {"path": self.shared(), "write": true, "namespaces": ["*"]}})
    }

    /// Writes a configuration file, for `--config`.
    pub(crate) fn write_config(&self, text: &str) -> String {
        let file = self.root.join("fleetd.yaml");
        std::fs::write(&file, text).expect("the directory is writable");
        file.display().to_string()
    }

    /// Starts one more node and waits until it is a member of its site.
    pub(crate) async fn add_node(&mut self, extra_arguments: &[&str]) -> usize {
        let token = if self.dev || self.nodes.is_empty() { None } else { Some(self.token(1).await) };
        self.add_node_at(Machine::LOOPBACK, token, extra_arguments).await
    }

    /// Drains all nodes, and adds one that gets no copy of the log.
    pub(crate) async fn add_only_robot_without_copy(&mut self, extra_arguments: &[&str]) -> usize {
        let client = self.client();
        for node in &self.nodes {
            let request = v1::DrainNodeRequest { node: node.name.clone(), drain: true, deadline_ms: None };
            client.drain_node(request).await.expect("the site has a leader");
        }

        let index = self.add_node(&[&["--tag", "no-vote"], extra_arguments].concat()).await;
        let client = self.client_of(&[index]);
        until("a node without a copy", START_BOUND, || async {
            let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
            let is_synced = nodes.iter().any(|node| node.leader) && nodes.iter().any(|node| node.without_copy);
            if is_synced { Ok(()) } else { Err(format!("{nodes:?}")) }
        })
        .await;
        index
    }

    /// Like [`Self::add_node`], on `machine` and with `token`.
    pub(crate) async fn add_node_at(
        &mut self,
        machine: Machine,
        token: Option<String>,
        extra_arguments: &[&str],
    ) -> usize {
        let index = self.prepare_node(token);
        self.nodes[index].machine = machine;
        self.nodes[index].extra_arguments = extra_arguments.iter().map(|argument| (*argument).to_owned()).collect();
        self.start_node(index);
        self.wait_until_serving(index).await;
        let (client, name) = (self.client_of(&[index]), &self.nodes[index].name);
        until(&format!("{name} to be listed"), START_BOUND, || async {
            let nodes = client.list_nodes(v1::ListNodesRequest {}).await.map_err(|error| error.to_string())?.nodes;
            if nodes.iter().any(|node| node.name == *name) { Ok(()) } else { Err(format!("{nodes:?}")) }
        })
        .await;
        index
    }

    /// Adds a node with ports and a directory, but does not start it.
    pub(crate) fn prepare_node(&mut self, token: Option<String>) -> usize {
        let name = format!("node-{}", self.nodes.len() + 1);
        let (port, http_port) = self.ports.unwrap_or_else(|| (free_port(), free_port()));
        let mut node = TestNode::new(name.clone(), self.root.join(name), port, http_port);
        node.token = token;
        self.nodes.push(node);
        self.nodes.len() - 1
    }

    /// A join token for `uses` nodes.
    pub(crate) async fn token(&self, uses: u32) -> String {
        self.token_for("", uses).await
    }

    /// A join token for `uses` nodes of `site`.
    pub(crate) async fn token_for(&self, site: &str, uses: u32) -> String {
        let request = v1::CreateTokenRequest { uses, site: site.to_owned(), ..v1::CreateTokenRequest::default() };
        let client = self.client_of(&[0]);
        until("a token", START_BOUND, || {
            let (client, request) = (client.clone(), request.clone());
            async move {
                match client.create_token(request).await {
                    Ok(made) => Ok(made.token),
                    Err(error) if error.kind == ErrorKind::Unavailable => Err(error.to_string()),
                    Err(error) => panic!("an operator may create tokens: {error:?}"),
                }
            }
        })
        .await
    }

    /// Starts the process of a node: the first node founds or resumes the fleet, the others join or resume through any
    /// other node.
    pub(crate) fn start_node(&mut self, index: usize) {
        self.start_node_with_seeds(index, &(0..self.nodes.len()).filter(|other| *other != index).collect::<Vec<_>>());
    }

    /// Like [`Self::start_node`], but the node joins only through `seeds`.
    pub(crate) fn start_node_with_seeds(&mut self, index: usize, seeds: &[usize]) {
        let founds = index == 0 && (self.nodes.len() == 1 || self.nodes[0].data_dir.exists());
        let mut arguments = vec!["--slots".to_owned(), self.slots.to_string()];
        if self.dev {
            arguments.push("--dev".to_owned());
        }
        for seed in seeds.iter().filter(|_| !founds) {
            arguments.extend(["--seed".to_owned(), self.nodes[*seed].seed()]);
        }
        self.nodes[index].start(if founds { "start" } else { "join" }, &arguments);
    }

    /// Moves the data directory of a stopped node away, as if its disk were replaced, and returns the new location.
    pub(crate) fn wipe(&mut self, index: usize) -> PathBuf {
        let node = &self.nodes[index];
        assert!(!node.is_up(), "{} is still running", node.name);
        let kept = self.root.join(format!("{}-before-{}", node.name, uuid::Uuid::now_v7().simple()));
        std::fs::rename(&node.data_dir, &kept).expect("a directory can be moved");
        kept
    }

    /// Waits until the node at `index` responds over gRPC.
    pub(crate) async fn wait_until_serving(&mut self, index: usize) {
        if !self.dev && self.credential.is_none() {
            self.credential = Some(self.read_credential().await);
        }
        let client = self.client_of(&[index]);
        let node = &mut self.nodes[index];
        let bound = START_BOUND;
        let deadline = std::time::Instant::now() + bound;
        loop {
            let answer = client.get_status(v1::GetStatusRequest {}).await;
            let Err(error) = answer else { return };
            assert!(node.is_running(), "{} ended:\n{}", node.name, node.log_tail());
            let late = std::time::Instant::now() > deadline;
            assert!(!late, "waited {bound:?} for {}; last: {error}\n{}", node.name, node.log_tail());
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
    }

    /// Reads the first credential, which the founder writes once it serves.
    async fn read_credential(&self) -> Credential {
        let founder = &self.nodes[0];
        until("the first credential", START_BOUND, || async {
            Credential::read(&self.credential_file()).map_err(|error| format!("{error}\n{}", founder.log_tail()))
        })
        .await
    }

    /// The file with the first credential.
    pub(crate) fn credential_file(&self) -> PathBuf {
        self.nodes[0].data_dir.join("admin.json")
    }

    /// Waits until a running node reports `count` voters.
    pub(crate) async fn wait_for_voters(&self, count: usize) {
        self.wait_for_voters_at(&(0..self.nodes.len()).collect::<Vec<_>>(), count).await;
    }

    /// Like [`Self::wait_for_voters`], for the site of these nodes.
    pub(crate) async fn wait_for_voters_at(&self, nodes: &[usize], count: usize) {
        let client = self.client_of(nodes);
        until(&format!("{count} voters"), START_BOUND, || {
            let client = client.clone();
            async move {
                let site = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?.site;
                let voters = site.map(|site| site.voters).unwrap_or_default();
                if voters.len() == count { Ok(()) } else { Err(format!("{voters:?}")) }
            }
        })
        .await;
    }

    /// The index of the node `name`.
    pub(crate) fn index_of(&self, name: &str) -> usize {
        self.nodes.iter().position(|node| node.name == name).unwrap_or_else(|| panic!("there is no node `{name}`"))
    }

    /// Indices of the nodes that were started and not ended.
    pub(crate) fn up(&self) -> Vec<usize> {
        (0..self.nodes.len()).filter(|index| self.nodes[*index].is_up()).collect()
    }

    /// The leader's index, once all of `nodes` report the same leader.
    pub(crate) async fn leader(&self, nodes: &[usize]) -> usize {
        let clients: Vec<FleetConnection> = nodes.iter().map(|index| self.client_of(&[*index])).collect();
        let name = until("an agreed leader", START_BOUND, || {
            let clients = clients.clone();
            async move {
                let mut names = Vec::new();
                for client in clients {
                    let status = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?;
                    names.push(status.site.map(|site| site.leader).unwrap_or_default());
                }
                let agreed = !names[0].is_empty() && names.iter().all(|name| *name == names[0]);
                if agreed { Ok(names.swap_remove(0)) } else { Err(format!("{names:?}")) }
            }
        })
        .await;
        self.index_of(&name)
    }

    /// A client with the addresses of all nodes.
    pub(crate) fn client(&self) -> FleetConnection {
        self.client_of(&(0..self.nodes.len()).collect::<Vec<_>>())
    }

    /// A client with the addresses of these nodes only.
    pub(crate) fn client_of(&self, indices: &[usize]) -> FleetConnection {
        self.client_with(indices, Duration::from_secs(20), Duration::from_secs(3))
    }

    /// A client of one node for calls that wait for others themselves, such as a recovery and `doctor`.
    pub(crate) fn patient_client_of(&self, index: usize) -> FleetConnection {
        self.client_with(&[index], Duration::from_secs(20), Duration::from_secs(10))
    }

    /// Like [`Self::client_of`], with time limits for a whole call and for each attempt.
    pub(crate) fn client_with(&self, indices: &[usize], deadline: Duration, try_timeout: Duration) -> FleetConnection {
        FleetConnection::new(ClientOptions {
            checks_floor: false,
            endpoints: indices.iter().map(|index| self.nodes[*index].endpoint()).collect(),
            credential: self.credential.clone(),
            api_key: None,
            deadline,
            try_timeout,
        })
        .expect("the credential is sound, and loopback needs none")
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        self.nodes.iter_mut().for_each(TestNode::end);
        if self.has_failed || std::thread::panicking() {
            eprintln!("data and logs are kept in {}", self.root.display());
        } else {
            let _ = std::fs::remove_dir_all(&self.root);
        }
    }
}

/// Number of voters in a site of `nodes` nodes: 1, 3 or 5.
pub(crate) fn voter_count(nodes: usize) -> usize {
    match nodes {
        0..=2 => 1,
        3 | 4 => 3,
        _ => 5,
    }
}
