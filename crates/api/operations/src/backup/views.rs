//! Backups, their verification, and the restore of a site.

use fleet_protocol::pb::v1;
use schemars::JsonSchema;
use serde::Serialize;

use crate::output::descriptions::{comment_of, described_by};
use crate::output::states::states;
use crate::output::{all, text, time};

/// A backup, or an attempt to create one.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::BackupRecord>)]
pub struct Backup {
    #[schemars(transform = comment_of::<v1::BackupRecord>("id"))]
    pub backup_id: String,
    pub site: String,
    pub state: BackupState,
    pub origin: String,
    pub place: Option<String>,
    pub node: Option<String>,
    pub started_at: Option<String>,
    pub duration_ms: u64,
    pub bytes: u64,
    pub jobs: u64,
    pub encrypted: bool,
    pub verified_at: Option<String>,
    pub error: Option<String>,
    pub warnings: Vec<String>,
    /// The name of its archive.
    #[serde(skip)]
    pub name: String,
    #[serde(skip)]
    pub verified_ms: u64,
}

impl From<&v1::BackupRecord> for Backup {
    fn from(record: &v1::BackupRecord) -> Self {
        Self {
            backup_id: record.id.clone(),
            site: record.site.clone(),
            state: record.state.as_str().into(),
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
            name: record.name.clone(),
            verified_ms: record.verified_ms,
        }
    }
}

/// The backups of a site, newest first, and its settings for them.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::ListBackupsResponse>)]
pub struct Backups {
    pub backups: Vec<Backup>,
    pub place: Option<String>,
    pub schedule: Option<String>,
    pub next_at: Option<String>,
    pub restore: Option<Restore>,
    /// The plan; `null` if there is none, or if the leader runs an earlier release.
    pub plan: Option<BackupPlan>,
}

impl From<&v1::ListBackupsResponse> for Backups {
    fn from(response: &v1::ListBackupsResponse) -> Self {
        Self {
            backups: all(&response.backups),
            place: text(&response.place),
            schedule: text(&response.schedule),
            next_at: time(response.next_ms),
            restore: response.restore.as_ref().map(Restore::from),
            plan: response.plan.as_ref().filter(|plan| !plan.source.is_empty()).map(BackupPlan::from),
        }
    }
}

/// Where and when the leader stores backups, without passphrase and credentials.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::BackupPlan>)]
pub struct BackupPlan {
    /// `site` if the site stores it, `file` if it is in the leader's fleetd.yaml, `null` if there is no plan.
    pub source: Option<String>,
    pub to: Option<String>,
    pub schedule: Option<String>,
    pub zone: Option<String>,
    pub keep: u32,
    pub delete_old: bool,
    pub encrypt: bool,
    /// Whether the site stores a plan that is not used, because fleetd.yaml has one.
    pub hides_stored: bool,
    /// The region for S3 of a stored plan. Only those who may change the plan see it.
    pub region: Option<String>,
    /// The same for its S3 server.
    pub endpoint_url: Option<String>,
}

impl From<&v1::BackupPlan> for BackupPlan {
    fn from(plan: &v1::BackupPlan) -> Self {
        Self {
            source: text(&plan.source),
            to: text(&plan.to),
            schedule: text(&plan.schedule),
            zone: text(&plan.zone),
            keep: plan.keep,
            delete_old: plan.delete_old,
            encrypt: plan.encrypt,
            hides_stored: plan.hides_stored,
            region: text(&plan.region),
            endpoint_url: text(&plan.endpoint_url),
        }
    }
}

impl BackupPlan {
    /// Whether the site stores it.
    pub fn is_stored(&self) -> bool {
        self.source.as_deref() == Some("site")
    }

    /// Its labels and values for people.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let zone = self.zone.as_deref().unwrap_or_default();
        let source = match (self.is_stored(), self.hides_stored) {
            (true, _) => "the site",
            (false, false) => "the leader's fleetd.yaml",
            (false, true) => "the leader's fleetd.yaml, which takes precedence over the plan that the site stores",
        };
        let place = [("Place", &self.to), ("S3 server", &self.endpoint_url), ("S3 region", &self.region)];
        let mut facts: Vec<_> = place.into_iter().filter_map(|(label, value)| Some((label, value.clone()?))).collect();
        facts.extend([
            ("Schedule", self.schedule.as_ref().map_or_else(|| "none".to_owned(), |cron| format!("{cron} ({zone})"))),
            ("Backups kept", if self.delete_old { self.keep.to_string() } else { "all".to_owned() }),
            ("Encrypted", if self.encrypt { "yes" } else { "no, so without keys, users and secrets" }.to_owned()),
            ("Stored in", source.to_owned()),
        ]);
        facts
    }
}

/// New backups, one per site.
#[derive(Clone, Debug, JsonSchema, Serialize)]
pub struct CreatedBackups {
    /// The backups.
    pub backups: Vec<Backup>,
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
#[schemars(transform = described_by::<v1::BackupReport>)]
pub struct BackupReport {
    #[schemars(transform = comment_of::<v1::BackupReport>("backup"))]
    pub backup_id: String,
    pub place: String,
    pub site: String,
    pub created_at: Option<String>,
    pub release: String,
    pub encrypted: bool,
    pub jobs: u64,
    pub unfinished_jobs: u64,
    pub workflows: u64,
    pub files: u64,
    pub lost_blobs: u64,
    pub age_ms: u64,
    pub jobs_since: Option<u64>,
    pub recovery_ms: Option<u64>,
    pub imported_jobs: Option<u64>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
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
            warnings: report.warnings.clone(),
        }
    }
}

/// The restore of a site, with the numbers of schedules and triggers that it paused.
#[derive(Clone, Debug, JsonSchema, Serialize)]
#[serde(rename_all = "camelCase")]
#[schemars(transform = described_by::<v1::SiteRestore>)]
pub struct Restore {
    pub backup_at: Option<String>,
    pub restored_at: Option<String>,
    pub schedules: u64,
    pub triggers: u64,
    pub still_paused: Vec<String>,
}

impl From<&v1::SiteRestore> for Restore {
    fn from(restore: &v1::SiteRestore) -> Self {
        Self {
            backup_at: time(restore.backup_ms),
            restored_at: time(restore.restored_ms),
            schedules: restore.schedules,
            triggers: restore.triggers,
            still_paused: restore.still_paused.clone(),
        }
    }
}

states! {
    /// The state of a backup.
    BackupState {
        Running = "running",
        Completed = "completed",
        Failed = "failed",
    }
}
