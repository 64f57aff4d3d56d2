//! Passes site events and requests to the listeners of one job, in the order of the log.
//!
//! Each listener has read its own page. The pages are merged up to the position that all of them cover. An event can make the
//! job open a further listener, for which earlier events may wait. So the delivery ends there, and the next one includes it.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{NodeId, Timestamp};
use fleet_model::jobs::record::JournalMark;
use fleet_model::jobs::record::chain::is_of_requests;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::effect::code::ORDERED_LISTENERS_MAX;
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Listener, is_turn};

use super::input::{AppliedEvent, apply_events};
use super::interpreter_pool::StepProgress;
use super::site_events::{Arrival, Page};
use crate::Error;
use crate::ports::JobMachine;

/// Listeners that wait for the same types from the same position, and their page.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) listeners: Vec<Listener>,
    pub(super) page: Page,
}

/// How far a delivery has passed on either the events or the requests.
struct Horizon {
    position: u64,
    /// Whether their listeners must read again.
    has_more: bool,
}

impl Horizon {
    /// For the `readings` of one kind, after a delivery up to `end`.
    fn of<'a>(readings: impl Iterator<Item = &'a Reading>, end: Arrival) -> Self {
        let mut horizon = Self { position: u64::MAX, has_more: false };
        for Reading { page, .. } in readings {
            let withheld = page.events.iter().find(|(position, _)| page.arrival(*position) > end);
            horizon.position = horizon.position.min(withheld.map_or(page.upto, |(position, _)| position - 1));
            horizon.has_more |= page.has_more || withheld.is_some();
        }
        horizon
    }
}

/// The `listeners` in groups that can share a page.
pub(super) fn sharing_pages(listeners: &[Listener]) -> Vec<Vec<Listener>> {
    let mut groups: BTreeMap<_, Vec<Listener>> = BTreeMap::new();
    for listener in listeners {
        groups.entry((listener.read, &listener.types)).or_default().push(listener.clone());
    }
    groups.into_values().collect()
}

/// The first event or request in `readings` that has arrived after `due`.
pub(super) fn first_late(readings: &[Reading], due: Timestamp) -> Option<Arrival> {
    readings.iter().filter_map(|reading| reading.page.first_after(due)).min()
}

/// Applies the events of `readings` that precede `late`. Also returns the listeners that have read all such events.
pub(super) fn deliver(
    machine: &mut dyn JobMachine,
    node: NodeId,
    readings: &[Reading],
    late: Option<Arrival>,
    now: Timestamp,
    progress: &StepProgress,
) -> Result<(Vec<AppliedEvent>, Vec<EffectPath>), Error> {
    let limit = late.map(Arrival::previous);
    let end = readings.iter().map(|reading| reading.page.end).chain(limit).min().unwrap_or_default();
    let listeners = || readings.iter().flat_map(|reading| &reading.listeners);
    let known: BTreeSet<&EffectPath> = listeners().map(|listener| &listener.path).collect();
    // A listener that has paused for an event must not get later ones from this page.
    let mut read: BTreeMap<&EffectPath, u64> = listeners().map(|listener| (&listener.path, listener.read)).collect();

    let mut applied = apply_events(machine, node, gap_records(readings, now), progress)?;
    let mut opened_at = None;
    for (position, event, paths) in merged(readings, end).into_values() {
        if opened_at.is_some_and(|earlier| is_of_requests(earlier) != is_of_requests(position)) {
            return Ok((applied, Vec::new()));
        }

        let before = applied.len();
        for path in paths {
            progress.next_step();
            if let Some(own) = read.get_mut(path)
                && machine.wants(path, position, event)
            {
                *own = position;
                let received =
                    Event::EventReceived { path: path.clone(), position, at_ms: now.0, cloud_event: event.clone() };
                applied.extend(apply_events(machine, node, vec![received], progress)?);
            }
        }

        let Some(last) = applied[before..].last() else { continue };
        let open: BTreeSet<&EffectPath> = last.listeners.iter().map(|listener| &listener.path).collect();
        read.retain(|path, _| open.contains(path));

        if !open.is_subset(&known) || applied[before..].iter().any(begins_turn) {
            let alike = listeners().filter(|listener| listener.takes_requests() == is_of_requests(position));
            if alike.count() <= ORDERED_LISTENERS_MAX {
                return Ok((applied, Vec::new()));
            }
            opened_at = Some(position);
        }
    }

    let of_events = Horizon::of(readings.iter().filter(|reading| !is_of_requests(reading.page.upto)), end);
    let of_requests = Horizon::of(readings.iter().filter(|reading| is_of_requests(reading.page.upto)), end);
    for reading in readings {
        let horizon = if is_of_requests(reading.page.upto) { of_requests.position } else { of_events.position };
        let before = applied.len();
        applied.extend(apply_events(machine, node, horizon_records(reading, &read, horizon, now), progress)?);

        let demanded = &reading.page.demanded;
        if !demanded.is_empty()
            && let Some(first) = applied.get_mut(before)
        {
            first.record.mark = JournalMark::Listens(demanded.clone());
        }
    }

    let has_more = limit != Some(end) && (of_events.has_more || of_requests.has_more);
    let caught_up = if has_more { Vec::new() } else { read.into_keys().cloned().collect() };
    Ok((applied, caught_up))
}

/// The records that move listeners past the gaps before their pages.
fn gap_records(readings: &[Reading], now: Timestamp) -> Vec<Event> {
    let mut records = Vec::new();
    for Reading { listeners, page } in readings {
        if let Some(position) = page.gap_until {
            records.extend(listeners.iter().map(|listener| read_to(listener, position, now, true)));
        }
    }
    records
}

/// The records that move the listeners of `reading` to `horizon`. `read` has the positions of those that are open.
fn horizon_records(reading: &Reading, read: &BTreeMap<&EffectPath, u64>, horizon: u64, now: Timestamp) -> Vec<Event> {
    let Reading { listeners, page } = reading;

    let mut records = Vec::new();
    for listener in listeners {
        // Without relevant events nothing is journaled. Events that the job may not receive are journaled as read;
        // otherwise they would wake the job again and again.
        let has_unread = !page.events.is_empty() || page.has_skipped || listener.read == 0;
        let is_behind = read.get(&listener.path).is_some_and(|own| *own < horizon);
        if has_unread && is_behind {
            records.push(read_to(listener, horizon, now, false));
        }
    }

    // The demanded types need a record whose mark carries them.
    if records.is_empty()
        && !page.demanded.is_empty()
        && let Some(first) = listeners.first()
    {
        records.push(read_to(first, horizon, now, false));
    }
    records
}

fn read_to(listener: &Listener, position: u64, now: Timestamp, has_gap: bool) -> Event {
    Event::EventsRead { path: listener.path.clone(), position, at_ms: now.0, has_gap }
}

/// The events and requests up to `end`, each with its position and the listeners whose page has it.
fn merged(readings: &[Reading], end: Arrival) -> BTreeMap<Arrival, (u64, &CloudEvent, Vec<&EffectPath>)> {
    let mut events = BTreeMap::new();
    for Reading { listeners, page } in readings {
        for (position, event) in page.events.iter().filter(|(position, _)| page.arrival(*position) <= end) {
            let (_, _, paths) = events.entry(page.arrival(*position)).or_insert_with(|| (*position, event, Vec::new()));
            paths.extend(listeners.iter().map(|listener| &listener.path));
        }
    }
    events
}

fn begins_turn(applied: &AppliedEvent) -> bool {
    applied.commands.iter().any(|command| matches!(command, Command::Start { path, .. } if is_turn(path)))
}
