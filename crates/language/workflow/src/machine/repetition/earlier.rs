//! The runs of a `try`'s earlier attempts, found by their loop items. A list that has lost its finished items leaves all their runs
//! here, so a search through them for each further item would take quadratic time.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use super::memory::Run;
use crate::expr::Val;

/// The position that a run had when its attempt ended.
pub(super) type RunNumber = usize;

/// Runs in the order of their ends. A snapshot has them as a list.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(from = "Vec<Run>", into = "Vec<Run>")]
pub(super) struct EarlierRuns {
    runs: BTreeMap<RunNumber, Run>,
    /// Each run under every end of its list of items, including the empty one.
    by_items: BTreeMap<Vec<String>, BTreeSet<RunNumber>>,
}

impl EarlierRuns {
    pub(super) fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Run> {
        self.runs.values()
    }

    pub(super) fn get(&self, number: RunNumber) -> Option<&Run> {
        self.runs.get(&number)
    }

    /// The runs whose loop items end with `items`.
    pub(super) fn with_items(&self, items: &[String]) -> impl Iterator<Item = (RunNumber, &Run)> {
        self.by_items.get(items).into_iter().flatten().filter_map(|number| Some((*number, self.get(*number)?)))
    }

    pub(super) fn results_mut(&mut self) -> impl Iterator<Item = &mut Val> {
        self.runs.values_mut().filter_map(|run| run.result.as_mut().ok())
    }

    pub(super) fn remove(&mut self, number: RunNumber) -> Option<Run> {
        let run = self.runs.remove(&number)?;
        for items in ends_of(&run) {
            if let Some(numbers) = self.by_items.get_mut(items) {
                numbers.remove(&number);
            }
        }
        Some(run)
    }

    pub(super) fn retain(&mut self, is_kept: impl Fn(&Run) -> bool) {
        let others: Vec<RunNumber> =
            self.runs.iter().filter(|(_, run)| !is_kept(run)).map(|(number, _)| *number).collect();
        for number in others {
            self.remove(number);
        }
    }
}

fn ends_of(run: &Run) -> impl Iterator<Item = &[String]> {
    let items = &run.asked.request.items;
    (0..=items.len()).map(|start| &items[start..])
}

impl From<Vec<Run>> for EarlierRuns {
    fn from(runs: Vec<Run>) -> Self {
        let mut by_items = BTreeMap::<Vec<String>, BTreeSet<RunNumber>>::new();
        for (number, run) in runs.iter().enumerate() {
            for items in ends_of(run) {
                by_items.entry(items.to_vec()).or_default().insert(number);
            }
        }
        Self { runs: runs.into_iter().enumerate().collect(), by_items }
    }
}

impl From<EarlierRuns> for Vec<Run> {
    fn from(earlier: EarlierRuns) -> Self {
        earlier.runs.into_values().collect()
    }
}
