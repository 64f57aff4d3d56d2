//! The warning that other sites refuse this one, which may never get the news of its removal. Only a node that dials them sees
//! that, so the others ask the leader. They ask in the background, because `/health` must not wait for another node.

use std::sync::Arc;
use std::time::Duration;

use fleet_core::{Error, NodeId};
use fleet_membership::Membership;
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::fleet_client::FleetClient;
use fleet_site_access::{Site, next_beat, nodes};
use fleet_sites::SiteLinks;
use tokio::sync::watch;

const NAME: &str = "removed";
const NEXT_STEP: &str = "Run `fleetctl site list` at the first site, and `fleetctl outbox list` here.";
/// The interval of requests while no other site is linked.
const ASK_EVERY: Duration = Duration::from_secs(5);
/// The pause after a request, for each node of the site. So the leader of any site gets at most ten per second.
const PAUSE_PER_NODE: Duration = Duration::from_millis(100);
/// The deadline for the leader's response.
const LEADER_TIMEOUT: Duration = Duration::from_secs(4);

/// The source of the warning. A cheap handle.
#[derive(Clone)]
pub(crate) struct RemovalWarning {
    sites: SiteLinks,
    of_leader: Arc<watch::Sender<Option<Check>>>,
}

impl RemovalWarning {
    pub(crate) fn new(sites: SiteLinks) -> Self {
        Self { sites, of_leader: Arc::new(watch::Sender::new(None)) }
    }

    /// The warning, if this node or its leader is refused.
    pub(super) fn check(&self) -> Option<Check> {
        let Some(other) = self.sites.refused_by() else {
            let of_leader = self.of_leader.borrow().clone();
            return of_leader.filter(|_| self.sites.is_cut_off());
        };
        let detail =
            format!("site {other} refuses this node: it or its site seems to be removed, and no jobs can leave");
        Some(Check::warn(NAME, detail, NEXT_STEP))
    }

    /// Keeps the leader's warning current as long as the node runs.
    pub(crate) async fn follow_leader(self, site: Site, membership: Membership) {
        loop {
            next_beat(ASK_EVERY).await;
            let Some(leader) = site.other_leader().filter(|_| self.sites.is_cut_off()) else {
                self.of_leader.send_replace(None);
                continue;
            };

            match warning_of(&site, leader).await {
                Ok(warning) => drop(self.of_leader.send_replace(warning)),
                // Other checks report a leader that does not respond.
                Err(error) => tracing::debug!(%leader, %error, "cannot ask the leader why no site is linked"),
            }

            let active = u32::try_from(membership.current_view().active().count()).unwrap_or(u32::MAX);
            tokio::time::sleep(PAUSE_PER_NODE * active).await;
        }
    }
}

async fn warning_of(site: &Site, leader: NodeId) -> Result<Option<Check>, Error> {
    let status = nodes::ask(site, leader, LEADER_TIMEOUT, FleetClient::get_status, v1::GetStatusRequest {}).await?;
    let is_refused = status.checks.iter().any(|check| check.name == NAME);
    let detail = "another site refuses the leader: it or this site seems to be removed, and no jobs can leave";
    Ok(is_refused.then(|| Check::warn(NAME, detail, NEXT_STEP)))
}
