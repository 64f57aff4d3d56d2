//! Shapes with positions, in pixels from the top left corner.

use crate::fold::Fold;
use crate::task::Task;
use crate::{View, text};

/// Maximum width of a label.
const LABEL_WIDTH_MAX: i32 = 120;

pub(crate) type Point = (i32, i32);

/// The measures of a task's box.
#[derive(Clone, Copy)]
pub(crate) struct Size {
    pub(crate) width: i32,
    /// Also the height of the heading of a frame.
    pub(crate) height: i32,
    /// Length of the arrow between two boxes.
    pub(crate) gap: i32,
}

impl Size {
    const COMPACT: Self = Self { width: 220, height: 44, gap: 26 };
    pub(crate) const CANVAS: Self = Self { width: 400, height: 58, gap: 40 };

    pub(crate) fn of(view: &View<'_>) -> Self {
        if view.canvas.is_some() { Self::CANVAS } else { Self::COMPACT }
    }
}

/// A part of a graph. The flow enters at the top and leaves at the bottom, both at `axis`.
#[derive(Default)]
pub(crate) struct Drawing<'a> {
    pub(crate) width: i32,
    pub(crate) height: i32,
    pub(crate) axis: i32,
    /// Whether the flow can leave at the bottom.
    pub(crate) continues: bool,
    /// Each shape with its origin, in reading order.
    pub(crate) shapes: Vec<(Point, Shape<'a>)>,
}

pub(crate) enum Shape<'a> {
    Card(Card<'a>),
    Line {
        points: Vec<Point>,
        stroke: Stroke,
    },
    /// The origin is the left end of the baseline.
    Label(String),
    /// The start or an end of the flow. The origin is the center.
    Dot,
    /// The start on a canvas.
    Start,
    /// The place for the first task on a canvas.
    Invitation,
    /// The place for a new task `before` or `after` this one. The origin is the center.
    Place(&'static str, &'a Task),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stroke {
    Plain,
    Arrow,
    /// A dashed arrow, for every way that is not the order of the file.
    Jump,
}

/// The box of a task or of a closed group, or the frame of an open group.
pub(crate) struct Card<'a> {
    pub(crate) width: i32,
    pub(crate) height: i32,
    /// A part of a run has no task of its own.
    pub(crate) task: Option<&'a Task>,
    pub(crate) inner: Vec<&'a Task>,
    pub(crate) fold: Option<Fold>,
}

impl<'a> Drawing<'a> {
    /// Adds the shapes of another drawing with its top left corner at a point.
    pub(crate) fn place(&mut self, (left, top): Point, other: Drawing<'a>) {
        self.shapes.extend(other.shapes.into_iter().map(|((x, y), shape)| ((left + x, top + y), shape)));
    }

    pub(crate) fn line(&mut self, stroke: Stroke, points: &[Point]) {
        if points.windows(2).any(|pair| pair[0] != pair[1]) {
            self.shapes.push(((0, 0), Shape::Line { points: points.to_vec(), stroke }));
        }
    }

    /// Adds a label and returns its right edge.
    pub(crate) fn label(&mut self, origin: Point, label: &str) -> i32 {
        if !label.is_empty() {
            self.shapes.push((origin, Shape::Label(label.to_owned())));
        }
        let right = origin.0 + text::width(&short_label(label), text::NOTE_SIZE);
        self.width = self.width.max(right);
        right
    }
}

/// The visible part of a label.
pub(crate) fn short_label(label: &str) -> String {
    text::shorten(label, text::NOTE_SIZE, LABEL_WIDTH_MAX)
}
