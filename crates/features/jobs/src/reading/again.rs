//! Runs an ended job of a queue again: the submission and the terms of the new job.

use fleet_core::{Error, JobId, Timestamp};
use fleet_model::jobs as state;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::JobSpec;
use fleet_model::queues::record::Terms;
use fleet_site_access::{not_found, read_failed};
use fleet_store::StateReader;

use super::Rows;

impl Rows {
    /// The submission that runs this local job again as `new_job`. The state already has its input and its definition.
    pub fn again(&self, reader: &StateReader, new_job: JobId) -> Result<Submission, Error> {
        let (id, job, spec) = (self.id, &self.job, self.spec.clone());
        let input = state::input(reader, id).map_err(read_failed)?.ok_or_else(|| not_found("job", &id.to_string()))?;
        let spec = JobSpec { retry_of: Some(id), ..spec };
        Ok(Submission { job: new_job, spec, priority: job.priority, input, definition: None })
    }
}

/// The terms of a job that runs a job with `terms` again at `now`.
///
/// The new job takes over the reference. It does not count as a job of the schedule. A time limit that has passed would
/// end it at once.
pub fn terms_again(terms: Terms, now: Timestamp) -> Terms {
    let end_by = terms.end_by.filter(|end_by| *end_by > now);
    Terms { schedule: None, not_before: None, start_by: None, end_by, ..terms }
}

#[cfg(test)]
mod tests {
    use fleet_model::queues::record::{Retries, ScheduledBy};

    use super::*;

    #[test]
    fn retried_job_keeps_its_queue_and_future_limits() {
        let terms = Terms {
            queue: "orders".to_owned(),
            reference: Some("o-1".to_owned()),
            key: Some("ada".to_owned()),
            retries: Retries { max: 3, ..Retries::default() },
            not_before: Some(Timestamp(1)),
            start_by: Some(Timestamp(5)),
            end_by: Some(Timestamp(10)),
            run_max_ms: Some(7),
            schedule: Some(ScheduledBy { schedule: "nightly".to_owned(), tick: 1 }),
        };
        let expected = Terms { schedule: None, not_before: None, start_by: None, ..terms.clone() };
        assert_eq!(terms_again(terms.clone(), Timestamp(9)), expected);
        assert_eq!(terms_again(terms, Timestamp(10)), Terms { end_by: None, ..expected });
    }
}
