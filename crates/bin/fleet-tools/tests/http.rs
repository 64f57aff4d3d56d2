//! The HTTP transport: the key, TLS, sessions and limits. All servers listen on loopback.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use rustls::{ClientConfig, ClientConnection, RootCertStore, StreamOwned};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::browser::{processes_in, program_in};
use crate::client::{BOUND, eventually, installed};

const KEY: &str = "0123456789abcdef";
const AUTHORIZATION: &str = "Authorization: Bearer 0123456789abcdef\r\n";

struct Server {
    process: Child,
    address: String,
    folder: TempDir,
}

/// A status, the session's id and a body.
type Response = (u16, String, Value);

fn folder() -> TempDir {
    tempfile::tempdir().expect("it is created")
}

fn message(method: &str, parameters: Value) -> String {
    json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": parameters}).to_string()
}

fn request(line: &str, headers: &str, body: &str) -> String {
    format!(
        "{line} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n{headers}Content-Length: {}\r\n\r\n{body}",
        body.len()
    )
}

fn exchange(mut stream: impl Read + Write, request: &str) -> Response {
    stream.write_all(request.as_bytes()).expect("it reads");
    let mut bytes = Vec::new();
    // A server that has not read the whole request resets the connection after its response.
    let _ended = stream.read_to_end(&mut bytes);
    let text = String::from_utf8_lossy(&bytes);
    let Some((head, body)) = text.split_once("\r\n\r\n") else { return Response::default() };
    let session = head.lines().find_map(|line| line.strip_prefix("mcp-session-id: ")).unwrap_or_default();
    (head[9..12].parse().expect("it is a status"), session.to_owned(), serde_json::from_str(body).unwrap_or_default())
}

impl Server {
    fn start(folder: TempDir, arguments: &[&str]) -> Self {
        let mut command = program_in(folder.path());
        command.args(["http", "--listen", "127.0.0.1:0"]).args(arguments).env("FLEET_TOOLS_KEY", KEY);
        let mut process = command.stderr(Stdio::piped()).spawn().expect("it starts");
        let mut line = String::new();
        BufReader::new(process.stderr.take().expect("it is piped")).read_line(&mut line).expect("it prints");
        let address = line.split('/').nth(2).unwrap_or_else(|| panic!("{line}")).to_owned();
        Self { process, address, folder }
    }

    fn connect(&self) -> TcpStream {
        let stream = TcpStream::connect(&self.address).expect("it listens");
        stream.set_read_timeout(Some(BOUND)).expect("it is open");
        stream
    }

    fn send(&self, line: &str, session: &str, body: &str) -> Response {
        let session = if session.is_empty() { String::new() } else { format!("Mcp-Session-Id: {session}\r\n") };
        exchange(self.connect(), &request(line, &format!("{AUTHORIZATION}{session}"), body))
    }

    fn initialize(&self, server: &str) -> Response {
        self.send(&format!("POST /{server}"), "", &message("initialize", json!({})))
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.process.kill().expect("it is ours");
        self.process.wait().expect("it is our child");
    }
}

#[test]
fn unsafe_or_incomplete_options_prevent_the_start() {
    let folder = folder();
    std::fs::write(folder.path().join("short"), "abc\n").expect("it is written");
    std::fs::write(folder.path().join("key"), KEY).expect("it is written");
    // `--servers desktop` fails without a display, so no case opens a port even if its own check is broken.
    let cases: [(&[&str], &str); 5] = [
        (&[], "needs a key"),
        (&["--key-file", "short"], "at least 16"),
        (&["--key-file", "key", "--listen", "0.0.0.0:0"], "--allow-plain-http"),
        (&["--key-file", "key", "--certificate", "key", "--private-key", "key"], "cannot read `key` as PEM"),
        (&["--key-file", "key"], "cannot offer `desktop`"),
    ];
    for (arguments, part) in cases {
        let mut command = program_in(folder.path());
        let output =
            command.env_clear().args(["http", "--servers", "desktop"]).args(arguments).output().expect("it starts");
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(2) && error.contains(part), "{arguments:?}: {error}");
    }
}

#[test]
fn requests_need_the_key_and_no_origin() {
    let folder = folder();
    let utf16: Vec<_> = "\u{FEFF}key-from-a-windows-file\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    std::fs::write(folder.path().join("key"), utf16).expect("it is written");
    let server = Server::start(folder, &["--key-file", "key"]);
    let cases = [
        ("", 401),
        (AUTHORIZATION, 401),
        ("Authorization: Bearer key-from-a-windows-fil\r\n", 401),
        ("Authorization: Basic key-from-a-windows-file\r\n", 401),
        ("Authorization: Bearer key-from-a-windows-file\r\nOrigin: http://localhost\r\n", 403),
        ("Authorization: bearer key-from-a-windows-file\r\n", 200),
    ];
    for (headers, status) in cases {
        let request = request("POST /files", headers, &message("initialize", json!({})));
        assert_eq!(exchange(server.connect(), &request).0, status, "{headers}");
    }
}

#[test]
fn sessions_are_limited_and_end_on_delete() {
    let server = Server::start(folder(), &["--servers", "files,browser", "--max-sessions", "1"]);
    let (ping, (_, session, _)) = (message("ping", json!({})), server.initialize("files"));
    let cases = [
        ("POST /files", session.as_str(), ping.as_str(), 200),
        ("POST /files", &session, r#"{"jsonrpc": "2.0", "method": "notifications/initialized"}"#, 202),
        ("POST /files", &session, "{", 400),
        ("POST /files", &session, "[]", 400),
        ("POST /files", "", &ping, 400),
        ("POST /files", "other", &ping, 404),
        ("POST /browser", &session, &ping, 404),
        ("GET /files", &session, "", 405),
        ("POST /desktop", "", &message("initialize", json!({})), 404),
        ("POST /files", "", &message("initialize", json!({})), 503),
        ("DELETE /files", &session, "", 204),
        ("POST /files", &session, &ping, 404),
        ("POST /files", "", &message("initialize", json!({})), 200),
    ];
    for (line, session, body, status) in cases {
        assert_eq!(server.send(line, session, body).0, status, "{line} {session} {body}");
    }
    let huge = request("POST /files", AUTHORIZATION, "").replace("Length: 0", "Length: 16777217");
    assert_eq!(exchange(server.connect(), &huge).0, 413);
}

#[test]
fn idle_session_expires() {
    let server = Server::start(folder(), &["--idle", "1s", "--max-sessions", "1"]);
    let (_, session, _) = server.initialize("files");
    eventually(|| {
        Some(server.initialize("files").0).filter(|status| *status == 200).ok_or("no free session".to_owned())
    });
    assert_eq!(server.send("POST /files", &session, &message("ping", json!({}))).0, 404);
}

#[test]
fn tls_serves_only_encrypted_requests() {
    let (folder, own) =
        (folder(), rcgen::generate_simple_self_signed(["localhost".to_owned()]).expect("it is created"));
    std::fs::write(folder.path().join("certificate"), own.cert.pem()).expect("it is written");
    std::fs::write(folder.path().join("key"), own.signing_key.serialize_pem()).expect("it is written");
    let server = Server::start(folder, &["--certificate", "certificate", "--private-key", "key"]);
    let mut roots = RootCertStore::empty();
    roots.add(own.cert.der().clone()).expect("it is valid");
    let config = ClientConfig::builder_with_provider(Arc::new(rustls::crypto::aws_lc_rs::default_provider()));
    let config = config.with_safe_default_protocol_versions().expect("they exist").with_root_certificates(roots);
    let connection =
        ClientConnection::new(Arc::new(config.with_no_client_auth()), "localhost".try_into().expect("it is a name"));
    let stream = StreamOwned::new(connection.expect("it is created"), server.connect());
    let (_, _, response) = exchange(stream, &request("POST /files", AUTHORIZATION, &message("initialize", json!({}))));
    assert_eq!(response["result"]["serverInfo"]["name"], "fleet-tools files");
    assert_eq!(server.initialize("files").0, 0);
}

#[test]
#[ignore = "needs chromium"]
fn repeated_call_runs_once_and_ctrl_c_ends_the_browser() {
    installed("chromium");
    let mut server = Server::start(folder(), &[]);
    let (_, session, _) = server.initialize("browser");
    let call = |id: u8, key: &str, tool: &str, arguments: Value| {
        let parameters = json!({"name": tool, "arguments": arguments, "_meta": {"fleet/idempotencyKey": key}});
        let message = json!({"jsonrpc": "2.0", "id": id, "method": "tools/call", "params": parameters});
        let (_, _, response) = server.send("POST /browser", &session, &message.to_string());
        assert_eq!(response["id"], id);
        response["result"]["structuredContent"]["value"].clone()
    };
    call(1, "a", "open", json!({}));
    let count = |id, key| call(id, key, "evaluate", json!({"script": "window.n = (window.n ?? 0) + 1"}));
    assert_eq!([count(2, "b"), count(3, "b"), count(4, "c")], [1, 1, 2]);
    Command::new("sh").args(["-c", &format!("kill -INT {}", server.process.id())]).status().expect("it runs");
    assert!(server.process.wait().expect("it is our child").success());
    let files = std::fs::read_dir(server.folder.path()).expect("it exists").count();
    assert_eq!((processes_in(server.folder.path()), files), (Vec::new(), 0));
}
