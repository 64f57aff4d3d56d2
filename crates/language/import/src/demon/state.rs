//! Converts one state to a task and the ways that lead on from it.

use serde_json::{Value, json};

use super::place::Place;
use super::ritual::Ritual;
use super::task::{self, Task};
use super::{action, event};
use crate::jq;

/// A converted state.
pub(super) enum Step<'a> {
    /// A task with one way.
    Plain(Task),
    /// A choice by conditions. The last way has none.
    Switch(Vec<(Option<String>, Way<'a>)>),
    /// A task that chooses a way. If there are several, its output is `{way, data}`, with the index of the way.
    Routed(Task, Vec<Way<'a>>),
}

/// One way out of a state.
pub(super) struct Way<'a> {
    /// The object with `transition` or `end`. If it has neither, those of the state apply.
    pub(super) place: Place<'a>,
    /// The tasks that run before the next state.
    pub(super) actions: Vec<(String, Task)>,
}

type Convert = for<'a> fn(&Place<'a>, &mut Ritual<'_>) -> Step<'a>;

/// The keys of every state.
const KEYS: [&str; 9] =
    ["name", "id", "type", "description", "transition", "end", "compensatedBy", "usedForCompensation", "timeouts"];
const ACTION_KEYS: &[&str] = &["action", "actions", "actionMode", "onErrors"];

/// Each type with its further keys.
const TYPES: [(&str, &[&str], Convert); 7] = [
    ("task", ACTION_KEYS, operation),
    ("operation", ACTION_KEYS, operation),
    ("event", &["on", "onEvents", "exclusive"], events),
    ("switch", &["dataConditions", "eventConditions", "defaultCondition", "default"], switch),
    ("sleep", &["duration"], sleep),
    ("delay", &["timeDelay"], sleep),
    ("inject", &["data"], inject),
];

pub(super) fn convert<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Option<Step<'a>> {
    let kind = ritual.required(state, "type")?;
    let name = ritual.text(&kind)?;
    let Some((_, keys, convert)) = TYPES.iter().find(|(known, ..)| *known == name) else {
        let known = TYPES.map(|(known, ..)| known).join(", ");
        ritual.error(&kind, format!("states of type `{name}` are not supported; the types are {known}"));
        return None;
    };
    ritual.only(state, &[&KEYS, *keys].concat());
    if let Some(timeouts) = state.get("timeouts") {
        ritual.only(&timeouts, &["stateExecTimeout", "actionExecTimeout", "eventTimeout"]);
    }
    Some(convert(state, ritual))
}

impl<'a> Way<'a> {
    fn of(place: &Place<'a>) -> Self {
        Self { place: place.clone(), actions: Vec::new() }
    }
}

fn timeout(state: &Place<'_>, key: &str, ritual: &mut Ritual<'_>) -> Option<Value> {
    let place = state.get("timeouts")?.get(key)?;
    Some(ritual.duration(&place.get("total").unwrap_or(place)))
}

fn limited(task: Task, limit: Option<&Value>) -> Task {
    match limit {
        Some(limit) => task.with("timeout", json!({ "after": limit })),
        None => task,
    }
}

/// Applies the time limit of a state, and records its compensation when it completes.
fn completed(task: Task, state: &Place<'_>, ritual: &mut Ritual<'_>) -> Task {
    let task = limited(task, timeout(state, "stateExecTimeout", ritual).as_ref());
    match state.get("compensatedBy").and_then(|name| ritual.task_of(&name, true)) {
        Some(name) => task.export(format!(".pendingCompensations += [{}]", jq::string(&name))),
        None => task,
    }
}

fn actions(owner: &Place<'_>, state: &Place<'_>, ritual: &mut Ritual<'_>) -> Vec<(String, Task)> {
    let limit = timeout(state, "actionExecTimeout", ritual);
    action::all(owner, ritual).into_iter().map(|(name, task)| (name, limited(task, limit.as_ref()))).collect()
}

fn operation<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    if state.get("actions").is_none() {
        ritual.required(state, "action");
    }
    let task = completed(Task::sequence(actions(state, state, ritual)), state, ritual);
    let handlers = state.all(&["onErrors"]);
    if handlers.is_empty() {
        return Step::Plain(task);
    }
    let conditions: Vec<String> = handlers.iter().map(|handler| handles(handler, ritual)).collect();
    let way = format!("([{}] | index(true))", conditions.join(", "));
    let handle = json!({ "set": { "way": format!("${{ {way} }}"), "data": "${ . + {error: $error} }" } });
    let body = vec![("run".to_owned(), task), ("succeed".to_owned(), Task::pass().output(routed(handlers.len())))];
    let catch = json!({ "when": format!("${{ {way} != null }}"), "do": [{ "handle": handle }] });
    let ways = handlers.iter().chain([state]).map(Way::of).collect();
    Step::Routed(Task::new(json!({ "try": task::list(body), "catch": catch })), ways)
}

/// The condition on `$error` of an entry of `onErrors`.
fn handles(handler: &Place<'_>, ritual: &mut Ritual<'_>) -> String {
    ritual.only(handler, &["errorRef", "errorRefs", "transition", "end"]);
    let names: Vec<&str> =
        handler.all(&["errorRef", "errorRefs"]).iter().filter_map(|name| ritual.text(name)).collect();
    if names.is_empty() || names.contains(&"*") {
        return "true".to_owned();
    }
    let condition = |name: &&str| match ritual.error_code(name) {
        Some(code) => format!("($error.status | tostring) == ({code} | tostring)"),
        None => format!("$error.title == {}", jq::string(name)),
    };
    names.iter().map(condition).collect::<Vec<_>>().join(" or ")
}

fn routed(way: usize) -> String {
    format!("{{way: {way}, data: .}}")
}

fn events<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    let handlers = state.all(&["on", "onEvents"]);
    if handlers.is_empty() {
        ritual.error(state, "an event state needs `on` with at least one `eventRef`");
    }
    if handlers.len() > 1 && state.is("exclusive", false) {
        ritual.error(state, "with `exclusive: false`, list all events in one entry");
    }
    race(state, &handlers, state, ritual)
}

/// Waits for the first of the handlers' events. After `eventTimeout`, the way of `otherwise` applies.
fn race<'a>(state: &Place<'a>, handlers: &[Place<'a>], otherwise: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    let (mut waits, mut ways) = (Vec::new(), Vec::new());
    for (number, handler) in (1..).zip(handlers) {
        let keys = ["name", "eventRef", "eventRefs", "action", "actions", "actionMode", "transition", "end"];
        ritual.only(handler, &keys);
        waits.push((format!("event {number}"), event::receive(handler, state.is("exclusive", false), ritual)));
        ways.push(Way { place: handler.clone(), actions: actions(handler, state, ritual) });
    }
    if let Some(limit) = timeout(state, "eventTimeout", ritual) {
        waits.push(("timeout".to_owned(), Task::new(json!({ "wait": limit }))));
        ways.push(Way::of(otherwise));
    }
    if let [way] = ways.as_mut_slice() {
        waits.append(&mut way.actions);
        return Step::Routed(completed(Task::sequence(waits), state, ritual), ways);
    }
    let branches = waits.into_iter().enumerate().map(|(way, (name, wait))| (name, wait.output(routed(way))));
    let fork = Task::new(json!({ "fork": { "compete": true, "branches": task::list(branches.collect()) } }));
    Step::Routed(completed(fork, state, ritual), ways)
}

fn switch<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    let otherwise = state.get("defaultCondition").or_else(|| state.get("default"));
    if let Some(otherwise) = &otherwise {
        ritual.only(otherwise, &["name", "transition", "end"]);
    }
    let otherwise = otherwise.as_ref().unwrap_or(state);
    let (cases, handlers) = (state.all(&["dataConditions"]), state.all(&["eventConditions"]));
    if cases.is_empty() == handlers.is_empty() {
        ritual.error(state, "a switch state needs either `dataConditions` or `eventConditions`");
    }
    if cases.is_empty() {
        return race(state, &handlers, otherwise, ritual);
    }
    if ["defaultCondition", "default", "transition", "end"].iter().all(|key| state.get(key).is_none()) {
        ritual
            .warn(state, "if no condition matches, the next state of the file runs; add `defaultCondition`".to_owned());
    }
    if let Some(name) = state.get("compensatedBy") {
        ritual.error(&name, "a switch on data changes nothing, so it needs no compensation");
    }
    let case = |case: &Place<'a>| {
        ritual.only(case, &["name", "condition", "transition", "end"]);
        (ritual.required(case, "condition").and_then(|condition| ritual.condition(&condition)), Way::of(case))
    };
    Step::Switch(cases.iter().map(case).chain([(None, Way::of(otherwise))]).collect())
}

fn sleep<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    let duration = state.get("timeDelay").or_else(|| ritual.required(state, "duration"));
    let task = Task::new(json!({ "wait": duration.map(|duration| ritual.duration(&duration)) }));
    Step::Plain(completed(task, state, ritual))
}

fn inject<'a>(state: &Place<'a>, ritual: &mut Ritual<'_>) -> Step<'a> {
    let data = ritual.required(state, "data").map_or_else(|| json!({}), |data| ritual.template(&data));
    let task = match data.as_object() {
        Some(members) if members.is_empty() => Task::pass(),
        Some(_) => Task::new(json!({ "set": data })).output("$input + ."),
        None => {
            ritual.error(state, "`data` must be an object");
            Task::pass()
        }
    };
    Step::Plain(completed(task, state, ritual))
}
