//! The steps of an ended job that the continuing job has not used yet, and the requests that have claimed some of them.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::Digest;
use serde::{Deserialize, Serialize};

use super::request::{Request, RequestKind};
use super::{Choice, Fate, KeptStep, Rule};
use crate::machine::command::EffectPath;

/// How closely a step resembles a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Likeness {
    /// An equal request of the same task, for the same loop items, at the same path.
    Identical,
    /// An equal request of the same task, for the same loop items, at another path.
    Moved,
    /// An equal request of the same task for a corrected item: a new one at the same position, in a loop of the same length.
    Equal,
    /// An equal request of the same task for a new item at any index. The result may belong to the old item, for
    /// example if the request has drawn a new number.
    OtherItem,
    /// Another request of the same task for the same loop items.
    Corrected,
    /// An equal request of another task for the same loop items.
    Renamed,
    /// A request of the same task for a corrected item.
    Replaced,
}

impl Likeness {
    /// All kinds of likeness, the closest first.
    pub(super) const ALL: [Self; 7] =
        [Self::Identical, Self::Moved, Self::Equal, Self::OtherItem, Self::Corrected, Self::Renamed, Self::Replaced];

    /// Whether the request itself differs.
    fn is_changed(self) -> bool {
        matches!(self, Self::Corrected | Self::Replaced)
    }

    /// Whether `step` may answer a request that resembles it in this way.
    fn admits(self, step: &KeptStep) -> bool {
        match (self, &step.fate) {
            (Self::Identical | Self::Moved | Self::Equal, _) => true,
            // Nobody has approved another request.
            _ if step.request.kind == RequestKind::Approval && self != Self::Renamed => false,
            (Self::OtherItem, fate) if !matches!(fate, Fate::Ended { .. }) => true,
            // The child job compares its own requests.
            (_, Fate::Child { .. }) => step.choice != Some(Choice::Again),
            _ => step.choice == Some(Choice::Keep),
        }
    }

    /// A key that is equal for requests which resemble each other in this way.
    fn key(self, request: &Request) -> Digest {
        let Request { task, kind, content, items, position, path, .. } = request;
        let items = &items.join(" ");
        let parts: [&str; 4] = match self {
            Self::Identical => [task, content, items, &path.0],
            Self::Moved => [task, content, items, ""],
            Self::Equal => [task, content, "", position],
            Self::OtherItem => [task, content, "", ""],
            Self::Corrected => [task, "", items, ""],
            Self::Renamed => ["", content, items, ""],
            Self::Replaced => [task, "", "", position],
        };
        Digest::of(format!("{self:?} {kind:?} {parts:?}").as_bytes())
    }
}

/// Appears among the names of the inserted tasks if the job has other code than the ended job. No task has this name.
pub(super) const OTHER_CODE: &str = "";

/// An outstanding request of the new job, and the step that it has matched.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Claim {
    pub(super) request: Request,
    /// The number of its step, if it has one.
    pub(super) step: Option<usize>,
    /// The value of `now` when its task started.
    pub(super) clock_ms: u64,
}

/// The steps that the new job has not used yet. They are numbered in the order of the ended job's journal.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::machine) struct UnusedSteps {
    /// `None` for a step that was used.
    steps: Vec<Option<KeptStep>>,
    /// The numbers of the steps without a claim. Each step is listed under the key of every likeness that it admits.
    free: BTreeSet<(Digest, usize)>,
    /// The number of undecided steps without a claim, by task name.
    undecided: BTreeMap<String, usize>,
    /// The number of steps without a claim that the operator keeps, by task name.
    to_keep: BTreeMap<String, usize>,
    /// The digests of all items in the loops of the ended job, including the items that it did not reach.
    pub(super) old_items: BTreeSet<String>,
    /// The tasks with a timeout among the steps.
    timed_out: BTreeSet<String>,
    pub(super) claims: BTreeMap<EffectPath, Claim>,
    /// The names of the tasks that the workflow of the ended job did not have.
    pub(super) inserted: BTreeSet<String>,
    /// The inserted names that several tasks have. It is unknown which of these tasks has made an old request.
    pub(super) doubled: BTreeSet<String>,
    /// See [`Event::Kept`](crate::machine::event::Event::Kept).
    pub(super) first_number: Option<u64>,
    /// Whether requests look for steps. They do so once the results at the beginning of the journal have been applied.
    pub(super) is_active: bool,
    /// The value of `now`, if it is a time of the ended job.
    pub(in crate::machine) clock_ms: Option<u64>,
    /// The rules for this job.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(in crate::machine) rules: BTreeSet<Rule>,
}

impl UnusedSteps {
    /// Adds a step after all others.
    pub(super) fn push(&mut self, step: KeptStep) {
        if step.request.kind == RequestKind::Timeout {
            self.timed_out.insert(step.request.task.clone());
        }
        self.steps.push(Some(step));
        self.set_free(self.steps.len() - 1, true);
    }

    pub(super) fn step(&self, number: usize) -> Option<&KeptStep> {
        self.steps.get(number)?.as_ref()
    }

    /// The step that the request at `path` has claimed.
    pub(super) fn claimed(&self, path: &EffectPath) -> Option<&KeptStep> {
        self.step(self.claims.get(path)?.step?)
    }

    /// All unused steps with their numbers.
    pub(super) fn iter(&self) -> impl Iterator<Item = (usize, &KeptStep)> {
        self.steps.iter().enumerate().filter_map(|(number, step)| Some((number, step.as_ref()?)))
    }

    /// The numbers of the steps that outstanding requests have claimed.
    pub(super) fn claimed_numbers(&self) -> BTreeSet<usize> {
        self.claims.values().filter_map(|claim| claim.step).collect()
    }

    /// Whether no request can find a step any more.
    pub(super) fn is_exhausted(&self) -> bool {
        self.free.is_empty()
    }

    pub(super) fn has_timeout_of(&self, task: &str) -> bool {
        self.timed_out.contains(task)
    }

    pub(super) fn has_undecided(&self) -> bool {
        !self.undecided.is_empty()
    }

    /// The steps without a claim that resemble `request` in this way, in order.
    pub(super) fn find(&self, request: &Request, likeness: Likeness) -> impl Iterator<Item = usize> + use<'_> {
        let is_ambiguous = self.is_ambiguous(request, likeness);
        let required = self.required_items(request, likeness);
        let fits = move |step: &KeptStep| {
            let is_harmless = likeness == Likeness::OtherItem && step.fate == Fate::Failed;
            is_harmless || required.iter().all(|item| step.request.items.contains(item))
        };
        self.resembling(request, likeness).filter(move |number| !is_ambiguous && self.step(*number).is_some_and(&fits))
    }

    /// Whether this likeness cannot tell which step belongs to `request`.
    fn is_ambiguous(&self, request: &Request, likeness: Likeness) -> bool {
        match likeness {
            Likeness::Identical | Likeness::Moved | Likeness::Equal | Likeness::OtherItem => false,
            Likeness::Renamed => self.is_shifted(request),
            Likeness::Corrected | Likeness::Replaced => {
                // If another item has made this very request, the data may have moved between the items.
                let has_moved = self.resembling(request, Likeness::OtherItem).next().is_some();
                has_moved || self.doubled.contains(&request.task) || self.is_shifted(request)
            }
        }
    }

    /// The items of `request` that a matching step must have too. An item that the ended job also had cannot be the
    /// correction of another item.
    fn required_items(&self, request: &Request, likeness: Likeness) -> Vec<String> {
        let ignores_items = matches!(likeness, Likeness::Equal | Likeness::OtherItem | Likeness::Replaced);
        request.items.iter().filter(|item| ignores_items && self.old_items.contains(*item)).cloned().collect()
    }

    /// The steps without a claim that have the key of `request`, whichever items and tasks they belong to.
    fn resembling(&self, request: &Request, likeness: Likeness) -> impl Iterator<Item = usize> + use<'_> {
        let key = likeness.key(request);
        self.free.range((key, 0)..=(key, usize::MAX)).map(|(_, number)| *number)
    }

    /// Gives the step `number` to the request at `path`.
    pub(super) fn claim(&mut self, path: &EffectPath, number: usize, likeness: Likeness) {
        self.set_free(number, false);
        if let Some(claim) = self.claims.get_mut(path) {
            claim.step = Some(number);
        }
        // The job may still make the old request later. A copy of the step answers it then, so that it is not sent
        // again.
        if let Some(step) = self.step(number).filter(|step| likeness.is_changed() && step.has_ended()) {
            self.push(KeptStep { choice: Some(Choice::Again), ..step.clone() });
        }
    }

    /// Ends the claim of the request at `path`, which is no longer outstanding. If its step has a result, other
    /// requests may claim it.
    pub(super) fn release(&mut self, path: &EffectPath) {
        let Some(number) = self.claims.remove(path).and_then(|claim| claim.step) else { return };
        match self.step(number).is_some_and(KeptStep::has_ended) {
            true => self.set_free(number, true),
            false => self.steps[number] = None,
        }
    }

    /// Removes the step `number`, which answers the request or timeout at `path`.
    pub(super) fn take(&mut self, path: &EffectPath, number: usize) -> Option<KeptStep> {
        if self.claims.remove(path).is_none() {
            self.set_free(number, false);
        }
        self.steps.get_mut(number)?.take()
    }

    /// Whether the request of `claim` needs a choice of the operator before it may run.
    pub(super) fn needs_choice(&self, claim: &Claim) -> bool {
        let is_stopped = claim.step.and_then(|number| self.step(number)).is_some_and(|step| match &step.fate {
            Fate::Unknown { is_once, .. } => *is_once && step.choice.is_none(),
            // The new child job was prepared for another request.
            Fate::Child { continued, .. } => continued.is_some() && step.request.content != claim.request.content,
            Fate::Ended { .. } | Fate::Failed | Fate::Unsent { .. } => false,
        });

        let Request { task, kind, .. } = &claim.request;
        let doubts = [Self::may_be_kept, Self::may_rename, Self::is_shifted, Self::is_new_step];
        let is_unmatched = || claim.step.is_none() && doubts.iter().any(|doubt| doubt(self, &claim.request));
        let may_repeat_work = || !kind.is_harmless() && (self.undecided.contains_key(task) || is_unmatched());
        is_stopped || may_repeat_work()
    }

    /// Whether `request` is a step of code that the ended job did not have, while an old step has no match. The new
    /// step may then repeat the old one under another name.
    pub(super) fn is_new_step(&self, request: &Request) -> bool {
        self.rules.contains(&Rule::AsksAboutNewSteps)
            && self.unmatched_tasks().next().is_some()
            && self.iter().all(|(_, step)| step.request.task != request.task)
    }

    /// The tasks with steps that must not be repeated, and that no request has claimed.
    pub(super) fn unmatched_tasks(&self) -> impl Iterator<Item = &str> {
        self.undecided.keys().chain(self.to_keep.keys()).map(String::as_str)
    }

    /// Whether inputs have moved between steps that the operator keeps with `*`: another kept step had the input that
    /// `request` has now.
    fn is_shifted(&self, request: &Request) -> bool {
        let is_other = |number| self.step(number).is_some_and(|step| step.request.task != request.task);
        self.rules.contains(&Rule::AsksAboutShiftedInputs)
            && self.to_keep.contains_key(&request.task)
            && self.resembling(request, Likeness::Renamed).any(is_other)
    }

    /// Whether `request` may be that of a finished step under a new name.
    fn may_rename(&self, request: &Request) -> bool {
        if !self.inserted.contains(OTHER_CODE) || !self.has_undecided() {
            return false;
        }

        let claimed = self.claimed_numbers();
        self.iter().any(|(number, step)| self.is_renamed_by(step, request) && !claimed.contains(&number))
    }

    /// Whether new code may have given `step` the name of `request`. Only a run shows which steps code has, so a rename looks
    /// like an inserted step.
    pub(super) fn is_renamed_by(&self, step: &KeptStep, request: &Request) -> bool {
        let is_equal = (&step.request.kind, &step.request.content) == (&request.kind, &request.content);
        is_equal
            && step.request.task != request.task
            && step.has_ended()
            && step.is_undecided()
            && self.inserted.contains(OTHER_CODE)
    }

    /// Whether the operator may have meant to keep a step for `request`, although none certainly belongs to it.
    fn may_be_kept(&self, request: &Request) -> bool {
        // A new item may be a correction of any other one.
        let has_new_item = || request.items.iter().any(|item| !self.old_items.contains(item));
        let is_to_keep = |number| self.step(number).is_some_and(KeptStep::is_to_keep);
        let is_kept_for_other_item = || self.resembling(request, Likeness::OtherItem).any(is_to_keep);

        self.to_keep.contains_key(&request.task)
            && (self.doubled.contains(&request.task) || has_new_item() || is_kept_for_other_item())
    }

    /// Makes the step `number` available for claims, or unavailable, and updates the counts for its task.
    fn set_free(&mut self, number: usize, is_free: bool) {
        let Some(Some(step)) = self.steps.get(number) else { return };
        for likeness in Likeness::ALL.into_iter().filter(|likeness| likeness.admits(step)) {
            let entry = (likeness.key(&step.request), number);
            match is_free {
                true => self.free.insert(entry),
                false => self.free.remove(&entry),
            };
        }

        let counts = match (step.is_undecided(), step.is_to_keep()) {
            (true, _) => &mut self.undecided,
            (_, true) => &mut self.to_keep,
            _ => return,
        };
        let count = counts.entry(step.request.task.clone()).or_default();
        *count = if is_free { *count + 1 } else { count.saturating_sub(1) };
        if *count == 0 {
            counts.remove(&step.request.task);
        }
    }
}
