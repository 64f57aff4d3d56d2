//! The gRPC service. Each method responds on this node, or has the leader or the named node respond.

use std::sync::Arc;
use std::time::Duration;

use fleet_checks::verify::{Observed, judge};
use fleet_core::{Clock, Error, NodeId, SystemClock, Timestamp};
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_called_node, at_leader, reply, with_request};
use fleet_http_server::FactsSource;
use fleet_model::members::record::NodeRecord;
use fleet_node::Node;
use fleet_protocol::check::messages;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::maintenance_client::MaintenanceClient as Client;
use fleet_protocol::pb::v1::maintenance_rpc;
use fleet_site_access::forward::answer;
use fleet_site_access::nodes::ask;
use fleet_site_access::{Site, read_failed};
use tonic::Request;

use crate::nodes::{find, unreached};
use crate::program::Departure;
use crate::{Program, nodes, pause, timing};

/// Longest time for a node's report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(3);

/// The service.
pub struct MaintenanceService {
    pub(crate) site: Site,
    pub(crate) program: Program,
    /// The start of this run of the node.
    pub(crate) started: Timestamp,
    actors: Node,
    health: Arc<dyn FactsSource>,
    pub(crate) replicas: Arc<dyn Replicas>,
}

/// The replicas of services, and the process that runs those of this node.
pub trait Replicas: Send + Sync {
    /// Counts those that are still moving away from the drained `node`, and describes those that stay.
    ///
    /// # Errors
    /// If the store fails.
    fn leaving(&self, node: NodeId) -> Result<(u32, Vec<String>), Error>;

    /// Begins to replace that process.
    fn replace_host(&self);

    /// Whether that is under way.
    fn is_replacing_host(&self) -> bool;
}

impl MaintenanceService {
    /// The service of a node that is starting.
    pub fn new(
        site: Site,
        actors: Node,
        health: Arc<dyn FactsSource>,
        program: Program,
        replicas: Arc<dyn Replicas>,
    ) -> Self {
        Self { site, program, started: SystemClock.now(), actors, health, replicas }
    }

    /// The report of `node`, which may be this one.
    pub(crate) async fn process_of(&self, node: &NodeRecord) -> Result<v1::NodeProcess, Error> {
        if node.id != self.site.group().node() {
            let request = v1::NamedNode { node: node.id.to_string() };
            let report = ask(&self.site, node.id, REPORT_TIMEOUT, Client::get_node_process, request).await;
            return report.map_err(|error| unreached(node, error));
        }
        let (health, store) = (self.health.facts().document(), self.site.store());
        let problems = health.checks_at(&node.profile.name).filter(|check| !check.is_ok());
        Ok(v1::NodeProcess {
            node: node.profile.name.clone(),
            started_ms: self.started.0,
            restarting: self.program.is_leaving() || self.replicas.is_replacing_host(),
            health: health.status.as_str().to_owned(),
            problems: problems.map(|check| format!("{}: {}", check.name, check.detail)).collect(),
            applied: self.site.group().applied_index().unwrap_or_default(),
            store_bytes: store.file_bytes().map_err(read_failed)?.unwrap_or_default(),
            free_bytes: store.free_bytes().map_err(read_failed)?.unwrap_or_default(),
        })
    }

    /// Checks a node, on the leader.
    async fn verify(&self, request: v1::NamedNode) -> Result<v1::RunDoctorResponse, Error> {
        let node = find(&self.site, &request.node)?;
        let leader_applied = self.site.group().applied_index().unwrap_or_default();
        if !self.site.group().status().borrow().has_copy(node.id) {
            // Such a node learns of the latest entries only with its next sync.
            tokio::time::sleep(fleet_site_access::EXCERPT_SYNC_EVERY * 2).await;
        }

        let report = self.process_of(&node).await.map_err(|error| error.message);
        let robots = self.actors.observe().await.scheduler.map(|scheduler| scheduler.robots).unwrap_or_default();
        let is_connected = robots.iter().any(|robot| robot.session.node == node.id);
        let checks = judge(Observed { report, leader_applied, is_connected });
        Ok(v1::RunDoctorResponse { checks: messages(checks.into_iter().map(|check| check.at(&node.profile.name))) })
    }
}

/// Serves pauses, restarts and the site's time.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, service: MaintenanceService) {
    gateway.spawn(pause::watch_pause(service.site.clone()));
    gateway
        .feature(Arc::new(service.site.clone()))
        .add(at_called_node(maintenance_rpc::GET_PAUSE, async |site: &Site, _| pause::status(site)))
        .add(at_leader(maintenance_rpc::START_PAUSE, pause::start))
        .add(at_leader(maintenance_rpc::END_PAUSE, async |site: &Site, _| pause::end(site).await))
        .add(at_called_node(maintenance_rpc::GET_COMMAND_VERSIONS, async |site: &Site, _| nodes::command_versions(site)))
        .add(at_called_node(maintenance_rpc::GET_SITE_TIMING, async |site: &Site, _| timing::status(site)))
        .add(at_leader(maintenance_rpc::CONFIRM_TIME, async |site: &Site, _| timing::confirm_time(site).await))
        .add(at_leader(maintenance_rpc::SET_PATIENCE, set_patience));

    gateway
        .feature(Arc::new(service))
        .add(at_called_node(maintenance_rpc::GET_NODE_PROCESS, get_node_process))
        .add(at_leader(maintenance_rpc::GET_NODE_LOAD, get_node_load))
        .add(at_leader(maintenance_rpc::GET_NODE_CHECKS, MaintenanceService::verify))
        .add(with_request(maintenance_rpc::RESTART_NODE, restart_node))
        .add(with_request(maintenance_rpc::STOP_NODE, stop_node))
        .add(at_leader(maintenance_rpc::ISOLATE_NODE, isolate_node));
}

async fn set_patience(site: &Site, request: v1::SetPatienceRequest) -> Result<v1::SiteTiming, Error> {
    timing::set_patience(site, request.factor).await
}

async fn get_node_process(service: &MaintenanceService, request: v1::NamedNode) -> Result<v1::NodeProcess, Error> {
    service.process_of(&find(&service.site, &request.node)?).await
}

async fn get_node_load(service: &MaintenanceService, request: v1::NamedNode) -> Result<v1::NodeLoad, Error> {
    nodes::load(&service.site, &*service.replicas, request).await
}

async fn isolate_node(service: &MaintenanceService, request: v1::NamedNode) -> Result<v1::NamedNode, Error> {
    nodes::isolate(&service.site, &service.actors, request).await
}

async fn restart_node(service: &MaintenanceService, request: Request<v1::RestartNodeRequest>) -> Reply<v1::NamedNode> {
    if !request.get_ref().force {
        let here = |request| service.depart_if_spared(request, Departure::Restart);
        return answer(&service.site, request, here, maintenance_rpc::RESTART_NODE).await;
    }
    reply(service.order(request.into_inner(), Departure::Restart).await)
}

async fn stop_node(service: &MaintenanceService, request: Request<v1::RestartNodeRequest>) -> Reply<v1::NamedNode> {
    if !request.get_ref().force {
        let here = |request| service.depart_if_spared(request, Departure::Stop);
        return answer(&service.site, request, here, maintenance_rpc::STOP_NODE).await;
    }
    reply(service.order(request.into_inner(), Departure::Stop).await)
}
