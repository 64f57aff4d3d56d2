//! Services, their replicas, deployments and output, and circuit breakers.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use super::states::{
    BreakerState, DeploymentStatus, PlanStatus, ReplicaState, RolloutStage, ServiceChange, ServiceStatus,
};
use crate::output::descriptions::{comment_of, described_by};
use crate::output::{all, optional_state, text, time};

/// A service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ServiceInfo>)]
pub struct Service {
    pub service: String,
    pub kind: String,
    pub program: String,
    pub status: ServiceStatus,
    pub problem: Option<String>,
    pub version: u32,
    pub wanted: u32,
    pub healthy: u32,
    pub rollout: Option<RolloutStage>,
    pub needs_promotion: bool,
    pub obstacle: Option<String>,
    pub ports: Vec<String>,
    pub url: Option<String>,
    pub resources: Option<String>,
    pub scaling: Option<String>,
    pub load: ServiceLoad,
    pub warnings: Vec<String>,
    pub replicas: Vec<Replica>,
    /// Only the last deployment in lists.
    pub history: Vec<Deployment>,
    /// Empty in lists.
    pub notes: Vec<ServiceNote>,
    /// Empty in lists.
    pub past_load: Vec<ServiceLoad>,
    /// The revision of the site's services in which it is so.
    pub revision: u64,
    /// What has become of the plan that the request names.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub outcome: Option<ServiceOutcome>,
}

/// What has become of a plan. A removal has completed when the service is gone.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ServiceOutcome>)]
pub struct ServiceOutcome {
    pub status: PlanStatus,
    pub failure: Option<ReplicaFailure>,
}

impl From<&v1::ServiceOutcome> for ServiceOutcome {
    fn from(outcome: &v1::ServiceOutcome) -> Self {
        Self { status: outcome.status.as_str().into(), failure: outcome.failure.as_ref().map(ReplicaFailure::from) }
    }
}

impl Service {
    fn at(revision: u64, service: &v1::ServiceInfo) -> Self {
        Self {
            service: service.service.clone(),
            kind: service.kind.clone(),
            program: service.program.clone(),
            status: service.status.as_str().into(),
            problem: text(&service.problem),
            version: service.version,
            wanted: service.wanted,
            healthy: service.healthy,
            rollout: optional_state(&service.rollout),
            needs_promotion: service.needs_promotion,
            obstacle: text(&service.obstacle),
            ports: service.ports.clone(),
            url: text(&service.url),
            resources: text(&service.resources),
            scaling: text(&service.scaling),
            load: ServiceLoad::from(&service.load.unwrap_or_default()),
            warnings: service.warnings.clone(),
            replicas: all(&service.replicas),
            history: all(&service.history),
            notes: all(&service.notes),
            past_load: all(&service.past_load),
            revision,
            outcome: service.outcome.as_ref().map(ServiceOutcome::from),
        }
    }
}

/// The services of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListServicesResponse>)]
pub struct Services {
    pub services: Vec<Service>,
    pub revision: u64,
}

impl From<&v1::ListServicesResponse> for Services {
    fn from(v1::ListServicesResponse { services, revision }: &v1::ListServicesResponse) -> Self {
        Self { services: services.iter().map(|service| Service::at(*revision, service)).collect(), revision: *revision }
    }
}

/// The load of a service at one time.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ServiceLoad>)]
pub struct ServiceLoad {
    pub at: Option<String>,
    pub replicas: u32,
    #[schemars(transform = comment_of::<v1::ServiceLoad>("cpu"))]
    pub cpu_percent: Option<f64>,
    #[schemars(transform = comment_of::<v1::ServiceLoad>("memory"))]
    pub memory_percent: Option<f64>,
    #[schemars(transform = comment_of::<v1::ServiceLoad>("requests"))]
    pub requests_per_second: Option<f64>,
}

impl From<&v1::ServiceLoad> for ServiceLoad {
    fn from(&v1::ServiceLoad { at_ms, replicas, cpu, memory, requests }: &v1::ServiceLoad) -> Self {
        Self { at: time(at_ms), replicas, cpu_percent: cpu, memory_percent: memory, requests_per_second: requests }
    }
}

/// A replica of a service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ReplicaInfo>)]
pub struct Replica {
    pub name: String,
    pub node: String,
    pub version: u32,
    pub state: ReplicaState,
    pub since: Option<String>,
    pub restarts: u32,
    pub detail: Option<String>,
    pub address: Option<String>,
    pub process_id: Option<i32>,
    pub millicores: Option<u64>,
    pub memory_bytes: Option<u64>,
    pub failure: Option<ReplicaFailure>,
}

impl From<&v1::ReplicaInfo> for Replica {
    fn from(replica: &v1::ReplicaInfo) -> Self {
        Self {
            name: replica.name.clone(),
            node: replica.node.clone(),
            version: replica.version,
            state: replica.state.as_str().into(),
            since: time(replica.since_ms),
            restarts: replica.restarts,
            detail: text(&replica.detail),
            address: text(&replica.address),
            process_id: replica.process_id,
            millicores: replica.millicores,
            memory_bytes: replica.memory_bytes,
            failure: replica.failure.as_ref().map(ReplicaFailure::from),
        }
    }
}

/// Why a replica or a deployment has failed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ReplicaFailure>)]
pub struct ReplicaFailure {
    pub reason: String,
    pub exit_code: Option<i32>,
    pub check: Option<String>,
    pub log: Vec<String>,
}

impl From<&v1::ReplicaFailure> for ReplicaFailure {
    fn from(failure: &v1::ReplicaFailure) -> Self {
        let (reason, log) = (failure.reason.clone(), failure.log.clone());
        Self { reason, exit_code: failure.exit_code, check: text(&failure.check), log }
    }
}

/// An attempt to bring a service to a version.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(rename = "ServiceDeployment")]
#[schemars(transform = described_by::<v1::DeploymentInfo>)]
pub struct Deployment {
    pub number: u32,
    pub version: u32,
    pub program: String,
    pub cause: String,
    pub by: String,
    pub status: DeploymentStatus,
    pub started_at: Option<String>,
    pub ended_at: Option<String>,
    pub failure: Option<ReplicaFailure>,
}

impl From<&v1::DeploymentInfo> for Deployment {
    fn from(deployment: &v1::DeploymentInfo) -> Self {
        Self {
            number: deployment.number,
            version: deployment.version,
            program: deployment.program.clone(),
            cause: deployment.cause.clone(),
            by: deployment.by.clone(),
            status: deployment.status.as_str().into(),
            started_at: time(deployment.started_ms),
            ended_at: time(deployment.ended_ms),
            failure: deployment.failure.as_ref().map(ReplicaFailure::from),
        }
    }
}

/// The deployments of a service, the newest first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct ServiceHistory {
    #[schemars(transform = comment_of::<v1::ServiceInfo>("service"))]
    pub service: String,
    #[schemars(transform = comment_of::<v1::ServiceInfo>("version"))]
    pub version: u32,
    /// The deployments.
    pub deployments: Vec<Deployment>,
}

/// Something that happened to a service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ServiceNote>)]
pub struct ServiceNote {
    pub number: u64,
    pub at: Option<String>,
    pub text: String,
}

impl From<&v1::ServiceNote> for ServiceNote {
    fn from(note: &v1::ServiceNote) -> Self {
        Self { number: note.number, at: time(note.at_ms), text: note.text.clone() }
    }
}

/// What a request does to one service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ServicePlan>)]
pub struct ServicePlan {
    pub service: String,
    pub change: ServiceChange,
    pub deployment: Option<u32>,
    pub details: Vec<String>,
    pub last_note: u64,
}

impl From<&v1::ServicePlan> for ServicePlan {
    fn from(plan: &v1::ServicePlan) -> Self {
        Self {
            service: plan.service.clone(),
            change: plan.change.as_str().into(),
            deployment: (plan.deployment > 0).then_some(plan.deployment),
            details: plan.details.clone(),
            last_note: plan.last_note,
        }
    }
}

/// The plan of a deployment.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::DeployServicesResponse>)]
pub struct ServicePlans {
    pub services: Vec<ServicePlan>,
    pub notices: Vec<String>,
}

impl From<&v1::DeployServicesResponse> for ServicePlans {
    fn from(response: &v1::DeployServicesResponse) -> Self {
        Self { services: all(&response.services), notices: response.notices.clone() }
    }
}

/// The services whose policy has changed.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::SetScalingResponse>)]
pub struct ScaledServices {
    pub services: Vec<ScaledService>,
    pub notices: Vec<String>,
}

/// A service with its policy for scaling.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ServiceInfo>)]
pub struct ScaledService {
    pub service: String,
    pub wanted: u32,
    pub scaling: Option<String>,
}

impl From<&v1::SetScalingResponse> for ScaledServices {
    fn from(response: &v1::SetScalingResponse) -> Self {
        let view = |one: &v1::ServiceInfo| ScaledService {
            service: one.service.clone(),
            wanted: one.wanted,
            scaling: text(&one.scaling),
        };
        Self { services: response.services.iter().map(view).collect(), notices: response.notices.clone() }
    }
}

/// The file of the current version of a service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::GetServiceFileResponse>)]
pub struct ServiceFile {
    pub service: String,
    pub version: u32,
    /// Its text, if that version came from one whole file that needed nothing else.
    pub file: Option<String>,
}

impl From<&v1::GetServiceFileResponse> for ServiceFile {
    fn from(response: &v1::GetServiceFileResponse) -> Self {
        Self { service: response.service.clone(), version: response.version, file: response.file.clone() }
    }
}

/// A part of the output of a service.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::GetServiceLogsResponse>)]
pub struct ServiceLogs {
    pub lines: Vec<ServiceLogLine>,
    pub next: String,
    pub has_more: bool,
    pub missing: Vec<String>,
}

/// A line of a replica's output.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ServiceLogLine>)]
pub struct ServiceLogLine {
    pub at: Option<String>,
    pub replica: String,
    pub node: String,
    pub stream: String,
    pub text: String,
}

impl From<&v1::GetServiceLogsResponse> for ServiceLogs {
    fn from(response: &v1::GetServiceLogsResponse) -> Self {
        let view = |v1::ServiceLogLine { at_ms, replica, node, stream, text }| ServiceLogLine {
            at: time(at_ms),
            replica,
            node,
            stream,
            text,
        };
        let lines = response.lines.iter().cloned().map(view).collect();
        Self { lines, next: response.next.clone(), has_more: response.has_more, missing: response.missing.clone() }
    }
}

/// A circuit breaker.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::BreakerInfo>)]
pub struct Breaker {
    pub target: String,
    pub kind: String,
    pub state: BreakerState,
    /// `null` if it never opens by itself.
    pub failures: Option<u32>,
    pub open_ms: u64,
    pub tripped_on: Vec<String>,
}

impl From<&v1::BreakerInfo> for Breaker {
    fn from(breaker: &v1::BreakerInfo) -> Self {
        let v1::BreakerInfo { target, kind, state, failures, open_ms, tripped_on } = breaker.clone();
        let state = state.as_str().into();
        Self { target, kind, state, failures: (failures > 0).then_some(failures), open_ms, tripped_on }
    }
}

/// The circuit breakers of a site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[schemars(transform = described_by::<v1::ListBreakersResponse>)]
pub struct Breakers {
    pub breakers: Vec<Breaker>,
}
