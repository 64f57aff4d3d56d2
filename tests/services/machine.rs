//! One node that runs containers, with an engine of its own.

use std::path::PathBuf;

use crate::harness::cluster::Cluster;
use crate::harness::engine::{Engine, IMAGE};
use crate::harness::tool::{Operator, admin};

pub(super) struct Machine {
    pub(super) cluster: Cluster,
    pub(super) admin: Operator,
    pub(super) engine: Engine,
}

impl Machine {
    pub(super) async fn start(name: &str, program: PathBuf) -> Self {
        let machine = Self::start_node(name, program).await;
        machine.admin.until_services().await;
        machine
    }

    /// The same without a call of `fleetctl`, which refuses a `program` below the floor.
    pub(super) async fn start_node(name: &str, program: PathBuf) -> Self {
        let engine = Engine::new();

        let mut cluster = Cluster::new_secured(name, 2);
        let config = cluster.write_config("robot: {allow: {container: true}}");
        cluster.prepare_node(None);
        let node = &mut cluster.nodes[0];
        node.program = program;
        node.machine.launcher = engine.launcher();
        node.extra_arguments = vec!["--config".to_owned(), config];
        cluster.start_node(0);
        cluster.wait_until_serving(0).await;
        let admin = admin(&cluster, 0);
        Self { cluster, admin, engine }
    }

    /// Builds the image `name`: BusyBox with one more `instruction`.
    pub(super) fn build(&self, name: &str, instruction: &str) {
        let folder = self.engine.path("volume");
        std::fs::write(folder.join("Containerfile"), format!("FROM {IMAGE}\n{instruction}\n")).expect("it is writable");
        self.engine.podman(&["build", "--pull=never", "--format=docker", "--tag", name, &folder.display().to_string()]);
    }
}
