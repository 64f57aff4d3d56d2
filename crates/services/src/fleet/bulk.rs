//! Changes all jobs that match a filter, one page per call. Each job is changed as by the call for a single job.
//!
//! A call can be repeated: a job that has changed does not change again, and a job is retried at most once. A retry that
//! failed too is a job of its own, which can be retried.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use fleet_api::pb::v1;
use fleet_core::{Clock, Error, ErrorKind, JobId, SystemClock};
use fleet_gateway::{check_gate, read_failed};
use fleet_replication::command::{Action, CONTINUE_VERSION, Outcome, QueueCommand};
use fleet_store::StateReader;
use fleet_store::record::{JobState, Resolution, ResolutionKind};
use fleet_store::state::listing::{ROWS_PER_PAGE_MAX, listed};
use futures_util::future::join_all;
use tokio::time::Instant;

use super::super::page::{PAGE_ITEMS_MAX, page_items, page_name};
use super::FleetService;
use super::approvals::NOTE_BYTES_MAX;

/// Jobs that are changed at the same time.
const CONCURRENT_MAX: usize = 16;
/// The time after which a call returns. It is shorter than the time that clients wait for one attempt.
const CALL_TIME_MAX: Duration = Duration::from_secs(2);
/// Errors per response.
const ERRORS_MAX: usize = 5;
/// The author of decisions. The audit log has the name of the caller.
const OPERATOR: &str = "operator";
/// Path from which the id of a retry is derived. No task has it.
const RETRY: &str = "retry";

/// The change that a request makes to each job.
#[derive(Clone, Debug)]
struct Order {
    action: v1::JobsAction,
    note: String,
    from_beginning: bool,
}

impl FleetService {
    pub(super) async fn change_jobs_here(
        self,
        request: v1::ChangeJobsRequest,
    ) -> Result<v1::ChangeJobsResponse, Error> {
        check(&request)?;
        let action = request.action();
        let filter = request.filter.unwrap_or_default();
        let is_count = action == v1::JobsAction::Count;
        let limit = page_items(request.limit, PAGE_ITEMS_MAX, "jobs").map_err(refused)?;
        let reader = self.site.current_reader().await?;
        let order = Order { action, note: request.note, from_beginning: request.from_beginning };
        if matches!(action, v1::JobsAction::Retry | v1::JobsAction::Resolve | v1::JobsAction::Discard) {
            // These decisions are recorded at the jobs.
            check_gate(&reader, CONTINUE_VERSION, "can resolve jobs", "change jobs")?;
        }
        if !request.jobs.is_empty() {
            let ids = request.jobs.iter().map(|name| self.jobs.id(&reader, name));
            let ids = ids.collect::<Result<Vec<JobId>, Error>>()?;
            drop(reader);
            return self.change_named(&ids, &order).await;
        }
        let limit = if is_count { ROWS_PER_PAGE_MAX } else { limit };
        let page = self.jobs.search(&reader, &filter, &request.page, limit)?;
        // Writes would keep the old pages of an open reader in the file.
        drop(reader);
        let mut response = v1::ChangeJobsResponse { next: page_name(page.next), ..v1::ChangeJobsResponse::default() };
        if is_count {
            response.matched = page.jobs.len() as u64;
            return Ok(response);
        }
        let jobs: Vec<(JobId, u64)> = page.jobs.into_iter().map(|(id, job, _)| (id, job.number())).collect();
        let (until, mut last) = (Instant::now() + CALL_TIME_MAX, None);
        for some in jobs.chunks(CONCURRENT_MAX) {
            if last.is_some() && Instant::now() >= until {
                response.next = page_name(last);
                break;
            }
            let ids: Vec<JobId> = some.iter().map(|(id, _)| *id).collect();
            self.change_some(&ids, &order, &mut response).await?;
            last = some.last().map(|(_, number)| *number);
        }
        Ok(response)
    }

    /// Changes the jobs with these ids.
    async fn change_named(&self, ids: &[JobId], order: &Order) -> Result<v1::ChangeJobsResponse, Error> {
        let mut response = v1::ChangeJobsResponse::default();
        for some in ids.chunks(CONCURRENT_MAX) {
            self.change_some(some, order, &mut response).await?;
        }
        Ok(response)
    }

    /// Changes a few jobs at the same time and adds the results to `response`.
    ///
    /// # Errors
    /// If this node no longer leads. The client then repeats the call.
    async fn change_some(
        &self,
        ids: &[JobId],
        order: &Order,
        response: &mut v1::ChangeJobsResponse,
    ) -> Result<(), Error> {
        let mut changes = Vec::with_capacity(ids.len());
        for id in ids {
            changes.push(Box::pin(self.clone().change_one(*id, order.clone())));
        }
        for (id, result) in ids.iter().zip(join_all(changes).await) {
            response.matched += 1;
            if result.as_ref().is_err_and(|error| error.kind.is_retryable()) {
                drop(self.site.current_reader().await?);
            }
            match result {
                Ok(has_changed) => response.changed += u64::from(has_changed),
                Err(error) if response.errors.len() < ERRORS_MAX => {
                    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
                    response.errors.push(format!("{id}: {error}{next_step}"));
                }
                Err(_) => {}
            }
        }
        Ok(())
    }

    /// Changes one job. Returns whether this call changed it.
    async fn change_one(self, id: JobId, order: Order) -> Result<bool, Error> {
        let action = match order.action {
            v1::JobsAction::Cancel => v1::JobAction::Cancel,
            v1::JobsAction::Pause => v1::JobAction::Pause,
            v1::JobsAction::Resume => v1::JobAction::Resume,
            v1::JobsAction::Retry => return self.retry_once(id, order.from_beginning).await,
            v1::JobsAction::Resolve => return self.resolve(id, ResolutionKind::Resolved, order.note).await,
            v1::JobsAction::Discard => return self.resolve(id, ResolutionKind::Discarded, order.note).await,
            v1::JobsAction::Count | v1::JobsAction::Unspecified => return Ok(false),
        };
        let request = v1::ControlJobRequest { job: id.to_string(), action: action.into(), request_id: Vec::new() };
        self.control_here(request).await.map(|_| true)
    }

    /// Retries the ended job `id`, unless that was done before. A job that cannot continue with its failed task stays as
    /// it is, because a start from the beginning would repeat its effects.
    async fn retry_once(self, id: JobId, from_beginning: bool) -> Result<bool, Error> {
        let new_job = JobId::of_child(id, RETRY);
        // Only the leader changes jobs, so another call for the same job is here too. It counts the retry.
        let Some(_retrying) = Retrying::begin(id) else { return Ok(false) };
        let reader = self.site.reader()?;
        if listed(&reader, new_job).map_err(read_failed)?.is_some() {
            self.note_retry(&reader, id, new_job).await;
            return Ok(false);
        }
        drop(reader);
        let (job, new_job_id) = (id.to_string(), new_job.as_bytes().to_vec());
        let request = match from_beginning {
            true => v1::RetryJobRequest { job, new_job_id, from: None },
            false => {
                let from = v1::RetryFrom { task: "failed".to_owned(), new_job_id };
                v1::RetryJobRequest { job, new_job_id: Vec::new(), from: Some(from) }
            }
        };
        Box::pin(self.retry_here(request)).await.map(|_| true)
    }

    /// Records that `new_job` runs the job `id` again, so that `id` leaves the list of dead letters. Without the record,
    /// it only stays in that list, so an error is not returned.
    pub(super) async fn note_retry(&self, reader: &StateReader, id: JobId, new_job: JobId) {
        let state = self.jobs.rows(reader, id).map(|rows| rows.job.state);
        if !matches!(state, Ok(JobState::Failed | JobState::TimedOut | JobState::DeadLettered)) {
            return;
        }
        if let Err(error) = self.resolve(id, ResolutionKind::Retried(new_job), String::new()).await {
            tracing::debug!(job = %id, %error, "the retry is not noted at the retried job");
        }
    }

    /// Records the decision about a job that failed for good. Returns whether it is new.
    async fn resolve(&self, job: JobId, kind: ResolutionKind, note: String) -> Result<bool, Error> {
        let resolution = Resolution { kind, by: OPERATOR.to_owned(), at: SystemClock.now(), note };
        let action = Action::Queue(Box::new(QueueCommand::Resolve { job, resolution }));
        check_gate(&self.site.reader()?, action.version(), "can resolve jobs", "resolve a job")?;
        Ok(self.site.propose(action).await? != Outcome::Unchanged)
    }
}

/// A retry that has not ended.
struct Retrying(JobId);

/// The jobs that are being retried.
static RETRYING: Mutex<BTreeSet<JobId>> = Mutex::new(BTreeSet::new());

impl Retrying {
    /// `None` if another call retries the job.
    fn begin(job: JobId) -> Option<Self> {
        RETRYING.lock().unwrap_or_else(PoisonError::into_inner).insert(job).then(|| Self(job))
    }
}

impl Drop for Retrying {
    fn drop(&mut self) {
        RETRYING.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.0);
    }
}

fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, format!("change jobs: {}", message.into()))
}

/// Refuses a request without an action, a change of all jobs, and a note that is too long, because each job keeps it.
pub(crate) fn check(request: &v1::ChangeJobsRequest) -> Result<(), Error> {
    if request.jobs.len() > PAGE_ITEMS_MAX as usize {
        return Err(refused(format!("a call can name at most {PAGE_ITEMS_MAX} jobs")));
    }
    if request.note.len() > NOTE_BYTES_MAX {
        return Err(refused(format!("the note is longer than {NOTE_BYTES_MAX} bytes")));
    }
    let has_condition = request.filter.as_ref().is_some_and(|filter| {
        let any = v1::JobFilter { unresolved: filter.unresolved, ..v1::JobFilter::default() };
        *filter != any
    });
    match request.action() {
        v1::JobsAction::Unspecified => Err(refused("no action given")),
        v1::JobsAction::Count => Ok(()),
        _ if request.jobs.is_empty() && !has_condition => {
            Err(refused("no condition given").with_next_step("Select the jobs, for example by their state and queue."))
        }
        _ => Ok(()),
    }
}

/// The action and the main conditions of `request`, for the audit log.
pub(super) fn described(request: &v1::ChangeJobsRequest) -> String {
    let action = request.action().as_str_name().trim_start_matches("JOBS_ACTION_").to_lowercase();
    let v1::JobFilter { states, workflow, queue, schedule, .. } = request.filter.clone().unwrap_or_default();
    let conditions = [
        ("state", states.join(",")),
        ("workflow", workflow),
        ("queue", queue),
        ("schedule", schedule),
        ("job", request.jobs.join(",")),
    ];
    let given = conditions.into_iter().filter(|(_, value)| !value.is_empty());
    given.fold(action, |text, (name, value)| format!("{text} {name}={value}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_of_all_jobs_is_refused() {
        let all = v1::JobFilter { unresolved: true, ..v1::JobFilter::default() };
        let request = |filter: &v1::JobFilter, jobs: Vec<String>, action: v1::JobsAction| {
            let filter = Some(filter.clone());
            v1::ChangeJobsRequest { filter, jobs, action: action.into(), ..v1::ChangeJobsRequest::default() }
        };
        for action in [v1::JobsAction::Cancel, v1::JobsAction::Retry, v1::JobsAction::Discard] {
            let error = check(&request(&all, Vec::new(), action)).unwrap_err();
            assert_eq!(error.kind, ErrorKind::InvalidInput);
            assert!(error.message.contains("no condition"), "{error}");
            let some = v1::JobFilter { queue: "orders".to_owned(), ..all.clone() };
            assert!(check(&request(&some, Vec::new(), action)).is_ok());
            assert!(check(&request(&all, vec!["0193".to_owned()], action)).is_ok());
            assert!(check(&request(&all, vec![String::new(); 1_001], action)).is_err());
        }
        assert!(check(&request(&all, Vec::new(), v1::JobsAction::Count)).is_ok());
        assert!(check(&request(&all, Vec::new(), v1::JobsAction::Unspecified)).is_err());
        let no_filter = v1::ChangeJobsRequest { filter: None, ..request(&all, Vec::new(), v1::JobsAction::Cancel) };
        assert!(check(&no_filter).is_err());
    }

    #[test]
    fn one_of_two_calls_retries_a_job() {
        let job = JobId::generate();
        let first = Retrying::begin(job);
        assert!(first.is_some() && Retrying::begin(job).is_none());
        drop(first);
        assert!(Retrying::begin(job).is_some());
    }

    #[test]
    fn note_of_a_decision_is_limited() {
        let with_note = |bytes| v1::ChangeJobsRequest {
            jobs: vec!["0193".to_owned()],
            action: v1::JobsAction::Resolve.into(),
            note: "x".repeat(bytes),
            ..v1::ChangeJobsRequest::default()
        };
        assert!(check(&with_note(NOTE_BYTES_MAX)).is_ok());
        let error = check(&with_note(NOTE_BYTES_MAX + 1)).unwrap_err();
        assert!(error.kind == ErrorKind::InvalidInput && error.message.contains("4096 bytes"), "{error}");
    }
}
