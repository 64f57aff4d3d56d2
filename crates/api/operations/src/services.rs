//! Long-running services. A change returns when its rollout has begun; `service get` shows its progress.

pub mod breakers;
pub mod states;
pub mod views;

use std::collections::BTreeMap;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::services_client::ServicesClient;
use schemars::JsonSchema;
use serde::Deserialize;

use self::views::{
    ScaledServices, Service, ServiceFile, ServiceHistory, ServiceLogs, ServicePlan, ServicePlans, Services,
};
use crate::calls::Calls;
use crate::declaration::operations;
use crate::input::Text;

operations! {
    /// List the services of the site
    LIST: Listing => Services = "service list", ServicesListServices, Get "/services", list;
    /// Deploy the services of a Compose file or a manifest, or a new image of one service
    DEPLOY: Deployment => ServicePlans = "service deploy", ServicesDeployServices, Post "/services", deploy;
    /// Show a service with its replicas, its rollout and its load
    GET: Watching => Service = "service get", ServicesListServices, Get "/services/{service}", get;
    /// List the deployments of a service, the newest first
    HISTORY: Which => ServiceHistory = "service history", ServicesListServices, Get "/services/{service}/history", history;
    /// Show the Compose file of the current version of a service
    FILE: Which => ServiceFile = "service file", ServicesGetServiceFile, Get "/services/{service}/file", current_file;
    /// Read the output of the replicas of a service
    LOGS: Reading => ServiceLogs = "service logs", ServicesGetServiceLogs, Get "/services/{service}/logs", logs;
    /// Set the number of replicas of a service
    SCALE: Scale => ServicePlan = "service scale", ServicesControlService, Post "/services/{service}/scale", scale;
    /// Replace all replicas of a service with new ones
    RESTART: Which => ServicePlan = "service restart", ServicesControlService, Post "/services/{service}/restart", |calls, which| control(calls, command(which, "restart"));
    /// Bring an earlier version of a service back
    ROLLBACK: Rollback => ServicePlan = "service rollback", ServicesControlService, Post "/services/{service}/rollback", roll_back;
    /// Continue the rollout of a service after its canary
    PROMOTE: Which => ServicePlan = "service promote", ServicesControlService, Post "/services/{service}/promote", |calls, which| control(calls, command(which, "promote"));
    /// Stop all replicas of a service, and delete it
    REMOVE: Removal => ServicePlan = "service remove", ServicesControlService, Delete "/services/{service}", remove;
    /// Set or end the policies that scale services
    AUTOSCALE: Policies => ScaledServices = "service autoscale", ServicesSetScaling, Post "/scaling", autoscale;
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Listing {
    /// Only the services of this namespace.
    pub namespace: Option<String>,
    /// Wait up to a second for another `revision` than this one.
    pub after_revision: Option<u64>,
}

async fn list(calls: Calls, Listing { namespace, after_revision }: Listing) -> Result<Services, Error> {
    let within = namespace.into_iter().collect();
    let request = v1::ListServicesRequest { within, after_revision, ..v1::ListServicesRequest::default() };
    Ok(Services::from(&calls.fleet(ServicesClient::list_services, request).await?))
}

#[derive(Clone, Deserialize, JsonSchema)]
pub struct Which {
    /// `NAMESPACE/NAME`, or `NAME` if only one namespace has it.
    pub service: Text,
}

impl From<&str> for Which {
    fn from(service: &str) -> Self {
        Self { service: Text(service.to_owned()) }
    }
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Watching {
    #[serde(flatten)]
    pub which: Which,
    /// Wait up to a second for another `revision` than this one.
    pub after_revision: Option<u64>,
    /// The `change` of a plan. The response then has the `outcome` of that plan.
    pub change: Option<String>,
    /// The `deployment` of that plan.
    pub deployment: Option<u32>,
}

impl From<Which> for Watching {
    fn from(which: Which) -> Self {
        Self { which, after_revision: None, change: None, deployment: None }
    }
}

async fn get(calls: Calls, Watching { which, after_revision, change, deployment }: Watching) -> Result<Service, Error> {
    if which.service.0.is_empty() {
        return Err(Error::new(ErrorKind::InvalidInput, "the name of the service is empty"));
    }
    let request = v1::ListServicesRequest {
        service: which.service.0,
        within: Vec::new(),
        after_revision,
        change: change.unwrap_or_default(),
        deployment: deployment.unwrap_or_default(),
    };

    let found = Services::from(&calls.fleet(ServicesClient::list_services, request).await?).services;
    found.into_iter().next().ok_or_else(|| Error::new(ErrorKind::NotFound, "the service does not exist"))
}

async fn history(calls: Calls, which: Which) -> Result<ServiceHistory, Error> {
    let Service { service, version, history, .. } = get(calls, which.into()).await?;
    Ok(ServiceHistory { service, version, deployments: history })
}

async fn current_file(calls: Calls, which: Which) -> Result<ServiceFile, Error> {
    let request = v1::GetServiceFileRequest { service: which.service.0, within: Vec::new() };
    Ok(ServiceFile::from(&calls.fleet(ServicesClient::get_service_file, request).await?))
}

#[derive(Clone, Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Deployment {
    /// The text of a Compose file or of a `deployment-manifest.json`.
    pub file: Option<String>,
    /// The name of that file, for messages.
    pub file_name: Option<String>,
    /// Further Compose files, of which each changes the earlier ones.
    pub overrides: Vec<Override>,
    /// The only service to deploy.
    pub service: Option<String>,
    /// Its new image, instead of a file.
    pub image: Option<String>,
    /// The text of a `deployment-config.json` that amends the services.
    pub config: Option<String>,
    /// The name of that file, for messages.
    pub config_name: Option<String>,
    /// The values of the variables that the file uses.
    pub variables: BTreeMap<String, String>,
    /// The texts of the files that the file names, by the path that it writes. A folder has that path with a final `/`, and its
    /// text has the paths of the files below it, one in each line.
    pub files: BTreeMap<String, String>,
    /// The namespace. The default is the `name` of the file, or else `default`.
    pub namespace: Option<String>,
    /// The profiles whose services are deployed too.
    pub profiles: Vec<String>,
    /// Skip canaries and waits, and replace all replicas at once.
    pub emergency: bool,
    /// The name of the folder of the file. Without a namespace, a service does not get the data of one from another folder.
    pub project: Option<String>,
    /// Let the services get the data of those from another folder.
    pub take_over: bool,
    /// Only return the plan.
    pub dry_run: bool,
}

#[derive(Clone, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Override {
    /// The text of a Compose file.
    pub file: String,
    /// Its name, for messages.
    pub file_name: Option<String>,
}

fn file(name: Option<String>, text: Option<String>, default_name: &str) -> Option<v1::ServiceFile> {
    text.map(|text| v1::ServiceFile {
        name: name.unwrap_or_else(|| default_name.to_owned()),
        content: text.into_bytes(),
    })
}

async fn deploy(calls: Calls, deployment: Deployment) -> Result<ServicePlans, Error> {
    let mut first = file(deployment.file_name, deployment.file, "file");
    let overrides = deployment.overrides.into_iter().filter_map(|one| file(one.file_name, Some(one.file), "override"));
    let mut merged_files: Vec<_> = overrides.collect();
    if !merged_files.is_empty() {
        merged_files.splice(..0, first.take());
    }

    let request = v1::DeployServicesRequest {
        service: deployment.service.unwrap_or_default(),
        file: first,
        merged_files,
        image: deployment.image.unwrap_or_default(),
        config: file(deployment.config_name, deployment.config, "config"),
        variables: deployment.variables.into_iter().collect(),
        files: deployment.files.into_iter().collect(),
        namespace: deployment.namespace.unwrap_or_default(),
        profiles: deployment.profiles,
        is_emergency: deployment.emergency,
        is_dry_run: deployment.dry_run,
        project: deployment.project.unwrap_or_default(),
        takes_over: deployment.take_over,
        request_id: calls.request_id(),
        within: Vec::new(),
        within_queues: Vec::new(),
    };
    Ok(ServicePlans::from(&calls.fleet(ServicesClient::deploy_services, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Reading {
    #[serde(flatten)]
    pub which: Which,
    /// Begin this number of lines before the end, at most 10,000. The default is the oldest line.
    pub tail: Option<u32>,
    /// Continue after the response that had this `next`.
    pub after: Option<String>,
}

async fn logs(calls: Calls, Reading { which, tail, after }: Reading) -> Result<ServiceLogs, Error> {
    let request = v1::GetServiceLogsRequest {
        service: which.service.0,
        tail,
        after: after.unwrap_or_default(),
        within: Vec::new(),
    };
    Ok(ServiceLogs::from(&calls.fleet(ServicesClient::get_service_logs, request).await?))
}

fn command(which: Which, action: &str) -> v1::ControlServiceRequest {
    v1::ControlServiceRequest {
        service: which.service.0,
        action: action.to_owned(),
        ..v1::ControlServiceRequest::default()
    }
}

async fn control(calls: Calls, request: v1::ControlServiceRequest) -> Result<ServicePlan, Error> {
    let request = v1::ControlServiceRequest { request_id: calls.request_id(), ..request };
    Ok(ServicePlan::from(&calls.fleet(ServicesClient::control_service, request).await?))
}

#[derive(Deserialize, JsonSchema)]
pub struct Scale {
    #[serde(flatten)]
    pub which: Which,
    /// The number of replicas, 0 to 200.
    pub replicas: u32,
}

async fn scale(calls: Calls, Scale { which, replicas }: Scale) -> Result<ServicePlan, Error> {
    control(calls, v1::ControlServiceRequest { replicas: Some(replicas), ..command(which, "scale") }).await
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Rollback {
    #[serde(flatten)]
    pub which: Which,
    /// The number of a version, an image, or its tag. The default is the last version that worked.
    pub target_version: Option<Text>,
}

async fn roll_back(calls: Calls, Rollback { which, target_version }: Rollback) -> Result<ServicePlan, Error> {
    let target = target_version.map(|text| text.0).unwrap_or_default();
    control(calls, v1::ControlServiceRequest { target, ..command(which, "rollback") }).await
}

#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct Removal {
    #[serde(flatten)]
    pub which: Which,
    /// Let its volumes begin empty on any node when it is deployed again.
    #[serde(default)]
    pub forget_volumes: bool,
}

async fn remove(calls: Calls, Removal { which, forget_volumes }: Removal) -> Result<ServicePlan, Error> {
    control(calls, v1::ControlServiceRequest { forgets_volumes: forget_volumes, ..command(which, "remove") }).await
}

#[derive(Default, Deserialize, JsonSchema)]
#[serde(default, rename_all = "camelCase")]
pub struct Policies {
    /// The text of a file with policies by the name of their service, such as `scaling-policies.json`.
    pub file: Option<String>,
    /// The name of that file, for messages.
    pub file_name: Option<String>,
    /// The services whose policy ends.
    pub off: Vec<String>,
}

async fn autoscale(calls: Calls, policies: Policies) -> Result<ScaledServices, Error> {
    let request = v1::SetScalingRequest {
        file: file(policies.file_name, policies.file, "file"),
        off: policies.off,
        within: Vec::new(),
        within_queues: Vec::new(),
    };
    Ok(ScaledServices::from(&calls.fleet(ServicesClient::set_scaling, request).await?))
}
