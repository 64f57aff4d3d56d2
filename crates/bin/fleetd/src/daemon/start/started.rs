//! The owner of all parts of a node that run by themselves: threads, actors, tasks and their sockets.
//!
//! Handles of these parts refer to each other, so dropping them stops nothing. Invariant: a part is stored here before the next
//! step of the start that can fail. So a failed start is stopped by the same code as a node that ran, and leaves nothing that
//! could block the next start.

use std::sync::Arc;
use std::time::Duration;

use fleet_job_runtime::EffectsPort;
use fleet_listener::RunningListener;
use fleet_membership::Membership;
use fleet_node::Node;
use fleet_node::actor_mesh::Links;
use fleet_replication::Group;
use fleet_sites::SiteLinks;
use fleet_trust::audit::AuditLog;
use tokio::sync::watch;
use tokio::task::{JoinHandle, JoinSet};

use crate::daemon::health::process_status::ProcessStatus;
use crate::daemon::sites::between_sites;
use crate::daemon::tasks::actor_mesh;

/// Time limit for detached processes to exit when the node stops.
const DETACHED_GRACE: Duration = Duration::from_secs(2);
/// Time limit for the audit log to deliver or save its last entries.
const AUDIT_GRACE: Duration = Duration::from_secs(3);
/// Time limit for the group to stop. It may wait for a disk that does not respond.
const GROUP_GRACE: Duration = Duration::from_secs(15);

/// The parts that have been started so far, in the order of their start.
#[derive(Default)]
pub(crate) struct Started {
    pub(crate) membership: Option<Membership>,
    pub(crate) group: Option<Group>,
    pub(crate) effects: Option<EffectsPort>,
    pub(crate) sites: Option<SiteLinks>,
    pub(crate) node: Option<Node>,
    pub(crate) links: Option<Links>,
    /// The tasks that run beside the requests of clients.
    pub(crate) operations: JoinSet<()>,
    pub(crate) audit: Option<Arc<dyn AuditLog>>,
    pub(crate) listener: Option<RunningListener>,
    /// The other tasks besides the actors.
    pub(crate) tasks: Vec<JoinHandle<()>>,
}

impl Started {
    /// Hands back the jobs of the node. Running steps have `grace` to end, unless `hurry` turns true.
    pub(crate) async fn finish_steps(&mut self, grace: Duration, mut hurry: watch::Receiver<bool>) {
        let Some(node) = self.node.take() else { return };
        let jobs = node.observe().await.robot.map_or(0, |robot| robot.jobs);
        if jobs > 0 {
            tracing::info!(jobs, limit = ?grace, "waiting for running steps; a second signal to stop interrupts them");
        }

        // The process has the sender, so the wait cannot fail.
        let hurried = async move { drop(hurry.wait_for(|is_hurried| *is_hurried).await) };
        node.stop_unless_hurried(grace, hurried).await;
        // An actor that did not stop in time must not run beside those of the next start.
        node.abandon();
    }

    /// Stops all parts and forgets them. Running calls have `listener_grace` to end.
    pub(crate) async fn stop(&mut self, standing: &ProcessStatus, listener_grace: Duration) {
        let Self { membership, group, effects, sites, node, links, operations, audit, listener, tasks } =
            std::mem::take(self);

        if let Some(node) = node {
            node.stop(Duration::ZERO).await;
            node.abandon();
        }
        if let Some(effects) = effects
            && tokio::time::timeout(DETACHED_GRACE, effects.end_all()).await.is_err()
        {
            tracing::warn!("detached processes did not exit in time: their guards end them");
        }

        actor_mesh::stop(links.as_ref()).await;
        if let Some(sites) = &sites {
            between_sites::stop(sites).await;
        }
        if let Some(listener) = listener {
            listener.shutdown(listener_grace).await;
        }
        // The plain HTTP port must take no further calls when the audit log closes.
        standing.down("the node stopped");
        if let Some(audit) = audit
            && tokio::time::timeout(AUDIT_GRACE, audit.close()).await.is_err()
        {
            tracing::warn!("the audit log can lack its last entries, because they were not saved in time");
        }
        if let Some(membership) = membership {
            membership.leave().await;
        }

        tasks.iter().for_each(JoinHandle::abort);
        if let Some(group) = group
            && tokio::time::timeout(GROUP_GRACE, group.shutdown()).await.is_err()
        {
            tracing::warn!("the site's group did not stop in time");
        }
        drop(operations);
        if let Some(sites) = sites {
            sites.release();
        }
    }
}
