//! The appearance of a task's state: a word, a shape and a color.

use crate::View;
use crate::drawing::{Card, Point};
use crate::fold::URGENT;
use crate::task::Task;

const RING: &str = "m-5 0a5 5 0 1 0 10 0a5 5 0 1 0-10 0";

/// The name, color and outline of each state. An outline starts at the center of the shape.
const STATES: [(&str, &str, &str); 9] = [
    ("pending", "#56616c", RING),
    ("running", "#1f62d0", "m-4-5l9 5l-9 5z"),
    ("waiting", "#a35a00", "m-4-5h8l-8 10h8z"),
    ("suspended", "#a35a00", "m-3-5v10m6-10v10"),
    ("completed", "#1b7a3d", "m-5 0l4 4l6-8"),
    ("faulted", "#c02b2b", "m-4-4l8 8m0-8l-8 8"),
    ("cancelled", "#56616c", "m-5 0h10"),
    ("skipped", "#a35a00", "m-5-4l4 4l-4 4m6-8l4 4l-4 4"),
    ("kept", "#56616c", "m-5 0l4 4l6-8"),
];

/// The state of one card.
pub(super) struct State {
    /// Lower-case letters only, so it is safe as a class.
    pub(super) name: String,
    pub(super) color: &'static str,
    outline: &'static str,
    runs: u32,
    iteration: Option<(u64, u64)>,
}

impl State {
    pub(super) fn of(card: &Card<'_>, view: &View<'_>) -> Self {
        let mark = card.task.and_then(|task| view.marks.get(&task.pointer));
        let name = if card.task.is_some() { mark.map_or("", |mark| &mark.state) } else { summary(card, view) };
        let is_word = (1..=20).contains(&name.len()) && name.bytes().all(|byte| byte.is_ascii_lowercase());
        let name = if is_word { name } else { "pending" };
        let (_, color, outline) = STATES.into_iter().find(|(known, _, _)| *known == name).unwrap_or(STATES[0]);
        let (runs, iteration) = mark.map(|mark| (mark.runs, mark.iteration)).unwrap_or_default();
        Self { name: name.to_owned(), color, outline, runs, iteration }
    }

    /// The word for people, and the number of runs if there were several.
    pub(super) fn words(&self) -> String {
        let word = match self.name.as_str() {
            "faulted" => "failed",
            "suspended" => "paused",
            other => other,
        };
        if let Some((begun, items)) = self.iteration.filter(|_| !matches!(word, "pending" | "skipped")) {
            return format!("{word}, {begun} of {items}");
        }
        match (self.runs, word) {
            (0 | 1, _) | (_, "pending" | "skipped") => word.to_owned(),
            // The state is that of the latest run only.
            (runs, _) => format!("{word}, {runs} runs"),
        }
    }

    pub(super) fn shape(&self, (x, y): Point) -> String {
        let Self { color, outline, .. } = self;
        format!(
            "<path class=\"sign\" d=\"M{x} {y}{outline}\" fill=\"none\" stroke=\"{color}\" stroke-width=\"2\" \
             stroke-linecap=\"round\" stroke-linejoin=\"round\"/>"
        )
    }
}

/// The state of a part of a run: the most important state of its tasks. It is completed only when no task is left.
fn summary(card: &Card<'_>, view: &View<'_>) -> &'static str {
    let has = |task: &Task, state: &str| view.marks.get(&task.pointer).is_some_and(|mark| mark.state == state);
    let is_done = card.inner.iter().all(|task| task.is_conditional || has(task, "completed") || has(task, "kept"));
    let ends = ["completed", "kept", "skipped"].into_iter().filter(|_| is_done);
    let mut states = URGENT.into_iter().chain(["cancelled"]).chain(ends);
    states.find(|state| card.inner.iter().any(|task| has(task, state))).unwrap_or("pending")
}
