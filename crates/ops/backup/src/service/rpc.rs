//! Brings calls to the leader.

use std::future::ready;

use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use fleet_protocol::pb::v1::backup_server::Backup;
use fleet_protocol::status::status_of;
use fleet_site_access::forward::answer;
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
        // The list matters most when the site has no leader.
        if self.site().other_leader().is_none() {
            return self.list().map(Response::new).map_err(|error| status_of(&error));
        }
        answer(self.site(), request, |_| ready(self.list()), BackupClient::list_backups).await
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
        let place = Object(response.get_ref().to.clone());
        response.extensions_mut().insert(place);
        Ok(response)
    }

    async fn delete_backup_plan(&self, request: Request<v1::DeleteBackupPlanRequest>) -> Reply<v1::BackupPlan> {
        answer(self.site(), request, |_| plan::delete(&self.0.context), BackupClient::delete_backup_plan).await
    }
}
