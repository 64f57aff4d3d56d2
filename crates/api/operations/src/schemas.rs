//! Contracts: the schemas of what Fleet emits, and those that users publish.

pub mod views;

use std::sync::LazyLock;

use fleet_contracts::bundle::{self, Bundle, ENVELOPE};
use fleet_core::text::cut;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::schemas_client::SchemasClient;
use jsonschema::{ValidationError, Validator};
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::Value;

use self::views::{Contract, Contracts, EnvelopeError, EnvelopeVerdict};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

/// Most errors of one envelope that are listed.
const ERRORS_MAX: usize = 100;

operations! {
    /// Get the JSON Schemas of the events and envelopes that Fleet emits
    BUNDLE: Nothing => Bundle = "contracts bundle", SchemasListContracts, Get "/contract-bundle", |_, _: Nothing| async { Ok(bundle::bundle()) };
    /// Check a result envelope against its schema
    VALIDATE: Candidate => EnvelopeVerdict = "contracts validate-envelope", SchemasListContracts, Post "/envelopes/validate", validate;
    /// List the published contracts
    LIST: Nothing => Contracts = "contracts list", SchemasListContracts, Get "/contracts", list;
    /// Publish a version of a contract, and report its breaking changes
    PUBLISH: Publication => Contract = "contracts publish", SchemasPublishContract, Post "/contracts", publish;
    /// Show a version of a contract
    GET: Which => Contract = "contracts get", SchemasListContracts, Get "/contracts/{name}/{version}", get;
    /// Delete a version of a contract
    DELETE: Which => Contract = "contracts delete", SchemasDeleteContract, Delete "/contracts/{name}/{version}", delete;
}

/// Checks `envelope` against the schema of result envelopes.
///
/// # Errors
/// `Internal` if that schema is damaged.
pub fn verdict(envelope: &Value) -> Result<EnvelopeVerdict, Error> {
    static VALIDATOR: LazyLock<Option<Validator>> = LazyLock::new(|| {
        jsonschema::options().offline().should_validate_formats(true).build(bundle::schemas().get(ENVELOPE)?).ok()
    });
    let validator =
        VALIDATOR.as_ref().ok_or_else(|| Error::new(ErrorKind::Internal, "compile the schema of envelopes"))?;
    let one = |error: ValidationError<'_>| EnvelopeError {
        path: error.instance_path().to_string(),
        message: cut(&error.masked().to_string(), 300).to_owned(),
    };
    let errors: Vec<EnvelopeError> = validator.iter_errors(envelope).take(ERRORS_MAX).map(one).collect();
    Ok(EnvelopeVerdict { valid: errors.is_empty(), errors })
}

#[derive(Deserialize, JsonSchema)]
pub struct Candidate {
    /// The envelope.
    pub envelope: Value,
}

async fn validate(_: Calls, Candidate { envelope }: Candidate) -> Result<EnvelopeVerdict, Error> {
    verdict(&envelope)
}

async fn list(calls: Calls, _: Nothing) -> Result<Contracts, Error> {
    let found = calls.fleet(SchemasClient::list_contracts, v1::ListContractsRequest::default()).await?;
    Ok(Contracts { contracts: found.contracts.iter().map(Contract::from).collect() })
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Publication {
    /// Name of the contract.
    pub name: String,
    /// The version, such as `1.2.0`.
    pub version: String,
    /// What it describes.
    pub description: Option<String>,
    /// The text of its JSON Schema.
    pub json_schema: Option<String>,
    /// A path that is only stored.
    pub wit_path: Option<String>,
    /// Another path that is only stored.
    pub descriptor_path: Option<String>,
    /// Accept a breaking change although the version does not announce one.
    #[serde(default)]
    pub force: bool,
    /// Only compare it with the version before it.
    #[serde(default)]
    pub dry_run: bool,
}

async fn publish(calls: Calls, publication: Publication) -> Result<Contract, Error> {
    let request = v1::PublishContractRequest {
        name: publication.name,
        version: publication.version,
        description: publication.description.unwrap_or_default(),
        schema: publication.json_schema.unwrap_or_default(),
        wit_path: publication.wit_path.unwrap_or_default(),
        descriptor_path: publication.descriptor_path.unwrap_or_default(),
        is_forced: publication.force,
        is_dry_run: publication.dry_run,
        request_id: calls.change_id().to_string(),
    };
    Ok(Contract::from(&calls.fleet(SchemasClient::publish_contract, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Which {
    /// Name of the contract.
    pub name: Text,
    /// The version. To read the highest release, use `latest`.
    pub version: Text,
}

async fn get(calls: Calls, Which { name, version }: Which) -> Result<Contract, Error> {
    let found = calls
        .fleet(SchemasClient::list_contracts, v1::ListContractsRequest { name: name.0, version: version.0 })
        .await?;
    found
        .contracts
        .first()
        .map(Contract::from)
        .ok_or_else(|| Error::new(ErrorKind::Internal, "read a contract: the response is empty"))
}

async fn delete(calls: Calls, Which { name, version }: Which) -> Result<Contract, Error> {
    let request = v1::DeleteContractRequest { name: name.0, version: version.0 };
    Ok(Contract::from(&calls.fleet(SchemasClient::delete_contract, request).await?))
}
