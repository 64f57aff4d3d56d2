//! The server `word`: fills templates and reads documents in the docx format.
//!
//! Filling changes only the parts that have placeholders, and copies all others.

mod document;
mod fields;
mod marks;
mod numbering;
mod read;
mod render;
mod scope;
mod sections;
mod styles;
mod symbols;
mod template;

use std::path::{Path, PathBuf};

use fleet_tables::BYTES_MAX;
use fleet_tool_server::files::disk::{self, refuse};
use fleet_tool_server::files::{bounded, stateless};
use fleet_tool_server::{Failure, Server, Toolset};
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use self::document::Document;
use self::render::Renderer;

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Fill {
    /// The template, a docx or dotx file with placeholders such as {{name}}.
    path: PathBuf,
    /// The docx file to write. An existing one is replaced.
    to: PathBuf,
    /// The values of the placeholders, such as {"name": "Ada", "items": [{"price": "12.50"}]}.
    values: Map<String, Value>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Source {
    /// The docx or dotx file.
    path: PathBuf,
}

/// Starts a session. It opens nothing before the first call.
pub fn server() -> Box<dyn Server> {
    let tools = Toolset::new(())
        .tool("fill", "Fills the placeholders of a Word template. Returns the new file's `path`.", stateless(fill))
        .tool("placeholders", "Returns the `placeholders` of a Word template.", stateless(placeholders))
        .tool(
            "read",
            "Reads a Word document. Returns `text`, `tables`, `headers`, `footers` and `notes`.",
            stateless(read),
        );
    Box::new(tools)
}

fn fill(Fill { path, to, values }: Fill) -> Result<Value, Failure> {
    if to.canonicalize().is_ok_and(|to| path.canonicalize().is_ok_and(|path| path == to)) {
        return Err(refuse("fill", &path, "`to` is the template itself; name another file"));
    }
    let extension = disk::extension(&to);
    let bytes = with_document("fill", &path, move |mut document| {
        document.declare_as(&extension)?;
        let (values, mut renderer) = (Value::Object(values), Renderer::default());
        let templates = document.templates()?;
        if templates.is_empty() {
            return Err("it has no placeholders; write them as `{{name}}`".to_owned());
        }
        for (part, nodes) in templates {
            document.package.put(&part, renderer.part(&nodes, &values)?);
        }
        let body = fields::marked(&document.read(&document.main)?)?;
        if body != *document.read(&document.main)? {
            document.package.put(&document.main, body);
        }
        document.package.finish()
    })?;
    disk::write(&to, &bytes)?;
    Ok(json!({"path": to}))
}

fn placeholders(Source { path }: Source) -> Result<Value, Failure> {
    let found = with_document("read", &path, |document| {
        let mut found = Vec::new();
        document.templates()?.iter().for_each(|(_, nodes)| template::list(nodes, &[], &mut found));
        Ok(found)
    })?;
    bounded(json!({"placeholders": found}), "split the template")
}

fn read(Source { path }: Source) -> Result<Value, Failure> {
    bounded(with_document("read", &path, |document| read::content(&document))?, "split the document")
}

/// Runs `work` within the limits of size and time. `verb` is for messages.
fn with_document<T: Send + 'static>(
    verb: &'static str,
    path: &Path,
    work: impl FnOnce(Document) -> Result<T, String> + Send + 'static,
) -> Result<T, Failure> {
    let (bytes, path) = (disk::read(path, BYTES_MAX)?, path.to_owned());
    isolate(&format!("{verb} `{}`", path.display()), DOCUMENT_TIME_MAX, move || {
        Document::open(&bytes).and_then(work).map_err(|reason| refuse(verb, &path, reason))
    })
}
