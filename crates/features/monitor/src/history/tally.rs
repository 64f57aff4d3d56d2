//! The figures of a period. Tallies of any length can be added up. Pure.

use std::collections::BTreeMap;

use fleet_model::jobs::record::JobState;
use fleet_protocol::pb::v1;
use serde::{Deserialize, Serialize};

use super::workflows::Workflows;
use crate::durations::Durations;
use crate::machine::{percent, tenths};

/// Workflows whose failures a tally names.
const FAILING_WORKFLOWS_MAX: usize = 20;
/// Namespaces whose jobs a tally counts, so that an hour fits into a document.
pub(super) const NAMESPACES_MAX: usize = 200;

/// The load of the site at one time, or a sum of such samples.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Load {
    /// Queued jobs.
    pub queued: u64,
    /// Slots in use.
    pub slots_busy: u64,
    /// Slots of the nodes that are online.
    pub slots: u64,
    /// Nodes that are online.
    pub nodes_online: u64,
    /// Nodes that should be online.
    pub nodes: u64,
}

impl Load {
    fn add(&mut self, other: Self) {
        self.queued += other.queued;
        self.slots_busy += other.slots_busy;
        self.slots += other.slots;
        self.nodes_online += other.nodes_online;
        self.nodes += other.nodes;
    }
}

/// The figures. They are part of the stored history.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Tally {
    completed: u64,
    failed: u64,
    cancelled: u64,
    durations: Durations,
    /// Failed jobs of the workflows with the most failures.
    failures: BTreeMap<String, u64>,
    /// The jobs of each workflow.
    #[serde(skip_serializing_if = "Workflows::is_empty")]
    pub(crate) workflows: Workflows,
    /// The completed, failed and cancelled jobs of each namespace.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    namespaces: BTreeMap<String, [u64; 3]>,
    /// Minutes with samples.
    minutes: u64,
    samples: u64,
    /// The sum of the samples.
    load: Load,
    queued_max: u64,
    slots_busy_max: u64,
    /// Whether it is a part of a tally that had no room for another workflow.
    #[serde(skip)]
    had_full_workflows: bool,
    /// Whether it is a part of a tally that had no room for some namespaces.
    #[serde(skip)]
    pub(super) may_lack_jobs: bool,
}

impl Tally {
    /// Counts a job of `workflow` that ended in `state`. It has no duration if it never started.
    pub fn count_job(&mut self, state: JobState, workflow: &str, duration_ms: Option<u64>) {
        match state {
            JobState::Completed => self.completed += 1,
            JobState::Cancelled => self.cancelled += 1,
            _ => {
                self.failed += 1;
                self.add_failures(workflow, 1);
            }
        }
        if let Some(duration_ms) = duration_ms.filter(|_| state != JobState::Cancelled) {
            self.durations.record(duration_ms);
        }
    }

    /// Counts a job that ended in `state` for the namespace of its `workflow`.
    pub(crate) fn count_for_namespace(&mut self, state: JobState, workflow: &str) {
        let counts = match state {
            JobState::Completed => [1, 0, 0],
            JobState::Cancelled => [0, 0, 1],
            _ => [0, 1, 0],
        };
        if let Some((namespace, _)) = workflow.split_once('/') {
            self.add_to_namespace(namespace, counts);
        }
    }

    fn add_to_namespace(&mut self, namespace: &str, counts: [u64; 3]) {
        if let Some(known) = self.namespaces.get_mut(namespace) {
            known.iter_mut().zip(counts).for_each(|(known, count)| *known += count);
        } else if self.namespaces.len() < NAMESPACES_MAX {
            self.namespaces.insert(namespace.to_owned(), counts);
        }
    }

    /// Adds a sample to the tally of a minute.
    pub fn sample(&mut self, load: Load) {
        self.minutes = 1;
        self.samples += 1;
        self.load.add(load);
        self.queued_max = self.queued_max.max(load.queued);
        self.slots_busy_max = self.slots_busy_max.max(load.slots_busy);
    }

    /// Whether the node ran in this period. A minute with only recovered jobs has no samples.
    pub(super) fn has_samples(&self) -> bool {
        self.samples > 0
    }

    /// Whether a job or a test run ended in this period.
    pub(super) fn has_jobs(&self) -> bool {
        self.ended() > 0 || !self.workflows.is_empty()
    }

    /// Adds another period.
    pub fn add(&mut self, other: &Self) {
        self.completed += other.completed;
        self.failed += other.failed;
        self.cancelled += other.cancelled;
        self.durations.add(&other.durations);
        other.failures.iter().for_each(|(workflow, failed)| self.add_failures(workflow, *failed));
        self.workflows.add(&other.workflows);
        other.namespaces.iter().for_each(|(namespace, counts)| self.add_to_namespace(namespace, *counts));
        self.minutes += other.minutes;
        self.samples += other.samples;
        self.load.add(other.load);
        self.queued_max = self.queued_max.max(other.queued_max);
        self.slots_busy_max = self.slots_busy_max.max(other.slots_busy_max);
    }

    /// If there are too many workflows, another one with the fewest failures makes room.
    fn add_failures(&mut self, workflow: &str, failed: u64) {
        if self.failures.len() >= FAILING_WORKFLOWS_MAX
            && !self.failures.contains_key(workflow)
            && let Some(rarest) = self.failures().pop()
        {
            self.failures.remove(&rarest.workflow);
        }
        *self.failures.entry(workflow.to_owned()).or_default() += failed;
    }

    /// The part that is known to belong to `namespaces`.
    #[must_use]
    pub fn within(mut self, namespaces: &[String]) -> Self {
        let had_full_workflows = self.workflows.is_full();
        let recorded: u64 = self.namespaces.values().flatten().sum();
        let may_lack_jobs = self.namespaces.len() >= NAMESPACES_MAX && recorded < self.ended();

        self.workflows.keep(namespaces);
        self.namespaces.retain(|namespace, _| namespaces.contains(namespace));
        let [completed, failed, cancelled] =
            [0, 1, 2].map(|at| self.namespaces.values().map(|counts| counts[at]).sum());
        Self {
            completed,
            failed,
            cancelled,
            workflows: self.workflows,
            had_full_workflows,
            may_lack_jobs,
            ..Self::default()
        }
    }

    /// Whether it counts jobs for whose workflows there was no room.
    pub(super) fn lacks_workflows(&self) -> bool {
        (self.had_full_workflows || self.workflows.is_full()) && self.workflows.jobs() < self.completed + self.failed
    }

    /// Number of ended jobs.
    pub fn ended(&self) -> u64 {
        self.completed + self.failed + self.cancelled
    }

    /// The workflows with failed jobs, the most failures first.
    pub fn failures(&self) -> Vec<v1::WorkflowFailures> {
        let row =
            |(workflow, failed): (&String, &u64)| v1::WorkflowFailures { workflow: workflow.clone(), failed: *failed };
        let mut rows: Vec<_> = self.failures.iter().map(row).collect();
        rows.sort_by_key(|row| std::cmp::Reverse(row.failed));
        rows
    }

    /// The figures for a period that starts at `from_ms`.
    pub fn period(&self, from_ms: u64) -> v1::ReportPeriod {
        v1::ReportPeriod {
            from_ms,
            recorded_minutes: self.minutes,
            completed: self.completed,
            failed: self.failed,
            cancelled: self.cancelled,
            success_percent: percent(self.completed, self.completed + self.failed),
            durations: self.durations.summary(),
            queue_average: tenths(self.load.queued as f64 / self.samples.max(1) as f64),
            queue_max: self.queued_max,
            slots_percent: percent(self.load.slots_busy.min(self.load.slots), self.load.slots),
            slots_busy_max: self.slots_busy_max,
            availability_percent: percent(self.load.nodes_online, self.load.nodes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_of_a_namespace_has_no_other_job() {
        let mut tally = Tally::default();
        for (workflow, state) in
            [("shop/a", JobState::Completed), ("shop/b", JobState::Failed), ("shopping/a", JobState::Failed)]
        {
            tally.count_job(state, workflow, Some(5));
            tally.count_for_namespace(state, workflow);
        }
        let part = tally.within(&["shop".to_owned()]);
        assert_eq!((part.completed, part.failed, part.failures()), (1, 1, Vec::new()));
    }
}
