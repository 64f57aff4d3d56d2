//! What this crate shares with text recognition (OCR). That depends on this crate, so the server gets it as a function.

use std::path::{Path, PathBuf};

use fleet_tool_server::Failure;
use fleet_tool_support::deadline::Deadline;
use serde_json::Value;

use super::assemble::Assembly;
use super::frame::{Bounds, Frame};
use super::layout::{self, Glyph};
use super::selection::Selection;
use super::source::Source;
use super::text::{Page, Reader};
use super::with_source;

/// Returns the words of the pages of an excerpt from the file with this path.
pub type Recognizer = fn(&Path, Excerpt, Deadline) -> Result<Vec<PlacedWord>, Failure>;

/// Clean scans reach a confidence of 90. Text that is mirrored, blurred or in another script stays below this.
pub const CONFIDENCE_DEFAULT: f64 = 70.0;

/// A word on the displayed page.
#[derive(Clone)]
pub struct PlacedWord {
    /// The word on the straightened page. Its `y` is the negative distance from the top.
    pub glyph: Glyph,
    /// Its place.
    pub bounds: Bounds,
    /// From 0 to 100, which is that of a page's own text.
    pub confidence: f64,
}

impl PlacedWord {
    /// The word as text recognition reports it.
    pub fn describe(&self, page: u32) -> Value {
        let mut word = self.bounds.describe(page, &self.glyph.text);
        word["confidence"] = (self.confidence as u32).into();
        word
    }
}

/// Pages of a file, for a program that draws them.
pub struct Excerpt {
    /// A file with only these pages. It is not encrypted, so that no command line shows the password.
    pub bytes: Vec<u8>,
    /// In their order in `bytes`.
    pub pages: Vec<ExcerptPage>,
    /// Of the original file.
    pub page_count: usize,
}

/// What is known about a page without recognition.
pub struct ExcerptPage {
    /// In the original file.
    pub number: u32,
    /// In points.
    pub width: f64,
    /// In points.
    pub height: f64,
    /// Its own words whose characters are known.
    pub words: Vec<PlacedWord>,
    /// Whether it may show further words.
    pub needs_recognition: bool,
}

impl ExcerptPage {
    /// `page` is `None` if its own text cannot be read.
    pub(super) fn new(number: u32, frame: &Frame, page: Option<Page>) -> Self {
        let has_pictures = page.as_ref().is_none_or(|page| page.is_scan || page.has_image_without_text);
        let glyphs = page.filter(|page| !page.is_illegible()).map(|page| page.glyphs).unwrap_or_default();
        let (unknown, known): (Vec<_>, Vec<_>) = layout::placed_words(glyphs).into_iter().partition(Glyph::is_unknown);
        let needs_recognition = has_pictures || known.is_empty() || !unknown.is_empty();

        let place =
            |word: Glyph| PlacedWord { bounds: frame.bounds(&word), glyph: frame.upright(word), confidence: 100.0 };
        let words = known.into_iter().map(place).collect();
        Self { number, width: frame.width, height: frame.height, words, needs_recognition }
    }
}

impl Excerpt {
    /// The selected `pages` of the file at `path`, or all.
    pub fn read(path: PathBuf, password: Option<String>, pages: Option<Selection>) -> Result<Self, Failure> {
        with_source(path, password, move |source| {
            source.refuse_dynamic_form()?;
            let mut reader = Reader::new(&source.document);
            let read =
                |number| ExcerptPage::new(number, &Frame::of(source, number), reader.page(source.pages[&number]).ok());
            Self::new(source, source.select(pages.as_ref())?.into_iter().map(read).collect())
        })
    }

    pub(super) fn new(source: &Source, pages: Vec<ExcerptPage>) -> Result<Self, Failure> {
        let mut assembly = Assembly::new();
        assembly.add(source, &pages.iter().map(|page| page.number).collect::<Vec<_>>())?;
        let (bytes, _) = assembly.without_encryption().finish()?;
        Ok(Self { bytes, pages, page_count: source.pages.len() })
    }
}
