//! The completed and failed jobs of each workflow in a period. Pure.

use std::collections::BTreeMap;

use fleet_protocol::pb::v1;
use serde::{Deserialize, Serialize};

/// Workflows of a minute or an hour. Further ones are not recorded, so that an hour fits into a document.
pub(super) const RECORDED_MAX: usize = 200;

/// The figures of one workflow.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Figures {
    completed: u64,
    failed: u64,
    /// The sum of the durations of the completed jobs.
    sum_ms: u64,
    /// When the last job ended, and whether it has failed.
    last: (u64, bool),
}

impl Figures {
    fn add(&mut self, other: Self) {
        self.completed += other.completed;
        self.failed += other.failed;
        self.sum_ms = self.sum_ms.saturating_add(other.sum_ms);
        self.last = self.last.max(other.last);
    }
}

/// The figures by `namespace/name`. They are part of the stored history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Workflows(BTreeMap<String, Figures>);

impl Workflows {
    /// Counts a job of `workflow` that ended at `at_ms`.
    pub(crate) fn count(&mut self, workflow: &str, has_failed: bool, duration_ms: u64, at_ms: u64) {
        let (failed, sum_ms) = (u64::from(has_failed), if has_failed { 0 } else { duration_ms });
        self.record(workflow, Figures { completed: 1 - failed, failed, sum_ms, last: (at_ms, has_failed) });
    }

    /// Adds a minute to an hour.
    pub(crate) fn add(&mut self, other: &Self) {
        other.0.iter().for_each(|(workflow, figures)| self.record(workflow, *figures));
    }

    fn record(&mut self, workflow: &str, figures: Figures) {
        if let Some(known) = self.0.get_mut(workflow) {
            known.add(figures);
        } else if self.0.len() < RECORDED_MAX {
            self.0.insert(workflow.to_owned(), figures);
        }
    }

    /// Keeps the workflows of `namespaces`.
    pub(crate) fn keep(&mut self, namespaces: &[String]) {
        self.0.retain(|name, _| name.split_once('/').is_some_and(|(own, _)| namespaces.iter().any(|one| one == own)));
    }

    /// Whether it has no jobs.
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether it has no room for another workflow.
    pub(super) fn is_full(&self) -> bool {
        self.0.len() >= RECORDED_MAX
    }

    /// The number of its jobs, without the test runs, whose entry has no namespace.
    pub(super) fn jobs(&self) -> u64 {
        let workflows = self.0.iter().filter(|(name, _)| name.contains('/'));
        workflows.map(|(_, figures)| figures.completed + figures.failed).sum()
    }

    /// The sum of `periods`, with all their workflows.
    pub(crate) fn sum<'a>(periods: impl Iterator<Item = &'a Self>) -> Vec<v1::WorkflowFigures> {
        let mut sum: BTreeMap<&str, Figures> = BTreeMap::new();
        for (workflow, figures) in periods.flat_map(|period| &period.0) {
            sum.entry(workflow).or_default().add(*figures);
        }
        let row = |(workflow, figures): (&str, Figures)| v1::WorkflowFigures {
            workflow: workflow.to_owned(),
            completed: figures.completed,
            failed: figures.failed,
            average_ms: figures.sum_ms.checked_div(figures.completed).unwrap_or(0),
            last_ms: figures.last.0,
            last_failed: figures.last.1,
        };
        sum.into_iter().map(row).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_hour_fits_a_document_and_sums_lose_nothing() {
        let hour = |first: usize| {
            let mut hour = Workflows::default();
            (first..first + 300).for_each(|number| hour.count(&format!("{number:0127}"), false, 1 << 40, 1 << 41));
            hour
        };
        assert!(serde_json::to_vec(&hour(0)).unwrap().len() < fleet_core::limits::DOCUMENT_BYTES_MAX / 2);
        let mut later = hour(100);
        later.count(&format!("{:0127}", 100), true, 5, 1 << 42);
        let sum = Workflows::sum([hour(0), later].iter());
        assert_eq!(sum.len(), 300);
        assert_eq!((sum[100].completed, sum[100].failed, sum[100].average_ms), (2, 1, 1 << 40));
        assert!(sum[100].last_failed && !sum[101].last_failed);
    }
}
