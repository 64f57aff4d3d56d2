//! Bar charts. Positions are percentages, so a chart fits any width without scaling its text. Pure.

use maud::{Markup, html};

use crate::address::Address;

/// The height of the highest bar, pixels.
const HEIGHT: u64 = 96;

/// A bar.
pub(crate) struct Bar {
    /// Its parts from the bottom up: the tone of a state, and a value.
    pub(crate) parts: Vec<(&'static str, u64)>,
    /// Shown on hover.
    pub(crate) title: String,
    pub(crate) link: Address,
}

/// `bars` from left to right. `summary` is the chart in words, `ends` the labels below its ends.
pub(crate) fn bars(bars: &[Bar], summary: &str, ends: [Markup; 2]) -> Markup {
    let highest =
        bars.iter().map(|bar| bar.parts.iter().map(|(_, value)| value).sum::<u64>()).max().unwrap_or(0).max(1);
    let places = bars.len().max(24);
    let step = 100.0 / places as f64;
    let rectangles = |position: usize, bar: &Bar| {
        let (left, mut top) = (step * (places - bars.len() + position) as f64, HEIGHT + 8);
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
    let [left, right] = ends;
    html! {
        figure.chart {
            figcaption { (summary) }
            // The tables of the page lead to the same jobs, so keyboards and screen readers skip the bars.
            svg width="100%" height=(HEIGHT + 8) aria-hidden="true" {
                @for (position, bar) in bars.iter().enumerate() {
                    g data-row=(bar.link) { title { (bar.title) } (rectangles(position, bar)) }
                }
            }
            div.small.quiet { span { (left) } span { (right) } }
        }
    }
}
