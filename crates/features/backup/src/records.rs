//! The site's list of backups, as documents. Archives do not depend on it: a site with older nodes has none.

use fleet_archives::{ArchiveName, Origin};
use fleet_core::error::chain;
use fleet_core::{Error, Timestamp};
use fleet_protocol::pb::v1;
use fleet_site_access::Site;
use fleet_site_access::documents::{self, Changes, Document, Stored};
use serde::{Deserialize, Serialize};

use crate::plan::Attempt;

/// Most records besides that of the newest good backup.
const RECORDS_MAX: usize = 200;
/// Longest error or place in a record, characters.
const TEXT_CHARACTERS_MAX: usize = 1_000;

/// A backup, or an attempt to create one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct Record {
    pub(crate) id: String,
    /// The name of the archive.
    pub(crate) name: String,
    /// Its address; empty if it was not stored.
    pub(crate) place: String,
    pub(crate) node: String,
    pub(crate) started_at: Timestamp,
    pub(crate) ended_at: Option<Timestamp>,
    pub(crate) bytes: u64,
    pub(crate) jobs: u64,
    pub(crate) is_encrypted: bool,
    pub(crate) verified_at: Option<Timestamp>,
    /// Why the backup or its last verification failed.
    pub(crate) error: Option<String>,
    /// What the archive lacks, and why older archives were not deleted.
    pub(crate) warnings: Vec<String>,
    /// Whether older archives were not deleted. That is no `error`, because this archive is good and counts for `keep`.
    pub(crate) has_retention_failed: bool,
}

impl Document for Record {
    const KIND: &'static str = "backup";
}

impl Record {
    pub(crate) fn origin(&self) -> Option<Origin> {
        ArchiveName::parse(&self.name).map(|name| name.origin())
    }

    pub(crate) fn is_good(&self) -> bool {
        self.ended_at.is_some() && self.error.is_none()
    }

    pub(crate) fn fail(&mut self, error: &str) {
        (self.error, self.verified_at) = (Some(bounded(error)), None);
    }

    pub(crate) fn warn(&mut self, warning: &str) {
        self.warnings.push(bounded(warning));
    }

    /// The attempt, if it is an ended one of the schedule.
    pub(crate) fn attempt(&self) -> Option<Attempt> {
        let at = self.ended_at.filter(|_| self.origin() == Some(Origin::Scheduled))?;
        Some(Attempt { at, is_good: self.is_good() })
    }

    pub(crate) fn message(&self, site: &str) -> v1::BackupRecord {
        let state = match (self.ended_at, &self.error) {
            (None, _) => "running",
            (Some(_), None) => "completed",
            (Some(_), Some(_)) => "failed",
        };
        v1::BackupRecord {
            id: self.id.clone(),
            site: site.to_owned(),
            state: state.to_owned(),
            origin: self.origin().map(Origin::as_str).unwrap_or_default().to_owned(),
            name: self.name.clone(),
            place: self.place.clone(),
            node: self.node.clone(),
            started_ms: self.started_at.0,
            duration_ms: self.ended_at.map_or(0, |ended| ended.0.saturating_sub(self.started_at.0)),
            bytes: self.bytes,
            jobs: self.jobs,
            encrypted: self.is_encrypted,
            verified_ms: self.verified_at.unwrap_or_default().0,
            error: self.error.clone().unwrap_or_default(),
            warnings: self.warnings.clone(),
        }
    }
}

/// The beginning of a text from a caller or a server.
pub(crate) fn bounded(text: &str) -> String {
    text.chars().take(TEXT_CHARACTERS_MAX).collect()
}

/// The records in this node's copy of the state, newest first.
pub(crate) fn all(site: &Site) -> Result<Vec<Stored<Record>>, Error> {
    let mut records = documents::list::<Record>(&site.reader()?, None, 2 * RECORDS_MAX)?;
    records.sort_by_key(|record| std::cmp::Reverse(record.started_at));
    Ok(records)
}

/// The same without their documents, whose `name` is the id and would hide the name of the archive.
pub(crate) fn values(site: &Site) -> Result<Vec<Record>, Error> {
    Ok(all(site)?.into_iter().map(|known| known.value).collect())
}

/// Writes `record`. Deletes the oldest records, and those of the archives in `deleted`. A failure is only logged.
pub(crate) async fn save(site: &Site, record: &Record, deleted: &[String]) {
    let saving = async {
        let (known, mut changes) = (all(site)?, Changes::default());
        let newest_good = known.iter().position(|other| other.is_good());
        for (index, other) in known.iter().enumerate() {
            let is_old = index >= RECORDS_MAX && Some(index) != newest_good;
            if other.id != record.id && (is_old || deleted.contains(&other.place)) {
                changes.delete(other);
            }
        }
        changes.put(&record.id, known.iter().find(|other| other.id == record.id), record)?;
        changes.commit(site).await
    };
    if let Err(error) = saving.await {
        tracing::warn!(archive = record.name, error = chain(&error), "the backup is missing in the site's list");
    }
}

/// Records that the backups in `interrupted` have failed, unless their records have changed since they were read.
pub(crate) async fn end_interrupted(site: &Site, interrupted: &[&Stored<Record>]) -> Result<(), Error> {
    let mut changes = Changes::default();
    for known in interrupted {
        let mut record = Record { ended_at: Some(known.started_at), ..known.value.clone() };
        record.fail(&format!(
            "node {} stopped or lost its leadership during the backup, so the archive may be missing; check it with \
             `fleetctl backup verify {}`",
            record.node, record.place
        ));
        changes.put(&record.id, Some(*known), &record)?;
    }
    changes.commit(site).await
}
