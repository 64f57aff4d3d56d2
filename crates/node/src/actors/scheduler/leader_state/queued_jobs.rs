//! Which queued jobs start: the leader's queue, the rules of queues, and the placement.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fleet_core::{Fence, JobId, NodeId, SessionId, Timestamp};
use fleet_model::accounts::access;
use fleet_model::jobs::command::Submission;
use fleet_model::jobs::record::{EXTERNAL_TAG, Job, JobSpec, JobState, Reason};
use fleet_model::jobs::{chains, queue};
use fleet_model::maintenance::pause;
use fleet_model::members::record::NodeStanding;
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::{jobs, queues};
use fleet_semantics::Semantics;
use fleet_store::StateReader;
use fleet_workflow::machine::INTERPRETER_VERSION;

use super::{LOAD_PAGE, LeaderState};
use crate::Error;
use crate::actors::scheduler::robot_connections::RobotConnections;
use crate::decisions::placement::{
    INTERPRETER_CAPABILITY, Needs, PlannedAssignment, RobotView, UnplacedReason, has_ready_job, placement, unplaced,
    unplaced_at_site,
};
use crate::decisions::policies::Policies;
use crate::decisions::queue::{CLEANUP_PRIORITY, ClassKey, Queue, QueuedJob};
use crate::decisions::queue_key::comparable;
use crate::decisions::quotas::{Quotas, StartRule};
use crate::decisions::routing::own_robots;
use crate::decisions::suspects::{Isolation, Suspects};

/// Most assignments proposed at once.
const ASSIGNMENTS_MAX: usize = 512;
/// Most jobs of a queue in one state whose starts a new leader reads.
const EARLIER_STARTS_MAX: usize = 2_000;

impl LeaderState {
    pub(super) fn read_policies(&mut self, reader: &StateReader) -> Result<(), Error> {
        let was_counting = self.quotas.policies.limit_slots();
        let rows = access::policies_with_shares(reader).map_err(Error::store("read the policies"))?;
        self.quotas.set_policies(Policies::new(rows));
        self.quotas.pause = pause::stored(reader).map_err(Error::store("read the pause"))?;
        if was_counting || !self.quotas.policies.limit_slots() { Ok(()) } else { self.count_held(reader) }
    }

    /// Reads the rules of the queues, and counts the running jobs for them.
    pub(super) fn read_queues(&mut self, reader: &StateReader) -> Result<(), Error> {
        let all = queues::all(reader).map_err(Error::store("read the queues"))?;
        let names: Vec<String> = all.iter().map(|(name, _)| name.clone()).collect();
        self.quotas.set_rules(all);
        if !std::mem::replace(&mut self.knows_earlier_starts, true) {
            self.count_earlier_starts(reader).map_err(Error::store("read the jobs of a queue"))?;
        }
        for name in names {
            let holds_keys = queues::holds_keys(reader, &name).map_err(Error::store("read the queues"))?;
            if self.quotas.hold_keys(&name, holds_keys) {
                for job in resting_jobs(reader, &name).map_err(Error::store("read the jobs of a queue"))? {
                    self.rest(reader, job)?;
                }
            }
        }
        if self.quotas.is_empty() { Ok(()) } else { self.count_held(reader) }
    }

    /// Counts the starts of the newest jobs without a robot, so that a change of the leader does not reset a rate. It warns if
    /// there may be others: those of older jobs, and of further attempts.
    fn count_earlier_starts(&mut self, reader: &StateReader) -> Result<(), fleet_store::Error> {
        for (queue, rate) in self.quotas.rates() {
            let limit = EARLIER_STARTS_MAX.min(rate.count as usize);
            let mut starts = Vec::new();
            let mut may_miss_starts = false;
            for state in JobState::ALL {
                let newest = queues::jobs_in(reader, &queue, state, None, limit + 1)?;
                may_miss_starts |= newest.len() > limit;
                for (_, job) in newest {
                    let Some(row) = jobs::job(reader, job)? else { continue };
                    may_miss_starts |= row.attempt > 1;
                    starts.extend(row.started_at.filter(|_| !state.has_holder()));
                }
            }
            if may_miss_starts {
                tracing::warn!(
                    queue,
                    "this new leader may not know all recent starts, so the rate can be exceeded for one period"
                );
            }

            starts.sort_unstable();
            starts.into_iter().for_each(|at| self.quotas.started_earlier(&queue, at));
        }
        Ok(())
    }

    /// Counts a started job without a robot for its key, if its queue holds keys.
    pub(super) fn rest(&mut self, reader: &StateReader, job: JobId) -> Result<(), Error> {
        if self.quotas.holds_keys()
            && let Some(terms) = queues::terms(reader, job).map_err(Error::store("read a job"))?
            && let Some(key) = &terms.key
        {
            self.quotas.rest(job, &terms.queue, &comparable(key));
        }
        Ok(())
    }

    /// Counts exactly the jobs that robots and workers have, or are about to get.
    fn count_held(&mut self, reader: &StateReader) -> Result<(), Error> {
        let kept: BTreeSet<JobId> = self.proposing.keys().copied().chain(self.workers.jobs()).collect();
        let sessions = &self.sessions;
        self.quotas.retain(|job| sessions.claim(job).is_some() || kept.contains(&job));
        // In the order of their assignments, because rates depend on the times.
        let mut held: Vec<(Fence, JobId)> = sessions.claims().map(|(job, claim)| (claim.fence, job)).collect();
        held.sort_unstable();
        let held: Vec<JobId> = held.into_iter().map(|(_, job)| job).chain(kept).collect();
        held.into_iter().try_for_each(|job| self.count(reader, job))
    }

    /// Counts a job that a robot or worker has, or is about to get, for the rules of its queue.
    pub(super) fn count(&mut self, reader: &StateReader, job: JobId) -> Result<(), Error> {
        if self.quotas.is_empty() || self.quotas.counts(job) {
            return Ok(());
        }
        let Some(row) = jobs::job(reader, job).map_err(Error::store("read a job"))? else { return Ok(()) };
        if let Some((class, queued)) = describe(reader, job, &row)? {
            self.quotas.begin(&class, &queued);
        }
        if let Some(assignment) = row.assignment {
            self.quotas.assigned(job, assignment.at);
        }
        Ok(())
    }

    /// Loads the next page of queued jobs. Returns whether there are more.
    pub fn load(&mut self, reader: &StateReader) -> Result<bool, Error> {
        let Some(after) = self.load_from else { return Ok(false) };
        let page = queue::heads(reader, after, LOAD_PAGE).map_err(Error::store("read the queue"))?;
        let last = page.last().map(|(place, _)| *place);
        for (_, job) in &page {
            self.enqueue(reader, *job)?;
        }
        self.load_from = (page.len() == LOAD_PAGE).then_some(last);
        Ok(self.load_from.is_some())
    }

    /// Number of loaded queued jobs.
    pub fn queued(&self) -> usize {
        self.queue.len() + self.suspects.waiting()
    }

    /// Queues `job` if it may be assigned.
    pub(super) fn enqueue(&mut self, reader: &StateReader, job: JobId) -> Result<(), Error> {
        if self.proposing.contains_key(&job) {
            return Ok(());
        }
        let Some(row) = read_waiting(reader, job)? else { return Ok(()) };
        if let Some((class, queued)) = describe(reader, job, &row)? {
            self.queue.remove(job);
            if let Some(isolation) = isolation_of(reader, job, &row)? {
                self.suspects.enqueue(class, queued, isolation);
                return Ok(());
            }
            let lacks_key = row.attempt == 0 && queued.key.is_none() && self.quotas.has_key(&class.queue);
            if !(lacks_key && is_of_schedule(reader, job)? && self.keyless.keep(row.number, job)) {
                self.queue.insert(&class, row.number, queued);
            }
        }
        Ok(())
    }

    /// Finds the suspects among the `held` jobs. Those that wait are loaded with the queue.
    pub(super) fn read_suspects(&mut self, reader: &StateReader, held: &BTreeMap<JobId, Job>) -> Result<(), Error> {
        self.suspects = Suspects::default();
        held.iter().filter(|(_, row)| row.lost > 0).try_for_each(|(job, _)| self.follow_suspect(reader, *job))
    }

    /// Notes whether the assigned `job` is still a suspect.
    pub(super) fn follow_suspect(&mut self, reader: &StateReader, job: JobId) -> Result<(), Error> {
        let Some(row) = jobs::job(reader, job).map_err(Error::store("read a job"))? else { return Ok(()) };
        match row.assignment.zip(isolation_of(reader, job, &row)?) {
            Some((assignment, isolation)) => {
                self.suspects.assigned(job, assignment.session.node, isolation, assignment.at)
            }
            None => self.suspects.remove(job),
        }
        Ok(())
    }

    /// The robots that may get jobs, for the placement.
    pub fn robots(&self, connections: &RobotConnections) -> Vec<RobotView> {
        let mut proposing: BTreeMap<NodeId, usize> = BTreeMap::new();
        for node in self.proposing.values() {
            *proposing.entry(*node).or_default() += 1;
        }

        let mut robots = Vec::new();
        for session in self.sessions.live_sessions() {
            let node = session.node;
            let Some(connection) = connections.get(node).filter(|connection| connection.accepts_orders()) else {
                continue;
            };
            let Some(standing) = self.node_standings.get(&node) else { continue };

            // A node with older software may join just before the gate rises. It cannot run jobs of the new version.
            let is_outdated = connection.capabilities.binary_search(&self.interpreter).is_err();
            let is_draining = connection.report.is_draining || *standing != NodeStanding::Active || is_outdated;

            let slots_taken = self.sessions.held_by(node) + proposing.get(&node).copied().unwrap_or_default();
            let slots_free = connection.report.slots.saturating_sub(u32::try_from(slots_taken).unwrap_or(u32::MAX));

            let capabilities = if self.pinned_version >= INTERPRETER_VERSION {
                Arc::clone(&connection.capabilities)
            } else {
                connection.capabilities.iter().filter(|word| !is_too_new(word, self.pinned_version)).cloned().collect()
            };
            robots.push(RobotView {
                session,
                tags: Arc::clone(&connection.tags),
                capabilities,
                slots_free,
                is_draining,
            });
        }
        robots
    }

    /// The session of a free robot for a job without terms that is about to be submitted. The slot is occupied from then
    /// on. `None` if other jobs wait for a robot, or if the default queue has rules: then the job is placed after its
    /// submission.
    pub fn offer(
        &mut self,
        submission: &Submission,
        connections: &RobotConnections,
        now: Timestamp,
    ) -> Option<SessionId> {
        let job = submission.job;
        let is_loaded = self.to_check.is_empty() && self.load_from.is_none() && !self.is_held;
        let is_known = self.proposing.contains_key(&job) || self.sessions.claim(job).is_some();
        if !is_loaded
            || is_known
            || !self.suspects.is_empty()
            || !self.quotas.policies.is_empty()
            || self.quotas.paused_until(now).is_some()
            || self.quotas.has_rules(DEFAULT_QUEUE)
            || has_ready_job(&self.queue, &self.quotas, now)
        {
            return None;
        }
        let class = class_of(submission.priority, Arc::from(DEFAULT_QUEUE), submission.spec.clone());
        let queued = QueuedJob { job, attempt: 0, last: None, created_at: now, key: None };
        let mut queue = Queue::default();
        queue.insert(&class, 0, queued);
        let robots = self.robots(connections);
        let session = placement(&mut queue, &mut Quotas::default(), &robots, now, 1).first()?.session;
        self.proposing.insert(job, session.node);
        Some(session)
    }

    /// Removes the jobs that can be assigned now from the queue.
    pub fn place(&mut self, connections: &RobotConnections, now: Timestamp) -> Vec<PlannedAssignment> {
        if self.is_held || self.queue.is_empty() && self.suspects.is_empty() {
            return Vec::new();
        }
        let mut robots = self.robots(connections);
        let jobs_of = |node| self.sessions.held_by(node) + self.proposing.values().filter(|to| **to == node).count();
        let mut assignments = self.suspects.place(&mut self.quotas, &mut robots, jobs_of, now);
        assignments.extend(placement(&mut self.queue, &mut self.quotas, &robots, now, ASSIGNMENTS_MAX));
        self.proposing.extend(assignments.iter().map(|assigned| (assigned.job, assigned.session.node)));
        assignments
    }

    /// Why `job` waits for a robot; `None` if it does not. If it waits for a time, its row has the reason.
    pub fn waiting_reason(
        &self,
        reader: &StateReader,
        job: JobId,
        connections: &RobotConnections,
        now: Timestamp,
    ) -> Result<Option<UnplacedReason>, Error> {
        let Some(row) = read_waiting(reader, job)? else { return Ok(None) };
        let Some((class, queued)) = describe(reader, job, &row)? else { return Ok(None) };
        let mut connected = self.robots(connections);
        self.suspects.close(&mut connected);
        let reason = unplaced(&class.needs, &connected);
        // A job that is being assigned counts itself.
        let rule = self.quotas.rule_against(&class, &queued, now).filter(|_| !self.proposing.contains_key(&job));
        // A limit ends by itself, but a missing robot does not.
        let is_busy = matches!(reason, UnplacedReason::Full | UnplacedReason::Next)
            || class.needs.tags.iter().any(|tag| tag == EXTERNAL_TAG);
        Ok(Some(match rule {
            Some(rule)
                if is_busy || matches!(rule, StartRule::Paused | StartRule::Policy(_) | StartRule::Maintenance(_)) =>
            {
                UnplacedReason::QueueRule { queue: class.queue.to_string(), rule }
            }
            _ if is_busy => match self.suspects.awaited_by(job) {
                Some(Isolation::FromSuspects) => UnplacedReason::Suspect,
                Some(Isolation::FromAll) => UnplacedReason::NoIdleRobot,
                None => reason,
            },
            _ => {
                let registered = own_robots(reader).map_err(Error::store("read the nodes"))?;
                unplaced_at_site(&class.needs, &connected, registered)
            }
        }))
    }
}

/// The jobs of `queue` that have started, and have no robot now.
fn resting_jobs(reader: &StateReader, queue: &str) -> Result<Vec<JobId>, fleet_store::Error> {
    let mut resting = Vec::new();
    for state in JobState::ALL.into_iter().filter(|state| !state.is_ended() && !state.has_holder()) {
        let mut below = None;
        loop {
            let page = queues::jobs_in(reader, queue, state, below, LOAD_PAGE)?;
            for (_, job) in &page {
                resting.extend(jobs::job(reader, *job)?.filter(|row| row.attempt > 0).map(|_| *job));
            }
            if page.len() < LOAD_PAGE {
                break;
            }
            below = page.last().map(|(number, _)| *number);
        }
    }
    Ok(resting)
}

fn is_of_schedule(reader: &StateReader, job: JobId) -> Result<bool, Error> {
    let terms = queues::terms(reader, job).map_err(Error::store("read a job"))?;
    Ok(terms.is_some_and(|terms| terms.schedule.is_some()))
}

/// The isolation of `job`, which has `row`, if it is a suspect.
fn isolation_of(reader: &StateReader, job: JobId, row: &Job) -> Result<Option<Isolation>, Error> {
    if row.lost == 0 {
        return Ok(None);
    }
    let losses = jobs::losses(reader, job).map_err(Error::store("read a job"))?;
    let spec = jobs::spec(reader, job).map_err(Error::store("read a job"))?;
    Ok(losses.zip(spec).and_then(|(losses, spec)| Isolation::of(row, &losses, spec.lost_max)))
}

/// The row of `job` if it waits for a robot. A job that waits for a time changes when its timer fires.
fn read_waiting(reader: &StateReader, job: JobId) -> Result<Option<Job>, Error> {
    let row = jobs::job(reader, job).map_err(Error::store("read a job"))?;
    Ok(row.filter(|row| row.state == JobState::Queued && row.wake_at.is_none()))
}

/// The class of a job and its entry in the queue; `None` if it was deleted.
fn describe(reader: &StateReader, job: JobId, row: &Job) -> Result<Option<(ClassKey, QueuedJob)>, Error> {
    let Some(spec) = jobs::spec(reader, job).map_err(Error::store("read a job"))? else { return Ok(None) };
    let terms = queues::terms(reader, job).map_err(Error::store("read a job"))?;
    let is_first = row.attempt == u32::from(row.assignment.is_some() || row.worker_lease().is_some())
        || chains::is_new_successor(reader, job, row).map_err(Error::store("read a job"))?;
    let is_start =
        is_first || (terms.is_some() && jobs::is_retried(reader, job, row).map_err(Error::store("read a job"))?);
    let is_exempt = pause::is_exempt(reader, job, &spec).map_err(Error::store("read a job"))?;
    let (queue, key) = match terms {
        Some(terms) => (Arc::from(terms.queue), terms.key.as_deref().map(comparable).map(Arc::from)),
        None => (Arc::from(DEFAULT_QUEUE), None),
    };
    // A node that lost the job may lose it again.
    let was_lost = matches!(row.reason, Some(Reason::RobotLost { .. }));
    let last = row.node.filter(|_| !was_lost);
    let queued = QueuedJob { job, attempt: row.attempt, last, created_at: row.created_at, key };

    let cleans_up =
        spec.cleanup_ms().is_some() && jobs::cleanup(reader, job).map_err(Error::store("read a job"))?.is_some();
    let priority = if cleans_up { CLEANUP_PRIORITY } else { row.priority };
    Ok(Some((ClassKey { is_start, is_first, is_exempt, ..class_of(priority, queue, spec) }, queued)))
}

/// The class of a new job.
fn class_of(priority: u8, queue: Arc<str>, spec: JobSpec) -> ClassKey {
    let workflow = Arc::from(format!("{}/{}", spec.workflow.namespace, spec.workflow.name));
    ClassKey {
        priority,
        queue,
        workflow,
        needs: Arc::new(needs_of(spec)),
        is_start: true,
        is_first: true,
        is_exempt: false,
    }
}

/// Whether the capability `word` is an interpreter version whose records not all nodes can store, at a site that pins jobs
/// to the version `pinned`.
fn is_too_new(word: &str, pinned: u32) -> bool {
    let version = word.strip_prefix(INTERPRETER_CAPABILITY).and_then(|version| version.parse::<u32>().ok());
    version.is_some_and(|version| Semantics::of(version).large_data && version > pinned)
}

/// The requirements of a job.
fn needs_of(mut spec: JobSpec) -> Needs {
    spec.set_mandate(None);
    spec.set_cleanup_ms(None);
    let mut capabilities = spec.capabilities;
    let interpreter = format!("{INTERPRETER_CAPABILITY}{}", spec.interpreter);
    if let Err(place) = capabilities.binary_search(&interpreter) {
        capabilities.insert(place, interpreter);
    }
    Needs { tags: spec.tags, capabilities }
}

#[cfg(test)]
mod tests {
    use fleet_core::GroupId;
    use fleet_model::jobs::record::JournalRecord;
    use fleet_model::jobs::tables::{JOB_SPECS, JOURNAL};
    use fleet_model::queues::record::{Terms, retried};
    use fleet_model::queues::tables::TERMS;
    use fleet_store::Store;
    use fleet_workflow::machine::event::Event;

    use super::*;
    use crate::test_spec::job_spec;

    #[test]
    fn versions_with_new_records_wait_for_the_upgrade() {
        for (version, pinned, expected) in [(8, 1, false), (9, 8, true), (9, 9, false), (10, 9, true)] {
            assert_eq!(is_too_new(&format!("{INTERPRETER_CAPABILITY}{version}"), pinned), expected, "{version}");
        }
    }

    #[test]
    fn only_a_new_attempt_is_a_start() {
        let (group, job) = (GroupId::from_bytes([9; 16]), JobId::from_bytes([1; 16]));
        let store = Store::in_memory().unwrap();
        let written = store.apply(group, move |state| {
            state.put(&JOB_SPECS, &job, &job_spec())?;
            state.put(&TERMS, &job, &Terms::default())?;
            state.put(&JOURNAL, &(job, 0), &retried(Some(0), Timestamp(1))?)?;
            state.put(&JOURNAL, &(job, 1), &JournalRecord::of_event(None, &Event::started(2))?)
        });
        written.wait().unwrap();
        let reader = store.reader(group).unwrap();
        for (attempt, journal_length, expected) in [(0, 0, true), (1, 0, false), (1, 1, true), (2, 2, false)] {
            let row = Job { attempt, journal_length, ..Job::queued(1, 10, Timestamp(0)) };
            let (class, _) = describe(&reader, job, &row).unwrap().unwrap();
            assert_eq!(class.is_start, expected, "after {attempt} assignments and {journal_length} records");
        }
    }
}
