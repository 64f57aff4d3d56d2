//! Passes site events to the listeners of one job, in the order of the log.
//!
//! Each listener has read its own page. The pages are merged up to the position that all of them cover. An event can make the
//! job open a further listener, for which earlier events may wait. So the delivery ends there, and the next one includes it.

use std::collections::{BTreeMap, BTreeSet};

use fleet_core::{NodeId, Timestamp};
use fleet_store::record::JournalMark;
use fleet_workflow::cloud_event::CloudEvent;
use fleet_workflow::machine::command::{Command, EffectPath};
use fleet_workflow::machine::event::Event;
use fleet_workflow::machine::{Listener, is_turn};

use super::input::{AppliedEvent, apply_events};
use super::interpreter_pool::StepProgress;
use super::site_events::Page;
use crate::Error;
use crate::ports::JobMachine;

/// With more listeners, a delivery does not end for a further one. Each would compare all pages with all listeners again.
const INTERRUPTED_LISTENERS_MAX: usize = 64;

/// Listeners that wait for the same types from the same position, and their page.
#[derive(Debug)]
pub(super) struct Reading {
    pub(super) listeners: Vec<Listener>,
    pub(super) page: Page,
}

/// The `listeners` in groups that can share a page.
pub(super) fn sharing_pages(listeners: &[Listener]) -> Vec<Vec<Listener>> {
    let mut groups: BTreeMap<_, Vec<Listener>> = BTreeMap::new();
    for listener in listeners {
        groups.entry((listener.read, &listener.types)).or_default().push(listener.clone());
    }
    groups.into_values().collect()
}

/// Applies the events of `readings`. Also returns the listeners that have read all events.
pub(super) fn deliver(
    machine: &mut dyn JobMachine,
    node: NodeId,
    readings: &[Reading],
    now: Timestamp,
    progress: &StepProgress,
) -> Result<(Vec<AppliedEvent>, Vec<EffectPath>), Error> {
    let horizon = readings.iter().map(|reading| reading.page.upto).min().unwrap_or_default();
    let all = || readings.iter().flat_map(|reading| &reading.listeners);
    let known: BTreeSet<&EffectPath> = all().map(|listener| &listener.path).collect();
    // A listener that has paused for an event must not get later ones from this page.
    let mut read: BTreeMap<&EffectPath, u64> = all().map(|listener| (&listener.path, listener.read)).collect();

    let gaps = readings.iter().filter_map(|reading| Some((&reading.listeners, reading.page.gap_until?)));
    let gaps =
        gaps.flat_map(|(listeners, position)| listeners.iter().map(move |one| read_to(one, position, now, true)));
    let mut applied = apply_events(machine, node, gaps.collect(), progress)?;
    for (position, (event, paths)) in merged(readings, horizon) {
        let before = applied.len();
        for path in paths {
            progress.next_step();
            let Some(own) = read.get_mut(path).filter(|_| machine.wants(path, position, event)) else { continue };
            *own = position;
            let received =
                Event::EventReceived { path: path.clone(), position, at_ms: now.0, cloud_event: event.clone() };
            applied.extend(apply_events(machine, node, vec![received], progress)?);
        }

        let Some(last) = applied[before..].last() else { continue };
        let open: BTreeSet<&EffectPath> = last.listeners.iter().map(|listener| &listener.path).collect();
        read.retain(|path, _| open.contains(path));
        let may_open_more = !open.is_subset(&known) || applied[before..].iter().any(begins_turn);
        if may_open_more && known.len() <= INTERRUPTED_LISTENERS_MAX {
            return Ok((applied, Vec::new()));
        }
    }

    for Reading { listeners, page } in readings {
        // Without relevant events nothing is journaled. Events that the job may not receive are journaled as read;
        // otherwise they would wake the job again and again.
        let has_unread = |listener: &&Listener| !page.events.is_empty() || page.has_skipped || listener.read == 0;
        let behind =
            listeners.iter().filter(has_unread).filter(|one| read.get(&one.path).is_some_and(|own| *own < horizon));
        let mut records: Vec<Event> = behind.map(|one| read_to(one, horizon, now, false)).collect();
        if records.is_empty() && !page.demanded.is_empty() {
            records.extend(listeners.first().map(|one| read_to(one, horizon, now, false)));
        }
        let before = applied.len();
        applied.extend(apply_events(machine, node, records, progress)?);
        if let Some(first) = applied.get_mut(before).filter(|_| !page.demanded.is_empty()) {
            first.record.mark = JournalMark::Listens(page.demanded.clone());
        }
    }

    let is_complete = readings.iter().all(|reading| !reading.page.has_more);
    Ok((applied, read.into_keys().filter(|_| is_complete).cloned().collect()))
}

fn read_to(listener: &Listener, position: u64, now: Timestamp, has_gap: bool) -> Event {
    Event::EventsRead { path: listener.path.clone(), position, at_ms: now.0, has_gap }
}

/// The events up to `horizon` by their positions, each with the listeners whose page has it.
fn merged(readings: &[Reading], horizon: u64) -> BTreeMap<u64, (&CloudEvent, Vec<&EffectPath>)> {
    let mut events: BTreeMap<u64, (&CloudEvent, Vec<&EffectPath>)> = BTreeMap::new();
    for Reading { listeners, page } in readings {
        for (position, event) in page.events.iter().filter(|(position, _)| *position <= horizon) {
            let (_, paths) = events.entry(*position).or_insert_with(|| (event, Vec::new()));
            paths.extend(listeners.iter().map(|listener| &listener.path));
        }
    }
    events
}

fn begins_turn(applied: &AppliedEvent) -> bool {
    applied.commands.iter().any(|command| matches!(command, Command::Start { path, .. } if is_turn(path)))
}
