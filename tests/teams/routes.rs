//! Each route works for a key that has only the actions that the reference lists for it.
//!
//! An operation may make several calls, and each call is checked by itself. So a route can need an action that nobody has
//! listed, and only a request about real objects shows that. `routes.txt` has such a request for each route.
//!
//! A key has a scope wherever its route permits one, because the checks of scopes make further calls.

use std::collections::{BTreeMap, BTreeSet};

use fleet_protocol::methods::{Access, Method, Scoping};
use fleet_protocol::roles::granting;
use serde_json::{Value, json};

use crate::harness::cluster::Cluster;
use crate::harness::jobs::JOB_BOUND;
use crate::harness::tool::{admin, send, text, until_api, words};
use crate::harness::wait::until;

/// A route of the reference.
struct Route {
    /// The verb and the path, such as `GET /jobs/{job}`.
    name: String,
    actions: Vec<String>,
}

impl Route {
    /// All routes for which the reference lists actions. The streams of events have none.
    fn all() -> Vec<Self> {
        let reference = std::fs::read_to_string("docs/reference/routes.md").expect("the reference exists");
        let route = |section: &str| {
            let (heading, rest) = section.split_once('\n')?;
            let (listed, _) = rest.split_once(" Action: ")?.1.split_once(" Roles: ")?;
            let actions = listed.split('`').skip(1).step_by(2).map(str::to_owned).collect();
            Some(Self { name: heading.replace('`', ""), actions })
        };
        reference.split("\n### ").skip(1).filter_map(route).collect()
    }

    fn serves(&self, verb: &str, path: &str) -> bool {
        let request = format!("{verb} {}", path.split('?').next().unwrap_or_default());
        let fits = |(own, given): (&str, &str)| own == given || own.starts_with('{');
        self.name.split('/').count() == request.split('/').count()
            && self.name.split('/').zip(request.split('/')).all(fits)
    }
}

/// A line of `routes.txt`.
struct Step<'a> {
    /// `admin`, `until`, or empty for the key of the route.
    mode: &'a str,
    verb: &'a str,
    path: &'a str,
    body: &'a str,
    /// The words after `=>`.
    results: Vec<&'a str>,
}

impl<'a> Step<'a> {
    fn parse(line: &'a str) -> Self {
        let (request, results) = line.split_once(" => ").unwrap_or((line, ""));
        let prefixed = request.split_once(' ').filter(|(mode, _)| ["admin", "until"].contains(mode));
        let (mode, request) = prefixed.unwrap_or(("", request));
        let (verb, request) = request.split_once(' ').expect("a line has a verb and a path");
        let (path, body) = request.split_once(' ').unwrap_or((request, ""));
        Self { mode, verb, path, body, results: results.split_whitespace().collect() }
    }

    /// The values that the step keeps, if the response is the expected one.
    fn judge(&self, (status, body): &(u16, Value)) -> Result<Vec<(String, String)>, String> {
        let unexpected = || format!("{} {}: status {status}: {body}", self.verb, self.path);
        let expected = self.results.iter().find_map(|word| word.parse::<u16>().ok());
        if !expected.map_or((200..300).contains(status), |expected| expected == *status) {
            return Err(unexpected());
        }

        let found =
            |pointer| body.pointer(pointer).map(|value| value.as_str().map_or(value.to_string(), str::to_owned));
        let mut kept = Vec::new();
        for (left, right) in self.results.iter().filter_map(|word| word.split_once('=')) {
            if !left.starts_with('/') {
                kept.push((left.to_owned(), found(right).ok_or_else(unexpected)?));
            } else if found(left).as_deref() != Some(right) {
                return Err(unexpected());
            }
        }
        Ok(kept)
    }
}

/// The API of a node, with a key for each list of actions.
struct Api {
    port: u16,
    admin_key: String,
    keys: BTreeMap<(Vec<String>, bool), String>,
}

impl Api {
    async fn send(&self, key: &str, verb: &str, path: &str, body: &str) -> (u16, Value) {
        let headers = [("X-API-Key", key), ("Content-Type", "application/json")];
        send(self.port, verb, &format!("/api/v1{path}"), &headers, body).await
    }

    async fn administer(&self, verb: &str, path: &str, body: &Value) -> Value {
        let (status, response) = self.send(&self.admin_key, verb, path, &body.to_string()).await;
        assert_eq!(status, 200, "{verb} {path} {body}: {response}");
        response
    }

    /// A key with only these `actions`. Those that lead to all others exist only in the role `admin`.
    async fn key_with(&mut self, actions: &[String], may_be_scoped: bool) -> String {
        if actions.iter().any(|action| granting(action).is_some()) {
            return self.admin_key.clone();
        }
        let rights = (actions.to_vec(), may_be_scoped);
        if let Some(key) = self.keys.get(&rights) {
            return key.clone();
        }

        let all = Method::ALL.iter().map(|method| method.rules());
        let rules: Vec<_> = all.filter(|rules| actions.iter().any(|action| action == rules.action)).collect();
        // Every role has the actions for anyone, but a role cannot be empty.
        let is_for_anyone = rules.iter().all(|rules| rules.access == Access::Anyone);
        let allowed = if is_for_anyone { json!(["workflow.check"]) } else { json!(actions) };
        self.administer("PUT", "/roles/narrow", &json!({ "actions": allowed })).await;

        // A key keeps the actions that its role had at its creation.
        let mut key = json!({ "name": format!("narrow-{}", self.keys.len()), "role": "narrow" });
        if may_be_scoped && rules.iter().all(|rules| rules.scoping != Scoping::Refused) {
            key["scope"] = json!({ "namespaces": ["shop"], "queues": ["invoices", "spare", "default", "schedules"] });
        }
        let key = text(&self.administer("POST", "/keys", &key).await["key"]);
        self.keys.insert(rights, key.clone());
        key
    }
}

/// `line` with each `$name` replaced by its value.
fn filled(line: &str, values: &BTreeMap<String, String>) -> String {
    // A name comes after its own beginnings, and must be replaced before them.
    values.iter().rev().fold(line.to_owned(), |line, (name, value)| line.replace(&format!("${name}"), value))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_route_needs_only_its_listed_actions() {
    let mut cluster = Cluster::new_secured("teams-routes", 8);
    let config = cluster.write_config("robot: {allow: {shell: true, secrets: ['*'], tools: [files]}}");
    cluster.add_node(&["--config", &config]).await;
    let port = cluster.nodes[0].http_port;
    until_api(port).await;
    let operator = admin(&cluster, 0);
    operator.until_accepted(&words("state set shop ready true")).await;
    let mut api =
        Api { port, admin_key: operator.create_key("all", &words("--role admin")).await, keys: BTreeMap::new() };

    let routes = Route::all();
    let mut uncalled: BTreeSet<&str> = routes.iter().map(|route| route.name.as_str()).collect();
    let mut values = BTreeMap::from([
        ("folder".to_owned(), cluster.root().display().to_string()),
        ("own".to_owned(), format!("http://127.0.0.1:{port}")),
        ("replica".to_owned(), env!("CARGO_BIN_EXE_test-replica").to_owned()),
    ]);
    let mut failures = Vec::new();
    let script = std::fs::read_to_string("tests/teams/routes.txt").expect("the requests exist");
    for line in script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let line = filled(line, &values);
        if let Some((name, value)) = line.strip_prefix("let ").and_then(|rest| rest.split_once(' ')) {
            values.insert(name.to_owned(), value.to_owned());
            continue;
        }

        // It shows which request has not returned.
        println!("{line}");
        let step = Step::parse(&line);
        let as_admin = async |api: &Api| step.judge(&api.send(&api.admin_key, step.verb, step.path, step.body).await);
        let result = match step.mode {
            "admin" => as_admin(&api).await,
            "until" => Ok(until(&format!("`{line}` after {failures:#?}"), JOB_BOUND, || as_admin(&api)).await),
            _ => {
                let serving = routes.iter().filter(|route| route.serves(step.verb, step.path));
                let route = serving.min_by_key(|route| route.name.matches('{').count()).expect(&line);
                uncalled.remove(route.name.as_str());
                let further = step.results.iter().filter_map(|word| word.strip_prefix('+')).map(str::to_owned);
                let actions: Vec<String> = route.actions.iter().cloned().chain(further).collect();
                let key = api.key_with(&actions, !step.results.contains(&"unscoped")).await;
                step.judge(&api.send(&key, step.verb, step.path, step.body).await)
            }
        };
        match result {
            Ok(kept) => values.extend(kept),
            Err(failure) => failures.push(failure),
        }
    }

    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(routes.len() > 200, "the reference has another format");
    assert!(uncalled.is_empty(), "routes.txt needs a request for {uncalled:#?}");
}
