//! The site's events: storing them for some time, and queueing the parked jobs that listen for them.
//!
//! Invariants: stored places have no gaps. A job has listener rows exactly while it is parked to listen, and no awaited
//! event has arrived since. So the listeners of a type are found without reading other parked jobs.

pub(crate) mod lifecycle;
pub(crate) mod subscriptions;

use fleet_core::limits::{
    EVENT_RETENTION, EVENTS_BYTES_MAX, EVENTS_EVICTED_PER_EVENT_MAX, LISTENED_TYPES_MAX, LISTENERS_PER_ENTRY_MAX,
};
use fleet_core::{Digest, JobId, Timestamp};
use fleet_journal::lifecycle::TaskMilestone;
use fleet_store::{Content, Error, StateRead};

use crate::command::Outcome;
use crate::events::EVERY_TYPE;
use crate::events::command::Publication;
use crate::events::record::{
    Awaited, DeletedEvent, EventLog, EventOrigin, EventPlace, KeptEvent, Listening, OriginKind,
};
use crate::events::tables::{
    DELETED_EVENTS, EVENT_KEYS, EVENT_LOG, EVENT_ORIGINS, EVENTS, EVENTS_BY_TYPE, LISTENERS, LISTENING, WAKING,
};
use crate::fsm::Event;
use crate::fsm::scope::{Halt, Scope};
use crate::jobs::chains;
use crate::jobs::fsm::holder::park;
use crate::jobs::fsm::transition::Transition;
use crate::jobs::record::chain::is_of_requests;
use crate::jobs::record::{JobState, Reason};
use crate::{events, jobs, schedules, since};

/// Types in the reason of a listening job.
const TYPES_NAMED_MAX: usize = 4;
/// Every member writes this text into its state, so it must never change.
const REQUEST_AWAITED: &str = "waits for a request";

/// Stores the events of a sender, all or none. The sender is refused if a schedule has no room for the start of a new event.
pub(crate) fn receive(scope: &mut Scope<'_, '_>, publications: &[Publication]) -> Result<Outcome, Halt> {
    if scope.site.gate >= since::WAITING_STARTS {
        let client = EventOrigin { kind: OriginKind::Client, name: String::new(), namespace: String::new() };
        for Publication { type_name, key, .. } in publications {
            // Robots report their tasks only once.
            if TaskMilestone::of_type(type_name).is_none() && scope.transaction.get(&EVENT_KEYS, key)?.is_none() {
                schedules::fsm::backlog::check_readers(scope, type_name, &client)?;
            }
        }
    }
    publish_all(scope, publications)
}

/// Stores an event from outside, unless it is already stored.
pub(crate) fn publish(scope: &mut Scope<'_, '_>, publication: &Publication) -> Result<Outcome, Halt> {
    let Publication { type_name, key, content } = publication;
    if let Some(place) = scope.transaction.get(&EVENT_KEYS, key)? {
        return Ok(Outcome::Published { place });
    }
    let is_of_task = TaskMilestone::of_type(type_name).is_some();
    if is_of_task && !has_room_for_tasks(scope)? {
        return Ok(Outcome::Published { place: EventPlace(events::log(scope.transaction)?.last) });
    }
    Ok(Outcome::Published { place: keep(scope, type_name, Some(*key), content)? })
}

/// Whether another event about a task may be stored. Such events use at most half of the space. The newest ones replace
/// older ones of their kind, but no other event of the last day.
fn has_room_for_tasks(scope: &mut Scope<'_, '_>) -> Result<bool, Error> {
    let mut log = events::log(scope.transaction)?;
    if log.bytes <= EVENTS_BYTES_MAX / 2 {
        return Ok(true);
    }
    for _ in 0..EVENTS_EVICTED_PER_EVENT_MAX {
        let Some(oldest) = scope.transaction.get(&EVENTS, &log.first)? else { break };
        let may_go = TaskMilestone::of_type(&oldest.type_name).is_some() || has_expired(scope, &oldest);
        if log.bytes <= EVENTS_BYTES_MAX / 2 || log.first == log.last || !may_go {
            break;
        }
        forget_oldest(scope, &mut log, oldest)?;
    }
    scope.transaction.put(&EVENT_LOG, &(), &log)?;
    Ok(log.bytes <= EVENTS_BYTES_MAX / 2)
}

/// Stores several events from outside. Nothing refuses them here, so either all are stored, or the store fails.
pub(crate) fn publish_all(scope: &mut Scope<'_, '_>, publications: &[Publication]) -> Result<Outcome, Halt> {
    let mut outcome = Outcome::Unchanged;
    for publication in publications {
        outcome = publish(scope, publication)?;
    }
    Ok(outcome)
}

/// Stores an event that `job` emitted, or that is about `job`, with its origin.
pub(crate) fn keep_of_job(
    scope: &mut Scope<'_, '_>,
    (kind, job): (OriginKind, JobId),
    type_name: &str,
    content: &Content,
) -> Result<(), Halt> {
    let place = keep(scope, type_name, None, content)?;
    if scope.site.gate >= since::TEAMS {
        let spec = jobs::spec(scope.transaction, job)?;
        let author = spec.as_ref().map(|spec| spec.principal.author()).unwrap_or_default();
        let kind = if kind == OriginKind::Job && author.is_team { OriginKind::Team } else { kind };
        // An author that may not deploy to the namespace could have chosen that of any team.
        let is_proven = kind == OriginKind::Fleet || author.is_trusted || scope.site.gate < since::GRANTS;
        let namespace = spec.filter(|_| is_proven).map(|spec| spec.workflow.namespace).unwrap_or_default();
        let origin = EventOrigin { kind, name: job.to_string(), namespace };
        scope.transaction.put(&EVENT_ORIGINS, &place.0, &origin)?;
    }
    Ok(())
}

/// Stores an event and wakes its listeners. A repeat from outside is recognized by its `key`.
pub(crate) fn keep(
    scope: &mut Scope<'_, '_>,
    type_name: &str,
    key: Option<Digest>,
    content: &Content,
) -> Result<EventPlace, Halt> {
    let mut log = events::log(scope.transaction)?;
    log.last += 1;
    let event = KeptEvent {
        type_name: type_name.to_owned(),
        at: scope.now,
        jobs: scope.site.counters.submitted,
        key,
        content: content.clone(),
    };
    scope.count_blob(content)?;
    scope.transaction.put(&EVENTS, &log.last, &event)?;
    scope.transaction.put(&EVENTS_BY_TYPE, &(event.type_name.clone(), log.last), &())?;
    log.bytes += event.weight();
    forget_old(scope, &mut log)?;
    scope.transaction.put(&EVENT_LOG, &(), &log)?;
    scope.emit(Event::EventKept { place: log.last });
    let place = EventPlace(log.last);
    if let Some(key) = key {
        scope.transaction.put(&EVENT_KEYS, &key, &place)?;
    }
    for awaited in [type_name.to_owned(), EVERY_TYPE.to_owned()] {
        // If earlier listeners are still being queued, only the place is recorded, because an entry may have many
        // events.
        if scope.transaction.get(&WAKING, &awaited)?.is_some() {
            scope.transaction.put(&WAKING, &awaited, &place)?;
        } else {
            wake(scope, &awaited, place)?;
        }
    }
    Ok(place)
}

/// Deletes the oldest events if they are old enough or their space is needed.
fn forget_old(scope: &mut Scope<'_, '_>, log: &mut EventLog) -> Result<(), Error> {
    for _ in 0..EVENTS_EVICTED_PER_EVENT_MAX {
        let Some(oldest) = scope.transaction.get(&EVENTS, &log.first)? else { return Ok(()) };
        if log.first == log.last || log.bytes <= EVENTS_BYTES_MAX && !has_expired(scope, &oldest) {
            return Ok(());
        }
        forget_oldest(scope, log, oldest)?;
    }
    Ok(())
}

/// Whether `event` is old enough to be deleted. Earlier releases have no timeline, and go by the time of the command.
fn has_expired(scope: &Scope<'_, '_>, event: &KeptEvent) -> bool {
    match scope.timeline {
        Some(timeline) => timeline.ages_since(event.at, scope.now) < timeline.events_expired_before,
        None => event.at.saturating_add(EVENT_RETENTION) <= scope.now,
    }
}

fn forget_oldest(scope: &mut Scope<'_, '_>, log: &mut EventLog, oldest: KeptEvent) -> Result<(), Error> {
    scope.transaction.remove(&EVENTS, &log.first)?;
    scope.transaction.remove(&EVENT_ORIGINS, &log.first)?;
    log.bytes = log.bytes.saturating_sub(oldest.weight());
    scope.release_blob(&oldest.content)?;
    if let Some(key) = oldest.key {
        scope.transaction.remove(&EVENT_KEYS, &key)?;
    }
    if scope.site.gate >= since::TIME {
        let deleted = DeletedEvent { place: log.first, jobs: oldest.jobs };
        scope.transaction.put(&DELETED_EVENTS, &DeletedEvent::group_of(&oldest.type_name), &deleted)?;
    }
    scope.transaction.remove(&EVENTS_BY_TYPE, &(oldest.type_name, log.first))?;
    log.first += 1;
    Ok(())
}

/// Queues the jobs that wait for a type and were parked before the event at `upto`, up to a limit. The remaining ones
/// are queued by the next commands that fire timers. Returns the number of queued jobs.
fn wake(scope: &mut Scope<'_, '_>, type_name: &str, upto: EventPlace) -> Result<u32, Halt> {
    let mut jobs = events::listeners(scope.transaction, type_name, upto, LISTENERS_PER_ENTRY_MAX + 1)?;
    let has_more = jobs.len() > LISTENERS_PER_ENTRY_MAX;
    jobs.truncate(LISTENERS_PER_ENTRY_MAX);
    let count = u32::try_from(jobs.len()).unwrap_or(u32::MAX);
    for job in jobs {
        let mut transition = Transition::load(scope, job)?;
        transition.rest(JobState::Queued, None);
        transition.save(scope)?;
    }
    match has_more {
        true => scope.transaction.put(&WAKING, &type_name.to_owned(), &upto)?,
        false => drop(scope.transaction.remove(&WAKING, &type_name.to_owned())?),
    }
    Ok(count)
}

/// Continues with the listeners of a type that had too many. Returns the number of queued jobs, and whether there are
/// more.
pub(crate) fn wake_more(scope: &mut Scope<'_, '_>) -> Result<(u32, bool), Halt> {
    let Some((type_name, upto)) = scope.transaction.scan(&WAKING, &(), None, 1)?.pop() else { return Ok((0, false)) };
    let count = wake(scope, &type_name, upto)?;
    Ok((count, !scope.transaction.scan(&WAKING, &(), None, 1)?.is_empty()))
}

/// Parks a job until there is an unread event or request, unless the job can continue immediately.
pub(crate) fn listen(
    scope: &mut Scope<'_, '_>,
    transition: &mut Transition,
    wake_at: Option<Timestamp>,
    awaited: &[Awaited],
) -> Result<(), Halt> {
    let (requests, awaited): (Vec<&Awaited>, Vec<&Awaited>) =
        awaited.iter().partition(|one| is_of_requests(one.read.0));
    let requests_read = requests.iter().map(|one| one.read.0).min();
    let mut has_come = match requests_read {
        Some(read) => !chains::open_requests(scope.transaction, transition.id, read, 1)?.is_empty(),
        None => false,
    };
    for awaited in &awaited {
        has_come = has_come || events::has_come(scope.transaction, awaited)?;
    }
    let mut types: Vec<String> = awaited.iter().map(|awaited| awaited.type_name.clone()).collect();
    types.sort_unstable();
    types.dedup();
    if types.len() > LISTENED_TYPES_MAX || types.first().is_some_and(|first| first == EVERY_TYPE) {
        types = vec![EVERY_TYPE.to_owned()];
    }
    let named = types.iter().take(TYPES_NAMED_MAX).cloned().collect();
    let reason = if types.is_empty() && requests_read.is_some() {
        Reason::Text(REQUEST_AWAITED.to_owned())
    } else {
        Reason::Listens { types: named, due: wake_at }
    };
    if !park(scope, transition, wake_at, has_come, reason)? {
        return Ok(());
    }
    let after = EventPlace(events::log(scope.transaction)?.last);
    for type_name in &types {
        scope.transaction.put(&LISTENERS, &(type_name.clone(), after.0, transition.id), &())?;
    }
    lifecycle::listeners_changed(scope, &types, true)?;
    Ok(scope.transaction.put(&LISTENING, &transition.id, &Listening { types, after })?)
}

/// Removes the listener rows of a job that is no longer parked.
pub(crate) fn stop_listening(scope: &mut Scope<'_, '_>, job: JobId) -> Result<(), Error> {
    let Some(Listening { types, after }) = scope.transaction.take(&LISTENING, &job)? else { return Ok(()) };
    lifecycle::listeners_changed(scope, &types, false)?;
    for type_name in types {
        scope.transaction.remove(&LISTENERS, &(type_name, after.0, job))?;
    }
    Ok(())
}
