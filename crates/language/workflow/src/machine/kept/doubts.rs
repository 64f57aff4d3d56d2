//! Steps whose requests are equal in the new job, but whose results may no longer hold.
//!
//! A request does not show everything that it depends on. An approval may not name the amount, an index does not tell its
//! data, and a booking may have been cancelled since. So after a change, the operator decides about such steps.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::ALL;
use super::history::{History, Recorded};
use super::plan::Trial;
use super::preview::{Question, Subject};
use super::request::{Request, RequestKind};
use super::{Choice, Choices, Rule};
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
            has_other_input: old.state.raw_input != new.state.raw_input,
            has_other_workflow: old.workflow.fingerprint != new.workflow.fingerprint,
        }
    }

    fn is_any(self) -> bool {
        self.has_other_input || self.has_other_workflow
    }
}

/// Applies `choice` to the finished steps that are `concerned`. Without a choice, returns their number for the question.
fn settle(steps: &mut [Recorded], choice: Option<Choice>, concerned: impl Fn(&Recorded) -> bool) -> Option<u64> {
    let concerned = steps.iter_mut().filter(|recorded| recorded.is_finished() && concerned(recorded));
    match choice {
        None => return Some(concerned.count() as u64).filter(|count| *count > 0),
        Some(Choice::Keep) => {}
        Some(Choice::Again) => concerned.for_each(Recorded::start_anew),
    }
    None
}

/// The tasks in loops over indexes whose requests do not provably differ between their items.
fn tasks_by_index(steps: &[Recorded]) -> BTreeSet<String> {
    let mut requests: BTreeMap<&str, BTreeSet<(&[String], &str)>> = BTreeMap::new();
    for Request { task, items, content, .. } in
        steps.iter().filter(|step| step.is_by_index).map(|found| &found.step.request)
    {
        requests.entry(task).or_default().insert((items, content));
    }

    requests.retain(|_, made| {
        let contents: BTreeSet<&str> = made.iter().map(|(_, content)| *content).collect();
        made.len() == 1 || contents.len() < made.len()
    });
    requests.into_keys().map(str::to_owned).collect()
}

/// The finished step of another name that had the input which `request` has now, if the step of `request` had another one.
pub(super) fn shifted_from<'a>(steps: &'a [Recorded], request: &Request) -> Option<&'a str> {
    let finished = || steps.iter().filter(|recorded| recorded.is_finished()).map(|recorded| &recorded.step.request);
    finished().find(|old| old.task == request.task && old.content != request.content)?;

    let other = finished()
        .find(|old| old.task != request.task && (&old.kind, &old.content) == (&request.kind, &request.content));
    other.map(|other| other.task.as_str())
}

impl History {
    /// Applies the operator's answers about doubtful `steps`, and returns the questions that have none.
    pub(super) fn settle_doubts(&self, steps: &mut [Recorded], change: Change, choices: &Choices) -> Vec<Question> {
        let mut questions = Vec::new();
        let mut ask = |subject: Subject, name: &str, default: Option<Choice>, concerned: &dyn Fn(&Recorded) -> bool| {
            let choice = choices.get(&subject.id(name)).copied().or(default);
            questions.extend(settle(steps, choice, concerned).map(|count| Question::new(subject, name, count)));
        };

        if let Some(task) = &self.compensated {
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
        questions
    }

    /// The rules for `new`, a job with code. If its inputs have shifted between steps, a choice for all steps no longer
    /// holds, and is removed from `steps` and `choices`.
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
            let claims = trial.machine.state.reserve.iter().flat_map(|reserve| reserve.claims.values());
            if claims.filter(|claim| claim.step.is_none()).any(|claim| shifted_from(steps, &claim.request).is_some()) {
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
