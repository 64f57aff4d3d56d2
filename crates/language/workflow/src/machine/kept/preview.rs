//! Describes a plan for the operator: the kept results, the tasks that run, and the open questions.

use std::collections::{BTreeMap, BTreeSet};

use super::doubts::shifted_from;
use super::history::Recorded;
use super::plan::Trial;
use super::request::RequestKind;
use super::unused_steps::{Claim, UnusedSteps};
use super::{Choice, Fate, KeptStep, Rule, are_concurrent};
use crate::machine::Machine;

/// Most steps that a question names.
const NAMED_MAX: usize = 5;

/// The first actions of a continuing job. Steps that nobody outside the job notices, such as timers, are not counted.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preview {
    /// The tasks whose results are kept, each with the number of its results, in the order of the job.
    pub kept: Vec<(String, u64)>,
    /// The tasks whose results are kept if the job makes their requests after its first effect, each with the number of
    /// these results.
    pub kept_later: Vec<(String, u64)>,
    /// The tasks whose finished steps run again, each with the number of these steps.
    pub repeated: Vec<(String, u64)>,
    /// The tasks that run first.
    pub runs: Vec<String>,
    /// The choices without which the job cannot continue.
    pub questions: Vec<Question>,
    /// If the job would fail again at once: the last task with an error, or else with a result. Repeating that task may
    /// avoid the failure.
    pub last_task: Option<String>,
}

/// A choice that the operator must make.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// What it is about.
    pub subject: Subject,
    /// The name of the task or the tool server.
    pub name: String,
    /// The number of steps that it concerns.
    pub count: u64,
    /// The facts of this case, such as the old and the new input of a step; may be empty.
    pub detail: String,
}

/// What a question is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// Finished steps whose requests the new job does not make.
    Finished,
    /// Finished steps in a loop whose requests the new job does not make.
    InLoop,
    /// Finished steps of a task that the new workflow does not have.
    Removed,
    /// Finished steps of code whose request the new code makes under a new name.
    Renamed,
    /// Finished approvals whose requests the new job does not make. A changed one is always asked again.
    Approval,
    /// Steps in a loop that the operator wants to keep, but that belong to no item of the new job.
    Unmatched,
    /// Steps that the operator wants to keep, although a new task has the same name as their task.
    Doubled,
    /// A child job that did not complete, and that the new job does not request.
    Child,
    /// A call that may have had its effect. Its request has changed, or its task has `onLost: fail`.
    Unknown,
    /// The session of a tool server, whose state is lost.
    Session,
    /// Approvals that were granted for another input or workflow.
    KeptApproval,
    /// Finished steps in a loop over indexes, after a change of the input.
    ByIndex,
    /// Finished steps that the job may have undone after the error of a task.
    Undone,
    /// Steps of code that the ended job did not have, while some of its steps have no match.
    NewSteps,
    /// A step whose compensation has failed or has not finished.
    Compensation,
}

impl Subject {
    /// The subjects whose ids are a name with an ending, such as `pay:unknown`.
    const WITH_ENDING: [Self; 5] = [Self::Compensation, Self::Unknown, Self::Session, Self::ByIndex, Self::Undone];

    /// The name of the task or server in the id of a question.
    pub(super) fn name_in(id: &str) -> &str {
        Self::WITH_ENDING.iter().find_map(|subject| id.strip_suffix(&subject.id(""))).unwrap_or(id)
    }

    /// The subject of a question about `step`, if there can be one.
    pub(super) fn of(step: &KeptStep) -> Option<Self> {
        match step.fate {
            Fate::Ended { matters: true, .. } => Some(Self::Finished),
            Fate::Child { .. } => Some(Self::Child),
            Fate::Unknown { .. } => Some(Self::Unknown),
            Fate::Ended { .. } | Fate::Failed | Fate::Unsent { .. } => None,
        }
    }

    /// Like [`Self::of`], but with the finer distinctions that the operator must know. `has_task` says whether the new
    /// workflow has the task of `step`.
    fn exactly_of(step: &KeptStep, has_task: bool, unused: &UnusedSteps) -> Option<Self> {
        Some(match Self::of(step)? {
            _ if step.is_to_keep() && unused.doubled.contains(&step.request.task) => Self::Doubled,
            _ if step.is_to_keep() => Self::Unmatched,
            Self::Finished if !has_task => Self::Removed,
            Self::Finished if step.request.kind == RequestKind::Approval => Self::Approval,
            Self::Finished if !step.request.items.is_empty() => Self::InLoop,
            subject => subject,
        })
    }

    /// The id of the question about the task or server `name`.
    pub fn id(self, name: &str) -> String {
        match self {
            Self::Unknown => format!("{name}:unknown"),
            Self::Session => format!("{name}:session"),
            Self::ByIndex => format!("{name}:index"),
            Self::Undone => format!("{name}:undone"),
            Self::Compensation => format!("{name}:compensation"),
            Self::NewSteps => "steps:new".to_owned(),
            _ => name.to_owned(),
        }
    }
}

impl Question {
    pub(super) fn new(subject: Subject, name: &str, count: u64) -> Self {
        Self { subject, name: name.to_owned(), count, detail: String::new() }
    }

    /// The name under which the operator answers it.
    pub fn id(&self) -> String {
        self.subject.id(&self.name)
    }

    /// The reason for the question, the meaning of `keep`, and the meaning of `again`. The second text is empty if
    /// `keep` does not answer this question.
    pub fn texts(&self) -> [String; 3] {
        let [keep, again] = self.meanings();
        let reason =
            if self.detail.is_empty() { self.reason() } else { format!("{} ({})", self.reason(), self.detail) };
        [reason, keep.to_owned(), again.to_owned()]
    }

    fn meanings(&self) -> [&'static str; 2] {
        match self.subject {
            Subject::Finished => ["a changed request gets the old result and is not sent", "a changed request is sent"],
            Subject::InLoop => [
                "a changed request for the same or a corrected item, and an equal one for a new item, is not sent",
                "these requests are sent; choose this if you have removed items",
            ],
            Subject::Removed => [
                "an equal request of another task of this job gets the old result, and all others are sent",
                "all requests of other tasks are sent, also an equal one",
            ],
            Subject::Renamed => {
                ["it was renamed: the new step gets its result", "the new step is another one, and runs"]
            }
            Subject::Approval => ["", "the approvers are asked again"],
            Subject::Unmatched => {
                ["", "the requests of these items are sent; remove or restore items that have finished first"]
            }
            Subject::Doubled => ["", "changed requests are sent; to keep a result, give the new task another name"],
            Subject::Child => ["a changed request continues the child job", "a changed request starts a new child job"],
            Subject::Unknown => ["the call counts as done, with the result null", "the call is sent"],
            Subject::Session => {
                ["its calls count as done, and the next call starts a new session", "it starts again at its first call"]
            }
            Subject::KeptApproval => ["an equal question counts as granted", "the approvers are asked again"],
            Subject::ByIndex => [
                "all data is still at its index, so the results stay",
                "all its requests are sent; choose this if you have removed the finished items",
            ],
            Subject::Undone => ["the earlier results still hold", "all steps run again"],
            Subject::Compensation => ["", "you have undone the step yourself, and it runs again with a new key"],
            Subject::NewSteps => ["", "the new steps run"],
        }
    }

    fn reason(&self) -> String {
        let Self { name, count, .. } = self;
        let times = if *count == 1 { "once".to_owned() } else { format!("{count} times") };
        match self.subject {
            Subject::Finished | Subject::Approval => {
                format!("task `{name}` finished {times} with a request that the new job does not make")
            }
            Subject::InLoop => format!("task `{name}` finished {times} for an item or request that has changed"),
            Subject::Removed => format!("task `{name}` finished {times}, and the new workflow has no such task"),
            Subject::Renamed => format!("step `{name}` has finished, and a new step has the same input"),
            Subject::Unmatched => format!("it is unknown to which items the results of task `{name}` belong"),
            Subject::Doubled => {
                format!("a further task is named `{name}`, so it is unknown to which the results belong")
            }
            Subject::Child => format!("the new job does not request the unfinished child job of task `{name}`"),
            Subject::Unknown => format!("it is unknown whether the call of task `{name}` had its effect"),
            Subject::Session => format!("the session of tool server `{name}` was open, and its state is lost"),
            Subject::KeptApproval => format!("approval `{name}` was granted {times} for another input or workflow"),
            Subject::ByIndex => {
                format!("task `{name}` finished {times} in a loop over indexes, and the input has changed")
            }
            Subject::Undone => format!("steps that followed the error of task `{name}` may have undone earlier ones"),
            Subject::Compensation => format!("the compensation of step `{name}` did not finish"),
            Subject::NewSteps => format!("step `{name}` is new, and may repeat a step that has no match"),
        }
    }

    /// Adds a detail that helps to answer, such as the old and the new input. `stopped` has the new requests that wait
    /// for a choice, and `steps` the steps of the ended job.
    fn with_detail(self, stopped: &[&Claim], steps: &[Recorded]) -> Self {
        let name = &self.name;
        let new = stopped.iter().map(|claim| &claim.request).find(|request| request.task == *name);
        let old = steps.iter().map(|recorded| &recorded.step).find(|step| step.request.task == *name && step.matters());

        let detail = match (old, new) {
            _ if self.subject == Subject::Removed => format!("if it was renamed, keep `{name}=NEW-NAME`"),
            (Some(old), Some(new)) if !old.request.input.is_empty() && old.request.input != new.input => {
                let hint = |other| format!(", like step `{other}` before; to take that result, keep `{other}={name}`");
                let hint = shifted_from(steps, new).map(hint).unwrap_or_default();
                format!("its input was {}, and is now {}{hint}", old.request.input, new.input)
            }
            _ => String::new(),
        };
        Self { detail, ..self }
    }
}

/// The question about the first of the `stopped` requests that is a new step.
fn about_new_steps(stopped: &[&Claim], unused: &UnusedSteps) -> Option<Question> {
    let is_renamed = |claim: &Claim| unused.iter().any(|(_, step)| unused.is_renamed_by(step, &claim.request));
    let is_new = |claim: &&&Claim| claim.step.is_none() && unused.is_new_step(&claim.request) && !is_renamed(claim);
    let name = &stopped.iter().find(is_new)?.request.task;

    let unmatched: Vec<&str> = unused.unmatched_tasks().collect();
    let more = unmatched.len().saturating_sub(NAMED_MAX);
    let more = if more == 0 { String::new() } else { format!(" and {more} more") };
    let named = unmatched[..unmatched.len().min(NAMED_MAX)].join("`, `");
    let detail = format!("`{named}`{more}; if one was renamed, keep `OLD-NAME={name}`");
    Some(Question { detail, ..Question::new(Subject::NewSteps, name, unmatched.len() as u64) })
}

/// The different `names` in the order of their first occurrence, each with its number of occurrences.
fn counted<'a>(names: impl Iterator<Item = &'a str>) -> Vec<(String, u64)> {
    let mut counts = indexmap::IndexMap::<&str, u64>::new();
    for name in names {
        *counts.entry(name).or_default() += 1;
    }
    counts.into_iter().map(|(name, count)| (name.to_owned(), count)).collect()
}

/// The names of the tasks that run first: their requests neither need a choice, nor get the result of an step in `to_store`.
fn running_tasks(machine: &Machine, unused: &UnusedSteps, to_store: &BTreeMap<usize, KeptStep>) -> Vec<String> {
    let is_kept = |step: &KeptStep| step.choice == Some(Choice::Keep) && step.has_ended();
    let is_held = |claim: &Claim| {
        unused.needs_choice(claim) || claim.step.and_then(|number| to_store.get(&number)).is_some_and(is_kept)
    };

    let running = machine.open_paths().into_iter().filter(|path| !unused.claims.get(path).is_some_and(is_held));
    let askers = running.filter_map(|path| machine.asker(&path));
    let names = counted(askers.map(|asker| machine.workflow.tasks[asker.task].name.as_str()));
    names.into_iter().map(|(name, _)| name).collect()
}

/// The unused steps after a trial, sorted by what the plan does with them.
#[derive(Default)]
struct SortedSteps<'a> {
    /// The number of steps that need a choice, by subject and name.
    asked: BTreeMap<(Subject, String), u64>,
    /// The task of each result that the job may take after its first effect.
    kept_later: Vec<&'a str>,
    /// The steps for the new journal, by number.
    to_store: BTreeMap<usize, KeptStep>,
}

impl<'a> SortedSteps<'a> {
    /// Sorts the `unused` steps of `trial`, which has run with `steps`. The `stopped` requests wait for a choice.
    fn of(trial: &Trial, steps: &[Recorded], unused: &'a UnusedSteps, stopped: &[&Claim]) -> Self {
        let machine = &trial.machine;
        let names = machine.task_names();
        let claimed = unused.claimed_numbers();
        let reached: Vec<usize> = claimed.iter().chain(trial.used.last()).copied().collect();

        // Only a run of code shows which steps it has.
        let has_task = |name: &str| names.contains_key(name) || machine.workflow.has_code();
        let is_stopped = |task: &str| stopped.iter().any(|claim| claim.request.task == task);
        // The new job is past the place of the step, or has no such place.
        let is_missed = |number: usize, step: &KeptStep| {
            let is_after = |later: &usize| {
                let is_in_line = |later: &Recorded| !are_concurrent(&later.step.request.path, &step.request.path);
                *later > number && steps.get(*later).is_some_and(is_in_line)
            };
            let task = step.request.task.as_str();
            machine.is_ended() || !has_task(task) || is_stopped(task) || reached.iter().any(is_after)
        };

        let mut sorted = Self::default();
        for (number, step) in unused.iter() {
            let task = step.request.task.as_str();
            let is_claimed = claimed.contains(&number);
            let is_renamed = !is_claimed && stopped.iter().any(|claim| unused.is_renamed_by(step, &claim.request));
            let is_doubtful = match is_claimed {
                true => matches!(step.fate, Fate::Unknown { is_once: true, .. }),
                false => is_renamed || is_missed(number, step),
            };
            let is_unmatched = step.is_to_keep() && !is_claimed && is_stopped(task);
            let is_asked = (is_doubtful && step.is_undecided()) || is_unmatched;

            // An approval with a choice has changed, and is asked again whatever the choice is.
            let is_repeated = step.choice == Some(Choice::Again) || (step.choice.is_some() && !step.is_to_keep());
            let is_kept_later = step.has_ended() && step.matters() && !is_doubtful && !is_repeated;

            let subject =
                if is_renamed { Some(Subject::Renamed) } else { Subject::exactly_of(step, has_task(task), unused) };
            match subject.filter(|_| is_asked) {
                Some(subject) => *sorted.asked.entry((subject, task.to_owned())).or_default() += 1,
                None if is_kept_later => sorted.kept_later.push(task),
                // The error or timer of a removed loop item is no answer for a later item.
                None if is_doubtful && !step.matters() => continue,
                None => {}
            }
            sorted.to_store.insert(number, step.clone());
        }
        sorted
    }
}

/// Removes the tasks that have only `Failed` steps. Such a step exists only to keep its request from taking another
/// step of its task.
fn drop_failed_tasks(to_store: &mut BTreeMap<usize, KeptStep>, rules: &BTreeSet<Rule>) {
    let contested: BTreeSet<String> =
        to_store.values().filter(|step| step.fate != Fate::Failed).map(|step| step.request.task.clone()).collect();

    // A step that runs again must not count as a new one.
    let keeps_names = rules.contains(&Rule::AsksAboutNewSteps) && !contested.is_empty();
    to_store.retain(|_, step| keeps_names || contested.contains(&step.request.task));
}

impl Preview {
    /// The preview of `trial`, which has run with `steps`, and the steps that the running job may still use.
    pub(super) fn of(trial: &Trial, steps: &[Recorded]) -> (Self, BTreeMap<usize, KeptStep>) {
        let machine = &trial.machine;
        let Some(unused) = machine.state.reserve.as_deref() else { return Default::default() };
        let stopped: Vec<_> = unused.claims.values().filter(|claim| unused.needs_choice(claim)).collect();

        let SortedSteps { mut asked, kept_later, mut to_store } = SortedSteps::of(trial, steps, unused, &stopped);
        drop_failed_tasks(&mut to_store, &unused.rules);

        for (server, id) in trial.lost_sessions(steps) {
            let calls = steps.iter().filter(|recorded| recorded.step.session().is_some_and(|used| used.id == id));
            *asked.entry((Subject::Session, server)).or_default() += calls.count() as u64;
        }
        let questions = asked.into_iter().map(|((subject, name), count)| Question::new(subject, &name, count));
        let questions = questions.map(|question| question.with_detail(&stopped, steps));

        let used = || trial.used.iter().map(|number| &steps[*number]);
        let last =
            used().rfind(|recorded| recorded.has_failed()).or_else(|| used().rfind(|recorded| recorded.step.matters()));
        let kept = used().filter(|recorded| recorded.step.matters());
        let repeated = steps.iter().filter(|recorded| recorded.is_repeated);

        let preview = Self {
            kept: counted(kept.map(|recorded| recorded.step.request.task.as_str())),
            kept_later: counted(kept_later.into_iter()),
            repeated: counted(repeated.map(|recorded| recorded.step.request.task.as_str())),
            runs: running_tasks(machine, unused, &to_store),
            questions: questions.chain(about_new_steps(&stopped, unused)).collect(),
            last_task: last.filter(|_| machine.error().is_some()).map(|recorded| recorded.step.request.task.clone()),
        };
        (preview, to_store)
    }
}
