//! Deletes this node's files when their retention has ended or their job was deleted, and the folders that no retry can use.
//!
//! Invariant: only the leader decides that a job does not exist. The state of this node may be older than a job.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_job_runtime::job_files::on_disk;
use fleet_job_runtime::job_folders::JobEnd;
use fleet_job_runtime::{JobFiles, JobFolders};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::client_of;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateRead;
use fleet_store::record::JobState;
use fleet_store::state::listing::listed;
use fleet_store::state::{chains, deletions, queues, time};
use tonic::Request;

/// The pause between two sweeps.
const PERIOD: Duration = Duration::from_secs(60);
/// The deadline for the leader.
const PATIENCE: Duration = Duration::from_secs(5);
/// A form stores its files before its job exists. This is longer than the copies of all of them can take.
const NEW_JOB_WITHIN: Duration = Duration::from_secs(30 * 60);
/// Jobs that are looked up at once.
const JOBS_PER_READ: usize = 256;

/// Deletes old files, as long as the node runs.
pub async fn delete_old_files(site: Site, files: JobFiles, folders: JobFolders) {
    loop {
        tokio::time::sleep(PERIOD).await;
        if let Err(error) = sweep(&site, files.clone()).await {
            tracing::warn!(%error, "old files of jobs were not deleted");
        }
        if let Err(error) = sweep_folders(&site, files.clone(), folders.clone()).await {
            tracing::warn!(%error, "old folders of jobs were not deleted");
        }
    }
}

async fn sweep(site: &Site, files: JobFiles) -> Result<(), Error> {
    let stored = files.clone();
    let jobs = on_disk(move || Ok(stored.jobs())).await?;
    let mut held: BTreeSet<JobId> = jobs.iter().copied().collect();
    let mut unknown = Vec::new();
    for page in jobs.chunks(JOBS_PER_READ) {
        match states_of(site, page).await {
            Ok(states) => {
                for (job, state) in states {
                    unknown.extend(state.is_none().then_some(job));
                    if state.is_some_and(|state| state.is_ended() && state != JobState::DeadLettered) {
                        held.remove(&job);
                    }
                }
            }
            // Old files are deleted also while a node without a copy is cut off.
            Err(error) if error.kind == ErrorKind::Unavailable => break,
            Err(error) => return Err(error),
        }
        tokio::task::yield_now().await;
    }

    let mut deleted = Vec::new();
    for job in unknown {
        // Without a leader, these files wait for the next sweep.
        let Ok(is_deleted) = is_deleted(site, job).await else { break };
        deleted.extend(is_deleted.then_some(job));
    }
    let counted = time::counted(&site.reader()?).map_err(read_failed)?;
    on_disk(move || {
        let now = site_clock().now();
        deleted.retain(|job| files.uploaded_at(*job).is_none_or(|at| now.saturating_since(at) > NEW_JOB_WITHIN));
        files.hold_uploads(held);
        files.sweep(|age| counted.older_than(age), &deleted);
        Ok(())
    })
    .await
}

/// Deletes the layers of old completed jobs, and the folders that ended jobs have left on this robot.
async fn sweep_folders(site: &Site, files: JobFiles, folders: JobFolders) -> Result<(), Error> {
    let unlisted = |source| Error::new(ErrorKind::Internal, "list the folders of jobs").with_source(source);
    let listed_folders = folders.clone();
    let idle = on_disk(move || listed_folders.idle().map_err(unlisted)).await?;
    let with_folder: BTreeSet<JobId> = idle.iter().map(|folder| folder.job).collect();
    let jobs: Vec<JobId> = files.jobs().into_iter().chain(with_folder.iter().copied()).collect();

    let mut ends = BTreeMap::new();
    for page in jobs.chunks(JOBS_PER_READ) {
        let own_state = |state: &_, job: &JobId| Some((*job, standing(state, *job).ok()?));
        let read = async {
            site.whole_state()?.read(|state| Ok(page.iter().filter_map(|job| own_state(state, job)).collect())).await
        };
        let states: Vec<(JobId, Standing)> = match read.await {
            // They wait for the next sweep.
            Err(error) if error.kind == ErrorKind::Unavailable => break,
            states => states?,
        };
        for (job, state) in states {
            let end = match state {
                Standing::Ended(end) => Some(end),
                Standing::Unfinished => None,
                Standing::Unknown => (with_folder.contains(&job) && is_deleted(site, job).await.unwrap_or(false))
                    .then_some(JobEnd::Final),
            };
            ends.extend(end.map(|end| (job, end)));
        }
    }

    on_disk(move || {
        files.trim_layers(&ends.iter().filter(|(_, end)| **end == JobEnd::Final).map(|(job, _)| *job).collect());
        for folder in idle {
            if let Some(Err(error)) = ends.get(&folder.job).map(|end| folders.delete(&folder, *end)) {
                tracing::warn!(job = %folder.job, %error, "the job's folder was not deleted");
            }
        }
        Ok(())
    })
    .await
}

/// What the state of this node says about a job with a folder.
enum Standing {
    Unknown,
    Unfinished,
    Ended(JobEnd),
}

/// The end of `job` is final when it or its latest retry has completed, or when an operator has deleted it.
fn standing(state: &impl StateRead, job: JobId) -> Result<Standing, fleet_store::Error> {
    let Some(row) = listed(state, job)? else { return Ok(Standing::Unknown) };
    if !row.state().is_ended() {
        return Ok(Standing::Unfinished);
    }

    let mut latest = job;
    let mut seen = BTreeSet::from([job]);
    while let Some(retry) = queues::retried_as(state, latest)?.filter(|retry| seen.insert(*retry)) {
        latest = retry;
    }
    let has_completed = listed(state, latest)?.is_some_and(|row| row.state() == JobState::Completed);
    let is_final = has_completed || deletions::is_deleted(state, job)?;
    Ok(Standing::Ended(if is_final { JobEnd::Final } else { JobEnd::Retryable }))
}

/// The state of each of the `jobs` that can be read, or that of its latest successor, which may use its uploads. `None` for
/// one that this node does not know. It may be old.
async fn states_of(site: &Site, jobs: &[JobId]) -> Result<Vec<(JobId, Option<JobState>)>, Error> {
    let state = site.whole_state()?;
    let states = state.read(|state| {
        let state_of =
            |job: &JobId| Some((*job, listed(state, chains::current(state, *job).ok()?).ok()?.map(|row| row.state())));
        Ok(jobs.iter().filter_map(state_of).collect())
    });
    states.await
}

/// Whether the leader confirms that `job` does not exist.
async fn is_deleted(site: &Site, job: JobId) -> Result<bool, Error> {
    let Some(leader) = site.other_leader() else {
        return Ok(listed(&site.current_reader().await?, job).map_err(read_failed)?.is_none());
    };
    let mut request = Request::new(v1::GetJobRequest { job: job.to_string(), brief: true, ..Default::default() });
    request.set_timeout(PATIENCE);
    let mut client: FleetClient = client_of(site, leader)?;
    match client.get_job(request).await.map_err(|status| error_of(&status)) {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(true),
        found => found.map(|_| false),
    }
}
