//! The audit log.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::{all, digest, text, time};

/// What a caller did.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::AuditEntry>)]
pub struct AuditEntry {
    pub number: u64,
    pub at: Option<String>,
    pub caller: String,
    pub source: Option<String>,
    pub action: String,
    pub object: Option<String>,
    pub outcome: String,
    pub count: u32,
    pub node: String,
    pub hash: Option<String>,
}

impl From<&v1::AuditEntry> for AuditEntry {
    fn from(entry: &v1::AuditEntry) -> Self {
        Self {
            number: entry.number,
            at: time(entry.at_ms),
            caller: entry.caller.clone(),
            source: text(&entry.source),
            action: entry.action.clone(),
            object: text(&entry.object),
            outcome: entry.outcome.clone(),
            count: entry.count,
            node: entry.node.clone(),
            hash: digest(&entry.hash),
        }
    }
}

/// Entries of the audit log.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListAuditResponse>)]
pub struct AuditEntries {
    pub entries: Vec<AuditEntry>,
    /// Number of the last entry: the next page is after it.
    pub next: Option<u64>,
}

impl From<&v1::ListAuditResponse> for AuditEntries {
    fn from(response: &v1::ListAuditResponse) -> Self {
        Self { entries: all(&response.entries), next: response.entries.last().map(|last| last.number) }
    }
}

/// The copy of the audit log on one node.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::AuditCopy>)]
pub struct AuditCopy {
    pub node: String,
    pub first: u64,
    pub last: u64,
    pub hash: Option<String>,
    pub problem: Option<String>,
    pub unchecked: bool,
}

impl From<&v1::AuditCopy> for AuditCopy {
    fn from(copy: &v1::AuditCopy) -> Self {
        Self {
            node: copy.node.clone(),
            first: copy.first,
            last: copy.last,
            hash: digest(&copy.hash),
            problem: text(&copy.problem),
            unchecked: copy.unchecked(),
        }
    }
}

/// The result of a check of the audit log.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::VerifyAuditResponse>)]
pub struct AuditCopies {
    pub copies: Vec<AuditCopy>,
}

impl From<&v1::VerifyAuditResponse> for AuditCopies {
    fn from(response: &v1::VerifyAuditResponse) -> Self {
        Self { copies: all(&response.copies) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(view: &impl Serialize) -> String {
        serde_json::to_string(view).expect("it is JSON")
    }

    #[test]
    fn entries_and_copies_have_all_their_members() {
        let text = str::to_owned;
        let entry = v1::AuditEntry {
            number: 7,
            at_ms: 1_000,
            caller: text("API key ci"),
            source: String::new(),
            action: text("node.drain"),
            object: text("robot-1"),
            outcome: text("ok"),
            count: 1,
            node: text("node-1"),
            hash: vec![1; 32],
        };
        let hash = "01".repeat(32);
        assert_eq!(
            json(&AuditEntries::from(&v1::ListAuditResponse { entries: vec![entry] })),
            format!(
                r#"{{"entries":[{{"number":7,"at":"1970-01-01T00:00:01.000Z","caller":"API key ci","source":null,"action":"node.drain","object":"robot-1","outcome":"ok","count":1,"node":"node-1","hash":"{hash}"}}],"next":7}}"#
            )
        );
        let copy = v1::AuditCopy { node: text("node-1"), first: 1, last: 7, hash: vec![1; 32], ..Default::default() };
        assert_eq!(
            json(&AuditCopies::from(&v1::VerifyAuditResponse { copies: vec![copy] })),
            format!(
                r#"{{"copies":[{{"node":"node-1","first":1,"last":7,"hash":"{hash}","problem":null,"unchecked":false}}]}}"#
            )
        );
    }
}
