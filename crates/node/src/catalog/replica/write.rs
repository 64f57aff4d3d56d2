//! Planning of this node's own writes.

use fleet_core::limits::{CATALOG_BYTES_MAX, CATALOG_ENTRIES_MAX, CATALOG_ENTRY_BYTES_MAX};
use fleet_core::{Digest, Error, ErrorKind, Timestamp, WorkflowName};
use fleet_store::{CatalogChange, CatalogContent, CatalogEntry, CatalogKey, CatalogStamp, CatalogTime, SignedBy};

use super::super::row::{Row, measure};
use super::{CatalogSize, Kind, Replica, is_ahead};

impl Replica {
    /// The change that deploys `files`, all or none. Skips files that exist already with the same signers.
    ///
    /// # Errors
    /// `Conflict` if a version exists or existed with another file; `ResourceExhausted` if the catalog is full.
    pub(in super::super) fn plan_deploy(
        &self,
        files: Vec<(WorkflowName, CatalogContent)>,
        now: Timestamp,
    ) -> Result<CatalogChange, Error> {
        let mut change = CatalogChange::default();
        let mut size = self.size();
        for (name, content) in files {
            if !self.is_new(&name, &content, now)? {
                continue;
            }
            let row = self.row(CatalogKey::Workflow(name.clone()), content, SignedBy::Nobody, now);
            let (_, more_bytes) = measure(&row.0, &row.1)?;
            check_bounds(&name, size, more_bytes)?;
            size.entries += 1;
            size.bytes += more_bytes as u64;
            change.put.push(row);
        }
        Ok(change)
    }

    /// Whether deploying `content` as `name` would change anything.
    fn is_new(&self, name: &WorkflowName, content: &CatalogContent, now: Timestamp) -> Result<bool, Error> {
        let CatalogContent::Workflow { digest: new, .. } = content else {
            return Err(Error::new(ErrorKind::Internal, format!("deploy {name}: the content is no workflow")));
        };
        let Some(head) = self.head(&CatalogKey::Workflow(name.clone())) else { return Ok(true) };
        match &head.kind {
            // Other nodes defer an entry stamped by a wrong clock; deploying it again corrects its stamp.
            Kind::Workflow { digest, .. } if digest == new => {
                Ok(is_ahead(head.stamp.time, now) || !head.is_signed_like(content))
            }
            Kind::Workflow { .. } => Err(conflict(name, "already exists with")),
            Kind::Deleted { digest } if digest != new => Err(conflict(name, "was deleted and had")),
            _ => Ok(true),
        }
    }

    /// The change that deletes `name`; empty if it is deleted already, unless a stamp from the future needs a correction.
    ///
    /// # Errors
    /// `NotFound` if the key is unknown.
    pub(in super::super) fn plan_delete(&self, name: &WorkflowName, now: Timestamp) -> Result<CatalogChange, Error> {
        let key = CatalogKey::Workflow(name.clone());
        let digest: Digest = match self.head(&key).map(|head| (&head.kind, is_ahead(head.stamp.time, now))) {
            Some((Kind::Workflow { digest, .. }, _) | (Kind::Deleted { digest }, true)) => *digest,
            Some((Kind::Deleted { .. }, false)) => return Ok(CatalogChange::default()),
            _ => return Err(Error::new(ErrorKind::NotFound, format!("workflow `{name}` is not in the catalog"))),
        };
        let row = self.row(key, CatalogContent::Deleted { digest }, SignedBy::Nobody, now);
        Ok(CatalogChange { put: vec![row], remove: Vec::new() })
    }

    /// The change that adds revocations with their signatures. Skips existing ones.
    pub(in super::super) fn plan_revoke(&self, revoked: Vec<(CatalogKey, SignedBy)>, now: Timestamp) -> CatalogChange {
        let news = revoked.into_iter().filter(|(key, _)| self.head(key).is_none());
        let put = news.map(|(key, signed_by)| self.row(key, CatalogContent::Revocation, signed_by, now)).collect();
        CatalogChange { put, remove: Vec::new() }
    }

    /// The change that replaces unsigned entries by their `adopted` rows, which still have the old stamps. Each gets the very next
    /// stamp, so that it replaces nothing else: a deletion that this replica has not seen yet still wins.
    pub(in super::super) fn plan_adoption(&self, adopted: Vec<Row>) -> Result<CatalogChange, Error> {
        let mut change = CatalogChange::default();
        for (key, mut entry) in adopted {
            let is_current = self.head(&key).is_some_and(|head| head.stamp == entry.stamp);
            entry.stamp.time = next(entry.stamp.time);
            if is_current && measure(&key, &entry)?.1 <= CATALOG_ENTRY_BYTES_MAX {
                change.put.push((key, entry));
            }
        }
        Ok(change)
    }

    /// The next row of this node for `key`. Its stamp is later than the known entry, regardless of clocks.
    pub(super) fn row(&self, key: CatalogKey, content: CatalogContent, signed_by: SignedBy, now: Timestamp) -> Row {
        let clock = CatalogTime { at: now, count: 0 };
        let (corrections, time) = match self.head(&key).map(|head| head.stamp) {
            None => (0, clock),
            // A stamp from the future is not continued; otherwise other nodes would have to defer this write too.
            Some(here) if is_ahead(here.time, now) => (here.corrections.saturating_add(1), clock),
            Some(here) => (here.corrections, clock.max(next(here.time))),
        };
        (key, CatalogEntry { stamp: CatalogStamp { corrections, time, node: self.node }, content, signed_by })
    }
}

/// The smallest time after `time`.
fn next(time: CatalogTime) -> CatalogTime {
    match time.count.checked_add(1) {
        Some(count) => CatalogTime { count, ..time },
        None => CatalogTime { at: Timestamp(time.at.0.saturating_add(1)), count: 0 },
    }
}

/// Rejects the deployment of `name`, an entry of `more_bytes`, if it would exceed the limits of a catalog with `size`.
fn check_bounds(name: &WorkflowName, size: CatalogSize, more_bytes: usize) -> Result<(), Error> {
    let full = |bound: String| {
        let message = format!("deploy {name}: the catalog is limited to {bound}");
        let step = "Delete unused versions; `fleetctl workflow list` shows them.";
        Err(Error::new(ErrorKind::ResourceExhausted, message).with_next_step(step))
    };
    if size.entries >= CATALOG_ENTRIES_MAX {
        return full(format!("{CATALOG_ENTRIES_MAX} entries"));
    }
    if more_bytes > CATALOG_ENTRY_BYTES_MAX {
        return full(format!("{CATALOG_ENTRY_BYTES_MAX} compressed bytes per entry"));
    }
    if size.bytes + more_bytes as u64 > CATALOG_BYTES_MAX {
        return full(format!("{CATALOG_BYTES_MAX} bytes"));
    }
    Ok(())
}

fn conflict(name: &WorkflowName, known: &str) -> Error {
    let message = format!("deploy {name}: this version {known} another file");
    Error::new(ErrorKind::Conflict, message).with_next_step("Give the file a new version; versions cannot be changed.")
}
