//! Runs the program `tesseract` on one image.
//!
//! The program reads any file that is not an image as a list of file names and URLs. So it gets only a private copy
//! whose format has been checked.

use std::io;
use std::process::Command;

use fleet_tool_server::{Failure, FailureKind};
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::platform::{find_program, private_folder};
use fleet_tool_support::program::{self, Ended};

use super::hocr::{self, Recognized};

pub(super) const IMAGE_BYTES_MAX: usize = 256 << 20;
const REPORT_BYTES_MAX: usize = 32 << 20;
/// The data with which the program finds the direction of a page. It is listed like a language.
const ORIENTATION_DATA: &str = "osd";
/// The program's numbers for its ways to find text.
const PAGE_MODE: &str = "1";
const BLOCK_MODE: &str = "6";
const SPARSE_MODE: &str = "11";
const TURNED_SPARSE_MODE: &str = "12";
pub(super) const UNKNOWN_FORMAT: &str = "it is not an image in the format PNG, JPEG, TIFF, BMP or WebP";

/// How the text lies in an image.
#[derive(Clone, Copy)]
pub enum Segmentation {
    /// Paragraphs and tables. The page may be turned.
    Page,
    /// Single upright words anywhere, as on a screen.
    Sparse,
}

/// Why this machine cannot recognize text, if so.
pub fn obstacle() -> Option<String> {
    find_program("tesseract").is_none().then(|| "`tesseract` is missing; install the package tesseract-ocr".to_owned())
}

/// The words of an image file with one page, line by line. Without `languages`, the text is English.
///
/// Uncertain words are included. Letters should be at least 20 pixels high, so enlarge a screenshot first.
pub fn words(
    image: &std::path::Path,
    languages: &[String],
    segmentation: Segmentation,
    deadline: Deadline,
) -> Result<Vec<hocr::Word>, Failure> {
    let action = format!("recognize the text of `{}`", image.display());
    let bytes = fleet_tool_server::files::disk::read(image, IMAGE_BYTES_MAX)?;
    Ok(recognize(&bytes, languages, segmentation, deadline, &action)?.words)
}

/// `action` is for messages, such as "read page 2 of `a.tif`".
pub(super) fn recognize(
    image: &[u8],
    languages: &[String],
    segmentation: Segmentation,
    deadline: Deadline,
    action: &str,
) -> Result<Recognized, Failure> {
    let refuse = |reason: &str| Failure::invalid(format!("cannot {action}: {reason}"));
    if !is_image(image) {
        return Err(refuse(UNKNOWN_FORMAT));
    }
    let languages = if languages.is_empty() { "eng".to_owned() } else { languages.join("+") };
    // The program continues without a language that it cannot find.
    let installed = installed_languages(deadline)?;
    if let Some(missing) = languages.split('+').find(|language| !installed.iter().any(|name| name == language)) {
        let installed = installed.join(", ");
        return Err(refuse(&format!(
            "the language `{missing}` is not installed; use one of {installed}, or install its data for tesseract"
        )));
    }
    let folder = private_folder("fleet-ocr-").map_err(|error| Failure::io(action, &error))?;
    let copy = folder.path().join("image");
    std::fs::write(&copy, image).map_err(|error| Failure::io(action, &error))?;
    let read = |mode: &str| {
        let mut command = Command::new("tesseract");
        command.arg(&copy).args(["stdout", "-l", &languages, "--psm", mode, "-c", "tessedit_create_hocr=1"]);
        // Its threads wait actively, which makes it many times slower on a busy machine.
        let Ended { status, output, errors } = run(command.env("OMP_THREAD_LIMIT", "1"), deadline, action)?;
        let report = hocr::parse(&output).filter(|_| status.success());
        report.ok_or_else(|| {
            refuse(&format!("the image is damaged or too large (tesseract: {:.300})", one_line(&errors)))
        })
    };
    match segmentation {
        // The first mode overlooks some short columns, and the second some single digits. The third finds a column of single
        // digits, but only on an upright page.
        Segmentation::Page => {
            let page = read(PAGE_MODE)?.completed_with(read(TURNED_SPARSE_MODE)?);
            Ok(if page.is_upright() { page.with_numbers_of(read(BLOCK_MODE)?) } else { page })
        }
        Segmentation::Sparse => read(SPARSE_MODE),
    }
}

pub(super) fn installed_languages(deadline: Deadline) -> Result<Vec<String>, Failure> {
    let action = "list the languages of tesseract";
    let Ended { status, output, errors } = run(Command::new("tesseract").arg("--list-langs"), deadline, action)?;
    if !status.success() {
        return Err(Failure::new(FailureKind::Failed, format!("cannot {action}: {:.300}", one_line(&errors))));
    }
    Ok(output.lines().skip(1).map(str::trim).filter(|name| *name != ORIENTATION_DATA).map(String::from).collect())
}

pub(super) fn run(command: &mut Command, deadline: Deadline, action: &str) -> Result<Ended, Failure> {
    program::run(command, "", deadline.remaining(), REPORT_BYTES_MAX).map_err(|error| match error.kind() {
        io::ErrorKind::TimedOut => deadline.passed(action),
        _ => Failure::io(format!("run `{}`", command.get_program().display()), &error),
    })
}

pub(super) fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Whether the file starts like an image that the program reads. `P5` and `P6` are raw pixels.
pub(super) fn is_image(bytes: &[u8]) -> bool {
    let starts: [&[u8]; 6] = [b"\x89PNG\r\n\x1a\n", b"\xff\xd8\xff", b"II*\0", b"MM\0*", b"P5\n", b"P6\n"];
    let has = |at: usize, part: &[u8]| bytes.get(at..at + part.len()) == Some(part);
    starts.iter().any(|start| has(0, start)) || has(0, b"BM") && has(6, &[0; 4]) || has(0, b"RIFF") && has(8, b"WEBP")
}
