//! The record of one run: results that clients received, faults of nodes, and the final state that each node reports.
//! The judge compares it with the recorder's requests.
//!
//! A write without a response is *unknown*: it may or may not have happened, and the judge accepts both.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use fleet_core::{Clock, ErrorKind, JobId, SystemClock};
use fleet_protocol::FleetConnection;
use fleet_protocol::pb::v1;

use super::recorder::Recorder;
use super::workflows;

/// The result of a submit as its client sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SubmitResult {
    /// The job id came back.
    Accepted,
    /// An error which guarantees that nothing was accepted.
    Refused(ErrorKind),
    /// No response, or one that leaves the result open.
    Unknown,
}

/// A job that was observed running on a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RunningJob {
    /// The job.
    pub(crate) job: JobId,
    /// Its node.
    pub(crate) node: String,
    /// The number of its assignment.
    pub(crate) attempt: u32,
    /// When it was observed.
    pub(crate) seen: Instant,
    /// The same as wall clock time (milliseconds since 1970), to compare it with the job's end.
    pub(crate) seen_ms: u64,
}

impl RunningJob {
    /// `job` is running on `node` now.
    pub(crate) fn now(job: JobId, node: String, attempt: u32) -> Self {
        Self { job, node, attempt, seen: Instant::now(), seen_ms: SystemClock.now().0 }
    }
}

/// A site as one of its nodes reports it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct SiteView {
    /// The reporting node.
    pub(crate) node: String,
    /// The site's group.
    pub(crate) group: Vec<u8>,
    /// Its epoch.
    pub(crate) epoch: u64,
    /// Its voters, by name.
    pub(crate) voters: Vec<String>,
    /// Number of jobs by state, as this node has applied them.
    pub(crate) jobs: BTreeMap<String, u64>,
}

/// One run.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    /// Each job with the result of its submit and its steps in order.
    pub(crate) submits: Vec<(JobId, SubmitResult, Vec<String>)>,
    /// Required outputs, if known in advance; such a job must complete.
    pub(crate) outputs: BTreeMap<JobId, serde_json::Value>,
    /// Jobs that a client cancelled or recalled, or tried to: they may end as cancelled, or at another site.
    pub(crate) withdrawn: BTreeSet<JobId>,
    /// Jobs with one call whose first response is spoiled, so that their workflows retry it.
    pub(crate) retrying: BTreeSet<JobId>,
    /// Jobs observed on nodes. Jobs that may park are left out, because each wake-up assigns them again.
    pub(crate) running_jobs: Vec<RunningJob>,
    /// Nodes that were killed, frozen, stopped or woken, with the time.
    pub(crate) disturbances: Vec<(String, Instant)>,
    /// The final report of each running node after all faults were healed; empty if not collected.
    pub(crate) views: Vec<SiteView>,
}

impl History {
    /// Submits `workflow`, whose effects are the calls `steps` in this order, and records the result.
    pub(crate) async fn submit(
        &mut self,
        client: &FleetConnection,
        workflow: Vec<u8>,
        steps: Vec<String>,
    ) -> (JobId, SubmitResult) {
        let job = JobId::generate();
        let request = v1::SubmitRequest { job_id: job.as_bytes().to_vec(), workflow, ..v1::SubmitRequest::default() };
        let began = Instant::now();
        let result = match client.submit(request).await {
            Ok(_) => SubmitResult::Accepted,
            Err(error) => {
                let chain = fleet_core::error::chain(&error);
                eprintln!("job {job} was not accepted within {:?}: {chain}", began.elapsed());
                match error.kind {
                    kind @ (ErrorKind::InvalidInput | ErrorKind::ResourceExhausted) => SubmitResult::Refused(kind),
                    _ => SubmitResult::Unknown,
                }
            }
        };
        self.submits.push((job, result, steps));
        (job, result)
    }

    /// Submits `steps` calls to `recorder` in sequence, named `prefix` and a number, each with a response after `ms`
    /// milliseconds.
    pub(crate) async fn submit_calls(
        &mut self,
        client: &FleetConnection,
        recorder: &Recorder,
        prefix: &str,
        steps: usize,
        ms: u64,
    ) -> (JobId, SubmitResult) {
        let workflow = workflows::calls(&recorder.url(), prefix, steps, ms);
        self.submit(client, workflow, workflows::steps(prefix, steps)).await
    }

    /// Records which of its jobs run on which nodes now.
    pub(crate) async fn record_running_jobs(&mut self, client: &FleetConnection) {
        for (job, row) in read_jobs(client, self).await {
            if row.state == "running" {
                self.running_jobs.push(RunningJob::now(job, row.node, row.attempt));
            }
        }
    }

    /// Records that `node` was killed, frozen, stopped or woken just now.
    pub(crate) fn record_disturbance(&mut self, node: &str) {
        self.disturbances.push((node.to_owned(), Instant::now()));
    }

    /// Number of accepted submits.
    pub(crate) fn accepted(&self) -> usize {
        self.submits.iter().filter(|(_, result, _)| *result == SubmitResult::Accepted).count()
    }

    /// Adds the history of another client.
    pub(crate) fn merge(&mut self, other: Self) {
        self.submits.extend(other.submits);
        self.outputs.extend(other.outputs);
        self.withdrawn.extend(other.withdrawn);
        self.retrying.extend(other.retrying);
        self.running_jobs.extend(other.running_jobs);
        self.disturbances.extend(other.disturbances);
        self.views.extend(other.views);
    }
}

/// Reads the jobs of `history`; unknown ones are left out.
pub(crate) async fn read_jobs(client: &FleetConnection, history: &History) -> BTreeMap<JobId, v1::Job> {
    read_jobs_by_id(client, history.submits.iter().map(|(job_id, _, _)| *job_id)).await
}

/// Reads these jobs; unknown ones are left out.
pub(crate) async fn read_jobs_by_id(
    client: &FleetConnection,
    ids: impl Iterator<Item = JobId>,
) -> BTreeMap<JobId, v1::Job> {
    let mut jobs = BTreeMap::new();
    for job_id in ids {
        match client
            .get_job(v1::GetJobRequest { job: job_id.to_string(), brief: true, ..v1::GetJobRequest::default() })
            .await
        {
            Ok(job) => drop(jobs.insert(job_id, job)),
            Err(error) => assert_eq!(error.kind, ErrorKind::NotFound, "read job {job_id}: {error}"),
        }
    }
    jobs
}

/// Adds the output of each job whose required output is known.
pub(crate) async fn read_outputs(client: &FleetConnection, history: &History, jobs: &mut BTreeMap<JobId, v1::Job>) {
    for (job_id, job) in jobs.iter_mut().filter(|(job_id, _)| history.outputs.contains_key(job_id)) {
        let request = v1::GetJobRequest { job: job_id.to_string(), ..v1::GetJobRequest::default() };
        job.output = client.get_job(request).await.expect("a job that was just read is there").output;
    }
}

/// Reads the site as the node behind `client` reports it.
pub(crate) async fn read_site_view(client: &FleetConnection) -> Result<SiteView, String> {
    let status = client.get_status(v1::GetStatusRequest {}).await.map_err(|error| error.to_string())?;
    let site = status.site.ok_or_else(|| "no site".to_owned())?;
    let mut voters = site.voters;
    voters.sort();
    let jobs = status.jobs.into_iter().filter(|(_, count)| *count > 0).collect();
    Ok(SiteView { node: status.node, group: site.group_id, epoch: site.epoch, voters, jobs })
}
