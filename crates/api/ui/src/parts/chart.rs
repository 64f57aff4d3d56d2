//! Bar charts. Positions are percentages, so a chart fits any width without scaling its text. Pure.

use maud::{Html, html};

use crate::address::Address;

/// The height of the highest bar, pixels.
const HEIGHT: u64 = 120;

/// A bar.
pub(crate) struct Bar {
    /// Its parts from the bottom up: the tone of a state, and a value.
    pub(crate) parts: Vec<(&'static str, u64)>,
    /// Shown on hover.
    pub(crate) title: String,
    pub(crate) link: Address,
}

/// The scales of a chart.
pub(crate) struct Axes<'a> {
    /// The labels below the bars, evenly spread from the left end to the right one.
    pub(crate) times: Vec<Html>,
    /// Writes a value with its unit.
    pub(crate) value: &'a dyn Fn(u64) -> String,
    /// The tones of the parts with their meanings; empty if there is only one.
    pub(crate) legend: &'a [(&'a str, &'a str)],
}

/// The top of the scale: at least `highest`, and with a round half.
fn top_of_scale(highest: u64) -> u64 {
    let step = 10_u64.pow(highest.max(1).ilog10());
    let tops = [10, 12, 16, 20, 30, 40, 50, 60, 80, 100].map(|tenths| step.saturating_mul(tenths) / 10);
    tops.into_iter().find(|top| *top >= highest && top.is_multiple_of(2)).unwrap_or(highest)
}

/// Colors with their meanings.
pub(crate) fn legend(entries: &[(&str, &str)]) -> Html {
    html! {
        @if !entries.is_empty() {
            div.legend.small.quiet aria-hidden="true" { @for (tone, word) in entries { span { i class=(tone) {} (word) } } }
        }
    }
}

/// `bars` from left to right. `summary` is the chart in words.
pub(crate) fn bars(bars: &[Bar], summary: &str, axes: &Axes<'_>) -> Html {
    let highest = bars.iter().map(|bar| bar.parts.iter().map(|(_, value)| value).sum::<u64>()).max().unwrap_or(0);
    let highest = top_of_scale(highest);
    let step = 100.0 / bars.len().max(1) as f64;
    let rectangles = |position: usize, bar: &Bar| {
        let (left, mut top) = (step * position as f64, HEIGHT + 8);
        let parts = bar.parts.iter().filter(|(_, value)| *value > 0).map(|(tone, value)| {
            // A single failure among thousands of jobs stays visible.
            let height = (value * HEIGHT / highest).max(3);
            top = top.saturating_sub(height);
            (tone, top, height)
        });
        html! {
            @for (tone, top, height) in parts {
                rect class=(tone) x={ (format!("{left:.2}")) "%" } width={ (format!("{:.2}", step * 0.8)) "%" } y=(top)
                    height=(height) rx="2" {}
            }
        }
    };
    html! {
        figure.chart {
            figcaption { (summary) (legend(axes.legend)) }
            div.scale.small.quiet aria-hidden="true" { @for value in [highest, highest / 2, 0] { span { ((axes.value)(value)) } } }
            // The tables of the page lead to the same jobs, so keyboards and screen readers skip the bars.
            svg width="100%" height=(HEIGHT + 8) aria-hidden="true" {
                @for y in [8, 8 + HEIGHT / 2] { line x2="100%" y1=(y) y2=(y) {} }
                @for (position, bar) in bars.iter().enumerate() {
                    g data-row=(bar.link) { title { (bar.title) } (rectangles(position, bar)) }
                }
            }
            div.ticks.small.quiet { @for time in &axes.times { span { (time) } } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn scale_is_round_and_holds_the_highest_bar() {
        assert_eq!([0, 1, 3, 9, 11, 415, 1_000].map(top_of_scale), [2, 2, 4, 10, 12, 500, 1_000]);
    }
}
