//! Reports from the history: figures by period, a forecast for the disks, and findings. Pure.

use std::ops::RangeInclusive;

use fleet_checks::report::findings;
use fleet_core::{Error, ErrorKind, Timestamp};
use fleet_model::time::record::SetBack;
use fleet_protocol::check::{Check, JOB_COUNTS, WORKFLOW_FIGURES, messages};
use fleet_protocol::pb::v1;

use super::tally::NAMESPACES_MAX;
use super::workflows::RECORDED_MAX;
use super::{DAY_MS, HOUR_MS, Hour, Tally};

/// The history that a forecast needs.
const FORECAST_FROM_MS: u64 = 6 * HOUR_MS;
/// How long a clock is assumed to have been wrong. Without a limit, a clock that was years ahead would cause years of warnings.
const WRONG_CLOCK_MS: u64 = 30 * DAY_MS;

/// A kind of report: its name, and the number and length of its periods. Periods start at full hours or days in UTC.
#[derive(Clone, Copy, Debug)]
pub struct Kind(&'static str, u64, u64);

const KINDS: [Kind; 4] = [
    Kind("daily", 24, HOUR_MS),
    Kind("weekly", 28, 6 * HOUR_MS),
    Kind("monthly", 30, DAY_MS),
    Kind("capacity", 90, DAY_MS),
];

impl Kind {
    /// The kind called `name`; the daily report if that is empty.
    ///
    /// # Errors
    /// `InvalidInput` if there is none.
    pub fn named(name: &str) -> Result<Self, Error> {
        KINDS.into_iter().find(|kind| name.is_empty() || kind.0.eq_ignore_ascii_case(name)).ok_or_else(|| {
            Error::new(ErrorKind::InvalidInput, "kind: it must be daily, weekly, monthly or capacity")
                .with_next_step("The security report is an operation of its own: `report security`.")
        })
    }

    /// The start of a report that ends `now`. Its last period is the current one.
    pub fn start_ms(self, now: Timestamp) -> u64 {
        let Self(_, count, step_ms) = self;
        (now.0 - now.0 % step_ms).saturating_sub((count - 1) * step_ms)
    }
}

/// The report of `site` from its `hours`, oldest first, and the current health of its `nodes`.
pub fn of(kind: Kind, site: &str, hours: &[Hour], nodes: &[v1::NodeHealth], now: Timestamp) -> v1::SiteReport {
    let (Kind(name, count, step_ms), from_ms) = (kind, kind.start_ms(now));
    let hours: Vec<&Hour> = hours.iter().filter(|hour| (from_ms..=now.0).contains(&hour.from_ms)).collect();
    let sum = |from_ms: u64, length_ms: u64| {
        let mut sum = Tally::default();
        let within = hours.iter().filter(|hour| (from_ms..from_ms + length_ms).contains(&hour.from_ms));
        within.for_each(|hour| sum.add(&hour.tally));
        sum
    };
    let starts = (0..count).map(|number| from_ms + number * step_ms);
    let all = sum(from_ms, count * step_ms);
    let mut measured: Vec<_> = nodes.iter().filter_map(|node| Some((node.disk_percent?, node))).collect();
    measured.sort_by(|(one, _), (other, _)| other.total_cmp(one));
    let disks: Vec<_> = measured.into_iter().map(|(_, node)| forecast(node, &hours, now)).collect();
    let total = all.period(from_ms);
    let findings = findings(&total, &disks, nodes);
    v1::SiteReport {
        kind: name.to_owned(),
        site: site.to_owned(),
        status: if findings.is_empty() { "healthy" } else { "degraded" }.to_owned(),
        to_ms: now.0,
        data_from_ms: hours.first().map_or(0, |hour| hour.first_ms),
        step_ms,
        total: Some(total),
        periods: starts.map(|from_ms| sum(from_ms, step_ms).period(from_ms)).collect(),
        failures: all.failures(),
        disks,
        findings: messages(findings.into_iter().chain(gaps(&hours))),
        workflows: super::workflows::Workflows::sum(hours.iter().map(|hour| &hour.tally.workflows)),
        namespaces: Vec::new(),
    }
}

/// The findings about jobs for which the `hours` had no room. They do not degrade the site.
fn gaps(hours: &[&Hour]) -> Vec<Check> {
    let next_step = "Run `fleetctl job list --workflow NAME` for all jobs of a workflow.";
    let mut gaps = Vec::new();
    if hours.iter().any(|hour| hour.tally.may_lack_jobs) {
        let detail =
            format!("the counts may lack jobs, because a site records only {NAMESPACES_MAX} namespaces per hour");
        gaps.push(Check::warn(JOB_COUNTS, detail, next_step));
    }
    if hours.iter().any(|hour| hour.tally.lacks_workflows()) {
        let detail =
            format!("the figures by workflow lack jobs, because a site records only {RECORDED_MAX} workflows per hour");
        gaps.push(Check::warn(WORKFLOW_FIGURES, detail, next_step));
    }
    gaps
}

/// The finding about a correction of the site's time, if `period_ms` has its new time or the last wrong days. It does not
/// degrade the site.
pub(crate) fn wrong_clock(SetBack { from, to }: SetBack, period_ms: &RangeInclusive<u64>) -> Option<Check> {
    let first_wrong_ms = to.0.max(from.0.saturating_sub(WRONG_CLOCK_MS));
    let has_wrong_days = *period_ms.start() <= from.0 && first_wrong_ms <= *period_ms.end();
    (period_ms.contains(&to.0) || has_wrong_days).then(|| {
        let detail =
            format!("jobs may be missing or in the wrong period, because the clock was set back from {from} to {to}");
        Check::warn(JOB_COUNTS, detail, "Run `fleetctl job list` for all jobs.")
    })
}

/// The trend is a straight line through all measurements (least squares), so that one cleanup does not hide it.
fn forecast(node: &v1::NodeHealth, hours: &[&Hour], now: Timestamp) -> v1::DiskForecast {
    let recorded = hours.iter().filter_map(|hour| Some((hour.until_ms, *hour.disks.get(&node.node)?)));
    let measured: Vec<(u64, u64)> = recorded.chain([(now.0, node.disk_used_bytes)]).collect();
    let is_enough = measured.first().is_some_and(|(first_ms, _)| first_ms + FORECAST_FROM_MS <= now.0);
    let growth = is_enough.then(|| {
        let points = || measured.iter().map(|(at_ms, used)| (*at_ms as f64 / DAY_MS as f64, *used as f64));
        let mean_day = points().map(|(day, _)| day).sum::<f64>() / measured.len() as f64;
        let spread: f64 = points().map(|(day, _)| (day - mean_day).powi(2)).sum();
        let now_used = node.disk_used_bytes as f64;
        (points().map(|(day, used)| (day - mean_day) * (used - now_used)).sum::<f64>() / spread).round() as i64
    });
    v1::DiskForecast {
        node: node.node.clone(),
        used_bytes: node.disk_used_bytes,
        free_bytes: node.disk_free_bytes,
        growth_bytes_per_day: growth,
        days_until_full: growth.and_then(|growth| node.disk_free_bytes.checked_div(growth.try_into().ok()?)),
    }
}

#[cfg(test)]
mod tests {
    use fleet_model::jobs::record::JobState;

    use super::*;

    /// One job for each of the `workflows`, which are spread over the `namespaces`.
    fn tally_of(workflows: usize, namespaces: usize) -> Tally {
        let mut tally = Tally::default();
        for number in 0..workflows {
            let workflow = format!("team-{}/flow-{number}", number % namespaces);
            tally.count_job(JobState::Completed, &workflow, None);
            tally.count_for_namespace(JobState::Completed, &workflow);
            tally.workflows.count(&workflow, false, 0, 0);
        }
        tally
    }

    #[test]
    fn only_a_correction_within_the_report_is_a_finding() {
        let set_back = SetBack { from: Timestamp(90 * DAY_MS), to: Timestamp(DAY_MS) };
        let days =
            [1, 2, 59, 89, 90, 91].map(|day| wrong_clock(set_back, &(day * DAY_MS..=day * DAY_MS + HOUR_MS)).is_some());
        assert_eq!(days, [true, false, false, true, true, false]);
    }

    #[test]
    fn report_says_when_an_hour_had_no_room() {
        for (tally, expected) in [
            (tally_of(200, 200), vec![]),
            (tally_of(200, 200).within(&["team-0".to_owned()]), vec![]),
            (tally_of(201, 201), vec![WORKFLOW_FIGURES]),
            (tally_of(201, 2).within(&["team-0".to_owned()]), vec![WORKFLOW_FIGURES]),
            (tally_of(201, 2).within(&["team-1".to_owned()]), vec![]),
            (tally_of(201, 201).within(&["team-200".to_owned()]), vec![JOB_COUNTS]),
        ] {
            let report = of(KINDS[0], "plant", &[Hour { tally, ..Hour::empty(DAY_MS) }], &[], Timestamp(DAY_MS));
            let names: Vec<&str> = report.findings.iter().map(|finding| finding.name.as_str()).collect();
            assert_eq!((names, report.status.as_str()), (expected, "healthy"));
        }
    }
}
