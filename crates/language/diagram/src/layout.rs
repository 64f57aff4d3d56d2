//! Places the tasks of a list below each other. Boxes never overlap, and lines never enter a box.

use std::ops::Range;

use crate::drawing::{Card, Drawing, Shape, Size, Stroke};
use crate::fold::{self, Folding};
use crate::frame;
use crate::lanes::Lanes;
use crate::task::{Nesting, Target, Task};

/// Space around the graph.
const MARGIN: i32 = 16;
/// Radius of the dots at the start and the end.
pub(crate) const DOT_RADIUS: i32 = 5;

/// The choices for one drawing.
pub(crate) struct Options<'a> {
    pub(crate) folding: Folding<'a>,
    /// Whether the columns of all groups are below each other.
    pub(crate) is_narrow: bool,
    pub(crate) is_canvas: bool,
    pub(crate) size: Size,
}

/// The whole graph, with its start and end.
pub(crate) fn workflow<'a>(tasks: &'a [Task], options: &Options<'_>) -> Drawing<'a> {
    let size = options.size;
    let mut body = list(tasks, options);
    if options.is_canvas && tasks.is_empty() {
        body.shapes.push(((0, 0), Shape::Invitation));
        body.height = size.height;
    }

    let axis = MARGIN + body.axis;
    let (start, start_height) = match options.is_canvas {
        true => (((axis - size.width / 2, MARGIN), Shape::Start), size.height),
        false => (((axis, MARGIN + DOT_RADIUS), Shape::Dot), 2 * DOT_RADIUS),
    };
    let top = MARGIN + start_height + size.gap;
    let (bottom, continues) = (top + body.height, body.continues);
    let mut drawing = Drawing { width: body.width + 2 * MARGIN, height: bottom + MARGIN, axis, ..Drawing::default() };
    drawing.shapes.push(start);
    drawing.line(if tasks.is_empty() { Stroke::Plain } else { Stroke::Arrow }, &[(axis, top - size.gap), (axis, top)]);
    drawing.place((MARGIN, top), body);
    if continues {
        drawing.line(Stroke::Arrow, &[(axis, bottom), (axis, bottom + size.gap)]);
        drawing.shapes.push(((axis, bottom + size.gap + DOT_RADIUS), Shape::Dot));
        drawing.height += size.gap + 2 * DOT_RADIUS;
    }
    drawing
}

fn list<'a>(tasks: &'a [Task], options: &Options<'_>) -> Drawing<'a> {
    column(tasks, &options.folding.rows(tasks), Lanes::new(tasks), options)
}

/// Draws some consecutive rows of a list.
fn column<'a>(tasks: &'a [Task], rows: &[Range<usize>], mut lanes: Lanes, options: &Options<'_>) -> Drawing<'a> {
    let size = options.size;
    let draw = |range: &Range<usize>| match &tasks[range.clone()] {
        [task] => single(task, lanes.height(range.start), options),
        _ => run(tasks, range, options),
    };
    let parts: Vec<Drawing<'a>> = rows.iter().map(draw).collect();
    let axis = parts.iter().map(|part| part.axis).max().unwrap_or(size.width / 2);
    let mut drawing = Drawing { width: size.width, axis, continues: true, ..Drawing::default() };
    for (number, (range, part)) in rows.iter().zip(parts).enumerate() {
        if number > 0 {
            if drawing.continues {
                drawing.line(Stroke::Arrow, &[(axis, drawing.height), (axis, drawing.height + size.gap)]);
            }
            drawing.height += size.gap;
        }
        let (left, top) = (axis - part.axis, drawing.height);
        lanes.locate(range.start, (left + part.width, top));
        drawing.width = drawing.width.max(left + part.width);
        drawing.height += part.height;
        drawing.place((left, top), part);
        drawing.shapes.push(((axis, top - size.gap / 2 - 2), Shape::Place("before", &tasks[range.start])));
        if number + 1 == rows.len() {
            drawing
                .shapes
                .push(((axis, drawing.height + size.gap / 2 - 2), Shape::Place("after", &tasks[range.end - 1])));
        }
        let onward = tasks[range.end - 1].ways.iter().find(|way| way.target == Target::Index(range.end));
        drawing.continues = onward.is_some();
        if let Some(way) = onward {
            drawing.label((axis + size.gap / 3, drawing.height + 15), &way.label);
        }
    }
    lanes.draw(&mut drawing);
    drawing
}

fn single<'a>(task: &'a Task, height_min: i32, options: &Options<'_>) -> Drawing<'a> {
    let size = options.size;
    let inner = fold::inner(task);
    let fold = (!inner.is_empty()).then(|| options.folding.decide(&task.pointer, &inner));
    let is_open = fold.as_ref().is_some_and(|fold| fold.is_open);
    let card = Card { width: size.width, height: height_min.max(size.height), task: Some(task), inner, fold };
    if !is_open {
        return closed(card);
    }
    let columns = task.columns.iter().map(|tasks| list(tasks, options)).collect();
    frame::around(card, task.nesting, columns, options)
}

/// Draws a part of a run. Its key is the pointer of its list and its indexes, such as `/do/0-14`.
fn run<'a>(tasks: &'a [Task], range: &Range<usize>, options: &Options<'_>) -> Drawing<'a> {
    let size = options.size;
    let inner: Vec<&Task> = tasks[range.clone()].iter().collect();
    let first = tasks[range.start].pointer.as_str();
    let parent = first.rsplitn(3, '/').last().unwrap_or_default();
    let fold = options.folding.decide(&format!("{parent}/{}-{}", range.start, range.end - 1), &inner);
    let is_open = fold.is_open;
    let card = Card { width: size.width, height: size.height, task: None, inner, fold: Some(fold) };
    if !is_open {
        return closed(card);
    }
    let rows: Vec<_> = range.clone().map(|index| index..index + 1).collect();
    frame::around(card, Nesting::Sequence, vec![column(tasks, &rows, Lanes::default(), options)], options)
}

fn closed(card: Card<'_>) -> Drawing<'_> {
    let (width, height) = (card.width, card.height);
    Drawing { width, height, axis: width / 2, continues: true, shapes: vec![((0, 0), Shape::Card(card))] }
}
