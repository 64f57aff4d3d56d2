//! Deployed workflows, and the folders from which `fleetctl apply` creates objects.
//!
//! The catalog is not in the site's log: every node has a copy, and accepts deployments without a leader. A deployment then asks
//! the leader for the schedule that its file declares.

mod ownerships;
mod previews;
mod scheduling;
mod scope;
mod service;
mod starting;

use std::sync::Arc;

use fleet_core::Error;
use fleet_gateway::route::{Reply, at_called_node, at_leader, at_leader_for_client, reply, with_request};
use fleet_gateway::{ActingClient, Gateway};
use fleet_membership::Membership;
use fleet_protocol::pb::peer::{CatalogMessage, catalog_sync_rpc};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::{catalog_rpc, fleet_rpc};
use fleet_schedules::Schedules;
use fleet_site_access::Site;
use fleet_sites::SiteLinks;
use fleet_submission::Submissions;
use fleet_triggers::Triggers;
use tonic::Request;

use crate::scope::folders;

/// Handles the methods for deployed workflows and for folders.
pub struct Deployments {
    /// The site of this node.
    pub site: Site,
    /// Checks workflow files, and has the catalog.
    pub submissions: Arc<Submissions>,
    /// Gets the schedules that files declare.
    pub schedules: Arc<Schedules>,
    /// Previews the triggers of a folder.
    pub triggers: Arc<Triggers>,
    /// Knows the names of the nodes that have deployed workflows.
    pub membership: Membership,
    /// Knows those names for other sites.
    pub other_sites: SiteLinks,
}

/// Serves the catalog and folders. All sites share the catalog, so a call that names another site is handled here too.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, deployments: Deployments) {
    gateway
        .feature(Arc::new(deployments))
        .add(with_request(catalog_rpc::DEPLOY, deploy)
            .scope_with(scope::deploy)
            .audited(deployed_names)
            .at_called_site())
        .add(at_called_node(catalog_rpc::LIST_WORKFLOWS, Deployments::list).scope(scope::list_workflows).at_called_site())
        .add(at_called_node(catalog_rpc::GET_WORKFLOW, Deployments::get).scope(scope::get_workflow).at_called_site())
        .add(at_called_node(catalog_rpc::CHECK_FILES, Deployments::check).at_called_site())
        .add(with_request(catalog_rpc::DELETE_WORKFLOW, delete).scope_with(scope::delete_workflow).at_called_site())
        .add(at_called_node(catalog_sync_rpc::ASK, compare_catalogs).for_nodes())
        .add(at_leader(fleet_rpc::PREVIEW_OBJECT, Deployments::preview_without_secret).scope_with(folders::preview_object))
        .add(at_leader(fleet_rpc::PREVIEW_OBJECT_WITH_SECRET, Deployments::preview).scope_with(folders::preview_object))
        .add(at_leader(fleet_rpc::LIST_OWNERSHIPS, Deployments::list_ownerships).scope(folders::list_ownerships))
        .add(at_leader_for_client(fleet_rpc::PUT_OWNERSHIP, Deployments::put_ownership)
            .scope(folders::put_ownership)
            .also_without_scope(|_| true));
}

async fn deploy(deployments: &Deployments, mut request: Request<v1::DeployRequest>) -> Reply<v1::DeployResponse> {
    let client = ActingClient::of(&mut request);
    reply(deployments.deploy(&client, request.into_inner()).await)
}

fn deployed_names(deployed: &v1::DeployResponse) -> String {
    deployed.workflows.iter().map(|one| one.workflow.as_str()).collect::<Vec<_>>().join(", ")
}

async fn delete(
    deployments: &Deployments,
    mut request: Request<v1::DeleteWorkflowRequest>,
) -> Reply<v1::DeleteWorkflowResponse> {
    let client = ActingClient::of(&mut request);
    reply(deployments.delete(&client, request.into_inner()).await)
}

async fn compare_catalogs(deployments: &Deployments, question: CatalogMessage) -> Result<CatalogMessage, Error> {
    let payload = deployments.submissions.catalog.answer(&question.payload.into()).await?;
    Ok(CatalogMessage { payload: payload.0.into() })
}
