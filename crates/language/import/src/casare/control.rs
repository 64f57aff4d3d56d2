//! Converts the configuration of the nodes that direct the control flow.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::expr::Expr;
use super::node::Node;
use super::step::{Outcome, Step};
use super::types::Conversion::{self, Control, Pass};
use super::types::Role;
use super::{python, task};
use crate::jq;

pub(super) const TYPES: &[(&str, Role, Conversion)] = &[
    ("StartNode", Role::Start, Pass),
    ("EndNode", Role::Plain, Control(|_| Ok(Action::End))),
    ("CommentNode", Role::Comment, Pass),
    ("RerouteNode", Role::Reroute, Pass),
    ("MergeNode", Role::Plain, Pass),
    ("IfNode", Role::Branch, Control(branch)),
    ("SwitchNode", Role::Branch, Control(switch)),
    ("ValidateNode", Role::Branch, Control(super::data::validate)),
    ("ForLoopStartNode ForLoopNode ForEachNode", Role::Loop, Control(for_loop)),
    ("ParallelForEachNode", Role::Loop, Control(parallel_loop)),
    ("WhileLoopStartNode WhileLoopNode", Role::Loop, Control(while_loop)),
    ("ForLoopEndNode", Role::LoopEnd, Pass),
    ("WhileLoopEndNode", Role::LoopEnd, Pass),
    ("BreakNode", Role::Break, Pass),
    ("ContinueNode", Role::Continue, Pass),
    ("TryNode", Role::Try, Control(attempt)),
    ("OnErrorNode", Role::Try, Control(attempt)),
    ("CatchNode", Role::Catch, Conversion::Step(catch)),
    ("FinallyNode", Role::Finally, Conversion::Step(finally)),
    ("RetryNode", Role::Retry, Control(retry)),
    ("RetrySuccessNode", Role::RetryEnd, Pass),
    ("ErrorRecoveryNode", Role::Plain, Control(recovery)),
    ("ForkNode", Role::Fork, Control(fork)),
    ("JoinNode", Role::Join, Conversion::Step(join)),
];

/// Maximum number of cases of a switch.
const CASES_MAX: usize = 1_000;

/// The data ports of a try or retry.
const TRY_PORTS: [&str; 7] =
    ["attempt", "had_error", "error_message", "last_error", "error_type", "stack_trace", "error_node"];

/// What a node does.
#[derive(Debug)]
pub(super) enum Action {
    Pass,
    Step(Step),
    /// Ends the workflow.
    End,
    /// Continues at the first port whose condition holds. The last one has none.
    Choice(Vec<(String, Option<Expr>)>),
    For(Box<For>),
    While {
        condition: Expr,
        iterations_max: Expr,
    },
    /// A try or retry, with the keys of its `catch` except `do`.
    Try(Value),
    Fork {
        fails_fast: bool,
    },
    /// Sets the policy of the nodes after it.
    Recovery(Policy),
}

impl Action {
    /// Whether a data port can exist.
    pub(super) fn may_have(&self, port: &str) -> bool {
        match self {
            Self::Step(step) => step.may_have(port),
            Self::For(each) => each.head.may_have(port) || (each.isolation.is_some() && port == "results"),
            Self::While { .. } => port == "current_iteration",
            Self::Try(_) => TRY_PORTS.contains(&port),
            Self::Fork { .. } => port == "results",
            Self::Pass | Self::End | Self::Choice(_) | Self::Recovery(_) => false,
        }
    }
}

/// A loop over values.
#[derive(Debug)]
pub(super) struct For {
    pub(super) items: Expr,
    /// Begins an iteration: sets the ports and variables from `$item` and `$index`.
    pub(super) head: Step,
    /// For a loop whose items are independent: whether an error ends it, and the `timeout` of an item.
    pub(super) isolation: Option<(bool, Value)>,
}

/// What happens when a node fails.
#[derive(Clone, Copy, Debug)]
pub(super) struct Policy {
    pub(super) ignores_errors: bool,
    pub(super) retry_count: u64,
}

type Converted = Result<Action, String>;

fn branch(node: &Node<'_>) -> Converted {
    choice(node, vec![("true".to_owned(), Some(node.condition("expression condition")?)), ("false".to_owned(), None)])
}

fn switch(node: &Node<'_>) -> Converted {
    let value = match node.raw("expression").and_then(Value::as_str) {
        Some(text) if !text.is_empty() && node.connected("value").is_none() => python::value(text, node.scope)?,
        _ => node.get("value expression").ok_or("`value` is missing")?,
    };
    let ports = || node.vertex.exits.iter().map(|exit| exit.port.as_str());
    let listed: Vec<Expr> = match node.raw("cases").filter(|cases| *cases != "") {
        Some(Value::Array(cases)) => cases.iter().map(|case| node.scope.resolve(case).text()).collect(),
        Some(Value::String(cases)) => {
            cases.split(',').map(|case| case.trim_matches([' ', '[', ']', '"']).into()).collect()
        }
        Some(_) => return Err("`cases` must be a list".to_owned()),
        None => ports().filter_map(|port| port.strip_prefix("case_")).map(Expr::from).collect(),
    };
    if listed.len() > CASES_MAX {
        return Err(format!("it has {} cases; the maximum is {CASES_MAX}", listed.len()));
    }
    let named = |case: &Expr| format!("case_{}", case.constant().and_then(Value::as_str).unwrap_or_default());
    let names: BTreeSet<String> = listed.iter().map(named).collect();
    // Some files number the ports instead.
    let is_numbered = ports().any(|port| port.starts_with("case_") && !names.contains(port));
    let (value, mut seen, mut cases) = (value.text(), BTreeSet::new(), Vec::new());
    for (index, case) in listed.iter().enumerate().take_while(|_| node.scope.budget.charge(value.bytes())) {
        let port = if is_numbered { format!("case_{index}") } else { named(case) };
        if seen.insert(port.clone()) {
            cases.push((port, Some(Expr::jq(format!("{value} == {case}")))));
        }
    }
    cases.push(("default".to_owned(), None));
    choice(node, cases)
}

fn choice(node: &Node<'_>, cases: Vec<(String, Option<Expr>)>) -> Converted {
    match node.vertex.exits.iter().find(|exit| cases.iter().all(|(port, _)| *port != exit.port)) {
        Some(exit) => Err(format!("a connection begins at `{}`, but the node has no such port", exit.port)),
        None => Ok(Action::Choice(cases)),
    }
}

fn for_loop(node: &Node<'_>) -> Converted {
    let mode = node.choice("mode", "items")?;
    let listed = || node.json("items list collection").or_else(|| Some(node.variable(&node.name("list_var")?)));
    let items = match (mode.as_str(), node.applied_if(mode == "items", listed)) {
        ("items", Some(items)) => items,
        ("items" | "range", _) => {
            let (start, end, step) = (node.integer("start", 0), node.integer("end", 10), node.integer("step", 1));
            if step == 0.into() {
                return Err("`step` must not be 0".to_owned());
            }
            let items = Expr::Term(format!("[range({start}; {end}; {step})]"));
            return Ok(Action::For(Box::new(For { items, head: head(node, "$item", None), isolation: None })));
        }
        (other, _) => return Err(format!("`mode` must be `items` or `range`, not `{other}`")),
    };
    Ok(Action::For(Box::new(over(node, &items))))
}

fn parallel_loop(node: &Node<'_>) -> Converted {
    let timeout = json!({"after": task::duration(&node.number("timeout_per_item", 60))});
    let isolation = Some((node.is_set("fail_fast", false)?, timeout));
    Ok(Action::For(Box::new(For { isolation, ..over(node, &node.json("items").ok_or("`items` is missing")?) })))
}

fn over(node: &Node<'_>, items: &Expr) -> For {
    if items.constant().is_some_and(Value::is_array) {
        return For { items: items.clone(), head: head(node, "$item", None), isolation: None };
    }
    For { items: items.pipe("loop_entries"), head: head(node, "$item.value", Some("$item.key")), isolation: None }
}

fn head(node: &Node<'_>, item: &str, key: Option<&str>) -> Step {
    let name = node.name("item_var").unwrap_or_else(|| "item".to_owned());
    let ports = format!("{{current_item: {item}, current_index: $index, current_key: {}}}", key.unwrap_or("null"));
    let step = Step::object(ports).members("current_item current_index current_key");
    let step = step.alias("item", "current_item").alias("index", "current_index").alias("key", "current_key");
    step.store(Some(name.clone()), "current_item")
        .store(Some(format!("{name}_index")), "current_index")
        .store(key.map(|_| format!("{name}_key")), "current_key")
}

fn while_loop(node: &Node<'_>) -> Converted {
    let condition = node.condition("expression condition")?;
    Ok(Action::While { condition, iterations_max: node.integer("max_iterations", 1000) })
}

fn attempt(node: &Node<'_>) -> Converted {
    let graph = node.scope.graph;
    let own = Some(node.index);
    let mut catches = graph.vertices.iter().filter(|vertex| vertex.role == Role::Catch && vertex.opener == own);
    let listed = match catches.next().and_then(|catch| catch.parameters.setting("error_types")) {
        Some(Value::Array(types)) => types.iter().filter_map(Value::as_str).collect(),
        Some(Value::String(types)) => types.split(',').map(str::trim).filter(|name| !name.is_empty()).collect(),
        _ => Vec::new(),
    };
    if catches.next().is_some() {
        return Err("it has more than one CatchNode".to_owned());
    }
    if listed.is_empty() || listed.contains(&"Exception") {
        return Ok(Action::Try(json!({})));
    }
    let listed = listed.into_iter().map(jq::string).collect::<Vec<_>>().join(", ");
    Ok(Action::Try(json!({"when": Expr::jq(format!("$error | error_type | IN({listed})")).field()})))
}

fn retry(node: &Node<'_>) -> Converted {
    let attempts = match node.vertex.parameters.has("max_attempts") {
        true => node.amount("max_attempts", 3.0)?,
        false => node.amount("max_retries", 2.0)? + 1.0,
    };
    let delay_seconds = node.seconds("initial_delay", "delay_ms", 1.0)?;
    let multiplier = node.amount("backoff_multiplier", 2.0)?;
    let mut policy = task::retry((attempts as u64).saturating_sub(1), delay_seconds);
    if multiplier > 1.0 {
        policy["backoff"] = json!({"exponential": {}});
    }
    // Other delays change only the time that the attempts take.
    node.accept("max_delay_ms");
    Ok(Action::Try(json!({"retry": policy})))
}

fn fork(node: &Node<'_>) -> Converted {
    // Each connected port is a branch.
    node.accept("branch_count");
    Ok(Action::Fork { fails_fast: node.is_set("fail_fast", false)? })
}

fn recovery(node: &Node<'_>) -> Converted {
    let (ignores_errors, retry_count) = match node.choice("strategy", "stop")?.as_str() {
        "stop" => (false, 0),
        "continue" => (true, 0),
        "retry" => (false, node.amount("max_retries", 3.0)? as u64),
        other => return Err(format!("the strategy `{other}` is not supported; use a TryNode or a RetryNode")),
    };
    Ok(Action::Recovery(Policy { ignores_errors, retry_count }))
}

/// A port of the node's opener.
fn opened(node: &Node<'_>, port: &str) -> Expr {
    node.vertex.opener.map_or(Value::Null.into(), |opener| node.scope.port(opener, port))
}

fn catch(node: &Node<'_>) -> Outcome {
    let ports = ["error_message", "error_type", "stack_trace"].into_iter();
    Ok(ports.fold(Step::default(), |step, port| step.port(port, opened(node, port))))
}

fn finally(node: &Node<'_>) -> Outcome {
    Ok(Step::value("had_error", format!("{} == true", opened(node, "had_error"))))
}

fn join(node: &Node<'_>) -> Outcome {
    let all = opened(node, "results");
    let results = match node.choice("merge_strategy", "all")?.as_str() {
        "all" => all.clone(),
        "first" => all.pipe("to_entries[:1] | from_entries"),
        "last" => all.pipe("to_entries[-1:] | from_entries"),
        other => return Err(format!("`merge_strategy` must be `all`, `first` or `last`, not `{other}`")),
    };
    Ok(Step::default().port("results", results).port("branch_count", all.pipe("length")))
}
