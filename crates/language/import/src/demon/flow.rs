//! Connects the converted states. A state without `transition` or `end` continues with the next one.
//!
//! The states for compensation form a function of their own, which runs the pending ones in reverse order.

use serde_json::{Value, json};

use super::action;
use super::place::Place;
use super::ritual::{Ritual, State};
use super::state::{self, Step, Way};
use super::task::{self, Task};
use crate::jq;

/// The name of the function that runs the pending compensations, in a ritual and in the workflow.
pub(super) const COMPENSATE: &str = "compensate";

/// One list of tasks.
pub(super) struct Flow {
    /// Whether it has the states for compensation.
    compensates: bool,
    /// Each task with its name and `then`. A switch has no `then`.
    tasks: Vec<(String, Task, Option<String>)>,
}

impl Flow {
    /// The tasks of the workflow.
    pub(super) fn main(start: Option<&Place<'_>>, ritual: &mut Ritual<'_>) -> Value {
        let mut flow = Self::of_states(false, ritual);
        let start = start.and_then(|start| ritual.task_of(start, false));
        let first = flow.tasks.iter().position(|(name, ..)| Some(name) == start.as_ref());
        flow.tasks.rotate_left(first.unwrap_or(0));
        flow.into_list()
    }

    /// The function [`COMPENSATE`].
    pub(super) fn compensation(ritual: &mut Ritual<'_>) -> Value {
        let mut flow = Self::of_states(true, ritual);
        let names = ritual.states.iter().filter(|state| state.compensates).map(|state| &state.task);
        let case = |name: &String| json!({ name: { "when": format!("${{ $pending.value == {} }}", jq::string(name)), "then": name } });
        let choose = Task::new(json!({ "switch": names.map(case).collect::<Value>() }));
        flow.tasks.insert(0, (ritual.task_name("choose"), choose, None));
        let each =
            json!({ "each": "pending", "in": "${ $context.pendingCompensations // [] | to_entries | reverse }" });
        // Each one is removed when it completes, because a later one may fail and the ritual may compensate again.
        let run = Task::new(json!({ "do": flow.into_list() })).export(".pendingCompensations |= .[:$pending.key]");
        json!({ "for": each, "do": task::list(vec![("run".to_owned(), run)]) })
    }

    fn of_states(compensates: bool, ritual: &mut Ritual<'_>) -> Self {
        let mut flow = Self { compensates, tasks: Vec::new() };
        let states: Vec<_> = ritual.states.iter().filter(|state| state.compensates == compensates).cloned().collect();
        for (index, state) in states.iter().enumerate() {
            // Each compensation stands alone unless it has a transition.
            let next = states.get(index + 1).filter(|_| !compensates).map_or(flow.end(), |next| &next.task);
            if let Some(step) = state::convert(&state.place, ritual) {
                flow.add(state, step, next, ritual);
            }
        }
        flow
    }

    /// The `then` for `end: true`. In a compensation, it ends only that one.
    fn end(&self) -> &'static str {
        if self.compensates { "exit" } else { "end" }
    }

    fn add<'a>(&mut self, state: &State<'a>, step: Step<'a>, next: &str, ritual: &mut Ritual<'_>) {
        // `follow` may add tasks, which belong after that of the state.
        let (at, name) = (self.tasks.len(), state.task.clone());
        let (task, then) = match step {
            Step::Plain(task) => {
                let way = Way { place: state.place.clone(), actions: Vec::new() };
                (task, Some(self.follow(state, way, next, ritual)))
            }
            Step::Switch(cases) => (self.switch(state, cases, next, ritual), None),
            Step::Routed(task, mut ways) if ways.len() == 1 => {
                (task, ways.pop().map(|way| self.follow(state, way, next, ritual)))
            }
            Step::Routed(task, ways) => {
                let cases = (0..).zip(ways).map(|(index, way)| (Some(format!("${{ .way == {index} }}")), way));
                let switch = self.switch(state, cases.collect(), next, ritual).output(".data");
                let route = ritual.task_name(&format!("after {name}"));
                self.tasks.insert(at, (route.clone(), switch, None));
                (task, Some(route))
            }
        };
        self.tasks.insert(at, (name, task, then));
    }

    fn switch(
        &mut self,
        state: &State<'_>,
        cases: Vec<(Option<String>, Way<'_>)>,
        next: &str,
        ritual: &mut Ritual<'_>,
    ) -> Task {
        let case = |(number, (when, way)): (usize, (Option<String>, Way<'_>))| {
            let then = self.follow(state, way, next, ritual);
            match when {
                Some(when) => json!({ format!("case {number}"): { "when": when, "then": then } }),
                None => json!({ "default": { "then": then } }),
            }
        };
        Task::new(json!({ "switch": (1..).zip(cases).map(case).collect::<Value>() }))
    }

    /// The `then` of a way. Its actions and its compensation become a task in between.
    fn follow(&mut self, state: &State<'_>, way: Way<'_>, next: &str, ritual: &mut Ritual<'_>) -> String {
        let Way { place, mut actions } = way;
        let (target, details) = match [&place, &state.place].into_iter().find_map(exit) {
            Some(Exit::To(transition)) => {
                let name = match transition.as_text() {
                    Some(_) => Some(transition.clone()),
                    None => ritual.required(&transition, "nextState"),
                };
                (name.and_then(|name| ritual.task_of(&name, self.compensates)).unwrap_or_default(), Some(transition))
            }
            Some(Exit::End(end)) => (self.end().to_owned(), Some(end)),
            None => (next.to_owned(), None),
        };
        if let Some(details) = details.filter(|details| !details.members().is_empty()) {
            ritual.only(&details, &["nextState", "terminate", "compensate"]);
            if details.is("compensate", true) {
                if self.compensates {
                    ritual.error(&details, "a state for compensation cannot start a compensation");
                }
                actions.push((COMPENSATE.to_owned(), action::compensate(ritual)));
            }
        }
        if actions.is_empty() {
            return target;
        }
        let name = ritual.task_name(&format!("leave {}", state.task));
        self.tasks.push((name.clone(), Task::sequence(actions), Some(target)));
        name
    }

    /// The list, without `then` where the next task follows anyway.
    fn into_list(self) -> Value {
        let mut following: Vec<String> = self.tasks.iter().skip(1).map(|(name, ..)| name.clone()).collect();
        following.push(self.end().to_owned());
        let tasks = self.tasks.into_iter().zip(following).map(|((name, task, then), following)| {
            match then.filter(|then| *then != following) {
                Some(then) => (name, task.with("then", json!(then))),
                None => (name, task),
            }
        });
        task::list(tasks.collect())
    }
}

/// The value of `transition` or `end`.
enum Exit<'a> {
    To(Place<'a>),
    End(Place<'a>),
}

fn exit<'a>(place: &Place<'a>) -> Option<Exit<'a>> {
    let end = || place.get("end").filter(|_| !place.is("end", false)).map(Exit::End);
    place.get("transition").map(Exit::To).or_else(end)
}
