//! What the script sends: the state of the page, and at most one command.

use fleet_editor::Target;
use serde::Deserialize;

/// The value of [`Request::data`] that selects a dry run.
pub(super) const DRY_RUN: &str = "dry-run";

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(super) struct Request {
    pub(super) source: String,
    /// The pointer of the selected task.
    pub(super) selected: String,
    /// The line of the cursor. If present, it selects the task.
    pub(super) line: Option<usize>,
    pub(super) tab: Tab,
    /// The origin of task states and data: nothing, [`DRY_RUN`] or the id of a job.
    pub(super) data: String,
    /// The input of the workflow, as YAML.
    pub(super) input: String,
    pub(super) samples: String,
    pub(super) expression: String,
    /// The ids of the jobs that have run single tasks since the last run of the whole.
    pub(super) trials: Vec<String>,
    /// The id of the job of the latest delivery, when the start was last selected.
    pub(super) delivery: String,
    /// The id of the job that has run the source of the poll.
    pub(super) probe: String,
    /// The time zone of the browser, for a new schedule.
    pub(super) zone: String,
    pub(super) command: Option<Command>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) enum Tab {
    #[default]
    Task,
    Add,
    Test,
    Changes,
}

/// Commands for a task apply to the selected one.
#[derive(Deserialize)]
#[serde(tag = "do", rename_all = "camelCase")]
pub(super) enum Command {
    /// Adds the palette's entry with this word, or a call of the deployed workflow `namespace/name`.
    Insert {
        word: String,
        target: Target,
    },
    Up,
    Down,
    Delete,
    Rename {
        value: String,
    },
    Field {
        field: String,
        value: String,
    },
    /// Sets the row of a field that had the name `key`, or a new one.
    Row {
        field: String,
        key: Option<String>,
        cells: Vec<String>,
    },
    /// The value is a [`Target`] as JSON.
    Move {
        value: String,
    },
    Retries {
        value: String,
    },
    /// The value tells whether the loop goes on after a failed item.
    GoOn {
        value: String,
    },
    AddCase,
    /// The value is the pointer of the case, relative to its task.
    DeleteCase {
        value: String,
    },
    /// Replaces the text by the template with this name.
    Template {
        value: String,
    },
    Version {
        value: String,
    },
    /// Adds the missing samples and selects a dry run.
    DryRun,
    Run,
    /// Runs the selected task alone.
    RunTask,
    /// Chooses the way in which jobs start.
    Start {
        value: String,
    },
    /// Chooses the task that a poll runs.
    PollSource {
        value: String,
    },
    /// Runs that task.
    Probe,
    /// Adds the task that fetches the message of a mail trigger.
    ReadMail,
    StoreAccount(Account),
    /// Without `consent`, a deployment that changes how jobs start only shows its plan.
    Deploy {
        consent: Option<Consent>,
    },
}

/// The author's response to the plan of a deployment.
#[derive(Deserialize)]
pub(super) struct Consent {
    /// Identifies the plan that the author has seen.
    pub(super) fingerprint: String,
    /// The further schedules and triggers that get the new version.
    pub(super) updates: Vec<String>,
}

/// The login for a mail trigger, and the name of its secret.
#[derive(Deserialize)]
pub(super) struct Account {
    pub(super) name: String,
    pub(super) server: String,
    pub(super) user: String,
    pub(super) password: String,
}
