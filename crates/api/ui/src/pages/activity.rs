//! Charts of jobs: their number over time, and their durations.

use fleet_core::Timestamp;
use maud::{Markup, html};
use serde_json::Value;

use super::jobs::{address, duration_ms};
use crate::fields::Fields;
use crate::parts::chart::{self, Bar};
use crate::parts::{state, text, time};
use crate::visit::Visit;

const BARS: u64 = 24;
/// Jobs in the chart of durations.
const DURATIONS_MAX: usize = 60;

fn number_in(jobs: &[&Value], tone: &str) -> u64 {
    jobs.iter().filter(|job| state::tone(job.text("state")) == tone).count() as u64
}

/// `12 completed, 1 failed`.
fn summary(jobs: &[&Value]) -> String {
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
pub(super) fn over_time(visit: &Visit, jobs: &[Value], from_ms: u64) -> Markup {
    let step = visit.now_ms().saturating_sub(from_ms).div_ceil(BARS).max(1);
    let bar = |position: u64| {
        let (since, until) = (from_ms + position * step, from_ms + (position + 1) * step);
        let place =
            |job: &Value| (job.time("createdAt").unwrap_or_default().saturating_sub(from_ms) / step).min(BARS - 1);
        let jobs: Vec<&Value> = jobs.iter().filter(|job| place(job) == position).collect();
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
pub(super) fn durations(visit: &Visit, jobs: &[Value]) -> Markup {
    let has_result = |job: &&Value| matches!(state::tone(job.text("state")), "completed" | "faulted");
    let ended: Vec<&Value> = jobs.iter().filter(has_result).take(DURATIONS_MAX).collect();
    let [newest, .., oldest] = &ended[..] else { return html! {} };
    let took = |job: &Value| duration_ms(job, visit.now_ms()).unwrap_or_default();
    let bar = |job: &&Value| Bar {
        parts: vec![(state::tone(job.text("state")), took(job).max(1))],
        title: format!("{}, {}", state::word(job.text("state")), time::took(took(job))),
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
    let ends = [oldest, newest].map(|job| time::relative(job.time("createdAt"), visit.now_ms()));
    chart::bars(&ended.iter().rev().map(bar).collect::<Vec<_>>(), &summary, ends)
}
