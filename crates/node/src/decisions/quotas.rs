//! Rules of queues that keep jobs from starting: pause, limits for running jobs, and rate. Pure.
//!
//! A job counts from the proposal of its assignment until its robot releases it. So a parked job does not count. Jobs of
//! queues without such rules are not counted. If a queue holds keys, a started job without a robot still keeps new jobs
//! with its key from starting.
//!
//! A new leader counts the running jobs from the applied state, so their limits are exact. For a rate, it also counts the
//! starts of the queue's newest other jobs.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, HashMap};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::PRIORITY_MAX;
use fleet_core::{JobId, Timestamp};
use fleet_model::maintenance::record::Pause;
use fleet_model::queues::record::{Queue, Rate};
use serde::Serialize;

use crate::decisions::policies::{Delay, Policies, UsedSlots};
use crate::decisions::queue::{ClassKey, QueuedJob};

/// Most groups of starts in one period.
const START_GROUPS_MAX: u64 = 64;

/// A rule of a queue that keeps a job from starting now.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub enum StartRule {
    /// The queue is paused.
    Paused,
    /// Most running jobs of the queue.
    Running(u32),
    /// Most running jobs of a workflow.
    PerWorkflow(u32),
    /// Most jobs that start in a period.
    Rate(Rate),
    /// Most running jobs with the same key.
    PerKey(u32),
    /// A policy of the site.
    Policy(Delay),
    /// The site is paused until this time.
    Maintenance(Timestamp),
}

impl StartRule {
    /// Writes why a job of `queue` waits, with the command that changes it.
    pub(crate) fn explain(self, queue: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (count, condition, option) = match self {
            Self::Paused => {
                return write!(f, "queue {queue} is paused; resume it with `fleetctl queue resume {queue}`");
            }
            Self::Policy(delay) => return write!(f, "{delay}"),
            Self::Maintenance(until) => {
                return write!(
                    f,
                    "the site is paused for maintenance until {until}; see `fleetctl maintenance status`"
                );
            }
            Self::Running(max) => (max, "at the same time".to_owned(), "--concurrency N"),
            Self::PerWorkflow(max) => (max, "of a workflow at the same time".to_owned(), "--per-workflow N"),
            Self::PerKey(max) => (max, "with the same key at the same time".to_owned(), "--per-key N"),
            Self::Rate(Rate { count, per_ms }) => {
                (count, format!("per {:?}", Duration::from_millis(per_ms)), "--rate N/min")
            }
        };
        let jobs = if count == 1 { "job" } else { "jobs" };
        write!(
            f,
            "queue {queue} has reached its limit of {count} {jobs} {condition}; raise it with \
             `fleetctl queue set {queue} {option}`"
        )
    }
}

/// The rules of all queues, and the jobs that count for them.
#[derive(Debug, Default)]
pub struct Quotas {
    /// Only queues with a rule about starts.
    queues: BTreeMap<String, QueueQuota>,
    jobs: HashMap<JobId, CountedJob>,
    /// Queue and key of the started jobs that hold their key without a robot.
    resting: HashMap<JobId, (Arc<str>, Arc<str>)>,
    /// The rules of the site for namespaces.
    pub policies: Policies,
    /// Counted only while a policy limits slots.
    slots: UsedSlots,
    /// The pause of the site, which may have ended.
    pub pause: Option<Pause>,
}

/// A queue's rules and numbers.
#[derive(Debug, Default)]
struct QueueQuota {
    queue: Queue,
    running: u32,
    by_workflow: HashMap<Arc<str>, u32>,
    by_key: HashMap<Arc<str>, u32>,
    /// Starts whose assignment is not committed yet.
    starting: u32,
    starts: RecentStarts,
    /// Whether jobs hold their key from their start to their end.
    holds_keys: bool,
    /// Started jobs without a robot, by key.
    resting_by_key: HashMap<Arc<str>, u32>,
}

impl QueueQuota {
    /// The limit per key, if it keeps `job` from starting.
    fn key_against(&self, class: &ClassKey, job: &QueuedJob) -> Option<StartRule> {
        let key = job.key.as_ref()?;
        let max = self.queue.rules.per_key_max?;
        let running = self.by_key.get(key).copied().unwrap_or_default();
        // A job that has started holds its key already, as does its successor, so only running jobs delay them.
        let is_new = class.is_first && job.attempt == 0;
        let resting = if is_new { self.resting_by_key.get(key).copied().unwrap_or_default() } else { 0 };
        (running + resting >= max).then_some(StartRule::PerKey(max))
    }
}

/// How a job is counted.
#[derive(Debug)]
struct CountedJob {
    queue: Arc<str>,
    workflow: Arc<str>,
    key: Option<Arc<str>>,
    /// Whether it is counted in [`QueueQuota::starting`].
    is_starting: bool,
}

impl Quotas {
    /// Replaces the rules. The caller must count the running jobs of queues that had no rules before.
    pub fn set_rules(&mut self, queues: Vec<(String, Queue)>) {
        let mut known = std::mem::take(&mut self.queues);
        for (name, queue) in queues.into_iter().filter(|(_, queue)| has_start_rule(queue)) {
            let quota = known.remove(&name).unwrap_or_default();
            self.queues.insert(name, QueueQuota { queue, ..quota });
        }
        let queues = &self.queues;
        self.jobs.retain(|_, counted| queues.contains_key(&*counted.queue));
        self.resting.retain(|_, (queue, _)| queues.contains_key(&**queue));
    }

    /// Sets whether `queue` holds keys. Returns whether it begins to: then the caller must report its resting jobs.
    pub fn hold_keys(&mut self, queue: &str, holds_keys: bool) -> bool {
        let Some(quota) = self.queues.get_mut(queue).filter(|quota| quota.holds_keys != holds_keys) else {
            return false;
        };
        quota.holds_keys = holds_keys;
        quota.resting_by_key.clear();
        self.resting.retain(|_, (other, _)| **other != *queue);
        holds_keys
    }

    /// Forgets which queues hold keys, and their resting jobs.
    pub fn forget_keys(&mut self) {
        self.resting.clear();
        for quota in self.queues.values_mut() {
            quota.holds_keys = false;
            quota.resting_by_key.clear();
        }
    }

    /// Whether any queue holds keys.
    pub fn holds_keys(&self) -> bool {
        self.queues.values().any(|quota| quota.holds_keys)
    }

    /// `job` has started and has no robot now: it waits, is suspended or is queued again. A repeat has no effect.
    pub fn rest(&mut self, job: JobId, queue: &str, key: &str) {
        let Some(quota) = self.queues.get_mut(queue).filter(|quota| quota.holds_keys) else { return };
        let key: Arc<str> = Arc::from(key);
        if let Entry::Vacant(entry) = self.resting.entry(job) {
            entry.insert((Arc::from(queue), Arc::clone(&key)));
            *quota.resting_by_key.entry(key).or_default() += 1;
        }
    }

    /// `job` has a robot again, or has ended.
    pub fn end_rest(&mut self, job: JobId) {
        if let Some((queue, key)) = self.resting.remove(&job)
            && let Some(quota) = self.queues.get_mut(&*queue)
        {
            decrease(&mut quota.resting_by_key, &key);
        }
    }

    /// Replaces the policies. The caller must count the running jobs if no policy limited slots before.
    pub fn set_policies(&mut self, policies: Policies) {
        if !policies.limit_slots() {
            self.slots = UsedSlots::default();
        }
        self.policies = policies;
    }

    /// Whether no queue has a rule about starts, and no policy limits slots.
    pub fn is_empty(&self) -> bool {
        self.queues.is_empty() && !self.policies.limit_slots()
    }

    /// Whether `queue` has a rule about starts.
    pub fn has_rules(&self, queue: &str) -> bool {
        self.queues.contains_key(queue)
    }

    /// Whether `queue` groups its jobs by a key.
    pub fn has_key(&self, queue: &str) -> bool {
        self.queues.get(queue).is_some_and(|quota| quota.queue.rules.key.is_some())
    }

    /// Whether `job` is counted for its queue, and for all limits of slots.
    pub fn counts(&self, job: JobId) -> bool {
        self.jobs.contains_key(&job) && (self.slots.counts(job) || !self.policies.limit_slots())
    }

    /// The end of the pause that lasts at `now`.
    pub fn paused_until(&self, now: Timestamp) -> Option<Timestamp> {
        self.pause.as_ref().filter(|pause| pause.lasts_at(now)).map(|pause| pause.until)
    }

    /// The rule that keeps `job` from starting at `now`; `None` if it may start.
    pub fn rule_against(&self, class: &ClassKey, job: &QueuedJob, now: Timestamp) -> Option<StartRule> {
        if class.is_start
            && !class.is_exempt
            && let Some(until) = self.paused_until(now)
        {
            return Some(StartRule::Maintenance(until));
        }
        if let Some(delay) = self.policy_against(class, now) {
            return Some(StartRule::Policy(delay));
        }

        let quota = self.queues.get(&*class.queue)?;
        // A cleanup cannot be made up for. It waits only for its key, which may protect data.
        if class.cleans_up() {
            return quota.key_against(class, job);
        }

        let rules = &quota.queue.rules;
        if quota.queue.is_paused {
            return Some(StartRule::Paused);
        }
        if let Some(max) = rules.running_max
            && quota.running >= max
        {
            return Some(StartRule::Running(max));
        }

        let of_workflow = quota.by_workflow.get(&class.workflow).copied().unwrap_or_default();
        if let Some(max) = rules.per_workflow_max
            && of_workflow >= max
        {
            return Some(StartRule::PerWorkflow(max));
        }

        if class.is_start
            && let Some(rate) = rules.rate
        {
            let starts = quota.starts.within(rate, now) + u64::from(quota.starting);
            if starts >= u64::from(rate.count) {
                return Some(StartRule::Rate(rate));
            }
        }

        quota.key_against(class, job)
    }

    /// The policy that delays jobs of `class` at `now`.
    fn policy_against(&self, class: &ClassKey, now: Timestamp) -> Option<Delay> {
        if self.policies.is_empty() {
            return None;
        }

        let namespace = class.namespace();
        let capabilities = &class.needs.capabilities;
        if class.is_first
            && let Some(delay) = self.policies.delay(namespace, capabilities, now)
        {
            return Some(delay);
        }
        self.policies.slot_limit(namespace, capabilities, &self.slots)
    }

    /// The priority of `job` at `now`: higher the longer ago it was submitted, if its queue has such a rule. A policy
    /// may limit it.
    pub fn priority(&self, class: &ClassKey, job: &QueuedJob, now: Timestamp) -> u8 {
        if class.cleans_up() {
            return class.priority;
        }

        let quota = self.queues.get(&*class.queue);
        let aging_ms = quota.and_then(|quota| quota.queue.rules.aging_ms).filter(|aging_ms| *aging_ms > 0);
        let raised = aging_ms.map_or(0, |aging_ms| now.0.saturating_sub(job.created_at.0) / aging_ms);
        let priority = class.priority.saturating_add(u8::try_from(raised).unwrap_or(u8::MAX)).min(PRIORITY_MAX);
        self.policies.priority(class.namespace(), &class.needs.capabilities, priority)
    }

    /// Counts `job`, whose assignment is being proposed. A repeat has no effect.
    pub fn begin(&mut self, class: &ClassKey, job: &QueuedJob) {
        if self.policies.limit_slots() {
            self.slots.begin(job.job, class.namespace(), &class.needs);
        }
        let Some(quota) = self.queues.get_mut(&*class.queue) else { return };
        if self.jobs.contains_key(&job.job) {
            return;
        }
        quota.running += 1;
        *quota.by_workflow.entry(Arc::clone(&class.workflow)).or_default() += 1;
        if let Some(key) = &job.key {
            *quota.by_key.entry(Arc::clone(key)).or_default() += 1;
        }
        quota.starting += u32::from(class.is_start);
        let counted = CountedJob {
            queue: Arc::clone(&class.queue),
            workflow: Arc::clone(&class.workflow),
            key: job.key.clone(),
            is_starting: class.is_start,
        };
        self.jobs.insert(job.job, counted);
    }

    /// The assignment of `job` was committed at `at`. A repeat has no effect.
    pub fn assigned(&mut self, job: JobId, at: Timestamp) {
        let Some(counted) = self.jobs.get_mut(&job).filter(|counted| counted.is_starting) else { return };
        counted.is_starting = false;
        let Some(quota) = self.queues.get_mut(&*counted.queue) else { return };
        quota.starting -= 1;
        if let Some(rate) = quota.queue.rules.rate {
            quota.starts.add(rate, at);
        }
    }

    /// The queues that have a rate.
    pub fn rates(&self) -> Vec<(String, Rate)> {
        self.queues.iter().filter_map(|(name, quota)| Some((name.clone(), quota.queue.rules.rate?))).collect()
    }

    /// Counts a job of `queue` that an earlier leader has started `at` that time, and that no longer runs.
    pub fn started_earlier(&mut self, queue: &str, at: Timestamp) {
        if let Some(quota) = self.queues.get_mut(queue)
            && let Some(rate) = quota.queue.rules.rate
        {
            quota.starts.add(rate, at);
        }
    }

    /// The robot released `job`, or its assignment was refused.
    pub fn end(&mut self, job: JobId) {
        self.slots.end(job);
        let Some(counted) = self.jobs.remove(&job) else { return };
        let Some(quota) = self.queues.get_mut(&*counted.queue) else { return };
        quota.running -= 1;
        quota.starting -= u32::from(counted.is_starting);
        decrease(&mut quota.by_workflow, &counted.workflow);
        if let Some(key) = &counted.key {
            decrease(&mut quota.by_key, key);
        }
    }

    /// Ends the jobs that are not `held` any more.
    pub fn retain(&mut self, held: impl Fn(JobId) -> bool) {
        let ended: Vec<JobId> = self.jobs.keys().copied().chain(self.slots.jobs()).filter(|job| !held(*job)).collect();
        for job in ended {
            self.end(job);
        }
    }
}

fn has_start_rule(queue: &Queue) -> bool {
    let rules = &queue.rules;
    let limits = [rules.running_max, rules.per_workflow_max, rules.per_key_max];
    queue.is_paused
        || limits.iter().any(Option::is_some)
        || rules.rate.is_some()
        || rules.aging_ms.is_some()
        || rules.key.is_some()
}

fn decrease(counts: &mut HashMap<Arc<str>, u32>, name: &str) {
    if let Some(count) = counts.get_mut(name) {
        *count -= 1;
        if *count == 0 {
            counts.remove(name);
        }
    }
}

/// The starts of the last period. Starts shortly after each other form a group, which counts until the last of them is
/// a period old. So there are few groups, and the rate is never exceeded.
#[derive(Debug, Default)]
struct RecentStarts(Vec<StartGroup>);

#[derive(Debug)]
struct StartGroup {
    first: Timestamp,
    last: Timestamp,
    number: u64,
}

impl RecentStarts {
    fn add(&mut self, rate: Rate, at: Timestamp) {
        self.0.retain(|group| is_within(rate, group.last, at));
        let width = rate.per_ms / START_GROUPS_MAX;
        match self.0.iter_mut().find(|group| group.first.0.abs_diff(at.0) <= width) {
            Some(group) => {
                group.last = group.last.max(at);
                group.number += 1;
            }
            None => self.0.push(StartGroup { first: at, last: at, number: 1 }),
        }
    }

    /// Number of starts in the period before `now`.
    fn within(&self, rate: Rate, now: Timestamp) -> u64 {
        self.0.iter().filter(|group| is_within(rate, group.last, now)).map(|group| group.number).sum()
    }
}

/// Whether less than a period lies between both times. After the clock was set back, starts may be in the future. Later
/// than a period from now, they no longer count, so that no job waits until the clock has caught up.
fn is_within(rate: Rate, start: Timestamp, now: Timestamp) -> bool {
    start.0.abs_diff(now.0) < rate.per_ms
}

#[cfg(test)]
#[path = "quotas_tests.rs"]
mod tests;
