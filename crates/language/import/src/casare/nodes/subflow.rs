//! Nodes that run another converted file as a child job, and the ports of such a file.

use serde_json::{Value, json};

use crate::casare::document::{NAMESPACE, workflow_name};
use crate::casare::expr::Expr;
use crate::casare::node::Node;
use crate::casare::step::{NodeType, Outcome, Step};
use crate::casare::task;

pub(super) const TYPES: &[NodeType] = &[
    ("SubflowNode CallSubworkflowNode ExecuteWorkflowNode", call),
    ("SubflowInputNode", |node| Ok(Step::default().port("value", node.variable(&port_name(node, "input"))))),
    ("SubflowOutputNode", output),
];

const TARGET: &str = "subflow_id subworkflow_id workflow_id workflow_name subflow_path workflow_path";
/// The other parameters of a call. All remaining ones are inputs of the subflow.
const OPTIONS: &str =
    "subflow_name execution_mode wait_for_result timeout_seconds timeout retry_count retry_delay retry_interval";

fn port_name(node: &Node<'_>, default: &str) -> String {
    node.name("port_name").unwrap_or_else(|| default.to_owned())
}

fn output(node: &Node<'_>) -> Outcome {
    Ok(Step::default().port("result", node.required("value")?).store(Some(port_name(node, "output")), "result"))
}

fn call(node: &Node<'_>) -> Outcome {
    let path = node.choice(TARGET, "")?;
    // The editor saves both the id and the path of a subflow.
    node.accept("subflow_id subflow_path subflow_name");
    let file = path.rsplit(['/', '\\']).next().filter(|file| !file.is_empty()).ok_or("`subflow_id` is missing")?;
    let name = workflow_name(file.trim_end_matches(".json"));
    node.warn(format!("it runs the workflow `{NAMESPACE}/{name}`; add that file with `fleetctl workflow deploy`"));
    let mappings = "inputs input_mapping input_data parameters variables";
    let inputs = node.vertex.parameters.peek_inputs().iter().map(|input| input.port.as_str());
    let ports = inputs.filter(|port| !mappings.split(' ').any(|name| name == *port));
    let ports: Vec<(&str, Expr)> = ports.filter_map(|port| Some((port, node.port(port)?))).collect();
    let is_input = |key: &&str| {
        let mut own = [TARGET, mappings, OPTIONS].into_iter().flat_map(|names| names.split(' '));
        !key.starts_with('_') && !own.any(|name| name == *key) && !ports.iter().any(|(port, _)| port == key)
    };
    let configured: Vec<(&str, Expr)> =
        node.vertex.parameters.peek_names().filter(is_input).filter_map(|key| Some((key, node.get(key)?))).collect();
    let values = task::object(configured.iter().chain(&ports).map(|(name, value)| (*name, value)));
    let input = format!("{} + {values}", node.dict(mappings));
    let awaits = node.choice("execution_mode", "sync")? != "async" || node.is_set("wait_for_result", true)?;
    let workflow = json!({"namespace": NAMESPACE, "name": name, "version": "latest"});
    let mut task = json!({"input": {"from": Expr::jq(input).field()}, "run": {"workflow": workflow}});
    if !awaits {
        task["run"]["await"] = Value::Bool(false);
        return Ok(Step::task(task));
    }
    if node.given("timeout_seconds timeout").is_some() {
        task["timeout"] = node.timeout("timeout_seconds timeout", 300.0);
    }
    Ok(Step::task(task).output("{outputs: ., result: .} + (objects // {})").open())
}
