//! The messages between a robot and a process with code. Each is one line of JSON.

use std::collections::{BTreeMap, BTreeSet};

use fleet_workflow::expr::Val;
use fleet_workflow::machine::effect::code::{Ended, Left, PROCESS_STATUS};
use fleet_workflow::machine::event::{ErrorObject, Exception, Notice};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};

use crate::{Description, Package};

/// Precedes each message of a process. Its other output is for people.
pub const MESSAGE_MARK: u8 = 0x1e;

/// A message of the robot.
#[derive(Debug, Serialize)]
#[serde(tag = "type", rename_all = "camelCase", rename_all_fields = "camelCase")]
pub enum ToProcess<'a> {
    /// Asks whether steps can run. A process whose event loop is blocked does not respond.
    Ping,
    /// Lists the files of a program without running it.
    Pack {
        /// The package.
        sdk: Package,
        /// The absolute path of the main file.
        path: &'a str,
    },
    /// Imports a program.
    Load {
        /// The package.
        sdk: Package,
        /// The program's files.
        files: &'a BTreeMap<String, String>,
        /// The path of its main file.
        main: &'a str,
        /// Whether to install its libraries.
        installs: bool,
        /// Whether its jobs have folders. The project is then read-only, and another process installs the libraries.
        is_walled: bool,
    },
    /// Installs the libraries of a program, without importing it.
    Install {
        /// The package.
        sdk: Package,
        /// The program's files.
        files: &'a BTreeMap<String, String>,
        /// The path of its main file.
        main: &'a str,
    },
    /// Prepares a job. It has no response.
    Start {
        /// The workflow function: `namespace/name`.
        workflow: &'a str,
        /// The job's id.
        id: &'a str,
        /// The source of its random values.
        seed: &'a str,
        /// When it began, milliseconds since the epoch.
        started_ms: u64,
        /// The time for which a schedule has started it.
        scheduled_ms: Option<u64>,
        /// The name of its site.
        site: &'a str,
        /// The version of its workflow.
        version: &'a str,
        /// Its input.
        input: &'a Val,
        /// Its folder, if it has one.
        folder: Option<&'a std::path::Path>,
        /// Whether a broken rule for workflow functions fails the job. Otherwise it is only logged.
        enforces_rules: bool,
    },
    /// Runs a turn.
    Advance {
        /// The results that the process does not have yet.
        results: Vec<StepResult<'a>>,
    },
    /// Runs the function of a step.
    Run {
        /// The step.
        name: &'a str,
        /// Its idempotency key.
        key: &'a str,
        /// The attempt, from 1.
        attempt: u32,
        /// The workflow's secrets by name.
        secrets: &'a Value,
    },
    /// Asks the running function of a step to stop. It has no response.
    Stop {
        /// The step.
        name: &'a str,
    },
    /// Gives up a workflow function that waits, because its job has left the robot. None of its code runs again.
    Release,
}

/// An ended step, for the workflow function.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct StepResult<'a> {
    name: &'a str,
    at_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    value: Option<&'a Val>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<&'a ErrorObject>,
}

impl<'a> From<&'a Ended> for StepResult<'a> {
    fn from(Ended { name, at_ms, outcome }: &'a Ended) -> Self {
        Self { name, at_ms: *at_ms, value: outcome.as_ref().ok(), error: outcome.as_ref().err() }
    }
}

/// A message of the process.
#[derive(Debug, Deserialize)]
#[serde(tag = "type", rename_all = "camelCase")]
pub enum FromProcess {
    /// The response to [`ToProcess::Ping`].
    Pong,
    /// The response to [`ToProcess::Pack`].
    Packed(Packed),
    /// The response to [`ToProcess::Load`].
    Loaded {
        /// The workflows of the main file.
        workflows: Vec<Description>,
    },
    /// The response to [`ToProcess::Load`] if the libraries must be installed first.
    NeedsLibraries,
    /// The response to [`ToProcess::Install`].
    Installed,
    /// The process cannot do what was asked.
    Failed {
        /// Why.
        error: ProcessError,
    },
    /// The response to [`ToProcess::Advance`].
    Turn(Turn),
    /// The response to [`ToProcess::Run`].
    Ran {
        /// The step.
        name: String,
        /// The secrets that it has read: the name of each, and the keys to a part of it.
        #[serde(default)]
        read: Vec<Vec<String>>,
        /// How its function has ended.
        #[serde(flatten)]
        end: End,
    },
    /// The response to [`ToProcess::Release`].
    #[serde(rename_all = "camelCase")]
    Released {
        /// As [`Turn::has_children`]: whether the process must serve no further job.
        has_children: bool,
    },
    /// A running function reports its progress.
    Progress(Progress),
    /// Output for the job's log.
    Log {
        /// The step that has written it; `None` for the workflow function.
        step: Option<String>,
        /// Where it was written to.
        stream: Stream,
        /// The output.
        text: String,
    },
}

/// What the workflow function has done in a turn.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Turn {
    /// The requests since the last turn.
    pub requests: Vec<Map<String, Value>>,
    /// How the function has ended, if it has.
    pub end: Option<End>,
    /// All steps that the function has left without reading their results.
    #[serde(default)]
    pub left: BTreeMap<String, Left>,
    /// At the job's end: whether the process may have started a program, or the user's own code has left background
    /// work. The process then serves no further job.
    #[serde(default)]
    pub has_children: bool,
    /// Beside the request of a cleanup: whether a step has really started a program, which may have ended.
    #[serde(default)]
    pub has_started_programs: bool,
    /// The news for the job's callers. A state comes first.
    #[serde(default)]
    pub notices: Vec<Notice>,
    /// Only if the function continues as new, with the value of `end` as the input: the listeners that it has not read.
    pub unread: Option<BTreeSet<String>>,
}

impl Turn {
    /// Whether it has set a state, waited for a request, detached a child job or continued as new.
    #[must_use]
    pub fn is_of_long_job(&self) -> bool {
        let is_new = |request: &Map<String, Value>| {
            request.contains_key("requests") || request.get("kind").is_some_and(|kind| kind == "detach")
        };
        !self.notices.is_empty() || self.unread.is_some() || self.requests.iter().any(is_new)
    }
}

/// How far the function of a step has come.
#[derive(Clone, Debug, Deserialize)]
pub struct Progress {
    /// The step.
    pub step: String,
    /// The finished units of work.
    pub done: u64,
    /// All units, if they are known.
    pub total: Option<u64>,
    /// What it is doing.
    #[serde(default)]
    pub message: String,
}

/// The files of a program.
#[derive(Debug, Deserialize)]
pub struct Packed {
    /// The relative path of the main file.
    pub main: String,
    /// The text of each file, by its relative path.
    pub files: BTreeMap<String, String>,
    /// The container image that the program asks for.
    pub image: Option<String>,
    /// The files that the program neither imports nor names, such as other workflows of its project.
    #[serde(default)]
    pub unimported: std::collections::BTreeSet<String>,
}

/// An output stream.
#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Stream {
    /// Standard output.
    Stdout,
    /// Standard error.
    Stderr,
}

/// How a function has ended. A message with neither a `value` nor an `error` is not valid.
#[derive(Debug)]
pub struct End(pub Result<Value, ProcessError>);

impl<'de> Deserialize<'de> for End {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        use serde::de::Error;
        let mut members = Map::deserialize(deserializer)?;
        match (members.shift_remove("error"), members.shift_remove("value")) {
            (Some(error), _) => serde_json::from_value(error).map(|error| Self(Err(error))).map_err(D::Error::custom),
            (None, value) => value.map(|value| Self(Ok(value))).ok_or_else(|| D::Error::missing_field("value")),
        }
    }
}

/// An exception of the code, or another reason why the process has failed.
#[derive(Debug, Deserialize)]
pub struct ProcessError {
    /// Its kind, such as the class of the exception.
    pub title: String,
    /// Its message and stack trace.
    pub detail: String,
    /// Whether no retry can avoid it.
    #[serde(default, rename = "final")]
    pub is_final: bool,
    /// The step whose error the workflow function has not caught.
    pub step: Option<String>,
    /// What the workflow function learns about the exception of a step.
    pub exception: Option<Box<Exception>>,
}

impl ProcessError {
    /// The error of the DSL for an exception of a function.
    pub fn raised(self) -> ErrorObject {
        let (slug, status) = if self.is_final { ("validation", 422) } else { ("runtime", 500) };
        ErrorObject { exception: self.exception, ..ErrorObject::standard(slug, status, self.title, self.detail) }
    }

    /// The same if the process could not prepare the code. Another robot or a later attempt may be able to.
    pub fn unprepared(self) -> ErrorObject {
        let (slug, status) = if self.is_final { ("configuration", 400) } else { ("runtime", PROCESS_STATUS) };
        ErrorObject::standard(slug, status, self.title, self.detail)
    }
}
