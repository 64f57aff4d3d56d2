//! The events in a job's journal. They are sufficient to replay the job.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cloud_event::CloudEvent;
use crate::error::ErrorObject;
use crate::folder::FolderState;
use crate::kept::{KeptStep, Rule};
use crate::notice::Notice;

/// The beginning of the JSON of [`Event::Retried`].
const RETRIED: &[u8] = br#"{"event":"retried","#;

/// The position of an effect or timer in a run: task pointer, loop indices, fork branch and retry number. It is the
/// same on every replay; together with the job id it is the effect's key. It is percent-encoded ASCII, so it can be
/// used in a header unchanged.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct EffectPath(pub String);

/// Why the result of a process may be wrong.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ProcessWarning {
    /// The output in it could also be read in another encoding. Only stored journals have it.
    GuessedEncoding,
    /// Programs that the process had started were still running, and were killed.
    KilledDescendants,
    /// The output seems to show a secret in a form that was not masked.
    ShownSecret,
    /// The output is not UTF-8, and a secret has too little ASCII to be recognized in every code page.
    UncheckedOutput,
    /// A text in the result was replaced, because a secret has the same text.
    MaskedResult,
    /// An integer in a response has lost digits.
    RoundedInteger,
    /// Python may have read UTF-8 in a code page of Windows.
    PythonEncoding,
    /// A connector has saved a download in which it could not look for an error.
    UncheckedDownload,
    /// A request or a message had the reference of an upload instead of its content.
    UnsentUpload,
}

/// An event in a job's history. Every event carries its wall time, the only time that the interpreter knows.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum Event {
    /// The first record: a robot started the job.
    Started {
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The time for which a schedule has started the job, milliseconds since the epoch.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        scheduled_ms: Option<u64>,
    },
    /// An effect with `onLost: fail` is about to start.
    EffectStarted {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// An effect ended.
    EffectEnded {
        /// The effect's path.
        path: EffectPath,
        /// When it began, milliseconds since the epoch.
        started_ms: u64,
        /// When it ended, milliseconds since the epoch.
        at_ms: u64,
        /// Its result or error.
        outcome: Outcome,
        /// Last bytes of its standard output, empty if it has none.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        stdout_tail: String,
        /// Last bytes of its standard error, empty if it has none.
        #[serde(default, skip_serializing_if = "String::is_empty")]
        stderr_tail: String,
        /// The doubts about the result of a process.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        warnings: Vec<ProcessWarning>,
        /// The session of a tool server after this call, if the server has responded.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        session: Option<ToolSession>,
        /// The files that it produced.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        files: Vec<JobFile>,
    },
    /// The robot was lost while running an effect with `onLost: fail`.
    EffectLost {
        /// The effect's path.
        path: EffectPath,
        /// When the loss was detected, milliseconds since the epoch.
        at_ms: u64,
    },
    /// A timer has expired.
    TimerFired {
        /// The timer's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// The job emitted an event. It is published by this record.
    EventEmitted {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The event.
        cloud_event: CloudEvent,
    },
    /// A listener accepted an event.
    EventReceived {
        /// The listener's path.
        path: EffectPath,
        /// The event's position in the site's log of events, from 1.
        position: u64,
        /// When it was read, milliseconds since the epoch.
        at_ms: u64,
        /// The event.
        cloud_event: CloudEvent,
    },
    /// A listener has read all events up to this position. Those without a record of their own did not fit.
    EventsRead {
        /// The listener's path.
        path: EffectPath,
        /// The position of the last event.
        position: u64,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// Whether the site had deleted events of the listener's types before it could read them.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_gap: bool,
    },
    /// A child job or an approval begins with this record.
    ChildBegun {
        /// The effect's path.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The id of the child job or approval.
        job: String,
        /// The version of the workflow that the child job runs; empty for an approval.
        version: String,
        /// Whether the child job is awaited, and cleans up if it is cancelled. Its parent then waits for that.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        has_cleanup: bool,
    },
    /// A child job ended while its parent was waiting for it.
    ChildEnded {
        /// The path of the effect that started it.
        path: EffectPath,
        /// When its end was reported, milliseconds since the epoch.
        at_ms: u64,
        /// The child job's id.
        job: String,
        /// Its result or error.
        outcome: Outcome,
        /// Whether it ended after a timeout around it, which the parent could not enforce in time.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_late: bool,
    },
    /// The parent is no longer waiting for a child job, which is cancelled.
    ChildLeft {
        /// The path of the effect that started it.
        path: EffectPath,
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The child job's id.
        job: String,
        /// Why its work may remain, if the parent has waited for its cleanup.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        warning: Option<String>,
    },
    /// The interpreter exceeded its wall time limit: the job fails.
    Overrun {
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// The job continues an ended one. This is the first record, and the one after those of the ended job.
    Continued {
        /// The ended job's id.
        job: String,
        /// When it continues, milliseconds since the epoch; 0 in the first record.
        at_ms: u64,
    },
    /// The job failed, and its queue runs it again. The next attempt begins with [`Event::Started`].
    /// The interpreter decides which earlier records still count.
    Retried {
        /// Position of the record with the failure, where the job continues. `None`: it starts from the beginning.
        failed: Option<u32>,
        /// When the attempt failed, milliseconds since the epoch.
        at_ms: u64,
    },
    /// Steps of the ended job that this one continues, for requests that it makes after its first effect. These records
    /// precede [`Event::Started`].
    Kept {
        /// Always 0, because the record precedes the start.
        at_ms: u64,
        /// The steps, in the order of the ended job's journal.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        steps: Vec<KeptStep>,
        /// The names of the tasks that the ended job's workflow did not have.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        inserted: Vec<String>,
        /// The digests of the items in the loops of the ended job.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        items: Vec<String>,
        /// The number of the earlier job since whose acceptance the listeners receive events.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        first_number: Option<u64>,
        /// The rules for this job.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        rules: Vec<Rule>,
    },
    /// The state of the interpreter after all earlier records. It only shortens a replay, and changes nothing in the job.
    Checkpoint {
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The state in the robot's format, as Base64.
        state: String,
    },
    /// The job was cancelled or has missed a deadline, and its workflow may clean up.
    Cancelled {
        /// When, milliseconds since the epoch.
        at_ms: u64,
    },
    /// A child job is cancelled by this record. Its parent still waits for its end.
    ChildCancelled {
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The child job's id.
        job: String,
    },
    /// The code has news for its callers. It precedes the record of its turn, and changes nothing in the interpreter.
    Notice {
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The news.
        notice: Notice,
    },
    /// A step has changed the job's folder. It precedes the record of that step.
    FolderChanged {
        /// When, milliseconds since the epoch.
        at_ms: u64,
        /// The folder after the change.
        folder: Box<FolderState>,
    },
}

impl Event {
    /// The start of a job that no schedule has started.
    pub const fn started(at_ms: u64) -> Self {
        Self::Started { at_ms, scheduled_ms: None }
    }

    /// The end of an effect that took no time and has only an outcome.
    pub fn effect_ended(path: EffectPath, at_ms: u64, outcome: Outcome) -> Self {
        let (stdout_tail, stderr_tail, session, files) = Default::default();
        Self::EffectEnded {
            path,
            started_ms: at_ms,
            at_ms,
            outcome,
            stdout_tail,
            stderr_tail,
            warnings: Vec::new(),
            session,
            files,
        }
    }

    /// The time of the event, milliseconds since the epoch.
    pub fn at_ms(&self) -> u64 {
        match self {
            Self::Started { at_ms, .. }
            | Self::EffectStarted { at_ms, .. }
            | Self::EffectEnded { at_ms, .. }
            | Self::EffectLost { at_ms, .. }
            | Self::TimerFired { at_ms, .. }
            | Self::EventEmitted { at_ms, .. }
            | Self::EventReceived { at_ms, .. }
            | Self::EventsRead { at_ms, .. }
            | Self::ChildBegun { at_ms, .. }
            | Self::ChildEnded { at_ms, .. }
            | Self::ChildLeft { at_ms, .. }
            | Self::Continued { at_ms, .. }
            | Self::Retried { at_ms, .. }
            | Self::Kept { at_ms, .. }
            | Self::Checkpoint { at_ms, .. }
            | Self::Notice { at_ms, .. }
            | Self::FolderChanged { at_ms, .. }
            | Self::Cancelled { at_ms }
            | Self::ChildCancelled { at_ms, .. }
            | Self::Overrun { at_ms } => *at_ms,
        }
    }

    /// The path of the request that the event is about.
    pub fn path(&self) -> Option<&EffectPath> {
        match self {
            Self::EffectStarted { path, .. }
            | Self::EffectEnded { path, .. }
            | Self::EffectLost { path, .. }
            | Self::TimerFired { path, .. }
            | Self::EventEmitted { path, .. }
            | Self::EventReceived { path, .. }
            | Self::EventsRead { path, .. }
            | Self::ChildBegun { path, .. }
            | Self::ChildEnded { path, .. }
            | Self::ChildLeft { path, .. } => Some(path),
            Self::Started { .. }
            | Self::Overrun { .. }
            | Self::Cancelled { .. }
            | Self::ChildCancelled { .. }
            | Self::Continued { .. }
            | Self::Retried { .. }
            | Self::Checkpoint { .. }
            | Self::Notice { .. }
            | Self::FolderChanged { .. }
            | Self::Kept { .. } => None,
        }
    }

    /// The same answer for the request at `new_path`, at the time `new_ms`.
    #[must_use]
    pub fn moved(mut self, new_path: &EffectPath, new_ms: u64) -> Self {
        if let Self::EffectEnded { started_ms, .. } = &mut self {
            *started_ms = new_ms.min(*started_ms);
        }
        if let Self::EffectEnded { path, at_ms, .. }
        | Self::EffectLost { path, at_ms }
        | Self::TimerFired { path, at_ms }
        | Self::EventEmitted { path, at_ms, .. }
        | Self::EventReceived { path, at_ms, .. }
        | Self::EventsRead { path, at_ms, .. }
        | Self::ChildBegun { path, at_ms, .. }
        | Self::ChildEnded { path, at_ms, .. } = &mut self
        {
            (*path, *at_ms) = (new_path.clone(), new_ms);
        }
        self
    }
}

/// Whether this JSON of an event is [`Event::Retried`]. It reads only the beginning.
pub fn is_retried(event: &[u8]) -> bool {
    event.starts_with(RETRIED)
}

/// Whether the result of a turn, or its outline, has more than changes of the steps that the code has left.
#[must_use]
pub fn has_requests(turn: &Value) -> bool {
    !turn.is_null() && turn["requests"].as_array().is_none_or(|requests| !requests.is_empty())
}

/// What a tool server holds after a call.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ToolSession {
    /// The session with this id has state that later calls depend on.
    Open(String),
    /// No later call depends on it.
    Stateless,
}

/// A file that a task produced. Nodes store its content outside of the journal.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct JobFile {
    /// Its name, without a folder or control characters. Several files of a job may have the same name.
    pub name: String,
    /// Its media type, as the tool reported it.
    pub media_type: String,
    /// Its size in bytes.
    pub size: u64,
    /// The SHA-256 of its content, in hexadecimal.
    pub sha256: String,
    /// Whether a majority of the site's voters stores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub replicated: bool,
    /// How long the workflow wants to keep it, milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub keep_ms: Option<u64>,
}

/// The result or error of an effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Outcome {
    /// The result.
    Ok(Value),
    /// The error. The interpreter adds the instance.
    Err(ErrorObject),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retried_is_recognized_by_its_first_bytes() {
        for failed in [None, Some(7)] {
            let event = serde_json::to_vec(&Event::Retried { failed, at_ms: 5 }).unwrap();
            assert!(is_retried(&event));
        }
        let text = serde_json::to_string(&Event::Retried { failed: Some(7), at_ms: 5 }).unwrap();
        assert_eq!(text, r#"{"event":"retried","failed":7,"atMs":5}"#);
        assert!(!is_retried(&serde_json::to_vec(&Event::started(5)).unwrap()));
    }
}
