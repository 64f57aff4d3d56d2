//! Creates backups, and applies the retention.
//!
//! Invariant: good archives are deleted only after a new one was read back from the same place and restored in a trial.

use std::cmp::Reverse;
use std::sync::Arc;

use fleet_archives::{ArchiveName, Passphrase, Place, Storage};
use fleet_core::error::chain;
use fleet_core::{Clock, Error, ErrorKind, site_clock};
use uuid::Uuid;

use super::{Location, Source, Worker};
use crate::archive::damaged;
use crate::capture::capture;
use crate::plan;
use crate::records::{self, Record};

impl Worker {
    /// Writes the archive of `record` into the directory of its task.
    pub(super) async fn write(
        &self,
        id: Uuid,
        record: &mut Record,
        passphrase: Option<Passphrase>,
    ) -> Result<(), Error> {
        self.prepare(id).await?;
        let backup = (record.id.clone(), record.started_at);
        let written = capture(Arc::clone(&self.context), backup, passphrase, self.tasks.archive(id)).await;
        let written = written.inspect_err(|error| {
            record.fail(&chain(error));
            record.ended_at = Some(site_clock().now());
        })?;
        (record.bytes, record.jobs) = (written.bytes, written.jobs);
        written.warnings.iter().for_each(|warning| record.warn(warning));
        Ok(())
    }

    /// Creates a backup at `place`, and records the result.
    pub(super) async fn store(&self, id: Uuid, record: &mut Record, place: &Place) -> Result<(), Error> {
        let stored = Box::pin(self.store_verified(id, record, place)).await;
        record.ended_at = Some(site_clock().now());
        let mut deleted = Vec::new();
        let result = match stored {
            Err(error) => {
                record.fail(&chain(&error));
                Err(error)
            }
            Ok((storage, cleanup)) => {
                tracing::info!(archive = record.place, bytes = record.bytes, "the backup is stored and verified");
                let retention = self.delete_expired(&storage, record, &mut deleted).await;
                retention.and(cleanup).map_err(|error| fail_retention(record, error))
            }
        };
        if let Some(attempt) = record.attempt() {
            *self.last_attempt.lock() = Some(attempt);
        }
        records::save(&self.context.site, record, &deleted).await;
        result
    }

    /// Also returns the result of deleting failed archives, which must not keep a new one from becoming good.
    async fn store_verified(
        &self,
        id: Uuid,
        record: &mut Record,
        place: &Place,
    ) -> Result<(Storage, Result<(), Error>), Error> {
        let settings = self.context.settings_with_credentials()?;
        let passphrase = record.is_encrypted.then(|| settings.passphrase_to_encrypt(None)).transpose()?;
        let storage = self.context.storage(&settings, place)?;
        self.write(id, record, passphrase.clone()).await?;
        let stored = storage.place_of(&record.name);
        // So the list has every archive, also after a crash. An earlier record would be in the archive itself.
        records::save(&self.context.site, &Record { place: stored.to_string(), ..record.clone() }, &[]).await;
        storage.store(&record.name, &self.tasks.archive(id)).await?;
        self.tasks.clean(id).await;
        record.place = stored.to_string();
        let cleanup = if settings.deletes_old { self.delete_failed(&storage, record).await } else { Ok(()) };
        let source = Source { location: Location::Stored(stored), passphrase, wants_encrypted: false };
        if self.try_out(id, source, &mut String::new()).await?.backup != record.id {
            return Err(damaged("the place returned another archive"));
        }
        record.verified_at = Some(site_clock().now());
        Ok((storage, cleanup))
    }

    /// Deletes all but the newest archives that failed their trial. Otherwise each further attempt would leave one.
    async fn delete_failed(&self, storage: &Storage, newest: &Record) -> Result<(), Error> {
        let mut failed = records::values(&self.context.site)?;
        failed.retain(|record| {
            let is_here = record.place == storage.place_of(&record.name).to_string();
            is_here && record.error.is_some() && record.origin() == newest.origin()
        });
        failed.sort_by_key(|record| Reverse(record.started_at));
        let old: Vec<&str> =
            failed.iter().skip(self.context.settings()?.keep).map(|record| record.name.as_str()).collect();
        if old.is_empty() {
            return Ok(());
        }
        for (name, _) in storage.list().await? {
            if old.contains(&name.to_string().as_str()) {
                storage.delete(&name).await?;
            }
        }
        Ok(())
    }

    /// Adds the places of deleted archives to `deleted`. A locked archive does not keep the older ones.
    async fn delete_expired(&self, storage: &Storage, newest: &Record, deleted: &mut Vec<String>) -> Result<(), Error> {
        let settings = self.context.settings()?;
        let Some(verified) = ArchiveName::parse(&newest.name).filter(|_| settings.deletes_old) else { return Ok(()) };
        let known = records::values(&self.context.site)?;
        // An object that only has the name of an archive must not displace a real one.
        let is_bad =
            |name: &ArchiveName| !known.iter().any(|record| record.is_good() && record.name == name.to_string());
        let (archives, _): (Vec<ArchiveName>, Vec<u64>) = storage.list().await?.into_iter().unzip();
        let mut result = Ok(());
        for name in plan::expired(archives, &verified, is_bad, settings.keep) {
            match storage.delete(&name).await {
                Ok(()) => deleted.push(storage.place_of(&name.to_string()).to_string()),
                Err(error) if error.kind == ErrorKind::Unavailable => return Err(error),
                Err(error) => result = result.and(Err(error)),
            }
        }
        result
    }
}

/// Notes in the `record` of a good backup that older ones were not deleted. Returns the error of its task.
fn fail_retention(record: &mut Record, cause: Error) -> Error {
    record.has_retention_failed = true;
    record.warn(&format!("old backups were not deleted: {}", chain(&cause)));
    Error::new(cause.kind, format!("delete old backups after storing and verifying {}", record.place))
        .with_next_step(
            "The new backup is good. Allow the node to delete old archives, or set `backup.delete-old: false`. For a stored \
             plan, run `fleetctl backup plan set --delete-old false`.",
        )
        .with_source(cause)
}
