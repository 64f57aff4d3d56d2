//! A PDF file that is open for reading. The library may panic, so it is used only within `isolate`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::OnceLock;

use fleet_tool_server::files::disk;
use fleet_tool_server::{Failure, FailureKind};
use lopdf::{Document, LoadOptions, Object, ObjectId};
use serde_json::{Value, json};

use super::node::{DEPTH_MAX, Node};
use super::selection::Selection;

const FILE_BYTES_MAX: usize = 256 << 20;
const PROPERTIES: [&str; 6] = ["Title", "Author", "Subject", "Keywords", "Creator", "Producer"];

pub(super) struct Source {
    pub(super) path: PathBuf,
    /// Whether it opens only with a password.
    pub(super) has_password: bool,
    pub(super) document: Document,
    /// By number, from 1. It is not empty.
    pub(super) pages: BTreeMap<u32, ObjectId>,
    annotation_pages: OnceLock<BTreeMap<ObjectId, BTreeSet<u32>>>,
}

impl Source {
    pub(super) fn open(path: PathBuf, password: Option<String>) -> Result<Self, Failure> {
        let bytes = disk::read(&path, FILE_BYTES_MAX)?;
        let refuse = |reason: &str| disk::refuse("read", &path, reason);
        let denied = |reason| Failure { kind: FailureKind::Denied, ..refuse(reason) };
        if !is_pdf(&bytes) {
            return Err(refuse("it is not a PDF file"));
        }
        if is_cut_off(&bytes) {
            return Err(refuse("it is damaged or incomplete (its end is missing)"));
        }
        let damaged = |error| refuse(&format!("it is damaged or incomplete ({error})"));
        let mut document = Document::load_mem(&bytes).map_err(damaged)?;
        let has_password = document.is_encrypted();
        if has_password {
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
        Ok(Self { path, has_password, document, pages, annotation_pages: OnceLock::new() })
    }

    /// The pages that have `object` as an annotation, or as a field above one. `None` if it is neither.
    pub(super) fn pages_of_annotation(&self, object: ObjectId) -> Option<&BTreeSet<u32>> {
        let parent = |id: &ObjectId| Node::with_id(&self.document, *id).entry("Parent")?.as_reference().ok();
        let collect = || {
            let mut pages = BTreeMap::<ObjectId, BTreeSet<u32>>::new();
            for (number, page) in &self.pages {
                let annotations = Node::with_id(&self.document, *page).get("Annots").object.as_array();
                for annotation in annotations.into_iter().flatten() {
                    for id in std::iter::successors(annotation.as_reference().ok(), parent).take(DEPTH_MAX) {
                        pages.entry(id).or_default().insert(*number);
                    }
                }
            }
            pages
        };
        self.annotation_pages.get_or_init(collect).get(&object)
    }

    pub(super) fn refuse(&self, reason: &str) -> Failure {
        disk::refuse("read", &self.path, reason)
    }

    /// Fails if the pages are only placeholders for a form that the viewer builds from XML.
    pub(super) fn refuse_dynamic_form(&self) -> Result<(), Failure> {
        let catalog = Node::catalog(&self.document);
        if catalog.get("NeedsRendering").is_true() && catalog.get("AcroForm").get("XFA").exists() {
            return Err(self.refuse("it is a dynamic XFA form; print it to a new PDF file with Adobe Reader first"));
        }
        Ok(())
    }

    /// The numbers of the selected pages, or of all.
    pub(super) fn select(&self, selection: Option<&Selection>) -> Result<Vec<u32>, Failure> {
        match selection {
            Some(selection) => {
                selection.numbers(self.pages.len() as u32).map_err(|reason| self.refuse(&reason.to_string()))
            }
            None => Ok(self.pages.keys().copied().collect()),
        }
    }

    pub(super) fn properties(&self) -> Value {
        let document = &self.document;
        let info = Node::new(document, document.trailer.get(b"Info").unwrap_or(&Object::Null));
        let mut result =
            json!({"pageCount": self.pages.len(), "version": document.version, "encrypted": document.was_encrypted()});
        for key in PROPERTIES {
            result[key.to_lowercase()] = info.get(key).text().into();
        }
        result
    }
}

/// Whether `bytes` begin as a PDF file does.
pub fn is_pdf(bytes: &[u8]) -> bool {
    bytes.windows(5).take(1024).any(|start| start == b"%PDF-")
}

/// Whether the file ends before or within a revision. The library would return an earlier one, or only parts.
fn is_cut_off(bytes: &[u8]) -> bool {
    let end = bytes.windows(5).rposition(|marker| marker == b"%%EOF");
    end.is_none_or(|end| bytes[end..].windows(6).any(|start| start == b" 0 obj"))
}
