//! Routes the jumps of one list in lanes to the right of its boxes and labels.
//!
//! Each end of a jump has its own port on the right edge of a box, and jumps share a lane only at different heights.
//! So lines may cross but never overlap. Short jumps get the inner lanes, which avoids most crossings.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use crate::drawing::{Drawing, Point, Shape, Stroke};
use crate::layout::DOT_RADIUS;
use crate::task::{Target, Task};

/// Distance between two ports. A label fits between them.
const PORT_STEP: i32 = 20;
/// Distance from the top of a box to its first port.
const PORT_FIRST: i32 = 22;
/// Distance between two lanes.
const LANE_STEP: i32 = 12;

struct Jump {
    target: Target,
    label: String,
}

/// The jumps of a list. Boxes are identified by the index of their task.
#[derive(Default)]
pub(crate) struct Lanes {
    jumps: Vec<Jump>,
    /// The ports of each box from top to bottom: the number of the jump, and whether it arrives there.
    ports: BTreeMap<usize, Vec<(usize, bool)>>,
    /// The top right corner of each box.
    corners: BTreeMap<usize, Point>,
}

impl Lanes {
    pub(crate) fn new(tasks: &[Task]) -> Self {
        let mut lanes = Self::default();
        let mut ends = Vec::new();
        for (from, task) in tasks.iter().enumerate() {
            for way in task.ways.iter().filter(|way| way.target != Target::Index(from + 1)) {
                let number = lanes.jumps.len();
                match way.target {
                    Target::Index(to) => ends.extend([(from, to, number, false), (to, from, number, true)]),
                    Target::Outside(_) => ends.push((from, from, number, false)),
                }
                lanes.jumps.push(Jump { target: way.target.clone(), label: way.label.clone() });
            }
        }
        // In this order the lines of one box do not cross each other.
        ends.sort_by_key(|(own, other, _, _)| (other.cmp(own), Reverse(*other)));
        for (own, _, number, arrives) in ends {
            lanes.ports.entry(own).or_default().push((number, arrives));
        }
        lanes
    }

    /// The height that a box needs for its ports.
    pub(crate) fn height(&self, index: usize) -> i32 {
        self.ports.get(&index).map_or(0, |ports| PORT_FIRST + steps(ports.len(), PORT_STEP) - 4)
    }

    /// Records the top right corner of a box.
    pub(crate) fn locate(&mut self, index: usize, corner: Point) {
        self.corners.insert(index, corner);
    }

    /// Adds the jumps to the drawing of the list, and widens it.
    pub(crate) fn draw(&self, drawing: &mut Drawing<'_>) {
        let mut points = BTreeMap::new();
        for (index, ports) in &self.ports {
            let (x, top) = self.corners.get(index).copied().unwrap_or_default();
            let point = |place| (x, top + PORT_FIRST + steps(place, PORT_STEP));
            points.extend(ports.iter().enumerate().map(|(place, port)| (*port, point(place))));
        }
        let mut routes = Vec::new();
        for (number, jump) in self.jumps.iter().enumerate() {
            let Some(&(x, y)) = points.get(&(number, false)) else { continue };
            let right = drawing.label((x + 8, y - 4), &jump.label);
            if let Target::Outside(word) = &jump.target {
                let end = right + 14;
                drawing.line(Stroke::Jump, &[(x, y), (end, y)]);
                drawing.shapes.push(((end + DOT_RADIUS, y), Shape::Dot));
                drawing.label((end + 2 * DOT_RADIUS + 4, y + 4), word);
            }
            routes.extend(points.get(&(number, true)).map(|to| ((x, y), *to)));
        }
        routes.sort_by_key(|(from, to)| (from.1 - to.1).abs());
        let first = drawing.width + LANE_STEP;
        let mut lanes: Vec<BTreeMap<i32, i32>> = Vec::new();
        for (from, to) in routes {
            let x = first + steps(reserve(&mut lanes, from.1.min(to.1), from.1.max(to.1)), LANE_STEP);
            drawing.line(Stroke::Jump, &[from, (x, from.1), (x, to.1), to]);
            drawing.width = drawing.width.max(x);
        }
    }
}

/// Reserves the innermost lane that is free between two heights. A lane maps the top of each line to its bottom.
fn reserve(lanes: &mut Vec<BTreeMap<i32, i32>>, top: i32, bottom: i32) -> usize {
    let is_free = |lane: &BTreeMap<i32, i32>| lane.range(..=bottom).next_back().is_none_or(|(_, end)| *end < top);
    let number = lanes.iter().position(is_free).unwrap_or(lanes.len());
    if number == lanes.len() {
        lanes.push(BTreeMap::new());
    }
    lanes[number].insert(top, bottom);
    number
}

fn steps(count: usize, step: i32) -> i32 {
    i32::try_from(count).unwrap_or(0) * step
}
