//! Runs an ended job again as a new job: from the beginning, or with its finished work, and with corrections.
//!
//! Invariants: a job starts from the beginning only if the caller asks for that, or if nothing would be repeated. It is retried
//! once, and not after its completion, unless the caller says `--again`.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::ActingClient;
use fleet_jobs::{Rows, retries_of};
use fleet_model::command::Action;
use fleet_model::jobs::chains;
use fleet_model::jobs::listing::listed;
use fleet_model::jobs::record::{JobState, JournalMark};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::ResolutionKind;
use fleet_model::retries::command::DraftCommand;
use fleet_model::{jobs as state, queues};
use fleet_protocol::pb::v1;
use fleet_protocol::retries::open_choices;
use fleet_site_access::read_failed;
use fleet_store::StateReader;
use fleet_submission::playbooks::check_change;
use parking_lot::Mutex;

use crate::again::LatestRun;
use crate::correction::NewJob;
use crate::drafts::{NewJournal, draft_plan};
use crate::order::{RetryOrder, Start};
use crate::planning::{Continuation, Planned};
use crate::{Retries, cancellations, order, repeats, resolutions, sagas};

/// Records of a journal that are searched at once.
const RECORDS_PER_READ: usize = 500;
/// The interval at which a call looks whether another call has finished the same retry.
pub(crate) const LOOK_EVERY: Duration = Duration::from_millis(20);

/// The result of a retry.
pub struct Retried {
    /// What the new job does. With a refusal in it, no job was created.
    pub plan: v1::RetryPlan,
    /// Whether this call has created the job.
    pub is_new: bool,
}

impl Retried {
    /// This result, or its refusal as an error.
    pub(super) fn accepted(self) -> Result<Self, Error> {
        match self.plan.refusal.is_empty() {
            true => Ok(self),
            false => Err(fleet_protocol::retries::refusal(&self.plan)),
        }
    }
}

impl Retries {
    pub(super) async fn retry_one(
        &self,
        client: &ActingClient,
        request: v1::RetryJobRequest,
    ) -> Result<v1::SubmitResponse, Error> {
        let (new_job_id, start) = match request.from {
            Some(from) if from.task.is_empty() => return Err(order::refused("`from` names no task")),
            Some(from) => (from.new_job_id, Start::of(&from.task)),
            None => (request.new_job_id, Start::Beginning),
        };
        let new_job = order::new_job(&new_job_id)?;
        let id = self.jobs.id(&self.site.current_reader().await?, &request.job)?;
        self.retry(client, id, new_job, RetryOrder::plain(start)).await?.accepted()?;
        Ok(v1::SubmitResponse { job_id: new_job_id, checked_children: true, ..v1::SubmitResponse::default() })
    }

    /// Runs the ended job `id` again as `new_job`, unless that was done before. The work goes on if the call times out,
    /// because a long journal may take longer than a client waits for one attempt.
    pub async fn retry(
        &self,
        client: &ActingClient,
        id: JobId,
        new_job: JobId,
        order: RetryOrder,
    ) -> Result<Retried, Error> {
        if order.is_preview {
            return Box::pin(self.retry_now(client, id, new_job, &order)).await;
        }
        let retrying = Retrying::wait_for(new_job).await;
        let retries = self.clone();
        let own_client = client.clone();
        let work = tokio::spawn(async move {
            let _retrying = retrying;
            Box::pin(retries.retry_now(&own_client, id, new_job, &order)).await
        });
        work.await.map_err(|source| Error::new(ErrorKind::Internal, format!("retry job {id}")).with_source(source))?
    }

    async fn retry_now(
        &self,
        client: &ActingClient,
        id: JobId,
        new_job: JobId,
        order: &RetryOrder,
    ) -> Result<Retried, Error> {
        let reader = self.site.reader()?;
        let retries = retries_of(&reader, id)?;
        if !order.is_preview && listed(&reader, new_job).map_err(read_failed)?.is_some() {
            return self.repeated(client, &reader, &retries, new_job, order).await;
        }

        let latest = LatestRun::of(&reader, id, &retries)?;
        let has_nothing_to_continue = order.continues() && latest.leaves_no_work();
        let order = &if has_nothing_to_continue { order.restarted() } else { order.clone() };

        // A later retry may have finished more work. While it runs, `check_retry` refuses a start at a task.
        let starts_from_latest = order.continues() || order.start != Start::Beginning && latest.is_busy();
        let ended = if starts_from_latest { latest.id } else { id };
        let rows = self.jobs.rows(&reader, ended)?;

        // The new job also takes the place of that retry, or both could be continued.
        let last = Some(latest.id).filter(|_| latest.state.is_some_and(|state| state.is_ended()));
        let resolved = match last.filter(|_| !order.runs_again(resolutions::OWN)) {
            Some(last) => resolutions::about_job(&reader, last, order.may_drop_steps())?,
            None => None,
        };
        let repeated = if order.runs_again(repeats::CHOICE) { None } else { repeats::about_job(&reader, ended)? };
        drop(reader);

        self.check_retry(client, id, &rows, order)?;
        let once_more = latest.choice().filter(|_| !order.is_again);
        if let Some(choice) = once_more.clone().filter(|_| !order.is_preview) {
            return Ok(Retried { plan: latest.refusal(choice), is_new: false });
        }

        let new = self.new_job(client, &rows, new_job, order).await?;
        let Planned { mut plan, continuation } = self.plan_if_needed(client, &rows, &new, order).await?;
        plan.job_id = ended.as_bytes().to_vec();

        let continued = continuation.continued_children();
        let related = sagas::repeatable_jobs(&self.site.reader()?, ended, order)?;
        let half_undone = self.about_other_sagas(&related - &continued, order).await?;
        let cancelled = cancellations::about_jobs(&self.site.reader()?, ended, &related | &continued, &order.choices)?;
        for choice in [half_undone, resolved, repeated, cancelled, once_more].into_iter().flatten() {
            add_open_choice(&mut plan, choice);
        }
        if order.is_preview || !plan.refusal.is_empty() {
            return Ok(Retried { plan, is_new: false });
        }

        self.carry_out((&rows, last), new, continuation, order).await?;
        Ok(Retried { plan: v1::RetryPlan { new_job_id: new_job.as_bytes().to_vec(), ..plan }, is_new: true })
    }

    /// Plans the retry. A start from the beginning needs no replay, except for a preview or a saga.
    async fn plan_if_needed(
        &self,
        client: &ActingClient,
        rows: &Rows,
        new: &NewJob,
        order: &RetryOrder,
    ) -> Result<Planned, Error> {
        // Only the journal shows whether a saga is half undone.
        let may_have_saga = rows.spec.cleanup_ms().is_some() && rows.other_site().is_none();
        if order.start == Start::Beginning && !order.is_preview && !may_have_saga {
            return Ok(Planned::from_beginning(new));
        }
        self.plan_retry(client, rows, new, order).await
    }

    /// Creates the job `new` after its plan was accepted. `last` is the latest run of the job with `rows`, if that has ended.
    async fn carry_out(
        &self,
        (rows, last): (&Rows, Option<JobId>),
        new: NewJob,
        continuation: Continuation,
        order: &RetryOrder,
    ) -> Result<(), Error> {
        let ended = rows.id;
        let new_job = new.submission.job;
        self.submissions.check_reserve()?;
        self.job_service.files.copy_uploads(ended, new_job).await?;

        if rows.job.state.is_ended() {
            self.create((rows, last), new, continuation, order).await?;
        } else {
            let last = self.end_attempts(rows).await?;
            self.create((rows, Some(last)), new, continuation, order).await.map_err(|error| {
                error.with_next_step(format!("Job {ended} is a dead letter now. Remove the cause, and retry it."))
            })?;
        }

        self.note_retry(ended, new_job).await?;
        if !order.runs_again(repeats::CHOICE) {
            repeats::check_after_retry(&self.site.reader()?, ended, new_job)?;
        }
        Ok(())
    }

    /// Ends the job with `rows`, which waits for its next attempt. Returns its id.
    async fn end_attempts(&self, rows: &Rows) -> Result<JobId, Error> {
        let action = Action::Queue(Box::new(QueueCommand::EndAttempts { job: rows.id, attempt: rows.job.attempt }));
        self.site.propose(action).await.map(|_| rows.id)
    }

    /// The result of a call whose `new_job` exists. It must retry one of the jobs in `retries`, with the corrections
    /// of `order`.
    async fn repeated(
        &self,
        client: &ActingClient,
        reader: &StateReader,
        retries: &[JobId],
        new_job: JobId,
        order: &RetryOrder,
    ) -> Result<Retried, Error> {
        let spec = state::spec(reader, new_job).map_err(read_failed)?;
        let retried =
            spec.and_then(|spec| Some((spec.retry_of.filter(|ended| retries.contains(ended))?, spec.workflow)));
        let Some((ended, workflow)) = retried else {
            return Err(Error::new(
                ErrorKind::Conflict,
                format!("job {new_job} already exists with different content"),
            ));
        };
        if order.has_correction() {
            let old = self.jobs.rows(reader, ended)?;
            let made = self.jobs.rows(reader, new_job)?;
            let wanted = self.new_job(client, &old, new_job, &order.previewed()).await?.corrected;
            let made = self.program_of(&made).await?;
            if wanted.is_some_and(|wanted| (wanted.definition, wanted.input) != (made.definition, made.input)) {
                let message = format!("job {ended} was already retried as job {new_job}, without this correction");
                return Err(Error::new(ErrorKind::Conflict, message).with_next_step("Retry that job instead."));
            }
        }
        self.note_retry(ended, new_job).await?;

        let job_id = ended.as_bytes().to_vec();
        let new_job_id = new_job.as_bytes().to_vec();
        let plan = v1::RetryPlan { job_id, new_job_id, workflow: workflow.to_string(), ..v1::RetryPlan::default() };
        Ok(Retried { plan, is_new: false })
    }

    /// Refuses to retry the job with `rows`, which is the job `named` or its last retry.
    fn check_retry(&self, client: &ActingClient, named: JobId, rows: &Rows, order: &RetryOrder) -> Result<(), Error> {
        let id = rows.id;
        let state = rows.job.state;
        check_change(client, &rows.spec)?;
        if rows.spec.mandate().is_some() && rows.job.generation > 0 {
            let message = "retry a job: the playbook came from another site, so its author is unknown";
            return Err(Error::new(ErrorKind::PermissionDenied, message).with_next_step("Submit the playbook again."));
        }

        let refused = |reason: String, next_step: String| {
            let message = format!("cannot continue job {named}: {reason}");
            Err(Error::new(ErrorKind::FailedPrecondition, message).with_next_step(next_step))
        };
        let latest = latest_of_chain(&self.site.reader()?, id)?;
        if latest != id {
            return refused(format!("its work has continued as job {latest}"), "Retry that job instead.".to_owned());
        }
        if id != named && !state.is_ended() {
            let reason = format!("it was already retried as job {id}, which is {state}");
            return refused(reason, format!("Run `fleetctl job get {id}`."));
        }

        // A correction takes the place of the attempt for which a job waits.
        let replaces_attempt = rows.job.retry_due().is_some() && (order.has_correction() || order.is_preview);
        if !state.is_ended() && !replaces_attempt {
            return Err(self.site.node_failed(fleet_node::Error::JobNotEnded(id)));
        }

        let restarts = order.may_drop_steps() && state != JobState::Completed;
        if restarts && has_read_requests(&self.site.reader()?, rows).map_err(read_failed)? {
            let reason = "from an earlier step, it could lack requests that it has read".to_owned();
            return refused(reason, "Continue it with its failed task, or submit a new job.".to_owned());
        }

        if let Some(site) = rows.job.declined_by().filter(|_| order.has_correction()) {
            return refused(format!("site {site} declined it"), "Submit it as a new job.".to_owned());
        }
        match rows.other_site() {
            Some(site) if !order.is_plain() || restarts && rows.spec.cleanup_ms().is_some() => {
                refused(format!("its journal is at site {site}"), format!("Add `--site {site}`."))
            }
            _ => Ok(()),
        }
    }

    /// Creates the job `new`, which retries the job with `rows`, and notes it at that job or at its `last` retry.
    async fn create(
        &self,
        (rows, last): (&Rows, Option<JobId>),
        new: NewJob,
        how: Continuation,
        order: &RetryOrder,
    ) -> Result<(), Error> {
        let NewJob { submission, terms, .. } = new;
        let new_job = submission.job;
        let failed = |error| self.site.node_failed(error);
        self.discard_draft(new_job).await?;

        let stays = rows.other_site().is_none() && rows.job.declined_by().is_none();
        let how = match how {
            // With an empty draft, one command creates the job and notes it, so no second retry gets in between.
            Continuation::None if stays && rows.job.state != JobState::Completed => {
                let plan = draft_plan(new_job, rows.id, submission.spec.definition, submission.spec.interpreter);
                let own = Box::new(NewJournal { job: new_job, plan, events: Vec::new() });
                Continuation::Drafts { own, children: Vec::new() }
            }
            how => how,
        };

        let action = match (how, terms) {
            (Continuation::Drafts { mut own, children }, terms) => {
                own.plan.ended = last.unwrap_or(rows.id);
                for child in children {
                    self.write_draft(child).await?;
                }
                let (token, length) = self.write_draft(*own).await?;
                let is_only_retry = last.is_some();
                Action::Draft(Box::new(DraftCommand::Begin { submission, terms, token, length, is_only_retry }))
            }
            (Continuation::None, Some(terms)) => {
                Action::Queue(Box::new(QueueCommand::Submit { submission, terms, kept_records: None }))
            }
            // This job runs at the site where the ended one ran.
            (Continuation::None, None) if !order.has_correction() && rows.spec.mandate().is_none() => {
                return self.node.retry(rows.id, new_job, submission.spec.principal).await.map(drop).map_err(failed);
            }
            (Continuation::None, None) => Action::Submit(Box::new(submission)),
        };
        self.node.propose("retry a job", action).await.map(drop).map_err(failed)
    }

    /// Records that `new_job` runs the failed job `id` again, unless there is a decision about it. So `id` leaves the list
    /// of dead letters, and a later retry finds the work of `new_job`.
    async fn note_retry(&self, id: JobId, new_job: JobId) -> Result<(), Error> {
        let reader = self.site.reader()?;
        let has_failed = state::job(&reader, id)
            .map_err(read_failed)?
            .is_some_and(|job| matches!(job.state, JobState::Failed | JobState::TimedOut | JobState::DeadLettered));
        if !has_failed || queues::resolution(&reader, id).map_err(read_failed)?.is_some() {
            return Ok(());
        }
        drop(reader);
        match self.resolve(id, ResolutionKind::Retried(new_job), String::new()).await {
            // Another operator has just decided about it.
            Err(error) if error.kind == ErrorKind::Conflict => Ok(()),
            noted => noted.map(drop),
        }
    }
}

/// Puts `choice` first in `plan`. The refusal then lists the open choices, unless the plan is refused for another reason.
fn add_open_choice(plan: &mut v1::RetryPlan, choice: v1::RetryChoice) {
    let has_only_choices = plan.refusal.is_empty() || plan.refusal == open_choices(&plan.choices);
    plan.choices.insert(0, choice);
    if has_only_choices {
        plan.refusal = open_choices(&plan.choices);
    }
}

/// The latest job in the chain of `id` or of its last retry. A retry of any other job would fork or rewind that chain.
fn latest_of_chain(reader: &StateReader, id: JobId) -> Result<JobId, Error> {
    let last = retries_of(reader, id)?.pop().unwrap_or(id);
    match chains::of(reader, last).map_err(read_failed)? {
        Some((_, chain)) => Ok(chain.current),
        None => chains::receiver(reader, id).map_err(read_failed),
    }
}

/// Whether the job with `rows` has read a request. For a job that was imported from a backup, only its journal tells.
fn has_read_requests(reader: &StateReader, rows: &Rows) -> Result<bool, fleet_store::Error> {
    let length = if rows.job.generation > 0 { rows.job.journal_length } else { 0 };
    for from in (0..length).step_by(RECORDS_PER_READ) {
        let records = state::journal(reader, rows.id, from, RECORDS_PER_READ)?;
        if records.iter().any(|record| matches!(record.mark, JournalMark::RequestTaken(_))) {
            return Ok(true);
        }
    }
    chains::has_taken_requests(reader, rows.id)
}

/// A retry that has not ended.
struct Retrying(JobId);

/// The new jobs of the retries that have not ended. Only the leader retries jobs, so all calls for one job are here.
static RETRYING: Mutex<BTreeSet<JobId>> = Mutex::new(BTreeSet::new());

impl Retrying {
    /// `None` if another call creates the job.
    fn begin(job: JobId) -> Option<Self> {
        RETRYING.lock().insert(job).then(|| Self(job))
    }

    async fn wait_for(job: JobId) -> Self {
        loop {
            match Self::begin(job) {
                Some(retrying) => return retrying,
                None => tokio::time::sleep(LOOK_EVERY).await,
            }
        }
    }
}

impl Drop for Retrying {
    fn drop(&mut self) {
        RETRYING.lock().remove(&self.0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_of_two_calls_retries_a_job() {
        let job = JobId::generate();
        let first = Retrying::begin(job);
        assert!(first.is_some() && Retrying::begin(job).is_none());
        drop(first);
        assert!(Retrying::begin(job).is_some());
    }
}
