//! The tools for the content of one file: `read`, `write`, `append` and `keep`.

use std::fs::OpenOptions;
use std::io::{Read, Write};
use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use fleet_tables::cell_text;
use fleet_tables::text::{self, Encoding};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use super::disk::{self, cannot, refuse};
use super::table::explain;
use super::{CONTENT_BYTES_MAX, exceeds, media_type};
use crate::{FILE_BYTES_MAX, Failure, File, Reply};

/// How much of a file `append` reads to detect its encoding.
const SAMPLE_BYTES: usize = 1 << 20;

#[derive(Clone, Copy, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
enum Format {
    #[default]
    Text,
    Json,
    Base64,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct ReadFile {
    /// The file.
    path: PathBuf,
    /// How to return the content. Default: text.
    #[serde(default)]
    format: Format,
    /// The encoding, such as windows-1252. Default: that of a byte order mark, or utf-8.
    encoding: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct WriteFile {
    /// The file. Missing folders are created.
    path: PathBuf,
    /// The text, the value to write as JSON, or the bytes in base64.
    content: Value,
    /// What `content` is. Default: text for a string, otherwise json.
    format: Option<Format>,
    /// The encoding, such as windows-1252. Default: utf-8.
    encoding: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Append {
    /// The file. It is created if it is missing.
    path: PathBuf,
    /// The text, including its line break. Other values are written as JSON.
    content: Value,
    /// The encoding. Default: that of the file, or utf-8.
    encoding: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Keep {
    /// The file to store.
    path: Option<PathBuf>,
    /// The text to store instead of a file. Other values are stored as JSON.
    content: Option<Value>,
    /// The name among the job's files. Default: the name of `path`.
    name: Option<String>,
}

pub(super) fn read(ReadFile { path, format, encoding }: ReadFile) -> Result<Value, Failure> {
    // UTF-16 and indented JSON are larger than their result.
    let bytes = disk::read(&path, 2 * CONTENT_BYTES_MAX)?;
    let decode = || {
        text::decode(&bytes, encoding.as_deref())
            .map_err(|error| refuse("read", &path, format!("{}; `format: base64` returns its bytes", explain(&error))))
    };
    let (content, used) = match format {
        Format::Base64 => (STANDARD.encode(&bytes).into(), None),
        Format::Text => decode().map(|(text, encoding)| (text.into(), Some(encoding)))?,
        Format::Json => {
            let (text, encoding) = decode()?;
            let value = serde_json::from_str::<Value>(&text);
            (value.map_err(|error| refuse("read", &path, format!("it is not JSON: {error}")))?, Some(encoding))
        }
    };
    let result = json!({"content": content, "size": bytes.len(), "encoding": used.map(Encoding::name)});
    let advice = "pass the path to the next task, or read a table in parts with `readCsv`";
    if result.to_string().len() > CONTENT_BYTES_MAX { Err(exceeds(CONTENT_BYTES_MAX, advice)) } else { Ok(result) }
}

pub(super) fn write(WriteFile { path, content, format, encoding }: WriteFile) -> Result<Value, Failure> {
    let label = encoding.as_deref();
    let encode = |text: &str| text::encode(text, label.map_or(Ok(Encoding::UTF_8), text::named)?, label, true);
    let encode = |text: &str| encode(text).map_err(|error| explain(&error));
    let bytes = match format.unwrap_or(if content.is_string() { Format::Text } else { Format::Json }) {
        Format::Text => encode(&cell_text(&content)),
        Format::Json => encode(&format!("{content:#}\n")),
        Format::Base64 => STANDARD
            .decode(cell_text(&content).split_whitespace().collect::<String>())
            .map_err(|error| format!("`content` is not base64: {error}")),
    };
    let bytes = bytes.map_err(|reason| refuse("write", &path, reason))?;
    disk::write(&path, &bytes)?;
    Ok(json!({"path": path, "size": bytes.len()}))
}

pub(super) fn append(Append { path, content, encoding }: Append) -> Result<Value, Failure> {
    let failed = cannot("write", &path);
    let mut sample = Vec::new();
    if disk::writable(&path)?.is_some() {
        disk::open(&path)?.take(SAMPLE_BYTES as u64).read_to_end(&mut sample).map_err(failed)?;
    }
    let mut label = encoding.as_deref();
    if let Some((_, rest)) = Encoding::of_mark(&sample) {
        sample.truncate(sample.len() - rest.len());
        // The mark outranks it, as in reading.
        label = None;
    } else if sample.len() == SAMPLE_BYTES {
        // The sample may end within a character.
        sample.truncate(sample.iter().rposition(u8::is_ascii).map_or(SAMPLE_BYTES, |last| last + 1));
    }
    let content = cell_text(&content);
    // ASCII is the same in all code pages.
    let encoding = match label {
        Some(label) => text::named(label),
        None if content.is_ascii() => text::encoding_for_ascii(&sample),
        None => text::decode(&sample, None).map(|(_, encoding)| encoding),
    };
    let bytes = encoding.and_then(|encoding| text::encode(&content, encoding, label, sample.is_empty()));
    let bytes = bytes.map_err(|error| refuse("write", &path, explain(&error)))?;
    disk::make_parent(&path)?;
    let mut file =
        disk::when_free(&[&path], || OpenOptions::new().create(true).append(true).open(&path)).map_err(failed)?;
    file.write_all(&bytes).and_then(|()| file.sync_all()).map_err(failed)?;
    Ok(json!({"path": path, "size": file.metadata().map_err(failed)?.len()}))
}

pub(super) fn keep(Keep { path, content, name }: Keep) -> Result<Reply, Failure> {
    let (name, bytes) = match (path, content, name) {
        (Some(path), None, name) => (name.unwrap_or_else(|| disk::name(&path)), disk::read(&path, FILE_BYTES_MAX)?),
        (None, Some(Value::String(text)), Some(name)) => (name, text.into_bytes()),
        (None, Some(value), Some(name)) => (name, format!("{value:#}\n").into_bytes()),
        _ => return Err(Failure::invalid("give either `path`, or `content` and `name`")),
    };
    if name.trim_matches('.').is_empty() || name.contains(['/', '\\']) {
        return Err(Failure::invalid(format!("`{name}` is not a file name; give a `name` without a folder")));
    }
    let media_type = media_type(Path::new(&name)).to_owned();
    let value = json!({"name": name, "size": bytes.len(), "mediaType": media_type});
    Ok(Reply { value, files: vec![File { name, media_type, bytes }] })
}
