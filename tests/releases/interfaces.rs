//! The names that an [`Office`] shows: HTTP routes, OpenAPI, MCP, tools, and the JSON of its commands.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::contract::{Names, add_keys};
use super::office::{Office, reception, workshop};
use crate::harness::node::binary;
use crate::harness::raw::http_response;
use crate::harness::tool::words;

/// The prefixes below which the routes of `rest` and `ui` are mounted.
const PREFIXES: [&str; 6] =
    ["", "/api", "/api/v1", "/api/casare/api/v1", "/api/tenants/{tenant}", "/api/v1/rituals/{ritual}"];
/// Members that have names of the user's choice as their keys.
const MAPS: [&str; 2] = ["started", "labels"];
/// Members that appear only some time after the start of a node.
const LATE_MEMBERS: [&str; 2] = ["json service list: services[].load.", "json service list: services[].replicas[]."];

/// Commands of `fleetctl`, with their arguments after `:`. The name of a job in the office stands for its id.
const COMMANDS: [&str; 46] = [
    "queue list",
    "queue get: payments",
    "queue create: asked",
    "queue set: asked --retries 1",
    "queue pause: asked",
    "queue resume: asked",
    "queue delete: asked",
    r#"queue add: letters --data {"id":"b"}"#,
    "job list",
    "job get: dead",
    "job get: continued",
    "job journal: continued",
    "deadletter list: --all",
    "deadletter get: dead",
    "deadletter retry: dead --yes",
    "job retry: resolved --from failed-task --again job:resolved",
    "schedule list",
    "schedule get: leap-day",
    "schedule preview: leap-day",
    "schedule trigger: leap-day",
    "schedule pause: leap-day",
    "trigger list",
    "trigger get: orders",
    "trigger create: asked --webhook --auth header",
    "approval list",
    "approval get: expense",
    "approval deny: expense",
    "key list",
    "key create: asked --role viewer",
    "user list",
    "user create: asked --role viewer",
    "role list",
    "policy list",
    "secret list",
    "whoami",
    "audit list",
    "audit verify",
    "incident list",
    "incident show: INC-1",
    "alert rules",
    "announce: Asked",
    "backup list",
    "maintenance status",
    "store status",
    "report security",
    "streams",
];

/// Adds the names that `office` shows. `recorded` has the names of the release, unless they are being written.
pub(super) fn add_interfaces(office: &Office, recorded: Option<&str>, names: &mut Names) {
    let key = office.admin.must(&words("key create names --role admin"));
    let header = ("X-API-Key", key["key"].as_str().expect("a key"));
    let (_, document) = http_response(&office.request("GET", "/api/v1/openapi.json", &[header], "")).expect("HTTP");
    let document: Value = serde_json::from_str(&document).expect("the OpenAPI document is JSON");
    add_openapi(&document, names);
    for path in recorded.map_or_else(|| possible_paths(&document), recorded_paths) {
        // No route has this method, so the router lists its methods and nothing runs.
        let response = office.request("OPTIONS", &path.replace(['{', '}', '*'], ""), &[header], "");
        let response = String::from_utf8_lossy(&response);
        let methods = response.lines().filter_map(|line| line.strip_prefix("allow: ")).flat_map(|list| list.split(','));
        names.extend(methods.filter(|method| *method != "HEAD").map(|method| format!("path {method} {path}")));
    }
    let (_, listed) = office.post("/mcp", &[header], &json!({ "jsonrpc": "2.0", "id": 1, "method": "tools/list" }));
    add_tools("mcp", &listed["result"]["tools"], names);
    for (server, tools) in describe_tools().as_object().expect("an object") {
        add_tools(&format!("tool {server}"), tools, names);
    }
    for command in COMMANDS.into_iter().chain(workshop::COMMANDS).chain(reception::COMMANDS) {
        let (verb, arguments) = command.split_once(": ").unwrap_or((command, ""));
        let job_or =
            |word| office.facts["jobs"][word].as_str().filter(|_| !verb.starts_with("schedule")).unwrap_or(word);
        let line: Vec<&str> = verb.split(' ').chain(arguments.split_whitespace().map(job_or)).collect();
        let answers = office.admin.answers(&line);
        assert!(!answers.is_empty(), "`{command}` printed no JSON: {:?}", office.admin.run(&line));
        answers.iter().for_each(|answer| add_keys(&format!("json {verb}: "), answer, names));
    }
    names.retain(|name| !name.starts_with("json ") || !MAPS.iter().any(|map| name.contains(&format!("{map}."))));
    names.retain(|name| !LATE_MEMBERS.iter().any(|member| name.starts_with(member)));
}

fn recorded_paths(recorded: &str) -> BTreeSet<String> {
    recorded.lines().filter_map(|line| Some(line.strip_prefix("path ")?.split_once(' ')?.1.to_owned())).collect()
}

/// The paths of the OpenAPI document, and those that the sources of the other routes name, below each prefix.
fn possible_paths(document: &Value) -> BTreeSet<String> {
    let documented = document["paths"].as_object().expect("an object").keys();
    let mut paths: BTreeSet<String> = documented.map(|path| format!("/api/v1{path}")).collect();
    let crates = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates");
    let mut sources = vec![crates.join("api/rest/src"), crates.join("api/ui/src")];
    while let Some(source) = sources.pop() {
        if source.is_dir() {
            sources.extend(std::fs::read_dir(source).expect("it is readable").flatten().map(|entry| entry.path()));
        } else if source.extension().is_some_and(|extension| extension == "rs") {
            let code = std::fs::read_to_string(source).expect("it is text");
            for line in code.lines() {
                let prefixes = if line.contains(".route(") { &PREFIXES[..3] } else { &PREFIXES[1..] };
                let is_route = [".route(", "Route::new(", "Route::missing("].iter().any(|call| line.contains(call));
                let named = line.split('"').filter(|text| is_route && text.starts_with('/') && !text.contains(' '));
                paths.extend(named.flat_map(|path| prefixes.iter().map(move |prefix| format!("{prefix}{path}"))));
            }
        }
    }
    paths
}

/// Adds the operations with their actions and parameters, and the members of all schemas.
fn add_openapi(document: &Value, names: &mut Names) {
    for (path, operations) in document["paths"].as_object().expect("an object") {
        for (method, operation) in operations.as_object().expect("an object") {
            let place = format!("operation {} {path}", method.to_uppercase());
            names.insert(format!("{place} is {}", operation["operationId"].as_str().expect("it has an id")));
            let description = operation["description"].as_str().unwrap_or_default();
            let action = description.split_once("Action: `").and_then(|(_, rest)| rest.split('`').next());
            names.extend(action.map(|action| format!("{place} needs {action}")));
            let parameters = operation["parameters"].as_array().into_iter().flatten();
            names.extend(parameters.filter_map(|one| one["name"].as_str()).map(|name| format!("{place} takes {name}")));
            add_schema(
                &format!("{place} body"),
                &operation["requestBody"]["content"]["application/json"]["schema"],
                names,
            );
            add_schema(
                &format!("{place} returns"),
                &operation["responses"]["200"]["content"]["application/json"]["schema"],
                names,
            );
        }
    }
    for (name, schema) in document["components"]["schemas"].as_object().expect("an object") {
        add_schema(&format!("schema {name}"), schema, names);
    }
}

/// Adds the members, types and constants of a JSON Schema, and the schemas that it refers to.
fn add_schema(place: &str, schema: &Value, names: &mut Names) {
    if let Some((_, name)) = schema["$ref"].as_str().and_then(|reference| reference.rsplit_once('/')) {
        names.insert(format!("{place} is {name}"));
    }
    for (keyword, label) in [("type", "type"), ("enum", "value"), ("x-extensible-enum", "value"), ("const", "value")] {
        let values =
            schema.get(keyword).map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice));
        names.extend(values.into_iter().flatten().map(|value| format!("{place} has {label} {value}")));
    }
    for (member, schema) in schema["properties"].as_object().into_iter().flatten() {
        names.insert(format!("{place}.{member}"));
        add_schema(&format!("{place}.{member}"), schema, names);
    }
    if let Some(items) = schema.get("items") {
        add_schema(&format!("{place}[]"), items, names);
    }
    for choice in ["anyOf", "oneOf", "allOf"].iter().filter_map(|key| schema[key].as_array()).flatten() {
        add_schema(place, choice, names);
    }
}

fn describe_tools() -> Value {
    let described = Command::new(binary("fleet-tools")).args(["describe", "-o", "json"]).output();
    serde_json::from_slice(&described.expect("it can be started").stdout).expect("it prints JSON")
}

/// Adds the tools of an MCP server with their arguments.
fn add_tools(server: &str, tools: &Value, names: &mut Names) {
    for tool in tools.as_array().unwrap_or_else(|| panic!("{server} lists no tools")) {
        let place = format!("{server} {}", tool["name"].as_str().expect("a name"));
        add_schema(&place, &tool["inputSchema"], names);
        names.insert(place);
    }
}
