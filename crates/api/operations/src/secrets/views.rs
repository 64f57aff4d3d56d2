//! Stored secrets. No view has a value.

use std::collections::BTreeSet;

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::time;

/// A secret without its value.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SecretInfo>)]
pub struct Secret {
    pub name: String,
    pub site: String,
    pub namespaces: Vec<String>,
    pub created_at: Option<String>,
    pub changed_at: Option<String>,
    /// The nodes whose robots may use it; `null` if the site runs an earlier release.
    pub robots: Option<Vec<String>>,
    /// Those of them with a file, variable or Vault secret of the same name, which they use instead.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub hidden_on: Vec<String>,
    /// Those of its robots that have not responded, and so may use another value.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub change_warnings: Vec<String>,
}

impl Secret {
    /// Whether it is known that no robot may use it.
    pub fn is_unusable(&self) -> bool {
        self.robots.as_ref().is_some_and(Vec::is_empty)
    }

    /// The warning that some robots do not use the stored value.
    pub fn hiding_warning(&self) -> Option<String> {
        let Self { name, hidden_on, .. } = self;
        let nodes = hidden_on.join(", ");
        (!nodes.is_empty()).then(|| {
            format!(
                "a file, a variable or an entry of `vault.secrets` hides the stored value of `{name}` on {nodes}; \
                 remove it there"
            )
        })
    }

    /// One warning about all robots that have not said which value of these `secrets` they use.
    #[must_use]
    pub fn unanswered_warning(secrets: &[Self]) -> Option<String> {
        let nodes: BTreeSet<&str> = secrets.iter().flat_map(|secret| &secret.unanswered).map(String::as_str).collect();
        let nodes = Vec::from_iter(nodes).join(", ");
        (!nodes.is_empty())
            .then(|| format!("no response from {nodes}, so a local secret may hide a stored value there"))
    }

    /// Its namespaces for people.
    pub fn namespaces_text(&self) -> String {
        if self.namespaces.is_empty() { "no team".to_owned() } else { self.namespaces.join(", ") }
    }

    /// Its robots for people; empty if they are not known.
    pub fn robots_text(&self) -> String {
        if self.is_unusable() { "none".to_owned() } else { self.robots.as_deref().unwrap_or_default().join(", ") }
    }
}

impl From<&v1::SecretInfo> for Secret {
    fn from(secret: &v1::SecretInfo) -> Self {
        Self {
            name: secret.name.clone(),
            site: secret.site.clone(),
            namespaces: secret.namespaces.clone(),
            created_at: time(secret.created_ms),
            changed_at: time(secret.changed_ms),
            robots: secret.robots.as_ref().map(|robots| robots.names.clone()),
            hidden_on: secret.robots.iter().flat_map(|robots| robots.hiding.clone()).collect(),
            unanswered: secret.robots.iter().flat_map(|robots| robots.unanswered.clone()).collect(),
            change_warnings: secret.change_warnings.clone(),
        }
    }
}

/// Secrets without their values.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListSecretsResponse>)]
pub struct Secrets {
    pub secrets: Vec<Secret>,
}
