//! The settings of a schedule as flags.

use std::time::Duration;

use clap::Args;
use fleet_core::{Error, Timestamp};
use fleet_operations::input::Moment;
use fleet_operations::schedules::Settings;
use fleet_operations::schedules::views::Plan;
use serde_json::Value;

use crate::error::invalid;
use crate::input::{milliseconds, parse_duration, parse_moment, parse_moment_in, parse_priority, read_flag};
use crate::render::duration;

/// The settings of a schedule. At most one of the first five is given.
#[derive(Debug, Args)]
pub(crate) struct SettingFlags {
    /// Start jobs at these times: five fields (minute, hour, day, month, weekday), six with seconds first, or an alias
    /// such as @daily
    #[arg(long, group = "timing", value_name = "EXPRESSION")]
    cron: Option<String>,
    /// Start jobs at this interval, such as 15m
    #[arg(long, group = "timing", value_parser = parse_duration, value_name = "DURATION")]
    every: Option<Duration>,
    /// Start each job this long after the end of the previous one
    #[arg(long, group = "timing", value_parser = parse_duration, value_name = "DURATION")]
    after: Option<Duration>,
    /// Start one job at this time, such as 2026-12-24T18:00:00+01:00
    #[arg(long, group = "timing", value_parser = checked_moment, value_name = "TIME|DURATION")]
    at: Option<String>,
    /// Start a job for each event of this type, or for a strategy of the workflow language as JSON
    #[arg(long, group = "timing", value_name = "TYPE|JSON")]
    on: Option<String>,
    /// Time zone of the cron expression, the calendar and times without an offset, such as Europe/Berlin [default: `schedules.zone`; for
    /// times, that of the schedule, else of this machine]
    #[arg(long, alias = "zone", value_name = "ZONE")]
    timezone: Option<String>,
    /// Input of the jobs: JSON, `@FILE`, or `-` for standard input [default: {}]
    #[arg(long, value_name = "JSON|@FILE|-")]
    input: Option<String>,
    /// Queue of the jobs [default: schedules]
    #[arg(long)]
    queue: Option<String>,
    /// Priority of the jobs: 0 to 20, or low, normal, high, critical
    #[arg(long, value_parser = parse_priority)]
    priority: Option<u32>,
    /// If the previous job is still running: start the next one after it, start both, skip the next one, or cancel the
    /// previous one. Events start their jobs at once, except that `skip` lets them wait, and `drop` skips them [default: queue]
    #[arg(long, value_parser = Settings::OVERLAPS)]
    overlap: Option<String>,
    /// Times that were missed, such as during a power failure: start a job for the last one, none or all [default: all
    /// if the workflow reads its scheduled time, else last]
    #[arg(long, value_parser = Settings::CATCH_UPS)]
    catch_up: Option<String>,
    /// Do not catch up on times that are older than this [default: 1 day]
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    catch_up_within: Option<Duration>,
    /// Start each job with a random delay up to this
    #[arg(long, value_parser = parse_duration, value_name = "DURATION")]
    jitter: Option<Duration>,
    /// Days and hours on which jobs start: JSON or `@FILE` [default: always]
    #[arg(long, value_name = "JSON|@FILE")]
    calendar: Option<String>,
    /// Start no jobs before this time
    #[arg(long, value_parser = checked_moment, value_name = "TIME|DURATION")]
    start: Option<String>,
    /// Start no jobs from this time on
    #[arg(long, value_parser = checked_moment, value_name = "TIME|DURATION")]
    end: Option<String>,
    /// Stop after this many jobs; 0 removes the limit
    #[arg(long, value_name = "NUMBER")]
    max_runs: Option<u64>,
    /// Run the latest release of the workflow, also after later deployments [default: keep the version]
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOLEAN")]
    follow_latest: Option<bool>,
}

impl SettingFlags {
    /// The settings, with the content of files. `workflow` is the workflow's file, because only one file can come from standard input.
    pub(crate) fn read(self, workflow: &str) -> Result<Settings, Error> {
        self.read_in(workflow, None)
    }

    /// Whether it has a time, but does not name its zone.
    pub(super) fn lacks_zone(&self) -> bool {
        self.timezone.is_none() && [&self.at, &self.start, &self.end].into_iter().any(Option::is_some)
    }

    /// The same as [`Self::read`], for a schedule that has the time zone `stored_zone`.
    pub(super) fn read_in(self, workflow: &str, stored_zone: Option<&str>) -> Result<Settings, Error> {
        let input = self.input.map(|input| read_flag("input", workflow, &input)).transpose()?;
        let calendar = self.calendar.map(|calendar| read_flag("calendar", workflow, &calendar)).transpose()?;
        let zone = self.timezone.as_deref().or(stored_zone);
        let time = |flag: &str, text: Option<String>| text.map(|text| moment(flag, &text, zone)).transpose();
        let (at, starts_at, ends_at) = (time("--at", self.at)?, time("--start", self.start)?, time("--end", self.end)?);
        Ok(Settings {
            every_ms: self.every.map(milliseconds),
            cron: self.cron,
            after_ms: self.after.map(milliseconds),
            at,
            on: self.on.as_deref().map(strategy).transpose()?.unwrap_or_default(),
            zone: self.timezone,
            input,
            queue: self.queue,
            priority: self.priority,
            overlap: self.overlap,
            catch_up: self.catch_up,
            catch_up_within_ms: self.catch_up_within.map(milliseconds),
            jitter_ms: self.jitter.map(milliseconds),
            starts_at,
            ends_at,
            max_runs: self.max_runs,
            calendar,
            follow_latest: self.follow_latest,
        })
    }
}

/// Checks the form of a time. It stays text, because its meaning depends on `--timezone`.
pub(super) fn checked_moment(text: &str) -> Result<String, String> {
    parse_moment(text).map(|_| text.to_owned())
}

/// The time in `flag`. Without an offset it is in `zone`, or else in the time zone of this machine.
pub(super) fn moment(flag: &str, text: &str, zone: Option<&str>) -> Result<Moment, Error> {
    let ms = match zone {
        Some(zone) => parse_moment_in(text, fleet_schedule::time_zone(zone)?),
        None => parse_moment(text),
    };
    ms.map(|ms| Moment(Timestamp(ms))).map_err(|advice| invalid(format!("`{flag} {text}` is not valid; {advice}")))
}

/// The type of an event, or a strategy as JSON.
fn strategy(on: &str) -> Result<Value, Error> {
    if !on.trim_start().starts_with('{') {
        return Ok(on.into());
    }
    serde_json::from_str(on).map_err(|error| invalid(format!("`--on` is not JSON: {error}")))
}

/// When a schedule starts jobs, in words.
pub(super) fn timing(plan: &Plan) -> String {
    if let Some(expression) = &plan.cron {
        format!("{expression} ({})", plan.zone.as_deref().unwrap_or("UTC"))
    } else if let Some(interval_ms) = plan.every_ms {
        format!("every {}", duration(interval_ms))
    } else if let Some(delay_ms) = plan.after_ms {
        format!("{} after the previous job", duration(delay_ms))
    } else if plan.at.is_some() {
        "once".to_owned()
    } else if !plan.on.is_null() {
        "for events".to_owned()
    } else {
        String::new()
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;
    use fleet_protocol::pb::v1;

    use super::*;

    #[derive(Debug, Parser)]
    struct Flags {
        #[command(flatten)]
        settings: SettingFlags,
    }

    fn plan(flags: &[&str]) -> Result<v1::SchedulePlan, String> {
        let flags =
            Flags::try_parse_from([&["schedule"] as &[&str], flags].concat()).map_err(|error| error.to_string())?;
        flags.settings.read("").map(v1::SchedulePlan::from).map_err(|error| error.message)
    }

    #[test]
    fn flags_become_settings() {
        let given = plan(&["--cron", "0 9 * * *", "--timezone", "Europe/Berlin", "--input", "[1]"]).unwrap();
        assert_eq!((given.cron.as_deref(), given.zone.as_deref()), (Some("0 9 * * *"), Some("Europe/Berlin")));
        assert_eq!(given.input.as_deref(), Some(b"[1]".as_slice()));
        assert_eq!(plan(&["--every", "15m"]).unwrap().every_ms, Some(900_000));
        assert_eq!(plan(&["--on", "order"]).unwrap().on.as_deref(), Some(r#"{"one":{"with":{"type":"order"}}}"#));
        assert_eq!(plan(&["--on", r#"{"any": []}"#]).unwrap().on.as_deref(), Some(r#"{"any":[]}"#));
        assert_eq!(plan(&[]).unwrap(), v1::SchedulePlan::default());
    }

    #[test]
    fn changed_time_is_in_the_zone_of_the_schedule() {
        let flags = Flags::try_parse_from(["set", "--end", "2027-01-15T09:00"]).unwrap().settings;
        assert!(flags.lacks_zone());

        let changed = v1::SchedulePlan::from(flags.read_in("", Some("Asia/Tokyo")).unwrap());
        assert_eq!(changed, plan(&["--end", "2027-01-15T00:00Z"]).unwrap());
    }

    #[test]
    fn times_without_an_offset_are_in_the_given_zone() {
        let ms = |time: &str| Some(time.parse::<jiff::Timestamp>().unwrap().as_millisecond().unsigned_abs());
        let once = |at: &str| plan(&["--at", at, "--timezone", "America/New_York"]).unwrap().at_ms;
        assert_eq!(once("2027-01-15T09:00"), ms("2027-01-15T14:00:00Z"));
        assert_eq!(once("2027-01-15T09:00+01:00"), ms("2027-01-15T08:00:00Z"));
        assert_eq!(once("2027-03-14 02:30"), ms("2027-03-14T07:00:00Z"), "the clocks skip this time");
        let days = plan(&["--timezone", "Tokyo", "--start", "2027-01-15", "--end", "2027-01-17"]).unwrap();
        assert_eq!((days.starts_ms, days.ends_ms), (ms("2027-01-14T15:00:00Z"), ms("2027-01-16T15:00:00Z")));
        let next = plan(&["--at", "9:00", "--timezone", "Asia/Tokyo"]).unwrap().at_ms;
        assert_eq!(next.map(|ms| ms % 86_400_000), Some(0), "9:00 in Tokyo is midnight in UTC");
    }

    #[test]
    fn contradicting_and_invalid_flags_are_refused() {
        for (flags, part) in [
            (&["--every", "5m", "--cron", "@daily"] as &[&str], "cannot be used with"),
            (&["--at", "soon"], "use a time such as"),
            (&["--start", "2027-01-15", "--timezone", "Nowhere"], "is not a time zone"),
            (&["--overlap", "never"], "cancel-previous"),
            (&["--calendar", "mon-fri"], "the calendar is not JSON"),
        ] {
            let error = plan(flags).expect_err(part);
            assert!(error.contains(part), "{error}");
        }
    }

    #[test]
    fn timings_are_shown_in_words() {
        let shown = |flags: &[&str]| timing(&plan(flags).unwrap().into());
        assert_eq!(shown(&["--cron", "@daily"]), "@daily (UTC)");
        assert_eq!(shown(&["--every", "90m"]), "every 1h 30m");
        assert_eq!(shown(&["--after", "30s"]), "30s after the previous job");
        assert_eq!(shown(&["--on", "a"]), "for events");
    }
}
