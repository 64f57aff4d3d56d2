//! Follows a job to its end and prints its progress.

use std::collections::HashMap;
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, SystemClock};
use fleet_operations::jobs::states::{JobState, TaskState};
use fleet_operations::jobs::unread_requests;
use fleet_operations::jobs::views::{Job, Task};
use fleet_operations::words;
use fleet_protocol::pb::v1;
use fleet_protocol::{FleetConnection, pages};
use fleet_workflow::explain::{split_trace, without_trace};
use fleet_workflow::machine::event::ErrorObject;
use serde_json::Value;
use tokio::time::Instant;

use crate::error::Failure;
use crate::render::Format;
use crate::session::Session;
use crate::{history, progress, render};

/// How long reading the warnings of a completed job may delay its output.
const WARNINGS_TIMEOUT: Duration = Duration::from_secs(10);

/// The changes to print while following a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Shown {
    /// Changes of the job, on standard output.
    pub(crate) changes: bool,
    /// Changes of tasks, on standard error. JSON and YAML have them on standard output.
    pub(crate) tasks: bool,
}

/// Follows `job` (an id or a unique prefix) until it has ended, and returns it. A `timeout` ends only the wait, not the
/// job. If the job did not complete, JSON and YAML have it on standard output, so that scripts find its error there.
pub(crate) async fn follow(
    session: &Session,
    client: &FleetConnection,
    job: &str,
    shown: Shown,
    timeout: Option<Duration>,
) -> Result<Job, Failure> {
    let following = follow_to_end(session, client, job, shown);
    let ended = match timeout {
        None => following.await?,
        Some(timeout) => tokio::time::timeout(timeout, following).await.unwrap_or_else(|_| {
            let message = format!("job {job} did not end within {timeout:?}; it continues");
            let next_step = format!("Run `fleetctl job watch {job}{}` to follow it.", at(client));
            Err(Error::new(ErrorKind::DeadlineExceeded, message).with_next_step(next_step).into())
        })?,
    };
    // With `changes`, the last printed change is this job.
    if !shown.changes && session.format != Format::Table && ended.state != JobState::Completed {
        render::data(session.format, &ended, String::new)?;
    }
    if ended.state == JobState::Completed {
        Box::pin(say_warnings(session, client, job)).await;
    }
    Ok(ended)
}

/// Prints the warnings of the tasks of `job`, which its output need not show. The job has completed, so this never fails.
async fn say_warnings(session: &Session, client: &FleetConnection, job: &str) {
    let only_tasks = |request: v1::GetJobRequest| {
        let tasks_from = request.tasks_from.or(Some(0));
        client.get_job(v1::GetJobRequest { tasks_from, outline: true, ..request })
    };
    let reading = session.call(pages::whole_job(only_tasks, job.to_owned()));

    let unread = |why: &str| vec![format!("warning: cannot check whether the job has warnings: {why}")];
    let lines: Vec<String> = match tokio::time::timeout(WARNINGS_TIMEOUT, reading).await {
        Ok(Ok(found)) => found.tasks.iter().filter_map(|task| history::warning(&Task::from(task))).collect(),
        Ok(Err(error)) => unread(&error.message),
        Err(_) => unread("the node has not responded in time"),
    };
    for line in lines {
        render::say(&render::one_line(&line));
    }
}

async fn follow_to_end(session: &Session, client: &FleetConnection, job: &str, shown: Shown) -> Result<Job, Failure> {
    let request = v1::WatchJobRequest { job: job.to_owned(), tasks: shown.tasks };
    let mut watch = session.call(client.watch_job(request)).await?;
    let mut tasks = TaskChanges::default();
    let mut last: Option<Job> = None;
    let start = Instant::now();
    loop {
        let change = if shown.changes || shown.tasks {
            watch.next().await?
        } else {
            progress::during_since(&format!("waiting for job {job}"), start, watch.next()).await?
        };
        let Some(change) = change else { break };
        let lines = tasks.lines(&change.tasks);
        let is_for_programs = shown.changes && session.format != Format::Table;
        if !is_for_programs {
            lines.iter().for_each(|line| render::say(line));
        }
        let (has_job, changed) = (change.job.is_some(), change.job.as_ref().map(Job::from));
        if !shown.changes
            && let Some(reason) = changed.as_ref().and_then(|job| queue_reason(job, last.as_ref()))
        {
            render::say(&reason);
        }
        last = changed.or(last);
        if let Some(job) = last.as_ref().filter(|_| shown.changes && (has_job || is_for_programs)) {
            // A watch reports changes of the job and of its tasks separately.
            render::item(session.format, &Job { tasks: tasks.seen.clone(), ..job.clone() }, || line(job))?;
        }
    }
    last.ok_or_else(|| Error::new(ErrorKind::NotFound, format!("no job `{job}`")).into())
}

/// Why `job` is queued or needs a person, if that is new since the `last` change.
pub(crate) fn queue_reason(job: &Job, last: Option<&Job>) -> Option<String> {
    let is_known = last.is_some_and(|last| last.state == job.state && last.reason == job.reason);
    let needs_reason = matches!(job.state, JobState::Queued | JobState::AwaitingApproval);
    let reason = job.reason.as_ref().filter(|_| needs_reason && !is_known)?;
    Some(render::one_line(&format!("{}: {reason}", words::state(&job.state))))
}

/// The `--site` flag that finds the job of `client`; empty if it is not needed.
pub(crate) fn at(client: &FleetConnection) -> String {
    client.site().map_or_else(String::new, |site| format!(" --site {site}"))
}

/// Fails unless `job`, which `client` found, has completed.
pub(crate) fn completed(client: &FleetConnection, job: &Job) -> Result<(), Failure> {
    if job.state == JobState::Completed {
        return Ok(());
    }
    if let Some(trace) = trace(&job.error) {
        render::say(&format!("{trace}\n"));
    }
    let id = job.id();
    let mut message = format!("job {id} ended with state {}", words::state(&job.state));
    if let Some(why) = why(job) {
        message.push_str(&format!(": {why}"));
    }
    // An error of the whole workflow has the pointer `/`.
    if let Some(task) = job.error["instance"].as_str().filter(|task| task.len() > 1) {
        message.push_str(&format!(" (task {task})"));
    }
    let error = Error::new(ErrorKind::FailedPrecondition, render::plain(&message));
    let at = at(client);
    let next_step =
        format!("Run `fleetctl job get {id}{at}` for its tasks, `fleetctl job logs {id}{at}` for their output.");
    Err(error.with_next_step(next_step).into())
}

/// The error of a job, else the reason for its state.
pub(crate) fn why(job: &Job) -> Option<String> {
    let unread = unread_requests::count_in(job.reason.as_deref());
    summary(&job.error).map(|error| unread_requests::added_to(&error, unread)).or_else(|| job.reason.clone())
}

/// The stack trace in an error of code.
pub(crate) fn trace(error: &Value) -> Option<&str> {
    split_trace(error["detail"].as_str()?).1
}

/// Title and detail of an error (RFC 7807), without a stack trace.
pub(crate) fn summary(error: &Value) -> Option<String> {
    let [title, detail] = ["title", "detail"].map(|key| error[key].as_str().map(|text| without_trace(text).to_owned()));
    let status = error["status"].as_u64().and_then(|status| u16::try_from(status).ok()).unwrap_or_default();
    Some(ErrorObject { status, title, detail, ..ErrorObject::default() }.summary()).filter(|text| !text.is_empty())
}

fn line(job: &Job) -> String {
    let mut line = format!("{} {:<13}", SystemClock.now(), words::state(&job.state));
    if let Some(node) = &job.node {
        line.push_str(&format!(" on {node}"));
    }
    if let Some(why) = why(job) {
        line.push_str(&format!(" ({why})"));
    }
    render::one_line(&line)
}

/// The last known state of tasks.
#[derive(Debug, Default)]
struct TaskChanges {
    /// Tasks that have started, in the order of their start.
    seen: Vec<Task>,
    /// The position of each of them, by its pointer.
    positions: HashMap<String, usize>,
}

impl TaskChanges {
    /// One line for each changed task.
    fn lines(&mut self, tasks: &[v1::Task]) -> Vec<String> {
        let mut lines = Vec::new();
        let look = |task: &Task| (task.state.clone(), task.node.clone(), task.runs, task.attempt);
        for task in tasks.iter().map(Task::from) {
            let known = self.positions.get(&task.task).copied();
            let is_same = known.is_some_and(|known| look(&self.seen[known]) == look(&task));
            if is_same || task.state == TaskState::Pending {
                continue;
            }
            lines.push(history::line(&task));
            match known {
                Some(known) => self.seen[known] = task,
                None => {
                    self.positions.insert(task.task.clone(), self.seen.len());
                    self.seen.push(task);
                }
            }
        }
        lines
    }
}

#[cfg(test)]
mod tests {
    use fleet_protocol::ClientOptions;

    use super::*;

    #[test]
    fn each_task_change_is_printed_once() {
        let task =
            |state: &str| v1::Task { task: "/do/0/a".to_owned(), state: state.to_owned(), ..v1::Task::default() };
        let mut changes = TaskChanges::default();
        assert!(changes.lines(&[task("pending")]).is_empty());
        assert_eq!(changes.lines(&[task("running")]), ["  running    /do/0/a"]);
        assert!(changes.lines(&[task("running")]).is_empty());
        assert_eq!(changes.lines(&[task("completed")]).len(), 1);
    }

    #[test]
    fn queue_reason_is_printed_once_per_change() {
        let job = |state: &str, reason: &str| {
            Job::from(&v1::Job { state: state.to_owned(), reason: reason.to_owned(), ..v1::Job::default() })
        };
        let (new, full, missing) = (job("queued", ""), job("queued", "full"), job("queued", "no robot"));
        assert_eq!(queue_reason(&new, None), None);
        assert_eq!(queue_reason(&full, Some(&new)).as_deref(), Some("queued: full"));
        assert_eq!(queue_reason(&full, Some(&full)), None);
        assert_eq!(queue_reason(&missing, Some(&full)).as_deref(), Some("queued: no robot"));
        assert_eq!(queue_reason(&job("running", "x"), Some(&full)), None);
        let asked = queue_reason(&job("awaiting_approval", "waits for approval 7: Pay?"), None);
        assert_eq!(asked.as_deref(), Some("awaiting approval: waits for approval 7: Pay?"));
    }

    #[test]
    fn error_does_not_hide_unread_requests() {
        let error = br#"{"type":"t","status":500,"title":"boom","detail":"it broke"}"#.to_vec();
        let job = Job::from(&v1::Job { error, reason: "failed; unread requests: 2".to_owned(), ..v1::Job::default() });
        assert_eq!(why(&job).as_deref(), Some("boom: it broke; unread requests: 2"));
    }

    #[test]
    fn failed_job_is_an_error_with_its_reason() {
        let client = FleetConnection::new(ClientOptions::default()).unwrap();
        let mut job = Job { state: JobState::Completed, ..Job::default() };
        assert!(completed(&client, &job).is_ok());
        job.state = JobState::Failed;
        job.error = serde_json::json!({"type": "x", "status": 500, "title": "boom", "detail": "it broke", "instance": "/do/0/a"});
        let failure = |client: &FleetConnection| match completed(client, &job) {
            Err(Failure::Error(error)) => error,
            other => panic!("it must fail, not be {other:?}"),
        };
        let error = failure(&client);
        assert!(error.message.ends_with("ended with state failed: boom: it broke (task /do/0/a)"), "{}", error.message);
        assert_eq!(error.kind.exit_code(), 1);
        assert!(!error.next_step.unwrap_or_default().contains("--site"), "the site where it was submitted knows it");
        let next_step = failure(&client.at_site("plant-07").unwrap()).next_step.unwrap_or_default();
        assert_eq!(next_step.matches(" --site plant-07` ").count(), 2, "{next_step}");
    }
}
