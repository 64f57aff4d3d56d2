//! The rules of queues: their limits, their defaults, and partial changes. Pure.

use std::ops::RangeInclusive;

use fleet_core::names::{NAME_BYTES_MAX, is_name};
use fleet_core::{Error, ErrorKind, limits};
use fleet_model::queues::record::{DEFAULT_QUEUE, QueueRules, Rate, Retries, RetryStart};
use fleet_model::schedules::record::SCHEDULES_QUEUE;
use fleet_operations::queues::Rules;
use fleet_protocol::pb::v1;
use fleet_submission::NamedWorkflow;
use fleet_workflow::expr;
use fleet_workflow::expr::Names;

const SECOND_MS: u64 = 1_000;
const DAY_MS: u64 = 24 * 60 * 60 * SECOND_MS;
/// Largest `running_max`, `per_workflow_max`, `per_key_max` and `rate_count`.
const COUNT_MAX: u32 = 100_000;

/// Most namespaces of a queue.
const NAMESPACES_MAX: usize = 32;
/// The name of the rule that limits a queue to namespaces.
const NAMESPACES: &str = "namespaces";
/// The name of the rule with the statuses that are not retried.
const NO_RETRY_STATUSES: &str = "no_retry_statuses";

/// The retries of a new queue.
const RETRIES_DEFAULT: Retries = Retries {
    max: Rules::RETRIES,
    delay_ms: Rules::RETRY_DELAY_MS,
    backoff_percent: Rules::RETRY_BACKOFF_PERCENT,
    delay_max_ms: Rules::RETRY_MAX_DELAY_MS,
    jitter_percent: Rules::RETRY_JITTER_PERCENT,
    from: RetryStart::FailedTask,
};

/// The rules of a new queue. That of schedules has a limit, also if an operator creates it before the first schedule.
pub(super) fn of_new_queue(name: &str) -> QueueRules {
    let running_max = u32::try_from(limits::SCHEDULED_JOBS_MAX).ok().filter(|_| name == SCHEDULES_QUEUE);
    QueueRules { retries: RETRIES_DEFAULT, running_max, ..QueueRules::default() }
}

fn refused(message: impl Into<String>) -> Error {
    Error::new(ErrorKind::InvalidInput, message)
}

/// Checks the name of a new queue.
pub(super) fn check_name(name: &str) -> Result<(), Error> {
    if is_name(name) {
        return Ok(());
    }
    Err(refused(format!(
        "`{name}` is not a queue name: use 1 to {NAME_BYTES_MAX} of a-z, 0-9, `-`, `_` and `.`, and begin with a letter \
         or digit"
    )))
}

/// `value` if it is absent or in `range`, which `rule` describes.
fn checked<T: PartialOrd>(value: Option<T>, range: RangeInclusive<T>, rule: &str) -> Result<Option<T>, Error> {
    match value {
        Some(value) if !range.contains(&value) => Err(refused(format!("a queue's {rule}"))),
        value => Ok(value),
    }
}

/// `rules` without those in `clear`, and with those in `asked`.
pub(super) fn changed(mut rules: QueueRules, asked: &v1::QueueRules, clear: &[String]) -> Result<QueueRules, Error> {
    clear.iter().try_for_each(|name| remove(&mut rules, name))?;
    if let Some(workflow) = &asked.workflow {
        NamedWorkflow::parse(workflow)?;
        rules.workflow = Some(workflow.clone());
    }
    if let Some(key) = &asked.key {
        expr::check(key, Names::from(&[])).map_err(|problem| refused(format!("the key `{key}`: {problem}")))?;
        rules.key = Some(key.clone());
    }
    let priority = checked(asked.priority, 0..=limits::PRIORITY_MAX.into(), "priority must be 0 to 20")?;
    rules.priority = priority.and_then(|priority| u8::try_from(priority).ok()).or(rules.priority);
    let counts = 1..=COUNT_MAX;
    rules.running_max =
        checked(asked.running_max, counts.clone(), "concurrency must be 1 to 100,000")?.or(rules.running_max);
    rules.per_workflow_max =
        checked(asked.per_workflow_max, counts.clone(), "limit per workflow must be 1 to 100,000")?
            .or(rules.per_workflow_max);
    rules.per_key_max = checked(asked.per_key_max, counts, "limit per key must be 1 to 100,000")?.or(rules.per_key_max);
    let year = SECOND_MS..=365 * DAY_MS;
    rules.aging_ms = checked(asked.aging_ms, year.clone(), "aging must be 1 s to 365 days")?.or(rules.aging_ms);
    rules.start_within_ms =
        checked(asked.start_within_ms, year.clone(), "time to live must be 1 s to 365 days")?.or(rules.start_within_ms);
    rules.run_max_ms =
        checked(asked.run_max_ms, year, "maximum run time must be 1 s to 365 days")?.or(rules.run_max_ms);
    rules.lease_ms = checked(asked.lease_ms, SECOND_MS..=DAY_MS, "lease must be 1 s to 1 day")?.or(rules.lease_ms);
    rules.rate = rate(rules.rate, asked)?;
    rules.retries = retries(rules.retries, asked)?;
    if rules.per_key_max.is_some() && rules.key.is_none() {
        return Err(refused("a limit per key requires a key")
            .with_next_step("Add an expression of the input, such as `--key '${ .customer }'`."));
    }
    Ok(rules)
}

/// The namespaces of the queue `name` after a request, sorted; `None` if the request leaves them.
pub(super) fn namespaces(name: &str, asked: &[String], clear: &[String]) -> Result<Option<Vec<String>>, Error> {
    if asked.is_empty() {
        return Ok(clear.iter().any(|rule| rule == NAMESPACES).then(Vec::new));
    }
    if name == DEFAULT_QUEUE {
        return Err(refused("the default queue cannot be limited to namespaces, because it has all child jobs")
            .with_next_step("Limit another queue, or limit a namespace with `fleetctl policy set`."));
    }
    if let Some(wrong) = asked.iter().find(|namespace| !is_name(&namespace.to_ascii_lowercase())) {
        return Err(refused(format!("`{}` is not the name of a namespace", wrong.escape_debug())));
    }
    let mut namespaces = asked.to_vec();
    namespaces.sort_unstable();
    namespaces.dedup();
    if namespaces.len() > NAMESPACES_MAX {
        return Err(refused(format!("a queue has at most {NAMESPACES_MAX} namespaces")));
    }
    Ok(Some(namespaces))
}

/// The statuses that a queue does not retry after a request, sorted; `None` if the request leaves them.
pub(super) fn no_retry_statuses(asked: &[u32], clear: &[String]) -> Result<Option<Vec<u32>>, Error> {
    if asked.is_empty() {
        return Ok(clear.iter().any(|rule| rule == NO_RETRY_STATUSES).then(Vec::new));
    }
    let statuses = 400..600;
    match asked.iter().find(|status| !statuses.contains(*status)) {
        Some(wrong) => Err(refused(format!("`{wrong}` is not the status of an error; use 400 to 599"))),
        None => Ok(Some(statuses.filter(|status| asked.contains(status)).collect())),
    }
}

/// Whether a queue with `rules` holds keys after a request.
pub(super) fn holds_keys(rules: &QueueRules, asked: Option<bool>, known: bool) -> Result<bool, Error> {
    let holds = asked.unwrap_or(known);
    if holds && rules.per_key_max.is_none() {
        let next_step = "Add `--per-key 1`, or turn `--hold-key` off.";
        return Err(refused("holding a key requires a limit per key").with_next_step(next_step));
    }
    Ok(holds)
}

/// Refuses `rules` whose workflow is outside the `namespaces` of their queue.
pub(super) fn check_workflow(rules: &QueueRules, namespaces: &[String]) -> Result<(), Error> {
    let Some(workflow) = rules.workflow.as_deref().filter(|_| !namespaces.is_empty()) else { return Ok(()) };
    if namespaces.iter().any(|namespace| workflow.split('/').next() == Some(namespace.as_str())) {
        return Ok(());
    }
    Err(refused(format!("the queue would accept no jobs of its own workflow `{workflow}`"))
        .with_next_step("Add the namespace of the workflow to `--namespaces`."))
}

/// Removes the rule `name`.
fn remove(rules: &mut QueueRules, name: &str) -> Result<(), Error> {
    match name {
        "workflow" => rules.workflow = None,
        "priority" => rules.priority = None,
        "retries" => rules.retries = Retries::default(),
        "running_max" => rules.running_max = None,
        "per_workflow_max" => rules.per_workflow_max = None,
        "key" => (rules.key, rules.per_key_max) = (None, None),
        "per_key_max" => rules.per_key_max = None,
        "rate_count" | "rate_per_ms" => rules.rate = None,
        "aging_ms" => rules.aging_ms = None,
        "start_within_ms" => rules.start_within_ms = None,
        "run_max_ms" => rules.run_max_ms = None,
        "lease_ms" => rules.lease_ms = None,
        NAMESPACES | NO_RETRY_STATUSES => {}
        other => return Err(refused(format!("a queue has no rule `{other}` that can be removed"))),
    }
    Ok(())
}

fn rate(known: Option<Rate>, asked: &v1::QueueRules) -> Result<Option<Rate>, Error> {
    let count = checked(asked.rate_count, 1..=COUNT_MAX, "rate must be 1 to 100,000 starts")?;
    let per_ms = checked(asked.rate_per_ms, SECOND_MS..=DAY_MS, "rate must have a period of 1 s to 1 day")?;
    if count.is_none() && per_ms.is_none() {
        return Ok(known);
    }
    match (count.or(known.map(|rate| rate.count)), per_ms.or(known.map(|rate| rate.per_ms))) {
        (Some(count), Some(per_ms)) => Ok(Some(Rate { count, per_ms })),
        _ => Err(refused("a queue's rate must have a number of starts and a period")),
    }
}

/// Whether a request changes how failed jobs run again, apart from their number of retries.
fn changes_retries(asked: &v1::QueueRules) -> bool {
    let v1::QueueRules { retry_delay_ms, retry_backoff_percent, retry_delay_max_ms, retry_jitter_percent, .. } = asked;
    retry_delay_ms.is_some()
        || retry_backoff_percent.is_some()
        || retry_delay_max_ms.is_some()
        || retry_jitter_percent.is_some()
        || asked.retry_from.is_some()
}

fn retries(known: Retries, asked: &v1::QueueRules) -> Result<Retries, Error> {
    if known.max == 0 && asked.retries.is_none() && changes_retries(asked) {
        return Err(refused("the queue has no retries whose delay or start could change")
            .with_next_step("Also set their number, for example with `--retries 3`."));
    }
    let mut retries = if known.max == 0 { Retries { max: 0, ..RETRIES_DEFAULT } } else { known };
    let delays = 0..=30 * DAY_MS;
    retries.max = checked(asked.retries, 0..=limits::RETRIES_MAX, "retries must be 0 to 100")?.unwrap_or(retries.max);
    retries.delay_ms = checked(asked.retry_delay_ms, delays.clone(), "retry delay must be 0 s to 30 days")?
        .unwrap_or(retries.delay_ms);
    retries.delay_max_ms = checked(asked.retry_delay_max_ms, delays, "longest retry delay must be 0 s to 30 days")?
        .unwrap_or(retries.delay_max_ms);
    retries.backoff_percent = checked(asked.retry_backoff_percent, 100..=1_000, "backoff must be a factor of 1 to 10")?
        .unwrap_or(retries.backoff_percent);
    retries.jitter_percent =
        checked(asked.retry_jitter_percent, 0..=100, "jitter must be 0 to 100 %")?.unwrap_or(retries.jitter_percent);
    retries.from = match asked.retry_from.as_deref() {
        None => retries.from,
        Some("failed-task") => RetryStart::FailedTask,
        Some("beginning") => RetryStart::Beginning,
        Some(other) => return Err(refused(format!("retries start from `failed-task` or `beginning`, not `{other}`"))),
    };
    if retries.delay_max_ms < retries.delay_ms {
        if asked.retry_delay_max_ms.is_some() {
            return Err(refused("a queue's longest retry delay must not be shorter than the first one"));
        }
        retries.delay_max_ms = retries.delay_ms;
    }
    // Without retries, the other settings have no effect, and the default queue must be able to have no rules.
    Ok(if retries.max == 0 { Retries::default() } else { retries })
}

/// The rules for clients.
pub(super) fn message(rules: &QueueRules) -> v1::QueueRules {
    let retries = Some(rules.retries).filter(|retries| retries.max > 0);
    let from = |retries: Retries| match retries.from {
        RetryStart::FailedTask => "failed-task".to_owned(),
        RetryStart::Beginning => "beginning".to_owned(),
    };
    v1::QueueRules {
        workflow: rules.workflow.clone(),
        priority: rules.priority.map(u32::from),
        retries: Some(rules.retries.max),
        retry_delay_ms: retries.map(|retries| retries.delay_ms),
        retry_backoff_percent: retries.map(|retries| retries.backoff_percent),
        retry_delay_max_ms: retries.map(|retries| retries.delay_max_ms),
        retry_jitter_percent: retries.map(|retries| retries.jitter_percent),
        retry_from: retries.map(from),
        running_max: rules.running_max,
        per_workflow_max: rules.per_workflow_max,
        key: rules.key.clone(),
        per_key_max: rules.per_key_max,
        rate_count: rules.rate.map(|rate| rate.count),
        rate_per_ms: rules.rate.map(|rate| rate.per_ms),
        aging_ms: rules.aging_ms,
        start_within_ms: rules.start_within_ms,
        run_max_ms: rules.run_max_ms,
        lease_ms: rules.lease_ms,
        namespaces: Vec::new(),
        hold_key: None,
        no_retry_statuses: Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every rule with a value at its limit.
    fn all() -> v1::QueueRules {
        v1::QueueRules {
            workflow: Some("shop/import:1.0.0".to_owned()),
            priority: Some(20),
            retries: Some(100),
            retry_delay_ms: Some(0),
            retry_backoff_percent: Some(1_000),
            retry_delay_max_ms: Some(30 * DAY_MS),
            retry_jitter_percent: Some(100),
            retry_from: Some("beginning".to_owned()),
            running_max: Some(COUNT_MAX),
            per_workflow_max: Some(1),
            key: Some("${ .customer }".to_owned()),
            per_key_max: Some(1),
            rate_count: Some(1),
            rate_per_ms: Some(DAY_MS),
            aging_ms: Some(SECOND_MS),
            start_within_ms: Some(365 * DAY_MS),
            run_max_ms: Some(SECOND_MS),
            lease_ms: Some(DAY_MS),
            namespaces: Vec::new(),
            hold_key: None,
            no_retry_statuses: Vec::new(),
        }
    }

    fn set(rules: QueueRules, asked: v1::QueueRules) -> Result<QueueRules, Error> {
        changed(rules, &asked, &[])
    }

    fn clear(rules: QueueRules, names: &[&str]) -> Result<QueueRules, Error> {
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        changed(rules, &v1::QueueRules::default(), &names)
    }

    #[test]
    fn partial_change_keeps_all_other_rules() {
        let rules = set(of_new_queue("orders"), all()).expect("every value is allowed");
        assert_eq!(message(&rules), all());
        assert_eq!(set(rules.clone(), v1::QueueRules::default()).expect("nothing changes"), rules);
        let faster = set(rules, v1::QueueRules { rate_count: Some(9), ..v1::QueueRules::default() });
        assert_eq!(message(&faster.expect("it is allowed")), v1::QueueRules { rate_count: Some(9), ..all() });
    }

    #[test]
    fn new_queue_of_schedules_keeps_its_limit() {
        assert_eq!(of_new_queue(SCHEDULES_QUEUE).running_max, Some(100));
        assert_eq!(of_new_queue("orders").running_max, None);
        let more = v1::QueueRules { running_max: Some(200), ..v1::QueueRules::default() };
        assert_eq!(set(of_new_queue(SCHEDULES_QUEUE), more).expect("it is allowed").running_max, Some(200));
    }

    #[test]
    fn removed_rules_leave_no_trace() {
        let names = [
            "workflow",
            "priority",
            "retries",
            "running_max",
            "per_workflow_max",
            "key",
            "rate_count",
            "aging_ms",
            "start_within_ms",
            "run_max_ms",
            "lease_ms",
        ];
        let rules = set(of_new_queue("orders"), all()).expect("every value is allowed");
        assert_eq!(clear(rules.clone(), &names).expect("all exist"), QueueRules::default());
        let error = clear(rules, &["speed"]).expect_err("it does not exist");
        assert!(error.message.contains("no rule `speed`"), "{error}");
    }

    #[test]
    fn first_retry_gets_the_other_defaults() {
        let once = v1::QueueRules { retries: Some(1), ..v1::QueueRules::default() };
        let rules = set(QueueRules::default(), once).expect("it is allowed");
        assert_eq!(rules.retries, Retries { max: 1, ..RETRIES_DEFAULT });
        let none = v1::QueueRules { retries: Some(0), retry_delay_ms: Some(5), ..v1::QueueRules::default() };
        assert_eq!(set(rules, none).expect("it is allowed"), QueueRules::default());
    }

    #[test]
    fn longest_delay_is_never_shorter_than_the_first_one() {
        let hours = |hours: u64| hours * 60 * 60 * SECOND_MS;
        let slow = v1::QueueRules { retry_delay_ms: Some(hours(2)), ..v1::QueueRules::default() };
        let rules = set(of_new_queue("orders"), slow).expect("it is allowed");
        assert_eq!(message(&rules).retry_delay_max_ms, Some(hours(2)), "the default of 1 h would be wrong");
        let short = v1::QueueRules { retry_delay_max_ms: Some(hours(1)), ..v1::QueueRules::default() };
        let error = set(rules, short).expect_err("it contradicts the first delay");
        assert!(error.message.contains("must not be shorter"), "{error}");
    }

    #[test]
    fn settings_of_missing_retries_are_refused() {
        let delay = v1::QueueRules { retry_delay_ms: Some(5), ..v1::QueueRules::default() };
        let error = set(QueueRules::default(), delay.clone()).expect_err("it would have no effect");
        assert!(error.next_step.is_some_and(|next_step| next_step.contains("--retries")));
        assert!(set(QueueRules::default(), v1::QueueRules { retries: Some(1), ..delay }).is_ok());
    }

    #[test]
    fn value_outside_of_its_limits_is_refused() {
        let none = v1::QueueRules::default;
        for (asked, part) in [
            (v1::QueueRules { workflow: Some("import".to_owned()), ..none() }, "NAMESPACE/NAME"),
            (v1::QueueRules { priority: Some(21), ..none() }, "0 to 20"),
            (v1::QueueRules { retries: Some(101), ..none() }, "0 to 100"),
            (v1::QueueRules { retry_delay_ms: Some(30 * DAY_MS + 1), ..none() }, "30 days"),
            (v1::QueueRules { retry_delay_max_ms: Some(30 * DAY_MS + 1), ..none() }, "30 days"),
            (v1::QueueRules { retry_backoff_percent: Some(99), ..none() }, "1 to 10"),
            (v1::QueueRules { retry_jitter_percent: Some(101), ..none() }, "0 to 100 %"),
            (v1::QueueRules { retry_from: Some("start".to_owned()), ..none() }, "`failed-task` or `beginning`"),
            (v1::QueueRules { running_max: Some(0), ..none() }, "1 to 100,000"),
            (v1::QueueRules { per_workflow_max: Some(0), ..none() }, "1 to 100,000"),
            (v1::QueueRules { per_key_max: Some(0), ..none() }, "1 to 100,000"),
            (v1::QueueRules { per_key_max: Some(1), ..none() }, "requires a key"),
            (v1::QueueRules { key: Some("${ .a".to_owned()), ..none() }, "the key"),
            (v1::QueueRules { key: Some("$customer".to_owned()), ..none() }, "the key"),
            (v1::QueueRules { rate_count: Some(1), ..none() }, "a period"),
            (v1::QueueRules { rate_count: Some(0), rate_per_ms: Some(1_000), ..none() }, "1 to 100,000"),
            (v1::QueueRules { rate_count: Some(1), rate_per_ms: Some(999), ..none() }, "1 s to 1 day"),
            (v1::QueueRules { aging_ms: Some(0), ..none() }, "365 days"),
            (v1::QueueRules { start_within_ms: Some(0), ..none() }, "365 days"),
            (v1::QueueRules { run_max_ms: Some(0), ..none() }, "365 days"),
            (v1::QueueRules { lease_ms: Some(DAY_MS + 1), ..none() }, "1 day"),
        ] {
            let error = set(of_new_queue("orders"), asked).expect_err(part);
            assert_eq!(error.kind, ErrorKind::InvalidInput, "{error}");
            assert!(error.message.contains(part), "{part} is missing in {error}");
        }
    }

    #[test]
    fn queue_names_are_short_and_lower_case() {
        for name in ["a", "orders-2026_eu.west", &"a".repeat(63)] {
            assert!(check_name(name).is_ok(), "{name}");
        }
        for name in ["", "Orders", "a b", "a/b", "é", "-x", "..", &"a".repeat(64)] {
            assert_eq!(check_name(name).expect_err(name).kind, ErrorKind::InvalidInput, "{name}");
        }
    }

    #[test]
    fn keys_are_held_only_with_a_limit_per_key() {
        let (limited, free) = (QueueRules { per_key_max: Some(1), ..QueueRules::default() }, QueueRules::default());
        let holds = |rules, asked, known| holds_keys(rules, asked, known).ok();
        assert_eq!([holds(&limited, Some(true), false), holds(&limited, None, true)], [Some(true); 2]);
        assert_eq!([holds(&limited, Some(false), true), holds(&free, Some(false), true)], [Some(false); 2]);
        assert_eq!([holds(&free, Some(true), false), holds(&free, None, true)], [None; 2]);
    }
}
