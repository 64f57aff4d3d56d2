//! Decides whether only text recognition can read most of a page.
//!
//! A scan is a large image with hardly any text over it. Stationery is a large image too, but its text is spread over it.
//! Beside little text, a smaller image is a scan if it shows paper, unlike a photo.

use lopdf::Document;
use zune_jpeg::JpegDecoder;
use zune_jpeg::zune_core::bytestream::ZCursor;

use super::rectangle::{self, Rectangle};
use super::visibility::{Image, Ink, Painting};
use crate::layout::Glyph;
use crate::node::Node;
use crate::stream::{self, STREAM_BYTES_MAX};

/// Images that cover this share of the page without any text over them are a scan, however long its header and footer are.
const BARE_SHARE_MIN: f64 = 2.0 / 3.0;
/// A stamp or a heading has at most this many glyphs.
const STAMP_GLYPHS_MAX: usize = 250;
/// With only a stamp, any images that cover this share of the page are a scan.
const COVERED_SHARE_MIN: f64 = 0.5;
/// With only a stamp, images of paper that cover this share are a scan. Logos are smaller.
const PAPER_SHARE_MIN: f64 = 0.15;
/// The red, green and blue of paper are at least this bright, of 255.
const PAPER_BRIGHTNESS_MIN: u8 = 180;
/// A page without text that has this many shapes may show letters as outlines.
const OUTLINES_MIN: usize = 30;

pub(super) fn is_scan(document: &Document, painting: &Painting, shown: &[Glyph], page: Rectangle) -> bool {
    let glyphs: Vec<&Glyph> = shown.iter().filter(|glyph| !glyph.is_space()).collect();
    if glyphs.is_empty() {
        return !painting.images.is_empty() || painting.shapes.len() >= OUTLINES_MIN;
    }
    let was_recognized = painting.inks.iter().any(|ink| matches!(ink, Ink::Invisible));
    if was_recognized || painting.images.is_empty() {
        return false;
    }

    let share =
        |image: &Image, part| rectangle::area(rectangle::intersection(image.place, part)) / rectangle::area(page);
    let covered = |part| painting.images.iter().map(|image| share(image, part)).sum::<f64>();
    if glyphs.len() > STAMP_GLYPHS_MAX {
        return bare_bands(&glyphs, page).into_iter().any(|band| covered(band) >= BARE_SHARE_MIN);
    }

    let is_paper = |image: &&Image| !image.id.is_some_and(|id| is_photo(Node::with_id(document, id)));
    let paper = || painting.images.iter().filter(is_paper).map(|image| share(image, page)).sum::<f64>();
    covered(page) >= COVERED_SHARE_MIN || covered(page) >= PAPER_SHARE_MIN && paper() >= PAPER_SHARE_MIN
}

/// The widest bands without text across the page and along it, because the page may be turned.
fn bare_bands(glyphs: &[&Glyph], [left, bottom, right, top]: Rectangle) -> [Rectangle; 2] {
    let (low, high) = widest_gap(glyphs.iter().map(|glyph| glyph.y), bottom, top);
    let (start, end) = widest_gap(glyphs.iter().map(|glyph| glyph.x), left, right);
    [[left, low, right, high], [start, bottom, end, top]]
}

fn widest_gap(positions: impl Iterator<Item = f64>, start: f64, end: f64) -> (f64, f64) {
    let mut positions: Vec<f64> = positions.chain([start, end]).collect();
    positions.sort_by(f64::total_cmp);
    let gaps = positions.array_windows().map(|&[from, to]| (from, to));
    gaps.max_by(|one, other| (one.1 - one.0).total_cmp(&(other.1 - other.0))).unwrap_or((start, end))
}

/// Whether over a third of the image is darker than paper. An image whose colors are unknown may be a scan.
fn is_photo(image: Node<'_>) -> bool {
    samples(image).is_some_and(|samples| {
        3 * samples.iter().filter(|sample| **sample < PAPER_BRIGHTNESS_MIN).count() > samples.len()
    })
}

/// One byte for each color of each pixel.
fn samples(image: Node<'_>) -> Option<Vec<u8>> {
    if let Some(file) = stream::jpeg(image) {
        let mut decoder = JpegDecoder::new(ZCursor::new(file));
        decoder.decode_headers().ok()?;
        decoder.output_buffer_size().filter(|size| *size <= STREAM_BYTES_MAX)?;
        return decoder.decode().ok();
    }

    let has_palette = image.get("ColorSpace").items().any(|part| part.name() == b"Indexed");
    let has_bytes = matches!(image.get("BitsPerComponent").object.as_i64(), Ok(8));
    (has_bytes && !has_palette).then(|| image.data().ok())?
}
