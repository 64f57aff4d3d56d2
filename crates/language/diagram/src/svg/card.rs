//! Writes the box of a task or the frame of a group. The elements of nested tasks follow it; they are not its children.

use super::state::State;
use super::{ACCENT, BORDER, INK, QUIET, RAISED, SHEET, face, task_count};
use crate::View;
use crate::drawing::{Card, Point, Size};
use crate::text::{NAME_SIZE, NOTE_SIZE, escape, isolated, readable, shorten, width};

/// Space between the edge of a box and its text.
const INSET: i32 = 12;
/// Width and height of the button that opens or closes a group.
const BUTTON: i32 = 24;

pub(super) fn write(card: &Card<'_>, (x, y): Point, view: &View<'_>) -> String {
    let state = State::of(card, view);
    let is_open = card.fold.as_ref().is_some_and(|fold| fold.is_open);
    let is_selected = card.task.is_some_and(|task| view.selected == Some(task.pointer.as_str()));
    let (name, note) = words(card, is_open);
    let face = card.task.zip(view.canvas).map(|(task, canvas)| (canvas.face)(&task.pointer));
    let note = face.as_ref().map_or(note, |face| format!("{}, {}", face.title, face.summary));
    let radius = if view.canvas.is_some() { 12 } else { 7 };
    let Card { width, height, .. } = *card;
    let color = if state.name == "pending" { BORDER } else { state.color };
    let rectangle = |class: &str, height: i32, rest: &str| {
        format!(r#"<rect class="{class}" x="{x}" y="{y}" width="{width}" height="{height}" rx="{radius}" {rest}/>"#)
    };
    let identity = card.task.map_or_else(
        || " data-run=\"\"".to_owned(),
        |task| format!(r#" data-task="{}" data-name="{}""#, escape(&task.pointer), readable(&task.name)),
    );
    let mut svg =
        format!(r#"<g class="{}"{identity}{}>"#, state.name, if is_selected { " data-selected=\"\"" } else { "" });
    if is_open {
        svg += &rectangle("frame", height, &format!(r#"fill="none" stroke="{BORDER}""#));
    }
    let spoken_state = if view.marks.is_empty() { String::new() } else { format!(", {}", state.words()) };
    let title = format!("{}: {}{spoken_state}", isolated(&name), isolated(&note));
    let link = card.task.zip(view.link).map(|(task, link)| escape(&link(&task.pointer)));
    if let Some(link) = &link {
        let current = if is_selected { r#" aria-current="true""# } else { "" };
        svg += &format!(r#"<a href="{link}"{current}>"#);
    }
    let fill = if card.fold.is_some() { RAISED } else { SHEET };
    let (color, thickness) = if is_selected { (ACCENT, "3") } else { (color, "1.5") };
    let paint = format!(r#"fill="{fill}" stroke="{color}" stroke-width="{thickness}""#);
    svg += &format!("<title>{title}</title>");
    svg += &rectangle(
        if card.fold.is_some() { "task group" } else { "task" },
        if is_open { Size::of(view).height } else { height },
        &paint,
    );
    let state = (!view.marks.is_empty()).then_some(&state);
    let right = x + width - if card.fold.is_some() { BUTTON + 6 } else { INSET };
    svg += &match &face {
        Some(face) => face::content(face, &name, (x, y), right, state),
        None => texts(card, (x, y), (&name, &note), state),
    };
    svg += if link.is_some() { "</a>" } else { "" };
    svg += &button(card, (x + width - BUTTON - 2, y + 1), &name, view);
    if !is_open {
        svg += &hidden(card, view);
    }
    svg + "</g>"
}

/// The two lines of a card.
fn words(card: &Card<'_>, is_open: bool) -> (String, String) {
    let count = task_count(card.inner.len());
    match (card.task, &card.inner[..]) {
        (Some(task), inner) if is_open || inner.is_empty() => (task.name.clone(), task.note.clone()),
        (Some(task), _) => (task.name.clone(), format!("{count}, {}", task.note)),
        (None, [first, .., last]) => {
            let short = |name: &str| shorten(name, NAME_SIZE, 68);
            (format!("{} to {}", short(&first.name), short(&last.name)), count)
        }
        (None, _) => (count, String::new()),
    }
}

fn texts(card: &Card<'_>, (x, y): Point, (name, note): (&str, &str), state: Option<&State>) -> String {
    let left = x + INSET + if state.is_some() { 18 } else { 0 };
    let right = x + card.width - INSET;
    let (first, second) = (y + 19, y + 35);
    let name = isolated(&shorten(name, NAME_SIZE, right - left - if card.fold.is_some() { BUTTON - 8 } else { 0 }));
    let words = state.map(State::words).unwrap_or_default();
    let note = isolated(&shorten(note, NOTE_SIZE, right - left - width(&words, NOTE_SIZE) - 4));
    let mut svg = format!(
        "<text class=\"name\" x=\"{left}\" y=\"{first}\" fill=\"{INK}\">{name}</text>\
         <text class=\"note\" x=\"{left}\" y=\"{second}\" font-size=\"{NOTE_SIZE}\" fill=\"{QUIET}\">{note}</text>"
    );
    if let Some(state) = state {
        svg += &state.shape((x + INSET + 4, y + 15));
        svg += &format!(
            "<text class=\"word\" x=\"{right}\" y=\"{second}\" text-anchor=\"end\" font-size=\"{NOTE_SIZE}\" \
             fill=\"{}\">{words}</text>",
            state.color
        );
    }
    svg
}

/// The link that opens or closes a group.
fn button(card: &Card<'_>, (x, y): Point, name: &str, view: &View<'_>) -> String {
    let (Some(fold), Some(link)) = (&card.fold, view.toggle_link) else { return String::new() };
    let Some(key) = &fold.key else { return String::new() };
    let (verb, sign) = if fold.is_open { ("Collapse", "h10") } else { ("Expand", "h10m-5-5v10") };
    format!(
        "<a class=\"toggle\" href=\"{}\" aria-label=\"{verb} {}\"><title>{verb}</title>\
         <rect x=\"{x}\" y=\"{y}\" width=\"{BUTTON}\" height=\"{BUTTON}\" rx=\"5\" fill=\"none\" pointer-events=\"all\"/>\
         <path d=\"M{} {}{sign}\" stroke=\"{QUIET}\" stroke-width=\"1.5\"/></a>",
        escape(&link(key)),
        isolated(name),
        x + 7,
        y + BUTTON / 2
    )
}

/// Names the tasks of a closed group, so that a page can search for them.
fn hidden(card: &Card<'_>, view: &View<'_>) -> String {
    let entries = card.inner.iter().map(|task| {
        let link = view.link.map(|link| format!(r#" data-link="{}""#, escape(&link(&task.pointer))));
        format!(r#"<g data-hidden="{}"{}/>"#, readable(&task.name), link.unwrap_or_default())
    });
    entries.collect()
}
