//! The files that triggers have reported.
//!
//! A job that has not begun when its file changes must not get that path: it would read the content that belongs to the next job.
//! It gets the path of its copy instead, or becomes a dead letter if it has none.

use fleet_core::{Digest, NodeId};
use fleet_store::numbered::Numbered;
use fleet_store::record::trigger::{FileCopy, FileStart};
use fleet_store::record::{EventPlace, SeenFile, Trigger};
use fleet_store::state::tables::{FILE_STARTS, SEEN_FILES};
use fleet_store::state::triggers;
use fleet_store::{StateRead, since};

use crate::command::Outcome;
use crate::fsm::schedules::backlog;
use crate::fsm::scope::{Halt, Scope};

/// Most robots whose reports about one path are compared.
const ROBOTS_COMPARED_MAX: usize = 1_000;

/// A robot's report about a file.
pub(super) struct Report<'a> {
    /// Zeros for a shared directory.
    pub(super) node: NodeId,
    pub(super) path: Digest,
    pub(super) file: SeenFile,
    /// See [`FileStart::fingerprint`].
    pub(super) fingerprint: &'a [u8],
    pub(super) copy: Option<&'a FileCopy>,
}

impl Report<'_> {
    /// The outcome if the file had its event already, whichever robot reported it.
    pub(super) fn repeat(
        &self,
        scope: &mut Scope<'_, '_>,
        name: &str,
        trigger: &Trigger,
    ) -> Result<Option<Outcome>, Halt> {
        if scope.transaction.get(&SEEN_FILES, &(trigger.id, self.node, self.path))? == Some(self.file) {
            return Ok(Some(Outcome::Unchanged));
        }

        // The first node with the same file takes the place of the one that reported it before a restore.
        let restored = triggers::restored_row(trigger.id, self.path, self.file);
        let is_restored = scope.site.gate >= since::TEAMS && scope.transaction.remove(&SEEN_FILES, &restored)?;
        if !is_restored && !self.is_known_elsewhere(scope, trigger)? {
            return Ok(None);
        }
        self.remember(scope, name, trigger, None)?;
        Ok(Some(Outcome::Done))
    }

    fn is_known_elsewhere(&self, scope: &Scope<'_, '_>, trigger: &Trigger) -> Result<bool, Halt> {
        let own_id = self.node.as_bytes().to_vec();
        Ok(self.equal_reports(scope, trigger)?.iter().any(|(_, start)| !start.gone_at.contains(&own_id)))
    }

    /// The reports of other robots about the same file. If one of two robots could not read it, its size and time decide.
    fn equal_reports(&self, scope: &Scope<'_, '_>, trigger: &Trigger) -> Result<Vec<(NodeId, FileStart)>, Halt> {
        let rows = scope.transaction.scan(&FILE_STARTS, &(trigger.id, self.path), None, ROBOTS_COMPARED_MAX)?;
        let mut equal = Vec::new();
        for ((.., node), Numbered(start)) in rows {
            let is_equal = match self.fingerprint.is_empty() || start.fingerprint.is_empty() {
                true => scope.transaction.get(&SEEN_FILES, &(trigger.id, node, self.path))? == Some(self.file),
                false => start.fingerprint == self.fingerprint,
            };
            if is_equal && node != self.node {
                equal.push((node, start));
            }
        }
        Ok(equal)
    }

    /// Stores the file in place of its earlier state. `place` is its event, if that has a start.
    pub(super) fn remember(
        &self,
        scope: &mut Scope<'_, '_>,
        name: &str,
        trigger: &Trigger,
        place: Option<EventPlace>,
    ) -> Result<(), Halt> {
        turn_equal_reports_to_copies(scope, name, trigger, self.node, self.path)?;
        forget(scope, name, trigger, self.node, self.path)?;
        scope.transaction.put(&SEEN_FILES, &(trigger.id, self.node, self.path), &self.file)?;
        if scope.site.gate >= since::WAITING_STARTS {
            let start = FileStart {
                fingerprint: self.fingerprint.to_vec(),
                place: place.map(|place| place.0),
                gone_at: Vec::new(),
                copy: place.and(self.copy).cloned(),
            };
            scope.transaction.put(&FILE_STARTS, &(trigger.id, self.path, self.node), &Numbered(start))?;
        }
        Ok(())
    }
}

/// The file at `node` has changed. If another robot has reported its earlier state, that may be the same file, and that robot may
/// notice the change only after the job has begun.
fn turn_equal_reports_to_copies(
    scope: &mut Scope<'_, '_>,
    name: &str,
    trigger: &Trigger,
    node: NodeId,
    path: Digest,
) -> Result<(), Halt> {
    for (_, equal) in equal_to_known(scope, trigger, node, path)? {
        if let (Some(schedule), Some(place), Some(copy)) = (trigger.schedule, equal.place, equal.copy) {
            backlog::turn_to_copy(scope, name, schedule, EventPlace(place), copy)?;
        }
    }
    Ok(())
}

/// The reports of other robots that equal the stored one of `node`.
fn equal_to_known(
    scope: &Scope<'_, '_>,
    trigger: &Trigger,
    node: NodeId,
    path: Digest,
) -> Result<Vec<(NodeId, FileStart)>, Halt> {
    let start = scope.transaction.get(&FILE_STARTS, &(trigger.id, path, node))?;
    let file = scope.transaction.get(&SEEN_FILES, &(trigger.id, node, path))?;
    let Some((Numbered(start), file)) = start.zip(file) else { return Ok(Vec::new()) };
    Report { node, path, file, fingerprint: &start.fingerprint, copy: None }.equal_reports(scope, trigger)
}

/// Forgets a file that was removed. Returns whether it was known.
///
/// A robot that is offline keeps its report, which must not hide the file from `node` if it comes back.
pub(super) fn remove(
    scope: &mut Scope<'_, '_>,
    name: &str,
    trigger: &Trigger,
    node: NodeId,
    path: Digest,
) -> Result<bool, Halt> {
    let own_id = node.as_bytes().to_vec();
    for (other, mut equal) in equal_to_known(scope, trigger, node, path)? {
        if !equal.gone_at.contains(&own_id) {
            equal.gone_at.push(own_id.clone());
            scope.transaction.put(&FILE_STARTS, &(trigger.id, path, other), &Numbered(equal))?;
        }
    }

    forget(scope, name, trigger, node, path)
}

/// Forgets a file that was changed or removed. Returns whether it was known.
fn forget(scope: &mut Scope<'_, '_>, name: &str, trigger: &Trigger, node: NodeId, path: Digest) -> Result<bool, Halt> {
    let start = scope.transaction.take(&FILE_STARTS, &(trigger.id, path, node))?.unwrap_or_default().0;
    if let Some((schedule, place)) = trigger.schedule.zip(start.place.map(EventPlace)) {
        match start.copy {
            Some(copy) => backlog::turn_to_copy(scope, name, schedule, place, copy)?,
            None => backlog::lose_file(scope, name, schedule, place)?,
        }
    }
    Ok(scope.transaction.remove(&SEEN_FILES, &(trigger.id, node, path))?)
}
