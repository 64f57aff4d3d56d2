//! Reads the text of pages.
//!
//! `lopdf` parses the file. [`content`] follows the operators of a page and places its glyphs, [`font`] finds their
//! characters, and [`annotations`] adds the values of form fields. [`visibility`] drops the glyphs that the page hides.
//!
//! Viewers skip what they cannot read. This module reports it, because a missing line can change an amount.

mod annotations;
mod content;
mod font;
mod matrix;
mod paint;
mod paths;
mod rectangle;
mod replacements;
mod scan;
mod state;
mod visibility;

use lopdf::{Document, ObjectId};

use super::frame::DEFAULT_PAGE;
use super::layout::Glyph;
use super::node::Node;
use super::unreadable::Unreadable;
pub(super) use annotations::picture;
use content::Canvas;
use font::Fonts;
pub(super) use font::Standard;
pub(super) use matrix::Matrix;
pub(super) use paths::Stroke;
use visibility::{Image, Ink};

/// Stands for a glyph whose character the file does not tell.
pub(super) const UNKNOWN: &str = "\u{fffd}";

/// Whether a word of `text` has an unknown character. One that stands alone is a bullet or an icon.
pub(super) fn has_unknown_letter(text: &str) -> bool {
    text.split_whitespace().any(|word| word.contains(UNKNOWN) && word != UNKNOWN)
}

pub(super) struct Page {
    /// In the order of drawing.
    pub(super) glyphs: Vec<Glyph>,
    pub(super) strokes: Vec<Stroke>,
    /// Whether only text recognition can read most of it.
    pub(super) is_scan: bool,
    pub(super) has_image_without_text: bool,
}

impl Page {
    /// A few characters for private use are icons. A page full of them has an encoding of its own.
    pub(super) fn is_illegible(&self) -> bool {
        let is_private = |character| ('\u{e000}'..='\u{f8ff}').contains(&character);
        let unknown = self.glyphs.iter().filter(|glyph| *glyph.text == *UNKNOWN || glyph.text.starts_with(is_private));
        2 * unknown.count() > self.glyphs.iter().filter(|glyph| !glyph.is_space()).count()
    }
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
        // The borders of fields are not lines of a table.
        let strokes = std::mem::take(&mut canvas.paths.strokes);
        annotations::draw(&mut canvas, page, catalog)?;

        let bounds = ["CropBox", "MediaBox"].iter().find_map(|key| page.inherited(key).rectangle());
        let mut glyphs = canvas.read_from(0);
        glyphs.retain(|glyph| bounds.is_none_or(|bounds| !Ink::is_outside(glyph, bounds)));

        let is_bare = |image: &Image| glyphs.iter().all(|glyph| Ink::is_outside(glyph, image.place));
        let has_image_without_text = canvas.painting.images.iter().any(is_bare);
        let is_scan = scan::is_scan(self.document, &canvas.painting, &glyphs, bounds.unwrap_or(DEFAULT_PAGE));
        Ok(Page { glyphs, strokes, is_scan, has_image_without_text })
    }
}
