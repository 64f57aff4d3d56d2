//! The submission of a job, and the workflow in a request.

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::catalog_client::CatalogClient;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::{Moment, Text};
use crate::jobs::views::SubmittedJob;
use crate::jobs::wait_ms;

operations! {
    /// Run a workflow
    SUBMIT: Submission => SubmittedJob = "submit", FleetSubmit, Post "/jobs", submit;
}

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Submission {
    #[serde(flatten)]
    pub source: Source,
    /// Input of the workflow. The default is `{}`.
    #[serde(default)]
    pub input: Value,
    /// Site that runs the job. The default is the site that the workflow names, else that of the called node.
    #[serde(default)]
    pub site: Text,
    /// Tags that the robot must have.
    #[serde(default)]
    pub tags: Vec<String>,
    /// Priority, 0 to 20; higher runs first.
    pub priority: Option<u32>,
    /// Submit only once: a repeated request with the same key returns the same job. Also the header `Idempotency-Key`.
    #[serde(default)]
    pub idempotency_key: Text,
    /// Queue of the job.
    #[serde(default)]
    pub queue: Text,
    /// Unique name of the job in its queue.
    #[serde(default)]
    pub reference: Text,
    /// Start the job not before this time.
    #[serde(default)]
    pub not_before: Moment,
    /// Time until which the job must have ended.
    #[serde(default)]
    pub deadline: Moment,
    /// Respond when the job has ended, with its `state` and its `output` or `error`. After `timeoutMs`, `state` is the current one.
    /// This needs the action `job.get`.
    #[serde(default)]
    pub wait: bool,
    /// Longest wait, milliseconds, at most a minute. The default is a minute.
    pub timeout_ms: Option<u64>,
}

/// Submits `request` with the workflow of `source`.
///
/// # Errors
/// As the site responds.
pub async fn send(calls: &Calls, source: Source, mut request: v1::SubmitRequest) -> Result<v1::SubmitResponse, Error> {
    match source.name() {
        Some(name) => name.clone_into(&mut request.deployed),
        None => request.workflow = source.required(calls).await?,
    }
    calls.fleet(FleetClient::submit, request).await
}

pub(crate) async fn submit(calls: Calls, job: Submission) -> Result<SubmittedJob, Error> {
    if job.timeout_ms.is_some() && !job.wait {
        return Err(Error::new(ErrorKind::InvalidInput, "timeoutMs: it requires `wait`"));
    }
    let input = if job.input.is_null() { json!({}) } else { job.input };
    let request = v1::SubmitRequest {
        job_id: calls.change_id().as_bytes().to_vec(),
        input: input.to_string().into_bytes(),
        site: job.site.0,
        tags: job.tags,
        priority: job.priority,
        idempotency_key: job.idempotency_key.0,
        queue: job.queue.0,
        reference: job.reference.0,
        not_before_ms: job.not_before.ms(),
        deadline_ms: job.deadline.ms(),
        wait_ms: if job.wait { wait_ms(job.timeout_ms) } else { 0 },
        ..v1::SubmitRequest::default()
    };
    let mut response = send(&calls, job.source, request).await?;
    if job.wait && response.job.is_none() && response.warnings.is_empty() {
        let reason = "the node passed the request to another site";
        response.warnings.push(format!("the job was accepted, but its state is unknown: {reason}"));
    }
    Ok(SubmittedJob::from(&response))
}

/// A workflow to run.
#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Source {
    /// The workflow: a deployed one as `namespace/name` (its latest release) or `namespace/name:version`, or a definition as a
    /// JSON object. A name needs the action `workflow.get`.
    pub workflow: Value,
    /// The definition as text, JSON or YAML, instead of `workflow`.
    pub file: Option<String>,
    /// The definition as it was read from a disk, instead of both. The site reports a file that is empty or no text.
    #[serde(skip)]
    pub bytes: Option<Vec<u8>>,
}

impl Source {
    /// The deployed workflow `name`.
    pub fn deployed(name: String) -> Self {
        Self { workflow: Value::String(name), ..Self::default() }
    }

    /// The name of the deployed workflow, if the request has one instead of a definition.
    pub fn name(&self) -> Option<&str> {
        self.workflow.as_str().filter(|_| self.file.is_none())
    }

    /// The definition. Empty if the request names no workflow.
    pub(crate) async fn optional(self, calls: &Calls) -> Result<Vec<u8>, Error> {
        match (self.workflow, self.file) {
            (Value::Null, None) => Ok(self.bytes.unwrap_or_default()),
            (Value::Null, Some(text)) => Ok(text.into_bytes()),
            (Value::String(name), None) => {
                let request = named(&name)?;
                Ok(calls.fleet(CatalogClient::get_workflow, request).await?.file)
            }
            (definition @ Value::Object(_), None) => Ok(definition.to_string().into_bytes()),
            (_, None) => Err(wrong("workflow: use `namespace/name`, or a definition as a JSON object")),
            (_, Some(_)) => Err(wrong("use either `workflow` or `file`")),
        }
    }

    /// The definition.
    pub(crate) async fn required(self, calls: &Calls) -> Result<Vec<u8>, Error> {
        let (is_read, file) = (self.bytes.is_some(), self.optional(calls).await?);
        if file.is_empty() && !is_read {
            Err(wrong("name a deployed workflow in `workflow`, or send its text in `file`"))
        } else {
            Ok(file)
        }
    }
}

/// The request for the workflow called `namespace/name[:version]`, which jobs will run.
fn named(text: &str) -> Result<v1::GetWorkflowRequest, Error> {
    let refused = || wrong(format!("workflow: `{text}` is not `namespace/name` or `namespace/name:version`"));
    let (namespace, rest) = text.split_once('/').ok_or_else(refused)?;
    let (name, version) = rest.split_once(':').unwrap_or((rest, ""));
    if namespace.is_empty() || name.is_empty() || rest.ends_with(':') {
        return Err(refused());
    }
    let [namespace, name, version] = [namespace, name, version].map(str::to_owned);
    Ok(v1::GetWorkflowRequest { namespace, name, version, confirmed: true })
}

fn wrong(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_of_a_workflow_is_optional() {
        let parts = |text: &str| named(text).map(|request| (request.namespace, request.name, request.version));
        let expected = |version: &str| ("a".to_owned(), "b".to_owned(), version.to_owned());
        assert_eq!(parts("a/b").unwrap(), expected(""));
        assert_eq!(parts("a/b:1.0.0").unwrap(), expected("1.0.0"));
        for text in ["", "a", "/b", "a/", "a/b:"] {
            assert_eq!(named(text).unwrap_err().kind, ErrorKind::InvalidInput, "{text}");
        }
    }
}
