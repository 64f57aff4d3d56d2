//! Notices text that many thin lines hide together, as when someone has scribbled over a value. Pure.
//!
//! Each glyph has a small grid of points, and is hidden if later lines paint most of them. A line that strikes text through, or
//! the border of a cell, paints only one or two rows of that grid. But one line is enough to hide a minus or a decimal point.

use super::covers::{self, Cover};
use super::shapes::Point;
use crate::layout::Glyph;

/// Points of a glyph's grid in each direction.
const GRID_SIDE: u8 = 4;
const PAINTED_POINTS_MIN: u32 = 12;
/// The grid of a narrow letter has this share of its size as its width. Otherwise one line could paint it.
const GRID_WIDTH_EM_MIN: f64 = 0.7;
/// A line is compared with the glyphs that start within this distance, in points.
const REACH: f64 = 30.0;
/// Most work for a page. Looking at a glyph counts as 1, and testing its grid as [`GRID_WORK`].
const WORK_MAX: usize = 200_000_000;
const GRID_WORK: usize = 50;

/// Whether the `lines` hide a meaningful glyph that is not `ignored`. `None` if there are too many to tell.
pub(super) fn hide_text(lines: &[Cover], glyphs: &[Glyph], ignored: &[Glyph]) -> Option<bool> {
    if lines.is_empty() {
        return Some(false);
    }

    let exposed = covers::last_drawn(glyphs, ignored);
    // One bit for each point of a glyph's grid.
    let mut painted: Vec<u16> = vec![0; exposed.len()];
    let mut work: usize = 0;
    for line in lines {
        let [left, bottom, right, top] = covers::widened(line.place, REACH);
        for position in covers::between(&exposed, bottom, top) {
            work += 1;
            let (index, glyph) = exposed[position];
            if index < line.glyph_count && (left..=right).contains(&glyph.x) && touches(line, glyph) {
                work += GRID_WORK;
                painted[position] |= grid(glyph).fold(0, |bits, point| bits << 1 | u16::from(line.paints(&[point])));
                let hides_flat_sign = covers::flat_level(glyph).is_some() && line.paints(&covers::ink(glyph));
                if hides_flat_sign || painted[position].count_ones() >= PAINTED_POINTS_MIN {
                    return Some(true);
                }
            }
        }
        if work > WORK_MAX {
            return None;
        }
    }
    Some(false)
}

/// Whether the place of `line` is near `glyph`. The place of a glyph without a width is unknown.
fn touches(line: &Cover, glyph: &Glyph) -> bool {
    glyph.width > 0.0 && covers::contains(covers::widened(line.place, glyph.width + glyph.size), (glyph.x, glyph.y))
}

fn grid(glyph: &Glyph) -> impl Iterator<Item = Point> {
    let shares = || (0..GRID_SIDE).map(|step| (f64::from(step) + 0.5) / f64::from(GRID_SIDE));
    let stretch = (GRID_WIDTH_EM_MIN * glyph.size / glyph.width).max(1.0);
    let columns = shares().map(move |share| 0.5 + (share - 0.5) * stretch);
    columns.flat_map(move |along| shares().map(move |up| covers::point_in(glyph, along, up)))
}
