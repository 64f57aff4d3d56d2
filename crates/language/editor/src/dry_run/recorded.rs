//! What the calls of real jobs have returned. A dry run that makes the same request gets the same result.
//!
//! Order counts only among equal requests. Otherwise a changed list, or a parallel loop, would give one item the result of another.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{Event, Outcome};
use fleet_workflow::machine::trace::Trace;
use fleet_workflow::machine::{CompiledWorkflow, JobContext, Machine};
use serde_json::Value;

/// A request without its secrets, and its result or error.
type Exchange = (Effect, Outcome);

/// The ended calls of some jobs.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// For each job, by the name of the task. The oldest job and call are first.
    calls: Vec<BTreeMap<String, Vec<Exchange>>>,
    /// The only successful call of each task that the latest job with it has run once, outside of any loop.
    only: BTreeMap<String, Exchange>,
}

/// The words of `request`. A time or an id is one word.
fn words(request: &Effect) -> Vec<String> {
    let text = serde_json::json!(request).to_string();
    text.split(|letter: char| !letter.is_alphanumeric() && !"-.:".contains(letter)).map(str::to_owned).collect()
}

/// Whether `request` equals the `recorded` one, except in the words that are different at another time.
fn differs_only_by_time(request: &Effect, recorded: &Effect, at_other_time: &Effect) -> bool {
    let [own, recorded, other] = [request, recorded, at_other_time].map(words);
    let is_explained = |index: usize| own[index] == recorded[index] || own[index] != other[index];
    own.len() == recorded.len() && own.len() == other.len() && (0..own.len()).all(is_explained)
}

/// Whether the requests of the workflow in `definition` may differ between two jobs with the same data.
pub(super) fn varies(definition: &Value) -> bool {
    let text = definition.to_string();
    let mut words = text.split(|letter: char| !letter.is_ascii_alphanumeric());
    text.contains("$workflow.id") || words.any(|word| ["now", "startedAt", "uuid"].contains(&word))
}

fn unsealed(effect: Effect) -> Effect {
    if let Effect::Secret(sealed) = effect { unsealed(sealed.effect) } else { effect }
}

impl Recorded {
    /// Replays the job `id` with its version of the `interpreter`, and adds its calls. Returns its trace; `None` if its definition
    /// cannot be read. Call it on a big stack.
    pub fn add(
        &mut self,
        id: &str,
        interpreter: u32,
        definition: &Value,
        input: &Value,
        journal: &[Event],
    ) -> Option<Trace> {
        let mut workflow = fleet_workflow::parse_definition(definition.to_string().as_bytes()).ok()?.workflow;
        workflow.pin(interpreter);
        let context = JobContext { job_id: id.to_owned(), runtime_version: workflow.interpreter.to_string() };
        let mut machine = Machine::start(Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).ok()?), context, input);
        machine.record_trace(None);
        let (mut open, mut ended) =
            (BTreeMap::<EffectPath, (String, Effect)>::new(), BTreeMap::<String, Vec<Exchange>>::new());
        for event in journal {
            if let Event::EffectEnded { path, outcome, .. } | Event::ChildEnded { path, outcome, .. } = event
                && let Some((task, effect)) =
                    open.remove(path).filter(|(_, effect)| !matches!(effect, Effect::Resource(_)))
            {
                ended.entry(task).or_default().push((effect, outcome.clone()));
            }
            for command in machine.apply(event) {
                if let Command::Start { path, task, effect, .. } = command {
                    open.insert(path, (task, unsealed(effect)));
                }
            }
        }
        let (tasks, trace) = (machine.tasks(), machine.take_trace());
        let mut calls = BTreeMap::<String, Vec<Exchange>>::new();
        for task in &tasks {
            let Some(exchanges) = ended.remove(&task.pointer) else { continue };
            let is_alone = tasks.iter().filter(|other| other.name == task.name).count() == 1
                && trace.runs().all(|run| run.task != task.pointer || run.iterations.is_empty());
            let mut successes = exchanges.iter().filter(|(_, outcome)| matches!(outcome, Outcome::Ok(_)));
            match (successes.next(), successes.next()) {
                (Some(only), None) if is_alone => self.only.insert(task.name.clone(), only.clone()),
                _ => self.only.remove(&task.name),
            };
            calls.entry(task.name.clone()).or_default().extend(exchanges);
        }
        self.calls.push(calls);
        Some(trace)
    }

    /// The result of this `request` of the task `name`. If the same task makes the request `at_other_time` with the same data, its
    /// only result also stands for a request that differs in the time or the job's id.
    ///
    /// `repeats` counts the equal requests before this one. They get the results of the latest job in order, and the last repeats.
    pub(super) fn result(
        &self,
        name: &str,
        request: &Effect,
        repeats: usize,
        at_other_time: Option<&Effect>,
    ) -> Option<&Outcome> {
        let same = self
            .calls
            .iter()
            .rev()
            .find_map(|job| job.get(name)?.iter().filter(|(effect, _)| effect == request).take(repeats + 1).last());
        let fits = |(recorded, _): &&Exchange| {
            at_other_time.is_some_and(|other| differs_only_by_time(request, recorded, other))
        };
        same.or(self.only.get(name).filter(fits)).map(|(_, result)| result)
    }

    /// The only result of the task `name`, whatever its request was.
    pub(super) fn only_result(&self, name: &str) -> Option<&Outcome> {
        self.only.get(name).map(|(_, result)| result)
    }
}

#[cfg(test)]
mod tests {
    use fleet_workflow::machine::INTERPRETER_VERSION;
    use fleet_workflow::machine::event::ErrorObject;
    use serde_json::json;

    use super::*;
    use crate::dry_run::{End, run_recorded};

    #[test]
    fn job_is_replayed_with_its_own_interpreter() {
        let document = json!({ "dsl": "1.0.3", "namespace": "a", "name": "b", "version": "1.0.0" });
        let file = json!({ "document": document, "do": [{ "a": { "set": "${ $runtime.metadata.interpreter }" } }] });
        let trace = Recorded::default().add("old", 9, &file, &json!({}), &[Event::started(1_000)]);
        assert_eq!(trace.and_then(|trace| trace.data("/do/0/a")?.output), Some(json!(9)));
    }

    fn definition(amount: u32) -> Value {
        let body = json!({"amount": amount, "at": "${ now }", "id": "${ $workflow.id }"});
        let pay = json!({"pay": {"call": "http", "with": {"method": "post", "endpoint": "http://h/", "body": body}}});
        json!({"document": {"dsl": "1.0.3", "namespace": "t", "name": "t", "version": "1.0.0"}, "do": [pay]})
    }

    #[test]
    fn recorded_error_reaches_its_handler() {
        let pay = json!({"pay": {"call": "http", "with": {"method": "post", "endpoint": "http://h/"}}});
        let mut file = definition(0);
        file["do"] = json!([pay]);
        let refusal = Outcome::Err(ErrorObject::standard("communication", 422, "Refused", "no such account"));
        let ended = Event::effect_ended(EffectPath("/do/0/pay".to_owned()), 2_000, refusal);
        let mut recorded = Recorded::default();
        recorded
            .add("first", INTERPRETER_VERSION, &file, &json!({}), &[Event::started(1_000), ended])
            .expect("it is replayed");

        let note = json!({"note": {"set": {"status": "${ $error.status }"}}});
        file["do"] = json!([{"attempt": {"try": [pay], "catch": {"do": [note]}}}]);
        let workflow = fleet_workflow::parse_definition(file.to_string().as_bytes()).unwrap().workflow;
        let run = run_recorded(&workflow, &json!({}), &recorded, 9_000, &|| false).unwrap();
        assert_eq!(run.end, End::Completed(json!({"status": 422})));
    }

    #[test]
    fn equal_requests_get_the_results_of_the_latest_job_in_order() {
        let pay = json!({"pay": {"call": "http", "with": {"method": "post", "endpoint": "http://h/"}}});
        let mut file = definition(0);
        file["do"] = json!([{"first": {"do": [pay]}}, {"second": {"do": [pay]}}]);
        let ended = |path: &str, status: u16| {
            Event::effect_ended(EffectPath(path.to_owned()), 2_000, Outcome::Ok(json!(status)))
        };
        let mut recorded = Recorded::default();
        for (id, first, second) in [("earlier", 500, 503), ("latest", 201, 409)] {
            let journal =
                [Event::started(1_000), ended("/do/0/first/do/0/pay", first), ended("/do/1/second/do/0/pay", second)];
            recorded.add(id, INTERPRETER_VERSION, &file, &json!({}), &journal).expect("it is replayed");
        }

        for (rows, last) in [("[1]", 201), ("[1, 1]", 409), ("[1, 1, 1]", 409)] {
            file["do"] = json!([{"each": {"for": {"in": rows}, "do": [pay]}}]);
            let workflow = fleet_workflow::parse_definition(file.to_string().as_bytes()).unwrap().workflow;
            let run = run_recorded(&workflow, &json!({}), &recorded, 9_000, &|| false).unwrap();
            assert_eq!(run.end, End::Completed(json!(last)), "{rows}");
        }
    }

    #[test]
    fn result_stands_for_another_time_but_not_for_other_data() {
        let ended = Event::effect_ended(EffectPath("/do/0/pay".to_owned()), 2_000, Outcome::Ok(json!("paid")));
        let mut recorded = Recorded::default();
        recorded
            .add("first", INTERPRETER_VERSION, &definition(100), &json!({}), &[Event::started(1_000), ended])
            .expect("it is replayed");

        let unanswered = |amount| {
            let workflow =
                fleet_workflow::parse_definition(definition(amount).to_string().as_bytes()).unwrap().workflow;
            run_recorded(&workflow, &json!({}), &recorded, 9_000, &|| false).unwrap().unanswered.len()
        };
        assert_eq!([100, 900].map(unanswered), [0, 1]);
    }
}
