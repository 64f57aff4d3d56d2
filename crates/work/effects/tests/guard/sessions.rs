//! Tool servers that live as long as their job: one process for all calls, its limits, and lost sessions.

use std::path::Path;
use std::time::Duration;

use fleet_core::{Clock, JobId, SystemClock};
use fleet_effects::{EffectContext, EffectReport, Interruption, Lease};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::effect::call::McpTransport;
use fleet_workflow::machine::effect::tool::{FileRules, ToolRequest};
use fleet_workflow::machine::event::{ERROR_TEXT_BYTES_MAX, ToolSession};
use fleet_workflow::machine::secret::{SecretEffect, SecretPlace};
use serde_json::{Value, json};

use crate::fixture::{BOUND, Case, Fixture, block_on, error, eventually, ok};

pub(crate) const PYTHON_CASES: &[Case] = &[
    ("calls_of_a_job_share_one_process", || block_on(calls_of_a_job_share_one_process())),
    ("call_to_a_lost_session_does_not_run", || block_on(call_to_a_lost_session_does_not_run())),
    ("killed_desktop_warns_of_the_clipboard", || block_on(killed_desktop_warns_of_the_clipboard())),
    ("session_ends_at_its_limits", || block_on(session_ends_at_its_limits())),
    ("interrupted_call_ends_its_session", || block_on(interrupted_call_ends_its_session())),
    ("idle_session_follows_its_lease", || block_on(idle_session_follows_its_lease())),
    ("session_hides_secrets_of_earlier_calls", || block_on(session_hides_secrets_of_earlier_calls())),
];

pub(crate) const CASES: &[Case] = &[("session_needs_permission", || block_on(session_needs_permission()))];

/// A server that remembers all arguments. It starts a process in another session, as a browser does.
const SERVER: &str = r#"
import base64, json, os, subprocess, sys, time

subprocess.Popen(["sleep", "600"], start_new_session=True)
seen = []
for line in sys.stdin:
    message = json.loads(line)
    result, given = {}, message.get("params", {})
    if message["method"] == "tools/call":
        open("ran", "a").write(given["name"] + "\n")
        print("serving", given["name"], file=sys.stderr, flush=True)
        if given["name"] == "hang":
            time.sleep(600)
        if given["name"] == "crash":
            sys.exit("no more tools")
        seen.append(given["arguments"].get("n"))
        result = {"structuredContent": {"seen": seen, "folder": os.environ["TMPDIR"]}, "content": []}
        if given["name"] == "moan":
            result = {"isError": True, "content": [{"type": "text", "text": "x" * (5 << 20)}]}
        if given["name"] == "large":
            result["content"] = [{"type": "image", "mimeType": "image/png", "data": base64.b64encode(bytes(3 << 20)).decode()}]
    if "id" in message:
        print(json.dumps({"jsonrpc": "2.0", "id": message["id"], "result": result}), flush=True)
"#;

fn request(tool: &str, number: Value, session: Option<&String>) -> ToolRequest {
    ToolRequest {
        server: "memo".to_owned(),
        transport: Some(McpTransport::Stdio {
            command: "python3".to_owned(),
            arguments: vec!["-c".to_owned(), SERVER.to_owned()].into(),
            environment: Vec::new().into(),
        }),
        tool: tool.to_owned(),
        arguments: json!({"n": number}).into(),
        session: session.cloned(),
        idle_ms: 600_000,
        total_ms: 600_000,
        is_stateless: false,
        files: FileRules::default(),
    }
}

async fn run_in(fixture: &Fixture, context: EffectContext, effect: Effect) -> EffectReport {
    tokio::time::timeout(BOUND, fixture.effects.run(context, &effect)).await.expect("the call ends in time")
}

async fn call(fixture: &Fixture, request: ToolRequest) -> EffectReport {
    run_in(fixture, fixture.context.clone(), Effect::Tool(Box::new(request))).await
}

fn id(report: &EffectReport) -> Option<String> {
    match &report.session {
        Some(ToolSession::Open(id)) => Some(id.clone()),
        _ => None,
    }
}

/// Starts a session and returns its id.
async fn open(fixture: &Fixture) -> String {
    id(&call(fixture, request("note", json!(1), None)).await).expect("the server holds state")
}

/// The detail of the `lost` error of a call in `session`.
async fn lost(fixture: &Fixture, session: &String) -> String {
    let error = error(call(fixture, request("late", json!(9), Some(session))).await);
    assert!(error.is_lost(), "{error:?}");
    let ran = std::fs::read_to_string(fixture.directory.path().join("ran")).unwrap_or_default();
    assert!(!ran.contains("late"), "the tool ran");
    error.detail.unwrap()
}

async fn calls_of_a_job_share_one_process() {
    let fixture = Fixture::new();
    let session = open(&fixture).await;
    let second = call(&fixture, request("large", json!(2), Some(&session))).await;
    assert_eq!((id(&second).as_ref(), second.files[0].1.len()), (Some(&session), 3 << 20));
    assert!(second.stderr_tail.ends_with("serving large\n"), "{}", second.stderr_tail);
    let second = ok(second);
    assert_eq!(second["seen"], json!([1, 2]));
    let long = error(call(&fixture, request("moan", json!(3), Some(&session))).await);
    assert_eq!(long.detail.unwrap().len(), ERROR_TEXT_BYTES_MAX, "a journal record has a limit");
    let other = EffectContext { job: JobId::generate(), ..fixture.context.clone() };
    let others = run_in(&fixture, other.clone(), Effect::Tool(Box::new(request("note", json!(3), None)))).await;
    assert_eq!(ok(others)["seen"], json!([3]), "another job has its own process");
    let folder = Path::new(second["folder"].as_str().unwrap());
    assert!(folder.is_dir() && fixture.alive().len() >= 2);
    fixture.effects.end_tools(fixture.context.job).await;
    assert!(fixture.alive().is_empty() && !folder.exists(), "the end of the job leaves nothing");
    assert!(!crate::fixture::alive(&other.key()).is_empty());
    fixture.effects.end_all().await;
    assert!(crate::fixture::alive(&other.key()).is_empty());
}

async fn call_to_a_lost_session_does_not_run() {
    let fixture = Fixture::new();
    assert!(lost(&fixture, &"of another robot".to_owned()).await.contains("another robot"));
    let session = open(&fixture).await;
    let crashed = error(call(&fixture, request("crash", json!(2), Some(&session))).await);
    assert!(crashed.is_lost() && crashed.detail.unwrap().contains("no more tools"));
    assert!(fixture.alive().is_empty());
    lost(&fixture, &session).await;
    let next = open(&fixture).await;
    assert_ne!(next, session);
    lost(&fixture, &session).await;
    let stateless = call(&fixture, ToolRequest { is_stateless: true, ..request("note", json!(2), None) }).await;
    assert_eq!((id(&stateless), &ok(stateless)["seen"]), (None, &json!([1, 2])));
    fixture.effects.end_all().await;
}

async fn killed_desktop_warns_of_the_clipboard() {
    let fixture = Fixture::new();
    for server in ["desktop", "memo"] {
        let to_server = |request: ToolRequest| ToolRequest { server: server.to_owned(), ..request };
        let session = id(&call(&fixture, to_server(request("note", json!(1), None))).await);
        for tool in ["crash", "late"] {
            let report = call(&fixture, to_server(request(tool, json!(2), session.as_ref()))).await;
            let detail = error(report).detail.unwrap();
            assert_eq!(detail.contains("may remain on the clipboard"), server == "desktop", "{detail}");
        }
    }
}

async fn session_ends_at_its_limits() {
    let fixture = Fixture::new();
    let session = id(&call(&fixture, ToolRequest { idle_ms: 50, ..request("note", json!(1), None) }).await).unwrap();
    eventually(|| fixture.alive().is_empty(), "the idle server ends").await;
    assert!(lost(&fixture, &session).await.contains("`idle`"));
    let stopped = error(call(&fixture, ToolRequest { total_ms: 300, ..request("hang", json!(1), None) }).await);
    assert!(stopped.is_lost() && stopped.detail.unwrap().contains("`total`"));
    assert!(fixture.alive().is_empty());
}

async fn interrupted_call_ends_its_session() {
    let fixture = Fixture::new();
    let session = open(&fixture).await;
    let cancel = async {
        let ran = fixture.directory.path().join("ran");
        eventually(|| std::fs::read_to_string(&ran).is_ok_and(|ran| ran.contains("hang")), "the tool runs").await;
        fixture.cancel.send_replace(true);
    };
    let (report, ()) = tokio::join!(call(&fixture, request("hang", json!(2), Some(&session))), cancel);
    assert_eq!((report.outcome, fixture.alive()), (Err(Interruption::Cancelled), Vec::new()));
    fixture.cancel.send_replace(false);
    assert!(lost(&fixture, &session).await.contains("was cancelled"));
}

async fn idle_session_follows_its_lease() {
    let first_end = SystemClock.boot_now().saturating_add(Duration::from_secs(3));
    let (keeper, lease) = Lease::until(first_end);
    let fixture = Fixture::with_lease(lease);
    let session = open(&fixture).await;
    keeper.renew(first_end.saturating_add(BOUND));
    eventually(|| SystemClock.boot_now() > first_end.saturating_add(Duration::from_millis(200)), "time passes").await;
    assert_eq!(ok(call(&fixture, request("note", json!(2), Some(&session))).await)["seen"], json!([1, 2]));
    keeper.end_now();
    eventually(|| fixture.alive().is_empty(), "the server ends with the lease").await;
}

async fn session_hides_secrets_of_earlier_calls() {
    let fixture = Fixture::allowing(&["shell", "secret:key"], Lease::unlimited());
    let place = SecretPlace { pointer: "/Tool/arguments/n".to_owned(), at: 0, keys: vec!["key".to_owned()] };
    let effect = Effect::Tool(Box::new(request("note", json!(""), None)));
    let sealed = Effect::Secret(Box::new(SecretEffect { effect, secrets: vec![place], connection: None }));
    let session = id(&run_in(&fixture, fixture.context.clone(), sealed).await);
    let report = call(&fixture, request("note", json!(2), session.as_ref())).await;
    assert!(report.stderr_tail.contains("replaced a secret"), "{report:?}");
    assert_eq!(ok(report)["seen"], json!(["***", 2]));
    fixture.effects.end_all().await;
}

async fn session_needs_permission() {
    let fixture = Fixture::allowing(&["http"], Lease::unlimited());
    assert_eq!(error(call(&fixture, request("note", json!(1), None)).await).status, 403, "a program needs `shell`");
    let files = ToolRequest { server: "files".to_owned(), transport: None, ..request("list", json!(null), None) };
    assert!(error(call(&fixture, files).await).detail.unwrap().contains("robot.allow.tools"));
}
