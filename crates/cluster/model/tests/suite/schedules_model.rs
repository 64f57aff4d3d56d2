//! A simple model of a schedule and the state machine give equal results for random commands, and a repeated command
//! changes nothing.

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::jobs::record::StopCause;
use fleet_model::schedules;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{Overlap, Schedule, SchedulePlan, Timing};
use proptest::prelude::{Just, ProptestConfig, Strategy, prop, prop_oneof, proptest};
use proptest::sample::select;

use crate::schedules::{ID, NAME, command, plan, put, tick};
use crate::test_site::{TestSite, check_consistency, job_id, strip_latest};

#[derive(Clone, Debug)]
enum Step {
    Tick,
    /// Passes over some ticks.
    Miss(u64),
    /// One of the running jobs ends.
    End(usize),
    Pause(bool),
    Trigger,
    Change(Overlap),
}

fn any_overlap() -> impl Strategy<Value = Overlap> {
    select(vec![Overlap::Queue, Overlap::Allow, Overlap::Skip, Overlap::CancelPrevious])
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        8 => Just(Step::Tick),
        1 => (1_u64..5).prop_map(Step::Miss),
        5 => (0_usize..4).prop_map(Step::End),
        1 => Just(Step::Pause(true)),
        2 => Just(Step::Pause(false)),
        1 => Just(Step::Trigger),
        1 => any_overlap().prop_map(Step::Change),
    ]
}

/// The schedule in the model. Its ticks are 1, 2, 3 and so on.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Model {
    overlap: Overlap,
    runs_max: Option<u64>,
    is_paused: bool,
    next: Option<u64>,
    pending: Option<u64>,
    running: BTreeSet<JobId>,
    started: u64,
    skipped: u64,
    missed: u64,
}

impl Model {
    fn start(&mut self, job: JobId) {
        assert!(self.running.insert(job));
        self.started += 1;
    }

    fn may_run(&self) -> bool {
        !self.is_paused && self.runs_max.is_none_or(|max| self.started < max)
    }

    fn move_to(&mut self, next: u64) {
        self.next = self.may_run().then_some(next);
    }

    fn tick(&mut self, at: u64) {
        let job = JobId::of_tick(ID, at);
        match self.overlap {
            _ if self.running.is_empty() => self.start(job),
            Overlap::Allow => self.start(job),
            Overlap::CancelPrevious => {
                self.running.clear();
                self.start(job);
            }
            Overlap::Queue if self.pending.is_none() => self.pending = Some(at),
            Overlap::Queue | Overlap::Skip | Overlap::Drop => self.skipped += 1,
        }
        self.move_to(at + 1);
    }

    fn end(&mut self, job: JobId) {
        self.running.remove(&job);
        if self.running.is_empty()
            && let Some(at) = self.pending.take()
        {
            match self.may_run() {
                true => self.start(JobId::of_tick(ID, at)),
                false => self.skipped += 1,
            }
            self.next = self.next.filter(|_| self.may_run());
        }
    }

    fn pause(&mut self, is_paused: bool, next: u64) {
        if self.is_paused == is_paused {
            return;
        }
        self.is_paused = is_paused;
        self.skipped += u64::from(self.pending.take().is_some());
        self.move_to(next);
    }

    fn trigger(&mut self, job: JobId) {
        self.start(job);
        if let Some(next) = self.next {
            self.move_to(next);
        }
    }

    fn change(&mut self, overlap: Overlap, next: u64) {
        if self.overlap != overlap {
            self.overlap = overlap;
            self.move_to(next);
        }
    }
}

/// The same data from the state.
fn read(site: &TestSite) -> Model {
    let reader = site.reader();
    let schedule: Schedule = schedules::schedule(&reader, NAME).unwrap().unwrap();
    Model {
        overlap: schedule.plan.overlap,
        runs_max: schedule.plan.runs_max,
        is_paused: schedule.is_paused,
        next: schedule.next.map(|next| next.0),
        pending: schedule.pending,
        running: schedules::running(&reader, NAME, 1_000).unwrap().into_iter().collect(),
        started: schedule.counts.started,
        skipped: schedule.counts.skipped,
        missed: schedule.counts.missed,
    }
}

fn settings(overlap: Overlap, runs_max: Option<u64>) -> SchedulePlan {
    SchedulePlan { runs_max, ..plan(Timing::Every(1), overlap) }
}

/// Changes the model and returns the command for the state machine. `upcoming` is the first tick that was not used yet.
fn take(model: &mut Model, step: &Step, upcoming: u64, number: u8) -> Option<Action> {
    let name = NAME.to_owned();
    match step {
        Step::Tick => {
            model.next?;
            model.tick(upcoming);
            Some(tick(upcoming, Some(upcoming + 1)))
        }
        Step::Miss(missed) => {
            model.next?;
            model.missed += missed;
            model.move_to(upcoming + missed);
            let (at, next) = (Timestamp(upcoming), Some(Timestamp(upcoming + missed)));
            Some(command(ScheduleCommand::Tick { name, id: ID, tick: at, starts: false, missed: *missed, next }))
        }
        Step::End(place) => {
            let job = *model.running.iter().nth(*place)?;
            model.end(job);
            Some(Action::Stop { job, cause: StopCause::Cancel })
        }
        Step::Pause(is_paused) => {
            model.pause(*is_paused, upcoming);
            Some(command(ScheduleCommand::Pause {
                name,
                is_paused: *is_paused,
                next: Some(Timestamp(upcoming)),
                added: Default::default(),
            }))
        }
        Step::Trigger => {
            model.trigger(job_id(number));
            Some(command(ScheduleCommand::Trigger { name, job: job_id(number) }))
        }
        Step::Change(overlap) => {
            model.change(*overlap, upcoming);
            Some(put(settings(*overlap, model.runs_max), Some(upcoming), false))
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn schedule_matches_the_model_for_random_commands(
        steps in prop::collection::vec(any_step(), 1..60),
        overlap in any_overlap(),
        runs_max in prop::option::of(1_u64..30),
    ) {
        let mut site = TestSite::new();
        site.must(put(settings(overlap, runs_max), Some(1), true));
        let mut model = Model { overlap, runs_max, next: Some(1), ..Model::default() };
        let mut upcoming = 1;
        for (number, step) in (1..).zip(&steps) {
            let Some(action) = take(&mut model, step, upcoming, number) else { continue };
            upcoming += match step {
                Step::Tick => 1,
                Step::Miss(missed) => *missed,
                _ => 0,
            };
            let first = site.propose(action.clone()).outcome;
            assert!(!matches!(first, Outcome::Refused(_)), "{step:?}: {first:?}");
            assert_eq!(read(&site), model, "after {step:?}");
            let rows = strip_latest(site.rows());
            site.propose(action);
            assert_eq!(strip_latest(site.rows()), rows, "{step:?} was repeated");
        }
        check_consistency(&site.reader());
    }
}
