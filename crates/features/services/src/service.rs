//! The gRPC services: `Services` for clients, and `Replicas` for the nodes of the site.

use std::sync::Arc;

use fleet_core::NodeId;
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_called_node, at_leader, reply, with_request};
use fleet_gateway::scope::{Answer, ScopedCall};
use fleet_protocol::pb::peer::replicas_rpc;
use fleet_protocol::pb::v1::services_rpc;
use fleet_protocol::pb::{peer, v1};
use fleet_protocol::status::status_of;
use fleet_service_spec::ReplicaId;
use fleet_site_access::forward::{answer, trusted_sender};
use fleet_trust::audit::about;
use fleet_trust::caller::PeerIdentity;
use tonic::{Request, Status};

use crate::questions::from_json;
use crate::{Machine, Services};

/// The service of `plan` with its `change`, for the audit log.
fn described(plan: &v1::ServicePlan, change: &str) -> String {
    match plan.version {
        0 => format!("{}: {change}", plan.service),
        version => format!("{}: {change}, version {version}", plan.service),
    }
}

/// The node that sends `request`.
fn caller<Message>(request: &Request<Message>) -> Result<NodeId, Status> {
    PeerIdentity::of_request(request.extensions()).require_node().map_err(|error| status_of(&error))
}

/// Serves the services of the site, and runs the replicas of this `machine`.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, services: Services, machine: Machine) {
    gateway.spawn(services.clone().run(machine));
    gateway
        .feature(Arc::new(services))
        .add(with_request(services_rpc::DEPLOY_SERVICES, deploy_services).scope(check_deployment))
        .add(at_leader(services_rpc::LIST_SERVICES, async |services: &Services, asked| services.0.list(asked).await)
            .within_namespaces(|request| &mut request.within))
        .add(with_request(services_rpc::CONTROL_SERVICE, control_service).within_namespaces(|request| &mut request.within))
        .add(with_request(services_rpc::SET_SCALING, set_scaling).scope(check_scaling))
        // Output can be read without a leader.
        .add(at_called_node(services_rpc::GET_SERVICE_LOGS, async |services: &Services, asked| services.0.output(asked).await)
            .within_namespaces(|request| &mut request.within))
        .add(with_request(services_rpc::GET_SERVICE_FILE, get_service_file).within_namespaces(|request| &mut request.within))
        .add(at_leader(services_rpc::SET_BREAKER, async |services: &Services, asked| services.0.set_breaker(asked).await)
            .for_trusted_sites("services")
            .within_namespaces(|request| &mut request.within))
        .add(at_leader(services_rpc::LIST_BREAKERS, async |services: &Services, asked| services.0.list_breakers(asked).await)
            .within_namespaces(|request| &mut request.within))
        .add(with_request(replicas_rpc::REPORT_REPLICAS, report_replicas))
        .add(with_request(replicas_rpc::OPEN_REPLICA_SECRETS, open_replica_secrets))
        .add(with_request(replicas_rpc::ASK_ABOUT_REPLICAS, ask_about_replicas));
}

/// A service can scale by the length of a queue, so the handler also gets the queues of the scope.
async fn check_deployment(call: &ScopedCall, request: v1::DeployServicesRequest) -> Answer {
    let request = v1::DeployServicesRequest { within_queues: call.scope.queues.clone(), ..request };
    call.pass_within_namespaces(request, |request| &mut request.within).await
}

async fn check_scaling(call: &ScopedCall, request: v1::SetScalingRequest) -> Answer {
    let request = v1::SetScalingRequest { within_queues: call.scope.queues.clone(), ..request };
    call.pass_within_namespaces(request, |request| &mut request.within).await
}

async fn deploy_services(
    services: &Services,
    mut request: Request<v1::DeployServicesRequest>,
) -> Reply<v1::DeployServicesResponse> {
    let sender = trusted_sender(&mut request, "services")?;
    let kind = if request.get_ref().is_dry_run { "dry run: " } else { "" };
    let response =
        answer(&services.0.site, request, |asked| services.0.deploy(asked, sender), services_rpc::DEPLOY_SERVICES)
            .await?;
    Ok(about(response, |plans| {
        let each: Vec<String> = plans.services.iter().map(|plan| described(plan, &plan.change)).collect();
        format!("{kind}{}", each.join("; "))
    }))
}

async fn control_service(
    services: &Services,
    mut request: Request<v1::ControlServiceRequest>,
) -> Reply<v1::ServicePlan> {
    let sender = trusted_sender(&mut request, "services")?;
    let action = match request.get_ref() {
        v1::ControlServiceRequest { replicas: Some(count), action, .. } => format!("{action} to {count}"),
        v1::ControlServiceRequest { forgets_volumes: true, action, .. } => format!("{action}, forget volumes"),
        v1::ControlServiceRequest { action, .. } => action.clone(),
    };
    let response =
        answer(&services.0.site, request, |asked| services.0.control(asked, sender), services_rpc::CONTROL_SERVICE)
            .await?;
    Ok(about(response, |plan| described(plan, &action)))
}

async fn set_scaling(
    services: &Services,
    mut request: Request<v1::SetScalingRequest>,
) -> Reply<v1::SetScalingResponse> {
    let sender = trusted_sender(&mut request, "services")?;
    let response =
        answer(&services.0.site, request, |asked| services.0.set_scaling(asked, sender), services_rpc::SET_SCALING)
            .await?;
    Ok(about(response, |scaled| scaled.services.iter().map(|one| one.service.as_str()).collect::<Vec<_>>().join(", ")))
}

async fn get_service_file(
    services: &Services,
    mut request: Request<v1::GetServiceFileRequest>,
) -> Reply<v1::GetServiceFileResponse> {
    let sender = trusted_sender(&mut request, "services")?;
    answer(&services.0.site, request, |asked| services.0.file(asked, sender), services_rpc::GET_SERVICE_FILE).await
}

async fn report_replicas(
    services: &Services,
    request: Request<peer::ReportReplicasRequest>,
) -> Reply<peer::ReportReplicasResponse> {
    let node = caller(&request)?;
    let heard = async { services.0.hear(node, from_json(&request.get_ref().report)?).await };
    reply(heard.await)
}

async fn open_replica_secrets(
    services: &Services,
    request: Request<peer::OpenReplicaSecretsRequest>,
) -> Reply<peer::OpenReplicaSecretsResponse> {
    let node = caller(&request)?;
    let opened = match request.get_ref().service.parse() {
        Ok(service) => services.0.open_route_secrets(&service).await,
        Err(_) => services.0.open_secrets(node, ReplicaId(request.get_ref().replica)).await,
    };
    reply(opened.map(|values| peer::OpenReplicaSecretsResponse { values: values.0.into_iter().collect() }))
}

async fn ask_about_replicas(
    services: &Services,
    request: Request<peer::ReplicaQuestion>,
) -> Reply<peer::ReplicaAnswer> {
    let answered = Arc::clone(&services.0.local).answer(request.into_inner().content).await;
    reply(answered.map(|content| peer::ReplicaAnswer { content }))
}
