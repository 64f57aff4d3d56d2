//! Runs `call: graph`. A job reaches the tenant that has the name of its namespace.

use fleet_contracts::graph::{ALL_TENANTS, Code};
use fleet_core::{Error, ErrorKind};
use fleet_gateway::functions::{ARRIVES_WITHIN, FunctionCall, given};
use fleet_operations::graphs::capsule;
use fleet_protocol::client::until_led;
use fleet_protocol::roles::Rights;
use fleet_protocol::scope::Scope;
use fleet_semantics::Semantics;
use fleet_trust::principal::{ActingJob, Principal};
use fleet_workflow::dsl::call::graph::GRAPH;
use serde_json::Value;

use crate::Graphs;

/// What a job may do with the graphs that it reaches.
const ACTIONS: [&str; 4] = ["graph.get", "graph.commit", "graph.tag", "graph.untag"];

pub(crate) async fn run(_: &Graphs, call: FunctionCall) -> Result<Value, Error> {
    let (_, spec) = until_led(ARRIVES_WITHIN, || call.rows()).await?;
    let namespaces = Vec::from_iter(Some(spec.workflow.namespace.clone()).filter(|name| name != ALL_TENANTS));
    let actions = ACTIONS.map(str::to_owned).into();
    let rights = Rights { role: GRAPH.to_owned(), actions, scope: Scope { namespaces, ..Scope::default() } };
    let principal = Principal::Workflow { name: spec.workflow.to_string() };
    let calls = call.calls_of(ActingJob { job: call.job, rights, principal });

    // An expression for a missing value must not mean the newest commit.
    if call.arguments.get("commitId").is_some_and(Value::is_null) {
        return Err(Error::new(ErrorKind::InvalidInput, "`commitId` is null; leave it out for the newest commit"));
    }
    let request = fleet_operations::parse(given(call.arguments)?.into())?;
    let key = Some(call.key).filter(|_| Semantics::of(spec.interpreter).linear_commits);
    let shows_warnings = key.is_some();

    let capsule::Reply { mut data, warnings } = capsule::run(calls, request, key).await?;
    if let Some(members) = data.as_object_mut().filter(|_| shows_warnings && !warnings.is_empty()) {
        members.insert("warnings".to_owned(), warnings.into());
    }
    Ok(data)
}

/// The title of an error is its code, as in Demon.
pub(crate) fn wording(_: &str, error: &Error) -> (String, String) {
    let (code, message) = Code::split(error);
    (code, format!("{GRAPH}: {message}"))
}
