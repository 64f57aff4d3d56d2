//! The actions about queues.

use fleet_operations::queues::{self, Rules};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal};
use crate::manage::restore_defaults;

const MORE_RULES: &[&str] = &[
    "retryDelayMs",
    "retryBackoffPercent",
    "retryMaxDelayMs",
    "retryJitterPercent",
    "retryFrom",
    "perWorkflow",
    "key",
    "perKey",
    "holdKey",
    "priority",
    "agingMs",
    "ttlMs",
    "maxRunTimeMs",
    "leaseMs",
    "namespaces",
];

/// The form proposes not to retry these: the service has refused the data, and would do so again.
const PROPOSED_STATUSES: [u32; 3] = [400, 404, 422];

pub(super) const CREATE: Action = Action {
    fields: &["name", "workflow", "concurrency", "rateCount", "ratePerMs", "retries", "noRetryStatuses"],
    more_fields: MORE_RULES,
    keywords: || {
        let mut keywords = keywords();
        keywords["noRetryStatuses"]["default"] = json!(PROPOSED_STATUSES);
        keywords
    },
    prepare: send_proposed_statuses,
    ..Action::new(
        "queue_create",
        &Open(queues::CREATE, |visit, queue| visit.to("/queues").below(&queue.name)),
        ["New queue", "Create the queue", "The queue is created"],
    )
};
pub(super) const CHANGE: Action = Action {
    fields: &["workflow", "concurrency", "rateCount", "ratePerMs", "retries", "noRetryStatuses"],
    more_fields: MORE_RULES,
    keywords,
    current: Some(&Current(queues::GET, |queue, _| json!(queue.rules))),
    prepare: remove_emptied_rules,
    ..Action::new("queue_set", &queues::SET, ["Change", "Change the queue", "The queue is changed"])
};
pub(super) const PAUSE: Action = Action {
    reversal: Reversal::Undo("queue_resume"),
    ..Action::new("queue_pause", &queues::PAUSE, ["Pause", "Pause the queue", "The queue is paused"])
};
pub(super) const RESUME: Action = Action {
    reversal: Reversal::Undo("queue_pause"),
    ..Action::new("queue_resume", &queues::RESUME, ["Resume", "Resume the queue", "The queue starts jobs again"])
};
pub(super) const DELETE: Action = Action {
    reversal: Reversal::Final("The queue's rules are deleted. A queue with unfinished jobs cannot be deleted."),
    ..Action::new(
        "queue_delete",
        &Open(queues::DELETE, |visit, _| visit.to("/queues")),
        ["Delete", "Delete the queue", "The queue is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[CREATE, CHANGE, PAUSE, RESUME, DELETE];

fn keywords() -> Value {
    json!({
        "concurrency": { "title": "Jobs at a time" },
        "rateCount": { "title": "Rate limit" },
        "ratePerMs": { "title": "Period", "description": "The period of the rate limit." },
        "retryFrom": { "enum": Rules::RETRY_STARTS, "description": "Where a retry starts." },
        "perWorkflow": { "description": "Most jobs of one workflow that run at the same time." },
        "noRetryStatuses": { "title": "No retry after these statuses", "description": "With 400, 404 or 422, a service refuses the data, so a retry would fail too." },
        "ttlMs": { "title": "Longest wait" },
        "workflow": { "x-choices": "workflows", "description": "The workflow for rows that are added to the queue." },
        "retryDelayMs": { "title": "First retry after" },
        "retryBackoffPercent": { "title": "Each further delay, in percent of the last" },
        "retryMaxDelayMs": { "title": "Longest delay" },
        "retryJitterPercent": { "title": "Random part of a delay, in percent" },
        "perKey": { "title": "Jobs at a time per key" },
        "agingMs": { "title": "Priority rises after" },
        "maxRunTimeMs": { "title": "Longest run" },
    })
}

/// A form sends only what was changed, but the operation does not have the proposed statuses as its default.
fn send_proposed_statuses(input: &mut Map<String, Value>) {
    if input.entry("noRetryStatuses").or_insert(json!(PROPOSED_STATUSES)).is_null() {
        input.shift_remove("noRetryStatuses");
    }
}

/// An emptied rule gets its default, or else is removed.
fn remove_emptied_rules(input: &mut Map<String, Value>) {
    restore_defaults(input, &json!(Rules::defaults()));
    let emptied = input.iter().filter(|(_, value)| value.is_null()).map(|(name, _)| name.as_str());
    let clear: Value =
        emptied.map(|name| if matches!(name, "rateCount" | "ratePerMs") { "rate" } else { name }).collect();
    input.retain(|_, value| !value.is_null());
    input.insert("clear".to_owned(), clear);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn emptied_rules_are_removed() {
        let mut input = Map::from_iter(["concurrency", "rateCount"].map(|name| (name.to_owned(), Value::Null)));
        input.insert("retries".to_owned(), 1.into());
        remove_emptied_rules(&mut input);
        assert_eq!((&input["clear"], &input["retries"]), (&json!(["concurrency", "rate"]), &json!(1)));
    }
}
