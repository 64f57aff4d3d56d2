//! The facts about a whole ritual that its states need, and the problems found so far.

use std::collections::BTreeMap;

use fleet_workflow::Problem;
use fleet_workflow::dsl::duration::Length;
use fleet_workflow::expr::{self, Template};
use fleet_workflow::machine::variables::{self, Stage};
use fleet_workflow::source::Content;
use serde_json::{Value, json};

use super::action::SCHEDULE_TIMER;
use super::event::TIMER_FIRED;
use super::place::Place;
use crate::finding;

/// `then` reads these words as directives, so no task may have such a name.
const DIRECTIVES: [&str; 3] = ["continue", "exit", "end"];

/// A state with a unique name.
#[derive(Clone)]
pub(super) struct State<'a> {
    pub(super) place: Place<'a>,
    /// The name of its task.
    pub(super) task: String,
    /// Whether it runs only as a compensation.
    pub(super) compensates: bool,
}

/// A ritual that is being converted.
#[derive(Default)]
pub(super) struct Ritual<'a> {
    /// In the order of the file.
    pub(super) states: Vec<State<'a>>,
    /// Whether one state schedules a timer and another one receives it.
    pub(super) awaits_timers: bool,
    pub(super) problems: Vec<Problem>,
    indexes: BTreeMap<&'a str, usize>,
    /// The names of tasks, each with the last number that was added to it.
    task_names: BTreeMap<String, usize>,
    event_types: BTreeMap<&'a str, &'a str>,
    error_codes: BTreeMap<&'a str, Value>,
}

impl<'a> Ritual<'a> {
    pub(super) fn read(root: &Place<'a>) -> Self {
        let mut ritual = Self { task_names: DIRECTIVES.map(|name| (name.to_owned(), 1)).into(), ..Self::default() };
        let event_type = |event: &Place<'a>| event.text_of("name").zip(event.text_of("type"));
        ritual.event_types = root.all(&["events"]).iter().filter_map(event_type).collect();
        let error_code = |error: &Place<'a>| Some((error.text_of("name")?, error.get("code")?.node.to_value()));
        ritual.error_codes = root.all(&["errors"]).iter().filter_map(error_code).collect();
        let states = root.all(&["states"]);
        if states.iter().all(|state| state.is("usedForCompensation", true)) {
            ritual.error(&root.get("states").unwrap_or_else(|| root.clone()), "`states` needs at least one state");
        }
        ritual.awaits_timers =
            states.iter().any(schedules_timer) && states.iter().any(|state| ritual.receives_timer(state));
        states.into_iter().for_each(|state| ritual.add(state));
        ritual
    }

    fn add(&mut self, place: Place<'a>) {
        let Some(written) = self.required(&place, "name") else { return };
        let Some(name) = self.text(&written) else { return };
        if self.indexes.contains_key(name) {
            return self.error(&written, format!("two states are named `{name}`; rename one"));
        }
        self.indexes.insert(name, self.states.len());
        let task = self.task_name(name);
        self.states.push(State { compensates: place.is("usedForCompensation", true), place, task });
    }

    fn receives_timer(&self, state: &Place<'a>) -> bool {
        let handlers = state.all(&["on", "onEvents", "eventConditions"]);
        let mut events = handlers.iter().flat_map(|handler| handler.all(&["eventRef", "eventRefs"]));
        events.any(|event| event.as_text().is_some_and(|name| self.event_type(name) == TIMER_FIRED))
    }

    /// Reserves a name for a task. A name that is taken gets a number.
    pub(super) fn task_name(&mut self, wanted: &str) -> String {
        let mut name = wanted.to_owned();
        while self.task_names.contains_key(&name) {
            let number = self.task_names.entry(wanted.to_owned()).or_default();
            *number += 1;
            name = format!("{wanted} {number}");
        }
        self.task_names.insert(name.clone(), 1);
        name
    }

    /// The task of the state that a place names. Compensations and other states cannot lead to each other.
    pub(super) fn task_of(&mut self, place: &Place<'_>, compensates: bool) -> Option<String> {
        let name = self.text(place)?;
        let message = match self.indexes.get(name).map(|index| &self.states[*index]) {
            Some(state) if state.compensates == compensates => return Some(state.task.clone()),
            Some(_) if compensates => format!("state `{name}` needs `usedForCompensation: true`"),
            Some(_) => format!("state `{name}` is used for compensation; name it in `compensatedBy`"),
            None => format!("no state is named `{name}`"),
        };
        self.error(place, message);
        None
    }

    pub(super) fn has_compensation(&self) -> bool {
        self.states.iter().any(|state| state.compensates)
    }

    /// The type of an event: the one in `events`, or else its name.
    pub(super) fn event_type<'b>(&self, name: &'b str) -> &'b str
    where
        'a: 'b,
    {
        self.event_types.get(name).copied().unwrap_or(name)
    }

    /// The `code` of an entry of `errors`.
    pub(super) fn error_code(&self, name: &str) -> Option<&Value> {
        self.error_codes.get(name)
    }

    pub(super) fn error(&mut self, place: &Place<'_>, message: impl Into<String>) {
        self.problems.push(finding::error(&place.pointer, place.node.position, message));
    }

    pub(super) fn warn(&mut self, place: &Place<'_>, message: String) {
        self.problems.push(finding::warning(&place.pointer, place.node.position, message));
    }

    /// Refuses other keys, because a ritual would behave differently without them.
    pub(super) fn only(&mut self, place: &Place<'_>, keys: &[&str]) {
        if !matches!(place.node.content, Content::Object(_)) {
            self.error(place, format!("expected an object, found {}", place.node.kind()));
        }
        for (key, value) in place.members() {
            if key != "metadata" && !keys.contains(&key) {
                self.error(&value, format!("`{key}` is not supported here; the keys are {}", keys.join(", ")));
            }
        }
    }

    pub(super) fn required<'b>(&mut self, place: &Place<'b>, key: &str) -> Option<Place<'b>> {
        let found = place.get(key);
        if found.is_none() {
            self.error(place, format!("`{key}` is missing"));
        }
        found
    }

    pub(super) fn text<'b>(&mut self, place: &Place<'b>) -> Option<&'b str> {
        if place.as_text().is_none() {
            self.error(place, format!("expected a string, found {}", place.node.kind()));
        }
        place.as_text()
    }

    /// A value that may contain `${ }`.
    pub(super) fn template(&mut self, place: &Place<'_>) -> Value {
        let (value, names) = (place.node.to_value(), variables::names(Stage::TaskInput, &[]));
        if let Err(message) = Template::compile(&value, names.as_slice().into(), Template::compile_text) {
            self.error(place, message);
        }
        value
    }

    /// An expression, bare or in `${ }`.
    pub(super) fn condition(&mut self, place: &Place<'_>) -> Option<String> {
        let text = self.text(place)?;
        if let Err(message) = expr::check(text, variables::names(Stage::TaskBody, &[]).as_slice()) {
            self.error(place, message);
        }
        Some(text.to_owned())
    }

    /// A duration from ISO 8601 text, an expression that returns such text, or a number of seconds.
    pub(super) fn duration(&mut self, place: &Place<'_>) -> Value {
        let text = match &place.node.content {
            Content::Text(text) if expr::expression_body(text).is_some() => return self.template(place),
            Content::Number(seconds) => format!("PT{seconds}S"),
            _ => self.text(place).unwrap_or("PT0S").to_owned(),
        };
        if let Err(message) = Length::parse(&text) {
            self.error(place, message);
        }
        json!(text)
    }
}

fn schedules_timer(state: &Place<'_>) -> bool {
    let handlers = state.all(&["on", "onEvents"]);
    let actions = handlers.iter().chain([state]).flat_map(|owner| owner.all(&["action", "actions"]));
    let mut functions = actions.filter_map(|action| action.get("functionRef"));
    functions.any(|function| function.text_of("refName") == Some(SCHEDULE_TIMER))
}
