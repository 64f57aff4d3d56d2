//! Gives another voter the folders that only this node has, because it is drained or stops and may never come back.
//!
//! These are the large folders, and those that were stored while the robot was disconnected. The next robot of a job asks the voters
//! for each part anyway, so no journal changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{FOLDER_KEEP_MS, NewFile, on_disk};
use fleet_job_runtime::job_folders::JobEnd;
use fleet_protocol::pb::peer;
use fleet_site_access::{Site, next_beat};
use futures_util::FutureExt;
use futures_util::future::join_all;

use super::replicas::send;
use super::retention::{Standing, standings};
use super::{RESPONSE_TIMEOUT, find_at_peer};

/// The pause between two looks at the node's standing.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The pause of a drained node between two handovers. A step that was running at the drain may have stored more.
const REPEAT_EVERY: Duration = Duration::from_secs(10);

/// The parts of each job's folder that another voter is known to have.
type Handed = BTreeMap<JobId, Vec<Digest>>;

/// Hands over the folders whenever this node is drained, as long as it runs.
pub async fn hand_over_while_drained(site: Site, files: JobFiles) {
    let mut handed = Handed::new();
    loop {
        next_beat(LOOK_EVERY).await;
        if site.is_drained() {
            hand_over_the_rest(&site, &files, &mut handed).await;
            tokio::time::sleep(REPEAT_EVERY).await;
        } else {
            handed.clear();
        }
    }
}

/// Completes when another voter has each part that an unfinished job needs, or no voter takes it. A drained node also hands over
/// the folders of failed jobs, because it will probably not return for their retries.
pub async fn hand_over(site: &Site, files: &JobFiles) {
    hand_over_the_rest(site, files, &mut Handed::new()).await;
}

async fn hand_over_the_rest(site: &Site, files: &JobFiles, handed: &mut Handed) {
    let mut voters = site.group().status().borrow().voters();
    voters.remove(&site.group().node());
    let mut jobs = files.jobs();
    jobs.retain(|job| {
        let parts = files.layer_parts(*job);
        !parts.is_empty() && handed.get(job) != Some(&parts)
    });
    if voters.is_empty() || jobs.is_empty() {
        return;
    }

    let read = tokio::time::timeout(RESPONSE_TIMEOUT, standings(site, &jobs)).await;
    let standings = read.ok().and_then(Result::ok).unwrap_or_default();
    let is_needed = |job: &JobId| match standings.get(job) {
        // A job that cannot be read may be unfinished.
        None | Some(Standing::Unfinished) => true,
        Some(Standing::Ended { end: JobEnd::Retryable, .. }) => site.is_drained(),
        Some(Standing::Ended { end: JobEnd::Final, .. } | Standing::Unknown) => false,
    };
    for job in jobs.into_iter().filter(is_needed) {
        let parts = files.layer_parts(job);
        match hand_over_job(site, files, &mut voters, job).await {
            Ok(()) => drop(handed.insert(job, parts)),
            Err(error) => tracing::warn!(%job, error = chain(&error), "the job's folder was not handed over"),
        }
    }
}

/// Hands over the folder of `job`. It removes the `voters` that do not respond, so that each delays only one job.
async fn hand_over_job(site: &Site, files: &JobFiles, voters: &mut BTreeSet<NodeId>, job: JobId) -> Result<(), Error> {
    let mut lacking = files.layer_parts(job);
    let request = peer::FindFilesRequest {
        jobs: vec![job.as_bytes().to_vec()],
        sha256: lacking.iter().map(|part| part.0.to_vec()).collect(),
    };
    let ask = |voter: NodeId| find_at_peer(site, voter, request.clone()).map(move |found| (voter, found));
    for (voter, found) in join_all(voters.iter().copied().map(ask)).await {
        match found {
            Ok(found) => lacking.retain(|part| !found.contains(part)),
            Err(_) => drop(voters.remove(&voter)),
        }
    }
    if lacking.is_empty() {
        return Ok(());
    }
    if voters.is_empty() {
        return Err(no_voter());
    }

    tracing::info!(%job, parts = lacking.len(), "handing over the job's folder");
    for digest in lacking {
        let files = files.clone();
        // A later layer may have replaced it meanwhile.
        let Some(content) = on_disk(move || files.read_whole(job, digest, site_clock().now())).await? else { continue };
        let part = NewFile { job, digest, keep_ms: FOLDER_KEEP_MS, content: Arc::new(content) };
        let mut sent = Err(no_voter());
        for voter in voters.iter() {
            if sent.is_err() {
                sent = send(site, *voter, part.clone(), &[]).await;
            }
        }
        sent?;
    }
    tracing::info!(%job, "another node has the job's folder");
    Ok(())
}

fn no_voter() -> Error {
    Error::new(ErrorKind::Unavailable, "no other voter responds")
}
