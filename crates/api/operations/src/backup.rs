//! Backups in the place of the site's plan, and that plan. Only `fleetctl` transfers archives to and from other places.

pub mod views;

use fleet_core::{Error, ErrorKind};
use fleet_protocol::backup::POLL_EVERY;
use fleet_protocol::pb::v1;
use fleet_protocol::pb::v1::backup_client::BackupClient;
use schemars::JsonSchema;
use serde::Deserialize;
use uuid::Uuid;

use self::views::{BackupPlan, BackupReport, Backups, CreatedBackups, Restore};
use crate::Nothing;
use crate::calls::Calls;
use crate::declaration::operations;

operations! {
    /// List the backups of a site
    LIST: Nothing => Backups = "backup list", BackupListBackups, Get "/backups", list;
    /// Back up the site to the place of its plan, and verify the backup
    CREATE: New => CreatedBackups = "backup create", BackupCreateBackup, Post "/backups", create;
    /// Check a backup and run a test job on a temporary copy
    VERIFY: Which => BackupReport = "backup verify", BackupVerifyBackup, Post "/backups/verify", verify;
    /// Restore a backup into a temporary node, and report recovery time and data loss
    DRILL: Which => BackupReport = "backup drill", BackupVerifyBackup, Post "/backups/drill", verify;
    /// Let a restored site start jobs, schedules and triggers
    RELEASE: Nothing => Restore = "backup release", BackupReleaseRestore, Post "/backups/release", release;
    /// Show where and when the site stores backups
    PLAN: Nothing => BackupPlan = "backup plan show", BackupListBackups, Get "/backups/plan", plan;
    /// Create or change the backup plan; other settings stay as they are
    PLAN_SET: PlanChange => BackupPlan = "backup plan set", BackupPutBackupPlan, Patch "/backups/plan", set_plan;
    /// Delete the backup plan; the archives stay
    PLAN_DELETE: Nothing => BackupPlan = "backup plan delete", BackupDeleteBackupPlan, Delete "/backups/plan", delete_plan;
}

async fn list(calls: Calls, _: Nothing) -> Result<Backups, Error> {
    Ok(Backups::from(&calls.fleet(BackupClient::list_backups, v1::ListBackupsRequest {}).await?))
}

#[derive(Debug, Deserialize, JsonSchema)]
pub struct New {
    /// A place below that of the backup plan, absolute or relative to it. The default is that place itself.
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
    /// Id of the backup. The default is the newest one in the place of the backup plan.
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

async fn plan(calls: Calls, _: Nothing) -> Result<BackupPlan, Error> {
    let plan = calls.fleet(BackupClient::list_backups, v1::ListBackupsRequest {}).await?.plan;
    Ok(BackupPlan::from(&plan.unwrap_or_default()))
}

/// Changes of the plan. It has no `Debug`, which would print the passphrase.
#[derive(Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct PlanChange {
    /// An absolute directory on the leader's machine, or `s3://BUCKET/PREFIX`. A new plan requires it.
    pub to: Option<String>,
    /// A cron expression, or `off`. The default is `0 2 * * *`: each day at 02:00.
    pub schedule: Option<String>,
    /// The time zone of the schedule. The default is UTC.
    pub zone: Option<String>,
    /// The number of good backups to keep, 1 to 90. The default is 7.
    pub keep: Option<u32>,
    /// Whether the leader deletes older archives. The default is true.
    pub delete_old: Option<bool>,
    /// Whether archives are encrypted. Otherwise they have no keys, users or secrets. The default is true.
    pub encrypt: Option<bool>,
    /// The passphrase of new archives, at least 12 characters. Nobody can read it afterwards, and a restore needs it.
    #[schemars(extend("writeOnly" = true))]
    pub passphrase: Option<String>,
    /// The passphrase again, for forms. If it is given, it must be the same.
    #[schemars(extend("writeOnly" = true))]
    pub repeated: Option<String>,
    /// The access key for S3. It is replaced together with its secret, region and server. The default is in the leader's variables.
    pub access_key_id: Option<String>,
    /// The secret of the access key.
    #[schemars(extend("writeOnly" = true))]
    pub secret_access_key: Option<String>,
    /// The region of the bucket. The default is `us-east-1`.
    pub region: Option<String>,
    /// The address of another server than AWS, such as `https://minio.example:9000`.
    pub endpoint_url: Option<String>,
}

async fn set_plan(calls: Calls, change: PlanChange) -> Result<BackupPlan, Error> {
    if change.repeated.is_some() && change.repeated != change.passphrase {
        return Err(Error::new(ErrorKind::InvalidInput, "the passphrase and its repetition differ")
            .with_next_step("Enter the same passphrase twice."));
    }
    let request = v1::PutBackupPlanRequest {
        to: change.to,
        schedule: change.schedule,
        zone: change.zone,
        keep: change.keep,
        delete_old: change.delete_old,
        encrypt: change.encrypt,
        passphrase: change.passphrase,
        access_key_id: change.access_key_id,
        secret_access_key: change.secret_access_key,
        region: change.region,
        endpoint_url: change.endpoint_url,
    };
    Ok(BackupPlan::from(&calls.fleet(BackupClient::put_backup_plan, request).await?))
}

async fn delete_plan(calls: Calls, _: Nothing) -> Result<BackupPlan, Error> {
    Ok(BackupPlan::from(&calls.fleet_once(BackupClient::delete_backup_plan, v1::DeleteBackupPlanRequest {}).await?))
}

async fn completed(calls: &Calls, mut task: v1::BackupTask) -> Result<v1::BackupTask, Error> {
    while !task.is_completed()? {
        tokio::time::sleep(POLL_EVERY).await;
        task = calls.fleet(BackupClient::get_backup_task, v1::GetBackupTaskRequest { id: task.id }).await?;
    }
    Ok(task)
}
