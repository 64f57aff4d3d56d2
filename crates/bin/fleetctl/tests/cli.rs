//! Runs the built `fleetctl` and checks its help, output and exit codes. No fleet is needed: the only addresses that
//! these tests use are ports that they hold themselves.

#[path = "cli/authoring.rs"]
mod authoring;
#[path = "cli/recipes.rs"]
mod recipes;

use std::io::Write;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use serde_json::{Value, json};
use tokio::net::TcpSocket;

/// An address that refuses connections: this process holds the port, and nothing listens there.
fn closed_address() -> &'static str {
    static HELD: OnceLock<(TcpSocket, String)> = OnceLock::new();
    let hold = || {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind("127.0.0.1:0".parse().expect("an address")).expect("a free port");
        let address = socket.local_addr().expect("its address").to_string();
        (socket, address)
    };
    &HELD.get_or_init(hold).1
}

/// The binary with only `PATH` and [`closed_address`] in its environment.
fn command(arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_fleetctl"));
    command.args(arguments).env_clear().env("PATH", std::env::var_os("PATH").unwrap_or_default());
    command.env("FLEET_ENDPOINT", closed_address()).stdin(Stdio::null());
    command
}

fn fleetctl(arguments: &[&str]) -> Output {
    command(arguments).output().expect("the binary that this build made can be run")
}

fn with_input(arguments: &[&str], input: impl AsRef<[u8]>) -> Output {
    let mut child = command(arguments)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary can be run");
    child.stdin.take().expect("a pipe").write_all(input.as_ref()).expect("it reads its input");
    child.wait_with_output().expect("it ends")
}

fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn code(output: &Output) -> i32 {
    output.status.code().expect("an exit code")
}

fn parsed(output: &Output) -> Value {
    assert_eq!(code(output), 0, "{}", stderr(output));
    serde_json::from_slice(&output.stdout).expect("JSON on standard output")
}

fn example(name: &str) -> String {
    let path: PathBuf = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples").join(name);
    path.to_str().expect("a plain path").to_owned()
}

/// A workflow of one task, in a file of its own.
fn workflow(directory: &Path, task: &str) -> String {
    let text = format!(
        "document: {{dsl: '1.0.3', namespace: test, name: test, version: '1.0.0'}}\ndo:\n  - it:\n{}",
        task.lines().map(|line| format!("      {line}\n")).collect::<String>()
    );
    let path = directory.join("workflow.yaml");
    std::fs::write(&path, text).expect("a file");
    path.to_str().expect("a plain path").to_owned()
}

#[test]
fn compaction_offers_no_restart_of_services() {
    assert!(!stdout(&fleetctl(&["store", "compact", "--help"])).contains("--services"));
}

#[test]
fn help_lists_every_command() {
    let output = fleetctl(&["--help"]);
    assert_eq!(code(&output), 0);
    let text = stdout(&output);
    for word in [
        "submit",
        "run",
        "validate",
        "explain",
        "event",
        "health",
        "report",
        "perf",
        "streams",
        "job",
        "queue",
        "deadletter",
        "schedule",
        "trigger",
        "secret",
        "alert",
        "incident",
        "announce",
        "notify",
        "approval",
        "node",
        "logs",
        "maintenance",
        "store",
        "site",
        "token",
        "status",
        "top",
        "outbox",
        "backup",
        "workflow",
        "doctor",
        "config",
        "checklist",
        "support-bundle",
        "bootstrap",
        "version",
        "completion",
    ] {
        assert!(text.lines().any(|line| line.trim_start().starts_with(word)), "{word} is missing in:\n{text}");
    }
    for (noun, verbs) in [
        (
            "job",
            "list get watch logs files journal runs definition send cancel delete recall resend retry pause resume export",
        ),
        ("queue", "create list get set pause resume delete add batches rows download"),
        ("deadletter", "list get retry discard resolve"),
        ("schedule", "create list get set pause resume trigger backfill cancel-backfill delete preview"),
        ("trigger", "create list get set enable disable delete"),
        ("approval", "list get grant deny"),
        ("node", "list get drain resume wait restart stop verify isolate remove"),
        ("site", "list get remove recover time confirm-time patience"),
        ("event", "publish list subscribe unsubscribe subscriptions"),
        ("outbox", "list abandon"),
        ("workflow", "deploy list get delete convert export import"),
        ("token", "create list revoke"),
    ] {
        let text = stdout(&fleetctl(&[noun, "--help"]));
        let listed: Vec<_> = text
            .lines()
            .skip_while(|line| *line != "Commands:")
            .skip(1)
            .take_while(|line| !line.is_empty())
            .filter_map(|line| line.split_whitespace().next())
            .filter(|word| *word != "help")
            .collect();
        assert_eq!(listed.join(" "), verbs, "{noun}");
    }
}

#[test]
fn submit_keeps_its_flags() {
    let text = stdout(&fleetctl(&["submit", "--help"]));
    let mut flags: Vec<_> = text
        .split_whitespace()
        .filter(|word| word.starts_with("--"))
        .map(|word| word.trim_end_matches([',', '.']))
        .collect();
    flags.sort_unstable();
    flags.dedup();
    let expected = "--credential --deadline --endpoint --help --idempotency-key --input --not-before --output --priority --queue --reference --site --tag --timeout --verbose --version --wait --watch";
    assert_eq!(flags.join(" "), expected);
}

#[test]
fn exit_codes_follow_the_kind_of_the_error() {
    let hello = example("hello.yaml");
    let server = TcpListener::bind("127.0.0.1:0").expect("a free port");
    // This address reaches the server above, but is not a loopback address: it needs a credential.
    let not_loopback = format!("0.0.0.0:{}", server.local_addr().expect("its address").port());
    for (arguments, expected) in [
        (vec!["version"], 0),
        (vec!["completion", "bash"], 0),
        (vec!["nonsense"], 2),
        (vec!["job", "list", "--limit", "0"], 2),
        (vec!["submit", &hello, "--timeout", "1s"], 2),
        (vec!["submit", &hello, "--priority", "21"], 2),
        (vec!["submit", &hello, "--input", "{a"], 2),
        (vec!["submit", "-", "--input", "-"], 2),
        (vec!["submit", "/nowhere/x.yaml"], 3),
        (vec!["validate", "/nowhere/x.yaml"], 3),
        (vec!["site", "recover"], 4),
        (vec!["job", "get", "0190", "--endpoint", closed_address()], 4),
        (vec!["status", "--endpoint", &not_loopback], 5),
    ] {
        let output = fleetctl(&arguments);
        assert_eq!(code(&output), expected, "{arguments:?}: {}", stderr(&output));
        assert_eq!(expected == 0, output.stderr.is_empty(), "{arguments:?}: {}", stderr(&output));
        assert!(expected == 0 || output.stdout.is_empty(), "errors are not data: {arguments:?}");
    }
    server.set_nonblocking(true).expect("a listener");
    assert!(server.accept().is_err(), "without a credential, nothing connects to other addresses than loopback");
}

#[test]
fn environment_sets_endpoints_and_credential() {
    let endpoints = format!("{0},{0}", closed_address());
    let output = command(&["status"]).env("FLEET_ENDPOINT", endpoints).output().expect("it runs");
    assert_eq!(code(&output), 4);
    assert!(stderr(&output).lines().any(|line| line.starts_with("next:  ")), "{}", stderr(&output));
    let output = command(&["status"]).env("FLEET_CREDENTIAL", "/nowhere/credential.json").output().expect("it runs");
    assert_eq!(code(&output), 3, "{}", stderr(&output));
}

#[test]
#[ignore = "needs root"]
fn command_ends_although_a_name_lookup_hangs() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    // Every lookup waits for ever at this pipe.
    let script = r#"mkfifo hosts; mount --bind hosts /etc/hosts; timeout 120 "$0" status --endpoint gone.test:7000"#;
    let mut isolated = Command::new("unshare");
    isolated.args(["--mount", "--net", "sh", "-ec", script, env!("CARGO_BIN_EXE_fleetctl")]);

    let output = isolated.current_dir(&folder).env("HOME", folder.path()).output().expect("it runs");
    assert_eq!(code(&output), 4, "{}", stderr(&output));
    assert!(stderr(&output).contains("timed out"), "{}", stderr(&output));
}

#[test]
fn every_example_is_valid() {
    let directory = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/examples");
    let files: Vec<String> = std::fs::read_dir(directory)
        .expect("the examples")
        .flatten()
        .map(|entry| entry.path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "yaml" || extension == "json"))
        .filter_map(|path| path.to_str().map(str::to_owned))
        .collect();
    assert!(files.len() >= 10);
    let arguments: Vec<&str> = std::iter::once("validate").chain(files.iter().map(String::as_str)).collect();
    let output = fleetctl(&arguments);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert_eq!(stdout(&output).lines().count(), files.len());
}

#[test]
fn image_in_the_docs_is_the_graph_of_its_example() {
    let drawn = stdout(&fleetctl(&["explain", "--svg", &example("invoices.yaml")]));
    let stored = std::fs::read_to_string(example("../images/graph.svg")).expect("the image");
    assert!(drawn == stored, "run `fleetctl explain --svg docs/examples/invoices.yaml > docs/images/graph.svg`");
    let output = with_input(&["explain", "--svg", "-"], "document: {}");
    assert_eq!((code(&output), stdout(&output).as_str()), (2, ""));
}

#[test]
fn explain_describes_a_workflow_without_running_it() {
    let explained = parsed(&fleetctl(&["explain", &example("http-retry.yaml"), "-o", "json"]));
    let keys = |value: &Value| value.as_object().expect("an object").keys().cloned().collect::<Vec<_>>().join(" ");
    assert_eq!(keys(&explained), "workflow interpreter tags site needs timeout tasks");
    assert_eq!(keys(&explained["tasks"][0]), "task name kind next notes needs");
    assert_eq!(keys(&explained["tasks"][0]["next"][0]), "when task ends");
    assert_eq!((&explained["needs"], &explained["timeout"]), (&json!(["http", "unknown-hosts"]), &json!("5 min")));
    let notes = &explained["tasks"][0]["notes"];
    assert_eq!(notes[1], "retries after 1 s, 2 s, 4 s …, plus a random 0 s to 250 ms, at most 5 times", "{notes}");
    let text = stdout(&fleetctl(&["explain", &example("http-retry.yaml")]));
    for part in ["examples/http-retry:1.0.0", "version 1 or later", "TASK", "call: http"] {
        assert!(text.contains(part), "{part} is missing in:\n{text}");
    }
    let directory = tempfile::tempdir().expect("a directory");
    let file = workflow(directory.path(), "run:\n  shell:\n    command: echo ran > ran");
    assert_eq!(code(&command(&["explain", &file]).current_dir(directory.path()).output().expect("it runs")), 0);
    assert!(!directory.path().join("ran").exists(), "explain runs nothing");
    let output = with_input(&["explain", "-"], "document: {}");
    assert_eq!((code(&output), stdout(&output).as_str()), (2, ""));
    assert!(stderr(&output).contains("<stdin>:"), "{}", stderr(&output));
}

#[test]
fn validate_prints_positions_of_problems() {
    let text = "document:\n  dsl: '1.0.3'\n  namespace: test\n  name: Bad Name\n  version: '1.0.0'\ndo:\n  - a:\n      set: {x: 1}\n      nonsense: true\n";
    let output = with_input(&["validate", "-"], text);
    assert_eq!(code(&output), 2);
    let said = stderr(&output);
    assert!(said.lines().any(|line| line.starts_with("<stdin>:4:9: /document/name: ")), "{said}");
    assert!(said.lines().any(|line| line.starts_with("<stdin>:9:") && line.contains(": /do/0/a")), "{said}");

    let output = with_input(&["validate", "-", "-o", "json"], text);
    assert_eq!(code(&output), 2);
    let report: Value = serde_json::from_slice(&output.stdout).expect("JSON");
    assert_eq!((&report["valid"], &report["files"][0]["problems"][0]["line"]), (&json!(false), &json!(4)));
}

#[test]
fn unsupported_task_is_a_warning_and_not_run() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = workflow(directory.path(), "run:\n  script: {language: ruby, code: puts 1}");
    let output = fleetctl(&["validate", &file]);
    assert_eq!(code(&output), 0, "{}", stderr(&output));
    assert!(stderr(&output).contains("warning: "), "{}", stderr(&output));
    assert_eq!(code(&fleetctl(&["run", &file])), 2);
}

#[test]
fn examples_run_to_their_outputs() {
    for (name, input, expected) in [
        ("for-loop.yaml", r#"{"prices": [12.5, 3, 4.5]}"#, None),
        ("fork.yaml", r#"{"temperature": 71, "pressure": 4.2}"#, Some(json!({"good": true}))),
        ("switch.yaml", r#"{"size": 120}"#, None),
        ("try-catch.yaml", r#"{"amount": -5}"#, None),
        ("shell.yaml", r#"{"words": ["one", "two", "three"]}"#, Some(json!({"exitCode": 0, "said": "words 3 "}))),
        ("python-script.yaml", r#"{"readings": [3, 1, 4, 1, 5, 9, 2, 6]}"#, None),
        ("hello.yaml", r#"{"name": "Ada"}"#, None),
        ("hello.json", "{}", None),
    ] {
        let output = parsed(&fleetctl(&["run", &example(name), "--input", input, "-o", "json"]));
        for (key, value) in expected.iter().flat_map(|expected| expected.as_object().expect("an object")) {
            assert_eq!(&output[key], value, "{name}: {output}");
        }
    }
}

#[test]
fn run_supports_function_files_but_no_other_workflows() {
    let directory = tempfile::tempdir().expect("a directory");
    let function = directory.path().join("double.yaml");
    std::fs::write(&function, "run: {shell: {command: 'echo $((2 * $1))', arguments: ['${ .n }']}}").expect("a file");
    let file = workflow(directory.path(), &format!("call: file://{}\nwith: {{n: 21}}", function.display()));
    assert_eq!(parsed(&fleetctl(&["run", &file])), json!("42\n"));
    let file = workflow(directory.path(), "run: {workflow: {namespace: a, name: b, version: latest}}");
    let output = fleetctl(&["run", &file]);
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).contains("fleetctl submit"), "{}", stderr(&output));
}

#[test]
fn run_waits_and_reads_input_from_file_or_stdin() {
    let directory = tempfile::tempdir().expect("a directory");
    let input = directory.path().join("input.json");
    std::fs::write(&input, r#"{"pause": "PT0.3S"}"#).expect("a file");
    let from_file = format!("@{}", input.display());
    let file = workflow(directory.path(), "wait: ${ .pause }");
    let start = Instant::now();
    assert_eq!(parsed(&fleetctl(&["run", &file, "--input", &from_file])), json!({"pause": "PT0.3S"}));
    assert!(start.elapsed() >= Duration::from_millis(300));
    let output = with_input(&["run", &file, "--input", "-", "-o", "yaml"], r#"{"pause": "PT0S", "rest": null}"#);
    assert!(stdout(&output).contains("rest: null"), "{}{}", stdout(&output), stderr(&output));
    // PowerShell writes UTF-16 with a byte-order mark.
    let utf_16: Vec<u8> = "\u{feff}{\"pause\": \"PT0S\"}".encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(parsed(&with_input(&["run", &file, "--input", "-"], utf_16)), json!({"pause": "PT0S"}));
}

#[test]
fn failed_run_names_the_task_and_shows_its_output() {
    let directory = tempfile::tempdir().expect("a directory");
    let file = workflow(directory.path(), "run:\n  shell:\n    command: echo out; echo oh >&2; exit 7");
    let output = fleetctl(&["run", "-v", &file]);
    assert_eq!((code(&output), stdout(&output).as_str()), (1, ""));
    let said = stderr(&output);
    for part in [
        "running    /do/0/it",
        "| out",
        "failed     /do/0/it",
        "error: the workflow failed at /do/0/it",
        "exit code 7: oh",
    ] {
        assert!(said.contains(part), "{part:?} is missing in:\n{said}");
    }
}

#[test]
fn task_timeout_ends_its_process() {
    let directory = tempfile::tempdir().expect("a directory");
    let file =
        workflow(directory.path(), "run:\n  shell:\n    command: sleep 1000\ntimeout:\n  after: {milliseconds: 300}");
    let start = Instant::now();
    let output = fleetctl(&["run", &file]);
    assert_eq!(code(&output), 1);
    assert!(stderr(&output).contains("timeout 408"), "{}", stderr(&output));
    assert!(start.elapsed() < Duration::from_secs(20));
}

#[cfg(unix)]
#[test]
fn interrupt_ends_the_run_and_its_processes() {
    let directory = tempfile::tempdir().expect("a directory");
    let mark = directory.path().join("pid");
    let task = format!("run:\n  shell:\n    command: echo $$ > {}; sleep 1000", mark.display());
    let file = workflow(directory.path(), &task);
    let mut child = command(&["run", &file]).stderr(Stdio::null()).spawn().expect("it runs");
    let start = Instant::now();
    let shell = loop {
        match std::fs::read_to_string(&mark) {
            Ok(text) if text.ends_with('\n') => break text.trim().to_owned(),
            _ => assert!(start.elapsed() < Duration::from_secs(20), "the shell starts"),
        }
        std::thread::sleep(Duration::from_millis(5));
    };
    let sent = Command::new("kill").args(["-INT", &child.id().to_string()]).status().expect("kill runs");
    assert!(sent.success());
    assert_eq!(child.wait().expect("it ends").code(), Some(1));
    assert!(!Path::new("/proc").join(&shell).exists(), "no process remains after the command");
}

#[test]
fn completion_scripts_have_the_commands() {
    for shell in ["bash", "zsh", "fish"] {
        assert!(stdout(&fleetctl(&["completion", shell])).contains("submit"), "{shell}");
    }
    assert_eq!(code(&fleetctl(&["completion", "cobol"])), 2);
}

#[test]
fn converted_file_has_the_local_time_of_its_robot() {
    let node = json!({"node_id": "a", "node_type": "FormatDateTimeNode", "config": {"datetime": 1_700_000_000}});
    let config = json!({"variable_name": "local", "value": "{{a.result}}"});
    let keep = json!({"node_id": "b", "node_type": "SetVariableNode", "config": config});
    let folder = tempfile::tempdir().expect("a folder");
    let file = json!({"metadata": {"name": "Time"}, "nodes": {"a": node, "b": keep}, "connections": []});
    std::fs::write(folder.path().join("time.json"), file.to_string()).expect("a file");

    let mut run = command(&["run", "time.json"]);
    let output = run.current_dir(folder.path()).env("TZ", "Pacific/Honolulu").output().expect("the binary can be run");
    assert!(stdout(&output).contains("2023-11-14 12:13:20"), "{}{}", stdout(&output), stderr(&output));
}
