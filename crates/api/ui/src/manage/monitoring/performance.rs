//! The tab with durations of recent jobs and their slow steps.

use fleet_core::Error;
use maud::html;
use serde_json::json;

use super::{Tab, read};
use crate::fields::Fields;
use crate::manage::workflow_link;
use crate::parts::filter::{self, Filter};
use crate::parts::json_table::{Column, PAGE_ROWS, Table};
use crate::parts::{self, text, time};
use crate::visit::Visit;

const WITHIN: [(&str, &str); 3] = [("", "Last 24 hours"), ("1h", "Last hour"), ("7d", "Last 7 days")];
const SLOW: [(&str, &str); 4] =
    [("", "Slow from 1 s"), ("100ms", "Slow from 100 ms"), ("10s", "Slow from 10 s"), ("1m", "Slow from 1 min")];

pub(super) async fn tab(visit: &Visit) -> Result<Tab, Error> {
    let [within_ms, slower_than_ms] = ["within", "slow"].map(|name| time::read_duration(visit.query(name)));
    let input = json!({ "workflow": visit.query("workflow"), "withinMs": within_ms, "slowerThanMs": slower_than_ms, "limit": PAGE_ROWS });
    let found = read(visit, "perf", input).await?;
    let workflow = || Column::new("Workflow", "workflow").cell(|row| workflow_link(visit, row.text("workflow")));
    let durations = || {
        [
            Column::number("Runs", "count").wide(),
            Column::duration("Average", "averageMs"),
            Column::duration("P95", "p95Ms"),
            Column::duration("Longest", "maxMs").wide(),
        ]
    };
    let table = |name, columns, empty: &str| {
        Table::new(visit, name, columns).without_search().empty(html! { p.quiet { (empty) } })
    };
    let workflows =
        table("workflows", [workflow()].into_iter().chain(durations()).collect(), "No job has ended in this time.");
    let tasks = [Column::new("Task", "task"), workflow().wide()].into_iter().chain(durations()).collect();
    let tasks = table("tasks", tasks, "These jobs ran no call or process.");
    let steps = vec![
        Column::new("Task", "task"),
        workflow().wide(),
        Column::duration("Took", "durationMs"),
        Column::time("Started", "startedAt", visit).wide(),
    ];
    let steps = table("steps", steps, &format!("No step took {} or longer.", time::took(found.number("slowerThanMs"))))
        .link(|step| visit.to("/jobs").below(step.text("jobId")));
    let filters = [
        Filter::Text("workflow", "Workflow"),
        Filter::Choice("within", "Time", &WITHIN),
        Filter::Choice("slow", "Slow steps", &SLOW),
    ];
    let content = html! {
        (filter::bar(visit, &filters))
        (parts::sheet("Workflows", workflows.render(found.items("workflows"))))
        (parts::sheet("Tasks", tasks.render(found.items("tasks"))))
        (parts::sheet("Slow steps", steps.render(found.items("slowSteps"))))
    };
    let rate = found["processingRate"].as_f64().unwrap_or_default();
    let latest = if found.flag("partial") { "the latest " } else { "" };
    Ok(Tab {
        title: format!("{rate:.1} jobs per minute, {} queued", text::number(found.number("queueDepth"))),
        details: format!("Durations of {latest}{}", text::count(found.number("jobs"), "ended job")),
        content,
    })
}
