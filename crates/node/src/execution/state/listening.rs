//! The site events and child jobs for which a job waits, and how far it has read them.

use std::collections::BTreeMap;

use fleet_core::Timestamp;
use fleet_model::events::EVERY_TYPE;
use fleet_model::events::record::{Awaited, EventPlace};
use fleet_model::jobs::command::Next;
use fleet_workflow::machine::command::EffectPath;
use fleet_workflow::machine::{Listener, is_turn};

use super::{ExecutionState, NextInput};

impl ExecutionState {
    /// Sets the tasks that listen for site events.
    pub fn set_listeners(&mut self, listeners: Vec<Listener>) {
        self.read_at.retain(|path, _| listeners.iter().any(|listener| listener.path == *path));
        self.listeners = listeners;
    }

    /// Whether the job waits for site events or child jobs.
    pub fn is_waiting_for_site(&self) -> bool {
        !self.listeners.is_empty() || !self.children.awaited().is_empty()
    }

    /// The child jobs waited for, by the path where they were started.
    pub fn children(&self) -> &BTreeMap<EffectPath, String> {
        self.children.awaited()
    }

    /// All children that ended up to `revision` were processed.
    pub fn set_children_read(&mut self, revision: u64) {
        self.children.set_read(revision);
    }

    /// Whether there may be unread events or results up to `revision`.
    pub fn is_behind(&self, revision: u64) -> bool {
        let reads_children = if self.is_on_hold() {
            self.stop.is_none() && !self.has_left
        } else {
            // A result must not overtake the events that wait for a turn.
            self.accepts_input() && !self.holds_events()
        };
        self.unread(revision).is_some() || reads_children && !self.children.is_read(Some(revision))
    }

    /// The machine's next input at `now`, with the site's state at `revision`. Events have priority over timers, so
    /// that an event that arrived in time is not lost to its listener's timeout.
    pub fn next_input(&self, now: Timestamp, revision: u64) -> NextInput {
        match self.unread(revision) {
            Some(_) => NextInput::Events(self.listeners.clone()),
            None if self.is_behind(revision) => NextInput::Children,
            None => NextInput::Timers(self.due_timers(now)),
        }
    }

    /// A listener that has not read all events up to `revision`.
    pub fn unread(&self, revision: u64) -> Option<&Listener> {
        if !self.accepts_input() || self.holds_events() || self.is_on_hold() {
            return None;
        }
        self.listeners.iter().find(|listener| self.read_at.get(&listener.path) != Some(&revision))
    }

    /// Whether events wait for a turn of code, which may open a listener for an earlier one. That includes the turn after the
    /// last listener has got its event, as in a loop that collects events until a deadline.
    pub(super) fn holds_events(&self) -> bool {
        (self.has_event_for_turn || !self.listeners.is_empty()) && self.required.iter().any(is_turn)
    }

    /// The listener at `path` has read all events up to `revision`.
    pub fn has_read(&mut self, path: &EffectPath, revision: u64) {
        if self.listeners.iter().any(|listener| listener.path == *path) {
            self.read_at.insert(path.clone(), revision);
        }
    }

    /// The listener at `path` has read only a part of its events, so the job must not be parked yet.
    pub fn set_partly_read(&mut self, path: &EffectPath) {
        self.read_at.remove(path);
    }

    /// Whether a listener has not read its initial events, or ended children were never checked. The job must not be
    /// parked before.
    pub(super) fn has_unread(&self) -> bool {
        !self.children.is_read(None) || self.listeners.iter().any(|listener| !self.read_at.contains_key(&listener.path))
    }

    /// The parameters for parking the job.
    pub(super) fn park(&self, wake_at: Option<Timestamp>) -> Next {
        if self.listeners.is_empty() || self.is_on_hold() {
            return Next::Park { wake_at, inbox_read: 0 };
        }
        // Each type once with the lowest read position, so that the size depends on the number of types, not of
        // listeners.
        let mut awaited = BTreeMap::new();
        for listener in &self.listeners {
            let types = listener.types.clone().unwrap_or_else(|| [EVERY_TYPE.to_owned()].into());
            for type_name in types {
                let read = awaited.entry((listener.takes_requests(), type_name)).or_insert(listener.read);
                *read = listener.read.min(*read);
            }
        }
        let awaited = awaited.into_iter().map(|((_, type_name), read)| Awaited { type_name, read: EventPlace(read) });
        Next::Listen { wake_at, awaited: awaited.collect() }
    }
}
