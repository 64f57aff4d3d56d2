//! The flags for the rules of a queue, and their text.

use std::time::Duration;

use clap::Args;
use fleet_operations::queues::Rules;

use crate::input::{milliseconds, parse_priority, parse_rate, parse_seconds};
use crate::render::duration;

/// The rules of a queue. A time without a unit is in seconds.
#[derive(Args, Debug, Default)]
pub(crate) struct RuleFlags {
    /// Workflow that runs the items; without VERSION, the latest release at the time an item is added
    #[arg(long, value_name = "NAMESPACE/NAME[:VERSION]")]
    workflow: Option<String>,
    /// How often a failed job runs again, 0 to 100
    #[arg(long, aliases = ["max-retries", "max_retries"], value_name = "COUNT")]
    retries: Option<u32>,
    /// Delay before the first retry, such as 60s
    #[arg(
        long,
        aliases = ["retry-delay-seconds", "retry_delay_seconds"],
        value_parser = parse_seconds,
        value_name = "DURATION"
    )]
    retry_delay: Option<Duration>,
    /// Factor by which each further delay is longer, 1 to 10
    #[arg(long, value_parser = parse_factor, value_name = "FACTOR")]
    backoff: Option<u32>,
    /// Longest delay between two attempts
    #[arg(long, value_parser = parse_seconds, value_name = "DURATION")]
    retry_max_delay: Option<Duration>,
    /// Largest random change of a delay, percent
    #[arg(long, value_name = "PERCENT")]
    retry_jitter: Option<u32>,
    /// Where a retry starts: with the failed task, or from the beginning
    #[arg(long, value_parser = Rules::RETRY_STARTS, value_name = "TASK")]
    retry_from: Option<String>,
    /// Do not retry errors with these statuses, such as 400,404,422
    #[arg(long, value_delimiter = ',', value_name = "STATUSES")]
    no_retry_statuses: Vec<u32>,
    /// Most jobs of the queue that run at the same time
    #[arg(long, value_name = "COUNT")]
    concurrency: Option<u32>,
    /// The same for jobs of one workflow
    #[arg(long, value_name = "COUNT")]
    per_workflow: Option<u32>,
    /// Expression of the input that groups the jobs, such as '${ .customer }'
    #[arg(long, value_name = "EXPRESSION")]
    key: Option<String>,
    /// Most jobs with the same key that run at the same time
    #[arg(long, value_name = "COUNT")]
    per_key: Option<u32>,
    /// A job counts for `--per-key` from its start to its end, also while it waits
    #[arg(long, num_args = 0..=1, require_equals = true, default_missing_value = "true", value_name = "BOOLEAN")]
    hold_key: Option<bool>,
    /// Most jobs that start in a period, such as 100/min
    #[arg(long, value_parser = parse_rate, value_name = "COUNT/PERIOD")]
    rate: Option<(u32, Duration)>,
    /// Priority of jobs that set none: 0 to 20, or low, normal, high, critical
    #[arg(long, value_parser = parse_priority)]
    priority: Option<u32>,
    /// A waiting job counts as one priority higher after each such time
    #[arg(long, value_parser = parse_seconds, value_name = "DURATION")]
    aging: Option<Duration>,
    /// How long a job may wait for its first start; after it, the job is dead-lettered
    #[arg(long, value_parser = parse_seconds, value_name = "DURATION")]
    ttl: Option<Duration>,
    /// How long a job may run, without the time that it waits
    #[arg(long, value_parser = parse_seconds, value_name = "DURATION")]
    max_run_time: Option<Duration>,
    /// How long a disconnected robot may continue a job before another one takes over
    #[arg(
        long,
        aliases = ["visibility-timeout", "visibility-timeout-seconds", "visibility_timeout_seconds"],
        value_parser = parse_seconds,
        value_name = "DURATION"
    )]
    lease: Option<Duration>,
    /// Accept only jobs of these namespaces, separated by commas
    #[arg(long, value_delimiter = ',', value_name = "NAMES")]
    namespaces: Vec<String>,
}

impl RuleFlags {
    /// The rules for a request.
    pub(super) fn rules(self) -> Rules {
        let ms = |duration: Option<Duration>| duration.map(milliseconds);
        Rules {
            workflow: self.workflow,
            priority: self.priority,
            retries: self.retries,
            retry_delay_ms: ms(self.retry_delay),
            retry_backoff_percent: self.backoff,
            retry_max_delay_ms: ms(self.retry_max_delay),
            retry_jitter_percent: self.retry_jitter,
            retry_from: self.retry_from,
            no_retry_statuses: Some(self.no_retry_statuses).filter(|statuses| !statuses.is_empty()),
            concurrency: self.concurrency,
            per_workflow: self.per_workflow,
            key: self.key,
            per_key: self.per_key,
            hold_key: self.hold_key,
            rate_count: self.rate.map(|(count, _)| count),
            rate_per_ms: ms(self.rate.map(|(_, period)| period)),
            aging_ms: ms(self.aging),
            ttl_ms: ms(self.ttl),
            max_run_time_ms: ms(self.max_run_time),
            lease_ms: ms(self.lease),
            namespaces: Some(self.namespaces).filter(|namespaces| !namespaces.is_empty()),
        }
    }
}

/// A factor such as `2` or `1.5`, in percent.
fn parse_factor(text: &str) -> Result<u32, String> {
    match text.parse::<f64>() {
        Ok(factor) if (1.0..=10.0).contains(&factor) => Ok((factor * 100.0).round() as u32),
        _ => Err("use a factor of 1 to 10, such as 2 or 1.5".to_owned()),
    }
}

/// Names and values of the rules that are set.
pub(super) fn rows(rules: &Rules) -> Vec<(&'static str, String)> {
    let number = |number: Option<u32>| number.map(|number| number.to_string());
    let rate =
        rules.rate_count.zip(rules.rate_per_ms).map(|(count, per)| format!("{count} starts per {}", duration(per)));
    let rows = [
        ("workflow", rules.workflow.clone()),
        ("namespaces", rules.namespaces.as_ref().map(|names| names.join(", "))),
        ("retries", retries(rules)),
        (
            "not retried",
            rules.no_retry_statuses.as_ref().map(|all| all.iter().map(u32::to_string).collect::<Vec<_>>().join(", ")),
        ),
        ("concurrency", number(rules.concurrency)),
        ("per workflow", number(rules.per_workflow)),
        ("key", rules.key.clone()),
        ("per key", number(rules.per_key)),
        ("hold key", rules.hold_key.filter(|holds| *holds).map(|_| "from start to end".to_owned())),
        ("rate", rate),
        ("priority", number(rules.priority)),
        ("aging", rules.aging_ms.map(duration)),
        ("time to live", rules.ttl_ms.map(duration)),
        ("maximum run time", rules.max_run_time_ms.map(duration)),
        ("lease", rules.lease_ms.map(duration)),
    ];
    rows.into_iter().filter_map(|(name, value)| value.map(|value| (name, value))).collect()
}

fn retries(rules: &Rules) -> Option<String> {
    let count = rules.retries.filter(|count| *count > 0)?;
    let from = if rules.retry_from.as_deref() == Some("beginning") { "the beginning" } else { "the failed task" };
    let delay = duration(rules.retry_delay_ms.unwrap_or_default());
    let factor = f64::from(rules.retry_backoff_percent.unwrap_or(100)) / 100.0;
    let longest = duration(rules.retry_max_delay_ms.unwrap_or_default());
    Some(format!("{count} from {from}, after {delay}, then each × {factor} up to {longest}"))
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    /// A command with only these flags.
    #[derive(Debug, Parser)]
    struct Line {
        #[command(flatten)]
        rules: RuleFlags,
    }

    fn parse(flags: &str) -> Rules {
        let line = std::iter::once("queue").chain(flags.split_whitespace());
        Line::try_parse_from(line).expect("the flags are valid").rules.rules()
    }

    #[test]
    fn flags_become_rules() {
        let rules = parse(
            "--workflow a/b --retries 3 --retry-delay 60s --backoff 1.5 --retry-max-delay 1h --retry-jitter 10 \
             --retry-from beginning --concurrency 5 --per-workflow 2 --key .customer --per-key 1 --rate 100/min \
             --priority high --aging 10m --ttl 1h --max-run-time 30m --lease 5m --namespaces a,c --hold-key \
             --no-retry-statuses 404,422",
        );
        let expected = Rules {
            workflow: Some("a/b".to_owned()),
            priority: Some(15),
            retries: Some(3),
            retry_delay_ms: Some(60_000),
            retry_backoff_percent: Some(150),
            retry_max_delay_ms: Some(3_600_000),
            retry_jitter_percent: Some(10),
            retry_from: Some("beginning".to_owned()),
            no_retry_statuses: Some(vec![404, 422]),
            concurrency: Some(5),
            per_workflow: Some(2),
            key: Some(".customer".to_owned()),
            per_key: Some(1),
            hold_key: Some(true),
            rate_count: Some(100),
            rate_per_ms: Some(60_000),
            aging_ms: Some(600_000),
            ttl_ms: Some(3_600_000),
            max_run_time_ms: Some(1_800_000),
            lease_ms: Some(300_000),
            namespaces: Some(vec!["a".to_owned(), "c".to_owned()]),
        };
        assert_eq!(rules, expected);
    }

    #[test]
    fn names_of_other_systems_are_accepted() {
        let rules = parse("--max_retries 3 --retry_delay_seconds 60 --visibility_timeout_seconds 300");
        assert_eq!(rules, parse("--retries 3 --retry-delay 1m --lease 5m"));
    }

    #[test]
    fn only_set_rules_are_shown() {
        let rules = parse("--retries 3 --retry-delay 60 --backoff 2 --retry-max-delay 1h --rate 5/30s");
        let shown = [
            ("retries", "3 from the failed task, after 1m, then each × 2 up to 1h".to_owned()),
            ("rate", "5 starts per 30s".to_owned()),
        ];
        assert_eq!(rows(&rules), shown);
        assert!(rows(&parse("--retries 0")).is_empty());
    }
}
