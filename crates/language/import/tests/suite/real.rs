//! Runs converted files with the real tool servers. `cargo test` of the workspace builds their program, `fleet-tools`.

#[path = "real/browser.rs"]
mod browser;
#[path = "real/desktop.rs"]
mod desktop;
#[path = "real/documents.rs"]
mod documents;
#[path = "real/ftp.rs"]
mod ftp;

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};
use std::time::{Duration, Instant};

use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Outcome};
use serde_json::{Value, json};

use crate::casare::graph;
use crate::driver::{self, Run};

/// A program that ends with the test.
struct Process(Child);

impl Drop for Process {
    fn drop(&mut self) {
        Command::new("sh").args(["-c", &format!("kill {}", self.0.id())]).status().expect("a shell");
        self.0.wait().expect("it is our child");
    }
}

fn eventually(condition: &str, mut holds: impl FnMut() -> bool) {
    let end = Instant::now() + Duration::from_secs(60);
    while !holds() {
        assert!(Instant::now() < end, "timed out: {condition}");
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// A session of one tool server. The end of its input stops it, with the programs that it has started.
struct Session {
    process: Child,
    responses: BufReader<ChildStdout>,
}

impl Session {
    fn start(server: &str, display: &str) -> Self {
        let own = std::env::current_exe().expect("the test program");
        let program = own.ancestors().map(|folder| folder.join("fleet-tools")).find(|path| path.is_file());
        let program = program.expect("build fleet-tools first");
        let mut command = Command::new(&program);
        command.args(["stdio", server]).env("DISPLAY", display).env_remove("WAYLAND_DISPLAY");
        let started = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
        let mut process = started.unwrap_or_else(|error| panic!("build {}: {error}", program.display()));
        let mut session = Self { responses: BufReader::new(process.stdout.take().expect("a pipe")), process };
        let client = json!({"name": "test", "version": "1"});
        session
            .request("initialize", &json!({"protocolVersion": "2025-06-18", "capabilities": {}, "clientInfo": client}));
        session
    }

    fn request(&mut self, method: &str, parameters: &Value) -> Value {
        let request = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters});
        writeln!(self.process.stdin.as_mut().expect("a pipe"), "{request}").expect("the server runs");
        let messages = (&mut self.responses).lines().map(|line| line.expect("a line").parse::<Value>().expect("JSON"));
        let mut response = messages.into_iter().find(|message| message["id"] == 1).expect("a response");
        response.get_mut("result").map(Value::take).unwrap_or_else(|| panic!("{request}: {response}"))
    }

    fn call(&mut self, tool: &str, arguments: &Value) -> Outcome {
        let mut result = self.request("tools/call", &json!({"name": tool, "arguments": arguments}));
        match result["isError"] == true {
            true => Outcome::Err(ErrorObject::standard("runtime", 500, tool, result["content"][0]["text"].to_string())),
            false => Outcome::Ok(result["structuredContent"].take()),
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.process.wait().expect("it is our child");
    }
}

/// Runs these nodes in their order, on an X11 display or without one. The output has the ports that are named as
/// `node.port`, under these names.
fn run_on(display: &str, mut nodes: Value, ports: &str) -> Run {
    for (index, port) in ports.split_whitespace().enumerate() {
        nodes[format!("store_{index}")] =
            json!(["SetVariable", {"variable_name": port, "value": format!("{{{{{port}}}}}")}]);
    }
    let chain = nodes.as_object().expect("nodes by id").keys().cloned().collect::<Vec<_>>().join(" ");
    let file = graph(nodes, &chain).to_string();
    let is_expected = |warning: &String| warning.starts_with("DIFFERENT_BEHAVIOR");
    assert!(driver::warnings(&file).iter().all(is_expected), "{:#?}", driver::warnings(&file));
    let mut sessions = BTreeMap::new();
    driver::run_newest(&file, |effect| {
        let Effect::Tool(request) = effect else { return None };
        let start = || Session::start(&request.server, display);
        Some(
            sessions
                .entry(request.server.clone())
                .or_insert_with(start)
                .call(&request.tool, request.arguments.public()),
        )
    })
}

fn run(nodes: Value, ports: &str) -> Run {
    run_on("", nodes, ports)
}

/// Runs these nodes, and compares the ports that `expected` names.
fn check_on(display: &str, nodes: Value, expected: &Value) {
    let expected = expected.as_object().expect("ports");
    let output = run_on(display, nodes, &expected.keys().cloned().collect::<Vec<_>>().join(" ")).output();
    expected.iter().for_each(|(port, value)| assert_eq!(&output[port], value, "{port}"));
}

fn check(nodes: Value, expected: &Value) {
    check_on("", nodes, expected);
}
