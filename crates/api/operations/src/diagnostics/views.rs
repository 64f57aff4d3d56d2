//! The configuration of nodes, checklists and support bundles.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use crate::checks::views::Check;
use crate::output::descriptions::described_by;
use crate::output::{all, document, text};

/// The settings with which a node runs. Secrets are hidden.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::NodeConfig>)]
pub struct Config {
    #[serde(flatten)]
    pub pending: ConfigChanges,
    pub environment: Option<String>,
    pub files: Vec<String>,
    pub settings: Vec<ConfigEntry>,
    pub warnings: Vec<String>,
}

impl From<&v1::NodeConfig> for Config {
    fn from(config: &v1::NodeConfig) -> Self {
        Self {
            pending: ConfigChanges::from(&config.pending.clone().unwrap_or_default()),
            environment: text(&config.environment),
            files: config.files.clone(),
            settings: all(&config.settings),
            warnings: config.warnings.clone(),
        }
    }
}

/// A setting.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ConfigEntry>)]
pub struct ConfigEntry {
    pub key: String,
    pub value: Value,
    pub origin: String,
    pub reloadable: bool,
}

impl From<&v1::ConfigEntry> for ConfigEntry {
    fn from(entry: &v1::ConfigEntry) -> Self {
        let value = document(entry.value.as_bytes());
        Self { key: entry.key.clone(), value, origin: entry.origin.clone(), reloadable: entry.reloadable }
    }
}

/// The differences between the running settings of a node and its files.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ConfigChanges>)]
pub struct ConfigChanges {
    pub node: String,
    /// Why the node did not respond.
    pub error: Option<String>,
    /// The errors in its files.
    pub problems: Vec<String>,
    pub changes: Vec<ConfigChange>,
}

impl ConfigChanges {
    /// Whether the files differ from the running settings, or have errors.
    pub fn has_changed_files(&self) -> bool {
        !self.changes.is_empty() || !self.problems.is_empty()
    }
}

impl From<&v1::ConfigChanges> for ConfigChanges {
    fn from(node: &v1::ConfigChanges) -> Self {
        let (error, problems) = (text(&node.error), node.problems.clone());
        Self { node: node.node.clone(), error, problems, changes: all(&node.changes) }
    }
}

/// A setting that has another value in the files.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ConfigChange>)]
pub struct ConfigChange {
    pub key: String,
    pub from: Value,
    pub to: Value,
    /// Whether a reload applies it. Otherwise it needs a restart.
    pub reloadable: bool,
}

impl From<&v1::ConfigChange> for ConfigChange {
    fn from(change: &v1::ConfigChange) -> Self {
        let (from, to) = (document(change.from.as_bytes()), document(change.to.as_bytes()));
        Self { key: change.key.clone(), from, to, reloadable: change.reloadable }
    }
}

/// The differences among nodes, and between each node and its files.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ConfigDiff>)]
pub struct ConfigDiff {
    pub differences: Vec<ConfigDifference>,
    pub nodes: Vec<ConfigChanges>,
}

impl From<&v1::ConfigDiff> for ConfigDiff {
    fn from(diff: &v1::ConfigDiff) -> Self {
        Self { differences: all(&diff.differences), nodes: all(&diff.nodes) }
    }
}

/// A setting that differs among nodes.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ConfigDifference>)]
pub struct ConfigDifference {
    pub key: String,
    pub must_be_equal: bool,
    pub variants: Vec<ConfigVariant>,
}

impl From<&v1::ConfigDifference> for ConfigDifference {
    fn from(difference: &v1::ConfigDifference) -> Self {
        let variant = |variant: &v1::ConfigVariant| ConfigVariant {
            value: document(variant.value.as_bytes()),
            nodes: variant.nodes.clone(),
        };
        let variants = difference.variants.iter().map(variant).collect();
        Self { key: difference.key.clone(), must_be_equal: difference.must_be_equal, variants }
    }
}

/// A value and the nodes that run with it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ConfigVariant>)]
pub struct ConfigVariant {
    pub value: Value,
    pub nodes: Vec<String>,
}

/// The result of a reload. The reloadable changes were applied.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ReloadConfigResponse>)]
pub struct ReloadedConfig {
    pub nodes: Vec<ConfigChanges>,
}

impl From<&v1::ReloadConfigResponse> for ReloadedConfig {
    fn from(response: &v1::ReloadConfigResponse) -> Self {
        Self { nodes: all(&response.nodes) }
    }
}

/// A checklist. The result of an item is `ok`, `warn`, `fail` or `manual`.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Checklist {
    /// Name of the checklist.
    pub name: String,
    /// Its items.
    pub checks: Vec<Check>,
}

impl Checklist {
    /// The checklist called `name`.
    pub fn new(name: &str, checks: &[v1::Check]) -> Self {
        Self { name: name.to_owned(), checks: all(checks) }
    }
}

/// The state of a site for support, without secrets and job data.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
pub struct SupportBundle {
    /// The files.
    pub files: Vec<BundleFile>,
    /// The parts that could not be collected.
    pub missing: Vec<MissingPart>,
}

/// A file of a support bundle.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct BundleFile {
    /// Its path in the archive.
    pub name: String,
    /// Its text.
    pub content: String,
}

/// A part that a support bundle lacks.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct MissingPart {
    /// The path of the file or directory.
    pub name: String,
    /// The reason.
    pub reason: String,
}
