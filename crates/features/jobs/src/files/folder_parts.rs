//! Fetches a part of a job's folder for the robot that continues the job. It needs no leader.

use std::time::Duration;

use fleet_core::limits::{JOB_FILE_BYTES_MAX, JOB_FILE_PART_BYTES_MAX};
use fleet_core::{Digest, Error, ErrorKind, JobId, NodeId};
use fleet_protocol::pb::peer;
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site};
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;

/// The deadline for each call.
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The `part` that `job` has stored, from the first voter that has it or from `robot`. So a dead node delays nothing.
pub(super) async fn fetch(site: &Site, job: JobId, part: Digest, robot: NodeId) -> Result<Vec<u8>, Error> {
    let mut holders = site.group().status().borrow().voters();
    holders.extend(site.nodes()?.iter().map(|node| node.id).find(|node| *node == robot));
    holders.remove(&site.group().node());

    let beginning = |node| async move { (node, read(site, node, job, part, 0).await) };
    let mut beginnings: FuturesUnordered<_> = holders.into_iter().map(beginning).collect();
    let mut is_any_silent = false;
    while let Some((node, beginning)) = beginnings.next().await {
        let content = match beginning {
            Ok(Some(beginning)) => read_rest(site, node, job, part, beginning).await,
            Ok(None) => continue,
            Err(error) => Err(error),
        };
        match content {
            Ok(content) => return Ok(content),
            Err(error) => {
                tracing::debug!(%node, %job, %error, "cannot read a part of a job's folder");
                is_any_silent = true;
            }
        }
    }

    Err(match is_any_silent {
        true => Error::new(ErrorKind::Unavailable, "no node that responds has a copy"),
        false => Error::new(ErrorKind::NotFound, "its copies were deleted"),
    })
}

async fn read_rest(
    site: &Site,
    node: NodeId,
    job: JobId,
    part: Digest,
    mut content: Vec<u8>,
) -> Result<Vec<u8>, Error> {
    let mut last_length = content.len();
    while last_length == JOB_FILE_PART_BYTES_MAX && content.len() <= JOB_FILE_BYTES_MAX {
        let more = read(site, node, job, part, content.len() as u64).await?.unwrap_or_default();
        last_length = more.len();
        content.extend(more);
    }

    let is_whole = Digest::of(&content) == part;
    is_whole.then_some(content).ok_or_else(|| Error::new(ErrorKind::Unavailable, "the copy is incomplete"))
}

/// The bytes from `offset`. `None` if `node` does not have the part.
async fn read(site: &Site, node: NodeId, job: JobId, part: Digest, offset: u64) -> Result<Option<Vec<u8>>, Error> {
    let request = peer::ReadFileRequest { jobs: vec![job.as_bytes().to_vec()], sha256: part.0.to_vec(), offset };
    // This connection is for large transfers, so they delay neither the log nor heartbeats.
    let mut client = site.peers().client(node, Purpose::Catalog)?;
    let late = |_| Error::new(ErrorKind::DeadlineExceeded, format!("timed out after {CALL_TIMEOUT:?}"));
    let response = tokio::time::timeout(CALL_TIMEOUT, client.read_file(request)).await.map_err(late)?;
    response.map(|response| response.into_inner().content).map_err(|status| error_of(&status))
}
