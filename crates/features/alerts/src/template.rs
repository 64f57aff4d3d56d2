//! The texts of labels and annotations, with `{{ $labels.NAME }}` and `{{ $value }}`. Pure.

use std::time::Duration;

use crate::labels::{Labels, is_name, value_of};

/// Decimal places of a value without a format.
const PLACES: usize = 2;

#[derive(Clone, Debug, Default, PartialEq)]
pub(crate) struct Template(Vec<Part>);

#[derive(Clone, Debug, PartialEq)]
enum Part {
    Text(String),
    Label(String),
    Value(Format),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Format {
    Plain,
    Places(u8),
    Percent,
    Duration,
}

impl Template {
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (mut parts, mut rest) = (Vec::new(), text);
        while let Some((before, after)) = rest.split_once("{{") {
            let (inner, after) = after.split_once("}}").ok_or("`{{` has no closing `}}`")?;
            let unsupported = || format!("`{{{{{inner}}}}}` is not supported; use `$labels.NAME` or `$value`");
            parts.extend([Part::Text(before.to_owned()), parse_part(inner).ok_or_else(unsupported)?]);
            rest = after;
        }
        parts.push(Part::Text(rest.to_owned()));
        Ok(Self(parts))
    }

    pub(crate) fn uses_value(&self) -> bool {
        self.0.iter().any(|part| matches!(part, Part::Value(_)))
    }

    pub(crate) fn render(&self, labels: &Labels, value: f64) -> String {
        let render = |part: &Part| match part {
            Part::Text(text) => text.clone(),
            // Rules of other systems name a machine as `service`.
            Part::Label(name) if name == "service" && !labels.contains_key(name) => value_of(labels, "node").to_owned(),
            Part::Label(name) => value_of(labels, name).to_owned(),
            Part::Value(Format::Plain) => plain(value),
            Part::Value(Format::Places(places)) => format!("{value:.*}", usize::from(*places)),
            Part::Value(Format::Percent) => format!("{}%", plain(value * 100.0)),
            Part::Value(Format::Duration) => {
                Duration::try_from_secs_f64(value.round()).map_or_else(|_| plain(value), fleet_core::time::age)
            }
        };
        self.0.iter().map(render).collect()
    }
}

fn parse_part(inner: &str) -> Option<Part> {
    let inner = inner.trim_matches('-').replace('|', " ").replace(".Value", "$value").replace(".Labels.", "$labels.");
    let format = match inner.split_whitespace().collect::<Vec<_>>()[..] {
        ["$value"] | ["$value", "humanize"] | ["humanize", "$value"] => Format::Plain,
        ["$value", "humanizePercentage"] | ["humanizePercentage", "$value"] => Format::Percent,
        ["$value", "humanizeDuration"] | ["humanizeDuration", "$value"] => Format::Duration,
        ["$value", "printf", format] | ["printf", format, "$value"] => {
            Format::Places(format.strip_prefix("\"%.")?.strip_suffix("f\"")?.parse().ok()?)
        }
        [label] => return Some(Part::Label(label.strip_prefix("$labels.").filter(|name| is_name(name))?.to_owned())),
        _ => return None,
    };
    Some(Part::Value(format))
}

/// A value without needless digits.
fn plain(value: f64) -> String {
    if value.abs() < 0.01 && value != 0.0 {
        return format!("{value:.1e}");
    }
    format!("{value:.PLACES$}").trim_end_matches('0').trim_end_matches('.').to_owned()
}
