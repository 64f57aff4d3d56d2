//! Backups in the place of the node's settings. Only `fleetctl` transfers archives to and from other places.

use crate::views::{BackupReport, Backups, CreatedBackups, Restore};
use fleet_core::Error;
use fleet_protocol::backup::POLL_EVERY;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use schemars::JsonSchema;
use serde::Deserialize;
use uuid::Uuid;

use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the backups of a site
    LIST: Nothing => Backups = "backup list", BackupListBackups, Get "/backups", list;
    /// Back up the site to the place in its settings, and verify the backup
    CREATE: New => CreatedBackups = "backup create", BackupCreateBackup, Post "/backups", create;
    /// Check a backup and run a test job on a temporary copy
    VERIFY: Which => BackupReport = "backup verify", BackupVerifyBackup, Post "/backups/verify", verify;
    /// Restore a backup into a temporary node, and report recovery time and data loss
    DRILL: Which => BackupReport = "backup drill", BackupVerifyBackup, Post "/backups/drill", verify;
    /// Let a restored site start jobs, schedules and triggers
    RELEASE: Nothing => Restore = "backup release", BackupReleaseRestore, Post "/backups/release", release;
}

async fn list(calls: Calls, _: Nothing) -> Result<Backups, Error> {
    Ok(Backups::from(&calls.fleet(BackupClient::list_backups, v1::ListBackupsRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct New {
    /// A place below the setting `backup.to`, absolute or relative to it. The default is `backup.to` itself.
    pub to: Option<String>,
    /// Whether to respond only when the backup has ended. The default is true.
    pub wait: Option<bool>,
}

async fn create(calls: Calls, new: New) -> Result<CreatedBackups, Error> {
    let request = v1::CreateBackupRequest { id: Uuid::now_v7().to_string(), to: new.to.unwrap_or_default() };
    let mut task = calls.fleet(BackupClient::create_backup, request).await?;
    if new.wait.unwrap_or(true) {
        task = completed(&calls, task).await?;
    }
    Ok(CreatedBackups::from(task.backup.as_slice()))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct Which {
    /// Id of the backup. The default is the newest one in `backup.to`.
    #[serde(default)]
    pub backup: String,
}

async fn verify(calls: Calls, which: Which) -> Result<BackupReport, Error> {
    let request = v1::OpenBackupRequest { id: Uuid::now_v7().to_string(), backup: which.backup, ..Default::default() };
    let task = calls.fleet(BackupClient::verify_backup, request).await?;
    Ok(BackupReport::from(&completed(&calls, task).await?.report.unwrap_or_default()))
}

async fn release(calls: Calls, _: Nothing) -> Result<Restore, Error> {
    Ok(Restore::from(&calls.fleet(BackupClient::release_restore, v1::ReleaseRestoreRequest {}).await?))
}

async fn completed(calls: &Calls, mut task: v1::BackupTask) -> Result<v1::BackupTask, Error> {
    while !task.is_completed()? {
        tokio::time::sleep(POLL_EVERY).await;
        task = calls.fleet(BackupClient::get_backup_task, v1::GetBackupTaskRequest { id: task.id }).await?;
    }
    Ok(task)
}
