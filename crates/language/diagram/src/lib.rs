//! Draws a workflow as SVG, from top to bottom. No I/O.
//!
//! The steps: `read` turns a file into tasks, `fold` decides which groups are closed, `layout` places boxes and lines,
//! and `svg` writes them. The image has presentation attributes and no CSS, so it works as a file and under a strict
//! content security policy. Recursion is bounded by the nesting limit of [`fleet_workflow::source`].

mod drawing;
mod fold;
mod frame;
mod lanes;
mod layout;
mod read;
mod ritual;
mod svg;
mod task;
mod text;

use std::collections::BTreeMap;

use fleet_workflow::{Problem, Severity, source};

use crate::task::Task;

/// Maximum number of tasks and jumps in a graph.
pub const ELEMENTS_MAX: usize = 10_000;
/// Maximum size of all pointers together. Each task repeats the names of the tasks around it.
const POINTER_BYTES_MAX: usize = 8 << 20;

/// The tasks of a workflow, ready to draw.
#[derive(Clone, Debug)]
pub struct Graph {
    name: String,
    tasks: Vec<Task>,
    is_narrow: bool,
}

/// The state and the links of one drawing.
#[derive(Default)]
pub struct View<'a> {
    /// The state of each task, by JSON pointer. If there are none, the graph shows no states.
    pub marks: BTreeMap<String, Mark>,
    /// The pointer of the highlighted task. The groups around it are always open.
    pub selected: Option<&'a str>,
    /// Returns the link of a task for its pointer.
    pub link: Option<&'a dyn Fn(&str) -> String>,
    /// The keys of the groups that the user has opened or closed.
    pub toggled: Vec<String>,
    /// Returns the link that adds a key to `toggled`, or removes it. Without it, all groups start open.
    pub toggle_link: Option<&'a dyn Fn(&str) -> String>,
    /// Present if the graph is being edited.
    pub canvas: Option<&'a Canvas<'a>>,
}

/// The content of the designer's large cards. On a canvas, each place for a new task has a `+`, with the attribute `data-before` or
/// `data-after`.
pub struct Canvas<'a> {
    /// The card above the first task.
    pub start: Face,
    /// Returns the card of a task for its pointer.
    pub face: &'a dyn Fn(&str) -> Face,
}

/// The content of one large card.
#[derive(Clone, Debug, Default)]
pub struct Face {
    /// An SVG path in a square of 24 pixels.
    pub icon: &'static str,
    /// The icon gets the class `hue-` with this name.
    pub hue: &'static str,
    /// What the task does.
    pub title: String,
    /// Its main values, in one line.
    pub summary: String,
    /// Whether the summary is an error.
    pub has_error: bool,
}

/// The state of a task in a job.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Mark {
    /// The name of the state, such as `running`.
    pub state: String,
    /// The number of times that the task has started.
    pub runs: u32,
    /// For a loop: the iterations that have begun, and the number of its items.
    pub iteration: Option<(u64, u64)>,
}

impl Graph {
    /// Reads a workflow file, a job definition or a Demon ritual. The content need not be valid.
    ///
    /// # Errors
    /// If the file is neither JSON nor YAML, or is too large; see [`ELEMENTS_MAX`].
    pub fn from_file(file: &[u8]) -> Result<Graph, Vec<Problem>> {
        let parsed = if file.len() > source::MAX_BYTES { source::parse_definition(file) } else { source::parse(file) };
        let root = parsed.map_err(|error| problem(error.pointer, error.position, error.message))?.root;
        if read::pointer_bytes(&root, 0) > POINTER_BYTES_MAX {
            let message = "the names of the tasks are too long for their number".to_owned();
            return Err(problem(String::new(), root.position, message));
        }
        let tasks = match root.get("states") {
            Some(states) if root.get("do").is_none() => ritual::states(states),
            _ => read::workflow(&root),
        };
        let elements: usize = task::all(&tasks).iter().map(|task| task.ways.len().max(1)).sum();
        if elements > ELEMENTS_MAX {
            let message = format!("cannot draw {elements} tasks and jumps: the maximum is {ELEMENTS_MAX}");
            return Err(problem(String::new(), root.position, message));
        }
        let name = read::text(root.get("document").unwrap_or(&root), &["name"]).or_else(|| read::text(&root, &["id"]));
        Ok(Graph { name: name.unwrap_or_default().to_owned(), tasks, is_narrow: false })
    }

    /// The same graph for a narrow panel: error handlers, and more than three branches, are below each other.
    #[must_use]
    pub fn narrow(self) -> Self {
        Self { is_narrow: true, ..self }
    }

    /// Draws the graph. The result is one `svg` element, for a page or a file.
    pub fn svg(&self, view: &View<'_>) -> String {
        let options = layout::Options {
            folding: fold::Folding::new(view, self.len()),
            is_narrow: self.is_narrow,
            is_canvas: view.canvas.is_some(),
            size: drawing::Size::of(view),
        };
        svg::write(self, &layout::workflow(&self.tasks, &options), view)
    }

    /// The number of tasks, including nested ones.
    pub fn len(&self) -> usize {
        self.tasks.iter().map(|task| 1 + task.inner_count).sum()
    }

    /// Whether there are no tasks.
    pub fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }
}

fn problem(pointer: String, position: source::Position, message: String) -> Vec<Problem> {
    vec![Problem {
        pointer,
        line: position.line,
        column: position.column,
        message,
        severity: Severity::Error,
        missing_argument: None,
    }]
}
