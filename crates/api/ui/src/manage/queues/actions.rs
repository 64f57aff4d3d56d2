//! The actions about queues.

use fleet_operations::queues::{self, Rules};
use fleet_operations::views::AddedJobs;
use maud::{Markup, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Current, Open, Reversal, Show};
use crate::manage::{restore_defaults, workflow_field};
use crate::parts::form::Filled;
use crate::parts::{notice, text};
use crate::visit::Visit;

/// Refused items whose errors are shown.
const ERRORS_MAX: usize = 10;
const MORE_RULES: &[&str] = &[
    "retryDelayMs",
    "retryBackoffPercent",
    "retryMaxDelayMs",
    "retryJitterPercent",
    "retryFrom",
    "perWorkflow",
    "key",
    "perKey",
    "priority",
    "agingMs",
    "ttlMs",
    "maxRunTimeMs",
    "leaseMs",
    "namespaces",
];

pub(super) const CREATE: Action = Action {
    fields: &["name", "workflow", "concurrency", "rateCount", "ratePerMs", "retries"],
    more_fields: MORE_RULES,
    keywords,
    ..Action::new(
        "queue_create",
        &Open(queues::CREATE, |visit, queue| visit.to("/queues").below(&queue.name)),
        ["New queue", "Create the queue", "The queue is created"],
    )
};
pub(super) const CHANGE: Action = Action {
    fields: &["workflow", "concurrency", "rateCount", "ratePerMs", "retries"],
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
pub(super) const ADD: Action = Action {
    fields: &["items", "workflow"],
    keywords: || {
        let description =
            "A list with the input of each job, such as `[{\"order\": 1}, {\"order\": 2}]`. At most 1,000.";
        let workflow = workflow_field("Only if the queue has no workflow, or to run another one");
        json!({ "items": { "title": "Inputs", "description": description }, "workflow": workflow })
    },
    prepare: inputs_to_items,
    ..Action::new("queue_add", &Show(queues::ADD, added), ["Add jobs", "Add the jobs", "Adding jobs"])
};
pub(super) const DELETE: Action = Action {
    reversal: Reversal::Final("The queue's rules are deleted. A queue with unfinished jobs cannot be deleted."),
    ..Action::new(
        "queue_delete",
        &Open(queues::DELETE, |visit, _| visit.to("/queues")),
        ["Delete", "Delete the queue", "The queue is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[CREATE, CHANGE, PAUSE, RESUME, ADD, DELETE];

fn keywords() -> Value {
    json!({
        "concurrency": { "title": "Jobs at a time" },
        "rateCount": { "title": "Rate limit" },
        "ratePerMs": { "title": "Period", "description": "The period of the rate limit." },
        "retryFrom": { "enum": Rules::RETRY_STARTS, "description": "Where a retry starts." },
        "perWorkflow": { "description": "Most jobs of one workflow that run at the same time." },
        "ttlMs": { "title": "Longest wait" },
    })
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

/// A value that is no list is the input of one job.
fn inputs_to_items(input: &mut Map<String, Value>) {
    let inputs = match input.remove("items") {
        Some(Value::Array(inputs)) => inputs,
        one => one.into_iter().collect(),
    };
    input.insert("items".to_owned(), inputs.into_iter().map(|input| json!({ "input": input })).collect());
}

fn added(_: &Visit, result: &AddedJobs, _: &Filled) -> Markup {
    let refused = result.jobs.iter().filter_map(|job| Some((job.line, job.error.as_ref()?))).take(ERRORS_MAX);
    let errors = html! { ul { @for (line, error) in refused { li { "Input " (line) ": " (text::message(error)) } } } };
    html! {
        p { strong { (text::count(result.added, "job")) } " added." }
        @if result.refused > 0 { (notice::fault(html! { (text::count(result.refused, "input")) " refused" }, errors, html! {})) }
    }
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
