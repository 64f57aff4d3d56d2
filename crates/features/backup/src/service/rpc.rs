//! The methods for backups, and the node that handles each.

use std::future::ready;
use std::sync::Arc;

use fleet_core::Error;
use fleet_gateway::Gateway;
use fleet_gateway::route::{Reply, at_called_node, at_leader, with_request};
use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_rpc;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_trust::access::may_see_settings;
use fleet_trust::audit::Object;
use tonic::{Request, Response};

use super::{Service, plan, task_id};
use crate::Context;
use crate::release::release;
use crate::worker::Work;

/// Serves backups, and makes those that the site's plan asks for.
#[rustfmt::skip]
pub fn install(gateway: &mut Gateway, context: Context) {
    let (service, running) = Service::start(context);
    gateway.spawn(running);
    gateway
        .feature(Arc::new(service))
        .add(at_leader(backup_rpc::CREATE_BACKUP, async |service: &Service, request| service.create(&request)))
        .add(at_leader(backup_rpc::EXPORT_BACKUP, async |service: &Service, request| service.export(&request)))
        .add(at_leader(backup_rpc::GET_BACKUP_PART, Service::get_part))
        .add(at_leader(backup_rpc::END_BACKUP_EXPORT, Service::end_export))
        .add(at_leader(backup_rpc::PUT_BACKUP_PART, Service::put_part))
        .add(at_leader(backup_rpc::VERIFY_BACKUP, async |service: &Service, request| service.open(&request, Work::Verify)))
        .add(at_leader(backup_rpc::IMPORT_BACKUP, async |service: &Service, request| service.import(&request)))
        .add(at_leader(backup_rpc::GET_BACKUP_TASK, get_backup_task))
        .add(with_request(backup_rpc::LIST_BACKUPS, list_backups))
        .add(at_called_node(backup_rpc::LIST_BACKUP_FILES, list_backup_files))
        .add(at_leader(backup_rpc::RELEASE_RESTORE, async |service: &Service, _| release(service.site()).await))
        .add(at_leader(backup_rpc::PUT_BACKUP_PLAN, put_backup_plan).audited(|plan| described(&plan.to, &plan.endpoint_url)))
        .add(with_request(backup_rpc::DELETE_BACKUP_PLAN, delete_backup_plan));
}

async fn get_backup_task(service: &Service, request: v1::GetBackupTaskRequest) -> Result<v1::BackupTask, Error> {
    service.task(task_id(&request.id)?)
}

async fn list_backup_files(
    service: &Service,
    request: v1::ListBackupFilesRequest,
) -> Result<v1::ListBackupFilesResponse, Error> {
    Ok(crate::files::page(&service.0.context.files, &request))
}

async fn put_backup_plan(service: &Service, request: v1::PutBackupPlanRequest) -> Result<v1::BackupPlan, Error> {
    plan::put(&service.0.context, request).await
}

/// The place of a plan, for the audit log.
fn described(place: &str, server: &str) -> String {
    if server.is_empty() { place.to_owned() } else { format!("{place} at {server}") }
}

async fn list_backups(service: &Service, request: Request<v1::ListBackupsRequest>) -> Reply<v1::ListBackupsResponse> {
    let shows_server = may_see_settings(Method::BackupPutBackupPlan, request.extensions());
    // The list matters most when the site has no leader.
    let mut response = match service.site().other_leader() {
        None => service.list().map(Response::new).map_err(|error| status_of(&error))?,
        Some(_) => answer(service.site(), request, |_| ready(service.list()), backup_rpc::LIST_BACKUPS).await?,
    };
    if let Some(plan) = response.get_mut().plan.as_mut().filter(|_| !shows_server) {
        (plan.region, plan.endpoint_url) = Default::default();
    }
    Ok(response)
}

async fn delete_backup_plan(service: &Service, request: Request<v1::DeleteBackupPlanRequest>) -> Reply<v1::BackupPlan> {
    // The response has the plan that applies afterwards.
    let known = service.0.context.stored_plan().map_err(|error| status_of(&error))?;
    let delete = |_| plan::delete(&service.0.context);
    let mut response = answer(service.site(), request, delete, backup_rpc::DELETE_BACKUP_PLAN).await?;
    if let Some(plan) = known {
        let place = described(&plan.to, plan.server.as_deref().unwrap_or_default());
        response.extensions_mut().insert(Object(format!("deleted: {place}")));
    }
    Ok(response)
}
