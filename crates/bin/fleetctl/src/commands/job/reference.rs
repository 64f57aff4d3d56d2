//! Finds a job by its reference. Nodes know a job only by its id, or by a prefix of that.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_operations::filter::Conditions;
use fleet_operations::input::Text;
use fleet_operations::jobs::{self, Page};
use fleet_operations::views::Job;

use crate::error::invalid;
use crate::session::Session;

/// Most jobs with one reference that are read: one for each queue and namespace, and those that they retried.
const JOBS_MAX: u32 = 1_000;
/// Most jobs in a message.
const JOBS_LISTED: usize = 5;

/// Replaces `job` with an id if it is the reference of one job. The id or prefix of a job keeps its meaning.
pub(crate) async fn resolve(session: &Session, site: Option<&str>, job: &mut String) -> Result<(), Error> {
    if job.is_empty() || job.parse::<JobId>().is_ok() {
        return Ok(());
    }
    let may_be_prefix = job.chars().all(|character| character.is_ascii_hexdigit() || character == '-');
    let conditions = Conditions { reference: Text(job.clone()), ..Conditions::default() };
    let page = Page { conditions, limit: Some(JOBS_MAX), ..Page::default() };
    let found = match session.run(jobs::LIST, site, page).await {
        Ok(found) => found.jobs,
        // A prefix also works for a caller who may not list jobs, and with a leader that knows no references.
        Err(error) if may_be_prefix && matches!(error.kind, ErrorKind::PermissionDenied | ErrorKind::Unsupported) => {
            return Ok(());
        }
        Err(error) => return Err(error),
    };
    // A retry takes over the reference.
    let is_retried = |one: &Job| found.iter().any(|other| other.retry_of.as_deref() == Some(one.id()));
    let current: Vec<&Job> = found.iter().filter(|one| !is_retried(one)).collect();
    if current.is_empty() || (may_be_prefix && is_prefix(session, site, job).await?) {
        return Ok(());
    }
    let [only] = current.as_slice() else { return Err(ambiguous(job, &current)) };
    only.id().clone_into(job);
    Ok(())
}

/// Whether the id of a job begins with `text`.
async fn is_prefix(session: &Session, site: Option<&str>, text: &str) -> Result<bool, Error> {
    match session.run(jobs::GET, site, jobs::Which { job: text.to_owned() }).await {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    }
}

fn ambiguous(reference: &str, jobs: &[&Job]) -> Error {
    let describe =
        |job: &&Job| format!("{} ({}, queue {})", job.id(), job.workflow, job.queue.as_deref().unwrap_or("default"));
    let listed: Vec<String> = jobs.iter().take(JOBS_LISTED).map(describe).collect();
    let more = if jobs.len() > JOBS_LISTED { " …" } else { "" };
    invalid(format!("{} jobs have the reference `{reference}`", jobs.len()))
        .with_next_step(format!("Name one by its id: {}{more}.", listed.join(", ")))
}
