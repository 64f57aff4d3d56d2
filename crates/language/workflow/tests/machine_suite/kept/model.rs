//! Fails random workflows at a random effect and continues them. A service outside the jobs counts the effects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{Event, Outcome};
use fleet_workflow::machine::kept::{Choice, Choices, EffectKey, History, Inherited, Question, Subject};
use fleet_workflow::machine::{CompiledWorkflow, Machine};
use serde_json::{Value, json};

use super::generated::{CAUGHT, CHANGES, Change, Generated, Random};
use super::{machine, status, stored};
use crate::machine_suite::driver::{START_MS, compile};

const SEEDS: u64 = 150;
/// Most continuations of one job. Each but the first follows a choice that only a running job could find.
const CONTINUATIONS_MAX: usize = 40;

#[derive(Clone)]
struct Job {
    workflow: Arc<CompiledWorkflow>,
    input: Value,
    journal: Vec<Event>,
}

/// A site with its jobs, and the service that they call.
struct World {
    random: Random,
    now_ms: u64,
    workflows: BTreeMap<String, Arc<CompiledWorkflow>>,
    jobs: BTreeMap<String, Job>,
    /// The keys with which each effect has happened.
    happened: BTreeMap<String, BTreeSet<String>>,
    /// The effects whose results are in a journal.
    finished: BTreeSet<String>,
    /// The number of calls that succeed before one fails.
    fails_after: Option<usize>,
}

fn label_of(effect: &Effect) -> String {
    match effect {
        Effect::Http(request) => request.uri.public().rsplit('/').next().expect("a path").to_owned(),
        Effect::Approval(question) => question.title.clone(),
        other => panic!("no such effect is generated: {other:?}"),
    }
}

impl World {
    fn new(seed: u64, generated: &Generated) -> Self {
        let named = |child: &Value| {
            (child["document"]["name"].as_str().expect("a name").to_owned(), compile(&child.to_string()))
        };
        let (jobs, happened, finished, fails_after) = Default::default();
        let workflows = generated.children.iter().map(named).collect();
        Self { random: Random(seed), now_ms: START_MS, workflows, jobs, happened, finished, fails_after }
    }

    fn add(&mut self, id: &str, workflow: Arc<CompiledWorkflow>, input: Value) {
        let journal = vec![Event::started(self.now_ms)];
        self.jobs.entry(id.to_owned()).or_insert(Job { workflow, input, journal });
    }

    fn replayed(&self, id: &str) -> Machine {
        let job = &self.jobs[id];
        let mut machine = machine(id, &job.workflow, &job.input);
        job.journal.iter().for_each(|event| drop(machine.apply(event)));
        machine
    }

    /// Runs the job `id` for at most `steps` events. Requests that are open at its end may have had their effect.
    fn run(&mut self, id: &str, steps: usize) -> Option<Outcome> {
        let mut machine = self.replayed(id);
        for _ in 0..steps {
            let mut open = machine.outstanding();
            if machine.is_ended() {
                break;
            }
            let next = open.swap_remove(self.random.below(open.len()));
            let keys: Vec<String> = open.iter().chain([&next]).map(|command| key_of(id, &machine, command)).collect();
            let event = self.answer(id, &next, keys[open.len()].clone());
            machine.apply(&event);
            self.jobs.get_mut(id).expect("the job exists").journal.push(event);
            if machine.error().is_some() {
                open.iter().zip(keys).for_each(|(command, key)| self.interrupt(command, key));
            }
        }
        match machine.ended()? {
            Command::Complete { output } => Some(Outcome::Ok(output.clone())),
            _ => machine.error().cloned().map(Outcome::Err),
        }
    }

    fn interrupt(&mut self, command: &Command, key: String) {
        match command {
            Command::Start { effect: effect @ Effect::Http(_), .. } if self.random.below(2) == 0 => {
                self.receive(label_of(effect), key);
            }
            Command::AwaitChild { job, .. } if self.jobs.contains_key(job) => {
                let steps = self.random.below(4);
                self.run(job, steps);
            }
            _ => {}
        }
    }

    fn receive(&mut self, label: String, key: String) {
        assert!(!self.finished.contains(&label), "{label} has finished, and is sent again");
        if !label.starts_with("refused") {
            self.happened.entry(label).or_default().insert(key);
        }
    }

    fn answer(&mut self, id: &str, command: &Command, key: String) -> Event {
        self.now_ms += 7;
        match command.clone() {
            Command::SetTimer { path, .. } => Event::TimerFired { path, at_ms: self.now_ms },
            Command::Start { path, effect: Effect::Workflow(request), .. } => {
                self.add(&key, Arc::clone(&self.workflows[&request.name]), request.input);
                Event::ChildBegun {
                    path,
                    at_ms: self.now_ms,
                    job: key,
                    version: "1.0.0".to_owned(),
                    has_cleanup: false,
                }
            }
            Command::Start { path, effect: effect @ Effect::Approval(_), .. } => Event::ChildBegun {
                path,
                at_ms: self.now_ms,
                job: label_of(&effect),
                version: String::new(),
                has_cleanup: false,
            },
            Command::Start { path, effect, .. } => {
                let label = label_of(&effect);
                // The service repeats its response to a key that it knows.
                let fails = self.fails_after == Some(0) && !self.happened.contains_key(&label);
                let outcome = match label.starts_with("refused") {
                    true => status(CAUGHT),
                    false => {
                        self.fails_after = self.fails_after.and_then(|calls| calls.checked_sub(1));
                        if fails { status(500) } else { self.finish(label, key) }
                    }
                };
                Event::effect_ended(path, self.now_ms, outcome)
            }
            Command::AwaitChild { path, job } => {
                let outcome = match self.jobs.contains_key(&job) {
                    true => self.run(&job, usize::MAX).expect("the child job ends"),
                    false => self.finish(job.clone(), format!("{id}{}", path.0)),
                };
                Event::ChildEnded { path, at_ms: self.now_ms, job, outcome, is_late: false }
            }
            other => panic!("{other:?} is not outstanding"),
        }
    }

    fn finish(&mut self, label: String, key: String) -> Outcome {
        self.receive(label.clone(), key);
        self.finished.insert(label.clone());
        Outcome::Ok(json!({ "done": label }))
    }

    /// Creates the job `id`, which continues `ended`. Returns the open questions instead, if there are any.
    fn plan(&mut self, ended: &str, id: &str, new: Job, choices: &Choices) -> Vec<Question> {
        let old = self.jobs[ended].clone();
        let mut history = History::read(machine(ended, &old.workflow, &old.input), old.journal);
        let mut plan = loop {
            let plan = history.plan(&machine(id, &new.workflow, &new.input), choices);
            let output = |job: &str| match self.replayed(job).ended() {
                Some(Command::Complete { output }) => Some(output.clone()),
                _ => None,
            };
            match plan.children.iter().find_map(|child| Some((&child.job, output(&child.job)?))) {
                Some((job, output)) => history.child_completed(job, job, "1.0.0", &output),
                None => break plan,
            }
        };
        assert_eq!(plan.error(), None, "the job can continue");
        let mut questions = plan.preview.questions.clone();
        for (number, child) in plan.children.clone().into_iter().enumerate() {
            let path = EffectPath(format!("/continued/{number}"));
            let workflow = Arc::clone(&self.workflows[&child.workflow.name]);
            let job = Job { workflow, input: child.workflow.input.clone(), journal: Vec::new() };
            questions.extend(self.plan(&child.job, &format!("{id}{}", path.0), job, choices));
            let key = EffectKey { job: id.to_owned(), path, earlier_runs: 0, interpreter: 9 };
            plan.continue_child(&child, Some(Inherited { key, version: None }));
        }
        self.now_ms += 86_400_000;
        self.jobs.insert(id.to_owned(), Job { journal: stored(plan, ended, self.now_ms), ..new });
        questions
    }

    /// The answer of an operator who looks into the service.
    fn choose(&self, question: &Question) -> Choice {
        let prefix = format!("{}.", question.name);
        let has_happened = |label: &String| label.starts_with(&prefix) && !self.finished.contains(label);
        match question.subject {
            Subject::Unknown if !self.happened.keys().any(has_happened) => Choice::Again,
            _ if question.texts()[1].is_empty() => Choice::Again,
            _ => Choice::Keep,
        }
    }
}

/// The key of an effect, which is also the id of its child job.
fn key_of(id: &str, machine: &Machine, command: &Command) -> String {
    let Command::Start { path, .. } = command else { return String::new() };
    match machine.inherited(path) {
        Some(Inherited { key, .. }) => format!("{}{}", key.job, key.path.0),
        None => format!("{id}{}", path.0),
    }
}

/// Runs one case. Returns the number of questions.
fn check(seed: u64, change: Change) -> usize {
    let mut random = Random(seed);
    let generated = Generated::new(&mut random, "http://service.example", "test");
    let (changed, input) = generated.changed(&mut random, change);
    let (first, changed) = (compile(&generated.main.to_string()), compile(&changed.to_string()));
    let mut expected = World::new(seed, &generated);
    expected.add("expected", Arc::clone(&changed), input.clone());
    let output = expected.run("expected", usize::MAX);
    assert!(matches!(output, Some(Outcome::Ok(_))), "{output:?}");

    let mut counted = World::new(seed, &generated);
    counted.fails_after = Some(usize::MAX);
    counted.add("counted", Arc::clone(&first), generated.input.clone());
    counted.run("counted", usize::MAX);
    let mut world = World::new(seed, &generated);
    world.fails_after = Some(random.below(usize::MAX - counted.fails_after.expect("no call has failed")));
    world.add("job0", first, generated.input.clone());
    let (mut end, mut asked) = (world.run("job0", usize::MAX), 0);
    assert!(matches!(end, Some(Outcome::Err(_))), "{end:?}");
    // Half of the jobs fail a second time.
    world.fails_after = Some(random.below(4)).filter(|_| random.below(2) == 0);
    for number in 0..CONTINUATIONS_MAX {
        let (ended, id, mut choices) = (format!("job{number}"), format!("job{}", number + 1), Choices::new());
        let new = Job { workflow: Arc::clone(&changed), input: input.clone(), journal: Vec::new() };
        while let Some(question) = world.plan(&ended, &id, new.clone(), &choices).first() {
            asked += usize::from(question.subject != Subject::KeptApproval);
            assert_eq!(choices.insert(question.id(), world.choose(question)), None, "{question:?} is asked twice");
        }
        end = world.run(&id, usize::MAX);
        if matches!(end, Some(Outcome::Ok(_))) {
            break;
        }
    }
    assert_eq!(end, output, "the job ends like one that never failed");
    for (label, keys) in &world.happened {
        assert_eq!(keys.len(), 1, "{label} has happened with the keys {keys:?}");
    }
    let missing: Vec<_> = expected.happened.keys().filter(|label| !world.happened.contains_key(*label)).collect();
    assert!(missing.is_empty(), "{missing:?} never happened");
    let is_equal =
        matches!(change, Change::None | Change::Wrapped) || change == Change::Inserted && !generated.is_entangled;
    assert!(!is_equal || asked == 0, "equal requests need no choice");
    asked
}

#[test]
fn every_effect_happens_once_whatever_fails_and_changes() {
    let only = std::env::var("FLEET_SEED").ok().map(|seed| seed.parse::<u64>().expect("a number"));
    let mut asked = 0;
    for seed in only.map_or(0..SEEDS, |seed| seed..seed + 1) {
        let change = CHANGES[usize::try_from(seed).unwrap() % CHANGES.len()];
        let checked = std::panic::catch_unwind(|| check(seed, change));
        asked += checked.unwrap_or_else(|_| panic!("{change:?} failed: run again with FLEET_SEED={seed}"));
    }
    assert!(only.is_some() || asked > 0, "some changes need a choice");
}
