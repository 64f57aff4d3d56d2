//! The service. The called node responds for itself and asks the other nodes of its site.
//!
//! Invariant: only nodes of the site receive the digests of values. A client could guess a weak password from its digest.

use std::sync::Arc;
use std::time::Duration;

use fleet_checks::doctor::operations;
use fleet_core::{Error, ErrorKind, NodeId};
use fleet_gateway::Gateway;
use fleet_gateway::route::{reply, with_request};
use fleet_protocol::check::Check;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::diagnostics_client::DiagnosticsClient;
use fleet_protocol::pb::v1::diagnostics_rpc;
use fleet_protocol::rpc::Reply;
use fleet_protocol::status::status_of;
use fleet_site_access::{Site, blocking, nodes, not_found};
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Response, Status};

use crate::comparison;

/// Time limit for the response of another node. `fleetctl` tries another endpoint after five seconds.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(4);

/// The process of this node. Its methods may read files.
pub trait LocalNode: Send + Sync + 'static {
    /// The running settings, and how the files differ.
    fn config(&self) -> v1::NodeConfig;
    /// Reads the files again, and applies the reloadable changes if there is no error.
    fn reload(&self) -> v1::ConfigChanges;
    /// The metrics in the text format of Prometheus.
    fn metrics(&self) -> String;
    /// The state of the node and its machine.
    fn diagnostics(&self) -> v1::NodeDiagnostics;
    /// Whether gossip reports that `node` runs.
    fn is_active(&self, node: NodeId) -> bool;
}

/// The service. Cheap to clone.
#[derive(Clone)]
pub struct DiagnosticsService {
    site: Site,
    name: Arc<str>,
    local: Arc<dyn LocalNode>,
}

/// A node of the site.
struct Target {
    id: NodeId,
    name: String,
}

impl DiagnosticsService {
    /// The service of the node called `name`.
    pub fn new(site: Site, name: &str, local: Arc<dyn LocalNode>) -> Self {
        Self { site, name: name.into(), local }
    }

    /// The checks of this node for `doctor`. Unless `local_only`, also the comparison of all nodes.
    pub async fn checks(self, local_only: bool) -> Vec<Check> {
        let leads = self.site.group().serving_term().is_some();
        let own = self.here(move |local| {
            let (pending, metrics) = (local.config().pending.unwrap_or_default(), local.metrics());
            let mut checks = vec![operations::configuration(&pending), operations::log_outputs(&metrics)];
            checks.extend(operations::vault(&metrics));
            if leads {
                checks.push(operations::alerts(&metrics));
                checks.extend(operations::backups(&metrics));
            }
            checks
        });
        let mut checks = own.await.unwrap_or_else(|error| vec![operations::not_run(&error)]);
        if !local_only {
            // Another check reports nodes that do not respond.
            checks.push(match self.diff(&[]).await {
                Ok(diff) => operations::equal_settings(&diff.differences),
                Err(error) => {
                    Check::warn("equal settings", format!("not checked: {error}"), "Run `fleetctl config diff`.")
                }
            });
        }
        checks
    }

    async fn here<Res: Send + 'static>(
        &self,
        read: impl FnOnce(&dyn LocalNode) -> Res + Send + 'static,
    ) -> Result<Res, Error> {
        let local = Arc::clone(&self.local);
        blocking("read the state of the node", move || Ok(read(local.as_ref()))).await
    }

    fn own(&self) -> Target {
        Target { id: self.site.group().node(), name: self.name.to_string() }
    }

    /// The node with this name or id; this one if `wanted` is empty.
    fn find(&self, wanted: &str) -> Result<Target, Error> {
        if wanted.is_empty() {
            return Ok(self.own());
        }
        let found = self.all()?.into_iter().find(|node| node.name == wanted || node.id.to_string() == wanted);
        found.ok_or_else(|| not_found("node", wanted).with_next_step("Run `fleetctl node list`."))
    }

    /// The nodes of the site, sorted by name. This node is among them, also while its admission is not applied yet.
    fn all(&self) -> Result<Vec<Target>, Error> {
        let nodes = self.site.nodes()?.into_iter().map(|node| Target { id: node.id, name: node.profile.name });
        let mut nodes: Vec<Target> = nodes.collect();
        if nodes.iter().all(|node| node.id != self.site.group().node()) {
            nodes.push(self.own());
        }
        nodes.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(nodes)
    }

    /// Runs `local` if `node` is this one, otherwise calls `method` there.
    async fn at<Req: Default, Res: Send + 'static>(
        &self,
        node: &Target,
        local: fn(&dyn LocalNode) -> Res,
        method: fn(&mut DiagnosticsClient, Request<Req>) -> Reply<Res>,
    ) -> Result<Res, Error> {
        if node.id == self.site.group().node() {
            return self.here(local).await;
        }
        // Not `Unavailable`: a client would repeat the call at other nodes.
        let failed = |reason: &str, next_step: &str| {
            Error::new(ErrorKind::FailedPrecondition, format!("node {} {reason}", node.name)).with_next_step(next_step)
        };
        if !self.local.is_active(node.id) {
            return Err(failed("is down", "Start fleetd on its machine."));
        }
        let response = nodes::ask(&self.site, node.id, RESPONSE_TIMEOUT, method, Req::default()).await;
        response.map_err(|error| match error.kind {
            ErrorKind::Unsupported => failed("runs an older version", "Upgrade fleetd on its machine."),
            _ => failed(&format!("did not respond: {}", error.message), "Run `fleetctl doctor`."),
        })
    }

    async fn config_of(&self, node: &Target) -> Result<v1::NodeConfig, Error> {
        let config = self.at(node, |local| local.config(), DiagnosticsClient::get_config).await?;
        Ok(named(config, node))
    }

    async fn diff(&self, wanted: &[String]) -> Result<v1::ConfigDiff, Error> {
        let mut selected = self.all()?;
        if !wanted.is_empty() {
            let ids = wanted.iter().map(|node| Ok(self.find(node)?.id)).collect::<Result<Vec<_>, Error>>()?;
            selected.retain(|node| ids.contains(&node.id));
        }
        let read = |node: Target| async move {
            match self.config_of(&node).await {
                Ok(config) => (config.pending.unwrap_or_default(), Some((node.name, config.settings))),
                Err(error) => (silent(node, error), None),
            }
        };
        let (nodes, settings): (Vec<_>, Vec<_>) = nodes::each(selected, read).await.into_iter().unzip();
        let settings: Vec<_> = settings.into_iter().flatten().collect();
        Ok(v1::ConfigDiff { differences: comparison::differences(&settings), nodes })
    }

    async fn reload_at(&self, node: Target) -> v1::ConfigChanges {
        let local = |local: &dyn LocalNode| v1::ReloadConfigResponse { nodes: vec![local.reload()] };
        match self.at(&node, local, DiagnosticsClient::reload_config).await {
            Ok(mut response) => v1::ConfigChanges { node: node.name, ..response.nodes.pop().unwrap_or_default() },
            Err(error) => silent(node, error),
        }
    }
}

fn named(config: v1::NodeConfig, node: &Target) -> v1::NodeConfig {
    let pending = v1::ConfigChanges { node: node.name.clone(), ..config.pending.unwrap_or_default() };
    v1::NodeConfig { pending: Some(pending), ..config }
}

fn silent(node: Target, error: Error) -> v1::ConfigChanges {
    v1::ConfigChanges { node: node.name, error: error.message, ..v1::ConfigChanges::default() }
}

fn without_digests(mut config: v1::NodeConfig) -> v1::NodeConfig {
    config.settings.iter_mut().for_each(|entry| entry.digest.clear());
    config
}

/// Serves the settings and the diagnostics of nodes.
pub fn install(gateway: &mut Gateway, service: DiagnosticsService) {
    gateway
        .feature(Arc::new(service))
        .add(with_request(diagnostics_rpc::GET_CONFIG, get_config))
        .add(with_request(diagnostics_rpc::GET_CONFIG_DIFF, get_config_diff))
        .add(with_request(diagnostics_rpc::RELOAD_CONFIG, reload_config))
        .add(with_request(diagnostics_rpc::GET_NODE_DIAGNOSTICS, get_node_diagnostics));
}

async fn get_config(
    service: &DiagnosticsService,
    request: Request<v1::GetConfigRequest>,
) -> Result<Response<v1::NodeConfig>, Status> {
    let is_node = matches!(PeerIdentity::of_request(request.extensions()), PeerIdentity::Node(_));
    let gets_digests = is_node && nodes::is_for_this_node(&request);
    let config = async { service.config_of(&service.find(&request.get_ref().node)?).await };
    reply(config.await.map(|config| if gets_digests { config } else { without_digests(config) }))
}

async fn get_config_diff(
    service: &DiagnosticsService,
    request: Request<v1::GetConfigDiffRequest>,
) -> Result<Response<v1::ConfigDiff>, Status> {
    reply(service.diff(&request.into_inner().nodes).await)
}

async fn reload_config(
    service: &DiagnosticsService,
    request: Request<v1::ReloadConfigRequest>,
) -> Result<Response<v1::ReloadConfigResponse>, Status> {
    let wanted = &request.get_ref().node;
    let is_for_all = wanted.is_empty() && !nodes::is_for_this_node(&request);
    let selected = if is_for_all { service.all() } else { service.find(wanted).map(|node| vec![node]) };
    let selected = selected.map_err(|error| status_of(&error))?;
    Ok(Response::new(v1::ReloadConfigResponse { nodes: nodes::each(selected, |node| service.reload_at(node)).await }))
}

async fn get_node_diagnostics(
    service: &DiagnosticsService,
    request: Request<v1::GetNodeDiagnosticsRequest>,
) -> Result<Response<v1::NodeDiagnostics>, Status> {
    let diagnostics = async {
        let node = service.find(&request.get_ref().node)?;
        let found = service.at(&node, |local| local.diagnostics(), DiagnosticsClient::get_node_diagnostics).await?;
        let config = found.config.map(|config| without_digests(named(config, &node)));
        Ok(v1::NodeDiagnostics { config, ..found })
    };
    reply(diagnostics.await)
}
