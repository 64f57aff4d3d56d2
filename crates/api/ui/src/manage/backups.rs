//! The backups of a site: their age, verification and failures, their plan, and the release of a restored site.

use fleet_core::Error;
use fleet_operations::backup::views::{Backup, BackupPlan, BackupReport, BackupState, Backups, Restore};
use fleet_operations::output::time_ms;
use fleet_operations::{Nothing, backup};
use fleet_protocol::text::size;
use maud::{Html, html};
use serde_json::{Map, Value, json};

use super::{answer, restore_defaults};
use crate::action::{Action, Current, Look, Reversal, Show};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

const CREATE: Action = Action {
    prepare: |input| drop(input.insert("wait".to_owned(), json!(false))),
    ..Action::new("backup_create", &backup::CREATE, ["Back up now", "Back up the site", "The backup has started"])
};
const DRILL: Action = Action {
    fixable: &["backup"],
    ..Action::new(
        "backup_drill",
        &Show(backup::DRILL, report),
        ["Drill", "Try a restore", "The backup can be restored"],
    )
};
const RELEASE: Action = Action {
    reversal: Reversal::Final("Unfinished jobs continue. Their steps that ran after the backup run again."),
    ..Action::new("backup_release", &backup::RELEASE, ["Release the site", "Release the site", "The site is released"])
};
const SET_PLAN: Action = Action {
    fields: &["to", "schedule", "zone", "keep", "passphrase", "repeated"],
    more_fields: &["accessKeyId", "secretAccessKey", "region", "endpointUrl", "encrypt", "deleteOld"],
    keywords: plan_keywords,
    current: Some(&Current(backup::PLAN, |plan, _| if plan.is_stored() { without_access(&plan) } else { new_plan() })),
    prepare: complete_plan,
    ..Action::new("backup_plan_set", &backup::PLAN_SET, ["Change", "Save the backup plan", "The backup plan is saved"])
};
const DELETE_PLAN: Action = Action {
    reversal: Reversal::Final("The site forgets this plan and its passphrase. The archives stay."),
    ..Action::new(
        "backup_plan_delete",
        &backup::PLAN_DELETE,
        ["Delete the stored plan", "Delete the backup plan", "The backup plan is deleted"],
    )
};
pub(super) const ACTIONS: &[Action] = &[CREATE, DRILL, RELEASE, SET_PLAN, DELETE_PLAN];

/// The values that a new plan has unless they are changed.
fn new_plan() -> Value {
    json!({ "schedule": "0 2 * * *", "zone": "UTC", "keep": 7, "deleteOld": true, "encrypt": true })
}

/// The form sends only changed fields, but a new key replaces the region and the server too. So their fields start empty.
fn without_access(plan: &BackupPlan) -> Value {
    json!(BackupPlan { region: None, endpoint_url: None, ..plan.clone() })
}

fn plan_keywords() -> Value {
    let field = |title: &str, description: &str| json!({ "title": title, "description": description });
    let hidden = |title: &str, help: &str| json!({ "title": title, "description": help, "format": "password" });
    json!({
        "required": ["to"],
        "to": field("Place", "A directory that all voting nodes share, or `s3://BUCKET/PREFIX` with the key under More settings."),
        "schedule": { "title": "Schedule", "description": "Without one, backups start only on request.", "format": "cron" },
        "zone": { "title": "Time zone", "description": "The time zone of the schedule.", "x-choices": "zones" },
        "keep": field("Backups to keep", "Older ones are deleted after a new one has passed its trial restore."),
        "passphrase": hidden("Passphrase", "At least 12 characters. Keep a copy: a restore needs it. Empty keeps the stored one."),
        "repeated": hidden("Passphrase again", "A typing error would make the backups useless."),
        "accessKeyId": field("S3 access key", "Empty keeps the stored key, or uses the `AWS_*` variables of the leader."),
        "secretAccessKey": hidden("S3 secret key", "The secret of that key."),
        "region": field("S3 region", "Enter it together with the key. The default is `us-east-1`."),
        "endpointUrl": field("S3 server", "Enter it together with the key, for another server than AWS."),
        "encrypt": field("Encrypt", "Without encryption, a backup has no keys, users or secrets."),
        "deleteOld": field("Delete old backups", "Turn it off if the bucket has a rule of its own."),
    })
}

fn complete_plan(input: &mut Map<String, Value>) {
    restore_defaults(input, &json!({ "schedule": "off", "zone": new_plan()["zone"], "keep": new_plan()["keep"] }));
    // An empty field is not sent, and the passphrase would pass without its repetition.
    if input.contains_key("passphrase") {
        input.entry("repeated").or_insert_with(|| " ".into());
    }
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let found = visit.read(backup::LIST, Nothing {}).await?;
    let rows = &found.backups;
    // Changes need a node of the site itself.
    let can_act = !visit.is_elsewhere() && found.place.is_some();
    let completed: Vec<&Backup> = rows.iter().filter(|backup| backup.state == BackupState::Completed).collect();
    let title = match rows.iter().find(|backup| backup.state != BackupState::Running) {
        Some(last) if last.state == BackupState::Failed => "The last backup failed".to_owned(),
        _ => answer(completed.len(), "backup", &[]),
    };
    let age = html! {
        @if let Some(newest) = completed.first() {
            "Newest good backup: " (time::relative(time_ms(&newest.started_at), visit.now_ms()))
        }
    };
    let buttons = html! { @if can_act { (CREATE.button(&visit, &[], Look::Main)) } };
    let empty = match &found.place {
        None => {
            let set_up = SET_PLAN.labelled(&visit, "Set up backups", &[], Look::Main);
            notice::empty("No backups yet", "An administrator chooses a place, a schedule and a passphrase.", set_up)
        }
        Some(_) if found.next_at.is_some() => notice::empty("No backups yet", "The first one is scheduled.", html! {}),
        Some(_) => notice::empty("No backups yet", "The plan has no schedule, so backups start on request.", html! {}),
    };
    let content = html! {
        (parts::heading(&title, age, buttons))
        @if let Some(restore) = &found.restore { (restored(&visit, restore)) }
        div.stack {
            section.sheet { (Table::new(&visit, "backups", columns(&visit, can_act)).empty(empty).render(rows)) }
            @if found.place.is_some() || !rows.is_empty() { (parts::sheet("Plan", plan(&visit, &found))) }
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

fn archive(backup: &Backup) -> Html {
    let place = backup.place.as_deref().unwrap_or_default();
    html! {
        span title=(place) { (text::name(place.rsplit('/').next().unwrap_or_default())) }
        @if !backup.encrypted { " " span.quiet.small { "not encrypted" } }
        @for message in backup.error.iter().chain(&backup.warnings) { div.small { (text::message(message)) } }
    }
}

fn plan(visit: &Visit, found: &Backups) -> Html {
    let next = ("Next backup", time::relative(time_ms(&found.next_at), visit.now_ms()));
    match (&found.plan, &found.place) {
        (Some(plan), _) => html! {
            (parts::facts(plan.facts().into_iter().map(|(label, value)| (label, text::message(&value))).chain([next])))
            div.buttons.below {
                @if plan.is_stored() { (SET_PLAN.button(visit, &[], Look::Small)) }
                @if plan.is_stored() || plan.hides_stored { (DELETE_PLAN.button(visit, &[], Look::Small)) }
            }
        },
        (None, _) => html! {
            p.quiet { "The site has no plan, so it creates no backups by itself." }
            div.buttons.below { (SET_PLAN.labelled(visit, "Set up backups", &[], Look::Main)) }
        },
    }
}

fn restored(visit: &Visit, restore: &Restore) -> Html {
    let title = html! { "The site was restored from the backup of " (time::exact(time_ms(&restore.backup_at))) };
    let reason = html! {
        "It starts no jobs. " (text::count(restore.schedules, "schedule")) " and "
        (text::count(restore.triggers, "trigger")) " are paused. Cancel the jobs that must not continue, then release it."
        @for name in &restore.still_paused {
            " Schedule " (text::name(name)) " will stay paused, because the starts or times that wait for it may have run already."
        }
    };
    notice::warning(title, reason, html! { @if !visit.is_elsewhere() { (RELEASE.button(visit, &[], Look::Main)) } })
}

fn report(_: &Visit, report: &BackupReport, _: &Filled) -> Html {
    parts::facts([
        ("Archive", text::name(&report.place)),
        ("Jobs", html! { (text::number(report.jobs)) }),
        ("Recovery time", html! { (time::took(report.recovery_ms.unwrap_or_default())) }),
        ("Age of the backup", html! { (time::took(report.age_ms)) }),
        ("Jobs that would be lost", html! { (text::number(report.jobs_since.unwrap_or_default())) }),
    ])
}
