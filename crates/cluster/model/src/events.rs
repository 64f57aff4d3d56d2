//! The stored events and their listeners.

pub mod command;
pub(crate) mod fsm;
pub mod reach;
pub mod record;
pub mod tables;

use std::collections::BTreeSet;

use fleet_core::{JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_store::{Error, StateRead};

use super::schedules;
use super::sites::SITES_MAX;
use crate::events::record::{Awaited, DeletedEvent, EventLog, EventOrigin, EventPlace, KeptEvent, Subscription};
use crate::events::tables::{
    DELETED_EVENTS, EVENT_LOG, EVENT_ORIGINS, EVENTS, EVENTS_BY_TYPE, LISTENERS, SUBSCRIPTIONS, TASK_EVENT_DEMAND,
};

/// Stands for all types among the awaited ones. No event has it.
pub const EVERY_TYPE: &str = "";

/// The range of stored events.
pub fn log(state: &impl StateRead) -> Result<EventLog, Error> {
    Ok(state.get(&EVENT_LOG, &())?.unwrap_or_default())
}

/// The subscriptions to events of other sites, by site name.
pub fn subscriptions(state: &impl StateRead) -> Result<Vec<(String, Subscription)>, Error> {
    state.scan(&SUBSCRIPTIONS, &(), None, SITES_MAX)
}

/// Whether robots should report tasks at `now`: a job or a schedule waits for such events, or a client requested them
/// within a day.
pub fn wants_tasks(state: &impl StateRead, now: Timestamp) -> Result<bool, Error> {
    if state.get(&TASK_EVENT_DEMAND, &())?.unwrap_or_default().until > now {
        return Ok(true);
    }
    is_any_awaited(state, &TaskMilestone::ALL.map(TaskMilestone::type_name))
}

/// Whether a parked job or a schedule waits for events of one of these types.
pub fn is_any_awaited(state: &impl StateRead, types: &[String]) -> Result<bool, Error> {
    for type_name in types {
        if !listeners(state, type_name, EventPlace(u64::MAX), 1)?.is_empty() {
            return Ok(true);
        }
    }
    schedules::wait_for_any(state, types)
}

/// Whether there is an unread event for `awaited`.
pub fn has_come(state: &impl StateRead, awaited: &Awaited) -> Result<bool, Error> {
    let (type_name, read) = (&awaited.type_name, awaited.read.0);
    if type_name == EVERY_TYPE {
        return Ok(log(state)?.last > read);
    }
    Ok(!state.scan(&EVENTS_BY_TYPE, type_name, Some(&(type_name.clone(), read)), 1)?.is_empty())
}

/// The place of the last event before job `number` was accepted.
pub fn before_job(state: &impl StateRead, number: u64) -> Result<u64, Error> {
    let log = log(state)?;
    let (mut low, mut high) = (log.first, log.last + 1);
    while low < high {
        let middle = low + (high - low) / 2;
        match state.get(&EVENTS, &middle)?.is_some_and(|event| event.jobs >= number) {
            true => high = middle,
            false => low = middle + 1,
        }
    }
    Ok(low - 1)
}

/// The latest deleted events of `types`, or of all types. Rarely, one belongs to another type.
pub fn deleted(state: &impl StateRead, types: Option<&BTreeSet<String>>) -> Result<Vec<DeletedEvent>, Error> {
    let Some(types) = types else {
        return Ok(state
            .scan(&DELETED_EVENTS, &(), None, DeletedEvent::GROUPS)?
            .into_iter()
            .map(|(_, event)| event)
            .collect());
    };
    types.iter().filter_map(|name| state.get(&DELETED_EVENTS, &DeletedEvent::group_of(name)).transpose()).collect()
}

/// At most `limit` events after the place `after`, in order; only those of `types` if given.
pub fn after(
    state: &impl StateRead,
    types: Option<&BTreeSet<String>>,
    after: u64,
    limit: usize,
) -> Result<Vec<(u64, KeptEvent)>, Error> {
    let Some(types) = types else { return state.scan(&EVENTS, &(), Some(&after), limit) };
    let mut places = Vec::new();
    for type_name in types {
        let rows = state.scan(&EVENTS_BY_TYPE, type_name, Some(&(type_name.clone(), after)), limit)?;
        places.extend(rows.into_iter().map(|((_, place), ())| place));
    }
    places.sort_unstable();
    places.truncate(limit);
    let mut events = Vec::with_capacity(places.len());
    for place in places {
        events.extend(state.get(&EVENTS, &place)?.map(|event| (place, event)));
    }
    Ok(events)
}

/// The latest `limit` events of a type or of [`EVERY_TYPE`], newest first.
pub fn latest(state: &impl StateRead, type_name: &str, limit: usize) -> Result<Vec<(u64, KeptEvent)>, Error> {
    if type_name == EVERY_TYPE {
        return state.range_back(&EVENTS, &0_u64, &u64::MAX, limit);
    }
    let mut events = Vec::new();
    for ((_, place), ()) in
        state.range_back(&EVENTS_BY_TYPE, &type_name.to_owned(), &(type_name.to_owned(), u64::MAX), limit)?
    {
        events.extend(state.get(&EVENTS, &place)?.map(|event| (place, event)));
    }
    Ok(events)
}

/// The origin of the event at `place`, if a job emitted it or the state machine created it, from command version 18 on.
/// The contents of other events name their origins.
pub fn origin(state: &impl StateRead, place: u64) -> Result<Option<EventOrigin>, Error> {
    state.get(&EVENT_ORIGINS, &place)
}

/// At most `limit` jobs that wait for a type of events and were parked before the event at `upto`. The job that was
/// parked first comes first.
pub fn listeners(state: &impl StateRead, type_name: &str, upto: EventPlace, limit: usize) -> Result<Vec<JobId>, Error> {
    let rows = state.scan(&LISTENERS, &type_name.to_owned(), None, limit)?;
    let earlier = rows.into_iter().take_while(|((_, after, _), ())| *after < upto.0);
    Ok(earlier.map(|((_, _, job), ())| job).collect())
}
