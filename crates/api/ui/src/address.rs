//! Addresses of pages. All values are encoded. Pure.

use std::fmt;

use maud::{Output, ToHtml};

/// A path and its query.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Address {
    path: String,
    query: Vec<(String, String)>,
}

impl Address {
    /// `text` is a path with an optional query, already encoded. Add user text with [`Self::below`] and [`Self::with`].
    pub(crate) fn new(text: &str) -> Self {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        Self { path: path.to_owned(), query: form_urlencoded::parse(query.as_bytes()).into_owned().collect() }
    }

    /// Appends one segment to the path.
    pub(crate) fn below(mut self, segment: &str) -> Self {
        let encoded: String = form_urlencoded::byte_serialize(segment.as_bytes()).collect();
        self.path = format!("{}/{}", self.path, encoded.replace('+', "%20"));
        self
    }

    /// Sets a parameter. An empty value removes it.
    pub(crate) fn with(self, name: &str, value: impl fmt::Display) -> Self {
        self.without(name).and(name, value)
    }

    /// Adds a further value of a parameter, unless it is empty.
    pub(crate) fn and(mut self, name: &str, value: impl fmt::Display) -> Self {
        let value = value.to_string();
        if !value.is_empty() {
            self.query.push((name.to_owned(), value));
        }
        self
    }

    pub(crate) fn without(mut self, name: &str) -> Self {
        self.query.retain(|(other, _)| other != name);
        self
    }

    pub(crate) fn path(&self) -> &str {
        &self.path
    }

    pub(crate) fn pairs(&self) -> &[(String, String)] {
        &self.query
    }

    /// The first value of a parameter; empty if it has none.
    pub(crate) fn get(&self, name: &str) -> &str {
        self.query.iter().find(|(other, _)| other == name).map_or("", |(_, value)| value)
    }

    /// All values of a parameter.
    pub(crate) fn all<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        self.query.iter().filter(move |(other, _)| other == name).map(|(_, value)| value.as_str())
    }
}

impl fmt::Display for Address {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = form_urlencoded::Serializer::new(String::new()).extend_pairs(&self.query).finish();
        write!(formatter, "{}{}{query}", self.path, if query.is_empty() { "" } else { "?" })
    }
}

impl ToHtml for Address {
    fn append_html_to(&self, output: &mut Output) {
        output.push(self.to_string());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_text_cannot_change_the_address() {
        let address = Address::new("/queues?a=1&b=2").below("x/../ y?#").with("a", "&c=\"").with("b", "");
        assert_eq!(address.to_string(), "/queues/x%2F..%2F%20y%3F%23?a=%26c%3D%22");
        assert_eq!(Address::new(&address.to_string()), address);
    }
}
