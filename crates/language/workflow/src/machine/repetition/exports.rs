//! Takes back what a failed attempt has exported to `$context`.
//!
//! The next attempt passes through the same tasks, also those that keep their results. With the old exports in place, a total
//! would count each of them twice, and a request that reads it would change.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::expr::Val;
use crate::machine::Machine;
use crate::machine::state::ActivationId;

/// Exports of one attempt between which no parallel task has exported.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct Series {
    before: Val,
    after: Val,
    /// The number of the job's exports at its end.
    count: u64,
}

/// The exports of one attempt, in order.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Exports(Vec<Series>);

impl Exports {
    pub(super) fn values_mut(&mut self) -> impl Iterator<Item = &mut Val> {
        self.0.iter_mut().flat_map(|series| [&mut series.before, &mut series.after])
    }

    pub(super) fn append(&mut self, mut later: Self) {
        self.0.append(&mut later.0);
    }

    /// The `context` without them, after the job's export number `count`. `None` if a parallel task has built on them.
    pub(super) fn taken_back(&self, context: &Val, count: u64) -> Option<Val> {
        self.0.iter().rev().try_fold(context.clone(), |context, series| match series.count == count {
            true => Some(series.before.clone()),
            false => series.taken_back(&context),
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Series {
    /// Restores the members of `context` that it has changed, and leaves the others.
    fn taken_back(&self, context: &Val) -> Option<Val> {
        let is_equal = |one: Option<&Val>, other: Option<&Val>| one.map(Val::to_json) == other.map(Val::to_json);
        if is_equal(Some(context), Some(&self.after)) {
            return Some(self.before.clone());
        }

        let names = self.before.as_members()?.chain(self.after.as_members()?).map(|(name, _)| name);
        let changed = names.filter(|name| !is_equal(self.before.get(name), self.after.get(name)));
        let mut restored: BTreeMap<&Arc<str>, Option<&Val>> =
            changed.map(|name| (name, self.before.get(name))).collect();
        if restored.keys().any(|name| !is_equal(context.get(name), self.after.get(name))) {
            return None;
        }

        let mut members = Vec::new();
        for (name, value) in context.as_members()? {
            members.push((name, restored.remove(name).unwrap_or(Some(value))));
        }
        members.extend(restored);
        Some(Val::from_members(
            members.into_iter().filter_map(|(name, value)| Some((Arc::clone(name), value?.clone()))),
        ))
    }
}

impl Machine {
    /// The task `id` replaces `$context`.
    pub(in crate::machine) fn export(&mut self, id: ActivationId, context: Val) {
        let before = std::mem::replace(&mut self.state.context, context);
        if !self.means_once() {
            return;
        }
        let after = self.state.context.clone();
        self.state.exports += 1;
        let count = self.state.exports;

        let Some(Exports(all)) = self.memory_around(id).map(|memory| &mut memory.exports) else { return };
        match all.last_mut().filter(|series| series.count + 1 == count) {
            Some(series) => (series.after, series.count) = (after, count),
            None => all.push(Series { before, after, count }),
        }
    }
}
