//! Backups, their verification, and the restore of a site.

use schemars::JsonSchema;
use serde::Serialize;

use super::{all, text, time};
use crate::pb::v1;

/// A backup, or an attempt to create one.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Backup {
    backup_id: String,
    site: String,
    state: String,
    origin: String,
    place: Option<String>,
    node: Option<String>,
    started_at: Option<String>,
    duration_ms: u64,
    bytes: u64,
    jobs: u64,
    encrypted: bool,
    verified_at: Option<String>,
    error: Option<String>,
    warnings: Vec<String>,
}

impl From<&v1::BackupRecord> for Backup {
    fn from(record: &v1::BackupRecord) -> Self {
        Self {
            backup_id: record.id.clone(),
            site: record.site.clone(),
            state: record.state.clone(),
            origin: record.origin.clone(),
            place: text(&record.place),
            node: text(&record.node),
            started_at: time(record.started_ms),
            duration_ms: record.duration_ms,
            bytes: record.bytes,
            jobs: record.jobs,
            encrypted: record.encrypted,
            verified_at: time(record.verified_ms),
            error: text(&record.error),
            warnings: record.warnings.clone(),
        }
    }
}

/// The backups of a site, newest first, and its settings for them.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Backups {
    backups: Vec<Backup>,
    place: Option<String>,
    schedule: Option<String>,
    next_at: Option<String>,
    restore: Option<Restore>,
}

impl From<&v1::ListBackupsResponse> for Backups {
    fn from(response: &v1::ListBackupsResponse) -> Self {
        Self {
            backups: all(&response.backups),
            place: text(&response.place),
            schedule: text(&response.schedule),
            next_at: time(response.next_ms),
            restore: response.restore.as_ref().map(Restore::from),
        }
    }
}

/// New backups, one per site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct CreatedBackups {
    backups: Vec<Backup>,
}

impl From<&[v1::BackupRecord]> for CreatedBackups {
    fn from(records: &[v1::BackupRecord]) -> Self {
        Self { backups: all(records) }
    }
}

/// The file of a backup.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Archive {
    /// Its name.
    pub name: String,
    /// Its site.
    pub site: String,
    /// Its size.
    pub bytes: u64,
}

/// The archives in a place, newest first.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct Archives {
    /// The archives.
    pub archives: Vec<Archive>,
}

/// The content of an archive, and the result of its trial restore or import.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct BackupReport {
    backup_id: String,
    place: String,
    site: String,
    created_at: Option<String>,
    release: String,
    encrypted: bool,
    jobs: u64,
    unfinished_jobs: u64,
    workflows: u64,
    files: u64,
    lost_blobs: u64,
    age_ms: u64,
    jobs_since: Option<u64>,
    recovery_ms: Option<u64>,
    imported_jobs: Option<u64>,
}

impl From<&v1::BackupReport> for BackupReport {
    fn from(report: &v1::BackupReport) -> Self {
        Self {
            backup_id: report.backup.clone(),
            place: report.place.clone(),
            site: report.site.clone(),
            created_at: time(report.created_ms),
            release: report.release.clone(),
            encrypted: report.encrypted,
            jobs: report.jobs,
            unfinished_jobs: report.unfinished_jobs,
            workflows: report.workflows,
            files: report.files,
            lost_blobs: report.lost_blobs,
            age_ms: report.age_ms,
            jobs_since: report.jobs_since,
            recovery_ms: report.recovery_ms,
            imported_jobs: report.imported_jobs,
        }
    }
}

/// The restore of a site, with the numbers of schedules and triggers that it paused.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Restore {
    backup_at: Option<String>,
    restored_at: Option<String>,
    schedules: u64,
    triggers: u64,
}

impl From<&v1::SiteRestore> for Restore {
    fn from(restore: &v1::SiteRestore) -> Self {
        Self {
            backup_at: time(restore.backup_ms),
            restored_at: time(restore.restored_ms),
            schedules: restore.schedules,
            triggers: restore.triggers,
        }
    }
}
