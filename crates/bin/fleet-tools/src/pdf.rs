//! The server `pdf`: the text and the pages of PDF files.

mod assemble;
mod layers;
mod layout;
mod node;
mod selection;
mod source;
mod stream;
mod text;
mod unreadable;

use std::path::{Path, PathBuf};

use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::{RESULT_BYTES_MAX, bounded, stateless, too_large};
use fleet_tool_server::{Failure, Server, Toolset};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::isolate::{DOCUMENT_TIME_MAX, isolate};
use assemble::Assembly;
use selection::Selection;
use source::Source;
use text::Page;

/// Most bytes that one call writes.
const OUTPUT_BYTES_MAX: usize = 512 << 20;
const READ_IN_PARTS: &str = "read the file in parts with `pages`";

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
struct Text {
    /// The PDF file.
    path: PathBuf,
    /// The pages, such as 2 or "1-3,7,9-". Default: all.
    pages: Option<Selection>,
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
    /// The password that opens the file. The new file has none.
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
    /// The password that opens the file. The parts have none.
    password: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Merge {
    /// The PDF files, in order.
    from: Vec<PathBuf>,
    /// The new file.
    to: PathBuf,
    /// The password that opens the encrypted files. The new file has none.
    password: Option<String>,
}

pub(crate) fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("info", "Returns `pageCount`, `title`, `author` and other properties.", stateless(info))
        .tool("text", "Returns the whole `text`, and `pages` with the text of each.", stateless(text))
        .tool("pages", "Copies pages to a new file. Returns `path` and `pageCount`.", stateless(pages))
        .tool("split", "Splits a file into parts. Returns `files` and `count`.", stateless(split))
        .tool("merge", "Joins files. Returns `path` and `pageCount`.", stateless(merge));
    Box::new(tools)
}

fn info(Info { path, password }: Info) -> Result<Value, Failure> {
    with_source(path, password, |source| bounded(source.properties(), "the properties of the file are too long"))
}

fn text(Text { path, pages, password }: Text) -> Result<Value, Failure> {
    with_source(path, password, move |source| {
        let numbers = source.select(pages.as_ref())?;
        let pages = read_pages(source, &numbers)?;
        let all = || numbers.iter().zip(&pages);
        let numbers_of = |test: fn(&Page) -> bool| -> Vec<_> {
            all().filter(|(_, page)| test(page)).map(|(number, _)| number).collect()
        };
        let without_text = numbers_of(|page| page.text.is_empty());
        if without_text.len() == numbers.len() {
            return Err(source.refuse("its pages have no text; a scan needs text recognition (OCR) first"));
        }
        let texts: Vec<_> = pages.iter().map(|page| page.text.as_str()).collect();
        let listed: Vec<_> = all().map(|(number, page)| json!({"number": number, "text": page.text})).collect();
        let mut result = json!({
            "text": texts.join("\n\n"), "pages": listed, "pagesWithoutText": without_text,
            "pagesWithUnknownCharacters": numbers_of(Page::has_unknown_characters), "pageCount": source.pages.len(),
        });
        let doubts = all().flat_map(|(number, page)| page.doubts.iter().map(move |doubt| (number, doubt)));
        let warnings: Vec<_> = doubts
            .map(|(number, doubt)| format!("the text of page {number} may be wrong: {doubt}; compare it with the page"))
            .collect();
        if !warnings.is_empty() {
            result["warnings"] = warnings.into();
        }
        bounded(result, READ_IN_PARTS)
    })
}

fn read_pages(source: &Source, numbers: &[u32]) -> Result<Vec<Page>, Failure> {
    let mut reader = text::Reader::new(&source.document);
    if reader.is_dynamic_form() {
        return Err(source.refuse("it is a dynamic XFA form; print it to a new PDF file with Adobe Reader first"));
    }
    let mut size = 0;
    let read = |number: &u32| {
        let refuse = |reason| source.refuse(&format!("page {number} {reason}; omit it in `pages`"));
        let page = reader.page(source.pages[number]).map_err(refuse)?;
        size += page.text.len();
        if size > RESULT_BYTES_MAX { Err(too_large(READ_IN_PARTS)) } else { Ok(page) }
    };
    numbers.iter().map(read).collect()
}

fn pages(Pages { path, pages, to, password }: Pages) -> Result<Value, Failure> {
    let assembled = with_source(path, password, move |source| {
        let mut assembly = Assembly::new();
        assembly.add(source, &source.select(Some(&pages))?);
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
            assembly.add(source, numbers);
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
            assembly.add(source, &source.select(None)?);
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
