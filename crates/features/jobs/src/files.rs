//! The files of jobs. The journal lists them (`journal`). Their content is on the robot that produced them, and on the voters
//! if it is replicated (`replicas`). The leader asks these nodes for each list and each part, so no record can be out of date.

mod folder_parts;
mod handover;
mod journal;
mod local;
mod replicas;
mod retention;
pub(crate) mod uploads;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{Digest, Error, ErrorKind, JobId, NodeId};
use fleet_membership::Membership;
use fleet_model::members::record::{NodeRecord, NodeStanding};
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site};
use fleet_store::StateReader;
use futures_util::{StreamExt, stream};

pub use self::handover::{hand_over, hand_over_while_drained};
use self::journal::Recorded;
pub(crate) use self::local::LocalFiles;
pub use self::replicas::VoterReplicas;
pub use self::retention::delete_old_files;
pub use self::uploads::ReplicatedUploads;
use crate::contents::Contents;

/// The deadline for a node. After it, other copies are used.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(3);
/// Nodes that are called concurrently.
const ASKED_AT_ONCE_MAX: usize = 16;

/// Lists and reads the files of a site's jobs. A cheap handle.
#[derive(Clone)]
pub struct Files {
    site: Site,
    membership: Membership,
    contents: Contents,
    local: LocalFiles,
}

impl Files {
    /// Reads the files in `local` and on other nodes of `site`.
    pub(super) fn new(site: Site, membership: Membership, local: LocalFiles) -> Self {
        Self { contents: Contents::new(site.clone()), site, membership, local }
    }

    /// A page of the files of the local job `job`, from position `from` of its journal.
    pub(super) async fn list(
        &self,
        state: StateReader,
        job: JobId,
        from: u32,
    ) -> Result<v1::ListJobFilesResponse, Error> {
        let mut recorded = if from == 0 { self.uploads_of(&state, job).await? } else { Vec::new() };
        let (produced, next) = journal::page(&self.contents, &state, job, from).await?;
        recorded.extend(produced);
        let jobs = journal::lineage(&state, job)?;
        drop(state);
        let mut wanted: BTreeMap<NodeId, Vec<Vec<u8>>> = BTreeMap::new();
        for file in &recorded {
            for node in self.holders(file) {
                wanted.entry(node).or_default().push(file.digest.0.to_vec());
            }
        }
        let asked = wanted.into_iter().map(|(node, sha256)| {
            let request = peer::FindFilesRequest { jobs: jobs.clone(), sha256 };
            async move { (node, self.find_at(node, request).await.ok()) }
        });
        let found: BTreeMap<_, _> = stream::iter(asked).buffer_unordered(ASKED_AT_ONCE_MAX).collect().await;
        let names = self.contents.names()?;
        let view = |file: &Recorded| {
            let has = |node: &NodeId| Some(found.get(node)?.as_ref()?.contains(&file.digest));
            file.view(&names, state_of(&self.holders(file).iter().map(has).collect::<Vec<_>>()))
        };
        Ok(v1::ListJobFilesResponse { files: recorded.iter().map(view).collect(), next })
    }

    /// The part from `offset` of the file `id` of the local job `job`.
    pub(super) async fn read(
        &self,
        state: StateReader,
        job: JobId,
        id: &str,
        offset: u64,
    ) -> Result<v1::GetJobFileResponse, Error> {
        let uploads = if id.starts_with(uploads::ID_PREFIX) { self.uploads_of(&state, job).await? } else { Vec::new() };
        let file = match uploads.into_iter().find(|upload| upload.facts.id == id) {
            Some(upload) => upload,
            None => journal::file(&self.contents, &state, job, id).await?,
        };
        let jobs = journal::lineage(&state, job)?;
        drop(state);
        self.read_part(&file, jobs, offset).await
    }

    /// The part from `offset` of a `file` that one of the `jobs` has stored.
    async fn read_part(
        &self,
        file: &Recorded,
        jobs: Vec<Vec<u8>>,
        offset: u64,
    ) -> Result<v1::GetJobFileResponse, Error> {
        let request = peer::ReadFileRequest { jobs, sha256: file.digest.0.to_vec(), offset };
        let (names, mut silent) = (self.contents.names()?, Vec::new());
        for node in self.holders(file) {
            match self.read_at(node, request.clone()).await.map(|response| response.content) {
                Ok(Some(content)) => {
                    return Ok(v1::GetJobFileResponse { file: Some(file.view(&names, AVAILABLE)), content });
                }
                Ok(None) => {}
                Err(error) => {
                    tracing::debug!(%node, file = %file.digest, %error, "cannot read a file of a job");
                    silent.push(names.of(node));
                }
            }
        }
        Err(missing(file, &silent))
    }

    /// The nodes that may have the content, this one first. The robot is last, because copies exist for its loss.
    fn holders(&self, file: &Recorded) -> Vec<NodeId> {
        let own = self.site.group().node();
        // After a restore, the robot is removed and the restored node has its files.
        let is_robot = |node: &NodeRecord| Some(node.id) == file.node && node.standing == NodeStanding::Removed;
        let is_removed = || self.site.roster().is_ok_and(|roster| roster.nodes.iter().any(is_robot));
        let mut nodes = if file.is_replicated() || is_removed() {
            self.site.group().status().borrow().voters()
        } else {
            BTreeSet::new()
        };
        nodes.extend(file.node);
        let mut nodes: Vec<NodeId> = nodes.into_iter().collect();
        nodes.sort_by_key(|node| (*node != own, Some(*node) == file.node));
        nodes
    }

    async fn find_at(&self, node: NodeId, request: peer::FindFilesRequest) -> Result<BTreeSet<Digest>, Error> {
        if node == self.site.group().node() {
            return Ok(digests_of(&self.local.find(&request)?));
        }
        self.check_active(node)?;
        find_at_peer(&self.site, node, request).await
    }

    async fn read_at(&self, node: NodeId, request: peer::ReadFileRequest) -> Result<peer::ReadFileResponse, Error> {
        if node == self.site.group().node() {
            return self.local.read(request).await;
        }
        self.check_active(node)?;
        let mut client = self.site.peers().client(node, Purpose::Forward)?;
        ask(node, client.read_file(request)).await
    }

    /// Gossip only saves the wait for a node that is down.
    fn check_active(&self, node: NodeId) -> Result<(), Error> {
        if self.membership.current_view().is_active(node) { Ok(()) } else { Err(no_response(node)) }
    }
}

/// Those of the files in `request` that the other `node` has.
async fn find_at_peer(site: &Site, node: NodeId, request: peer::FindFilesRequest) -> Result<BTreeSet<Digest>, Error> {
    let mut client = site.peers().client(node, Purpose::Forward)?;
    Ok(digests_of(&ask(node, client.find_files(request)).await?))
}

fn digests_of(response: &peer::FindFilesResponse) -> BTreeSet<Digest> {
    response.sha256.iter().filter_map(|digest| Digest::from_slice(digest)).collect()
}

async fn ask<T>(
    node: NodeId,
    call: impl Future<Output = Result<tonic::Response<T>, tonic::Status>>,
) -> Result<T, Error> {
    let response = tokio::time::timeout(RESPONSE_TIMEOUT, call).await.map_err(|_| no_response(node))?;
    response.map(tonic::Response::into_inner).map_err(|status| error_of(&status))
}

fn no_response(node: NodeId) -> Error {
    Error::new(ErrorKind::Unavailable, format!("node {node} does not respond"))
}

/// The state of a file that can be downloaded.
const AVAILABLE: &str = "available";

/// The state of a file, from whether each of its holders has it. `None` stands for a node that did not respond.
fn state_of(answers: &[Option<bool>]) -> &'static str {
    if answers.contains(&Some(true)) {
        AVAILABLE
    } else if answers.contains(&None) {
        "unreachable"
    } else {
        "deleted"
    }
}

/// The error for a file that no responding node has. `silent` has the names of the other holders.
fn missing(file: &Recorded, silent: &[String]) -> Error {
    let failed = |kind, reason: &str| Error::new(kind, format!("download `{}`: {reason}", file.name()));
    if silent.is_empty() {
        return failed(ErrorKind::NotFound, "its content was deleted").with_next_step(
            "To keep files longer, raise `metadata.fleet.files.keep` and the nodes' `files.keep-days`.",
        );
    }
    let error =
        failed(ErrorKind::Unavailable, &format!("it is on node {}, which does not respond", silent.join(" or ")));
    error.with_next_step(if file.is_replicated() {
        "Start that node."
    } else {
        "Start that node. With `metadata.fleet.files.replicate: true`, the files of later jobs survive their robot."
    })
}
