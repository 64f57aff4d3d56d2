//! Writes a drawing as SVG. The colors are those of the light theme on an opaque ground, so that a file is readable on
//! every background. Pages replace them by class.

mod card;
mod face;
mod state;

use crate::drawing::{Drawing, Point, Shape, Stroke, short_label};
use crate::layout::DOT_RADIUS;
use crate::task::Task;
use crate::text::{NAME_SIZE, NOTE_SIZE, escape, isolated};
use crate::{Graph, View};

const INK: &str = "#14191e";
const QUIET: &str = "#56616c";
const SHEET: &str = "#ffffff";
const RAISED: &str = "#f6f7f8";
const BORDER: &str = "#aab3bc";
const ACCENT: &str = "#0b6e75";
const FONTS: &str = "system-ui, Segoe UI, Roboto, Helvetica, Arial, sans-serif";

pub(crate) fn write(graph: &Graph, drawing: &Drawing<'_>, view: &View<'_>) -> String {
    let Drawing { width, height, .. } = drawing;
    let role = if view.link.is_some() || view.toggle_link.is_some() { "group" } else { "img" };
    let name = if graph.name.is_empty() { "the workflow".to_owned() } else { isolated(&graph.name) };
    let mut svg = format!(
        "<svg class=\"graph\" xmlns=\"http://www.w3.org/2000/svg\" width=\"{width}\" height=\"{height}\" \
         viewBox=\"0 0 {width} {height}\" role=\"{role}\" aria-label=\"Graph of {name}: {}\" \
         font-family=\"{FONTS}\" font-size=\"{NAME_SIZE}\" direction=\"ltr\">\n\
         <rect class=\"ground\" width=\"{width}\" height=\"{height}\" rx=\"8\" fill=\"{SHEET}\"/>\n",
        task_count(graph.len())
    );
    for (origin, shape) in &drawing.shapes {
        let (x, y) = *origin;
        svg.push_str(&match shape {
            Shape::Card(card) => card::write(card, *origin, view),
            Shape::Line { points, stroke } => line(points, *origin, *stroke),
            Shape::Label(text) => label(text, *origin),
            Shape::Dot => format!(r#"<circle class="dot" cx="{x}" cy="{y}" r="{DOT_RADIUS}" fill="{QUIET}"/>"#),
            Shape::Start => {
                view.canvas.map(|canvas| face::start(canvas, *origin, view.selected.is_none())).unwrap_or_default()
            }
            Shape::Invitation => face::invitation(*origin),
            Shape::Place(..) => continue,
        });
        svg.push('\n');
    }
    // They come last, because they cover the lines.
    for (origin, shape) in drawing.shapes.iter().filter(|_| view.canvas.is_some()) {
        if let Shape::Place(side, task) = shape {
            svg += &place(side, task, *origin);
        }
    }
    svg + "</svg>"
}

/// A page offers the same places to keyboards in a list.
fn place(side: &str, task: &Task, (x, y): Point) -> String {
    format!(
        "<g class=\"place\" data-{side}=\"{}\" aria-hidden=\"true\"><title>Add a task {side} {}</title>\
         <circle cx=\"{x}\" cy=\"{y}\" r=\"9\" fill=\"{SHEET}\" stroke=\"{BORDER}\"/>\
         <path d=\"M{} {y}h8m-4-4v8\" stroke=\"{ACCENT}\" stroke-width=\"1.5\"/></g>\n",
        escape(&task.pointer),
        isolated(&task.name),
        x - 4
    )
}

fn task_count(count: usize) -> String {
    format!("{count} {}", if count == 1 { "task" } else { "tasks" })
}

fn label(text: &str, (x, y): Point) -> String {
    let short = short_label(text);
    let title = if short == text { String::new() } else { format!("<title>{}</title>", isolated(text)) };
    let short = isolated(&short);
    format!(r#"<text class="label" x="{x}" y="{y}" font-size="{NOTE_SIZE}" fill="{QUIET}">{short}{title}</text>"#)
}

/// Arrowheads are paths: a marker needs an id, and a page may show several graphs.
fn line(points: &[Point], (left, top): Point, stroke: Stroke) -> String {
    let path: Vec<String> = points.iter().map(|(x, y)| format!("{} {}", left + x, top + y)).collect();
    let dashes = if stroke == Stroke::Jump { r#" stroke-dasharray="4 3""# } else { "" };
    let path = path.join("L");
    let line = format!(r#"<path class="way" d="M{path}" fill="none" stroke="{QUIET}" stroke-width="1.25"{dashes}/>"#);
    match points {
        [.., before, tip] if stroke != Stroke::Plain => {
            let (x, y) = (left + tip.0, top + tip.1);
            let (across, down) = ((tip.0 - before.0).signum(), (tip.1 - before.1).signum());
            let corner = |side: i32| format!("{} {}", x - 7 * across + side * down, y - 7 * down + side * across);
            format!(r#"{line}<path class="tip" d="M{x} {y}L{}L{}z" fill="{QUIET}"/>"#, corner(4), corner(-4))
        }
        _ => line,
    }
}
