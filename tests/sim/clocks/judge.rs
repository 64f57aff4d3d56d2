//! Judges the site with wrong clocks by the real time, which no node knows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use fleet_core::invariant::Invariant;
use fleet_core::{JobId, Timestamp};
use fleet_model::command::Outcome;
use fleet_model::time::command::TimeCommand;
use fleet_model::{events, jobs};
use fleet_replication::timekeeper::{LoggedTime, PROBATION};

use super::work::INTERVAL;
use super::{ClockWorld, KEPT, STEP};
use crate::judge::{Law, Violation, broken};
use crate::message::Situation;

/// What a job does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Task {
    Pay,
    Wait(Duration),
    /// It ends when its approval expires.
    Approve(Duration),
    /// It becomes a dead letter.
    Crash,
}

/// What the judge knows of a job that the site should have.
#[derive(Clone, Debug)]
pub(super) struct JobFacts {
    pub(super) task: Task,
    /// The end of its delay in the site's time.
    pub(super) due: Option<Timestamp>,
    /// The same in real time, unless the site's time was behind when the delay began.
    really_due: Option<Timestamp>,
    pub(super) is_open_dead_letter: bool,
    /// The running time of the site when the job ended or was resolved.
    pub(super) ages_since: Option<Duration>,
}

impl JobFacts {
    pub(super) fn of(task: Task) -> Self {
        Self { task, due: None, really_due: None, is_open_dead_letter: false, ages_since: None }
    }
}

/// The judge.
#[derive(Debug, Default)]
pub(crate) struct ClockJudge {
    /// The real time in which any machine ran.
    pub(super) running_time: Duration,
    pub(super) jobs: BTreeMap<JobId, JobFacts>,
    started_ticks: BTreeSet<Timestamp>,
    /// The real time at which a tick last had its turn.
    last_tick_at: Timestamp,
    /// The real time since which the leader has seen a gap in the log.
    gap_since: Option<Timestamp>,
    /// Whether most clocks, or one for a whole probation, have shown the wrong time that the site now has.
    is_misled: bool,
    pub(crate) seen: BTreeMap<Situation, u64>,
}

impl ClockJudge {
    pub(super) fn see(&mut self, situation: Situation) {
        *self.seen.entry(situation).or_default() += 1;
    }

    /// `job` begins to age.
    pub(super) fn end(&mut self, job: JobId) {
        let facts = self.jobs.get_mut(&job).expect("the job is known");
        facts.is_open_dead_letter = false;
        facts.ages_since = Some(self.running_time);
    }

    /// `job` begins a `delay` at the site's time `now`.
    pub(super) fn begin_delay(&mut self, job: JobId, delay: Duration, now: Timestamp, real: Timestamp) {
        let facts = self.jobs.get_mut(&job).expect("the job is known");
        facts.due = Some(now.saturating_add(delay));
        facts.really_due = (now >= real).then(|| real.saturating_add(delay));
    }

    pub(super) fn check_end_of(&mut self, job: JobId, real: Timestamp) -> Result<(), Violation> {
        self.end(job);
        match self.jobs[&job].really_due {
            Some(due) if real < due && !self.is_misled => {
                broken(Law::NothingFiresEarly, format!("{job} was due at {due}, and has ended at {real}"))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn check_repeat(&self, job: JobId, outcome: &Outcome) -> Result<(), Violation> {
        match outcome {
            Outcome::Submitted { created: false, .. } => Ok(()),
            _ => broken(Law::NothingExpiresEarly, format!("the repeated request for {job} pays again: {outcome:?}")),
        }
    }

    /// A tick that should start a job had this `outcome`.
    pub(super) fn check_tick(&mut self, tick: Timestamp, outcome: &Outcome, real: Timestamp) -> Result<(), Violation> {
        let law = Law::Promise(Invariant::OneTickOneFiring);
        match outcome {
            Outcome::Refused(_) => return Ok(()),
            Outcome::Submitted { .. } if !self.started_ticks.insert(tick) => {
                return broken(law, format!("tick {tick} has started twice"));
            }
            Outcome::Submitted { .. } => {}
            _ if self.started_ticks.contains(&tick) => self.see(Situation::TickFiredEarly),
            _ => return broken(law, format!("tick {tick} is skipped, but has never started")),
        }
        self.last_tick_at = real;
        Ok(())
    }
}

impl ClockWorld {
    /// Notes whether the site has an excuse for the time that its leader believes after a round.
    pub(super) fn note_belief(&mut self, leader: usize, logged: &LoggedTime, command: Option<TimeCommand>) {
        let now = self.times_of(leader).0;
        let seats = if self.voters == 1 { self.machines.len() } else { self.voters };
        let agreeing = self.awake().into_iter().filter(|index| self.clocks_of(*index).time == now).count();
        let has_majority = agreeing >= 2 && agreeing > seats / 2;

        let has_gap = logged.timeline.is_some_and(|timeline| timeline.gap.is_some());
        self.judge.gap_since = has_gap.then(|| self.judge.gap_since.unwrap_or(self.real));
        let has_waited = self.judge.gap_since.is_some_and(|since| self.real.saturating_since(since) >= PROBATION);
        let ends_probation = has_waited && matches!(command, Some(TimeCommand::AcceptGap { .. }));
        if ends_probation {
            self.judge.see(Situation::ProbationEnded);
        }

        self.judge.is_misled = now > self.real && (self.judge.is_misled || has_majority || ends_probation);
    }

    /// Checks that everything that the site has deleted was old enough.
    pub(super) fn check_deletions(&mut self) -> Result<(), Violation> {
        let reader = self.reader();
        if events::log(&reader).expect("the state can be read").first > 1 {
            return broken(Law::NothingExpiresEarly, "an event is deleted within hours".to_owned());
        }

        let is_gone = |job: &&JobId| jobs::job(&reader, **job).expect("the state can be read").is_none();
        let gone: Vec<JobId> = self.judge.jobs.keys().filter(is_gone).copied().collect();
        for job in gone {
            let age = self.judge.jobs.remove(&job).and_then(|facts| Some(self.judge.running_time - facts.ages_since?));
            if age.is_none_or(|age| age < KEPT) {
                return broken(Law::NothingExpiresEarly, format!("{job} is deleted at the age {age:?}"));
            }
            self.judge.see(Situation::JobExpired);
        }
        Ok(())
    }

    /// Checks the site after all clocks have been right for a while.
    pub(super) fn check_end(&mut self) -> Result<(), Violation> {
        if self.real.saturating_since(self.judge.last_tick_at) > INTERVAL + STEP {
            let detail =
                format!("the schedule is silent since {}: {:?}", self.judge.last_tick_at, self.schedule().next);
            return broken(Law::TimeHeals, detail);
        }

        let leader = self.leader.expect("all machines run");
        let own = self.clocks_of(leader);
        let report = self.keeper(leader).report(own);
        let has_second_opinion = self.machines.len() > 1 || self.has_time_server;
        if report.time != self.real && (has_second_opinion || report.wrong_clocks.is_empty()) {
            return broken(Law::TimeHeals, format!("the site's time stays wrong: {report:?}"));
        }
        Ok(())
    }
}
