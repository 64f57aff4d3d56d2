//! Selects jobs by their properties, and changes all of them after a confirmation.

use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use fleet_core::duration::has_unclear_comma;
use fleet_core::{Clock, Error, ErrorKind, SystemClock, Timestamp};
use fleet_operations::input::{Moment, Text};
use fleet_operations::jobs::filter::Conditions;
use fleet_operations::retries::changes::{self, Action, Change};
use fleet_operations::retries::views::ChangedJobs;
use fleet_operations::{Calls, output};
use fleet_protocol::changes::Rules;
use jiff::Span;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use tokio::time::Instant;

use super::confirm_or_refuse;
use crate::error::{Failure, invalid};
use crate::session::Session;
use crate::{progress, render};

/// Most jobs that one call changes.
const JOBS_PER_CALL_MAX: u32 = 1_000;
/// Longest pause between two calls with a limited rate.
const PAUSE_MAX: Duration = Duration::from_secs(3_600);
/// Examples of errors to print.
const ERRORS_MAX: usize = 5;

/// Conditions for jobs. A job must match all of them.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct Selection {
    /// Only jobs of this workflow [default: all workflows]
    #[arg(long, value_name = "NAMESPACE/NAME[:VERSION]")]
    workflow: Option<String>,
    /// Only jobs of this queue [default: all queues]
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    queue: Option<String>,
    /// Only the job with this reference, and the earlier jobs that it retried
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    reference: Option<String>,
    /// Only jobs that need this robot tag; can be repeated
    #[arg(long = "tag", value_parser = NonEmptyStringValueParser::new())]
    tags: Vec<String>,
    /// Only jobs submitted since this time, such as 2026-12-24T18:00:00+01:00, or in this time, such as 2h or 7d
    #[arg(long, value_parser = parse_past, value_name = "TIME|DURATION")]
    since: Option<u64>,
    /// Only jobs submitted before this time, or longer ago than this
    #[arg(long, value_parser = parse_past, value_name = "TIME|DURATION")]
    until: Option<u64>,
    /// Only jobs that this job started
    #[arg(long, value_name = "JOB", value_parser = NonEmptyStringValueParser::new())]
    parent: Option<String>,
    /// Only jobs whose error or reason contains this text; case does not matter
    #[arg(long, value_name = "TEXT", value_parser = NonEmptyStringValueParser::new())]
    error: Option<String>,
    /// Only jobs of this schedule
    #[arg(long, value_parser = NonEmptyStringValueParser::new())]
    schedule: Option<String>,
}

impl Selection {
    /// The conditions for a request, in any state.
    pub(crate) fn filter(&self) -> Result<Conditions, Failure> {
        if let (Some(since), Some(until)) = (self.since, self.until)
            && since >= until
        {
            return Err(invalid("no time matches: `--since` must be earlier than `--until`").into());
        }
        let text = |value: &Option<String>| Text(value.clone().unwrap_or_default());
        let time = |ms: Option<u64>| Moment(Timestamp(ms.unwrap_or_default()));
        Ok(Conditions {
            workflow: text(&self.workflow),
            queue: text(&self.queue),
            reference: text(&self.reference),
            tag: self.tags.clone(),
            since: time(self.since),
            until: time(self.until),
            parent: text(&self.parent),
            error: text(&self.error),
            schedule: text(&self.schedule),
            ..Conditions::default()
        })
    }

    /// The same for a change. A list accepts an empty `--workflow`, but an empty variable must not change all jobs.
    pub(crate) fn filter_to_change(&self) -> Result<Conditions, Failure> {
        if self.workflow.as_deref() == Some("") {
            return Err(invalid("`--workflow` is empty; omit it to change the jobs of all workflows").into());
        }
        self.filter()
    }

    /// Whether it has no condition.
    pub(crate) fn is_empty(&self) -> bool {
        self.filter().is_ok_and(|filter| filter == Conditions::default())
    }
}

/// The flags that select the jobs of `filter` again.
pub(super) fn flags(filter: &Conditions) -> String {
    let one = |name, value: &Text| (name, value.0.clone());
    let time = |name, at: Moment| (name, output::time(at.ms()).unwrap_or_default());
    let states = filter.state.iter().map(|state| ("state", state.clone()));
    let tags = filter.tag.iter().map(|tag| ("tag", tag.clone()));
    let others = [
        one("workflow", &filter.workflow),
        one("queue", &filter.queue),
        one("reference", &filter.reference),
        time("since", filter.since),
        time("until", filter.until),
        one("parent", &filter.parent),
        one("error", &filter.error),
        one("schedule", &filter.schedule),
    ];
    let given = states.chain(others).chain(tags).filter(|(_, value)| !value.is_empty());
    given.map(|(name, value)| format!(" --{name} {}", quoted(&value))).collect()
}

/// `value` as one word for a shell.
pub(super) fn quoted(value: &str) -> String {
    let is_plain = |character: char| character.is_ascii_alphanumeric() || "-_./:@%+=,".contains(character);
    if value.chars().all(is_plain) { value.to_owned() } else { format!("'{}'", value.replace('\'', "'\\''")) }
}

/// A time in the past as milliseconds since 1970: RFC 3339, a date or time in UTC, or a duration ago.
pub(super) fn parse_past(text: &str) -> Result<u64, String> {
    past(text, SystemClock.now()).filter(|ms| *ms > 0).ok_or_else(|| {
        "use a duration such as 2h or 7d, or a time such as 2026-12-24 or 2026-12-24T18:00:00Z".to_owned()
    })
}

fn past(text: &str, now: Timestamp) -> Option<u64> {
    let at = if let Ok(at) = text.parse::<jiff::Timestamp>() {
        at
    } else if let Ok(at) = text.parse::<DateTime>() {
        at.to_zoned_datetime(TimeZone::UTC).ok()?.timestamp()
    } else {
        let now = jiff::Timestamp::from_millisecond(i64::try_from(now.0).ok()?).ok()?;
        // `10:00:00` would be ten hours ago, but people mean a time of day.
        let span = text.parse::<Span>().ok().filter(|_| !text.contains(':') && !has_unclear_comma(text))?;
        now.to_zoned_datetime(TimeZone::UTC).checked_sub(span.abs()).ok()?.timestamp()
    };
    u64::try_from(at.as_millisecond()).ok()
}

/// Names the jobs that were left unchanged, if the errors name only some of them.
pub(crate) fn say_left(ChangedJobs { left, errors, .. }: &ChangedJobs) {
    if left.len() > errors.len() {
        render::say(&format!("These {} jobs were not changed:\n{}", left.len(), left.join("\n")));
    }
}

/// Applies `change` to all jobs that match its filter, at most `per_second`. First shows their number and asks for a
/// confirmation, unless `yes`.
pub(crate) async fn change(
    session: &Session,
    site: Option<&str>,
    change: Change,
    yes: bool,
    per_second: Option<f64>,
) -> Result<(), Failure> {
    let (calls, rules) = (session.calls_at(site, false)?, Rules::of(change.action.into()));
    if per_second.is_some_and(|rate| rate.is_nan() || rate <= 0.0) {
        return Err(invalid("the rate must be greater than 0").into());
    }
    let filter = change.selected()?.unwrap_or_default();
    let count = session.call(count(&calls, filter)).await?;
    let jobs = if count == 1 { "1 job".to_owned() } else { format!("{count} jobs") };
    let mut total = ChangedJobs { matched: 0, changed: 0, errors: Vec::new(), left: Vec::new(), next: None };
    if count > 0 {
        let question = format!("{} {jobs}?", capitalized(rules.verb));
        confirm_or_refuse(yes, &question, &format!("will {} {jobs}", rules.verb), "--yes")?;
        let changed = Box::pin(change_all(&calls, change, per_second, count, &mut total)).await;
        if changed.is_err() && total.changed > 0 {
            render::say(&format!("{} of {jobs} {}; repeat the command for the others.", total.changed, rules.done));
        }
        changed?;
    }
    render::data(session.format, &total, || format!("{} {}", total.changed, rules.done))?;
    if total.errors.is_empty() {
        return Ok(());
    }
    for error in &total.errors {
        render::say(&render::one_line(&format!("not {}: {error}", rules.done)));
    }
    say_left(&total);
    Err(Failure::Printed(ErrorKind::FailedPrecondition))
}

/// Number of jobs that match `filter`.
async fn count(calls: &Calls, filter: Conditions) -> Result<u64, Error> {
    let (mut count, mut change) = (0, Change::new(Action::Count, Some(filter)));
    loop {
        let counted = changes::CHANGE.call(calls.clone(), change.clone()).await?;
        count += counted.matched;
        let Some(next) = counted.next else { return Ok(count) };
        change.page = next;
    }
}

/// Changes the jobs page by page, and adds the results to `total`. Shows the progress at a terminal.
async fn change_all(
    calls: &Calls,
    mut change: Change,
    per_second: Option<f64>,
    count: u64,
    total: &mut ChangedJobs,
) -> Result<(), Error> {
    let (start, done) = (Instant::now(), Rules::of(change.action.into()).done);
    change.limit = per_call(per_second);
    loop {
        let work = async {
            let step = changes::CHANGE.call(calls.clone(), change.clone()).await?;
            if let Some(rate) = per_second.filter(|_| step.next.is_some()) {
                tokio::time::sleep_until(start + time_for(total.matched + step.matched, rate)).await;
            }
            Ok::<_, Error>(step)
        };
        let label = format!("{} of {count} jobs {done}", total.changed);
        crate::interruption::advise(format!("At least {label}. Check the others with `fleetctl job list`."))?;
        let step = progress::during_since(&label, start, work).await?;
        total.matched += step.matched;
        total.changed += step.changed;
        total.left.extend(step.left);
        total.errors.extend(step.errors);
        total.errors.truncate(ERRORS_MAX);
        let Some(next) = step.next else { return Ok(()) };
        change.page = next;
    }
}

/// Number of jobs per call, so that at most one second passes between two calls.
fn per_call(per_second: Option<f64>) -> u32 {
    // The conversion rounds down.
    per_second.map_or(JOBS_PER_CALL_MAX, |rate| (rate as u32).clamp(1, JOBS_PER_CALL_MAX))
}

/// The time in which `jobs` may change at `per_second`.
fn time_for(jobs: u64, per_second: f64) -> Duration {
    let jobs = f64::from(u32::try_from(jobs).unwrap_or(u32::MAX));
    Duration::try_from_secs_f64(jobs / per_second).unwrap_or(PAUSE_MAX)
}

fn capitalized(word: &str) -> String {
    let (first, rest) = word.split_at(1);
    first.to_uppercase() + rest
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        selection: Selection,
    }

    fn selection(flags: &[&str]) -> Result<Selection, clap::Error> {
        Line::try_parse_from([&["line"][..], flags].concat()).map(|line| line.selection)
    }

    #[test]
    fn past_times_are_parsed_as_people_write_them() {
        let now = Timestamp(1_797_768_000_000); // 2026-12-20T12:00:00Z
        let hours_ago = |hours: u64| Some(now.0 - hours * 3_600_000);
        for (text, expected) in [
            ("2h", hours_ago(2)),
            ("2h ago", hours_ago(2)),
            ("90m", Some(now.0 - 5_400_000)),
            ("7d", hours_ago(7 * 24)),
            ("1 week", hours_ago(7 * 24)),
            ("2026-12-20", hours_ago(12)),
            ("2026-12-20 10:00", hours_ago(2)),
            ("2026-12-20T11:00:00+01:00", hours_ago(2)),
            ("2026-12-20T10:00:00Z", hours_ago(2)),
            ("yesterday", None),
            ("1,440 min", None),
            ("10:00:00", None),
            ("7", None),
            ("", None),
        ] {
            assert_eq!(past(text, now), expected, "{text:?}");
        }
    }

    #[test]
    fn flags_become_conditions() {
        assert!(selection(&[]).unwrap().is_empty());
        let some = selection(&["--queue", "orders", "--tag", "gpu", "--tag", "linux", "--error", "503"]).unwrap();
        assert!(!some.is_empty());
        let filter = some.filter().unwrap();
        assert_eq!((filter.queue.0.as_str(), filter.error.0.as_str()), ("orders", "503"));
        assert_eq!(filter.tag, ["gpu", "linux"]);
        assert!(selection(&["--queue", ""]).is_err(), "an empty variable of a script must not select all jobs");
        let never = selection(&["--since", "1h", "--until", "2h"]).unwrap();
        assert!(never.filter().is_err() && !never.is_empty());
    }

    #[test]
    fn flags_select_the_same_jobs_again() {
        let given = ["--queue", "orders", "--tag", "gpu", "--error", "it's down", "--since", "2026-12-20T10:00:00Z"];
        let text = flags(&selection(&given).unwrap().filter().unwrap());
        let expected = " --queue orders --since 2026-12-20T10:00:00.000Z --error 'it'\\''s down' --tag gpu";
        assert_eq!(text, expected);
    }

    #[test]
    fn rate_limits_the_jobs_per_call() {
        assert_eq!((per_call(None), per_call(Some(2_000.0))), (1_000, 1_000));
        assert_eq!((per_call(Some(10.0)), per_call(Some(0.5))), (10, 1));
        assert_eq!(time_for(20, 10.0), Duration::from_secs(2));
        assert_eq!(time_for(1, 0.5), Duration::from_secs(2));
    }
}
