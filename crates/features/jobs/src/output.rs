//! The output of processes while they run. A robot stores its own output, and copies the output that no journal has to
//! another node ([`copying`]). A reader asks the robot and the nodes with copies, so the last output of a lost robot remains.

mod copying;
mod merging;

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{Error, ErrorKind, JobId, NodeId};
use fleet_job_runtime::JobLogs;
use fleet_job_runtime::job_logs::{NodeOutput, decode, encode};
use fleet_membership::Membership;
use fleet_model::members;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::error_of;
use fleet_site_access::{Purpose, Site, blocking, read_failed};
use futures_util::{StreamExt, TryStreamExt, stream};
use merging::merge;
use prost::Message;
use tonic::Request;

use crate::contents::Contents;

pub use copying::copy_output;

/// The deadline for a node. After it, copies are used.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The deadline for progress, which must hardly delay the view of a job.
const PROGRESS_TIMEOUT: Duration = Duration::from_millis(500);
/// Nodes that are called concurrently.
const ASKED_AT_ONCE_MAX: usize = 16;
/// Bytes of output that a node returns for each node. A slow link must transfer them within [`RESPONSE_TIMEOUT`].
const PAGE_BYTES: usize = 128 * 1024;
/// Most nodes that keep copies in a site with one voter.
const KEEPERS_MAX: usize = 5;
/// Stands for the name of a lost robot that has left no copy. A job records only its last node.
const UNKNOWN_ROBOT: &str = "a lost robot";

/// Reads and stores live output. A cheap handle.
#[derive(Clone)]
pub(super) struct ProcessOutput {
    site: Site,
    membership: Membership,
    logs: JobLogs,
}

/// The nodes that keep copies of output: the voters, or if there is only one, the first nodes of the site.
fn keepers(site: &Site) -> Result<Vec<NodeId>, Error> {
    let voters = site.group().status().borrow().voters();
    if voters.len() > 1 {
        return Ok(voters.into_iter().collect());
    }
    let mut nodes: Vec<NodeId> = site.nodes()?.iter().map(|node| node.id).collect();
    nodes.sort();
    nodes.truncate(KEEPERS_MAX);
    Ok(nodes)
}

impl ProcessOutput {
    /// Reads the output in `logs` and on other nodes of `site`.
    pub(super) fn new(site: Site, membership: Membership, logs: JobLogs) -> Self {
        Self { site, membership, logs }
    }

    /// Adds the output of `job` after `from` to `response`. `holder` is the job's current or last node.
    pub(super) async fn read(
        &self,
        job: JobId,
        holder: Option<NodeId>,
        is_completed: bool,
        lost_robots: u32,
        from: &[v1::NodeLogPosition],
        response: v1::GetLiveLogsResponse,
    ) -> Result<v1::GetLiveLogsResponse, Error> {
        let position = |node: &v1::NodeLogPosition| Some((NodeId::from_slice(&node.node_id)?, node.position));
        let after: BTreeMap<NodeId, u64> = from.iter().filter_map(position).collect();
        let nodes: BTreeSet<NodeId> =
            keepers(&self.site)?.into_iter().chain(holder).chain(after.keys().copied()).collect();
        let mut answers = self.ask_all(nodes.clone(), job, &after).await?;

        // Copies reveal the job's earlier nodes, which may have more.
        let writers: BTreeSet<NodeId> = answers.iter().flat_map(|(_, output)| output.keys().copied()).collect();
        answers.extend(self.ask_all(&writers - &nodes, job, &after).await?);
        let responded: BTreeSet<NodeId> = answers.iter().map(|(node, _)| *node).collect();

        let merged = merge(answers, after);
        let names = Contents::new(self.site.clone()).names()?;
        let mut unanswered: Vec<String> =
            merged.unanswered(holder, is_completed, &responded).into_iter().map(|node| names.of(node)).collect();
        if lost_robots > 0 && holder.is_some() && unanswered.is_empty() && !merged.has_more {
            // Any node may have been that robot, also a removed one.
            let candidates = members::nodes(&self.site.reader()?).map_err(read_failed)?;
            if candidates.iter().any(|node| !responded.contains(&node.id)) {
                unanswered.push(UNKNOWN_ROBOT.to_owned());
            }
        }

        let live = merged.parts.into_iter().map(|(node, part)| v1::LogChunk {
            at_ms: part.at_ms(),
            task: part.path,
            stream: part.stream,
            text: part.text,
            node: names.of(node),
            file: String::new(),
            started_ms: part.started_ms,
        });
        let position =
            |(node, position): (NodeId, u64)| v1::NodeLogPosition { node_id: node.as_bytes().to_vec(), position };
        let next = v1::LogPosition {
            nodes: merged.after.into_iter().map(position).collect(),
            ..response.next.unwrap_or_default()
        };
        Ok(v1::GetLiveLogsResponse {
            live: live.collect(),
            next: Some(next),
            has_more: merged.has_more,
            unanswered,
            ..response
        })
    }

    /// The output that each of the `nodes` has, if it responds.
    async fn ask_all(
        &self,
        mut nodes: BTreeSet<NodeId>,
        job: JobId,
        after: &BTreeMap<NodeId, u64>,
    ) -> Result<Vec<(NodeId, BTreeMap<NodeId, NodeOutput>)>, Error> {
        let view = self.membership.current_view();
        let own = self.site.group().node();
        // Gossip only saves the wait for a node that is down.
        nodes.retain(|node| *node == own || view.is_active(*node));

        let asked = nodes
            .into_iter()
            .map(|node| async move { self.ask(node, job, after).await.map(|output| Some(node).zip(output)) });
        let answers: Vec<Option<_>> = stream::iter(asked).buffer_unordered(ASKED_AT_ONCE_MAX).try_collect().await?;
        Ok(answers.into_iter().flatten().collect())
    }

    /// The output that `node` has. `None` if another node does not respond.
    async fn ask(
        &self,
        node: NodeId,
        job: JobId,
        after: &BTreeMap<NodeId, u64>,
    ) -> Result<Option<BTreeMap<NodeId, NodeOutput>>, Error> {
        if node == self.site.group().node() {
            return self.here(job, after.clone()).await.map(Some);
        }
        match tokio::time::timeout(RESPONSE_TIMEOUT, self.ask_other(node, job, after)).await {
            Ok(Ok(output)) => Ok(Some(output)),
            Ok(Err(error)) => {
                tracing::debug!(%node, %job, %error, "cannot read live output");
                Ok(None)
            }
            Err(_) => Ok(None),
        }
    }

    async fn ask_other(
        &self,
        node: NodeId,
        job: JobId,
        after: &BTreeMap<NodeId, u64>,
    ) -> Result<BTreeMap<NodeId, NodeOutput>, Error> {
        let position = |(node, position): (&NodeId, &u64)| peer::OutputPosition {
            node: node.as_bytes().to_vec(),
            position: *position,
        };
        let after = after.iter().map(position).collect();
        let request = Request::new(peer::ReadOutputRequest { job: job.as_bytes().to_vec(), after, progress: false });
        let mut client = self.site.peers().client(node, Purpose::Forward)?;
        let response = client.read_output(request).await.map_err(|status| error_of(&status))?.into_inner();
        let output = |output: peer::NodeOutput| {
            let node = NodeId::from_slice(&output.node)?;
            Some((node, NodeOutput { parts: decode(&output.parts), has_more: output.has_more }))
        };
        Ok(response.nodes.into_iter().filter_map(output).collect())
    }

    /// The progress of the functions that `job` runs on `node`. Empty if the node does not respond.
    pub(super) async fn progress(&self, node: NodeId, job: JobId) -> Vec<v1::StepProgress> {
        if node == self.site.group().node() {
            return self.progress_here(job);
        }

        let asking = async {
            let request = Request::new(peer::ReadOutputRequest {
                job: job.as_bytes().to_vec(),
                after: Vec::new(),
                progress: true,
            });
            let mut client = self.site.peers().client(node, Purpose::Forward)?;
            let response = client.read_output(request).await.map_err(|status| error_of(&status))?;
            Ok::<_, Error>(response.into_inner().progress)
        };
        let Ok(Ok(encoded)) = tokio::time::timeout(PROGRESS_TIMEOUT, asking).await else {
            tracing::debug!(%node, %job, "cannot read the progress of a job");
            return Vec::new();
        };
        encoded.iter().filter_map(|bytes| v1::StepProgress::decode(bytes.as_slice()).ok()).collect()
    }

    fn progress_here(&self, job: JobId) -> Vec<v1::StepProgress> {
        let all = self.logs.progress(job).into_iter();
        all.map(|one| v1::StepProgress { step: one.step, done: one.done, total: one.total, message: one.message })
            .collect()
    }

    /// The output that this node has.
    async fn here(&self, job: JobId, after: BTreeMap<NodeId, u64>) -> Result<BTreeMap<NodeId, NodeOutput>, Error> {
        let (logs, own) = (self.logs.clone(), self.site.group().node());
        blocking("read live output", move || Ok(logs.output(own, job, &after, PAGE_BYTES))).await
    }

    /// Responds to another node that reads.
    pub(super) async fn answer(&self, request: peer::ReadOutputRequest) -> Result<peer::ReadOutputResponse, Error> {
        if request.progress {
            let progress = self.progress_here(job_of(&request.job)?).iter().map(Message::encode_to_vec).collect();
            return Ok(peer::ReadOutputResponse { nodes: Vec::new(), progress });
        }

        let position = |after: &peer::OutputPosition| Some((NodeId::from_slice(&after.node)?, after.position));
        let after = request.after.iter().filter_map(position).collect();
        let encoded = |(node, output): (NodeId, NodeOutput)| peer::NodeOutput {
            node: node.as_bytes().to_vec(),
            parts: encode(&output.parts),
            has_more: output.has_more,
        };
        let output = self.here(job_of(&request.job)?, after).await?;
        Ok(peer::ReadOutputResponse { nodes: output.into_iter().map(encoded).collect(), progress: Vec::new() })
    }

    /// Stores output of processes on `node`.
    pub(super) async fn keep(&self, node: NodeId, request: peer::KeepOutputRequest) -> Result<(), Error> {
        self.logs.copy(job_of(&request.job)?, node, decode(&request.parts)).await
    }
}

fn job_of(bytes: &[u8]) -> Result<JobId, Error> {
    JobId::from_slice(bytes)
        .ok_or_else(|| Error::new(ErrorKind::InvalidInput, "live output: the job id is not 16 bytes"))
}
