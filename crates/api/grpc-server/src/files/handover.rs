//! Gives another voter the folders that only this node has, because it is drained or stops and may never come back.
//!
//! These are the large folders, and those that were stored while the robot was disconnected. The next robot of a job asks the voters
//! for each part anyway, so no journal changes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::{Clock, Digest, Error, ErrorKind, JobId, NodeId, site_clock};
use fleet_job_runtime::JobFiles;
use fleet_job_runtime::job_files::{FOLDER_KEEP_MS, NewFile, on_disk};
use fleet_job_runtime::job_folders::JobEnd;
use fleet_protocol::pb::peer;
use fleet_site_access::{Purpose, Site, next_beat};
use fleet_store::record::NodeStanding;
use futures_util::future::join_all;

use super::PATIENCE;
use super::replicas::send;
use super::retention::{Standing, standings};

/// The pause between two looks at the node's standing.
const LOOK_EVERY: Duration = Duration::from_secs(2);
/// The pause of a drained node between two handovers. A step that was running at the drain may have stored more.
const REPEAT_EVERY: Duration = Duration::from_secs(10);

/// Hands over the folders whenever this node is drained, as long as it runs.
pub async fn hand_over_while_drained(site: Site, files: JobFiles) {
    loop {
        next_beat(LOOK_EVERY).await;
        if is_drained(&site) {
            hand_over(&site, &files).await;
            tokio::time::sleep(REPEAT_EVERY).await;
        }
    }
}

fn is_drained(site: &Site) -> bool {
    let own = site.group().node();
    site.roster().is_ok_and(|roster| {
        roster.nodes.iter().any(|node| node.id == own && matches!(node.standing, NodeStanding::Draining { .. }))
    })
}

/// Completes when another voter has each part that an unfinished job needs, or no voter takes it. A drained node also hands over
/// the folders of failed jobs, because it will probably not return for their retries.
pub async fn hand_over(site: &Site, files: &JobFiles) {
    let mut voters = site.group().status().borrow().voters();
    voters.remove(&site.group().node());
    let mut jobs = files.jobs();
    jobs.retain(|job| !files.layer_parts(*job).is_empty());
    if voters.is_empty() || jobs.is_empty() {
        return;
    }

    let Ok(Ok(standings)) = tokio::time::timeout(PATIENCE, standings(site, &jobs)).await else { return };
    let is_needed = |standing: &Standing| match standing {
        Standing::Unfinished => true,
        Standing::Ended { end: JobEnd::Retryable, .. } => is_drained(site),
        Standing::Ended { end: JobEnd::Final, .. } | Standing::Unknown => false,
    };
    for (job, _) in standings.into_iter().filter(|(_, standing)| is_needed(standing)) {
        if let Err(error) = hand_over_job(site, files, &mut voters, job).await {
            tracing::warn!(%job, error = chain(&error), "the job's folder was not handed over");
        }
        if voters.is_empty() {
            return;
        }
    }
}

/// Hands over the folder of `job`. It removes the `voters` that do not respond, so that each delays only one job.
async fn hand_over_job(site: &Site, files: &JobFiles, voters: &mut BTreeSet<NodeId>, job: JobId) -> Result<(), Error> {
    let mut lacking = files.layer_parts(job);
    let ask = |voter: &NodeId| parts_at(site, *voter, job, lacking.clone());
    for (voter, found) in join_all(voters.iter().map(ask)).await {
        match found {
            Some(found) => lacking.retain(|part| !found.contains(part)),
            None => drop(voters.remove(&voter)),
        }
    }
    if lacking.is_empty() {
        return Ok(());
    }

    tracing::info!(%job, parts = lacking.len(), "handing over the job's folder");
    for digest in lacking {
        let files = files.clone();
        // A later layer may have replaced it meanwhile.
        let Some(content) = on_disk(move || files.read_whole(job, digest, site_clock().now())).await? else { continue };
        let part = NewFile { job, digest, keep_ms: FOLDER_KEEP_MS, content: Arc::new(content) };
        let mut sent = Err(Error::new(ErrorKind::Unavailable, "no other voter responds"));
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

/// Those of the `parts` of `job` that `voter` has; `None` if it does not respond.
async fn parts_at(site: &Site, voter: NodeId, job: JobId, parts: Vec<Digest>) -> (NodeId, Option<BTreeSet<Digest>>) {
    let request = peer::FindFilesRequest {
        jobs: vec![job.as_bytes().to_vec()],
        sha256: parts.iter().map(|part| part.0.to_vec()).collect(),
    };
    let find = async {
        let mut client = site.peers().client(voter, Purpose::Forward).ok()?;
        let response = tokio::time::timeout(PATIENCE, client.find_files(request)).await.ok()?.ok()?;
        Some(response.into_inner().sha256.iter().filter_map(|part| Digest::from_slice(part)).collect())
    };
    (voter, find.await)
}
