//! The restart of a node: the leader checks that the site can spare it, and the node hands over its leadership and stops.
//!
//! Invariant: the leader checks one restart at a time, and a node reports its restart before the leader checks the next. So
//! concurrent requests do not cost the majority.

use std::collections::BTreeSet;
use std::time::Duration;

use fleet_core::{Error, ErrorKind, NodeId};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient;
use fleet_replication::autopilot::has_quorum_without;
use fleet_site_access::{Site, nodes};
use fleet_store::record::NodeRecord;
use tokio::sync::watch;

use crate::nodes::find;
use crate::{MaintenanceService, Program};

/// Longest time for a node to accept its restart, including the check of its program.
const ACCEPT_TIMEOUT: Duration = Duration::from_secs(5);
/// Longest wait for a successor. Without one, the leader restarts anyway.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(5);
/// Time for the response and its audit entry, before the node that sends them stops leading.
const RESPONSE_TIME: Duration = Duration::from_millis(250);

impl MaintenanceService {
    /// Restarts a node unless the site needs its vote, on the leader.
    pub(crate) async fn restart_if_spared(&self, request: v1::RestartNodeRequest) -> Result<v1::NamedNode, Error> {
        let node = find(&self.site, &request.node)?;
        let _alone = self.site.removing().await;
        let voters = self.site.group().status().borrow().voter_sets.clone();
        if !has_quorum_without(&voters, &self.staying_voters().await?, node.id) {
            let name = &node.profile.name;
            let (reason, advice) = match voters.iter().all(|set| set.len() == 1) {
                true => ("it is the only voter of its site", "The site is unavailable during the restart"),
                false => ("its site would lose the majority of its voters", "Wait until the other voters are up"),
            };
            return Err(Error::new(ErrorKind::FailedPrecondition, format!("cannot restart node {name}: {reason}"))
                .with_next_step(format!("{advice}. To restart it anyway, add `--force`.")));
        }
        self.order_restart(&node, request).await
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

    /// Makes `node` restart, without a check of the majority.
    pub(crate) async fn order_restart(
        &self,
        node: &NodeRecord,
        request: v1::RestartNodeRequest,
    ) -> Result<v1::NamedNode, Error> {
        if node.id == self.site.group().node() {
            self.accept_restart(&node.profile.name, &request).await?;
            return Ok(v1::NamedNode { node: node.profile.name.clone() });
        }
        let request = v1::RestartNodeRequest { force: true, ..request };
        // `Unavailable` stays as it is: the node may be restarting for an earlier attempt, and then the next one succeeds.
        nodes::ask(&self.site, node.id, ACCEPT_TIMEOUT, MaintenanceClient::restart_node, request).await
    }

    async fn accept_restart(&self, name: &str, request: &v1::RestartNodeRequest) -> Result<(), Error> {
        if request.started_ms != self.started.0 {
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
        self.program.request_restart();
        Ok(())
    }
}

/// Waits until `program` must restart, hands over the leadership, and then sets `stop`.
pub async fn restart_on_request(site: Site, program: Program, stop: watch::Sender<bool>) {
    program.restart_requested().await;
    tokio::time::sleep(RESPONSE_TIME).await;
    let (group, own) = (site.group(), site.group().node());
    let mut status = group.status();
    let voters = status.borrow().voter_sets.clone();
    if group.serving_term().is_some()
        && has_quorum_without(&voters, &group.survey().await.answered, own)
        && group.step_down()
    {
        let succeeded = status.wait_for(|status| status.leader.is_some_and(|leader| leader != own));
        if tokio::time::timeout(HANDOVER_TIMEOUT, succeeded).await.is_err() {
            tracing::warn!("no other node took over the leadership: restarting anyway");
        }
    }
    stop.send_replace(true);
}
