//! Samples of metrics, and their recent values. Pure.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use fleet_core::BootInstant;

use crate::labels::{Labels, NODE};
use crate::limits::SAMPLES_MAX;

/// 1 for each node that has responded to the leader, else 0.
pub const UP: &str = "up";

/// Metrics of the whole site. Only the leader's values count, without a node, so their alerts outlast a change of the leader.
const OF_SITE: [&str; 16] = [
    "error_rate",
    "fleet_backup_age_seconds",
    "fleet_backup_failed",
    "fleet_connections_refused",
    "fleet_outbox_bytes",
    "fleet_outbox_jobs",
    "fleet_outbox_oldest_seconds",
    "fleet_reports_waiting",
    "fleet_polls_failing",
    "fleet_site_on_hold",
    "fleet_site_others_blocked",
    "fleet_stream_lag",
    "job_queue_depth",
    "robot_availability",
    "workflow_duration_p95",
    "workflow_success_rate",
];

/// The value of a series at one time.
#[derive(Clone, Debug, PartialEq)]
pub struct Sample {
    /// Name of the metric.
    pub metric: String,
    /// The labels of the series.
    pub labels: Labels,
    /// The value.
    pub value: f64,
}

/// The samples of the `wanted` metrics in the text format of Prometheus.
pub fn parse(text: &str, wanted: &[String]) -> Vec<Sample> {
    let read = |line: &str| {
        let (metric, rest) = line.split_at(line.find(['{', ' '])?);
        wanted.iter().find(|wanted| *wanted == metric)?;
        let (labels, rest) = rest.strip_prefix('{').map_or(Some((Labels::new(), rest)), parse_labels)?;
        Some(Sample { metric: metric.to_owned(), labels, value: rest.split_whitespace().next()?.parse().ok()? })
    };
    text.lines().filter_map(read).take(SAMPLES_MAX).collect()
}

/// The labels up to the closing brace, and the text after it.
fn parse_labels(mut text: &str) -> Option<(Labels, &str)> {
    let mut labels = Labels::new();
    loop {
        if let Some(rest) = text.strip_prefix('}') {
            return Some((labels, rest));
        }
        let (name, rest) = text.split_once("=\"")?;
        let (value, rest) = unquote(rest, '"')?;
        labels.insert(name.to_owned(), value);
        text = rest.trim_start_matches(',');
    }
}

/// The text up to the closing `quote` with its escapes replaced, and the text after it.
pub(crate) fn unquote(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut signs) = (String::new(), text.chars());
    loop {
        match signs.next()? {
            sign if sign == quote => return Some((value, signs.as_str())),
            '\\' if quote != '`' => match signs.next()? {
                'n' => value.push('\n'),
                sign @ ('\\' | '"' | '\'') => value.push(sign),
                sign => value.extend(['\\', sign]),
            },
            sign => value.push(sign),
        }
    }
}

/// What the leader has learned about one node.
#[derive(Clone, Debug, Default)]
pub struct NodeReport {
    /// Its name.
    pub name: String,
    /// Whether it is the leader.
    pub is_leader: bool,
    /// Whether it has responded.
    pub is_up: bool,
    /// Whether it has responded that it is healthy.
    pub is_healthy: bool,
    /// Whether gossip reports it as alive.
    pub is_alive: bool,
    /// Its metrics.
    pub samples: Vec<Sample>,
}

impl NodeReport {
    /// The series that rules see: its metrics and its state, with the labels `node` and `instance`.
    pub fn into_samples(self) -> impl Iterator<Item = Sample> {
        let Self { name, is_leader, is_up, is_healthy, is_alive, samples } = self;
        let state =
            [(UP, is_up), ("fleet_node_healthy", is_healthy), ("fleet_node_alive", is_alive)].map(|(metric, is)| {
                Sample { metric: metric.to_owned(), labels: Labels::new(), value: u8::from(is).into() }
            });
        samples.into_iter().chain(state).filter_map(move |mut sample| {
            if OF_SITE.contains(&sample.metric.as_str()) {
                return is_leader.then_some(sample);
            }
            sample.labels.extend([NODE, "instance"].map(|label| (label.to_owned(), name.clone())));
            Some(sample)
        })
    }
}

/// The values of one series, oldest first.
type Points = VecDeque<(BootInstant, f64)>;

/// The recent values of all series.
#[derive(Debug, Default)]
pub struct History {
    now: BootInstant,
    metrics: BTreeMap<String, BTreeMap<Labels, Points>>,
}

impl History {
    /// Adds the samples of `now`. `ranges` has the metrics to keep, and for how long.
    pub fn record(&mut self, now: BootInstant, samples: Vec<Sample>, ranges: &BTreeMap<String, Duration>) {
        self.now = now;
        for Sample { metric, labels, value } in samples {
            self.metrics.entry(metric).or_default().entry(labels).or_default().push_back((now, value));
        }
        self.metrics.retain(|metric, series| {
            let Some(range) = ranges.get(metric) else { return false };
            series.retain(|_, points| {
                points.retain(|(at, _)| now.saturating_since(*at) <= *range);
                !points.is_empty()
            });
            true
        });
    }

    /// The series of `metric` that exist now, with their values.
    pub(crate) fn current(&self, metric: &str) -> impl Iterator<Item = (&Labels, f64)> {
        let series = self.metrics.get(metric).into_iter().flatten();
        series.filter_map(|(labels, points)| Some((labels, points.back().filter(|(at, _)| *at == self.now)?.1)))
    }

    /// The growth of each counter of `metric` within `range`, and the time between its first and last value there.
    pub(crate) fn growth(&self, metric: &str, range: Duration) -> impl Iterator<Item = (&Labels, f64, Duration)> {
        self.metrics.get(metric).into_iter().flatten().filter_map(move |(labels, points)| {
            let mut recent = points.iter().copied().filter(|(at, _)| self.now.saturating_since(*at) <= range);
            let first = recent.next()?;
            // A lower value means that the counter has restarted at 0.
            let (last, growth) = recent.fold((first, 0.0), |(before, growth), point| {
                (point, growth + if point.1 < before.1 { point.1 } else { point.1 - before.1 })
            });
            (last.0 > first.0).then(|| (labels, growth, last.0.saturating_since(first.0)))
        })
    }
}
