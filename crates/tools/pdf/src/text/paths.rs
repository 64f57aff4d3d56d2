//! Collects the straight lines of a page, which may be the lines of a table.
//!
//! Programs draw a line either as a stroke or as a thin filled shape. Wider shapes are backgrounds, and are ignored.

use lopdf::Object;

use super::matrix::Matrix;
use super::rectangle::{self, Point, Rectangle};
use super::state::numbers;
use crate::node::number;

/// The widest filled shape that is a line, in points.
const THICKNESS_MAX: f64 = 3.0;
/// Most lines on a page, and most points in a path. A page with more is a drawing.
const STROKES_MAX: usize = 200_000;

/// The ends of a line, in the coordinates of the page.
pub(crate) type Stroke = [Point; 2];

#[derive(Default)]
pub(super) struct Paths {
    pub(super) strokes: Vec<Stroke>,
    /// The parts of the path that is not yet painted. A curve starts a new part.
    parts: Vec<Vec<Point>>,
    /// A rectangle around that path.
    pub(super) extent: Option<Rectangle>,
}

impl Paths {
    pub(super) fn apply(&mut self, operator: &str, operands: &[Object], to_page: Matrix) {
        self.follow_extent(operator, operands, to_page);
        let end = || numbers(operands).map(|[x, y]| to_page.point(x, y));
        let has_room = self.parts.len().max(self.strokes.len()) < STROKES_MAX;
        match operator {
            "m" | "c" | "v" | "y" if has_room => self.parts.extend(end().map(|point| vec![point])),
            "l" => self.parts.last_mut().into_iter().for_each(|part| part.extend(end())),
            "re" if has_room => self.parts.extend(numbers(operands).map(|[x, y, width, height]| {
                let corners = [(x, y), (x + width, y), (x + width, y + height), (x, y + height), (x, y)];
                corners.map(|(x, y)| to_page.point(x, y)).to_vec()
            })),
            "h" => self.close(),
            "S" | "s" | "B" | "B*" | "b" | "b*" => {
                if operator.starts_with(['s', 'b']) {
                    self.close();
                }
                let sides = self.parts.iter().flat_map(|part| part.windows(2));
                self.strokes.extend(sides.map(|ends| [ends[0], ends[1]]));
                self.parts.clear();
            }
            "f" | "F" | "f*" => self.strokes.extend(self.parts.drain(..).filter_map(|part| middle_line(&part))),
            "n" => self.parts.clear(),
            _ => {}
        }
    }

    fn follow_extent(&mut self, operator: &str, operands: &[Object], to_page: Matrix) {
        let mut include = |point| {
            self.extent = Some(rectangle::including(self.extent.unwrap_or(rectangle::around([point])), point));
        };
        match (operator, numbers(operands)) {
            ("re", Some([x, y, width, height])) => {
                rectangle::corners([x, y, x + width, y + height], to_page).into_iter().for_each(include);
            }
            // A curve stays between its control points.
            ("m" | "l" | "c" | "v" | "y", _) => {
                for (x, y) in operands.as_chunks().0.iter().filter_map(|[x, y]| number(x).zip(number(y))) {
                    include(to_page.point(x, y));
                }
            }
            ("S" | "s" | "B" | "B*" | "b" | "b*" | "f" | "F" | "f*" | "n", _) => self.extent = None,
            _ => {}
        }
    }

    /// Whether the path that is not yet painted is one rectangle.
    pub(super) fn is_rectangle(&self) -> bool {
        let [corners] = &self.parts[..] else { return false };
        // A program may close a rectangle that is closed already.
        let corners = if corners.len() == 6 && corners[4] == corners[5] { &corners[..5] } else { corners };
        rectangle::with_corners(corners).is_some()
    }

    fn close(&mut self) {
        if let Some(part) = self.parts.last_mut() {
            part.extend(part.first().copied());
        }
    }
}

/// The line that a thin shape stands for.
fn middle_line(corners: &[Point]) -> Option<Stroke> {
    let extreme = |pick: fn(f64, f64) -> f64| corners.iter().copied().reduce(|a, b| (pick(a.0, b.0), pick(a.1, b.1)));
    let ((left, bottom), (right, top)) = (extreme(f64::min)?, extreme(f64::max)?);
    let (x, y) = (left.midpoint(right), bottom.midpoint(top));
    match (right - left <= THICKNESS_MAX, top - bottom <= THICKNESS_MAX) {
        _ if corners.len() < 4 => None,
        (true, false) => Some([(x, bottom), (x, top)]),
        (false, true) => Some([(left, y), (right, y)]),
        _ => None,
    }
}
