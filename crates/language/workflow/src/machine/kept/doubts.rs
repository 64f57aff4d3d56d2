//! Steps whose requests are equal in the new job, but whose results may no longer hold.
//!
//! A request does not show everything that it depends on. An approval may not name the amount, an index does not tell its
//! data, and a booking may have been cancelled since. So after a change, the operator decides about such steps.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::ALL;
use super::history::{History, Recorded};
use super::numbered::loops_of;
use super::plan::Trial;
use super::preview::{Question, Subject};
use super::request::{Request, RequestKind};
use super::unused_steps::Claim;
use super::{Choice, Choices, Fate, Rule};
use crate::machine::Machine;

/// How a new job differs from the ended one.
#[derive(Clone, Copy, Debug)]
pub(super) struct Change {
    has_other_input: bool,
    has_other_workflow: bool,
}

impl Change {
    pub(super) fn between(old: &Machine, new: &Machine) -> Self {
        Self {
            has_other_input: old.state.raw_input.to_json() != new.state.raw_input.to_json(),
            has_other_workflow: old.workflow.fingerprint != new.workflow.fingerprint,
        }
    }

    pub(super) fn is_any(self) -> bool {
        self.has_other_input || self.has_other_workflow
    }
}

/// Applies `choice` to the finished steps that are `concerned`. If there are such steps but no choice, returns their
/// number for the question.
fn settle(steps: &mut [Recorded], choice: Option<Choice>, concerned: impl Fn(&Recorded) -> bool) -> Option<u64> {
    let concerned = steps.iter_mut().filter(|recorded| recorded.is_finished() && concerned(recorded));
    match choice {
        None => return Some(concerned.count() as u64).filter(|count| *count > 0),
        Some(Choice::Keep) => {}
        Some(Choice::Again) => concerned.for_each(Recorded::start_anew),
    }
    None
}

/// The tasks in loops over indexes whose requests may not show their data: a task has made only one request, or equal
/// requests for several indexes.
fn tasks_by_index(steps: &[Recorded]) -> BTreeSet<String> {
    let mut requests: BTreeMap<&str, BTreeSet<(&[String], &str)>> = BTreeMap::new();
    for recorded in steps.iter().filter(|recorded| recorded.is_by_index) {
        let Request { task, items, content, .. } = &recorded.step.request;
        requests.entry(task).or_default().insert((items, content));
    }

    requests.retain(|_, made| {
        let contents: BTreeSet<&str> = made.iter().map(|(_, content)| *content).collect();
        made.len() == 1 || contents.len() < made.len()
    });
    requests.into_keys().map(str::to_owned).collect()
}

/// Applies the answers about loops of code whose steps are named by index. Returns the unanswered questions.
fn settle_numbered(steps: &mut [Recorded], choices: &Choices) -> Vec<Question> {
    let names = steps.iter().filter(|recorded| !recorded.step.request.kind.is_harmless());
    let loops = loops_of(names.map(|recorded| recorded.step.request.task.as_str()));

    let mut questions = Vec::new();
    for (stem, names) in loops {
        let choice = choices.get(&Subject::ByIndex.id(&stem)).copied();
        let is_concerned = |found: &Recorded| names.contains(&found.step.request.task);
        let finished = settle(steps, choice, is_concerned);
        let mut unfinished =
            steps.iter_mut().filter(|found| is_concerned(found) && found.step.matters() && !found.step.has_ended());

        match choice {
            Some(Choice::Keep) => {}
            // Another item must not get the key of the call, or continue its child job.
            Some(Choice::Again) => unfinished.for_each(|found| found.step.fate = Fate::Failed),
            None => {
                let warning = |found: &mut Recorded| {
                    format!(
                        "step `{}` may have had its effect; if you cannot tell, leave all items at their indexes",
                        found.step.request.task
                    )
                };
                let detail = unfinished.next().map(warning).unwrap_or_default();
                if finished.is_some() || !detail.is_empty() {
                    let question = Question::new(Subject::ByIndex, &stem, finished.unwrap_or(0));
                    questions.push(Question { detail, ..question });
                }
            }
        }
    }
    questions
}

/// Detects an input that has moved from one step to another. If the task of `request` has finished with a different
/// input, returns the name of another finished step that had the input of `request`.
pub(super) fn shifted_from<'a>(steps: &'a [Recorded], request: &Request) -> Option<&'a str> {
    let finished = || steps.iter().filter(|recorded| recorded.is_finished()).map(|recorded| &recorded.step.request);
    finished().find(|old| old.task == request.task && old.content != request.content)?;

    let other = finished()
        .find(|old| old.task != request.task && (&old.kind, &old.content) == (&request.kind, &request.content));
    other.map(|other| other.task.as_str())
}

impl History {
    /// Applies the operator's answers about doubtful `steps`. Returns the unanswered questions.
    pub(super) fn settle_doubts(&self, steps: &mut [Recorded], change: Change, choices: &Choices) -> Vec<Question> {
        let mut questions = Vec::new();
        let mut ask = |subject: Subject, name: &str, default: Option<Choice>, concerned: &dyn Fn(&Recorded) -> bool| {
            let choice = choices.get(&subject.id(name)).copied().or(default);
            if let Some(count) = settle(steps, choice, concerned) {
                questions.push(Question::new(subject, name, count));
            }
        };

        // Only the trial can tell whether the new job avoids a compensated error, so `ask_about_undone` asks that
        // question. An answer that was already given applies here.
        let answered = self.compensated_tasks(change).filter(|task| choices.contains_key(&Subject::Undone.id(task)));
        for task in self.compensated.as_deref().into_iter().chain(answered) {
            ask(Subject::Undone, task, None, &|_| true);
        }

        // Asking again is always safe, but `*` does not keep an approval.
        let for_all = choices.get(ALL).copied().filter(|choice| *choice == Choice::Again);
        let is_approval = |recorded: &Recorded| recorded.step.request.kind == RequestKind::Approval;
        let approvals = self.steps.iter().filter(|recorded| change.is_any() && is_approval(recorded));
        for task in approvals.map(|recorded| &recorded.step.request.task).collect::<BTreeSet<_>>() {
            ask(Subject::KeptApproval, task, for_all, &|found| is_approval(found) && found.step.request.task == *task);
        }

        for task in tasks_by_index(&self.steps).iter().filter(|_| change.has_other_input) {
            let is_concerned =
                |found: &Recorded| found.is_by_index && !is_approval(found) && found.step.request.task == *task;
            ask(Subject::ByIndex, task, None, &is_concerned);
        }
        if change.has_other_input && self.machine.workflow.has_code() {
            questions.extend(settle_numbered(steps, choices));
        }
        questions
    }

    /// The tasks whose errors the ended job may have compensated. There are none without a `change`, because the new
    /// job then gets the same errors.
    fn compensated_tasks(&self, change: Change) -> impl Iterator<Item = &str> {
        let places = self.compensations.iter().filter(move |_| change.is_any());
        places.map(|place| self.steps[*place].step.request.task.as_str())
    }

    /// The question `TASK:undone`, if `trial` avoids an error that the ended job may have compensated. The results from
    /// before that error may no longer hold.
    pub(super) fn ask_about_undone(&self, trial: &Trial, change: Change, choices: &Choices) -> Option<Question> {
        let requests: Vec<&Request> = trial.claims().map(|claim| &claim.request).collect();
        let used: BTreeSet<usize> = trial.used.iter().copied().collect();
        let first_finished = self.steps.iter().position(|recorded| recorded.is_finished() && !recorded.has_failed())?;

        let is_avoided = |place: &&usize| {
            let failed = &self.steps[**place].step.request;
            // The item of an error in a loop may have been removed, or may follow later.
            let is_due = |new: &&Request| {
                new.task == failed.task && (new.position == failed.position || new.items == failed.items)
            };
            let follows_finished_work = first_finished < **place;
            let is_reached = || failed.items.is_empty() || requests.iter().any(is_due);
            follows_finished_work && !used.contains(*place) && is_reached()
        };
        let place =
            self.compensations.iter().filter(|_| change.is_any() && self.compensated.is_none()).find(is_avoided)?;

        let question = Question::new(Subject::Undone, &self.steps[*place].step.request.task, 1);
        (!choices.contains_key(&question.id())).then_some(question)
    }

    /// The rules for `new`, a job with code. If inputs have moved between its steps, keeping all steps with `*` would
    /// give them the wrong results. That choice is then removed from `steps` and `choices`.
    pub(super) fn rules_for_code(
        &self,
        new: &Machine,
        change: Change,
        steps: &mut [Recorded],
        choices: &mut Choices,
    ) -> BTreeSet<Rule> {
        let mut rules = BTreeSet::new();
        let is_allowed = choices.get(&Subject::NewSteps.id("")) == Some(&Choice::Again);
        if !is_allowed && (change.is_any() || self.machine.has_rule(Rule::AsksAboutNewSteps)) {
            rules.insert(Rule::AsksAboutNewSteps);
        }

        if choices.get(ALL) == Some(&Choice::Keep) || self.machine.has_rule(Rule::AsksAboutShiftedInputs) {
            let watching = BTreeSet::from([Rule::AsksAboutShiftedInputs]);
            let trial = Trial::run(self, new.clone(), steps, &[], &watching);
            let is_shifted = |claim: &Claim| claim.step.is_none() && shifted_from(steps, &claim.request).is_some();
            if trial.claims().any(is_shifted) {
                choices.retain(|id, choice| (id.as_str(), *choice) != (ALL, Choice::Keep));
                for Recorded { step, .. } in steps {
                    step.choice.take_if(|choice| *choice == Choice::Keep);
                }
            } else {
                rules.extend(watching);
            }
        }
        rules
    }
}
