//! The tab with durations of recent jobs and their slow steps.

use fleet_core::Error;
use fleet_operations::monitor::views::{PerformanceRow, SlowStep};
use fleet_operations::monitor::{PERF, Selection};
use maud::html;
use serde_json::json;

use super::{Tab, read};
use crate::manage::workflow_link;
use crate::parts::filter::{self, Filter};
use crate::parts::table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, text, time};
use crate::visit::Visit;

const WITHIN: [(&str, &str); 3] = [("", "Last 24 hours"), ("1h", "Last hour"), ("7d", "Last 7 days")];
const SLOW: [(&str, &str); 4] =
    [("", "Slow from 1 s"), ("100ms", "Slow from 100 ms"), ("10s", "Slow from 10 s"), ("1m", "Slow from 1 min")];

pub(super) async fn tab(visit: &Visit) -> Result<Tab, Error> {
    let [within_ms, slower_than_ms] = ["within", "slow"].map(|name| time::read_duration(visit.query(name)));
    let (workflow, limit) = (visit.query("workflow").to_owned(), PAGE_ROWS as u32);
    let found = read(visit, PERF, Selection { workflow, within_ms, slower_than_ms, limit }).await?;
    let workflow = || {
        Column::new("Workflow", "workflow", |row: &PerformanceRow| json!(row.workflow))
            .cell(|row| workflow_link(visit, &row.workflow))
    };
    let durations = |name, mut columns: Vec<_>, empty: &str| {
        columns.extend([
            Column::number("Runs", "count", |row: &PerformanceRow| json!(row.count)).wide(),
            Column::duration("Average", "averageMs", |row: &PerformanceRow| json!(row.average_ms)),
            Column::duration("P95", "p95Ms", |row: &PerformanceRow| json!(row.p95_ms)),
            Column::duration("Longest", "maxMs", |row: &PerformanceRow| json!(row.max_ms)).wide(),
        ]);
        Table::new(visit, name, columns).without_search().empty(html! { p.quiet { (empty) } })
    };
    let workflows = durations("workflows", vec![workflow()], "No job has ended in this time.");
    let task = Column::new("Task", "task", |row: &PerformanceRow| json!(row.task));
    let tasks = durations("tasks", vec![task, workflow().wide()], "These jobs ran no call or process.");
    let steps = vec![
        Column::new("Task", "task", |row: &SlowStep| json!(row.task)),
        Column::new("Workflow", "workflow", |row: &SlowStep| json!(row.workflow))
            .cell(|row| workflow_link(visit, &row.workflow))
            .wide(),
        Column::duration("Took", "durationMs", |row: &SlowStep| json!(row.duration_ms)),
        Column::time("Started", "startedAt", visit, |row: &SlowStep| json!(row.started_at)).wide(),
    ];
    let steps = Table::new(visit, "steps", steps)
        .without_search()
        .empty(html! { p.quiet { "No step took " (time::took(found.slower_than_ms)) " or longer." } })
        .link(|step| visit.to("/jobs").below(step.job_id.as_deref().unwrap_or_default()));
    let filters = [
        Filter::Text("workflow", "Workflow"),
        Filter::Choice("within", "Time", &WITHIN),
        Filter::Choice("slow", "Slow steps", &SLOW),
    ];
    let content = html! {
        (filter::bar(visit, &filters))
        (parts::sheet("Workflows", workflows.render(&found.workflows)))
        (parts::sheet("Tasks", tasks.render(&found.tasks)))
        (parts::sheet("Slow steps", steps.render(&found.slow_steps)))
    };
    let latest = if found.partial { "the latest " } else { "" };
    Ok(Tab {
        title: format!("{:.1} jobs per minute, {} queued", found.processing_rate, text::number(found.queue_depth)),
        details: format!("Durations of {latest}{}", text::count(found.jobs, "ended job")),
        content,
    })
}
