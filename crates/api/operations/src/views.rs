//! The JSON objects that Fleet returns to people and programs, made from protocol messages. `fleetctl -o json` prints
//! them.
//!
//! Keys are camelCase, times are RFC 3339, and absent values are `null`. The messages in `proto/` describe each
//! field, and a field has a doc comment only if it says something else.
//!
//! Invariant: keys, their order and their nulls are a contract. A test compares each object with
//! `tests/expected.txt`, or with a literal in its own module.

pub mod alert;
pub mod approval;
pub mod audit;
pub mod backup;
pub mod batch;
pub mod connection;
pub mod contract;
pub mod diagnostics;
pub mod event;
pub mod file;
pub mod folder;
pub mod grant;
pub mod graph;
pub mod incident;
pub mod job;
pub mod key;
pub mod lease;
pub mod maintenance;
pub mod monitor;
pub mod node;
pub mod node_log;
pub mod outbox;
pub mod policy;
pub mod queue;
pub mod report;
pub mod retry;
pub mod run;
pub mod schedule;
pub mod secret;
pub mod service;
pub mod site;
pub mod state_entry;
pub mod states;
pub mod status;
pub mod token;
pub mod trigger;
pub mod validation;
pub mod variable;
pub mod workflow;

mod descriptions;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};

use fleet_core::{Digest, Timestamp};
pub use fleet_protocol::text::{job_id, size};
use serde_json::Value;

pub use alert::{AlertRules, Alerts, Announcement, NotifiedReceivers, Silence, TestedReceivers};
pub use approval::{Approval, Approvals, DecidedApproval};
pub use audit::{AuditCopies, AuditCopy, AuditEntries, AuditEntry};
pub use backup::{Archive, Archives, Backup, BackupReport, Backups, CreatedBackups, Restore};
pub use diagnostics::{BundleFile, Checklist, Config, ConfigDiff, MissingPart, ReloadedConfig, SupportBundle};
pub use event::{Event, Events, PublishedEvent, Subscription, Subscriptions};
pub use file::{JobFile, JobFiles};
pub use grant::{Grant, Grants};
pub use incident::{Incident, Incidents};
pub use job::{Job, JobDefinition, JobJournal, JobLogs, Jobs, JournalRecord, LogChunk, SubmittedJob, Task};
pub use key::{Caller, ChangedUser, CreatedKey, DeletedRole, Key, Keys, RevokedKey, Role, Roles, Session, User, Users};
pub use lease::{Claim, Lease};
pub use monitor::{Health, Performance, StreamConsumer, Streams};
pub use node::{Node, Nodes, RemovedNode};
pub use node_log::{LogArchive, LogArchives, NodeLogLine, NodeLogSource, NodeLogs};
pub use outbox::{AbandonedSite, MovedJob, Outbox, OutboxJob};
pub use policy::{Policies, Policy};
pub use queue::{AddedJobs, ChangedJobs, DeletedQueue, Queue, Queues};
pub use report::{Report, SecurityReport, WorkflowFigures, growth};
pub use retry::{RetryPlan, RetryPlans};
pub use run::{TaskRun, TaskRunData, TaskRuns};
pub use schedule::{ControlledSchedule, PutSchedule, Schedule, Schedules, Ticks};
pub use secret::{Secret, Secrets};
pub use service::{
    Breaker, Breakers, ScaledServices, Service, ServiceFile, ServiceHistory, ServiceLogs, ServicePlan, ServicePlans,
    Services,
};
pub use site::{Recovery, RemovedSite, Site, Sites};
pub use status::{Check, Checks, Overview, Status, Version};
pub use token::{CreatedToken, RevokedToken, Token, Tokens};
pub use trigger::{Trigger, Triggers};
pub use validation::{FileReport, Problem, Severity, Validation};
pub use workflow::{DeletedWorkflow, DeployedWorkflow, DeployedWorkflows, Workflow, Workflows};

/// A time in milliseconds since 1970 as RFC 3339 text; `None` for 0, which means that it is not set.
pub fn time(milliseconds: u64) -> Option<String> {
    (milliseconds > 0).then(|| Timestamp(milliseconds).to_string())
}

/// A time of a view as milliseconds since 1970.
pub fn time_ms(time: &Option<String>) -> Option<u64> {
    time.as_ref()?.parse::<jiff::Timestamp>().ok()?.as_millisecond().try_into().ok()
}

/// A JSON document that was sent as bytes; `null` if it is empty, a string if it is not JSON.
pub fn document(bytes: &[u8]) -> Value {
    if bytes.is_empty() {
        return Value::Null;
    }
    serde_json::from_slice(bytes).unwrap_or_else(|_| Value::String(String::from_utf8_lossy(bytes).into_owned()))
}

fn digest(bytes: &[u8]) -> Option<String> {
    Digest::from_slice(bytes).map(|digest| digest.to_string())
}

fn text(text: &str) -> Option<String> {
    (!text.is_empty()).then(|| text.to_owned())
}

/// The state with this `word`; `None` if it is empty.
fn optional_state<State: for<'a> From<&'a str>>(word: &str) -> Option<State> {
    (!word.is_empty()).then(|| word.into())
}

fn all<'a, Message, View: From<&'a Message>>(messages: &'a [Message]) -> Vec<View> {
    messages.iter().map(View::from).collect()
}

/// Numbers by name, sorted by name: the order of a [`HashMap`] changes from run to run.
fn counts<N: Copy + Into<u64>>(numbers: &HashMap<String, N>) -> BTreeMap<String, u64> {
    numbers.iter().map(|(name, number)| (name.clone(), (*number).into())).collect()
}
