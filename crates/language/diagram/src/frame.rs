//! Places the columns of an open group inside its frame, and connects them to its heading and its lower edge.

use crate::drawing::{Card, Drawing, Shape, Size, Stroke};
use crate::layout::Options;
use crate::task::Nesting;

/// Space between a frame and its content, and between columns. A line fits into its middle.
const PADDING: i32 = 20;
/// A fork with more branches shows them below each other, because a page scrolls better in that direction.
const SIDE_BY_SIDE_MAX: usize = 4;

/// Draws a frame. It is at least as high as `card`.
pub(crate) fn around<'a>(
    mut card: Card<'a>,
    nesting: Nesting,
    columns: Vec<Drawing<'a>>,
    options: &Options<'_>,
) -> Drawing<'a> {
    let Options { is_narrow, size, .. } = *options;
    let most = if nesting == Nesting::Fork { SIDE_BY_SIDE_MAX - 1 } else { 1 };
    let is_stacked = columns.len() > if is_narrow { most } else { SIDE_BY_SIDE_MAX };
    let mut drawing = if is_stacked { stacked(nesting, columns, size) } else { side_by_side(nesting, columns, size) };
    let (axis, join) = (drawing.axis, drawing.height);
    drawing.height = card.height.max(join + PADDING / 2 + 2);
    if drawing.continues {
        drawing.line(Stroke::Plain, &[(axis, join), (axis, drawing.height)]);
    }
    if drawing.continues && nesting == Nesting::Loop {
        drawing.line(Stroke::Jump, &[(axis, join), (PADDING / 2, join), (PADDING / 2, size.height)]);
    }
    (card.width, card.height) = (drawing.width, drawing.height);
    drawing.shapes.insert(0, ((0, 0), Shape::Card(card)));
    drawing
}

/// The result ends at the line that joins the columns.
fn side_by_side(nesting: Nesting, columns: Vec<Drawing<'_>>, size: Size) -> Drawing<'_> {
    let top = size.height + size.gap;
    let join = top + columns.iter().map(|column| column.height).max().unwrap_or(0) + size.gap - 4;
    let mut drawing = Drawing { height: join, ..Drawing::default() };
    let (mut left, mut axes, mut exits) = (PADDING, Vec::new(), Vec::new());
    for (number, column) in columns.into_iter().enumerate() {
        let axis = left + column.axis;
        let is_catch = nesting == Nesting::Try && number == 1;
        let stroke = if column.shapes.is_empty() { Stroke::Plain } else { Stroke::Arrow };
        drawing.line(if is_catch { Stroke::Jump } else { stroke }, &[(axis, size.height), (axis, top)]);
        if is_catch {
            drawing.label((axis + size.gap / 3, size.height + 15), "catch");
        }
        if column.continues {
            drawing.line(Stroke::Plain, &[(axis, top + column.height), (axis, join)]);
            exits.push(axis);
        }
        axes.push(axis);
        let width = column.width;
        drawing.place((left, top), column);
        left += width + PADDING;
    }
    let (first, last) = (axes.first().copied().unwrap_or(0), axes.last().copied().unwrap_or(0));
    drawing.axis = if nesting == Nesting::Fork { (first + last) / 2 } else { first };
    drawing.width = left;
    join_at(&mut drawing, &exits);
    drawing
}

/// A line on the left starts the branches or the error handler, and a line on the right joins the columns.
fn stacked(nesting: Nesting, columns: Vec<Drawing<'_>>, size: Size) -> Drawing<'_> {
    let (start, left) = (PADDING / 2, PADDING + 4);
    let width = left + columns.iter().map(|column| column.width).max().unwrap_or(0) + left;
    let (mut top, mut last_entry, mut first_exit) = (size.height + PADDING / 2, size.height, None);
    let axis = left + columns.first().map_or(0, |column| column.axis);
    let mut drawing = Drawing { width, axis, ..Drawing::default() };
    let (count, mut joined) = (columns.len(), Vec::new());
    for (number, column) in columns.into_iter().enumerate() {
        let axis = left + column.axis;
        if nesting == Nesting::Fork {
            last_entry = top + size.height / 2;
            drawing.line(Stroke::Arrow, &[(start, last_entry), (left, last_entry)]);
        } else if number == 0 {
            top = size.height + size.gap;
            drawing.line(Stroke::Arrow, &[(axis, size.height), (axis, top)]);
        } else {
            let turn = top + PADDING / 2;
            top = turn + size.gap - 6;
            drawing.label((left, turn - 4), "catch");
            drawing.line(Stroke::Jump, &[(start, size.height), (start, turn), (axis, turn), (axis, top)]);
        }
        let bottom = top + column.height;
        let (continues, exit) = (column.continues, bottom + size.gap - 6);
        drawing.place((left, top), column);
        if continues && number + 1 == count {
            drawing.line(Stroke::Plain, &[(axis, bottom), (axis, exit)]);
            joined.push(axis);
        } else if continues {
            drawing.line(Stroke::Plain, &[(axis, bottom), (axis, exit), (width - start, exit)]);
            first_exit = first_exit.or(Some(exit));
        }
        (drawing.height, top) = (exit, exit + PADDING / 2);
    }
    let join = drawing.height;
    drawing.line(Stroke::Plain, &[(start, size.height), (start, last_entry)]);
    if let Some(exit) = first_exit {
        drawing.line(Stroke::Plain, &[(width - start, exit), (width - start, join)]);
        joined.push(width - start);
    }
    join_at(&mut drawing, &joined);
    drawing
}

/// Connects the lines that reach the lower edge at `exits`, from left to right, with the axis.
fn join_at(drawing: &mut Drawing<'_>, exits: &[i32]) {
    if let (Some(first), Some(last)) = (exits.first(), exits.last()) {
        let (axis, join) = (drawing.axis, drawing.height);
        drawing.line(Stroke::Plain, &[(axis.min(*first), join), (axis.max(*last), join)]);
        drawing.continues = true;
    }
}
