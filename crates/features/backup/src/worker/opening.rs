//! Opens archives for a trial restore or an import.

use std::time::{Duration, Instant};

use fleet_archives::{ArchiveName, Origin, Place, Storage};
use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use fleet_model::jobs;
use fleet_protocol::pb::v1;
use fleet_site_access::read_failed;
use uuid::Uuid;

use super::{Location, Source, Worker};
use crate::{Unpacked, import, records};

impl Worker {
    /// Restores an archive in isolation, and notes the result in its record.
    pub(super) async fn verify(&self, id: Uuid, source: Source) -> Result<v1::BackupReport, Error> {
        let mut place = String::new();
        let result = Box::pin(self.try_out(id, source, &mut place)).await;
        // A copy at another place says nothing about the recorded archive.
        let known = records::all(&self.context.site)?.into_iter().find(|record| record.place == place);
        let Some(mut record) = known.filter(|_| !place.is_empty()).map(|known| known.value) else { return result };
        match &result {
            Ok(_) => (record.verified_at, record.error) = (Some(site_clock().now()), None),
            Err(error) if error.kind == ErrorKind::InvalidInput => record.fail(&chain(error)),
            Err(_) => return result,
        }
        records::save(&self.context.site, &record, &[]).await;
        result
    }

    pub(super) async fn import(&self, id: Uuid, source: Source) -> Result<v1::BackupReport, Error> {
        let mut place = String::new();
        let wants_encrypted = source.wants_encrypted;
        let backup = Box::pin(self.unpack(id, source, &mut place)).await?;
        if wants_encrypted {
            backup.require_encryption(&place)?;
        }
        let report = self.report(&backup, place)?;
        let (count, warnings) = import::import(&self.context, &backup).await?;
        Ok(v1::BackupReport { imported_jobs: Some(count), warnings, ..report })
    }

    /// Restores an archive in isolation. `place` receives its address, also if that fails.
    pub(super) async fn try_out(
        &self,
        id: Uuid,
        source: Source,
        place: &mut String,
    ) -> Result<v1::BackupReport, Error> {
        let began = Instant::now();
        let backup = Box::pin(self.unpack(id, source, place)).await?;
        let recovery = backup.try_out().await?.duration_since(began);
        Ok(v1::BackupReport { recovery_ms: Some(milliseconds(recovery)), ..self.report(&backup, place.clone())? })
    }

    async fn unpack(&self, id: Uuid, source: Source, place: &mut String) -> Result<Unpacked, Error> {
        self.prepare(id).await?;
        let directory = self.tasks.directory(id);
        let archive = match source.location {
            Location::Uploaded(from) => {
                *place = from;
                self.tasks.archive(id)
            }
            Location::Stored(folder) => {
                let own = self.name_at(site_clock().now(), Origin::Requested);
                let is_own = move |name: &ArchiveName| name.is_of_same_site(&own);
                let settings = self.context.settings_with_credentials()?;
                let open = move |folder: &Place| self.context.storage(&settings, folder);
                let (storage, name) = Storage::find_with(&folder, open, is_own).await?;
                *place = storage.place_of(&name).to_string();
                storage.fetch(&name, &directory).await?
            }
        };
        Unpacked::new(archive, source.passphrase, directory.join("node"), self.context.reserve_bytes).await
    }

    fn report(&self, backup: &Unpacked, place: String) -> Result<v1::BackupReport, Error> {
        let Unpacked { manifest, contents, .. } = backup;
        let submitted = jobs::site(&self.context.site.reader()?).map_err(read_failed)?.counters.submitted;
        let is_own = backup.group() == self.context.identity.group_id;
        Ok(v1::BackupReport {
            backup: records::bounded(&manifest.id),
            place,
            site: manifest.founding.site.to_string(),
            created_ms: manifest.created_at.0,
            release: records::bounded(&manifest.release),
            encrypted: contents.is_encrypted,
            jobs: contents.counters.jobs.iter().sum(),
            unfinished_jobs: contents.counters.unfinished(),
            workflows: contents.workflows,
            files: contents.files,
            lost_blobs: contents.lost_blobs.len() as u64,
            age_ms: milliseconds(site_clock().now().saturating_since(manifest.created_at)),
            jobs_since: is_own.then(|| submitted.saturating_sub(contents.counters.submitted)),
            recovery_ms: None,
            imported_jobs: None,
            warnings: Vec::new(),
        })
    }
}

fn milliseconds(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
