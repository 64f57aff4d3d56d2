//! A file with pages to recognize: an image, a TIFF file with several, or a PDF file that `pdftoppm` draws.

use std::borrow::Cow;
use std::fs;
use std::path::Path;
use std::process::Command;

use fleet_pdf::{Excerpt, ExcerptPage, Selection};
use fleet_tool_server::files::disk;
use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::platform::{find_program, private_folder};
use fleet_tool_support::program::Ended;
use tempfile::TempDir;

use super::tesseract::{self, IMAGE_BYTES_MAX, one_line};
use super::tiff::{self, Directory};

const POINTS_PER_INCH: f64 = 72.0;
/// The resolution for which `tesseract` is made.
const DOTS_PER_INCH: f64 = 300.0;
/// Larger pages than A3 are drawn with a lower resolution.
const SIDE_PIXELS_MAX: f64 = 5000.0;
const EXCERPT: &str = "pages.pdf";

pub(super) struct Scan {
    /// The selected pages.
    pub(super) numbers: Vec<u32>,
    pub(super) page_count: usize,
    content: Content,
}

enum Content {
    Image(Vec<u8>),
    Tiff(Vec<u8>, Vec<Directory>),
    /// The folder with the selected pages.
    Pdf(TempDir, Vec<ExcerptPage>),
}

/// The image of one page.
pub(super) struct Image<'a> {
    pub(super) bytes: Cow<'a, [u8]>,
    /// The size of a pixel in the unit of the file.
    pub(super) unit: f64,
}

impl Scan {
    pub(super) fn open(path: &Path, password: Option<String>, selection: Option<Selection>) -> Result<Self, Failure> {
        let bytes = disk::read(path, IMAGE_BYTES_MAX)?;
        let refuse = |reason: &str| disk::refuse("read", path, reason);
        let (page_count, content) = if tiff::is_tiff(&bytes) {
            let directories = tiff::directories(&bytes).ok_or_else(|| refuse("it is damaged or incomplete"))?;
            (directories.len(), Content::Tiff(bytes, directories))
        } else if tesseract::is_image(&bytes) {
            (1, Content::Image(bytes))
        } else if fleet_pdf::is_pdf(&bytes) {
            return Self::of_pdf(path, Excerpt::read(path.to_owned(), password, selection)?);
        } else {
            return Err(refuse(&format!("{}, and not a PDF file; convert it first", tesseract::UNKNOWN_FORMAT)));
        };
        let numbers = match selection {
            Some(selection) => selection.numbers(page_count as u32).map_err(|reason| refuse(&reason.to_string()))?,
            None => (1..=page_count as u32).collect(),
        };
        Ok(Self { numbers, page_count, content })
    }

    pub(super) fn of_pdf(path: &Path, Excerpt { bytes, pages, page_count }: Excerpt) -> Result<Self, Failure> {
        let folder = private_folder("fleet-ocr-").map_err(disk::cannot("copy", path))?;
        fs::write(folder.path().join(EXCERPT), bytes).map_err(disk::cannot("copy", path))?;
        let numbers = pages.iter().map(|page| page.number).collect();
        Ok(Self { numbers, page_count, content: Content::Pdf(folder, pages) })
    }

    /// What a PDF file tells about the page with this `index`.
    pub(super) fn own_text(&self, index: usize) -> Option<&ExcerptPage> {
        match &self.content {
            Content::Pdf(_, pages) => pages.get(index),
            Content::Image(_) | Content::Tiff(..) => None,
        }
    }

    /// `index` counts the selected pages from 0.
    pub(super) fn image(&self, index: usize, deadline: Deadline, action: &str) -> Result<Image<'_>, Failure> {
        let bytes = match &self.content {
            Content::Image(bytes) => Cow::from(bytes),
            Content::Tiff(bytes, pages) => tiff::single_page(bytes, &pages[self.numbers[index] as usize - 1]).into(),
            Content::Pdf(folder, pages) => {
                let side = pages[index].width.max(pages[index].height);
                return draw(folder.path(), index + 1, side, deadline, action);
            }
        };
        Ok(Image { bytes, unit: 1.0 })
    }
}

fn draw(folder: &Path, number: usize, side: f64, deadline: Deadline, action: &str) -> Result<Image<'static>, Failure> {
    if find_program("pdftoppm").is_none() {
        let message = format!("cannot {action}: `pdftoppm` is missing; install the package poppler-utils");
        return Err(Failure::new(FailureKind::Failed, message));
    }

    let (resolution, number) = (DOTS_PER_INCH.min(SIDE_PIXELS_MAX / side * POINTS_PER_INCH), number.to_string());
    let mut command = Command::new("pdftoppm");
    command.args(["-gray", "-cropbox", "-singlefile", "-r", &resolution.to_string(), "-f", &number, "-l", &number]);
    command.arg(folder.join(EXCERPT)).arg(folder.join("page"));
    let Ended { status, errors, .. } = tesseract::run(&mut command, deadline, action)?;
    // After an error, the program leaves out a part of the page and carries on.
    if !status.success() || errors.contains("Error") {
        return Err(Failure::invalid(format!(
            "cannot {action}: it is damaged (pdftoppm: {:.300}); omit it in `pages`",
            one_line(&errors)
        )));
    }
    let bytes = fs::read(folder.join("page.pgm")).map_err(|error| Failure::io(action, &error))?;
    Ok(Image { bytes: bytes.into(), unit: POINTS_PER_INCH / resolution })
}
