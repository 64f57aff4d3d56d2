//! Approvals: tasks that wait for the decision of a person.
//!
//! An approval has an id like a job, and its job waits for it as for a child job. So its result is in `JOB_ENDINGS`.

mod event;

use std::time::Duration;

use fleet_core::{JobId, Timestamp};
use fleet_journal::error::ErrorObject;
use fleet_store::{Content, Error};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use crate::jobs::record::Ending;
use crate::jobs::record::journal::json;

pub use event::ApprovalStep;

/// The request of a task. The journal record that opens the approval contains it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ApprovalRequest {
    /// Id of the approval, derived from the job and the effect.
    pub approval: JobId,
    /// JSON pointer of the task.
    pub task: String,
    /// The question.
    pub title: String,
    /// More text for the approvers, and the shown data; may be empty. Read it with [`Self::details`].
    pub description: String,
    /// JSON Schema of the response; `None`: no form.
    pub form: Option<Content>,
    /// Interval of reminders, milliseconds.
    pub remind_ms: Option<u64>,
    /// The levels of approvers, in the order of escalation.
    pub levels: Vec<EscalationLevel>,
}

/// Separates the text of a description from the shown data. JSON never contains this character.
const BEFORE_SHOWN: char = '\u{1e}';

impl ApprovalRequest {
    /// The description with this `text` and the `shown` data. They share a field, because releases fix the encoding of the record.
    pub fn description_of(text: String, shown: Map<String, Value>) -> String {
        let is_plain = shown.is_empty() && !text.contains(BEFORE_SHOWN);
        if is_plain { text } else { format!("{text}{BEFORE_SHOWN}{}", Value::Object(shown)) }
    }

    /// The text and the shown data.
    pub fn details(&self) -> (&str, Map<String, Value>) {
        let parts = self.description.rsplit_once(BEFORE_SHOWN);
        let read = parts.and_then(|(text, shown)| Some((text, serde_json::from_str(shown).ok()?)));
        read.unwrap_or_else(|| (&self.description, Map::new()))
    }
}

/// Approvers, and their time for the decision.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EscalationLevel {
    /// Names or groups of the approvers; empty: any operator.
    pub by: Vec<String>,
    /// Their time, milliseconds; `None`: without a limit.
    pub within_ms: Option<u64>,
}

/// An approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Approval {
    /// The job that waits for it.
    pub job: JobId,
    /// The request.
    pub request: ApprovalRequest,
    /// Position in the order of creation: higher than that of every approval that was open at that time.
    pub number: u64,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The current level, from 0.
    pub level: u32,
    /// When the current level ends.
    pub due: Option<Timestamp>,
    /// When the next reminder is sent.
    pub remind_at: Option<Timestamp>,
    /// The decision; `None` while it is open.
    pub decision: Option<Decision>,
}

/// The end of an approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    /// The decision.
    pub verdict: ApprovalVerdict,
    /// Name of the person who decided; `system` if the approval expired or was withdrawn.
    pub by: String,
    /// Time of the decision.
    pub at: Timestamp,
    /// A note or reason; may be empty.
    pub note: String,
    /// Whether the decision was an emergency override.
    pub is_override: bool,
}

/// How an approval ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ApprovalVerdict {
    /// Granted.
    Granted,
    /// Denied.
    Denied,
    /// There was no decision in time.
    Expired,
    /// The job no longer waits for it.
    Withdrawn,
}

impl ApprovalVerdict {
    /// Name of the verdict on the command line and in JSON.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Granted => "granted",
            Self::Denied => "denied",
            Self::Expired => "expired",
            Self::Withdrawn => "withdrawn",
        }
    }
}

fn later(now: Timestamp, length_ms: u64) -> Timestamp {
    now.saturating_add(Duration::from_millis(length_ms))
}

impl Approval {
    /// `open`, or how it ended.
    pub fn state(&self) -> &'static str {
        self.decision.as_ref().map_or("open", |decision| decision.verdict.as_str())
    }

    /// The approvers of the current level.
    pub fn approvers(&self) -> &[String] {
        let level = self.request.levels.get(self.level as usize);
        level.map(|level| level.by.as_slice()).unwrap_or_default()
    }

    /// The time at which it expires, goes to the next level or needs a reminder, if it is open.
    pub fn next_time(&self) -> Option<Timestamp> {
        let times = self.due.into_iter().chain(self.remind_at);
        if self.decision.is_none() { times.min() } else { None }
    }

    /// Starts `level` at `now`, with its time limit and the next reminder.
    pub fn ask(&mut self, level: u32, now: Timestamp) {
        self.level = level;
        let within_ms = self.request.levels.get(level as usize).and_then(|level| level.within_ms);
        self.due = within_ms.map(|within_ms| later(now, within_ms));
        self.remind_later(now);
    }

    /// Plans the next reminder from `now`.
    pub fn remind_later(&mut self, now: Timestamp) {
        self.remind_at = self.request.remind_ms.map(|remind_ms| later(now, remind_ms));
    }

    /// The result for the job if the approval was denied or expired. Each member writes it into its state, so its
    /// texts must never change.
    ///
    /// # Errors
    /// If it cannot be written as JSON.
    pub fn refusal(&self, decision: &Decision) -> Result<Ending, Error> {
        let (title, mut detail) = match decision.verdict {
            ApprovalVerdict::Denied => {
                (fleet_core::error::APPROVAL_DENIED, format!("`{}` was denied by {}", self.request.title, decision.by))
            }
            _ => (fleet_core::error::APPROVAL_EXPIRED, format!("nobody decided `{}` in time", self.request.title)),
        };
        if !decision.note.is_empty() {
            detail.push_str(&format!(": {}", decision.note));
        }
        Ok(Ending::Error(Content::inline(json(&ErrorObject::standard("authorization", 403, title, detail))?)))
    }
}
