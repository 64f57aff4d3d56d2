//! Starts the jobs of schedules on the leader: proposes due ticks, and wakes the readers of events.
//!
//! The decisions are in [`crate::decisions::schedules`]. The state machine refuses a proposal if the schedule has moved on, so a
//! repeated or late one has no effect. Each schedule has at most one task at a time.

pub(crate) mod event_reader;
mod rewinding;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use fleet_core::limits::{LISTENED_TYPES_MAX, SCHEDULED_JOBS_MAX, SCHEDULES_MAX};
use fleet_core::{Clock, Timestamp};
use fleet_model::command::{Action, Refusal};
use fleet_model::events::EVERY_TYPE;
use fleet_model::schedules::command::ScheduleCommand;
use fleet_model::schedules::record::OccurrenceResult;
use fleet_model::{events, jobs, schedules};
use fleet_store::StateReader;
use metrics::{counter, histogram};
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinSet};

use super::actor::SchedulerState;
use crate::Error;
use crate::decisions::schedules::{DueTick, due_tick, must_wait};
use crate::ports::Group;

/// Most ticks proposed at once.
const TICKS_PER_TURN_MAX: usize = 2_048;
/// Most new events whose readers are found by type. After more of them, all readers are woken.
const EVENTS_PER_TURN_MAX: usize = 256;
/// Pause of a schedule after an error.
const RETRY_AFTER: Duration = Duration::from_secs(1);
/// The interval at which a tick that waits for earlier jobs looks whether they have ended.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// The tasks of the schedules during one leadership. Dropping it cancels them.
#[derive(Debug, Default)]
pub(super) struct ScheduleTasks {
    ticks: JoinSet<()>,
    /// The task of each schedule whose tick is being processed.
    firing: BTreeMap<String, AbortHandle>,
    /// Readers of events. They end when their schedule no longer waits for events, and return its name.
    readers: JoinSet<String>,
    wakers: BTreeMap<String, Arc<Notify>>,
    /// The last event that was seen; `None` before the first turn.
    seen: Option<u64>,
    /// Whether schedules and events are unchanged since the last turn.
    is_current: bool,
    /// The next tick of any schedule.
    next_due: Option<Timestamp>,
    /// The search for schedules that wait too long; `None` if it must run, because the site's time may have been set back.
    rewinding: Option<AbortHandle>,
}

impl SchedulerState {
    /// Starts the tasks for due ticks and new events.
    pub(super) fn run_schedules(&mut self) -> Result<(), Error> {
        let Some(leader_state) = &mut self.leader_state else { return Ok(()) };
        let (group, clock) = (&self.arguments.group, &self.arguments.clock);
        let tasks = &mut leader_state.schedules;
        if tasks.rewinding.is_none() {
            tasks.rewinding = Some(tasks.ticks.spawn(rewinding::run(Arc::clone(group), Arc::clone(clock))));
        }

        // Before the state is read: it then contains the results of the ended tasks.
        let ended = tasks.take_ended();
        if ended.is_empty() && tasks.may_rest(clock.due_until()) {
            return Ok(());
        }
        let reader = group.reader()?;
        tasks.next_due = schedules::next_due(&reader).map_err(Error::store("read the next tick"))?;
        tasks.fire_ticks(&reader, group, clock)?;
        tasks.wake_readers(&reader, group, ended)?;
        tasks.is_current = true;
        Ok(())
    }
}

impl ScheduleTasks {
    /// A schedule has changed, or there is a new event.
    pub(super) fn note_change(&mut self) {
        self.is_current = false;
    }

    /// The site's time may have been set back.
    pub(super) fn note_set_back(&mut self) {
        self.note_change();
        if let Some(outdated) = self.rewinding.take() {
            outdated.abort();
        }
    }

    /// Whether the state need not be read: it is unchanged, all ticks were processed, and none is due.
    fn may_rest(&self, now: Timestamp) -> bool {
        self.is_current && self.firing.is_empty() && self.next_due.is_none_or(|due| due > now)
    }

    /// Forgets ended tasks. Returns the schedules whose readers have ended.
    fn take_ended(&mut self) -> Vec<String> {
        while self.ticks.try_join_next().is_some() {}
        self.firing.retain(|_, task| !task.is_finished());
        let mut ended = Vec::new();
        while let Some(result) = self.readers.try_join_next() {
            match result {
                Ok(name) => ended.push(name),
                Err(panic) => {
                    tracing::error!(%panic, "a reader of events has panicked; all tasks of schedules start again");
                    *self = Self::default();
                    return Vec::new();
                }
            }
        }
        for name in &ended {
            self.wakers.remove(name);
        }
        ended
    }

    fn fire_ticks(
        &mut self,
        reader: &StateReader,
        group: &Arc<dyn Group>,
        clock: &Arc<dyn Clock>,
    ) -> Result<(), Error> {
        let limit = TICKS_PER_TURN_MAX + self.firing.len();
        let due = schedules::due(reader, clock.due_until(), limit).map_err(Error::store("read the due ticks"))?;
        for (_, name) in due {
            if !self.firing.contains_key(&name) {
                let task = self.ticks.spawn(fire(Arc::clone(group), Arc::clone(clock), name.clone()));
                self.firing.insert(name, task);
            }
        }
        Ok(())
    }

    /// Wakes the readers that wait for new events, and starts missing ones.
    fn wake_readers(&mut self, reader: &StateReader, group: &Arc<dyn Group>, ended: Vec<String>) -> Result<(), Error> {
        let read = |result| Error::store("find schedules for events")(result);
        let last = events::log(reader).map_err(read)?.last;
        let seen = self.seen.replace(last);
        let mut names = BTreeSet::new();
        // A schedule may wait for events again since its reader ended.
        for name in ended {
            let schedule = schedules::schedule(reader, &name).map_err(read)?;
            let gate = jobs::site(reader).map_err(read)?.gate;
            if schedule.is_some_and(|schedule| !schedule.awaited_types(gate).is_empty()) {
                names.insert(name);
            }
        }
        if seen != Some(last) {
            names.extend(waiting_since(reader, seen, last).map_err(read)?);
        }
        for name in names {
            if let Some(waker) = self.wakers.get(&name) {
                waker.notify_one();
                continue;
            }
            let waker = Arc::new(Notify::new());
            self.readers.spawn(event_reader::follow(Arc::clone(group), name.clone(), Arc::clone(&waker)));
            self.wakers.insert(name, waker);
        }
        Ok(())
    }
}

/// The schedules that wait for an event after `seen`; all that wait for events if there are too many.
fn waiting_since(reader: &StateReader, seen: Option<u64>, last: u64) -> Result<Vec<String>, fleet_store::Error> {
    let all = usize::try_from(SCHEDULES_MAX).unwrap_or(usize::MAX);
    let new = seen.filter(|seen| last.saturating_sub(*seen) <= EVENTS_PER_TURN_MAX as u64);
    let Some(seen) = new else { return schedules::waiting_for_events(reader, all * LISTENED_TYPES_MAX) };
    let events = events::after(reader, None, seen, EVENTS_PER_TURN_MAX)?;
    let mut types: BTreeSet<String> = events.into_iter().map(|(_, event)| event.type_name).collect();
    types.insert(EVERY_TYPE.to_owned());
    let mut names = Vec::new();
    for type_name in types {
        names.extend(schedules::waiting_for(reader, &type_name, all)?);
    }
    Ok(names)
}

/// Processes the due tick of a schedule.
async fn fire(group: Arc<dyn Group>, clock: Arc<dyn Clock>, name: String) {
    if let Err(error) = try_fire(&*group, &*clock, &name).await {
        let error = fleet_core::error::chain(&error);
        tracing::warn!(schedule = %name, %error, "cannot process a tick of a schedule");
        tokio::time::sleep(RETRY_AFTER).await;
    }
}

async fn try_fire(group: &dyn Group, clock: &dyn Clock, name: &str) -> Result<(), Error> {
    let (id, due) = loop {
        match find_due(group, clock.due_until(), name)? {
            Found::Nothing => return Ok(()),
            Found::Waiting => tokio::time::sleep(LOOK_EVERY).await,
            Found::Due(id, due) => break (id, due),
        }
    };
    let DueTick { tick, starts, missed, next } = due;
    let command = ScheduleCommand::Tick { name: name.to_owned(), id, tick, starts, missed, next };
    let outcome = group.propose(Action::Schedule(Box::new(command))).await?;
    match outcome.accepted() {
        Ok(_) => {}
        // An earlier proposal was applied, or an operator changed the schedule.
        Err(Refusal::ObjectChanged { .. } | Refusal::ObjectUnknown { .. }) => return Ok(()),
        Err(refusal) => return Err(Error::Refused { operation: "process a tick", refusal }),
    }
    if starts {
        histogram!("fleet_schedule_lateness_seconds").record(clock.now().saturating_since(tick).as_secs_f64());
        counter!("fleet_schedule_ticks_total", "result" => result_of(group, name, tick)?).increment(1);
    } else {
        counter!("fleet_schedule_ticks_total", "result" => "missed").increment(missed);
    }
    Ok(())
}

/// The next tick of a schedule.
enum Found {
    /// It is not due.
    Nothing,
    /// It waits for the end of earlier jobs.
    Waiting,
    /// The id of the schedule, and the decision.
    Due(u128, DueTick),
}

fn find_due(group: &dyn Group, now: Timestamp, name: &str) -> Result<Found, Error> {
    let reader = group.reader()?;
    let schedule = schedules::schedule(&reader, name).map_err(Error::store("read a schedule"))?;
    let Some(schedule) = schedule else { return Ok(Found::Nothing) };
    let started = schedules::started_ticks(&reader, name).map_err(Error::store("read the ticks of a schedule"))?;
    let Some(due) = due_tick(&schedule, &started, now)? else { return Ok(Found::Nothing) };
    let max = usize::try_from(SCHEDULED_JOBS_MAX).unwrap_or(usize::MAX);
    let running = schedules::running(&reader, name, max).map_err(Error::store("read the jobs of a schedule"))?;
    // Missed ticks wait too, so that they are counted at once and not one by one.
    Ok(if must_wait(&schedule, running.len()) { Found::Waiting } else { Found::Due(schedule.id, due) })
}

/// The recorded result of a tick, as a label.
fn result_of(group: &dyn Group, name: &str, tick: Timestamp) -> Result<&'static str, Error> {
    let schedule = schedules::schedule(&group.reader()?, name).map_err(Error::store("read a schedule"))?;
    let recent = schedule.map(|schedule| schedule.recent).unwrap_or_default();
    Ok(match recent.iter().rfind(|occurrence| occurrence.tick == tick.0).map(|occurrence| &occurrence.result) {
        Some(OccurrenceResult::Pending) => "pending",
        Some(OccurrenceResult::Overlapped) => "overlapped",
        Some(OccurrenceResult::LimitReached) => "limit-reached",
        Some(OccurrenceResult::Refused) => "refused",
        Some(OccurrenceResult::FiredEarly) => "fired-early",
        Some(OccurrenceResult::Started(_) | OccurrenceResult::Missed { .. }) | None => "started",
    })
}
