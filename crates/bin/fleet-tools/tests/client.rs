//! A client that talks to the real program over standard input and output.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

/// The longest wait for a response or a condition.
pub(crate) const BOUND: Duration = Duration::from_secs(120);

/// One session. Dropping it closes the server's input and waits for its exit.
pub(crate) struct Client {
    pub(crate) process: Child,
    lines: Receiver<String>,
}

/// The result of a call.
#[derive(Debug)]
pub(crate) struct Outcome {
    /// The output, or `null` after a failure.
    pub(crate) value: Value,
    /// The message of a failure.
    pub(crate) message: String,
    /// The type and status of a failure, such as `runtime 404`; empty after a success.
    pub(crate) error: String,
    /// Names and contents of the files.
    pub(crate) files: Vec<(String, Vec<u8>)>,
    /// Whether later calls depend on the session.
    pub(crate) has_state: bool,
}

/// A command that runs `fleet-tools`.
pub(crate) fn program() -> Command {
    Command::new(env!("CARGO_BIN_EXE_fleet-tools"))
}

/// The path of an installed program. The test fails if it is missing.
pub(crate) fn installed(name: &str) -> PathBuf {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let found = std::env::split_paths(&path).map(|folder| folder.join(name)).find(|path| path.is_file());
    found.unwrap_or_else(|| panic!("`{name}` is not installed; run .ci/install"))
}

/// Waits until `probe` succeeds. Its error describes the last state.
pub(crate) fn eventually<T>(mut probe: impl FnMut() -> Result<T, String>) -> T {
    let start = Instant::now();
    loop {
        match probe() {
            Ok(value) => return value,
            Err(state) => assert!(start.elapsed() < BOUND, "timed out: {state}"),
        }
        std::thread::sleep(Duration::from_millis(20));
    }
}

/// The ids of the processes whose arguments contain `text`.
pub(crate) fn processes_with(text: &str) -> Vec<String> {
    let entries = std::fs::read_dir("/proc").expect("this is Linux").flatten();
    let own = entries.filter(|entry| {
        let arguments = std::fs::read(entry.path().join("cmdline")).unwrap_or_default();
        String::from_utf8_lossy(&arguments).contains(text)
    });
    own.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
}

impl Client {
    /// Starts a server.
    pub(crate) fn start(server: &str) -> Self {
        Self::start_with(server, &mut program())
    }

    /// Starts a server with the environment and folder of `command`, which comes from [`program`].
    pub(crate) fn start_with(server: &str, command: &mut Command) -> Self {
        let command = command.args(["stdio", server]).stdin(Stdio::piped()).stdout(Stdio::piped());
        let mut process = command.spawn().expect("it starts");
        let output = BufReader::new(process.stdout.take().expect("it is piped"));
        let (sender, lines) = sync_channel(1);
        std::thread::spawn(move || output.lines().map_while(Result::ok).try_for_each(|line| sender.send(line)));
        let mut client = Self { process, lines };
        client.request("initialize", json!({"protocolVersion": "2025-11-25"}));
        client
    }

    /// Sends a request and returns its result.
    pub(crate) fn request(&mut self, method: &str, parameters: Value) -> Value {
        let request = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters});
        let input = self.process.stdin.as_mut().expect("it is piped");
        input.write_all(format!("{request}\n").as_bytes()).expect("it reads");
        let line = self.lines.recv_timeout(BOUND).unwrap_or_else(|error| panic!("{request}: {error}"));
        let mut response: Value = serde_json::from_str(&line).expect("it is JSON");
        assert!(response["error"].is_null(), "{response}");
        response["result"].take()
    }

    /// Calls a tool.
    pub(crate) fn outcome(&mut self, tool: &str, arguments: Value) -> Outcome {
        let result = self.request("tools/call", json!({"name": tool, "arguments": arguments}));
        let text = |value: &Value| value.as_str().expect("it is text").to_owned();
        let files = result["content"].as_array().expect("it has content")[1..].iter().map(|part| {
            let name = text(&part["resource"]["uri"]).replace("fleet-file:", "");
            (name, STANDARD.decode(text(&part["resource"]["blob"])).expect("it is Base64"))
        });
        let error = result["_meta"].get("fleet/error");
        Outcome {
            value: result["structuredContent"].clone(),
            message: error.map(|_| text(&result["content"][0]["text"])).unwrap_or_default(),
            error: error.map(|error| format!("{} {}", text(&error["type"]), error["status"])).unwrap_or_default(),
            files: files.collect(),
            has_state: result["_meta"]["fleet/hasState"] == true,
        }
    }

    /// Calls a tool that must succeed, and returns its output.
    #[track_caller]
    pub(crate) fn call(&mut self, tool: &str, arguments: Value) -> Value {
        let outcome = self.outcome(tool, arguments);
        assert!(outcome.error.is_empty(), "{tool} failed with {}: {}", outcome.error, outcome.message);
        outcome.value
    }

    /// Calls a tool that must fail with `error`, such as `validation 400`, and with `part` in its message.
    #[track_caller]
    pub(crate) fn fails(&mut self, tool: &str, arguments: Value, error: &str, part: &str) -> Outcome {
        let outcome = self.outcome(tool, arguments);
        let is_expected = outcome.error == error && outcome.message.contains(part);
        assert!(is_expected, "{tool}: {} {} {}", outcome.error, outcome.message, outcome.value);
        outcome
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        drop(self.process.stdin.take());
        // The output ends with the process. A server that hangs must not outlive its test.
        if self.lines.recv_timeout(BOUND) != Err(std::sync::mpsc::RecvTimeoutError::Disconnected) {
            self.process.kill().expect("it is ours");
        }
        self.process.wait().expect("it is our child");
    }
}
