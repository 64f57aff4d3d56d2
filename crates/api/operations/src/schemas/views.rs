//! Published contracts, and verdicts about envelopes.

use fleet_core::Timestamp;
use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::described_by;
use crate::output::text;

/// A version of a contract.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Contract>)]
pub struct Contract {
    pub name: String,
    pub version: String,
    pub description: Option<String>,
    pub created_at: String,
    /// The text of its JSON Schema; `null` in a list.
    pub json_schema: Option<String>,
    pub wit_path: Option<String>,
    pub descriptor_path: Option<String>,
    /// SHA-256 of what was published.
    pub digest: String,
    /// The version with which it was compared.
    pub previous: Option<String>,
    /// Its changes since then that break users; empty in a list.
    pub breaking_changes: Vec<String>,
}

impl From<&v1::Contract> for Contract {
    fn from(contract: &v1::Contract) -> Self {
        Self {
            name: contract.name.clone(),
            version: contract.version.clone(),
            description: text(&contract.description),
            created_at: Timestamp(contract.created_ms).to_string(),
            json_schema: text(&contract.schema),
            wit_path: text(&contract.wit_path),
            descriptor_path: text(&contract.descriptor_path),
            digest: contract.digest.clone(),
            previous: text(&contract.previous),
            breaking_changes: contract.breaking_changes.clone(),
        }
    }
}

/// The contracts of a site, by name and version.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListContractsResponse>)]
pub struct Contracts {
    pub contracts: Vec<Contract>,
}

/// Whether a result envelope is valid.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct EnvelopeVerdict {
    /// Whether it has no error.
    pub valid: bool,
    /// Its first 100 errors.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub errors: Vec<EnvelopeError>,
}

/// An error in a result envelope.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct EnvelopeError {
    /// Its place, as a JSON pointer.
    pub path: String,
    /// What is wrong.
    pub message: String,
}
