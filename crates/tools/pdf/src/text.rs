//! Reads the text of pages.
//!
//! `lopdf` parses the file. [`content`] follows the operators of a page and places its glyphs, [`font`] finds their
//! characters, and [`annotations`] adds the values of form fields. [`layout`] then orders the glyphs.
//!
//! Viewers skip what they cannot read. This module reports it, because a missing line can change an amount.

mod annotations;
mod backdrops;
mod content;
mod covers;
mod font;
mod markup;
mod matrix;
mod meaning;
mod paths;
mod replacements;
mod scribbles;
mod shapes;
mod state;

use std::collections::BTreeSet;

use lopdf::{Document, ObjectId};

use super::layout::Glyph;
use super::node::Node;
use super::unreadable::Unreadable;
pub(super) use annotations::picture;
use content::Canvas;
use font::Fonts;
pub(super) use font::Standard;
pub(super) use matrix::Matrix;
pub(super) use paths::Stroke;

/// Stands for a glyph whose character the file does not tell.
pub(super) const UNKNOWN: &str = "\u{fffd}";

pub(super) struct Page {
    /// In the order of drawing.
    pub(super) glyphs: Vec<Glyph>,
    pub(super) strokes: Vec<Stroke>,
    /// The reasons for which the text may be wrong.
    pub(super) doubts: BTreeSet<&'static str>,
}

pub(super) struct Reader<'a> {
    document: &'a Document,
    fonts: Fonts,
}

impl<'a> Reader<'a> {
    pub(super) fn new(document: &'a Document) -> Self {
        Self { document, fonts: Fonts::default() }
    }

    pub(super) fn page(&mut self, page: ObjectId) -> Result<Page, Unreadable> {
        let (page, catalog) = (Node::with_id(self.document, page), Node::catalog(self.document));
        let mut canvas = Canvas::new(&mut self.fonts, catalog);
        canvas.draw_page(page)?;
        let bounds = ["CropBox", "MediaBox"].iter().find_map(|key| page.inherited(key).rectangle());
        if canvas.has_text_below_image(bounds.unwrap_or(covers::EVERYWHERE)) {
            canvas.doubts.insert("an image hides some of it from a person");
        } else if canvas.may_have_covered_text() {
            canvas.doubts.insert("an image or a shape lies over some of it, so a person may not see it");
        }
        let about_printed_lines = canvas.take_doubt_about_lines();
        let unseen = canvas.take_unseen();
        // The borders of fields are not lines of a table.
        let strokes = std::mem::take(&mut canvas.paths.strokes);

        canvas.possible_covers.clear();
        annotations::draw(&mut canvas, page, catalog)?;
        let about_drawn_lines = canvas.take_doubt_about_lines();
        canvas.doubts.extend(about_printed_lines.or(about_drawn_lines));
        if !covers::hiding_text(&canvas.covers, &canvas.glyphs, &[]).is_empty() {
            canvas.doubts.insert("a filled shape hides some of it from a person");
        }
        if canvas.may_have_covered_text() {
            canvas.doubts.insert("a stamp or a marking lies over some of it, so a person may not see it");
        }

        let mut glyphs = canvas.read_from(0);
        let Canvas { glyphs: mut drawn, mut doubts, concealed, white, .. } = canvas;
        if !covers::are_fillers(&white, &drawn) {
            doubts.insert("some of it is white on white");
        }
        if let Some([left, bottom, right, top]) = bounds {
            let is_on_page = |Glyph { x, y, size, .. }: &Glyph| {
                (left - size..right + size).contains(x) && (bottom - size..top + size).contains(y)
            };
            glyphs.retain(is_on_page);
            drawn.retain(is_on_page);
        }
        if covers::include_unseen(&drawn, &unseen) {
            doubts.insert("some of it is transparent or clipped, so a person may not see it");
        }
        if covers::include_unseen(&drawn, &concealed) {
            doubts.insert("some of it has the color of its background, so a person cannot see it");
        }
        if is_illegible(&glyphs) { Err(Unreadable::Illegible) } else { Ok(Page { glyphs, strokes, doubts }) }
    }
}

/// A few characters for private use are icons. A page full of them has an encoding of its own.
fn is_illegible(glyphs: &[Glyph]) -> bool {
    let is_unknown =
        |glyph: &&Glyph| *glyph.text == *UNKNOWN || glyph.text.starts_with(|c| ('\u{e000}'..='\u{f8ff}').contains(&c));
    2 * glyphs.iter().filter(is_unknown).count() > glyphs.iter().filter(|glyph| !glyph.is_space()).count()
}
