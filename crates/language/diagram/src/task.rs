//! The parts of a task that a graph shows.

/// One task.
#[derive(Clone, Debug, Default)]
pub(crate) struct Task {
    pub(crate) pointer: String,
    pub(crate) name: String,
    /// The second line of the box, such as `call http`.
    pub(crate) note: String,
    /// Whether it has an `if`, so that a job may skip it.
    pub(crate) is_conditional: bool,
    /// The possible continuations. A task that always raises an error has none.
    pub(crate) ways: Vec<Way>,
    pub(crate) nesting: Nesting,
    /// The lists of nested tasks, drawn side by side.
    pub(crate) columns: Vec<Vec<Task>>,
    /// The number of nested tasks at all levels.
    pub(crate) inner_count: usize,
}

/// The meaning of a task's columns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Nesting {
    /// One list that runs once.
    #[default]
    Sequence,
    /// One list that repeats.
    Loop,
    /// A list, and optionally the list that handles its errors.
    Try,
    /// One column for each concurrent branch.
    Fork,
}

/// One continuation of a task.
#[derive(Clone, Debug)]
pub(crate) struct Way {
    /// The case that selects it. May be empty.
    pub(crate) label: String,
    pub(crate) target: Target,
}

/// The destination of a way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Target {
    /// The task with this index in the same list. The length of the list stands for its end.
    Index(usize),
    /// A destination outside the list, in words: `end`, `exit`, or a name that does not exist.
    Outside(String),
}

/// The tasks of a list and all their nested tasks, in the order of the file.
pub(crate) fn all(tasks: &[Task]) -> Vec<&Task> {
    let mut found = Vec::new();
    let mut open: Vec<&Task> = tasks.iter().rev().collect();
    while let Some(task) = open.pop() {
        found.push(task);
        open.extend(task.columns.iter().flatten().rev());
    }
    found
}

/// Joins the ways that have the same target, so that they share one line.
pub(crate) fn merged(mut ways: Vec<Way>) -> Vec<Way> {
    ways.sort_by(|left, right| left.target.cmp(&right.target));
    ways.dedup_by(|later, kept| {
        let is_same = later.target == kept.target;
        if is_same && !later.label.is_empty() {
            kept.label.push_str(if kept.label.is_empty() { "" } else { ", " });
            kept.label.push_str(&later.label);
        }
        is_same
    });
    ways
}
