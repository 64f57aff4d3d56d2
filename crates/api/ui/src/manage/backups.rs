//! The backups of a site: their age, verification and failures, and the release of a restored site.

use fleet_core::Error;
use fleet_operations::views::size;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::count_in;
use crate::action::{Action, Look, Reversal, Then};
use crate::fields::{Fields, plain};
use crate::page::Page;
use crate::parts::form::Filled;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, text, time};
use crate::visit::Visit;

const CREATE: Action = Action {
    prepare: |input| drop(input.insert("wait".to_owned(), json!(false))),
    ..Action::new(
        "backup_create",
        &fleet_operations::backups::CREATE,
        ["Back up now", "Back up the site", "The backup has started"],
    )
};
const DRILL: Action = Action {
    fixable: &["backup"],
    then: Then::Show(report),
    ..Action::new(
        "backup_drill",
        &fleet_operations::backups::DRILL,
        ["Drill", "Try a restore", "The backup can be restored"],
    )
};
const RELEASE: Action = Action {
    reversal: Reversal::Final("Unfinished jobs continue. Their steps that ran after the backup run again."),
    ..Action::new(
        "backup_release",
        &fleet_operations::backups::RELEASE,
        ["Release the site", "Release the site", "The site is released"],
    )
};
pub(super) const ACTIONS: &[Action] = &[CREATE, DRILL, RELEASE];

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let found = visit.read_json("backup list", json!({})).await?;
    let rows = found.items("backups");
    // Changes need a node of the site itself.
    let can_act = !visit.is_elsewhere() && found["place"].is_string();
    let newest = rows.iter().find(|backup| backup["state"] == "completed");
    let title = match (rows.iter().find(|backup| backup["state"] != "running"), newest) {
        (Some(last), _) if last["state"] == "failed" => "The last backup failed".to_owned(),
        (_, Some(_)) => text::count(count_in(rows, &["completed"]), "backup"),
        (_, None) => "No backups".to_owned(),
    };
    let age = html! {
        @if let Some(backup) = newest { "Newest good backup: " (time::relative(backup.time("startedAt"), visit.now_ms())) }
    };
    let buttons = html! { @if can_act { (CREATE.button(&visit, &[], Look::Main)) } };
    let next_step = "Set `backup.to` and `backup.schedule` in fleetd.yaml, or run `fleetctl backup create --to DIR`.";
    let empty = notice::empty("No backups yet", next_step, html! {});
    let content = html! {
        (parts::heading(&title, age, buttons))
        (restored(&visit, &found["restore"]))
        div.stack {
            section.sheet { (Table::new(&visit, "backups", columns(&visit, can_act)).empty(empty).render(rows)) }
            @if found["place"].is_string() { (parts::sheet("Settings", settings(&visit, &found))) }
        }
    };
    Ok(Page::new("Backups", content).live(&[]))
}

fn columns(visit: &Visit, can_act: bool) -> Vec<Column<'_>> {
    vec![
        Column::time("Created", "startedAt", visit),
        Column::state("State", "state"),
        Column::time("Verified", "verifiedAt", visit),
        Column::new("Origin", "origin").narrow().wide(),
        Column::number("Size", "bytes").cell(|backup| html! { (size(backup.number("bytes"))) }).wide(),
        Column::number("Jobs", "jobs").wide(),
        Column::new("Archive", "place").wide().cell(|backup| {
            html! {
                span title=(backup.text("place")) { (text::name(backup.text("place").rsplit('/').next().unwrap_or_default())) }
                @if !backup.flag("encrypted") { " " span.quiet.small { "not encrypted" } }
                @if backup["error"].is_string() { div.small { (text::message(backup.text("error"))) } }
                @for warning in backup.items("warnings") { div.small { (text::message(&plain(warning))) } }
            }
        }),
        Column::buttons(move |backup| {
            html! {
                @if can_act && backup["origin"] != "exported" && backup["place"].is_string() {
                    (DRILL.button(visit, &[("backup", backup.text("backupId"))], Look::Small))
                }
            }
        }),
    ]
}

fn settings(visit: &Visit, found: &Value) -> Markup {
    parts::facts([
        ("Place", text::name(found.text("place"))),
        ("Schedule", text::name(found["schedule"].as_str().unwrap_or("None"))),
        ("Next backup", time::relative(found.time("nextAt"), visit.now_ms())),
    ])
}

fn restored(visit: &Visit, restore: &Value) -> Markup {
    if !restore.is_object() {
        return html! {};
    }
    let title = html! { "The site was restored from the backup of " (time::exact(restore.time("backupAt"))) };
    let reason = html! {
        "It starts no jobs. " (text::count(restore.number("schedules"), "schedule")) " and "
        (text::count(restore.number("triggers"), "trigger")) " are paused. Cancel the jobs that must not continue, then release it."
    };
    notice::warning(title, reason, html! { @if !visit.is_elsewhere() { (RELEASE.button(visit, &[], Look::Main)) } })
}

fn report(_: &Visit, report: &Value, _: &Filled) -> Markup {
    parts::facts([
        ("Archive", text::name(report.text("place"))),
        ("Jobs", html! { (text::number(report.number("jobs"))) }),
        ("Recovery time", html! { (time::took(report.number("recoveryMs"))) }),
        ("Age of the backup", html! { (time::took(report.number("ageMs"))) }),
        ("Jobs that would be lost", html! { (text::number(report.number("jobsSince"))) }),
    ])
}
