//! Draws the shapes that people add to a page, if the file has no picture of them. Viewers draw these themselves. Pure.

use super::backdrops::Color;
use super::covers::Rectangle;
use crate::node::Node;

/// Whether `annotation` is a highlight that leaves its text legible.
pub(super) fn is_light_highlight(annotation: Node<'_>) -> bool {
    let color = Color::of_parts(annotation.get("C").items().map(Node::number));
    annotation.get("Subtype").name() == b"Highlight" && !color.is_some_and(Color::is_dark)
}

/// The operators that paint the places of `annotation`. The corners of a circle count as painted.
pub(super) fn content(annotation: Node<'_>, [left, bottom, right, top]: Rectangle) -> Option<String> {
    let filled_box = || format!("{left:.3} {bottom:.3} {:.3} {:.3} re f", right - left, top - bottom);
    let is_filled = annotation.get("IC").items().next().is_some();
    let border = annotation.get("Border").items().nth(2).and_then(Node::number);
    let width = annotation.get("BS").get("W").number().or(border).unwrap_or(1.0);
    let stroke = |points: Node<'_>| format!("{width:.3} w {} S ", path(points));

    let shapes = match annotation.get("Subtype").name() {
        b"Highlight" => Some(filled_box()),
        b"Square" | b"Circle" if is_filled => Some(filled_box()),
        b"Polygon" if is_filled => Some(format!("{} f", path(annotation.get("Vertices")))),
        b"Polygon" | b"PolyLine" => Some(stroke(annotation.get("Vertices"))),
        b"Line" => Some(stroke(annotation.get("L"))),
        b"Ink" => Some(annotation.get("InkList").items().map(stroke).collect()),
        _ => None,
    };
    // They have no known color, so later text on them does not count as concealed.
    shapes.map(|shapes| format!("/Unknown cs {shapes}"))
}

fn path(points: Node<'_>) -> String {
    let coordinates: Vec<f64> = points.items().filter_map(Node::number).collect();
    let step = |(index, point): (usize, &[f64; 2])| {
        format!("{:.3} {:.3} {}", point[0], point[1], if index == 0 { 'm' } else { 'l' })
    };
    coordinates.as_chunks::<2>().0.iter().enumerate().map(step).collect::<Vec<String>>().join(" ")
}
