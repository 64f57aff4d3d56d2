//! Decides which groups are closed. A group is a task with nested tasks, or a part of a long run of plain tasks.
//!
//! A user's choice must survive changes of state: a group that the user has opened stays open when the job reaches it.
//! So a large group has one key that opens it, and another key that closes it while a task in it needs attention.

use std::ops::Range;

use crate::View;
use crate::task::{self, Target, Task};

/// A graph with at most this many tasks starts fully open.
const SMALL_GRAPH_MAX: usize = 30;
/// The least number of tasks of a group that starts closed.
const LARGE_GROUP_MIN: usize = 6;
/// The most tasks in one part of a run.
const RUN_MAX: usize = 15;
/// The states that open a group, most urgent first.
pub(crate) const URGENT: [&str; 4] = ["faulted", "suspended", "running", "waiting"];

/// The decision for one group.
pub(crate) struct Fold {
    pub(crate) is_open: bool,
    /// The key that reverses the decision. A group with the selected task has none.
    pub(crate) key: Option<String>,
}

/// Decides for the groups of one drawing.
pub(crate) struct Folding<'a> {
    view: &'a View<'a>,
    is_large: bool,
}

impl<'a> Folding<'a> {
    pub(crate) fn new(view: &'a View<'a>, task_count: usize) -> Self {
        Self { view, is_large: task_count > SMALL_GRAPH_MAX && view.toggle_link.is_some() }
    }

    /// Decides for the group with these tasks.
    pub(crate) fn decide(&self, key: &str, inner: &[&Task]) -> Fold {
        if inner.iter().any(|task| self.view.selected == Some(task.pointer.as_str())) {
            return Fold { is_open: true, key: None };
        }
        let is_large = self.is_large && inner.len() >= LARGE_GROUP_MIN;
        let mut marks = inner.iter().filter_map(|task| self.view.marks.get(&task.pointer));
        let is_urgent = is_large && marks.any(|mark| URGENT.contains(&mark.state.as_str()));
        let key = if is_urgent { format!("{key}/-") } else { key.to_owned() };
        Fold { is_open: (!is_large || is_urgent) != self.view.toggled.contains(&key), key: Some(key) }
    }

    /// Divides a list into rows. A row with several tasks is a part of a run: no jump starts or ends in it.
    pub(crate) fn rows(&self, tasks: &[Task]) -> Vec<Range<usize>> {
        let mut is_plain: Vec<bool> = tasks.iter().map(|task| self.is_large && task.columns.is_empty()).collect();
        for (index, task) in tasks.iter().enumerate() {
            is_plain[index] &= matches!(&task.ways[..], [way] if way.label.is_empty());
            for way in task.ways.iter().filter(|way| way.target != Target::Index(index + 1)) {
                is_plain[index] = false;
                if let Target::Index(target) = way.target {
                    is_plain.get_mut(target).into_iter().for_each(|plain| *plain = false);
                }
            }
        }
        let (mut rows, mut start) = (Vec::new(), 0);
        for run in is_plain.chunk_by(|left, right| *left && *right) {
            let parts = if run.len() < LARGE_GROUP_MIN { run.len() } else { run.len().div_ceil(RUN_MAX) };
            let boundary = |part: usize| start + part * run.len() / parts;
            rows.extend((0..parts).map(|part| boundary(part)..boundary(part + 1)));
            start += run.len();
        }
        rows
    }
}

/// The nested tasks of a task at all levels.
pub(crate) fn inner(task: &Task) -> Vec<&Task> {
    task.columns.iter().flat_map(|column| task::all(column)).collect()
}
