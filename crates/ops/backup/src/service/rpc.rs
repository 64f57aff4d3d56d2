//! Brings calls to the leader.

use std::future::ready;

use fleet_protocol::methods::Method;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use fleet_protocol::pb::v1::backup_server::Backup;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
use fleet_trust::access::may_see_settings;
use fleet_trust::audit::Object;
use tonic::{Request, Response, Status};

use super::{Service, plan, task_id};
use crate::release::release;
use crate::worker::Work;

type Reply<T> = Result<Response<T>, Status>;

#[tonic::async_trait]
impl Backup for Service {
    async fn create_backup(&self, request: Request<v1::CreateBackupRequest>) -> Reply<v1::BackupTask> {
        answer(self.site(), request, |request| ready(self.create(&request)), BackupClient::create_backup).await
    }

    async fn export_backup(&self, request: Request<v1::ExportBackupRequest>) -> Reply<v1::BackupTask> {
        answer(self.site(), request, |request| ready(self.export(&request)), BackupClient::export_backup).await
    }

    async fn get_backup_part(&self, request: Request<v1::GetBackupPartRequest>) -> Reply<v1::BackupPart> {
        answer(self.site(), request, |request| self.get_part(request), BackupClient::get_backup_part).await
    }

    async fn end_backup_export(&self, request: Request<v1::EndBackupExportRequest>) -> Reply<v1::BackupTask> {
        answer(self.site(), request, |request| self.end_export(request), BackupClient::end_backup_export).await
    }

    async fn put_backup_part(&self, request: Request<v1::PutBackupPartRequest>) -> Reply<v1::PutBackupPartResponse> {
        answer(self.site(), request, |request| self.put_part(request), BackupClient::put_backup_part).await
    }

    async fn verify_backup(&self, request: Request<v1::OpenBackupRequest>) -> Reply<v1::BackupTask> {
        answer(self.site(), request, |request| ready(self.open(&request, Work::Verify)), BackupClient::verify_backup)
            .await
    }

    async fn import_backup(&self, request: Request<v1::OpenBackupRequest>) -> Reply<v1::BackupTask> {
        answer(self.site(), request, |request| ready(self.import(&request)), BackupClient::import_backup).await
    }

    async fn get_backup_task(&self, request: Request<v1::GetBackupTaskRequest>) -> Reply<v1::BackupTask> {
        answer(
            self.site(),
            request,
            |request| ready(task_id(&request.id).and_then(|id| self.task(id))),
            BackupClient::get_backup_task,
        )
        .await
    }

    async fn list_backups(&self, request: Request<v1::ListBackupsRequest>) -> Reply<v1::ListBackupsResponse> {
        let shows_server = may_see_settings(Method::BackupPutBackupPlan, request.extensions());
        // The list matters most when the site has no leader.
        let mut response = match self.site().other_leader() {
            None => self.list().map(Response::new).map_err(|error| status_of(&error))?,
            Some(_) => answer(self.site(), request, |_| ready(self.list()), BackupClient::list_backups).await?,
        };
        if let Some(plan) = response.get_mut().plan.as_mut().filter(|_| !shows_server) {
            (plan.region, plan.endpoint_url) = Default::default();
        }
        Ok(response)
    }

    async fn list_backup_files(
        &self,
        request: Request<v1::ListBackupFilesRequest>,
    ) -> Reply<v1::ListBackupFilesResponse> {
        Ok(Response::new(crate::files::page(&self.0.context.files, request.get_ref())))
    }

    async fn release_restore(&self, request: Request<v1::ReleaseRestoreRequest>) -> Reply<v1::SiteRestore> {
        answer(self.site(), request, |_| release(self.site()), BackupClient::release_restore).await
    }

    async fn put_backup_plan(&self, request: Request<v1::PutBackupPlanRequest>) -> Reply<v1::BackupPlan> {
        let put = |request| plan::put(&self.0.context, request);
        let mut response = answer(self.site(), request, put, BackupClient::put_backup_plan).await?;
        let place = audited(&response.get_ref().to, &response.get_ref().endpoint_url);
        response.extensions_mut().insert(place);
        Ok(response)
    }

    async fn delete_backup_plan(&self, request: Request<v1::DeleteBackupPlanRequest>) -> Reply<v1::BackupPlan> {
        // The response has the plan that applies afterwards.
        let known = self.0.context.stored_plan().map_err(|error| status_of(&error))?;
        let delete = |_| plan::delete(&self.0.context);
        let mut response = answer(self.site(), request, delete, BackupClient::delete_backup_plan).await?;
        if let Some(plan) = known {
            let Object(place) = audited(&plan.to, plan.server.as_deref().unwrap_or_default());
            response.extensions_mut().insert(Object(format!("deleted: {place}")));
        }
        Ok(response)
    }
}

/// A place for the audit log. The name of a bucket does not tell which `server` gets the archives.
fn audited(place: &str, server: &str) -> Object {
    Object(if server.is_empty() { place.to_owned() } else { format!("{place} at {server}") })
}
