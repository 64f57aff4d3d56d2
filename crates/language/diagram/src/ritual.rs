//! Reads the `states` array of a Demon ritual. A state without `transition` or `end` continues with the next one.

use std::collections::BTreeMap;

use fleet_workflow::source::{Content, Node};

use crate::read::{by_name, items, text};
use crate::task::{self, Target, Task, Way};

/// One task for each state.
pub(crate) fn states(states: &Node) -> Vec<Task> {
    let states = items(Some(states));
    let indexes = states.iter().map(name).enumerate().rev().map(|(index, name)| (name, index)).collect();
    let tasks = states.iter().enumerate().map(|(index, state)| {
        let kind = text(state, &["type"]).unwrap_or("state");
        let function = text(state, &["action", "functionRef", "refName"]);
        Task {
            pointer: format!("/states/{index}"),
            name: name(state).to_owned(),
            note: function.map_or_else(|| kind.to_owned(), |function| format!("{kind} {function}")),
            ways: ways(state, index + 1, states.len(), &indexes),
            ..Task::default()
        }
    });
    tasks.collect()
}

fn name(state: &Node) -> &str {
    text(state, &["name"]).unwrap_or("unnamed")
}

fn ways(state: &Node, next: usize, count: usize, indexes: &BTreeMap<&str, usize>) -> Vec<Way> {
    let way = |label: &str, node: &Node| {
        let is_end = node.get("end").is_some_and(|end| end.content != Content::Boolean(false));
        let target = match text(node, &["transition"]).or_else(|| text(node, &["transition", "nextState"])) {
            Some(name) => by_name(name, indexes),
            None if is_end && next < count => Target::Outside("end".to_owned()),
            None => Target::Index(next),
        };
        Way { label: label.to_owned(), target }
    };
    let cases = items(state.get("dataConditions")).iter().chain(items(state.get("eventConditions")));
    let label = |case| text(case, &["name"]).or_else(|| text(case, &["condition"])).unwrap_or_default();
    let mut ways: Vec<Way> = cases.map(|case| way(label(case), case)).collect();
    ways.extend(state.get("defaultCondition").map(|case| way("otherwise", case)));
    if ways.is_empty() {
        ways.push(way("", state));
    }
    task::merged(ways)
}
