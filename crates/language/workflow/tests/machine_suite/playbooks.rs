//! `call: fleet/NAME`: where a workflow may use it, and what its robot needs.

use serde_json::json;

use crate::machine_suite::driver::compile;
use crate::machine_suite::fixtures::Fixture;

const DRAIN: &str = "do: [{a: {call: fleet/node-drain, with: {node: '${ .node }'}}}]";

fn in_namespace(namespace: &str, rest: &str) -> String {
    format!("document: {{dsl: 1.0.3, namespace: {namespace}, name: b, version: 1.0.0}}\n{rest}")
}

/// Workflows for the stored journals.
pub(crate) fn fixtures() -> Vec<Fixture<'static>> {
    let workflow = compile(&in_namespace("fleet", DRAIN));
    let scope = "{tenantId: t, projectId: p, namespace: n, graphId: g}";
    let query =
        format!("do: [{{a: {{call: graph, with: {{scope: {scope}, operation: neighbors, nodeId: '${{ .node }}'}}}}}}]");
    vec![
        Fixture { name: "built-in functions", workflow, input: json!({"node": "n"}) },
        Fixture { name: "graphs", workflow: compile(&in_namespace("shop", &query)), input: json!({"node": "ada"}) },
    ]
}

#[test]
fn playbook_needs_only_a_new_interpreter() {
    let workflow = fleet_workflow::parse(in_namespace("fleet", DRAIN).as_bytes()).unwrap().workflow;
    assert_eq!((workflow.interpreter, fleet_workflow::needs(&workflow)), (8, Vec::new()));
}

#[test]
fn own_function_with_such_a_name_keeps_working() {
    let rest = format!("use: {{functions: {{fleet/node-drain: {{set: {{a: 1}}}}}}}}\n{DRAIN}");
    assert!(fleet_workflow::parse(in_namespace("shop", &rest).as_bytes()).unwrap().workflow.interpreter < 8);
}

#[test]
fn other_namespaces_and_secrets_are_refused() {
    let problems = fleet_workflow::parse(in_namespace("shop", DRAIN).as_bytes()).unwrap_err();
    assert!(problems[0].message.contains("namespace `fleet`"), "{problems:?}");
    let with_secret = format!("use: {{secrets: [key]}}\n{}", DRAIN.replace(".node", "$secrets.key"));
    let workflow = fleet_workflow::parse(in_namespace("fleet", &with_secret).as_bytes()).unwrap().workflow;
    assert!(fleet_workflow::unsupported(&workflow)[0].message.contains("$secrets"));
}
