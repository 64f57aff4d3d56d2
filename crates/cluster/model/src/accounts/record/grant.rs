//! Grants: what a site shares with a team or with another site.
//!
//! A team reaches only what names its namespace, and a site obeys only the first one. A grant is the written exception. It is
//! a document whose name consists of all its parts, so a check reads a few rows by their keys.

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::json;

/// Stands for all names, namespaces or sites.
pub const ALL: &str = "*";
/// The kind of the documents that are grants.
pub const GRANT_DOCUMENT: &str = "grant";

/// What a grant shares.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum GrantKind {
    /// Events of a type.
    Event,
    /// A queue that names no namespace.
    Queue,
    /// A secret, from any source.
    Secret,
    /// The right to send jobs of a deployed workflow.
    Workflow,
}

impl GrantKind {
    /// Its name in commands and JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Event => "event",
            Self::Queue => "queue",
            Self::Secret => "secret",
            Self::Workflow => "workflow",
        }
    }

    /// The kind with this name.
    pub fn from_word(word: &str) -> Option<Self> {
        [Self::Event, Self::Queue, Self::Secret, Self::Workflow].into_iter().find(|kind| kind.as_str() == word)
    }
}

/// Who receives a grant.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Grantee {
    /// The workflows of a namespace, and the callers whose scope names it.
    Namespace(String),
    /// Another site.
    Site(String),
}

impl Grantee {
    /// All namespaces for a namespace, and all sites for a site.
    #[must_use]
    pub fn all_of_its_kind(&self) -> Self {
        match self {
            Self::Namespace(_) => Self::Namespace(ALL.to_owned()),
            Self::Site(_) => Self::Site(ALL.to_owned()),
        }
    }
}

/// A grant. Each of its names may be [`ALL`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    /// What it shares.
    pub kind: GrantKind,
    /// The type of the events, or the name of the queue, secret or workflow.
    pub name: String,
    /// For events that a team emits, its namespace. Empty for the events of callers without a scope, and for other kinds.
    pub from: String,
    /// Who receives it.
    pub to: Grantee,
}

impl Grant {
    /// The grant of the object `name` to `to`.
    pub fn new(kind: GrantKind, name: &str, to: Grantee) -> Self {
        Self { kind, name: name.to_owned(), from: String::new(), to }
    }

    /// The name of its document. It is stored, so it must never change.
    pub fn key(&self) -> String {
        format!("{}{}", Self::key_prefix(self.kind, &self.name), json!([self.to, self.from]))
    }

    /// The value of its document.
    pub fn to_json(&self) -> String {
        json!(self).to_string()
    }

    /// The start of the keys of all grants of one object.
    pub(crate) fn key_prefix(kind: GrantKind, name: &str) -> String {
        json!([kind, name]).to_string()
    }

    /// The next step for a caller that lacks this grant at `site`.
    pub fn advice(&self, site: &str) -> String {
        let kind = self.kind.as_str();
        let [name, from] = [&self.name, &self.from].map(|text| shell_word(text));
        let command = match &self.to {
            Grantee::Site(to) => format!("`fleetctl grant add {kind} {name} --to-site {}`", shell_word(to)),
            Grantee::Namespace(to) if from.is_empty() => {
                format!("`fleetctl grant add {kind} {name} --to {}`", shell_word(to))
            }
            Grantee::Namespace(to) => {
                format!("`fleetctl grant add {kind} {name} --from {from} --to {}`", shell_word(to))
            }
        };
        format!("To allow it, an operator of site {site} runs {command}.")
    }
}

impl fmt::Display for Grant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind.as_str(), self.name)?;
        if !self.from.is_empty() {
            write!(f, " from {}", self.from)?;
        }
        match &self.to {
            Grantee::Namespace(namespace) => write!(f, " to namespace {namespace}"),
            Grantee::Site(site) => write!(f, " to site {site}"),
        }
    }
}

/// `text` as one word of a command. Operators paste the advice, and a team chooses the types of its events.
fn shell_word(text: &str) -> String {
    let is_plain = text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_./:".contains(&byte));
    if is_plain { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn grant_keeps_its_stored_form() {
        let to = Grantee::Namespace("shop".to_owned());
        let grant = Grant { from: "bank".to_owned(), ..Grant::new(GrantKind::Event, "order.paid", to) };
        assert_eq!(grant.key(), r#"["event","order.paid"][{"namespace":"shop"},"bank"]"#);

        let json = r#"{"kind":"event","name":"order.paid","from":"bank","to":{"namespace":"shop"}}"#;
        assert_eq!(grant.to_json(), json);
    }

    #[test]
    fn advice_quotes_what_a_shell_would_interpret() {
        let grant = Grant::new(GrantKind::Event, "it's $(paid)", Grantee::Site(ALL.to_owned()));
        assert!(grant.advice("hq").ends_with(r"`fleetctl grant add event 'it'\''s $(paid)' --to-site '*'`."));
    }
}
