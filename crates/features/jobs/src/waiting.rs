//! Requests that respond with the end of a job. The called node waits itself, and the leader sees a request without a wait.

use std::time::Duration;

use fleet_core::limits::JOB_WAIT_MAX;
use fleet_core::{Error, ErrorKind, JobId};
use fleet_gateway::ActingClient;
use fleet_gateway::scope::or_default;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_protocol::client::until_led;
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_rpc;
use fleet_protocol::status::status_of;
use fleet_site_access::ending::{until_ended, until_known};
use fleet_site_access::forward::answer;
use fleet_store::StateReader;
use fleet_trust::access;
use fleet_trust::access::Protocol;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

use crate::JobService;
use crate::scope::robots::check_principal;
use crate::test_runs::may_be_test_run;

/// How long a node without a copy waits for a leader from which it can read a result.
const ELECTED_WITHIN: Duration = Duration::from_secs(3);
/// The next step after a submit whose idempotency key belongs to a different job.
const KEY_IS_USED: &str = "That job has this idempotency key, but another input or definition. If you only repeated \
    a request, use that job: a new key would start a second one.";

/// Removes the wait from a request.
fn take_wait(wait_ms: &mut u32) -> Option<Duration> {
    let wait = Duration::from_millis(u64::from(std::mem::take(wait_ms)));
    (!wait.is_zero()).then(|| wait.min(JOB_WAIT_MAX))
}

/// Fails if `job`, which has this `id`, is outside the scope of `caller`.
pub(super) fn check_scope(job: &v1::Job, id: JobId, caller: &PeerIdentity) -> Result<(), Error> {
    let queue = or_default(&job.queue, DEFAULT_QUEUE);
    let outside = caller.scope().filter(|scope| !scope.has_jobs(&job.workflow, queue, &job.site));
    outside.map_or(Ok(()), |scope| Err(scope.refusal(format!("job {id}"))))
}

impl JobService {
    pub(super) async fn submit_and_wait(
        &self,
        mut request: Request<v1::SubmitRequest>,
    ) -> Result<Response<v1::SubmitResponse>, Status> {
        let wait = take_wait(&mut request.get_mut().wait_ms);
        let caller = PeerIdentity::of_request(request.extensions());
        self.submissions.accept_name(&request.get_ref().deployed, &caller).await.map_err(|error| status_of(&error))?;
        if wait.is_some() {
            // Before the job exists, so that a refusal has no effect.
            access::check(Protocol::Client, Method::FleetGetJob.path(), &caller).map_err(|error| status_of(&error))?;
        }
        if may_be_test_run(request.get_ref()) {
            Box::pin(self.copy_uploads_for_test(request.get_ref(), &caller))
                .await
                .map_err(|error| status_of(&error))?;
        }

        let client = &ActingClient::of(&mut request);
        let submit = |request: v1::SubmitRequest| async move {
            let has_key = !request.idempotency_key.is_empty();
            self.submissions.submit(client, request).await.map_err(|error| match error.kind {
                ErrorKind::Conflict if has_key && error.next_step.is_none() => error.with_next_step(KEY_IS_USED),
                _ => error,
            })
        };
        let mut response = answer(&self.site, request, submit, fleet_rpc::SUBMIT).await?;
        if let Some(wait) = wait {
            let submitted = response.get_mut();
            // An error would make the caller submit the accepted job again.
            match self.result_after(&submitted.job_id, wait, &caller).await {
                Ok(job) => submitted.job = Some(job),
                Err(error) => {
                    submitted.warnings.push(format!("the job was accepted, but its state is unknown: {error}"))
                }
            }
        }
        Ok(response)
    }

    /// The job with its result, as this node knows it at its end or after `wait`.
    async fn result_after(&self, id: &[u8], wait: Duration, caller: &PeerIdentity) -> Result<v1::Job, Error> {
        let id = JobId::from_slice(id).ok_or_else(|| Error::new(ErrorKind::Internal, "the leader sent no job id"))?;
        if !until_ended(&self.site, &self.node, id, wait).await? {
            until_known(&self.site, &self.node, id).await?;
        }
        self.confirm(caller)?;

        let result = |reader: StateReader| async move {
            let rows = self.jobs.current_rows(&reader, id)?;
            let job = self.jobs.result(&reader, &rows).await?;
            self.explained(&reader, job, rows.id).await
        };
        let job = until_led(ELECTED_WITHIN, || async { self.site.whole_state()?.read_async(result).await }).await?;

        // An idempotency key can name an earlier job of another queue, and a reference that of another caller.
        check_scope(&job, id, caller)?;
        check_principal(&job, caller, &self.submissions.own_site)?;
        Ok(job)
    }

    pub(super) async fn wait_and_get(
        &self,
        mut request: Request<v1::GetJobRequest>,
    ) -> Result<Response<v1::Job>, Status> {
        if let Some(wait) = take_wait(&mut request.get_mut().wait_ms) {
            let id = self.id_of(&request.get_ref().job).await?;
            until_ended(&self.site, &self.node, id, wait).await.map_err(|error| status_of(&error))?;
            self.confirm(&PeerIdentity::of_request(request.extensions())).map_err(|error| status_of(&error))?;
            // A prefix may have more jobs by now.
            request.get_mut().job = id.to_string();
            request.get_mut().current = true;
        }
        answer(&self.site, request, |request| self.get(request), fleet_rpc::GET_JOB).await
    }

    /// Fails if the key of `caller` has lost its rights during a wait.
    fn confirm(&self, caller: &PeerIdentity) -> Result<(), Error> {
        if let PeerIdentity::Key(holder) = caller { self.keys.confirm(holder) } else { Ok(()) }
    }

    /// The job that `named` names. Only the leader can tell that it does not exist, or that a prefix is unique.
    async fn id_of(&self, named: &str) -> Result<JobId, Status> {
        let is_here = |id: &JobId| self.site.reader().is_ok_and(|reader| self.jobs.rows(&reader, *id).is_ok());
        if let Some(id) = named.parse().ok().filter(|id| self.site.group().has_copy() && is_here(id)) {
            return Ok(id);
        }
        let request = Request::new(v1::GetJobRequest { job: named.to_owned(), brief: true, ..Default::default() });
        let job = answer(&self.site, request, |request| self.get(request), fleet_rpc::GET_JOB).await?;
        JobId::from_slice(&job.get_ref().job_id).ok_or_else(|| Status::internal("the leader sent no job id"))
    }
}
