//! Applies the operator's choices to the steps of an ended job.

use serde_json::Value;

use super::history::{History, Recorded};
use super::preview::Subject;
use super::{Choice, Choices, Fate, KeptStep};
use crate::machine::event::{Event, Outcome};

/// The id that stands for all finished steps.
pub(super) const ALL: &str = "*";

/// The old and the new name in an id of the form `OLD=NEW`.
fn renaming(id: &str) -> Option<(&str, &str)> {
    id.split_once('=')
}

/// Applies `choices` to all `steps`. A task that is kept as `OLD=NEW` gets its new name.
pub(super) fn decide_all(steps: &mut [Recorded], choices: &Choices, ended_ms: u64) {
    let kept = choices.iter().filter(|(_, choice)| **choice == Choice::Keep);
    let renamings: Vec<(&str, &str)> = kept.filter_map(|(id, _)| renaming(id)).collect();

    for Recorded { step, .. } in steps {
        let new_name = renamings.iter().find(|(old, _)| *old == step.request.task).map(|(_, new)| *new);
        if let Some(new_name) = new_name {
            new_name.clone_into(&mut step.request.task);
        }
        decide(step, choices, ended_ms);
        if new_name.is_some() && Subject::of(step).is_some_and(|subject| subject != Subject::Unknown) {
            step.choice = Some(Choice::Keep);
        }
    }
}

/// Records the operator's choice in `step`. If the operator keeps a call with an unknown outcome, that call gets the
/// result `null` at the time `ended_ms`.
pub(super) fn decide(step: &mut KeptStep, choices: &Choices, ended_ms: u64) {
    if let Fate::Child { continued, .. } = &mut step.fate {
        *continued = None;
    }

    let Some(subject) = Subject::of(step) else { return };
    let for_all = || choices.get(ALL).filter(|_| subject != Subject::Unknown && step.choice.is_none());
    let Some(choice) = choices.get(&subject.id(&step.request.task)).or_else(for_all) else { return };
    step.choice = Some(*choice);
    if subject == Subject::Unknown && *choice == Choice::Keep {
        let events = vec![Event::effect_ended(step.request.path.clone(), ended_ms, Outcome::Ok(Value::Null))];
        step.fate = Fate::Ended { events, matters: true, session: None };
    }
}

/// Applies the operator's choice about the lost session `id` to its calls. Returns whether there were any.
pub(super) fn decide_session(steps: &mut [Recorded], id: &str, choice: Choice) -> bool {
    let mut has_calls = false;
    for recorded in steps.iter_mut().filter(|recorded| recorded.step.session().is_some_and(|used| used.id == id)) {
        has_calls = true;
        match (choice, &mut recorded.step.fate) {
            (Choice::Keep, Fate::Ended { events, session, .. }) => {
                // The next call then starts a new session.
                *session = None;
                for event in events {
                    if let Event::EffectEnded { session, .. } = event {
                        *session = None;
                    }
                }
            }
            _ => recorded.repeat(),
        }
    }
    has_calls
}

impl History {
    /// Whether `id` can be the id of a choice when `new` continues this job. Without this check, a misspelled id would
    /// be ignored.
    pub fn knows_choice(&self, new: &crate::machine::Machine, id: &str, choice: Choice) -> bool {
        let is_step = |name: &str| {
            let has_name = |step: &KeptStep| {
                step.request.task == name || step.session().is_some_and(|session| session.server == name)
            };
            self.steps.iter().any(|recorded| has_name(&recorded.step))
        };
        let is_old = |name: &str| is_step(name) || self.machine.task_names().contains_key(name);
        // Only a run of code shows which steps it has.
        let may_be_new =
            |name: &str| new.workflow.has_code() && !name.is_empty() || new.task_names().contains_key(name);

        let name = Subject::name_in(id);
        let is_general = [ALL, &Subject::NewSteps.id("")].contains(&id);
        let is_name_with_ending = || name != id && (is_old(name) || may_be_new(name));
        let is_renaming =
            || renaming(id).is_some_and(|(old, new)| choice == Choice::Keep && is_old(old) && may_be_new(new));
        is_general || is_old(id) || is_name_with_ending() || is_renaming()
    }
}
