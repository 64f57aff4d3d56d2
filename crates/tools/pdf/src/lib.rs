//! The server `pdf`: the text, tables, forms and pages of PDF files.

mod assemble;
mod form;
mod frame;
mod layers;
mod layout;
mod node;
mod reading;
mod recognition;
mod resources;
mod selection;
mod source;
mod stream;
mod table;
mod text;
mod unreadable;
mod widget;

use std::path::{Path, PathBuf};

use assemble::Assembly;
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::{bounded, stateless};
use fleet_tool_server::{Failure, Server, Toolset};
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
pub use frame::{Area, AreaError, Bounds};
pub use layout::{Glyph, median, text_of_words};
pub use recognition::{CONFIDENCE_DEFAULT, Excerpt, ExcerptPage, PlacedWord, Recognizer};
use schemars::JsonSchema;
pub use selection::{Selection, SelectionError};
use serde::Deserialize;
use serde_json::{Value, json};
use source::Source;
pub use source::is_pdf;

/// Most bytes that one call writes.
const OUTPUT_BYTES_MAX: usize = 512 << 20;
/// The advice for a result that is too large.
pub const READ_IN_PARTS: &str = "read the file in parts with `pages`";

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Info {
    /// The PDF file.
    path: PathBuf,
    /// The password that opens the file.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Pages {
    /// The PDF file.
    path: PathBuf,
    /// The pages in their new order, such as 2 or "7,1-3".
    pages: Selection,
    /// The new file.
    to: PathBuf,
    /// The password that opens the file. The new file has the same.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Split {
    /// The PDF file.
    path: PathBuf,
    /// The folder for the parts, which are named NAME-1.pdf and so on.
    to: PathBuf,
    /// The number of pages in each part. Default: 1.
    every: Option<std::num::NonZeroUsize>,
    /// The password that opens the file. The parts have the same.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Merge {
    /// The PDF files, in order.
    from: Vec<PathBuf>,
    /// The new file.
    to: PathBuf,
    /// The password that opens the encrypted files. The new file has the same.
    password: Option<String>,
}

/// Starts a session. It opens nothing before the first call. `recognizer` reads scanned pages.
pub fn server(recognizer: Recognizer) -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("info", "Returns `pageCount`, `title`, `author` and other properties.", stateless(info))
        .tool("text", "Returns the whole `text`, and `pages` with the text of each.", move |(), arguments, _| {
            reading::text(arguments, recognizer)
        })
        .tool("words", "Returns the `words` with their positions on the page.", move |(), arguments, _| {
            reading::words(arguments, recognizer)
        })
        .tool("tables", "Returns the `tables`, each with `columns` and `rows`.", stateless(reading::tables))
        .tool("fields", "Returns the `values` of a form, and its `fields` with their types.", stateless(fields))
        .tool("fill", "Fills in a form and saves it as a new file. Returns `path`.", stateless(form::fill))
        .tool("pages", "Copies pages to a new file. Returns `path` and `pageCount`.", stateless(pages))
        .tool("split", "Splits a file into parts. Returns `files` and `count`.", stateless(split))
        .tool("merge", "Joins files. Returns `path` and `pageCount`.", stateless(merge));
    Box::new(tools)
}

fn info(Info { path, password }: Info) -> Result<Value, Failure> {
    with_source(path, password, |source| bounded(source.properties(), "the properties of the file are too long"))
}

fn fields(Info { path, password }: Info) -> Result<Value, Failure> {
    with_source(path, password, |source| bounded(form::describe(source)?, "the form has too many fields"))
}

fn pages(Pages { path, pages, to, password }: Pages) -> Result<Value, Failure> {
    let assembled = with_source(path, password, move |source| {
        let mut assembly = Assembly::new();
        assembly.add(source, &source.select(Some(&pages))?)?;
        assembly.finish()
    });
    save(&to, assembled?)
}

fn split(Split { path, to, every, password }: Split) -> Result<Value, Failure> {
    let stem = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
    let parts = with_source(path, password, move |source| {
        let (mut parts, mut size) = (Vec::new(), 0);
        for numbers in source.select(None)?.chunks(every.map_or(1, usize::from)) {
            let mut assembly = Assembly::new();
            assembly.add(source, numbers)?;
            let (bytes, _) = assembly.finish()?;
            size += bytes.len();
            if size > OUTPUT_BYTES_MAX {
                return Err(source.refuse(&format!("its parts exceed {OUTPUT_BYTES_MAX} bytes; raise `every`")));
            }
            parts.push(bytes);
        }
        Ok(parts)
    })?;
    // Numbers of equal length keep the order in a listing.
    let digits = parts.len().to_string().len();
    let files: Vec<_> = (1..=parts.len()).map(|number| to.join(format!("{stem}-{number:0digits$}.pdf"))).collect();
    let result = bounded(json!({"files": files, "count": files.len()}), "raise `every`")?;
    files.iter().zip(parts).try_for_each(|(path, bytes)| disk::write(path, &bytes))?;
    Ok(result)
}

fn merge(Merge { from, to, password }: Merge) -> Result<Value, Failure> {
    let size: u64 = from.iter().filter_map(|path| path.metadata().ok()).map(|metadata| metadata.len()).sum();
    if from.is_empty() || size > OUTPUT_BYTES_MAX as u64 {
        return Err(refuse(
            "write",
            &to,
            format!("`from` must name files with at most {OUTPUT_BYTES_MAX} bytes in total"),
        ));
    }
    let mut assembly = Assembly::new();
    for path in from {
        assembly = with_source(path, password.clone(), move |source| {
            assembly.add(source, &source.select(None)?)?;
            Ok(assembly)
        })?;
    }
    save(&to, isolate(&format!("write `{}`", to.display()), DOCUMENT_TIME_MAX, || assembly.finish())?)
}

fn with_source<T: Send + 'static>(
    path: PathBuf,
    password: Option<String>,
    work: impl FnOnce(&Source) -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    isolate(&format!("read `{}`", path.display()), DOCUMENT_TIME_MAX, move || work(&Source::open(path, password)?))
}

fn save(path: &Path, (bytes, page_count): (Vec<u8>, usize)) -> Result<Value, Failure> {
    disk::write(path, &bytes)?;
    Ok(json!({"path": path, "pageCount": page_count, "size": bytes.len()}))
}
