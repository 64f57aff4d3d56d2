//! Prepares a picture of the screen for text recognition, which expects large dark letters on white paper.
//!
//! A screen has light and dark backgrounds side by side. A connected area of one shade that is larger than a letter
//! counts as background, as do frames and lines. The ink of any other pixel is its distance from the background on its left.

use super::picture::{PIXEL_BYTES, Picture};

/// The largest difference between neighbors in one area. It allows for gradients.
const SHADE_STEP_MAX: u8 = 3;
/// The most pixels of a letter in each direction.
const LETTER_SIZE_MAX: usize = 48;
/// The width of the highlight or shadow inside a button.
const EDGE_PIXELS: usize = 2;
/// Larger pictures are enlarged less, because the time of recognition grows with the pixels.
const SMALL_PIXELS_MAX: usize = 1_000_000;

/// A PGM file, and the factor by which it is larger than the picture.
pub(super) fn page(picture: &Picture) -> (Vec<u8>, usize) {
    let Picture { width, height, ref bytes } = *picture;
    let shade =
        |pixel: &[u8; PIXEL_BYTES]| ((pixel[0] as u32 * 29 + pixel[1] as u32 * 150 + pixel[2] as u32 * 77) >> 8) as u8;
    let mut shades: Vec<u8> = bytes.as_chunks::<PIXEL_BYTES>().0.iter().map(shade).collect();
    let is_background = backgrounds(&shades, width, height);
    for (row, is_background) in shades.chunks_exact_mut(width).zip(is_background.chunks_exact(width)) {
        let mut paper = row[is_background.iter().position(|own| *own).unwrap_or(0)];
        let mut start = 0;
        for stretch in is_background.chunk_by(bool::eq) {
            paper = band(&row[start..], stretch.len()).unwrap_or(paper);
            for shade in &mut row[start..][..stretch.len()] {
                paper = if stretch[0] { *shade } else { paper };
                *shade = u8::MAX - shade.abs_diff(paper);
            }
            start += stretch.len();
        }
    }
    let scale = if width * height <= SMALL_PIXELS_MAX { 3 } else { 2 };
    let mut file = format!("P5\n{} {}\n255\n", width * scale, height * scale).into_bytes();
    file.extend(enlarged(&shades, width, height, scale));
    (file, scale)
}

/// The shade at both ends of the first `length` pixels, if these are too many for a letter.
///
/// In a steep gradient, each row is an area of its own, and the label of a button cuts it into short pieces.
fn band(row: &[u8], length: usize) -> Option<u8> {
    let shade = *row.get(EDGE_PIXELS).filter(|_| length >= LETTER_SIZE_MAX)?;
    let mut ends = [length - 1 - EDGE_PIXELS, length].into_iter().filter_map(|at| row.get(at));
    ends.any(|end| end.abs_diff(shade) <= SHADE_STEP_MAX).then_some(shade)
}

fn backgrounds(shades: &[u8], width: usize, height: usize) -> Vec<bool> {
    let (mut is_seen, mut is_background) = (vec![false; shades.len()], vec![false; shades.len()]);
    let mut members = Vec::new();
    for start in 0..shades.len() {
        if std::mem::replace(&mut is_seen[start], true) {
            continue;
        }
        members.clear();
        members.push(start);
        let (mut next, mut left, mut right, mut bottom) = (0, start % width, start % width, start / width);
        while next < members.len() {
            let (at, x, y) = (members[next], members[next] % width, members[next] / width);
            (next, left, right, bottom) = (next + 1, left.min(x), right.max(x), bottom.max(y));
            let mut visit = |exists: bool, other: usize| {
                if exists && !is_seen[other] && shades[other].abs_diff(shades[at]) <= SHADE_STEP_MAX {
                    is_seen[other] = true;
                    members.push(other);
                }
            };
            visit(x > 0, at.wrapping_sub(1));
            visit(x + 1 < width, at + 1);
            visit(y > 0, at.wrapping_sub(width));
            visit(y + 1 < height, at + width);
        }
        if (right - left).max(bottom - start / width) >= LETTER_SIZE_MAX || right - left + 1 == width {
            members.iter().for_each(|at| is_background[*at] = true);
        }
    }
    is_background
}

/// Interpolates linearly between the centers of the pixels.
fn enlarged(shades: &[u8], width: usize, height: usize, scale: usize) -> Vec<u8> {
    let parts = 2 * scale;
    // The two sources of a new pixel, and the weight of the second.
    let sources = |count: usize| {
        let source = move |at: usize| (at / parts, (at / parts + 1).min(count - 1), at % parts);
        (0..count * scale).map(move |new| source((2 * new + 1).saturating_sub(scale)))
    };
    let (columns, mut page): (Vec<_>, _) = (sources(width).collect(), Vec::with_capacity(shades.len() * scale * scale));
    for (above, below, weight) in sources(height) {
        let rows = shades[above * width..][..width].iter().zip(&shades[below * width..]);
        let row: Vec<_> =
            rows.map(|(one, other)| *one as usize * (parts - weight) + *other as usize * weight).collect();
        let row = &row[..];
        let mix = |&(left, right, weight): &(usize, usize, usize)| row[left] * (parts - weight) + row[right] * weight;
        page.extend(columns.iter().map(|column| (mix(column) / (parts * parts)) as u8));
    }
    page
}
