//! Copies a file from its robot to the voters of the site. The content never enters the log, and needs no leader.
//!
//! Invariant: a copy counts only after its node has confirmed that it is on the disk.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::error::chain;
use fleet_core::limits::JOB_FILE_PART_BYTES_MAX;
use fleet_core::{Digest, Error, ErrorKind, JobId, NodeId};
use fleet_job_runtime::job_files::{NewFile, Replicas};
use fleet_job_runtime::job_folders::FolderPeers;
use fleet_protocol::pb::peer;
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site};
use futures_util::future::BoxFuture;
use futures_util::stream::{self, FuturesUnordered};
use futures_util::{FutureExt, StreamExt};

use crate::contents::Contents;

/// The time for one copy. The largest file needs a link with 5 Mbit/s for each voter.
pub(super) const COPY_TIME_MAX: Duration = Duration::from_secs(60);

/// The voters of a site, as a place for copies of files.
pub struct VoterReplicas(pub Site);

impl Replicas for VoterReplicas {
    fn replicate(&self, file: NewFile) -> BoxFuture<'_, Result<(), Error>> {
        replicate(&self.0, file, Vec::new()).boxed()
    }
}

impl FolderPeers for VoterReplicas {
    fn send_part(&self, part: NewFile, obsolete: Vec<Digest>) -> BoxFuture<'_, Result<(), Error>> {
        replicate(&self.0, part, obsolete).boxed()
    }

    fn fetch_part(&self, job: JobId, part: Digest, robot: NodeId) -> BoxFuture<'_, Result<Vec<u8>, Error>> {
        super::folder_parts::fetch(&self.0, job, part, robot).boxed()
    }
}

/// Sends `file` to all other voters, and stops when a majority has it. So a slow voter delays no task.
async fn replicate(site: &Site, file: NewFile, obsolete: Vec<Digest>) -> Result<(), Error> {
    let (own, status) = (site.group().node(), site.group().status().borrow().clone());
    let mut copies = FuturesUnordered::new();
    for voter in status.voters().into_iter().filter(|voter| *voter != own) {
        copies.push(send(site, voter, file.clone(), &obsolete).map(move |sent| (voter, sent)));
    }
    let (mut holders, mut failures) = (BTreeSet::from([own]), Vec::new());
    while !is_majority(&status.voter_sets, &holders) {
        match copies.next().await {
            Some((voter, Ok(()))) => holders.extend([voter]),
            Some((voter, Err(error))) => failures.push((voter, error)),
            None => return Err(no_majority(site, &failures)),
        }
    }
    Ok(())
}

/// Whether `holders` has a majority of each set of voters. There are two sets while the voters change.
fn is_majority(voter_sets: &[BTreeSet<NodeId>], holders: &BTreeSet<NodeId>) -> bool {
    !voter_sets.is_empty() && voter_sets.iter().all(|voters| 2 * voters.intersection(holders).count() > voters.len())
}

pub(super) async fn send(site: &Site, voter: NodeId, file: NewFile, obsolete: &[Digest]) -> Result<(), Error> {
    let NewFile { job, digest, keep_ms, content } = file;
    let obsolete = obsolete.iter().map(|part| part.0.to_vec()).collect();
    let first = peer::FilePart {
        obsolete,
        job: job.as_bytes().to_vec(),
        sha256: digest.0.to_vec(),
        keep_ms,
        content: Vec::new(),
    };
    let parts = (0..content.len()).step_by(JOB_FILE_PART_BYTES_MAX).map(move |start| {
        let end = content.len().min(start + JOB_FILE_PART_BYTES_MAX);
        peer::FilePart { content: content[start..end].to_vec(), ..peer::FilePart::default() }
    });
    // This connection is for large transfers, so they delay neither the log nor heartbeats.
    let mut client = site.peers().client(voter, Purpose::Catalog)?;
    let kept = client.keep_file(stream::iter(std::iter::once(first).chain(parts)));
    let late = |_| Error::new(ErrorKind::DeadlineExceeded, format!("timed out after {COPY_TIME_MAX:?}"));
    tokio::time::timeout(COPY_TIME_MAX, kept).await.map_err(late)?.map(drop).map_err(|status| error_of(&status))
}

fn no_majority(site: &Site, failures: &[(NodeId, Error)]) -> Error {
    let names = Contents::new(site.clone()).names().unwrap_or_default();
    let mut message = format!("no majority of the voters of site {} stored it", site.name());
    for (voter, error) in failures {
        message.push_str(&format!("; node {}: {}", names.of(*voter), chain(error)));
    }
    Error::new(ErrorKind::Unavailable, message)
}
