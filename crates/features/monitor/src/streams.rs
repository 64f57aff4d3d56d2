//! The stored events as streams, and their consumers: schedules that start jobs for events, and jobs that wait for events.
//!
//! The three streams of Demon are views of other rows: the steps of jobs, the events of graphs, and the current tags.

use std::cmp::Reverse;

use fleet_contracts::{GRAPH_TAGS, NAMED_STREAMS, RITUAL_EVENTS};
use fleet_core::limits::SCHEDULES_MAX;
use fleet_model::approvals::tables::APPROVAL_TIMES;
use fleet_model::events::tables::{EVENTS, EVENTS_BY_TYPE, LISTENING};
use fleet_model::graphs::tables::{GRAPH_EVENTS, GRAPH_STREAM, GRAPH_TAG_STREAM};
use fleet_model::jobs::runs;
use fleet_model::jobs::tables::RUN_MARKS;
use fleet_model::schedules::record::{Schedule, Timing};
use fleet_model::{approvals, events, graphs, schedules};
use fleet_protocol::pb::v1;
use fleet_store::{Error, StateRead, StateReader};

/// The stream with all events.
const ALL: &str = "events";
/// The consumer of [`RITUAL_EVENTS`] that lets approvals expire.
const TTL_WORKER: &str = "ttl-worker";
const TYPES_MAX: usize = 200;
const CONSUMERS_MAX: usize = 1_000;
/// Pending events of a consumer that are counted, and rows per read.
const COUNTED_MAX: usize = 10_000;

/// All streams, or the one called `name`; none if it has neither events nor consumers.
pub(crate) fn list(state: &StateReader, name: &str) -> Result<v1::ListStreamsResponse, Error> {
    if NAMED_STREAMS.contains(&name) {
        let consumers = Vec::from_iter((name == RITUAL_EVENTS).then(|| ttl_worker(state)).transpose()?);
        return Ok(v1::ListStreamsResponse { streams: vec![named(state, name)?], consumers });
    }
    let mut consumers = consumers(state)?;
    let mut streams = match name {
        "" => {
            let of_types = types(state)?.into_iter().map(|name| of_type(state, name));
            std::iter::once(all(state)).chain(of_types).collect::<Result<_, _>>()?
        }
        ALL => vec![all(state)?],
        _ => {
            consumers.retain(|consumer| reads(consumer, name));
            let stream = of_type(state, name.to_owned())?;
            let is_known = stream.messages > 0 || consumers.iter().any(|consumer| !consumer.types.is_empty());
            Vec::from_iter(is_known.then_some(stream))
        }
    };
    for stream in &mut streams {
        stream.consumers = consumers.iter().filter(|consumer| reads(consumer, &stream.name)).count() as u64;
        stream.last_ms = state.get(&EVENTS, &stream.last)?.map_or(0, |event| event.at.0);
    }
    for name in NAMED_STREAMS.into_iter().filter(|_| name.is_empty()) {
        streams.push(named(state, name)?);
    }
    consumers.sort_by_key(|consumer| Reverse(consumer.pending));
    consumers.truncate(CONSUMERS_MAX);
    Ok(v1::ListStreamsResponse { streams, consumers })
}

/// One of the [`NAMED_STREAMS`].
fn named(state: &StateReader, name: &str) -> Result<v1::EventStream, Error> {
    let mut stream =
        v1::EventStream { name: name.to_owned(), consumers: u64::from(name == RITUAL_EVENTS), ..Default::default() };
    if name == RITUAL_EVENTS {
        if let Some(((first, _), (last, mark))) = runs::after(state, 0, 1)?.pop().zip(state.last(&RUN_MARKS, &())?) {
            (stream.first, stream.last, stream.last_ms, stream.messages) = (first, last, mark.at.0, last + 1 - first);
        }
        return Ok(stream);
    }
    let (size, is_tags) = (graphs::totals(state)?.size, name == GRAPH_TAGS);
    (stream.messages, stream.bytes) = if is_tags { (size.tags, None) } else { (size.events, Some(size.bytes)) };
    let table = if is_tags { &GRAPH_TAG_STREAM } else { &GRAPH_STREAM };
    let ends = state.scan(table, &(), None, 1)?.pop().zip(state.last(table, &())?);
    if let Some(((first, _), (last, graph))) = ends.filter(|_| stream.messages > 0) {
        (stream.first, stream.last) = (first, last);
        stream.last_ms = state.get(&GRAPH_EVENTS, &(graph.0, last))?.map_or(0, |event| event.at.0);
    }
    Ok(stream)
}

/// The timers of approvals as a consumer. Those that wait for their expiry are pending.
fn ttl_worker(state: &StateReader) -> Result<v1::StreamConsumer, Error> {
    let mut pending = 0;
    for ((_, id), ()) in state.scan(&APPROVAL_TIMES, &(), None, COUNTED_MAX)? {
        pending += u64::from(approvals::approval(state, id)?.is_some_and(|approval| approval.due.is_some()));
    }
    let (name, kind, types) = (TTL_WORKER.to_owned(), "timer".to_owned(), vec!["approval.requested:v1".to_owned()]);
    Ok(v1::StreamConsumer { name, kind, state: "active".to_owned(), types, position: runs::last(state)?, pending })
}

fn reads(consumer: &v1::StreamConsumer, stream: &str) -> bool {
    stream == ALL || consumer.types.is_empty() || consumer.types.iter().any(|name| name == stream)
}

fn all(state: &StateReader) -> Result<v1::EventStream, Error> {
    let log = events::log(state)?;
    let messages = (log.last + 1).saturating_sub(log.first);
    let (first, last) = if messages == 0 { (0, 0) } else { (log.first, log.last) };
    Ok(v1::EventStream { name: ALL.to_owned(), messages, bytes: Some(log.bytes), first, last, ..Default::default() })
}

/// The types of the stored events.
fn types(state: &StateReader) -> Result<Vec<String>, Error> {
    let mut types: Vec<String> = Vec::new();
    while types.len() < TYPES_MAX {
        let after = types.last().map(|name| (name.clone(), u64::MAX));
        let Some(((name, _), ())) = state.scan(&EVENTS_BY_TYPE, &(), after.as_ref(), 1)?.pop() else { break };
        types.push(name);
    }
    Ok(types)
}

/// Reads the index of the type. The limit of the stored events bounds it.
fn of_type(state: &StateReader, name: String) -> Result<v1::EventStream, Error> {
    let mut stream = v1::EventStream { name, ..Default::default() };
    loop {
        let rows = state.scan(&EVENTS_BY_TYPE, &stream.name, Some(&(stream.name.clone(), stream.last)), COUNTED_MAX)?;
        let (Some(((_, first), ())), Some(((_, last), ()))) = (rows.first(), rows.last()) else { return Ok(stream) };
        if stream.messages == 0 {
            stream.first = *first;
        }
        stream.last = *last;
        stream.messages += rows.len() as u64;
    }
}

fn consumers(state: &StateReader) -> Result<Vec<v1::StreamConsumer>, Error> {
    let mut consumers = Vec::new();
    for (name, schedule) in schedules::list(state, None, SCHEDULES_MAX as usize)? {
        consumers.extend(of_schedule(state, name, &schedule)?);
    }
    for (job, listening) in state.scan(&LISTENING, &(), None, CONSUMERS_MAX)? {
        let wants_all = listening.types.iter().any(|name| name == events::EVERY_TYPE);
        let types = if wants_all { Vec::new() } else { listening.types };
        consumers.push(consumer(state, job.to_string(), ("job", "waiting"), types, listening.after.0)?);
    }
    Ok(consumers)
}

/// The schedule as a consumer, if events start its jobs.
pub(crate) fn of_schedule(
    state: &StateReader,
    name: String,
    schedule: &Schedule,
) -> Result<Option<v1::StreamConsumer>, Error> {
    let Timing::On { types, .. } = &schedule.plan.timing else { return Ok(None) };
    let standing = if schedule.is_active() { "active" } else { "paused" };
    let waiting = schedules::backlog(state, &name)?.map_or(0, |backlog| backlog.count);
    let unread = consumer(state, name, ("schedule", standing), types.clone(), schedule.read.0)?;
    Ok(Some(v1::StreamConsumer { pending: unread.pending + waiting, ..unread }))
}

fn consumer(
    state: &StateReader,
    name: String,
    (kind, standing): (&str, &str),
    types: Vec<String>,
    position: u64,
) -> Result<v1::StreamConsumer, Error> {
    let mut pending = 0;
    if types.is_empty() {
        let log = events::log(state)?;
        pending = log.last.saturating_sub(position.max(log.first.saturating_sub(1))).min(COUNTED_MAX as u64);
    }
    for name in &types {
        let left = COUNTED_MAX - pending as usize;
        pending += state.scan(&EVENTS_BY_TYPE, name, Some(&(name.clone(), position)), left)?.len() as u64;
    }
    Ok(v1::StreamConsumer { name, kind: kind.to_owned(), state: standing.to_owned(), types, position, pending })
}
