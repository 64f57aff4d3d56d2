//! Writes the large cards of a canvas: an icon, a plain title, the task's name and a summary.

use super::state::State;
use super::{ACCENT, BORDER, INK, QUIET, RAISED, SHEET};
use crate::drawing::{Point, Size};
use crate::text::{NOTE_SIZE, escape, isolated, shorten, width};
use crate::{Canvas, Face};

const TITLE_SIZE: i32 = 14;
const SUMMARY_SIZE: i32 = 12;
/// The distance of the texts from the left edge.
const TEXT_LEFT: i32 = 60;

/// The content of a card whose texts end at `right`.
pub(super) fn content(face: &Face, name: &str, (x, y): Point, right: i32, state: Option<&State>) -> String {
    let left = x + TEXT_LEFT;
    let first = y + 25;
    let second = y + 43;
    let mut svg = format!(
        "<g class=\"emblem hue-{}\" transform=\"translate({} {})\">\
         <rect x=\"-7\" y=\"-7\" width=\"38\" height=\"38\" rx=\"9\" fill=\"{RAISED}\"/>\
         <path d=\"{}\" fill=\"none\" stroke=\"{INK}\" stroke-width=\"1.8\" stroke-linecap=\"round\" \
         stroke-linejoin=\"round\"/></g>",
        escape(face.hue),
        x + 17,
        y + 17,
        escape(face.icon)
    );

    let room = right - left;
    let summary = isolated(&shorten(&face.summary, SUMMARY_SIZE, room));
    svg.extend(state.map(|state| badge(state, (right, y))));

    // Bold letters are wider.
    let title = shorten(&face.title, TITLE_SIZE + 1, room - width(name, SUMMARY_SIZE).min(room / 4) - 8);
    let name = isolated(&shorten(name, SUMMARY_SIZE, room - width(&title, TITLE_SIZE + 1) - 8));
    let class = if face.has_error { "note mistake" } else { "note" };
    svg + &format!(
        "<text x=\"{left}\" y=\"{first}\"><tspan class=\"name\" font-size=\"{TITLE_SIZE}\" font-weight=\"600\" fill=\"{INK}\">{}</tspan>\
         <tspan class=\"note\" dx=\"8\" font-size=\"{SUMMARY_SIZE}\" fill=\"{QUIET}\">{name}</tspan></text>\
         <text class=\"{class}\" x=\"{left}\" y=\"{second}\" font-size=\"{SUMMARY_SIZE}\" fill=\"{QUIET}\">{summary}</text>",
        isolated(&title)
    )
}

/// The state, on the upper edge of a card, where it takes no room from the texts.
fn badge(state: &State, (right, y): Point) -> String {
    let words = state.words();
    let length = width(&words, NOTE_SIZE) + 32;
    let left = right - length;
    format!(
        "<rect class=\"plate\" x=\"{left}\" y=\"{}\" width=\"{length}\" height=\"18\" rx=\"9\" fill=\"{SHEET}\"/>{}\
         <text class=\"word\" x=\"{}\" y=\"{}\" font-size=\"{NOTE_SIZE}\" fill=\"{}\">{words}</text>",
        y - 9,
        state.shape((left + 13, y)),
        left + 24,
        y + 4,
        state.color
    )
}

/// The card above the first task. It is selected if no task is.
pub(super) fn start(canvas: &Canvas<'_>, (x, y): Point, is_selected: bool) -> String {
    let Size { width, height, .. } = Size::CANVAS;
    let face = &canvas.start;
    let selection = if is_selected { r#" data-selected="" aria-current="true""# } else { "" };
    format!(
        "<g class=\"pending start\" data-select=\"\" role=\"button\" tabindex=\"0\"{selection}><title>Start: {}, {}</title>\
         <rect class=\"task\" x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"{}\" fill=\"{SHEET}\" \
         stroke=\"{BORDER}\"/>{}</g>",
        isolated(&face.title),
        isolated(&face.summary),
        height / 2,
        content(face, "Start", (x, y), x + width - 16, None)
    )
}

/// The button that stands in place of the tasks of an empty workflow.
pub(super) fn invitation((x, y): Point) -> String {
    let Size { width, height, .. } = Size::CANVAS;
    format!(
        "<g class=\"invitation\" data-open=\"add\" role=\"button\" tabindex=\"0\" aria-label=\"Add the first task\">\
         <rect x=\"{x}\" y=\"{y}\" width=\"{width}\" height=\"{height}\" rx=\"12\" fill=\"{SHEET}\" stroke=\"{ACCENT}\" \
         stroke-dasharray=\"5 4\"/><text x=\"{}\" y=\"{}\" text-anchor=\"middle\" font-size=\"{TITLE_SIZE}\" \
         font-weight=\"600\" fill=\"{ACCENT}\">+ Add the first task</text></g>",
        x + width / 2,
        y + height / 2 + 5
    )
}
