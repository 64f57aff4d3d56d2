//! The state between jobs.

use std::time::Duration;

use fleet_core::Timestamp;
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::output::descriptions::described_by;
use crate::output::{all, document, text, time};

/// More than good clocks differ by.
const OVERDUE_MIN: Duration = Duration::from_secs(60);

/// A key with its value.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::StateEntry>)]
pub struct StateEntry {
    pub namespace: String,
    pub key: String,
    /// Any JSON value.
    pub value: Value,
    pub version: u64,
    pub changed_at: Option<String>,
    /// When it expires; `null` if never.
    pub expires_at: Option<String>,
    #[serde(skip)]
    expiry: Option<Timestamp>,
}

impl StateEntry {
    /// The warning if the key should have expired before the request that was sent at `asked_at`.
    #[must_use]
    pub fn overdue_warning(&self, asked_at: Timestamp) -> Option<String> {
        let expiry = self.expiry.filter(|expiry| asked_at.saturating_since(*expiry) > OVERDUE_MIN)?;
        Some(format!(
            "the key still exists after its expiry at {expiry}, because the site cannot confirm that this time has \
             passed; delete the key, or wait until the site has run for the key's lifetime; `fleetctl site \
             confirm-time` helps only if the key was not set at a guessed time or before a correction backwards"
        ))
    }
}

impl From<&v1::StateEntry> for StateEntry {
    fn from(entry: &v1::StateEntry) -> Self {
        Self {
            namespace: entry.namespace.clone(),
            key: entry.key.clone(),
            value: document(entry.value.as_bytes()),
            version: entry.version,
            changed_at: time(entry.changed_ms),
            expires_at: time(entry.expires_ms),
            expiry: (entry.expires_ms > 0).then_some(Timestamp(entry.expires_ms)),
        }
    }
}

/// A page of keys.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StateEntries {
    /// By namespace and key.
    pub entries: Vec<StateEntry>,
    /// The name of the next page; `null` after the last one.
    pub next_page: Option<String>,
}

impl From<&v1::ListStateResponse> for StateEntries {
    fn from(page: &v1::ListStateResponse) -> Self {
        Self { entries: all(&page.entries), next_page: text(&page.next_page) }
    }
}

/// A key that was set or deleted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ChangedState {
    /// Its namespace.
    pub namespace: String,
    /// The key.
    pub key: String,
    /// Its new version; 0 if it was deleted.
    pub version: u64,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_key_that_outlives_its_expiry_gets_a_warning() {
        for (expires_ms, expected) in [(0, false), (1_000, true), (70_000, false), (200_000, false)] {
            let entry = StateEntry::from(&v1::StateEntry { expires_ms, ..v1::StateEntry::default() });
            assert_eq!(entry.overdue_warning(Timestamp(100_000)).is_some(), expected, "{expires_ms}");
        }
    }

    #[test]
    fn entries_have_these_keys() {
        let entry = v1::StateEntry { value: "[1]".to_owned(), version: 3, ..v1::StateEntry::default() };
        let page = StateEntries::from(&v1::ListStateResponse { entries: vec![entry], next_page: String::new() });
        let entry = r#"{"namespace":"","key":"","value":[1],"version":3,"changedAt":null,"expiresAt":null}"#;
        assert_eq!(serde_json::to_string(&page).unwrap(), format!(r#"{{"entries":[{entry}],"nextPage":null}}"#));
    }
}
