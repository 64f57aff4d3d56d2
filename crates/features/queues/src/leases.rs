//! The methods for workers outside the fleet. The leader selects jobs; the state machine decides who gets one.

use std::cmp::Reverse;
use std::ops::RangeInclusive;

use fleet_core::limits::{INPUT_BYTES_MAX, WORKER_LEASE_MAX};
use fleet_core::text::cut;
use fleet_core::{Clock, Error, ErrorKind, Fence, JobId, site_clock};
use fleet_jobs::NOTE_BYTES_MAX;
use fleet_model::accounts::access;
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::listing::ROWS_PER_PAGE_MAX;
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{EXTERNAL_TAG, JobState};
use fleet_model::maintenance::pause;
use fleet_model::queues::command::{LeaseChange, LeaseCommand};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::queues::tables::JOBS_BY_QUEUE;
use fleet_model::{jobs, queues};
use fleet_node::decisions::policies::Policies;
use fleet_protocol::pb::v1;
use fleet_site_access::{not_found, read_failed};
use fleet_store::{Payload, StateRead, StateReader};
use fleet_submission::enqueuing;
use fleet_workflow::machine::event::ErrorObject;
use serde::de::IgnoredAny;
use serde_json::json;
use tokio::sync::Semaphore;

use crate::Queues;

const LEASE_MS: RangeInclusive<u64> = 1_000..=WORKER_LEASE_MAX.as_secs() * 1_000;
const LEASE_DEFAULT_MS: u64 = 300_000;
const WORKER_BYTES_MAX: usize = 128;
/// The first suitable jobs among which priorities and limits choose.
const COMPARED_MAX: usize = 1_000;
/// Searches at the same time. Workers that poll a site with a long backlog must leave processors for its leader.
static SEARCHES: Semaphore = Semaphore::const_new(1);

impl Queues {
    pub(super) async fn claim(&self, request: v1::ClaimJobRequest) -> Result<v1::ClaimJobResponse, Error> {
        let lease_ms = length(request.lease_ms)?;
        let worker = request.worker.clone();
        if !(1..=WORKER_BYTES_MAX).contains(&worker.len()) || worker.contains(char::is_control) {
            return Err(invalid(format!("the name of a worker has 1 to {WORKER_BYTES_MAX} bytes on one line")));
        }
        let reader = self.site.current_reader().await?;
        if !request.queue.is_empty() {
            enqueuing::queue(&reader, &request.queue)?;
        }
        drop(reader);

        let turn = SEARCHES.acquire().await;
        let reader = self.site.reader()?;
        let search = move || {
            let _turn = turn;
            claimable(&reader, &request)
        };
        let found = tokio::task::spawn_blocking(search).await;
        let found = found.map_err(|source| Error::new(ErrorKind::Internal, "select jobs").with_source(source))?;
        let jobs = found.map_err(read_failed)?;
        let Some((job, fence)) = self.claim_first(jobs, worker, lease_ms).await? else {
            return Ok(v1::ClaimJobResponse::default());
        };

        let reader = self.site.reader()?;
        let definition =
            jobs::definition(&reader, self.jobs.rows(&reader, job)?.spec.definition).map_err(read_failed)?;
        let stored = jobs::input(&reader, job).map_err(read_failed)?.zip(definition);
        let (input, definition) = stored.ok_or_else(|| not_found("job", &job.to_string()))?;
        Ok(v1::ClaimJobResponse {
            lease: Some(self.lease(job, fence)?),
            input: self.site.read(input).await?,
            definition: self.site.read(definition).await?,
        })
    }

    /// Leases the first of `candidates` that the rules of its queue allow, and that nobody else has just claimed.
    async fn claim_first(
        &self,
        mut candidates: Vec<(JobId, u32)>,
        worker: String,
        lease_ms: u64,
    ) -> Result<Option<(JobId, Fence)>, Error> {
        while !candidates.is_empty() {
            let reserved = self.node.reserve(candidates.iter().map(|(job, _)| *job).collect()).await;
            let Some(reservation) = reserved.map_err(|error| self.site.node_failed(error))? else { break };
            let jobs = candidates.extract_if(.., |(job, _)| *job == reservation.job).collect();

            let claim = LeaseCommand::Claim { jobs, worker: worker.clone(), lease_ms };
            if let Outcome::Assigned { job, fence } = self.propose_lease(claim).await? {
                return Ok(Some((job, fence)));
            }
        }
        Ok(None)
    }

    pub(super) async fn control_lease(&self, request: v1::ControlLeaseRequest) -> Result<v1::Lease, Error> {
        let reader = self.site.current_reader().await?;
        let job = self.jobs.id(&reader, &request.job)?;
        let row = self.jobs.rows(&reader, job)?.job;
        drop(reader);
        let ended = || {
            Error::new(
                ErrorKind::FailedPrecondition,
                format!("you have no lease for job {job}, which is {}", row.state),
            )
            .with_next_step("Stop your work on it: the lease has expired, or the job was stopped.")
        };
        let fence = if request.fence.is_empty() {
            row.worker_lease().filter(|lease| lease.worker == request.worker).map(|lease| lease.fence)
        } else {
            let known = [row.worker_lease().map(|lease| lease.fence), row.settled.map(|settled| settled.fence)];
            known.into_iter().flatten().find(|fence| fence.to_string() == request.fence)
        };
        let fence = fence.ok_or_else(ended)?;
        let change = self.change_of(request).await?;
        self.propose_lease(LeaseCommand::Change { job, fence, change }).await?;
        self.lease(job, fence)
    }

    async fn change_of(&self, request: v1::ControlLeaseRequest) -> Result<LeaseChange, Error> {
        let note = cut(&request.note, NOTE_BYTES_MAX).to_owned();
        Ok(match request.action() {
            v1::LeaseAction::Extend => LeaseChange::Extend { lease_ms: length(request.lease_ms)?, progress: note },
            v1::LeaseAction::Complete => {
                let output = if request.output.is_empty() { b"{}".to_vec() } else { request.output };
                if output.len() > INPUT_BYTES_MAX || serde_json::from_slice::<IgnoredAny>(&output).is_err() {
                    return Err(invalid(format!("the output must be JSON of at most {INPUT_BYTES_MAX} bytes")));
                }
                LeaseChange::Complete(self.site.store_content(Payload::from(output)).await?)
            }
            v1::LeaseAction::Fail => {
                let error = json!(ErrorObject::standard("runtime", 500, "Worker failed", note));
                LeaseChange::Fail(self.site.store_content(Payload::from(error.to_string().into_bytes())).await?)
            }
            v1::LeaseAction::Release => LeaseChange::Release,
            v1::LeaseAction::Unspecified => return Err(invalid("change a lease: no action given".to_owned())),
        })
    }

    async fn propose_lease(&self, command: LeaseCommand) -> Result<Outcome, Error> {
        let action = Action::Lease(Box::new(command));
        self.site.propose(action).await
    }

    fn lease(&self, job: JobId, fence: Fence) -> Result<v1::Lease, Error> {
        let row = self.jobs.rows(&self.site.reader()?, job)?.job;
        let expires = row.worker_lease().filter(|lease| lease.fence == fence).and(row.wake_at);
        Ok(v1::Lease {
            job_id: job.as_bytes().to_vec(),
            fence: fence.to_string(),
            expires_ms: expires.map_or(0, |at| at.0),
            state: row.state.as_str().to_owned(),
            attempt: row.attempt,
        })
    }
}

/// The first jobs that the worker may claim, each with its number of earlier claims.
fn claimable(reader: &StateReader, request: &v1::ClaimJobRequest) -> Result<Vec<(JobId, u32)>, fleet_store::Error> {
    let waiting: Vec<JobId> = if ["", DEFAULT_QUEUE].contains(&request.queue.as_str()) {
        queue::heads(reader, None, ROWS_PER_PAGE_MAX)?.into_iter().map(|(_, job)| job).collect()
    } else {
        let queued = (request.queue.clone(), JobState::Queued.number());
        reader.scan(&JOBS_BY_QUEUE, &queued, None, ROWS_PER_PAGE_MAX)?.into_iter().map(|(_, job)| job).collect()
    };
    let (policies, now) = (Policies::new(access::policies_with_shares(reader)?), site_clock().now());
    let is_paused = pause::at(reader, now)?.is_some();
    let mut found = Vec::new();
    for job in waiting {
        let Some(spec) = jobs::spec(reader, job)? else { continue };
        let namespace = &spec.workflow.namespace;
        let fits = spec.tags.iter().any(|tag| tag == EXTERNAL_TAG)
            && spec.tags.iter().all(|tag| tag == EXTERNAL_TAG || request.tags.contains(tag))
            && (request.namespaces.is_empty() || request.namespaces.contains(namespace));
        if !fits || (is_paused && !pause::is_exempt(reader, job, &spec)?) {
            continue;
        }
        let Some(row) = jobs::job(reader, job)?.filter(|row| row.is_claimable()) else { continue };
        let queue = queues::terms(reader, job)?.map_or_else(|| DEFAULT_QUEUE.to_owned(), |terms| terms.queue);
        let may_start = !queues::queue(reader, &queue)?.is_some_and(|queue| queue.is_paused)
            && (row.attempt > 0 || policies.delay(namespace, &spec.capabilities, now).is_none());
        if may_start && (request.queue.is_empty() || request.queue == queue) {
            found.push((
                Reverse(policies.priority(namespace, &spec.capabilities, row.priority)),
                row.number,
                job,
                row.attempt,
            ));
        }
        if found.len() == COMPARED_MAX {
            break;
        }
    }
    found.sort_unstable();
    Ok(found.into_iter().map(|(.., job, attempt)| (job, attempt)).collect())
}

fn length(lease_ms: Option<u64>) -> Result<u64, Error> {
    let lease_ms = Some(lease_ms.unwrap_or(LEASE_DEFAULT_MS)).filter(|lease_ms| LEASE_MS.contains(lease_ms));
    lease_ms.ok_or_else(|| invalid("a lease lasts from a second to an hour".to_owned()))
}

fn invalid(message: String) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}
