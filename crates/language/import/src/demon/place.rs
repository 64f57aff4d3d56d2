//! A value of a ritual with its JSON pointer.

use fleet_workflow::source::{Content, Node};

use crate::finding;

/// A value and its place in the file.
#[derive(Clone)]
pub(super) struct Place<'a> {
    pub(super) node: &'a Node,
    pub(super) pointer: String,
}

impl<'a> Place<'a> {
    pub(super) fn root(node: &'a Node) -> Self {
        Self { node, pointer: String::new() }
    }

    /// The member of an object. `null` counts as absent.
    pub(super) fn get(&self, key: &str) -> Option<Self> {
        let node = self.node.get(key).filter(|node| node.content != Content::Null)?;
        Some(self.child(key, node))
    }

    /// The items of the members with these keys. A value that is not a list counts as one item.
    pub(super) fn all(&self, keys: &[&str]) -> Vec<Self> {
        let items = |place: Self| match &place.node.content {
            Content::Array(items) => (0..).zip(items).map(|(at, item)| place.child(&format!("{at}"), item)).collect(),
            _ => vec![place],
        };
        keys.iter().filter_map(|key| self.get(key)).flat_map(items).collect()
    }

    /// The members of an object.
    pub(super) fn members(&self) -> Vec<(&'a str, Self)> {
        let Content::Object(members) = &self.node.content else { return Vec::new() };
        members.iter().map(|member| (member.key.as_str(), self.child(&member.key, &member.value))).collect()
    }

    pub(super) fn as_text(&self) -> Option<&'a str> {
        match &self.node.content {
            Content::Text(text) => Some(text),
            _ => None,
        }
    }

    /// The text of a member.
    pub(super) fn text_of(&self, key: &str) -> Option<&'a str> {
        self.get(key)?.as_text()
    }

    /// Whether a member has this boolean value.
    pub(super) fn is(&self, key: &str, value: bool) -> bool {
        self.node.get(key).is_some_and(|node| node.content == Content::Boolean(value))
    }

    fn child(&self, key: &str, node: &'a Node) -> Self {
        Self { node, pointer: finding::join(&self.pointer, key) }
    }
}
