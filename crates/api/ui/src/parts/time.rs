//! Times and durations. Pure.

use std::time::Duration;

use fleet_core::Timestamp;
use maud::{Html, html};

/// `8 min ago` or `in 4 min`, with the exact time on hover; nothing for `None`.
pub(crate) fn relative(at_ms: Option<u64>, now_ms: u64) -> Html {
    let Some(at_ms) = at_ms else { return html! {} };
    let distance = Duration::from_millis(now_ms.abs_diff(at_ms));
    let text = match fleet_core::time::age(distance) {
        _ if distance < Duration::from_secs(1) => "now".to_owned(),
        age if at_ms > now_ms => format!("in {age}"),
        age => format!("{age} ago"),
    };
    html! { time datetime=(Timestamp(at_ms)) title=(utc(at_ms)) { (text) } }
}

/// Date and time. The script shows them in the browser's time zone.
pub(crate) fn exact(at_ms: Option<u64>) -> Html {
    html! { @if let Some(at_ms) = at_ms { time.exact datetime=(Timestamp(at_ms)) { (utc(at_ms)) } } }
}

/// The time of day, or with `has_day` the date, for an axis. The script shows it in the browser's time zone.
pub(crate) fn tick(at_ms: u64, has_day: bool) -> Html {
    let (text, class) = (utc(at_ms), if has_day { "day" } else { "clock" });
    let short = text.get(if has_day { 5..10 } else { 11..16 }).unwrap_or_default();
    html! { time class=(class) datetime=(Timestamp(at_ms)) title=(text) { (short) } }
}

/// `2026-12-24 18:00:00 UTC`.
pub(crate) fn utc(at_ms: u64) -> String {
    let text = Timestamp(at_ms).to_string();
    format!("{} UTC", text.split('.').next().unwrap_or_default().replace('T', " "))
}

/// A duration, rounded to at most two units.
pub(crate) fn took(ms: u64) -> String {
    let both = |large: u64, unit: &str, small: u64, smaller: &str| match small {
        0 => format!("{large} {unit}"),
        _ => format!("{large} {unit} {small} {smaller}"),
    };
    let seconds = ms / 1_000;
    match seconds {
        0 if ms == 0 => "<1 ms".to_owned(),
        0 => format!("{ms} ms"),
        1..10 if ms % 1_000 >= 100 => format!("{seconds}.{} s", ms % 1_000 / 100),
        1..60 => format!("{seconds} s"),
        60..3_600 => both(seconds / 60, "min", seconds % 60, "s"),
        3_600..172_800 => both(seconds / 3_600, "h", seconds % 3_600 / 60, "min"),
        _ => both(seconds / 86_400, "days", seconds % 86_400 / 3_600, "h"),
    }
}

/// A duration on an axis.
pub(crate) fn on_scale(ms: u64) -> String {
    if ms == 0 { "0".to_owned() } else { took(ms) }
}

/// A duration without rounding, as [`read_duration`] reads it.
pub(crate) fn write_duration(ms: u64) -> String {
    let units = [(86_400_000, "d"), (3_600_000, "h"), (60_000, "min"), (1_000, "s")];
    let (length, unit) =
        units.into_iter().find(|(length, _)| ms > 0 && ms.is_multiple_of(*length)).unwrap_or((1, "ms"));
    format!("{} {unit}", ms / length)
}

/// The milliseconds of a text such as `90 s`, `1h 30m` or `PT5M`.
pub(crate) fn read_duration(text: &str) -> Option<u64> {
    if text == "0" {
        return Some(0);
    }
    fleet_core::duration::parse(&text.to_lowercase()).ok()?.as_millis().try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_they_are_written() {
        for ms in [0, 1, 1_500, 90_000, 120_000, 3_600_000, 172_800_000] {
            assert_eq!(read_duration(&write_duration(ms)), Some(ms));
        }
        assert_eq!(["1h 30m", "PT5M", "5", "-1s"].map(read_duration), [Some(5_400_000), Some(300_000), None, None]);
        assert_eq!([999, 6_250, 72_000, 7_200_000].map(took), ["999 ms", "6.2 s", "1 min 12 s", "2 h"]);
    }
}
