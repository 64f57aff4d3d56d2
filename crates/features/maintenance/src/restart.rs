//! The restart or stop of a node: the leader checks that the site can spare it, and the node hands over its leadership and stops.
//!
//! Invariant: the leader checks one restart at a time, and a node reports its restart before the leader checks the next. So
//! concurrent requests do not cost the majority.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_model::members::record::NodeRecord;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient;
use fleet_replication::autopilot::has_quorum_without;
use fleet_site_access::{Site, nodes};
use tokio::sync::watch;

use crate::nodes::find;
use crate::program::Departure;
use crate::{MaintenanceService, Program};

/// Longest time for a node to accept its restart, including the check of its program.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait for a successor. Without one, the leader restarts anyway.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait for the store to remove the blobs of deleted jobs. It keeps a new blob for half a minute.
const BLOB_REMOVAL_TIMEOUT: Duration = Duration::from_secs(40);
/// Time for the response and its audit entry, before the node that sends them stops leading.
const RESPONSE_TIME: Duration = Duration::from_millis(250);

impl MaintenanceService {
    /// Restarts or stops a node unless the site needs its vote, on the leader.
    pub(crate) async fn depart_if_spared(
        &self,
        request: v1::RestartNodeRequest,
        departure: Departure,
    ) -> Result<v1::NamedNode, Error> {
        let node = find(&self.site, &request.node)?;
        let _alone = self.site.removing().await;
        let voters = self.site.group().status().borrow().voter_sets.clone();
        if !has_quorum_without(&voters, &self.staying_voters().await?, node.id) {
            let (name, verb) = (&node.profile.name, departure.verb());
            let (reason, advice) = match voters.iter().all(|set| set.len() == 1) {
                true => ("it is the only voter of its site", "The site is unavailable until the node is back"),
                false => ("its site would lose the majority of its voters", "Wait until the other voters are up"),
            };
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("cannot {verb} node {name}: {reason}"))
                .with_next_step(format!("{advice}. To {verb} it anyway, add `--force`.")));
        }
        self.order(request, departure).await
    }

    /// The voters that respond and do not restart.
    async fn staying_voters(&self) -> Result<BTreeSet<NodeId>, Error> {
        let answered = self.site.group().survey().await.answered;
        let mut voters = self.site.nodes()?;
        voters.retain(|voter| answered.contains(&voter.id));
        let stays = |voter: NodeRecord| async move {
            let stays = match self.process_of(&voter).await {
                Ok(process) => !process.restarting,
                // An older release cannot report, but it cannot restart on request either.
                Err(error) => error.kind == ErrorKind::Unsupported,
            };
            stays.then_some(voter.id)
        };
        Ok(nodes::each(voters, stays).await.into_iter().flatten().collect())
    }

    /// Makes a node restart or stop, without a check of the majority.
    pub(crate) async fn order(
        &self,
        request: v1::RestartNodeRequest,
        departure: Departure,
    ) -> Result<v1::NamedNode, Error> {
        let node = find(&self.site, &request.node)?;
        if node.id == self.site.group().node() {
            self.accept(&node.profile.name, &request, departure).await?;
            return Ok(v1::NamedNode { node: node.profile.name.clone() });
        }
        let request = v1::RestartNodeRequest { force: true, ..request };
        // `Unavailable` stays as it is: the node may be restarting for an earlier attempt, and then the next one succeeds.
        match departure {
            Departure::Restart => {
                nodes::ask(&self.site, node.id, ACCEPT_TIMEOUT, MaintenanceClient::restart_node, request).await
            }
            Departure::Stop => {
                nodes::ask(&self.site, node.id, ACCEPT_TIMEOUT, MaintenanceClient::stop_node, request).await
            }
        }
    }

    async fn accept(&self, name: &str, request: &v1::RestartNodeRequest, departure: Departure) -> Result<(), Error> {
        if request.started_ms != self.started.0 {
            let message = format!("cannot stop node {name}: it has started again since the request");
            return if departure == Departure::Stop { Err(Error::new(ErrorKind::Conflict, message)) } else { Ok(()) };
        }
        if departure == Departure::Stop {
            tracing::info!("stopping on request");
            self.program.request(departure);
            return Ok(());
        }
        if request.services {
            tracing::info!("replacing the process for services on request");
            self.replicas.replace_host();
            return Ok(());
        }
        self.program.check().await.map_err(|reason| {
            Error::new(ErrorKind::FailedPrecondition, format!("cannot restart node {name}: {reason}"))
                .with_next_step("The node keeps running. Correct the program file or the settings on its machine.")
        })?;
        if request.compact {
            if let Err(error) = self.site.group().shorten_log().await {
                tracing::warn!(%error, "the log was not shortened before the compaction");
            }
            let requested = self.site.store().request_compaction().await;
            requested.map_err(|source| Error::new(source.kind(), "request the compaction").with_source(source))?;
        }
        tracing::info!(compact = request.compact, "restarting on request");
        self.program.request(departure);
        Ok(())
    }
}

/// Waits until `program` must restart or stop, hands over the leadership, and then sets `stop`.
pub async fn restart_on_request(site: Site, program: Program, stop: watch::Sender<bool>) {
    program.requested().await;
    tokio::time::sleep(RESPONSE_TIME).await;
    // Otherwise a compaction right after `job delete` would return no space.
    let removed = async {
        while site.store().has_released_blobs() {
            tokio::time::sleep(RESPONSE_TIME).await;
        }
    };
    if tokio::time::timeout(BLOB_REMOVAL_TIMEOUT, removed).await.is_err() {
        tracing::warn!("the blobs of a deleted job stay until the next sweep");
    }

    let (group, own) = (site.group(), site.group().node());
    let mut status = group.status();
    let voters = status.borrow().voter_sets.clone();
    if group.serving_term().is_some()
        && has_quorum_without(&voters, &group.survey().await.answered, own)
        && group.step_down()
    {
        let succeeded = status.wait_for(|status| status.leader.is_some_and(|leader| leader != own));
        if tokio::time::timeout(HANDOVER_TIMEOUT, succeeded).await.is_err() {
            tracing::warn!("no other node took over the leadership: leaving anyway");
        }
    }
    stop.send_replace(true);
}
