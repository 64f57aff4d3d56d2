//! The choice of times for a schedule: presets that write a cron expression, and the next times that it gives.

use fleet_core::Error;
use fleet_operations::schedules::PREVIEW;
use maud::{Html, html};
use serde_json::{Map, json};

use super::text;
use crate::manage::schedules::words;
use crate::page::Page;
use crate::visit::Visit;

/// Label and cron expression. `M` and `H` stand for the chosen time.
const PRESETS: [(&str, &str); 6] = [
    ("Every weekday", "M H * * MON-FRI"),
    ("Every day", "M H * * *"),
    ("Every Monday", "M H * * MON"),
    ("On the first day of each month", "M H 1 * *"),
    ("Every hour", "0 * * * *"),
    ("Every 15 minutes", "*/15 * * * *"),
];
/// The next times that are shown.
const TIMES: u32 = 3;

/// The presets above `input`, the control of the expression, and the preview below it. The script reads the time zone from the
/// `data-zone` of the same form.
pub(crate) fn picker(input: Html) -> Html {
    html! {
        div.picker {
            div.presets.scripted {
                select data-preset aria-label="Repeat" {
                    option value="" { "Not at fixed times" }
                    @for (label, cron) in PRESETS { option value=(cron) { (label) } }
                    option value="other" { "As in the expression" }
                }
                input type="time" data-time value="08:00" aria-label="Time of day";
            }
            (input)
            output.hint {}
        }
    }
}

/// The names of all time zones.
pub(crate) fn zones() -> Vec<String> {
    let is_place = |name: &String| {
        name.contains('/') && !["Etc/", "posix/", "right/"].iter().any(|prefix| name.starts_with(prefix))
    };
    let mut places: Vec<String> = jiff::tz::db().available().map(|name| name.to_string()).filter(is_place).collect();
    places.sort_unstable();
    ["UTC".to_owned()].into_iter().chain(places).collect()
}

/// The preview for the parameters `cron` and `zone`.
pub(crate) async fn page(visit: Visit) -> Result<Page, Error> {
    let mut input: Map<_, _> =
        ["cron", "zone"].into_iter().map(|name| (name.to_owned(), json!(visit.query(name)))).collect();
    input.insert("count".to_owned(), json!(TIMES));
    let preview = match visit.in_time(visit.submit(PREVIEW, input)).await {
        Ok(found) => {
            let times: Vec<_> =
                found.ticks.iter().filter_map(|tick| tick.time.as_deref()).map(words::clock_time).collect();
            html! { "Next: " (times.join("; ")) " (" (found.zone.as_deref().unwrap_or("UTC")) ")" }
        }
        Err(error) => html! { span.refusal { (text::message(&text::capital(&error.message))) } },
    };
    Ok(Page::new("Next times", html! { header { h1 { "Next times" } } p #times { (preview) } }))
}
