//! Writes the XML of a template with its values, and keeps the result valid where sections copy or remove elements.

use std::collections::HashSet;

use fleet_tables::notation::{MARKS, as_json, without_currency};
use serde_json::Value;

use super::document::PART_BYTES_MAX;
use super::marks::{Kind, Mark};
use super::scope::{Item, Scope};
use super::template::Node;
use crate::ooxml::package::DECLARATION;
use crate::ooxml::xml::{check_characters, escaped};

/// Nested sections multiply, also if they write nothing.
const REPETITIONS_MAX: usize = 5_000_000;
/// Copies of drawings are numbered downwards from here. Word's own numbers are small or random.
const DRAWING_NUMBER_MAX: usize = i32::MAX as usize;
/// Words that may deny something. Each may also be a value, such as the country `NO`.
const DENIALS: [&str; 13] =
    ["no", "n", "f", "off", "none", "null", "n/a", "nein", "non", "nee", "falsch", "faux", "falso"];

#[derive(Default)]
pub(super) struct Renderer {
    xml: String,
    /// The addresses of the nodes with identifiers that the current part has already.
    written: HashSet<*const Node>,
    copied_drawings: usize,
    repetitions: usize,
}

impl Renderer {
    pub(super) fn part(&mut self, nodes: &[Node], values: &Value) -> Result<String, String> {
        (self.xml, self.written) = (DECLARATION.to_owned(), HashSet::new());
        self.nodes(nodes, &Scope { value: values, outer: None, item: None })?;
        Ok(std::mem::take(&mut self.xml))
    }

    /// Returns the name of the last paragraph, table or row that it has written.
    fn nodes<'n>(&mut self, nodes: &'n [Node], scope: &Scope) -> Result<Option<&'n str>, String> {
        let mut last = None;
        for node in nodes {
            last = self.node(node, scope)?.or(last);
            if self.xml.len() > PART_BYTES_MAX {
                return Err(format!("the result has more than {PART_BYTES_MAX} bytes of XML; fill several documents"));
            }
        }
        Ok(last)
    }

    fn node<'n>(&mut self, node: &'n Node, scope: &Scope) -> Result<Option<&'n str>, String> {
        match node {
            Node::Xml(xml) => self.xml += xml,
            Node::Unique { first, copy } => self.xml += if self.written.insert(node) { first } else { copy },
            Node::Drawing(tag, content) if self.written.insert(node) => self.xml += &tag.around(content),
            Node::Drawing(tag, content) => {
                self.copied_drawings += 1;
                self.xml += &tag.clone().with("id", DRAWING_NUMBER_MAX - self.copied_drawings).around(content);
            }
            Node::Value { mark, prefix } => {
                let text = text(scope.find(mark)?).map_err(|reason| format!("{mark}{}: {reason}", scope.place()))?;
                self.text(&text, prefix);
            }
            Node::Section { mark, children } => return self.section(mark, children, scope),
            Node::Element { name, prefix, children, start, end } => {
                let before = self.xml.len();
                self.node(start, scope)?;
                match (name.as_str(), self.nodes(children, scope)?) {
                    // Word reports a table without rows as damage, and also a cell that does not end with a paragraph.
                    ("tbl", None) => {
                        self.xml.truncate(before);
                        return Ok(None);
                    }
                    ("tc" | "hdr" | "ftr" | "txbxContent" | "footnote" | "endnote", None | Some("tbl")) => {
                        self.xml += &format!("<{prefix}p/>{end}");
                    }
                    ("sdt" | "sdtContent" | "customXml", last) => {
                        self.xml += end;
                        return Ok(last);
                    }
                    _ => self.xml += end,
                }
                return Ok(Some(name.as_str()).filter(|name| matches!(*name, "p" | "tbl" | "tr")));
            }
        }
        Ok(None)
    }

    fn section<'n>(&mut self, mark: &Mark, children: &'n [Node], scope: &Scope) -> Result<Option<&'n str>, String> {
        let value = scope.find(mark)?;
        let items = match value {
            Value::Array(items) => items.as_slice(),
            one if is_true(one).map_err(|reason| format!("{mark}{}: {reason}", scope.place()))? => {
                std::slice::from_ref(one)
            }
            _ => &[],
        };
        if mark.kind == Kind::InvertedStart {
            return if items.is_empty() { self.nodes(children, scope) } else { Ok(None) };
        }
        self.repetitions += items.len();
        if self.repetitions > REPETITIONS_MAX {
            return Err(format!("the sections repeat more than {REPETITIONS_MAX} times; fill several documents"));
        }
        let members = items.iter().filter_map(Value::as_object).flat_map(|item| item.keys().map(String::as_str));
        let (members, mut last) = (members.collect(), None);
        for (number, item) in (1..).zip(items) {
            let place = value.is_array().then_some(Item { list: &mark.name, number, members: &members });
            last = self.nodes(children, &Scope { value: item, outer: Some(scope), item: place })?.or(last);
        }
        Ok(last)
    }

    fn text(&mut self, text: &str, prefix: &str) {
        let (start, end) = (format!(r#"<{prefix}t xml:space="preserve">"#), format!("</{prefix}t>"));
        let between = |name: &str| format!("{end}<{prefix}{name}/>{start}");
        let content = escaped(text).replace('\n', &between("br")).replace('\t', &between("tab"));
        self.xml.extend([start, content, end]);
    }
}

/// Whether a section appears for a value that is no list. CSV files and web pages give `false` and 0 as texts.
fn is_true(value: &Value) -> Result<bool, String> {
    let text = match value {
        Value::Null | Value::Bool(false) => return Ok(false),
        Value::Number(number) => return Ok(number.as_f64() != Some(0.0)),
        Value::String(text) => text.trim(),
        _ => return Ok(true),
    };
    if DENIALS.iter().any(|word| text.eq_ignore_ascii_case(word)) {
        return Err(format!(
            "`{text}` may mean false or be a value; give `true` or `false`, for example with `. != \"{text}\"`"
        ));
    }

    let (amount, _) = without_currency(text.trim_end_matches('%'));
    let is_zero = MARKS.into_iter().filter_map(|mark| as_json(&amount, mark)).any(|number| number.parse() == Ok(0.0));
    Ok(!text.is_empty() && !text.eq_ignore_ascii_case("false") && !is_zero)
}

/// A value as text whose lines end with `\n`.
fn text(value: &Value) -> Result<String, String> {
    let text = match value {
        Value::Null => return Err(r#"the value is null; give `""` if it may be empty"#.to_owned()),
        Value::String(text) => text.replace("\r\n", "\n").replace('\r', "\n"),
        Value::Bool(_) | Value::Number(_) => value.to_string(),
        Value::Array(_) => return Err("the value is a list; use a section, or join the items".to_owned()),
        Value::Object(_) => return Err("the value is an object; name one of its members".to_owned()),
    };
    check_characters(&text).map(|()| text)
}
