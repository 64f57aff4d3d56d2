//! The list of deployed workflows.

mod titles;

use std::collections::BTreeMap;

use fleet_core::Error;
use fleet_operations::jobs::states::JobState;
use fleet_operations::monitor::views::reports::Report;
use fleet_operations::schedules::views::Schedule;
use fleet_operations::submission::SUBMIT;
use fleet_operations::workflow_names::without_version;
use fleet_operations::workflows::views::Workflow;
use fleet_operations::workflows::{self, List};
use maud::html;
use serde::Serialize;
use serde_json::json;

use super::{activity, first_run, jobs, playbooks, workflow};
use crate::designer::recipes;
use crate::manage::schedules;
use crate::page::Page;
use crate::parts::table::{Column, Table};
use crate::parts::{self, notice, state, text};
use crate::visit::Visit;

/// The states of jobs with a result, and how many of the latest such jobs are read.
const ENDS: [&str; 4] = ["completed", "failed", "timed_out", "dead_lettered"];
const JOBS_READ: u32 = 200;

/// A workflow with the version that was deployed last, the figures of its last week, and its next scheduled job.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Row {
    name: String,
    title: Option<String>,
    version: String,
    versions: usize,
    deployed_at: Option<String>,
    jobs: u64,
    success_percent: Option<u64>,
    average_ms: Option<u64>,
    last_state: Option<&'static str>,
    last_at: Option<String>,
    next_at: Option<String>,
}

async fn rows(visit: &Visit, versions: &[Workflow], week: Option<&Report>, schedules: &[Schedule]) -> Vec<Row> {
    let mut names: BTreeMap<&str, Vec<&Workflow>> = BTreeMap::new();
    for version in versions {
        names.entry(without_version(&version.workflow)).or_default().push(version);
    }
    let latest: Vec<&Workflow> = names
        .values()
        .filter_map(|versions| versions.iter().copied().max_by_key(|version| (version.trusted, &version.deployed_at)))
        .collect();
    let titles = Box::pin(titles::of(visit, &latest)).await;

    let row = |(latest, title): (&Workflow, Option<String>)| {
        let name = without_version(&latest.workflow);
        let figures = week.and_then(|week| week.workflows.iter().find(|figures| figures.workflow == name));
        let jobs = figures.map_or(0, |figures| figures.completed + figures.failed);
        let own =
            schedules.iter().filter(|one| !one.paused && one.workflow.as_deref().map(without_version) == Some(name));
        Row {
            name: name.to_owned(),
            title,
            version: latest.version.clone(),
            versions: names.get(name).map_or(0, Vec::len),
            deployed_at: latest.deployed_at.clone(),
            jobs,
            success_percent: figures.and_then(|figures| (figures.completed * 100).checked_div(jobs)),
            average_ms: figures.and_then(|figures| figures.average_ms),
            last_state: figures.map(|figures| if figures.last_failed { "failed" } else { "completed" }),
            last_at: figures.and_then(|figures| figures.last_at.clone()),
            next_at: own.filter_map(|schedule| schedule.next_at.clone()).min(),
        }
    };
    latest.into_iter().zip(titles).map(row).collect()
}

fn columns(visit: &Visit) -> Vec<Column<'_, Row>> {
    vec![
        Column::new("Workflow", "name", |row: &Row| json!(row.name))
            .cell(|row| html! { (text::name(&row.name)) " " span.quiet.small { (text::name(&row.version)) } }),
        Column::new("Title", "title", |row: &Row| json!(row.title)).wide(),
        Column::new("Version", "version", |row: &Row| json!(row.version)).hidden(),
        Column::new("Last result", "lastState", |row: &Row| json!(row.last_state))
            .cell(|row| html! { @if let Some(last) = row.last_state { (state::badge(last)) } }),
        Column::time("Ended", "lastAt", visit, |row: &Row| json!(row.last_at)).wide(),
        Column::number("Jobs in 7 days", "jobs", |row: &Row| json!(row.jobs))
            .cell(|row| html! { @if row.jobs > 0 { (text::number(row.jobs)) } })
            .wide(),
        Column::number("Completed", "successPercent", |row: &Row| json!(row.success_percent))
            .cell(|row| html! { @if let Some(percent) = row.success_percent { (percent) " %" } })
            .wide(),
        Column::duration("Average, if completed", "averageMs", |row: &Row| json!(row.average_ms)).wide(),
        Column::time("Next run", "nextAt", visit, |row: &Row| json!(row.next_at)),
    ]
}

pub(super) async fn page(visit: Visit) -> Result<Page, Error> {
    let (versions, week, scheduled) = tokio::join!(
        Box::pin(visit.call(workflows::LIST, List::default())),
        Box::pin(activity::counts(&visit, "weekly")),
        Box::pin(schedules::all(&visit)),
    );
    let mut rows = rows(&visit, &versions?.workflows, week.as_ref(), &scheduled.unwrap_or_default()).await;
    // A visitor without figures gets the last results from the jobs.
    let latest = if week.is_none() { jobs::latest(&visit, jobs::in_states(&ENDS), JOBS_READ).await } else { None };
    for row in &mut rows {
        if let Some(job) = latest.iter().flat_map(|latest| &latest.jobs).find(|job| job.workflow_name() == row.name) {
            (row.last_state, row.last_at) =
                (Some(if job.state == JobState::Completed { "completed" } else { "failed" }), job.ended_at.clone());
        }
    }
    let uncounted = week.as_ref().map_or(0, |week| {
        // The total has no test runs, whose entry has no namespace.
        let recorded = week.workflows.iter().filter(|figures| figures.workflow.contains('/'));
        let counted: u64 = recorded.map(|figures| figures.completed + figures.failed).sum();
        (week.total.completed + week.total.failed).saturating_sub(counted)
    });
    let columns = columns(&visit);
    let new = html! {
        (recipes::button(&visit))
        @if visit.may(&workflows::DEPLOY) { a.button.main href=(visit.to("/designer")) { "New workflow" } }
    };
    let next_step = "Begin with a recipe, create one in the designer, or run `fleetctl workflow deploy FILE`.";
    let empty = notice::empty("No workflow is deployed", next_step, html! {});
    let table = Table::new(&visit, "workflows", columns).link(|row| workflow::address(&visit, &row.name)).empty(empty);
    let content = html! {
        (parts::heading(&if rows.is_empty() { "Workflows".to_owned() } else { text::count(rows.len(), "workflow") }, html! {}, new))
        section.sheet {
            (table.render(&rows))
            @if rows.iter().any(|row| row.title.is_none()) { p.hint { "Some titles are not read yet." } }
            @if uncounted > 0 { p.hint { "The figures lack " (text::count(uncounted, "job")) " whose workflow was not recorded." } }
            @if let Some(week) = &week { (activity::gap(week)) }
        }
        @if rows.is_empty() && visit.may(&SUBMIT) { (parts::sheet("Try an example", first_run::examples(&visit))) }
        (playbooks::sheet(&visit, |name| rows.iter().any(|row| row.name == name)))
    };
    Ok(Page::new("Workflows", content).live(&[]))
}
