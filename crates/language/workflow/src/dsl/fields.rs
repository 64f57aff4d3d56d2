//! Reads the fields of an object by name and reports all others as unknown.

use super::describe::{Field, Presence, Shape};
use super::reader::{Place, Reader};
use super::schedule::zone_hint;
use crate::source::Member;

/// Maximum depth in a task at which missing fields get a shape.
const PROBE_DEPTH_MAX: usize = 5;

/// The fields of an object. Fields that are never read are unknown.
pub(crate) struct Fields<'a> {
    pub(crate) place: Place<'a>,
    members: Vec<(&'a Member, Place<'a>)>,
    known: Vec<&'static str>,
}

impl<'a> Fields<'a> {
    /// Opens an object. `what` is its name in messages.
    pub(crate) fn open(place: &Place<'a>, what: &str, reader: &mut Reader) -> Option<Self> {
        reader.expects(place, || Shape::Object);
        if let Some(probe) = reader.probe_at(place) {
            what.clone_into(&mut probe.name);
        }
        match place.members().or_else(|| place.is_absent().then(Vec::new)) {
            Some(members) => Some(Self { place: place.clone(), members, known: Vec::new() }),
            None => {
                reader.problem(place, format!("{what} must be an object, not {}", place.node.kind()));
                None
            }
        }
    }

    /// The place of a field, if present.
    pub(crate) fn take(&mut self, key: &'static str) -> Option<Place<'a>> {
        if !self.known.contains(&key) {
            self.known.push(key);
        }
        self.members.iter().find(|(member, _)| member.key == key).map(|(_, place)| place.clone())
    }

    /// Whether a field is present.
    pub(crate) fn has(&self, key: &str) -> bool {
        self.members.iter().any(|(member, _)| member.key == key)
    }

    /// Whether a field is present that replaces all others.
    pub(crate) fn has_instead(&self, key: &'static str, reader: &mut Reader) -> bool {
        if let Some(probe) = reader.probe_at(&self.place) {
            probe.add_key(key);
            probe.instead = Some(key);
        }
        self.has(key)
    }

    /// Reads an optional field.
    pub(crate) fn optional<T>(
        &mut self,
        key: &'static str,
        reader: &mut Reader,
        read: impl FnOnce(&Place<'a>, &mut Reader) -> Option<T>,
    ) -> Option<T> {
        self.describe(key, Presence::Optional, reader);
        match self.take(key) {
            Some(place) => read(&place, reader),
            None => self.probe(key, reader, read),
        }
    }

    /// Reads a required field.
    pub(crate) fn required<T>(
        &mut self,
        key: &'static str,
        reader: &mut Reader,
        read: impl FnOnce(&Place<'a>, &mut Reader) -> Option<T>,
    ) -> Option<T> {
        self.describe(key, Presence::Required, reader);
        match self.take(key) {
            Some(place) => read(&place, reader),
            None => {
                self.missing(key, reader);
                self.probe(key, reader, read)
            }
        }
    }

    /// Adds a field to the description, if a task is being described.
    pub(crate) fn describe(&self, key: &'static str, presence: Presence, reader: &mut Reader) {
        if let Some(probe) = reader.probe_at(&self.place) {
            probe.add_key(key);
            probe.required.extend((presence == Presence::Required).then_some(key));
        }
        if let Some(description) = &mut reader.description {
            description.push(Field { pointer: self.place.absent(key).pointer(), key, presence, shape: None });
        }
    }

    /// Runs `read` for a missing field, so that the description has its shape. Returns `None`.
    fn probe<T>(
        &self,
        key: &'static str,
        reader: &mut Reader,
        read: impl FnOnce(&Place<'a>, &mut Reader) -> Option<T>,
    ) -> Option<T> {
        // Some objects may contain themselves, so the depth needs a limit.
        if reader.description.is_some() && self.place.pointer().matches('/').count() < PROBE_DEPTH_MAX {
            read(&self.place.absent(key), reader);
        }
        None
    }

    /// Reports that `key` is missing, with a hint if an unknown field looks like it.
    fn missing(&self, key: &str, reader: &mut Reader) {
        let known = |name: &str| self.known.contains(&name);
        let misspelt = self
            .members
            .iter()
            .any(|(member, _)| !known(&member.key) && reader.suggestion(&member.key, [key]).is_some());
        let hint = if misspelt { " (is it misspelled?)" } else { "" };
        reader.problem(&self.place, format!("`{key}` is missing{hint}"));
    }

    /// Reads the one field of `keys` that is present. Reports an error if there are none or several.
    pub(crate) fn exactly_one(
        &mut self,
        keys: &[&'static str],
        what: &str,
        reader: &mut Reader,
    ) -> Option<(&'static str, Place<'a>)> {
        if let Some(probe) = reader.probe_at(&self.place) {
            probe.choices.push(keys.to_vec());
        }
        let mut found = Vec::new();
        for key in keys {
            self.describe(key, Presence::Alternative, reader);
            if let Some(place) = self.take(key) {
                found.push((*key, place));
            }
        }
        if found.len() == 1 {
            return found.pop();
        }
        let listed = keys.iter().map(|key| format!("`{key}`")).collect::<Vec<_>>().join(", ");
        let message = if found.is_empty() {
            format!("{what} needs exactly one of {listed}; none is given")
        } else {
            let there = found.iter().map(|(key, _)| format!("`{key}`")).collect::<Vec<_>>().join(" and ");
            format!("{what} needs exactly one of {listed}; it has {there}")
        };
        reader.problem(&self.place, message);
        None
    }

    /// The fields that were never read, for objects that allow any key.
    pub(crate) fn unknown(self) -> Vec<(&'a Member, Place<'a>)> {
        let Self { members, known, .. } = self;
        members.into_iter().filter(|(member, _)| !known.iter().any(|key| *key == member.key)).collect()
    }

    /// Reports every field that was never read.
    pub(crate) fn finish(self, what: &str, reader: &mut Reader) {
        if let Some(probe) = reader.probe_at(&self.place) {
            self.known.iter().for_each(|key| probe.add_key(key));
            probe.is_closed = true;
        }
        let free: Vec<&str> = self.known.iter().copied().filter(|key| !self.has(key)).collect();
        for (member, place) in &self.members {
            if self.known.iter().any(|known| *known == member.key) {
                continue;
            }
            let hint = match (zone_hint(member, &self.place), reader.suggestion(&member.key, free.iter().copied())) {
                (Some(hint), _) => hint,
                (None, Some(close)) => format!("did you mean `{close}`?"),
                (None, None) if self.known.is_empty() => "no keys are allowed here".to_owned(),
                (None, None) => format!("known keys: {}", self.known.join(", ")),
            };
            reader.problem_at(
                place.pointer(),
                member.position,
                format!("unknown key `{}` in {what}; {hint}", member.key),
            );
        }
    }
}
