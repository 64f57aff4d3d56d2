//! The server `ocr`: the text of scans and photos.
//!
//! `scan` yields one image for each page, `tesseract` recognizes its words, and `page` turns them upright and
//! judges them. The program always answers with some letters, so its confidence decides whether a page was read.

mod hocr;
mod page;
mod scan;
mod tesseract;
mod tiff;

use std::path::PathBuf;

use fleet_pdf::{Area, Bounds, READ_IN_PARTS, Selection};
use fleet_tool_server::files::disk::refuse;
use fleet_tool_server::files::{bounded, stateless};
use fleet_tool_server::{Failure, Server, Toolset, WarningKind, with_warnings};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::isolate::DOCUMENT_TIME_MAX;
pub use hocr::Word;
use page::{Page, Placed};
use scan::Scan;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
pub use tesseract::{Segmentation, obstacle, words};

/// Clean scans reach 90. Text that is mirrored, blurred or in another script stays below this.
const CONFIDENCE_DEFAULT: f64 = 70.0;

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
        .needs(obstacle)
        .selectors(&["text", "words"], &["pages", "area"]);
    Box::new(tools)
}

fn text(arguments: Read) -> Result<Value, Failure> {
    let threshold = arguments.min_confidence.unwrap_or(CONFIDENCE_DEFAULT);
    let (pages, mut result) = read(arguments)?;
    let texts: Vec<_> = pages.iter().map(Page::text).collect();
    let listed = pages.iter().zip(&texts).map(|(page, text)| {
        json!({"number": page.number, "text": text, "confidence": page.confidence(), "rotation": page.rotation})
    });
    result["pages"] = listed.collect();
    result["text"] = texts.join("\n\n").into();
    result["confidence"] = page::confidence(pages.iter().flat_map(|page| &page.words)).into();
    result["uncertainWords"] = describe(&pages, |word| word.confidence < threshold);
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

fn describe(pages: &[Page], is_wanted: impl Fn(&Placed) -> bool) -> Value {
    let words = pages.iter().flat_map(|page| page.words.iter().map(|word| (page.number, word)));
    words.filter(|(_, word)| is_wanted(word)).map(|(number, word)| word.describe(number)).collect()
}

fn languages(Languages {}: Languages) -> Result<Value, Failure> {
    Ok(json!({"languages": tesseract::installed_languages(Deadline::new(None)?)?}))
}

/// The pages, and the members that all results have.
fn read(arguments: Read) -> Result<(Vec<Page>, Value), Failure> {
    let Read { path, pages: selection, area, languages, min_confidence, password, timeout_seconds } = arguments;
    let threshold = min_confidence.unwrap_or(CONFIDENCE_DEFAULT);
    if !(0.0..=100.0).contains(&threshold) || threshold > 0.0 && threshold < 1.0 {
        return Err(Failure::invalid("`minConfidence` is a percentage; give 0 or a number from 1 to 100"));
    }
    let deadline = Deadline::new(timeout_seconds.or(Some(DOCUMENT_TIME_MAX.as_secs_f64())))?;
    let scan = Scan::open(&path, password, selection)?;
    let (mut pages, mut without_text, mut warnings) = (Vec::new(), Vec::new(), Vec::new());
    for (index, &number) in scan.numbers.iter().enumerate() {
        let action = format!("read page {number} of `{}`", path.display());
        let image = scan.image(index, deadline, &action)?;
        let complaint = image.complaint.map(|complaint| format!("page {number} may be incomplete: {complaint}"));
        warnings.extend(complaint.map(|text| WarningKind::Incomplete.warning(text).at(format!("page {number}"))));
        let recognized = tesseract::recognize(&image.bytes, &languages, Segmentation::Page, deadline, &action)?;
        let mut page = Page::new(number, &recognized, image.unit);
        if let Some(area) = area {
            area.check(number, page.width, page.height).map_err(|reason| refuse("read", &path, reason))?;
        }
        page.drop_specks(threshold);
        without_text.extend(page.words.is_empty().then_some(number));
        page.words.retain(|word| area.is_none_or(|area| area.holds(word.bounds)));
        if let Some(confidence) = page.confidence().filter(|confidence| *confidence < threshold) {
            return Err(Failure::invalid(format!(
                "cannot {action}: it is not legible (confidence {confidence}, below {threshold}); scan it upright \
                 with 300 dpi, set `languages`, omit it in `pages`, or lower `minConfidence`"
            )));
        }
        warnings.extend(page.doubt(threshold));
        pages.push(page);
    }
    if without_text.len() == pages.len() {
        return Err(refuse("read", &path, "no text was recognized; its pages are blank or not legible"));
    }
    Ok((pages, with_warnings(json!({"pagesWithoutText": without_text, "pageCount": scan.page_count}), warnings)))
}
