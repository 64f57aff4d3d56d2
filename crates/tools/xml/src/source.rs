//! The document of a call: its arguments, its limits, and its parsing.

use std::collections::BTreeMap;
use std::path::PathBuf;

use fleet_tool_server::Failure;
use fleet_tool_server::files::disk;
use fleet_tool_support::deadline::Deadline;
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use roxmltree::{Document, Error, ParsingOptions};
use schemars::JsonSchema;
use serde::Deserialize;

use super::prefixes::Prefixes;
use super::{dtd, encoding, syntax};

pub(super) const DOCUMENT_BYTES_MAX: usize = 50_000_000;
const NODES_MAX: u32 = 5_000_000;

#[derive(Deserialize, JsonSchema)]
pub(super) struct Source {
    /// The XML file.
    path: Option<PathBuf>,
    /// The XML as text, instead of a file.
    content: Option<String>,
    /// Your own prefixes, each with the URI of its namespace. Default: the prefixes of the document.
    #[serde(default)]
    namespaces: BTreeMap<String, String>,
    /// The encoding of the file, such as windows-1252. Default: the one that it declares.
    encoding: Option<String>,
}

/// A parsed document.
pub(super) struct Input<'a> {
    pub(super) document: &'a Document<'a>,
    pub(super) prefixes: Prefixes<'a>,
    /// The encoding in which it would be saved.
    pub(super) encoding: String,
    pub(super) deadline: Deadline,
}

impl Source {
    /// Runs `work` on the document. Its error is the reason why `verb` has failed.
    pub(super) fn open<T: Send + 'static>(
        self,
        verb: &str,
        work: impl FnOnce(&Input<'_>) -> Result<T, String> + Send + 'static,
    ) -> Result<T, Failure> {
        let object = self.path.as_ref().map_or_else(|| "the XML".to_owned(), |path| format!("`{}`", path.display()));
        let (action, deadline) = (format!("{verb} {object}"), Deadline::after(DOCUMENT_TIME_MAX));
        isolate(&action.clone(), DOCUMENT_TIME_MAX, move || {
            let refuse = |reason: String| Failure::invalid(format!("cannot {action}: {reason}"));
            let (text, encoding) = match (&self.path, self.content) {
                (Some(path), None) => {
                    let bytes = disk::read(path, DOCUMENT_BYTES_MAX)?;
                    encoding::decode(&bytes, self.encoding.as_deref()).map_err(refuse)?
                }
                (None, Some(_)) if self.encoding.is_some() => {
                    return Err(Failure::invalid("`encoding` applies only to a file; remove it"));
                }
                (None, Some(text)) => {
                    let encoding = encoding::declared(text.as_bytes()).unwrap_or("utf-8").to_owned();
                    (text, encoding)
                }
                _ => return Err(Failure::invalid("give either a file in `path` or a text in `content`")),
            };
            let document = parse(without_lead(&text)).map_err(refuse)?;
            let prefixes = Prefixes::new(&document, &self.namespaces).map_err(refuse)?;
            work(&Input { document: &document, prefixes, encoding, deadline }).map_err(refuse)
        })
    }
}

pub(super) fn parse(text: &str) -> Result<Document<'_>, String> {
    if text.len() > DOCUMENT_BYTES_MAX {
        return Err(format!("it has more than {DOCUMENT_BYTES_MAX} bytes"));
    }
    dtd::check_expansion(text)?;
    let options = ParsingOptions { allow_dtd: true, nodes_limit: NODES_MAX, ..ParsingOptions::default() };
    let document = Document::parse_with_options(text, options).map_err(|error| explain(text, &error))?;
    dtd::check_defaults(&document)?;
    Ok(document)
}

/// Templates often put an empty line before the declaration, where XML allows none.
fn without_lead(text: &str) -> &str {
    let text = text.trim_start_matches('\u{feff}');
    Some(text.trim_start_matches(syntax::is_space)).filter(|rest| rest.starts_with("<?xml")).unwrap_or(text)
}

fn explain(text: &str, error: &Error) -> String {
    let is_in_dtd = |line: u32| {
        let line = text.lines().nth(line.saturating_sub(1) as usize).unwrap_or_default();
        text.contains("<!DOCTYPE") && line.contains('%')
    };
    match error {
        Error::UnknownEntityReference(name, position) => format!(
            "the document does not define the entity `&{name};` at {position}; external entities and DTDs are never loaded"
        ),
        Error::UnknownToken(position) if is_in_dtd(position.row) => {
            format!("its DTD uses a parameter entity at {position}; these and external DTDs are never loaded")
        }
        Error::EntityReferenceLoop(position) => format!("its entities are nested too often at {position}"),
        Error::NodesLimitReached => format!("it has more than {NODES_MAX} nodes, or more than {} levels", u16::MAX),
        other => format!("it is not well-formed XML: {other}"),
    }
}
