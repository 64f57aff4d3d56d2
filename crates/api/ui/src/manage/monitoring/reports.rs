//! The tabs with the recorded history: charts by period, disks and findings.

use fleet_core::{Error, Timestamp};
use fleet_operations::views::growth;
use maud::{Markup, html};
use serde_json::{Value, json};

use super::{Tab, address, bytes, findings, percent, read, share};
use crate::fields::Fields;
use crate::manage::workflow_link;
use crate::parts::chart::{self, Bar};
use crate::parts::json_table::{Column, Table};
use crate::parts::{self, text, time};
use crate::visit::Visit;

const KINDS: [(&str, &str); 3] = [("daily", "24 hours"), ("weekly", "7 days"), ("monthly", "30 days")];

/// The parts of the bar of a period, and their meaning in words.
type Figure = fn(&Value) -> (Vec<(&'static str, u64)>, String);

pub(super) async fn history(visit: &Visit) -> Result<Tab, Error> {
    let (kind, length) = KINDS.into_iter().find(|(kind, _)| *kind == visit.query("kind")).unwrap_or(KINDS[0]);
    let report = read(visit, "report", json!({ "kind": kind })).await?;
    let kinds = KINDS.map(|(other, label)| (label, address(visit, "report").with("kind", other), other == kind));
    let columns = vec![
        Column::new("Workflow", "workflow").cell(|row| workflow_link(visit, row.text("workflow"))),
        Column::number("Failed", "failed"),
    ];
    let failures = Table::new(visit, "failures", columns).brief().render(report.items("failures"));
    let content = html! {
        (findings("Findings", report.items("findings")))
        section.sheet {
            (parts::tabs("Period", kinds))
            @for figure in [jobs as Figure, durations, queue] { (chart(visit, &report, figure)) }
        }
        @if !report.items("failures").is_empty() { (parts::sheet("Failed jobs", failures)) }
        (periods(visit, &report))
    };
    let ended: u64 = ["completed", "failed", "cancelled"].iter().map(|key| report["total"].number(key)).sum();
    Ok(Tab { title: format!("{} ended in {length}", text::count(ended, "job")), details: coverage(&report), content })
}

pub(super) async fn capacity(visit: &Visit) -> Result<Tab, Error> {
    let report = read(visit, "report", json!({ "kind": "capacity" })).await?;
    let columns = vec![
        Column::new("Node", "node"),
        bytes("Used", "usedBytes").wide(),
        bytes("Free", "freeBytes"),
        Column::number("Per day", "growthBytesPerDay")
            .wide()
            .cell(|disk| html! { (disk["growthBytesPerDay"].as_i64().map(growth).unwrap_or_default()) }),
        Column::number("Full in", "daysUntilFull").cell(|disk| match disk["daysUntilFull"].as_u64() {
            Some(days) => html! { (text::count(days, "day")) },
            None if disk["growthBytesPerDay"].is_null() => html! { span.quiet { "needs 6 h of history" } },
            None => html! { span.quiet { "not growing" } },
        }),
    ];
    let content = html! {
        (findings("Findings", report.items("findings")))
        section.sheet { @for figure in [slots as Figure, queue] { (chart(visit, &report, figure)) } }
        (parts::sheet("Disks", Table::new(visit, "disks", columns).without_search().render(report.items("disks"))))
        (periods(visit, &report))
    };
    Ok(Tab { title: "Capacity in 90 days".to_owned(), details: coverage(&report), content })
}

/// The part of the report that has data.
fn coverage(report: &Value) -> String {
    let recorded = time::took(report.number("/total/recordedMinutes").saturating_mul(60_000));
    let since = |from_ms| format!("{recorded} recorded since {}", time::utc(from_ms));
    report.time("dataFrom").map_or_else(|| "No data yet".to_owned(), since)
}

fn has_data(period: &Value) -> bool {
    ["recordedMinutes", "completed", "failed"].iter().any(|key| period.number(key) > 0)
}

fn chart(visit: &Visit, report: &Value, figure: Figure) -> Markup {
    let bar = |period: &Value| {
        let (since, (parts, words)) = (period.time("from").unwrap_or_default(), figure(period));
        let until = since + report.number("stepMs");
        Bar {
            parts,
            title: format!("From {}. {}", time::utc(since), if has_data(period) { &words } else { "No data" }),
            link: visit.to("/jobs").with("since", Timestamp(since)).with("until", Timestamp(until)),
        }
    };
    let bars: Vec<Bar> = report.items("periods").iter().map(bar).collect();
    chart::bars(&bars, &figure(&report["total"]).1, [time::exact(report.time("/total/from")), html! { "now" }])
}

fn jobs(period: &Value) -> (Vec<(&'static str, u64)>, String) {
    let counts = ["failed", "completed", "cancelled"].map(|key| period.number(key));
    let [failed, completed, cancelled] = counts.map(text::number);
    let parts = ["faulted", "completed", "pending"].into_iter().zip(counts).collect();
    (parts, format!("Jobs: {completed} completed, {failed} failed, {cancelled} cancelled"))
}

fn durations(period: &Value) -> (Vec<(&'static str, u64)>, String) {
    let [average, p95, max] = ["averageMs", "p95Ms", "maxMs"].map(|key| time::took(period.number(key)));
    let words = format!("Duration: 95 % within {p95}, {average} on average, longest {max}");
    (
        vec![("running", period.number("p95Ms"))],
        if period["p95Ms"].is_null() { "Duration: no jobs".to_owned() } else { words },
    )
}

fn queue(period: &Value) -> (Vec<(&'static str, u64)>, String) {
    let (max, average) = (period.number("queueMax"), period["queueAverage"].as_f64().unwrap_or_default());
    (vec![("waiting", max)], format!("Queue: at most {}, {average:.1} on average", text::count(max, "job")))
}

fn slots(period: &Value) -> (Vec<(&'static str, u64)>, String) {
    let per_mille = (period["slotsPercent"].as_f64().unwrap_or_default() * 10.0) as u64;
    let (share, max) = (percent(&period["slotsPercent"]), period.number("slotsBusyMax"));
    (vec![("running", per_mille)], format!("Slots: {share} in use on average, at most {max} at once"))
}

/// The figures of the charts as a table, the latest first.
fn periods(visit: &Visit, report: &Value) -> Markup {
    let rows: Vec<Value> = report.items("periods").iter().rev().filter(|period| has_data(period)).cloned().collect();
    let columns = vec![
        Column::new("From", "from").cell(|period| time::exact(period.time("from"))),
        Column::number("Completed", "completed"),
        Column::number("Failed", "failed"),
        Column::duration("P95", "p95Ms").wide(),
        share("Slots", "slotsPercent").wide(),
        Column::number("Longest queue", "queueMax").wide(),
        share("Nodes online", "availabilityPercent").wide(),
        Column::number("Minutes recorded", "recordedMinutes").hidden(),
    ];
    parts::sheet("Periods", Table::new(visit, "periods", columns).without_search().render(&rows))
}
