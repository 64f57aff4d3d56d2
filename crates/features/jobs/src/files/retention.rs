//! Deletes this node's files when their retention has ended or their job was deleted, and the folders that no retry can use.
//!
//! Invariant: only the leader decides that a job does not exist. The state of this node may be older than a job.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{Clock, Error, ErrorKind, JobId, site_clock};
use fleet_job_runtime::job_files::on_disk;
use fleet_job_runtime::job_folders::JobEnd;
use fleet_job_runtime::{JobFiles, JobFolders};
use fleet_model::jobs::listing::listed;
use fleet_model::jobs::record::JobState;
use fleet_model::jobs::{chains, deletions};
use fleet_model::{queues, schedules, time};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_protocol::status::error_of;
use fleet_site_access::forward::client_of;
use fleet_site_access::{Site, read_failed};
use fleet_store::StateRead;
use tonic::Request;

/// The pause between two sweeps.
const PERIOD: Duration = Duration::from_secs(60);
/// The deadline for the leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(5);
/// Forms and file triggers store files before their job exists. This is longer than the rest of that can take.
const NEW_JOB_WITHIN: Duration = Duration::from_secs(30 * 60);
/// Jobs that are looked up at once.
const JOBS_PER_READ: usize = 256;

/// What the state of this node says about a job with files or a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Standing {
    /// It was purged, or is newer than this state, or its start waits.
    Unknown,
    Unfinished,
    Ended {
        end: JobEnd,
        /// Whether it is a dead letter, or continues as another job that is one or has not ended.
        needs_uploads: bool,
    },
}

/// Deletes old files, as long as the node runs.
pub async fn delete_old_files(site: Site, files: JobFiles, folders: JobFolders) {
    loop {
        tokio::time::sleep(PERIOD).await;
        if let Err(error) = sweep(&site, files.clone(), folders.clone()).await {
            tracing::warn!(%error, "old files of jobs were not deleted");
        }
    }
}

async fn sweep(site: &Site, files: JobFiles, folders: JobFolders) -> Result<(), Error> {
    let listed_folders = folders.clone();
    let idle = on_disk(move || Ok(listed_folders.idle())).await?.unwrap_or_else(|error| {
        tracing::warn!(%error, "cannot list the folders of jobs");
        Vec::new()
    });
    let mut held: BTreeSet<JobId> = files.jobs().into_iter().chain(idle.iter().map(|folder| folder.job)).collect();

    let mut ends = BTreeMap::new();
    let mut unknown = BTreeSet::new();
    for (job, standing) in standings(site, &Vec::from_iter(held.clone())).await? {
        match standing {
            Standing::Ended { end, needs_uploads } => {
                ends.insert(job, end);
                if !needs_uploads {
                    held.remove(&job);
                }
            }
            Standing::Unknown => drop(unknown.insert(job)),
            Standing::Unfinished => {}
        }
    }
    let deleted = deleted_among(site, &files, unknown).await;
    ends.extend(deleted.iter().map(|job| (*job, JobEnd::Final)));

    let counted = time::counted(&site.reader()?).map_err(read_failed)?;
    on_disk(move || {
        files.hold_uploads(held);
        files.sweep(|age| counted.older_than(age), &deleted);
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

/// Those of the `unknown` jobs that neither exist nor are about to. Without a leader, they wait for the next sweep.
async fn deleted_among(site: &Site, files: &JobFiles, mut unknown: BTreeSet<JobId>) -> Vec<JobId> {
    let now = site_clock().now();
    unknown.retain(|job| files.supplied_at(*job).is_none_or(|at| now.saturating_since(at) > NEW_JOB_WITHIN));
    if unknown.iter().any(|job| !files.layer_parts(*job).is_empty()) {
        let read = async {
            site.whole_state()?.read(|state| schedules::waiting_among(state, &unknown).map_err(read_failed)).await
        };
        let Ok(waiting) = read.await else { return Vec::new() };
        unknown.retain(|job| !waiting.contains(job));
    }

    let mut deleted = Vec::new();
    for job in unknown {
        let Ok(is_deleted) = is_deleted(site, job).await else { break };
        deleted.extend(is_deleted.then_some(job));
    }
    deleted
}

/// The standing of each of the `jobs` that can be read. It may be old. A node without a copy gets none while it is cut off.
pub(super) async fn standings(site: &Site, jobs: &[JobId]) -> Result<BTreeMap<JobId, Standing>, Error> {
    let read = async {
        let state = site.whole_state()?;
        let mut found = BTreeMap::new();
        for page in jobs.chunks(JOBS_PER_READ) {
            let with_standing = |state: &_, job: &JobId| Some((*job, standing(state, *job).ok()?));
            let read_page = |state: &_| Ok(Vec::from_iter(page.iter().filter_map(|job| with_standing(state, job))));
            found.extend(state.read(read_page).await?);
            tokio::task::yield_now().await;
        }
        Ok::<_, Error>(found)
    };
    match read.await {
        Err(error) if error.kind == ErrorKind::Unavailable => Ok(BTreeMap::new()),
        found => found,
    }
}

/// The end of `job` is final when it or its latest retry has completed, or when an operator has deleted it.
fn standing(state: &impl StateRead, job: JobId) -> Result<Standing, fleet_store::Error> {
    let state_of = |job| Ok::<_, fleet_store::Error>(listed(state, job)?.map(|row| row.state()));
    let successor = state_of(chains::current(state, job)?)?;
    let needs_uploads = successor.is_some_and(|state| !state.is_ended() || state == JobState::DeadLettered);
    match state_of(job)? {
        None if successor.is_none() => return Ok(Standing::Unknown),
        None => return Ok(Standing::Ended { end: JobEnd::Final, needs_uploads }),
        Some(own) if !own.is_ended() => return Ok(Standing::Unfinished),
        Some(_) => {}
    }

    let mut latest = job;
    let mut seen = BTreeSet::from([job]);
    while let Some(retry) = queues::retried_as(state, latest)?.filter(|retry| seen.insert(*retry)) {
        latest = retry;
    }
    let is_final = state_of(latest)? == Some(JobState::Completed) || deletions::is_deleted(state, job)?;
    Ok(Standing::Ended { end: if is_final { JobEnd::Final } else { JobEnd::Retryable }, needs_uploads })
}

/// Whether the leader confirms that `job` does not exist.
async fn is_deleted(site: &Site, job: JobId) -> Result<bool, Error> {
    let Some(leader) = site.other_leader() else {
        return Ok(listed(&site.current_reader().await?, job).map_err(read_failed)?.is_none());
    };
    let mut request = Request::new(v1::GetJobRequest { job: job.to_string(), brief: true, ..Default::default() });
    request.set_timeout(LEADER_TIMEOUT);
    let mut client: FleetClient = client_of(site, leader)?;
    match client.get_job(request).await.map_err(|status| error_of(&status)) {
        Err(error) if error.kind == ErrorKind::NotFound => Ok(true),
        found => found.map(|_| false),
    }
}
