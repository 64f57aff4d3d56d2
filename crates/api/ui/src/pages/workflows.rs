//! The list of deployed workflows.

use std::collections::BTreeMap;

use fleet_core::Error;
use fleet_operations::filter::Conditions;
use fleet_operations::jobs::{LIST, SUBMIT};
use fleet_operations::views::{Job, Workflow};
use fleet_operations::workflows::{self, List, without_version};
use maud::html;
use serde::Serialize;
use serde_json::json;

use super::workflow;
use super::{first_run, playbooks};
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// The latest jobs, among which the last run of each workflow is searched.
const JOBS_READ: u32 = 200;

/// A workflow with the version that was deployed last, and its latest job.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    version: String,
    versions: usize,
    deployed_at: Option<String>,
    last_state: Option<String>,
    last_at: Option<String>,
}

fn rows(versions: &[Workflow], jobs: &[Job]) -> Vec<Row> {
    let mut names: BTreeMap<&str, Vec<&Workflow>> = BTreeMap::new();
    for version in versions {
        names.entry(without_version(&version.workflow)).or_default().push(version);
    }
    let row = |(name, versions): (&str, Vec<&Workflow>)| {
        let latest = versions.iter().max_by_key(|version| (version.trusted, &version.deployed_at))?;
        let job = jobs.iter().find(|job| without_version(&job.workflow) == name);
        Some(Row {
            name: name.to_owned(),
            version: latest.version.clone(),
            versions: versions.len(),
            deployed_at: latest.deployed_at.clone(),
            last_state: job.map(|job| job.state.clone()),
            last_at: job.and_then(|job| job.created_at.clone()),
        })
    };
    names.into_iter().filter_map(row).collect()
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let versions = visit.call(workflows::LIST, List::default()).await?.workflows;
    let found = visit.glance(LIST, fleet_operations::jobs::Page::latest(Conditions::default(), JOBS_READ)).await;
    let rows = rows(&versions, &found.map(|found| found.jobs).unwrap_or_default());
    let columns = vec![
        Column::new("Workflow", "name", |row: &Row| json!(row.name)),
        Column::new("Version", "version", |row: &Row| json!(row.version)),
        Column::number("Versions", "versions", |row: &Row| json!(row.versions)).wide(),
        Column::time("Deployed", "deployedAt", &visit, |row: &Row| json!(row.deployed_at)).wide(),
        Column::state("Recent job", "lastState", |row: &Row| json!(row.last_state))
            .cell(|row| html! { @if let Some(last) = &row.last_state { (state::badge(last)) } }),
        Column::time("Submitted", "lastAt", &visit, |row: &Row| json!(row.last_at)).wide(),
    ];
    let new =
        html! { @if visit.may(&workflows::DEPLOY) { a.button.main href=(visit.to("/designer")) { "New workflow" } } };
    let next_step = "Create one in the designer, or run `fleetctl workflow deploy FILE`.";
    let empty = notice::empty("No workflow is deployed", next_step, html! {});
    let table = Table::new(&visit, "workflows", columns).link(|row| workflow::address(&visit, &row.name)).empty(empty);
    let content = html! {
        (parts::heading(&if rows.is_empty() { "Workflows".to_owned() } else { text::count(rows.len(), "workflow") }, html! {}, new))
        section.sheet { (table.render(&rows)) }
        @if rows.is_empty() && visit.may(&SUBMIT) { (parts::sheet("Try an example", first_run::examples(&visit))) }
        (playbooks::sheet(&visit, |name| rows.iter().any(|row| row.name == name)))
    };
    Ok(Page::new("Workflows", content).live(&[]))
}
