//! The CloudEvents that Fleet itself publishes.
//!
//! Every member of a site writes the events about jobs and approvals into its state. So the order and the names of their fields
//! must never change.

use std::collections::BTreeMap;

use fleet_journal::error::ErrorObject;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

/// An event in the format CloudEvents 1.0.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct CloudEvent<Data> {
    /// The version of the format.
    #[schemars(extend("const" = "1.0"))]
    specversion: &'static str,
    /// Its id, which is unique at its source.
    id: String,
    /// Its origin.
    source: String,
    /// Its type.
    #[serde(rename = "type")]
    type_name: String,
    /// Its time.
    #[schemars(extend("format" = "date-time"))]
    time: String,
    /// What it is about.
    #[serde(skip_serializing_if = "Option::is_none")]
    subject: Option<String>,
    /// Its content.
    data: Data,
}

/// The attributes of an event.
#[derive(Clone, Debug)]
pub struct Attributes {
    /// Its id, which is unique at its source.
    pub id: String,
    /// Its origin.
    pub source: String,
    /// Its type.
    pub type_name: String,
    /// Its time in RFC 3339.
    pub time: String,
    /// What it is about.
    pub subject: Option<String>,
}

impl Attributes {
    /// The event with these attributes and `data`.
    pub fn with<Data>(self, data: Data) -> CloudEvent<Data> {
        let Self { id, source, type_name, time, subject } = self;
        CloudEvent { specversion: "1.0", id, source, type_name, time, subject, data }
    }
}

/// A job has started, was paused or resumed, or has ended.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct JobData {
    /// `WORKFLOW-JOB.NAMESPACE`.
    pub name: String,
    /// The workflow of a job that has started.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub definition: Option<Definition>,
    /// The time, under a name such as `startedAt`.
    #[serde(flatten)]
    pub at: BTreeMap<String, String>,
    /// The error of a job that has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorObject>,
}

/// The name of a workflow.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Definition {
    /// Its namespace.
    pub namespace: String,
    /// Its name in the namespace.
    pub name: String,
    /// Its version.
    pub version: String,
}

/// A task was created, started or retried, or has ended.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct TaskData {
    /// `WORKFLOW-JOB.NAMESPACE`.
    pub workflow: String,
    /// The position of the task in its file, as a JSON pointer.
    pub task: String,
    /// The time, under a name such as `startedAt`.
    #[serde(flatten)]
    pub at: BTreeMap<String, String>,
    /// The error of a task that has failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error: Option<ErrorObject>,
}

/// An approval was opened, has changed, or has ended.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ApprovalData<'a> {
    /// Its id.
    pub approval: String,
    /// The id of its job.
    pub job: String,
    /// The position of its task, as a JSON pointer.
    pub task: &'a str,
    /// The question.
    pub title: &'a str,
    /// Those who may decide now. Empty means everybody with that right.
    pub approvers: &'a [String],
    /// The current level of approvers, from 0.
    pub level: u32,
    /// The end of that level.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due_at: Option<String>,
    /// How it has ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub decision: Option<DecisionData<'a>>,
}

/// The end of an approval.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct DecisionData<'a> {
    /// `granted`, `denied`, `expired` or `withdrawn`.
    pub state: &'a str,
    /// Who has decided.
    pub by: &'a str,
    /// Their note; may be empty.
    pub note: &'a str,
    /// Whether it was an override in an emergency.
    #[serde(rename = "override")]
    pub is_override: bool,
}

/// An alert begins or ceases to fire.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct AlertData<'a> {
    /// The name of its rule.
    pub name: &'a str,
    /// Its severity.
    pub severity: &'a str,
    /// Its site.
    pub site: &'a str,
    /// Its node, if it is about one.
    pub node: Option<&'a str>,
    /// One line for people.
    pub summary: &'a str,
    /// The labels that identify it.
    pub labels: &'a BTreeMap<String, String>,
}

/// A webhook has received a request.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct WebhookData {
    /// The HTTP method.
    pub method: String,
    /// The selected headers.
    pub headers: Value,
    /// The parameters of the query.
    pub query: Value,
    /// The body.
    pub body: Value,
    /// The name that a known sender has given to its event.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<Option<String>>,
}

/// A trigger has found a new file.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FileData<'a> {
    /// The node that has it.
    pub node: &'a str,
    /// Its path.
    pub path: &'a str,
    /// The last part of its path.
    pub name: &'a str,
    /// Its size.
    pub bytes: u64,
    /// The time of its last change.
    pub modified_at: String,
    /// The path of its copy in the folder of the job that it starts. Without a copy, it equals `path`.
    pub copy_path: &'a str,
    /// Tells robots where that copy is stored.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub copy_id: Option<&'a str>,
}

/// A polling trigger has found a new item. The item itself is the input of its job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ItemData {
    /// Its key, as text.
    pub key: String,
}

/// A trigger has found a new message in a mailbox.
#[derive(Clone, Debug, serde::Deserialize, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct MailData {
    /// Its folder.
    pub folder: String,
    /// Its number in the folder.
    pub uid: u32,
    /// The version of the folder's numbers.
    pub uid_validity: u32,
    /// The time of its arrival at the server.
    pub received_at: String,
    /// The id that its sender has given it.
    pub message_id: Option<String>,
    /// The address of its sender.
    pub from: Option<String>,
    /// The name of its sender.
    pub from_name: Option<String>,
    /// Its subject.
    pub subject: Option<String>,
    /// The time that its sender has given it.
    pub date: Option<String>,
    /// Why the server does not deliver its header.
    pub error: Option<String>,
}

/// A form was submitted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FormData<'a> {
    /// The id of its schema.
    pub schema_id: &'a str,
    /// Whether the data was checked against that schema.
    pub validated: bool,
    /// What was entered.
    pub data: &'a Value,
}
