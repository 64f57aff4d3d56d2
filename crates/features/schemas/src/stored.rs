//! A version of a contract as a document, and the rules for a new one. Pure.

use fleet_contracts::graph::check_name;
use fleet_core::{Digest, Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_site_access::documents::{Document, Stored};
use semver::Version;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::changes::breaking_changes;

/// Most bytes of a schema as it is published.
const SCHEMA_BYTES_MAX: usize = 64 << 10;
/// Most bytes of each other text. A list has those of all contracts.
const TEXT_BYTES_MAX: usize = 512;
/// Most breaking changes that are listed.
const CHANGES_MAX: usize = 20;

/// What is published. The digest is that of this JSON, as in Demon.
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Content {
    pub(crate) name: String,
    pub(crate) version: String,
    description: Option<String>,
    json_schema: Option<String>,
    wit_path: Option<String>,
    descriptor_path: Option<String>,
}

/// A version of a contract. It is stored under its [`key`].
#[derive(Clone, Debug, Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Contract {
    pub(crate) content: Content,
    digest: String,
    pub(crate) request_id: String,
    /// The version with which it was compared.
    previous: Option<String>,
    breaking_changes: Vec<String>,
}

impl Document for Contract {
    const KIND: &'static str = "contract";
}

pub(crate) fn key(name: &str, version: &str) -> String {
    format!("{name}/{version}")
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

impl Content {
    /// Its version. Those that are stored are valid.
    pub(crate) fn number(&self) -> Version {
        Version::parse(&self.version).unwrap_or(Version::new(0, 0, 0))
    }

    /// Its schema, if that is valid.
    fn schema(&self) -> Result<Option<Value>, Error> {
        let Some(text) = &self.json_schema else { return Ok(None) };
        let schema = serde_json::from_str(text).map_err(|error| invalid(format!("the schema is not JSON: {error}")))?;
        let built = jsonschema::options().offline().build(&schema);
        built.map_err(|error| {
            let (place, cause) = (error.instance_path().to_string(), error.to_string());
            invalid(format!("the schema is not valid at `{place}`: {}", fleet_core::text::cut(&cause, 300)))
        })?;
        Ok(Some(schema))
    }

    /// What `asked` publishes, if it is within the limits.
    pub(crate) fn of(asked: &v1::PublishContractRequest) -> Result<Self, Error> {
        check_name("name", &asked.name)?;
        let texts = [&asked.version, &asked.description, &asked.wit_path, &asked.descriptor_path, &asked.request_id];
        if texts.iter().any(|text| text.len() > TEXT_BYTES_MAX) {
            return Err(invalid(format!(
                "the version, the description and each path have at most {TEXT_BYTES_MAX} bytes"
            )));
        }
        if !Version::parse(&asked.version).is_ok_and(|version| version.build.is_empty()) {
            return Err(invalid(format!("`{}` is not a version such as 1.2.0", asked.version.escape_debug())));
        }
        if asked.schema.len() > SCHEMA_BYTES_MAX {
            return Err(invalid(format!(
                "the schema has {} bytes, and the limit is {SCHEMA_BYTES_MAX}",
                asked.schema.len()
            )));
        }
        let given = |text: &String| (!text.is_empty()).then(|| text.clone());
        Ok(Self {
            name: asked.name.clone(),
            version: asked.version.clone(),
            description: given(&asked.description),
            json_schema: given(&asked.schema),
            wit_path: given(&asked.wit_path),
            descriptor_path: given(&asked.descriptor_path),
        })
    }
}

/// Whether the step from `old` to `new` announces a breaking change.
fn may_break(old: &Version, new: &Version) -> bool {
    new.major > old.major || new.major == 0 && new.minor > old.minor || !old.pre.is_empty()
}

/// Refuses a version between two others if its users would break with the next release.
fn check_successor(number: &Version, schema: &Value, versions: &[Stored<Contract>]) -> Result<(), Error> {
    let is_later = |other: &&Content| other.number() > *number && other.number().pre.is_empty();
    let next =
        versions.iter().map(|other| &other.content).find(is_later).filter(|next| !may_break(number, &next.number()));
    let Some((next, later)) = next.zip(next.map(Content::schema).transpose()?.flatten()) else { return Ok(()) };
    let Some(change) = breaking_changes(schema, &later).into_iter().next() else { return Ok(()) };
    let message = format!("the existing version {} would break users of version {number}: {change}", next.version);
    Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Use a higher version, or `--force`."))
}

impl Contract {
    /// The contract with `content`. `versions` are the other versions of its name, in order.
    pub(crate) fn new(
        content: Content,
        asked: &v1::PublishContractRequest,
        versions: &[Stored<Self>],
    ) -> Result<Self, Error> {
        let (number, schema) = (content.number(), content.schema()?);
        // A release is compared with a release, so that no trial version hides a change.
        let is_earlier =
            |other: &&Content| other.number() < number && (other.number().pre.is_empty() || !number.pre.is_empty());
        let previous =
            versions.iter().map(|other| &other.content).filter(is_earlier).rfind(|other| other.json_schema.is_some());
        let mut changes = match (previous.map(Content::schema).transpose()?.flatten(), &schema) {
            (Some(old), Some(new)) => breaking_changes(&old, new),
            (Some(_), None) => vec!["/: the schema was removed".to_owned()],
            (None, _) => Vec::new(),
        };
        if let Some(schema) = schema.as_ref().filter(|_| !asked.is_forced) {
            check_successor(&number, schema, versions)?;
        }
        if changes.len() > CHANGES_MAX {
            let more = changes.drain(CHANGES_MAX..).count();
            changes.push(format!("and {more} more"));
        }
        if let Some(old) =
            previous.filter(|old| !changes.is_empty() && !asked.is_forced && !may_break(&old.number(), &number))
        {
            let next = if number.major == 0 {
                Version::new(0, number.minor + 1, 0)
            } else {
                Version::new(number.major + 1, 0, 0)
            };
            let message =
                format!("version {number} breaks users of version {}:\n  {}", old.version, changes.join("\n  "));
            return Err(Error::new(ErrorKind::FailedPrecondition, message)
                .with_next_step(format!("Publish it as version {next}, or accept the changes with `--force`.")));
        }
        let json = serde_json::to_vec(&content)
            .map_err(|source| Error::new(ErrorKind::Internal, "write a contract").with_source(source))?;
        let (digest, previous) = (Digest::of(&json).to_string(), previous.map(|old| old.version.clone()));
        Ok(Self { content, digest, request_id: asked.request_id.clone(), previous, breaking_changes: changes })
    }

    /// Its form for clients. Only one `in_full` has its schema and its changes.
    pub(crate) fn message(&self, created_ms: u64, in_full: bool) -> v1::Contract {
        let Content { name, version, description, json_schema, wit_path, descriptor_path } = self.content.clone();
        v1::Contract {
            name,
            version,
            description: description.unwrap_or_default(),
            schema: json_schema.filter(|_| in_full).unwrap_or_default(),
            wit_path: wit_path.unwrap_or_default(),
            descriptor_path: descriptor_path.unwrap_or_default(),
            digest: self.digest.clone(),
            created_ms,
            previous: self.previous.clone().unwrap_or_default(),
            breaking_changes: if in_full { self.breaking_changes.clone() } else { Vec::new() },
        }
    }
}
