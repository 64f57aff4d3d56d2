//! Rules that notify about failed jobs: which jobs they match, when they notify, and their messages. Pure.
//!
//! The first failure notifies at once. While more follow, the pauses between the messages grow, and each message sums up the
//! failures of its pause.

use std::time::Duration;

use fleet_core::text::cut;
use fleet_core::{Digest, JobId, Timestamp};
use fleet_model::jobs::record::JobState;
use fleet_site_access::documents::Document;
use reqwest::Url;
use serde::{Deserialize, Serialize};

use crate::limits::{NAME_BYTES_MAX, TITLE_BYTES_MAX};
use crate::notice::{Kind, Notice, Severity};
use crate::text::line;

/// The pause after the first message. Each further one is four times as long.
const PAUSE_MIN: Duration = Duration::from_secs(10);
const PAUSE_MAX: Duration = Duration::from_secs(15 * 60);
/// A failure this long after the last message begins a new series.
const SERIES_ENDS_AFTER: Duration = Duration::from_secs(30 * 60);
/// The jobs that a message describes.
const EXAMPLES_MAX: usize = 5;
/// Longest error of one job in a message, bytes.
const ERROR_BYTES_MAX: usize = 400;

/// The kind of object whose jobs a rule watches.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Subject {
    /// All versions of a workflow.
    Workflow,
    /// A queue.
    Queue,
    /// A schedule.
    Schedule,
}

impl Subject {
    /// The kind with this name.
    pub fn parse(name: &str) -> Option<Self> {
        [Self::Workflow, Self::Queue, Self::Schedule].into_iter().find(|subject| subject.as_str() == name)
    }

    /// Its name.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Workflow => "workflow",
            Self::Queue => "queue",
            Self::Schedule => "schedule",
        }
    }
}

/// A rule. It is stored under its [key](Self::key).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FailureRule {
    /// The kind of its subject.
    pub kind: Subject,
    /// The name of its subject.
    pub name: String,
    /// The name of its receiver.
    pub receiver: String,
    /// Its author.
    pub by: String,
    /// The position in the site's run marks up to which it has notified, or at which it was created.
    pub position: u64,
    /// The time of its last message.
    pub notified_at: Option<Timestamp>,
    /// The pause after that message, milliseconds.
    pub pause_ms: u64,
    /// For a schedule: the number of its times that needed no message, or have had one.
    #[serde(default)]
    pub times_seen: u64,
}

impl Document for FailureRule {
    const KIND: &'static str = "failure-rule";
}

/// A job that has failed and is not retried.
#[derive(Clone, Debug)]
pub struct FailedJob {
    /// Its id.
    pub id: JobId,
    /// Its final state.
    pub state: JobState,
    /// `namespace/name` of its workflow.
    pub workflow: String,
    /// Its queue.
    pub queue: String,
    /// The schedule that created it, or the job that it retries.
    pub schedule: Option<String>,
    /// Its reference in the queue.
    pub reference: Option<String>,
    /// The site to which this site has sent it.
    pub other_site: Option<String>,
}

/// The failures about which a rule has not notified yet.
#[derive(Clone, Debug)]
pub struct Failures {
    /// The position of the first one.
    pub first: u64,
    /// The time of the first one.
    pub since: Timestamp,
    /// Their number.
    pub count: u64,
    /// The first few.
    pub examples: Vec<FailedJob>,
}

impl Failures {
    /// Failures that begin at this position and time.
    pub const fn new(first: u64, since: Timestamp) -> Self {
        Self { first, since, count: 0, examples: Vec::new() }
    }

    /// Counts `job`.
    pub fn add(&mut self, job: &FailedJob) {
        self.count += 1;
        if self.examples.len() < EXAMPLES_MAX {
            self.examples.push(job.clone());
        }
    }
}

impl FailureRule {
    /// The name of its document. Two rules with the same subject and receiver are the same.
    pub fn key(&self) -> String {
        Digest::of(format!("{} {} {}", self.kind.as_str(), self.name, self.receiver).as_bytes()).to_string()
    }

    /// Whether it must notify about `job`, which has ended at `position`.
    pub fn matches(&self, job: &FailedJob, position: u64) -> bool {
        let name = match self.kind {
            Subject::Workflow => Some(&job.workflow),
            Subject::Queue => Some(&job.queue),
            Subject::Schedule => job.schedule.as_ref(),
        };
        position > self.position && name == Some(&self.name)
    }

    /// Whether its pause is over. A clock that was ahead must not delay messages.
    pub fn may_notify(&self, now: Timestamp) -> bool {
        self.notified_at.is_none_or(|at| now < at || now.0 - at.0 >= self.pause_ms)
    }

    /// The rule after its message about `failures`, which are all up to `position`.
    #[must_use]
    pub fn notified(&self, failures: &Failures, position: u64, now: Timestamp) -> Self {
        Self { position, ..self.paused(failures.since, now) }
    }

    /// The rule after a message at `now` about something that began at `since`.
    pub(crate) fn paused(&self, since: Timestamp, now: Timestamp) -> Self {
        let continues = self.notified_at.is_some_and(|at| since.saturating_since(at) < SERIES_ENDS_AFTER);
        let pause = if continues { Duration::from_millis(self.pause_ms.saturating_mul(4)) } else { PAUSE_MIN };
        let pause_ms = u64::try_from(pause.clamp(PAUSE_MIN, PAUSE_MAX).as_millis()).unwrap_or(u64::MAX);
        Self { notified_at: Some(now), pause_ms, ..self.clone() }
    }

    /// The message about `failures`. `errors` are those of their examples.
    pub fn notice(&self, failures: &Failures, errors: &[String], now: Timestamp) -> Notice {
        let (kind, name, count) = (self.kind.as_str(), &self.name, failures.count);
        let mut labels = vec![(kind, name.clone()), ("failures", count.to_string())];
        let mut parts: Vec<_> = failures.examples.iter().zip(errors).map(|(job, error)| describe(job, error)).collect();
        let (title, page) = if let [job] = failures.examples.as_slice() {
            labels.extend([("workflow", job.workflow.clone()), ("job", job.id.to_string())]);
            labels.extend(job.reference.clone().map(|reference| ("reference", reference)));
            let which = job.reference.as_ref().map_or_else(|| "A job".to_owned(), |name| format!("Job {name}"));
            (format!("{which} of {kind} {name} has failed"), format!("/jobs/{}", job.id))
        } else {
            let more = count - failures.examples.len() as u64;
            parts.extend((more > 0).then(|| format!("And {more} more.")));
            (format!("{count} jobs of {kind} {name} have failed"), jobs_page(kind, name))
        };
        let id = format!("failure-{}-{}", cut(&self.key(), 16), failures.first);
        Notice {
            text: parts.join("\n\n"),
            labels: labels
                .into_iter()
                .map(|(label, value)| (label.to_owned(), line(&value, TITLE_BYTES_MAX)))
                .collect(),
            page,
            ..Notice::new(id, Kind::Message, Severity::Warning, line(&title, TITLE_BYTES_MAX), now)
        }
    }
}

/// The list of the jobs of a subject. The name of a schedule may have any character.
fn jobs_page(kind: &str, name: &str) -> String {
    let address = Url::parse_with_params("page:/jobs", [(kind, name)]).ok();
    format!("/jobs?{}", address.as_ref().and_then(Url::query).unwrap_or_default())
}

fn describe(job: &FailedJob, error: &str) -> String {
    let state = match job.state {
        JobState::TimedOut => "timed out",
        JobState::DeadLettered => "dead letter",
        _ => "failed",
    };
    let lines = [
        Some(format!("Workflow: {} ({state})", line(&job.workflow, NAME_BYTES_MAX))),
        job.reference.as_ref().map(|reference| format!("Reference: {}", line(reference, 2 * NAME_BYTES_MAX))),
        job.other_site.as_ref().map(|site| format!("Site: {site}")),
        Some(format!("Error: {}", line(error, ERROR_BYTES_MAX))),
        Some(format!("Details: fleetctl job get {}", job.id)),
    ];
    lines.into_iter().flatten().collect::<Vec<_>>().join("\n")
}
