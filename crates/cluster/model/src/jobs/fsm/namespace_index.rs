//! The index of jobs by namespace, with which a team lists its jobs without reading those of others.
//!
//! A row is written when its job is created, and removed when the job is deleted. It does not depend on the state, so running
//! a job costs nothing more. The jobs from before the upgrade get no rows; lists find them in the index by state.

use fleet_core::JobId;
use fleet_store::Error;

use crate::fsm::scope::Scope;
use crate::jobs::record::{JobNumber, JobSpec};
use crate::jobs::tables::{JOBS_BY_NAMESPACE, LAST_UNINDEXED_JOB};
use crate::since;

/// Notes where the index begins.
pub(crate) fn begin(scope: &mut Scope<'_, '_>) -> Result<(), Error> {
    match scope.site.counters.submitted {
        0 => Ok(()),
        last => scope.transaction.put(&LAST_UNINDEXED_JOB, &(), &JobNumber(last)),
    }
}

/// Gives the new job `id` the next number of the site, and its row.
pub(crate) fn number_job(scope: &mut Scope<'_, '_>, id: JobId, spec: &JobSpec) -> Result<u64, Error> {
    scope.site.counters.submitted += 1;
    let number = scope.site.counters.submitted;
    if scope.site.gate >= since::NAMESPACE_INDEX {
        scope.transaction.put(&JOBS_BY_NAMESPACE, &(spec.workflow.namespace.clone(), number), &id)?;
    }
    Ok(number)
}

/// Removes the row of the job with this `number`, if it has one.
pub(crate) fn remove(scope: &mut Scope<'_, '_>, spec: &JobSpec, number: u64) -> Result<(), Error> {
    scope.transaction.remove(&JOBS_BY_NAMESPACE, &(spec.workflow.namespace.clone(), number)).map(drop)
}
