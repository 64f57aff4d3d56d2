//! What the calls of real jobs have returned. A dry run that makes the same request gets the same result.
//!
//! The order of results would not do: a changed list, or a parallel loop, would give one item the result of another.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{Event, Outcome};
use fleet_workflow::machine::trace::Trace;
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};
use serde_json::Value;

/// A request without its secrets, and its result.
type Exchange = (Effect, Value);

/// The successful calls of some jobs.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    /// By the name of the task, oldest first.
    calls: BTreeMap<String, Vec<Exchange>>,
    /// The call and the result of each task that the latest job with it has run once, outside of any loop.
    only: BTreeMap<String, (Value, Value)>,
}

/// The fields of a `task` that determine its request.
fn call_of(task: Option<&Value>) -> Value {
    ["call", "with", "run"].into_iter().map(|key| task.and_then(|task| task.get(key)).cloned()).collect()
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
    /// Replays the job `id`, and adds its calls. Returns its trace; `None` if its definition cannot be read. Call it on a big stack.
    pub fn add(&mut self, id: &str, definition: &Value, input: &Value, journal: &[Event]) -> Option<Trace> {
        let mut workflow = fleet_workflow::parse_definition(definition.to_string().as_bytes()).ok()?.workflow;
        workflow.pin(INTERPRETER_VERSION);
        let context = JobContext { job_id: id.to_owned(), runtime_version: env!("CARGO_PKG_VERSION").to_owned() };
        let mut machine = Machine::start(Arc::new(CompiledWorkflow::compile(Arc::new(workflow)).ok()?), context, input);
        machine.record_trace(None);
        let (mut open, mut ended) =
            (BTreeMap::<EffectPath, (String, Effect)>::new(), BTreeMap::<String, Vec<Exchange>>::new());
        for event in journal {
            if let Event::EffectEnded { path, outcome: Outcome::Ok(result), .. }
            | Event::ChildEnded { path, outcome: Outcome::Ok(result), .. } = event
                && let Some((task, effect)) =
                    open.remove(path).filter(|(_, effect)| !matches!(effect, Effect::Resource(_)))
            {
                ended.entry(task).or_default().push((effect, result.clone()));
            }
            for command in machine.apply(event) {
                if let Command::Start { path, task, effect, .. } = command {
                    open.insert(path, (task, unsealed(effect)));
                }
            }
        }
        let (tasks, trace) = (machine.tasks(), machine.take_trace());
        for task in &tasks {
            let Some(exchanges) = ended.remove(&task.pointer) else { continue };
            let is_alone = tasks.iter().filter(|other| other.name == task.name).count() == 1
                && trace.runs().all(|run| run.task != task.pointer || run.iterations.is_empty());
            match &exchanges[..] {
                [(_, result)] if is_alone => {
                    self.only.insert(task.name.clone(), (call_of(definition.pointer(&task.pointer)), result.clone()))
                }
                _ => self.only.remove(&task.name),
            };
            self.calls.entry(task.name.clone()).or_default().extend(exchanges);
        }
        Some(trace)
    }

    /// The result of this `request` of the task `name`. If the task is given as `varying`, and its call is unchanged, its only result
    /// also stands for another request: that may have the time in it.
    pub(super) fn result(&self, name: &str, request: &Effect, varying: Option<&Value>) -> Option<&Value> {
        let same = self.calls.get(name)?.iter().rfind(|(effect, _)| effect == request).map(|(_, result)| result);
        let only = self.only.get(name).filter(|(call, _)| varying.is_some() && *call == call_of(varying));
        same.or(only.map(|(_, result)| result))
    }
}
