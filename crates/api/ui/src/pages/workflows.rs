//! The list of deployed workflows.

use std::collections::BTreeMap;

use fleet_core::Error;
use maud::html;
use serde_json::{Value, json};

use super::jobs::workflow_of;
use super::{first_run, playbooks, workflow};
use crate::fields::Fields;
use crate::page::Page;
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// The latest jobs, among which the last run of each workflow is searched.
const JOBS_READ: u32 = 200;

/// One row per name, with the version that was deployed last and the latest of its `jobs`.
fn rows(versions: &[Value], jobs: &[Value]) -> Vec<Value> {
    let mut names: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    for version in versions {
        names.entry(workflow_of(version)).or_default().push(version);
    }
    let last_jobs: BTreeMap<&str, &Value> = jobs.iter().rev().map(|job| (workflow_of(job), job)).collect();
    let row = |(name, versions): (&str, Vec<&Value>)| {
        let latest = versions
            .iter()
            .max_by_key(|version| (version.flag("trusted"), version.text("deployedAt")))
            .copied()
            .unwrap_or(&Value::Null);
        let job = last_jobs.get(name).copied().unwrap_or(&Value::Null);
        json!({
            "name": name, "version": latest["version"], "versions": versions.len(), "deployedAt": latest["deployedAt"],
            "lastState": job["state"], "lastAt": job["createdAt"],
        })
    };
    names.into_iter().map(row).collect()
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let versions = visit.call_json("workflow list", json!({})).await?;
    let jobs = visit.glance_json("job list", json!({ "limit": JOBS_READ, "partial": true })).await;
    let rows = rows(versions.items("workflows"), jobs.items("jobs"));
    let columns = vec![
        Column::new("Workflow", "name"),
        Column::new("Version", "version"),
        Column::number("Versions", "versions").wide(),
        Column::time("Deployed", "deployedAt", &visit).wide(),
        Column::state("Recent job", "lastState")
            .cell(|row| html! { @if let Some(last) = row["lastState"].as_str() { (state::badge(last)) } }),
        Column::time("Submitted", "lastAt", &visit).wide(),
    ];
    let new = html! { @if visit.may_json("workflow deploy") { a.button.main href=(visit.to("/designer")) { "New workflow" } } };
    let next_step = "Create one in the designer, or run `fleetctl workflow deploy FILE`.";
    let empty = notice::empty("No workflow is deployed", next_step, html! {});
    let table =
        Table::new(&visit, "workflows", columns).link(|row| workflow::address(&visit, row.text("name"))).empty(empty);
    let content = html! {
        (parts::heading(&if rows.is_empty() { "Workflows".to_owned() } else { text::count(rows.len(), "workflow") }, html! {}, new))
        section.sheet { (table.render(&rows)) }
        @if rows.is_empty() && visit.may_json("submit") { (parts::sheet("Try an example", first_run::examples(&visit))) }
        (playbooks::sheet(&visit, &rows))
    };
    Ok(Page::new("Workflows", content).live(&[]))
}
