//! Finds a job by its reference. Nodes know a job only by its id, or by a prefix of that.

use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::input::Text;
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::jobs::views::Job;
use fleet_operations::jobs::{self, Page};
use fleet_protocol::pb::v1;

use crate::error::invalid;
use crate::session::Session;

/// Most jobs with one reference that are read: one for each queue and namespace, and those that they retried.
const JOBS_MAX: u32 = 1_000;
/// Most jobs in a message.
const JOBS_LISTED: usize = 5;
/// Longest wait to learn that no job has a whole id. The command has its own deadline after it.
const CHECK_TIME: Duration = Duration::from_secs(2);

/// Replaces `job` with an id if it is the reference of one job. The whole id of a job keeps its meaning.
///
/// # Errors
/// `InvalidInput` if it can mean several jobs.
pub(crate) async fn resolve(session: &Session, site: Option<&str>, job: &mut String) -> Result<(), Error> {
    let is_whole = job.parse::<JobId>().is_ok();
    if job.is_empty() || (is_whole && !is_unknown(session, site, job).await) {
        return Ok(());
    }
    let may_be_id = is_whole || job.chars().all(|character| character.is_ascii_hexdigit() || character == '-');
    let conditions = Conditions { reference: Text(job.clone()), ..Conditions::default() };
    let page = Page { conditions, limit: Some(JOBS_MAX), ..Page::default() };
    let found = match session.run(jobs::LIST, site, page).await {
        Ok(found) => found.jobs,
        // An id also works for a caller who may not list jobs, and with a leader that knows no references.
        Err(error) if may_be_id && matches!(error.kind, ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {
            return Ok(());
        }
        Err(error) => return Err(error),
    };
    // A retry takes over the reference.
    let is_retried = |one: &Job| found.iter().any(|other| other.retry_of.as_deref() == Some(one.id()));
    let current: Vec<&Job> = found.iter().filter(|one| !is_retried(one)).collect();
    if current.is_empty() {
        return Ok(());
    }
    let by_prefix = if may_be_id && !is_whole { only_with_prefix(session, site, job).await? } else { None };
    if let Some(other) = by_prefix.filter(|other| current.iter().all(|one| one.id() != other.id())) {
        let message = format!("`{job}` is the reference of one job, and begins the id of another");
        return Err(ambiguous(message, &[[&other].as_slice(), &current].concat()));
    }
    let [only] = current.as_slice() else {
        return Err(ambiguous(format!("{} jobs have the reference `{job}`", current.len()), &current));
    };
    only.id().clone_into(job);
    Ok(())
}

/// Whether the site says that no job has this `id`. The command itself meets and reports any other error.
async fn is_unknown(session: &Session, site: Option<&str>, id: &str) -> bool {
    let found = tokio::time::timeout(CHECK_TIME, brief(session, site, id)).await;
    matches!(found, Ok(Err(error)) if error.kind == ErrorKind::NotFound)
}

/// The job whose id begins with `text`, unless there are none or several.
async fn only_with_prefix(session: &Session, site: Option<&str>, text: &str) -> Result<Option<Job>, Error> {
    match session.call(brief(session, site, text)).await {
        Err(error) if matches!(error.kind, ErrorKind::NotFound | ErrorKind::InvalidInput) => Ok(None),
        found => found.map(Some),
    }
}

async fn brief(session: &Session, site: Option<&str>, job: &str) -> Result<Job, Error> {
    let request = v1::GetJobRequest { job: job.to_owned(), brief: true, ..v1::GetJobRequest::default() };
    Ok(Job::from(&session.client_at(site)?.get_job(request).await?))
}

fn ambiguous(message: String, jobs: &[&Job]) -> Error {
    let describe =
        |job: &&Job| format!("{} ({}, queue {})", job.id(), job.workflow, job.queue.as_deref().unwrap_or("default"));
    let listed: Vec<String> = jobs.iter().take(JOBS_LISTED).map(describe).collect();
    let more = if jobs.len() > JOBS_LISTED { " …" } else { "" };
    invalid(message).with_next_step(format!("Name one by its whole id: {}{more}.", listed.join(", ")))
}
