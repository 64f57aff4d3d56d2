//! Decides whether a path of any form paints a point. Curves are followed as short straight lines.

use std::rc::Rc;

use lopdf::Object;

use super::covers::{self, Rectangle};
use super::matrix::Matrix;
use super::state::numbers;

const LINES_PER_CURVE: u8 = 4;
/// Most lines in all paths of a page.
const LINES_MAX: usize = 1_000_000;
/// A path that encloses this share of its extent counts as a box.
const BOX_SHARE_MIN: f64 = 0.9;
/// Most clipping paths that are followed at once. Without the earlier ones, a cover can only seem larger.
const CLIPS_MAX: usize = 8;

pub(super) type Point = (f64, f64);

/// The path that is not yet painted, in the coordinates of the page.
#[derive(Default)]
pub(super) struct Outline {
    parts: Vec<Vec<Point>>,
    /// Includes the lines of earlier paths.
    line_count: usize,
}

/// How a path is painted.
#[derive(Clone, Copy)]
pub(super) enum Brush {
    NonzeroFill,
    EvenOddFill,
    Stroke { width: f64 },
}

/// A painted path.
pub(super) struct Shape {
    parts: Vec<Vec<Point>>,
    brush: Brush,
}

/// The paths outside of which nothing is drawn.
#[derive(Clone, Default)]
pub(super) struct Clips(Rc<[Rc<Shape>]>);

impl Clips {
    pub(super) fn add(&mut self, clip: Shape) {
        let kept = self.0.iter().take(CLIPS_MAX - 1).cloned();
        self.0 = std::iter::once(Rc::new(clip)).chain(kept).collect();
    }

    pub(super) fn allow(&self, point: Point) -> bool {
        self.0.iter().all(|clip| clip.paints(point))
    }
}

/// Whether `operator` paints or discards the current path.
pub(super) fn ends_path(operator: &str) -> bool {
    matches!(operator, "S" | "s" | "f" | "F" | "f*" | "B" | "B*" | "b" | "b*" | "n")
}

impl Brush {
    /// The brush of an operator that fills or clips.
    pub(super) fn filling(operator: &str) -> Self {
        if operator.ends_with('*') { Self::EvenOddFill } else { Self::NonzeroFill }
    }

    pub(super) fn stroke_width(self) -> Option<f64> {
        if let Self::Stroke { width } = self { Some(width) } else { None }
    }
}

impl Outline {
    pub(super) fn apply(&mut self, operator: &str, operands: &[Object], to_page: Matrix) {
        let point = |x: f64, y: f64| to_page.point(x, y);
        let current = self.parts.last().and_then(|part| part.last()).copied().unwrap_or_default();
        let added: Option<Vec<Point>> = match operator {
            "m" | "l" => numbers(operands).map(|[x, y]| vec![point(x, y)]),
            "c" => numbers(operands)
                .map(|[x1, y1, x2, y2, x, y]| curve([current, point(x1, y1), point(x2, y2), point(x, y)])),
            "v" => numbers(operands).map(|[x2, y2, x, y]| curve([current, current, point(x2, y2), point(x, y)])),
            "y" => numbers(operands).map(|[x1, y1, x, y]| curve([current, point(x1, y1), point(x, y), point(x, y)])),
            "re" => numbers(operands).map(|[x, y, width, height]| {
                vec![point(x, y), point(x + width, y), point(x + width, y + height), point(x, y + height), point(x, y)]
            }),
            "h" => self.parts.last().and_then(|part| part.first()).map(|start| vec![*start]),
            _ if ends_path(operator) => {
                self.parts.clear();
                None
            }
            _ => None,
        };
        let Some(added) = added.filter(|_| !self.is_full()) else { return };

        self.line_count += added.len();
        if matches!(operator, "m" | "re") {
            self.parts.push(added);
        } else if let Some(part) = self.parts.last_mut() {
            part.extend(added);
        }
    }

    /// Whether it ignores further lines.
    pub(super) fn is_full(&self) -> bool {
        self.line_count >= LINES_MAX
    }

    /// The smallest rectangle around the path, widened by `margin` on each side.
    pub(super) fn extent(&self, margin: f64) -> Option<Rectangle> {
        covers::around(self.parts.iter().flatten().copied()).map(|extent| covers::widened(extent, margin))
    }

    /// The extent of the path, if it has one part that leaves out little more than the corners.
    pub(super) fn rounded_box(&self) -> Option<Rectangle> {
        let [part] = &self.parts[..] else { return None };
        let extent = self.extent(0.0)?;
        let [left, bottom, right, top] = extent;
        let signed_area: f64 = part.windows(2).map(|ends| cross_product(part[0], ends[0], ends[1]) / 2.0).sum();
        (signed_area.abs() > BOX_SHARE_MIN * (right - left) * (top - bottom)).then_some(extent)
    }

    pub(super) fn shape(&self, brush: Brush) -> Shape {
        Shape { parts: self.parts.clone(), brush }
    }

    /// Each line of the path as a stroke of its own, with its extent.
    pub(super) fn strokes(&self, width: f64) -> impl Iterator<Item = (Rectangle, Shape)> {
        self.parts.iter().flat_map(|part| part.windows(2)).filter_map(move |ends| {
            let extent = covers::widened(covers::around(ends.iter().copied())?, width / 2.0);
            Some((extent, Shape { parts: vec![ends.to_vec()], brush: Brush::Stroke { width } }))
        })
    }
}

impl Shape {
    /// The caps, joins and dashes of a stroke are ignored.
    pub(super) fn paints(&self, point: Point) -> bool {
        match self.brush {
            Brush::NonzeroFill => self.winding_number(point) != 0,
            Brush::EvenOddFill => self.winding_number(point) % 2 != 0,
            Brush::Stroke { width } => {
                let mut lines = self.parts.iter().flat_map(|part| part.windows(2));
                lines.any(|ends| is_on_line(point, ends[0], ends[1], width))
            }
        }
    }

    fn winding_number(&self, point: Point) -> i32 {
        let sides = self.parts.iter().flat_map(|part| part.iter().zip(part.iter().cycle().skip(1)));
        let crossings = sides.map(|(from, to)| match (from.1 <= point.1, to.1 <= point.1) {
            (true, false) if cross_product(point, *from, *to) > 0.0 => 1_i32,
            (false, true) if cross_product(point, *from, *to) < 0.0 => -1,
            _ => 0,
        });
        crossings.sum()
    }
}

/// Points along a cubic Bézier curve, without its start.
fn curve(controls: [Point; 4]) -> Vec<Point> {
    let point_at = |step: u8| {
        let done = f64::from(step) / f64::from(LINES_PER_CURVE);
        let rest = 1.0 - done;
        let weights = [rest * rest * rest, 3.0 * rest * rest * done, 3.0 * rest * done * done, done * done * done];
        let weighted = controls.into_iter().zip(weights);
        weighted.fold((0.0, 0.0), |sum: Point, ((x, y), weight)| (sum.0 + weight * x, sum.1 + weight * y))
    };
    (1..=LINES_PER_CURVE).map(point_at).collect()
}

/// The distance of `point` to the left of a line, times the length of that line.
fn cross_product(point: Point, from: Point, to: Point) -> f64 {
    (to.0 - from.0) * (point.1 - from.1) - (to.1 - from.1) * (point.0 - from.0)
}

fn is_on_line(point: Point, from: Point, to: Point, width: f64) -> bool {
    let length = (to.0 - from.0).hypot(to.1 - from.1);
    let along = (to.0 - from.0) * (point.0 - from.0) + (to.1 - from.1) * (point.1 - from.1);
    (0.0..length * length).contains(&along) && cross_product(point, from, to).abs() <= length * width / 2.0
}
