//! Clients that are generated from the OpenAPI document run a job.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::harness::cluster::Cluster;
use crate::harness::tool::{Operator, Output};
use crate::operator::needs::folder_with;

/// The output of a command that must succeed.
fn run(command: &mut Command) -> Output {
    let output = Output::from(command.output().expect("it can be started"));
    assert_eq!(output.code, Some(0), "{command:?}: {output:?}");
    output
}

/// A fleet with its address and the address of the OpenAPI document.
async fn fleet(name: &str) -> (Cluster, String, String) {
    let cluster = Cluster::start(name, 1, 4).await;
    Operator::at(cluster.nodes[0].endpoint()).until_accepted(&["queue", "create", "orders"]).await;
    let url = format!("http://127.0.0.1:{}", cluster.nodes[0].http_port);
    let document = format!("{url}/api/v1/openapi.json");
    (cluster, url, document)
}

fn hello() -> String {
    fs::read_to_string("docs/examples/hello.yaml").expect("the example exists")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: generates a client; needs the Python package openapi-python-client"]
async fn generated_python_client_runs_a_job() {
    let generator = folder_with("the Python package `openapi-python-client`", "FLEET_PYTHON_CLIENT_DIR");
    let (cluster, url, document) = fleet("op-python").await;
    let package = cluster.root().join("fleet_client");
    let mut generate = Command::new("python3");
    generate.args(["-m", "openapi_python_client", "generate", "--meta", "none", "--url", &document]);
    run(generate.arg("--output-path").arg(&package).env("PYTHONPATH", &generator));
    let path = std::env::join_paths([cluster.root(), &generator]).expect("both are paths");
    let mut client = Command::new("python3");
    let ended = run(client.args(["tests/operator/client.py", &url, &hello()]).env("PYTHONPATH", path)).json(0);
    assert_eq!(
        (&ended["state"], &ended["output"]["greeting"]),
        (&"completed".into(), &"Hello, Ada!".into()),
        "{ended}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node and the npm package openapi-typescript"]
async fn generated_typescript_client_runs_a_job() {
    let names = "the npm packages `openapi-typescript`, `openapi-fetch` and `typescript`";
    let folder = folder_with(names, "FLEET_TYPESCRIPT_DIR");
    let (cluster, url, document) = fleet("op-typescript").await;
    let (modules, root) = (folder.join("node_modules"), cluster.root());
    std::os::unix::fs::symlink(&modules, root.join("node_modules")).expect("a link");
    fs::copy("tests/operator/client.mts", root.join("client.mts")).expect("copied");
    let tool = |name: &str| modules.join(".bin").join(Path::new(name));
    run(Command::new(tool("openapi-typescript")).args([&document, "-o", "api.d.ts"]).current_dir(root));
    let options = ["--strict", "--skipLibCheck", "--module", "nodenext", "--target", "es2022", "client.mts"];
    run(Command::new(tool("tsc")).args(options).current_dir(root));
    let ended = run(Command::new("node").args(["client.mjs", &url, &hello()]).current_dir(root)).json(0);
    assert_eq!(
        (&ended["state"], &ended["output"]["greeting"]),
        (&"completed".into(), &"Hello, Ada!".into()),
        "{ended}"
    );
}
