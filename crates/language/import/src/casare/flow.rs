//! Writes the tasks of a graph, region by region.
//!
//! Inside a region, a connection is a `then`. A connection that leaves its region sets a flag in `$context.next` and ends
//! the region. A `switch` after the region's owner reads the flag, and continues at the goal or leaves the next region.
//!
//! If several nodes of a region can be due at once, the flags are a queue: whenever a chain ends or meets another one, a
//! `switch` continues at the first node that is due. So every node runs once, after all of its sources.

mod blocks;
mod steps;

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::text::cut;
use serde_json::{Value, json};

use super::block::{Block, Label};
use super::budget::Budget;
use super::control::{Action, Policy};
use super::expr::Expr;
use super::graph::Graph;
use super::plan::Plan;
use super::regions::{Goal, ROOT, Regions};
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
const RESERVED: [&str; 6] = ["continue", "exit", "end", "_skip", "_variables", "_zone"];

pub(super) fn tasks(
    graph: &Graph,
    plan: &Plan,
    regions: &Regions<'_>,
    settings: &Settings,
    budget: &Budget,
    report: &mut Report,
) -> Option<Vec<Value>> {
    let policies = steps::policies(graph, plan, regions, settings);
    let names = RESERVED.map(|name| (name.to_owned(), 1)).into();
    let mut writer = Writer { graph, plan, regions, budget, policies, names };
    let mut block = Block::default();
    writer.region(&mut block, ROOT, Label::Exit);
    budget.check(&graph.place, report)?;
    if writer.is_full() {
        report.error(&graph.place, "LIMIT_EXCEEDED", format!("the workflow needs more than {TASKS_MAX} tasks"));
        return None;
    }
    Some(block.finish())
}

/// A goal, and the region that has a connection to it.
type Leave = (Goal, usize);

/// The region that is being written.
struct Frame<'b> {
    block: &'b mut Block,
    region: usize,
    /// Where the job continues at the end of the region.
    exit: Label,
    /// The flags that it may set for goals outside of it.
    leaves: Vec<Leave>,
    /// Its nodes that may wait in its queue.
    queued: BTreeSet<usize>,
    /// Where its end nodes continue, if it has both those and a queue.
    ending: Option<Label>,
}

struct Writer<'a> {
    graph: &'a Graph,
    plan: &'a Plan,
    regions: &'a Regions<'a>,
    budget: &'a Budget,
    policies: Vec<Policy>,
    /// The names of tasks, each with the number of times that it was requested.
    names: BTreeMap<String, usize>,
}

impl<'a> Writer<'a> {
    fn is_full(&self) -> bool {
        self.names.len() > TASKS_MAX || self.budget.is_spent()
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
    fn region(&mut self, block: &mut Block, region: usize, exit: Label) -> Vec<Leave> {
        let own = &self.regions.all[region];
        let queue = if own.has_queue { block.label() } else { exit };
        let mut frame = Frame { block, region, exit: queue, leaves: Vec::new(), queued: BTreeSet::new(), ending: None };
        self.go(&mut frame, Some(own.head));
        for &node in &own.nodes {
            frame.block.place(Label::Node(node));
            self.node(&mut frame, node);
        }
        if own.has_queue {
            frame.block.place(queue);
            self.queue(&mut frame, exit);
            self.ending(&mut frame);
        }
        frame.leaves
    }

    /// Continues at the first node that is due and clears its flag, or else at `exit`.
    fn queue(&mut self, frame: &mut Frame<'_>, exit: Label) {
        let own = &self.regions.all[frame.region];
        let (mut cases, mut clear) = (Vec::new(), String::new());
        for &node in own.nodes.iter().filter(|node| frame.queued.contains(node)) {
            let flags = self.flags(Goal { region: frame.region, node: Some(node) });
            cases.push((format!("due_{}", cases.len() + 1), is_set(&flags), Label::Node(node)));
            clear.push_str(&format!("{} {flags} then {flags} = null ", if clear.is_empty() { "if" } else { "elif" }));
        }
        if cases.is_empty() {
            return frame.block.jump(exit);
        }
        cases.push(("default".to_owned(), None, exit));
        frame.block.switch(self.name(own.owner, "_queue"), cases, json!({"export": task::export(&[clear + "end"])}));
    }

    /// After an end node: continues at the queue if a node is due, or else ends the job.
    fn ending(&mut self, frame: &mut Frame<'_>) {
        let Some(ending) = frame.ending else { return };
        frame.block.place(ending);
        let flags = frame.queued.iter().map(|node| self.flags(Goal { region: frame.region, node: Some(*node) }));
        let flags: Vec<String> = flags.collect();
        if flags.is_empty() {
            return frame.block.jump(Label::End);
        }
        let is_due = prelude::expression(&format!("$context | {} or false", flags.join(" or ")));
        let cases = vec![("due".to_owned(), Some(is_due.into()), frame.exit), ("default".to_owned(), None, Label::End)];
        frame.block.switch(self.name(self.regions.all[frame.region].owner, "_end"), cases, json!({}));
    }

    /// Writes a region, if there is one, that continues with the tasks written after it.
    fn inline(&mut self, block: &mut Block, region: Option<usize>) -> Vec<Leave> {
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
                // The other targets of a fan and the other branches of a fork still run.
                let region = &self.regions.all[frame.region];
                let label = match region.has_queue {
                    _ if region.has_siblings => frame.exit,
                    true if frame.region == ROOT => frame.exit,
                    true => *frame.ending.get_or_insert_with(|| frame.block.label()),
                    false => Label::End,
                };
                return frame.block.jump(label);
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
        let is_direct = |node: usize| !self.regions.all[goal.region].has_queue || self.regions.source_counts[node] < 2;
        if goal.region == frame.region && goal.node.is_none_or(is_direct) {
            return frame.block.jump(goal.node.map_or(frame.exit, Label::Node));
        }
        if let Some(target) = target.filter(|_| !self.regions.leads_to(frame.region, goal)) {
            let suffix = if self.graph.vertices[target].role.is_jump() { "" } else { "_is_next" };
            let flag = self.flag((goal, frame.region));
            frame.block.task(self.name(target, suffix), task::update(format!("{flag} = true")));
            frame.note(&[(goal, frame.region)]);
        }
        frame.block.jump(frame.exit);
    }

    /// The path in `$context` of all flags for a goal.
    fn flags(&self, goal: Goal) -> String {
        let name = match goal.node {
            Some(node) if self.graph.vertices[node].role != Role::Fan => self.id(node).to_owned(),
            Some(node) => format!("split {node}"),
            None => format!("end of block {}", goal.region),
        };
        format!(".next{}", jq::member(&name))
    }

    /// Each region has its own flag, so that a loop does not end because an earlier region had the same goal.
    fn flag(&self, (goal, from): Leave) -> String {
        format!("{}.from_{from}", self.flags(goal))
    }

    /// Continues at the goal for which a region of `node` was left. Without one, the tasks written next follow.
    fn dispatch(&mut self, frame: &mut Frame<'_>, node: usize, leaves: Vec<Leave>) {
        let leaves: Vec<Leave> = BTreeSet::from_iter(leaves).into_iter().collect();
        if leaves.is_empty() {
            return;
        }
        let (otherwise, has_queue) = (frame.block.label(), self.regions.all[frame.region].has_queue);
        let (mut cases, mut clear) = (Vec::new(), Vec::new());
        for &(goal, from) in &leaves {
            let ends_here = goal.region == frame.region && !(has_queue && goal.node.is_some());
            let label = goal.node.filter(|_| ends_here).map_or(frame.exit, Label::Node);
            cases.push((format!("left_{}", cases.len() + 1), is_set(&self.flag((goal, from))), label));
            clear.extend(ends_here.then(|| format!("{} = null", self.flags(goal))));
        }
        cases.push(("default".to_owned(), None, otherwise));
        let rest = if clear.is_empty() { json!({}) } else { json!({"export": task::export(&clear)}) };
        frame.block.switch(self.name(node, "_done"), cases, rest);
        frame.block.place(otherwise);
        frame.note(&leaves);
    }

    /// Writes the targets of a fan one after another.
    fn fan(&mut self, frame: &mut Frame<'_>, node: usize) {
        let leaves: Vec<Leave> =
            self.regions.owned(node).flat_map(|part| self.inline(frame.block, Some(part))).collect();
        frame.note(&leaves);
        // The region ends here anyway, so only the flags for its end need a task, which clears them.
        let end = Goal { region: frame.region, node: None };
        self.dispatch(frame, node, leaves.into_iter().filter(|(goal, _)| *goal == end).collect());
        frame.block.jump(frame.exit);
    }
}

impl Frame<'_> {
    /// Records that these flags may be set.
    fn note(&mut self, leaves: &[Leave]) {
        for leave @ (goal, _) in leaves {
            if goal.region == self.region { self.queued.extend(goal.node) } else { self.leaves.push(*leave) }
        }
    }
}

fn is_set(flag: &str) -> Option<Value> {
    Some(prelude::expression(&format!("$context{flag}")).into())
}
