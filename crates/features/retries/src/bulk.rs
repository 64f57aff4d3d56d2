//! Changes all jobs that match a filter, one page per call. Each job is changed as by the call for a single job.
//!
//! A call can be repeated: a job that has changed does not change again, and a job is retried at most once. A retry that
//! failed too is a job of its own, which can be retried. A job whose approval was denied is left out.

use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_gateway::ActingClient;
use fleet_jobs::NOTE_BYTES_MAX;
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::children;
use fleet_model::jobs::listing::ROWS_PER_PAGE_MAX;
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{Resolution, ResolutionKind};
use fleet_protocol::pages::limits::{PAGE_ITEMS_MAX, page_items, page_name};
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use futures_util::future::join_all;
use tokio::time::Instant;

use crate::Retries;
use crate::order::{RetryOrder, Start, new_job};
use crate::repeats::check_freeing;

/// Jobs that are changed at the same time.
const CONCURRENT_MAX: usize = 16;
/// The time after which a call returns. It is shorter than the time that clients wait for one attempt.
const CALL_TIME_MAX: Duration = Duration::from_secs(2);
/// Errors per response.
const ERRORS_MAX: usize = 5;
/// Path from which the id of a retry is derived. No task has it.
const RETRY: &str = "retry";

/// The change that a request makes to each job.
#[derive(Clone, Debug)]
struct Order {
    action: v1::JobsAction,
    note: String,
    retry: RetryOrder,
}

impl Order {
    /// Whether the job `id` is left to its parent, which gets this order too and continues its child jobs.
    fn leaves_to_parent(
        &self,
        reader: &StateReader,
        id: JobId,
        is_selected: impl FnOnce(JobId) -> Result<bool, Error>,
    ) -> Result<bool, Error> {
        if self.action != v1::JobsAction::Retry || !self.retry.continues() {
            return Ok(false);
        }
        let parent = children::parent(reader, id).map_err(read_failed)?.filter(|parent| parent.awaits);
        parent.map_or(Ok(false), |parent| is_selected(parent.job))
    }
}

/// What has become of one job.
enum Change {
    /// Whether this call has changed it.
    Made(bool),
    /// The preview of its retry.
    Planned(Box<v1::RetryPlan>),
}

/// The methods that take a `ChangeJobsRequest`. Each has its own permission.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    Change,
    Correct,
    Preview,
}

/// How `request` retries jobs, if it does.
fn retry_order(request: &v1::ChangeJobsRequest, purpose: Purpose) -> Result<RetryOrder, Error> {
    let is_retry = request.action() == v1::JobsAction::Retry && !request.from_beginning;
    match (&request.retry, purpose) {
        (None, Purpose::Change) if request.from_beginning => Ok(RetryOrder::plain(Start::Beginning)),
        (None, Purpose::Change) => Ok(RetryOrder::plain(Start::Failure)),
        (Some(_), Purpose::Change) => Err(refused("only `CorrectJobs` accepts the options of a retry")),
        (Some(options), _) if is_retry => RetryOrder::of(options, purpose == Purpose::Preview),
        _ => Err(refused("this call needs the action `RETRY` with its options, and without `from_beginning`")),
    }
}

impl Retries {
    pub(super) async fn change_jobs(
        &self,
        client: &ActingClient,
        request: v1::ChangeJobsRequest,
        purpose: Purpose,
    ) -> Result<v1::ChangeJobsResponse, Error> {
        check(&request)?;
        let mut retry = retry_order(&request, purpose)?;
        retry.is_for_one_job = request.jobs.len() == 1;
        if let Some(options) = request.retry.as_ref().filter(|options| !options.new_job_id.is_empty()) {
            return self.retry_named(client, &request.jobs, new_job(&options.new_job_id)?, retry).await;
        }
        let action = request.action();
        let filter = request.filter.unwrap_or_default();
        let is_count = action == v1::JobsAction::Count;
        let limit = page_items(request.limit, PAGE_ITEMS_MAX, "jobs").map_err(refused)?;
        let reader = self.site.current_reader().await?;
        let order = Order { action, note: request.note, retry };
        if !request.jobs.is_empty() {
            let ids = request.jobs.iter().map(|name| self.jobs.id(&reader, name));
            let ids = ids.collect::<Result<Vec<JobId>, Error>>()?;
            let mut own = Vec::with_capacity(ids.len());
            for id in &ids {
                if !order.leaves_to_parent(&reader, *id, |parent| Ok(ids.contains(&parent)))? {
                    own.push(*id);
                }
            }
            drop(reader);
            return self.change_named(client, &own, &order).await;
        }
        let limit = if is_count { ROWS_PER_PAGE_MAX } else { limit };
        let page = self.jobs.search(&reader, &filter, &request.page, limit)?;
        let mut jobs: Vec<(JobId, u64)> = Vec::with_capacity(page.jobs.len());
        for (id, job, _) in page.jobs {
            if !order.leaves_to_parent(&reader, id, |parent| self.jobs.is_selected(&reader, &filter, parent))? {
                jobs.push((id, job.number()));
            }
        }
        // Writes would keep the old pages of an open reader in the file.
        drop(reader);
        let mut response = v1::ChangeJobsResponse { next: page_name(page.next), ..v1::ChangeJobsResponse::default() };
        if is_count {
            response.matched = jobs.len() as u64;
            return Ok(response);
        }

        let until = Instant::now() + CALL_TIME_MAX;
        let mut last = None;
        for some in jobs.chunks(CONCURRENT_MAX) {
            if last.is_some() && Instant::now() >= until {
                response.next = page_name(last);
                break;
            }
            let ids: Vec<JobId> = some.iter().map(|(id, _)| *id).collect();
            self.change_some(client, &ids, &order, &mut response).await?;
            last = some.last().map(|(_, number)| *number);
        }
        Ok(response)
    }

    /// Retries the only job in `names` as `new_job`.
    async fn retry_named(
        &self,
        client: &ActingClient,
        names: &[String],
        new_job: JobId,
        order: RetryOrder,
    ) -> Result<v1::ChangeJobsResponse, Error> {
        let [name] = names else { return Err(refused("the id of a new job needs exactly one named job")) };
        let id = self.jobs.id(&self.site.current_reader().await?, name)?;
        let is_preview = order.is_preview;

        let retried = self.retry(client, id, new_job, order).await?;
        let retried = if is_preview { retried } else { retried.accepted()? };
        let changed = u64::from(retried.is_new);
        let plans = vec![retried.plan];
        Ok(v1::ChangeJobsResponse { matched: 1, changed, plans, checked_children: true, ..Default::default() })
    }

    /// Changes the jobs with these ids.
    async fn change_named(
        &self,
        client: &ActingClient,
        ids: &[JobId],
        order: &Order,
    ) -> Result<v1::ChangeJobsResponse, Error> {
        let mut response = v1::ChangeJobsResponse::default();
        for some in ids.chunks(CONCURRENT_MAX) {
            self.change_some(client, some, order, &mut response).await?;
        }
        Ok(response)
    }

    /// Changes a few jobs at the same time and adds the results to `response`.
    ///
    /// # Errors
    /// If this node no longer leads. The client then repeats the call.
    async fn change_some(
        &self,
        client: &ActingClient,
        ids: &[JobId],
        order: &Order,
        response: &mut v1::ChangeJobsResponse,
    ) -> Result<(), Error> {
        response.checked_children = true;

        let mut changes = Vec::with_capacity(ids.len());
        for id in ids {
            changes.push(Box::pin(self.change_one(client, *id, order.clone())));
        }
        for (id, result) in ids.iter().zip(join_all(changes).await) {
            response.matched += 1;
            if result.as_ref().is_err_and(|error| error.kind.is_retryable()) {
                drop(self.site.current_reader().await?);
            }
            match result {
                Ok(Change::Made(has_changed)) => response.changed += u64::from(has_changed),
                Ok(Change::Planned(plan)) => response.plans.push(*plan),
                Err(error) if order.retry.is_preview => {
                    let (refusal, next_step) = (error.message, error.next_step.unwrap_or_default());
                    let job_id = id.as_bytes().to_vec();
                    response.plans.push(v1::RetryPlan { job_id, refusal, next_step, ..v1::RetryPlan::default() });
                }
                Err(error) => {
                    response.left.push(id.as_bytes().to_vec());
                    let next_step = error.next_step.as_ref().map(|step| format!(". {step}")).unwrap_or_default();
                    response.errors.push(format!("{id}: {error}{next_step}"));
                    response.errors.truncate(ERRORS_MAX);
                }
            }
        }
        Ok(())
    }

    /// Changes one job.
    async fn change_one(&self, client: &ActingClient, id: JobId, order: Order) -> Result<Change, Error> {
        let action = match order.action {
            v1::JobsAction::Cancel => v1::JobAction::Cancel,
            v1::JobsAction::ForceCancel => v1::JobAction::ForceCancel,
            v1::JobsAction::Pause => v1::JobAction::Pause,
            v1::JobsAction::Resume => v1::JobAction::Resume,
            v1::JobsAction::Retry => {
                let is_preview = order.retry.is_preview;
                // The preview of one job describes `job retry ID`, which may ask the approvers again.
                let may_ask_again = order.retry.is_again || is_preview && order.retry.is_for_one_job;
                if !may_ask_again {
                    self.check_not_denied(id).await?;
                }
                // The id is derived, so a job is retried at most once.
                let retried = self.retry(client, id, JobId::of_child(id, RETRY), order.retry).await?;
                return match is_preview {
                    true => Ok(Change::Planned(Box::new(retried.plan))),
                    false => retried.accepted().map(|retried| Change::Made(retried.is_new)),
                };
            }
            v1::JobsAction::Resolve => {
                let is_new = self.resolve_unless_repeated(id, order.note, order.retry.is_for_one_job).await?;
                return Ok(Change::Made(is_new));
            }
            v1::JobsAction::Discard => {
                return self.resolve(id, ResolutionKind::Discarded, order.note).await.map(Change::Made);
            }
            v1::JobsAction::DiscardAndFree => {
                check_freeing(&self.site.reader()?, id)?;
                let resolution = Resolution::of_operator(ResolutionKind::Discarded, site_clock().now(), order.note);
                return self
                    .record_resolution(QueueCommand::ResolveAndFree { job: id, resolution })
                    .await
                    .map(Change::Made);
            }
            v1::JobsAction::Count | v1::JobsAction::Unspecified => return Ok(Change::Made(false)),
        };
        let request = v1::ControlJobRequest { job: id.to_string(), action: action.into(), request_id: Vec::new() };
        self.job_service.control(client, request).await.map(|_| Change::Made(true))
    }

    /// Records the decision about a job that failed for good. Returns whether it is new.
    pub(super) async fn resolve(&self, job: JobId, kind: ResolutionKind, note: String) -> Result<bool, Error> {
        let resolution = Resolution::of_operator(kind, site_clock().now(), note);
        self.record_resolution(QueueCommand::Resolve { job, resolution }).await
    }

    async fn record_resolution(&self, command: QueueCommand) -> Result<bool, Error> {
        let action = Action::Queue(Box::new(command));
        Ok(self.site.propose(action).await? != Outcome::Unchanged)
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
        v1::JobFilter { unresolved: false, with_discarded: false, ..filter.clone() } != v1::JobFilter::default()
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
    let retry = request.retry.clone().unwrap_or_default();
    let conditions = [
        ("state", states.join(",")),
        ("workflow", workflow),
        ("queue", queue),
        ("schedule", schedule),
        ("job", request.jobs.join(",")),
        ("from", retry.from),
        ("version", retry.workflow_version),
        ("input", if retry.input.is_empty() && retry.input_patch.is_empty() { "" } else { "corrected" }.to_owned()),
        ("keep", retry.keep.join(",")),
        ("again", retry.again.join(",")),
    ];
    let given = conditions.into_iter().filter(|(_, value)| !value.is_empty());
    given.fold(action, |text, (name, value)| format!("{text} {name}={value}"))
}

#[cfg(test)]
mod tests {
    use fleet_site_fixtures::assert_refused;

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

    #[test]
    fn options_of_a_retry_need_their_own_method() {
        let request = |action: v1::JobsAction, has_options: bool, from_beginning| v1::ChangeJobsRequest {
            action: action.into(),
            retry: has_options.then(v1::RetryOptions::default),
            from_beginning,
            ..Default::default()
        };
        for (request, purpose, part) in [
            (request(v1::JobsAction::Retry, true, false), Purpose::Change, "only `CorrectJobs`"),
            (request(v1::JobsAction::Retry, false, false), Purpose::Correct, "needs the action `RETRY`"),
            (request(v1::JobsAction::Retry, true, true), Purpose::Correct, "needs the action `RETRY`"),
            (request(v1::JobsAction::Cancel, true, false), Purpose::Preview, "needs the action `RETRY`"),
        ] {
            assert_refused(retry_order(&request, purpose), ErrorKind::InvalidInput, part);
        }
        for from_beginning in [false, true] {
            let order = retry_order(&request(v1::JobsAction::Retry, false, from_beginning), Purpose::Change).unwrap();
            assert_eq!(order.continues(), !from_beginning);
        }
    }

    #[test]
    fn description_has_the_conditions_but_not_the_input() {
        let request = v1::ChangeJobsRequest {
            action: v1::JobsAction::Retry.into(),
            filter: Some(v1::JobFilter { queue: "bills".to_owned(), ..Default::default() }),
            retry: Some(v1::RetryOptions { input: r#"{"iban":"DE02"}"#.into(), ..Default::default() }),
            ..Default::default()
        };
        assert_eq!(described(&request), "retry queue=bills input=corrected");
    }
}
