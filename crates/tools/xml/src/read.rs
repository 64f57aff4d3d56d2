//! The tool `read`. Its arguments decide which elements are lists and which are texts, never the data.

use std::collections::{BTreeSet, HashMap};

use fleet_tool_server::Failure;
use fleet_tool_support::joined::Joined;
use roxmltree::Node;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::prefixes::{Prefixes, declarations, declaring_name};
use super::source::Source;
use super::syntax::{attribute_name, element_name, is_space};
use super::xpath::Item;
use super::{DEPTH_MAX, bounded};

#[derive(Deserialize, JsonSchema)]
#[schemars(extend("required" = []))]
pub(super) struct Shape {
    /// The elements that may repeat. Only these become lists. Default: every element is in a list.
    lists: Option<Vec<String>>,
    /// Whether to return attributes. Without them, an element that has only text becomes that text. Default: true.
    attributes: Option<bool>,
}

struct Reader<'a> {
    shape: &'a Shape,
    prefixes: &'a Prefixes<'a>,
    /// The keys of the elements that have not become lists.
    singles: BTreeSet<String>,
    /// The keys of the others.
    listed: BTreeSet<String>,
}

pub(super) fn read(Joined(source, shape): Joined<Source, Shape>) -> Result<Value, Failure> {
    let result = source.open("read", move |input| {
        let (prefixes, root) = (&input.prefixes, input.document.root_element());
        let mut reader = Reader { shape: &shape, prefixes, singles: BTreeSet::new(), listed: BTreeSet::new() };
        let key = reader.key(element_name(root), root.tag_name().namespace())?;
        let value = reader.element(root, 1)?;
        reader.check_lists()?;
        Ok(json!({"value": {&key: value}, "root": key}))
    });
    bounded(result?, "find the values with `query`")
}

impl<'a> Reader<'a> {
    /// Refuses a name in `lists` that has missed its element only because its prefix is absent or unknown.
    fn check_lists(&self) -> Result<(), String> {
        for name in self.shape.lists.iter().flatten().filter(|name| !self.listed.contains(*name)) {
            let local = match name.split_once(':') {
                Some((prefix, _)) if self.prefixes.uri(prefix).is_ok() => continue,
                Some((_, local)) => local,
                None => name.as_str(),
            };
            if let Some(key) = self.singles.iter().find(|key| key.rsplit(':').next() == Some(local)) {
                return Err(format!("`lists` has `{name}`, but the key of the element is `{key}`; write that"));
            }
        }
        Ok(())
    }

    fn element(&mut self, element: Node<'a, 'a>, depth: usize) -> Result<Value, String> {
        if depth > DEPTH_MAX {
            return Err(format!("it has more than {DEPTH_MAX} levels of elements; find the values with `query`"));
        }
        let is_leaf = element.first_element_child().is_none();
        let mut members = match self.shape.attributes {
            Some(false) if is_leaf => return Ok(Item::from(element).text().into()),
            Some(false) => Map::new(),
            _ => self.attributes(element)?,
        };
        let mut texts = element.children().filter(Node::is_text).filter_map(|text| text.text());
        if is_leaf || texts.any(|text| !text.chars().all(is_space)) {
            members.insert("#text".to_owned(), Item::from(element).text().into());
        }
        let mut namespaces = HashMap::new();
        for child in element.children().filter(Node::is_element) {
            let namespace = child.tag_name().namespace().filter(|uri| !uri.is_empty());
            let (key, value) = (self.key(element_name(child), namespace)?, self.element(child, depth + 1)?);
            if *namespaces.entry(key.clone()).or_insert(namespace) != namespace {
                return Err(format!("`{key}` has two namespaces {}; give them prefixes in `namespaces`", place(child)));
            }
            let is_list = self.shape.lists.as_ref().is_none_or(|lists| lists.contains(&key));
            let keys = if is_list { &mut self.listed } else { &mut self.singles };
            keys.insert(key.clone());
            match members.get_mut(&key) {
                Some(Value::Array(items)) => items.push(value),
                Some(_) => return Err(format!("`{key}` is repeated {}; add it to `lists`", place(child))),
                None => drop(members.insert(key, if is_list { Value::Array(vec![value]) } else { value })),
            }
        }
        Ok(members.into())
    }

    fn attributes(&self, element: Node<'a, 'a>) -> Result<Map<String, Value>, String> {
        let mut members = Map::new();
        for (prefix, uri) in declarations(element) {
            members.insert(format!("@{}", declaring_name(self.prefixes.choose(prefix, uri)?)), uri.into());
        }
        for attribute in element.attributes() {
            let key = self.key(attribute_name(element, attribute), attribute.namespace())?;
            members.insert(format!("@{key}"), attribute.value().into());
        }
        Ok(members)
    }

    fn key(&self, written: &'a str, namespace: Option<&str>) -> Result<String, String> {
        let (prefix, name) = written.split_once(':').map_or((None, written), |(prefix, name)| (Some(prefix), name));
        let prefix = self.prefixes.choose(prefix, namespace.unwrap_or_default())?;
        Ok(prefix.map_or_else(|| name.to_owned(), |prefix| format!("{prefix}:{name}")))
    }
}

fn place(node: Node<'_, '_>) -> String {
    format!("in line {}", node.document().text_pos_at(node.range().start).row)
}
