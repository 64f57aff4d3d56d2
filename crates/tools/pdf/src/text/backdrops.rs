//! Notices text that has the color of the shape below it, as when someone has blacked out a value with a highlighter. Pure.

use lopdf::Object;

use super::covers::{self, Cover};
use crate::layout::Glyph;
use crate::node::{Node, number};

/// Colors whose red, green and blue differ less look the same.
const DIFFERENCE_MIN: f64 = 0.08;
/// A marker that lets less of each color through leaves no text legible.
const DARK_MAX: f64 = 0.1;
/// Most shapes that are compared with the text. A page with more is a drawing.
const BACKDROPS_MAX: usize = 20_000;

/// Red, green and blue, from 0 to 1.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Color([f64; 3]);

impl Color {
    pub(super) const BLACK: Self = Self([0.0; 3]);
    pub(super) const WHITE: Self = Self([1.0; 3]);

    /// The color with one part for gray, three for RGB or four for CMYK.
    pub(super) fn of_parts(parts: impl Iterator<Item = Option<f64>>) -> Option<Self> {
        match parts.collect::<Option<Vec<f64>>>()?[..] {
            [gray] => Some(Self([gray; 3])),
            [red, green, blue] => Some(Self([red, green, blue])),
            [cyan, magenta, yellow, black] => {
                Some(Self([cyan, magenta, yellow].map(|ink| 1.0 - (ink + black).min(1.0))))
            }
            _ => None,
        }
    }

    /// The color that `operands` select. Unless their space `is_gray`, one number is a tint or an index.
    pub(super) fn selected_by(operands: &[Object], is_gray: bool) -> Option<Self> {
        Self::of_parts(operands.iter().map(number)).filter(|_| is_gray || operands.len() > 1)
    }

    pub(super) fn is_dark(self) -> bool {
        self.0.iter().all(|part| *part < DARK_MAX)
    }

    fn looks_like(self, other: Self) -> bool {
        self.0.into_iter().zip(other.0).all(|(one, other)| (one - other).abs() < DIFFERENCE_MIN)
    }
}

/// Whether the color space `name` of the `resources` has only shades of gray.
pub(super) fn is_gray_space(name: &[u8], resources: Node<'_>) -> bool {
    let mut parts = resources.get("ColorSpace").get(name).items();
    match parts.next().map_or(name, Node::name) {
        b"DeviceGray" | b"CalGray" => true,
        b"ICCBased" => parts.next().is_some_and(|profile| profile.get("N").number() == Some(1.0)),
        _ => false,
    }
}

/// What was painted so far, in order, with its color if that is plain and known.
#[derive(Default)]
pub(super) struct Backdrops(Vec<(Cover, Option<Color>)>);

impl Backdrops {
    pub(super) fn add(&mut self, place: Cover, color: Option<Color>) {
        if self.0.len() < BACKDROPS_MAX {
            self.0.push((place, color));
        }
    }

    /// Whether `glyph` has ink, and lies wholly on its own `color`.
    pub(super) fn conceal(&self, glyph: &Glyph, color: Color) -> bool {
        if self.0.is_empty() || self.0.len() == BACKDROPS_MAX || glyph.is_space() {
            return false;
        }

        // A highlight may be a little narrower than the glyph, whose ink does not reach its sides.
        let diagonal = [0.1, 0.5, 0.9].map(|share| covers::point_in(glyph, share, share));
        let [_, center, _] = diagonal;
        let uppermost = self.0.iter().rfind(|(place, _)| place.paints(&[center]));
        uppermost.is_some_and(|(place, own)| own.is_some_and(|own| own.looks_like(color)) && place.paints(&diagonal))
    }
}
