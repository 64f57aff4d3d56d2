//! Durations of jobs and their steps, by workflow and task. A step is a call or a process; waits are no steps. Pure.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use fleet_core::JobId;
use fleet_journal::code_path::StepPath;
use fleet_protocol::pb::v1;
use percent_encoding::percent_decode_str;

use crate::durations::Durations;

/// The segments of an effect's path after which the index and the name of a task follow.
const TASK_LISTS: [&str; 5] = ["do", "try", "branches", "before", "after"];

/// The durations that were read so far.
#[derive(Debug)]
pub struct Timings {
    slower_than_ms: u64,
    rows_max: usize,
    /// By workflow and task. Whole jobs have no task.
    durations: BTreeMap<(String, Option<String>), Durations>,
    /// The slowest first.
    slow_steps: Vec<v1::SlowStep>,
    jobs: u64,
}

impl Timings {
    /// Steps from `slower_than_ms` on are slow. Each list has at most `rows_max` rows.
    pub fn new(slower_than_ms: u64, rows_max: usize) -> Self {
        Self { slower_than_ms, rows_max, durations: BTreeMap::new(), slow_steps: Vec::new(), jobs: 0 }
    }

    /// Adds a job.
    pub fn add_job(&mut self, workflow: &str, duration_ms: u64) {
        self.jobs += 1;
        self.durations.entry((workflow.to_owned(), None)).or_default().record(duration_ms);
    }

    /// Adds the effect at `path` of a job.
    pub fn add_step(&mut self, job: JobId, workflow: &str, path: &str, started_ms: u64, duration_ms: u64) {
        let (workflow, task) = (workflow.to_owned(), task_of(path));
        self.durations.entry((workflow.clone(), Some(task.clone()))).or_default().record(duration_ms);
        if duration_ms >= self.slower_than_ms {
            let place = self.slow_steps.partition_point(|step| step.duration_ms >= duration_ms);
            let step = v1::SlowStep { job_id: job.as_bytes().to_vec(), workflow, task, started_ms, duration_ms };
            self.slow_steps.insert(place, step);
            self.slow_steps.truncate(self.rows_max);
        }
    }

    /// The lists of the report.
    pub fn report(self) -> v1::PerformanceReport {
        let mut all: Vec<_> = self.durations.iter().collect();
        all.sort_by_key(|(_, durations)| Reverse(durations.sum_ms()));
        let rows = |of_tasks: bool| {
            let wanted = all.iter().filter(|((_, task), _)| task.is_some() == of_tasks).take(self.rows_max);
            let rows = wanted.map(|((workflow, task), durations)| v1::PerformanceRow {
                workflow: workflow.clone(),
                task: task.clone().unwrap_or_default(),
                durations: durations.summary(),
            });
            rows.collect()
        };
        let (workflows, tasks) = (rows(false), rows(true));
        let Self { jobs, slower_than_ms, slow_steps, .. } = self;
        v1::PerformanceReport { jobs, slower_than_ms, workflows, tasks, slow_steps, ..Default::default() }
    }
}

/// The names of the tasks in the `path` of an effect, without numbers of iterations and attempts. The path itself if the
/// effect belongs to no task.
pub fn task_of(path: &str) -> String {
    // The steps of code have no list around them.
    if let Some(step) = StepPath::of(path) {
        return percent_decode_str(step.name).decode_utf8_lossy().into_owned();
    }
    let mut segments = path.split('/').map(|segment| segment.split('~').next().unwrap_or_default());
    let mut names = Vec::new();
    while let Some(segment) = segments.next() {
        if TASK_LISTS.contains(&segment) {
            names.extend(segments.nth(1).map(|name| percent_decode_str(name).decode_utf8_lossy()));
        }
    }
    if names.is_empty() { path.to_owned() } else { names.join("/") }
}
