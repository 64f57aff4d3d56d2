//! Loads the document that a request names, and shows the page on which a visitor chooses one.

use fleet_core::{Error, ErrorKind};
use fleet_operations::{Declaration, workflows};
use maud::html;
use serde_json::Value;

use super::{DocumentKind, Documents};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// A caller needs the right to run this operation. Robots may get a workflow, but must not make the node download files.
pub(super) const READ_RIGHT: &Declaration = &workflows::LIST.declaration;

/// A parsed file.
pub(super) struct Document {
    /// Always an object.
    pub(super) content: Value,
    pub(super) id: String,
    /// `local` or `remote:URL`.
    pub(super) source: String,
}

/// The parameters that name a local and a remote document.
pub(super) fn parameters(kind: DocumentKind) -> [&'static str; 2] {
    match kind {
        DocumentKind::Workflow => ["workflowPath", "workflowUrl"],
        DocumentKind::Schema => ["schemaName", "schemaUrl"],
    }
}

/// The document in the address of `visit`.
pub(super) async fn of_visit(visit: &Visit, documents: &dyn Documents, kind: DocumentKind) -> Result<Document, Error> {
    visit.check(READ_RIGHT)?;
    load(documents, kind, parameters(kind).map(|name| visit.query(name))).await
}

/// The document with a local name, or else with a URL.
pub(super) async fn load(documents: &dyn Documents, kind: DocumentKind, names: [&str; 2]) -> Result<Document, Error> {
    match names {
        ["", ""] => {
            let [local, remote] = parameters(kind);
            Err(Error::new(ErrorKind::InvalidInput, format!("Either {remote} or {local} must be provided")))
        }
        ["", url] => {
            let content = read(documents.fetch(url).await?).await?;
            Ok(Document { content, id: url.to_owned(), source: format!("remote:{url}") })
        }
        [name, _] => {
            let (path, ids): (_, &[&str]) = match kind {
                DocumentKind::Workflow => (name.to_owned(), &["/document/name", "name", "id"]),
                DocumentKind::Schema => (format!("{name}.json"), &["$id"]),
            };
            let content = read(documents.read(kind, &path).await?).await?;
            let id = ids.iter().find_map(|key| content.field(key).as_str()).unwrap_or(name).to_owned();
            Ok(Document { content, id, source: "local".to_owned() })
        }
    }
}

async fn read(file: Vec<u8>) -> Result<Value, Error> {
    crate::heavy::if_large(file.len(), move || parse(&file)).await?
}

fn parse(file: &[u8]) -> Result<Value, Error> {
    let invalid = |reason: String| {
        Error::new(ErrorKind::InvalidInput, format!("cannot read the file: {reason}"))
            .with_next_step("Choose a JSON or YAML file.")
    };
    let tree = fleet_workflow::source::parse(file);
    let root = tree.map_err(|error| invalid(format!("line {}: {}", error.position.line, error.message)))?.root;
    Some(root.to_value())
        .filter(Value::is_object)
        .ok_or_else(|| invalid(format!("it has {}, not an object", root.kind())))
}

/// The values of the local parameter for the files in the directory.
pub(super) async fn local_names(documents: &dyn Documents, kind: DocumentKind) -> Vec<String> {
    let files = documents.list(kind).await;
    match kind {
        DocumentKind::Workflow => files,
        DocumentKind::Schema => files.iter().filter_map(|file| file.strip_suffix(".json")).map(str::to_owned).collect(),
    }
}

/// The page without a document. It shows `error` if the visitor has named one.
pub(super) async fn choice(
    visit: &Visit,
    documents: &dyn Documents,
    kind: DocumentKind,
    error: &Error,
) -> Result<Page, Error> {
    visit.check(READ_RIGHT)?;
    let ([local, remote], names) = (parameters(kind), local_names(documents, kind).await);
    let error = Some(error).filter(|_| !visit.query(local).is_empty() || !visit.query(remote).is_empty());
    let (title, label, setting) = match kind {
        DocumentKind::Workflow => ("Workflow viewer", "URL of a workflow", "viewer.workflows-dir"),
        DocumentKind::Schema => ("Form renderer", "URL of a JSON Schema", "viewer.schemas-dir"),
    };
    let start = visit.to(visit.here().path());
    let by_url = html! {
        form.fields action=(start.path()) {
            @for (name, value) in start.pairs() { input type="hidden" name=(name) value=(value); }
            div.field {
                label for="url" { (label) }
                input #url type="url" name=(remote) value=(visit.query(remote)) required aria-describedby="url-hint";
                p.hint #url-hint { "This node downloads the file: at most 1 MB, within 10 seconds." }
            }
            div.buttons { button.main { "Open" } }
        }
    };
    let files = html! {
        @if names.is_empty() {
            (notice::empty("No files", &format!("Set `{setting}` in fleetd.yaml to a directory with files."), html! {}))
        }
        @for name in &names { p { a href=(start.clone().with(local, name)) { (text::name(name)) } } }
    };
    let content = html! {
        (parts::heading(title, html! {}, html! {}))
        @if let Some(error) = error { (notice::error(error, html! {})) }
        div.columns { (parts::sheet("Files on this node", files)) (parts::sheet("From a URL", by_url)) }
    };
    Ok(error.into_iter().fold(Page::new(title, content), Page::failing))
}
