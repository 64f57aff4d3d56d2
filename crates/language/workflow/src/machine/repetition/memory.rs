//! The runs that a `try` remembers for its next attempt, and which of them belongs to a new request.
//!
//! A request finds its run by its task and the items of the loops around it, and not by its position. So a list may lose the
//! items that are done, and two equal items stay two runs.

use std::collections::{BTreeMap, BTreeSet};

use fleet_journal::kept::{EffectKey, Request};
use serde::{Deserialize, Serialize};

use super::earlier::{EarlierRuns, RunNumber};
use super::exports::Exports;
use super::sessions::SessionCall;
use super::{Last, Next, Safety, decide};
use crate::expr::Val;
use crate::machine::command::EffectPath;
use crate::machine::event::ErrorObject;
use crate::machine::kept::item_digest;
use crate::machine::plan::TaskId;

/// What a task has asked for.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Asked {
    /// Its task, followed by the tasks that have called or extended it.
    pub(super) place: Vec<TaskId>,
    pub(super) request: Request,
    /// The value of `now` in its request.
    pub(super) clock_ms: u64,
}

/// The origin of a key that a later run must use again.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum KeySource {
    /// The run of this job at this path.
    Own(EffectPath),
    /// A run of the job that this one continues.
    Inherited(EffectKey),
}

/// A run that has ended.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Run {
    pub(super) asked: Asked,
    pub(super) safety: Safety,
    pub(super) last: Last,
    pub(super) result: Result<Val, ErrorObject>,
    /// The value of `now` at its end.
    pub(super) ended_ms: u64,
    pub(super) key: KeySource,
    pub(super) session: Option<SessionCall>,
    /// Whether a later change builds on its result, so that even an error or a read must stay as it is.
    pub(super) is_final: bool,
    pub(super) is_child: bool,
}

impl Run {
    pub(super) const fn next(&self, is_changed: bool) -> Next {
        if self.is_final && !is_changed { Next::KeepResult } else { decide(self.safety, self.last, is_changed) }
    }

    /// Whether another request in its place could repeat an effect.
    fn matters(&self) -> bool {
        self.next(true) == Next::Ask
    }

    fn is_for(&self, asked: &Asked) -> bool {
        self.asked.place == asked.place && self.asked.request.items == asked.request.items
    }

    fn has_content_of(&self, asked: &Asked) -> bool {
        self.asked.request.content == asked.request.content
    }
}

/// The memory of one `try`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(in crate::machine) struct Memory {
    /// The runs of earlier attempts that no request of this one has found yet.
    pub(super) earlier: EarlierRuns,
    /// The runs of this attempt.
    pub(super) current: Vec<Run>,
    /// Whether this attempt has made a read that is not among them.
    pub(super) has_read: bool,
    /// A task of this attempt that has ended with unprocessed events or messages.
    pub(super) interrupted_listener: Option<TaskId>,
    /// `repeat: all`.
    pub(super) repeats_all: bool,
    pub(super) exports: Exports,
    /// The latest value of `now` in each `set` task, by its place and loop items.
    pub(super) set_clocks: BTreeMap<String, u64>,
    /// The lists of this attempt's loops. Their digests are computed only for a retry.
    pub(super) loops: Vec<Val>,
    /// The digests of the items in the loops of this attempt.
    items: BTreeSet<String>,
    /// The same for the earlier attempts.
    earlier_items: BTreeSet<String>,
    /// The earlier runs whose items were gone when this attempt first asked. Later loops can only bring items back.
    #[serde(skip)]
    orphans: Option<BTreeSet<RunNumber>>,
}

impl Memory {
    pub(super) fn new(repeats_all: bool) -> Self {
        Self { repeats_all, ..Self::default() }
    }

    /// Its values that may be large, in a fixed order.
    pub(in crate::machine) fn values_mut(&mut self) -> impl Iterator<Item = &mut Val> {
        let current = self.current.iter_mut().filter_map(|run| run.result.as_mut().ok());
        self.earlier.results_mut().chain(current).chain(&mut self.loops).chain(self.exports.values_mut())
    }

    /// Removes the earliest run with the request in `asked`.
    pub(super) fn take_equal(&mut self, asked: &Asked) -> Option<Run> {
        let number = self.find_for(asked, |run| run.has_content_of(asked))?;
        self.take(number)
    }

    /// The earliest run for the task and the items of `asked` that `is_wanted`.
    fn find_for(&self, asked: &Asked, is_wanted: impl Fn(&Run) -> bool) -> Option<RunNumber> {
        let mut runs = self.earlier.with_items(&asked.request.items);
        runs.find(|(_, run)| run.is_for(asked) && is_wanted(run)).map(|(number, _)| number)
    }

    fn take(&mut self, number: RunNumber) -> Option<Run> {
        if let Some(orphans) = &mut self.orphans {
            orphans.remove(&number);
        }
        self.earlier.remove(number)
    }

    /// Removes a change that `asked` may repeat, although it has no equal run. Also returns whether its request differs.
    pub(super) fn take_similar(&mut self, asked: &Asked) -> Option<(Run, bool)> {
        if self.repeats_all {
            return None;
        }
        let same_items = self.find_for(asked, Run::matters);
        let (number, is_changed) = same_items.map(|number| (number, true)).or_else(|| self.find_replaced(asked))?;
        Some((self.take(number)?, is_changed))
    }

    /// A new item may be an old one with other data, such as a new status. So it takes the place of an item that is gone.
    fn find_replaced(&mut self, asked: &Asked) -> Option<(RunNumber, bool)> {
        let is_known = asked.request.items.iter().all(|item| self.earlier_items.contains(item));
        if is_known || self.earlier.is_empty() {
            return None;
        }

        self.digest_loops();
        if self.orphans.is_none() {
            let orphans = self.earlier.with_items(&[]).filter(|(_, run)| self.has_lost_item(run));
            self.orphans = Some(orphans.map(|(number, _)| number).collect());
        }
        let orphans = self.orphans.iter().flatten().filter_map(|number| Some((*number, self.earlier.get(*number)?)));
        let mut replaced = orphans.filter(|(_, run)| run.asked.place == asked.place && self.has_lost_item(run));
        let is_equal = |run: &Run| run.has_content_of(asked) && run.asked.request.position == asked.request.position;

        let equal = replaced.clone().find(|(_, run)| is_equal(run));
        equal.map(|(number, _)| (number, false)).or_else(|| Some((replaced.next()?.0, true)))
    }

    /// Whether `run` is a change for an item that this attempt's loops no longer have.
    fn has_lost_item(&self, run: &Run) -> bool {
        let is_gone = |item: &String| self.earlier_items.contains(item) && !self.items.contains(item);
        run.matters() && run.asked.request.items.iter().any(is_gone)
    }

    /// The value that `now` had in the next remembered request for these loop `items`, of the task at `place` if that is given.
    pub(super) fn clock_ms(&self, place: Option<&Vec<TaskId>>, items: &[String]) -> Option<u64> {
        let is_next =
            |run: &&Run| run.next(false) != Next::RunWithNewKey && place.is_none_or(|place| run.asked.place == *place);
        self.earlier.with_items(items).map(|(_, run)| run).find(is_next).map(|run| run.asked.clock_ms)
    }

    /// Offers the runs of this attempt to the next one.
    pub(super) fn begin_attempt(&mut self) {
        self.digest_loops();
        // While an item with a change is gone, the new ones stay under suspicion.
        if !self.earlier.iter().any(|run| self.has_lost_item(run)) {
            self.earlier_items.append(&mut self.items);
        }
        self.items.clear();
        self.has_read = false;
        self.interrupted_listener = None;

        self.end_attempts();
        let is_repeated =
            |run: &Run| run.last != Last::Unknown || run.is_final || run.is_child || run.session.is_some();
        let repeats_all = self.repeats_all;
        self.current.retain(|run| !(repeats_all && is_repeated(run)));
        self.earlier = std::mem::take(&mut self.current).into();
    }

    /// No request looks for a run any more.
    pub(super) fn end_attempts(&mut self) {
        self.current.extend(Vec::from(std::mem::take(&mut self.earlier)));
        self.orphans = None;
    }

    /// Takes over the memory of an `inner` `try` that has ended.
    pub(super) fn absorb(&mut self, mut inner: Self) {
        inner.end_attempts();
        self.current.append(&mut inner.current);
        self.has_read |= inner.has_read;
        self.interrupted_listener = self.interrupted_listener.or(inner.interrupted_listener);
        self.exports.append(inner.exports);
        // `append` would rebuild these collections after each inner `try` of a loop.
        self.set_clocks.extend(inner.set_clocks);
        self.loops.append(&mut inner.loops);
        self.items.extend(inner.items);
        if !inner.earlier_items.is_subset(&self.earlier_items) {
            self.orphans = None;
        }
        self.earlier_items.extend(inner.earlier_items);
    }

    pub(super) fn digest_loops(&mut self) {
        for list in self.loops.drain(..) {
            self.items.extend(list.as_items().unwrap_or_default().iter().map(item_digest));
        }
    }
}
