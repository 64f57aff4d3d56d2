//! Separates the jobs that were lost together, so that only a job that ran alone is blamed for the crash of its robot. Pure.
//!
//! A job is a *suspect* from its second such loss until it makes progress. A robot starts one suspect at a time, beside ordinary
//! jobs. Before the loss that would make it a dead letter, a suspect gets a robot of its own.
//!
//! A step may take hours, and power cuts look like crashes. So every wait that a suspect causes for other jobs has a time limit.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::{JobId, NodeId, Timestamp};
use fleet_model::jobs::record::{Job, Losses};

use super::placement::{PlannedAssignment, RobotView, placement};
use super::queue::{ClassKey, Queue, QueuedJob};
use super::quotas::Quotas;

/// Number of ended processes in a row after which a job is a suspect.
const SUSPECT_AFTER_LOSSES: usize = 2;
/// How long a suspect keeps other suspects from its robot.
const APART_MAX: Duration = Duration::from_secs(60);
/// How long a suspect keeps all jobs from its robot, and how long a robot takes no jobs in order to become idle for one.
const ALONE_MAX: Duration = Duration::from_secs(10 * 60);
/// The period after which a suspect that has found no idle robot reserves one again.
const RESERVE_EVERY: Duration = Duration::from_secs(60 * 60);

/// The jobs that a suspect does not share its robot with.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Isolation {
    /// Other suspects.
    FromSuspects,
    /// All jobs.
    FromAll,
}

impl Isolation {
    /// The isolation of `job`, which may lose `lost_max` robots; `None` if it is no suspect.
    pub fn of(job: &Job, losses: &Losses, lost_max: u32) -> Option<Self> {
        let ended = if losses.are_current(job) { losses.ended.len() } else { 0 };
        match ended {
            0 => None,
            _ if ended >= lost_max as usize => Some(Self::FromAll),
            _ => (ended >= SUSPECT_AFTER_LOSSES).then_some(Self::FromSuspects),
        }
    }

    fn time_max(self) -> Duration {
        match self {
            Self::FromSuspects => APART_MAX,
            Self::FromAll => ALONE_MAX,
        }
    }
}

#[derive(Debug)]
struct WaitingSuspect {
    class: ClassKey,
    queued: QueuedJob,
    isolation: Isolation,
    /// When it first found no robot.
    since: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug)]
struct RunningSuspect {
    node: NodeId,
    isolation: Isolation,
    since: Timestamp,
}

/// The suspects of a site, on its leader.
#[derive(Debug, Default)]
pub struct Suspects {
    waiting: BTreeMap<JobId, WaitingSuspect>,
    running: BTreeMap<JobId, RunningSuspect>,
    /// The robots that take no ordinary jobs, as of the last placement.
    closed: BTreeSet<NodeId>,
}

impl Suspects {
    /// Whether no suspect waits or runs.
    pub fn is_empty(&self) -> bool {
        self.waiting.is_empty() && self.running.is_empty()
    }

    /// Number of suspects that wait for a robot.
    pub fn waiting(&self) -> usize {
        self.waiting.len()
    }

    /// The isolation that `job` waits for.
    pub fn awaited_by(&self, job: JobId) -> Option<Isolation> {
        self.waiting.get(&job).map(|suspect| suspect.isolation)
    }

    /// Whether `job` runs as a suspect.
    pub fn is_running(&self, job: JobId) -> bool {
        self.running.contains_key(&job)
    }

    /// Lets a suspect wait for a robot.
    pub fn enqueue(&mut self, class: ClassKey, queued: QueuedJob, isolation: Isolation) {
        self.running.remove(&queued.job);
        self.waiting.insert(queued.job, WaitingSuspect { class, queued, isolation, since: None });
    }

    /// The robot of `node` has had the suspect `job` from `since` on.
    pub fn assigned(&mut self, job: JobId, node: NodeId, isolation: Isolation, since: Timestamp) {
        self.waiting.remove(&job);
        self.running.insert(job, RunningSuspect { node, isolation, since });
    }

    /// `job` no longer waits or runs as a suspect.
    pub fn remove(&mut self, job: JobId) {
        self.waiting.remove(&job);
        self.running.remove(&job);
    }

    /// Plans assignments of suspects, and takes their slots from `robots`. `jobs_of` counts the jobs that a node already has.
    pub fn place(
        &mut self,
        quotas: &mut Quotas,
        robots: &mut [RobotView],
        jobs_of: impl Fn(NodeId) -> usize,
        now: Timestamp,
    ) -> Vec<PlannedAssignment> {
        self.running.retain(|_, suspect| now.saturating_since(suspect.since) < suspect.isolation.time_max());
        let mut taken: BTreeSet<NodeId> = self.running.values().map(|suspect| suspect.node).collect();
        let alone = self.running.values().filter(|suspect| suspect.isolation == Isolation::FromAll);
        self.closed = alone.map(|suspect| suspect.node).collect();

        let mut assignments = Vec::new();
        for (job, suspect) in &mut self.waiting {
            if quotas.rule_against(&suspect.class, &suspect.queued, now).is_some() {
                continue;
            }
            let suitable = robots.iter_mut().filter(|robot| {
                let node = robot.session.node;
                let has_slots = robot.slots_free > 0 || suspect.isolation == Isolation::FromAll && jobs_of(node) > 0;
                has_slots && !robot.is_draining && !taken.contains(&node) && robot.fits(&suspect.class.needs)
            });
            let Some(robot) = suitable.min_by_key(|robot| jobs_of(robot.session.node)) else { continue };
            let node = robot.session.node;

            if suspect.isolation == Isolation::FromAll && jobs_of(node) > 0 {
                let waited = now.saturating_since(*suspect.since.get_or_insert(now));
                if waited.as_secs() % RESERVE_EVERY.as_secs() < ALONE_MAX.as_secs() {
                    taken.insert(node);
                    self.closed.insert(node);
                }
                continue;
            }

            let mut queue = Queue::default();
            queue.insert(&suspect.class, 0, suspect.queued.clone());
            let Some(assignment) = placement(&mut queue, quotas, std::slice::from_ref(robot), now, 1).pop() else {
                continue;
            };
            robot.slots_free -= 1;
            taken.insert(node);
            self.closed.extend((suspect.isolation == Isolation::FromAll).then_some(node));
            self.running.insert(*job, RunningSuspect { node, isolation: suspect.isolation, since: now });
            assignments.push(assignment);
        }

        self.waiting.retain(|job, _| !self.running.contains_key(job));
        self.close(robots);
        assignments
    }

    /// Takes all slots from those of the `robots` that a suspect has, or will get, for itself.
    pub fn close(&self, robots: &mut [RobotView]) {
        for robot in robots.iter_mut().filter(|robot| !self.is_empty() && self.closed.contains(&robot.session.node)) {
            robot.slots_free = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use fleet_core::SessionId;

    use super::*;

    const NODE: NodeId = NodeId::from_bytes([1; 16]);
    const SESSION: SessionId = SessionId { node: NODE, boot: 1, number: 1 };

    fn job(number: u8) -> JobId {
        JobId::from_bytes([number; 16])
    }

    fn waiting(isolations: &[Isolation]) -> Suspects {
        let mut suspects = Suspects::default();
        for (number, isolation) in (1..).zip(isolations) {
            let class = ClassKey {
                priority: 10,
                queue: Arc::from("default"),
                workflow: Arc::from("tests/one"),
                needs: Arc::default(),
                is_start: false,
                is_first: false,
                is_exempt: false,
            };
            let queued = QueuedJob { job: job(number), attempt: 2, last: None, created_at: Timestamp(0), key: None };
            suspects.enqueue(class, queued, *isolation);
        }
        suspects
    }

    /// Places suspects on a robot with four slots and `held` jobs. Returns them, and the slots for ordinary jobs.
    fn place(suspects: &mut Suspects, held: u32, after: Duration) -> (Vec<JobId>, u32) {
        let none: Arc<[String]> = Arc::default();
        let mut robots = [RobotView {
            session: SESSION,
            tags: Arc::clone(&none),
            capabilities: none,
            slots_free: 4 - held,
            is_draining: false,
        }];
        let now = Timestamp(1).saturating_add(after);
        let placed = suspects.place(&mut Quotas::default(), &mut robots, |_| held as usize, now);
        (placed.into_iter().map(|assignment| assignment.job).collect(), robots[0].slots_free)
    }

    #[test]
    fn job_runs_alone_before_its_last_loss() {
        let of = |ended: usize, lost_max, journal_length| {
            let losses = Losses { journal_length: 1, count: 9, ended: vec![SESSION; ended] };
            Isolation::of(&Job { journal_length, ..Job::queued(1, 10, Timestamp(0)) }, &losses, lost_max)
        };
        let apart = Some(Isolation::FromSuspects);
        let alone = Some(Isolation::FromAll);
        assert_eq!([0, 1, 2, 4, 5].map(|ended| of(ended, 5, 1)), [None, None, apart, apart, alone]);
        assert_eq!(of(1, 1, 1), alone);
        assert_eq!(of(5, 5, 2), None, "it has made progress");
    }

    #[test]
    fn suspects_start_one_at_a_time_beside_other_jobs() {
        let mut suspects = waiting(&[Isolation::FromSuspects; 3]);
        assert_eq!(place(&mut suspects, 1, Duration::ZERO), (vec![job(1)], 2));
        assert_eq!(place(&mut suspects, 2, APART_MAX / 2), (vec![], 2));
        suspects.remove(job(1));
        assert_eq!(place(&mut suspects, 1, APART_MAX / 2), (vec![job(2)], 2));
        assert_eq!(place(&mut suspects, 2, APART_MAX * 2), (vec![job(3)], 1), "a long step holds nobody back");
    }

    #[test]
    fn last_attempt_gets_a_robot_of_its_own() {
        let mut suspects = waiting(&[Isolation::FromAll, Isolation::FromSuspects]);
        assert_eq!(place(&mut suspects, 4, Duration::ZERO), (vec![], 0));
        assert_eq!(place(&mut suspects, 1, Duration::ZERO), (vec![], 0), "the robot becomes idle first");
        assert_eq!(place(&mut suspects, 0, Duration::ZERO), (vec![job(1)], 0));
        assert_eq!(place(&mut suspects, 1, ALONE_MAX / 2), (vec![], 0));
        assert_eq!(place(&mut suspects, 1, ALONE_MAX), (vec![job(2)], 2));
    }

    #[test]
    fn robot_with_an_endless_job_is_not_reserved_forever() {
        let mut suspects = waiting(&[Isolation::FromAll]);
        let slots = [Duration::ZERO, ALONE_MAX, RESERVE_EVERY].map(|after| place(&mut suspects, 1, after).1);
        assert_eq!(slots, [0, 3, 0]);
    }
}
