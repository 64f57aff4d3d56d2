//! Notices text that many thin lines hide together, as when someone has scribbled over a value. Pure.
//!
//! Each glyph has a small grid of points, and is hidden if later lines paint most of them. A line that strikes text through, or
//! the border of a cell, paints only one or two rows of that grid.

use super::covers::{self, Cover};
use super::shapes::Point;
use crate::layout::Glyph;

/// Points of a glyph's grid in each direction.
const GRID_SIDE: u8 = 4;
const PAINTED_POINTS_MIN: u32 = 12;
/// A line is compared with the glyphs that start within this distance, in points.
const REACH: f64 = 30.0;
/// Most comparisons of a line with a glyph on a page.
const COMPARISONS_MAX: usize = 200_000_000;

/// Whether the `lines` hide a letter or a digit that is not `ignored`. `None` if there are too many to tell.
pub(super) fn hide_text(lines: &[Cover], glyphs: &[Glyph], ignored: &[Glyph]) -> Option<bool> {
    if lines.is_empty() {
        return Some(false);
    }

    let exposed = covers::last_drawn(glyphs, ignored);
    // One bit for each point of a glyph's grid.
    let mut painted: Vec<u16> = vec![0; exposed.len()];
    let mut comparisons: usize = 0;
    for line in lines {
        let [left, bottom, right, top] = covers::widened(line.place, REACH);
        let level = covers::between(&exposed, bottom, top);
        comparisons += level.len();
        if comparisons > COMPARISONS_MAX {
            return None;
        }

        for position in level {
            let (index, glyph) = exposed[position];
            if index < line.glyph_count && (left..=right).contains(&glyph.x) && touches(line, glyph) {
                painted[position] |= grid(glyph).fold(0, |bits, point| bits << 1 | u16::from(line.paints(&[point])));
            }
        }
    }
    Some(painted.iter().any(|bits| bits.count_ones() >= PAINTED_POINTS_MIN))
}

/// Whether the place of `line` is near `glyph`. The place of a glyph without a width is unknown.
fn touches(line: &Cover, glyph: &Glyph) -> bool {
    let [left, bottom, right, top] = covers::widened(line.place, glyph.width + glyph.size);
    glyph.width > 0.0 && (left..=right).contains(&glyph.x) && (bottom..=top).contains(&glyph.y)
}

fn grid(glyph: &Glyph) -> impl Iterator<Item = Point> {
    let shares = || (0..GRID_SIDE).map(|step| (f64::from(step) + 0.5) / f64::from(GRID_SIDE));
    shares().flat_map(move |along| shares().map(move |up| covers::point_in(glyph, along, up)))
}
