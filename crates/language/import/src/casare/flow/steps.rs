//! Writes the tasks of nodes without regions, with their retries and their handling of errors.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::super::control::{Action, Policy};
use super::super::expr::Expr;
use super::super::graph::Graph;
use super::super::plan::Plan;
use super::super::regions::Regions;
use super::super::settings::Settings;
use super::super::step::Step;
use super::super::types::Role;
use super::super::wiring::{ERROR, NEXT};
use super::super::{prelude, task};
use super::{Frame, Writer};
use crate::jq;

/// The policy of each node: that of the last recovery node before it, or else of the file.
pub(super) fn policies(graph: &Graph, plan: &Plan, regions: &Regions<'_>, settings: &Settings) -> Vec<Policy> {
    let policy = Policy { ignores_errors: settings.ignores_errors, retry_count: settings.retry_count };
    let mut policies = vec![policy; graph.vertices.len()];
    for &node in regions.order {
        let policy = match plan.nodes.get(node).map(|planned| &planned.action) {
            Some(Action::Recovery(policy)) => *policy,
            _ => policies[node],
        };
        graph.vertices[node].exits.iter().for_each(|exit| policies[exit.target] = policy);
    }
    policies
}

impl Writer<'_> {
    pub(super) fn step(&mut self, frame: &mut Frame<'_>, node: usize, step: &Step) {
        let (name, task) = self.guarded(frame.region, node, step);
        frame.block.task(name, task);
        let vertex = &self.graph.vertices[node];
        if vertex.exit(ERROR).is_none() {
            return self.go(frame, vertex.exit(NEXT));
        }
        let has_failed = Expr::jq(format!("$context{}.has_failed", task::ports_of(&vertex.id)));
        self.choice(frame, node, &[(ERROR.to_owned(), Some(has_failed)), (NEXT.to_owned(), None)], json!({}));
    }

    /// Writes the nodes that run on demand and that `node` reads, each after those that it reads itself.
    pub(super) fn demanded(&mut self, frame: &mut Frame<'_>, node: usize) {
        let Some(planned) = self.plan.nodes.get(node) else { return };
        let (mut path, mut seen) = (vec![(node, planned.reads.iter())], BTreeSet::from([node]));
        while let Some((current, reads)) = path.last_mut().filter(|_| !self.is_full()) {
            let current = *current;
            if let Some(&source) = reads.find(|source| self.plan.nodes[**source].is_on_demand && seen.insert(**source))
            {
                path.push((source, self.plan.nodes[source].reads.iter()));
                continue;
            }
            path.pop();
            if let (Action::Step(step), true) = (&self.plan.nodes[current].action, current != node) {
                let (name, mut task) = self.guarded(frame.region, current, step);
                // An effect must not be repeated for each reader.
                if step.task.is_some() || !step.variables.is_empty() {
                    task["if"] =
                        prelude::expression(&format!("$context{} == null", task::ports_of(self.id(current)))).into();
                }
                frame.block.task(name, task);
            }
        }
    }

    /// The task of a step, inside a `try` if it is retried or its error does not end the region.
    fn guarded(&mut self, region: usize, node: usize, step: &Step) -> (String, Value) {
        let (planned, policy) = (&self.plan.nodes[node], self.policies[node]);
        let has_error_port = self.graph.vertices[node].exit(ERROR).is_some();
        let mut read = planned.read_ports.clone();
        // The export replaces the ports of an earlier failure.
        read.extend(has_error_port.then(|| "success".to_owned()));
        let (name, task) = (self.name(node, ""), task::write(step, self.id(node), &read));
        self.budget.charge(task.to_string().len());
        let mut catch = json!({});
        let retry_count = planned.retries.0.unwrap_or(policy.retry_count);
        if retry_count > 0 && step.can_retry() {
            catch["retry"] = task::retry(retry_count, planned.retries.1);
        }
        let is_protected =
            |region| self.regions.is_body(region, Role::Try) || self.regions.is_body(region, Role::Retry);
        let is_ignored = policy.ignores_errors && !step.is_essential;
        if has_error_port || (is_ignored && !self.regions.around(region).any(is_protected)) {
            let mut log = self.log_error(node);
            if !read.is_empty() {
                let ports = "{has_failed: true, success: false, error: ($error | error_message)}";
                log["export"] = task::export(&[format!("{} = {ports}", task::ports_of(self.id(node)))]);
            }
            catch["do"] = json!([{"log_error": log}]);
        }
        if catch == json!({}) {
            (name, task)
        } else {
            (self.name(node, "_try"), json!({"try": [{name: task}], "catch": catch}))
        }
    }

    /// A task that logs `$error`, after which the job continues.
    pub(super) fn log_error(&self, node: usize) -> Value {
        let message =
            Expr::jq(format!("{} + ($error | error_message)", jq::string(&format!("{} failed: ", self.id(node)))));
        let mask = self.plan.mask.as_ref().filter(|mask| self.budget.charge(mask.len()));
        let message = mask.map_or(message.clone(), |mask| message.pipe(mask));
        json!({"call": "log", "with": {"message": message.field(), "level": "warning"}})
    }
}
