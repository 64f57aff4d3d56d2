//! Workflows of the catalog.

pub mod validation;

use std::fmt;

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::{all, digest, text, time};

/// A version of a workflow.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Workflow>)]
pub struct Workflow {
    /// `namespace/name:version`.
    pub workflow: String,
    pub namespace: String,
    pub name: String,
    pub version: String,
    pub digest: Option<String>,
    #[schemars(transform = comment_of::<v1::Workflow>("file_bytes"))]
    pub bytes: u32,
    pub deployed_at: Option<String>,
    pub deployed_by: Option<String>,
    /// The sites that have deployed it; empty if that was before the upgrade.
    pub sites: Vec<String>,
    /// Whether this site trusts it. Otherwise it gets no secrets, and a trusted version runs by its name.
    pub trusted: bool,
    /// Left out of lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
}

impl Workflow {
    /// `workflow` with its file.
    pub fn with_file(workflow: &v1::Workflow) -> Self {
        Self { file: Some(String::from_utf8_lossy(&workflow.file).into_owned()), ..Self::from(workflow) }
    }
}

impl From<&v1::Workflow> for Workflow {
    fn from(workflow: &v1::Workflow) -> Self {
        Self {
            workflow: full_name(&workflow.namespace, &workflow.name, &workflow.version),
            namespace: workflow.namespace.clone(),
            name: workflow.name.clone(),
            version: workflow.version.clone(),
            digest: digest(&workflow.digest),
            bytes: workflow.file_bytes,
            deployed_at: time(workflow.deployed_ms),
            deployed_by: text(&workflow.deployed_by),
            sites: workflow.sites.clone(),
            trusted: !workflow.untrusted,
            file: None,
        }
    }
}

fn full_name(namespace: &str, name: &str, version: &str) -> String {
    format!("{namespace}/{name}:{version}")
}

/// Versions of workflows.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Workflows {
    /// The versions.
    pub workflows: Vec<Workflow>,
}

impl Workflows {
    /// `workflows` with their files: the format of `fleetctl workflow export`.
    pub fn with_files(workflows: &[v1::Workflow]) -> Self {
        Self { workflows: workflows.iter().map(Workflow::with_file).collect() }
    }
}

impl From<&[v1::Workflow]> for Workflows {
    fn from(workflows: &[v1::Workflow]) -> Self {
        Self { workflows: all(workflows) }
    }
}

/// A version of a workflow that was deployed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::DeployedWorkflow>)]
pub struct DeployedWorkflow {
    pub workflow: String,
    pub digest: Option<String>,
    /// `false` if the catalog had this version with the same file before.
    pub new: bool,
    /// The change of the workflow's schedule, such as `created`; `null` if none.
    pub schedule: Option<String>,
    pub schedule_error: Option<String>,
    /// Up to 100 schedules and triggers of the site that keep a lower version. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub pinned_schedules: Vec<String>,
    /// The changes for the `start` in its file. Absent if there are none, or if it is not the latest release.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub start: Vec<StartChange>,
    /// Why its `start` is not applied. The workflow is deployed nevertheless, and deploying it again repeats the attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub start_error: Option<String>,
    /// Sentences about an unconfirmed copy, or earlier triggers and schedules that may still start jobs. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// What a deployment has done with a trigger or queue.
#[derive(Clone, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StartChange {
    /// `webhook`, `form`, `mail`, `folder`, `poll` or `queue`.
    pub kind: String,
    /// Name of the trigger or queue.
    pub name: String,
    /// `created`, `changed`, `unchanged` or `removed`.
    pub change: String,
    /// The address of a webhook or form; only its path unless `node.public-url` is set.
    pub address: Option<String>,
    /// The new secret of a webhook. It is shown only once.
    pub secret: Option<String>,
    /// Whether the webhook refuses all calls until `trigger set` gives it the secret of its sender.
    pub needs_secret: bool,
    /// Whether somebody has disabled the trigger. A deployment does not enable it.
    pub disabled: bool,
}

/// Omits the secret.
impl fmt::Debug for StartChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} {}: {}", self.kind, self.name, self.change)
    }
}

/// Sentences for a terminal.
impl fmt::Display for StartChange {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, change, .. } = self;
        write!(formatter, "The {} {name} is {change}.", crate::workflows::start::noun(&self.kind))?;
        if let Some(address) = &self.address {
            write!(formatter, " Its address is {address}.")?;
        }
        if self.disabled {
            write!(formatter, " It is disabled.")?;
        }
        if self.needs_secret {
            write!(
                formatter,
                " It refuses all calls until `fleetctl trigger set {name}` gives it the sender's secret."
            )?;
        }
        self.secret.iter().try_for_each(|secret| write!(formatter, " Its secret is shown only once: {secret}"))
    }
}

impl DeployedWorkflow {
    /// The warning that only one node may have the workflow.
    pub(crate) const COPY_UNCONFIRMED: &str = "no other node has confirmed a copy of the workflow, so it may be lost with this \
        node's disk; run `fleetctl doctor`, and deploy it again when another node responds";
}

impl From<&v1::DeployedWorkflow> for DeployedWorkflow {
    fn from(deployed: &v1::DeployedWorkflow) -> Self {
        Self {
            workflow: deployed.workflow.clone(),
            digest: digest(&deployed.digest),
            new: deployed.is_new,
            schedule: text(&deployed.schedule),
            schedule_error: text(&deployed.schedule_error),
            pinned_schedules: deployed.pinned_schedules.clone(),
            start: Vec::new(),
            start_error: None,
            warnings: deployed.copy_unconfirmed.then(|| Self::COPY_UNCONFIRMED.to_owned()).into_iter().collect(),
        }
    }
}

/// The result of a deployment.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct DeployedWorkflows {
    /// The deployed versions.
    pub workflows: Vec<DeployedWorkflow>,
}

impl From<&[v1::DeployedWorkflow]> for DeployedWorkflows {
    fn from(workflows: &[v1::DeployedWorkflow]) -> Self {
        Self { workflows: all(workflows) }
    }
}

/// The name of a version of a workflow that was deleted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct DeletedWorkflow {
    /// `namespace/name:version`.
    pub workflow: String,
}

impl From<&v1::DeleteWorkflowRequest> for DeletedWorkflow {
    fn from(request: &v1::DeleteWorkflowRequest) -> Self {
        Self { workflow: full_name(&request.namespace, &request.name, &request.version) }
    }
}
