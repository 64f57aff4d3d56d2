//! Jobs, their tasks, journals and logs.

pub mod files;
pub mod runs;

use std::fmt;

use fleet_journal::error::ErrorObject;
use fleet_protocol::pb::v1;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::states::{JobState, RequestState, TaskState};
use crate::output::descriptions::described_by;
use crate::output::{all, document, text, time, time_ms};
use crate::retries::views::RetryPlan;

/// A job.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Job>)]
pub struct Job {
    pub job_id: Option<String>,
    pub retry_of: Option<String>,
    pub parent: Option<String>,
    pub workflow: String,
    pub site: String,
    pub state: JobState,
    pub reason: Option<String>,
    pub node: Option<String>,
    pub attempt: u32,
    pub created_at: Option<String>,
    pub started_at: Option<String>,
    pub ended_at: Option<String>,
    /// Its input; `null` in lists.
    pub input: Value,
    /// Its output; `null` until the job has completed, and in lists.
    pub output: Value,
    /// Its error (RFC 7807); `null` if there is none, and in lists.
    pub error: Value,
    pub tasks: Vec<Task>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub tasks_pending: bool,
    pub queue: Option<String>,
    pub reference: Option<String>,
    pub schedule: Option<String>,
    /// The time for which a schedule has started it, or the job that it retries. Absent for other jobs.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scheduled_at: Option<String>,
    pub not_before: Option<String>,
    pub deadline: Option<String>,
    pub failures: u32,
    /// Its failed attempts; empty in lists.
    pub failed_attempts: Vec<FailedAttempt>,
    pub open_approvals: u32,
    pub resolution: Option<Resolution>,
    /// The caller that submitted it, or that created its schedule or trigger; `null` if that was before release 0.4.0.
    pub principal: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub row: Option<JobRow>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub first_fields: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub retry: Option<NextAttempt>,
    /// The state that its workflow has set. If it has continued as new, that of the current job. Absent in lists.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub workflow_state: Option<Value>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub progress: Vec<StepProgress>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continued_from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub continued_as: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_job: Option<String>,
    /// The time at which it continues, if `reason` names one.
    #[serde(skip)]
    pub continues_ms: Option<u64>,
    /// While it cleans up: the end of the time limit for that.
    #[serde(skip)]
    pub cleanup_until_ms: Option<u64>,
    /// While it waits after a recall: the site to which it was sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recalled_from: Option<String>,
    /// The time at which its journal, logs and files were deleted. It then has no tasks.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub deleted_at: Option<String>,
    /// For a job without a parent: the number of unfinished jobs below it, if there are some.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unfinished_descendants: Option<u64>,
    /// The title of the approval that `reason` names.
    #[serde(skip)]
    pub approval_title: Option<String>,
}

fn took_ms(started_at: &Option<String>, ended_at: &Option<String>, now_ms: u64) -> Option<u64> {
    Some(time_ms(ended_at).unwrap_or(now_ms).saturating_sub(time_ms(started_at)?))
}

impl Job {
    pub fn id(&self) -> &str {
        self.job_id.as_deref().unwrap_or_default()
    }

    /// The workflow without its version.
    pub fn workflow_name(&self) -> &str {
        crate::workflow_names::without_version(&self.workflow)
    }

    /// The version of the workflow.
    pub fn version(&self) -> &str {
        self.workflow.split_once(':').unwrap_or_default().1
    }

    /// Whether the designer has started it as a test run.
    pub fn is_test(&self) -> bool {
        self.version().ends_with(fleet_core::names::TEST_SUFFIX)
    }

    /// Whether it has stopped for a choice that nobody has made yet. The preview of its retry has that choice.
    pub fn awaits_choice(&self) -> bool {
        let is_lost = self.error["type"].as_str().is_some_and(|kind| kind.ends_with("/errors/lost"));
        let asks = self.error["needsChoice"] == true || self.error["title"] == ErrorObject::CHOICE_TITLE;
        self.state.is_failure() && self.resolution.is_none() && (is_lost || asks)
    }

    /// How long it ran, or has run until `now_ms`. `None` if it has not started.
    pub fn took_ms(&self, now_ms: u64) -> Option<u64> {
        took_ms(&self.started_at, &self.ended_at, now_ms)
    }

    /// `job` with `tasks` instead of its own. A watch reports changes of the job and of its tasks separately.
    pub fn with_tasks(job: &v1::Job, tasks: &[v1::Task]) -> Self {
        Self { tasks: all(tasks), ..Self::from(job) }
    }
}

impl From<&v1::Job> for Job {
    fn from(job: &v1::Job) -> Self {
        Self {
            job_id: job_id(&job.job_id),
            retry_of: job_id(&job.retry_of),
            parent: job_id(&job.parent),
            workflow: job.workflow.clone(),
            site: job.site.clone(),
            state: job.state.as_str().into(),
            reason: text(&job.reason),
            node: text(&job.node),
            attempt: job.attempt,
            created_at: time(job.created_ms),
            started_at: time(job.started_ms),
            ended_at: time(job.ended_ms),
            input: document(&job.input),
            output: document(&job.output),
            error: document(&job.error),
            tasks: all(&job.tasks),
            tasks_pending: job.tasks_pending,
            queue: text(&job.queue),
            reference: text(&job.reference),
            schedule: text(&job.schedule),
            scheduled_at: time(job.scheduled_ms),
            not_before: time(job.not_before_ms),
            deadline: time(job.deadline_ms),
            failures: job.failures,
            failed_attempts: all(&job.failed_attempts),
            open_approvals: job.open_approvals,
            resolution: job.resolution.as_ref().map(Resolution::from),
            principal: text(&job.principal),
            row: job.row.as_ref().map(JobRow::from),
            first_fields: job.first_fields.clone(),
            retry: job.retry.as_ref().map(|retry| NextAttempt { at: time(retry.at_ms), error: retry.error.clone() }),
            workflow_state: (!job.workflow_state.is_empty()).then(|| document(&job.workflow_state)),
            progress: all(&job.progress),
            continued_from: job_id(&job.continued_from),
            continued_as: job_id(&job.continued_as),
            current_job: job_id(&job.current_job),
            continues_ms: (job.continues_ms > 0).then_some(job.continues_ms),
            cleanup_until_ms: (job.cleanup_until_ms > 0).then_some(job.cleanup_until_ms),
            recalled_from: Some(job.recalled_from.clone()).filter(|site| !site.is_empty()),
            deleted_at: time(job.deleted_ms),
            unfinished_descendants: Some(job.unfinished_descendants).filter(|count| *count > 0),
            approval_title: text(&job.approval_title),
        }
    }
}

/// How far a running function has come.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::StepProgress>)]
pub struct StepProgress {
    pub step: String,
    pub done: u64,
    pub total: Option<u64>,
    pub message: Option<String>,
}

impl From<&v1::StepProgress> for StepProgress {
    fn from(progress: &v1::StepProgress) -> Self {
        Self {
            step: progress.step.clone(),
            done: progress.done,
            total: progress.total,
            message: text(&progress.message),
        }
    }
}

impl fmt::Display for StepProgress {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let total = self.total.map(|total| format!(" of {total}")).unwrap_or_default();
        let message = self.message.as_ref().map(|message| format!(" ({message})")).unwrap_or_default();
        write!(formatter, "{}: {}{total}{message}", self.step, self.done)
    }
}

/// What has become of a request to a job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::JobReply>)]
pub struct JobReply {
    pub job_id: Option<String>,
    pub state: RequestState,
    /// The response; `null` if there is none.
    pub response: Value,
    pub reason: Option<String>,
    /// The key with which the call can be repeated to get the response.
    pub idempotency_key: String,
}

impl JobReply {
    pub(crate) fn new(reply: &v1::JobReply, idempotency_key: String) -> Self {
        Self {
            job_id: job_id(&reply.job_id),
            state: reply.state.as_str().into(),
            response: document(&reply.response),
            reason: text(&reply.reason),
            idempotency_key,
        }
    }
}

/// The attempt for which a job waits.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::NextAttempt>)]
pub struct NextAttempt {
    pub at: Option<String>,
    pub error: String,
}

/// A failed attempt of a job that ran again.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::FailedAttempt>)]
pub struct FailedAttempt {
    pub number: u32,
    pub node: Option<String>,
    pub at: Option<String>,
    pub error: Value,
}

impl From<&v1::FailedAttempt> for FailedAttempt {
    fn from(attempt: &v1::FailedAttempt) -> Self {
        Self {
            number: attempt.number,
            node: text(&attempt.node),
            at: time(attempt.at_ms),
            error: document(&attempt.error),
        }
    }
}

/// The decision of an operator about a job that failed for good.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Resolution>)]
pub struct Resolution {
    pub kind: String,
    pub by: String,
    pub at: Option<String>,
    pub note: Option<String>,
    pub retried_as: Option<String>,
}

impl From<&v1::Resolution> for Resolution {
    fn from(resolution: &v1::Resolution) -> Self {
        Self {
            kind: resolution.kind.clone(),
            by: resolution.by.clone(),
            at: time(resolution.at_ms),
            note: text(&resolution.note),
            retried_as: job_id(&resolution.retried_as),
        }
    }
}

/// A task of a job.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Task>)]
pub struct Task {
    pub task: String,
    pub name: String,
    pub state: TaskState,
    pub runs: u32,
    pub attempt: u32,
    pub node: Option<String>,
    pub started_at: Option<String>,
    pub ended_at: Option<String>,
    pub input: Value,
    pub output: Value,
    pub error: Value,
    /// If the task was skipped when it was last reached: its condition, and the values in it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub skipped: Option<String>,
    /// Why its result may not be the expected one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub outdated: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub kept: bool,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iteration: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub iterations: Option<u64>,
}

impl Task {
    /// The state for people. It is that of the current iteration, and can also be `skipped` or `kept`.
    pub fn current_state(&self) -> TaskState {
        match &self.state {
            _ if self.outdated => TaskState::Pending,
            _ if self.skipped.is_some() => TaskState::Skipped,
            TaskState::Completed if self.kept => TaskState::Kept,
            state => state.clone(),
        }
    }

    /// How long its latest run took, or has taken until `now_ms`. `None` if it has not started.
    pub fn took_ms(&self, now_ms: u64) -> Option<u64> {
        took_ms(&self.started_at, &self.ended_at, now_ms)
    }
}

impl From<&v1::Task> for Task {
    fn from(task: &v1::Task) -> Self {
        Self {
            task: task.task.clone(),
            name: task.name.clone(),
            state: task.state.as_str().into(),
            runs: task.runs,
            attempt: task.attempt,
            node: text(&task.node),
            started_at: time(task.started_ms),
            ended_at: time(task.ended_ms),
            input: document(&task.input),
            output: document(&task.output),
            error: document(&task.error),
            skipped: text(&task.skipped),
            warning: text(&task.warning),
            outdated: task.outdated,
            kept: task.kept,
            iteration: (task.iterations > 0).then_some(task.iteration),
            iterations: (task.iterations > 0).then_some(task.iterations),
        }
    }
}

/// A page of jobs.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListJobsResponse>)]
pub struct Jobs {
    pub jobs: Vec<Job>,
    /// Where the next page begins; `null` on the last page.
    pub next: Option<String>,
}

impl From<&v1::ListJobsResponse> for Jobs {
    fn from(response: &v1::ListJobsResponse) -> Self {
        Self { jobs: all(&response.jobs), next: text(&response.next) }
    }
}

/// The id of a job that was submitted.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SubmitResponse>)]
pub struct SubmittedJob {
    pub job_id: String,
    /// Present and true if no job was added, because this earlier one has the reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub existing: Option<bool>,
    /// Reasons to expect that the job fails. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Present if the request has waited.
    #[serde(flatten)]
    pub outcome: Option<Box<JobOutcome>>,
    /// What a retry with a correction keeps and runs.
    #[serde(skip)]
    pub plan: Option<Box<RetryPlan>>,
}

/// A job after a wait for its end. The members are those of a whole job.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::Job>)]
pub struct JobOutcome {
    pub workflow: String,
    pub site: String,
    pub state: JobState,
    pub reason: Option<String>,
    pub node: Option<String>,
    pub attempt: u32,
    pub created_at: Option<String>,
    pub ended_at: Option<String>,
    pub output: Value,
    pub error: Value,
}

impl From<&v1::Job> for JobOutcome {
    fn from(job: &v1::Job) -> Self {
        let Job { workflow, site, state, reason, node, attempt, created_at, ended_at, output, error, .. } = job.into();
        Self { workflow, site, state, reason, node, attempt, created_at, ended_at, output, error }
    }
}

impl From<&v1::SubmitResponse> for SubmittedJob {
    fn from(response: &v1::SubmitResponse) -> Self {
        let job_id = job_id(&response.job_id).unwrap_or_default();
        let (existing, outcome) =
            (response.existing.then_some(true), response.job.as_ref().map(|job| Box::new(job.into())));
        Self { job_id, existing, warnings: response.warnings.clone(), outcome, plan: None }
    }
}

/// The workflow as a job runs it.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::Job>)]
pub struct JobDefinition {
    pub workflow: String,
    /// `null` if the site no longer has it, or if its leader is too old to send it.
    pub definition: Value,
    /// The site that has the job.
    #[serde(skip)]
    pub site: String,
}

impl From<&v1::Job> for JobDefinition {
    fn from(job: &v1::Job) -> Self {
        Self { workflow: job.workflow.clone(), definition: document(&job.definition), site: job.site.clone() }
    }
}

/// The output of a job's processes.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct JobLogs {
    /// The parts of the output.
    pub chunks: Vec<LogChunk>,
    /// The nodes that have run the job and have not responded. Some of their output may be missing.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unanswered: Vec<String>,
}

impl JobLogs {
    /// The warning that some output may be missing.
    #[must_use]
    pub fn warning(&self) -> Option<String> {
        fleet_protocol::output::unanswered_warning(&self.unanswered)
    }
}

impl From<&[v1::LogChunk]> for JobLogs {
    fn from(chunks: &[v1::LogChunk]) -> Self {
        Self { chunks: all(chunks), unanswered: Vec::new() }
    }
}

/// What one effect wrote to one stream.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::LogChunk>)]
pub struct LogChunk {
    pub task: String,
    pub stream: String,
    pub at: Option<String>,
    pub node: Option<String>,
    pub file: Option<String>,
    pub text: String,
}

impl From<&v1::LogChunk> for LogChunk {
    fn from(chunk: &v1::LogChunk) -> Self {
        Self {
            task: chunk.task.clone(),
            stream: chunk.stream.clone(),
            at: time(chunk.at_ms),
            node: text(&chunk.node),
            file: text(&chunk.file),
            text: chunk.text.clone(),
        }
    }
}

/// A job's journal, with the state of its tasks.
#[derive(Clone, Debug, Default, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::GetJournalResponse>)]
pub struct JobJournal {
    pub records: Vec<JournalRecord>,
    pub total: usize,
    /// Only if the records end before the journal, after about 64 MiB: the `from` for the next ones.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub next: Option<u32>,
    /// All tasks of the job.
    pub tasks: Vec<Task>,
    /// The version of the interpreter with which the records replay, unless an older node has sent them.
    #[serde(skip)]
    pub interpreter: Option<u32>,
}

impl JobJournal {
    /// The records in `page`, and all `tasks` of the job.
    pub fn new(page: &v1::GetJournalResponse, tasks: &[v1::Task]) -> Self {
        let next = page.records.iter().map(|record| record.position + 1).max().filter(|next| *next < page.total);
        let interpreter = Some(page.interpreter).filter(|version| *version > 0);
        Self { records: all(&page.records), total: page.total as usize, next, tasks: all(tasks), interpreter }
    }
}

/// A record of a journal.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::JournalRecord>)]
pub struct JournalRecord {
    pub position: u32,
    pub node: Option<String>,
    pub event: Value,
    /// Whether a text stands for a large result or state.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub shortened: bool,
}

impl From<&v1::JournalRecord> for JournalRecord {
    fn from(record: &v1::JournalRecord) -> Self {
        let event = document(&record.event);
        Self { position: record.position, node: text(&record.node), event, shortened: record.shortened() }
    }
}

/// The row that a job runs.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::JobRow>)]
pub struct JobRow {
    pub batch_id: String,
    pub file: String,
    pub line: u64,
}

impl From<&v1::JobRow> for JobRow {
    fn from(row: &v1::JobRow) -> Self {
        Self { batch_id: job_id(&row.batch_id).unwrap_or_default(), file: row.file.clone(), line: row.line }
    }
}

impl fmt::Display for JobRow {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}, line {}", self.file, self.line)
    }
}
