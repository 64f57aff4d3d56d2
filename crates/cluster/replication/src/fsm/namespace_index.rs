//! The index of jobs by namespace, with which a team lists its jobs without reading those of others.
//!
//! A row is written when its job is created, and removed when the job is deleted. It does not depend on the state, so running
//! a job costs nothing more. The jobs from before the upgrade get no rows; lists find them in the index by state.

use fleet_core::JobId;
use fleet_store::record::JobSpec;
use fleet_store::record::job::JobNumber;
use fleet_store::state::tables::{JOBS_BY_NAMESPACE, LAST_UNINDEXED_JOB};
use fleet_store::{Error, since};

use super::scope::Scope;

/// Notes where the index begins.
pub(super) fn begin(scope: &mut Scope<'_, '_>) -> Result<(), Error> {
    match scope.site.counters.submitted {
        0 => Ok(()),
        last => scope.transaction.put(&LAST_UNINDEXED_JOB, &(), &JobNumber(last)),
    }
}

/// Gives the new job `id` the next number of the site, and its row.
pub(super) fn number_job(scope: &mut Scope<'_, '_>, id: JobId, spec: &JobSpec) -> Result<u64, Error> {
    scope.site.counters.submitted += 1;
    let number = scope.site.counters.submitted;
    if scope.site.gate >= since::NAMESPACE_INDEX {
        scope.transaction.put(&JOBS_BY_NAMESPACE, &(spec.workflow.namespace.clone(), number), &id)?;
    }
    Ok(number)
}

/// Removes the row of the job with this `number`, if it has one.
pub(super) fn remove(scope: &mut Scope<'_, '_>, spec: &JobSpec, number: u64) -> Result<(), Error> {
    scope.transaction.remove(&JOBS_BY_NAMESPACE, &(spec.workflow.namespace.clone(), number)).map(drop)
}
