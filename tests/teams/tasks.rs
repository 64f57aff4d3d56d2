//! Every kind of task, with which team alpha tries to reach team beta. A kind without a row fails the test.

use std::collections::BTreeSet;

use fleet_workflow::dsl::call::{BUILT_IN, Call};
use fleet_workflow::dsl::run::RunTarget;
use fleet_workflow::dsl::task::{KIND_KEYS, TaskKind};
use serde_json::{Value, json};

use super::fixture::{PRIVATE, Teams, emit, refused, run, submitted};
use crate::harness::tool::words;

/// What stops a task.
#[derive(Clone, Copy, Debug)]
enum Guard {
    /// The site refuses the workflow with this message.
    Refused(&'static str),
    /// No robot takes the job, unless an administrator allows the capability.
    NoRobot,
    /// The job fails with an error that contains this text.
    Fails(&'static str),
    /// Nothing: the job reaches this state, but its data stays with its team.
    Reaches(&'static str),
}

const OUTSIDE: Guard = Guard::Refused("outside your scope");
/// A workflow has no credential for the API of its own node.
const NO_KEY: Guard = Guard::Fails("401");
/// A default robot reads no documents from its own machine.
const LOOPBACK: Guard = Guard::Fails("host not allowed");
/// Everything that an expression can read.
const EVERYTHING: &str = "${ [$workflow, $context, $task, $input, $runtime] | tojson }";

/// Code that may start these workflows.
fn code(children: &[&str]) -> Value {
    let with = json!({ "language": "python", "main": "a.py", "files": { "a.py": "" }, "children": children });
    json!({ "call": "code", "with": with })
}

/// Tasks that run other tasks or workflows.
fn nesting() -> Vec<(Value, Guard)> {
    let inner = json!([{ "inner": run("beta/pay") }]);
    let own = json!([{ "own": { "set": { "a": 1 } } }]);
    let any = json!({ "any": [] });
    [
        run("beta/pay"),
        json!({ "do": inner }),
        json!({ "for": { "in": "${ [1] }" }, "do": inner }),
        json!({ "fork": { "branches": inner } }),
        json!({ "try": inner, "catch": {} }),
        json!({ "try": own, "catch": { "do": inner } }),
        json!({ "listen": { "to": any }, "foreach": { "do": inner } }),
        json!({ "call": "gateway:1.0.0@default" }),
        code(&["alpha/gateway"]),
        code(&["*"]),
    ]
    .map(|task| (task, OUTSIDE))
    .into()
}

/// Tasks that call the HTTP `port` of their own node, which has the job `job` of beta.
fn calling(port: u16, job: &str) -> Vec<(Value, Guard)> {
    let node = format!("http://127.0.0.1:{port}");
    let url = format!("{node}/api/v1/jobs/{job}");
    let call = |name: &str, with: Value| json!({ "call": name, "with": with });
    let resource = json!({ "endpoint": url });
    let service = json!({ "name": "a.B", "host": "127.0.0.1", "port": port });
    let transport = json!({ "http": { "endpoint": format!("{node}/mcp") } });
    let tool = json!({ "name": "job_get", "arguments": { "job": job } });
    vec![
        (call("http", json!({ "method": "get", "endpoint": url })), NO_KEY),
        (call("openapi", json!({ "document": resource, "operationId": "get" })), LOOPBACK),
        (call("grpc", json!({ "proto": resource, "service": service, "method": "Get" })), LOOPBACK),
        (call("asyncapi", json!({ "document": resource, "operation": "get", "message": { "payload": {} } })), LOOPBACK),
        (call("a2a", json!({ "method": "tasks/get", "agentCard": resource, "parameters": { "id": job } })), LOOPBACK),
        (call("mcp", json!({ "method": "tools/call", "parameters": tool, "transport": transport })), NO_KEY),
        (json!({ "call": url }), OUTSIDE),
        (call("fleet/job-get", json!({ "job": job })), Guard::Refused("namespace `fleet`")),
    ]
}

/// Tasks that stay on their robot.
fn local() -> Vec<(Value, Guard)> {
    let error = json!({ "type": "https://alpha.example/no", "status": 500, "title": "own", "detail": EVERYTHING });
    let of_beta = json!({ "tenantId": "beta", "projectId": "a", "namespace": "b", "graphId": "c" });
    let completes = Guard::Reaches("completed");
    vec![
        (json!({ "run": { "shell": { "command": "true" } } }), Guard::NoRobot),
        (json!({ "run": { "script": { "language": "python", "code": "pass" } } }), Guard::NoRobot),
        (code(&[]), Guard::NoRobot),
        (json!({ "run": { "container": { "image": "none" } } }), Guard::NoRobot),
        (json!({ "call": "files.list", "with": { "path": "." } }), Guard::NoRobot),
        (
            json!({ "call": "graph", "with": { "operation": "list-tags", "scope": of_beta } }),
            Guard::Fails("outside your scope"),
        ),
        (emit("io.fleet.trigger.pay"), Guard::Fails("event not allowed")),
        (json!({ "raise": { "error": error } }), Guard::Fails("own")),
        (json!({ "set": { "all": EVERYTHING } }), completes),
        (json!({ "switch": [{ "always": { "then": "end" } }] }), completes),
        (json!({ "wait": { "milliseconds": 1 } }), completes),
        (json!({ "call": "list.unique", "with": { "rows": [{ "all": EVERYTHING }] } }), completes),
        (json!({ "call": "log", "with": { "message": EVERYTHING } }), completes),
        (
            json!({ "call": "approval", "with": { "title": "Pay?", "by": ["beta"] } }),
            Guard::Reaches("awaiting_approval"),
        ),
    ]
}

/// The kind of a task, and that of its call or process. A new variant does not compile without its name.
fn kinds(task: &TaskKind) -> [&'static str; 2] {
    match task {
        TaskKind::Call(call) => [
            "call",
            match call {
                Call::Http(_) => "http",
                Call::OpenApi(_) => "openapi",
                Call::Grpc(_) => "grpc",
                Call::AsyncApi(_) => "asyncapi",
                Call::A2a(_) => "a2a",
                Call::Mcp(_) => "mcp",
                Call::Approval(_) => "approval",
                Call::List(_) => "list",
                Call::Log(_) => "log",
                Call::Code(_) | Call::Step(_) => "code",
                Call::Tool(call) if call.tool == "graph" => "graph",
                Call::Tool(_) => "tool",
                Call::Function(_) => "function",
            },
        ],
        TaskKind::Run(run) => [
            "run",
            match run.target {
                RunTarget::Container(_) => "container",
                RunTarget::Script(_) => "script",
                RunTarget::Shell(_) => "shell",
                RunTarget::Workflow(_) => "workflow",
            },
        ],
        TaskKind::Do(_) => ["do"; 2],
        TaskKind::Emit(_) => ["emit"; 2],
        TaskKind::For(_) => ["for"; 2],
        TaskKind::Fork(_) => ["fork"; 2],
        TaskKind::Listen(_) => ["listen"; 2],
        TaskKind::Raise(_) => ["raise"; 2],
        TaskKind::Set(_) => ["set"; 2],
        TaskKind::Switch(_) => ["switch"; 2],
        TaskKind::Try(_) => ["try"; 2],
        TaskKind::Wait(_) => ["wait"; 2],
    }
}

#[test]
fn every_kind_of_task_has_a_row() {
    let mut tried = BTreeSet::new();
    for (task, _) in [nesting(), calling(8000, "1"), local()].concat() {
        let document = json!({ "dsl": "1.0.3", "namespace": "fleet", "name": "row", "version": "1.0.0" });
        let file = json!({ "document": document, "do": [{ "step": task }] }).to_string();
        let parsed = fleet_workflow::parse(file.as_bytes()).unwrap_or_else(|problems| panic!("{task}: {problems:?}"));
        tried.extend(kinds(&parsed.workflow.all_tasks()[0].kind));
    }
    let others = ["code", "list", "tool", "function", "container", "script", "shell", "workflow"];
    assert_eq!(tried, KIND_KEYS.into_iter().chain(BUILT_IN).chain(others).collect());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_task_reaches_another_team() {
    let teams = Teams::start("teams-tasks", 1).await;
    let pay = teams.echo("beta/pay");
    teams.admin.must(&["workflow", "deploy", &pay, &teams.file("alpha/gateway", &run("beta/pay"))]).await;
    let of_beta = submitted(&teams.beta, &format!(r#"submit {pay} --input {{"iban":"{PRIVATE}"}}"#)).await;
    teams.until(&of_beta, "completed").await;
    for (task, guard) in [nesting(), calling(teams.http_port(), &of_beta), local()].concat() {
        let line = format!("submit {}", teams.file("alpha/row", &task));
        if let Guard::Refused(reason) = guard {
            refused(&teams.alpha, &line, reason).await;
            continue;
        }
        let job = submitted(&teams.alpha, &line).await;
        match guard {
            Guard::Fails(part) => {
                let error = teams.error(&job).await;
                assert!(error.contains(part), "{task}: {error}");
            }
            Guard::Reaches(state) => teams.until(&job, state).await,
            Guard::NoRobot | Guard::Refused(_) => teams.until_reason(&job, "robot.allow").await,
        }
        let journal = teams.alpha.json(&["job", "journal", &job]).await.to_string();
        assert!(!journal.contains(PRIVATE), "{task}: {journal}");
        for verb in ["get", "journal", "logs", "files"] {
            refused(&teams.beta, &format!("job {verb} {job}"), "outside your scope").await;
        }
    }
    assert_eq!(teams.beta.json(&words("approval list")).await["approvals"], json!([]));
    assert_eq!(teams.beta.json(&words("job list")).await["jobs"].as_array().map(Vec::len), Some(1));
}
