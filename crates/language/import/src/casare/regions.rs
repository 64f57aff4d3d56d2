//! Divides a rewired graph into nested regions, such as the body of a loop or a branch of a fork.
//!
//! A node belongs to the innermost region that contains all connections to it. So a connection enters a region only at
//! its beginning, and every other one stays in its region or leaves it.

use super::graph::Graph;
use super::report::Report;
use super::types::Role;
use super::wiring::{BODY, NEXT};

/// Maximum nesting of regions. It bounds the recursion that writes them.
const DEPTH_MAX: usize = 120;

/// The region of the whole workflow.
pub(super) const ROOT: usize = 0;

#[derive(Debug)]
pub(super) struct Region {
    /// It is one of several that all run: a target of a fan, or a branch of a fork.
    pub(super) has_siblings: bool,
    /// Such regions leave for its nodes, so several of those can be due at once.
    pub(super) has_queue: bool,
    pub(super) parent: usize,
    pub(super) owner: usize,
    pub(super) port: String,
    /// The node at which it begins, which may be outside of it.
    pub(super) head: usize,
    /// Its nodes, each after its sources.
    pub(super) nodes: Vec<usize>,
    depth: usize,
}

/// Where the job continues: at a node, or at the end of a region.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Goal {
    pub(super) region: usize,
    pub(super) node: Option<usize>,
}

#[derive(Debug)]
pub(super) struct Regions<'a> {
    graph: &'a Graph,
    pub(super) all: Vec<Region>,
    /// The region of each node that runs.
    of_node: Vec<Option<usize>>,
    /// The number of connections to each node.
    pub(super) source_counts: Vec<usize>,
    /// The nodes that run, each after its sources.
    pub(super) order: &'a [usize],
}

impl<'a> Regions<'a> {
    pub(super) fn new(graph: &'a Graph, order: &'a [usize], report: &mut Report) -> Option<Self> {
        let count = graph.vertices.len();
        let mut regions =
            Self { graph, all: Vec::new(), of_node: vec![None; count], source_counts: vec![0; count], order };
        let first = *order.first()?;
        regions.add(ROOT, first, "", first);
        for &index in order.iter().filter(|index| !graph.vertices[**index].role.is_jump()) {
            let (vertex, region) = (&graph.vertices[index], regions.of_node[index].unwrap_or(ROOT));
            if regions.all[region].depth > DEPTH_MAX {
                let message = format!("node `{}` is inside too many loops, blocks and splits", vertex.id);
                report.error(&vertex.place, "LIMIT_EXCEEDED", message);
                return None;
            }
            regions.all[region].nodes.push(index);
            let is_block = matches!(vertex.role, Role::Loop | Role::Try | Role::Retry | Role::Fork);
            for exit in &vertex.exits {
                let is_inner = vertex.role == Role::Fan || (is_block && exit.port != NEXT);
                let from = if is_inner { regions.add(region, index, &exit.port, exit.target) } else { region };
                let shared = regions.of_node[exit.target].map_or(from, |other| regions.common(other, from));
                regions.of_node[exit.target] = Some(shared);
                regions.source_counts[exit.target] += 1;
            }
        }
        (1..regions.all.len()).for_each(|region| regions.mark_queues(region));
        Some(regions)
    }

    fn add(&mut self, parent: usize, owner: usize, port: &str, head: usize) -> usize {
        let depth = self.all.get(parent).map_or(0, |parent| parent.depth + 1);
        let has_siblings = matches!(self.graph.vertices[owner].role, Role::Fan | Role::Fork);
        let (port, nodes) = (port.to_owned(), Vec::new());
        self.all.push(Region { has_siblings, has_queue: false, parent, owner, port, head, nodes, depth });
        self.all.len() - 1
    }

    /// Sets `has_queue` of the regions for which the connections in `from` leave it.
    fn mark_queues(&mut self, from: usize) {
        let exits = self.all[from].nodes.iter().flat_map(|node| &self.graph.vertices[*node].exits);
        let targets: Vec<usize> = exits.map(|exit| exit.target).chain([self.all[from].head]).collect();
        for target in targets {
            let goal = self.goal(from, Some(target));
            let is_queued = self.around(from).any(|left| left > goal.region && self.all[left].has_siblings);
            self.all[goal.region].has_queue |= is_queued && goal.node.is_some();
        }
    }

    /// The innermost region that contains both. A parent has a lower index than its children.
    fn common(&self, mut one: usize, mut other: usize) -> usize {
        while one != other {
            (one, other) = (one.min(other), self.all[one.max(other)].parent);
        }
        one
    }

    /// A region and those around it, without the root.
    pub(super) fn around(&self, region: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(region), |region| Some(self.all[*region].parent))
            .take_while(|region| *region != ROOT)
    }

    /// The regions that a node owns, in the order in which they run.
    pub(super) fn owned(&self, owner: usize) -> impl Iterator<Item = usize> {
        (1..self.all.len()).filter(move |region| self.all[*region].owner == owner)
    }

    pub(super) fn at_port(&self, owner: usize, port: &str) -> Option<usize> {
        self.owned(owner).find(|region| self.all[*region].port == port)
    }

    /// The nodes in a region and in those inside it.
    pub(super) fn inside(&self, region: usize) -> impl Iterator<Item = usize> {
        let inner = (region..self.all.len()).filter(move |inner| self.around(*inner).any(|around| around == region));
        inner.flat_map(|inner| self.all[inner].nodes.iter().copied())
    }

    /// Whether a region is the body of a node with this role.
    pub(super) fn is_body(&self, region: usize, role: Role) -> bool {
        self.all[region].port == BODY && self.graph.vertices[self.all[region].owner].role == role
    }

    /// The goal of a connection from the region `from`. `None` stands for a port without a connection.
    pub(super) fn goal(&self, from: usize, target: Option<usize>) -> Goal {
        let end = |region| Goal { region, node: None };
        let Some(target) = target else { return end(from) };
        let vertex = &self.graph.vertices[target];
        if !vertex.role.is_jump() {
            return Goal { region: self.of_node[target].unwrap_or(ROOT), node: Some(target) };
        }
        let is_its_loop =
            |body: &usize| self.is_body(*body, Role::Loop) && vertex.opener == Some(self.all[*body].owner);
        match self.around(from).find(is_its_loop) {
            Some(body) if vertex.role == Role::Break => self.after(body),
            body => end(body.unwrap_or(from)),
        }
    }

    /// Where the owner of a region continues.
    fn after(&self, region: usize) -> Goal {
        let vertex = &self.graph.vertices[self.all[region].owner];
        self.goal(self.all[region].parent, vertex.exit(NEXT).filter(|_| vertex.role != Role::Fan))
    }

    /// Whether the job arrives at `goal` anyway when the region `from` ends.
    pub(super) fn leads_to(&self, from: usize, goal: Goal) -> bool {
        for region in self.around(from).take_while(|region| !self.is_body(*region, Role::Loop)) {
            let after = self.after(region);
            if after == goal || after != (Goal { region: self.all[region].parent, node: None }) {
                return after == goal;
            }
        }
        false
    }
}
