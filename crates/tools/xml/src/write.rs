//! The tool `write`. It parses its own output, which finds the mistakes with namespaces.

use std::path::PathBuf;

use fleet_tool_server::Failure;
use fleet_tool_server::files::disk;
use fleet_tool_support::isolate::{DOCUMENT_TIME_MAX, isolate};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::syntax::{Place, escape, is_plain_name, scalar};
use super::{DEPTH_MAX, bounded, source};

const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";

#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct Write {
    /// One key for the root element. A key with @ is an attribute, #text is text, and a list repeats its element.
    value: Map<String, Value>,
    /// The file to create or replace. Default: the XML is returned as text.
    path: Option<PathBuf>,
    /// Whether to put elements on indented lines. Default: true.
    indent: Option<bool>,
}

/// A part of the content of an element.
enum Child<'a> {
    Text(&'a Value),
    Element(&'a str, &'a Value),
}

struct Writer<'a> {
    markup: String,
    /// The names of the open elements.
    open: Vec<&'a str>,
}

pub(super) fn write(Write { value, path, indent }: Write) -> Result<Value, Failure> {
    let markup = isolate("write XML", DOCUMENT_TIME_MAX, move || {
        document(&value, indent != Some(false))
            .map_err(|reason| Failure::invalid(format!("cannot write XML: {reason}")))
    })?;
    let Some(path) = path else { return bounded(json!({"content": markup}), "write it to a file with `path`") };
    disk::write(&path, markup.as_bytes())?;
    Ok(json!({"path": path, "size": markup.len()}))
}

fn document(value: &Map<String, Value>, indents: bool) -> Result<String, String> {
    let mut writer = Writer { markup: DECLARATION.to_owned(), open: Vec::new() };
    let [Child::Element(name, root)] = children(value)?[..] else {
        return Err("`value` must have exactly one key, the name of the root element".to_owned());
    };
    if let Some(key) = value.keys().find(|key| key.starts_with('@')) {
        return Err(format!("put `{key}` inside the root element `{name}`"));
    }
    // After a failure, `open` leads to its place.
    writer.element(name, root, indents).map_err(|reason| format!("at `{}`: {reason}", writer.open.join("/")))?;
    writer.markup.push('\n');
    source::parse(&writer.markup).map_err(|reason| {
        let is_prefix = reason.contains("unknown namespace prefix");
        if is_prefix { format!("{reason}; declare each prefix with `@xmlns:PREFIX`") } else { reason }
    })?;
    Ok(writer.markup)
}

impl<'a> Writer<'a> {
    fn element(&mut self, name: &'a str, value: &'a Value, mut indents: bool) -> Result<(), String> {
        self.open.push(name);
        if self.open.len() > DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels of elements"));
        }
        self.markup += &format!("<{}", checked(name)?);
        let content = match value {
            Value::Object(members) => {
                self.attributes(members)?;
                children(members)?
            }
            text => vec![Child::Text(text)],
        };
        // White space beside a text would become a part of it.
        indents &= value["@xml:space"] != "preserve" && !content.iter().any(|child| matches!(child, Child::Text(_)));
        if content.is_empty() {
            self.markup += "/>";
            self.open.pop();
            return Ok(());
        }
        self.markup.push('>');
        for child in content {
            self.start_line(indents);
            match child {
                Child::Text(text) => self.markup += &escape(&scalar(text)?, Place::Element)?,
                Child::Element(name, value) => self.element(name, value, indents)?,
            }
        }
        self.open.pop();
        self.start_line(indents);
        self.markup += &format!("</{name}>");
        Ok(())
    }

    fn attributes(&mut self, members: &Map<String, Value>) -> Result<(), String> {
        for (key, value) in members.iter().filter(|(_, value)| !value.is_null()) {
            let Some(name) = key.strip_prefix('@') else { continue };
            let text = scalar(value).and_then(|text| escape(&text, Place::Attribute));
            let text = text.map_err(|reason| format!("`{key}`: {reason}"))?;
            if name.starts_with("xmlns:") && text.is_empty() {
                return Err(format!("`{key}` needs the URI of a namespace"));
            }
            self.markup += &format!(" {}=\"{text}\"", checked(name)?);
        }
        Ok(())
    }

    fn start_line(&mut self, indents: bool) {
        if indents {
            self.markup += &format!("\n{}", "  ".repeat(self.open.len()));
        }
    }
}

/// The content that the keys other than attributes describe.
fn children(members: &Map<String, Value>) -> Result<Vec<Child<'_>>, String> {
    let mut content = Vec::new();
    for (key, value) in members.iter().filter(|(key, value)| !key.starts_with('@') && !value.is_null()) {
        let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
        let items = items.iter().filter(|item| !item.is_null());
        match key.as_str() {
            "#text" => content.push(Child::Text(value)),
            "#content" => {
                for item in items {
                    match item.as_object() {
                        Some(part) if part.keys().any(|key| key.starts_with('@')) => {
                            return Err("put attributes beside `#content`, not into it".to_owned());
                        }
                        Some(part) => content.extend(children(part)?),
                        None => content.push(Child::Text(item)),
                    }
                }
            }
            name => content.extend(items.map(|item| Child::Element(name, item))),
        }
    }
    if members.get("#text").is_some_and(|text| !text.is_null()) && content.len() > 1 {
        return Err("`#text` cannot stand beside elements; list both in `#content`".to_owned());
    }
    Ok(content)
}

fn checked(name: &str) -> Result<&str, String> {
    if name.splitn(2, ':').all(is_plain_name) {
        return Ok(name);
    }
    Err(format!("{name:?} is not a name in XML; start with a letter, and use only letters, digits, `_`, `-` and `.`"))
}
