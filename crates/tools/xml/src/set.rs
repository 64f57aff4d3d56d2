//! The tool `set`. It replaces pieces of the original text, so everything else stays as it was written.

use std::ops::Range;
use std::path::PathBuf;

use fleet_tool_server::Failure;
use fleet_tool_server::files::disk;
use fleet_tool_support::joined::Joined;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::source::{DOCUMENT_BYTES_MAX, Input, Source};
use super::syntax::{Place, element_name, escape, reference, scalar, start_tag_length};
use super::xpath::{Item, XPath};
use super::{bounded, encoding};

#[derive(Deserialize, JsonSchema)]
pub(super) struct Set {
    /// For each XPath, the new text of its element or attribute.
    values: Map<String, Value>,
    /// The values of variables such as $id: texts, numbers or booleans.
    #[serde(default)]
    variables: Map<String, Value>,
    /// Whether an XPath may have several matches, which all change.
    #[serde(default)]
    all: bool,
    /// The file to create or replace, which may be the one in `path`. Default: the XML is returned as text.
    to: Option<PathBuf>,
}

/// A piece of the document and its new markup.
type Edit = (Range<usize>, String);

pub(super) fn set(Joined(source, mut set): Joined<Source, Set>) -> Result<Value, Failure> {
    let to = set.to.take();
    let (text, count, label) = source.open("change", move |input| {
        let edits = set.edits(input)?;
        Ok((apply(input.document.input_text(), &edits)?, edits.len(), input.encoding.clone()))
    })?;
    let Some(to) = to else { return bounded(json!({"content": text, "count": count}), "write it to a file with `to`") };
    let bytes = encoding::encode(&text, &label).map_err(|reason| disk::refuse("write", &to, reason))?;
    disk::write(&to, &bytes)?;
    Ok(json!({"path": to, "size": bytes.len(), "count": count}))
}

impl Set {
    /// In the order of the document. Every XPath sees the original values.
    fn edits(&self, input: &Input<'_>) -> Result<Vec<Edit>, String> {
        let (mut edits, mut bytes) = (Vec::new(), 0);
        for (xpath, value) in &self.values {
            let items = XPath::new(xpath, input, &self.variables)?.select(input.document.root().into())?;
            match items.len() {
                0 => return Err(format!("`{xpath}` has no match; `set` does not create elements or attributes")),
                count @ 2.. if !self.all => return Err(format!("`{xpath}` has {count} matches; set `all: true`")),
                _ => {}
            }
            for item in items {
                let edit = edit(item, value, input).map_err(|reason| format!("`{xpath}`: {reason}"))?;
                bytes += edit.1.len();
                if bytes > DOCUMENT_BYTES_MAX {
                    return Err(format!("the new values have more than {DOCUMENT_BYTES_MAX} bytes"));
                }
                edits.push(edit);
            }
        }
        edits.sort_by_key(|(range, _)| range.start);
        Ok(edits)
    }
}

fn edit(item: Item<'_>, value: &Value, input: &Input<'_>) -> Result<Edit, String> {
    // The next reader may go by the declaration, also if the file has another encoding.
    let declared = encoding::declared(input.document.input_text().as_bytes());
    let markup = |place| -> Result<String, String> {
        let markup = escape(&scalar(value)?, place)?;
        if encoding::is_unicode(&input.encoding) && declared.is_none_or(encoding::is_unicode) {
            return Ok(markup);
        }
        Ok(markup.chars().map(|one| if one.is_ascii() { one.to_string() } else { reference(one) }).collect())
    };
    let edit = match (item.attribute(), item.element()) {
        (Some(attribute), _) => (attribute.range_value(), markup(Place::Attribute)?),
        (_, Some(element)) if element.first_element_child().is_none() => {
            let Range { start, end } = element.range();
            let written = &input.document.input_text()[start..end];
            match (start + start_tag_length(written), written.rfind("</")) {
                (content, Some(close)) if content < end => (content..start + close, markup(Place::Element)?),
                _ => (end - "/>".len()..end, format!(">{}</{}>", markup(Place::Element)?, element_name(element))),
            }
        }
        _ => return Err("select an attribute, or an element without child elements".to_owned()),
    };
    if edit.0.start < input.document.root_element().range().start {
        return Err("its match is a part of an entity, which other places may use too".to_owned());
    }
    Ok(edit)
}

fn apply(text: &str, edits: &[Edit]) -> Result<String, String> {
    if edits.windows(2).any(|pair| pair[0].0 == pair[1].0) {
        return Err("two XPaths in `values` have the same match".to_owned());
    }
    let (mut changed, mut done) = (String::new(), 0);
    for (range, markup) in edits {
        changed.extend([&text[done..range.start], markup]);
        done = range.end;
    }
    Ok(changed + &text[done..])
}
