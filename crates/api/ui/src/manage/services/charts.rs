//! The load and the number of replicas of a service over time, as bars of equal duration.

use fleet_operations::output::time_ms;
use fleet_operations::services::views::{Service, ServiceLoad};
use maud::{Html, html};

use crate::parts::chart::{self, Bar};
use crate::parts::time;
use crate::visit::Visit;

/// Most bars of a chart, and the least time that one covers, milliseconds.
const BARS_MAX: u64 = 60;
const BAR_MS_MIN: u64 = 10_000;

/// A measure: its name, its unit, and its value in a point.
type Measure = (&'static str, &'static str, fn(&ServiceLoad) -> Option<f64>);

const MEASURES: [Measure; 4] = [
    ("Healthy replicas", "", |point| Some(point.replicas.into())),
    ("Requests", " per second", |point| point.requests_per_second),
    ("Processor", " %", |point| point.cpu_percent),
    ("Memory", " %", |point| point.memory_percent),
];

/// The end of each bar, with the last point until then.
fn sampled<'a>(points: &[(u64, &'a ServiceLoad)]) -> Vec<(u64, &'a ServiceLoad)> {
    let (Some((first, _)), Some((last, _))) = (points.first(), points.last()) else { return Vec::new() };
    let span = last.saturating_sub(*first);
    let step = span.div_ceil(BARS_MAX - 1).max(BAR_MS_MIN);
    let ends = (0..=span / step).rev().map(|back| last - back * step);
    ends.filter_map(|end| Some((end, points.iter().rfind(|(at, _)| *at <= end)?.1))).collect()
}

pub(super) fn all(visit: &Visit, service: &Service) -> Html {
    let points = service.past_load.iter().chain([&service.load]).filter_map(|point| Some((time_ms(&point.at)?, point)));
    let points = sampled(&points.collect::<Vec<_>>());
    let one = |(name, unit, value): Measure| {
        let highest = points.iter().filter_map(|(_, point)| value(point)).reduce(f64::max)?;
        let bar = |(at, point): &(u64, &ServiceLoad)| Bar {
            parts: vec![("running", value(point).map_or(0, |value| (value * 10.0) as u64))],
            title: format!(
                "{}: {}",
                time::utc(*at),
                value(point).map_or_else(|| "unknown".to_owned(), |value| format!("{value}{unit}"))
            ),
            link: visit.here(),
        };
        let now = value(&service.load).map_or_else(|| "unknown".to_owned(), |value| format!("{value}{unit}"));
        let summary = format!("{name}: {now} now, at most {highest}{unit}");
        let times = vec![time::relative(points.first().map(|(at, _)| *at), visit.now_ms()), html! { "now" }];
        let axes = chart::Axes { times, value: &|tenths| (tenths as f64 / 10.0).to_string(), legend: &[] };
        Some(chart::bars(&points.iter().map(bar).collect::<Vec<_>>(), &summary, &axes))
    };
    html! { @for chart in MEASURES.into_iter().filter_map(one) { (chart) } }
}
