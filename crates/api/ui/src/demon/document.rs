//! Loads the document that a request names, and shows the page on which a visitor chooses one.

use fleet_contracts::bundle;
use fleet_core::{Error, ErrorKind};
use fleet_operations::input::Text;
use fleet_operations::{Declaration, schemas, workflows};
use maud::html;
use serde_json::Value;

use super::{DocumentKind, Documents};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::{self, notice, text};
use crate::visit::Visit;

/// A caller needs the right to run this operation. Robots may get a workflow, but must not make the node download files.
pub(super) const READ_RIGHT: &Declaration = &workflows::LIST.declaration;

/// The ritual that every node has, and its name.
const EXAMPLE: (&str, &str) = ("echo.yaml", include_str!("../../../../../docs/examples/demon/echo.yaml"));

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
    load(visit, documents, kind, parameters(kind).map(|name| visit.query(name))).await
}

/// The document with a local name, or else with a URL.
pub(super) async fn load(
    visit: &Visit,
    documents: &dyn Documents,
    kind: DocumentKind,
    names: [&str; 2],
) -> Result<Document, Error> {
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
            let file = match documents.read(kind, &path).await {
                Err(missing) if missing.kind == ErrorKind::NotFound => {
                    known(visit, kind, name).await?.ok_or(missing)?
                }
                file => file?,
            };
            let content = read(file).await?;
            let id = ids.iter().find_map(|key| content.field(key).as_str()).unwrap_or(name).to_owned();
            Ok(Document { content, id, source: "local".to_owned() })
        }
    }
}

/// The document `name` among those of the program, or the contract `NAME` or `NAME@VERSION`. Files of the node come first.
async fn known(visit: &Visit, kind: DocumentKind, name: &str) -> Result<Option<Vec<u8>>, Error> {
    if kind == DocumentKind::Workflow {
        return Ok((name == EXAMPLE.0).then(|| EXAMPLE.1.into()));
    }
    if let Some(schema) = bundle::schemas().get(&format!("{name}.json")) {
        return Ok(Some(schema.to_string().into_bytes()));
    }
    let (name, version) = name.split_once('@').unwrap_or((name, "latest"));
    let Some((name, version)) = Text::optional(name).zip(Text::optional(version)).filter(|_| visit.may(&schemas::GET))
    else {
        return Ok(None);
    };
    match visit.call(schemas::GET, schemas::Which { name, version }).await {
        Err(error) if matches!(error.kind, ErrorKind::NotFound | ErrorKind::Unsupported) => Ok(None),
        found => Ok(found?.json_schema.map(String::into_bytes)),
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
pub(super) async fn local_names(documents: &dyn Documents, kind: DocumentKind) -> Result<Vec<String>, Error> {
    let files = documents.list(kind).await?;
    Ok(match kind {
        DocumentKind::Workflow => files,
        DocumentKind::Schema => files.iter().filter_map(|file| file.strip_suffix(".json")).map(str::to_owned).collect(),
    })
}

/// The page without a document. It shows `error` if the visitor has named one.
pub(super) async fn choice(
    visit: &Visit,
    documents: &dyn Documents,
    kind: DocumentKind,
    error: &Error,
) -> Result<Page, Error> {
    visit.check(READ_RIGHT)?;
    let [local, remote] = parameters(kind);
    let listed = local_names(documents, kind).await;
    let names = listed.as_deref().unwrap_or_default();
    let error = Some(error).filter(|_| !visit.query(local).is_empty() || !visit.query(remote).is_empty());
    let (title, label, setting, example) = match kind {
        DocumentKind::Workflow => ("Workflow viewer", "URL of a workflow", "viewer.workflows-dir", EXAMPLE.0),
        DocumentKind::Schema => {
            ("Form renderer", "URL of a JSON Schema", "viewer.schemas-dir", "approval.requested.v1")
        }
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
        @for name in names.iter().map(String::as_str).chain(names.is_empty().then_some(example)) {
            p { a href=(start.clone().with(local, name)) { (text::name(name)) } }
        }
        @if let Err(unreadable) = &listed { (notice::error(unreadable, html! {})) }
        @else if names.is_empty() { p.quiet { "For your own files, set " code { (setting) } " in fleetd.yaml to their directory." } }
    };
    let content = html! {
        (parts::heading(title, html! {}, html! {}))
        @if let Some(error) = error { (notice::error(error, html! {})) }
        div.columns { (parts::sheet("Files on this node", files)) (parts::sheet("From a URL", by_url)) }
    };
    Ok(error.into_iter().fold(Page::new(title, content), Page::failing))
}
