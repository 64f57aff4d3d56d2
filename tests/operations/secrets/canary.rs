//! Jobs repeat secrets of all sources, and the test searches every place where Fleet keeps or shows something.
//!
//! A harmless marker takes the same ways. It must be in each place, which proves that the search reads that place.

use std::path::Path;
use std::process::Command;

use axum::http::{HeaderMap, StatusCode, Uri};
use base64::Engine;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use serde_json::{Value, json};

use super::vault::{ROOT_TOKEN, Vault};
use super::{configure, set, workflow};
use crate::harness::cluster::{Cluster, START_BOUND};
use crate::harness::jobs::until_state;
use crate::harness::raw::{http_response, local_request, tcp};
use crate::harness::tool::{Operator, send, text, until_api};
use crate::harness::wait::until;
use crate::operations::backup::plain_content;

const MARKER: &str = "marker-5be0c7d1a9";
/// Each secret, and the start of its value. No encoding for URLs or JSON changes that part.
const CANARIES: [(&str, &str); 3] =
    [("stored", "Kq7storedX2mW9zR4t"), ("vaulted", "Jd3vaultedB8nY5cL6"), ("filed", "Hs9filedV4pT1gN7wE")];
/// The end of each value, with characters that those encodings change.
const ENDING: &str = " /+&=\"%?x";

/// `word` as text, in hexadecimal, as a list of numbers, and in base64 at each offset.
fn forms(word: &str) -> Vec<String> {
    let hexadecimal = word.bytes().map(|byte| format!("{byte:02x}")).collect();
    let numbers = word.bytes().map(|byte| byte.to_string()).collect::<Vec<_>>();
    let base64 = (0..3).map(|skipped| {
        let rest = &word.as_bytes()[skipped..];
        STANDARD_NO_PAD.encode(&rest[..rest.len() / 3 * 3])
    });
    [word.to_owned(), hexadecimal, numbers.join(", "), numbers.join(",")].into_iter().chain(base64).collect()
}

/// The text around the first form of `word` in `content`.
fn find(content: &str, word: &str) -> Option<String> {
    let at = forms(word).iter().find_map(|form| content.find(form))?;
    let around = &content.as_bytes()[at.saturating_sub(200)..content.len().min(at + 100)];
    Some(String::from_utf8_lossy(around).into_owned())
}

/// The searched places by name, with their content.
#[derive(Default)]
struct Places(Vec<(String, String)>);

impl Places {
    fn add(&mut self, name: impl Into<String>, content: impl AsRef<[u8]>) {
        self.0.push((name.into(), String::from_utf8_lossy(content.as_ref()).into_owned()));
    }

    /// Adds the output of `fleetctl arguments`, once it has the marker.
    async fn add_command(&mut self, operator: &Operator, arguments: &[&str]) {
        let command = format!("fleetctl {}", arguments.join(" "));
        let output = until(&format!("the marker in `{command}`"), START_BOUND, || async {
            let run = operator.run(arguments).await;
            if run.stdout.contains(MARKER) { Ok(run.stdout + &run.stderr) } else { Err(format!("{run:?}")) }
        })
        .await;
        self.add(command, output);
    }

    async fn add_response(&mut self, port: u16, request: &[u8]) {
        let response = tcp(port, request).await.expect("the node responds");
        let name = String::from_utf8_lossy(request).lines().next().unwrap_or_default().to_owned();
        self.add(name, http_response(&response).expect("it is HTTP").1);
    }

    fn assert_only_marker(&self) {
        let secrets = CANARIES.iter().map(|(_, value)| *value).chain([ROOT_TOKEN]);
        let mut problems = Vec::new();
        for (place, content) in &self.0 {
            if find(content, MARKER).is_none() {
                problems.push(format!("{place}: the marker is missing in {} bytes", content.len()));
            }
            let found = secrets.clone().filter_map(|secret| find(content, secret));
            problems.extend(found.map(|around| format!("{place} has a secret: {around:?}")));
        }
        assert!(problems.is_empty(), "{}", problems.join("\n"));
    }
}

/// The content of all files below `path`.
fn files(path: &Path) -> Vec<u8> {
    match std::fs::read_dir(path) {
        Ok(entries) => entries.flatten().flat_map(|entry| files(&entry.path())).collect(),
        Err(_) => std::fs::read(path).unwrap_or_default(),
    }
}

/// Starts a server that repeats each request, with an error below `/fail`. Returns its address.
async fn start_echo() -> String {
    let echo = async |uri: Uri, headers: HeaderMap, body: String| {
        let status = if uri.path().starts_with("/fail") { StatusCode::BAD_REQUEST } else { StatusCode::OK };
        let values: Vec<_> = headers.values().filter_map(|value| value.to_str().ok()).collect();
        (status, [("x-address", uri.to_string())], format!("{body} {uri} {}", values.join(" ")))
    };
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let address = format!("http://{}", listener.local_addr().expect("it is bound"));
    // The task ends with the runtime of the test.
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(echo)).into_future());
    address
}

/// A call that sends the secret `name` in every part of a request.
fn call(address: &str, name: &str, output: &str) -> Value {
    let secret = format!("${{ $secrets.{name} }}");
    let authentication = json!({ "basic": { "username": "ada", "password": secret } });
    let kind = if output == "raw" { "application/x-www-form-urlencoded" } else { "application/json" };
    json!({ "call": "http", "with": {
        "method": "post",
        "endpoint": { "uri": format!("{address}/{secret}"), "authentication": authentication },
        "query": { "key": secret },
        "headers": { "x-key": secret, "content-type": kind },
        "body": { "marker": MARKER, "key": secret },
        "output": output,
    } })
}

/// A process that prints the secret `name` from its arguments, its input and its environment, and exits with `code`.
fn shell(name: &str, code: u8) -> Value {
    let secret = format!("${{ $secrets.{name} }}");
    let command = format!("cat; env; echo {MARKER} \"$1\"; echo {MARKER} \"$KEY\" >&2; exit {code}");
    let shell = json!({ "command": command, "arguments": [secret], "stdin": secret, "environment": { "KEY": secret } });
    json!({ "run": { "shell": shell } })
}

/// Runs a job that completes and two that fail, on both nodes. Returns their ids.
async fn run_jobs(cluster: &Cluster, operator: &Operator) -> Vec<String> {
    let (echo, names) = (start_echo().await, CANARIES.map(|(name, _)| name));
    let failing = |name: &str| [call(&format!("{echo}/fail"), name, "content"), shell(name, 3)];
    let mut tasks = Vec::new();
    for name in names {
        tasks.extend([call(&echo, name, "response"), call(&echo, name, "raw"), shell(name, 0)]);
        let keep = json!({ "do": [{ "keep": { "set": { "error": "${ $error }" } } }] });
        tasks.extend(failing(name).map(|task| json!({ "try": [{ "fail": task }], "catch": keep })));
    }
    tasks.push(json!({ "emit": { "event": { "with": { "source": "https://canary.example", "type": "echo", "data": "${ . }" } } } }));
    let ([http, _], [_, process]) = (failing("stored"), failing("vaulted"));
    let mut jobs = Vec::new();
    let runs = [(tasks, "robot", "completed"), (vec![http], "leader", "failed"), (vec![process], "robot", "failed")];
    for (tasks, tag, state) in runs {
        let named = tasks.into_iter().enumerate().map(|(number, task)| json!({ format!("task{number}"): task }));
        let file = workflow(MARKER, &names, &named.collect());
        let job = text(&operator.run_with(&["submit", "-", "--tag", tag, "-o", "json"], &file).await.json(0)["jobId"]);
        let ended = until_state(&cluster.client(), &job, state).await;
        let result = String::from_utf8_lossy(&[ended.output, ended.error].concat()).into_owned();
        assert!(result.contains(MARKER) && result.contains("***"), "the secret came back and was masked: {result}");
        jobs.push(job);
    }
    jobs
}

/// Stores the secrets, and adds the responses, also those to wrong requests.
async fn store(operator: &Operator, port: u16, places: &mut Places) {
    let value = format!("{}{ENDING}", CANARIES[0].1);
    let stored = set(operator, &["stored", "--namespace", MARKER], &value).await;
    places.add("fleetctl secret set", stored.stdout + &stored.stderr);
    let (json, body) = ([("content-type", "application/json")], json!({ "value": value }).to_string());
    assert_eq!(send(port, "PUT", &format!("/api/v1/secrets/{MARKER}"), &json, &body).await.0, 200);
    let missing = format!("/api/v1/secrets/{MARKER}-missing/rotate");
    places.add_response(port, &local_request("POST", &missing, &json, &body)).await;
    let form = format!("/name={MARKER}&/namespaces=not+a+name&/value={}", CANARIES[0].1);
    let headers = [("content-type", "application/x-www-form-urlencoded")];
    places.add_response(port, &local_request("POST", "/ui/do/secret_set", &headers, &form)).await;
}

/// Adds the content of an unencrypted backup and of a support bundle, which are written to `folder`.
async fn add_archives(operator: &Operator, folder: &Path, places: &mut Places) {
    let [backups, bundle] = ["backups", "support.tar.gz"].map(|name| folder.join(name).display().to_string());
    let created = operator.json(&["backup", "create", "--to", &backups, "--no-encrypt"]).await;
    places.add("the backup", plain_content(&text(&created["backups"][0]["place"])));
    let written = operator.run(&["support-bundle", "-f", &bundle]).await;
    let unpacked = Command::new("tar").args(["-xzOf", &bundle]).output().expect("it is installed");
    places.add(format!("the support bundle ({written:?})"), unpacked.stdout);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs Vault"]
async fn secrets_appear_nowhere() {
    let mut cluster = Cluster::new(MARKER, 4);
    let vault = Vault::start(&cluster).await;
    vault.run(&["kv", "put", "secret/canary", &format!("key={}{ENDING}", CANARIES[1].1)]);
    let config = configure(&cluster, "vault: {secrets: {vaulted: 'secret/canary#key'}}");
    std::fs::write(cluster.root().join("secrets/filed"), format!("{}{ENDING}", CANARIES[2].1)).expect("it is writable");
    for tag in ["leader", "robot"] {
        // The flow control of HTTP/2 would write most lines, and has no content.
        let arguments = ["--config", &config, "--tag", tag, "--log-level", "trace,h2::proto=debug"];
        cluster.add_node_at(vault.machine(), None, &arguments).await;
    }
    // Requests go to the second node, so that values also travel between the nodes.
    let (operator, port) = (Operator::at(cluster.nodes[1].endpoint()), cluster.nodes[1].http_port);
    let mut places = Places::default();
    until_api(port).await;
    store(&operator, port, &mut places).await;

    let mut pages =
        ["/", "/jobs", "/secrets", "/audit", "/logs?grep=secrets:1.0.0", "/api/v1/secrets"].map(str::to_owned).to_vec();
    let jobs = run_jobs(&cluster, &operator).await;
    for job in &jobs {
        for verb in ["get", "journal"] {
            places.add_command(&operator, &["job", verb, job, "-o", "json"]).await;
        }
        pages.push(format!("/jobs/{job}"));
    }
    places.add_command(&operator, &["job", "logs", &jobs[0]]).await;
    places.add_command(&operator, &["logs", "--job", &jobs[0]]).await;
    places.add_command(&operator, &["logs", "--level", "trace", "--grep", "secret|vault", "-n", "5000"]).await;
    for object in ["secret", "event", "audit", "job"] {
        places.add_command(&operator, &[object, "list", "-o", "json"]).await;
    }
    for page in pages {
        places.add_response(port, &local_request("GET", &page, &[], "")).await;
    }
    add_archives(&operator, cluster.root(), &mut places).await;
    for node in cluster.nodes.iter_mut().rev() {
        node.terminate(START_BOUND).await;
        places.add(format!("the output of {}", node.name), node.all_logs());
        places.add(format!("the log files of {}", node.name), files(&node.data_dir.join("logs")));
        places.add(format!("the data directory of {}", node.name), files(&node.data_dir));
    }
    places.assert_only_marker();
}

#[test]
fn search_finds_encoded_words() {
    for before in ["", "a", "ab"] {
        assert!(find(&STANDARD_NO_PAD.encode(format!("{before}{MARKER}{ENDING}")), MARKER).is_some(), "{before}");
    }
    assert!(find(&format!("{:?}", MARKER.as_bytes()), MARKER).is_some());
}
