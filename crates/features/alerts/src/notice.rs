//! A message for receivers, independent of their formats. Pure.

use fleet_core::Timestamp;
use fleet_core::text::printable;
use fleet_site_access::documents::Document;
use serde::{Deserialize, Serialize};

use crate::incident::Level;
use crate::labels::Labels;

/// How urgent a message is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// Nobody has to act.
    Info,
    /// Somebody should act soon.
    Warning,
    /// Somebody must act now.
    Critical,
}

impl Severity {
    /// Reads its name, a common other word, or the severity of an incident.
    pub fn parse(text: &str) -> Option<Self> {
        match text.trim().to_ascii_lowercase().as_str() {
            "info" | "none" => Some(Self::Info),
            "warning" | "warn" => Some(Self::Warning),
            "error" | "page" => Some(Self::Critical),
            other => Level::parse(other).map(Level::severity),
        }
    }

    /// The severity that a label means. An unknown one is a warning.
    pub fn of_label(text: &str) -> Self {
        Self::parse(text).unwrap_or(Self::Warning)
    }

    /// Its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warning => "warning",
            Self::Critical => "critical",
        }
    }
}

/// What a message is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Kind {
    /// An alert.
    Alert,
    /// An incident.
    Incident,
    /// An open approval.
    Approval,
    /// An announcement.
    Announcement,
    /// A text from `notify`, a test, or failed jobs.
    Message,
}

impl Kind {
    /// All kinds by name.
    pub const ALL: [(&str, Self); 5] = [
        ("alert", Self::Alert),
        ("incident", Self::Incident),
        ("approval", Self::Approval),
        ("announcement", Self::Announcement),
        ("message", Self::Message),
    ];

    /// The names of `kinds`.
    pub(crate) fn names(kinds: &[Self]) -> Vec<String> {
        Self::ALL.iter().filter(|(_, kind)| kinds.contains(kind)).map(|(name, _)| (*name).to_owned()).collect()
    }
}

/// The state of the subject of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Status {
    /// It is new, or still needs somebody.
    Firing,
    /// Somebody works on it.
    Acknowledged,
    /// It is over.
    Resolved,
}

impl Status {
    /// Its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Firing => "firing",
            Self::Acknowledged => "acknowledged",
            Self::Resolved => "resolved",
        }
    }
}

/// A message. It is stored as `RECEIVER/NUMBER` until the receiver has accepted it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Notice {
    /// The same in each attempt, so that receivers can drop repeats.
    pub id: String,
    /// The same in all messages about one subject.
    pub key: String,
    /// Its kind.
    pub kind: Kind,
    /// The state of its subject.
    pub status: Status,
    /// Its severity.
    pub severity: Severity,
    /// How often its incident was escalated.
    pub escalations: u32,
    /// One line.
    pub title: String,
    /// More text; may be empty.
    pub text: String,
    /// The labels of its alert, or the facts about its failed jobs.
    pub labels: Labels,
    /// The path of its page in the web UI.
    pub page: String,
    /// When it was created.
    pub at: Timestamp,
    /// The email addresses that have it, while the mail server postpones it for others.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub reached: Vec<String>,
}

impl Document for Notice {
    const KIND: &'static str = "notification";
}

impl Notice {
    /// The message without characters that would change how a receiver shows it.
    pub(crate) fn printable(&self) -> Self {
        let labels = self.labels.iter().map(|(name, value)| (printable(name), printable(value))).collect();
        Self { title: printable(&self.title), text: printable(&self.text), labels, ..self.clone() }
    }

    /// The first message about a new subject.
    pub fn new(id: String, kind: Kind, severity: Severity, title: String, at: Timestamp) -> Self {
        Self {
            key: id.clone(),
            id,
            kind,
            status: Status::Firing,
            severity,
            escalations: 0,
            title,
            text: String::new(),
            labels: Labels::new(),
            page: "/".to_owned(),
            at,
            reached: Vec::new(),
        }
    }
}
