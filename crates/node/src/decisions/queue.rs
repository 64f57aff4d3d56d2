//! The leader's in-memory queue: queued jobs by class, so that the placement only visits classes and their first jobs.
//!
//! A class is a priority, a queue, a workflow, a set of requirements, and whether the jobs start or continue. Of all
//! jobs in a class with the same key, the placement only visits the first, so that a key at its limit costs one visit.
//! The applied state is authoritative. This index is built when a leadership starts and updated by applied changes.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

use fleet_core::{JobId, NodeId, Timestamp};

use crate::decisions::placement::Needs;

/// The priority of jobs that clean up. They come first, because their time limit runs while they wait.
pub const CLEANUP_PRIORITY: u8 = u8::MAX;

/// Common properties of the jobs in a class. Ordered by priority, the highest first.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClassKey {
    /// Priority: 0 to 20, or `CLEANUP_PRIORITY`.
    pub priority: u8,
    /// Name of their queue.
    pub queue: Arc<str>,
    /// The workflow, for fairness.
    pub workflow: Arc<str>,
    /// Their requirements.
    pub needs: Arc<Needs>,
    /// Whether they start, for the first time or after a failure. Otherwise they continue, and no rate delays them.
    pub is_start: bool,
    /// Whether they start for the first time. Policies apply only then.
    pub is_first: bool,
    /// Whether they start during a pause of the site.
    pub is_exempt: bool,
}

impl ClassKey {
    /// Whether they clean up after a cancellation or a timeout.
    #[must_use]
    pub fn cleans_up(&self) -> bool {
        self.priority == CLEANUP_PRIORITY
    }

    /// The namespace of their workflow.
    pub fn namespace(&self) -> &str {
        self.workflow.split('/').next().unwrap_or_default()
    }
}

impl Ord for ClassKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        let by_priority = other.priority.cmp(&self.priority);
        let names = (&self.queue, &self.workflow);
        by_priority
            .then_with(|| names.cmp(&(&other.queue, &other.workflow)))
            .then_with(|| self.needs.cmp(&other.needs))
            .then_with(|| (self.is_start, self.is_first).cmp(&(other.is_start, other.is_first)))
            .then_with(|| self.is_exempt.cmp(&other.is_exempt))
    }
}

impl PartialOrd for ClassKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

/// A queued job.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct QueuedJob {
    /// The job.
    pub job: JobId,
    /// Number of earlier assignments.
    pub attempt: u32,
    /// The node that had it last; files of its effects may still be there.
    pub last: Option<NodeId>,
    /// When it was submitted.
    pub created_at: Timestamp,
    /// Its key in its queue.
    pub key: Option<Arc<str>>,
}

/// The jobs of a class by submission number.
#[derive(Debug, Default)]
struct ClassJobs {
    /// Jobs without a key, and the first job of each key.
    fronts: BTreeMap<u64, QueuedJob>,
    /// All other jobs.
    behind: BTreeMap<u64, QueuedJob>,
    /// The numbers of the jobs with each key.
    keys: BTreeMap<Arc<str>, BTreeSet<u64>>,
}

impl ClassJobs {
    fn insert(&mut self, number: u64, job: QueuedJob) {
        if let Some(key) = &job.key {
            let numbers = self.keys.entry(Arc::clone(key)).or_default();
            let first = numbers.first().copied();
            numbers.insert(number);
            if first.is_some_and(|first| first < number) {
                self.behind.insert(number, job);
                return;
            }
            if let Some((first, job)) = first.and_then(|first| self.fronts.remove_entry(&first)) {
                self.behind.insert(first, job);
            }
        }
        self.fronts.insert(number, job);
    }

    fn remove(&mut self, number: u64) {
        let removed = self.fronts.remove(&number).or_else(|| self.behind.remove(&number));
        let Some(key) = removed.and_then(|job| job.key) else { return };
        let Some(numbers) = self.keys.get_mut(&key) else { return };
        numbers.remove(&number);
        match numbers.first().copied() {
            None => drop(self.keys.remove(&key)),
            Some(first) => self.fronts.extend(self.behind.remove_entry(&first)),
        }
    }
}

/// How often a workflow was served compared to others.
#[derive(Debug)]
struct WorkflowShare {
    /// Number of assignments; a new workflow starts with the lowest number.
    served: u64,
    /// Number of its classes.
    classes: usize,
}

/// Queued jobs by class and submission number.
#[derive(Debug, Default)]
pub struct Queue {
    classes: BTreeMap<Arc<ClassKey>, ClassJobs>,
    places: HashMap<JobId, (Arc<ClassKey>, u64)>,
    workflows: BTreeMap<Arc<str>, WorkflowShare>,
    served_floor: u64,
}

impl Queue {
    /// Number of queued jobs.
    pub fn len(&self) -> usize {
        self.places.len()
    }

    /// Whether no job is queued.
    pub fn is_empty(&self) -> bool {
        self.places.is_empty()
    }

    /// Queues `job`, submitted as `number`, unless it is queued already.
    pub fn insert(&mut self, class: &ClassKey, number: u64, job: QueuedJob) {
        if self.places.contains_key(&job.job) {
            return;
        }
        let class = match self.classes.get_key_value(class) {
            Some((known, _)) => Arc::clone(known),
            None => {
                let fresh = WorkflowShare { served: self.served_floor, classes: 0 };
                self.workflows.entry(Arc::clone(&class.workflow)).or_insert(fresh).classes += 1;
                Arc::new(class.clone())
            }
        };
        self.places.insert(job.job, (Arc::clone(&class), number));
        self.classes.entry(class).or_default().insert(number, job);
    }

    /// `job` with its class, if it is queued.
    pub fn get(&self, job: JobId) -> Option<(&ClassKey, &QueuedJob)> {
        let (class, number) = self.places.get(&job)?;
        let jobs = self.classes.get(class)?;
        Some((class, jobs.fronts.get(number).or_else(|| jobs.behind.get(number))?))
    }

    /// Removes `job`.
    pub fn remove(&mut self, job: JobId) {
        let Some((class, number)) = self.places.remove(&job) else { return };
        if let Some(jobs) = self.classes.get_mut(&class) {
            jobs.remove(number);
            if jobs.fronts.is_empty() {
                self.classes.remove(&class);
                self.remove_class_of(&class.workflow);
            }
        }
    }

    /// Removes a job that is being assigned, and counts the assignment for its workflow.
    pub fn take(&mut self, job: JobId) {
        if let Some((class, _)) = self.places.get(&job)
            && let Some(share) = self.workflows.get_mut(&class.workflow)
        {
            self.served_floor = self.served_floor.max(share.served);
            share.served += 1;
        }
        self.remove(job);
    }

    /// All classes with jobs, the highest priority first.
    pub fn classes(&self) -> impl Iterator<Item = &Arc<ClassKey>> {
        self.classes.keys()
    }

    /// The jobs of `class` from `number` on, without those behind another one with the same key.
    pub fn fronts(&self, class: &ClassKey, number: u64) -> impl Iterator<Item = (u64, &QueuedJob)> {
        let jobs = self.classes.get(class).into_iter();
        jobs.flat_map(move |jobs| jobs.fronts.range(number..)).map(|(number, job)| (*number, job))
    }

    /// How often `workflow` was served, relative to the others.
    pub fn served(&self, workflow: &str) -> u64 {
        self.workflows.get(workflow).map_or(self.served_floor, |share| share.served)
    }

    fn remove_class_of(&mut self, workflow: &str) {
        if let Some(share) = self.workflows.get_mut(workflow) {
            share.classes -= 1;
            if share.classes == 0 {
                self.workflows.remove(workflow);
            }
        }
    }
}
