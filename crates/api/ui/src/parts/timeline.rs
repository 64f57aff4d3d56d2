//! The timeline: one row per task, with a bar for each attempt and each wait. Pure.

use std::collections::BTreeMap;

use maud::{Html, html};

use super::{chart, state, time};
use crate::address::Address;

/// Places at which a bar can begin. Bars of one kind at the same place are drawn as one, so a row has a bounded size.
const PLACES: u64 = 200;
/// Levels of nesting that are indented.
const LEVELS_MAX: usize = 4;
/// The classes of bars, with their meanings.
const LEGEND: [(&str, &str); 5] = [
    ("completed", "completed"),
    ("faulted", "failed"),
    ("running", "running"),
    ("waiting wait", "waiting"),
    ("pending", "skipped or cancelled"),
];

/// A time during which a task ran or waited.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Span {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: u64,
    /// The tone of its state.
    pub(crate) tone: &'static str,
    pub(crate) is_wait: bool,
}

/// A row.
pub(crate) struct Row {
    pub(crate) label: Html,
    pub(crate) link: Address,
    pub(crate) state: String,
    pub(crate) level: usize,
    pub(crate) is_selected: bool,
    pub(crate) spans: Vec<Span>,
}

pub(crate) fn timeline(rows: &[Row]) -> Html {
    let whole = extent(rows.iter().flat_map(|row| &row.spans)).unwrap_or_default();
    let is_shown = |tone: &str| {
        rows.iter()
            .flat_map(|row| &row.spans)
            .any(|span| tone == if span.tone == "waiting" { "waiting wait" } else { span.tone })
    };
    let legend: Vec<_> = LEGEND.into_iter().filter(|(tone, _)| is_shown(tone)).collect();
    html! {
        ol.timeline {
            li.axis aria-hidden="true" {
                span {}
                div.ticks.small.quiet { @for quarter in 0..=4 { span { (time::on_scale((whole.1 - whole.0) * quarter / 4)) } } }
            }
            @for row in rows {
                li.selected[row.is_selected] data-row=(row.link) {
                    a class={ "level-" (row.level.min(LEVELS_MAX)) " state " (state::tone(&row.state)) } href=(row.link) data-stay
                        aria-current=[row.is_selected.then_some("true")] {
                        span.label { (row.label) } span.unseen { ", " (state::word(&row.state)) }
                    }
                    svg height="28" aria-hidden="true" { (bars(&row.spans, whole)) }
                    span.quiet.number {
                        @if row.spans.is_empty() { "–" } @else { (time::took(covered_ms(&row.spans))) }
                    }
                }
            }
        }
        (chart::legend(&legend))
    }
}

/// The first and the last time of `spans`.
fn extent<'a>(spans: impl IntoIterator<Item = &'a Span>) -> Option<(u64, u64)> {
    let times = spans.into_iter().map(|span| (span.from_ms, span.to_ms.max(span.from_ms)));
    times.reduce(|(from, to), (other_from, other_to)| (from.min(other_from), to.max(other_to)))
}

/// The time that `spans` cover, without the gaps between them.
fn covered_ms(spans: &[Span]) -> u64 {
    let mut times: Vec<_> = spans.iter().map(|span| (span.from_ms, span.to_ms)).collect();
    times.sort_unstable();
    times.into_iter().fold((0, 0), |(sum, end), (from, to)| (sum + to.saturating_sub(from.max(end)), to.max(end))).0
}

fn bars(spans: &[Span], (from, to): (u64, u64)) -> Html {
    let place = |ms: u64| ms.saturating_sub(from) * PLACES / (to - from).max(1);
    // Later keys are drawn on top: runs above waits, failures above all.
    let mut bars = BTreeMap::new();
    for span in spans {
        let begin = place(span.from_ms).min(PLACES - 2);
        let key = (!span.is_wait && span.tone != "waiting", span.tone == "faulted", begin, span.tone);
        let bar = bars.entry(key).or_insert((begin + 2, 0));
        *bar = (bar.0.max(place(span.to_ms)), bar.1.max(span.to_ms.saturating_sub(span.from_ms)));
    }
    let percent = |places: u64| format!("{}%", places as f64 * 100.0 / PLACES as f64);
    html! {
        @for ((is_run, _, begin, tone), (end, ms)) in bars {
            rect class={ (tone) @if !is_run { " wait" } } x=(percent(begin)) width=(percent(end - begin)) y="7" height="14" rx="2" {
                title { @if !is_run { "waited " } @else if tone == "faulted" { "failed after " } (time::took(ms)) }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn gaps_and_overlaps_do_not_count() {
        let spans =
            [(50, 60), (0, 10), (5, 12)].map(|(from_ms, to_ms)| Span { from_ms, to_ms, tone: "", is_wait: false });
        assert_eq!(covered_ms(&spans), 22);
    }

    #[test]
    fn failure_stays_visible_among_twenty_thousand_runs() {
        let span = |at: u64| Span {
            from_ms: at,
            to_ms: at + 1,
            tone: if at == 7 { "faulted" } else { "completed" },
            is_wait: false,
        };
        let drawn = bars(&(0..20_000).map(span).collect::<Vec<_>>(), (0, 20_000)).into_string();
        assert!(drawn.matches("<rect").count() <= 200);
        assert!(drawn.rsplit("<rect").next().unwrap().contains("faulted"), "it is drawn last");
    }
}
