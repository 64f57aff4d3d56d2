//! Rectangles whose sides are parallel to those of the page. Pure.

use super::matrix::Matrix;

pub(super) type Point = (f64, f64);
/// Left, bottom, right and top, in the coordinates of the page.
pub(super) type Rectangle = [f64; 4];

pub(super) const EVERYWHERE: Rectangle = [f64::MIN, f64::MIN, f64::MAX, f64::MAX];

/// The rectangle with these `corners`, if they form one.
pub(super) fn with_corners(corners: &[Point]) -> Option<Rectangle> {
    let ([first, second, third, fourth] | [first, second, third, fourth, _]) = *corners else { return None };
    let is_straight = |(from, to): (Point, Point)| (from.0 - to.0).abs().min((from.1 - to.1).abs()) < 0.01;
    let sides = [(first, second), (second, third), (third, fourth), (fourth, first)];
    sides.into_iter().all(is_straight).then(|| around([first, third]))
}

pub(super) fn corners([left, bottom, right, top]: Rectangle, to_page: Matrix) -> [Point; 4] {
    [(left, bottom), (right, bottom), (right, top), (left, top)].map(|(x, y)| to_page.point(x, y))
}

/// The smallest rectangle that has all `points`.
pub(super) fn around(points: impl IntoIterator<Item = Point>) -> Rectangle {
    let nowhere = [f64::MAX, f64::MAX, f64::MIN, f64::MIN];
    points.into_iter().fold(nowhere, including)
}

pub(super) fn including([left, bottom, right, top]: Rectangle, (x, y): Point) -> Rectangle {
    [left.min(x), bottom.min(y), right.max(x), top.max(y)]
}

pub(super) fn widened([left, bottom, right, top]: Rectangle, margin: f64) -> Rectangle {
    [left - margin, bottom - margin, right + margin, top + margin]
}

pub(super) fn intersection(one: Rectangle, other: Rectangle) -> Rectangle {
    [one[0].max(other[0]), one[1].max(other[1]), one[2].min(other[2]), one[3].min(other[3])]
}

pub(super) fn touch(one: Rectangle, other: Rectangle) -> bool {
    let [left, bottom, right, top] = intersection(one, other);
    left <= right && bottom <= top
}

pub(super) fn contains(outer: Rectangle, inner: Rectangle) -> bool {
    outer[0] <= inner[0] && outer[1] <= inner[1] && inner[2] <= outer[2] && inner[3] <= outer[3]
}

pub(super) fn area([left, bottom, right, top]: Rectangle) -> f64 {
    (right - left).max(0.0) * (top - bottom).max(0.0)
}
