//! Describes in words when a task runs, waits, retries and fails.

use crate::dsl::Workflow;
use crate::dsl::call::Call;
use crate::dsl::call::approval::{ApprovalCall, ApproverLevel};
use crate::dsl::call::code::{ANY_CHILD, CodeCall};
use crate::dsl::duration::{Duration, Length};
use crate::dsl::event::{ConsumptionStrategy, EventFilter, Until};
use crate::dsl::retry::{Backoff, RetryPolicy};
use crate::dsl::task::{Task, TaskKind};
use crate::dsl::r#try::Catch;
use crate::machine::command::OnLost;

/// Months in a year.
const MONTHS_OF_A_YEAR: u32 = 12;
/// Units of time in milliseconds, longest first.
const UNITS: [(&str, u64); 5] = [("d", 86_400_000), ("h", 3_600_000), ("min", 60_000), ("s", 1_000), ("ms", 1)];

/// Conditions, wait times, retries and so on of a task.
pub(super) fn notes(workflow: &Workflow, task: &Task) -> Vec<String> {
    let mut notes: Vec<String> =
        task.condition.iter().map(|condition| format!("runs if {}", expression_text(condition))).collect();
    notes.extend(notes_for_type(workflow, &task.kind));
    if let Some(after) = task.timeout.as_ref().and_then(|timeout| workflow.timeout_after(timeout)) {
        notes.push(format!("times out after {}", duration(after)));
    }
    if task.on_lost == OnLost::Fail {
        notes.push("fails if its robot is lost while running it".to_owned());
    }
    notes
}

fn notes_for_type(workflow: &Workflow, kind: &TaskKind) -> Vec<String> {
    match kind {
        TaskKind::Wait(wait) => vec![format!("waits for {}", duration(&wait.duration))],
        TaskKind::For(each) => {
            let mut notes = vec![format!("runs for each ${} of {}", each.each, expression_text(&each.collection))];
            notes.extend(each.condition.iter().map(|condition| format!("while {}", expression_text(condition))));
            notes.extend(each.parallel.map(|count| format!("{count} at a time")));
            notes.extend(each.collects.then(|| "collects the results".to_owned()));
            notes
        }
        TaskKind::Fork(fork) => {
            let end = if fork.compete { "the first to complete wins" } else { "all must complete" };
            vec![format!("{} concurrent branches; {end}", fork.branches.len())]
        }
        TaskKind::Listen(listen) => {
            let mut notes = vec![format!("waits for {}", event_types(&listen.to))];
            notes.extend(listen.foreach.iter().map(|each| format!("runs its tasks for each event, as ${}", each.item)));
            notes
        }
        TaskKind::Emit(emit) => vec![format!("emits {}", emit.event.type_name.as_deref().unwrap_or("an event"))],
        TaskKind::Raise(raise) => {
            let error = workflow.error_definition(&raise.error);
            error.map(|error| format!("raises {} ({})", error.type_uri, error.status)).into_iter().collect()
        }
        TaskKind::Try(task) => catches(workflow, &task.catch),
        TaskKind::Call(Call::Approval(call)) => approvals(call),
        TaskKind::Call(Call::Code(call)) => code(call),
        TaskKind::Call(_) | TaskKind::Do(_) | TaskKind::Run(_) | TaskKind::Set(_) | TaskKind::Switch(_) => Vec::new(),
    }
}

/// The files of a workflow that is written as code, and the workflows that it may start.
fn code(call: &CodeCall) -> Vec<String> {
    let mut notes = vec![format!("runs {}; its steps are known only while it runs", call.main)];
    notes.extend(call.files.keys().filter(|path| **path != call.main).map(|path| format!("includes {path}")));
    notes.extend(call.image.iter().map(|image| format!("uses the image {image}")));
    let children = call.children.iter().map(|name| if name == ANY_CHILD { "any workflow" } else { name.as_str() });
    notes.extend(children.map(|name| format!("may start {name}")));
    notes
}

/// The people whose decision a task waits for, in the order in which they are asked.
fn approvals(call: &ApprovalCall) -> Vec<String> {
    let asked = |level: &ApproverLevel| {
        let by: Vec<&str> = level.by.iter().map(|by| expression_text(by)).collect();
        let by = if by.is_empty() { "any operator".to_owned() } else { by.join(" or ") };
        by + &level.within.as_ref().map(|within| format!(" for {}", duration(within))).unwrap_or_default()
    };
    let mut notes = vec![format!("waits for a decision of {}", asked(&call.first))];
    notes.extend(call.escalate.iter().map(|level| format!("then asks {}", asked(level))));
    notes
}

fn catches(workflow: &Workflow, catch: &Catch) -> Vec<String> {
    let filter = catch.errors.as_ref();
    let status = filter.and_then(|errors| errors.status).map(|status| status.to_string());
    let named = [filter.and_then(|errors| errors.type_uri.clone()), status];
    let named: Vec<String> = named.into_iter().flatten().collect();
    let mut caught =
        if named.is_empty() { "catches errors".to_owned() } else { format!("catches {}", named.join(" ")) };
    caught.push_str(&conditions(catch.when.as_deref(), catch.except_when.as_deref()));
    let mut notes = vec![caught];
    notes.extend(catch.retry.as_ref().and_then(|retry| workflow.retry_policy(retry)).map(retries));
    notes
}

/// When and how often a task is retried.
fn retries(policy: &RetryPolicy) -> String {
    let mut text = format!("retries {}", retry_delays(policy));
    if let Some(jitter) = &policy.jitter {
        text.push_str(&format!(", plus a random {} to {}", duration(&jitter.from), duration(&jitter.to)));
    }
    match policy.limit.attempt_count {
        Some(count) => text.push_str(&format!(", at most {count} times")),
        None => text.push_str(", without a limit"),
    }
    if let Some(whole) = &policy.limit.duration {
        text.push_str(&format!(", for at most {}", duration(whole)));
    }
    if let Some(one) = &policy.limit.attempt_duration {
        text.push_str(&format!(", with a limit of {} per attempt", duration(one)));
    }
    text + &conditions(policy.when.as_deref(), policy.except_when.as_deref())
}

/// The delays between attempts. If they grow, only the first three are listed.
fn retry_delays(policy: &RetryPolicy) -> String {
    let Some(delay) = &policy.delay else { return "immediately".to_owned() };
    let factors = match policy.backoff {
        Some(Backoff::Linear) => [1, 2, 3],
        Some(Backoff::Exponential) => [1, 2, 4],
        Some(Backoff::Constant) | None => return format!("after {}", duration(delay)),
    };
    match delay {
        Duration::Fixed(Length { months: 0, milliseconds }) => {
            let known = factors.map(|factor| milliseconds_in_words(milliseconds.saturating_mul(factor)));
            format!("after {} …", known.join(", "))
        }
        _ => format!("after {0}, {1} × {0}, {2} × {0} …", duration(delay), factors[1], factors[2]),
    }
}

fn conditions(when: Option<&str>, except_when: Option<&str>) -> String {
    let when = when.map(|when| format!(" if {}", expression_text(when)));
    let except = except_when.map(|when| format!(" unless {}", expression_text(when)));
    when.unwrap_or_default() + &except.unwrap_or_default()
}

/// The types of the events that a task waits for.
fn event_types(strategy: &ConsumptionStrategy) -> String {
    let types = |filters: &[EventFilter], word: &str| {
        let types: Vec<&str> = filters.iter().map(type_of).collect();
        if types.is_empty() { "any event".to_owned() } else { types.join(word) }
    };
    match strategy {
        ConsumptionStrategy::One(filter) => type_of(filter).to_owned(),
        ConsumptionStrategy::All(filters) => types(filters, " and "),
        ConsumptionStrategy::Any { filters, until } => {
            let until = until.as_ref().map(|until| match until.as_ref() {
                Until::Condition(condition) => format!(", repeatedly until {}", expression_text(condition)),
                Until::Consumed(strategy) => format!(", repeatedly until it receives {}", event_types(strategy)),
            });
            types(filters, " or ") + &until.unwrap_or_default()
        }
    }
}

fn type_of(filter: &EventFilter) -> &str {
    filter.with.type_name.as_deref().unwrap_or("an event of any type")
}

/// An expression without its `${ }`.
fn expression_text(text: &str) -> &str {
    let text = text.trim();
    text.strip_prefix("${").and_then(|rest| rest.strip_suffix('}')).map_or(text, str::trim)
}

/// A duration in words.
pub(super) fn duration(duration: &Duration) -> String {
    let length = match duration {
        Duration::Fixed(length) => length,
        Duration::Expression(text) => return format!("the duration {}", expression_text(text)),
    };
    let mut parts = Vec::new();
    for (count, unit) in [(length.months / MONTHS_OF_A_YEAR, "year"), (length.months % MONTHS_OF_A_YEAR, "month")] {
        match count {
            0 => {}
            1 => parts.push(format!("1 {unit}")),
            _ => parts.push(format!("{count} {unit}s")),
        }
    }
    if length.milliseconds > 0 || parts.is_empty() {
        parts.push(milliseconds_in_words(length.milliseconds));
    }
    parts.join(" ")
}

fn milliseconds_in_words(mut milliseconds: u64) -> String {
    let mut parts = Vec::new();
    for (unit, length_ms) in UNITS {
        let count = milliseconds / length_ms;
        milliseconds %= length_ms;
        if count > 0 {
            parts.push(format!("{count} {unit}"));
        }
    }
    if parts.is_empty() { "0 s".to_owned() } else { parts.join(" ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_written_with_units() {
        for (text, expected) in [
            ("PT0S", "0 s"),
            ("PT1.5S", "1 s 500 ms"),
            ("P1DT2H3M", "1 d 2 h 3 min"),
            ("P1Y2M", "1 year 2 months"),
            ("P1MT5S", "1 month 5 s"),
        ] {
            let length = Length::parse(text).expect("a duration");
            assert_eq!(duration(&Duration::Fixed(length)), expected, "{text}");
        }
        assert_eq!(duration(&Duration::Expression("${ .pause }".to_owned())), "the duration .pause");
    }
}
