//! The methods for members, and the node that handles each.

use std::sync::Arc;

use fleet_core::Error;
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_called_node, at_leader, reply, with_request};
use fleet_gateway::scope::{Answer, ScopedCall, decoded, edited, own_response};
use fleet_jobs::team_counts::{accepts_shared_counts, narrow_status, occupied_states};
use fleet_protocol::pb::peer::{peer_rpc, sites_rpc};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::{admission_rpc, fleet_rpc};
use fleet_site_access::nodes::{ONLY_CLOCK, is_for_this_node};
use fleet_sites::{Home, SitesService};
use tonic::{Request, Response};

use crate::{Members, recover, site_removal, status, tokens};

/// Serves nodes, sites and join tokens, and the links from other sites, which learn about this one from `home`.
pub fn install(gateway: &mut Gateway, members: Arc<Members>, home: Arc<dyn Home>) {
    let limits = SitesService::LIMITS;
    gateway
        .feature(Arc::new(SitesService::new(members.other_sites.clone(), home)))
        .add(with_request(sites_rpc::LINK, SitesService::link).limits(limits))
        .add(with_request(sites_rpc::RELAY, SitesService::relay).limits(limits))
        .add(with_request(sites_rpc::DELIVER, SitesService::deliver).limits(limits))
        .add(with_request(sites_rpc::GET_KNOWN_SITES, SitesService::get_known_sites).limits(limits));

    gateway
        .feature(members)
        .add(with_request(fleet_rpc::LIST_NODES, list_nodes))
        .add(at_leader(fleet_rpc::DRAIN_NODE, Members::drain))
        .add(at_leader(fleet_rpc::REMOVE_NODE, Members::remove))
        .add(at_called_node(fleet_rpc::LIST_SITES, list_sites))
        .add(at_called_node(fleet_rpc::REMOVE_SITE, remove_site))
        .add(at_called_node(fleet_rpc::RECOVER_SITE, recover_site))
        .add(with_request(fleet_rpc::GET_STATUS, get_status).scope_with(narrow_counts))
        .add(at_called_node(fleet_rpc::RUN_DOCTOR, run_doctor))
        .add(at_leader(fleet_rpc::CREATE_TOKEN, create_token).audited(|created| created.token_id.clone()))
        .add(at_leader(fleet_rpc::LIST_TOKENS, async |members: &Members, _| tokens::list(&members.site).await))
        .add(at_leader(fleet_rpc::REVOKE_TOKEN, revoke_token))
        .add(with_request(admission_rpc::JOIN, Members::join).at_called_site())
        .add(with_request(peer_rpc::GROUP, Members::group))
        .add(with_request(peer_rpc::HEARTBEATS, Members::heartbeats))
        .add(with_request(peer_rpc::WORK, Members::work))
        .add(with_request(peer_rpc::RENEW_CERTIFICATE, Members::renew_certificate))
        .add(with_request(peer_rpc::RENEW_CERTIFICATE_FOR, Members::renew_certificate_for))
        .add(with_request(peer_rpc::GET_KEYRING, Members::get_keyring));
}

async fn list_nodes(members: &Members, request: Request<v1::ListNodesRequest>) -> Reply<v1::ListNodesResponse> {
    let may_ask_leader = !is_for_this_node(&request);
    reply(members.live_nodes(may_ask_leader).await.map(|nodes| v1::ListNodesResponse { nodes }))
}

async fn list_sites(members: &Members, _: v1::ListSitesRequest) -> Result<v1::ListSitesResponse, Error> {
    Ok(v1::ListSitesResponse { sites: members.sites_here()? })
}

/// The call is not forwarded: the leader must see the operator's own certificate. Other nodes return the leader's address.
async fn remove_site(members: &Members, request: v1::RemoveSiteRequest) -> Result<v1::RemoveSiteResponse, Error> {
    site_removal::remove(&members.site, &members.identity, &request.site).await
}

async fn recover_site(members: &Members, request: v1::RecoverSiteRequest) -> Result<v1::RecoverSiteResponse, Error> {
    recover::recover(&members.site, &members.membership, &members.restart, request).await
}

async fn get_status(members: &Members, request: Request<v1::GetStatusRequest>) -> Reply<v1::Status> {
    if request.metadata().contains_key(ONLY_CLOCK) {
        return Ok(Response::new(status::clock_and_version()));
    }
    reply(members.status_here())
}

/// Gives a team the counts of its own jobs. The called node counts them itself, because the status must not need a leader.
async fn narrow_counts(members: &Members, call: &ScopedCall, _: v1::GetStatusRequest) -> Answer {
    let response = call.pass_unchanged().await;
    if call.scope.has_whole_sites() {
        return Ok(response);
    }
    if accepts_shared_counts(call) || call.called_site() != call.own_site() {
        return edited(response, |status: &mut v1::Status| status.shared_counts = occupied_states(&status.jobs)).await;
    }

    let status = decoded(response).await?.into_inner();
    Ok(own_response(narrow_status(&members.site, status, call.scope.clone()).await?))
}

async fn run_doctor(members: &Members, request: v1::RunDoctorRequest) -> Result<v1::RunDoctorResponse, Error> {
    Ok(v1::RunDoctorResponse { checks: members.checks(request.local_only).await })
}

async fn create_token(members: &Members, request: v1::CreateTokenRequest) -> Result<v1::CreateTokenResponse, Error> {
    tokens::create(&members.site, &members.identity, members.root, request).await
}

async fn revoke_token(members: &Members, request: v1::RevokeTokenRequest) -> Result<v1::RevokeTokenResponse, Error> {
    tokens::revoke(&members.site, &request.token_id).await
}
