//! The retries that need `--again`: of a job that has completed, was retried before or has lost its file, and among many jobs,
//! of one whose approval was denied.

use fleet_core::error::APPROVAL_DENIED;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_model::approvals::record::ApprovalVerdict;
use fleet_model::jobs::listing::{Listed, listed};
use fleet_model::jobs::record::{Ending, JobState, Reason};
use fleet_model::schedules::record::backlog::FILE_LOST;
use fleet_model::{approvals, jobs};
use fleet_protocol::pb::v1;
use fleet_protocol::retries::JOB_AGAIN;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_workflow::machine::event::ErrorObject;

use crate::Retries;

/// The latest run of a job: its last retry, or else the job itself.
#[derive(Clone, Copy, Debug)]
pub(super) struct LatestRun {
    named: JobId,
    pub(super) id: JobId,
    /// `None` if it was deleted.
    pub(super) state: Option<JobState>,
    /// Whether its file changed before it began. The present file has a job of its own.
    has_lost_file: bool,
}

impl LatestRun {
    /// The last of the `retries` of the job `named`.
    pub(super) fn of(reader: &StateReader, named: JobId, retries: &[JobId]) -> Result<Self, Error> {
        let id = retries.last().copied().unwrap_or(named);
        let row = listed(reader, id).map_err(read_failed)?;
        let has_lost_file = match &row {
            Some(Listed::Here(job)) => matches!(&job.reason, Some(Reason::Text(text)) if text == FILE_LOST),
            _ => false,
        };
        let state = row.map(|row| match row {
            Listed::Here(job) => job.state,
            Listed::Elsewhere(_, mirror) => mirror.standing.state,
        });
        Ok(Self { named, id, state, has_lost_file })
    }

    /// Whether it is a retry that has not ended.
    pub(super) fn is_busy(self) -> bool {
        self.id != self.named && self.state.is_some_and(|state| !state.is_ended())
    }

    /// Whether it leaves no work to continue, so that a further run can only repeat it.
    pub(super) fn leaves_no_work(self) -> bool {
        self.is_busy() || self.state == Some(JobState::Completed)
    }

    /// The choice that a further run needs, if any.
    pub(super) fn choice(self) -> Option<v1::RetryChoice> {
        let reason = match (self.id == self.named, self.state) {
            (true, Some(JobState::Completed)) => "it has completed".to_owned(),
            (true, _) if self.has_lost_file => {
                "its file was changed or removed, so it would read a file that has another job".to_owned()
            }
            (true, _) => return None,
            (false, Some(state)) => format!("it was already retried as job {}, which is {state}", self.id),
            (false, None) => format!("it was already retried as job {}", self.id),
        };
        Some(v1::RetryChoice {
            id: JOB_AGAIN.to_owned(),
            reason,
            keep: String::new(),
            again: "it runs once more".to_owned(),
        })
    }

    /// The plan of a retry that lacks this `choice`.
    pub(super) fn refusal(self, choice: v1::RetryChoice) -> v1::RetryPlan {
        let id = self.id;
        let next_step = match self.leaves_no_work() {
            true => format!(
                "Run `fleetctl job get {id}` for its result. To repeat its steps, add `--again` (the choice `{JOB_AGAIN}`)."
            ),
            false if self.has_lost_file => format!(
                "Deliver the lost content under a new name, and let the workflow read `copyPath` in future. To read the present file anyway, add `--again` (the choice `{JOB_AGAIN}`)."
            ),
            false => format!("Run `fleetctl job retry {id}` to continue that job."),
        };
        let job_id = self.named.as_bytes().to_vec();
        v1::RetryPlan { job_id, refusal: choice.reason, next_step, ..v1::RetryPlan::default() }
    }
}

impl Retries {
    /// Refuses to retry `job` along with others if a person has denied its approval, or that of a child job that failed it.
    pub async fn check_not_denied(&self, job: JobId) -> Result<(), Error> {
        let reader = self.site.reader()?;
        let mut decisions =
            approvals::of_job(&reader, job).map_err(read_failed)?.into_iter().filter_map(|(_, one)| one.decision);
        let own = decisions.find(|decision| decision.verdict == ApprovalVerdict::Denied);
        let ending = jobs::ending(&reader, job).map_err(read_failed)?;
        drop(reader);

        let reason = match (own, ending) {
            (Some(decision), _) => format!("{} has denied its approval", decision.by),
            (None, Some(Ending::Error(error))) => {
                let error: ErrorObject = serde_json::from_slice(&self.site.read(error).await?).unwrap_or_default();
                if error.title.as_deref() != Some(APPROVAL_DENIED) {
                    return Ok(());
                }
                format!("an approval was denied ({})", error.detail.unwrap_or_default())
            }
            (None, _) => return Ok(()),
        };
        Err(Error::new(ErrorKind::FailedPrecondition, format!("job {job} is left out, because {reason}"))
            .with_next_step(format!("To ask again, run `fleetctl job retry {job}`.")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn job_that_has_lost_its_file_needs_a_choice() {
        let id = JobId::from_bytes([1; 16]);
        let latest = LatestRun { named: id, id, state: Some(JobState::DeadLettered), has_lost_file: true };

        let plan = latest.refusal(latest.choice().expect("it needs a choice"));
        assert!(plan.refusal.contains("its file") && plan.next_step.contains("`--again`"), "{plan:?}");
    }

    #[test]
    fn only_the_first_retry_of_a_failure_needs_no_choice() {
        let [named, retry] = [1, 2].map(|byte| JobId::from_bytes([byte; 16]));
        for (id, state, needs_choice, leaves_no_work) in [
            (named, JobState::Failed, false, false),
            (named, JobState::Cancelled, false, false),
            (named, JobState::Running, false, false),
            (named, JobState::Completed, true, true),
            (retry, JobState::Failed, true, false),
            (retry, JobState::Running, true, true),
            (retry, JobState::Completed, true, true),
        ] {
            let latest = LatestRun { named, id, state: Some(state), has_lost_file: false };
            assert_eq!(
                (latest.choice().is_some(), latest.leaves_no_work()),
                (needs_choice, leaves_no_work),
                "{latest:?}"
            );
        }
    }
}
