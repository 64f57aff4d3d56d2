//! Acceptance of jobs.

use fleet_core::limits::QUEUE_JOBS_MAX;
use fleet_core::{JobId, SessionId};

use super::assign::assign;
use super::transition::Transition;
use super::{chains, definitions, namespace_index};
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::command::Submission;
use crate::jobs::record::{Job, JobSpec, JobState};
use crate::jobs::tables::{JOB_INPUTS, JOB_SPECS};
use crate::queues::fsm::terms;
use crate::queues::record::Terms;
use crate::retries::fsm::drafts;
use crate::site::fsm::check_site;
use crate::{jobs, moves};

/// Accepts `submission`. A repeat has the same outcome.
pub(crate) fn submit(scope: &mut Scope<'_, '_>, submission: &Submission) -> Result<Outcome, Halt> {
    check_room(scope, submission)?;
    accept_new(scope, submission)
}

/// Refuses a new job if the site has the maximum number of queued ones.
pub(crate) fn check_room(scope: &Scope<'_, '_>, submission: &Submission) -> Result<(), Halt> {
    let queued = scope.site.counters.jobs_in(JobState::Queued);
    if queued >= QUEUE_JOBS_MAX && !is_known(scope, submission.job)? {
        check_site(scope, &submission.spec.site)?;
        return Err(Refusal::QueueFull(queued).into());
    }
    Ok(())
}

/// Like [`submit`], for a job that does not stay in the queue.
pub(crate) fn accept_new(scope: &mut Scope<'_, '_>, submission: &Submission) -> Result<Outcome, Halt> {
    create(scope, submission, None)
}

/// Creates a job with its `terms`, if it has some. The caller has checked them.
pub(crate) fn create(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    terms: Option<&Terms>,
) -> Result<Outcome, Halt> {
    let id = submission.job;
    if let Some(priority) = known_priority(scope, id)? {
        return match priority == submission.priority && has_same_content(scope, submission)? {
            true => Ok(Outcome::Submitted { job: id, created: false }),
            false => Err(Refusal::JobConflict(id).into()),
        };
    }
    check_site(scope, &submission.spec.site)?;
    drafts::check_none(scope, id)?;
    store_contents(scope, submission, &submission.spec)?;
    let number = namespace_index::number_job(scope, id, &submission.spec)?;
    let mut job = Job::queued(number, submission.priority, scope.now);
    if let Some(terms) = terms {
        terms::begin(scope, id, &mut job, terms)?;
    }
    if let Some(ended) = submission.spec.retry_of {
        chains::note_retry(scope, ended, id)?;
    }
    Transition::create(id, job).save(scope)?;
    Ok(Outcome::Submitted { job: id, created: true })
}

/// Whether the job was accepted before.
pub(crate) fn is_known(scope: &Scope<'_, '_>, id: JobId) -> Result<bool, Halt> {
    Ok(known_priority(scope, id)?.is_some())
}

/// The priority of the job, here or at another site; `None` if the job does not exist.
fn known_priority(scope: &Scope<'_, '_>, id: JobId) -> Result<Option<u8>, Halt> {
    if let Some(job) = jobs::job(scope.transaction, id)? {
        return Ok(Some(job.priority));
    }
    Ok(moves::mirror(scope.transaction, id)?.map(|(_, mirror)| mirror.priority))
}

/// Stores the content of a new job, with the specification `spec`.
pub(crate) fn store_contents(scope: &mut Scope<'_, '_>, submission: &Submission, spec: &JobSpec) -> Result<(), Halt> {
    definitions::hold(scope, spec.definition, submission.definition.as_ref())?;
    scope.transaction.put(&JOB_SPECS, &submission.job, spec)?;
    scope.transaction.put(&JOB_INPUTS, &submission.job, &submission.input)?;
    Ok(scope.count_blob(&submission.input)?)
}

/// Accepts `submission`. If the job is new, assigns it to the robot of `session`, if that robot may have it.
pub(crate) fn submit_assigned(
    scope: &mut Scope<'_, '_>,
    submission: &Submission,
    session: SessionId,
) -> Result<Outcome, Halt> {
    let submitted = submit(scope, submission)?;
    if !matches!(submitted, Outcome::Submitted { created: true, .. }) {
        return Ok(submitted);
    }
    match assign(scope, submission.job, 0, session) {
        Err(Halt::Refused(_)) => Ok(submitted),
        assigned => assigned,
    }
}

/// Whether `submission` has the same content as `job`.
pub(crate) fn is_repeat(scope: &Scope<'_, '_>, submission: &Submission, job: &Job) -> Result<bool, Halt> {
    Ok(job.priority == submission.priority && has_same_content(scope, submission)?)
}

/// Whether the stored job has the content of `submission`. Data that the program derives from the definition
/// (interpreter, capabilities, defaults) is ignored, so that a repeat through a newer node is still a repeat. The site
/// is ignored too.
fn has_same_content(scope: &Scope<'_, '_>, submission: &Submission) -> Result<bool, Halt> {
    let spec = jobs::spec(scope.transaction, submission.job)?;
    let input = jobs::input(scope.transaction, submission.job)?;
    let asked = &submission.spec;
    Ok(spec.is_some_and(|spec| {
        (&spec.definition, &spec.workflow, &spec.tags, &spec.retry_of)
            == (&asked.definition, &asked.workflow, &asked.tags, &asked.retry_of)
    }) && input.as_ref() == Some(&submission.input))
}
