//! Backups and reports about them, for people.

use std::time::Duration;

use fleet_core::time::age;
use fleet_core::{Clock, SystemClock, Timestamp};
use fleet_operations::backup::views::{Archive, Backup, BackupReport, BackupState, Backups};
use fleet_protocol::text::size;

use crate::render::{self, minute};
use crate::table::Column;

const BACKUPS: [Column; 7] = [
    Column::whole("CREATED"),
    Column::whole("STATE"),
    Column::whole("ORIGIN").hidden(2),
    Column::whole("SIZE").hidden(3),
    Column::whole("JOBS").hidden(1),
    Column::whole("VERIFIED"),
    Column::text("ARCHIVE OR ERROR"),
];

pub(super) fn backups(records: &[Backup]) -> String {
    let row = |record: &Backup| {
        vec![
            minute(record.started_at.as_deref()),
            record.state.to_string(),
            record.origin.clone(),
            size(record.bytes),
            record.jobs.to_string(),
            if record.verified_ms == 0 { "no".to_owned() } else { ago(record.verified_ms) },
            outcome(record),
        ]
    };
    render::columns(&BACKUPS, records.iter().map(row))
}

/// Prints what an operator must know besides the list.
pub(super) fn say_state(found: &Backups) {
    say_warnings(found.backups.iter().find(|record| record.state == BackupState::Completed));
    if let Some(restore) = &found.restore {
        let time = minute(restore.backup_at.as_deref());
        render::say(&format!("The site was restored from the backup of {time} UTC, and starts no jobs."));
        render::say("Release it with `fleetctl backup release`.");
    } else if found.next_at.is_some() {
        render::say(&format!("The next backup is due at {} UTC.", minute(found.next_at.as_deref())));
    } else if found.backups.is_empty() && found.place.is_some() {
        render::say("Create a backup with `fleetctl backup create`.");
    } else if found.backups.is_empty() {
        render::say(
            "Create a backup with `fleetctl backup create --to DIR`, or a plan with `fleetctl backup plan set`.",
        );
    }
}

/// Prints the warnings of `records`.
pub(super) fn say_warnings<'a>(records: impl IntoIterator<Item = &'a Backup>) {
    for record in records {
        for warning in &record.warnings {
            render::say(&render::one_line(&format!("warning: {}: {warning}", record.name)));
        }
    }
}

pub(super) fn created(records: &[Backup]) -> String {
    let line = |record: &Backup| {
        let (site, outcome) = (&record.site, outcome(record));
        let kind = if record.encrypted { "encrypted" } else { "not encrypted" };
        render::one_line(&match record.error.is_none() {
            true => format!("Site {site}: {outcome} ({}, {kind}, jobs: {})", size(record.bytes), record.jobs),
            false => format!("Site {site} failed: {outcome}"),
        })
    };
    records.iter().map(line).collect::<Vec<_>>().join("\n")
}

pub(super) fn archives(archives: &[Archive]) -> String {
    let columns = [Column::whole("ARCHIVE"), Column::whole("SIZE")];
    render::columns(&columns, archives.iter().map(|archive| vec![archive.name.clone(), size(archive.bytes)]))
}

pub(super) fn report(report: &BackupReport) -> String {
    let mut lines = vec![
        ("archive", report.place.clone()),
        ("site", report.site.clone()),
        ("created", format!("{} UTC", minute(report.created_at.as_deref()))),
        (
            "encrypted",
            if report.encrypted { "yes" } else { "no: it may be forged, and restores a new fleet" }.to_owned(),
        ),
        ("jobs", format!("{} ({} unfinished)", report.jobs, report.unfinished_jobs)),
        ("workflows", report.workflows.to_string()),
        ("files", report.files.to_string()),
    ];
    if report.lost_blobs > 0 {
        lines.push(("missing", format!("{} large inputs or results that the site had lost", report.lost_blobs)));
    }
    lines.extend(report.imported_jobs.map(|count| ("imported jobs", count.to_string())));
    lines.extend(report.warnings.iter().map(|warning| ("warning", warning.clone())));
    if let Some(recovery_ms) = report.recovery_ms {
        let jobs = report.jobs_since.map(|count| format!(", jobs accepted since: {count}")).unwrap_or_default();
        lines.push(("recovery time", render::duration(recovery_ms)));
        lines.push(("data loss", format!("the last {}{jobs}", age(Duration::from_millis(report.age_ms)))));
    }
    render::list(&lines)
}

fn outcome(record: &Backup) -> String {
    record.error.clone().or_else(|| record.place.clone()).unwrap_or_default()
}

fn ago(at_ms: u64) -> String {
    format!("{} ago", age(SystemClock.now().saturating_since(Timestamp(at_ms))))
}
