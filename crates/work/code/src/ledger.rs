//! Compares what the workflow function does in one process with the job's journal. Pure.
//!
//! Invariant: before a step runs or a turn is reported, the process has made every request of the journal, unchanged. Their
//! order does not matter.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use fleet_workflow::machine::effect::code::{Asked, Left, ORDERED_LISTENERS_MAX, Past, Turn};
use fleet_workflow::machine::event::{ErrorObject, Notice, Outcome};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use crate::message::{End, ProcessError, ToProcess};

/// The journal has a digest in place of a step's input that is larger than this, bytes of JSON.
const INPUT_BYTES_MAX: usize = 16 * 1024;
/// Hexadecimal digits of a request's digest.
const DIGITS: usize = 32;

const RULE: &str = "The workflow function runs again after a wait or a restart, and must then do the same. Read the time, \
                    random values, files and servers only inside steps.";

/// The progress of one job in one process.
#[derive(Debug, Default)]
pub struct Ledger {
    /// The requests that the process has made, each with its number.
    made: BTreeMap<String, (Asked, usize)>,
    /// Those of them that the journal does not have, by number.
    fresh: BTreeMap<usize, Map<String, Value>>,
    /// The number of requests in the journal that were compared.
    compared: usize,
    /// The number of results that the process has; `None` before its first turn.
    delivered: Option<usize>,
    /// The notices of the repeated turns, until the next turn reports them.
    replayed: Vec<Notice>,
    /// For each filter of events, the latest step that listens with it.
    listeners: BTreeMap<String, String>,
    /// The steps that wait for a request of a caller.
    receivers: BTreeSet<String>,
    /// For each compensation, the step that it undoes.
    compensations: BTreeMap<String, String>,
    /// The steps that wait for an event.
    event_steps: BTreeSet<String>,
    /// The steps that wait for a child job.
    children: BTreeSet<String>,
    has_reported_disorder: bool,
}

impl Ledger {
    /// The message that repeats the completed turns of `past`, if the process has not seen all of them.
    pub fn catch_up<'a>(&mut self, past: &'a Past) -> Option<ToProcess<'a>> {
        let is_behind = self.delivered.map_or(!past.asked.is_empty(), |delivered| delivered < past.seen);
        is_behind.then(|| self.deliver(past, past.seen))
    }

    /// The message for a new turn.
    pub fn advance<'a>(&mut self, past: &'a Past) -> ToProcess<'a> {
        self.deliver(past, past.results.len())
    }

    fn deliver<'a>(&mut self, past: &'a Past, count: usize) -> ToProcess<'a> {
        let delivered = self.delivered.replace(count).unwrap_or_default();
        let results = past.results.since(delivered).into_iter().take(count.saturating_sub(delivered));
        ToProcess::Advance { results: results.map(Into::into).collect() }
    }

    /// Notes the response to [`Self::catch_up`].
    ///
    /// # Errors
    /// If the function has not done the same as before.
    pub fn caught_up(
        &mut self,
        past: &Past,
        requests: Vec<Map<String, Value>>,
        end: Option<End>,
    ) -> Result<(), ErrorObject> {
        self.note(requests)?;
        match end {
            None => Ok(()),
            // A changed request may be the cause of the error.
            Some(End(Err(error))) => self.compare_made(past).and(Err(failure(past, error))),
            Some(End(Ok(_))) => {
                self.compare(past)?;
                Err(differs("the workflow function has returned, although it had not before"))
            }
        }
    }

    /// Keeps the `notices` of repeated turns. After a retry, the site may lack them, and corrected code may have further ones.
    pub fn note_replayed(&mut self, notices: Vec<Notice>) {
        self.replayed = self.with_replayed(notices);
    }

    /// Those notices and the `notices` of a new turn. Only the latest state stays, and it comes first.
    pub fn with_replayed(&mut self, notices: Vec<Notice>) -> Vec<Notice> {
        let all = std::mem::take(&mut self.replayed).into_iter().chain(notices);
        let (mut states, others): (Vec<_>, Vec<_>) = all.partition(|notice| matches!(notice, Notice::State(_)));
        states.pop().into_iter().chain(others).collect()
    }

    /// Checks that the process has made all requests of the journal.
    ///
    /// # Errors
    /// The first one that is changed or missing.
    pub fn compare(&mut self, past: &Past) -> Result<(), ErrorObject> {
        self.compare_made(past)?;
        let asked = past.asked.since(self.compared);
        self.compared += asked.len();
        let (found, missing): (Vec<&Asked>, Vec<&Asked>) =
            asked.into_iter().partition(|asked| self.made.contains_key(&asked.name));
        for (_, number) in found.iter().filter_map(|asked| self.made.get(&asked.name)) {
            self.fresh.remove(number);
        }
        let Some(Asked { name, at, .. }) = missing.first() else { return Ok(()) };
        let other = self.fresh.values().find_map(|request| Asked::deserialize(request).ok());
        let instead = other.map(|other| format!("; it asks for `{}` at {} instead", other.name, other.at));
        Err(differs(&format!(
            "the workflow function no longer asks for step `{name}` at {at}{}",
            instead.unwrap_or_default()
        )))
    }

    fn compare_made(&self, past: &Past) -> Result<(), ErrorObject> {
        for asked in past.asked.since(self.compared) {
            if let Some((Asked { name, at, .. }, _)) =
                self.made.get(&asked.name).filter(|(made, _)| made.digest != asked.digest)
            {
                return Err(differs(&format!(
                    "step `{name}` at {at} has another request than when the job first reached it"
                )));
            }
        }
        Ok(())
    }

    /// The outcome of a turn, from the response to [`Self::advance`].
    pub fn turn(
        &mut self,
        past: &Past,
        requests: Vec<Map<String, Value>>,
        left: &BTreeMap<String, Left>,
        end: Option<End>,
        unread: Option<BTreeSet<String>>,
    ) -> Outcome {
        if let Err(error) = self.note(requests) {
            return Outcome::Err(error);
        }
        let fresh: Vec<_> = std::mem::take(&mut self.fresh).into_values().collect();
        match end {
            Some(End(Ok(output))) => match unread {
                Some(unread) => Outcome::Ok(json!(Turn::Successor { input: output, unread })),
                None => Outcome::Ok(json!(Turn::Output { output })),
            },
            Some(End(Err(error))) => Outcome::Err(failure(past, error)),
            None => {
                let names = left.keys().chain(past.left.keys()).filter(|name| left.get(*name) != past.left.get(*name));
                let left: BTreeMap<_, _> = names.map(|name| (name.clone(), left.get(name).copied())).collect();
                let has_news = !fresh.is_empty() || !left.is_empty();
                Outcome::Ok(json!(has_news.then_some(Turn::Requests { requests: fresh, left })))
            }
        }
    }

    /// The steps whose compensations have failed since the last turn.
    #[must_use]
    pub fn steps_not_undone(&self, past: &Past) -> Vec<&str> {
        if self.compensations.is_empty() {
            return Vec::new();
        }

        let failed = past.results.since(past.seen).into_iter().filter(|ended| ended.outcome.is_err());
        failed.filter_map(|ended| self.compensations.get(&ended.name)).map(String::as_str).collect()
    }

    /// The started child jobs that a turn with `left` cancels before their results have arrived. They may have completed.
    #[must_use]
    pub fn children_in_doubt<'a>(&self, past: &Past, left: &'a BTreeMap<String, Left>) -> BTreeSet<&'a str> {
        let cancelled = left.iter().filter(|(_, how)| **how == Left::Cancelled).map(|(name, _)| name.as_str());
        let mut names: BTreeSet<&str> =
            cancelled.filter(|name| self.children.contains(*name) && !past.left.contains_key(*name)).collect();
        if !names.is_empty() {
            let open = open_steps(past);
            names.retain(|name| open.contains(*name));
        }
        names
    }

    /// Whether `requests` open a listener whose event or request may be older than one that this turn has received.
    /// It is true at most once.
    pub fn report_disorder(&mut self, past: &Past, requests: &[Map<String, Value>]) -> bool {
        if self.has_reported_disorder || !requests.iter().any(|request| has_kind(request, "listen")) {
            return false;
        }

        let news = past.results.since(past.seen);
        let is_crowded = |steps: &BTreeSet<String>| {
            let received = news.iter().filter(|ended| ended.outcome.is_ok() && steps.contains(&ended.name)).count();
            let waiting = || open_steps(past).into_iter().filter(|name| steps.contains(*name)).count();
            received > 1 && received + waiting() > ORDERED_LISTENERS_MAX
        };
        self.has_reported_disorder = is_crowded(&self.event_steps) || is_crowded(&self.receivers);
        self.has_reported_disorder
    }

    /// The listeners that a function which returns now leaves unread, if a request may have overtaken their events.
    ///
    /// A listener that was waiting when the request was delivered had no earlier event. `left` comes from the last turn, which
    /// may have cancelled listeners.
    #[must_use]
    pub fn overtaken_listeners(&self, past: &Past, left: &BTreeMap<String, Left>) -> Vec<&str> {
        if self.receivers.is_empty() || self.listeners.is_empty() {
            return Vec::new();
        }

        let results = past.results.since(0);
        let last_request =
            results.iter().rposition(|ended| ended.outcome.is_ok() && self.receivers.contains(&ended.name));
        let Some(last_request) = last_request else { return Vec::new() };
        let is_request_new = last_request >= past.seen;

        let ends: BTreeMap<&str, usize> = results.iter().map(|ended| ended.name.as_str()).zip(0..).collect();
        let begun: BTreeSet<&str> = past.asked.since(0).into_iter().map(|asked| asked.name.as_str()).collect();
        let is_overtaken = |name: &str| match ends.get(name) {
            _ if [left.get(name), past.left.get(name)].contains(&Some(&Left::Cancelled)) => false,
            _ if past.left.contains_key(name) => true,
            Some(end) => is_request_new && *end >= past.seen,
            None => !(is_request_new && begun.contains(name)),
        };
        self.listeners.values().map(String::as_str).filter(|name| is_overtaken(name)).collect()
    }

    fn note(&mut self, requests: Vec<Map<String, Value>>) -> Result<(), ErrorObject> {
        for request in requests {
            let request = for_journal(request);
            let asked = Asked::deserialize(&request)
                .map_err(|error| ErrorObject::standard("configuration", 400, "Request not valid", error.to_string()))?;
            if let Some((first, _)) = self.made.get(&asked.name) {
                let detail = format!(
                    "step `{}` at {} has the name of the step at {}; each step of a job needs its own name, so add the item or \
                     a number to it in a loop",
                    asked.name, asked.at, first.at
                );
                return Err(ErrorObject::standard("configuration", 400, "Step name repeated", detail));
            }

            if has_kind(&request, "child") {
                self.children.insert(asked.name.clone());
            }
            if request.contains_key("requests") {
                self.receivers.insert(asked.name.clone());
            } else if has_kind(&request, "listen") {
                self.event_steps.insert(asked.name.clone());
                self.listeners.insert(filter_of(&request), asked.name.clone());
            } else if let Some(undone) = request.get("undoes").and_then(Value::as_str) {
                self.compensations.insert(asked.name.clone(), undone.to_owned());
            }

            let number = self.made.len();
            self.made.insert(asked.name.clone(), (asked, number));
            self.fresh.insert(number, request);
        }
        Ok(())
    }
}

fn has_kind(request: &Map<String, Value>, kind: &str) -> bool {
    request.get("kind").and_then(Value::as_str) == Some(kind)
}

/// The steps of the journal that have no result.
fn open_steps(past: &Past) -> BTreeSet<&str> {
    let mut open: BTreeSet<&str> = past.asked.since(0).into_iter().map(|asked| asked.name.as_str()).collect();
    for ended in past.results.since(0) {
        open.remove(ended.name.as_str());
    }
    open
}

/// A text that is equal for the requests of listeners that accept the same events.
fn filter_of(request: &Map<String, Value>) -> String {
    let members = request.iter().filter(|(name, _)| !["name", "at", "digest", "timeout"].contains(&name.as_str()));
    json!(members.collect::<BTreeMap<_, _>>()).to_string()
}

/// `request` with its digest, and without a large input of a function. The process keeps that input itself.
fn for_journal(mut request: Map<String, Value>) -> Map<String, Value> {
    let canonical = |mut value: Value| {
        value.sort_all_objects();
        value.to_string()
    };
    if has_kind(&request, "step")
        && let Some(input) = request.get_mut("input")
        && let text = canonical(input.clone())
        && text.len() > INPUT_BYTES_MAX
    {
        *input = json!({ "bytes": text.len(), "sha256": Digest::of(text.as_bytes()).to_string() });
    }
    let content = request.iter().filter(|(name, _)| *name != "at").map(|(name, value)| (name.clone(), value.clone()));
    let mut digest = Digest::of(canonical(content.collect()).as_bytes()).to_string();
    digest.truncate(DIGITS);
    request.insert("digest".to_owned(), digest.into());
    request
}

/// The error of the workflow function. If it is that of a step, it keeps its type, and gets the stack trace of the function.
fn failure(past: &Past, error: ProcessError) -> ErrorObject {
    let results = past.results.since(0);
    let cause = results.iter().find(|ended| Some(&ended.name) == error.step.as_ref());
    match cause.and_then(|ended| ended.outcome.as_ref().err()) {
        Some(cause) => {
            let detail = format!("{}\n\n{}", cause.detail.as_deref().unwrap_or_default().trim_end(), error.detail);
            ErrorObject { detail: Some(detail), instance: error.step, exception: None, ..cause.clone() }
        }
        None => ErrorObject { exception: None, ..error.raised() },
    }
}

fn differs(how: &str) -> ErrorObject {
    ErrorObject::standard("configuration", 400, "Workflow not deterministic", format!("{how}. {RULE}"))
}

#[cfg(test)]
mod tests {
    use fleet_workflow::expr::Val;
    use fleet_workflow::machine::effect::code::Ended;

    use super::*;

    fn step(name: &str, line: u32, input: Value) -> Map<String, Value> {
        let request = json!({ "name": name, "at": format!("a.py:{line}"), "kind": "step", "input": input });
        serde_json::from_value(request).unwrap()
    }

    /// A job that has asked for `a` and `b`, and has just received the result of `a`.
    fn past() -> Past {
        let mut past = Past::default();
        for request in [step("a", 1, json!({ "x": 1, "y": 2 })), step("b", 2, json!(null))] {
            past.asked.push(Asked::deserialize(&for_journal(request)).unwrap());
        }
        past.results.push(Ended { name: "a".to_owned(), at_ms: 5, outcome: Ok(Val::Null) });
        past
    }

    fn replayed(requests: Vec<Map<String, Value>>) -> Result<Ledger, String> {
        let (mut ledger, past) = (Ledger::default(), past());
        assert_eq!(json!(ledger.catch_up(&past)), json!({ "type": "advance", "results": [] }));
        let checked = ledger.caught_up(&past, requests, None).and_then(|()| ledger.compare(&past));
        checked.map(|()| ledger).map_err(|error| error.detail.unwrap())
    }

    #[test]
    fn steps_match_by_name_in_any_order() {
        let (past, requests) = (past(), vec![step("b", 7, json!(null)), step("a", 8, json!({ "y": 2, "x": 1 }))]);
        let mut ledger = replayed(requests).unwrap();
        assert!(ledger.catch_up(&past).is_none());
        assert_eq!(json!(ledger.advance(&past))["results"], json!([{ "name": "a", "atMs": 5, "value": null }]));
        let Outcome::Ok(turn) =
            ledger.turn(&past, vec![step("c", 9, json!("x".repeat(INPUT_BYTES_MAX)))], &BTreeMap::new(), None, None)
        else {
            panic!("the turn has failed")
        };
        let [request] = turn["requests"].as_array().unwrap().as_slice() else { panic!("{turn}") };
        assert_eq!((&request["name"], &request["input"]["bytes"]), (&json!("c"), &json!(INPUT_BYTES_MAX + 2)));
    }

    #[test]
    fn other_requests_fail_with_their_lines() {
        let (a, b) = (step("a", 1, json!({ "x": 1, "y": 2 })), step("b", 2, json!(null)));
        for (requests, expected) in [
            (vec![step("a", 3, json!(0)), b.clone()], "step `a` at a.py:3 has another request"),
            (
                vec![a.clone(), step("c", 4, json!(0))],
                "no longer asks for step `b` at a.py:2; it asks for `c` at a.py:4",
            ),
            (vec![a, b, step("a", 5, json!(0))], "step `a` at a.py:5 has the name of the step at a.py:1"),
        ] {
            let detail = replayed(requests).unwrap_err();
            assert!(detail.contains(expected), "{detail}");
        }
    }

    #[test]
    fn request_overtakes_only_the_listeners_that_did_not_wait_for_their_events() {
        let mut ledger = Ledger::default();
        for (name, type_name) in [("replaced", "paid"), ("late", "paid"), ("last", "sent"), ("b", "viewed")] {
            let listens = json!([{ "name": name, "at": "a.py:1", "kind": "listen", "type": type_name }]);
            ledger.note(serde_json::from_value(listens).unwrap()).unwrap();
        }
        assert!(ledger.overtaken_listeners(&past(), &BTreeMap::new()).is_empty());

        let waits = json!([{ "name": "a", "at": "a.py:2", "kind": "listen", "requests": true }]);
        ledger.note(serde_json::from_value(waits).unwrap()).unwrap();
        assert_eq!(ledger.overtaken_listeners(&past(), &BTreeMap::new()), ["late", "last"]);

        let resting = Past { left: BTreeMap::from([("b".to_owned(), Left::Resting)]).into(), ..past() };
        assert_eq!(ledger.overtaken_listeners(&resting, &BTreeMap::new()), ["late", "last", "b"]);

        let cancelled = Past { left: BTreeMap::from([("late".to_owned(), Left::Cancelled)]).into(), ..past() };
        assert_eq!(ledger.overtaken_listeners(&cancelled, &BTreeMap::new()), ["last"]);
        assert_eq!(ledger.overtaken_listeners(&past(), &cancelled.left), ["last"]);
    }

    #[test]
    fn only_a_started_child_without_a_result_is_in_doubt() {
        let mut ledger = Ledger::default();
        let mut left = BTreeMap::new();
        for name in ["a", "b", "unstarted"] {
            let requests = json!([{ "name": name, "at": "a.py:1", "kind": "child" }]);
            ledger.note(serde_json::from_value(requests).unwrap()).unwrap();
            left.insert(name.to_owned(), Left::Cancelled);
        }
        assert_eq!(ledger.children_in_doubt(&past(), &left), BTreeSet::from(["b"]));

        let later = Past { left: left.into(), ..past() };
        assert!(ledger.children_in_doubt(&later, &later.left).is_empty());
    }

    #[test]
    fn new_listener_after_a_batch_for_many_listeners_is_reported_once() {
        for (count, received, expected) in [(65_usize, 2_usize, true), (64, 2, false), (65, 1, false)] {
            let listen = |number: usize| -> Map<String, Value> {
                serde_json::from_value(json!({ "name": number.to_string(), "at": "a.py:1", "kind": "listen" })).unwrap()
            };
            let mut ledger = Ledger::default();
            ledger.note((0..count).map(listen).collect()).unwrap();

            let mut past = Past::default();
            for number in 0..count {
                past.asked.push(Asked::deserialize(&for_journal(listen(number))).unwrap());
            }
            for number in 0..received {
                past.results.push(Ended { name: number.to_string(), at_ms: 5, outcome: Ok(Val::Null) });
            }

            assert!(!ledger.report_disorder(&past, &[]));
            assert_eq!(ledger.report_disorder(&past, &[listen(count)]), expected);
            assert!(!ledger.report_disorder(&past, &[listen(count)]));
        }
    }

    #[test]
    fn failed_compensation_is_reported_once() {
        let mut ledger = Ledger::default();
        for (name, undone) in [("a", "car"), ("b", "flight")] {
            let requests = json!([{ "name": name, "at": "a.py:1", "kind": "step", "undoes": undone }]);
            ledger.note(serde_json::from_value(requests).unwrap()).unwrap();
        }

        let mut past = past();
        for name in ["hotel", "b"] {
            past.results.push(Ended { name: name.to_owned(), at_ms: 6, outcome: Err(ErrorObject::default()) });
        }
        assert_eq!(ledger.steps_not_undone(&past), ["flight"]);

        past.seen = past.results.len();
        assert!(ledger.steps_not_undone(&past).is_empty());
    }

    #[test]
    fn next_turn_reports_the_replayed_notices_once() {
        let taken = || Notice::Taken("a".to_owned());
        let mut ledger = Ledger::default();
        ledger.note_replayed(vec![Notice::State(json!(1)), taken()]);
        assert_eq!(ledger.with_replayed(vec![Notice::State(json!(2))]), [Notice::State(json!(2)), taken()]);
        assert!(ledger.with_replayed(Vec::new()).is_empty());
    }
}
