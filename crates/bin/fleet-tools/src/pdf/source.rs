//! A PDF file that is open for reading. The libraries may panic, so it is used only within `isolate`.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;

use fleet_tool_server::files::disk;
use fleet_tool_server::{Failure, FailureKind};
use lopdf::content::{Content, Operation};
use lopdf::{Document, LoadOptions, Object, ObjectId};
use serde_json::{Value, json};

use super::selection::Selection;

const FILE_BYTES_MAX: usize = 256 << 20;
/// The deepest tree of pages or forms. The limit ends a cycle in a damaged file.
const DEPTH_MAX: usize = 64;
const PROPERTIES: [&str; 6] = ["Title", "Author", "Subject", "Keywords", "Creator", "Producer"];

pub(super) struct Source {
    path: PathBuf,
    pub(super) document: Document,
    /// By number, from 1. It is not empty.
    pub(super) pages: BTreeMap<u32, ObjectId>,
}

impl Source {
    pub(super) fn open(path: PathBuf, password: Option<String>) -> Result<Self, Failure> {
        let bytes = disk::read(&path, FILE_BYTES_MAX)?;
        let refuse = |reason: &str| disk::refuse("read", &path, reason);
        let denied = |reason| Failure { kind: FailureKind::Denied, ..refuse(reason) };
        if !bytes.windows(5).take(1024).any(|start| start == b"%PDF-") {
            return Err(refuse("it is not a PDF file"));
        }
        let damaged = |error| refuse(&format!("it is damaged or incomplete ({error})"));
        let mut document = Document::load_mem(&bytes).map_err(damaged)?;
        if document.is_encrypted() {
            let password = password.ok_or_else(|| denied("it is encrypted; set `password`"))?;
            // The library also accepts the password for permissions, but then decrypts with a wrong key.
            if document.authenticate_user_password(&password).is_err() {
                return Err(denied("the password is wrong; give the one that opens the file"));
            }
            document =
                Document::load_mem_with_options(&bytes, LoadOptions::with_password(&password)).map_err(damaged)?;
        }
        let pages = document.get_pages();
        // The library skips pages that it cannot parse.
        let root = document.catalog().and_then(|catalog| document.get_dict_in_dict(catalog, b"Pages"));
        let stated = root.and_then(|root| root.get_deref(b"Count", &document)?.as_i64()).unwrap_or(0);
        if pages.is_empty() || (pages.len() as i64) < stated {
            return Err(refuse("it is damaged or incomplete (pages are missing)"));
        }
        Ok(Self { path, document, pages })
    }

    pub(super) fn refuse(&self, reason: &str) -> Failure {
        disk::refuse("read", &self.path, reason)
    }

    /// The numbers of the selected pages, or of all.
    pub(super) fn select(&self, selection: Option<&Selection>) -> Result<Vec<u32>, Failure> {
        match selection {
            Some(selection) => selection.numbers(self.pages.len() as u32).map_err(|reason| self.refuse(&reason)),
            None => Ok(self.pages.keys().copied().collect()),
        }
    }

    /// The text of a page, without blank lines and trailing spaces.
    pub(super) fn text(&self, number: u32) -> Result<String, Failure> {
        let mut text = String::new();
        let extract = AssertUnwindSafe(|| {
            pdf_extract::output_doc_page(&self.document, &mut pdf_extract::PlainTextOutput::new(&mut text), number)
        });
        if self.has_endless_forms(number) || !matches!(catch_unwind(extract), Ok(Ok(()))) {
            return Err(
                self.refuse(&format!("page {number} is damaged or has an unsupported font; omit it in `pages`"))
            );
        }
        let lines: Vec<_> = text.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        // A search for "office" must find the word when it is set with a ligature.
        let ligatures = [('ﬀ', "ff"), ('ﬁ', "fi"), ('ﬂ', "fl"), ('ﬃ', "ffi"), ('ﬄ', "ffl")];
        Ok(ligatures.into_iter().fold(lines.join("\n"), |text, (ligature, letters)| text.replace(ligature, letters)))
    }

    /// Whether a form on the page draws itself. The library would overflow its stack, which ends the process.
    fn has_endless_forms(&self, number: u32) -> bool {
        let Some(&page) = self.pages.get(&number) else { return false };
        let content = self.document.get_page_content(page).unwrap_or_default();
        self.inherited(page, b"Resources").is_some_and(|resources| self.nests_too_deeply(&content, resources, 0))
    }

    fn nests_too_deeply(&self, content: &[u8], resources: &Object, depth: usize) -> bool {
        let document = &self.document;
        let forms =
            document.dereference(resources).and_then(|(_, all)| document.get_dict_in_dict(all.as_dict()?, b"XObject"));
        let Ok(forms) = forms else { return false };
        let Ok(content) = Content::decode(content) else { return false };
        let form = |operation: &Operation| {
            let name = operation.operands.first().filter(|_| operation.operator == "Do")?.as_name().ok()?;
            forms.get_deref(name, document).ok()?.as_stream().ok()
        };
        depth > DEPTH_MAX
            || content.operations.iter().filter_map(form).any(|form| {
                let content = form.get_plain_content().unwrap_or_default();
                self.nests_too_deeply(&content, form.dict.get(b"Resources").unwrap_or(resources), depth + 1)
            })
    }

    pub(super) fn properties(&self) -> Value {
        let document = &self.document;
        let info = document.get_dict_in_dict(&document.trailer, b"Info").ok();
        let text = |key: &str| lopdf::decode_text_string(info?.get_deref(key.as_bytes(), document).ok()?).ok();
        let mut result =
            json!({"pageCount": self.pages.len(), "version": document.version, "encrypted": document.was_encrypted()});
        for key in PROPERTIES {
            result[key.to_lowercase()] = text(key).into();
        }
        result
    }

    /// An entry of a page or of the nearest node above it.
    pub(super) fn inherited(&self, page: ObjectId, key: &[u8]) -> Option<&Object> {
        let document = &self.document;
        let parent =
            |node: &&lopdf::Dictionary| document.get_dictionary(node.get(b"Parent").ok()?.as_reference().ok()?).ok();
        std::iter::successors(document.get_dictionary(page).ok(), parent)
            .take(DEPTH_MAX)
            .find_map(|node| node.get(key).ok())
    }
}
