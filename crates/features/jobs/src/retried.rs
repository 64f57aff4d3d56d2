//! Follows the retries of a job. A retry is a new job, which the failed one names.

use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::queues;
use fleet_site_access::read_failed;
use fleet_store::StateReader;

/// Most retries of retries that are followed.
const RETRIES_FOLLOWED_MAX: usize = 10_000;

/// The job `id`, the job that retried it, the job that retried that one, and so on.
pub fn retries_of(reader: &StateReader, id: JobId) -> Result<Vec<JobId>, Error> {
    let mut retries = vec![id];
    while let Some(next) = queues::retried_as(reader, retries[retries.len() - 1]).map_err(read_failed)? {
        if retries.len() == RETRIES_FOLLOWED_MAX {
            let message = format!("job {id} was retried more than {RETRIES_FOLLOWED_MAX} times");
            return Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step("Retry its latest retry."));
        }
        retries.push(next);
    }
    Ok(retries)
}
