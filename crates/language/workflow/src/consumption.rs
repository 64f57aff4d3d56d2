//! Events that start jobs (`schedule.on`): selects the events for each start.
//!
//! It runs a workflow with a single `listen` task, so that filters, correlations and conditions mean the same in both.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde_json::{Value, json};

use crate::cloud_event::CloudEvent;
use crate::machine::command::Command;
use crate::machine::event::Event;
use crate::machine::{CompiledWorkflow, JobContext, Listener, Machine};
use crate::validate::parse_definition;

/// Why a text is no strategy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StrategyError {
    /// The parser has found this mistake.
    #[error("`on` is not JSON: {0}")]
    NotJson(String),
    /// The validator has found this mistake first.
    #[error("{0}")]
    Invalid(String),
    /// It would start jobs without any event.
    #[error("`all` needs at least one event filter")]
    NoFilter,
}

/// The message, for callers that only show it.
impl From<StrategyError> for String {
    fn from(error: StrategyError) -> Self {
        error.to_string()
    }
}

/// Selects events by a strategy (`all`, `any` or `one`), again after each start.
#[derive(Clone, Debug)]
pub struct Consumption {
    workflow: Arc<CompiledWorkflow>,
    machine: Machine,
    listener: Listener,
}

impl Consumption {
    /// Reads a strategy: the JSON of `schedule.on`.
    ///
    /// # Errors
    /// The first mistake in it.
    pub fn new(strategy: &str) -> Result<Self, StrategyError> {
        let strategy: Value =
            serde_json::from_str(strategy).map_err(|error| StrategyError::NotJson(error.to_string()))?;
        let definition = json!({
            "document": { "dsl": "1.0.3", "namespace": "schedule", "name": "on", "version": "1.0.0" },
            "do": [{ "events": { "listen": { "to": strategy, "read": "envelope" } } }],
        });
        let parsed = parse_definition(definition.to_string().as_bytes())
            .map_err(|problems| first(problems.into_iter().map(|problem| problem.message)))?;
        let workflow = CompiledWorkflow::compile(Arc::new(parsed.workflow))
            .map_err(|errors| first(errors.into_iter().map(|error| error.message)))?;
        let workflow = Arc::new(workflow);
        let machine = listen(&workflow);
        match machine.listeners().pop() {
            Some(listener) => Ok(Self { workflow, machine, listener }),
            None => Err(StrategyError::NoFilter),
        }
    }

    /// The types of all events that it may select; `None` if they cannot be listed.
    pub fn types(&self) -> Option<&BTreeSet<String>> {
        self.listener.types.as_ref()
    }

    /// Whether it has selected events that are not sufficient for a start yet.
    pub fn is_partial(&self) -> bool {
        // The first event of a machine is its start; the others are selected events.
        self.machine.events_applied() > 1
    }

    /// Checks the next event, whose place must be after that of the last one. If a job starts now, returns its input: the
    /// selected events. Events that are too large for an input start no job.
    pub fn offer(&mut self, place: u64, event: &CloudEvent) -> Option<Value> {
        let path = &self.listener.path;
        if !self.machine.wants(path, place, event) {
            return None;
        }
        let received =
            Event::EventReceived { path: path.clone(), position: place, at_ms: 0, cloud_event: event.clone() };
        self.machine.apply(&received);
        if !self.machine.is_ended() {
            return None;
        }
        let ended = std::mem::replace(&mut self.machine, listen(&self.workflow));
        match ended.ended() {
            Some(Command::Complete { output }) => Some(output.clone()),
            _ => None,
        }
    }
}

/// A machine whose only task listens.
fn listen(workflow: &Arc<CompiledWorkflow>) -> Machine {
    let context = JobContext { job_id: String::new(), runtime_version: String::new() };
    let mut machine = Machine::start(Arc::clone(workflow), context, &Value::Null);
    machine.apply(&Event::started(0));
    machine
}

fn first(mut messages: impl Iterator<Item = String>) -> StrategyError {
    StrategyError::Invalid(messages.next().unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn event(number: u64, type_name: &str, data: Value) -> CloudEvent {
        let event = json!({
            "specversion": "1.0", "id": number.to_string(), "source": "/shop", "type": type_name, "data": data,
        });
        CloudEvent::new(event.as_object().expect("an object").clone()).expect("a valid event")
    }

    /// The ids of the events of each start.
    fn starts(strategy: Value, events: &[(&str, Value)]) -> Vec<Vec<String>> {
        let mut consumption = Consumption::new(&strategy.to_string()).expect("a valid strategy");
        let ids = |input: Value| -> Vec<String> {
            let events = input.as_array().expect("the input is an array").clone();
            events.iter().map(|event| event["id"].as_str().expect("an envelope").to_owned()).collect()
        };
        let offered = (1..)
            .zip(events)
            .filter_map(|(place, (type_name, data))| consumption.offer(place, &event(place, type_name, data.clone())));
        offered.map(ids).collect()
    }

    fn with(type_name: &str) -> Value {
        json!({ "with": { "type": type_name } })
    }

    #[test]
    fn each_matching_event_starts_a_job() {
        let events = [("paid", json!(1)), ("sent", json!(2)), ("paid", json!(3)), ("lost", json!(4))];
        assert_eq!(starts(json!({ "one": with("paid") }), &events), [["1"], ["3"]]);
        assert_eq!(starts(json!({ "any": [with("paid"), with("sent")] }), &events), [["1"], ["2"], ["3"]]);
        assert_eq!(starts(json!({ "any": [] }), &events).len(), 4, "an empty list accepts every event");
        let cheap = json!({ "one": { "with": { "type": "paid", "data": "${ . < 2 }" } } });
        assert_eq!(starts(cheap, &events), [["1"]]);
    }

    #[test]
    fn all_waits_for_one_event_of_each_filter() {
        let events =
            [("paid", json!(1)), ("paid", json!(2)), ("sent", json!(3)), ("sent", json!(4)), ("paid", json!(5))];
        assert_eq!(starts(json!({ "all": [with("paid"), with("sent")] }), &events), [["1", "3"], ["4", "5"]]);
        let mut consumption = Consumption::new(&json!({ "all": [with("paid"), with("sent")] }).to_string()).unwrap();
        assert!(!consumption.is_partial());
        assert_eq!(consumption.offer(1, &event(1, "paid", json!(1))), None);
        assert!(consumption.is_partial());
    }

    #[test]
    fn until_collects_events_up_to_a_condition() {
        let events = [("paid", json!(1)), ("paid", json!(2)), ("paid", json!(3)), ("paid", json!(4))];
        let pairs = json!({ "any": [with("paid")], "until": "length == 2" });
        assert_eq!(starts(pairs, &events), [["1", "2"], ["3", "4"]]);
    }

    #[test]
    fn types_are_listed_if_they_are_literal() {
        let types = |strategy: Value| Consumption::new(&strategy.to_string()).unwrap().types().cloned();
        assert_eq!(types(json!({ "one": with("paid") })), Some(BTreeSet::from(["paid".to_owned()])));
        assert_eq!(types(json!({ "one": with("^pa.*") })), None);
        assert_eq!(types(json!({ "any": [] })), None);
    }

    #[test]
    fn mistakes_in_a_strategy_are_named() {
        let refusal = |strategy: Value| Consumption::new(&strategy.to_string()).expect_err("it is wrong").to_string();
        assert!(refusal(json!({ "one": { "with": {} } })).contains("at least one attribute"));
        assert!(refusal(json!({ "all": [] })).contains("at least one event filter"));
        assert!(matches!(Consumption::new("{"), Err(StrategyError::NotJson(_))));
    }
}
