//! Schedules in the simulation: each site has one, and its leaders process the ticks with the production decisions.
//!
//! A leader proposes a due tick again until it is applied, so the log has many repeated ticks.

use fleet_core::invariant::Invariant;
use fleet_core::{JobId, SiteName, Timestamp};
use fleet_model::command::{Action, Outcome};
use fleet_model::queues::record::DEFAULT_QUEUE;
use fleet_model::schedules;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::{CatchUp, Overlap, Schedule, SchedulePlan, Timing};
use fleet_model::schedules::tables::SCHEDULES;
use fleet_node::decisions::schedules::{DueTick, due_tick};
use fleet_store::{Error, StateTransaction};

use crate::group::GroupPart;
use crate::judge::{Law, Violation, broken};
use crate::message::Step;
use crate::scheduler::Reply;
use crate::workflows;

const NAME: &str = "sim/workflow-0";
/// Five seconds after the start of the simulation.
const FIRST: Timestamp = Timestamp(1_767_225_605_000);
const INTERVAL_MS: u64 = 5_000;

fn command(command: ScheduleCommand) -> Action {
    Action::Schedule(Box::new(command))
}

/// Creates the schedule of `site`.
pub(crate) fn create(site: SiteName) -> Action {
    // Real ids are random, so two sites never create the same job.
    let id = site.as_str().bytes().fold(0, |id: u128, byte| id << 8 | u128::from(byte));
    let submission = workflows::submission(JobId::default(), 0, 10, site);
    let plan = SchedulePlan {
        timing: Timing::Every(INTERVAL_MS),
        spec: submission.spec,
        priority: submission.priority,
        input: submission.input,
        queue: DEFAULT_QUEUE.to_owned(),
        overlap: Overlap::Queue,
        catch_up: CatchUp::Last,
        catch_up_within_ms: 86_400_000,
        jitter_ms: 0,
        starts_at: Some(FIRST),
        ends_at: None,
        runs_max: None,
        calendar: String::new(),
    };
    command(ScheduleCommand::Put {
        name: NAME.to_owned(),
        id,
        plan,
        definition: submission.definition.expect("a submission has its definition"),
        next: Some(FIRST),
        is_new: true,
        is_deployed: false,
        added: Default::default(),
    })
}

/// Deletes the schedule of a site, so that all jobs end.
pub(crate) fn delete() -> Action {
    command(ScheduleCommand::Delete { name: NAME.to_owned(), only_deployed: false })
}

/// Proposes the due tick of a leader's site.
pub(crate) fn tick(step: &mut Step<'_>, group: &mut GroupPart) {
    let schedule = schedules::schedule(&group.reader(), NAME).expect("the state can be read");
    let Some(schedule) = schedule else { return };
    let started = schedules::started_ticks(&group.reader(), NAME).expect("the state can be read");
    let due = due_tick(&schedule, &started, step.wall).expect("the schedule is valid");
    if let Some(DueTick { tick, starts, missed, next }) = due {
        let name = NAME.to_owned();
        let tick = ScheduleCommand::Tick { name, id: schedule.id, tick, starts, missed, next };
        group.propose(step, command(tick), Reply::Nobody);
    }
}

/// The planted bug: a leader fires a tick that another one has fired, with another job.
pub(crate) fn fire_again(state: &mut StateTransaction<'_>, command: &mut ScheduleCommand) -> Result<(), Error> {
    let ScheduleCommand::Tick { name, id, tick, .. } = command else { return Ok(()) };
    match schedules::schedule(state, name)? {
        Some(schedule) if schedule.next != Some(*tick) => {
            *id = schedule.id + 1;
            state.put(&SCHEDULES, name, &Schedule { id: *id, next: Some(*tick), ..schedule })
        }
        _ => Ok(()),
    }
}

/// The next tick of a site's schedule according to the log.
#[derive(Debug, Default)]
pub(crate) struct NextTick(Option<Timestamp>);

impl NextTick {
    /// Checks that an accepted command processes exactly the next tick.
    pub(crate) fn check(&mut self, command: &ScheduleCommand, outcome: &Outcome) -> Result<(), Violation> {
        match command {
            ScheduleCommand::Put { next, .. } if *outcome == Outcome::Done => self.0 = *next,
            ScheduleCommand::Tick { tick, next, .. } => {
                if self.0 != Some(*tick) {
                    let detail = format!("tick {tick} was processed, but the next one was {:?}", self.0);
                    return broken(Law::Promise(Invariant::OneTickOneFiring), detail);
                }
                self.0 = *next;
            }
            _ => {}
        }
        Ok(())
    }
}
