//! The server `ocr`: the text of scans and photos.
//!
//! `scan` yields one image for each page, `tesseract` recognizes its words, and `page` turns them upright and
//! judges them. The program always answers with some letters, so its confidence decides whether a page was read.
//! The own words of a PDF page are exact, so recognition only adds those of its images.

mod hocr;
mod page;
mod scan;
mod tesseract;
mod tiff;

use std::path::{Path, PathBuf};

use fleet_pdf::{Area, Bounds, CONFIDENCE_DEFAULT, Excerpt, PlacedWord, READ_IN_PARTS, Selection};
use fleet_tool_server::files::disk::refuse;
use fleet_tool_server::files::{bounded, stateless};
use fleet_tool_server::{Failure, FailureKind, Server, Toolset};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::isolate::DOCUMENT_TIME_MAX;
pub use hocr::Word;
use page::Page;
use scan::Scan;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
pub use tesseract::{Segmentation, obstacle, words};

/// Each further language makes recognition slower.
const LANGUAGES_MAX: usize = 4;

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Read {
    /// The PDF file, or an image in the format PNG, JPEG, TIFF, BMP or WebP.
    path: PathBuf,
    /// The pages, such as 2 or "1-3,7,9-". Default: all.
    pages: Option<Selection>,
    /// The part of each page to read, in points for a PDF file and in pixels for an image. Default: the whole page.
    area: Option<Area>,
    /// The languages of the text, such as ["deu", "eng"]. Default: English.
    #[serde(default)]
    languages: Vec<String>,
    /// The call fails if a page is recognized with less confidence, from 0 to 100. Default: 70.
    min_confidence: Option<f64>,
    /// Whether to recognize the words that a PDF file has as text, too. Use it if they are garbled. Default: false.
    #[serde(default)]
    ignore_text: bool,
    /// The password that opens the PDF file.
    password: Option<String>,
    /// The time limit for all pages. Default: 300.
    timeout_seconds: Option<f64>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Languages {}

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("text", "Recognizes the `text` of a scan or photo, and returns its `confidence`.", stateless(text))
        .needs(obstacle)
        .tool("words", "Recognizes the `words` of a scan or photo, with their positions.", stateless(placed_words))
        .needs(obstacle)
        .tool("languages", "Returns the `languages` that are installed.", stateless(languages))
        .needs(obstacle);
    Box::new(tools)
}

fn text(arguments: Read) -> Result<Value, Failure> {
    let (pages, mut result) = read(arguments)?;
    let texts: Vec<_> = pages.iter().map(Page::text).collect();
    let listed = pages.iter().zip(&texts).map(|(page, text)| {
        json!({"number": page.number, "text": text, "confidence": page.confidence(), "rotation": page.rotation})
    });
    result["pages"] = listed.collect();
    result["text"] = texts.join("\n\n").into();
    result["confidence"] = page::confidence(pages.iter().flat_map(|page| &page.words)).into();
    bounded(result, READ_IN_PARTS)
}

fn placed_words(arguments: Read) -> Result<Value, Failure> {
    let (pages, mut result) = read(arguments)?;
    let listed = pages.iter().map(|page| {
        json!({
            "number": page.number, "width": Bounds::round(page.width), "height": Bounds::round(page.height),
            "confidence": page.confidence(), "rotation": page.rotation,
        })
    });
    (result["pages"], result["words"]) = (listed.collect(), describe(&pages, |_| true));
    bounded(result, READ_IN_PARTS)
}

fn describe(pages: &[Page], is_wanted: impl Fn(&PlacedWord) -> bool) -> Value {
    let words = pages.iter().flat_map(|page| page.words.iter().map(|word| (page.number, word)));
    words.filter(|(_, word)| is_wanted(word)).map(|(number, word)| word.describe(number)).collect()
}

fn languages(Languages {}: Languages) -> Result<Value, Failure> {
    Ok(json!({"languages": tesseract::installed_languages(Deadline::new(None)?)?}))
}

/// The pages, and the members that all results have.
fn read(arguments: Read) -> Result<(Vec<Page>, Value), Failure> {
    let Read { path, pages: selection, area, languages, min_confidence, ignore_text, password, timeout_seconds } =
        arguments;
    let threshold = min_confidence.unwrap_or(CONFIDENCE_DEFAULT);
    if !(0.0..=100.0).contains(&threshold) || threshold > 0.0 && threshold < 1.0 {
        return Err(Failure::invalid("`minConfidence` is a percentage; give 0 or a number from 1 to 100"));
    }
    let deadline = Deadline::new(timeout_seconds.or(Some(DOCUMENT_TIME_MAX.as_secs_f64())))?;
    let scan = Scan::open(&path, password, selection)?;
    let recognition = Recognition { path: &path, languages, threshold, ignore_text, deadline };

    let mut pages = Vec::new();
    let mut without_text = Vec::new();
    for index in 0..scan.numbers.len() {
        let (page, has_text) = recognition.page(&scan, index, area)?;
        without_text.extend((!has_text).then_some(page.number));
        pages.push(page);
    }
    if without_text.len() == pages.len() {
        return Err(refuse("read", &path, "no text was recognized; its pages are blank or not legible"));
    }

    let uncertain = describe(&pages, |word| word.confidence < threshold);
    Ok((pages, json!({"pagesWithoutText": without_text, "pageCount": scan.page_count, "uncertainWords": uncertain})))
}

/// Reads scanned pages for the server `pdf`, in the installed languages.
pub fn recognize_excerpt(path: &Path, excerpt: Excerpt, deadline: Deadline) -> Result<Vec<PlacedWord>, Failure> {
    if let Some((obstacle, page)) = obstacle().zip(excerpt.pages.first()) {
        let reason = format!(
            "page {} needs text recognition (OCR), as in `ocr.text`, but {obstacle}, or omit the page in `pages`",
            page.number
        );
        return Err(Failure { kind: FailureKind::Failed, ..refuse("read", path, reason) });
    }

    let scan = Scan::of_pdf(path, excerpt)?;
    let mut languages = tesseract::installed_languages(deadline)?;
    if languages.len() > LANGUAGES_MAX {
        languages.clear();
    }
    let recognition = Recognition { path, languages, threshold: CONFIDENCE_DEFAULT, ignore_text: false, deadline };

    let mut words = Vec::new();
    for index in 0..scan.numbers.len() {
        words.extend(recognition.page(&scan, index, None)?.0.words);
    }
    Ok(words)
}

/// The settings for the pages of one file.
struct Recognition<'a> {
    path: &'a Path,
    languages: Vec<String>,
    threshold: f64,
    ignore_text: bool,
    deadline: Deadline,
}

impl Recognition<'_> {
    /// The page with this `index` and its words in `area`, and whether the whole page has any.
    fn page(&self, scan: &Scan, index: usize, area: Option<Area>) -> Result<(Page, bool), Failure> {
        let number = scan.numbers[index];
        let action = format!("read page {number} of `{}`", self.path.display());
        let mut page = match scan.own_text(index).filter(|_| !self.ignore_text) {
            Some(own) if !own.needs_recognition => Page::with_own_text(own),
            own => {
                let image = scan.image(index, self.deadline, &action)?;
                let recognized =
                    tesseract::recognize(&image.bytes, &self.languages, Segmentation::Page, self.deadline, &action)?;
                let mut page = Page::new(number, &recognized, image.unit);
                // The own words have other positions than those of a page that was set upright.
                let own = own.filter(|_| page.rotation == 0).map_or(&[][..], |own| &own.words);
                page.drop_words_at(own);
                page.drop_specks(self.threshold);
                page.words.extend_from_slice(own);
                page
            }
        };
        if let Some(area) = area {
            area.check(number, page.width, page.height).map_err(|reason| refuse("read", self.path, reason))?;
        }

        let has_text = !page.words.is_empty();
        page.words.retain(|word| area.is_none_or(|area| area.holds(word.bounds)));
        if let Some(confidence) = page.confidence().filter(|confidence| *confidence < self.threshold) {
            return Err(Failure::invalid(format!(
                "cannot {action}: it is not legible (confidence {confidence}, below {}); scan it upright with 300 dpi, \
                 omit it in `pages`, or set `languages` or `minConfidence` of `ocr.text`",
                self.threshold
            )));
        }
        Ok((page, has_text))
    }
}
