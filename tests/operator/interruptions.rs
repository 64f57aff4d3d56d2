//! Ctrl-C and SIGTERM during commands that change many things.

use std::io::Write;
use std::os::unix::process::ExitStatusExt;
use std::process::{Child, Command, Stdio};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{Operator, words};
use crate::harness::wait::until;

const EXAMPLE: &str = "docs/examples/hello.yaml";

fn spawn(operator: &Operator, arguments: &[&str]) -> Child {
    // Tests that a shell has started in the background ignore SIGINT.
    spawn_with("--default-signal=INT,TERM", operator, arguments)
}

/// Starts `fleetctl` with this flag of `env`.
fn spawn_with(signals: &str, operator: &Operator, arguments: &[&str]) -> Child {
    let (inner, mut command) = (operator.command(arguments), Command::new("env"));
    command.arg(signals).arg(inner.get_program()).args(inner.get_args()).current_dir(env!("CARGO_MANIFEST_DIR"));
    command.env_clear().envs(inner.get_envs().filter_map(|(name, value)| Some((name, value?))));
    command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("it starts")
}

/// Sends `signal`, and returns the messages of the command. Its input stays open.
fn interrupt(mut child: Child, signal: Signal) -> String {
    let _input = child.stdin.take();
    kill_process(Pid::from_child(&child), signal).expect("the process is ours");
    let output = child.wait_with_output().expect("it ends");
    assert_eq!(output.status.signal(), Some(signal.as_raw()), "a shell must see the signal: {output:?}");
    String::from_utf8(output.stderr).expect("text")
}

async fn until_jobs(operator: &Operator, queue: &str, state: &str, count: u64) {
    until(&format!("{count} {state} jobs"), JOB_BOUND, || async {
        let jobs: Value = operator.json(&["queue", "get", queue]).await["jobs"].take();
        if jobs[state] == count { Ok(()) } else { Err(jobs.to_string()) }
    })
    .await;
}

async fn create_paused(operator: &Operator, queue: &str) {
    operator.until_accepted(&["queue", "create", queue]).await;
    operator.must(&["queue", "pause", queue]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_queue_add_can_be_continued() {
    let cluster = Cluster::start("op-interrupt-add", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    let items = |count: u32| (0..count).map(|number| format!("{{\"name\": \"{number}\"}}\n")).collect::<String>();
    for (queue, signal) in [("first", Signal::INT), ("second", Signal::TERM)] {
        create_paused(&operator, queue).await;
        let add = ["queue", "add", queue, "--workflow", EXAMPLE, "--data", "-"];
        let mut child = spawn(&operator, &add);
        // Two requests, and a part of the third.
        child.stdin.as_mut().expect("it is piped").write_all(items(1_010).as_bytes()).expect("it reads");
        until_jobs(&operator, queue, "queued", 1_000).await;
        let said = interrupt(child, signal);
        // The response to the second request may be on its way.
        assert!(["500", "1000"].iter().any(|count| said.contains(&format!(" {count} jobs were added"))), "{said}");
        let key = said.split("--idempotency-key ").nth(1).and_then(|rest| rest.split('`').next()).expect("a key");

        let repeat = [add.as_slice(), &["--idempotency-key", key]].concat();
        let repeated = operator.run_with(&repeat, items(1_100).as_bytes()).await;
        assert_eq!(repeated.stdout, "1100 jobs added\n", "{repeated:?}");
        until_jobs(&operator, queue, "queued", 1_100).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn interrupted_commands_say_what_they_have_done() {
    let cluster = Cluster::start("op-interrupt-others", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    create_paused(&operator, "held").await;
    let waiting = spawn(&operator, &["submit", EXAMPLE, "--queue", "held", "--wait"]);
    until_jobs(&operator, "held", "queued", 1).await;
    let said = interrupt(waiting, Signal::INT);
    assert!(said.contains("interrupted by SIGINT") && said.contains("`fleetctl job "), "{said}");

    operator.must(&words("queue create late --ttl 1s")).await;
    operator.must(&words("queue pause late")).await;
    operator.must(&["queue", "add", "late", "--workflow", EXAMPLE, "--data", "[{}, {}]"]).await;
    until_jobs(&operator, "late", "dead_lettered", 2).await;
    operator.must(&words("queue set late --ttl 1h")).await;
    let slow = spawn(&operator, &words("deadletter retry --queue late --yes --from-beginning --rate 1/h"));
    until_jobs(&operator, "late", "queued", 1).await;
    let said = interrupt(slow, Signal::TERM);
    assert!(said.contains("interrupted by SIGTERM") && said.contains(" of 2 jobs "), "{said}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ignored_signal_does_not_stop_queue_add() {
    let cluster = Cluster::start("op-ignore-signal", 1, 4).await;
    let operator = Operator::at(cluster.nodes[0].endpoint());
    create_paused(&operator, "kept").await;
    let mut child =
        spawn_with("--ignore-signal=INT", &operator, &["queue", "add", "kept", "--workflow", EXAMPLE, "--data", "-"]);
    child.stdin.as_mut().expect("it is piped").write_all("{}\n".repeat(510).as_bytes()).expect("it reads");
    until_jobs(&operator, "kept", "queued", 500).await;
    kill_process(Pid::from_child(&child), Signal::INT).expect("the process is ours");
    assert!(child.wait_with_output().expect("it ends").status.success());
    until_jobs(&operator, "kept", "queued", 510).await;
}
