//! Placement by tool servers, a server of another maker, and a server on another machine.

use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::json;

use super::{path_text, require_server, workflow};
use crate::harness::cluster::{Cluster, free_port};
use crate::harness::jobs::{JOB_BOUND, output_of, submit, until_state};
use crate::harness::node::binary;
use crate::harness::tool::Operator;
use crate::harness::wait;
use crate::operator::needs::folder_with;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn job_waits_for_a_robot_with_its_tool() {
    let mut cluster = Cluster::new_secured("robot-place", 2);
    cluster.add_node(&[]).await;
    let operator = Operator::at(cluster.nodes[0].endpoint()).with_credential(cluster.credential_file());
    let path = path_text(&cluster.shared().join("note.txt"));
    let tasks = json!([{"save": {"call": "files.write", "with": {"path": path, "content": "hello"}}}]);
    let job = submit(&cluster.client(), workflow(&json!({}), &tasks)).await;
    wait::until("the reason", JOB_BOUND, || async {
        let shown = operator.try_run(&["job", "get", &job, "-o", "json"]).await?;
        if shown.contains("add `files` to `robot.allow.tools`") { Ok(()) } else { Err(shown) }
    })
    .await;
    let robot = json!({"tags": ["office"], "allow": {"tools": ["files"]}, "folders": cluster.named_folders()});
    let config = cluster.write_config(&json!({"robot": robot}).to_string());
    cluster.add_node(&["--config", &config]).await;
    until_state(&cluster.client(), &job, "completed").await;
    assert_eq!(std::fs::read_to_string(&path).expect("the job wrote it"), "hello");
    let nodes = operator.json(&["node", "list"]).await;
    let tags = nodes["nodes"].as_array().expect("a list").iter().map(|node| node["tags"].to_string());
    assert_eq!(tags.filter(|tags| tags.contains("tool:")).collect::<Vec<_>>(), [r#"["office","tool:files"]"#]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs node and an MCP server from npm"]
async fn server_from_npm_keeps_its_state_for_the_job() {
    let folder = folder_with("@modelcontextprotocol/server-sequential-thinking", "FLEET_MCP_SERVER_DIR");
    let program = folder.join("node_modules/.bin/mcp-server-sequential-thinking");
    let mut cluster = Cluster::new_secured("robot-npm", 2);
    let config = cluster.write_config(&json!({"robot": {"tools": {"think": [program]}}}).to_string());
    cluster.add_node(&["--config", &config]).await;
    let thought = json!({"thought": "next", "thoughtNumber": 1, "totalThoughts": 3, "nextThoughtNeeded": true});
    let step = json!({"step": {"call": "think.sequentialthinking", "with": thought}});
    let tasks = json!([{"steps": {"for": {"in": "[1, 2, 3]"}, "do": [step]}}]);
    for _ in 0..2 {
        let job = submit(&cluster.client(), workflow(&json!({"tools": ["think"]}), &tasks)).await;
        // The server counts the calls in its memory.
        assert_eq!(output_of(&cluster.client(), &job).await["thoughtHistoryLength"], 3);
    }
}

const KEY: &str = "0123456789abcdef0123456789abcdef";

/// `fleet-tools http`, which ends when it is dropped.
struct Remote(Child);

impl Remote {
    async fn start(address: &str, folder: &Path) -> Self {
        let mut command = Command::new(binary("fleet-tools"));
        command.args(["http", "--listen", address]).env("FLEET_TOOLS_KEY", KEY).stderr(Stdio::null());
        let remote = Self(command.current_dir(folder).spawn().expect("it starts"));
        wait::until("the port", JOB_BOUND, || async {
            std::net::TcpStream::connect(address).map_err(|why| why.to_string())
        })
        .await;
        remote
    }
}

impl Drop for Remote {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn remote_server_needs_its_key_and_keeps_the_session() {
    require_server("sql");
    let (cluster, address) = (Cluster::new("robot-remote", 1), format!("127.0.0.1:{}", free_port()));
    let mut remote = Some(Remote::start(&address, cluster.root()).await);
    let http = |server| json!({"http": {"endpoint": format!("http://{address}/{server}"), "headers": {"Authorization": "Bearer ${ $workflow.input.key }"}}});
    let sql =
        |tool: &str, sql: &str| json!({"call": format!("sql.{tool}"), "with": {"url": "sqlite:remote.db", "sql": sql}});
    let large = vec![7; 3 << 20];
    std::fs::write(cluster.root().join("large.bin"), &large).expect("the folder is writable");
    let tasks = json!([
        {"table": sql("execute", "create table t (n)")},
        {"begin": {"call": "sql.begin", "with": {"url": "sqlite:remote.db"}}},
        {"insert": sql("execute", "insert into t values (7)")},
        {"keep": {"call": "files.keep", "with": {"path": "large.bin"}}},
        {"uncommitted": sql("query", "select n from t")},
    ]);
    let file = workflow(&json!({"tools": {"sql": http("sql"), "files": http("files")}}), &tasks);
    let (operator, saved) = (Operator::at(String::new()), path_text(&cluster.root().join("saved")));
    let run = async |key: &str, file: &[u8]| {
        let input = json!({"key": key}).to_string();
        operator.run_with(&["run", "-", "--input", &input, "--files", &saved], file).await
    };
    let refused = run("wrong", &file).await;
    assert!(refused.code == Some(1) && refused.stderr.contains("401"), "{refused:?}");
    assert_eq!(run(KEY, &file).await.json(0)["rows"], json!([{"n": 7}]));
    assert!(std::fs::read(cluster.root().join("saved/large.bin")).expect("it is saved") == large);
    let keep = workflow(&json!({"tools": {"files": http("files")}}), &json!([tasks[3]]));
    let (input, below_file) = (json!({"key": KEY}).to_string(), format!("{saved}/large.bin/below"));
    let lost = operator.run_with(&["run", "-", "--input", &input, "--files", &below_file], &keep).await;
    assert!(lost.code == Some(1) && lost.stderr.contains("cannot save `large.bin`"), "{lost:?}");

    // Each job waits until the server has been restarted.
    let gate = path_text(&cluster.root().join("gate"));
    let pause =
        json!({"shell": {"command": r#"touch "$1"; while [ -e "$1" ]; do sleep 0.05; done"#, "arguments": [gate]}});
    let begin = json!({"call": "sql.begin", "with": {"url": "sqlite:remote.db"}});
    for (first, is_lost) in [(sql("query", "select 1"), false), (begin, true)] {
        let tasks = json!([{"first": first}, {"pause": {"run": pause}}, {"second": sql("query", "select 2")}]);
        let file = workflow(&json!({"tools": {"sql": http("sql")}}), &tasks);
        let restart = async {
            wait::until("the pause", JOB_BOUND, || async { std::fs::metadata(&gate).map_err(|why| why.to_string()) })
                .await;
            drop(remote.take());
            remote = Some(Remote::start(&address, cluster.root()).await);
            std::fs::remove_file(&gate).expect("it exists");
        };
        let (ended, ()) = tokio::join!(run(KEY, &file), restart);
        assert_eq!((ended.code != Some(0), ended.stderr.contains("did not run")), (is_lost, is_lost), "{ended:?}");
    }
}
