//! Schedules in words. Pure.

use fleet_operations::output::time_ms;
use fleet_operations::schedules::views::{Occurrence, OccurrenceResult, Plan, Schedule};

use crate::fields::Fields;
use crate::parts::{text, time};

/// A shorter delay is normal, milliseconds.
const LATE_MS: u64 = 5_000;
const WEEKDAYS: [&str; 8] = ["Sunday", "Monday", "Tuesday", "Wednesday", "Thursday", "Friday", "Saturday", "Sunday"];

/// `active`, `paused`, `behind`, `late` or `finished`.
pub(super) fn state(schedule: &Schedule, now_ms: u64) -> &'static str {
    let waits_for_job = schedule.plan.after_ms.is_some() && !schedule.running.is_empty();
    match time_ms(&schedule.next_at) {
        _ if schedule.paused => "paused",
        Some(next_ms) if now_ms.saturating_sub(next_ms) > LATE_MS + schedule.plan.jitter_ms.unwrap_or_default() => {
            let catches_up = schedule.plan.catch_up.as_deref() == Some("all") && !schedule.running.is_empty();
            if catches_up { "behind" } else { "late" }
        }
        None if schedule.plan.on.is_null() && !waits_for_job => "finished",
        _ => "active",
    }
}

/// When a schedule starts jobs.
pub(super) fn when(plan: &Plan) -> String {
    let words = if let Some(expression) = &plan.cron {
        let words = cron(expression).unwrap_or_else(|| format!("cron {expression}"));
        format!("{words} ({})", plan.zone.as_deref().unwrap_or("UTC"))
    } else if let Some(ms) = plan.every_ms {
        format!("every {}", time::took(ms))
    } else if let Some(ms) = plan.after_ms {
        format!("{} after the previous job", time::took(ms))
    } else if let Some(ms) = time_ms(&plan.at) {
        format!("once, at {}", time::utc(ms))
    } else if let Some(kind) = plan.on.field("/one/with/type").as_str() {
        format!("for each event {kind}")
    } else {
        "for events".to_owned()
    };
    text::capital(&words) + if has_calendar(plan) { ", within its calendar" } else { "" }
}

/// Whether a calendar excludes any times.
pub(super) fn has_calendar(plan: &Plan) -> bool {
    plan.calendar.as_object().is_some_and(|parts| parts.keys().any(|key| key != "zone"))
}

/// A time in RFC 3339 as the clocks of its own zone show it.
pub(crate) fn clock_time(time: &str) -> String {
    let Ok(clock) = time.parse::<jiff::civil::DateTime>() else { return time.to_owned() };
    clock.strftime(if clock.second() == 0 { "%a %-d %b %Y, %H:%M" } else { "%a %-d %b %Y, %H:%M:%S" }).to_string()
}

/// The common cron expressions; `None` for others.
pub(crate) fn cron(expression: &str) -> Option<String> {
    if let Some(alias) = expression.strip_prefix('@') {
        return Some(alias.replace('_', " "));
    }
    let fields: Vec<&str> = expression.split_whitespace().collect();
    let (["0", minute, hour, day, "*", weekday] | [minute, hour, day, "*", weekday]) = fields[..] else { return None };
    let days = match (day, weekday) {
        ("*" | "?", "*" | "?") => None,
        ("*" | "?", _) => Some(weekdays(weekday)?),
        ("L", "*" | "?") => Some("on the last day of each month".to_owned()),
        (_, "*" | "?") => Some(format!("on day {} of each month", day.parse::<u8>().ok()?)),
        _ => return None,
    };
    let often = match (minute.parse::<u8>(), hour.parse::<u8>(), hour) {
        (Ok(minute), Ok(hour), _) => {
            return Some(format!("{} at {hour:02}:{minute:02}", days.as_deref().unwrap_or("every day")));
        }
        (Ok(minute), _, "*") => format!("every hour at minute {minute}"),
        (Err(_), _, "*") if minute == "*" => "every minute".to_owned(),
        (Err(_), _, "*") => {
            // Other steps begin again at the full hour.
            let step = minute.strip_prefix("*/")?.parse::<u8>().ok().filter(|step| 60_u8.is_multiple_of(*step))?;
            format!("every {step} min")
        }
        _ => return None,
    };
    Some(days.into_iter().fold(often, |often, days| format!("{often}, {days}")))
}

fn weekdays(field: &str) -> Option<String> {
    let name = |day: &str| match day.parse::<usize>() {
        Ok(number) => WEEKDAYS.get(number).copied(),
        Err(_) => WEEKDAYS.into_iter().find(|name| name[..3].eq_ignore_ascii_case(day)),
    };
    match field.split_once('-') {
        Some((first, last)) => Some(format!("{} to {}", name(first)?, name(last)?)),
        None => Some(format!("every {}", field.split(',').map(name).collect::<Option<Vec<_>>>()?.join(", "))),
    }
}

/// The state of a time that has passed, and why it started no job or how late it was.
pub(super) fn outcome(occurrence: &Occurrence) -> (&str, String) {
    let [tick, at] = [&occurrence.tick, &occurrence.at].map(time_ms);
    let late_ms = tick.zip(at).map_or(0, |(tick, at)| at.saturating_sub(tick));
    match &occurrence.result {
        OccurrenceResult::Started if late_ms > LATE_MS => ("started", format!("{} late.", time::took(late_ms))),
        OccurrenceResult::Pending => ("waiting", "The job starts after the previous one.".to_owned()),
        OccurrenceResult::Overlapped => ("skipped", "The previous job had not ended.".to_owned()),
        OccurrenceResult::FiredEarly => ("skipped", "It had its turn while the site's time was ahead.".to_owned()),
        OccurrenceResult::LimitReached => {
            ("skipped", "Too many jobs of the schedule or the site had not ended.".to_owned())
        }
        OccurrenceResult::Missed => {
            ("missed", format!("The site was down: {}.", text::count(occurrence.missed.max(1), "time")))
        }
        OccurrenceResult::Refused => ("skipped", "The site refused the job.".to_owned()),
        other => (other.as_str(), String::new()),
    }
}

pub(super) fn overlap(setting: &str, is_for_events: bool) -> &str {
    match setting {
        "queue" if is_for_events => "the next one starts too",
        "skip" if is_for_events => "the next one waits for it",
        "queue" => "the next one waits for it",
        "allow" => "the next one starts too",
        "skip" | "drop" => "the next one is skipped",
        "cancel-previous" => "the next one cancels it",
        other => other,
    }
}

pub(super) fn catch_up(setting: &str) -> &str {
    match setting {
        "last" => "one job for the last missed time",
        "none" => "no job for missed times",
        "all" => "a job for each missed time",
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn common_cron_expressions_are_put_in_words() {
        for (expression, words) in [
            ("0 0 9 * * MON-FRI", "Monday to Friday at 09:00"),
            ("30 2 * * *", "every day at 02:30"),
            ("0 6 * * 1,7", "every Monday, Sunday at 06:00"),
            ("0 6 L * ?", "on the last day of each month at 06:00"),
            ("*/15 * 3 * *", "every 15 min, on day 3 of each month"),
            ("5 * * * *", "every hour at minute 5"),
            ("@end_of_month", "end of month"),
        ] {
            assert_eq!(cron(expression).as_deref(), Some(words));
        }
        for other in ["*/7 * * * *", "*/0 * * * *", "30 0 9 * * *", "0 9 1 * MON", "0 9 * JAN *", "0 9 * * 5L", ""] {
            assert_eq!(cron(other), None, "{other}");
        }
    }

    #[test]
    fn next_times_keep_the_zone_of_their_schedule() {
        assert_eq!(clock_time("2026-12-28T09:00:00+01:00"), "Mon 28 Dec 2026, 09:00");
        assert_eq!(clock_time("2027-01-01T19:03:07.857+00:00"), "Fri 1 Jan 2027, 19:03:07");
    }

    #[test]
    fn schedule_is_late_only_after_its_jitter() {
        let with = |plan| Schedule { plan, ..Schedule::default() };
        let next_at = Some("1970-01-01T00:00:00Z".to_owned());
        let due = Schedule { next_at, ..with(Plan { jitter_ms: Some(60_000), ..Plan::default() }) };
        assert_eq!([state(&due, 65_000), state(&due, 65_001)], ["active", "late"]);
        let plan = Plan { catch_up: Some("all".to_owned()), ..Plan::default() };
        assert_eq!(state(&Schedule { plan, running: vec!["a".to_owned()], ..due }, 65_001), "behind");
        assert_eq!(state(&with(Plan { every_ms: Some(1), ..Plan::default() }), 0), "finished");
        let after = with(Plan { after_ms: Some(1), ..Plan::default() });
        assert_eq!(state(&Schedule { running: vec!["a".to_owned()], ..after }, 0), "active");
    }
}
