//! Charts of jobs: their number over time, and their durations.

use fleet_core::Timestamp;
use fleet_operations::views::job::Job;
use fleet_operations::views::time_ms;
use maud::{Markup, html};

use super::jobs::address;
use crate::parts::chart::{self, Bar};
use crate::parts::{state, text, time};
use crate::visit::Visit;

const BARS: u64 = 24;
/// Jobs in the chart of durations.
const DURATIONS_MAX: usize = 60;

fn number_in(jobs: &[&Job], tone: &str) -> u64 {
    jobs.iter().filter(|job| state::tone(&job.state) == tone).count() as u64
}

/// `12 completed, 1 failed`.
fn summary(jobs: &[&Job]) -> String {
    let (completed, failed) = (number_in(jobs, "completed"), number_in(jobs, "faulted"));
    let others = jobs.len() as u64 - completed - failed;
    let parts = [(completed, "completed"), (failed, "failed"), (others, "unfinished or cancelled")];
    let parts: Vec<_> = parts
        .iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, word)| format!("{} {word}", text::number(*count)))
        .collect();
    if parts.is_empty() { "No jobs".to_owned() } else { parts.join(", ") }
}

/// The `jobs` by the time of their submission, from `from_ms` until now.
pub(super) fn over_time(visit: &Visit, jobs: &[Job], from_ms: u64) -> Markup {
    let step = visit.now_ms().saturating_sub(from_ms).div_ceil(BARS).max(1);
    let bar = |position: u64| {
        let (since, until) = (from_ms + position * step, from_ms + (position + 1) * step);
        let place =
            |job: &Job| (time_ms(&job.created_at).unwrap_or_default().saturating_sub(from_ms) / step).min(BARS - 1);
        let jobs: Vec<&Job> = jobs.iter().filter(|job| place(job) == position).collect();
        Bar {
            parts: ["faulted", "completed", "running", "waiting", "pending"]
                .map(|tone| (tone, number_in(&jobs, tone)))
                .to_vec(),
            title: format!("From {}: {}", time::utc(since), summary(&jobs)),
            link: visit.to("/jobs").with("since", Timestamp(since)).with("until", Timestamp(until)),
        }
    };
    let ends = [time::relative(Some(from_ms), visit.now_ms()), html! { "now" }];
    chart::bars(&(0..BARS).map(bar).collect::<Vec<_>>(), &summary(&jobs.iter().collect::<Vec<_>>()), ends)
}

/// One bar for each of the latest ended `jobs`, with their success rate; nothing if fewer than two have ended.
pub(super) fn durations(visit: &Visit, jobs: &[Job]) -> Markup {
    let has_result = |job: &&Job| matches!(state::tone(&job.state), "completed" | "faulted");
    let ended: Vec<&Job> = jobs.iter().filter(has_result).take(DURATIONS_MAX).collect();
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
        number_in(&ended, "completed") * 100 / ended.len() as u64,
        text::count(ended.len(), "ended job"),
        time::took(times[times.len() / 2]),
        time::took(times[times.len() - 1]),
    );
    let ends = [oldest, newest].map(|job| time::relative(time_ms(&job.created_at), visit.now_ms()));
    chart::bars(&ended.iter().rev().map(bar).collect::<Vec<_>>(), &summary, ends)
}
