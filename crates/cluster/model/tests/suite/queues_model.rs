//! A small model of queues with retries, references and time limits. Random commands must give the same results in the
//! model and in the state machine.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::command::{Next, ReleaseCause};
use fleet_model::jobs::record::{JobState, StopCause};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, Resolution, ResolutionKind, Retries, Terms};
use fleet_model::{jobs, queues};
use fleet_store::Content;
use proptest::prelude::{Just, ProptestConfig, Strategy, any, prop, prop_oneof, proptest};
use proptest::sample::select;

use crate::queues::{command, delete, pause, put};
use crate::test_site::{TestSite, check_consistency, complete, job_id, park, record, session, submit_with};

const JOBS: u8 = 4;
const QUEUES: [&str; 3] = [DEFAULT_QUEUE, "a", "b"];
const REFERENCES: [&str; 2] = ["x", "y"];
const DELAY_MS: u64 = 10;
const DELAY_MS_MAX: u64 = 30;
/// Lost robots after which a job of these tests ends.
const LOST_MAX: u32 = 5;

/// Terms with times relative to the submission.
#[derive(Clone, Debug)]
struct Wanted {
    queue: &'static str,
    reference: Option<&'static str>,
    retries_max: u32,
    not_before: Option<u64>,
    start_by: Option<u64>,
    end_by: Option<u64>,
    run_max_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug)]
enum Work {
    Continue,
    Complete,
    Fail,
    Fault { may_continue: bool },
    Park { ms: u64 },
}

#[derive(Clone, Debug)]
enum Step {
    Put { queue: &'static str, running_max: u32 },
    Pause { queue: &'static str, is_paused: bool },
    Delete { queue: &'static str },
    Submit { job: u8, wanted: Wanted },
    Assign { job: u8 },
    Work { job: u8, work: Work },
    Release { job: u8, cause: ReleaseCause },
    Stop { job: u8, cause: StopCause },
    Resume { job: u8 },
    Resolve { job: u8, kind: ResolutionKind },
    Forget,
    Fire { after_ms: u64 },
}

fn any_wanted() -> impl Strategy<Value = Wanted> {
    let time = || prop::option::weighted(0.3, 2_u64..80);
    let reference = prop::option::weighted(0.3, select(REFERENCES.to_vec()));
    (select(QUEUES.to_vec()), reference, 0_u32..3, time(), time(), time(), time()).prop_map(
        |(queue, reference, retries_max, not_before, start_by, end_by, run_max_ms)| Wanted {
            queue,
            reference,
            retries_max,
            not_before,
            start_by,
            end_by,
            run_max_ms,
        },
    )
}

fn any_work() -> impl Strategy<Value = Work> {
    prop_oneof![
        2 => Just(Work::Continue),
        1 => Just(Work::Complete),
        1 => Just(Work::Fail),
        6 => prop::bool::weighted(0.9).prop_map(|may_continue| Work::Fault { may_continue }),
        2 => (0_u64..40).prop_map(|ms| Work::Park { ms }),
    ]
}

fn any_step() -> impl Strategy<Value = Step> {
    let (job, queue) = (|| 0..JOBS, || select(QUEUES[1..].to_vec()));
    let cause = select(vec![StopCause::Drain, StopCause::Pause, StopCause::TimeOut, StopCause::Cancel]);
    let release = select(vec![ReleaseCause::Lost, ReleaseCause::Gone]);
    let kind = select(vec![ResolutionKind::Resolved, ResolutionKind::Discarded]);
    prop_oneof![
        3 => (queue(), 0_u32..2).prop_map(|(queue, running_max)| Step::Put { queue, running_max }),
        1 => (queue(), any::<bool>()).prop_map(|(queue, is_paused)| Step::Pause { queue, is_paused }),
        1 => queue().prop_map(|queue| Step::Delete { queue }),
        8 => (job(), any_wanted()).prop_map(|(job, wanted)| Step::Submit { job, wanted }),
        10 => job().prop_map(|job| Step::Assign { job }),
        12 => (job(), any_work()).prop_map(|(job, work)| Step::Work { job, work }),
        2 => (job(), release).prop_map(|(job, cause)| Step::Release { job, cause }),
        2 => (job(), cause).prop_map(|(job, cause)| Step::Stop { job, cause }),
        2 => job().prop_map(|job| Step::Resume { job }),
        2 => (job(), kind).prop_map(|(job, kind)| Step::Resolve { job, kind }),
        1 => Just(Step::Forget),
        8 => (0_u64..40).prop_map(|after_ms| Step::Fire { after_ms }),
    ]
}

/// A job in the model. Its times are absolute.
#[derive(Clone, Debug)]
struct Job {
    wanted: Wanted,
    state: JobState,
    stop: Option<StopCause>,
    wake_at: Option<u64>,
    held_since: Option<u64>,
    ran_ms: u64,
    has_started: bool,
    failures: u32,
    lost: u32,
    resolution: Option<ResolutionKind>,
}

impl Job {
    fn queued(wanted: Wanted, now: u64) -> Self {
        let mut job = Self {
            wanted,
            state: JobState::Queued,
            stop: None,
            wake_at: None,
            held_since: None,
            ran_ms: 0,
            has_started: false,
            failures: 0,
            lost: 0,
            resolution: None,
        };
        job.postpone(now);
        job
    }

    fn postpone(&mut self, now: u64) {
        self.wake_at = self.wanted.not_before.filter(|due| *due > now);
    }

    /// No robot has the job any longer.
    fn rest(&mut self, now: u64, state: JobState) {
        self.ran_ms += self.held_since.take().map_or(0, |since| now - since);
        (self.state, self.stop, self.wake_at) = (state, None, None);
    }

    /// The state of a job whose robot released it.
    fn released(&self) -> JobState {
        match self.stop {
            None | Some(StopCause::Drain | StopCause::CleanUp) => JobState::Queued,
            Some(StopCause::Pause) => JobState::Suspended,
            Some(StopCause::TimeOut) => JobState::TimedOut,
            Some(StopCause::Cancel) => JobState::Cancelled,
        }
    }

    fn work(&mut self, work: Work, now: u64) {
        self.has_started = true;
        if self.state == JobState::Assigned {
            self.state = JobState::Running;
        }
        match work {
            Work::Continue => {}
            Work::Complete => self.rest(now, JobState::Completed),
            Work::Fault { may_continue: true } if self.failures < self.wanted.retries_max => {
                let state = self.released();
                self.rest(now, state);
                if !state.is_ended() {
                    self.failures += 1;
                }
                if state == JobState::Queued {
                    let delay_ms = (DELAY_MS << (self.failures - 1)).min(DELAY_MS_MAX);
                    self.wake_at = Some(now + delay_ms);
                }
            }
            Work::Fail | Work::Fault { .. } => {
                self.failures += 1;
                let has_retries = self.wanted.retries_max > 0;
                self.rest(now, if has_retries { JobState::DeadLettered } else { JobState::Failed });
            }
            Work::Park { ms } => {
                let state = self.released();
                self.rest(now, state);
                if state == JobState::Queued && ms > 0 {
                    (self.state, self.wake_at) = (JobState::Waiting, Some(now + ms));
                }
            }
        }
    }

    fn release(&mut self, cause: ReleaseCause, now: u64) {
        let mut state = self.released();
        if cause == ReleaseCause::Lost {
            self.lost += 1;
            if self.lost > LOST_MAX && !state.is_ended() {
                state = JobState::DeadLettered;
            }
        }
        self.rest(now, state);
    }

    fn stop(&mut self, cause: StopCause, now: u64) -> bool {
        let target = Job { stop: Some(cause), ..self.clone() }.released();
        if self.state.is_ended() {
            return cause != StopCause::Drain && self.state == target;
        }
        if self.held_since.is_some() {
            (self.state, self.stop) = (JobState::Stopping, self.stop.max(Some(cause)));
        } else if cause != StopCause::Drain && self.state != target {
            self.rest(now, target);
        }
        true
    }

    fn resume(&mut self, now: u64) -> bool {
        match (self.state, self.stop) {
            (JobState::Suspended, _) => {
                self.state = JobState::Queued;
                self.postpone(now);
            }
            (_, Some(StopCause::Pause)) => self.stop = Some(StopCause::Drain),
            _ => return false,
        }
        true
    }

    fn fire_timer(&mut self, now: u64) {
        if self.wake_at.is_some_and(|due| due <= now) {
            self.rest(now, JobState::Queued);
        }
    }

    fn enforce_limits(&mut self, now: u64) {
        if self.state.is_ended() || self.stop >= Some(StopCause::TimeOut) {
            return;
        }
        let waits_for_start = !self.has_started && self.held_since.is_none();
        let start_by = self.wanted.start_by.filter(|_| waits_for_start).unwrap_or(u64::MAX);
        let end_by = self.wanted.end_by.unwrap_or(u64::MAX);
        let run = self.held_since.zip(self.wanted.run_max_ms);
        let run_until = run.map_or(u64::MAX, |(since, max_ms)| since + max_ms.saturating_sub(self.ran_ms));
        if start_by <= now && start_by <= end_by {
            self.rest(now, JobState::DeadLettered);
        } else if end_by.min(run_until) <= now {
            self.stop(StopCause::TimeOut, now);
        }
    }
}

#[derive(Debug, Default)]
struct Model {
    /// Rules and pause of each queue except the default one.
    queues: BTreeMap<&'static str, (u32, bool)>,
    jobs: BTreeMap<u8, Job>,
}

impl Model {
    /// Applies a step. Returns whether it is accepted.
    fn apply(&mut self, step: &Step, now: u64) -> bool {
        match step {
            Step::Put { queue, running_max } => self.queues.entry(*queue).or_default().0 = *running_max,
            Step::Pause { queue, is_paused } => match self.queues.get_mut(queue) {
                Some(known) => known.1 = *is_paused,
                None => return false,
            },
            Step::Delete { queue } => {
                let is_used = self.jobs.values().any(|job| job.wanted.queue == *queue && !job.state.is_ended());
                return !is_used && self.queues.remove(queue).is_some();
            }
            Step::Submit { job, wanted } => return self.submit(*job, wanted, now),
            Step::Fire { .. } => {
                self.jobs.values_mut().for_each(|job| job.fire_timer(now));
                self.jobs.values_mut().for_each(|job| job.enforce_limits(now));
            }
            Step::Forget => self.jobs.retain(|_, job| !job.state.is_ended()),
            Step::Assign { job }
            | Step::Work { job, .. }
            | Step::Release { job, .. }
            | Step::Stop { job, .. }
            | Step::Resume { job }
            | Step::Resolve { job, .. } => {
                return self.jobs.get_mut(job).is_some_and(|job| change(job, step, now));
            }
        }
        true
    }

    fn submit(&mut self, job: u8, wanted: &Wanted, now: u64) -> bool {
        if let Some(known) = self.jobs.get(&job) {
            return (known.wanted.queue, known.wanted.reference) == (wanted.queue, wanted.reference);
        }
        let has_reference = |job: &Job| job.wanted.queue == wanted.queue && job.wanted.reference == wanted.reference;
        let is_taken = wanted.reference.is_some() && self.jobs.values().any(has_reference);
        if is_taken || wanted.queue != DEFAULT_QUEUE && !self.queues.contains_key(wanted.queue) {
            return false;
        }
        let at = |after: Option<u64>| after.map(|after| now + after);
        let (not_before, start_by, end_by) = (at(wanted.not_before), at(wanted.start_by), at(wanted.end_by));
        self.jobs.insert(job, Job::queued(Wanted { not_before, start_by, end_by, ..wanted.clone() }, now));
        true
    }
}

/// Applies a step about one job.
fn change(job: &mut Job, step: &Step, now: u64) -> bool {
    match step {
        Step::Assign { .. } => {
            let is_ready = job.state == JobState::Queued && job.wake_at.is_none();
            if is_ready {
                (job.state, job.held_since) = (JobState::Assigned, Some(now));
            }
            return is_ready;
        }
        Step::Work { .. } | Step::Release { .. } if job.held_since.is_none() => return false,
        Step::Work { work, .. } => job.work(*work, now),
        Step::Release { cause, .. } => job.release(*cause, now),
        Step::Stop { cause, .. } => return job.stop(*cause, now),
        Step::Resume { .. } => return job.resume(now),
        Step::Resolve { kind, .. } => {
            let is_failed = matches!(job.state, JobState::DeadLettered | JobState::Failed | JobState::TimedOut);
            return is_failed && *job.resolution.get_or_insert(*kind) == *kind;
        }
        _ => unreachable!("{step:?}"),
    }
    true
}

/// The command of `step`, which the site will apply at `now`.
fn action(site: &TestSite, step: &Step, now: u64) -> Action {
    let row = |job: &u8| jobs::job(&site.reader(), job_id(*job)).unwrap();
    let fence = |job: &u8| row(job).and_then(|row| row.assignment).map(|held| held.fence).unwrap_or_default();
    match step {
        Step::Put { queue, running_max } => put(queue, *running_max, false),
        Step::Pause { queue, is_paused } => pause(queue, *is_paused),
        Step::Delete { queue } => delete(queue),
        Step::Submit { job, wanted } => submit_with(*job, terms(wanted, now)),
        Step::Assign { job } => {
            let attempt = row(job).map_or(0, |row| row.attempt);
            Action::Assign { job: job_id(*job), attempt, session: session(1, now) }
        }
        Step::Work { job, work } => {
            let from = row(job).map_or(0, |row| row.journal_length);
            let error = Content::inline("{}");
            let next = match work {
                Work::Continue => Next::Continue,
                Work::Complete => complete(),
                Work::Fail => Next::Fail { error },
                Work::Fault { may_continue } => Next::Fault { error, failed: may_continue.then_some(from) },
                Work::Park { ms } => park(now + ms),
            };
            record(job_id(*job), fence(job), from, &["a"], next)
        }
        Step::Release { job, cause } => Action::Release { job: job_id(*job), fence: fence(job), cause: *cause },
        Step::Stop { job, cause } => Action::Stop { job: job_id(*job), cause: *cause },
        Step::Resume { job } => Action::Resume { job: job_id(*job) },
        Step::Resolve { job, kind } => {
            let resolution = Resolution { kind: *kind, by: String::new(), at: Timestamp(now), note: String::new() };
            command(QueueCommand::Resolve { job: job_id(*job), resolution })
        }
        Step::Forget => Action::Forget { before: Timestamp(now + 1) },
        Step::Fire { .. } => Action::FireTimers,
    }
}

fn terms(wanted: &Wanted, now: u64) -> Terms {
    let at = |after: Option<u64>| after.map(|after| Timestamp(now + after));
    let retries = Retries {
        max: wanted.retries_max,
        delay_ms: DELAY_MS,
        backoff_percent: 200,
        delay_max_ms: DELAY_MS_MAX,
        ..Retries::default()
    };
    Terms {
        queue: wanted.queue.to_owned(),
        reference: wanted.reference.map(str::to_owned),
        retries,
        not_before: at(wanted.not_before),
        start_by: at(wanted.start_by),
        end_by: at(wanted.end_by),
        run_max_ms: wanted.run_max_ms,
        ..Terms::default()
    }
}

/// Compares everything that a caller can see.
fn compare(site: &TestSite, model: &Model) {
    let reader = site.reader();
    for number in 0..JOBS {
        let id = job_id(number);
        let used = queues::terms_use(&reader, id).unwrap();
        let found = jobs::job(&reader, id).unwrap().map(|job| {
            let resolution = queues::resolution(&reader, id).unwrap().map(|resolution| resolution.kind);
            (job.state, job.stop, job.wake_at.map(|due| due.0), used.failures, used.ran_ms, job.lost, resolution)
        });
        let expected = model
            .jobs
            .get(&number)
            .map(|job| (job.state, job.stop, job.wake_at, job.failures, job.ran_ms, job.lost, job.resolution));
        assert_eq!(found, expected, "job {number}");
    }
    let queues: Vec<_> = queues::all(&reader).unwrap();
    let queues =
        queues.iter().map(|(name, queue)| (name.as_str(), (queue.rules.running_max.unwrap(), queue.is_paused)));
    assert_eq!(queues.collect::<BTreeMap<_, _>>(), model.queues);
    for (queue, reference) in QUEUES.iter().flat_map(|queue| REFERENCES.map(|reference| (*queue, reference))) {
        let found = queues::by_reference(&reader, queue, reference).unwrap();
        let mut jobs = model.jobs.iter();
        let expected = jobs.find(|(_, job)| (job.wanted.queue, job.wanted.reference) == (queue, Some(reference)));
        assert_eq!(found, expected.map(|(number, _)| job_id(*number)));
    }
    check_consistency(&reader);
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn queues_match_a_simple_model(steps in prop::collection::vec(any_step(), 1..100)) {
        let (mut site, mut model) = (TestSite::new(), Model::default());
        for step in &steps {
            if let Step::Fire { after_ms } = step {
                site.now = Timestamp(site.now.0 + after_ms);
            }
            // Each command is one millisecond later than the last one.
            let now = site.now.0 + 1;
            let action = action(&site, step, now);
            let outcome = site.propose(action).outcome;
            let is_accepted = !matches!(outcome, Outcome::Refused(_));
            assert_eq!(is_accepted, model.apply(step, now), "{step:?}: {outcome:?}");
            compare(&site, &model);
        }
    }
}
