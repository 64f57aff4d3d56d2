//! Plans the job that continues an ended one: runs its workflow with the kept steps until it needs a real effect.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::{decide, decide_all, decide_session};
use super::doubts::Change;
use super::history::{History, Recorded};
use super::preview::{Preview, Subject};
use super::unused_steps::{Claim, OTHER_CODE};
use super::{Choice, Choices, Fate, Inherited, KeptStep, Rule, are_concurrent};
use crate::machine::effect::WorkflowRequest;
use crate::machine::event::{ErrorObject, Event};
use crate::machine::state::Running;
use crate::machine::tasks::Kind;
use crate::machine::{Machine, TaskState};

/// An [`Event::Kept`] record takes no further step once its steps have this many bytes.
const RECORD_BYTES: usize = 256 * 1024;
/// If the ended job's time is further ahead than this, the site's time was wrong. Smaller differences are normal
/// between the clocks of robots.
const AHEAD_MIN_MS: u64 = 60_000;

/// The beginning of a job that continues an ended one.
#[derive(Debug)]
pub struct Plan {
    /// What is kept, what runs, and what needs a choice.
    pub preview: Preview,
    /// The unfinished child jobs. Each needs a call of [`Plan::continue_child`].
    pub children: Vec<UnfinishedChild>,
    /// Whether a child job that has run may start from its beginning.
    pub restarts_children: bool,
    trial: Trial,
    /// The steps that the running job may still use, by number.
    unused: BTreeMap<usize, KeptStep>,
    /// The names of the tasks that the workflow of the ended job did not have.
    inserted: Vec<String>,
    /// Whether the ended job has started.
    has_started: bool,
    /// The number of the job since whose acceptance the listeners receive events. `Some(None)` stands for the ended job
    /// itself, and `None` for the new job.
    first_number: Option<Option<u64>>,
    /// The rules for the new job.
    rules: BTreeSet<Rule>,
    /// The folder of the ended job, with the files of the kept steps.
    folder: Option<Box<fleet_journal::folder::FolderState>>,
}

/// A child job of the ended job that did not complete.
#[derive(Clone, Debug)]
pub struct UnfinishedChild {
    number: usize,
    /// The name of its task.
    pub task: String,
    /// Its id.
    pub job: String,
    /// What the new job requests in its place, with the version that the task names.
    pub workflow: WorkflowRequest,
    /// Whether the task names another version than before.
    pub has_other_version: bool,
    /// Whether the new job requests it before any other effect. Otherwise it may never do so.
    pub is_reached: bool,
}

/// One run of the new workflow with the kept steps.
#[derive(Debug)]
pub(super) struct Trial {
    pub(super) machine: Machine,
    /// The events that it has applied, each with the position of its record in the ended job's journal.
    events: Vec<(Option<u32>, Event)>,
    /// The numbers of the steps that it has used, in order.
    pub(super) used: Vec<usize>,
}

impl Trial {
    /// Runs the new job's `machine` with `steps`, until no step answers any of its requests.
    pub(super) fn run(
        history: &History,
        mut machine: Machine,
        steps: &[Recorded],
        inserted: &[String],
        rules: &BTreeSet<Rule>,
    ) -> Self {
        let old = &history.machine;
        machine.state.origin = Some(old.state.origin.clone().unwrap_or_else(|| old.context.job_id.clone()));
        let unused = machine.keep(&[], inserted, &history.items, None);
        unused.rules.clone_from(rules);
        for recorded in steps {
            unused.push(recorded.step.clone());
        }

        let started =
            Event::Started { at_ms: old.state.started_ms.unwrap_or_default(), scheduled_ms: old.state.scheduled_ms };
        machine.apply(&started);
        machine.activate_unused_steps();

        let mut events = vec![(None, started)];
        let mut used = Vec::new();
        machine.reuse(&mut |machine, number, event| {
            machine.take_in(event);
            machine.commands.clear();
            events.push((steps.get(number).and_then(|recorded| recorded.position), event.clone()));

            // One step can have several events. Higher numbers are copies that claims have added.
            if number < steps.len() && used.last() != Some(&number) {
                used.push(number);
            }
        });
        Self { machine, events, used }
    }

    /// The requests that are outstanding at the end of this run.
    pub(super) fn claims(&self) -> impl Iterator<Item = &Claim> {
        self.machine.state.reserve.iter().flat_map(|unused| unused.claims.values())
    }

    /// The step that has made this run fail, and that should therefore run again. It is the last used step whose result
    /// may differ, such as a caught error. There is none if a step that matters has followed it, such as a refund.
    fn cause(&self, steps: &[Recorded]) -> Option<usize> {
        self.machine.error()?;
        let place = self.used.iter().rposition(|number| steps[*number].may_differ)?;
        let path = &steps[self.used[place]].step.request.path;

        let mut later = self.used[place + 1..].iter().map(|number| &steps[*number].step);
        let is_unhandled = later.all(|step| !step.matters() || are_concurrent(&step.request.path, path));
        is_unhandled.then_some(self.used[place])
    }

    /// The sessions whose state is lost, and whose server the new job may call again. Each is a pair of server and id.
    pub(super) fn lost_sessions(&self, steps: &[Recorded]) -> BTreeSet<(String, String)> {
        let mut open = BTreeMap::new();
        for session in steps.iter().filter_map(|recorded| recorded.step.session()) {
            open.insert((session.server.clone(), session.id.clone()), session.is_open);
        }

        let reached = self.machine.state.sessions.iter().map(|(server, session)| (server.clone(), session.id.clone()));
        let open = open.into_iter().filter_map(|(session, is_open)| is_open.then_some(session));
        open.chain(reached).filter(|(server, _)| self.machine.may_call(server)).collect()
    }
}

impl Machine {
    /// Whether a task that calls the tool server `server` has not completed, or may run once more.
    fn may_call(&self, server: &str) -> bool {
        let activations = || self.state.activations.values();

        // A completed task below one of these pointers may run again.
        let mut repeating: Vec<String> = activations()
            .filter(|activation| matches!(activation.running, Running::For(_) | Running::Listen(_) | Running::Try(_)))
            .map(|activation| format!("{}/", self.workflow.tasks[activation.task].pointer))
            .collect();

        // The model of a running agent may ask for any of its tools again.
        let is_generated =
            |task: usize| self.workflow.workflow().generated.pointer(&self.workflow.tasks[task].pointer).is_some();
        if activations().any(|activation| is_generated(activation.task)) {
            repeating.push("/use/functions/".to_owned());
        }

        let mut tasks = self.workflow.tasks.iter().zip(&self.state.reports);
        !self.is_ended()
            && tasks.any(|(task, report)| {
                let is_tool_call = matches!(&task.kind, Kind::Tool(tool) if tool.server.name == server);
                let may_use_server = is_tool_call || matches!(task.kind, Kind::Code(_));
                let may_repeat = || repeating.iter().any(|outer| task.pointer.starts_with(outer));
                may_use_server && (report.state != TaskState::Completed || may_repeat())
            })
    }

    /// The names of its tasks, each with the number of tasks that have it.
    pub(super) fn task_names(&self) -> BTreeMap<&str, usize> {
        let mut names = BTreeMap::new();
        for task in self.workflow.tasks.iter() {
            *names.entry(task.name.as_str()).or_default() += 1;
        }
        names
    }

    /// The names of the tasks that the ended job `old` did not have. Tasks that were already inserted for `old` count
    /// too.
    fn inserted_since(&self, old: &Self) -> Vec<String> {
        let old_names = old.task_names();
        let was_inserted = |name: &str| old.state.reserve.as_ref().is_some_and(|old| old.inserted.contains(name));
        let is_new = |(name, count): &(&str, usize)| old_names.get(name) < Some(count) || was_inserted(name);
        let has_other_code =
            self.workflow.code().is_some_and(|code| Some(code) != old.workflow.code() || was_inserted(OTHER_CODE));

        let names = self.task_names().into_iter().filter(is_new).map(|(name, _)| name);
        names.chain(has_other_code.then_some(OTHER_CODE)).map(str::to_owned).collect()
    }
}

impl History {
    /// Plans the job whose interpreter is `machine`, before its first record.
    pub fn plan(&self, machine: &Machine, choices: &Choices) -> Plan {
        // An operator may give the same choices for many jobs. A call that can safely be sent with its old key must not
        // count as done, so `keep` for `TASK:unknown` applies only once the plan has asked that question.
        let skips = |(id, choice): &(String, Choice)| *choice == Choice::Keep && id.ends_with(&Subject::Unknown.id(""));
        let (mut withheld, mut applied): (Choices, Choices) = choices.clone().into_iter().partition(skips);

        loop {
            let plan = self.plan_with(machine, &applied);
            let asked = plan.preview.questions.iter().filter_map(|question| withheld.remove_entry(&question.id()));
            let before = applied.len();
            applied.extend(asked);
            if applied.len() == before {
                return plan;
            }
        }
    }

    fn plan_with(&self, machine: &Machine, choices: &Choices) -> Plan {
        let mut steps = self.steps.clone();
        let mut choices = choices.clone();
        let change = Change::between(&self.machine, machine);
        let rules = match machine.workflow.has_code() {
            true => self.rules_for_code(machine, change, &mut steps, &mut choices),
            false => BTreeSet::new(),
        };

        let choices = &choices;
        let mut doubts = self.settle_doubts(&mut steps, change, choices);
        doubts.extend(self.settle_undone(&mut steps, change, choices));
        decide_all(&mut steps, choices, self.machine.state.now_ms);

        let inserted = machine.inserted_since(&self.machine);
        // Run trials until no step changes. Only one failed step gets another run.
        let mut has_cause = false;
        let trial = loop {
            let trial = Trial::run(self, machine.clone(), &steps, &inserted, &rules);
            let mut is_changed = false;
            for (server, id) in trial.lost_sessions(&steps) {
                if let Some(choice) = choices.get(&Subject::Session.id(&server)) {
                    is_changed |= decide_session(&mut steps, &id, *choice);
                }
            }
            if is_changed {
                continue;
            }

            let Some(cause) = trial.cause(&steps).filter(|_| !has_cause) else { break trial };
            has_cause = true;
            steps[cause].run_again();
            decide(&mut steps[cause].step, choices, self.machine.state.now_ms);
        };

        doubts.extend(self.ask_about_undone(&trial, change, choices));
        doubts.extend(self.ask_about_passed_results(&steps));
        let (mut preview, mut unused) = Preview::of(&trial, &steps);
        preview.questions.retain(|question| doubts.iter().all(|doubt| doubt.id() != question.id()));
        preview.questions.extend(doubts);

        let children = unfinished_children(&trial.machine, &mut unused);
        let first_number = (!self.repeats_task).then(|| self.machine.first_number());
        let has_started = self.machine.state.started_ms.is_some();
        let restarts_children =
            steps.iter().enumerate().any(|(number, step)| step.restarts_child() && !trial.used.contains(&number));
        let folder = self.machine.state.folder.clone();
        Plan { preview, children, restarts_children, trial, unused, inserted, has_started, first_number, rules, folder }
    }
}

/// The child jobs among the `unused` steps. If `machine` has already claimed such a step, the step gets the new
/// request.
fn unfinished_children(machine: &Machine, unused: &mut BTreeMap<usize, KeptStep>) -> Vec<UnfinishedChild> {
    let claims = machine.state.reserve.iter().flat_map(|unused| unused.claims.values());
    let claims: BTreeMap<usize, _> = claims.filter_map(|claim| Some((claim.step?, &claim.request))).collect();

    let mut children = Vec::new();
    for (number, step) in unused {
        let Fate::Child { job, workflow, .. } = &mut step.fate else { continue };
        let old_version = workflow.version.clone();
        if let Some(request) = claims.get(number).copied()
            && let Some(requested) = machine.child_at(&request.path)
        {
            step.request = request.clone();
            **workflow = requested;
        }
        children.push(UnfinishedChild {
            number: *number,
            task: step.request.task.clone(),
            job: job.clone(),
            is_reached: claims.contains_key(number),
            has_other_version: workflow.version != old_version,
            workflow: (**workflow).clone(),
        });
    }
    children
}

impl Plan {
    /// The error with which the new job would end before any effect, if it would.
    pub fn error(&self) -> Option<&ErrorObject> {
        self.trial.machine.error()
    }

    /// Whether the new job takes over anything. Even an empty plan has the id, the time and the keys of the ended job.
    pub fn needs_journal(&self) -> bool {
        !self.is_empty() || self.has_started && !self.trial.machine.is_ended()
    }

    /// Whether the plan keeps no work, so that a start from the beginning would repeat nothing.
    pub fn is_empty(&self) -> bool {
        let is_idle = self.error().is_some() && self.preview.kept.is_empty();
        (self.trial.used.is_empty() || is_idle) && !self.unused.values().any(KeptStep::matters)
    }

    /// Whether the new job may take the result of a step, and so may need the files of that step.
    fn keeps_work(&self) -> bool {
        !self.preview.kept.is_empty() || self.unused.values().any(KeptStep::has_ended) || !self.is_empty()
    }

    /// Names the new child job that continues `child`. `None` lets the child job start from its beginning.
    pub fn continue_child(&mut self, child: &UnfinishedChild, new_child: Option<Inherited>) {
        let Some(step) = self.unused.get_mut(&child.number) else { return };
        match (&mut step.fate, new_child) {
            (Fate::Child { continued, .. }, Some(new_child)) => *continued = Some(new_child),
            (fate, _) => *fate = Fate::Failed,
        }
    }

    /// The journal of the new job, which continues the job `ended` with the number `number` at the time `at_ms`. Each event
    /// has the position of its record in the ended job's journal, if it has one.
    pub fn journal(self, ended: &str, number: u64, at_ms: u64) -> Vec<(Option<u32>, Event)> {
        let folder = self.folder.clone().filter(|_| self.keeps_work());
        let continued = |job: &str, at_ms: u64| (None, Event::Continued { job: job.to_owned(), at_ms });
        let origin = self.trial.machine.state.origin.as_deref().filter(|origin| *origin != ended);
        let mut journal = vec![continued(ended, 0)];
        journal.extend(origin.map(|origin| continued(origin, 0)));

        // Only the first `Kept` record has these values.
        let mut inserted = self.inserted;
        let mut first_number = self.first_number.map(|first| first.unwrap_or(number));
        let is_in_loop = self.unused.values().any(|step| !step.request.items.is_empty());
        let old_items = self.trial.machine.state.reserve.iter().flat_map(|unused| &unused.old_items);
        let mut items: Vec<String> = old_items.filter(|_| is_in_loop).cloned().collect();
        let is_ahead = self.trial.machine.state.now_ms > at_ms.saturating_add(AHEAD_MIN_MS);
        let mut rules: Vec<Rule> = self.rules.into_iter().chain(is_ahead.then_some(Rule::FollowsTimeBack)).collect();

        let mut unused = self.unused.into_values().peekable();
        loop {
            let mut steps = Vec::new();
            let mut bytes = 0;
            while let Some(step) = unused.next_if(|_| bytes < RECORD_BYTES) {
                bytes += serde_json::to_vec(&step).map_or(RECORD_BYTES, |json| json.len());
                steps.push(step);
            }

            let inserted = std::mem::take(&mut inserted);
            let items = std::mem::take(&mut items);
            let rules = std::mem::take(&mut rules);
            let first_number = first_number.take();
            journal.push((None, Event::Kept { at_ms: 0, steps, inserted, items, first_number, rules }));
            if unused.peek().is_none() {
                break;
            }
        }

        journal.extend(self.trial.events);
        journal.extend(folder.map(|folder| (None, Event::FolderChanged { at_ms, folder })));
        journal.push(continued(ended, at_ms));
        journal
    }
}
