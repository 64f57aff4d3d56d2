//! Runs jobs as a site does: with keys, crashes, the attempts of a queue, and jobs that continue failed ones.

use std::collections::BTreeMap;
use std::sync::Arc;

use fleet_workflow::machine::command::{Command, EffectPath, OnLost};
use fleet_workflow::machine::effect::Effect;
use fleet_workflow::machine::event::{ErrorObject, Event, Outcome, ToolSession};
use fleet_workflow::machine::kept::{Choices, History, Plan};
use fleet_workflow::machine::repetition::is_early_refusal;
use fleet_workflow::machine::retrying::{RetryFrom, earlier_runs_of, effective};
use fleet_workflow::machine::{CompiledWorkflow, INTERPRETER_VERSION, JobContext, Machine};
use serde_json::{Value, json};

use crate::machine_suite::driver::START_MS;

/// `definition`, pinned to the newest interpreter.
pub(crate) fn newest(definition: &str) -> Arc<CompiledWorkflow> {
    let mut parsed =
        fleet_workflow::parse(definition.as_bytes()).unwrap_or_else(|problems| panic!("{problems:?}\n{definition}"));
    parsed.workflow.pin(INTERPRETER_VERSION);
    Arc::new(CompiledWorkflow::compile(Arc::new(parsed.workflow)).expect("it compiles"))
}

/// The error of a response with `status`.
pub(crate) fn status(status: u16) -> ErrorObject {
    ErrorObject { response: Some(Box::default()), ..ErrorObject::standard("communication", status, "refused", "no") }
}

pub(crate) fn no_response() -> ErrorObject {
    ErrorObject::standard("communication", 500, "no response", "the connection was closed")
}

/// An effect as the outside sees it.
pub(crate) struct Sent<'a> {
    pub(crate) effect: &'a Effect,
    pub(crate) path: &'a str,
    pub(crate) key: String,
}

/// What becomes of an effect.
pub(crate) enum Reply {
    Ok(Value),
    Err(ErrorObject),
    /// The outcome of a tool, and whether its server holds state afterwards.
    Tool(Outcome, bool),
    /// Nothing, until a timeout.
    Silence,
    /// Its robot dies.
    Kill,
}

pub(crate) struct Job {
    id: String,
    workflow: Arc<CompiledWorkflow>,
    input: Value,
    pub(crate) journal: Vec<Event>,
    pub(crate) machine: Machine,
    earlier_runs: BTreeMap<EffectPath, u32>,
    /// The effects that an earlier robot may have sent.
    taken_over: Vec<EffectPath>,
    pub(crate) now_ms: u64,
}

impl Job {
    pub(crate) fn new(workflow: &Arc<CompiledWorkflow>) -> Self {
        Self::with_journal("job".to_owned(), workflow, json!({}), vec![Event::started(START_MS)], START_MS)
    }

    fn with_journal(
        id: String,
        workflow: &Arc<CompiledWorkflow>,
        input: Value,
        journal: Vec<Event>,
        now_ms: u64,
    ) -> Self {
        let machine = fresh(workflow, &id, &input);
        let workflow = Arc::clone(workflow);
        let mut job = Self {
            id,
            workflow,
            input,
            journal,
            machine,
            earlier_runs: BTreeMap::new(),
            taken_over: Vec::new(),
            now_ms,
        };
        job.replay();
        job
    }

    fn replay(&mut self) {
        let counted = effective(self.journal.clone(), INTERPRETER_VERSION);
        self.earlier_runs = counted.earlier_runs;
        self.machine = fresh(&self.workflow, &self.id, &self.input);
        counted.events.iter().for_each(|(_, event)| drop(self.machine.apply(event)));
    }

    /// Another robot takes the job.
    pub(crate) fn move_on(&mut self) {
        self.replay();
        self.taken_over.clear();
        for command in self.machine.outstanding() {
            match command {
                Command::Start { path, .. } if self.machine.is_started(&path) => {
                    self.add(Event::EffectLost { path, at_ms: self.now_ms })
                }
                Command::Start { path, on_lost: OnLost::Retry, .. } => self.taken_over.push(path),
                _ => {}
            }
        }
    }

    fn add(&mut self, event: Event) {
        self.machine.apply(&event);
        self.journal.push(event);
        // Everything that the rule knows must survive a checkpoint.
        if let Some(snapshot) = self.machine.snapshot().ok().filter(|_| !self.machine.is_ended()) {
            self.machine = self.machine.restored(&snapshot).expect("it is its own");
        }
    }

    /// Runs the job to its end.
    pub(crate) fn run(&mut self, outside: &mut impl FnMut(Sent<'_>) -> Reply) -> Result<Value, ErrorObject> {
        while !self.machine.is_ended() {
            self.step(outside);
        }
        match self.machine.ended() {
            Some(Command::Complete { output }) => Ok(output.clone()),
            _ => Err(self.machine.error().expect("it has failed").clone()),
        }
    }

    /// Answers the first outstanding effect, or else lets the next timer fire.
    pub(crate) fn step(&mut self, outside: &mut impl FnMut(Sent<'_>) -> Reply) {
        assert!(self.journal.len() < 500, "the job does not end");
        self.now_ms += 10;
        let is_request = |command: &Command| matches!(command, Command::Start { .. } | Command::AwaitChild { .. });
        match self.machine.outstanding().into_iter().find(is_request) {
            Some(Command::Start { path, effect: Effect::Workflow(_), .. }) => {
                let job = self.key(&path);
                self.add(Event::ChildBegun {
                    path,
                    at_ms: self.now_ms,
                    job,
                    version: "1.0.0".to_owned(),
                    has_cleanup: false,
                });
            }
            Some(Command::AwaitChild { path, job }) => {
                let outcome =
                    match outside(Sent { effect: &Effect::Log("child".to_owned()), path: &path.0, key: job.clone() }) {
                        Reply::Err(error) => Outcome::Err(error),
                        _ => Outcome::Ok(Value::Null),
                    };
                self.add(Event::ChildEnded { path, at_ms: self.now_ms, job, outcome, is_late: false });
            }
            Some(Command::Start { path, effect, on_lost, .. }) => {
                if on_lost == OnLost::Fail {
                    self.add(Event::EffectStarted { path: path.clone(), at_ms: self.now_ms });
                }
                let reply = outside(Sent { effect: effect.without_secrets(), path: &path.0, key: self.key(&path) });
                self.take(path, reply);
            }
            _ => self.fire_timer(),
        }
    }

    fn take(&mut self, path: EffectPath, reply: Reply) {
        let (outcome, own_session) = match reply {
            Reply::Ok(value) => (Outcome::Ok(value), None),
            Reply::Err(mut error) => {
                error.may_have_effect |= self.taken_over.contains(&path) && is_early_refusal(&error);
                (Outcome::Err(error), None)
            }
            Reply::Tool(outcome, true) => (outcome, Some(ToolSession::Open("session".to_owned()))),
            Reply::Tool(outcome, false) => (outcome, Some(ToolSession::Stateless)),
            Reply::Silence => return self.fire_timer(),
            Reply::Kill => return self.move_on(),
        };

        let mut event = Event::effect_ended(path, self.now_ms, outcome);
        if let Event::EffectEnded { session, .. } = &mut event {
            *session = own_session;
        }
        self.add(event);
    }

    fn fire_timer(&mut self) {
        let timers = self.machine.outstanding().into_iter().filter_map(|command| match command {
            Command::SetTimer { path, due_ms } => Some((due_ms, path)),
            _ => None,
        });
        let (due_ms, path) = timers.min().expect("the job waits for something");
        self.now_ms = self.now_ms.max(due_ms);
        self.add(Event::TimerFired { path, at_ms: self.now_ms });
    }

    fn key(&self, path: &EffectPath) -> String {
        match self.machine.inherited_key(path, &self.earlier_runs) {
            Some(inherited) => format!("{}{}#{}", inherited.key.job, inherited.key.path.0, inherited.key.earlier_runs),
            None => format!("{}{}#{}", self.id, path.0, earlier_runs_of(&self.earlier_runs, path)),
        }
    }

    /// Begins the next attempt of the failed job, if a queue with the default rules would.
    pub(crate) fn retry_in_queue(&mut self) -> bool {
        let last = self.journal.last().expect("it has started");
        if self.machine.retry_from(last) != Some(RetryFrom::Failure) {
            return false;
        }
        let failed = u32::try_from(self.journal.len() - 1).ok();
        self.journal.extend([Event::Retried { failed, at_ms: self.now_ms }, Event::started(self.now_ms + 1_000)]);
        self.now_ms += 1_000;
        self.move_on();
        self.taken_over.clear();
        true
    }

    /// The plan of `job retry` with these `choices`.
    pub(crate) fn plan(&self, choices: &Choices) -> Plan {
        let history = History::read(fresh(&self.workflow, &self.id, &self.input), self.journal.clone());
        history.plan(&fresh(&self.workflow, &format!("{}+", self.id), &self.input), choices)
    }

    /// The job that continues this one by `plan`.
    pub(crate) fn continued(&self, plan: Plan) -> Self {
        let now_ms = self.now_ms + 1_000;
        let journal = plan.journal(&self.id, 1, now_ms).into_iter().map(|(_, event)| event).collect();
        Self::with_journal(format!("{}+", self.id), &self.workflow, self.input.clone(), journal, now_ms)
    }
}

fn fresh(workflow: &Arc<CompiledWorkflow>, id: &str, input: &Value) -> Machine {
    Machine::start(Arc::clone(workflow), JobContext { job_id: id.to_owned(), runtime_version: "11".to_owned() }, input)
}
