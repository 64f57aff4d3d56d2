//! Charts of jobs: their number over time, and their durations.

use fleet_core::Timestamp;
use fleet_operations::jobs::states::JobState;
use fleet_operations::jobs::views::Job;
use fleet_operations::monitor::views::reports::{Report, ReportPeriod};
use fleet_operations::monitor::{Kind, REPORT};
use fleet_operations::output::time_ms;
use fleet_protocol::check::JOB_COUNTS;
use maud::{Html, html};

use super::jobs::address;
use crate::parts::chart::{self, Axes, Bar};
use crate::parts::{state, text, time};
use crate::visit::Visit;

/// Jobs in the chart of durations.
const DURATIONS_MAX: usize = 60;
const HOUR_MS: u64 = 3_600_000;
const RESULTS: [(&str, &str); 3] = [("completed", "completed"), ("faulted", "failed"), ("pending", "cancelled")];

/// The stored counts of jobs for a `daily` or `weekly` report, if the visitor may read them.
pub(super) async fn counts(visit: &Visit, kind: &str) -> Option<Report> {
    Box::pin(visit.glance(REPORT, Kind { kind: kind.to_owned(), jobs_only: true })).await
}

/// Hints if the totals of `report` may lack jobs.
pub(super) fn gap(report: &Report) -> Html {
    let found = report.findings.iter().filter(|finding| finding.name == JOB_COUNTS);
    html! { @for finding in found { p.hint { (text::capital(&finding.detail)) "." } } }
}

/// `12 completed, 1 failed`.
fn summary(period: &ReportPeriod) -> String {
    let counts = [period.completed, period.failed, period.cancelled].into_iter().zip(RESULTS);
    let parts =
        counts.filter(|(count, _)| *count > 0).map(|(count, (_, word))| format!("{} {word}", text::number(count)));
    Some(parts.collect::<Vec<_>>().join(", "))
        .filter(|text| !text.is_empty())
        .unwrap_or_else(|| "No job has ended".to_owned())
}

/// Five labels from the beginning of `report` to the end of its last period.
pub(crate) fn times(report: &Report) -> Vec<Html> {
    let (from_ms, length_ms) =
        (time_ms(&report.total.from).unwrap_or_default(), report.step_ms * report.periods.len() as u64);
    (0..=4).map(|quarter| time::tick(from_ms + length_ms * quarter / 4, report.step_ms > HOUR_MS)).collect()
}

/// The jobs of `report` by the time of their end.
pub(super) fn over_time(visit: &Visit, report: &Report) -> Html {
    let bar = |period: &ReportPeriod| {
        let since = time_ms(&period.from).unwrap_or_default();
        Bar {
            parts: vec![("faulted", period.failed), ("completed", period.completed), ("pending", period.cancelled)],
            title: format!("From {}: {}", time::utc(since), summary(period)),
            link: visit.to("/jobs").with("since", Timestamp(since)).with("until", Timestamp(since + report.step_ms)),
        }
    };
    let axes = Axes { times: times(report), value: &text::number, legend: &RESULTS };
    chart::bars(&report.periods.iter().map(bar).collect::<Vec<_>>(), &summary(&report.total), &axes)
}

/// One bar for each of the latest ended `jobs`, with their success rate; test runs do not count.
pub(super) fn durations(visit: &Visit, jobs: &[Job]) -> Html {
    let has_result = |job: &&Job| !job.is_test() && (job.state == JobState::Completed || job.state.is_failure());
    let ended: Vec<&Job> = jobs.iter().filter(has_result).take(DURATIONS_MAX).collect();
    if let [only] = &ended[..] {
        let percent = if only.state == JobState::Completed { 100 } else { 0 };
        return html! { p.quiet { (percent) " % of 1 ended job completed." } };
    }
    let [newest, .., oldest] = &ended[..] else { return html! {} };
    let took = |job: &Job| job.took_ms(visit.now_ms()).unwrap_or_default();
    let bar = |job: &&Job| Bar {
        parts: vec![(state::tone(&job.state), took(job).max(1))],
        title: format!("{}, {}", state::word(&job.state), time::took(took(job))),
        link: address(visit, job),
    };
    let mut times: Vec<u64> = ended.iter().map(|job| took(job)).collect();
    times.sort_unstable();
    let summary = format!(
        "{} % of the latest {} completed. Median duration {}, longest {}.",
        ended.iter().filter(|job| job.state == JobState::Completed).count() * 100 / ended.len(),
        text::count(ended.len(), "ended job"),
        time::took(times[times.len() / 2]),
        time::took(times[times.len() - 1]),
    );
    let times = [oldest, newest].map(|job| time::relative(time_ms(&job.created_at), visit.now_ms())).into();
    let axes = Axes { times, value: &time::on_scale, legend: &RESULTS[..2] };
    chart::bars(&ended.iter().rev().map(bar).collect::<Vec<_>>(), &summary, &axes)
}
