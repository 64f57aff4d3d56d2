//! The backups of a site: their age, verification and failures, and the release of a restored site.

use fleet_core::Error;
use fleet_operations::views::{Backup, BackupReport, Backups, Restore, size, time_ms};
use fleet_operations::{Nothing, backups};
use maud::{Markup, html};
use serde_json::json;

use super::answer;
use crate::action::{Action, Look, Reversal, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

const CREATE: Action = Action {
    prepare: |input| drop(input.insert("wait".to_owned(), json!(false))),
    ..Action::new("backup_create", &backups::CREATE, ["Back up now", "Back up the site", "The backup has started"])
};
const DRILL: Action = Action {
    fixable: &["backup"],
    ..Action::new(
        "backup_drill",
        &Show(backups::DRILL, report),
        ["Drill", "Try a restore", "The backup can be restored"],
    )
};
const RELEASE: Action = Action {
    reversal: Reversal::Final("Unfinished jobs continue. Their steps that ran after the backup run again."),
    ..Action::new("backup_release", &backups::RELEASE, ["Release the site", "Release the site", "The site is released"])
};
pub(super) const ACTIONS: &[Action] = &[CREATE, DRILL, RELEASE];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let found = visit.read(backups::LIST, Nothing {}).await?;
    let rows = &found.backups;
    // Changes need a node of the site itself.
    let can_act = !visit.is_elsewhere() && found.place.is_some();
    let completed: Vec<&Backup> = rows.iter().filter(|backup| backup.state == "completed").collect();
    let title = match rows.iter().find(|backup| backup.state != "running") {
        Some(last) if last.state == "failed" => "The last backup failed".to_owned(),
        _ => answer(completed.len(), "backup", &[]),
    };
    let age = html! {
        @if let Some(newest) = completed.first() {
            "Newest good backup: " (time::relative(time_ms(&newest.started_at), visit.now_ms()))
        }
    };
    let buttons = html! { @if can_act { (CREATE.button(&visit, &[], Look::Main)) } };
    let next_step = "Set `backup.to` and `backup.schedule` in fleetd.yaml, or run `fleetctl backup create --to DIR`.";
    let empty = notice::empty("No backups yet", next_step, html! {});
    let content = html! {
        (parts::heading(&title, age, buttons))
        @if let Some(restore) = &found.restore { (restored(&visit, restore)) }
        div.stack {
            section.sheet { (Table::new(&visit, "backups", columns(&visit, can_act)).empty(empty).render(rows)) }
            @if found.place.is_some() { (parts::sheet("Settings", settings(&visit, &found))) }
        }
    };
    Ok(Page::new("Backups", content).live(&[]))
}

fn columns(visit: &Visit, can_act: bool) -> Vec<Column<'_, Backup>> {
    vec![
        Column::time("Created", "startedAt", visit, |row: &Backup| json!(row.started_at)),
        Column::state("State", "state", |row: &Backup| json!(row.state)),
        Column::time("Verified", "verifiedAt", visit, |row: &Backup| json!(row.verified_at)),
        Column::new("Origin", "origin", |row: &Backup| json!(row.origin)).narrow().wide(),
        Column::number("Size", "bytes", |row: &Backup| json!(row.bytes))
            .cell(|backup| html! { (size(backup.bytes)) })
            .wide(),
        Column::number("Jobs", "jobs", |row: &Backup| json!(row.jobs)).wide(),
        Column::new("Archive", "place", |row: &Backup| json!(row.place)).wide().cell(archive),
        Column::buttons(move |backup: &Backup| {
            html! {
                @if can_act && backup.origin != "exported" && backup.place.is_some() {
                    (DRILL.button(visit, &[("backup", &backup.backup_id)], Look::Small))
                }
            }
        }),
    ]
}

fn archive(backup: &Backup) -> Markup {
    let place = backup.place.as_deref().unwrap_or_default();
    html! {
        span title=(place) { (text::name(place.rsplit('/').next().unwrap_or_default())) }
        @if !backup.encrypted { " " span.quiet.small { "not encrypted" } }
        @for message in backup.error.iter().chain(&backup.warnings) { div.small { (text::message(message)) } }
    }
}

fn settings(visit: &Visit, found: &Backups) -> Markup {
    parts::facts([
        ("Place", text::name(found.place.as_deref().unwrap_or_default())),
        ("Schedule", text::name(found.schedule.as_deref().unwrap_or("None"))),
        ("Next backup", time::relative(time_ms(&found.next_at), visit.now_ms())),
    ])
}

fn restored(visit: &Visit, restore: &Restore) -> Markup {
    let title = html! { "The site was restored from the backup of " (time::exact(time_ms(&restore.backup_at))) };
    let reason = html! {
        "It starts no jobs. " (text::count(restore.schedules, "schedule")) " and "
        (text::count(restore.triggers, "trigger")) " are paused. Cancel the jobs that must not continue, then release it."
    };
    notice::warning(title, reason, html! { @if !visit.is_elsewhere() { (RELEASE.button(visit, &[], Look::Main)) } })
}

fn report(_: &Visit, report: &BackupReport, _: &Filled) -> Markup {
    parts::facts([
        ("Archive", text::name(&report.place)),
        ("Jobs", html! { (text::number(report.jobs)) }),
        ("Recovery time", html! { (time::took(report.recovery_ms.unwrap_or_default())) }),
        ("Age of the backup", html! { (time::took(report.age_ms)) }),
        ("Jobs that would be lost", html! { (text::number(report.jobs_since.unwrap_or_default())) }),
    ])
}
