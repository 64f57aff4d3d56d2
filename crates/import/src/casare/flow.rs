//! Writes the tasks of a graph, region by region.
//!
//! Inside a region, a connection is a `then`. A connection that leaves its region sets a flag in `$context.next` and ends
//! the region. A `switch` after the region's owner reads the flag, and continues at the goal or leaves the next region.

mod blocks;
mod steps;

use std::collections::BTreeMap;

use fleet_core::text::cut;
use serde_json::{Value, json};

use super::block::{Block, Label};
use super::control::{Action, Policy};
use super::expr::Expr;
use super::graph::Graph;
use super::plan::Plan;
use super::regions::{Goal, Kind, ROOT, Regions};
use super::report::Report;
use super::settings::Settings;
use super::types::Role;
use super::wiring::NEXT;
use super::{prelude, task};
use crate::jq;

/// Maximum number of tasks. Nodes that run on demand are repeated, so the number of nodes does not bound it.
const TASKS_MAX: usize = 5_000;
/// Maximum length of a task's name before its number. The workflow language allows 255 bytes.
const NAME_BYTES_MAX: usize = 240;
/// Names that have another meaning in `then`, or that other tasks have.
const RESERVED: [&str; 5] = ["continue", "exit", "end", "_skip", "_variables"];

pub(super) fn tasks(
    graph: &Graph,
    plan: &Plan,
    regions: &Regions<'_>,
    settings: &Settings,
    report: &mut Report,
) -> Option<Vec<Value>> {
    let policies = steps::policies(graph, plan, regions, settings);
    let names = RESERVED.map(|name| (name.to_owned(), 1)).into();
    let mut writer = Writer { graph, plan, regions, policies, names };
    let mut block = Block::default();
    writer.region(&mut block, ROOT, Label::Exit);
    if writer.is_full() {
        report.error(&graph.place, "LIMIT_EXCEEDED", format!("the workflow needs more than {TASKS_MAX} tasks"));
        return None;
    }
    Some(block.finish())
}

/// The region that is being written.
struct Frame<'b> {
    block: &'b mut Block,
    region: usize,
    /// Where the job continues at the end of the region.
    exit: Label,
    /// The goals outside of the region whose flags it may set.
    leaves: Vec<Goal>,
}

struct Writer<'a> {
    graph: &'a Graph,
    plan: &'a Plan,
    regions: &'a Regions<'a>,
    policies: Vec<Policy>,
    /// The names of tasks, each with the number of times that it was requested.
    names: BTreeMap<String, usize>,
}

impl<'a> Writer<'a> {
    fn is_full(&self) -> bool {
        self.names.len() > TASKS_MAX
    }

    fn id(&self, node: usize) -> &'a str {
        &self.graph.vertices[node].id
    }

    /// A name that no other task has: the id of a node with a suffix.
    fn name(&mut self, node: usize, suffix: &str) -> String {
        let wanted = format!("{}{suffix}", cut(self.id(node), NAME_BYTES_MAX - suffix.len()));
        let mut name = wanted.clone();
        while self.names.contains_key(&name) {
            let count = self.names.entry(wanted.clone()).or_default();
            *count += 1;
            name = format!("{wanted}_{count}");
        }
        self.names.insert(name.clone(), 1);
        name
    }

    /// Writes a region that continues at `exit`, and returns the goals for which it may be left.
    fn region(&mut self, block: &mut Block, region: usize, exit: Label) -> Vec<Goal> {
        let mut frame = Frame { block, region, exit, leaves: Vec::new() };
        let own = &self.regions.all[region];
        self.go(&mut frame, Some(own.head));
        for &node in &own.nodes {
            frame.block.place(Label::Node(node));
            self.node(&mut frame, node);
        }
        frame.leaves
    }

    /// Writes a region, if there is one, that continues with the tasks written after it.
    fn inline(&mut self, block: &mut Block, region: Option<usize>) -> Vec<Goal> {
        let end = block.label();
        let leaves = region.map(|region| self.region(block, region, end)).unwrap_or_default();
        block.place(end);
        leaves
    }

    fn node(&mut self, frame: &mut Frame<'_>, node: usize) {
        let vertex = &self.graph.vertices[node];
        if vertex.role == Role::Fan {
            return self.fan(frame, node);
        }
        let action = self.plan.nodes.get(node).map_or(&Action::Pass, |planned| &planned.action);
        if !matches!(action, Action::While { .. }) {
            self.demanded(frame, node);
        }
        let leaves = match action {
            Action::Pass | Action::Recovery(_) => Vec::new(),
            Action::End => {
                // The other parts of a fan and the other branches of a fork still run.
                let region = &self.regions.all[frame.region];
                let has_siblings = region.kind != Kind::Port || self.graph.vertices[region.owner].role == Role::Fork;
                return frame.block.jump(if has_siblings { frame.exit } else { Label::End });
            }
            Action::Choice(cases) => return self.choice(frame, node, cases, json!({})),
            Action::Step(step) => return self.step(frame, node, step),
            Action::While { condition, iterations_max } => {
                return self.while_loop(frame, node, condition, iterations_max);
            }
            Action::For(each) => self.for_loop(frame.block, node, each),
            Action::Try(catch) => self.attempt(frame.block, node, catch),
            Action::Fork { fails_fast } => self.fork(frame.block, node, *fails_fast),
        };
        self.dispatch(frame, node, leaves);
        self.go(frame, vertex.exit(NEXT));
    }

    /// Writes a `switch` whose cases are ports of a node.
    fn choice(&mut self, frame: &mut Frame<'_>, node: usize, cases: &[(String, Option<Expr>)], rest: Value) {
        let labels: Vec<Label> = cases.iter().map(|_| frame.block.label()).collect();
        let case = |((port, when), label): (&(String, Option<Expr>), &Label)| {
            (port.clone(), when.as_ref().map(|when| prelude::expression(&when.program()).into()), *label)
        };
        frame.block.switch(self.name(node, ""), cases.iter().zip(&labels).map(case).collect(), rest);
        for ((port, _), label) in cases.iter().zip(labels) {
            frame.block.place(label);
            self.go(frame, self.graph.vertices[node].exit(port));
        }
    }

    /// Continues at the target of a connection.
    fn go(&mut self, frame: &mut Frame<'_>, target: Option<usize>) {
        let goal = self.regions.goal(frame.region, target);
        if goal.region == frame.region {
            return frame.block.jump(goal.node.map_or(frame.exit, Label::Node));
        }
        if let Some(target) = target.filter(|_| !self.regions.leads_to(frame.region, goal)) {
            let suffix = if self.graph.vertices[target].role.is_jump() { "" } else { "_is_next" };
            frame.block.task(self.name(target, suffix), task::update(format!("{} = true", self.flag(goal))));
            frame.leaves.push(goal);
        }
        frame.block.jump(frame.exit);
    }

    /// The path of a goal's flag in `$context`.
    fn flag(&self, goal: Goal) -> String {
        let name = match goal.node {
            Some(node) if self.graph.vertices[node].role != Role::Fan => self.id(node).to_owned(),
            Some(node) => format!("split {node}"),
            None => format!("end of block {}", goal.region),
        };
        format!(".next{}", jq::member(&name))
    }

    fn is_set(&self, goal: Goal) -> Option<Value> {
        Some(prelude::expression(&format!("$context{}", self.flag(goal))).into())
    }

    /// The keys of a task that clears the flags of these goals.
    fn clearing(&self, goals: impl Iterator<Item = Goal>) -> Value {
        let updates: Vec<String> = goals.map(|goal| format!("{} = false", self.flag(goal))).collect();
        if updates.is_empty() { json!({}) } else { json!({"export": task::export(&updates)}) }
    }

    /// Continues at the goal for which a region of `node` was left. Without one, the tasks written next follow.
    fn dispatch(&mut self, frame: &mut Frame<'_>, node: usize, leaves: Vec<Goal>) {
        let leaves = distinct(leaves);
        if leaves.is_empty() {
            return;
        }
        let (otherwise, region) = (frame.block.label(), frame.region);
        let case = |(number, goal): (usize, &Goal)| {
            let label = goal.node.filter(|_| goal.region == region).map_or(frame.exit, Label::Node);
            (format!("left_{number}"), self.is_set(*goal), label)
        };
        let cases = (1..).zip(&leaves).map(case).chain([("default".to_owned(), None, otherwise)]).collect();
        let rest = self.clearing(leaves.iter().copied().filter(|goal| goal.region == region));
        frame.block.switch(self.name(node, "_done"), cases, rest);
        frame.block.place(otherwise);
        frame.leaves.extend(leaves.into_iter().filter(|goal| goal.region != region));
    }

    /// Writes the parts of a fan one after another.
    fn fan(&mut self, frame: &mut Frame<'_>, node: usize) {
        let mut leaves: Vec<Goal> = Vec::new();
        for part in self.regions.owned(node) {
            let (region, end) = (&self.regions.all[part], frame.block.label());
            if region.kind == Kind::Meeting {
                let goal = Goal { region: part, node: Some(region.head) };
                let arrived = ("arrived".to_owned(), self.is_set(goal), Label::Node(region.head));
                let cases = vec![arrived, ("default".to_owned(), None, end)];
                frame.block.switch(self.name(region.head, "_if_next"), cases, self.clearing([goal].into_iter()));
                leaves.retain(|other| *other != goal);
            }
            leaves.extend(self.region(frame.block, part, end));
            frame.block.place(end);
        }
        self.dispatch(frame, node, leaves);
        frame.block.jump(frame.exit);
    }
}

fn distinct(mut goals: Vec<Goal>) -> Vec<Goal> {
    // The outermost goal wins, so `break` in one part of a fan beats the end of the iteration in another.
    goals.sort_by_key(|goal| (goal.region, goal.node));
    goals.dedup();
    goals
}
