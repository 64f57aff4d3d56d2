//! What a browser shows of HTML: the tables of a web page, or its whole text.
//!
//! `walk` turns the tags into nested elements, `flow` joins their text into lines, and `slots` places the cells of a
//! table. From these, `page` makes sheets and `text` makes plain text. No script runs, and no style sheet is applied.

mod element;
mod flow;
mod page;
mod slots;
mod text;
mod walk;

pub(crate) use page::Page;
pub use text::{Rendered, TextLimits, to_text};

use crate::text::Encoding;

/// How many bytes at the start of a page may declare its encoding.
const HEAD_BYTES: usize = 4096;
/// The elements with which an export may start.
const FIRST_ELEMENTS: &str = "a b base body br caption center div font form h1 h2 h3 h4 h5 h6 head header hr html i img \
    input link main meta p pre script section span strong style table title u";
/// The starts of tags that a page has, and a formatted cell of CSV has not.
const PAGE_MARKS: [&str; 7] = ["!doctype html", "html", "body", "meta", "form", "script", "table"];

/// Whether a text is a web page, or a part of one with a table, a form or a script.
pub(crate) fn is_page(text: &[u8]) -> bool {
    let head = &text[..text.len().min(HEAD_BYTES)];
    let is_xml = text.starts_with(b"<?xml") && (find(head, "<workbook").is_some() || find(head, "<html").is_none());
    let is_marked = || {
        let starts_with = |tag: &[u8], mark: &str| find(&tag[..tag.len().min(mark.len())], mark).is_some();
        text.split(|byte| *byte == b'<').skip(1).any(|tag| PAGE_MARKS.iter().any(|mark| starts_with(tag, mark)))
    };
    starts_with_markup(head) && !is_xml && is_marked()
}

/// The header of CSV may start with `<` too, as in `<Name>,Body`.
fn starts_with_markup(text: &[u8]) -> bool {
    let Some(tag) = text.strip_prefix(b"<") else { return false };
    let name = tag.split(|byte| byte.is_ascii_whitespace() || b"/>".contains(byte)).next().unwrap_or_default();
    let is_element = FIRST_ELEMENTS.split(' ').any(|known| name.eq_ignore_ascii_case(known.as_bytes()));
    let next = tag.iter().skip_while(|byte| **byte != b'>').nth(1);
    (is_element || tag.starts_with(b"!") || tag.starts_with(b"?")) && !next.is_some_and(|byte| b",;|".contains(byte))
}

/// The `charset` of a page that is not in Unicode. Many pages in UTF-8 declare another one by mistake.
pub(crate) fn declared_encoding(bytes: &[u8]) -> Option<String> {
    if !is_page(bytes.trim_ascii_start()) || str::from_utf8(bytes).is_ok() {
        return None;
    }
    let head = &bytes[..bytes.len().min(HEAD_BYTES)];
    let value = head[find(head, "charset=")? + "charset=".len()..].iter().skip_while(|byte| b"\"' ".contains(byte));
    let label: String = value.take_while(|byte| !b"\"' ;/>".contains(byte)).map(|byte| char::from(*byte)).collect();
    Encoding::named(&label).filter(|encoding| !encoding.name().starts_with("utf")).map(Encoding::name)
}

/// The position of `wanted`, in any case.
fn find(bytes: &[u8], wanted: &str) -> Option<usize> {
    bytes.windows(wanted.len()).position(|window| window.eq_ignore_ascii_case(wanted.as_bytes()))
}
