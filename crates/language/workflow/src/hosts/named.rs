//! The hosts that a workflow names, which are the only ones that may receive its secrets. Pure.
//!
//! A workflow names a host in an address, also inside an expression, as the `server` of a tool, or in `metadata.fleet.hosts`. Hosts are
//! compared as they are written, so an address that parsers could read in different ways leads to no named host.
//!
//! Invariant: jobs replay with these rules, so a change needs a field of [`fleet_semantics::Semantics`].

use std::collections::BTreeMap;

use serde_json::Value;

use crate::dsl::Workflow;

/// The members whose addresses are documentation or identifiers.
const NOT_CALLED: [&str; 8] = ["$id", "$ref", "$schema", "description", "examples", "summary", "title", "type"];

/// The hosts that a workflow names.
#[derive(Clone, Debug, Default)]
pub(crate) struct NamedHosts {
    /// Each host in its text, and whether that has only the scheme `https`.
    written: BTreeMap<String, bool>,
    patterns: Vec<String>,
}

/// Where an address leads.
#[derive(Debug)]
pub(crate) struct Destination<'a> {
    scheme: &'a str,
    /// In lower case. Empty if the address has none.
    pub(crate) host: String,
    /// The offset at which the path begins.
    pub(crate) path_at: usize,
}

impl<'a> Destination<'a> {
    /// That of a URI, or of a host with an optional port.
    pub(crate) fn of(address: &'a str) -> Self {
        let is_scheme = |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(&byte));
        let (scheme, rest) = address.split_once("://").filter(|(scheme, _)| is_scheme(scheme)).unwrap_or(("", address));
        let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
        // Some parsers end the host at a backslash.
        let server =
            if authority.contains('\\') { authority } else { authority.rsplit('@').next().unwrap_or_default() };
        Self {
            scheme,
            host: without_port(server).to_lowercase(),
            path_at: address.len() - rest.len() + authority.len(),
        }
    }

    /// Whether it has the scheme `http`.
    pub(crate) fn is_plain_http(&self) -> bool {
        self.scheme.eq_ignore_ascii_case("http")
    }
}

impl NamedHosts {
    /// Those of `workflow`.
    pub(crate) fn of(workflow: &Workflow) -> Self {
        let mut named = Self { written: BTreeMap::new(), patterns: workflow.document.fleet.hosts.clone() };
        named.add_value("", &workflow.source);
        named
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.written.is_empty() && self.patterns.is_empty()
    }

    /// Whether `destination` is among them. A host that is written only with `https` is not reached through `http`.
    pub(crate) fn contains(&self, destination: &Destination<'_>) -> bool {
        let host = &destination.host;
        let is_written = self.written.get(host).is_some_and(|is_https| !(*is_https && destination.is_plain_http()));
        let is_matched =
            |pattern: &String| pattern == "*" || host.chars().all(is_in_host) && super::matches(pattern, host);
        is_written || self.patterns.iter().any(is_matched)
    }

    fn add_value(&mut self, key: &str, value: &Value) {
        match value {
            Value::String(text) => {
                if matches!(key, "host" | "proxy" | "server") && !text.contains("://") {
                    self.add_server("", text);
                }
                for (at, separator) in text.match_indices("://") {
                    let scheme = text[..at].rsplit(|letter: char| !letter.is_ascii_alphanumeric()).next();
                    let authority = text[at + separator.len()..].split(['/', '?', '#']).next().unwrap_or_default();
                    self.add_server(scheme.unwrap_or_default(), without_user(authority));
                }
            }
            Value::Array(items) => items.iter().for_each(|item| self.add_value(key, item)),
            Value::Object(members) => {
                // A task may have any name.
                let is_text = |member: &Value| !member.is_object();
                let called =
                    members.iter().filter(|(key, member)| !(NOT_CALLED.contains(&key.as_str()) && is_text(member)));
                called.for_each(|(key, member)| self.add_value(key, member));
            }
            _ => {}
        }
    }

    /// Adds the host with which `text` begins.
    fn add_server(&mut self, scheme: &str, text: &str) {
        let host = without_port(text.split(|letter| !is_in_host(letter)).next().unwrap_or_default());
        if !host.is_empty() {
            *self.written.entry(host.to_lowercase()).or_insert(true) &= scheme.eq_ignore_ascii_case("https");
        }
    }
}

/// Whether `text` is a host, `*.suffix` or `*`.
pub(crate) fn is_pattern(text: &str) -> bool {
    let host = text.strip_prefix("*.").unwrap_or(text);
    text == "*" || !host.is_empty() && host.chars().all(is_in_host) && (host.starts_with('[') || !host.contains(':'))
}

/// Whether `letter` can be in a host or its port.
fn is_in_host(letter: char) -> bool {
    letter.is_alphanumeric() || "-._:[]".contains(letter)
}

/// `authority` without its user. In an expression, `@` may also begin a format, as in `| @uri`.
fn without_user(authority: &str) -> &str {
    let separator = authority.rmatch_indices('@').find(|(at, _)| !authority[..*at].ends_with([' ', '|', '(']));
    separator.map_or(authority, |(at, _)| &authority[at + 1..])
}

fn without_port(server: &str) -> &str {
    let with_port = server.rsplit_once(':').filter(|(_, port)| port.bytes().all(|byte| byte.is_ascii_digit()));
    with_port.map_or(server, |(host, _)| host)
}
