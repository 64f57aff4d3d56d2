//! The files that triggers have reported.
//!
//! A job without a copy has only the path of its file. So if it has not begun when that file changes, it must not run: it would read
//! the content that belongs to the next job.

use fleet_core::{Digest, NodeId};
use fleet_store::StateRead;
use fleet_store::numbered::Numbered;

use crate::command::Outcome;
use crate::events::record::EventPlace;
use crate::fsm::scope::{Halt, Scope};
use crate::schedules::fsm::backlog;
use crate::triggers::record::{FileStart, SeenFile, Trigger};
use crate::triggers::tables::{FILE_STARTS, SEEN_FILES};
use crate::{since, triggers};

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
    pub(super) has_copy: bool,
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

    /// Stores the file in place of its earlier state. `place` is its event, if that has a start that needs the file.
    pub(super) fn remember(
        &self,
        scope: &mut Scope<'_, '_>,
        name: &str,
        trigger: &Trigger,
        place: Option<EventPlace>,
    ) -> Result<(), Halt> {
        forget(scope, name, trigger, self.node, self.path)?;
        scope.transaction.put(&SEEN_FILES, &(trigger.id, self.node, self.path), &self.file)?;
        if scope.site.gate >= since::WAITING_STARTS {
            let start = FileStart {
                fingerprint: self.fingerprint.to_vec(),
                place: place.map(|place| place.0),
                gone_at: Vec::new(),
            };
            scope.transaction.put(&FILE_STARTS, &(trigger.id, self.path, self.node), &Numbered(start))?;
        }
        Ok(())
    }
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
    let start = scope.transaction.get(&FILE_STARTS, &(trigger.id, path, node))?;
    let file = scope.transaction.get(&SEEN_FILES, &(trigger.id, node, path))?;
    if let Some((Numbered(start), file)) = start.zip(file) {
        let own_id = node.as_bytes().to_vec();
        let report = Report { node, path, file, fingerprint: &start.fingerprint, has_copy: false };
        for (other, mut equal) in report.equal_reports(scope, trigger)? {
            if !equal.gone_at.contains(&own_id) {
                equal.gone_at.push(own_id.clone());
                scope.transaction.put(&FILE_STARTS, &(trigger.id, path, other), &Numbered(equal))?;
            }
        }
    }

    forget(scope, name, trigger, node, path)
}

/// Forgets a file that was changed or removed. Returns whether it was known.
fn forget(scope: &mut Scope<'_, '_>, name: &str, trigger: &Trigger, node: NodeId, path: Digest) -> Result<bool, Halt> {
    let place = scope.transaction.take(&FILE_STARTS, &(trigger.id, path, node))?.and_then(|start| start.0.place);
    if let Some((schedule, place)) = trigger.schedule.zip(place) {
        backlog::lose_file(scope, name, schedule, EventPlace(place))?;
    }
    Ok(scope.transaction.remove(&SEEN_FILES, &(trigger.id, node, path))?)
}
