//! Positions on a page as a viewer shows it: cropped, rotated, and measured from the top left corner.

use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::layout::Glyph;
use super::node::Node;
use super::source::Source;
use super::text::Matrix;

/// Viewers assume US Letter for a page without a size.
pub(super) const DEFAULT_PAGE: [f64; 4] = [0.0, 0.0, 612.0, 792.0];
/// The parts of a font's size above and below the baseline.
const ASCENT_EM: f64 = 0.8;
const DESCENT_EM: f64 = 0.2;

#[expect(missing_docs, reason = "a comment here would become part of the schemas of tools")]
#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Area {
    /// The distance from the left edge of the page.
    left: f64,
    /// The distance from the top edge of the page.
    top: f64,
    /// The width of the area.
    width: f64,
    /// The height of the area.
    height: f64,
}

/// Why an [`Area`] can hold no word.
#[derive(Debug, thiserror::Error)]
pub enum AreaError {
    /// It is at most one unit wide or high.
    #[error("`area` needs a `width` and a `height` above 1; they are not shares of the page")]
    TooSmall,
    /// It has nothing in common with a page.
    #[error(
        "`area` lies outside page {page}, which is {width:.0} wide and {height:.0} high; correct it, or omit \
         the page in `pages`"
    )]
    OutsidePage {
        /// The number of the page.
        page: u32,
        /// The width of the page.
        width: f64,
        /// The height of the page.
        height: f64,
    },
}

impl Area {
    /// Refuses an area that cannot hold a word of a page of this size, because its text would look like an empty one.
    pub fn check(self, page: u32, width: f64, height: f64) -> Result<(), AreaError> {
        if self.width.min(self.height) <= 1.0 {
            return Err(AreaError::TooSmall);
        }
        if self.left >= width || self.top >= height || self.left + self.width <= 0.0 || self.top + self.height <= 0.0 {
            return Err(AreaError::OutsidePage { page, width, height });
        }
        Ok(())
    }

    /// Whether the middle of a word is in the area. A word is never cut, because a part of an amount looks valid.
    pub fn holds(self, word: Bounds) -> bool {
        (self.left..=self.left + self.width).contains(&word.left.midpoint(word.right))
            && (self.top..=self.top + self.height).contains(&word.top.midpoint(word.bottom))
    }
}

/// The upright rectangle around a word.
#[derive(Clone, Copy)]
pub struct Bounds {
    /// The distance of its left side from the left edge of the page.
    pub left: f64,
    /// The distance of its upper side from the top of the page.
    pub top: f64,
    /// The distance of its right side from the left edge.
    pub right: f64,
    /// The distance of its lower side from the top.
    pub bottom: f64,
}

impl Bounds {
    /// The smallest one that has all `points`.
    pub fn around<const COUNT: usize>(points: [(f64, f64); COUNT]) -> Self {
        let (left, top) = points.iter().fold((f64::MAX, f64::MAX), |a, b| (a.0.min(b.0), a.1.min(b.1)));
        let (right, bottom) = points.iter().fold((f64::MIN, f64::MIN), |a, b| (a.0.max(b.0), a.1.max(b.1)));
        Self { left, top, right, bottom }
    }

    /// `to_view` leads to coordinates that grow to the right and downwards.
    pub(super) fn of(glyph: &Glyph, to_view: Matrix) -> Self {
        let (sine, cosine) = glyph.angle.sin_cos();
        let matrix = Matrix([cosine, sine, -sine, cosine, glyph.x, glyph.y]).then(to_view);
        let (above, below) = (ASCENT_EM * glyph.size, -DESCENT_EM * glyph.size);
        let corners = [(0.0, above), (0.0, below), (glyph.width, above), (glyph.width, below)];
        Self::around(corners.map(|(x, y)| matrix.point(x, y)))
    }

    /// A word as the tools report it.
    pub fn describe(self, page: u32, text: &str) -> Value {
        let [left, top, width, height] =
            [self.left, self.top, self.right - self.left, self.bottom - self.top].map(Self::round);
        json!({"page": page, "text": text, "left": left, "top": top, "width": width, "height": height})
    }

    /// A length as the tools report it.
    pub fn round(length: f64) -> f64 {
        (length * 10.0).round() / 10.0
    }
}

/// The visible part of a page, in points.
pub(super) struct Frame {
    pub(super) width: f64,
    pub(super) height: f64,
    to_view: Matrix,
}

impl Frame {
    pub(super) fn of(source: &Source, number: u32) -> Self {
        let page = Node::with_id(&source.document, source.pages[&number]);
        let paper = page.inherited("MediaBox").rectangle().unwrap_or(DEFAULT_PAGE);
        let crop = page.inherited("CropBox").rectangle().unwrap_or(paper);
        let (left, bottom) = (crop[0].max(paper[0]), crop[1].max(paper[1]));
        let (right, top) = (crop[2].min(paper[2]), crop[3].min(paper[3]));
        let (across, down) = (right - left, top - bottom);
        let (width, height, to_view) = match (page.inherited("Rotate").number().unwrap_or(0.0) as i64).rem_euclid(360) {
            90 => (down, across, [0.0, 1.0, 1.0, 0.0, -bottom, -left]),
            180 => (across, down, [-1.0, 0.0, 0.0, 1.0, right, -bottom]),
            270 => (down, across, [0.0, -1.0, -1.0, 0.0, top, right]),
            _ => (across, down, [1.0, 0.0, 0.0, -1.0, -left, top]),
        };
        Self { width, height, to_view: Matrix(to_view) }
    }

    /// `glyph` on the displayed page, with the top left corner as the origin.
    pub(super) fn upright(&self, glyph: Glyph) -> Glyph {
        let (x, y) = self.to_view.point(glyph.x, glyph.y);
        let (right, down) = self.to_view.vector(glyph.angle.cos(), glyph.angle.sin());
        Glyph { x, y: -y, angle: f64::atan2(-down, right), ..glyph }
    }

    pub(super) fn bounds(&self, glyph: &Glyph) -> Bounds {
        Bounds::of(glyph, self.to_view)
    }
}
