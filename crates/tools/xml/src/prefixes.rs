//! The meaning of prefixes in a call: those of the argument `namespaces` first, then those of the document.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use roxmltree::{Document, NS_XML_URI, Node};

use super::syntax::{element_name, is_plain_name};

pub(super) struct Prefixes<'a> {
    given: &'a BTreeMap<String, String>,
    /// The namespaces for which each prefix of the document stands somewhere.
    declared: BTreeMap<&'a str, BTreeSet<&'a str>>,
    /// For each local name of an element, its shortest spelling in the document.
    spellings: HashMap<&'a str, &'a str>,
    /// The local names of all attributes.
    attributes: HashSet<&'a str>,
}

impl<'a> Prefixes<'a> {
    pub(super) fn new(document: &'a Document<'a>, given: &'a BTreeMap<String, String>) -> Result<Self, String> {
        if let Some((prefix, _)) = given.iter().find(|(prefix, uri)| !is_plain_name(prefix) || uri.is_empty()) {
            return Err(format!("`{prefix}` in `namespaces` must be a prefix such as `inv`, with a URI as its value"));
        }
        let mut declared = BTreeMap::from([("xml", BTreeSet::from([NS_XML_URI]))]);
        let mut spellings = HashMap::new();
        let mut attributes = HashSet::new();
        for element in document.descendants().filter(Node::is_element) {
            for (prefix, uri) in declarations(element) {
                if let Some(prefix) = prefix {
                    declared.entry(prefix).or_default().insert(uri);
                }
            }
            attributes.extend(element.attributes().map(|attribute| attribute.name()));
            let name = element_name(element);
            let shortest = spellings.entry(element.tag_name().name()).or_insert(name);
            if name.len() < shortest.len() {
                *shortest = name;
            }
        }
        Ok(Self { given, declared, spellings, attributes })
    }

    /// The namespace of a prefix in an XPath.
    pub(super) fn uri(&self, prefix: &str) -> Result<&'a str, String> {
        if let Some(uri) = self.given.get(prefix) {
            return Ok(uri);
        }
        let uris: Vec<_> = self.declared.get(prefix).into_iter().flatten().copied().collect();
        match uris.as_slice() {
            [uri] => Ok(uri),
            [] => {
                let known: Vec<_> = self.declared.keys().copied().collect();
                Err(format!("the prefix `{prefix}` is unknown; give it in `namespaces`, or use {}", known.join(", ")))
            }
            _ => Err(format!("the prefix `{prefix}` stands for {}; choose one in `namespaces`", uris.join(" and "))),
        }
    }

    /// Refuses a name without a prefix that would find nothing only because it lacks one.
    pub(super) fn check_plain(&self, name: &str) -> Result<(), String> {
        match self.spellings.get(name) {
            Some(spelling) if *spelling != name => Err(format!(
                "the document has `{name}` only with a prefix; write `{spelling}` or `*[local-name() = '{name}']`"
            )),
            _ => Ok(()),
        }
    }

    /// Refuses the local name of an element or an attribute that would find nothing only because of its letter case.
    pub(super) fn check_case(&self, name: &str, is_attribute: bool) -> Result<(), String> {
        let known: Vec<&str> = if is_attribute {
            self.attributes.iter().copied().collect()
        } else {
            self.spellings.keys().copied().collect()
        };
        if known.contains(&name) {
            return Ok(());
        }

        let lowercase = name.to_lowercase();
        match known.into_iter().filter(|other| other.to_lowercase() == lowercase).min() {
            Some(near) => Err(format!("the document has no `{name}`, and letter case matters; write `{near}`")),
            None => Ok(()),
        }
    }

    /// The prefix for `uri` in a result, where the document uses `written`.
    pub(super) fn choose(&self, written: Option<&'a str>, uri: &str) -> Result<Option<&'a str>, String> {
        if let Some((prefix, _)) = self.given.iter().find(|(_, given)| *given == uri) {
            return Ok(Some(prefix));
        }
        match written.and_then(|prefix| self.given.get_key_value(prefix)) {
            Some((prefix, given)) => {
                Err(format!("the document uses `{prefix}` for {uri}, but `namespaces` for {given}"))
            }
            None => Ok(written),
        }
    }
}

/// The prefixes and namespaces that `element` has and its parent lacks.
pub(super) fn declarations<'a>(element: Node<'a, 'a>) -> impl Iterator<Item = (Option<&'a str>, &'a str)> {
    let is_inherited =
        move |prefix, uri| element.parent().and_then(|parent| parent.lookup_namespace_uri(prefix)) == Some(uri);
    element.namespaces().map(|one| (one.name(), one.uri())).filter(move |(prefix, uri)| !is_inherited(*prefix, *uri))
}

/// The name of the attribute that declares `prefix`.
pub(super) fn declaring_name(prefix: Option<&str>) -> String {
    prefix.map_or_else(|| "xmlns".to_owned(), |prefix| format!("xmlns:{prefix}"))
}
