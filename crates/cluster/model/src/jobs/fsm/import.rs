//! The import of ended jobs from a backup.
//!
//! Invariants: an import changes no job that the site ran itself. It emits no event, so nothing reacts to an imported job.

use fleet_core::JobId;

use super::{definitions, namespace_index, submit};
use crate::command::{Outcome, Refusal};
use crate::fsm::scope::{Halt, Scope};
use crate::jobs;
use crate::jobs::command::{ImportedContents, ImportedJob};
use crate::jobs::index::state_key;
use crate::jobs::record::{Job, JobState};
use crate::jobs::tables::{JOB_INPUTS, JOB_SPECS, JOBS, JOBS_BY_STATE, JOURNAL};

/// Adds the job, or continues its journal. Nothing changes if the site has the job already.
pub(crate) fn apply(scope: &mut Scope<'_, '_>, imported: &ImportedJob) -> Result<Outcome, Halt> {
    let ImportedJob { id, job, contents, from, records } = imported;
    if !job.state.is_ended() {
        return Err(Refusal::WrongState { job: *id, state: job.state, wanted: JobState::Completed }.into());
    }
    let mut row = match (contents, jobs::job(scope.transaction, *id)?) {
        (Some(contents), None) if *from == 0 && !submit::is_known(scope, *id)? => create(scope, *id, job, contents)?,
        (None, Some(known)) if ImportedJob::is_copy(&known, job) && known.journal_length == *from => known,
        _ => return Ok(Outcome::Unchanged),
    };
    for record in records {
        scope.transaction.put(&JOURNAL, &(*id, row.journal_length), record)?;
        scope.count_blob(&record.event)?;
        scope.site.counters.journaled += 1;
        row.journal_length += 1;
        row.journal_bytes += record.event.length();
    }
    scope.transaction.put(&JOBS, id, &row)?;
    Ok(Outcome::Done)
}

fn create(scope: &mut Scope<'_, '_>, id: JobId, job: &Job, contents: &ImportedContents) -> Result<Job, Halt> {
    definitions::hold(scope, contents.spec.definition, Some(&contents.definition))?;
    scope.transaction.put(&JOB_SPECS, &id, &contents.spec)?;
    scope.transaction.put(&JOB_INPUTS, &id, &contents.input)?;
    scope.count_blob(&contents.input)?;
    if let Some(ending) = &contents.ending {
        scope.put_ending(id, ending)?;
    }
    let number = namespace_index::number_job(scope, id, &contents.spec)?;
    scope.site.counters.jobs[usize::from(job.state.number())] += 1;
    let row = Job {
        state: job.state,
        // As for a job from another site, lists must not derive its time from its number.
        generation: 1,
        attempt: job.attempt,
        lost: job.lost,
        started_at: job.started_at,
        ended_at: job.ended_at,
        node: job.node,
        reason: job.reason.clone(),
        ..Job::queued(number, job.priority, job.created_at)
    };
    scope.transaction.put(&JOBS_BY_STATE, &state_key(&row), &id)?;
    Ok(row)
}
