//! The actions about queues.

use maud::{Markup, html};
use serde_json::{Map, Value, json};

use crate::action::{Action, Reversal, Then};
use crate::fields::Fields;
use crate::manage::{restore_defaults, workflow_field};
use crate::parts::form::Filled;
use crate::parts::{notice, text};
use crate::visit::Visit;

/// Refused items whose errors are shown.
const ERRORS_MAX: usize = 10;
/// The rules that `clear` takes by their own name.
const REMOVABLE: [&str; 12] = [
    "workflow",
    "priority",
    "retries",
    "concurrency",
    "perWorkflow",
    "key",
    "perKey",
    "agingMs",
    "ttlMs",
    "maxRunTimeMs",
    "leaseMs",
    "namespaces",
];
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
    then: Then::Open(|visit, queue| visit.to("/queues").below(queue.text("name"))),
    ..Action::new(
        "queue_create",
        &fleet_operations::queues::CREATE,
        ["New queue", "Create the queue", "The queue is created"],
    )
};
pub(super) const CHANGE: Action = Action {
    fields: &["workflow", "concurrency", "rateCount", "ratePerMs", "retries"],
    more_fields: MORE_RULES,
    keywords,
    current_json: Some(("queue get", |mut queue, _| queue["rules"].take())),
    prepare: remove_emptied_rules,
    ..Action::new("queue_set", &fleet_operations::queues::SET, ["Change", "Change the queue", "The queue is changed"])
};
pub(super) const PAUSE: Action = Action {
    reversal: Reversal::Undo("queue_resume"),
    ..Action::new("queue_pause", &fleet_operations::queues::PAUSE, ["Pause", "Pause the queue", "The queue is paused"])
};
pub(super) const RESUME: Action = Action {
    reversal: Reversal::Undo("queue_pause"),
    ..Action::new(
        "queue_resume",
        &fleet_operations::queues::RESUME,
        ["Resume", "Resume the queue", "The queue starts jobs again"],
    )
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
    then: Then::Show(added),
    ..Action::new("queue_add", &fleet_operations::queues::ADD, ["Add jobs", "Add the jobs", "Adding jobs"])
};
pub(super) const DELETE: Action = Action {
    reversal: Reversal::Final("The queue's rules are deleted. A queue with unfinished jobs cannot be deleted."),
    then: Then::Open(|visit, _| visit.to("/queues")),
    ..Action::new(
        "queue_delete",
        &fleet_operations::queues::DELETE,
        ["Delete", "Delete the queue", "The queue is deleted"],
    )
};
pub(in crate::manage) const ACTIONS: &[Action] = &[CREATE, CHANGE, PAUSE, RESUME, ADD, DELETE];

fn keywords() -> Value {
    json!({
        "concurrency": { "title": "Jobs at a time" },
        "rateCount": { "title": "Rate limit" },
        "ratePerMs": { "title": "Period", "description": "The period of the rate limit." },
        "retryFrom": { "enum": ["failed-task", "beginning"], "description": "Where a retry starts." },
        "perWorkflow": { "description": "Most jobs of one workflow that run at the same time." },
        "ttlMs": { "title": "Longest wait" },
    })
}

fn remove_emptied_rules(input: &mut Map<String, Value>) {
    let is_emptied = |name: &&str| input.get(*name).is_some_and(Value::is_null);
    let rate = ["rateCount", "ratePerMs"].iter().any(is_emptied).then_some("rate");
    let clear: Vec<&str> = REMOVABLE.into_iter().filter(is_emptied).chain(rate).collect();
    let defaults = json!({
        "retryDelayMs": 60_000, "retryBackoffPercent": 200, "retryMaxDelayMs": 3_600_000, "retryJitterPercent": 10,
        "retryFrom": "failed-task",
    });
    restore_defaults(input, &defaults);
    input.retain(|_, value| !value.is_null());
    input.insert("clear".to_owned(), clear.into());
}

/// A value that is no list is the input of one job.
fn inputs_to_items(input: &mut Map<String, Value>) {
    let inputs = match input.remove("items") {
        Some(Value::Array(inputs)) => inputs,
        one => one.into_iter().collect(),
    };
    input.insert("items".to_owned(), inputs.into_iter().map(|input| json!({ "input": input })).collect());
}

fn added(_: &Visit, result: &Value, _: &Filled) -> Markup {
    let refused = result.items("jobs").iter().filter(|job| job["error"].is_string()).take(ERRORS_MAX);
    let errors = html! { ul { @for job in refused { li { "Input " (job.number("line")) ": " (text::message(job.text("error"))) } } } };
    html! {
        p { strong { (text::count(result.number("added"), "job")) } " added." }
        @if result.number("refused") > 0 {
            (notice::fault(html! { (text::count(result.number("refused"), "input")) " refused" }, errors, html! {}))
        }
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
