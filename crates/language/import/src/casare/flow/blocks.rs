//! Writes the tasks of nodes that own regions: loops, try and retry, and forks.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::super::block::{Block, Label};
use super::super::control::For;
use super::super::expr::Expr;
use super::super::prelude::expression;
use super::super::task;
use super::super::wiring::{BODY, CATCH, FINALLY, NEXT, SUCCESS};
use super::{Frame, Leave, Writer};
use crate::jq;

/// The ports of a try or retry after an error. The node is the last task in the error's path that is not part of a node.
const ERROR_PORTS: &str = r#"$error | {had_error: true, error_message: error_message, last_error: error_message,
  error_type: error_type, stack_trace: .instance,
  error_node: (.instance // "" | sub("/\\w+/\\d/(fail|request|fetch|save)$"; "") | split("/")[-1])}"#;

impl Writer<'_> {
    fn is_read(&self, node: usize, port: &str) -> bool {
        self.plan.nodes[node].read_ports.contains(port)
    }

    pub(super) fn for_loop(&mut self, block: &mut Block, node: usize, each: &For) -> Vec<Leave> {
        let (ports, region) = (task::ports_of(self.id(node)), self.regions.at_port(node, BODY));
        let (name, mut body) = (self.name(node, ""), Block::default());
        let has_results = each.isolation.is_some() && self.is_read(node, "results");
        let mut read = self.plan.nodes[node].read_ports.clone();
        read.remove("results");
        body.task(self.name(node, "_item"), task::write(&each.head, self.id(node), &read));
        let results = format!(".results{}", jq::member(self.id(node)));
        let leaves = match &each.isolation {
            None => self.inline(&mut body, region),
            Some((fails_fast, timeout)) => {
                let (mut run, leaves) = self.isolated(node, region, *fails_fast, Some(timeout));
                if has_results {
                    run["export"] = task::export(&[format!("{results} += [$output]")]);
                }
                body.task(self.name(node, "_run"), run);
                leaves
            }
        };
        let mut task = json!({"for": {"each": "item", "in": expression(&each.items.program()), "at": "index"}});
        if !leaves.is_empty() {
            let flags = Vec::from_iter(leaves.iter().map(|leave| self.flag(*leave)).collect::<BTreeSet<_>>());
            task["while"] = expression(&format!("$context | {} | not", flags.join(" or "))).into();
        }
        task["do"] = body.finish().into();
        if has_results {
            task["export"] =
                task::export(&[format!("{ports}.results = ({results} // [])"), format!("{results} = null")]);
        }
        block.task(name, task);
        leaves
    }

    /// A loop with a jump back, because its condition may need tasks and its number of iterations may be large.
    pub(super) fn while_loop(&mut self, frame: &mut Frame<'_>, node: usize, condition: &Expr, iterations_max: &Expr) {
        let count = format!("{}.current_iteration", task::ports_of(self.id(node)));
        let (test, body, done) = (frame.block.label(), frame.block.label(), frame.block.label());
        frame.block.task(self.name(node, "_begin"), task::update(format!("{count} = -1")));
        frame.block.place(test);
        self.demanded(frame, node);
        let when = expression(&format!("$context{count} + 1 < {iterations_max} and {condition}"));
        let cases = vec![(BODY.to_owned(), Some(when.into()), body), ("completed".to_owned(), None, done)];
        frame.block.switch(self.name(node, ""), cases, json!({"export": task::export(&[format!("{count} += 1")])}));
        frame.block.place(body);
        let leaves = self.inline(frame.block, self.regions.at_port(node, BODY));
        self.dispatch(frame, node, leaves);
        frame.block.jump(test);
        frame.block.place(done);
        self.go(frame, self.graph.vertices[node].exit(NEXT));
    }

    /// Writes the body with its handler, then the nodes for success, then those that always run.
    pub(super) fn attempt(&mut self, block: &mut Block, node: usize, catch: &Value) -> Vec<Leave> {
        let ports = task::ports_of(self.id(node));
        let [success, finally] = [SUCCESS, FINALLY].map(|port| self.regions.at_port(node, port));
        if success.or(finally).is_some() || !self.plan.nodes[node].read_ports.is_empty() {
            block.task(self.name(node, "_begin"), task::update(format!("{ports} = {{had_error: false}}")));
        }
        let name = self.name(node, "");
        let (mut task, mut leaves) = self.protected(node, catch.clone());
        if finally.is_some() {
            let keep = task::update(format!("{ports} += {{had_error: true, unhandled: $error}}"));
            task = json!({"try": [{self.name(node, "_body"): task}], "catch": {"do": [{"keep_error": keep}]}});
        }
        block.task(name, task);
        if success.is_some() {
            let (begin, end) = (block.label(), block.label());
            let failed = ("failed".to_owned(), Some(expression(&format!("$context{ports}.had_error")).into()), end);
            block.switch(self.name(node, "_result"), vec![failed, (SUCCESS.to_owned(), None, begin)], json!({}));
            block.place(begin);
            leaves.extend(self.inline(block, success));
            block.place(end);
        }
        if finally.is_some() {
            leaves.extend(self.inline(block, finally));
            let error = Expr::Term(format!("$context{ports}.unhandled"));
            let mut raise = task::raise(&error.pipe("error_type"), &error.pipe("error_message"));
            raise["if"] = error.pipe(". != null").field();
            block.task(self.name(node, "_raise"), raise);
        }
        leaves
    }

    /// The task with the body and the handler of a try or retry.
    fn protected(&mut self, node: usize, mut catch: Value) -> (Value, Vec<Leave>) {
        let (ports, mut body) = (task::ports_of(self.id(node)), Block::default());
        if self.is_read(node, "attempt") {
            body.task(self.name(node, "_attempt"), task::update(format!("{ports}.attempt += 1")));
        }
        let mut leaves = self.inline(&mut body, self.regions.at_port(node, BODY));
        if let Some(region) = self.regions.at_port(node, CATCH) {
            let mut handler = Block::default();
            // In a loop, the failed node would still have the ports of its previous run.
            let own = jq::string(self.id(node));
            let update = format!("{ports} += ({ERROR_PORTS}) | del(.nodes[{ports}.error_node | select(. != {own})])");
            handler.task(self.name(node, "_error"), task::update(update));
            leaves.extend(self.region(&mut handler, region, Label::Exit));
            catch["do"] = handler.finish().into();
        }
        // Without a handler and a retry policy, `try` would ignore the error.
        let catches = catch.get("do").or(catch.get("retry")).is_some();
        (if catches { json!({"try": body.finish(), "catch": catch}) } else { json!({"do": body.finish()}) }, leaves)
    }

    pub(super) fn fork(&mut self, block: &mut Block, node: usize, fails_fast: bool) -> Vec<Leave> {
        let (name, mut branches, mut results, mut leaves) = (self.name(node, ""), Vec::new(), Vec::new(), Vec::new());
        for (index, region) in self.regions.owned(node).enumerate() {
            let port = self.regions.all[region].port.as_str();
            let (branch, left) = self.isolated(node, Some(region), fails_fast, None);
            branches.push(json!({port: branch}));
            results.push((port, Expr::Term(format!("$output[{index}]"))));
            leaves.extend(left);
        }
        let results = task::object(results.iter().map(|(port, result)| (*port, result)));
        let export = task::export(&[format!("{}.results = {results}", task::ports_of(self.id(node)))]);
        block.task(name, json!({"fork": {"branches": branches}, "export": export}));
        leaves
    }

    /// A task for a branch or an item. Its output has the variables that the region sets, or else `error`.
    fn isolated(
        &mut self,
        node: usize,
        region: Option<usize>,
        fails_fast: bool,
        timeout: Option<&Value>,
    ) -> (Value, Vec<Leave>) {
        let mut block = Block::default();
        let leaves = self.inline(&mut block, region);
        let nodes = region.into_iter().flat_map(|region| self.regions.inside(region));
        let names: BTreeSet<&String> =
            nodes.filter_map(|node| self.plan.nodes.get(node)).flat_map(|node| node.variables()).collect();
        let values: Vec<Expr> =
            names.iter().map(|name| Expr::Term(format!("$context.vars{}", jq::member(name)))).collect();
        let output = expression(&task::object(names.iter().map(|name| name.as_str()).zip(&values)));
        let mut task = json!({"do": block.finish(), "output": {"as": output}});
        if let Some(timeout) = timeout {
            task["timeout"] = timeout.clone();
        }
        if !fails_fast {
            let mut log = self.log_error(node);
            log["output"] = json!({"as": expression("{error: ($error | error_message)}")});
            task = json!({"try": [{"run": task}], "catch": {"do": [{"log_error": log}]}});
        }
        (task, leaves)
    }
}
