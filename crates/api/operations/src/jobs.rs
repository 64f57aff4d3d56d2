//! Jobs.

pub mod filter;
pub mod outbox;
pub mod requests;
pub mod states;
pub mod unread_requests;
pub mod views;

use std::time::Duration;

use fleet_core::limits::JOB_WAIT_MAX;
use fleet_core::{Error, ErrorKind};
use fleet_protocol::methods::Method;
use fleet_protocol::pages;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::pb::v1::outbox_client::OutboxClient;
use fleet_protocol::text::job_id;
use schemars::JsonSchema;
use serde::Deserialize;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use self::filter::Conditions;
use self::outbox::views::MovedJob;
use self::views::files::JobFiles;
use self::views::runs::TaskRuns;
use self::views::{Job, JobDefinition, JobJournal, JobLogs, Jobs};
use crate::calls::{Calls, LEADER_WAIT_MAX};
use crate::declaration::operations;
use crate::input::Text;

/// Jobs in a response, unless the request says otherwise.
const LIMIT_DEFAULT: u32 = 50;
/// The pause before a wait that ended early is repeated.
const ASK_AGAIN_AFTER: Duration = Duration::from_millis(250);
/// Jobs that are read with all their tasks at the same time. Each may need several times the 64 MiB of a page of its journal.
static WHOLE_JOBS: Semaphore = Semaphore::const_new(8);

operations! {
    /// List jobs, newest first
    LIST: Page => Jobs = "job list", FleetListJobs, Get "/jobs", list;
    /// Show a job and its tasks
    GET: Which => Job = "job get", FleetGetJob, Get "/jobs/{job}", get;
    /// Wait until a job ends, for up to a minute; `state` of the job tells whether it has ended
    WAIT: Wait => Job = "job wait", FleetWatchJob, Get "/jobs/{job}/wait", wait, also_calling(&[Method::FleetGetJob]), without_command;
    /// Show the journal of a job, and the input and output of its tasks
    JOURNAL: Journal => JobJournal = "job journal", FleetGetJournal, Get "/jobs/{job}/journal", journal;
    /// List each run of the tasks of a job, with the input, request and result of one
    RUNS: RunChoice => TaskRuns = "job runs", FleetGetJournal, Get "/jobs/{job}/runs", runs;
    /// Show the workflow as a job runs it
    DEFINITION: Which => JobDefinition = "job definition", FleetGetJob, Get "/jobs/{job}/definition", definition;
    /// Show the output of a job's processes (last 64 KiB per process), also while it runs
    LOGS: Which => JobLogs = "job logs", FleetGetLiveLogs, Get "/jobs/{job}/logs", logs;
    /// List the files of a job, such as screenshots and reports
    FILES: Which => JobFiles = "job files", FleetListJobFiles, Get "/jobs/{job}/files", files;
    /// Cancel a job
    CANCEL: CancelOrder => Job = "job cancel", FleetControlJob, Post "/jobs/{job}/cancel", cancel;
    /// Delete the journal, logs and files of an ended job; its state, input and result stay until it expires
    DELETE: Which => Job = "job delete", FleetDeleteJob, Delete "/jobs/{job}", delete;
    /// Pause a job before its next effect
    PAUSE: Which => Job = "job pause", FleetControlJob, Post "/jobs/{job}/pause", pause;
    /// Resume a paused job, or start the retry for which a job waits
    RESUME: Which => Job = "job resume", FleetControlJob, Post "/jobs/{job}/resume", resume;
    /// Recall a job that is being sent to another site; it returns paused
    RECALL: Which => MovedJob = "job recall", OutboxRecall, Post "/jobs/{job}/recall", recall;
    /// Send a recalled job to the same site again
    RESEND: Which => MovedJob = "job resend", OutboxRecall, Post "/jobs/{job}/resend", resend;
    /// Queue a job here again because the site that it was sent to is lost; it may run twice
    OUTBOX_ABANDON: Which => MovedJob = "outbox abandon", OutboxAbandon, Post "/jobs/{job}/abandon", abandon;
}

/// Selects a job.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the job, or a unique prefix.
    pub job: String,
}

/// Selects a job to cancel.
#[derive(Clone, Debug, Deserialize, JsonSchema)]
pub struct CancelOrder {
    /// Id of the job, or a unique prefix.
    pub job: String,
    /// Stop at once, without the cleanup of its workflow.
    #[serde(default)]
    pub force: bool,
    /// Also cancel all jobs below this root job, awaited or not. The root may have ended.
    #[serde(default)]
    pub tree: bool,
}

/// `timeout_ms` for a request that waits. It is never 0, which would mean a request without a wait.
pub(crate) fn wait_ms(timeout_ms: Option<u64>) -> u32 {
    let longest = u32::try_from(JOB_WAIT_MAX.as_millis()).unwrap_or(u32::MAX);
    timeout_ms.and_then(|ms| u32::try_from(ms).ok()).map_or(longest, |ms| ms.clamp(1, longest))
}

#[derive(Clone, Debug, Default, Deserialize, JsonSchema)]
pub struct Page {
    #[serde(flatten)]
    pub conditions: Conditions,
    /// Only jobs that have each of these words in their item, reference, workflow or error, or at the start of their id; case does not matter.
    #[serde(default)]
    pub search: Text,
    /// Maximum number of jobs, 1 to 1000. The default is 50.
    pub limit: Option<u32>,
    /// `next` of the previous page. The default is the first page.
    #[serde(default)]
    pub page: Text,
    /// Search only the next 10,000 jobs. The response is fast, but can have fewer jobs than `limit` and still have `next`.
    #[serde(default)]
    pub partial: bool,
    /// Whether the jobs have their input, output, error and failed attempts.
    #[serde(skip)]
    pub contents: bool,
}

impl Page {
    /// Up to `limit` jobs with these `conditions` among the latest ones. The response is fast.
    pub fn latest(conditions: Conditions, limit: u32) -> Self {
        Self { conditions, limit: Some(limit), partial: true, ..Self::default() }
    }
}

async fn list(calls: Calls, page: Page) -> Result<Jobs, Error> {
    let mut filter = v1::JobFilter::from(page.conditions);
    let request = v1::ListJobsRequest {
        states: std::mem::take(&mut filter.states),
        workflow: std::mem::take(&mut filter.workflow),
        limit: page.limit.unwrap_or(LIMIT_DEFAULT),
        page: page.page.0,
        filter: Some(filter).filter(|filter| *filter != v1::JobFilter::default()),
        contents: page.contents,
        search: page.search.0,
        within: None,
    };
    let list = |request| calls.fleet(FleetClient::list_jobs, request);
    let jobs = if page.partial { list(request).await? } else { pages::jobs(request, list).await? };
    Ok(Jobs::from(&jobs))
}

async fn whole(calls: &Calls, job: String) -> Result<v1::Job, Error> {
    pages::whole_job(|request| calls.fleet(FleetClient::get_job, request), job).await
}

/// The error for a caller whose answer cannot say that the tasks of its job are missing.
pub fn tasks_pending() -> Error {
    Error::new(ErrorKind::Unavailable, "the node is still reading the tasks of this job")
        .with_next_step("Send the request again in a few seconds.")
}

async fn get(calls: Calls, which: Which) -> Result<Job, Error> {
    let _permit = WHOLE_JOBS.acquire().await;
    Ok(Job::from(&whole(&calls, which.job).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Wait {
    /// Id of the job, or a unique prefix.
    pub job: String,
    /// Longest wait, milliseconds, at most a minute. The default is a minute.
    pub timeout_ms: Option<u64>,
}

async fn wait(calls: Calls, wait: Wait) -> Result<Job, Error> {
    let until = Instant::now() + Duration::from_millis(u64::from(wait_ms(wait.timeout_ms)));
    let (mut job, mut failing_since) = (wait.job, None);
    // The wait is a request of its own, so that it holds no permit. An election ends it early, and so do other sites.
    loop {
        let left = u64::try_from(until.saturating_duration_since(Instant::now()).as_millis()).ok();
        let request = v1::GetJobRequest {
            job: job.clone(),
            wait_ms: wait_ms(left),
            brief: true,
            current: true,
            ..Default::default()
        };
        match calls.fleet_once(FleetClient::get_job, request).await {
            Ok(seen) => {
                (job, failing_since) = (job_id(&seen.job_id).unwrap_or(job), None);
                if seen.ended_ms > 0 {
                    break;
                }
            }
            Err(error) => {
                let may_pass = matches!(error.kind, ErrorKind::Unavailable | ErrorKind::NotLeader);
                if !may_pass || failing_since.get_or_insert_with(Instant::now).elapsed() >= LEADER_WAIT_MAX {
                    return Err(error);
                }
            }
        }
        tokio::time::sleep_until(until.min(Instant::now() + ASK_AGAIN_AFTER)).await;
        calls.check(Method::FleetGetJob)?;
        if Instant::now() >= until {
            break;
        }
    }

    // The job may have continued as new since the last request.
    loop {
        let found = get(calls.clone(), Which { job }).await?;
        let Some(current) = found.current_job.clone() else { return Ok(found) };
        job = current;
    }
}

async fn definition(calls: Calls, which: Which) -> Result<JobDefinition, Error> {
    let request = v1::GetJobRequest { job: which.job, brief: true, definition: true, ..v1::GetJobRequest::default() };
    Ok(JobDefinition::from(&calls.fleet(FleetClient::get_job, request).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Journal {
    /// Id of the job, or a unique prefix.
    pub job: String,
    /// Omit the tasks. The node then does not replay the journal. Without the action `job.get`, they are always omitted.
    #[serde(default)]
    pub records_only: bool,
    /// Position of the first record: `next` of the previous response. The default is 0.
    #[serde(default)]
    pub from: u32,
    /// Whether a text takes the place of each large result.
    #[serde(skip)]
    pub outline: bool,
}

async fn journal(calls: Calls, which: Journal) -> Result<JobJournal, Error> {
    let _permit = WHOLE_JOBS.acquire().await;
    let read = |request| calls.fleet(FleetClient::get_journal, request);
    let first = v1::GetJournalRequest {
        job: which.job.clone(),
        from: which.from,
        outline: which.outline,
        ..Default::default()
    };
    let records = pages::records(read, first).await?;
    if which.records_only {
        return Ok(JobJournal::new(&records, &[]));
    }

    let tasks = match whole(&calls, which.job).await {
        Err(error) if error.kind == ErrorKind::PermissionDenied => Vec::new(),
        Ok(job) if job.tasks_pending => return Err(tasks_pending()),
        job => job?.tasks,
    };
    Ok(JobJournal::new(&records, &tasks))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct RunChoice {
    /// Id of the job, or a unique prefix.
    pub job: String,
    /// JSON pointer of the task whose data is returned, such as `/do/0/fetch`.
    #[serde(default)]
    pub task: String,
    /// The number of that run, from 1. The default is the latest.
    #[serde(default)]
    pub run: u32,
}

async fn runs(calls: Calls, RunChoice { job, task, run }: RunChoice) -> Result<TaskRuns, Error> {
    let _permit = WHOLE_JOBS.acquire().await;
    // The response needs no records.
    let (from, runs) = (u32::MAX, Some(v1::TaskRunChoice { task, number: run }));
    let response =
        calls.fleet(FleetClient::get_journal, v1::GetJournalRequest { job, from, runs, ..Default::default() });
    Ok(TaskRuns::from(&response.await?.runs.unwrap_or_default()))
}

async fn logs(calls: Calls, which: Which) -> Result<JobLogs, Error> {
    let _permit = WHOLE_JOBS.acquire().await;
    let (chunks, unanswered) =
        pages::output(|request| calls.fleet(FleetClient::get_live_logs, request), which.job).await?;
    Ok(JobLogs { unanswered, ..JobLogs::from(&chunks[..]) })
}

async fn files(calls: Calls, which: Which) -> Result<JobFiles, Error> {
    let _permit = WHOLE_JOBS.acquire().await;
    let files = pages::files(|request| calls.fleet(FleetClient::list_job_files, request), which.job).await?;
    Ok(JobFiles::from(&files[..]))
}

pub(crate) async fn cancel(calls: Calls, CancelOrder { job, force, tree }: CancelOrder) -> Result<Job, Error> {
    let action = match (tree, force) {
        (false, false) => v1::JobAction::Cancel,
        (false, true) => v1::JobAction::ForceCancel,
        (true, false) => v1::JobAction::CancelTree,
        (true, true) => v1::JobAction::ForceCancelTree,
    };
    control(&calls, Which { job }, action).await
}

async fn delete(calls: Calls, Which { job }: Which) -> Result<Job, Error> {
    Ok(Job::from(&calls.fleet(FleetClient::delete_job, v1::DeleteJobRequest { job }).await?))
}

async fn pause(calls: Calls, which: Which) -> Result<Job, Error> {
    control(&calls, which, v1::JobAction::Pause).await
}

async fn resume(calls: Calls, which: Which) -> Result<Job, Error> {
    control(&calls, which, v1::JobAction::Resume).await
}

async fn control(calls: &Calls, which: Which, action: v1::JobAction) -> Result<Job, Error> {
    let request_id = calls.change_id().as_bytes().to_vec();
    let request = v1::ControlJobRequest { job: which.job, action: action.into(), request_id };
    Ok(Job::from(&calls.fleet(FleetClient::control_job, request).await?))
}

async fn recall(calls: Calls, which: Which) -> Result<MovedJob, Error> {
    let request = v1::RecallRequest { job: which.job, resend: false };
    Ok(MovedJob::from(&calls.fleet_once(OutboxClient::recall, request).await?))
}

async fn resend(calls: Calls, which: Which) -> Result<MovedJob, Error> {
    let request = v1::RecallRequest { job: which.job, resend: true };
    Ok(MovedJob::from(&calls.fleet_once(OutboxClient::recall, request).await?))
}

async fn abandon(calls: Calls, which: Which) -> Result<MovedJob, Error> {
    Ok(MovedJob::from(&calls.fleet_once(OutboxClient::abandon, v1::AbandonRequest { job: which.job }).await?))
}
