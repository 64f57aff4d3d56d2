//! Recognizes a repeated call, which would otherwise delete the next rows too.
//!
//! The workbook keeps digests of the last calls in an XML comment. So the change and its record are saved in one step,
//! and every robot sees both. Spreadsheet programs ignore the comment, and drop it when they save.

use aws_lc_rs::digest::{SHA256, digest};
use data_encoding::HEXLOWER;

use crate::ooxml::xml::{Element, Patch};
use crate::sheet::write::workbook::Workbook;

const START: &str = "<!--fleet-calls ";
const END: &str = "-->";
const CALLS_MAX: usize = 100;
const DIGEST_BYTES: usize = 12;

/// Records a call. Returns whether it is new.
pub(super) fn add(book: &mut Workbook, identity: &str) -> Result<bool, String> {
    let hash = digest(&SHA256, identity.as_bytes());
    let receipt = HEXLOWER.encode(&hash.as_ref()[..DIGEST_BYTES]);
    let source = book.package.read(&book.main.part)?;
    let old = source.split_once(START).and_then(|(_, rest)| rest.split_once(END)).map_or("", |(list, _)| list);
    if old.split(' ').any(|known| known == receipt) {
        return Ok(false);
    }
    let list: Vec<_> = [receipt.as_str()].into_iter().chain(old.split_whitespace()).take(CALLS_MAX).collect();
    let (source, mut patch) = (source.replacen(&format!("{START}{old}{END}"), "", 1), Patch::default());
    patch.append(&Element::parse(&source)?, format!("{START}{}{END}", list.join(" ")));
    book.package.apply(&book.main.part, &source, patch);
    Ok(true)
}
