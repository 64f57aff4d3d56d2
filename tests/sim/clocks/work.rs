//! The work of the site with wrong clocks: payments with idempotency keys, waits, approvals, dead letters, events and a schedule.

use std::time::Duration;

use fleet_core::{Digest, Fence, JobId, SessionId, SiteName, Timestamp};
use fleet_model::approvals::record::{ApprovalRequest, EscalationLevel};
use fleet_model::command::{Action, Outcome};
use fleet_model::events::command::Publication;
use fleet_model::jobs::command::{Next, Records, ReleaseCause, Submission};
use fleet_model::jobs::queue;
use fleet_model::jobs::record::{JobState, JournalMark, JournalRecord};
use fleet_model::queues::command::QueueCommand;
use fleet_model::queues::record::{DEFAULT_QUEUE, Resolution, ResolutionKind};
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{CatchUp, Overlap, Schedule, SchedulePlan, Timing};
use fleet_model::{jobs, schedules};
use fleet_node::decisions::schedules::{DueTick, due_tick, earlier_tick};
use fleet_store::Content;

use super::judge::{JobFacts, Task};
use super::{ClockWorld, KEPT, START};
use crate::bugs::PlantedBug;
use crate::judge::Violation;
use crate::workflows;

const SCHEDULE: &str = "sim/clock";
/// The interval of the schedule.
pub(super) const INTERVAL: Duration = Duration::from_secs(4 * 60);
/// The lengths of waits and approvals, in minutes.
const DELAYS: [u64; 4] = [10, 60, 3 * 24 * 60, 14 * 24 * 60];
/// Most ticks that are processed in one step.
const TICKS_MAX: usize = 4;

fn submission(job: JobId) -> Submission {
    let mut submission = workflows::submission(job, 0, 10, SiteName::default());
    // So that one lost robot makes a dead letter.
    submission.spec.lost_max = 0;
    submission
}

/// Creates the schedule.
pub(super) fn create_schedule() -> Action {
    let submission = submission(JobId::default());
    let plan = SchedulePlan {
        timing: Timing::Every(u64::try_from(INTERVAL.as_millis()).expect("it is short")),
        spec: submission.spec,
        priority: submission.priority,
        input: submission.input,
        queue: DEFAULT_QUEUE.to_owned(),
        overlap: Overlap::Allow,
        catch_up: CatchUp::Last,
        catch_up_within_ms: 86_400_000,
        jitter_ms: 0,
        starts_at: None,
        ends_at: None,
        runs_max: None,
        calendar: String::new(),
    };
    Action::Schedule(Box::new(ScheduleCommand::Put {
        name: SCHEDULE.to_owned(),
        id: 7,
        plan,
        definition: submission.definition.expect("a submission has its definition"),
        next: Some(START.saturating_add(INTERVAL)),
        is_new: true,
        is_deployed: false,
        added: Default::default(),
    }))
}

impl ClockWorld {
    /// One minute of clients, scheduler and robots.
    pub(super) fn work(&mut self, leader: usize) -> Result<(), Violation> {
        self.act_as_client(leader)?;
        self.run_schedule(leader)?;

        let next_timer = queue::next_timer(&self.reader()).expect("the state can be read");
        if next_timer.is_some_and(|due| due <= self.times_of(leader).1) {
            self.commit(leader, Action::FireTimers);
        }
        let queued = queue::heads(&self.reader(), None, usize::MAX).expect("the state can be read");
        queued.into_iter().try_for_each(|(_, job)| self.run_job(leader, job))
    }

    pub(super) fn schedule(&self) -> Schedule {
        schedules::schedule(&self.reader(), SCHEDULE).expect("the state can be read").expect("it is never deleted")
    }

    fn act_as_client(&mut self, leader: usize) -> Result<(), Violation> {
        let delay = Duration::from_secs(60 * self.random.pick(&DELAYS).expect("there are some"));
        let known: Vec<JobId> = self.judge.jobs.keys().copied().collect();
        let earlier = self.random.pick(&known).copied();
        match self.random.below(100) {
            0..=7 => self.submit(leader, Task::Pay),
            8..=11 => self.submit(leader, Task::Wait(delay)),
            12..=14 => self.submit(leader, Task::Approve(delay)),
            15..=17 => self.submit(leader, Task::Crash),
            18..=21 => self.publish(leader),
            22..=31 => earlier.into_iter().for_each(|job| self.resolve(leader, job)),
            32..=46 => return earlier.map_or(Ok(()), |job| self.submit_again(leader, job)),
            _ => {}
        }
        Ok(())
    }

    fn submit(&mut self, leader: usize, task: Task) {
        let mut id = [0x20; 16];
        id[8..].copy_from_slice(&self.index.to_be_bytes());
        let job = JobId::from_bytes(id);
        self.say(&format!("{job} is submitted: {task:?}"));
        self.commit(leader, Action::Submit(Box::new(submission(job))));
        self.judge.jobs.insert(job, JobFacts::of(task));
    }

    /// A client repeats its request, as long as its idempotency key is promised to hold.
    fn submit_again(&mut self, leader: usize, job: JobId) -> Result<(), Violation> {
        if self.judge.jobs[&job].ages_since.is_some_and(|since| self.judge.running_time - since >= KEPT) {
            return Ok(());
        }
        let outcome = self.commit(leader, Action::Submit(Box::new(submission(job))));
        self.judge.check_repeat(job, &outcome)
    }

    fn resolve(&mut self, leader: usize, job: JobId) {
        if !self.judge.jobs[&job].is_open_dead_letter {
            return;
        }
        self.say(&format!("{job} is resolved"));
        let resolution = Resolution::of_operator(ResolutionKind::Resolved, self.times_of(leader).0, String::new());
        self.commit(leader, Action::Queue(Box::new(QueueCommand::Resolve { job, resolution })));
        self.judge.end(job);
    }

    fn publish(&mut self, leader: usize) {
        let key = Digest::of(&self.index.to_be_bytes());
        let event = Publication { type_name: "paid".to_owned(), key, content: Content::inline("{}") };
        self.commit(leader, Action::Publish(Box::new(event)));
    }

    fn run_schedule(&mut self, leader: usize) -> Result<(), Violation> {
        let (now, due_until) = self.times_of(leader);
        if std::mem::take(&mut self.must_rewind) && self.bug != Some(PlantedBug::ScheduleStaysAhead) {
            let schedule = self.schedule();
            if let Some(to) = earlier_tick(&schedule, now.max(self.logged().latest)).expect("the schedule is valid") {
                let (name, id, from) = (SCHEDULE.to_owned(), schedule.id, schedule.next);
                self.commit_own(leader, Action::Schedule(Box::new(ScheduleCommand::Rewind { name, id, from, to })));
            }
        }

        for _ in 0..TICKS_MAX {
            let schedule = self.schedule();
            let started = schedules::started_ticks(&self.reader(), SCHEDULE).expect("the state can be read");
            let due = due_tick(&schedule, &started, due_until).expect("the schedule is valid");
            let Some(DueTick { tick, starts, missed, next }) = due else { break };
            let command =
                ScheduleCommand::Tick { name: SCHEDULE.to_owned(), id: schedule.id, tick, starts, missed, next };
            let outcome = self.commit(leader, Action::Schedule(Box::new(command)));
            self.say(&format!("tick {tick}, starts {starts}: {outcome:?}"));
            if starts {
                self.judge.check_tick(tick, &outcome, self.real)?;
            }
        }
        Ok(())
    }

    /// Runs a queued job on a random robot that knows the site's time.
    fn run_job(&mut self, leader: usize, job: JobId) -> Result<(), Violation> {
        self.follow(leader);
        let awake = self.awake();
        let robot = self.random.pick(&awake).copied().unwrap_or(leader);
        let row = jobs::job(&self.reader(), job).expect("the state can be read").expect("it is queued");
        let session = SessionId { node: self.machines[robot].node, boot: self.index, number: 1 };
        let assigned = self.commit(leader, Action::Assign { job, attempt: row.attempt, session });
        let Outcome::Assigned { fence, .. } = assigned else { panic!("{job} is not assigned: {assigned:?}") };

        let (now, due_until) = self.times_of(robot);
        let facts = self.judge.jobs.entry(job).or_insert(JobFacts::of(Task::Pay)).clone();
        let next = match (facts.task, facts.due) {
            (Task::Crash, _) => {
                self.commit(leader, Action::Release { job, fence, cause: ReleaseCause::Lost });
                self.judge.jobs.entry(job).and_modify(|facts| facts.is_open_dead_letter = true);
                return Ok(());
            }
            (Task::Wait(delay) | Task::Approve(delay), None) => {
                self.judge.begin_delay(job, delay, now, self.real);
                self.park(leader, job, fence, facts.task, now.saturating_add(delay));
                return Ok(());
            }
            (Task::Wait(_), Some(due)) if due > due_until => Next::Park { wake_at: Some(due), inbox_read: 0 },
            _ => {
                self.say(&format!("{job} ends"));
                self.judge.check_end_of(job, self.real)?;
                Next::Complete { output: Content::inline("{}") }
            }
        };
        let records = Records { job, fence, from: row.journal_length, records: Vec::new(), next };
        self.commit(leader, Action::Record(Box::new(records)));
        Ok(())
    }

    /// Begins a wait until `due`, or opens an approval that nobody decides.
    fn park(&mut self, leader: usize, job: JobId, fence: Fence, task: Task, due: Timestamp) {
        let (mark, wake_at) = match task {
            Task::Approve(within) => {
                let level = EscalationLevel { by: Vec::new(), within_ms: u64::try_from(within.as_millis()).ok() };
                let request = ApprovalRequest {
                    approval: JobId::of_child(job, "ask"),
                    task: "/do/0/ask".to_owned(),
                    title: "Pay?".to_owned(),
                    description: String::new(),
                    form: None,
                    remind_ms: None,
                    levels: vec![level],
                };
                (JournalMark::ApprovalAsked(Box::new(request)), None)
            }
            _ => (JournalMark::Plain, Some(due)),
        };
        let records = vec![JournalRecord { node: None, mark, event: Content::inline("{}") }];
        let records = Records { job, fence, from: 0, records, next: Next::Park { wake_at, inbox_read: 0 } };
        let outcome = self.commit(leader, Action::Record(Box::new(records)));
        assert!(matches!(outcome, Outcome::Recorded { state: JobState::Waiting, .. }), "{outcome:?}");
    }
}
