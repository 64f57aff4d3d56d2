//! The tabs with the recorded history: charts by period, disks and findings.

use fleet_core::{Error, Timestamp};
use fleet_operations::monitor::views::reports::{
    DiskForecast, Report, ReportPeriod, WorkflowFailures, growth, percent,
};
use fleet_operations::monitor::{Kind, REPORT};
use fleet_operations::output::time_ms;
use maud::{Html, html};
use serde_json::json;

use super::{Tab, address, bytes, findings, read, share};
use crate::manage::workflow_link;
use crate::parts::chart::{self, Bar};
use crate::parts::table::{Column, Table};
use crate::parts::{self, text, time};
use crate::visit::Visit;

const KINDS: [(&str, &str); 3] = [("daily", "24 hours"), ("weekly", "7 days"), ("monthly", "30 days")];

/// The parts of the bar of a period, and their meaning in words.
type Figure = fn(&ReportPeriod) -> (Vec<(&'static str, u64)>, String);
/// Writes a value of a figure for its axis.
type Unit = fn(u64) -> String;

pub(super) async fn history(visit: &Visit) -> Result<Tab, Error> {
    let (kind, length) = KINDS.into_iter().find(|(kind, _)| *kind == visit.query("kind")).unwrap_or(KINDS[0]);
    let report = read(visit, REPORT, Kind { kind: kind.to_owned(), jobs_only: false }).await?;
    let kinds = KINDS.map(|(other, label)| (label, address(visit, "report").with("kind", other), other == kind));
    let columns = vec![
        Column::new("Workflow", "workflow", |row: &WorkflowFailures| json!(row.workflow))
            .cell(|row| workflow_link(visit, &row.workflow)),
        Column::number("Failed", "failed", |row: &WorkflowFailures| json!(row.failed)),
    ];
    let failures = Table::new(visit, "failures", columns).brief().render(&report.failures);
    let content = html! {
        (findings("Findings", &report.findings))
        section.sheet {
            (parts::tabs("Period", kinds))
            (chart(visit, &report, jobs, text::number))
            (chart(visit, &report, durations, time::on_scale))
            (chart(visit, &report, queue, text::number))
        }
        @if !report.failures.is_empty() { (parts::sheet("Failed jobs", failures)) }
        (periods(visit, &report))
    };
    let ended = report.total.completed + report.total.failed + report.total.cancelled;
    Ok(Tab { title: format!("{} ended in {length}", text::count(ended, "job")), details: coverage(&report), content })
}

pub(super) async fn capacity(visit: &Visit) -> Result<Tab, Error> {
    let report = read(visit, REPORT, Kind { kind: "capacity".to_owned(), jobs_only: false }).await?;
    let columns = vec![
        Column::new("Node", "node", |row: &DiskForecast| json!(row.node)),
        bytes("Used", "usedBytes", |row: &DiskForecast| Some(row.used_bytes)).wide(),
        bytes("Free", "freeBytes", |row: &DiskForecast| Some(row.free_bytes)),
        Column::number("Per day", "growthBytesPerDay", |row: &DiskForecast| json!(row.growth_bytes_per_day))
            .wide()
            .cell(|disk| html! { (disk.growth_bytes_per_day.map(growth).unwrap_or_default()) }),
        Column::number("Full in", "daysUntilFull", |row: &DiskForecast| json!(row.days_until_full)).cell(|disk| {
            match disk.days_until_full {
                Some(days) => html! { (text::count(days, "day")) },
                None => html! { span.quiet { (disk.why_no_forecast()) } },
            }
        }),
    ];
    let content = html! {
        (findings("Findings", &report.findings))
        section.sheet { (chart(visit, &report, slots, |per_mille| format!("{} %", per_mille as f64 / 10.0))) (chart(visit, &report, queue, text::number)) }
        (parts::sheet("Disks", Table::new(visit, "disks", columns).without_search().render(&report.disks)))
        (periods(visit, &report))
    };
    Ok(Tab { title: "Capacity in 90 days".to_owned(), details: coverage(&report), content })
}

/// The part of the report that has data.
fn coverage(report: &Report) -> String {
    let recorded = time::took(report.total.recorded_ms());
    let since = |from_ms| format!("{recorded} recorded since {}", time::utc(from_ms));
    time_ms(&report.data_from).map_or_else(|| "No data yet".to_owned(), since)
}

fn chart(visit: &Visit, report: &Report, figure: Figure, unit: Unit) -> Html {
    let bar = |period: &ReportPeriod| {
        let (since, (parts, words)) = (time_ms(&period.from).unwrap_or_default(), figure(period));
        let until = since + report.step_ms;
        Bar {
            parts,
            title: format!("From {}. {}", time::utc(since), if period.has_data() { &words } else { "No data" }),
            link: visit.to("/jobs").with("since", Timestamp(since)).with("until", Timestamp(until)),
        }
    };
    let bars: Vec<Bar> = report.periods.iter().map(bar).collect();
    chart::bars(
        &bars,
        &figure(&report.total).1,
        &chart::Axes { times: crate::pages::activity::times(report), value: &unit, legend: &[] },
    )
}

fn jobs(period: &ReportPeriod) -> (Vec<(&'static str, u64)>, String) {
    let counts = [period.failed, period.completed, period.cancelled];
    let [failed, completed, cancelled] = counts.map(text::number);
    let parts = ["faulted", "completed", "pending"].into_iter().zip(counts).collect();
    (parts, format!("Jobs: {completed} completed, {failed} failed, {cancelled} cancelled"))
}

fn durations(period: &ReportPeriod) -> (Vec<(&'static str, u64)>, String) {
    let Some(p95_ms) = period.p95_ms else { return (Vec::new(), "Duration: no jobs".to_owned()) };
    let [average, max] = [period.average_ms, period.max_ms].map(|ms| time::took(ms.unwrap_or_default()));
    (
        vec![("running", p95_ms)],
        format!("Duration: 95 % within {}, {average} on average, longest {max}", time::took(p95_ms)),
    )
}

fn queue(period: &ReportPeriod) -> (Vec<(&'static str, u64)>, String) {
    let (max, average) = (period.queue_max, period.queue_average);
    (vec![("waiting", max)], format!("Queue: at most {}, {average:.1} on average", text::count(max, "job")))
}

fn slots(period: &ReportPeriod) -> (Vec<(&'static str, u64)>, String) {
    let per_mille = (period.slots_percent.unwrap_or_default() * 10.0) as u64;
    let (share, max) = (percent(period.slots_percent), period.slots_busy_max);
    (vec![("running", per_mille)], format!("Slots: {share} in use on average, at most {max} at once"))
}

/// The figures of the charts as a table, the latest first.
fn periods(visit: &Visit, report: &Report) -> Html {
    let rows: Vec<_> = report.periods.iter().rev().filter(|period| period.has_data()).cloned().collect();
    let columns = vec![
        Column::new("From", "from", |row: &ReportPeriod| json!(row.from))
            .cell(|period| time::exact(time_ms(&period.from))),
        Column::number("Completed", "completed", |row: &ReportPeriod| json!(row.completed)),
        Column::number("Failed", "failed", |row: &ReportPeriod| json!(row.failed)),
        Column::duration("P95", "p95Ms", |row: &ReportPeriod| json!(row.p95_ms)).wide(),
        share("Slots", "slotsPercent", |row: &ReportPeriod| row.slots_percent).wide(),
        Column::number("Longest queue", "queueMax", |row: &ReportPeriod| json!(row.queue_max)).wide(),
        share("Nodes online", "availabilityPercent", |row: &ReportPeriod| row.availability_percent).wide(),
        Column::number("Minutes recorded", "recordedMinutes", |row: &ReportPeriod| json!(row.recorded_minutes))
            .hidden(),
    ];
    parts::sheet("Periods", Table::new(visit, "periods", columns).without_search().render(&rows))
}
