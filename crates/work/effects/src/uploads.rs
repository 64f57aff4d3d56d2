//! Gives a call the uploaded files that it names in place of paths.
//!
//! The robot fetches each into a temporary folder, which exists only during the call. So the job may move between robots, and the
//! journal has only the reference. The node records each folder, so that its next start deletes those that a kill has left.

use std::fs;
use std::io;
use std::path::PathBuf;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_core::Digest;
use fleet_core::upload::Upload;
use fleet_workflow::dsl::call::playbook::FUNCTIONS_SERVER;
use fleet_workflow::dsl::tools::STANDARD_SERVERS;
use fleet_workflow::machine::effect::{Effect, Redacted};
use fleet_workflow::machine::event::ErrorObject;
use fleet_workflow::machine::message::MessageStep;
use serde_json::Value;
use tempfile::TempDir;

use crate::files::LocalFiles;

/// The arguments in which tools and connectors take files to read. Elsewhere, a reference is ordinary text.
const PATH_ARGUMENTS: [&str; 6] = ["path", "paths", "from", "attachments", "image", "images"];

/// Begins the name of a temporary folder. Its record has the same name, and contains the path of the folder's parent.
const FOLDER_PREFIX: &str = "fleet-upload-";

/// The uploads that `effect` reads.
pub(crate) fn named_by(effect: &Effect) -> Vec<Upload> {
    match effect.without_secrets() {
        Effect::Http(request) => request.files.send.as_deref().and_then(Upload::parse).into_iter().collect(),
        Effect::Tool(request) if request.server != FUNCTIONS_SERVER => {
            paths_in(request.arguments.public()).filter_map(Upload::parse).collect()
        }
        _ => Vec::new(),
    }
}

/// The error for a call that gives a language model the reference of an upload. The model would invent the content.
pub(crate) fn unread_by_model(effect: &Effect) -> Option<ErrorObject> {
    let arguments = match effect.without_secrets() {
        Effect::Tool(request) if request.server == "llm" => request.arguments.public(),
        _ => return None,
    };
    let messages = arguments.get("messages").and_then(Value::as_array).into_iter().flatten();
    let questions = messages.filter(|message| message["role"] == "user").map(|message| &message["content"]);
    let upload = questions.chain(arguments.get("prompt")).find_map(|text| mentioned_in(text.as_str()?))?;

    let detail = format!(
        "the model would receive only the name of `{}`; read the file first, such as with `pdf.text`, and pass its text instead",
        upload.name
    );
    Some(ErrorObject::standard("validation", 400, "upload not read", detail))
}

/// The error for a call that writes the reference of an upload to a table, a database or a message, which outlives the upload.
pub(crate) fn unsaved_by(effect: &Effect) -> Option<ErrorObject> {
    let Effect::Tool(request) = effect.without_secrets() else { return None };
    let text = "the call would pass only a reference to an uploaded file, which expires; \
                to keep the file, attach it to a message, or copy it with `files.copy` and write that path";
    writes_reference(&request.server, request.arguments.public())
        .then(|| ErrorObject::standard("validation", 400, "upload not saved", text))
}

/// Whether a request, a broker message or a call of another program has the reference of an upload, which its receiver cannot read.
pub(crate) fn sends_reference(effect: &Effect) -> bool {
    match effect.without_secrets() {
        Effect::Http(request) => request.body.public().as_ref().is_some_and(has_reference),
        Effect::Grpc(request) => has_reference(request.arguments.public()),
        Effect::Mcp(request) => request.parameters.public().as_ref().is_some_and(has_reference),
        Effect::A2a(request) => request.parameters.public().as_ref().is_some_and(has_reference),
        Effect::Tool(request) => {
            let server = request.server.as_str();
            let is_built_in = server == FUNCTIONS_SERVER || STANDARD_SERVERS.contains(&server);
            let arguments = request.arguments.public();
            (request.transport.is_some() || !is_built_in) && has_unattached(arguments, arguments)
        }
        Effect::Message(request) => match &request.step {
            MessageStep::Send { payload, .. } => payload.public().as_ref().is_some_and(has_reference),
            MessageStep::Receive { .. } | MessageStep::Acknowledge { .. } => false,
        },
        _ => false,
    }
}

fn writes_reference(server: &str, arguments: &Value) -> bool {
    let has_any = |names: &[&str]| names.iter().any(|name| has_reference(&arguments[*name]));
    let is_in_message = || {
        ["subject", "title", "text", "html"]
            .iter()
            .filter_map(|name| arguments[*name].as_str())
            .any(|text| mentions_unattached(text, arguments))
    };
    let is_lookup = || {
        arguments["sql"]
            .as_str()
            .and_then(|sql| sql.split_whitespace().next())
            .is_some_and(|verb| verb.eq_ignore_ascii_case("select") || verb.eq_ignore_ascii_case("delete"))
    };

    match server {
        "sheet" | "files" => has_any(&["rows", "cells"]),
        "google" | "microsoft" => has_any(&["rows", "cells"]) || is_in_message(),
        "email" | "slack" | "teams" | "telegram" => is_in_message(),
        "sql" => has_any(&["sql", "parameters", "parameterSets"]) && !is_lookup(),
        _ => false,
    }
}

/// Whether any text in `value` has the reference of an upload that the call with these `arguments` does not carry.
fn has_unattached(value: &Value, arguments: &Value) -> bool {
    match value {
        Value::String(text) => mentions_unattached(text, arguments),
        Value::Array(items) => items.iter().any(|item| has_unattached(item, arguments)),
        Value::Object(members) => members.values().any(|member| has_unattached(member, arguments)),
        _ => false,
    }
}

/// Whether `text` has the reference of an upload that the message with these `arguments` does not carry.
fn mentions_unattached(text: &str, arguments: &Value) -> bool {
    let attached = paths_in(arguments).filter(|path| Upload::parse(path).is_some());
    text.contains("upload:")
        && mentioned_in(&attached.fold(text.to_owned(), |rest, path| rest.replace(path, ""))).is_some()
}

fn paths_in(arguments: &Value) -> impl Iterator<Item = &str> {
    let values = PATH_ARGUMENTS.into_iter().filter_map(move |name| arguments.get(name));
    values
        .flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice))
        .filter_map(Value::as_str)
}

fn has_reference(value: &Value) -> bool {
    match value {
        Value::String(text) => mentioned_in(text).is_some(),
        Value::Array(items) => items.iter().any(has_reference),
        Value::Object(members) => members.values().any(has_reference),
        _ => false,
    }
}

/// The first reference in `text`. Its name may include the words that follow it.
fn mentioned_in(text: &str) -> Option<Upload> {
    const REFERENCE_BYTES_MAX: usize = 256;

    // This is much faster than the search below, and every text of every request comes here.
    if !text.contains("upload:") {
        return None;
    }

    text.match_indices("upload:").find_map(|(start, _)| {
        let rest = &text[start..];
        (0..=REFERENCE_BYTES_MAX).rev().find_map(|end| Upload::parse(rest.get(..end)?))
    })
}

/// An upload on this robot's disk. Dropping it deletes the file.
pub(crate) struct LocalCopy {
    upload: Upload,
    folder: Option<TempDir>,
    record: Option<PathBuf>,
    path: PathBuf,
    files: LocalFiles,
}

impl LocalCopy {
    /// Writes the `content` of `upload`, which is in Base64, for the user of jobs.
    pub(crate) async fn write(upload: Upload, content: Value, files: LocalFiles) -> Result<Self, ErrorObject> {
        let name = upload.name.clone();
        let written = tokio::task::spawn_blocking(move || {
            let bytes = STANDARD.decode(content.as_str().unwrap_or_default()).map_err(io::Error::other)?;
            files.create_uploads()?;
            let parent = std::path::absolute(&files.uploads)?;
            let folder = files.with_user(|| tempfile::Builder::new().prefix(FOLDER_PREFIX).tempdir_in(&parent))?;
            let record =
                files.guard_dir.as_ref().zip(folder.path().file_name()).map(|(records, name)| records.join(name));
            let private = folder.path().join("private");
            let copy = Self { path: private.join(&upload.name), upload, folder: Some(folder), record, files };

            if let Some(record) = &copy.record {
                fs::write(record, serde_json::to_vec(&parent).map_err(io::Error::other)?)?;
            }
            copy.files
                .with_user(|| fleet_os::private::create_dir(&private).and_then(|()| fs::write(&copy.path, &bytes)))?;
            Ok(copy)
        });
        written.await.map_err(io::Error::other).flatten().map_err(|error| {
            let detail = format!("cannot write `{name}` to the robot's temporary folder: {error}");
            ErrorObject::standard("runtime", 500, "upload not readable", detail)
        })
    }

    /// Replaces the references to the upload in `effect` with the path.
    pub(crate) fn insert_into(&self, effect: &mut Effect) {
        match effect {
            Effect::Secret(sealed) => self.insert_into(&mut sealed.effect),
            Effect::Http(request) => request.files.send = Some(self.path.display().to_string()),
            Effect::Tool(request) => {
                let mut arguments = request.arguments.public().clone();
                for name in PATH_ARGUMENTS {
                    arguments.get_mut(name).into_iter().for_each(|value| self.replace(value));
                }
                request.arguments = Redacted::from(arguments);
            }
            _ => {}
        }
    }

    fn replace(&self, value: &mut Value) {
        match value {
            Value::Array(items) => items.iter_mut().for_each(|item| self.replace(item)),
            Value::String(text) if Upload::parse(text).as_ref() == Some(&self.upload) => {
                *text = self.path.display().to_string();
            }
            _ => {}
        }
    }

    /// Deletes the copy. Fails if the call has changed it, because that change is lost.
    pub(crate) async fn finish(self) -> Result<(), ErrorObject> {
        let detail = format!("the upload `{}` cannot be changed; copy it with `files.copy` first", self.upload.name);
        let is_same = tokio::task::spawn_blocking(move || {
            let content = self.files.read(&self.path, fleet_core::limits::JOB_FILE_BYTES_MAX + 1);
            content.is_ok_and(|content| Digest::of(&content) == self.upload.digest)
        });
        match is_same.await {
            Ok(true) => Ok(()),
            _ => Err(ErrorObject::standard("validation", 400, "upload changed", detail)),
        }
    }
}

impl Drop for LocalCopy {
    fn drop(&mut self) {
        let Some(folder) = self.folder.take() else { return };
        // Only the user of jobs may enter the folder.
        let closed = self.files.with_user(|| folder.close());
        if let Err(error) = closed.and_then(|()| self.record.as_ref().map_or(Ok(()), fs::remove_file)) {
            tracing::warn!(%error, "the copy of an upload was not deleted");
        }
    }
}

/// Deletes the copies of an earlier run of the node. Call it before the first effect.
pub(crate) async fn remove_left(files: LocalFiles) {
    let removed = tokio::task::spawn_blocking(move || -> io::Result<()> {
        let Some(records) = &files.guard_dir else { return Ok(()) };
        for entry in fs::read_dir(records)? {
            let entry = entry?;
            if entry.file_name().to_string_lossy().starts_with(FOLDER_PREFIX)
                && let Err(error) = remove_recorded(&entry, &files)
            {
                tracing::warn!(%error, "the copy of an upload was not deleted");
            }
        }
        Ok(())
    });
    if let Err(error) = removed.await.map_err(io::Error::other).flatten() {
        tracing::warn!(%error, "cannot look for old copies of uploads");
    }
}

fn remove_recorded(record: &fs::DirEntry, files: &LocalFiles) -> io::Result<()> {
    // No content is written before its record is complete.
    if let Ok(parent) = serde_json::from_slice::<PathBuf>(&fs::read(record.path())?) {
        let folder = parent.join(record.file_name());
        files.with_user(|| if folder.try_exists()? { fs::remove_dir_all(&folder) } else { Ok(()) })?;
    }
    fs::remove_file(record.path())
}

#[cfg(test)]
mod tests {
    use fleet_core::JobId;
    use fleet_workflow::machine::effect::tool::ToolRequest;
    use serde_json::json;

    use super::*;
    use crate::effects::Options;

    async fn copy_at(node: &TempDir) -> LocalCopy {
        let files = LocalFiles::new(&Options { guard_dir: Some(node.path().to_owned()), ..Options::default() });
        let upload = Upload { job: JobId::generate(), digest: Digest::of(b"a"), size: 1, name: "a.txt".to_owned() };
        LocalCopy::write(upload, STANDARD.encode("a").into(), files).await.unwrap()
    }

    #[test]
    fn reference_is_found_only_where_it_outlives_the_upload() {
        let upload = Upload { job: JobId::generate(), digest: Digest::of(b"a"), size: 1, name: "a.txt".to_owned() };
        let reference = upload.to_string();

        assert!(writes_reference("google", &json!({"rows": [{"scans": [reference]}]})));
        assert!(writes_reference("sheet", &json!({"cells": {"A1": format!("See {reference}")}})));
        assert!(!writes_reference("sheet", &json!({"path": reference, "rows": [["upload: done"]]})));
        assert!(!writes_reference(FUNCTIONS_SERVER, &json!({"rows": [[reference]]})));

        assert!(writes_reference("sql", &json!({"sql": "INSERT INTO a VALUES (?)", "parameterSets": [[reference]]})));
        assert!(!writes_reference("sql", &json!({"sql": "SELECT ?", "parameters": [reference]})));
        assert!(writes_reference("slack", &json!({"text": reference})));
        assert!(writes_reference("email", &json!({"text": reference, "attachments": "a.txt"})));
        assert!(!writes_reference("email", &json!({"text": reference, "attachments": [reference]})));
    }

    #[test]
    fn own_connector_gets_content_only_through_a_path() {
        let upload = Upload { job: JobId::generate(), digest: Digest::of(b"a"), size: 1, name: "a.txt".to_owned() };
        let reference = upload.to_string();
        for (server, arguments, expected) in [
            ("crm", json!({"fields": {"scan": reference}}), true),
            ("crm", json!({"path": reference, "note": reference}), false),
            (FUNCTIONS_SERVER, json!({"value": reference}), false),
        ] {
            let request = ToolRequest {
                server: server.to_owned(),
                transport: None,
                tool: "add".to_owned(),
                arguments: arguments.into(),
                session: None,
                idle_ms: 0,
                total_ms: 0,
                is_stateless: true,
                files: Default::default(),
            };
            assert_eq!(sends_reference(&Effect::Tool(Box::new(request))), expected, "{server}");
        }
    }

    #[tokio::test]
    async fn next_start_deletes_only_the_copies_of_its_node() {
        let nodes = [tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap()];
        let killed = std::mem::ManuallyDrop::new(copy_at(&nodes[0]).await);
        let running = copy_at(&nodes[1]).await;
        assert!(killed.path.exists());

        remove_left(killed.files.clone()).await;
        assert!(!killed.path.exists());
        running.finish().await.unwrap();
        assert!(nodes.iter().all(|node| fs::read_dir(node.path()).unwrap().next().is_none()));
    }
}
